use crate::{CSV_BYTES_MAX, FormatError, TABLES_MAX};
use skald_model::ErrorKind;
use skald_model::seam::WorkDropped;
use skald_store::StoreError;

/// What is wrong with a CSV file, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct CsvError {
    /// As a text editor counts, from 1.
    pub line: usize,
    pub why: String,
}

impl CsvError {
    /// An error right after the text `before`.
    pub(crate) fn after(before: &str, why: impl ToString) -> Self {
        let line_ends = before.matches(['\r', '\n']).count() - before.matches("\r\n").count();
        CsvError { line: line_ends + 1, why: why.to_string() }
    }
}

/// Why a lookup table was not read or changed. The message is sent to the client.
#[derive(Debug, thiserror::Error)]
pub enum LookupError {
    #[error("a table's name has 1 to 64 of the characters a-z, 0-9, _ and -")]
    Name,
    #[error("name the key once: key=COLUMN, key=COLUMN,COLUMN or network=COLUMN")]
    Key,
    #[error(transparent)]
    Csv(#[from] CsvError),
    #[error("the request body cannot be read")]
    Body(#[source] axum::Error),
    #[error("a table can have {} MB; leave out columns or rows", CSV_BYTES_MAX >> 20)]
    TooLarge,
    #[error("a tenant can have {TABLES_MAX} tables; delete one first")]
    TooMany,
    #[error("too many tables are being uploaded; try again")]
    Busy,
    #[error("there is no table \"{0}\"")]
    NotFound(String),
    #[error("the stored table \"{name}\" cannot be read, so upload it again or delete it")]
    Unreadable { name: String, source: FormatError },
    #[error("the table \"{0}\" changes faster than it can be read")]
    Restless(String),
    #[error("use the stored lookup tables")]
    Store(#[from] StoreError),
    #[error("reading the table ended without a result, the log says why")]
    Stopped(#[from] WorkDropped),
}

impl LookupError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Name | Self::Key | Self::Csv(_) | Self::Body(_) | Self::TooMany => ErrorKind::InvalidInput,
            Self::TooLarge => ErrorKind::TooLarge,
            Self::Busy => ErrorKind::LimitExceeded,
            Self::NotFound(_) => ErrorKind::NotFound,
            Self::Unreadable { .. } => ErrorKind::Corrupt,
            Self::Restless(_) => ErrorKind::Unavailable,
            Self::Store(source) => source.kind(),
            Self::Stopped(_) => ErrorKind::Internal,
        }
    }
}
