use crate::Member;
use crate::claims::Claims;
use crate::member::Zone;
use serde::{Deserialize, Serialize};
use skald_model::DiskId;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// The ring at one moment. It does not change: a change makes another view, with a higher number.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Plain", into = "Plain")]
pub struct View {
    /// Raised by every change of what follows, except of who is alive.
    pub number: u64,
    /// Ingesters that keep each entry.
    pub copies: usize,
    /// Sorted by id; lost ones may have the id of another.
    pub members: Vec<Member>,
    /// Number of the first view with as many copies, and all members in the zones where they are now. Pushes by earlier views are to be refused: they may count on other
    /// zones, or fewer.
    pub placed_since: u64,
    /// By what entries were placed before, until all are in the object store.
    pub(crate) earlier: Vec<Layout>,
    /// Whether etcd lost some of what it had: it holds a ring that does not come from this one, or from that of a member, or none. Until that is put back nobody knows
    /// who else is a member.
    pub is_contested: bool,
    /// Tells this view from others with the same number.
    pub(crate) mark: u32,
    /// The latest views that this one comes from.
    pub(crate) ancestors: Vec<Name>,
    pub(crate) claims: Claims,
}

/// What tells a view from all others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Name(u64, u32);

impl Name {
    /// Before anything is known.
    pub(crate) const NONE: Name = Name(0, 0);
}

/// How many copies there were, and in which zones.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Layout {
    /// Number of the first view without it.
    pub until: u64,
    copies: usize,
    /// Of each disk.
    zones: BTreeMap<String, String>,
}

/// A view as it is stored and sent.
#[derive(Serialize, Deserialize)]
struct Plain {
    number: u64,
    copies: usize,
    members: Vec<Member>,
    #[serde(default)]
    placed_since: u64,
    #[serde(default)]
    earlier: Vec<Layout>,
    #[serde(default)]
    mark: u32,
    #[serde(default)]
    ancestors: Vec<Name>,
}

/// Copies that a ring may ask for.
pub(crate) const MAX_COPIES: usize = 9;
/// How many changes a view remembers. Who comes back after more of them has to believe that the ring still is the same.
const REMEMBERED: u64 = 64;

impl View {
    /// The ring with these members.
    pub fn new(number: u64, copies: usize, mut members: Vec<Member>) -> Self {
        members.sort_by(|a, b| (&a.id, a.is_lost(), a.disk).cmp(&(&b.id, b.is_lost(), b.disk)));
        let (earlier, ancestors, claims) = (Vec::new(), Vec::new(), Claims::default());
        View { number, copies, members, placed_since: 0, earlier, is_contested: false, mark: 0, ancestors, claims }
    }

    /// The view that follows this one, with these copies and members.
    pub(crate) fn followed_by(&self, copies: usize, members: Vec<Member>) -> View {
        let has_moved = |member: &Member| self.members.iter().any(|before| before.disk == member.disk && before.zone != member.zone);
        let is_placed_anew = !self.members.is_empty() && (copies != self.copies || members.iter().any(has_moved));
        let next = View { earlier: self.earlier.clone(), placed_since: self.placed_since, ..View::new(self.number + 1, copies, members) };
        let next = next.coming_from(self);
        if is_placed_anew { next.after_layout_of(self) } else { next }
    }

    /// Remembers that this view has what is in `other`.
    pub(crate) fn coming_from(mut self, other: &View) -> View {
        self.ancestors.extend(other.ancestors.iter().copied().chain([other.name()]));
        self.ancestors.sort_unstable();
        self.ancestors.dedup();
        self.ancestors.retain(|name| *name != Name::NONE && name.0 + REMEMBERED >= self.number);
        self
    }

    /// Remembers by what entries were placed until `other` was replaced by this view.
    pub(crate) fn after_layout_of(mut self, other: &View) -> View {
        let zones = other.members.iter().map(|member| (member.disk.to_string(), member.zone.clone())).collect();
        self.earlier.push(Layout { until: self.number, copies: other.copies, zones });
        self.placed_since = self.number;
        self
    }

    /// With the mark that tells it from all others: the hash of what it is and comes from.
    pub(crate) fn marked(self) -> View {
        let text = serde_json::to_vec(&self).expect("a view is plain data");
        View { mark: xxh3_64(&text) as u32, ..self }
    }

    pub(crate) fn name(&self) -> Name {
        Name(self.number, self.mark)
    }

    /// Whether this view is the one of that name, or comes from it, as far as that is still known.
    pub(crate) fn includes(&self, name: Name) -> bool {
        name == Name::NONE || name == self.name() || name.0 + REMEMBERED < self.number || self.ancestors.contains(&name)
    }

    /// The same view, with what is known of who is alive.
    pub(crate) fn with_alive(&self, is_alive: impl Fn(&Member) -> bool) -> View {
        let members = self.members.iter().map(|member| Member { is_alive: is_alive(member), ..member.clone() }).collect();
        self.clone().with_members(members)
    }

    pub(crate) fn with_members(self, members: Vec<Member>) -> View {
        let View { members, claims, .. } = View::new(self.number, self.copies, members);
        View { members, claims, ..self }
    }

    /// The members that keep what has this token: as many as there are copies, of different zones, clockwise from it. Those that are away, not active or lost
    /// are passed over. Fewer where there are not as many zones.
    pub fn owners(&self, token: u32) -> Vec<&Member> {
        self.claims.of(self).owners(token, self.copies).into_iter().map(|place| &self.members[place]).collect()
    }

    /// On how many disks an entry has to be before it is acknowledged.
    pub fn quorum(&self) -> usize {
        quorum(self.copies)
    }

    /// Names of the members that are missing where these disks have answered. A member that answers with another disk than the ring has of it is missing: it does not have
    /// what that one had.
    pub fn missing(&self, answered: &[DiskId]) -> Vec<&str> {
        self.members.iter().filter(|member| !answered.contains(&member.disk)).map(|member| member.id.as_str()).collect()
    }

    /// Whether answers of all members but those named `missing` hold every acknowledged entry: those who are missing, the lost ones with them, lie in fewer zones
    /// than each entry was acknowledged by.
    pub fn is_complete(&self, missing: &[&str]) -> bool {
        !self.is_contested && self.can_lack(|member| member.is_lost() || missing.contains(&member.id.as_str()))
    }

    /// Whether these may be missing: they lie in fewer zones than each entry was acknowledged by.
    pub(crate) fn can_lack(&self, is_missing: impl Fn(&Member) -> bool) -> bool {
        let missing: Vec<&Member> = self.members.iter().filter(|member| is_missing(member)).collect();
        let zones: BTreeSet<Zone<'_>> = missing.iter().map(|member| member.zone()).collect();
        zones.len() < self.quorum() && self.earlier.iter().all(|layout| layout.can_lack(&missing))
    }

    /// The ring remembers lost disks and earlier layouts until every member has stored what it acknowledged before the view with this number. 0 if there are none.
    pub fn awaits_stored(&self) -> u64 {
        let layouts = self.earlier.iter().map(|layout| layout.until);
        self.members.iter().map(|member| member.lost_since).chain(layouts).max().unwrap_or(0)
    }

    /// As it comes back from where it was stored.
    pub(crate) fn as_stored(&self) -> View {
        View { is_contested: false, ..self.with_alive(|_| true) }
    }

    /// Whether `disk` is that of a member, and not lost: what is pushed to its owner and to this one may count on it.
    pub fn has_disk(&self, disk: DiskId) -> bool {
        self.members.iter().any(|member| member.disk == disk && !member.is_lost())
    }

    /// For each of the members, the part of all entries that it keeps: together they are as many as there are copies.
    pub fn shares(&self) -> Vec<f64> {
        self.claims.of(self).shares(self.members.len(), self.copies)
    }
}

impl Layout {
    fn can_lack(&self, missing: &[&Member]) -> bool {
        // Who came later has nothing that was placed so.
        let zones = missing.iter().filter_map(|member| Some(Zone::of(self.zones.get(&member.disk.to_string())?, &member.id)));
        zones.collect::<BTreeSet<_>>().len() < quorum(self.copies)
    }
}

fn quorum(copies: usize) -> usize {
    copies / 2 + 1
}

impl From<View> for Plain {
    fn from(view: View) -> Self {
        let View { number, copies, members, placed_since, earlier, mark, ancestors, .. } = view;
        Plain { number, copies, members, placed_since, earlier, mark, ancestors }
    }
}

impl TryFrom<Plain> for View {
    type Error = String;

    fn try_from(plain: Plain) -> Result<Self, String> {
        let Plain { number, copies, members, placed_since, earlier, mark, ancestors } = plain;
        if !(1..=MAX_COPIES).contains(&copies) {
            return Err(format!("a ring keeps between 1 and {MAX_COPIES} copies, not {copies}"));
        }
        Ok(View { placed_since, earlier, mark, ancestors, ..View::new(number, copies, members) })
    }
}
