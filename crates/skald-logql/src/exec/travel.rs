//! Serialises states for another process that has planned the same leaf. The encoding is never stored.

use super::leaf::{LeafState, LeafValue, RangeLeaf};
use super::samples::{Samples, SentSegment};
use super::steps::{Differences, Span};
use prost::Message;

#[derive(Message)]
struct SentState {
    #[prost(message, repeated, tag = "1")]
    series: Vec<SentSeries>,
}

#[derive(Message)]
struct SentSeries {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    /// Alternating step numbers and changes.
    #[prost(sint64, repeated, tag = "2")]
    rows: Vec<i64>,
    #[prost(sint64, repeated, tag = "3")]
    bytes: Vec<i64>,
    #[prost(message, repeated, tag = "4")]
    segments: Vec<SentSegment>,
}

impl RangeLeaf {
    /// Two processes can exchange states if their signatures match, which means the same plan and the same release.
    pub fn signature(&self) -> String {
        format!("{} {:?} {:?}", env!("CARGO_PKG_VERSION"), self.windows, self.fragment)
    }
}

impl LeafState {
    /// `None` if an entry had an error.
    pub fn encode(self) -> Option<Vec<u8>> {
        let changes = |counts: Option<&Differences>| {
            let mut changes = Vec::new();
            counts.iter().for_each(|counts| counts.each_change(|step, amount| changes.extend([i64::from(step), amount])));
            changes
        };
        let mut samples = self.samples.into_iter();
        let series = (0..self.series.len()).map(|number| SentSeries {
            key: self.series.key(number).to_vec(),
            rows: changes(self.rows.get(number)),
            bytes: changes(self.bytes.get(number)),
            segments: samples.next().map(Samples::into_sent).unwrap_or_default(),
        });
        self.failed.is_none().then(|| SentState { series: series.collect() }.encode_to_vec())
    }

    /// Adds an encoded state of the same leaf and part. `None` if the bytes are invalid.
    pub fn with_encoded(mut self, bytes: &[u8]) -> Option<Self> {
        let steps = self.windows.steps.count();
        for sent in SentState::decode(bytes).ok()?.series {
            let series = self.series_of(&sent.key).ok()?;
            let before = self.nested_of(series);
            if let LeafValue::Folded(fold) = self.leaf.value {
                self.samples[series].merge(fold, Samples::from_sent(sent.segments, steps)?);
            }
            for (counts, changes) in [(&mut self.rows, sent.rows), (&mut self.bytes, sent.bytes)] {
                for [step, amount] in changes.as_chunks().0 {
                    let first = usize::try_from(*step).ok().filter(|step| *step <= steps)?;
                    counts.get_mut(series)?.add(Span { first, end: steps, until: i64::MAX }, *amount, steps);
                }
            }
            self.nested = self.nested + self.nested_of(series) - before;
        }
        Some(self)
    }
}
