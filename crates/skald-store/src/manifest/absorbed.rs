//! Compact encoding of absorbed objects: grouped by disk and class, each written as the generations in its name.
//!
//! Consecutive generations are not collapsed into ranges, because an object uploaded late can fall between others without being absorbed.

use crate::object_name::{is_class, write_after_disk};
use crate::{ObjectName, Origin, TableId};
use serde::{Deserialize, Serialize};
use skald_model::{DiskId, Generation, GenerationPart};
use std::collections::BTreeMap;
use std::fmt::Write;

/// One element of the list.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Absorbed {
    /// A name relative to the table's folder. Used for all names in version 1, and for those that fit no group.
    Name(String),
    Group(Group),
}

#[derive(Serialize, Deserialize)]
pub(super) struct Group {
    disk: String,
    class: String,
    /// Space-separated list of `<generation>-<part>`, each optionally followed by `+<generation>-<part>` (the last of several) and
    /// `~<attempt>`.
    parts: String,
}

/// Groups `names`, which are relative to the table's folder.
pub(super) fn group(table: &TableId, names: Vec<String>) -> Vec<Absorbed> {
    let (mut groups, mut rest) = (BTreeMap::<(DiskId, String), String>::new(), Vec::new());
    for name in names {
        match format!("{table}/{name}").parse() {
            Ok(ObjectName { origin: Origin::Incoming { disk, first, last, attempt }, class, .. }) => {
                put_part(groups.entry((disk, class)).or_default(), first, last, attempt);
            }
            _ => rest.push(Absorbed::Name(name)),
        }
    }
    let groups = groups.into_iter().map(|((disk, class), parts)| Absorbed::Group(Group { disk: disk.to_string(), class, parts }));
    groups.chain(rest).collect()
}

fn put_part(out: &mut String, first: GenerationPart, last: GenerationPart, attempt: u32) {
    let space = if out.is_empty() { "" } else { " " };
    write!(out, "{space}{}-{}", first.generation.0, first.part).expect("a text takes everything");
    if last != first {
        write!(out, "+{}-{}", last.generation.0, last.part).expect("a text takes everything");
    }
    if attempt > 0 {
        write!(out, "~{attempt}").expect("a text takes everything");
    }
}

impl Absorbed {
    /// Counts the names without parsing them.
    pub(super) fn len(&self) -> usize {
        match self {
            Absorbed::Name(_) => 1,
            Absorbed::Group(group) => group.parts.split(' ').count(),
        }
    }

    /// The full names. `None` if any is malformed.
    pub(super) fn names(self, table: &TableId) -> Option<Vec<String>> {
        let Group { disk, class, parts } = match self {
            Absorbed::Name(name) => return Some(vec![format!("{table}/{name}").parse::<ObjectName>().ok()?.to_string()]),
            Absorbed::Group(group) => group,
        };
        let start = format!("{table}/incoming/{}", disk.parse::<DiskId>().ok()?);
        let mut buffer = start.clone();
        let name = |part: &str| {
            let (first, last, attempt) = parse_part(part).filter(|(first, last, _)| first <= last)?;
            buffer.truncate(start.len());
            write_after_disk(&mut buffer, first, last, &class, attempt).ok()?;
            Some(buffer.clone())
        };
        if is_class(&class) { parts.split(' ').map(name).collect() } else { None }
    }
}

fn parse_part(text: &str) -> Option<(GenerationPart, GenerationPart, u32)> {
    let (range, attempt) = match text.split_once('~') {
        Some((range, attempt)) => (range, attempt.parse().ok()?),
        None => (text, 0),
    };
    let part = |text: &str| {
        let (generation, part) = text.split_once('-')?;
        Some(GenerationPart { generation: Generation(generation.parse().ok()?), part: part.parse().ok()? })
    };
    let (first, last) = range.split_once('+').unwrap_or((range, range));
    Some((part(first)?, part(last)?, attempt))
}
