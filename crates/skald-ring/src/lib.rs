//! The hash ring: who is a member, which tokens it has, and which members own a key.
//!
//! A key is the hash of a tenant and a part of its streams ([`stream_token`]). Walking clockwise from the key, the first members of different zones own it
//! ([`View::owners`]). A [`View`] is plain data; a [`Ring`] keeps it true by watching [`Records`], which are in etcd. A [`Membership`] is an ingester's place in it.
//!
//! Three kinds of records there are:
//! - `view`: the whole ring. Every change replaces it, with the next number, if it is still the one that the change began with. etcd takes records of 1.5 MB, which is
//!   about a thousand members.
//! - `members/<id>`: what a member alone says: which view it saved, up to which it stored what it had acknowledged, and a counter.
//! - `alive/<role>/<id>`: hangs on a lease. Who has none is away, and stays a member.
//!
//! A member has two files in its data directory: `ring` is the last view, which others keep too, and `member` says who it is. All of this is JSON; fields that a later version adds have
//! defaults.

mod claims;
pub mod conformance;
mod known;
mod member;
mod membership;
mod memory;
mod metrics;
mod orphaned;
mod presence;
mod put_back;
pub mod records;
mod remembered;
mod ring;
mod rules;
mod saved;
mod spread;
mod view;

pub use member::{Member, MemberState};
pub use membership::{Membership, Registration};
pub use memory::{Backup, MemoryRecords};
pub use presence::Announcement;
pub use records::Records;
pub use ring::{Ring, RingError};
pub use spread::{TOKENS, tokens_for};
pub use view::View;

use skald_model::{Labels, TenantId};
use xxhash_rust::xxh3::Xxh3Default;

/// Where a stream stands on the ring: with those streams of its tenant that have the same remainder by `parts`. The streams of a tenant with one part lie together.
pub fn stream_token(tenant: &TenantId, labels: &Labels, parts: u64) -> u32 {
    let mut hasher = Xxh3Default::new();
    hasher.update(tenant.as_str().as_bytes());
    hasher.update(&(labels.fingerprint().0 % parts.max(1)).to_le_bytes());
    (hasher.digest() >> 32) as u32
}

#[cfg(test)]
mod tests;
