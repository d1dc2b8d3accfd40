//! Days of one large tenant, with the real number of objects and a few entries in each.
//!
//! What a process holds depends on time: compactors wait 90 minutes for copies, ingesters report uploads for two hours, and replaced files
//! stay for a day. Real processes that got a week in minutes would show none of that, so the clock is simulated.

mod bucket;
mod clients;
mod cluster;
mod heap;

use crate::scale::Report;
use crate::{Result, check_interrupt};
use clients::Clients;
use cluster::Cluster;
use futures::future::select;
use integration_tests::cpu_seconds;
use skald_config::Mode;
use skald_model::seam::Clock;
use skald_model::{Day, TenantId};
use skald_store::manifest::load_table;
use skald_store::{ObjectStore, TableId};
use skald_testkit::SimWorld;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);
/// For a set of ingesters: six in each upload.
const ENTRIES_A_DAY: u64 = 8640;
/// The wait for copies, the longest window, and a run of the compactor.
const BACKLOG_MINUTES_MAX: f64 = 90.0 + 60.0 + 10.0;
/// From this day on, replaced files are deleted as fast as they come.
const STEADY_DAY: usize = 3;
const CACHES: [&str; 4] = [
    "skald_store_footer_cache_bytes",
    "skald_store_index_cache_bytes",
    "skald_store_filter_cache_bytes",
    "skald_querier_result_cache_bytes",
];
const ROLES: [(Mode, &str); 3] = [(Mode::Ingester, "an ingester"), (Mode::Querier, "a querier"), (Mode::Compactor, "the compactor")];

/// A table's live objects and records.
#[derive(Default)]
struct TableState {
    waiting: usize,
    merged: usize,
    manifests: u64,
    manifest_bytes: u64,
    chain_bytes: u64,
}

/// The highest values of a day.
struct Peaks {
    backlog: usize,
    /// For each of [`ROLES`].
    heap_mib: [f64; 3],
}

pub fn run(seed: u64, sets: u32, hours: u32, report: &mut Report) -> Result<()> {
    let world = SimWorld::new(seed);
    let clock = world.clock.as_ref();
    let run = async {
        let (cluster, ingesters) = Cluster::start(&world, sets).await?;
        let clients = Clients::default();
        let pushes = pin!(clients.push(&ingesters, clock, seed, ENTRIES_A_DAY * u64::from(sets)));
        let watch = pin!(watch(&cluster, &clients, clock, hours, report));
        select(pushes, watch).await.factor_first().0
    };
    let ran = world.spawner.run_by(clock, run);
    world.spawner.drop_tasks();
    ran
}

/// Refreshes a dashboard and looks at the bucket every hour, and prints a row for each day.
async fn watch(cluster: &Cluster, clients: &Clients, clock: &dyn Clock, hours: u32, report: &mut Report) -> Result<()> {
    print!("| hours | uploads | merged objects | most unmerged | peak heap, MiB: ingester | querier | compactor ");
    println!("| querier at rest | its caches | requests | CPU seconds |");
    println!("{}|", "|---".repeat(11));
    let begun = clock.monotonic();
    let mut tables = BTreeMap::<Day, TableState>::new();
    let mut days = Vec::new();
    let mut backlog = 0;
    for hour in 1..=hours {
        clock.sleep((begun + HOUR * hour).saturating_sub(clock.monotonic())).await;
        check_interrupt()?;
        // Its history would count for the processes that wrote it.
        cluster.etcd.compact();
        let today = Day::of(clock.now());
        tables.entry(today).or_default();
        for (day, state) in tables.iter_mut().filter(|(day, state)| **day == today || state.waiting > 0) {
            *state = table_state(&cluster.bucket.objects, *day).await?;
        }
        backlog = backlog.max(tables.values().map(|state| state.waiting).sum());
        let ends_day = hour.is_multiple_of(24) || hour == hours;
        let querier = &cluster.queriers[hour as usize % cluster.queriers.len()];
        clients.refresh_dashboard(querier, if ends_day { hour } else { 1 }).await?;
        if ends_day {
            let peaks = Peaks { backlog: std::mem::take(&mut backlog), heap_mib: ROLES.map(|(role, _)| take_peak_mib(cluster, role)) };
            print_row(cluster, hour, tables.values().map(|state| state.merged).sum(), &peaks);
            days.push(peaks);
        }
    }
    let uploads_a_minute = uploads(cluster) as f64 / f64::from(60 * hours);
    report_peaks(&days, uploads_a_minute, report);
    let most = |of: fn(&TableState) -> u64| tables.values().map(of).max().unwrap_or(0) as f64;
    report.note("manifests of a day", most(|state| state.manifests));
    report.note("a day's last manifest, MB", most(|state| state.manifest_bytes) / 1e6);
    report.note("a day's hash chain, MB", most(|state| state.chain_bytes) / 1e6);
    check_no_failures(cluster)
}

async fn table_state(store: &dyn ObjectStore, day: Day) -> Result<TableState> {
    let id = TableId { tenant: TenantId::without_tenants(), day };
    let files = load_table(store, &id).await?;
    let live = files.live();
    let waiting = live.iter().filter(|(name, _)| name.is_incoming()).count();
    let (manifests, manifest_bytes) = files.listing.manifests.last_key_value().map_or((0, 0), |(number, meta)| (*number, meta.size));
    let chain_bytes = store.list(&skald_store::hash_chain::folder(&id)).await?.iter().map(|meta| meta.size).max().unwrap_or(0);
    Ok(TableState { waiting, merged: live.len() - waiting, manifests, manifest_bytes, chain_bytes })
}

fn take_peak_mib(cluster: &Cluster, role: Mode) -> f64 {
    cluster.processes.iter().filter(|process| process.role == role).map(|process| process.heap.take_peak_mib()).fold(0.0, f64::max)
}

fn uploads(cluster: &Cluster) -> u64 {
    cluster.total("skald_store_uploads_total")
}

fn print_row(cluster: &Cluster, hour: u32, merged: usize, peaks: &Peaks) {
    let Peaks { backlog, heap_mib: [ingester, querier, compactor] } = peaks;
    let uploads = uploads(cluster);
    let requests = cluster.bucket.requests.load(Ordering::Relaxed);
    let seconds = cpu_seconds(std::process::id()).expect("it runs");
    let asked = cluster.processes.iter().find(|process| process.role == Mode::Querier).expect("there are queriers");
    let at_rest = asked.heap.held_mib();
    let cached = CACHES.map(|cache| asked.metric(cache)).iter().sum::<u64>() as f64 / f64::from(1 << 20);
    print!("| {hour} | {uploads} | {merged} | {backlog} | {ingester:.2} | {querier:.0} | {compactor:.0} ");
    println!("| {at_rest:.1} | {cached:.1} | {requests} | {seconds:.0} |");
}

fn report_peaks(days: &[Peaks], uploads_a_minute: f64, report: &mut Report) {
    let backlog = days.iter().map(|day| day.backlog).max().unwrap_or(0);
    report.check("most unmerged uploads, in minutes of uploading", backlog as f64 / uploads_a_minute, BACKLOG_MINUTES_MAX);
    let Some([steady, .., last]) = days.get(STEADY_DAY - 1..) else { return };
    let compared = format!("day {} ÷ day {STEADY_DAY}", days.len());
    report.check(&format!("most unmerged uploads, {compared}"), last.backlog as f64 / steady.backlog as f64, 1.1);
    for (number, (_, name)) in ROLES.iter().enumerate() {
        report.check(&format!("peak heap of {name}, {compared}"), last.heap_mib[number] / steady.heap_mib[number], 1.25);
    }
}

fn check_no_failures(cluster: &Cluster) -> Result<()> {
    for job in ["compactor_merge", "compactor_index", "compactor_chain", "compactor_tidy", "store_upload"] {
        let metric = format!("skald_{job}_failures_total");
        if cluster.total(&metric) > 0 {
            return Err(format!("{metric} is {}", cluster.total(&metric)).into());
        }
    }
    Ok(())
}
