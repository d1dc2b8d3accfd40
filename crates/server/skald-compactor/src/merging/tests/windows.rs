mod integrity;
mod removals;

use super::*;
use crate::Inspector;
use futures::future::join_all;
use skald_model::TimeRange;
use skald_model::seam::Clock;
use skald_store::hash_chain::{Reason, Snapshot, verify};
use skald_store::manifest::ABANDONED_AFTER;
use skald_store::{Fault, Operation, Publisher};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

/// A line of each of eight streams every ten seconds.
fn traffic(minutes: Range<i64>) -> Vec<Entry> {
    let random = SeededRandom::new(minutes.start as u64);
    (minutes.start * 48..minutes.end * 48).map(|number| ((number % 8).to_string(), number / 8 * 10, noise(&random, 4))).collect()
}

impl Bucket {
    /// Three ingesters cut their copies about every 100 seconds, and never at a border.
    fn replicate(&self, entries: &[Entry]) {
        (0..3).for_each(|disk| self.upload(disk, entries, 77 + 2 * disk as usize));
    }

    fn with_traffic(minutes: i64) -> (Self, Vec<Entry>) {
        let bucket = Bucket::new(1);
        let all = traffic(0..minutes);
        bucket.replicate(&all);
        (bucket, all)
    }

    fn live_bytes(&self) -> u64 {
        self.live().iter().map(|object| object.size).sum()
    }

    fn files(&self, kind: &str) -> usize {
        self.run(self.store.list(&format!("{}/{kind}/", self.table))).expect("memory works").len()
    }

    /// The first and last ten minutes of each merged object.
    fn windows(&self) -> Vec<(i64, i64)> {
        let merged = self.live().into_iter().filter(|object| !object.name.is_incoming());
        let rows = merged.map(|object| object.rows().expect("the manifest has them"));
        let mut windows: Vec<_> = rows.map(|rows| (self.second(rows.min_time) / 600, self.second(rows.max_time) / 600)).collect();
        windows.sort_unstable();
        windows.dedup();
        windows
    }

    #[track_caller]
    fn check(&self, all: &[Entry]) {
        let stored = self.stored();
        assert_eq!(stored.len(), all.len());
        assert!(stored == by_arrival(all));
        let reports = self.run(verify(self.store.as_ref(), &self.table.tenant, TimeRange::ALL, &[], &InlinePool)).expect("memory works");
        assert_eq!(reports[&self.table.day].findings, []);
    }

    fn rebuild(&self) {
        let publisher = Publisher { disk: DiskId(8), random: self.world.random.clone() };
        let inspector = Inspector {
            store: self.store.clone(),
            catalog: self.catalog(),
            publisher,
            pool: Arc::new(InlinePool),
            clock: self.world.clock.clone(),
        };
        self.run(inspector.rebuild(&self.table)).expect("memory works");
    }

    /// Starts a run that hangs at its put of a merged object, after so many others.
    fn stall<'a>(&self, compactor: &'a Compactor, puts: u32) -> impl Future<Output = ()> + use<'a> {
        self.store.inject(Fault::Hang.on(Operation::PutIfAbsent).inside(&format!("{}/merged/", self.table)).after(puts).times(1));
        let mut run = Box::pin(compactor.merge_objects(Duration::MAX));
        assert!(self.run(async { futures::poll!(&mut run) }).is_pending());
        run
    }

    /// One of two compactors.
    fn half(&self, place: u64) -> Compactor {
        let mut compactor = self.compactor();
        compactor.share_work(Arc::new(move |_, number| number % 2 == place));
        compactor
    }
}

#[test]
fn each_window_is_written_and_published_once_when_it_has_settled() {
    let mut bucket = Bucket::new(1);
    bucket.table.day.0 += 3;
    bucket.world.clock.advance(Duration::from_nanos((bucket.table.day.start().0 - bucket.world.clock.now().0) as u64));
    bucket.world.clock.advance(Duration::from_secs(95 * 60));
    let all = traffic(0..30);
    bucket.replicate(&all);
    let mut written = 0;
    for settled in 0..=3 {
        written += bucket.merge().merge_written_bytes.get();
        assert_eq!(bucket.windows(), Vec::from_iter((0..settled).map(|window| (window, window))));
        assert_eq!(bucket.files("manifest"), settled as usize);
        assert!(
            settled == 0 || bucket.live().iter().all(|object| object.rows().is_some()),
            "the manifest has the times of those that wait"
        );
        bucket.world.clock.advance(Duration::from_secs(600));
    }
    assert_eq!(written, bucket.live_bytes());
    bucket.check(&all);
}

#[test]
fn two_compactors_do_half_each_and_repeat_no_merge_after_a_lost_race() {
    let (bucket, all) = Bucket::with_traffic(40);
    let compactors = [0, 1].map(|place| bucket.half(place));
    bucket.store.inject(Fault::Slow(Duration::from_secs(1)).on(Operation::PutIfAbsent));
    bucket.world.spawner.run_by(&bucket.world.clock, join_all(compactors.iter().map(|compactor| compactor.merge_objects(Duration::MAX))));
    assert!(bucket.files("index") > bucket.files("manifest"), "there was a race");
    assert_eq!(bucket.files("merged"), bucket.live().len());
    assert!(compactors.iter().all(|compactor| compactor.metrics.merge_written_bytes.get() * 10 <= bucket.live_bytes() * 6));
    bucket.check(&all);
}

#[test]
fn a_compactor_that_joins_during_a_turn_is_left_its_windows() {
    let (bucket, all) = Bucket::with_traffic(40);
    let compactors = Arc::new(AtomicU64::new(1));
    let known = compactors.clone();
    let mut first = bucket.compactor();
    first.share_work(Arc::new(move |_, number| number % known.load(Ordering::Relaxed) == 0));
    let run = bucket.stall(&first, 0);
    compactors.store(2, Ordering::Relaxed);
    bucket.store.release();
    bucket.run(run);
    assert_eq!(bucket.windows(), [(0, 0), (2, 2)]);
    bucket.run(bucket.half(1).merge_objects(Duration::MAX));
    bucket.check(&all);
}

#[test]
fn results_that_were_tidied_away_are_not_published_on_a_newer_manifest() {
    let (bucket, all) = Bucket::with_traffic(20);
    let sleeper = bucket.half(1);
    let run = bucket.stall(&sleeper, 1);
    let other = bucket.half(0);
    bucket.run(other.merge_objects(Duration::MAX));
    bucket.world.clock.advance(ABANDONED_AFTER);
    // The sleeper wakes between the manifest that announces the deletion and the deletion.
    bucket.store.inject(Fault::Slow(Duration::from_secs(1)).on(Operation::Delete).inside("t/"));
    let mut tidy = Box::pin(other.tidy());
    assert!(bucket.run(async { futures::poll!(&mut tidy) }).is_pending());
    bucket.store.release();
    bucket.run(run);
    bucket.world.spawner.run_by(&bucket.world.clock, tidy);
    assert_eq!(sleeper.metrics.merge_failures.get(), 1);
    bucket.merge();
    bucket.check(&all);
}

#[test]
fn a_small_tenant_does_not_wait_for_a_large_one_and_ends_with_one_object() {
    let (mut bucket, _) = Bucket::with_traffic(10);
    let large = std::mem::replace(&mut bucket.table.tenant, TenantId::parse("u").expect("valid"));
    let few: Vec<Entry> = (0..24).map(|hour| ("a".to_owned(), hour * 3600, hour.to_string())).collect();
    (0..3).for_each(|disk| bucket.upload(disk, &few, 7 + disk as usize));
    let small = std::mem::replace(&mut bucket.table.tenant, large);
    let compactor = bucket.compactor();
    let _run = bucket.stall(&compactor, 0);
    bucket.table.tenant = small;
    assert_eq!((bucket.live().len(), bucket.files("merged")), (1, 1));
    bucket.check(&few);
}

#[test]
fn a_late_copy_rewrites_only_the_object_with_its_stream_and_time() {
    let (bucket, all) = Bucket::with_traffic(30);
    bucket.merge();
    let before = bucket.files("merged");
    let late: Vec<Entry> = all.iter().filter(|(app, at, _)| app == "0" && (700..800).contains(at)).cloned().collect();
    bucket.upload(4, &late, 100);
    bucket.merge();
    assert_eq!((bucket.files("merged"), bucket.live().len()), (before + 1, before));
    bucket.check(&all);
}

#[test]
fn a_backfill_across_merged_windows_is_cut_at_their_borders() {
    let (mut bucket, mut all) = Bucket::with_traffic(30);
    bucket.target = 4000;
    bucket.merge();
    let backfill: Vec<Entry> = (0..30).map(|minute| ("new".to_owned(), minute * 60, minute.to_string())).collect();
    bucket.replicate(&backfill);
    assert!(bucket.merge().merge_written_bytes.get() < bucket.target, "no other stream is written again");
    assert_eq!(bucket.windows(), [(0, 0), (1, 1), (2, 2)]);
    all.extend(backfill);
    bucket.check(&all);
}

#[test]
fn one_writer_gets_borders_although_no_flush_ends_at_one() {
    let bucket = Bucket { has_copies: false, ..Bucket::new(1) };
    let all = traffic(0..60);
    for arrived in all.chunks(11 * 43) {
        bucket.upload(1, arrived, 43);
        bucket.merge();
    }
    let windows = bucket.windows();
    let borders = (1..6).filter(|border| windows.iter().all(|(first, last)| last < border || border <= first));
    assert!(borders.count() >= 2, "{windows:?}");
    bucket.check(&all);
}

#[test]
fn a_window_with_more_sources_than_fit_into_memory_is_merged_in_stretches_and_published_once() {
    let bucket = Bucket { target: 1 << 20, ..Bucket::new(1) };
    let all: Vec<Entry> = (0..1200).map(|number| ("a".to_owned(), number / 2, number.to_string())).collect();
    (0..3).for_each(|disk| bucket.upload(disk, &all, 2 + disk as usize));
    bucket.merge();
    let history = bucket.run(Snapshot::read(bucket.store.as_ref(), &bucket.table)).expect("memory works").history;
    let sources: Vec<usize> = history.steps().map(|(_, step)| step.removed.len()).collect();
    // The cut is after five whole minutes. The second manifest joins the two small results.
    assert!(matches!(sources[..], [650, 650, 2]) && bucket.files("manifest") == 2, "{sources:?}");
    bucket.check(&all);
}

#[test]
fn a_source_of_several_groups_is_read_once_and_gets_the_hash_of_its_seal() {
    let mut bucket = Bucket { target: 1 << 20, has_copies: false, ..Bucket::new(1) };
    let random = SeededRandom::new(1);
    let all: Vec<Entry> = (0..600).map(|second| ((second % 2).to_string(), second, noise(&random, 1000))).collect();
    bucket.upload(1, &all, all.len());
    let uploaded = bucket.live_bytes();
    let sealer = bucket.compactor();
    bucket.run(sealer.catalog.list_more());
    bucket.run(sealer.seal_objects(Duration::MAX));
    bucket.has_copies = true;
    let before = bucket.store.traffic(Operation::Get).bytes;
    bucket.merge();
    assert!(bucket.store.traffic(Operation::Get).bytes - before < uploaded + uploaded / 10);
    assert!(bucket.live().len() >= 4, "a large stream is parted too");
    let history = bucket.run(Snapshot::read(bucket.store.as_ref(), &bucket.table)).expect("memory works").history;
    let steps: Vec<_> = history.steps().map(|(_, step)| step).collect();
    assert_eq!((steps[0].reason, &steps[0].added), (Reason::Seal, &steps[1].removed));
    bucket.check(&all);
}

#[test]
fn a_thin_slice_of_many_groups_is_divided_by_what_it_fetches() {
    let bucket = Bucket::new(1);
    let random = SeededRandom::new(1);
    let all: Vec<Entry> = (0..1000).map(|number| ((number % 100).to_string(), number / 100 * 600, noise(&random, 1000))).collect();
    bucket.upload(1, &all, all.len());
    let start = bucket.table.day.start();
    let slice = skald_store::Slice::whole(&bucket.live()[0]).within(TimeRange::new(start, start.plus(Duration::from_secs(1))));
    let source = bucket.run(bucket.compactor().open_sources(&[slice])).expect("it is sound").remove(0);
    let cuts = |target| crate::merging::shares::divide(std::slice::from_ref(&source.open), target).cuts.len();
    assert_eq!(cuts(bucket.live_bytes() / 4), 0);
    assert!(cuts(bucket.live_bytes() / 20) > 0);
}

#[test]
fn a_rebuild_keeps_the_results_of_windows_and_brings_sources_back_only_for_a_damaged_one() {
    let (bucket, all) = Bucket::with_traffic(20);
    bucket.merge();
    let first = bucket.live().remove(0);
    bucket.rebuild();
    assert_eq!(bucket.windows(), [(0, 0), (1, 1)]);
    bucket.check(&all);
    bucket.flip_bit(&first, first.size - 1);
    bucket.rebuild();
    bucket.merge();
    assert!(bucket.stored() == by_arrival(&all));
}

#[test]
fn a_rebuild_after_a_crash_within_a_window_loses_no_entry() {
    let (bucket, all) = Bucket::with_traffic(10);
    drop(bucket.stall(&bucket.compactor(), 1));
    assert!(bucket.files("merged") > 0 && bucket.files("manifest") == 0);
    bucket.rebuild();
    bucket.merge();
    bucket.check(&all);
}
