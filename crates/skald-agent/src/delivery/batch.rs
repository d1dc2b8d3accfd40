use async_trait::async_trait;
use bytes::Bytes;
use skald_model::ErrorKind;
use skald_pipeline::Text;
use std::error::Error;

/// The batches that one client has to send, in read order. Implemented by the spool's reader.
#[async_trait]
pub trait BatchSource: Send + 'static {
    /// Waits for the next batch; `None` at the end. Cancel safe.
    async fn next(&mut self) -> Option<Box<dyn Batch>>;
}

/// A handle to a pending batch. It does not hold the entries, because many batches may be waiting. If it is dropped without [`Batch::ack`],
/// a later run sends it again.
#[async_trait]
pub trait Batch: Send + Sync + 'static {
    /// The number of its group, for logging. Numbers ascend.
    fn group(&self) -> u64;

    /// The tenant, if the entries set one.
    fn tenant(&self) -> Option<&Text>;

    /// Number of entries.
    fn entries(&self) -> u64;

    /// Bytes of their lines and metadata.
    fn line_bytes(&self) -> u64;

    /// Reads the entries as a snappy-compressed push request, without the client's external labels. Only valid before the acknowledgement.
    /// Called again after each backoff, so that waiting batches use no memory.
    async fn payload(&self) -> Result<Bytes, PayloadError>;

    /// Marks the batch as done: its entries were accepted, or dropped and counted. Batches may be acknowledged in any order.
    fn ack(&self);
}

/// Why a batch's entries cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum PayloadError {
    /// The spool cannot be read at the moment.
    #[error("read a batch from the spool")]
    Unreadable(#[source] Box<dyn Error + Send + Sync>),
    /// The stored data is corrupt.
    #[error("a batch in the spool is damaged: {0}")]
    Damaged(String),
}

impl PayloadError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Unreadable(_) => ErrorKind::Unavailable,
            Self::Damaged(_) => ErrorKind::Corrupt,
        }
    }
}
