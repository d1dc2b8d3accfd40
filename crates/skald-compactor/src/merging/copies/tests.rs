use crate::{Compactor, CompactorDependencies, Metrics};
use skald_block::{Decoder, ObjectInfo, ObjectWriter, WriterOptions};
use skald_config::{ByteSize, Config, Limits, Mode};
use skald_deletes::{Deletes, NoOtherProcess};
use skald_model::seam::Random;
use skald_model::{Day, DiskId, Generation, GenerationPart, TenantId};
use skald_store::{CacheSizes, Catalog, MemoryStore, ObjectName, ObjectStore, ObjectVersion, TableId};
use skald_testkit::{SeededRandom, SimWorld, labels, rows};
use std::sync::Arc;
use std::time::Duration;

/// Stream, time within the day, line.
type Entry = (String, i64, String);

struct Bucket {
    world: SimWorld,
    store: Arc<MemoryStore>,
    table: TableId,
}

impl Bucket {
    fn new(seed: u64) -> Self {
        let world = SimWorld::new(seed);
        let table = TableId { tenant: TenantId::parse("t").expect("valid"), day: Day(Day::of(world.seams().clock.now()).0 - 2) };
        Bucket { store: Arc::new(MemoryStore::with_clock(world.seams().clock)), world, table }
    }

    /// Stores what one ingester received, in objects of so many entries.
    fn upload(&self, disk: u128, entries: &[Entry], per_object: usize) {
        for (entries, generation) in entries.chunks(per_object).zip((1..).map(Generation)) {
            let (TableId { tenant, day }, disk, class) = (self.table.clone(), DiskId(disk), "default".to_owned());
            let name = ObjectName::incoming(self.table.clone(), disk, GenerationPart { generation, part: 0 }, &class);
            let info = ObjectInfo { tenant, day, class, disk, generation, part: 0, replaces: Vec::new() };
            let mut writer = ObjectWriter::new(info, WriterOptions::default()).expect("valid");
            for stream in sorted(entries).chunk_by(|one, two| one.0 == two.0) {
                let lines: Vec<(i64, &str)> = stream.iter().map(|(_, at, line)| (day.start().0 + at, line.as_str())).collect();
                writer.add_stream(&labels(&[("app", &stream[0].0)]), &rows(&lines)).expect("in order");
            }
            let bytes = writer.finish().expect("it has rows").bytes;
            self.world.spawner.run(self.store.put(&name.to_string(), bytes)).expect("memory works");
        }
    }

    /// Runs a new compactor. Returns the live objects, and all entries of their intact blocks.
    fn merge(&self) -> (Vec<(String, u64)>, Vec<Entry>) {
        let (seams, sizes) = (self.world.seams(), CacheSizes { footers: 1 << 20, pages: 1 << 20, indexes: 1 << 20 });
        let mut config = Config::defaults(Mode::SingleProcess, ByteSize(1 << 30));
        config.memory_limit = ByteSize(32 * 6000);
        self.world.spawner.run(async {
            let metrics = skald_store::Metrics::register(&mut Default::default(), sizes);
            let opened = Catalog::open_for_compactor(self.store.clone(), seams.clock.clone(), sizes, metrics).await;
            let catalog = Arc::new(opened.expect("memory works"));
            let mut compactor = Compactor::new(CompactorDependencies {
                config: Arc::new(config),
                limits: Arc::new(Limits::default()),
                catalog: catalog.clone(),
                deletes: Deletes::new(self.store.clone(), seams.clone(), Arc::new(NoOtherProcess)),
                object_version: ObjectVersion::fixed(Some(4)),
                disk_id: DiskId(9),
                seams: seams.clone(),
                metrics: Metrics::register(&mut Default::default()),
            });
            compactor.expect_copies(true);
            catalog.table(&self.table).await;
            compactor.merge_objects(Duration::MAX).await;
            let (table, mut entries) = (catalog.table(&self.table).await.expect("it exists"), Vec::new());
            for object in &table.objects {
                let (open, streams) = catalog.open_with_streams(object, seams.cpu.as_ref()).await.expect("the footer is intact");
                for block in &open.footer.blocks {
                    let stored = catalog.read(object, block.range()).await.expect("memory works");
                    let Ok(rows) = Decoder::new().block(block, &stored) else { continue };
                    for (stream, row) in block.runs.iter().flat_map(|run| run.row_range().map(|row| (run.stream, row))) {
                        let (at, line) = (rows.timestamps()[row] - self.table.day.start().0, String::from_utf8_lossy(rows.line(row)));
                        entries.push((streams.labels(stream).value(0).to_owned(), at, line.into_owned()));
                    }
                }
            }
            (table.objects.iter().map(|object| (object.path.clone(), object.size)).collect(), sorted(&entries))
        })
    }
}

fn sorted(entries: &[Entry]) -> Vec<Entry> {
    let mut entries = entries.to_vec();
    entries.sort();
    entries
}

/// Both streams get the same lines. Several share a timestamp, and some come late.
fn entries(random: &SeededRandom) -> Vec<Entry> {
    let pair = |number: i64| {
        let at = if random.below(40) == 0 { number / 6 } else { number / 3 };
        let line: String = (0..8).map(|_| format!("{:016x}", random.next_u64())).collect();
        ["a", "b"].map(|app| (app.to_owned(), at, line.clone()))
    };
    (0..300).flat_map(pair).collect()
}

#[test]
fn each_entry_is_stored_once_however_the_replicas_cut_their_objects() {
    for seed in 0..u64::from(skald_testkit::property(6).cases) {
        let (bucket, random) = (Bucket::new(seed), SeededRandom::new(seed));
        let all = entries(&random);
        let missed_by: Vec<u64> = all.iter().map(|_| random.below(20)).collect();
        for disk in 0..3 {
            let received = all.iter().zip(&missed_by).filter(|(_, by)| **by != disk).map(|(entry, _)| entry.clone());
            bucket.upload(u128::from(disk) + 1, &received.collect::<Vec<_>>(), 40 + random.below(160) as usize);
            // An ingester may upload after the copies of the others were merged.
            if disk < 2 && random.below(3) == 0 {
                bucket.merge();
            }
        }
        let (objects, stored) = bucket.merge();
        assert!(objects.len() > 1, "seed {seed}: one merge took everything");
        assert_eq!(stored.len(), all.len(), "seed {seed}");
        assert!(stored == sorted(&all), "seed {seed}");
    }
}

#[test]
fn a_copy_is_kept_if_the_merged_one_is_damaged() {
    let (bucket, all) = (Bucket::new(1), entries(&SeededRandom::new(1)));
    bucket.upload(1, &all, 300);
    let (name, size) = bucket.merge().0.remove(0);
    assert!(name.contains("/merged/"), "{name}");
    let mut bytes = bucket.world.spawner.run(bucket.store.get_range(&name, 0..size)).expect("memory works").to_vec();
    bytes[1000] ^= 1;
    bucket.world.spawner.run(bucket.store.put(&name, bytes.into())).expect("memory works");
    assert_eq!(bucket.merge().1.len(), 300);
    bucket.upload(2, &all, 200);
    assert!(bucket.merge().1 == sorted(&all));
}
