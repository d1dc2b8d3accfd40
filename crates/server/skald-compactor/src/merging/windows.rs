//! Divides a day into windows of time.

use super::neighbours::SOURCES_MIN;
use super::plan::{Rules, Task};
use super::source::memory_of;
use skald_model::{TimeRange, Timestamp};
use skald_store::Slice;
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

/// Borders are multiples of this.
pub(super) const STEP: Duration = Duration::from_secs(600);
const STEP_NS: i64 = STEP.as_nanos() as i64;
const MINUTE_NS: i64 = 60_000_000_000;
/// The lengths of a large tenant's windows. Those of a small one end wherever enough uploads have gathered.
const LENGTHS: [i64; 4] = [STEP_NS, 2 * STEP_NS, 3 * STEP_NS, 6 * STEP_NS];
/// The usual number of copies of an entry.
pub(super) const COPIES: u64 = 3;
/// An upload that crosses a border is read for both windows, so a window should have this many of each ingester.
const UPLOADS_PER_DISK: usize = 5;
/// A border lasts once there are so many full objects between it and the one before.
pub(super) const OBJECTS_PER_BORDER: u64 = 4;

/// The borders that merges keep: multiples of [`STEP`] that no merged object crosses, with enough bytes between them.
pub(super) fn borders<'a>(slices: impl Iterator<Item = &'a Slice>, rules: &Rules<'_>) -> Vec<Timestamp> {
    let mut by_end: BTreeMap<Timestamp, u64> = BTreeMap::new();
    let mut merged = Vec::new();
    for slice in slices {
        *by_end.entry(round_up(slice.span().end, STEP_NS)).or_default() += slice.object.size;
        if !slice.object.name.is_incoming() {
            merged.push(slice.span());
        }
    }
    let mut borders = Vec::new();
    let mut gathered = 0;
    for (end, bytes) in by_end.range(..rules.day.range().end) {
        gathered += bytes;
        if gathered >= OBJECTS_PER_BORDER * rules.target && !merged.iter().any(|span| crosses(*span, *end)) {
            borders.push(*end);
            gathered = 0;
        }
    }
    borders
}

pub(super) fn crosses(span: TimeRange, border: Timestamp) -> bool {
    span.start < border && border < span.end
}

/// This compactor's windows whose copies are all stored, oldest first. Each begins where the one before it ends, so the first also takes
/// the entries that came late.
pub(super) fn due(slices: &[&Slice], borders: &[Timestamp], settled: Timestamp, rules: &Rules<'_>) -> Vec<Task> {
    let mut waiting = slices.to_vec();
    waiting.retain(|Slice { object, times, .. }| object.name.is_incoming() && object.rows().is_some() && !times.is_empty());
    waiting.retain(|slice| (rules.may_merge)(&slice.object));
    waiting.sort_by_cached_key(|slice| slice.span().end);
    let length = length(&waiting, rules.target);
    let end_of = |slice: &Slice| {
        let end = slice.span().end;
        let by_length = length.map_or(rules.day.range().end, |length| round_up(end, length));
        borders.iter().find(|border| end <= **border).map_or(by_length, |border| by_length.min(*border))
    };
    let ended = waiting.partition_point(|slice| slice.span().end <= settled);
    let is_quiet = ended == waiting.len();
    let mut windows: Vec<&[&Slice]> = waiting[..ended].chunk_by(|one, two| end_of(one) == end_of(two)).collect();
    let goes_early = |uploads: &[&Slice]| if length.is_some() { is_quiet } else { are_enough(uploads, is_quiet, rules) };
    windows.pop_if(|last| end_of(last[0]) > settled && !goes_early(last));

    let mut tasks = Vec::new();
    let mut start = Timestamp::MIN;
    // The uploads of `waiting` that end in the window.
    let mut own = 0..0;
    for (place, window) in windows.iter().enumerate() {
        own.end += window.len();
        let end = end_of(window[0]).min(settled);
        // A backfill's uploads may span hours. They are not read once more for the few that end here.
        let crossing = waiting[own.end..].iter().filter(|slice| slice.span().start < end).count();
        if place + 1 < windows.len() && crossing > own.len() && bytes(&waiting[own.clone()]) < rules.target {
            continue;
        }
        let number = length.map_or(i64::from(rules.day.0), |length| (end.0 - 1) / length) as u64;
        if (rules.is_mine)(number) {
            tasks.push(Task::Window { number, merges: merges(&waiting[own.start..], TimeRange::new(start, end), rules.source_memory) });
        }
        start = end;
        own.start = own.end;
    }
    tasks
}

/// The shortest length at which some window fills a merged object and few of its uploads cross a border. `None` for a small tenant.
fn length(waiting: &[&Slice], target: u64) -> Option<i64> {
    LENGTHS.into_iter().find(|length| {
        let per_disk = if LENGTHS.last() == Some(length) { 0 } else { UPLOADS_PER_DISK };
        let mut windows = waiting.chunk_by(|one, two| round_up(one.span().end, *length) == round_up(two.span().end, *length));
        windows.any(|uploads| bytes(uploads) >= COPIES * target && uploads.len() >= per_disk * disks(uploads))
    })
}

/// Whether a small tenant's settled uploads are worth a merge. `is_quiet` means that no later ones wait.
fn are_enough(uploads: &[&Slice], is_quiet: bool, rules: &Rules<'_>) -> bool {
    if !is_quiet {
        return uploads.len() >= SOURCES_MIN.max(2 * disks(uploads));
    }
    rules.is_over || uploads.len() >= SOURCES_MIN || bytes(uploads) >= rules.target || !uploads.iter().all(|slice| slice.is_whole())
}

/// Cuts a window into stretches of time whose sources fit into `memory`. `waiting` is sorted by its ends. If time does not separate the
/// sources, the last stretch takes those that fit, and the rest is left to the next plan.
fn merges(waiting: &[&Slice], mut window: TimeRange, memory: u64) -> Vec<Vec<Slice>> {
    let slices_in = |times| waiting.iter().map(|slice| slice.within(times)).filter(|slice| !slice.is_empty()).collect::<Vec<_>>();
    let mut merges = Vec::new();
    loop {
        let mut sources = slices_in(window);
        let mut end = window.end;
        if fitting(&sources, memory) < sources.len() {
            // A third is left for those that cross the cut.
            end = sources[fitting(&sources, memory / 3 * 2) - 1].span().end;
            // Queries divide their work at whole minutes that no large object crosses.
            let minute = round_down(end, MINUTE_NS);
            if sources[fitting(&sources, memory / 3) - 1].span().end <= minute {
                end = minute;
            }
            sources = slices_in(TimeRange::new(window.start, end));
        }
        if sources.is_empty() {
            return merges;
        }
        let left_out = sources.split_off(fitting(&sources, memory));
        merges.push(sources);
        if !left_out.is_empty() {
            return merges;
        }
        window.start = end;
    }
}

/// How many of the first sources fit into `memory`: at least one, if there is any.
fn fitting(sources: &[Slice], memory: u64) -> usize {
    let mut used = 0;
    for (count, source) in sources.iter().enumerate() {
        used += memory_of(&source.object);
        if used > memory {
            return count.max(1);
        }
    }
    sources.len()
}

pub(super) fn bytes(slices: &[&Slice]) -> u64 {
    slices.iter().map(|slice| slice.object.size).sum()
}

fn disks(uploads: &[&Slice]) -> usize {
    uploads.iter().map(|slice| slice.object.name.disk()).collect::<HashSet<_>>().len()
}

fn round_up(at: Timestamp, length: i64) -> Timestamp {
    Timestamp(at.0.saturating_add((length - at.0.rem_euclid(length)) % length))
}

fn round_down(at: Timestamp, length: i64) -> Timestamp {
    Timestamp(at.0.saturating_sub(at.0.rem_euclid(length)))
}

/// The last possible border up to `at`.
pub(super) fn border_before(at: Timestamp) -> Timestamp {
    round_down(at, STEP_NS)
}
