//! Tests that bit flips and lost files are detected, never served, and repaired from a replica.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, read_all};
use store::retention::{Keep, RetentionPolicy};
use store::set_aside::Kind;
use store::{Entry, Epoch, QueueStarts, ReadError, Scrub, Store, StoreConfig};
use testkit::random::Random;

use crate::harness::{append, assert_same, copy_of, fill, follow, numbered, numbers};

const SEGMENT: u64 = 16_384;
const MESSAGES: u64 = 100;

fn config() -> StoreConfig {
    let retention = RetentionPolicy { delete_hours: (0..24).collect(), ..Default::default() };
    StoreConfig {
        segment_bytes: SEGMENT,
        max_record_bytes: 4096,
        cache_bytes: 0,
        retention,
        ..StoreConfig::new("/s")
    }
}

/// Opens a store as a broker does, without resolving holes yet.
fn open(disk: &MemoryDisk) -> Arc<Store> {
    Store::open_with_progress(config(), Arc::new(disk.clone()), &|| ()).unwrap()
}

/// Returns a master with two sealed segments and a flushed one, its disk, and the disk of a killed slave.
fn replicas() -> (Arc<Store>, MemoryDisk, MemoryDisk) {
    let [disk, other] = [(); 2].map(|()| MemoryDisk::new(1 << 24));
    let stores = [&disk, &other].map(open);
    for store in &stores {
        store.record_run("boot", true).unwrap();
        store.record_epoch(Epoch { epoch: 1, begin: 0 }).unwrap();
    }
    fill(&stores[0], 0..MESSAGES);
    follow(&stores[0], &stores[1], &mut Random::new(1)).unwrap();
    for store in &stores {
        store.flush_now();
        store.enforce_retention(0);
    }
    (stores[0].clone(), disk, other)
}

fn segment(at: u64) -> PathBuf {
    format!("/s/commitlog/{:020}", at - at % SEGMENT).into()
}

fn flip(disk: &MemoryDisk, path: &Path, at: u64) {
    let (file, mut byte) = (disk.open(path, Create::No).unwrap(), [0]);
    file.read_at(&mut byte, at).unwrap();
    file.write_at(&[byte[0] ^ 1], at).unwrap();
}

fn files(disk: &MemoryDisk, directory: &str) -> Vec<PathBuf> {
    disk.list(Path::new(directory)).unwrap().iter().map(|name| Path::new(directory).join(name)).collect()
}

fn scrub(store: &Store) {
    let mut pass = Scrub::default();
    while store.scrub(&mut pass).unwrap().is_some() {}
}

fn repair(store: &Store, from: &Store) {
    for range in store.damaged() {
        store.repair(range.clone(), &from.read_verified(range).unwrap()).unwrap();
    }
}

fn entry_at(store: &Store, offset: u64) -> Entry {
    let mut found = Vec::new();
    store.queue("T", 0).unwrap().entries(offset, 1, true, &mut found).unwrap();
    found[0]
}

/// Returns the offsets of queue 0 of topic T that are missing from the index or unreadable.
fn failing(store: &Store) -> Vec<u64> {
    let queue = store.queue("T", 0).unwrap();
    let fails = |offset: &u64| {
        let mut entry = Vec::new();
        queue.entries(*offset, 1, true, &mut entry).unwrap();
        entry[0].queue_offset != *offset
            || matches!(store.read_entries(&entry, true, &mut Vec::new()), Err(ReadError::Damaged { .. }))
    };
    (0..MESSAGES).filter(fails).collect()
}

#[test]
fn any_file_that_is_lost_truncated_or_has_a_flipped_bit_is_restored() {
    let (master, master_disk, intact_disk) = replicas();
    let mut random = Random::new(2);
    for path in
        ["/s", "/s/commitlog", "/s/index", "/s/checksums"].iter().flat_map(|it| files(&intact_disk, it))
    {
        let content = read_all(&intact_disk, &path).unwrap().unwrap();
        let used = content.iter().rposition(|byte| *byte != 0).map_or(1, |last| last + 1);
        for fault in 0..8 {
            let (disk, at) = (copy_of(&intact_disk), random.below(used) as u64);
            println!("fault {fault} in {} at {at}", path.display());
            match fault {
                0 => disk.remove(&path).unwrap(),
                1 | 2 => disk.open(&path, Create::No).unwrap().set_len(at).unwrap(),
                _ => flip(&disk, &path, at),
            }
            let store = open(&disk);
            repair(&store, &master);
            store.resolve_holes(false).unwrap();
            // A damaged index file is found by the first pass and rebuilt by the second.
            for _ in 0..2 {
                scrub(&store);
                repair(&store, &master);
            }
            assert_eq!((store.begin(), store.damaged(), store.epochs()), (0, vec![], master.epochs()));
            assert!(!store.is_unclean() || path.ends_with("doubt.json"));
            assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..MESSAGES));
            assert_same((&master, &master_disk), (&store, &disk));
        }
    }
}

#[test]
fn unrepairable_messages_are_reported_and_later_ones_remain() {
    // Byte 25 of a record is in its queue offset, which the body's checksum does not cover.
    for record in [5, 85] {
        let (master, _, disk) = replicas();
        let mut entry = Vec::new();
        master.queue("T", 0).unwrap().entries(record, 1, true, &mut entry).unwrap();
        flip(&disk, &segment(entry[0].physical), entry[0].physical % SEGMENT + 25);
        let store = open(&disk);
        store.resolve_holes(false).unwrap();

        let failing = failing(&store);
        assert!(failing.contains(&record) && failing.len() <= 11, "{failing:?}");
        let reported: Vec<_> = store.unreadable(9).into_iter().flat_map(|run| run.offsets).collect();
        assert_eq!(reported, failing);
        assert_eq!((store.written(), store.queue("T", 0).unwrap().next()), (master.written(), MESSAGES));
        // Only damage in unindexed data removes messages from the queue.
        assert_eq!(store.is_unclean(), record == 85);
    }
}

#[test]
fn a_damaged_block_withholds_only_the_record_that_is_damaged() {
    let (master, _, intact_disk) = replicas();
    let entry = entry_at(&master, 5);
    for has_block_checksums in [true, false] {
        // The size, the queue offset, the store time, the body and the properties.
        for at in [3, 25, 60, 200, u64::from(entry.size) - 2] {
            let disk = copy_of(&intact_disk);
            if !has_block_checksums {
                disk.remove(Path::new("/s/checksums/00000000000000000000.log")).unwrap();
            }
            flip(&disk, &segment(0), entry.physical + at);
            let store = open(&disk);

            let entries = Vec::from_iter((0..20).map(|offset| entry_at(&store, offset)));
            let mut records = Vec::new();
            assert_eq!(store.read_until_damage(&entries, &mut records).unwrap(), 5, "byte {at}");
            assert_eq!(records, master.read_verified(0..entry.physical).unwrap());
            assert_eq!(failing(&store), [5], "byte {at}");
            if has_block_checksums {
                let is_readable = [4, 5, 6].map(|offset| store.read_record(entries[offset].physical).is_ok());
                assert_eq!(is_readable, [true, false, true], "byte {at}");
            }
            assert_eq!(Vec::from_iter(store.unreadable(9).into_iter().flat_map(|run| run.offsets)), [5]);

            repair(&store, &master);
            assert_eq!(failing(&store), [0; 0], "byte {at}");
        }
    }
}

#[test]
fn damage_that_new_block_checksums_cover_is_found_by_the_record_checksum_and_repaired() {
    let (master, master_disk, disk) = replicas();
    disk.remove(Path::new("/s/checksums/00000000000000000000.log")).unwrap();
    flip(&disk, &segment(0), entry_at(&master, 5).end() - 2);
    let store = open(&disk);
    scrub(&store);

    assert_eq!(failing(&store), [5]);
    repair(&store, &master);
    assert_same((&master, &master_disk), (&store, &disk));
}

#[test]
fn a_read_of_adjacent_records_ends_before_a_bad_sector() {
    let (master, _, disk) = replicas();
    disk.break_sector(&segment(0), 4096);
    let store = open(&disk);

    let entries = Vec::from_iter((0..20).map(|offset| entry_at(&store, offset)));
    let before = entries.partition_point(|entry| entry.end() <= 4096);
    assert_eq!(store.read_until_damage(&entries, &mut Vec::new()).unwrap(), before);
    repair(&store, &master);
    assert_eq!(store.read_until_damage(&entries, &mut Vec::new()).unwrap(), 20);
}

#[test]
fn a_rebuilt_index_takes_record_checksums_only_from_verified_blocks() {
    let (master, _, disk) = replicas();
    files(&disk, "/s/index").iter().for_each(|path| disk.remove(path).unwrap());
    disk.remove(Path::new("/s/checksums/00000000000000000000.log")).unwrap();

    let store = open(&disk);
    for offset in 0..MESSAGES {
        let appended = entry_at(&master, offset);
        assert!(appended.checksum.is_some());
        assert_eq!(
            entry_at(&store, offset).checksum,
            appended.checksum.filter(|_| appended.physical >= SEGMENT)
        );
    }
}

#[test]
fn unrepairable_tail_is_set_aside_before_truncation() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..15);
    store.flush_now();
    let end = store.written();
    drop(store);
    flip(&disk, &segment(0), end - 1);
    let before = read_all(&disk, &segment(0)).unwrap().unwrap();

    let store = open(&disk);
    store.resolve_holes(false).unwrap();
    assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..9));
    let [copy] = &store.lost_copies()[..] else { panic!("{:?}", store.lost_copies()) };
    assert_eq!(read_all(&disk, copy).unwrap().unwrap(), before[store.written() as usize..end as usize]);
    store.enforce_retention(1000 + config().retention.reserved_ms + 1);
    assert_eq!(store.lost_copies(), Vec::<PathBuf>::new());
}

#[test]
fn only_the_newest_copies_of_unconfirmed_tails_are_kept() {
    let (store, disk, _) = replicas();
    (0..20).for_each(|i| store.set_aside(store.written() - 100 + i, Kind::Tail).unwrap());
    assert_eq!(files(&disk, "/s/set-aside").len(), 16);
}

#[test]
fn files_removed_while_open_are_restored() {
    let (master, master_disk, disk) = replicas();
    let store = open(&disk);
    let all = || ["/s/commitlog", "/s/index", "/s/checksums"].map(|it| files(&disk, it)).concat();
    let before = all();
    for path in &before {
        disk.remove(path).unwrap();
        scrub(&store);
        store.enforce_retention(0);
        assert_eq!(all(), before, "{}", path.display());
    }
    fill(&master, MESSAGES..MESSAGES + 5);
    follow(&master, &store, &mut Random::new(3)).unwrap();
    assert_same((&master, &master_disk), (&store, &disk));
}

#[test]
fn scrub_backfills_checksums_except_for_damaged_blocks() {
    let (master, master_disk, disk) = replicas();
    files(&disk, "/s/checksums").iter().for_each(|path| disk.remove(path).unwrap());
    flip(&disk, &segment(0), 5000);
    let store = open(&disk);
    assert!(store.read_verified(0..4096).unwrap().is_empty());
    scrub(&store);
    assert_eq!(store.damaged(), vec![4096..8192]);
    repair(&store, &master);
    scrub(&store);
    for base in (0..store.written()).step_by(SEGMENT as usize) {
        assert_eq!(
            store.read_verified(base..u64::MAX).unwrap(),
            master.read_verified(base..u64::MAX).unwrap()
        );
    }
    assert_same((&master, &master_disk), (&store, &disk));
}

#[test]
fn confirm_offset_is_persisted_and_a_shorter_log_is_unclean() {
    let (_, _, disk) = replicas();
    let store = open(&disk);
    let end = store.written();
    store.confirm(end, &mut |_, _| ());
    store.persist_confirmed();
    drop(store);
    assert_eq!(open(&disk).ever_confirmed(), end);

    files(&disk, "/s/checksums").iter().for_each(|path| disk.remove(path).unwrap());
    disk.remove(&segment(end)).unwrap();
    let store = open(&disk);
    assert_eq!((store.is_unclean(), store.ever_confirmed()), (true, 2 * SEGMENT));
}

#[test]
fn replica_retains_the_masters_range_and_restores_segments_lost_to_a_full_disk() {
    let (master, master_disk, disk) = replicas();
    let (store, much_later) = (open(&disk), 1 << 40);
    store.set_keep(Keep::From(0));
    store.enforce_retention(much_later);
    assert_eq!(store.begin(), 0);

    disk.set_capacity(SEGMENT);
    store.set_keep(Keep::Unexpired);
    store.enforce_retention(0);
    assert_eq!(store.begin(), 0);
    store.set_keep(Keep::From(0));
    store.enforce_retention(0);
    assert_eq!(store.begin(), 2 * SEGMENT);

    disk.set_capacity(1 << 24);
    for base in [SEGMENT, 0] {
        store.write_older(base, base, &master.read_verified(base..u64::MAX).unwrap()).unwrap();
        store.prepend(base, &master.dropped(), &master.epochs().epochs).unwrap();
    }
    assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..MESSAGES));
    assert_same((&master, &master_disk), (&store, &disk));
}

#[test]
fn a_bad_sector_in_any_file_of_the_log_is_repaired() {
    let (master, master_disk, intact_disk) = replicas();
    for path in ["/s/commitlog", "/s/checksums"].iter().flat_map(|it| files(&intact_disk, it)) {
        let disk = copy_of(&intact_disk);
        disk.break_sector(&path, 4);
        let store = open(&disk);
        repair(&store, &master);
        store.resolve_holes(false).unwrap();
        scrub(&store);
        repair(&store, &master);
        assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..MESSAGES), "{}", path.display());
        assert_same((&master, &master_disk), (&store, &disk));
    }
}

#[test]
fn damage_in_the_last_flushed_block_keeps_later_records() {
    let (master, _, disk) = replicas();
    let store = open(&disk);
    let flushed = store.written();
    fill(&master, MESSAGES..MESSAGES + 3);
    follow(&master, &store, &mut Random::new(4)).unwrap();
    let disk = copy_of(&disk);
    flip(&disk, &segment(flushed), flushed % SEGMENT - 1);

    let store = open(&disk);
    repair(&store, &master);
    store.resolve_holes(false).unwrap();
    assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..MESSAGES + 3));
}

#[test]
fn a_damaged_body_is_not_served_from_a_block_without_a_checksum() {
    let (master, _, disk) = replicas();
    files(&disk, "/s/checksums").iter().for_each(|path| disk.remove(path).unwrap());
    let mut entry = Vec::new();
    master.queue("T", 0).unwrap().entries(5, 1, true, &mut entry).unwrap();
    flip(&disk, &segment(0), entry[0].physical + 200);
    let store = open(&disk);
    assert_eq!(failing(&store), [5]);
    repair(&store, &master);
    assert_eq!(failing(&store), [0; 0]);
}

#[test]
fn first_segment_lost_before_it_was_sealed_is_repaired_or_makes_the_store_unclean() {
    for (lost, has_replica) in [(1, true), (1, false), (2, true), (2, false)] {
        let (master, _, disk) = replicas();
        files(&disk, "/s/index").iter().for_each(|path| disk.remove(path).unwrap());
        (0..lost).for_each(|i| disk.remove(&segment(i * SEGMENT)).unwrap());
        let store = open(&disk);
        if has_replica {
            repair(&store, &master);
        }
        store.resolve_holes(false).unwrap();
        assert_eq!((store.begin(), store.is_unclean()), (0, !has_replica));
        if has_replica {
            assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..MESSAGES));
        }
    }
}

#[test]
fn segment_expired_by_an_older_release_is_not_considered_lost() {
    let (_, _, disk) = replicas();
    // An older release's retention keeps the last index file and ignores the checksum files.
    for path in [segment(0), segment(SEGMENT), files(&disk, "/s/index")[0].clone()] {
        disk.remove(&path).unwrap();
    }
    let store = open(&disk);
    assert_eq!((store.begin(), store.damaged()), (2 * SEGMENT, vec![]));
}

#[test]
fn truncated_last_segment_before_a_spare_opens_as_unclean() {
    let (master, _, disk) = replicas();
    let end = master.written();
    disk.open(&segment(end + SEGMENT), Create::Fresh).unwrap().allocate(SEGMENT).unwrap();
    disk.open(&segment(end), Create::No).unwrap().set_len(end % SEGMENT + 1).unwrap();
    let store = open(&disk);
    assert_eq!((store.written(), store.is_unclean()), (end, true));
}

#[test]
fn log_scan_continues_after_a_hole() {
    let (_, _, disk) = replicas();
    flip(&disk, &segment(2 * SEGMENT), 10);
    let store = open(&disk);
    store.resolve_holes(false).unwrap();
    let mut offsets = Vec::new();
    store.records_from(0, &mut |record| offsets.push(record.queue_offset as u64)).unwrap();
    let failing = failing(&store);
    assert_eq!(offsets, Vec::from_iter((0..MESSAGES).filter(|offset| !failing.contains(offset))));
}

#[test]
fn records_of_a_hole_that_is_truncated_and_replicated_again_are_indexed() {
    // The first block of the active segment, and a later one.
    for at in [10, 4096 + 10] {
        let (master, _, disk) = replicas();
        flip(&disk, &segment(2 * SEGMENT), at);
        let store = open(&disk);
        store.resolve_holes(true).unwrap();
        let hole = store.first_hole().expect("intact records follow the damage");
        store.truncate(store.intact_end(hole).unwrap()).unwrap();
        follow(&master, &store, &mut Random::new(1)).unwrap();
        assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..MESSAGES), "damage at {at}");
    }
}

#[test]
fn index_file_that_omits_the_first_records_of_a_queue_is_rebuilt() {
    let (master, _, intact_disk) = replicas();
    let mut entries = Vec::new();
    master.queue("T", 0).unwrap().entries(0, usize::MAX, true, &mut entries).unwrap();
    // The last segment gets its index file when the store is closed.
    for base in [0, SEGMENT, 2 * SEGMENT] {
        let first = entries.iter().find(|entry| entry.physical >= base).unwrap().queue_offset + 3;
        // A replica whose queue starts too late writes such a file.
        let faulty_disk = MemoryDisk::new(1 << 24);
        let faulty = open(&faulty_disk);
        faulty.record_starts(QueueStarts { physical: 0, queues: vec![("T".to_owned(), 0, first)] }).unwrap();
        follow(&master, &faulty, &mut Random::new(1)).unwrap();
        faulty.close();
        let disk = copy_of(&intact_disk);
        for path in [format!("/s/index/{base:020}.idx"), format!("/s/checksums/{base:020}.idx")] {
            let content = read_all(&faulty_disk, Path::new(&path)).unwrap().unwrap();
            disk.open(Path::new(&path), Create::Fresh).unwrap().write_at(&content, 0).unwrap();
        }
        let store = open(&disk);
        assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..MESSAGES), "segment {base}");
        store.close();
        drop(store);
        assert_eq!(open(&disk).opened().scanned, 0, "the index file of segment {base} is replaced");
    }
}

#[test]
fn queue_that_resumes_in_a_log_without_its_beginning_causes_no_scan() {
    let [master_disk, disk] = [(); 2].map(|()| MemoryDisk::new(1 << 24));
    let (master, slave) = (open(&master_disk), open(&disk));
    slave.reset(SEGMENT).unwrap();
    for round in 0..2 {
        append(&master, "rare", 0, &numbered(round, 10), 1000).unwrap();
        fill(&master, round * MESSAGES..(round + 1) * MESSAGES);
        follow(&master, &slave, &mut Random::new(1)).unwrap();
        // Seals the slave's first segment before it knows the queue.
        slave.flush_now();
        slave.enforce_retention(0);
    }
    slave.close();
    drop(slave);
    let slave = open(&disk);
    assert_eq!((slave.opened().scanned, numbers(&slave, "rare", 0)), (0, vec![1]));
}

#[test]
fn the_last_block_keeps_its_checksum_when_the_log_is_truncated() {
    let (_, _, disk) = replicas();
    let store = open(&disk);
    let to = store.intact_end(store.written() - 1).unwrap();
    store.truncate(to).unwrap();
    let disk = copy_of(&disk);
    flip(&disk, &segment(to), to % SEGMENT - 1);
    assert!(open(&disk).is_damaged());
}

#[test]
fn what_follows_a_bad_sector_without_a_checksum_is_set_aside_as_lost() {
    let (master, _, disk) = replicas();
    files(&disk, "/s/checksums").iter().for_each(|path| disk.remove(path).unwrap());
    disk.break_sector(&segment(2 * SEGMENT), 4);
    let store = open(&disk);
    let [copy] = &store.lost_copies()[..] else { panic!("{:?}", store.lost_copies()) };
    let readable = master.read_verified(2 * SEGMENT + 4096..u64::MAX).unwrap();
    assert!(!readable.is_empty() && read_all(&disk, copy).unwrap().unwrap()[4096..].starts_with(&readable));
}

#[test]
fn a_search_by_time_works_around_damage_and_skips_no_later_message() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    (0..MESSAGES).for_each(|n| _ = append(&store, "T", 0, &numbered(n, 308), 1000 + n as i64).unwrap());
    store.close();
    for at in (0..store.written()).step_by(4096) {
        let disk = copy_of(&disk);
        flip(&disk, &segment(at), at % SEGMENT);
        let store = open(&disk);
        let (queue, failing) = (store.queue("T", 0).unwrap(), failing(&store));
        for n in 0..=MESSAGES {
            let found = store.offset_at_or_after(&queue, 1000 + n as i64).unwrap();
            assert!(
                found <= n && (found..n).all(|offset| failing.contains(&offset)),
                "{n}: {found}, {failing:?}"
            );
        }
    }
}
