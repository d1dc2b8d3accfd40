//! What the changes of a table add up to.

use super::{Chain, Change, Hash, Reason, Step};
use skald_model::Timestamp;
use std::collections::BTreeMap;

/// The changes of a table, and what they say of each object.
#[derive(Debug, Clone, Default)]
pub struct History {
    changes: Vec<Change>,
    /// Every object that was ever named.
    pub objects: BTreeMap<String, Known>,
    /// Objects of which two steps saw different bytes.
    pub altered: Vec<String>,
}

/// What is known of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Known {
    /// The first hash that was recorded.
    pub sha256: Option<Hash>,
    pub is_live: bool,
    /// Why it became live, or stopped being so.
    pub reason: Reason,
    /// When that was.
    pub since: Timestamp,
}

impl History {
    /// Of a chain, and of the changes that the newest manifest carries.
    pub fn of(chain: &Chain, carried: &[Change]) -> Self {
        let mut history = History::default();
        for change in chain.changes().chain(chain.lacks(carried)) {
            change.steps.iter().for_each(|step| history.take(step, Timestamp(change.at)));
            history.changes.push(change.clone());
        }
        history
    }

    /// Oldest first, each with its time.
    pub fn steps(&self) -> impl Iterator<Item = (Timestamp, &Step)> {
        self.changes.iter().flat_map(|change| change.steps.iter().map(|step| (Timestamp(change.at), step)))
    }

    pub fn hash_of(&self, name: &str) -> Option<Hash> {
        self.objects.get(name)?.sha256
    }

    /// The objects that are not live for this reason, and since when.
    pub fn removed_by(&self, reason: Reason) -> impl Iterator<Item = (&String, Timestamp)> {
        self.objects.iter().filter(move |(_, known)| !known.is_live && known.reason == reason).map(|(name, known)| (name, known.since))
    }

    fn take(&mut self, step: &Step, at: Timestamp) {
        let objects = step.removed.iter().map(|object| (object, false)).chain(step.added.iter().map(|object| (object, true)));
        for (object, is_live) in objects {
            let new = Known { sha256: object.sha256, is_live, reason: step.reason, since: at };
            let known = self.objects.entry(object.name.clone()).or_insert(new);
            if known.sha256.zip(object.sha256).is_some_and(|(first, now)| first != now) {
                self.altered.push(object.name.clone());
            }
            known.sha256 = known.sha256.or(object.sha256);
            // No manifest orders seals: a slow compactor may seal what another has merged already.
            if step.reason != Reason::Seal {
                *known = Known { sha256: known.sha256, ..new };
            }
        }
    }
}
