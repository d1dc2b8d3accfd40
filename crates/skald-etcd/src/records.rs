use crate::EtcdRecords;
use crate::connection::TIMEOUT;
use async_trait::async_trait;
use etcd_client::{
    Client, Compare, CompareOp, Error, EventType, GetOptions, KeyValue, PutOptions, ResponseHeader, SortOrder, SortTarget, Txn, TxnOp,
    WatchOptions, WatchResponse,
};
use futures::future::{Either, select};
use futures::stream::{BoxStream, iter};
use futures::{StreamExt, TryStreamExt};
use skald_ring::records::{Change, Changed, Expected, Lease, Record, Records, RecordsError, Snapshot};
use std::pin::pin;
use std::time::Duration;

/// Maximum response size: enough for all records of a ring with thousands of members.
const ANSWER_SIZE: usize = 64 << 20;

impl EtcdRecords {
    /// Runs `work` with a client, under the request timeout.
    async fn ask<T>(&self, operation: &'static str, work: impl AsyncFnOnce(&mut Client) -> Result<T, Error>) -> Result<T, RecordsError> {
        let task = async {
            let known = self.client.lock().clone();
            let mut client = match known {
                Some(client) => client,
                None => {
                    let options = self.settings.options(self.seams.disk.as_ref())?;
                    let client = Client::connect(&self.settings.endpoints, Some(options)).await?;
                    self.client.lock().insert(client).clone()
                }
            };
            Ok(work(&mut client).await?)
        };
        let answer = match select(pin!(task), self.seams.clock.sleep(TIMEOUT)).await {
            Either::Left((answer, _)) => answer,
            Either::Right(_) => Err(format!("etcd did not answer within {} s", TIMEOUT.as_secs()).into()),
        };
        self.calls.count(operation, answer.is_ok());
        answer.map_err(|source| {
            *self.client.lock() = None;
            RecordsError { operation, source }
        })
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

#[async_trait]
impl Records for EtcdRecords {
    async fn read(&self) -> Result<Snapshot, RecordsError> {
        let options = GetOptions::new().with_prefix().with_sort(SortTarget::Key, SortOrder::Ascend);
        let prefix = self.prefix.as_str();
        self.ask("read", async |client| {
            let mut answer = client.kv_client().max_decoding_message_size(ANSWER_SIZE).get(prefix, Some(options)).await?;
            let records = answer.take_kvs().iter().map(|pair| record(prefix, pair)).collect();
            Ok(Snapshot { revision: revision(answer.header())?, records })
        })
        .await
    }

    async fn commit(&self, expected: &[Expected<'_>], changes: Vec<Change>) -> Result<bool, RecordsError> {
        let compares =
            expected.iter().map(|expected| Compare::mod_revision(self.key(expected.name), CompareOp::Equal, expected.revision as i64));
        let operations = changes.into_iter().map(|change| match change {
            Change::Put { name, value, lease } => {
                TxnOp::put(self.key(&name), value, lease.map(|lease| PutOptions::new().with_lease(lease.0)))
            }
            Change::Delete { name } => TxnOp::delete(self.key(&name), None),
        });
        let transaction = Txn::new().when(compares.collect::<Vec<_>>()).and_then(operations.collect::<Vec<_>>());
        self.ask("change", async |client| Ok(client.txn(transaction).await?.succeeded())).await
    }

    async fn watch(&self, revision: u64) -> Result<BoxStream<'static, Result<Changed, RecordsError>>, RecordsError> {
        let options = WatchOptions::new().with_prefix().with_start_revision(revision as i64 + 1);
        let watch = self.ask("watch", async |client| {
            client.watch_client().max_decoding_message_size(ANSWER_SIZE).watch(self.prefix.as_str(), Some(options)).await
        });
        let (answers, prefix) = (watch.await?, self.prefix.clone());
        let changes = answers.map(move |answer| Ok::<_, Error>(iter(changed(&prefix, &answer?)?).map(Ok)));
        let calls = self.calls.clone();
        let failure = move |error: Error| {
            calls.count("watch", false);
            RecordsError { operation: "watch", source: error.into() }
        };
        Ok(changes.try_flatten().map_err(failure).boxed())
    }

    async fn grant(&self, ttl: Duration) -> Result<Lease, RecordsError> {
        self.ask("lease", async |client| Ok(Lease(client.lease_grant(ttl.as_secs() as i64, None).await?.id()))).await
    }

    async fn keep_alive(&self, lease: Lease) -> Result<bool, RecordsError> {
        self.ask("keep", async |client| match client.lease_keep_alive(lease.0).await {
            Ok(_) => Ok(true),
            // This variant means that the lease has expired; other failures have their own.
            Err(Error::LeaseKeepAliveError(_)) => Ok(false),
            Err(error) => Err(error),
        })
        .await
    }

    async fn revoke(&self, lease: Lease) -> Result<(), RecordsError> {
        self.ask("revoke", async |client| client.lease_revoke(lease.0).await.map(drop)).await
    }
}

/// Splits a watch response into its transactions, in order.
fn changed(prefix: &str, answer: &WatchResponse) -> Result<Vec<Changed>, Error> {
    if answer.canceled() {
        let why = if answer.compact_revision() > 0 { "changes since that revision are forgotten" } else { answer.cancel_reason() };
        return Err(Error::WatchError(why.to_owned()));
    }
    let mut transactions: Vec<Changed> = Vec::new();
    for event in answer.events() {
        let Some(pair) = event.kv() else { continue };
        let record = record(prefix, pair);
        if transactions.last().is_none_or(|last| last.revision != record.revision) {
            transactions.push(Changed { revision: record.revision, put: Vec::new(), deleted: Vec::new() });
        }
        let transaction = transactions.last_mut().expect("one was there, or was added");
        match event.event_type() {
            EventType::Put => transaction.put.push(record),
            EventType::Delete => transaction.deleted.push(record.name),
        }
    }
    Ok(transactions)
}

fn record(prefix: &str, pair: &KeyValue) -> Record {
    let name = String::from_utf8_lossy(pair.key().strip_prefix(prefix.as_bytes()).unwrap_or(pair.key())).into_owned();
    let lease = Some(Lease(pair.lease())).filter(|lease| lease.0 != 0);
    Record { name, value: pair.value().to_vec(), revision: pair.mod_revision() as u64, lease }
}

fn revision(header: Option<&ResponseHeader>) -> Result<u64, Error> {
    header.map(|header| header.revision() as u64).ok_or_else(|| Error::Internal("the answer has no revision".to_owned()))
}
