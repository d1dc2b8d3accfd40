use crate::frame::Frame;
use crate::replies::Replies;
use crate::tail::{TailError, TailRequest, TailStream};
use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use skald_model::{DiskId, ErrorKind, GenerationPart, Labels, StreamChunks, StreamRows, TenantId, TimeRange};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// One ingester, as seen from another service, or all those of a cluster: together they look like one.
#[async_trait]
pub trait Ingester: Send + Sync + 'static {
    /// Appends `batch` to the tenant's streams and returns once it is fsynced in the WAL.
    ///
    /// If the caller stops waiting it may still be appended; retrying is safe, exact duplicates are one entry.
    ///
    /// # Errors
    /// [`PushError::Refused`] when some streams or entries were refused; everything else of the batch is durable then.
    async fn push(&self, tenant: &TenantId, batch: PushBatch) -> Result<Durability, PushError>;

    /// What memory holds of the tenant's streams, and which generations that covers.
    async fn select(&self, tenant: &TenantId, request: SelectRequest) -> Result<Selected, SelectError>;

    /// Follows the tenant's streams: every entry that is acknowledged after this returned comes, in the order of acknowledgement, or is counted as
    /// missed. What was acknowledged before is in the answer to a `select` that begins now; some entries may be in both.
    ///
    /// A reader that falls behind never slows pushes. Dropping the stream ends it.
    async fn tail(&self, tenant: &TenantId, request: TailRequest) -> Result<TailStream, TailError>;

    /// Parts of a data object that waits to be uploaded; [`Covered::objects`] names these.
    async fn read(&self, object: &str, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, ReadFailure>;
}

/// Validated, normalised entries of one tenant, with derived metadata: nothing is left to decide but the out-of-order window and limits on streams.
#[derive(Debug, Clone, Default)]
pub struct PushBatch {
    /// Each label set at most once.
    pub streams: Vec<StreamRows>,
    /// The frame with these rows, where somebody has made it: it is sent and logged as it is.
    pub frame: Option<Frame>,
    /// In a cluster, by which view of the ring it was sent where.
    pub placed: Option<Placement>,
}

impl PushBatch {
    /// Of no cluster.
    pub fn new(streams: Vec<StreamRows>) -> Self {
        PushBatch { streams, ..PushBatch::default() }
    }
}

/// Where the copies of a push go.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Placement {
    /// Number of the view.
    pub view: u64,
    /// Disks of the members that are asked to keep it. One that knows a disk among them to be lost refuses the push.
    pub disks: Vec<DiskId>,
}

/// On how many disks a push is known to be fsynced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Durability {
    /// Of the entry with the fewest copies.
    pub synced: usize,
    /// Copies that each entry is to get in all.
    pub copies: usize,
}

impl Durability {
    /// That of a single ingester.
    pub const ONE: Durability = Durability { synced: 1, copies: 1 };
}

/// Which rows of memory are asked for. Plain data, as all requests are: it can go to another process.
#[derive(Debug, Clone)]
pub struct SelectRequest {
    /// LogQL selectors; streams that any of them matches are asked for.
    pub selectors: Vec<String>,
    /// LogQL such as `|= "a" != "b"`; entries whose lines do not pass may be left out.
    pub line_filters: String,
    /// Chunks of rows that have no entry in this range are left out; what comes may reach beyond it.
    pub range: TimeRange,
    /// Leave the rows out; only the streams are asked for.
    pub labels_only: bool,
    /// Name the data objects that were flushed lately: for readers that do not share the catalogue of the ingester.
    pub with_objects: bool,
    /// Bytes of rows that the caller has room for, where they are copied for it.
    pub room: u64,
    /// How long the caller waits for the whole answer, if not for ever.
    pub time_left: Option<Duration>,
    /// Says how each ingester answered, where several are asked. It stays in this process.
    pub replies: Replies,
}

/// What memory holds. What it covers is known first, then the rows come piece by piece; in one process they are shared, and all at hand.
pub struct Selected {
    /// By ingester, what must not be read beside `rows`, or has to be.
    pub covered: Vec<Covered>,
    /// What may be missing, as texts for the reader of an answer. Empty where every acknowledged entry is in `rows`, or in a data object that is named or was
    /// stored before.
    pub missing: Vec<String>,
    /// After an error nothing is known of what is missing: the answer is void.
    pub rows: BoxStream<'static, Result<SelectedRows, SelectError>>,
}

/// What one ingester's answer stands for.
#[derive(Debug, Clone)]
pub struct Covered {
    pub disk: DiskId,
    /// Parts of generations whose rows are all in the answer: data objects flushed from them must not be read beside it.
    pub generations: Vec<GenerationPart>,
    /// If asked for, the tenant's data objects that it flushed within `reaches_back` and that may have rows in the range.
    pub objects: Vec<FlushedObject>,
    /// Who has listed the store longer ago has to list it again: what was stored in between may not be among `objects`.
    pub reaches_back: Duration,
}

/// A data object as its ingester knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlushedObject {
    pub name: String,
    pub size: u64,
    /// Whether it is in the store; else [`Ingester::read`] reads it.
    pub is_stored: bool,
}

/// Rows of one part of a generation. Its place in arrival order decides between equal entries.
#[derive(Debug, Clone)]
pub struct SelectedRows {
    /// Of the ingester that holds them.
    pub disk: DiskId,
    pub generation: GenerationPart,
    /// Each stream of the part once in all pieces, with all of its chunks.
    pub streams: Vec<StreamChunks>,
}

/// One stream, or some entries of it, that an ingester would not take.
#[derive(Debug, Clone)]
pub struct Refusal {
    /// What the caller can do about it: [`ErrorKind::InvalidInput`] or [`ErrorKind::LimitExceeded`].
    pub kind: ErrorKind,
    /// Reason label of the discard metrics, such as `too_far_behind`.
    pub reason: &'static str,
    /// Text for the client.
    pub message: String,
    /// The stream; all of the batch where there is none.
    pub stream: Option<Labels>,
    /// Numbers of the entries among those of the stream in the push; all where there is none.
    pub rows: Vec<u32>,
    pub entries: usize,
    pub bytes: usize,
}

/// Why an ingester did not take all of a push.
#[derive(Debug, thiserror::Error)]
pub enum PushError {
    /// Some streams or entries were refused; the rest of the batch is durable.
    #[error("{}", .0.last().map_or("refused", |refusal| refusal.message.as_str()))]
    Refused(Vec<Refusal>),
    /// The WAL could not be written; nothing of the batch is acknowledged.
    #[error("append to the write-ahead log")]
    Wal(#[source] Arc<dyn std::error::Error + Send + Sync>),
    /// Not ready, shutting down, out of memory budget or out of disk.
    #[error("{0}")]
    Unavailable(String),
}

impl PushError {
    /// Refuses all of a push that is larger than can be sent, or logged.
    pub fn too_large(message: String, entries: usize, bytes: usize) -> Self {
        let (kind, reason, rows) = (ErrorKind::TooLarge, "request_body_too_large", Vec::new());
        Self::Refused(vec![Refusal { kind, reason, message, stream: None, rows, entries, bytes }])
    }

    /// What the caller can do about it.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Refused(refusals) => refusals.last().map_or(ErrorKind::InvalidInput, |refusal| refusal.kind),
            Self::Wal(_) => ErrorKind::Internal,
            Self::Unavailable(_) => ErrorKind::Unavailable,
        }
    }
}

/// Why an ingester did not answer.
#[derive(Debug, thiserror::Error)]
pub enum SelectError {
    /// Not ready or shutting down; what memory holds is not known.
    #[error("{0}")]
    Unavailable(String),
    /// A text of the request is no selector.
    #[error("{0}")]
    Selector(String),
    /// The rows take more than the caller has room for.
    #[error("what the ingesters hold is larger than there is memory for")]
    NoRoom,
    /// It took longer than the caller waits.
    #[error("the ingester did not answer in time")]
    TimedOut,
}

impl SelectError {
    /// What the caller can do about it.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Unavailable(_) => ErrorKind::Unavailable,
            Self::Selector(_) | Self::NoRoom => ErrorKind::InvalidInput,
            Self::TimedOut => ErrorKind::DeadlineExceeded,
        }
    }
}

/// Why an ingester did not give a part of an object.
#[derive(Debug, thiserror::Error)]
pub enum ReadFailure {
    /// It no longer waits there: it was uploaded, or removed.
    #[error("data object '{0}' is not in the queue of the ingester")]
    Gone(String),
    #[error("{0}")]
    Unavailable(String),
}

impl ReadFailure {
    /// What the caller can do about it.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Gone(_) => ErrorKind::NotFound,
            Self::Unavailable(_) => ErrorKind::Unavailable,
        }
    }
}
