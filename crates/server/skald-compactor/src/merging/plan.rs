//! Which rows of a table to merge.

use super::{neighbours, windows};
use skald_model::{Day, Timestamp};
use skald_store::{DataObject, Slice};
use std::collections::BTreeMap;

/// Inputs to a table's merge plan.
pub(super) struct Rules<'a> {
    pub(super) day: Day,
    /// Whether the day is over.
    pub(super) is_over: bool,
    /// Whether an object can be merged at all.
    pub(super) may_merge: &'a dyn Fn(&DataObject) -> bool,
    /// Whether this compactor does the task with this number.
    pub(super) is_mine: &'a dyn Fn(u64) -> bool,
    /// The size of merged objects.
    pub(super) target: u64,
    /// Memory for the open sources of one merge.
    pub(super) source_memory: u64,
    /// Whether merged objects store their lines as columns.
    pub(super) makes_columns: bool,
    /// Whether flushed objects store them as text.
    pub(super) flushes_text: bool,
    /// With replication, the time before which all copies of entries are stored.
    pub(super) settled: Option<Timestamp>,
}

pub(super) struct Plan {
    /// No merged object may cross these.
    pub(super) borders: Vec<Timestamp>,
    /// No two take the same rows.
    pub(super) tasks: Vec<Task>,
}

/// Merges of one retention class that are published together.
pub(super) enum Task {
    /// All copies of a window's entries: one merge, or several in time order if its sources do not fit into memory.
    Window { number: u64, merges: Vec<Vec<Slice>> },
    /// Small objects that become one.
    Neighbours(Vec<Slice>),
}

impl Task {
    pub(super) fn merges(&self) -> &[Vec<Slice>] {
        match self {
            Task::Window { merges, .. } => merges,
            Task::Neighbours(sources) => std::slice::from_ref(sources),
        }
    }
}

impl Plan {
    /// `unmerged` has a slice for each object of the table, in its order.
    pub(super) fn new(unmerged: &[Slice], rules: &Rules<'_>) -> Plan {
        // The windows of replicated entries are chosen when they are merged.
        let counted = unmerged.iter().filter(|slice| rules.settled.is_none() || !slice.object.name.is_incoming());
        let borders = windows::borders(counted, rules);
        let mut classes: BTreeMap<&str, Vec<&Slice>> = BTreeMap::new();
        for slice in unmerged {
            classes.entry(&slice.object.name.class).or_default().push(slice);
        }
        let mut tasks = Vec::new();
        for slices in classes.values() {
            let due = rules.settled.map(|settled| windows::due(slices, &borders, settled, rules)).unwrap_or_default();
            if due.is_empty() && (rules.is_mine)(rules.day.0 as u64) {
                tasks.extend(neighbours::groups(slices, &borders, rules).into_iter().map(Task::Neighbours));
            }
            tasks.extend(due);
        }
        Plan { borders, tasks }
    }

    /// The objects whose last rows it merges.
    pub(super) fn objects(&self) -> impl Iterator<Item = &DataObject> {
        self.tasks.iter().flat_map(Task::merges).flatten().filter(|slice| slice.is_last).map(|slice| slice.object.as_ref())
    }
}
