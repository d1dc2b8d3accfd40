//! Evaluates a leaf from the cache and from object directories where possible, and reads the rest.

use crate::evaluate::operator::{Evaluation, Operator};
use crate::request::error::QueryError;
use crate::request::stats::{CacheStats, QueryStats};
use crate::request::work::Work;
use crate::sources::cache::{Known, LeafCache};
use crate::sources::unit::Unit;
use crate::sources::{RunSource, Sources, StreamSources};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use skald_logql::exec::{Batch, EvalError, LeafState, LineNeed, RangeLeaf, RunCounts, Selection, Stats};
use skald_model::{Labels, Level, Timestamp};
use skald_store::{DataObject, OpenObject};
use std::sync::Arc;

/// Number of streams counted between checks of the states' memory use.
const STREAMS_UNCOUNTED: usize = 256;

/// The states of a leaf under evaluation: one for each cacheable object, and one for everything else.
pub(crate) struct Counting {
    leaf: Arc<RangeLeaf>,
    shelf: Option<LeafCache>,
    /// Counts obtained without reading. The first unit that is read adds to this state.
    rest: Mutex<Option<LeafState>>,
    parts: Vec<Part>,
    /// Maps object ids to part numbers.
    by_object: FxHashMap<u64, usize>,
}

/// An object whose state will be cached.
struct Part {
    object: Arc<DataObject>,
    min: Timestamp,
    max: Timestamp,
    /// As [`Counting::rest`].
    counted: Mutex<Option<LeafState>>,
}

impl Counting {
    /// Counts everything that needs no reads and removes it from `sources`. `before` has the counts of other days.
    pub(crate) fn begin(
        leaf: Arc<RangeLeaf>,
        before: LeafState,
        shelf: Option<LeafCache>,
        mut sources: Sources,
        work: &Work,
    ) -> Result<(Self, Sources, QueryStats), QueryError> {
        let mut stats = QueryStats::default();
        let mut states = States { rest: before, parts: Vec::new(), places: vec![Counts::Rest; sources.objects.len()] };
        let mut parts = Vec::new();
        if let Some(shelf) = &shelf {
            let (known, of_cache) = shelf.look_up(&sources);
            stats.cache = of_cache;
            for (number, known) in known.into_iter().enumerate() {
                match known {
                    Known::Found(state) => {
                        states.rest.add_partial(&state)?;
                        states.places[number] = Counts::Already;
                    }
                    Known::Wanted(min, max) => {
                        if let Some(state) = LeafState::of_part(leaf.clone(), min, max) {
                            states.places[number] = Counts::Part(parts.len());
                            parts.push(Part { object: sources.objects[number].object.clone(), min, max, counted: Mutex::default() });
                            states.parts.push(state);
                        }
                    }
                    Known::Alone => {}
                }
            }
        }
        states.count_whole_runs(&leaf, &mut sources, &mut stats, work)?;
        parts.iter().zip(states.parts).for_each(|(part, state)| *part.counted.lock() = Some(state));
        let by_object = parts.iter().enumerate().map(|(number, part)| (part.object.id(), number)).collect();
        Ok((Counting { leaf, shelf, rest: Mutex::new(Some(states.rest)), parts, by_object }, sources, stats))
    }

    pub(crate) fn leaf(&self) -> &Arc<RangeLeaf> {
        &self.leaf
    }

    /// The times of the first and last row of a part.
    pub(crate) fn times_of(&self, part: usize) -> (Timestamp, Timestamp) {
        (self.parts[part].min, self.parts[part].max)
    }

    /// Memory used by the counts obtained without reading.
    pub(crate) fn heap_bytes(&self) -> u64 {
        let bytes = |state: &Mutex<Option<LeafState>>| state.lock().as_ref().map_or(0, LeafState::heap_bytes) as u64;
        bytes(&self.rest) + self.parts.iter().map(|part| bytes(&part.counted)).sum::<u64>()
    }

    /// Merges everything into one state and reports what was cached. `states` are those that belong to no part.
    pub(crate) fn finish(&self, states: Vec<MetricState>) -> Result<(LeafState, CacheStats), EvalError> {
        let mut states = states.into_iter();
        let counted = self.rest.lock().take().map(MetricState);
        let mut all = counted.or_else(|| states.next()).unwrap_or_else(|| MetricState(LeafState::new(self.leaf.clone())));
        states.try_for_each(|state| all.merge(state))?;
        for number in 0..self.parts.len() {
            // This part needed no reads.
            if self.parts[number].counted.lock().is_some() {
                self.finish_part(number, Vec::new(), true, &mut all)?;
            }
        }
        Ok((all.finish(), self.shelf.as_ref().map(LeafCache::kept).unwrap_or_default()))
    }
}

/// The state of one or several jobs.
pub(crate) struct MetricState(pub(crate) LeafState);

impl Operator for MetricState {
    type Output = LeafState;

    fn add(&mut self, batch: &Batch<'_>, selection: &Selection, _order: (u64, u64)) -> Result<Stats, EvalError> {
        self.0.add_batch(batch, selection)
    }

    fn rows_wanted(&self, batch: &Batch<'_>, selection: &Selection) -> Selection {
        self.0.rows_wanted(batch, selection)
    }

    fn merge(&mut self, other: Self) -> Result<(), EvalError> {
        self.0.merge(other.0)
    }

    fn finish(self) -> LeafState {
        self.0
    }

    fn heap_bytes(&self) -> usize {
        self.0.heap_bytes()
    }
}

impl Evaluation for Counting {
    type State = MetricState;

    fn part(&self, unit: &Unit) -> Option<usize> {
        match unit {
            Unit::Memory { .. } => None,
            Unit::Block { block, .. } => self.by_object.get(&block.open.object.id()).copied(),
        }
    }

    fn new_state(&self, part: Option<usize>) -> MetricState {
        let counted = match part {
            None => self.rest.lock().take(),
            Some(part) => self.parts[part].state(&self.leaf),
        };
        MetricState(counted.unwrap_or_else(|| LeafState::new(self.leaf.clone())))
    }

    fn finish_part(&self, part: usize, states: Vec<MetricState>, is_complete: bool, rest: &mut MetricState) -> Result<(), EvalError> {
        let part = &self.parts[part];
        let mut states = states.into_iter().map(|state| state.0).chain(part.counted.lock().take());
        let Some(mut all) = states.next() else { return Ok(()) };
        states.try_for_each(|state| all.merge(state))?;
        rest.0.add_profile_of(&mut all);
        let all = Arc::new(all.into_partial());
        rest.0.add_partial(&all)?;
        if let Some(shelf) = self.shelf.as_ref().filter(|_| is_complete && !all.has_failed()) {
            shelf.keep(&part.object, all);
        }
        Ok(())
    }
}

impl Part {
    /// Takes the part's counts so far, or returns an empty state.
    fn state(&self, leaf: &Arc<RangeLeaf>) -> Option<LeafState> {
        self.counted.lock().take().or_else(|| LeafState::of_part(leaf.clone(), self.min, self.max))
    }
}

/// Which state an object's runs are added to.
#[derive(Clone, Copy, PartialEq)]
enum Counts {
    Rest,
    Part(usize),
    Already,
}

/// States that are not shared yet.
struct States {
    rest: LeafState,
    parts: Vec<LeafState>,
    /// By object.
    places: Vec<Counts>,
}

impl States {
    fn heap_bytes(&self) -> u64 {
        let states = std::iter::once(&self.rest).chain(&self.parts);
        states.map(|state| state.heap_bytes() as u64).sum()
    }

    /// Counts the runs that the directory alone can answer. The others stay in `sources` to be read.
    fn count_whole_runs(&mut self, leaf: &RangeLeaf, sources: &mut Sources, stats: &mut QueryStats, work: &Work) -> Result<(), QueryError> {
        let by_directory = leaf.needs().lines != LineNeed::Bytes;
        let (mut held, mut is_left) = (work.budget().hold_nothing(), Vec::new());
        for (i, stream) in sources.streams.iter_mut().enumerate() {
            work.check()?;
            if i % STREAMS_UNCOUNTED == 0 {
                held.resize(self.heap_bytes())?;
            }
            let (StreamSources { labels, runs }, objects) = (stream, &sources.objects);
            is_left.clear();
            let place = |run: &RunSource| run.place.object().map_or(Counts::Rest, |object| self.places[object]);
            for runs in runs.chunk_by(|one, two| place(one) == place(two)) {
                let state = match place(&runs[0]) {
                    Counts::Rest if by_directory => &mut self.rest,
                    Counts::Part(part) if by_directory => &mut self.parts[part],
                    place => {
                        is_left.extend(runs.iter().map(|_| place != Counts::Already));
                        continue;
                    }
                };
                // In a long window, all runs of a stream count as one.
                let are_counted = runs.len() > 1 && leaf.pipeline().passes_everything() && count(state, labels, runs, objects, stats)?;
                for run in runs.chunks(1) {
                    is_left.push(!are_counted && !count(state, labels, run, objects, stats)?);
                }
            }
            let mut is_left = is_left.iter();
            runs.retain(|_| is_left.next() == Some(&true));
        }
        Ok(())
    }
}

/// Counts runs of one stream from the directory. Returns false, with nothing counted, if that would not be exact.
fn count(
    state: &mut LeafState,
    labels: &Labels,
    runs: &[RunSource],
    objects: &[Arc<OpenObject>],
    stats: &mut QueryStats,
) -> Result<bool, EvalError> {
    let mut counts = RunCounts { rows: 0, line_bytes: 0, min: Timestamp::MAX, max: Timestamp::MIN, levels: [0; 8] };
    let needs_levels = state.leaf().needs().columns.contains(Level::METADATA_NAME);
    for run in runs {
        let (Some((_, entry)), None) = (run.place.entries(objects), &run.keep) else { return Ok(false) };
        counts.rows += u64::from(run.rows);
        counts.line_bytes += u64::from(run.line_bytes);
        (counts.min, counts.max) = (counts.min.min(run.min), counts.max.max(run.max));
        if needs_levels {
            counts.levels.iter_mut().zip(entry.levels).for_each(|(sum, rows)| *sum += u64::from(rows));
        }
    }
    let columns = runs.iter().filter_map(|run| run.place.entries(objects)).flat_map(|(block, _)| &block.columns);
    let is_counted = state.add_run(labels, &counts, columns.map(|column| &*column.name))?;
    if is_counted {
        stats.object_lines += counts.rows;
        stats.object_bytes += counts.line_bytes;
        stats.post_filter_lines += counts.rows;
    }
    Ok(is_counted)
}
