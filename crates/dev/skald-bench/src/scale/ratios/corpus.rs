//! The first hour of the fleet's yesterday, and questions about it. Compactors need not wait for the copies of such old entries.

use super::question::{Kind, Question};
use integration_tests::{now_ns, protobuf};
use skald_model::{Day, Labels, Timestamp};
use skald_testkit::fleet::{self, Entry};
use std::collections::BTreeMap;

const PUSHES: usize = 480;
const ALL: &str = "{cluster=`prod`}";
/// No filter of a block can rule out this expression.
const RARE: &str = "[0-3]{9}[a-f]";

pub struct Corpus {
    entries: Vec<Entry>,
    /// In time order.
    pub pushes: Vec<Vec<u8>>,
    /// Of lines and metadata.
    pub bytes: f64,
    start: Timestamp,
}

impl Corpus {
    pub fn new(seed: u64, megabytes: u64) -> Self {
        let day = Day(Day::of(Timestamp(now_ns())).0 - 1);
        let count = megabytes * 1_000_000 / fleet::ENTRY_BYTES;
        let entries: Vec<Entry> = fleet::entries(seed, day, 24 * count).take(count as usize).collect();
        let pushes = entries.chunks(entries.len().div_ceil(PUSHES)).map(push).collect();
        Corpus { pushes, bytes: entries.iter().map(Entry::bytes).sum::<usize>() as f64, start: day.start(), entries }
    }

    /// All entries in pushes of about so many bytes. Each has those of one node, as an agent's does.
    pub fn pushes_of(&self, bytes: usize) -> Vec<Vec<u8>> {
        let mut pushes = Vec::new();
        let mut batches = BTreeMap::<usize, Vec<&Entry>>::new();
        for entry in &self.entries {
            let batch = batches.entry(entry.node).or_default();
            batch.push(entry);
            if batch.len() * fleet::ENTRY_BYTES as usize >= bytes {
                pushes.push(push(batch.drain(..)));
            }
        }
        pushes.extend(batches.into_values().filter(|batch| !batch.is_empty()).map(push));
        pushes
    }

    /// Pushes in which the entries of each stream are dealt out to 16.
    pub fn last_tenth_in_many_streams(&self) -> Vec<Vec<u8>> {
        let mut entries = self.entries[self.entries.len() * 9 / 10..].to_vec();
        for (number, entry) in entries.iter_mut().enumerate() {
            let part = (number % 16).to_string();
            entry.labels = Labels::from_pairs(entry.labels.iter().chain([("part", part.as_str())])).expect("the name is new");
        }
        entries.chunks(self.entries.len().div_ceil(PUSHES)).map(push).collect()
    }

    pub fn count(&self) -> Question {
        self.question("a count", Kind::Total, format!("sum(count_over_time({ALL}[2h]))"), |_| true)
    }

    pub fn last_lines(&self) -> Question {
        self.question("the last 100 lines", Kind::Lines, ALL.to_owned(), |_| true)
    }

    pub fn id(&self) -> Question {
        let mut metadata = self.entries[self.entries.len() / 2..].iter().flat_map(|entry| &entry.metadata);
        let id = metadata.find(|(name, _)| *name == "trace_id").expect("the fleet has traces");
        self.question("an id", Kind::Lines, format!("{ALL} | trace_id=`{}`", id.1), |entry| entry.metadata.contains(id))
    }

    pub fn scan(&self) -> Question {
        self.question("a metric scan", Kind::Total, format!("sum(count_over_time({ALL} |~ `{RARE}` [2h]))"), is_rare)
    }

    /// One of each kind that queriers share.
    pub fn shared(&self) -> [Question; 6] {
        let by_label = |name, kind, label: &str, value: &str| {
            self.question(name, kind, format!("{{{label}=`{value}`}}"), |entry| entry.labels.get(label) == Some(value))
        };
        [
            self.scan(),
            self.question("a search", Kind::Lines, format!("{ALL} |~ `{RARE}`"), is_rare),
            self.id(),
            by_label("facets", Kind::Facets, "namespace", "team-1"),
            by_label("patterns", Kind::Patterns, "cluster", "prod"),
            by_label("an export", Kind::Export, "namespace", "team-1"),
        ]
    }

    fn question(&self, name: &'static str, kind: Kind, query: String, selects: impl Fn(&Entry) -> bool) -> Question {
        let times = self.entries.iter().filter(|entry| selects(entry)).map(|entry| entry.timestamp.0).collect();
        Question { name, kind, query, start: self.start, times }
    }
}

fn is_rare(entry: &Entry) -> bool {
    let is_match = |text: &[u8]| matches!(text[9], b'a'..=b'f') && text[..9].iter().all(|byte| matches!(byte, b'0'..=b'3'));
    entry.line.as_bytes().windows(10).any(is_match)
}

fn push<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Vec<u8> {
    let mut streams = BTreeMap::<String, Vec<_>>::new();
    for Entry { labels, timestamp, line, metadata, .. } in entries {
        streams.entry(labels.to_string()).or_default().push(protobuf::entry(timestamp.0, line, metadata.clone()));
    }
    protobuf::encode(streams).expect("a push is small")
}
