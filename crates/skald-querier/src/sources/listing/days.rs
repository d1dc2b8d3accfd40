//! Hands out a query's sources a few days at a time, so that a long range needs no more memory than a short one.
//!
//! An object holds rows of one day, and copies of an entry have the same time, so days are independent. Chunks in memory may cross
//! midnight: the days from their first row to their last stay together.

use super::gather::{SourceList, TenantSearch};
use super::{cutoff, profile};
use crate::request::budget::MemoryReservation;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::sources::Sources;
use crate::sources::memory;
use crate::sources::reader::Reader;
use crate::sources::tenants::View;
use crate::sources::wanted::{MatchingWanted, Wanted};
use skald_logql::plan::Direction;
use skald_model::{Day, TimeRange, Timestamp};
use skald_rpc::Ingester;
use skald_store::Table;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// A batch has at most this many times the days before it. A query that stops early lists little, and a long one takes few rounds.
const GROWTH: usize = 4;
/// The list of a batch should take no more than the query's budget divided by this.
const BUDGET_SHARE: u64 = 8;

/// The days that a query has not listed yet.
pub(crate) struct Days {
    tenants: Vec<Arc<TenantSearch>>,
    /// The query's range, without the near ends that were listed.
    range: TimeRange,
    direction: Direction,
    /// In query direction.
    left: VecDeque<Stretch>,
    /// The chunks in memory, until their days come.
    memory: Option<SourceList>,
    /// What the ingesters lack. The first batch reports it.
    missing: Vec<String>,
    listed: Listed,
}

/// Consecutive days that are listed together.
#[derive(Clone)]
struct Stretch {
    first: Day,
    last: Day,
    /// Each with its place in [`Days::tenants`].
    tables: Vec<(usize, Arc<Table>)>,
    has_memory: bool,
    stored: Option<StoredDay>,
}

/// A day whose selected rows are all in known objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct StoredDay {
    pub(crate) day: Day,
    /// The highest id of its objects.
    pub(crate) newest: u64,
    /// A hash of all their ids.
    objects: u128,
}

/// Sums over the batches so far.
#[derive(Default, Clone, Copy)]
struct Listed {
    stretches: usize,
    stored_bytes: u64,
    held_bytes: u64,
}

impl Days {
    pub(crate) fn none(range: TimeRange) -> Self {
        let (direction, left, listed) = (Direction::Forward, VecDeque::new(), Listed::default());
        Days { tenants: Vec::new(), range, direction, left, memory: None, missing: Vec::new(), listed }
    }

    /// Queries memory first and then the catalogue. Rows flushed in between are in the first result, so their objects will be skipped.
    pub(crate) async fn find(
        ingester: &dyn Ingester,
        reader: &Reader,
        caller: &Caller,
        wanted: Arc<dyn Wanted>,
        range: TimeRange,
    ) -> Result<Self, QueryError> {
        let (mut days, mut memory) = (Days::none(range), SourceList::new(reader.work.budget()));
        let mut by_day = BTreeMap::<Day, Vec<_>>::new();
        for view in View::of_all(caller, std::slice::from_ref(wanted.selector()))? {
            let mut in_memory = memory::select(ingester, reader, &view, range, memory::Contents::RowsFor(wanted.pipeline())).await?;
            let (number, store) = (days.tenants.len(), reader.work.reads_store());
            for table in reader.catalog.tables_beside(view.tenant(), range, &in_memory.told).await {
                by_day.entry(table.id.day).or_default().push((number, table));
            }
            drop(store);
            days.missing.append(&mut in_memory.missing);
            let (steps, rows) = (in_memory.steps(), std::mem::take(&mut in_memory.rows));
            let tenant = Arc::new(TenantSearch { number, matcher: Arc::new(MatchingWanted { view, wanted: wanted.clone() }), in_memory });
            days.tenants.push(tenant.clone());
            memory = reader.work.steps(steps, move || memory.add_memory(&tenant, rows, range).map(|()| memory)).await?;
        }
        reader.work.profiler().inspect(|profiler| profiler.found(profile::of_memory(&memory.sources)));
        let spans = memory.sources.streams.iter().flat_map(|stream| &stream.runs).map(|run| (run.min, run.max));
        let span = spans.reduce(|one, two| (one.0.min(two.0), one.1.max(two.1)));
        let mut recent = span.map(|(min, max)| Stretch::of_memory(Day::of(min), Day::of(max)));
        for (day, tables) in by_day {
            match &mut recent {
                Some(recent) if (recent.first..=recent.last).contains(&day) => recent.tables.extend(tables),
                _ => days.left.push_back(Stretch::of_tables(day, tables, days.missing.is_empty())),
            }
        }
        if let Some(recent) = recent {
            days.left.insert(days.left.partition_point(|stretch| stretch.first < recent.first), recent);
            days.memory = Some(memory);
        }
        Ok(days)
    }

    /// Days come oldest first unless this says otherwise.
    pub(crate) fn in_direction(mut self, direction: Direction) -> Self {
        if direction == Direction::Backward {
            self.left.make_contiguous().reverse();
        }
        Days { direction, ..self }
    }

    pub(crate) fn range(&self) -> TimeRange {
        self.range
    }

    /// The first and last instant that is left.
    pub(crate) fn span(&self) -> Option<(Timestamp, Timestamp)> {
        let (one, other) = (self.left.front()?, self.left.back()?);
        let end = one.last.max(other.last).range().end.min(self.range.end);
        Some((one.first.min(other.first).start().max(self.range.start), Timestamp(end.0.saturating_sub(1))))
    }

    /// Removes the days for which `is_known` holds.
    pub(crate) fn skip(&mut self, mut is_known: impl FnMut(&StoredDay) -> bool) {
        self.left.retain(|stretch| !stretch.stored.as_ref().is_some_and(&mut is_known));
    }

    /// Lists the next few days. The sources are empty if none are left.
    pub(crate) async fn next(&mut self, reader: &Reader) -> Result<Sources, QueryError> {
        let (room, Listed { stretches, stored_bytes, held_bytes }) = (reader.work.budget().limit() / BUDGET_SHARE, self.listed);
        let mut stored = 0;
        let fits = |stretch: &&Stretch| {
            stored += stretch.stored_bytes();
            stored_bytes > 0 && scaled(held_bytes, stored, stored_bytes) <= room
        };
        let count = self.left.iter().take(GROWTH * stretches).take_while(fits).count();
        self.list(count.max(1), reader).await
    }

    /// Lists all days that are left.
    pub(crate) async fn all(&mut self, reader: &Reader) -> Result<Sources, QueryError> {
        self.list(usize::MAX, reader).await
    }

    async fn list(&mut self, count: usize, reader: &Reader) -> Result<Sources, QueryError> {
        let (batch, range): (Vec<Stretch>, _) = (self.left.drain(..count.min(self.left.len())).collect(), self.range);
        let memory = self.memory.take_if(|_| batch.iter().any(|stretch| stretch.has_memory));
        let mut sources = self.gather(reader, &batch, memory, range).await?;
        sources.whole_days = batch.iter().filter_map(|stretch| stretch.stored).filter(|day| day.is_inside(range)).collect();
        self.listed.stretches += batch.len();
        self.listed.stored_bytes += batch.iter().map(Stretch::stored_bytes).sum::<u64>();
        self.listed.held_bytes += sources.held.iter().map(MemoryReservation::bytes).sum::<u64>();
        Ok(sources)
    }

    /// Lists the near end of the next day, which only about so many `objects` reach, and returns it too. Chunks in memory come regardless
    /// of their times. `None` unless that leaves out as many objects again.
    pub(crate) async fn near_end(&mut self, reader: &Reader, objects: usize) -> Result<Option<(Sources, TimeRange)>, QueryError> {
        let Some(next) = self.left.front().cloned() else { return Ok(None) };
        let Some((near, rest)) = next.split(objects, self.range, self.direction) else { return Ok(None) };
        let memory = self.memory.as_ref().filter(|_| next.has_memory).map(|memory| memory.copy(reader.work.budget())).transpose()?;
        self.range = rest;
        Ok(Some((self.gather(reader, &[next], memory, near).await?, near)))
    }

    async fn gather(
        &mut self,
        reader: &Reader,
        batch: &[Stretch],
        memory: Option<SourceList>,
        range: TimeRange,
    ) -> Result<Sources, QueryError> {
        let mut list = memory.unwrap_or_else(|| SourceList::new(reader.work.budget()));
        for tenant in &self.tenants {
            let tables = batch.iter().flat_map(|stretch| &stretch.tables).filter(|(number, _)| *number == tenant.number);
            let tables = tables.map(|(_, table)| table.clone()).collect();
            list = list.with_tables(reader, tenant, tables, range).await?;
        }
        let mut sources = list.finish();
        sources.stats.unreadable += self.missing.len() as u64;
        sources.warnings.append(&mut self.missing);
        Ok(sources)
    }

    /// Extrapolates an amount of the days listed so far to all days, by their stored size.
    pub(crate) fn extrapolate(&self, amount: u64) -> u64 {
        let left = self.left.iter().map(Stretch::stored_bytes).sum();
        amount.saturating_add(scaled(amount, left, self.listed.stored_bytes.max(1)))
    }

    /// The line bytes that are left in memory, and a copy with only the objects that are left.
    pub(crate) fn ahead(&self) -> (u64, Days) {
        let stored = Days { tenants: self.tenants.clone(), left: self.left.clone(), listed: self.listed, ..Days::none(self.range) };
        (self.memory.as_ref().map_or(0, |memory| memory.sources.line_bytes(self.range)), stored)
    }
}

fn scaled(amount: u64, times: u64, of: u64) -> u64 {
    u64::try_from(u128::from(amount) * u128::from(times) / u128::from(of)).unwrap_or(u64::MAX)
}

impl Stretch {
    fn of_memory(first: Day, last: Day) -> Self {
        Stretch { first, last, tables: Vec::new(), has_memory: true, stored: None }
    }

    /// `is_complete` says whether every ingester that may have rows has answered.
    fn of_tables(day: Day, tables: Vec<(usize, Arc<Table>)>, is_complete: bool) -> Self {
        let ids = || tables.iter().flat_map(|(_, table)| &table.objects).map(|object| object.id());
        let newest = ids().max().filter(|_| is_complete && tables.iter().all(|(_, table)| table.problem.is_none()));
        let objects = ids().map(|id| xxh3_128(&id.to_le_bytes())).fold(0, u128::wrapping_add);
        Stretch { first: day, last: day, stored: newest.map(|newest| StoredDay { day, newest, objects }), tables, has_memory: false }
    }

    /// Splits `range` where the object after the first `objects` begins, or a later one if those begin with the range.
    fn split(&self, objects: usize, range: TimeRange, direction: Direction) -> Option<(TimeRange, TimeRange)> {
        let known = self.tables.iter().flat_map(|(_, table)| &table.objects).filter_map(|object| object.rows());
        let known = known.filter(|rows| range.overlaps(rows.min_time, rows.max_time));
        let border = |min, max: Timestamp| if direction == Direction::Forward { min } else { Timestamp(max.0.saturating_add(1)) };
        let mut borders: Vec<Timestamp> = known.map(|rows| border(rows.min_time, rows.max_time)).collect();
        borders.sort_unstable_by(|one, two| if direction == Direction::Forward { one.cmp(two) } else { two.cmp(one) });
        let mut splits = borders.iter().take(borders.len() / 2 + 1).skip(objects).map(|at| cutoff::split_at(range, *at, direction));
        splits.find(|(near, _)| !near.is_empty())
    }

    fn stored_bytes(&self) -> u64 {
        self.tables.iter().map(|(_, table)| table.bytes()).sum()
    }
}

impl StoredDay {
    pub(crate) fn is_inside(&self, range: TimeRange) -> bool {
        let day = self.day.range();
        range.start <= day.start && day.end <= range.end
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{World, tenant};
    use skald_store::manifest::{LoadError, ManifestError};
    use skald_testkit::{labels, rows};

    #[test]
    fn a_day_does_not_come_from_the_cache_while_an_ingester_or_a_manifest_is_missing() {
        let mut world = World::new(Default::default(), Default::default());
        world.store(&tenant("t"), &[(labels(&[("app", "a")]), rows(&[(5, "a line")]))], 100);
        let whole = futures::executor::block_on(world.catalog.tables(&tenant("t"), TimeRange::ALL)).remove(0);
        let problem = Some(Arc::new(LoadError::Damaged { path: String::new(), source: ManifestError::NoManifest }));
        let damaged = Arc::new(Table { problem, ..Table::clone(&whole) });
        for (table, all_answered, want) in [(&whole, true, true), (&whole, false, false), (&damaged, true, false)] {
            assert_eq!(Stretch::of_tables(Day(0), vec![(0, table.clone())], all_answered).stored.is_some(), want);
        }
    }
}
