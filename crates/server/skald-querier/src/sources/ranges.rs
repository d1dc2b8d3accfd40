//! Plans a query's requests to a bucket, so that it fetches no byte twice, and few that it does not want.
//!
//! The pages of a block lie apart, between those of its neighbours. Reading through a gap saves a request, and a later round often wants
//! what lay in it. So a query keeps its latest reads, gaps and all, and asks only for what it has not.

use crate::request::budget::{Budget, MemoryReservation};
use crate::sources::tables::may_reach;
use bytes::{Bytes, BytesMut};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared, try_join_all};
use parking_lot::Mutex;
use skald_model::TimeRange;
use skald_store::{Catalog, DataObject, ReadError};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

/// A query keeps its budget divided by this, up to the following size.
const KEPT_SHARE: u64 = 8;
const KEPT_BYTES_MAX: u64 = 128 << 20;
/// A read takes the smallest gaps, as long as they have no more than half of its other bytes, or else this many.
const GAP_BYTES_FREE: u64 = 32 << 10;
/// It takes more to stay within so many requests, up to the following size.
const REQUESTS_MAX: usize = 96;
const GAP_BYTES_MAX: u64 = 8 << 20;

/// The answers to the requests of one read. Whoever waits for them drives it.
type Read = Shared<BoxFuture<'static, Result<Arc<(Vec<Bytes>, MemoryReservation)>, ReadError>>>;

/// The ranges that a query has fetched, or is fetching.
#[derive(Default)]
pub(crate) struct FetchedRanges(Mutex<Kept>);

#[derive(Default)]
struct Kept {
    /// By id of the object and first byte. They do not overlap.
    requests: BTreeMap<(u64, u64), Request>,
    /// The keys and sizes of the requests, oldest first.
    order: VecDeque<((u64, u64), u64)>,
    bytes: u64,
}

#[derive(Clone)]
struct Request {
    object: Arc<DataObject>,
    range: Range<u64>,
    read: Read,
    /// Its place in the read.
    place: usize,
}

impl FetchedRanges {
    /// The bytes of `wanted`, which ascend and do not overlap. `None` if the budget has no room to keep them.
    pub(crate) async fn read(
        &self,
        catalog: &Arc<Catalog>,
        budget: &Budget,
        object: &Arc<DataObject>,
        wanted: &[Range<u64>],
    ) -> Option<Result<Vec<Bytes>, ReadError>> {
        let requests = self.0.lock().request(catalog, budget, object, wanted)?;
        let read = try_join_all(wanted.iter().zip(requests).map(|(range, requests)| assemble(range, requests))).await;
        if read.is_err() {
            self.forget(object);
        }
        Some(read)
    }

    /// Drops what it has of the objects that lie outside the times that are `left` to read.
    pub(crate) fn keep_for(&self, left: TimeRange) {
        let Kept { requests, order, bytes } = &mut *self.0.lock();
        requests.retain(|_, request| may_reach(&request.object, left));
        order.retain(|(key, _)| requests.contains_key(key));
        *bytes = order.iter().map(|(_, bytes)| bytes).sum();
    }

    /// Drops what it has of an object, such as damaged bytes.
    pub(crate) fn forget(&self, object: &DataObject) {
        self.0.lock().requests.retain(|(id, _), _| *id != object.id());
    }
}

impl Kept {
    /// Plans a read for what is missing. Returns the requests that cover each wanted range.
    fn request(
        &mut self,
        catalog: &Arc<Catalog>,
        budget: &Budget,
        object: &Arc<DataObject>,
        wanted: &[Range<u64>],
    ) -> Option<Vec<Vec<Request>>> {
        let id = object.id();
        let missing = wanted.iter().flat_map(|range| self.missing(id, range)).collect();
        let ranges = through_gaps(missing, |gap| self.overlapping(id, gap).is_empty());
        if !ranges.is_empty() {
            let held = budget.hold(ranges.iter().map(len).sum()).ok()?;
            let (catalog, source, asked) = (catalog.clone(), object.clone(), ranges.clone());
            let read = async move { Ok(Arc::new((catalog.read_ranges(&source, asked).await?, held))) }.boxed().shared();
            for (place, range) in ranges.into_iter().enumerate() {
                self.bytes += len(&range);
                self.order.push_back(((id, range.start), len(&range)));
                self.requests.insert((id, range.start), Request { object: object.clone(), range, read: read.clone(), place });
            }
        }
        let covering = wanted.iter().map(|range| self.overlapping(id, range).into_iter().cloned().collect()).collect();
        while self.bytes > (budget.limit() / KEPT_SHARE).min(KEPT_BYTES_MAX)
            && let Some((key, bytes)) = self.order.pop_front()
        {
            self.bytes -= bytes;
            self.requests.remove(&key);
        }
        Some(covering)
    }

    /// Ascending.
    fn overlapping(&self, object: u64, range: &Range<u64>) -> Vec<&Request> {
        let before_end = self.requests.range((object, 0)..(object, range.end)).map(|(_, request)| request);
        let mut found: Vec<&Request> = before_end.rev().take_while(|request| request.range.end > range.start).collect();
        found.reverse();
        found
    }

    /// The parts of a range that no request covers.
    fn missing(&self, object: u64, range: &Range<u64>) -> Vec<Range<u64>> {
        let mut missing = Vec::new();
        let mut start = range.start;
        for request in self.overlapping(object, range) {
            missing.push(start..request.range.start);
            start = request.range.end;
        }
        missing.push(start..range.end);
        missing.retain(|part| !part.is_empty());
        missing
    }
}

/// Joins ascending ranges across the smallest of the gaps that are `is_unread`.
fn through_gaps(ranges: Vec<Range<u64>>, is_unread: impl Fn(&Range<u64>) -> bool) -> Vec<Range<u64>> {
    let gap = |after: usize| ranges[after].end..ranges[after + 1].start;
    let mut gaps: Vec<usize> = (0..ranges.len().saturating_sub(1)).filter(|after| is_unread(&gap(*after))).collect();
    gaps.sort_by_key(|after| len(&gap(*after)));
    let allowed = GAP_BYTES_FREE.max(ranges.iter().map(len).sum::<u64>() / 2);
    let mut joins_next = vec![false; ranges.len()];
    let mut gap_bytes = 0;
    for (joined, after) in gaps.into_iter().enumerate() {
        gap_bytes += len(&gap(after));
        let has_many_requests = ranges.len() - joined > REQUESTS_MAX;
        if gap_bytes > allowed && (gap_bytes > GAP_BYTES_MAX || !has_many_requests) {
            break;
        }
        joins_next[after] = true;
    }
    let mut requests: Vec<Range<u64>> = Vec::new();
    for (at, range) in ranges.into_iter().enumerate() {
        match requests.last_mut() {
            Some(last) if joins_next[at - 1] => last.end = range.end,
            _ => requests.push(range),
        }
    }
    requests
}

/// A copy, so that it does not keep a whole read in memory.
async fn assemble(wanted: &Range<u64>, requests: Vec<Request>) -> Result<Bytes, ReadError> {
    let mut bytes = BytesMut::with_capacity(len(wanted) as usize);
    for Request { range, read, place, .. } in requests {
        let part = wanted.start.max(range.start) - range.start..wanted.end.min(range.end) - range.start;
        bytes.extend_from_slice(read.await?.0[place].get(part.start as usize..part.end as usize).unwrap_or_default());
    }
    Ok(bytes.freeze())
}

fn len(range: &Range<u64>) -> u64 {
    range.end - range.start
}

#[cfg(test)]
#[expect(clippy::single_range_in_vec_init, reason = "a read is a list of ranges")]
mod tests {
    use super::*;
    use crate::request::work::tests::work;
    use crate::testing::{World, tenant};
    use futures::executor::block_on;
    use proptest::prelude::*;
    use skald_model::Timestamp;
    use skald_store::ObjectStore;
    use skald_testkit::{labels, rows};

    const KIB: u64 = 1 << 10;

    fn pages(count: u64, len: u64, distance: u64) -> Vec<Range<u64>> {
        (0..count).map(|at| at * distance..at * distance + len).collect()
    }

    #[test]
    fn a_read_takes_small_gaps_up_to_half_of_its_bytes() {
        assert_eq!(through_gaps(pages(3, 9, KIB), |_| true), [0..2 * KIB + 9]);
        assert_eq!(through_gaps(pages(3, 9, KIB), |gap| gap.start > KIB), [0..9, KIB..2 * KIB + 9]);
        assert_eq!(through_gaps(pages(20, 3 * KIB, 80 * KIB), |_| true), pages(20, 3 * KIB, 80 * KIB));
        assert_eq!(through_gaps(pages(10, 100 * KIB, 200 * KIB), |_| true).len(), 5);
    }

    #[test]
    fn a_read_of_many_small_pages_takes_more_gaps_to_stay_within_its_requests() {
        assert_eq!(through_gaps(pages(500, 100, 10 * KIB), |_| true).len(), REQUESTS_MAX);
        assert_eq!(through_gaps(pages(500, 100, 1024 * KIB), |_| true).len(), 492);
    }

    #[test]
    fn the_bytes_of_an_object_are_freed_once_the_scan_has_passed_it() {
        let mut world = World::new(Default::default(), Default::default());
        world.store(&tenant("t"), &[(labels(&[("app", "a")]), rows(&[(5, "a")]))], 100);
        let object = block_on(world.catalog.objects(&tenant("t"), TimeRange::ALL)).remove(0);
        block_on(world.catalog.open_object(&object, &skald_testkit::InlinePool)).unwrap();
        let fetched = FetchedRanges::default();
        let work = work(1000);
        block_on(fetched.read(&world.catalog, work.budget(), &object, &[0..10])).unwrap().unwrap();
        for (start, is_free) in [(5, false), (6, true)] {
            fetched.keep_for(TimeRange::new(Timestamp(start), Timestamp::MAX));
            assert_eq!(work.budget().hold(1000).is_ok(), is_free);
        }
    }

    proptest! {
        #![proptest_config(skald_testkit::property(64))]

        #[test]
        fn reads_get_their_bytes_and_fetch_none_twice(reads in prop::collection::vec(prop::collection::btree_set(0..400_000u64, 2..20), 1..9)) {
            let mut world = World::new(Default::default(), Default::default());
            world.store(&tenant("t"), &[(labels(&[("app", "a")]), rows(&[(1, "a")]))], 100);
            let object = block_on(world.catalog.objects(&tenant("t"), TimeRange::ALL)).remove(0);
            let stored: Bytes = (0..400_000u32).map(|at| ((at * 31) >> 3) as u8).collect();
            block_on(world.store.put(&object.path, stored.clone())).unwrap();
            let reads: Vec<Vec<Range<u64>>> =
                reads.into_iter().map(|ends| Vec::from_iter(ends).chunks_exact(2).map(|two| two[0]..two[1]).collect()).collect();
            let (fetched, work) = (FetchedRanges::default(), work(1 << 30));
            let read = block_on(futures::future::join_all(reads.iter().map(|wanted| fetched.read(&world.catalog, work.budget(), &object, wanted))));
            for (wanted, read) in reads.iter().zip(read) {
                let want: Vec<Bytes> = wanted.iter().map(|range| stored.slice(range.start as usize..range.end as usize)).collect();
                prop_assert_eq!(read.unwrap().unwrap(), want);
            }
            let mut asked: Vec<Range<u64>> = world.store.take_reads().into_iter().flat_map(|(_, ranges)| ranges).collect();
            asked.sort_by_key(|range| range.start);
            prop_assert!(asked.windows(2).all(|two| two[0].end <= two[1].start), "{:?}", asked);
        }
    }
}
