//! A view that etcd lost and that no member has saved: only a querier or distributor remembers it, and nobody will ever put it back.

use crate::known::Known;
use crate::{Member, View};
use skald_model::DiskId;
use std::collections::BTreeMap;

/// A member raises its counter every minute. The first raise may have been under way before it saw what etcd has now.
const RAISES: u64 = 2;

/// The counter of each member when it was first seen beside a ring that lacks the view in force.
#[derive(Default)]
pub(crate) struct Doubt(BTreeMap<DiskId, u64>);

impl Doubt {
    /// Whether every member of `view` has come back on another disk, or goes on with the ring in etcd and offers no other.
    pub(crate) fn is_orphaned(&mut self, known: &Known, view: &View) -> bool {
        if view.number == 0 || known.includes(view.name()) {
            self.0.clear();
            return false;
        }
        let may_have_it = |member: &&Member| {
            known.progress_of(&member.id).is_none_or(|told| {
                let first = *self.0.entry(told.disk).or_insert(told.counter);
                told.disk == member.disk && (told.offer.is_some() || told.counter < first + RAISES)
            })
        };
        // Counted, so that every counter is noted at the first look.
        view.members.iter().filter(|member| !member.is_lost()).filter(may_have_it).count() == 0
    }
}
