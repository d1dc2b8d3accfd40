//! Pushes as agents send them.

use prost::Message;
use skald_proto::loki::v1::{Entry, LabelPair, PushRequest, Stream, Timestamp};

/// The body of a push of entries by their labels.
pub fn encode(streams: impl IntoIterator<Item = (String, Vec<Entry>)>) -> Result<Vec<u8>, snap::Error> {
    let stream = |(labels, entries): (String, Vec<Entry>)| Stream { labels: labels.into(), entries, hash: 0 };
    let request = PushRequest { streams: streams.into_iter().map(stream).collect(), ..PushRequest::default() };
    snap::raw::Encoder::new().compress_vec(&request.encode_to_vec())
}

pub fn entry(at: i64, line: &str, metadata: impl IntoIterator<Item = (&'static str, String)>) -> Entry {
    Entry {
        timestamp: Some(Timestamp { seconds: at / 1_000_000_000, nanos: (at % 1_000_000_000) as i32 }),
        line: line.to_owned().into(),
        structured_metadata: metadata.into_iter().map(|(name, value)| LabelPair { name: name.into(), value: value.into() }).collect(),
        parsed: Vec::new(),
    }
}
