//! Messages that answers are made of.

use prost::Message;

/// `google.rpc.Status`, of which answers over HTTP have the text alone.
#[derive(Clone, PartialEq, Message)]
pub struct RpcStatus {
    #[prost(string, tag = "2")]
    pub message: String,
}

/// `ExportLogsServiceResponse`: what an export that was taken is answered with.
#[derive(Clone, PartialEq, Message)]
pub struct Exported {
    /// What was not taken; absent when all was.
    #[prost(message, optional, tag = "1")]
    pub partial_success: Option<PartialSuccess>,
}

/// `ExportLogsPartialSuccess`
#[derive(Clone, PartialEq, Message)]
pub struct PartialSuccess {
    /// Records that were refused.
    #[prost(int64, tag = "1")]
    pub rejected_log_records: i64,
    #[prost(string, tag = "2")]
    pub error_message: String,
}
