//! A catalogue of tables that other processes write.

use super::*;
use crate::catalog::{ReadQueued, ReportedObjects};
use crate::hash_chain::{self, Change};

/// A reader of the world's store. `queue` stands in for the ingesters' upload queues.
fn reader(world: &World, queue: &Arc<MemoryStore>) -> Catalog {
    let sizes = CacheSizes { footers: 1 << 20, pages: 1 << 20, indexes: 1 << 20 };
    let queue = queue.clone();
    let read: ReadQueued = Arc::new(move |name, ranges| {
        let queue = queue.clone();
        Box::pin(async move { queue.get_ranges(&name, ranges).await })
    });
    Catalog::reading(world.store.clone(), world.clock.clone(), sizes, Metrics::register(&mut Default::default(), sizes), read)
}

fn reported(objects: &[(ObjectName, u64, bool)], reaches_back: u64) -> ReportedObjects {
    ReportedObjects { objects: objects.to_vec(), reaches_back: Duration::from_secs(reaches_back) }
}

fn tables(catalog: &Catalog, reported: &ReportedObjects) -> Vec<Arc<Table>> {
    let range = TimeRange::new(DAY.start(), DAY.start().plus(Duration::from_secs(60)));
    block_on(catalog.tables_beside(&tenant("t"), range, reported))
}

fn names(catalog: &Catalog, reported: &ReportedObjects) -> Vec<ObjectName> {
    tables(catalog, reported).iter().flat_map(|table| &table.objects).map(|object| object.name.clone()).collect()
}

#[test]
fn a_table_is_listed_when_it_is_asked_for_and_again_once_ingesters_do_not_tell_of_all_since() {
    let world = World::new();
    let (writer, reader) = (world.open(), reader(&world, &Arc::default()));
    let (folder, mut count) = (format!("{}/", table("t")), 0);
    world.store.take_calls();
    let mut listings = || {
        count += world.store.take_calls().iter().filter(|(operation, name)| *operation == Operation::List && *name == folder).count();
        count
    };
    world.flush(&writer, "t", 1..3);
    assert_eq!(listings(), 0, "nothing is listed at the start");
    assert_eq!((names(&reader, &reported(&[], 7200)).len(), listings()), (2, 1));
    world.flush(&writer, "t", 3..4);
    world.clock.advance(Duration::from_secs(100));
    let size = object("t", 3).bytes.len() as u64;
    assert_eq!((names(&reader, &reported(&[(name("t", 3), size, true)], 100)).len(), listings()), (3, 1));
    assert_eq!((names(&reader, &reported(&[], 99)).len(), listings()), (3, 2));
    world.clock.advance(Duration::from_secs(3601));
    assert_eq!((names(&reader, &reported(&[], 7200)).len(), listings()), (3, 3), "an hour is enough");
}

#[test]
fn a_table_that_is_listed_again_keeps_its_open_index_and_none_of_the_listing() {
    let world = World::new();
    let (writer, reader) = (world.open(), reader(&world, &Arc::default()));
    world.flush(&writer, "t", 1..9);
    world.index(&writer, "t").expect("published");
    let listed_index = || {
        world.clock.advance(Duration::from_secs(3601));
        let table = tables(&reader, &reported(&[], 7200)).remove(0);
        assert!(table.objects.capacity() <= 2 * table.objects.len());
        table.index.clone().expect("it has one")
    };
    let first = listed_index();
    assert!(Arc::ptr_eq(&first, &listed_index()));
    world.index(&writer, "t").expect("published");
    assert_ne!(first.name(), listed_index().name());
}

#[test]
fn a_table_that_is_not_asked_for_is_forgotten_after_a_day_and_listed_when_it_is() {
    let world = World::new();
    let reader = reader(&world, &Arc::default());
    world.flush(&world.open(), "t", 1..3);
    for (hours, kept) in [(24, 2), (24, 2), (26, 0)] {
        assert_eq!(names(&reader, &reported(&[], 7200)).len(), 2);
        world.clock.advance(Duration::from_secs(hours * 3600));
        block_on(reader.known_objects(&tenant("other"), DAY.range()));
        assert_eq!((reader.object_ids().len(), reader.metrics.objects.get()), (kept, kept as i64));
    }
    assert_eq!(names(&reader, &reported(&[], 7200)).len(), 2);
}

#[test]
fn what_waits_on_an_ingester_is_read_from_it_and_then_from_the_store() {
    let (world, queue) = (World::new(), Arc::new(MemoryStore::new()));
    let reader = reader(&world, &queue);
    let (name, encoded) = (name("t", 5), object("t", 5));
    let size = encoded.bytes.len() as u64;
    block_on(queue.put(&name.to_string(), encoded.bytes.clone())).expect("in memory");
    let open = |reported: &ReportedObjects| {
        let object = tables(&reader, reported)[0].objects[0].clone();
        // Bypass the cache.
        block_on(reader.streams_of(&object, &InlinePool)).map(|(footer, _)| (footer.info.generation, object.id()))
    };
    let waiting = open(&reported(&[(name.clone(), size, false)], 7200)).expect("its ingester has it");
    assert_eq!((waiting.0, world.reads()), (Generation(5), 0));
    block_on(queue.delete(&name.to_string())).expect("in memory");
    assert_eq!(reader.misses(), 0);
    assert!(open(&reported(&[(name.clone(), size, false)], 7200)).is_err(), "it is nowhere");
    assert!(reader.misses() > 0);
    block_on(world.memory.put(&name.to_string(), encoded.bytes)).expect("in memory");
    let stored = open(&reported(&[(name, size, false)], 7200)).expect("it was uploaded meanwhile");
    assert_eq!(stored, waiting, "it stays the same object, for the caches");
}

#[test]
fn an_object_that_was_joined_and_listed_hides_what_an_ingester_told_of_before() {
    let world = World::new();
    let reader = reader(&world, &Arc::default());
    let members = [name("t", 1), name("t", 2), name("t", 3)];
    let origin = |first: &ObjectName, last: &ObjectName| match (&first.origin, &last.origin) {
        (Origin::Incoming { disk, first, .. }, Origin::Incoming { last, .. }) => {
            Origin::Incoming { disk: *disk, first: *first, last: *last, attempt: 0 }
        }
        _ => unreachable!("both were flushed"),
    };
    let joined = ObjectName { origin: origin(&members[0], &members[2]), ..members[0].clone() };
    // The second object was uploaded separately.
    let replaces = vec![members[0].to_string(), members[2].to_string()];
    let info = ObjectInfo {
        tenant: tenant("t"),
        day: DAY,
        class: "default".to_owned(),
        disk: DiskId(7),
        generation: Generation(1),
        part: 0,
        replaces,
    };
    let mut writer = ObjectWriter::new(info, WriterOptions::default()).expect("valid");
    writer.add_stream(&labels(&[("app", "t")]), &rows(&[(DAY.start().0 + 1, "line")])).expect("in order");
    block_on(world.memory.put(&joined.to_string(), writer.finish().expect("it has a row").bytes)).expect("in memory");
    let queued: Vec<_> = members.iter().map(|name| (name.clone(), 1, false)).collect();
    assert_eq!(names(&reader, &reported(&queued, 7200)), [joined, members[1].clone()]);
}

#[test]
fn a_store_that_does_not_list_is_a_problem_of_the_table_and_asked_again_soon() {
    let world = World::new();
    let (writer, reader) = (world.open(), reader(&world, &Arc::default()));
    world.flush(&writer, "t", 1..2);
    world.store.inject(Fault::Fail.on(Operation::List).times(1));
    let found = tables(&reader, &reported(&[], 7200));
    assert!(found.len() == 1 && found[0].problem.is_some());
    assert!(tables(&reader, &reported(&[], 7200))[0].problem.is_some(), "not asked again at once");
    world.clock.advance(Duration::from_secs(5));
    let found = tables(&reader, &reported(&[], 7200));
    assert!(found[0].problem.is_none() && found[0].objects.len() == 1);
}

#[test]
fn a_table_is_listed_again_when_one_of_its_files_is_gone() {
    let world = World::new();
    let (writer, reader) = (world.open(), reader(&world, &Arc::default()));
    world.flush(&writer, "t", 0..2);
    let old = tables(&reader, &reported(&[], 7200))[0].objects[0].clone();
    world.merge(&writer);
    block_on(world.memory.delete(&old.path)).expect("in memory");
    assert_eq!(names(&reader, &reported(&[], 7200)).len(), 2);
    assert!(block_on(reader.read(&old, 0..1)).is_err());
    assert_eq!((reader.misses(), names(&reader, &reported(&[], 7200)).len()), (1, 1));
}

#[test]
fn a_day_that_fails_to_list_is_not_forgotten_when_ingesters_stop_telling_of_it() {
    let world = World::new();
    let (writer, reader) = (world.open(), reader(&world, &Arc::default()));
    world.flush(&writer, "t", 1..2);
    world.store.inject(Fault::Fail.on(Operation::List).times(1));
    assert!(tables(&reader, &reported(&[(name("t", 1), 1, true)], 7200))[0].problem.is_some());
    let of_all_days = || block_on(reader.tables_beside(&tenant("t"), TimeRange::ALL, &reported(&[], 7200)));
    assert!(of_all_days()[0].problem.is_some());
    world.clock.advance(Duration::from_secs(5));
    assert_eq!(of_all_days().iter().map(|table| table.objects.len()).sum::<usize>(), 1);
}

/// Two flushed objects, which the hash chain knows.
fn sealed(world: &World) -> Catalog {
    let writer = world.open();
    world.flush(&writer, "t", 0..2);
    let step = Step::new(Reason::Seal, Vec::new(), (0..2).map(|n| ObjectRecord::named(&name("t", n).to_string())).collect());
    let change = Change::new(vec![step], world.clock.now(), world.random.as_ref());
    block_on(hash_chain::append(world.memory.as_ref(), &table("t"), &[change])).expect("in memory");
    writer
}

fn problems(catalog: &Catalog, range: TimeRange) -> Vec<String> {
    let tables = block_on(catalog.tables_beside(&tenant("t"), range, &reported(&[], 7200)));
    tables.iter().flat_map(|table| &table.problem).map(ToString::to_string).collect()
}

#[test]
fn a_lost_object_day_or_manifest_is_a_problem_until_it_is_back() {
    for (folder, is_merged, objects) in [(name("t", 1).to_string(), false, 1), ("t/".into(), false, 2), ("manifest/".into(), true, 1)] {
        for range in [DAY.range(), TimeRange::ALL] {
            let world = World::new();
            let writer = sealed(&world);
            if is_merged {
                world.merge(&writer);
                block_on(writer.record(&table("t"))).expect("in memory");
            }
            let mut gone = block_on(world.memory.list("t/")).expect("in memory");
            gone.retain(|meta| meta.name.contains(&folder));
            let bytes: Vec<_> = gone.iter().map(|meta| block_on(world.memory.get_range(&meta.name, 0..meta.size))).collect();
            gone.iter().for_each(|meta| block_on(world.memory.delete(&meta.name)).expect("in memory"));
            let reader = reader(&world, &Arc::default());
            let want = [format!("table '{}' lacks {objects} of its data objects; skald verify says more", table("t"))];
            assert_eq!(problems(&reader, range), want, "{folder}");
            for (meta, bytes) in gone.iter().zip(bytes) {
                block_on(world.memory.put(&meta.name, bytes.expect("in memory"))).expect("in memory");
            }
            world.clock.advance(Duration::from_secs(100));
            assert_eq!(problems(&reader, range), want, "the reader has not listed it yet");
            world.clock.advance(Duration::from_secs(3600));
            assert_eq!(problems(&reader, range), [""; 0]);
        }
    }
}

#[test]
fn a_chain_is_read_again_only_if_it_has_grown_or_its_table_has_shrunk() {
    let lose_an_object = |world: &World| block_on(world.memory.delete(&name("t", 1).to_string())).expect("in memory");
    let seal_a_lost_one = |world: &World| {
        let step = Step::new(Reason::Seal, Vec::new(), vec![ObjectRecord::named(&name("t", 9).to_string())]);
        let change = Change::new(vec![step], world.clock.now(), world.random.as_ref());
        block_on(hash_chain::append(world.memory.as_ref(), &table("t"), &[change])).expect("in memory");
    };
    for harm in [lose_an_object, seal_a_lost_one] {
        let world = World::new();
        sealed(&world);
        let reader = reader(&world, &Arc::default());
        let problems_an_hour_later = || {
            world.clock.advance(Duration::from_secs(3601));
            problems(&reader, DAY.range()).len()
        };
        let before = world.reads();
        assert_eq!([(); 3].map(|()| problems_an_hour_later()), [0; 3]);
        assert_eq!(world.reads() - before, 1);
        harm(&world);
        assert_eq!([(); 2].map(|()| problems_an_hour_later()), [1; 2]);
    }
}

#[test]
fn a_merge_between_the_listing_and_the_chain_is_no_loss() {
    let world = World::new();
    let (writer, reader) = (sealed(&world), reader(&world, &Arc::default()));
    world.store.inject(Fault::Fail.on(Operation::List).inside("~chain/").times(1));
    assert_eq!(problems(&reader, DAY.range()), [""; 0]);
    world.merge(&writer);
    block_on(writer.record(&table("t"))).expect("in memory");
    world.clock.advance(Duration::from_secs(100));
    assert_eq!((problems(&reader, DAY.range()), reader.unconfirmed_tables()), (vec![], vec![]));
}

#[test]
fn table_and_chain_are_read_in_the_same_two_round_trips() {
    let world = World::new();
    let writer = sealed(&world);
    world.merge(&writer);
    block_on(writer.record(&table("t"))).expect("in memory");
    let (catalogs, trip) = ([world.open_bucket(), reader(&world, &Arc::default())], Duration::from_millis(30));
    world.store.inject(Fault::Slow(trip).always());
    for catalog in catalogs {
        let (begun, before) = (world.clock.monotonic(), world.store.requests());
        let (tenant, reported) = (tenant("t"), reported(&[], 7200));
        let found = world.clock.drive(join_all((0..3).map(|_| catalog.tables_beside(&tenant, DAY.range(), &reported))));
        assert!(found.iter().all(|tables| tables[0].objects.len() == 1 && tables[0].problem.is_none()));
        assert_eq!((world.clock.monotonic() - begun, world.store.requests() - before), (2 * trip, 4));
        assert_eq!(catalog.unconfirmed_tables(), []);
    }
}

#[test]
fn large_manifests_of_many_days_are_fetched_a_few_at_a_time_and_small_ones_all_at_once() {
    for (objects, round_trips) in [(10, 2), (14_000, 4)] {
        let world = World::new();
        let days = [0, 1, 2].map(|later| TableId { tenant: tenant("t"), day: Day(DAY.0 + later) });
        for id in &days {
            let file = |number: usize| manifest::NamedFile { name: format!("{id}/merged/{number:032x}-{}", "class".repeat(6)), size: 100 };
            let content = manifest::Content { objects: (0..objects).map(file).collect(), ..Default::default() };
            block_on(world.open().publish_manifest(id, 0, content, &world.publisher())).expect("in memory");
        }
        let trip = Duration::from_millis(30);
        world.store.inject(Fault::Slow(trip).always());
        let begun = world.clock.monotonic();
        let range = DAY.range().hull(days[2].day.range());
        let found = world.clock.drive(reader(&world, &Arc::default()).known_objects(&tenant("t"), range));
        assert_eq!(found.len(), 3 * objects);
        assert_eq!(world.clock.monotonic() - begun, round_trips * trip);
    }
}

#[test]
fn a_listing_in_the_background_confirms_today_and_yesterday() {
    for (days_later, unconfirmed) in [(1, 0), (2, 1)] {
        let world = World::new();
        sealed(&world);
        world.clock.advance(Duration::from_secs(days_later * 86_400));
        let catalog = world.open_bucket();
        block_on(catalog.list_more());
        assert_eq!(catalog.unconfirmed_tables().len(), unconfirmed);
    }
}

#[test]
fn a_chain_that_is_older_than_the_listing_beside_it_is_no_loss() {
    let world = World::new();
    let (writer, catalog, owner) = (sealed(&world), world.open_bucket(), tenant("t"));
    world.store.inject(Fault::Hang.on(Operation::List).inside("t/").times(1));
    let nothing = ReportedObjects::NOTHING;
    let mut asking = Box::pin(catalog.tables_beside(&owner, DAY.range(), &nothing));
    assert!(futures::FutureExt::now_or_never(&mut asking).is_none());
    world.merge(&writer);
    world.store.release();
    let tables = block_on(asking);
    assert_eq!((tables[0].objects.len(), tables[0].problem.is_none(), catalog.unconfirmed_tables()), (1, true, vec![]));
}

#[test]
fn a_loss_is_no_problem_for_a_range_long_after_the_object_was_sealed() {
    let world = World::new();
    sealed(&world);
    block_on(world.memory.delete(&name("t", 1).to_string())).expect("in memory");
    let from = |minutes: u64| TimeRange::new(world.clock.now().plus(Duration::from_secs(60 * minutes)), DAY.range().end);
    let catalog = world.open();
    assert_eq!([60, 61].map(|minutes| problems(&catalog, from(minutes)).len()), [1, 0]);
}

#[test]
fn a_chain_that_does_not_come_delays_one_query_a_little() {
    let world = World::new();
    sealed(&world);
    world.store.inject(Fault::Hang.on(Operation::Get).inside("~chain/"));
    for catalog in [world.open(), world.open_bucket(), reader(&world, &Arc::default())] {
        let begun = world.clock.monotonic();
        for _ in 0..2 {
            assert_eq!(world.clock.drive(catalog.tables_beside(&tenant("t"), DAY.range(), &ReportedObjects::NOTHING))[0].objects.len(), 2);
        }
        assert_eq!(world.clock.monotonic() - begun, Duration::from_secs(5));
    }
}

#[test]
fn only_a_month_of_the_chains_before_the_oldest_table_is_noted() {
    let world = World::new();
    world.flush(&world.open(), "t", 0..1);
    for day in (DAY.0 - 100..DAY.0 + 50).map(Day) {
        block_on(world.memory.put(&format!("~chain/t/{day}/1"), Bytes::new())).expect("in memory");
    }
    for catalog in [world.open(), world.open_bucket()] {
        let days: Vec<_> = catalog.unconfirmed_tables().iter().map(|table| table.day.0 - DAY.0).collect();
        assert_eq!(days, (-31..50).collect::<Vec<_>>());
    }
}
