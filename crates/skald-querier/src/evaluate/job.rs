//! Jobs that evaluate fetched units on the CPU pool. The jobs of one evaluation share their states.

use super::block::{DecodedBlock, FrameLines, Share};
use super::lent::{Lent, selection};
use super::operator::{Evaluation, Operator};
use super::{Laziness, Outcome, Reading, columnar, filter};
use crate::request::budget::MemoryReservation;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
use crate::request::work::Work;
use crate::sources::fetch::{FramesOf, RawBlock};
use crate::sources::unit::{Unit, UnitRun};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use skald_block::{Codec, Decoder, FrameEntry, Text};
use skald_logql::exec::{Batch, LineNeed, RequiredColumns};
use skald_model::Timestamp;
use skald_runtime::chain;
use skald_store::ReadError;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use tracing::{Span, info_span};

/// Everything that all jobs of one evaluation share.
pub(super) struct Shared<E: Evaluation> {
    evaluation: Arc<E>,
    /// Idle states that belong to no part.
    states: Mutex<Vec<E::State>>,
    parts: Mutex<FxHashMap<usize, OpenPart<E::State>>>,
    /// Idle decoders, kept to reuse their buffers.
    decoders: Mutex<Vec<Decoder>>,
    how: Reading,
    work: Work,
    /// Memory reserved for the states.
    held: Mutex<MemoryReservation>,
    outcome: Mutex<Outcome>,
    /// One span for all block reads.
    reading: OnceLock<Span>,
}

/// A part with unfinished units.
struct OpenPart<S> {
    /// Idle states.
    states: Vec<S>,
    units_left: usize,
    is_complete: bool,
}

/// The parts that `units` belong to.
fn open_parts<E: Evaluation>(evaluation: &E, units: &[Unit]) -> FxHashMap<usize, OpenPart<E::State>> {
    let mut parts = FxHashMap::default();
    for part in units.iter().filter_map(|unit| evaluation.part(unit)) {
        parts.entry(part).or_insert_with(|| OpenPart { states: Vec::new(), units_left: 0, is_complete: true }).units_left += 1;
    }
    parts
}

/// A block and its unread frames.
pub(super) type LazyBlock = (DecodedBlock, Vec<FrameEntry>);

impl<E: Evaluation> Shared<E> {
    /// `outcome` carries the stats and warnings of earlier work.
    pub(super) fn new(evaluation: Arc<E>, units: &[Unit], how: Reading, work: &Work, outcome: Outcome) -> Self {
        Shared {
            parts: Mutex::new(open_parts(evaluation.as_ref(), units)),
            evaluation,
            states: Mutex::default(),
            decoders: Mutex::default(),
            how,
            work: work.clone(),
            held: Mutex::new(work.budget().hold_nothing()),
            outcome: Mutex::new(outcome),
            reading: OnceLock::new(),
        }
    }

    /// The span in which blocks are read; it ends with the last read.
    pub(super) fn reading(&self) -> &Span {
        self.reading.get_or_init(|| info_span!("read blocks"))
    }

    /// Takes the outcome and the states that belong to no part. Call this after all jobs have finished.
    pub(super) fn take_result(&self) -> (Vec<E::State>, Outcome) {
        let mut outcome = std::mem::take(&mut *self.outcome.lock());
        outcome.held.push(std::mem::replace(&mut *self.held.lock(), self.work.budget().hold_nothing()));
        (std::mem::take(&mut *self.states.lock()), outcome)
    }

    pub(super) fn needs(&self) -> &RequiredColumns {
        &self.how.needs
    }

    pub(super) fn laziness(&self) -> Laziness {
        self.how.laziness
    }

    /// Whether entries between `min` and `max` can no longer change the result.
    pub(super) fn is_settled(&self, min: Timestamp, max: Timestamp) -> bool {
        self.states.lock().iter().any(|state| state.is_settled(min, max))
    }

    pub(super) fn note_fetched(&self, bytes: u64) {
        self.outcome.lock().stats.compressed_bytes += bytes;
    }

    pub(super) fn is_lazy(&self) -> bool {
        self.laziness() != Laziness::Whole && self.needs().lines == LineNeed::Bytes
    }

    /// Rows whose lines are read together with the other columns: none, when frames are read one by one.
    pub(super) fn rows_at_once(&self, runs: &[UnitRun]) -> Vec<Range<usize>> {
        if self.is_lazy() { Vec::new() } else { runs.iter().map(|run| run.run.row_range()).collect() }
    }

    pub(super) fn warn(&self, error: &ReadError) {
        let mut outcome = self.outcome.lock();
        outcome.stats.unreadable += 1;
        outcome.warnings.push(format!("entries are missing from this answer: {}", chain(error)));
    }

    /// Lends one of the part's states to `work`. A part never has more states than there are concurrent jobs.
    fn with_state<T>(
        &self,
        part: Option<usize>,
        work: impl FnOnce(&mut Lent<'_, E::State>, &mut Decoder) -> Result<T, QueryError>,
    ) -> Result<T, QueryError> {
        let taken = match part {
            None => self.states.lock().pop(),
            Some(part) => self.parts.lock().get_mut(&part).and_then(|open| open.states.pop()),
        };
        let mut decoder = self.decoders.lock().pop().unwrap_or_default();
        let counted = taken.as_ref().map_or(0, Operator::heap_bytes) as u64;
        let state = taken.unwrap_or_else(|| self.evaluation.new_state(part));
        let mut lent = Lent { state, counted, held: &self.held, work: &self.work };
        let result = work(&mut lent, &mut decoder).and_then(|done| lent.settle().map(|()| done));
        match part {
            None => self.states.lock().push(lent.state),
            Some(part) => self.parts.lock().get_mut(&part).expect("a part is open while it has units").states.push(lent.state),
        }
        self.decoders.lock().push(decoder);
        result
    }

    /// Marks one unit of a part as done. The last unit finishes the part.
    fn unit_is_through(&self, part: Option<usize>, is_readable: bool) -> Result<(), QueryError> {
        let Some(part) = part else { return Ok(()) };
        let finished = {
            let mut parts = self.parts.lock();
            let open = parts.get_mut(&part).expect("a part is open while it has units");
            open.units_left -= 1;
            open.is_complete &= is_readable;
            if open.units_left == 0 { parts.remove(&part) } else { None }
        };
        let Some(OpenPart { states, is_complete, .. }) = finished else { return Ok(()) };
        let bytes: usize = states.iter().map(Operator::heap_bytes).sum();
        self.with_state(None, |rest, _| Ok(self.evaluation.finish_part(part, states, is_complete, &mut rest.state)?))?;
        let mut held = self.held.lock();
        let left = held.bytes().saturating_sub(bytes as u64);
        Ok(held.resize(left)?)
    }

    /// Whether all these units are false positives of the filters, as most are in a search for an id.
    pub(super) fn has_nothing_to_decode(&self, fetched: &[(Unit, Option<RawBlock>)]) -> bool {
        fetched.iter().all(|fetched| match fetched {
            // Finishing a part merges its states.
            (unit, _) if self.evaluation.part(unit).is_some() => false,
            (Unit::Block { block, runs }, Some(raw)) => filter::lacks_metadata_at_a_glance(block, runs, raw, &self.how.probe),
            _ => false,
        })
    }

    /// Evaluates fetched units. In lazy mode, returns the blocks whose frames still have to be read.
    pub(super) fn evaluate(&self, fetched: Vec<(Unit, Option<RawBlock>)>) -> Result<Vec<LazyBlock>, QueryError> {
        let (mut stats, mut lazy) = (QueryStats::default(), Vec::new());
        for (unit, raw) in fetched {
            let part = self.evaluation.part(&unit);
            let mut is_readable = raw.is_some() || matches!(unit, Unit::Memory { .. });
            self.with_state(part, |state, decoder| {
                match (unit, raw) {
                    (Unit::Memory { labels, rows, order, keep }, _) => {
                        let _timer = self.work.time(Step::Evaluate);
                        let found = state.add(&Batch::new(&labels, &rows), &selection(keep), order)?;
                        stats.memory_lines += found.rows;
                        stats.memory_bytes += found.line_bytes;
                        stats.post_filter_lines += found.matched;
                    }
                    (Unit::Block { block, runs }, Some(raw)) if !filter::has_metadata(&block, &runs, &raw, decoder, &self.how.probe) => {
                        stats.blocks_skipped += 1;
                    }
                    (Unit::Block { block, runs }, Some(raw)) => {
                        let timer = self.work.time(Step::Decode);
                        let decoded = raw.decode(decoder, block.entry(), self.needs(), &FramesOf(&[]));
                        drop(timer);
                        let Ok(columns) = decoded.map_err(|error| self.warn(&block.damaged(error))) else {
                            is_readable = false;
                            return Ok(());
                        };
                        stats.blocks_read += 1;
                        let (block, mut later) = (DecodedBlock { block, runs, columns, raw }, Vec::new());
                        for frame in &block.block.entry().frames {
                            let shares = self.shares(&block, frame, &state.state);
                            if self.is_lazy() && shares.iter().any(|share| share.wanted_len() > 0) {
                                later.push(*frame);
                            } else {
                                is_readable &= self.add_frame(state, decoder, (&block, frame, &block.raw), shares, &mut stats)?;
                            }
                        }
                        lazy.extend((!later.is_empty()).then_some((block, later)));
                    }
                    (Unit::Block { .. }, None) => {}
                }
                Ok(())
            })?;
            self.unit_is_through(part, is_readable)?;
        }
        self.outcome.lock().stats.add(&stats);
        Ok(lazy)
    }

    /// Evaluates a frame that was fetched by itself.
    pub(super) fn evaluate_frame(&self, block: &DecodedBlock, frame: &FrameEntry, raw: &RawBlock) -> Result<(), QueryError> {
        let mut stats = QueryStats::default();
        self.with_state(None, |state, decoder| {
            let shares = self.shares(block, frame, &state.state);
            self.add_frame(state, decoder, (block, frame, raw), shares, &mut stats)
        })?;
        self.outcome.lock().stats.add(&stats);
        Ok(())
    }

    fn shares<'a>(&self, block: &'a DecodedBlock, frame: &FrameEntry, state: &E::State) -> Vec<Share<'a>> {
        if self.needs().lines == LineNeed::Bytes { block.wanted_shares(frame, state) } else { block.shares(frame).collect() }
    }

    /// Decodes the needed lines of a frame and evaluates its rows. Adds a warning and returns false if the frame is corrupt.
    fn add_frame(
        &self,
        state: &mut Lent<'_, E::State>,
        decoder: &mut Decoder,
        (block, frame, raw): (&DecodedBlock, &FrameEntry, &RawBlock),
        mut shares: Vec<Share<'_>>,
        stats: &mut QueryStats,
    ) -> Result<bool, QueryError> {
        let timer = self.work.time(Step::Decode);
        let last = shares.iter().filter_map(|share| Some(share.rows.start + share.wanted.iter(share.rows.len()).next_back()?)).max();
        let last = last.filter(|_| self.needs().lines == LineNeed::Bytes);
        let bytes: u64 = last.map_or(0, |_| shares.iter().map(|share| block.wanted_bytes(share)).sum());
        let lines = match last {
            None => Ok(FrameLines::None),
            Some(_) if frame.extent.codec == Codec::Columnar => decoder
                .columnar(frame, raw.part(&frame.extent))
                .and_then(|stored| columnar::read(stored, (block, frame), &mut shares, &self.how, &state.state)),
            Some(last) => raw
                .decode_frame(decoder, frame, (block.columns.line_ends[last] - frame.line_start) as usize)
                .map(|bytes| FrameLines::Text(Text { bytes, ends: block.columns.frame_line_ends(frame) })),
        };
        drop(timer);
        let Ok(lines) = lines.map_err(|error| self.warn(&block.block.damaged(error))) else { return Ok(false) };
        let _timer = self.work.time(Step::Evaluate);
        stats.object_bytes += bytes;
        shares.iter().try_for_each(|share| block.add(state, share, (frame, &lines), stats))?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests;
