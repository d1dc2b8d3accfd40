//! Responses of the query API.

use super::client::ClientError;
use serde::Deserialize;
use serde_json::Value;
use skald_model::{Labels, Timestamp};
use std::collections::BTreeMap;

/// A query response as it is on the wire.
#[derive(Debug, Deserialize)]
struct Answer {
    #[serde(default)]
    warnings: Vec<String>,
    data: Data,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Data {
    result_type: String,
    result: Value,
    #[serde(default)]
    stats: Value,
    page: Option<PageEnd>,
}

/// Where the answer to a request with a cursor ends.
#[derive(Debug, Deserialize)]
pub struct PageEnd {
    /// Whether entries follow.
    pub more: bool,
    /// The cursor of the last entry.
    pub last: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Stream {
    stream: BTreeMap<String, String>,
    values: Vec<Vec<Value>>,
}

/// The third member of a value, in an answer with categorised labels.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct EntryLabels {
    structured_metadata: BTreeMap<String, String>,
    parsed: BTreeMap<String, String>,
}

#[derive(Debug)]
pub struct QueryAnswer {
    pub warnings: Vec<String>,
    pub result: QueryResult,
    /// Query statistics.
    pub stats: Value,
    /// `None` unless a cursor was sent, to a server that knows them.
    pub page_end: Option<PageEnd>,
}

#[derive(Debug)]
pub enum QueryResult {
    /// Entries in the server's order, stream by stream.
    Entries(Vec<Entry>),
    /// Samples as the server wrote them: matrix, vector or scalar.
    Samples(Value),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// All labels of the entry in the response.
    pub labels: Labels,
    pub at: Timestamp,
    pub line: String,
}

impl QueryAnswer {
    /// Parses a query response.
    ///
    /// # Errors
    /// [`ClientError::Answer`].
    pub fn read(answer: Value) -> Result<Self, ClientError> {
        let Answer { warnings, data } = read(answer)?;
        let result = match data.result_type.as_str() {
            "streams" => QueryResult::Entries(read_streams(data.result)?),
            _ => QueryResult::Samples(data.result),
        };
        Ok(QueryAnswer { warnings, result, stats: data.stats, page_end: data.page })
    }
}

/// The entries of an array of streams.
///
/// # Errors
/// [`ClientError::Answer`].
pub fn read_streams(result: Value) -> Result<Vec<Entry>, ClientError> {
    let mut entries = Vec::new();
    for Stream { stream, values } in read::<Vec<Stream>>(result)? {
        let of_stream = labels(&stream)?;
        for value in values {
            let mut value = value.into_iter();
            let (at, line) = match (value.next(), value.next()) {
                (Some(Value::String(at)), Some(Value::String(line))) => (at, line),
                _ => return Err(malformed("an entry that is not a time and a line")),
            };
            let at = at.parse().map(Timestamp).map_err(|_| malformed("a time that is not a number of nanoseconds"))?;
            let EntryLabels { structured_metadata, parsed: mut all } = value.next().map(read).transpose()?.unwrap_or_default();
            all.extend(structured_metadata);
            let labels = if all.is_empty() {
                of_stream.clone()
            } else {
                all.extend(stream.clone());
                labels(&all)?
            };
            entries.push(Entry { labels, at, line });
        }
    }
    Ok(entries)
}

/// A label set of an answer.
///
/// # Errors
/// [`ClientError::Answer`].
pub fn labels(pairs: &BTreeMap<String, String>) -> Result<Labels, ClientError> {
    Labels::from_pairs(pairs).map_err(|error| malformed(&error.to_string()))
}

/// Reads a JSON value as a `T`.
///
/// # Errors
/// [`ClientError::Answer`].
pub fn read<T: serde::de::DeserializeOwned>(value: Value) -> Result<T, ClientError> {
    serde_json::from_value(value).map_err(ClientError::Answer)
}

fn malformed(what: &str) -> ClientError {
    ClientError::Answer(serde::de::Error::custom(what))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn malformed_answers_are_errors() {
        for answer in [
            json!(null),
            json!({"status": "success"}),
            json!({"data": {"resultType": "streams", "result": [{"stream": {}, "values": [[1, "x"]]}]}}),
            json!({"data": {"resultType": "streams", "result": [{"stream": {}, "values": [["x", "x"]]}]}}),
            json!({"data": {"resultType": "streams", "result": [{"stream": {}, "values": [["1"]]}]}}),
        ] {
            assert!(matches!(QueryAnswer::read(answer.clone()), Err(ClientError::Answer(_))), "{answer}");
        }
    }

    #[test]
    fn entries_may_carry_more_than_a_line() {
        let answer = json!({"data": {"resultType": "streams", "result": [{"stream": {"a": "b"}, "values": [["5", "x", {}]]}]}});
        let Ok(QueryAnswer { result: QueryResult::Entries(entries), .. }) = QueryAnswer::read(answer) else { panic!("entries") };
        assert_eq!((entries[0].at, entries[0].line.as_str()), (Timestamp(5), "x"));
    }
}
