//! The interface through which sources hand over entries.

use futures::future::BoxFuture;
use skald_pipeline::Entry;
use skald_tail::{FileId, FilePosition};

/// Takes entries from all sources, in order within each source.
///
/// Implemented by the batcher in front of the spool, by the printer of a dry run, and by fakes in tests.
pub trait Intake: Send + Sync + 'static {
    /// Adds `entries` (taken out of the vector) and, in the same step, moves the position of their source. Entries of one call and the position
    /// go to the same spool record. Does not block on disk or network.
    ///
    /// # Errors
    /// [`NoRoom`]: nothing was taken; wait for [`Intake::room`] and offer again.
    fn offer(&self, entries: &mut Vec<Entry>, position: Option<PositionUpdate>) -> Result<Ticket, NoRoom>;

    /// Completes when an offer that was refused may succeed.
    fn room(&self) -> BoxFuture<'static, ()>;

    /// Completes when the ticket's entries are on disk and would survive a restart. Requests an early cut, so the caller does not wait for
    /// `batchwait`.
    fn durable(&self, ticket: Ticket) -> BoxFuture<'static, ()>;
}

/// The number of the group that took an offer. Numbers ascend.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// The intake is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("too much is waiting to be sent")]
pub struct NoRoom;

/// How far a source has been read. All entries before the position are in the same offer or an earlier one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PositionUpdate {
    File(FilePosition),
    /// A file that will not be read again.
    FileDone(FileId),
    /// A source with a cursor: `cursor-<key>` in the positions file.
    Cursor {
        /// What follows `cursor-`.
        key: String,
        /// Opaque except to the source. The positions file stores the first line, and the sidecar the whole value. An empty
        /// one removes the cursor.
        value: String,
    },
}
