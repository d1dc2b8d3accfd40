//! The hash chain: which data objects a tenant's day has had, their SHA-256, and why each one left.
//!
//! A manifest is the commit point of a merge, a delete or a removal, so it carries the [`Change`] that it makes. The change is appended to the day's [`Chain`]
//! afterwards, by its publisher or by whoever comes next, and successor manifests carry it until then. Flushed objects are *sealed*: hashed and appended without
//! a manifest. Each day names a link of the day before it, which joins the days of a tenant.

mod change;
mod history;
mod stored;
#[cfg(test)]
mod tests;
mod text;
mod verify;

pub use change::{Change, Hash, Hasher, ObjectRecord, Reason, Step};
pub use history::{History, ObjectHistory};
pub use stored::{ChainError, FOLDER, Snapshot, append, days, folder, hash_if_sound, hash_object, read};
pub(crate) use stored::{ChainSize, LiveNames, append_to, chained_days, read_live, table_of};
pub use text::{Chain, ChainDamage, Head};
pub use verify::{DayReport, Finding, verify};
