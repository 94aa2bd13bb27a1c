//! Dead letters through several retention times, as their readers see them.

use std::cell::Cell;
use std::path::Path;

use protocol::bodies::subscriptions::Subscription;
use protocol::reasons::Holder;
use store::Batch;
use store::disk::memory::MemoryDisk;
use store::retention::Timing;

use super::*;
use crate::base::clock::now_ms;
use crate::catalog::tables::groups::new_group;
use crate::catalog::tables::topics::dlq_topic_config;
use crate::messaging::consumption::cascade;
use crate::messaging::reads::by_offset;
use crate::messaging::reads::queue_reader::{QueueReader, Read, Room};
use crate::messaging::release;
use crate::server::broker::Broker;
use crate::testing::broker;

const TOPIC: &str = "%DLQ%G";
const SEGMENT_BYTES: u64 = 128 << 10;
const FOUR_DAYS_MS: i64 = 4 * 86_400_000;

struct Fixture {
    broker: Arc<Broker>,
    /// Makes the key of each record unique.
    records: Cell<u32>,
}

impl Fixture {
    fn open(dir: &Path, disk: MemoryDisk) -> Fixture {
        let settings = [("mappedFileSizeCommitLog", "128KiB"), ("maxMessageSize", "32KiB")];
        let broker = broker::open(dir, Arc::new(disk), &settings);
        broker.put_topic_if_absent(dlq_topic_config("G")).unwrap();
        Fixture { broker, records: Cell::new(0) }
    }

    fn put(&self, topic: &str, body: &[u8]) -> u64 {
        let properties = format!("UNIQ_KEY\u{1}U{}\u{2}", self.records.replace(self.records.get() + 1));
        let record = NewRecord { properties: &properties, ..NewRecord::of(topic, 0, body) };
        let mut batch = Batch::default();
        append::push(&mut batch, self.broker.store.queue_or_create(topic, 0).unwrap(), &record);
        assert_eq!(append::append(&self.broker, &mut batch, Instant::now()).stored, 1);
        batch.stored(0).unwrap().physical
    }

    fn put_letter(&self, body: &[u8]) -> Letter {
        Letter::decode(&self.broker.store.read_record(self.put(TOPIC, body)).unwrap()).unwrap()
    }

    /// Completes the last segment, and returns its end.
    fn roll(&self) -> u64 {
        let store = &self.broker.store;
        let end = store.segment_start(store.written()) + SEGMENT_BYTES;
        while store.written() < end {
            self.put("Filler", &[0; 30_000]);
        }
        store.flush_now();
        store.enforce_retention(now_ms());
        end
    }

    /// Lets all records so far expire, and returns whether their segments are deleted.
    fn expire(&self) -> bool {
        let end = self.roll();
        let broker = &self.broker;
        release::run(broker, &broker.retention_passes, Timing::Now, now_ms() + FOUR_DAYS_MS).unwrap();
        broker.store.begin() == end
    }

    fn queue(&self) -> Arc<Queue> {
        self.broker.store.queue(TOPIC, 0).unwrap()
    }

    /// Reads from the first offset of the queue to its end.
    fn listed(&self) -> Vec<Letter> {
        let queue = self.queue();
        let read = |offset| {
            let mut bytes = Vec::new();
            let reader = QueueReader::new(&self.broker, &queue).waiting(true);
            let read = reader.read_at(&[offset], Room::of(usize::MAX), &mut bytes).unwrap();
            assert!(matches!(read, Read::Records(_)), "{offset}: {read:?}");
            Letter::decode(&bytes).unwrap()
        };
        (cold::first_offset(&self.broker, &queue).unwrap()..queue.next()).map(read).collect()
    }

    fn copies(&self) -> u64 {
        carried::copies(&self.broker.store).map_or(0, |copies| copies.next() - copies.bounds().0)
    }
}

#[test]
fn dead_letters_keep_their_records_through_many_retention_times() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = Fixture::open(dir.path(), MemoryDisk::new(64 << 20));
    let broker = &fixture.broker;

    let mut letters = Vec::new();
    for body in [b"a", b"b", b"c"] {
        letters.extend([body, body].map(|body| fixture.put_letter(body)));
        assert!(fixture.expire());
        assert_eq!((fixture.listed(), fixture.copies()), (letters.clone(), letters.len() as u64));
    }

    let first = &letters[0];
    assert_eq!(by_offset::message(broker, first.source as i64, true).unwrap(), first.bytes);
    let limits = cold::Limits { messages: 32, bytes: usize::MAX };
    let found = cold::find_by_key(broker, TOPIC, "U0", 0..=i64::MAX, limits).unwrap();
    assert_eq!(found.records, std::slice::from_ref(&first.bytes));

    let at_time = |time_ms| cold::offset_at_or_after(broker, &fixture.queue(), time_ms).unwrap();
    assert_eq!([first.store_ms, letters[5].store_ms + 1].map(at_time), [0, 6]);
    assert_eq!(cold::records(broker, &fixture.queue(), 1, 6).unwrap().unwrap().offsets, 1..6);
}

#[test]
fn a_crash_between_the_copy_and_the_deletion_repeats_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new(64 << 20);
    let fixture = Fixture::open(dir.path(), disk.clone());
    let letters = [b"a", b"b"].map(|body| fixture.put_letter(body));

    let end = fixture.roll();
    let generation = fixture.broker.store.role_generation();
    assert_eq!(carry(&fixture.broker, generation, end).unwrap(), Carry::Done);
    assert_eq!(fixture.listed(), letters);
    fixture.broker.store.flush_now();
    drop(fixture);

    let fixture = Fixture::open(dir.path(), disk);
    let generation = fixture.broker.store.role_generation();
    assert_eq!(carry(&fixture.broker, generation, end).unwrap(), Carry::Done);
    assert_eq!(fixture.copies(), 2);
    assert!(fixture.expire());
    assert_eq!((fixture.listed(), fixture.copies()), (letters.to_vec(), 2));
}

#[test]
fn deleted_dead_letters_go_at_once_and_resent_ones_expire_once_they_are_read() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = Fixture::open(dir.path(), MemoryDisk::new(64 << 20));
    let broker = &fixture.broker;
    let letters = [b"a", b"b", b"c", b"d", b"e"].map(|body| fixture.put_letter(body));

    delete(broker, &fixture.queue(), 1);
    assert_eq!(fixture.listed(), letters[1..]);

    broker.put_group(new_group("audit")).unwrap();
    broker.offsets.set("audit", TOPIC, 0, 2);
    [1, 2, 4].into_iter().for_each(|offset| mark_resent(broker, &letters[offset]));
    assert!(fixture.expire());
    assert_eq!(fixture.listed(), letters[2..], "a consumer of the topic has not read the second resent one");

    broker.offsets.set("audit", TOPIC, 0, 5);
    assert!(fixture.expire());
    assert_eq!(fixture.listed(), letters[3..]);
    assert_eq!([3, 4].map(|offset| is_resent(broker, &letters[offset])), [false, true]);

    delete(broker, &fixture.queue(), 5);
    assert!(fixture.expire());
    assert_eq!((fixture.listed(), fixture.copies()), (Vec::new(), 0));
}

#[test]
fn the_marks_of_dead_letters_that_the_log_has_lost_do_not_pass_to_new_ones() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = Fixture::open(dir.path(), MemoryDisk::new(64 << 20));
    let broker = &fixture.broker;
    let resent = fixture.put_letter(b"resent");
    broker.offsets.subscriptions.edit_resent(KEEPER, TOPIC, |marks| {
        [0, 1, 3].into_iter().for_each(|offset| marks.insert(0, offset));
    });

    assert_eq!([clamp_marks(broker), clamp_marks(broker)], [1, 0]);
    let new = [b"a", b"b", b"c"].map(|body| fixture.put_letter(body));
    assert!(is_resent(broker, &resent));
    assert!(!new.iter().any(|letter| is_resent(broker, letter)));

    assert!(fixture.expire());
    assert_eq!(fixture.listed(), new);
}

#[test]
fn no_client_can_use_the_group_whose_offsets_delete_dead_letters() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = Fixture::open(dir.path(), MemoryDisk::new(64 << 20));
    let is_usable = |group: &str| fixture.broker.group_or_create(group).unwrap().is_some();

    assert_eq!(["G", KEEPER].map(is_usable), [true, false]);
}

#[test]
fn a_topic_that_is_created_again_gets_no_copies_of_the_old_one() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = Fixture::open(dir.path(), MemoryDisk::new(64 << 20));
    fixture.put_letter(b"old");
    assert!(fixture.expire());

    cascade::delete_topic(&fixture.broker.consumption_context, TOPIC).unwrap();
    fixture.broker.put_topic_if_absent(dlq_topic_config("G")).unwrap();
    let new = fixture.put_letter(b"new");
    assert!(fixture.expire());
    assert_eq!((fixture.listed(), fixture.copies()), (vec![new], 1));
}

#[test]
fn dead_letters_that_would_take_much_of_the_disk_hold_the_log_and_are_named() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = Fixture::open(dir.path(), MemoryDisk::new(3 << 20));
    let broker = &fixture.broker;
    let overdue = || broker.holds.findings(&broker.store).unwrap().overdue.clone();
    let letters = Vec::from_iter((0..32).map(|_| fixture.put_letter(&[0; 30_000])));

    assert!(!fixture.expire());
    assert_eq!(overdue(), [Holder::DeadLetters { group: "G".to_owned() }]);

    delete(broker, &fixture.queue(), 31);
    assert!(fixture.expire());
    assert_eq!((fixture.listed(), overdue()), (letters[31..].to_vec(), Vec::new()));
}

#[test]
fn released_copies_and_marks_are_found_under_the_same_names() {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released");
    let read = |file: &str| std::fs::read(released.join(file)).unwrap();
    let stored: serde_json::Value = serde_json::from_slice(&read("1.0.0-formats/dead-letters.json")).unwrap();
    let letter = Letter::decode(&read("0.3.0-formats/moved-dead-letter.bin")).unwrap();
    assert_eq!(stored["copyProperties"], letter.copy_properties());
    assert_eq!(stored["queue"], carried::QUEUE);
    assert_eq!(stored["group"], KEEPER);

    let subscription: Subscription = serde_json::from_value(stored["subscription"].clone()).unwrap();
    assert_eq!([2, 3].map(|offset| subscription.resent.end_of(0, offset)), [None, Some(5)]);
}
