//! Builds the client list from `clients`, the `client` block and the flags.

use super::flags::ClientFlags;
use super::report::{FilePosition, Report};
use crate::delivery::config::ClientConfig;
use serde_saphyr::Spanned;

/// Returns all clients and adds their problems to `report`.
pub(super) fn all(
    list: Vec<Spanned<ClientConfig>>,
    block: Option<Spanned<ClientConfig>>,
    flags: &ClientFlags,
    report: &mut Report,
) -> Vec<ClientConfig> {
    let single = single(block, flags, !list.is_empty(), report);
    let list = list.into_iter().map(|client| (FilePosition::of(client.referenced), client.value));
    let mut clients: Vec<ClientConfig> = Vec::new();
    for (place, mut client) in list.chain(single) {
        for (name, value) in &flags.external_labels {
            client.external_labels.0.entry(name.clone()).or_insert_with(|| value.clone());
        }
        for problem in client.problems() {
            report.problem(place, format!("client: {problem}"));
        }
        if clients.iter().any(|known| known.id() == client.id()) {
            let hint = "two clients need different names, or differ in url, tenant_id or external_labels";
            report.problem(place, format!("client \"{}\" is there twice: {hint}", client.id()));
        }
        clients.push(client);
    }
    clients
}

/// The `client` block, overridden by the flags. If there is also a `clients` list, this client exists only if the block or the flags give a
/// URL.
fn single(
    block: Option<Spanned<ClientConfig>>,
    flags: &ClientFlags,
    beside_list: bool,
    report: &mut Report,
) -> Option<(FilePosition, ClientConfig)> {
    let (place, mut client) = match &block {
        Some(block) => (FilePosition::of(block.referenced), block.value.clone()),
        None => Default::default(),
    };
    flags.apply(&mut client);
    if !client.url.0.is_empty() || (block.is_some() && !beside_list) {
        return Some((place, client));
    }
    if beside_list && (block.is_some() || flags.describe_client()) {
        let ignored =
            "the block client and the -client flags describe a client without an url, which is ignored; they change nothing in clients";
        report.warning(place, ignored.to_owned());
    }
    None
}

impl ClientFlags {
    /// Whether any flag for the single client is set.
    fn describe_client(&self) -> bool {
        *self != ClientFlags { external_labels: self.external_labels.clone(), ..ClientFlags::default() }
    }

    fn apply(&self, client: &mut ClientConfig) {
        put(&mut client.url.0, &self.url);
        if let Some(file) = &self.bearer_token_file {
            (client.bearer_token, client.bearer_token_file) = (None, Some(file.clone()));
        }
        if let Some(file) = &self.ca_file {
            (client.tls_config.ca, client.tls_config.ca_file) = (None, Some(file.clone()));
        }
        put(&mut client.tenant_id, &self.tenant_id);
        put(&mut client.batchwait, &self.batch_wait);
        put(&mut client.batchsize, &self.batch_size);
        put(&mut client.timeout, &self.timeout);
        put(&mut client.backoff_config.min_period, &self.min_backoff);
        put(&mut client.backoff_config.max_period, &self.max_backoff);
        put(&mut client.drop_rate_limited_batches, &self.drop_rate_limited_batches);
        client.backoff_config.max_retries = self.max_retries.or(client.backoff_config.max_retries);
    }
}

fn put<T: Clone>(place: &mut T, value: &Option<T>) {
    if let Some(value) = value {
        place.clone_from(value);
    }
}
