//! The entries of one push, of any streams and with metadata. Each is encoded as it is added, so that a line is copied only once.

use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint};
use skald_model::{Day, Labels, Timestamp};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

/// Most UTC days in a push. A server takes 512.
const DAYS_MAX: usize = 256;
/// Labels that a server adds to spread a stream, and that are no part of what was pushed to it.
pub const ADDED_LABELS: [&str; 4] = ["__stream_shard__", "__time_shard__", "__backfill__", "__backfill_shard__"];

/// Entries gathered for one push.
#[derive(Debug, Default)]
pub struct Batch {
    /// The labels of each stream, and their encoded field.
    streams: Vec<(Labels, Vec<u8>)>,
    places: HashMap<Labels, usize>,
    entries: Vec<Entry>,
    /// The encoded entries, one after another.
    bytes: Vec<u8>,
    labels_len: usize,
    days: BTreeSet<Day>,
}

#[derive(Debug)]
struct Entry {
    stream: usize,
    at: Timestamp,
    bytes: Range<usize>,
    line_len: usize,
}

impl Batch {
    pub fn add(&mut self, labels: &Labels, at: Timestamp, line: &str, metadata: &[(impl AsRef<str>, impl AsRef<str>)]) {
        let stream = match self.entries.last() {
            Some(last) if self.streams[last.stream].0 == *labels => last.stream,
            _ => self.place_of(labels),
        };
        let start = self.bytes.len();
        put_entry(
            &mut self.bytes,
            at,
            line,
            metadata.iter().map(|(name, value)| (pushed_name(name.as_ref(), labels).as_bytes(), value.as_ref().as_bytes())),
        );
        self.entries.push(Entry { stream, at, bytes: start..self.bytes.len(), line_len: line.len() });
        self.days.insert(Day::of(at));
    }

    /// Whether a line of `len` bytes still fits. An empty batch takes any line.
    pub fn has_room(&self, len: usize, len_max: usize) -> bool {
        self.entries.is_empty() || (self.labels_len + self.bytes.len() + len <= len_max && self.days.len() < DAYS_MAX)
    }

    pub fn entries(&self) -> usize {
        self.entries.len()
    }

    /// The times of the entries that were added first and last.
    pub fn ends(&self) -> Option<(Timestamp, Timestamp)> {
        Some((self.entries.first()?.at, self.entries.last()?.at))
    }

    pub fn line_bytes(&self, entries: Range<usize>) -> u64 {
        self.entries[entries].iter().map(|entry| entry.line_len as u64).sum()
    }

    /// Some of the entries as protobuf, compressed as a snappy block.
    pub fn body(&self, entries: Range<usize>) -> Vec<u8> {
        let mut entries = Vec::from_iter(&self.entries[entries]);
        entries.sort_by_key(|entry| entry.stream);
        let mut request = Vec::with_capacity(self.labels_len + self.bytes.len() + 8 * self.streams.len());
        for of_stream in entries.chunk_by(|one, two| one.stream == two.stream) {
            let (_, labels) = &self.streams[of_stream[0].stream];
            let entries_len: usize = of_stream.iter().map(|entry| entry.bytes.len()).sum();
            put_head(&mut request, 1, labels.len() + entries_len);
            request.extend_from_slice(labels);
            for entry in of_stream {
                request.extend_from_slice(&self.bytes[entry.bytes.clone()]);
            }
        }
        snap::raw::Encoder::new().compress_vec(&request).expect("a batch is far below the 4 GiB that snappy takes")
    }

    fn place_of(&mut self, labels: &Labels) -> usize {
        *self.places.entry(labels.clone()).or_insert_with(|| {
            let mut stream = Vec::new();
            put_bytes(&mut stream, 1, labels.to_string().as_bytes());
            self.labels_len += stream.len();
            self.streams.push((labels.clone(), stream));
            self.streams.len() - 1
        })
    }
}

/// An answer adds a suffix to metadata that has the name of a label. Without it, the entry equals the one that was pushed live.
fn pushed_name<'a>(name: &'a str, labels: &Labels) -> &'a str {
    name.strip_suffix("_extracted").filter(|name| labels.get(name).is_some()).unwrap_or(name)
}

fn put_entry<'a>(out: &mut Vec<u8>, at: Timestamp, line: &str, pairs: impl Iterator<Item = (&'a [u8], &'a [u8])> + Clone) {
    let time = [at.0.div_euclid(1_000_000_000) as u64, at.0.rem_euclid(1_000_000_000) as u64];
    let time_len: usize = time.iter().map(|number| 1 + encoded_len_varint(*number)).sum();
    let pair_len = |(name, value): (&[u8], &[u8])| field_len(name.len()) + field_len(value.len());
    put_head(out, 2, field_len(time_len) + field_len(line.len()) + pairs.clone().map(|pair| field_len(pair_len(pair))).sum::<usize>());
    put_head(out, 1, time_len);
    for (tag, number) in (1..).zip(time) {
        encode_key(tag, WireType::Varint, out);
        encode_varint(number, out);
    }
    put_bytes(out, 2, line.as_bytes());
    for pair in pairs {
        put_head(out, 3, pair_len(pair));
        put_bytes(out, 1, pair.0);
        put_bytes(out, 2, pair.1);
    }
}

/// The length of a field with `len` bytes of content.
fn field_len(len: usize) -> usize {
    1 + encoded_len_varint(len as u64) + len
}

fn put_head(out: &mut Vec<u8>, tag: u32, len: usize) {
    encode_key(tag, WireType::LengthDelimited, out);
    encode_varint(len as u64, out);
}

fn put_bytes(out: &mut Vec<u8>, tag: u32, bytes: &[u8]) {
    put_head(out, tag, bytes.len());
    out.extend_from_slice(bytes);
}
