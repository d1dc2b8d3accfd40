use std::collections::{BTreeMap, BTreeSet};

/// One client's acknowledgements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Acks {
    /// The last group started.
    begun: u64,
    /// Unacknowledged batches of started groups.
    open: BTreeMap<u64, OpenAcks>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct OpenAcks {
    batches: BTreeSet<u32>,
    cut_at: i64,
}

impl Acks {
    /// Starts with all groups up to `watermark` acknowledged.
    pub(crate) fn at(watermark: u64) -> Self {
        Acks { begun: watermark, open: BTreeMap::new() }
    }

    /// The group up to which everything is acknowledged.
    pub(crate) fn watermark(&self) -> u64 {
        self.open.keys().next().map_or(self.begun, |first| first - 1)
    }

    /// Starts sending a group. Any groups skipped before it are lost and not waited for.
    pub(crate) fn begin(&mut self, group: u64, batches: u32, cut_at: i64) {
        self.begun = self.begun.max(group);
        if batches > 0 {
            self.open.insert(group, OpenAcks { batches: (0..batches).collect(), cut_at });
        }
    }

    /// Marks a batch as delivered or permanently rejected. Does nothing if it is not pending.
    pub(crate) fn ack(&mut self, group: u64, batch: u32) {
        let Some(open) = self.open.get_mut(&group) else { return };
        open.batches.remove(&batch);
        if open.batches.is_empty() {
            self.open.remove(&group);
        }
    }

    /// Rewinds to the watermark, so that unacknowledged groups are read again.
    pub(crate) fn rewind(&mut self) {
        *self = Acks::at(self.watermark());
    }

    /// The cut time of the oldest group that was started but not acknowledged.
    pub(crate) fn oldest_cut_at(&self) -> Option<i64> {
        self.open.values().next().map(|open| open.cut_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watermark_passes_a_group_when_all_of_it_and_all_before_is_acknowledged() {
        let mut acks = Acks::at(4);
        acks.begin(5, 2, 50);
        acks.begin(6, 1, 60);
        acks.begin(7, 0, 70);
        assert_eq!((acks.watermark(), acks.oldest_cut_at()), (4, Some(50)));
        for ((group, batch), want) in [((6, 0), 4), ((5, 1), 4), ((5, 1), 4), ((9, 0), 4), ((5, 0), 7), ((5, 0), 7)] {
            acks.ack(group, batch);
            assert_eq!(acks.watermark(), want, "after batch {batch} of group {group}");
        }
        assert_eq!(acks.oldest_cut_at(), None);
    }

    #[test]
    fn what_was_begun_and_not_acknowledged_is_forgotten_by_a_rewind() {
        let mut acks = Acks::at(0);
        acks.begin(1, 1, 0);
        acks.begin(2, 1, 0);
        acks.begin(3, 1, 0);
        acks.ack(1, 0);
        acks.ack(3, 0);
        acks.rewind();
        assert_eq!(acks, Acks::at(1));
    }
}
