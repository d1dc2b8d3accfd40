//! Rotation and truncation: finds a file's unread data, and files that were rotated away before being seen.

use super::places::Start;
use super::{Closed, Lines, Tailer};
use crate::known::{Begin, STRONG_BYTES, Sought};
use crate::position::{FileId, FilePosition, Fingerprint, HEAD_BYTES, Head};
use crate::reading::{Content, Place, Reading};
use crate::siblings::{self, Sibling};
use crate::target::Target;
use crate::unpack::Unpacker;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

impl Tailer {
    /// Locates the files that left their paths in this round.
    pub(super) fn follow_moved(&mut self, lines: &mut dyn Lines) {
        for id in std::mem::take(&mut self.moved) {
            let Some(reading) = self.readings.get(&id) else { continue };
            if reading.is_at() {
                continue;
            }
            if matches!(reading.content, Content::Closed) && !self.find_again(id) {
                self.turns.stats.lost += 1;
                self.close(id, Closed::Lost, lines);
            } else {
                self.begin_between(id, lines);
            }
        }
    }

    /// Looks for the known files of a target that no pattern found.
    pub(super) fn search(&mut self, key: &str, lines: &mut dyn Lines) {
        let Some(target) = self.targets.iter().find(|target| *target.key == *key).cloned() else { return };
        let mut found = Vec::new();
        for position in self.known.take_rest(key) {
            let unread = !self.by_identity.contains_key(&(target.number, position.device, position.inode));
            let unreadable = unread && fs::metadata(&position.path).is_ok_and(|meta| meta.ino() == position.inode);
            if unreadable || self.readings.contains_key(&position.id) {
                self.known.keep(position);
                continue;
            }
            let mut reading = Reading::of_position(target.clone(), &position, self.turns.now);
            if self.locate(&mut reading) {
                let is_restored = is_restored(&reading, &position);
                let id = self.insert(reading, lines);
                self.read_first(id);
                if !is_restored {
                    found.push(id);
                }
            } else {
                self.turns.stats.lost += 1;
                lines.closed(position.id, &position, Closed::Lost);
            }
        }
        // Do this last: the successor of one of these files may be another of them, and must not be read as new.
        for id in found {
            self.begin_between(id, lines);
        }
    }

    /// Handles a file whose content was replaced. Its unread data may be in a copy next to it, and the path is read as a new file.
    pub(super) fn replaced(&mut self, id: FileId, lines: &mut dyn Lines) {
        self.turns.stats.truncations += 1;
        let Some(reading) = self.readings.get_mut(&id) else { return };
        reading.content = Content::Closed;
        let (target, path, is_at) = (reading.target.clone(), reading.path.clone(), reading.is_at());
        let has_copy = is_at && reading.fingerprint.len >= STRONG_BYTES && self.find_copy(id);
        if has_copy {
            self.leave_paths(id);
            if let Some(reading) = self.readings.get_mut(&id) {
                reading.place = Place::Gone { since: self.turns.now };
            }
            self.read_first(id);
        } else {
            self.close(id, Closed::Truncated, lines);
        }
        if is_at {
            self.begin(&target, path, Start::At(0), lines);
        }
        if has_copy {
            self.begin_between(id, lines);
        }
    }

    /// Looks for a reading's file under another name. Returns whether it was found.
    pub(super) fn find_again(&mut self, id: FileId) -> bool {
        self.relocate(id, Self::locate)
    }

    fn find_copy(&mut self, id: FileId) -> bool {
        self.relocate(id, |tailer, reading| {
            let path = reading.real_path().to_owned();
            let found = tailer.adopt_rotated(reading, &path);
            tailer.turns.stats.found_again += u64::from(found);
            found
        })
    }

    /// Lets `locate` point a reading at another file, and updates the index.
    fn relocate(&mut self, id: FileId, locate: impl FnOnce(&mut Self, &mut Reading) -> bool) -> bool {
        let Some(mut reading) = self.readings.remove(&id) else { return false };
        let before = reading.identity();
        let found = locate(self, &mut reading);
        if before != reading.identity() {
            if self.by_identity.get(&before) == Some(&id) {
                self.by_identity.remove(&before);
            }
            self.by_identity.insert(reading.identity(), id);
        }
        self.readings.insert(id, reading);
        found
    }

    /// Opens the file of a reading in the directory it was in: by its inode, else by its content, which may have been copied or compressed.
    fn locate(&mut self, reading: &mut Reading) -> bool {
        let path = reading.real_path().to_owned();
        let own = siblings::by_inode(&path, reading.inode).is_some_and(|found| self.adopt(reading, &found).unwrap_or(false));
        let found = own || (!reading.is_compressed() && self.adopt_rotated(reading, &path));
        self.turns.stats.found_again += u64::from(found);
        found
    }

    fn adopt_rotated(&self, reading: &mut Reading, path: &Path) -> bool {
        let mut rotated = siblings::rotated(path);
        let is_own = |sibling: &Sibling| reading.packed_as.is_some() && sibling.inode == reading.inode;
        rotated.retain(|sibling| is_own(sibling) || !self.is_read(&reading.target, sibling));
        let Some(sibling) = siblings::by_content(&rotated, reading.fingerprint, reading.offset) else { return false };
        match sibling.format {
            None => self.adopt(reading, &sibling.path).unwrap_or(false),
            Some(format) => {
                // Its old inode may have been reused.
                (reading.device, reading.inode) = (sibling.device, sibling.inode);
                reading.packed_as = Some(Box::new((sibling.path.as_path().into(), format)));
                true
            }
        }
    }

    /// Continues a reading at another path, if the content matches.
    fn adopt(&self, reading: &mut Reading, path: &Path) -> io::Result<bool> {
        let (file, meta) = siblings::open(path)?;
        let head = Head::of(&file)?;
        let short = !reading.is_compressed() && meta.len() < reading.offset;
        let other = (reading.target.number, meta.dev(), meta.ino());
        let taken = self.by_identity.get(&other).is_some_and(|id| *id != reading.id);
        if short || taken || !reading.fingerprint.matches(head.bytes()) {
            return Ok(false);
        }
        (reading.device, reading.inode, reading.size) = (meta.dev(), meta.ino(), meta.len());
        if reading.is_compressed() {
            reading.path = path.into();
        } else {
            reading.coding = reading.target.coding.of_file(head.bytes()).0;
            reading.content = self.turns.hold(file);
        }
        Ok(true)
    }

    /// Whether the target reads the sibling anyway.
    fn is_read(&self, target: &Target, sibling: &Sibling) -> bool {
        target.wants(&sibling.path) || self.by_identity.contains_key(&(target.number, sibling.device, sibling.inode))
    }

    /// Starts reading files that followed this reading's file at its path, but were rotated away before being seen.
    pub(super) fn begin_between(&mut self, id: FileId, lines: &mut dyn Lines) {
        let Some(reading) = self.readings.get(&id) else { return };
        let Some(between) = self.between(reading) else { return };
        let (target, path) = (reading.target.clone(), reading.path.clone());
        let mut newest = None;
        for sibling in between {
            // Siblings come newest first and each goes to the front of the queue, so the oldest is read first.
            if let Some(reading) = self.rotated_reading(&target, &path, &sibling) {
                let id = self.insert(reading, lines);
                self.read_first(id);
                newest.get_or_insert(id);
            }
        }
        if !self.paths.contains_key(&path) {
            self.vacated.entry(path).or_default().push(newest.unwrap_or(id));
        }
        if let Some(reading) = self.readings.get_mut(&id).filter(|_| newest.is_some()) {
            reading.queued = true;
            self.ready.retain(|other| *other != id);
            self.ready.push_front(id);
        }
    }

    /// The rotated files that came after that of `reading` and that nobody reads, newest first. `None` if its file is not at hand.
    fn between(&self, reading: &Reading) -> Option<Vec<Sibling>> {
        let (own, is_packed) = (content_meta(reading)?, reading.packed_as.is_some());
        let mut younger = siblings::rotated(reading.real_path());
        younger.retain(|sibling| {
            sibling.inode != own.ino() && !self.is_read(&reading.target, sibling) && is_younger(sibling, &own, is_packed)
        });
        let (copies, mut between): (Vec<_>, Vec<_>) = younger.into_iter().partition(|sibling| is_copy(sibling, reading.fingerprint));
        let own_packed = if is_packed { own.created().ok() } else { copies.iter().find_map(|copy| copy.format.and(copy.created)) };
        between.retain(|sibling| !was_packed_before(sibling, own_packed.or_else(|| deleted_at(&own))) && !self.is_spare(reading, sibling));
        Some(between)
    }

    /// Whether the lines of a rotated file come from elsewhere: from the file that is still being copied or compressed to it, or from one
    /// that was read at the same path.
    fn is_spare(&self, reading: &Reading, sibling: &Sibling) -> bool {
        if sibling.format.is_none() {
            let head =
                siblings::open(reading.real_path()).ok().filter(|(_, meta)| sibling.size <= meta.len()).map(|(file, _)| Head::of(&file));
            return matches!(head, Some(Ok(head)) if is_copy(sibling, Fingerprint::of(head.bytes())));
        }
        let is_before = |other: &Reading| other.target.number == reading.target.number && other.path == reading.path && !other.is_at();
        let open = self.readings.values().filter(|other| is_before(other)).map(|other| other.fingerprint);
        let mut read = open.chain(self.known.done_at(&reading.target.key, &reading.path)).filter(|other| other.len >= STRONG_BYTES);
        let plain = sibling.path.with_extension("");
        (plain != reading.real_path() && plain.exists()) || read.any(|other| siblings::begins_with(sibling, other))
    }

    fn rotated_reading(&mut self, target: &Arc<Target>, path: &Arc<Path>, sibling: &Sibling) -> Option<Reading> {
        let (file, meta) = siblings::open(&sibling.path).ok()?;
        let head = match sibling.format {
            None => Head::of(&file).ok()?.bytes().to_vec(),
            Some(format) => Unpacker::head(siblings::open(&sibling.path).ok()?.0, format, HEAD_BYTES).ok()?,
        };
        let (device, inode) = (meta.dev(), meta.ino());
        let sought = Sought { key: &target.key, path, device, inode, head: &head, compressed: false, is_copy: &|_| false };
        let (id, offset) = match self.known.take(&sought) {
            Begin::Resume(position) => (position.id, position.offset),
            _ => (self.new_id(), 0),
        };
        let mut reading = Reading::new(target.clone(), id, path.clone(), &meta);
        reading.place = Place::Gone { since: self.turns.now };
        reading.fingerprint = Fingerprint::of(&head);
        reading.coding = target.coding.of_file(&head).0;
        reading.start_at(offset, self.turns.now);
        match sibling.format {
            None => reading.content = self.turns.hold(file),
            Some(format) => reading.packed_as = Some(Box::new((sibling.path.as_path().into(), format))),
        }
        Some(reading)
    }

    /// Queues a rotated file ahead of newer ones.
    fn read_first(&mut self, id: FileId) {
        self.polled.push(id);
        if let Some(reading) = self.readings.get_mut(&id)
            && !reading.queued
        {
            reading.queued = true;
            self.ready.push_front(id);
        }
    }
}

/// Whether the whole directory was restored from a copy. If so, file timestamps date from the copy and cannot show which files are new.
/// (Copytruncate also copies the file, but leaves the original at its path.)
fn is_restored(reading: &Reading, position: &FilePosition) -> bool {
    let is_copy = reading.packed_as.is_none() && reading.inode != position.inode;
    is_copy && !fs::metadata(&position.path).is_ok_and(|meta| meta.ino() == position.inode)
}

fn content_meta(reading: &Reading) -> Option<Metadata> {
    match (&reading.content, &reading.packed_as) {
        (Content::Plain(open), _) => open.file.metadata().ok(),
        (_, Some(packed)) => fs::metadata(&packed.0).ok().filter(|meta| meta.ino() == reading.inode),
        _ => None,
    }
}

/// Whether a rotated file was modified after `own` and not created before it. A compressed file's creation time is ignored, because it is
/// the time of compression.
fn is_younger(sibling: &Sibling, own: &Metadata, own_packed: bool) -> bool {
    let (born, own_born) = (sibling.created, own.created().ok());
    let born_before = !own_packed && sibling.format.is_none() && matches!((born, own_born), (Some(born), Some(own)) if born < own);
    own.modified().is_ok_and(|own| sibling.modified >= own) && !born_before
}

/// Whether an archive only looks younger than a file that was compressed or deleted at `own`, if at all. The kubelet and most logging
/// libraries date an archive by its compression, and they compress and delete the oldest file first.
fn was_packed_before(sibling: &Sibling, own: Option<SystemTime>) -> bool {
    let packed = sibling.created.filter(|created| sibling.format.is_some() && *created < sibling.modified);
    packed.is_some_and(|packed| own.is_none_or(|own| packed < own))
}

fn deleted_at(meta: &Metadata) -> Option<SystemTime> {
    let changed = Duration::new(meta.ctime().try_into().ok()?, meta.ctime_nsec() as u32);
    SystemTime::UNIX_EPOCH.checked_add(changed).filter(|_| meta.nlink() == 0)
}

/// Whether a rotated file appears to be a copy of the one with `fingerprint`.
fn is_copy(sibling: &Sibling, fingerprint: Fingerprint) -> bool {
    let telling = if sibling.format.is_some() { 1 } else { STRONG_BYTES };
    fingerprint.len >= telling && siblings::begins_with(sibling, fingerprint)
}
