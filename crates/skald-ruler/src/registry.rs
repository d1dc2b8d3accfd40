//! Rule storage: read-only files in a folder, and documents in the object store that the API edits.

use crate::stored::NamespacedGroup;
use crate::{CheckedFile, Finding, Group, check};
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use serde::{Deserialize, Serialize};
use skald_config::{RulerConfig, decode_text};
use skald_model::seam::{Disk, Seams, WorkDropped, run_blocking};
use skald_model::{ErrorKind, TenantId};
use skald_runtime::chain;
use skald_store::{Numbered, NumberedError, ObjectStore, StoreError};
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tracing::warn;
use xxhash_rust::xxh3::xxh3_128;

/// The store prefix for rule documents, with a folder per tenant.
pub const FOLDER: &str = "~rules/";
/// Maximum number of attempts when a change conflicts with other writers.
const ATTEMPTS_MAX: usize = 10;

/// Identifies a group: tenant, namespace, name.
pub(crate) type GroupKey = (TenantId, String, String);

/// A file and its hash. `None` if it is as before, since checking compiles every rule.
type FileChange = Result<Option<(u128, CheckedFile)>, Finding>;

/// A tenant's groups that were set through the API.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Document {
    /// A random id per put, to distinguish writers.
    put: String,
    groups: Vec<NamespacedGroup>,
}

/// Why reading or changing rules failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RegistryError {
    #[error("look for rules in the object store")]
    List(#[source] StoreError),
    #[error(transparent)]
    Document(#[from] NumberedError),
    #[error("the rules of tenant '{0}' cannot be understood")]
    Unreadable(TenantId, #[source] serde_json::Error),
    #[error("the rules are being changed by too many others")]
    Busy,
    #[error("checking the group ended without a result, the log says why")]
    Stopped,
    /// The text is for the client.
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    NotFound(&'static str),
    #[error("this namespace has a group of this name that reads streams outside your own: choose another name")]
    Hidden,
    /// Grafana recognises this message as meaning that rules are read-only.
    #[error("{0} unsupported in rule local store")]
    FilesOnly(&'static str),
}

impl RegistryError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::List(source) => source.kind(),
            Self::Document(source) => source.kind(),
            Self::Unreadable(..) => ErrorKind::Corrupt,
            Self::Stopped => ErrorKind::Internal,
            Self::Busy => ErrorKind::Unavailable,
            Self::Refused(_) | Self::Hidden | Self::FilesOnly(_) => ErrorKind::InvalidInput,
            Self::NotFound(_) => ErrorKind::NotFound,
        }
    }
}

pub(crate) struct Registry {
    store: Arc<dyn ObjectStore>,
    seams: Seams,
    directory: Option<PathBuf>,
    /// Whether the store is not used, as with Loki's local storage.
    is_files_only: bool,
    /// The number and contents of each tenant's latest document.
    known: Mutex<HashMap<TenantId, (u64, Vec<NamespacedGroup>)>>,
    /// Each file's tenant, and its hash and groups as of the last successful read.
    files: Mutex<BTreeMap<PathBuf, (TenantId, u128, Vec<Group>)>>,
    broken_files: Gauge,
}

impl Registry {
    pub(crate) fn new(store: Arc<dyn ObjectStore>, seams: Seams, config: &RulerConfig, broken_files: Gauge) -> Self {
        let local = config.storage.local_directory();
        let (directory, is_files_only) = (local.or(config.directory.as_ref()).cloned(), local.is_some());
        Registry { store, seams, directory, is_files_only, known: Mutex::default(), files: Mutex::default(), broken_files }
    }

    /// Rejects an API operation that needs the store if rules come only from files.
    pub(crate) fn supports(&self, operation: &'static str) -> Result<(), RegistryError> {
        if self.is_files_only { Err(RegistryError::FilesOnly(operation)) } else { Ok(()) }
    }

    /// All groups. A file's group overrides an API group with the same key.
    pub(crate) async fn load(&self) -> Result<BTreeMap<GroupKey, NamespacedGroup>, RegistryError> {
        self.read_files().await;
        if self.is_files_only {
            return Ok(self.of_files());
        }
        let mut newest: HashMap<TenantId, u64> = HashMap::new();
        for meta in self.store.list(FOLDER).await.map_err(RegistryError::List)? {
            let Some((tenant, number)) = meta.name.strip_prefix(FOLDER).and_then(|name| name.split_once('/')) else { continue };
            if let (Ok(tenant), Ok(number)) = (TenantId::parse(tenant), number.parse::<u64>()) {
                let known: &mut u64 = newest.entry(tenant).or_default();
                *known = number.max(*known);
            }
        }
        let mut all = BTreeMap::new();
        for (tenant, number) in newest {
            let known = self.known.lock().get(&tenant).filter(|(known, _)| *known >= number).map(|(_, groups)| groups.clone());
            let groups = match known {
                Some(groups) => groups,
                None => match self.read(&tenant).await {
                    Ok((_, document)) => document.groups,
                    // Other tenants' rules must still load.
                    Err(error) if error.kind() == ErrorKind::Corrupt => {
                        warn!(error = chain(&error), "rules that clients set are left out, or stay as they were");
                        self.known.lock().get(&tenant).map(|(_, groups)| groups.clone()).unwrap_or_default()
                    }
                    Err(error) => return Err(error),
                },
            };
            all.extend(groups.into_iter().map(|namespaced| keyed(&tenant, namespaced)));
        }
        all.extend(self.of_files());
        Ok(all)
    }

    async fn read(&self, tenant: &TenantId) -> Result<(u64, Document), RegistryError> {
        let folder = format!("{FOLDER}{tenant}/");
        let (number, document) = match Numbered::new(self.store.as_ref(), &folder).newest().await? {
            Some((number, text)) => {
                (number, serde_json::from_slice(&text).map_err(|source| RegistryError::Unreadable(tenant.clone(), source))?)
            }
            None => (0, Document::default()),
        };
        self.known.lock().insert(tenant.clone(), (number, document.groups.clone()));
        Ok((number, document))
    }

    /// The groups that the API lists for a tenant.
    pub(crate) async fn of_tenant(&self, tenant: &TenantId) -> Result<Vec<NamespacedGroup>, RegistryError> {
        if self.is_files_only {
            let own = self.of_files().into_iter().filter(|(key, _)| key.0 == *tenant);
            return Ok(own.map(|(_, namespaced)| namespaced).collect());
        }
        Ok(self.read(tenant).await?.1.groups)
    }

    /// Edits a tenant's API groups. `change` is called again after a conflict with another writer.
    pub(crate) async fn change(
        &self,
        tenant: &TenantId,
        change: impl Fn(&mut Vec<NamespacedGroup>) -> Result<(), RegistryError>,
    ) -> Result<(), RegistryError> {
        let folder = format!("{FOLDER}{tenant}/");
        for _ in 0..ATTEMPTS_MAX {
            let (number, mut document) = self.read(tenant).await?;
            change(&mut document.groups)?;
            document.put = format!("{:032x}", self.seams.random.next_id());
            let text = serde_json::to_vec(&document).expect("rules are plain data");
            if Numbered::new(self.store.as_ref(), &folder).publish(number + 1, text.into()).await? {
                self.known.lock().insert(tenant.clone(), (number + 1, document.groups));
                return Ok(());
            }
        }
        Err(RegistryError::Busy)
    }

    /// Reloads the folder. Anything unreadable keeps its previous rules.
    async fn read_files(&self) {
        let Some(directory) = self.directory.clone() else { return };
        let disk = self.seams.disk.clone();
        let hashes = self.files.lock().iter().map(|(path, (_, hash, _))| (path.clone(), *hash)).collect();
        match run_blocking(self.seams.spawner.as_ref(), move || read_folder(disk.as_ref(), &directory, &hashes)).await {
            Ok(Ok(found)) => self.take_files(found),
            Ok(Err(error)) => warn!(error = chain(&error), "cannot read the folder of rules, those of before stay in force"),
            Err(WorkDropped) => {}
        }
    }

    fn of_files(&self) -> BTreeMap<GroupKey, NamespacedGroup> {
        let mut all = BTreeMap::new();
        for (path, (tenant, _, groups)) in self.files.lock().iter() {
            let namespace = path.file_name().unwrap_or_default().to_string_lossy();
            let namespaced = |group: &Group| NamespacedGroup { namespace: namespace.to_string(), group: group.clone(), policy: None };
            all.extend(groups.iter().map(|group| keyed(tenant, namespaced(group))));
        }
        all
    }

    fn take_files(&self, found: Vec<(TenantId, PathBuf, FileChange)>) {
        let mut files = self.files.lock();
        files.retain(|path, _| found.iter().any(|(_, known, _)| known == path));
        self.broken_files.set(found.iter().filter(|(_, _, checked)| checked.is_err()).count() as i64);
        for (tenant, path, checked) in found {
            match checked {
                Ok(None) => {}
                Ok(Some((hash, CheckedFile { file, unread, .. }))) => {
                    unread.inspect(|why| warn!(why = why.in_file(&path), "a part of a rule file is not read"));
                    files.insert(path, (tenant, hash, file.groups));
                }
                Err(why) if files.contains_key(&path) => {
                    warn!(why = why.in_file(&path), "a rule file is wrong, keeping its previous rules")
                }
                Err(why) => warn!(why = why.in_file(&path), "a rule file is wrong, none of its rules run"),
            }
        }
    }
}

fn keyed(tenant: &TenantId, namespaced: NamespacedGroup) -> (GroupKey, NamespacedGroup) {
    ((tenant.clone(), namespaced.namespace.clone(), namespaced.group.name.clone()), namespaced)
}

/// Reads `<folder>/<tenant>/<file>` for all tenants. Skips names that start with a dot, which Kubernetes adds to mounted volumes.
fn read_folder(
    disk: &dyn Disk,
    directory: &Path,
    hashes: &HashMap<PathBuf, u128>,
) -> std::io::Result<Vec<(TenantId, PathBuf, FileChange)>> {
    let mut found = Vec::new();
    for entry in disk.list(directory)?.into_iter().filter(|entry| !entry.name.starts_with('.')) {
        let Ok(tenant) = TenantId::parse(&entry.name) else { continue };
        let files = match disk.list(&directory.join(&entry.name)) {
            Ok(files) => files,
            Err(error) => {
                warn!(name = entry.name, %error, "not a folder of rules: files belong in <directory>/<tenant>/, or fake/ without tenants");
                continue;
            }
        };
        for file in files.into_iter().filter(|file| !file.name.starts_with('.') && !file.is_dir) {
            let path = directory.join(&entry.name).join(&file.name);
            let checked = read_file(disk, &path, hashes.get(&path).copied());
            found.push((tenant.clone(), path, checked));
        }
    }
    Ok(found)
}

fn read_file(disk: &dyn Disk, path: &Path, known_hash: Option<u128>) -> FileChange {
    let bytes = disk.read(path).map_err(|error| Finding { place: None, message: error.to_string() })?;
    let hash = xxh3_128(&bytes);
    if known_hash == Some(hash) {
        return Ok(None);
    }
    let text = decode_text(&bytes).map_err(|error| Finding { place: error.place(), message: error.to_string() })?;
    check(&text).map(|checked| Some((hash, checked))).map_err(|mut errors| errors.swap_remove(0))
}
