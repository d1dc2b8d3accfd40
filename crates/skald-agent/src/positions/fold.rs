use crate::intake::PositionUpdate;
use skald_tail::{FileId, FilePosition};
use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// How far all sources have been read, as of one group of the spool.
///
/// A group's positions mean that everything before them is in this group or an earlier one. So once a group is lost, later positions are
/// invalid, and the fold stops advancing ([`Fold::is_held`]) until a group marks that the sources restarted from its positions.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fold {
    /// The last group applied.
    pub(crate) number: u64,
    /// Whether positions are ignored because an earlier group is lost.
    pub(crate) held: bool,
    pub(crate) files: BTreeMap<FileId, KnownFile>,
    /// Whole keys of the positions file (`cursor-…`) and values.
    pub(crate) cursors: BTreeMap<String, String>,
    /// Offsets from a positions file that no reader has updated yet.
    pub(crate) plain: BTreeMap<PathBuf, u64>,
    /// Interned target keys: thousands of files share a few.
    pub(super) keys: HashSet<Arc<str>>,
}

/// A file's position and when it was last reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KnownFile {
    pub(crate) position: FilePosition,
    /// The group that reported it; 0 if it was loaded from disk.
    pub(crate) told: u64,
}

/// The parts of a group that a fold needs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Updates<'a> {
    pub(crate) number: u64,
    pub(crate) previous: u64,
    pub(crate) resumes: bool,
    pub(crate) positions: &'a [PositionUpdate],
}

impl Fold {
    /// Applies the next group. Returns the number of groups lost before it.
    pub(crate) fn apply(&mut self, group: Updates<'_>) -> u64 {
        if group.number <= self.number {
            return 0;
        }
        let lost = group.previous.saturating_sub(self.number);
        self.held = (self.held || lost > 0) && !group.resumes;
        if !self.held {
            group.positions.iter().for_each(|update| self.update(update, group.number));
        }
        self.number = group.number;
        lost
    }

    /// Inserts a file's position as is.
    pub(crate) fn insert(&mut self, position: FilePosition, told: u64) {
        let mut position = position;
        position.target_key = self.shared_key(position.target_key);
        self.plain.remove(&position.path);
        self.files.insert(position.id, KnownFile { position, told });
    }

    /// Forgets the files that `other`, an earlier copy of this fold, has forgotten since.
    pub(crate) fn forget_as(&mut self, other: &Fold) {
        self.plain.retain(|path, _| other.plain.contains_key(path));
        self.files.retain(|id, file| file.told > 0 || other.files.contains_key(id));
    }

    fn update(&mut self, update: &PositionUpdate, number: u64) {
        match update {
            PositionUpdate::File(position) => self.insert(position.clone(), number),
            PositionUpdate::FileDone(id) => drop(self.files.remove(id)),
            PositionUpdate::Cursor { key, value } if value.is_empty() => drop(self.cursors.remove(&format!("{CURSOR}{key}"))),
            PositionUpdate::Cursor { key, value } => drop(self.cursors.insert(format!("{CURSOR}{key}"), value.clone())),
        }
    }

    fn shared_key(&mut self, key: Arc<str>) -> Arc<str> {
        if let Some(known) = self.keys.get(&key) {
            return known.clone();
        }
        self.keys.insert(key.clone());
        key
    }

    /// One offset per path, as the positions file requires. If several files had the same path, the last reported wins. If a file has
    /// several readers, the one furthest behind wins.
    pub(crate) fn offsets(&self) -> BTreeMap<&Path, u64> {
        let mut newest: BTreeMap<&Path, &KnownFile> = BTreeMap::new();
        for file in self.files.values() {
            let place = newest.entry(&file.position.path).or_insert(file);
            let same = (place.position.device, place.position.inode) == (file.position.device, file.position.inode);
            let wins = if same { file.position.offset < place.position.offset } else { file.told > place.told };
            if wins {
                *place = file;
            }
        }
        let plain = self.plain.iter().map(|(path, offset)| (path.as_path(), *offset));
        plain.chain(newest.into_iter().map(|(path, file)| (path, file.position.offset))).collect()
    }
}

/// Key prefix for sources other than files.
pub(crate) const CURSOR: &str = "cursor-";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_cursor_removes_its_key() {
        let positions =
            [("a", "1"), ("b", "2"), ("a", "")].map(|(key, value)| PositionUpdate::Cursor { key: key.into(), value: value.into() });
        let mut fold = Fold::default();
        fold.apply(Updates { number: 1, previous: 0, resumes: false, positions: &positions });
        assert_eq!(fold.cursors, [("cursor-b".to_owned(), "2".to_owned())].into());
    }
}
