//! Timer scenarios that need more time or more messages than a random run has.

mod cancellation;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use broker::messaging::retention;
use broker::{Broker, Config};
use protocol::bodies::timer::{TimerCheckpoint, TimerMetrics};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::NewRecord;
use protocol::names::TIMER_TOPIC;
use protocol::timer::RecallHandle;
use store::Batch;
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk};
use store::retention::RetentionPolicy;
use tempfile::TempDir;

use crate::features::checker::{CLOCK, id};
use crate::features::member::{self, Client, Response, field};
use crate::features::simulation::BEGIN;

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;

struct Scenario {
    broker: Arc<Broker>,
    disk: MemoryDisk,
    dir: TempDir,
    tune: fn(&mut Config),
}

impl Scenario {
    fn begin(tune: fn(&mut Config)) -> Scenario {
        member::set_clock(BEGIN);
        let scenario = Scenario::open(MemoryDisk::new(1 << 30), tempfile::tempdir().unwrap(), tune);
        scenario.broker.put_topic(member::topic("A")).unwrap();
        scenario.fill(0, BEGIN);
        scenario
    }

    fn open(disk: MemoryDisk, dir: TempDir, tune: fn(&mut Config)) -> Scenario {
        let broker = member::open_with(dir.path(), Arc::new(disk.clone()), tune);
        broker.store.set_retention(RetentionPolicy::default());
        Scenario { broker, disk, dir, tune }
    }

    fn kill(self) -> Scenario {
        drop(self.broker);
        Scenario::open(self.disk, self.dir, self.tune)
    }

    fn send(&self, id: u64, properties: &str) -> Response {
        let properties = format!("{properties}\u{2}UNIQ_KEY\u{1}{id:08}\u{2}");
        let fields = [
            ("a", "P"),
            ("b", "A"),
            ("c", "none"),
            ("d", "4"),
            ("e", "0"),
            ("f", "0"),
            ("g", "1"),
            ("h", "0"),
            ("i", &properties),
        ];
        Client::connect(&self.broker, 1).call(
            RequestCode::SEND_MESSAGE_V2,
            &fields,
            format!("{id:08}").as_bytes(),
        )
    }

    /// Sends a timer message and returns its recall handle.
    fn timer(&self, id: u64, due: i64) -> String {
        field(&self.send(id, &format!("TIMER_DELIVER_MS\u{1}{due}")).fields, "recallHandle")
    }

    fn recall(&self, handle: &str) -> ResponseCode {
        Client::connect(&self.broker, 1).recall("A", handle).code
    }

    fn append(&self, record: &NewRecord<'_>, now: i64) {
        let (store, mut batch) = (&self.broker.store, Batch::default());
        batch.push(store.queue_or_create(record.topic, 0).unwrap(), record, 0, std::iter::empty());
        member::set_clock(now);
        store.append(&mut batch, now).unwrap();
    }

    /// Appends `kib` KiB of other traffic, which advances the log's time.
    fn fill(&self, kib: usize, now: i64) {
        (0..=kib).for_each(|_| self.append(&NewRecord::of(CLOCK, 0, &[7; 920]), now));
    }

    /// Delivers the timers that are due at `now` and returns their ids.
    fn deliver(&self, now: i64) -> Vec<u64> {
        let from = self.broker.store.written();
        assert!(member::deliver_timers(&self.broker, now));
        self.delivered_since(from)
    }

    fn delivered_since(&self, from: u64) -> Vec<u64> {
        let mut ids = Vec::new();
        self.broker
            .store
            .records_from(from, &mut |r| ids.extend((r.topic == "A").then(|| id(r.body))))
            .unwrap();
        ids
    }

    fn run_retention(&self, now: i64) {
        self.broker.store.flush_now();
        retention::update_hold(&self.broker);
        self.broker.store.enforce_retention(now);
        while self.broker.timers.maintain_runs(&self.broker).unwrap_or(false) {}
    }

    fn runs(&self) -> Vec<String> {
        self.disk.list(&self.broker.store.timers_dir()).unwrap()
    }
}

#[test]
fn timers_of_40_days_are_delivered_on_time_with_3_days_of_retention() {
    let mut scenario = Scenario::begin(|_| ());
    for day in (1..=40).rev() {
        scenario.timer(day, BEGIN + day as i64 * DAY);
        assert_eq!(
            scenario.recall(&scenario.timer(100 + day, BEGIN + day as i64 * DAY)),
            ResponseCode::SUCCESS
        );
    }
    for hour in 1..=45 * 24 {
        let (now, day) = (BEGIN + hour * HOUR, hour as u64 / 24);
        scenario.fill(1, now - 1);
        assert_eq!(scenario.deliver(now - 1), [0; 0], "hour {hour}");
        assert_eq!(scenario.deliver(now), Vec::from_iter((hour % 24 == 0 && day <= 40).then_some(day)));
        assert_eq!(scenario.broker.timers.status(&scenario.broker).unwrap().pending, 2 * (40 - day.min(40)));
        scenario.run_retention(now);
        let store = &scenario.broker.store;
        let oldest = protocol::message::store_timestamp(&store.read_record(store.begin()).unwrap()).unwrap();
        // Segments are deleted once a day, and each spans four hours.
        assert!(now - oldest.max(BEGIN) <= 4 * DAY + 5 * HOUR, "the log is held back at hour {hour}");
        if hour % 101 == 0 {
            scenario = scenario.kill();
        }
    }
    assert_eq!(scenario.runs(), [""; 0]);
    let records = scenario.broker.store.queue(TIMER_TOPIC, 0).unwrap().next();
    assert!(
        records <= (1..=40).map(|day| 3 * (1 + day * 24 / 63)).sum(),
        "more than a copy in 63 hours: {records}"
    );
}

#[test]
fn thousands_for_one_millisecond_keep_order_and_recalls_through_kills_and_damaged_runs() {
    let mut scenario = Scenario::begin(|config| config.timers.entries_in_memory = 700);
    let due = |id: u64| BEGIN + if id.is_multiple_of(4) { id as i64 * 7_919 % 1_000 } else { 500 };
    let handles: Vec<String> = (0..3_600).map(|id| scenario.timer(id, due(id))).collect();
    handles.iter().step_by(3).for_each(|handle| assert_eq!(scenario.recall(handle), ResponseCode::SUCCESS));
    scenario.run_retention(BEGIN);
    assert_eq!(scenario.runs().len(), 6, "written without a scheduler, as on a slave");
    let path = |number: usize| scenario.broker.store.timers_dir().join(&scenario.runs()[number]);
    scenario.disk.open(&path(0), Create::No).unwrap().write_at(b"rot", 3 * 4_096 + 12).unwrap();
    scenario.disk.open(&path(1), Create::No).unwrap().set_len(4_096).unwrap();
    scenario.disk.remove(&path(2)).unwrap();
    for piece in 0..20 {
        scenario.broker.timers.work(&scenario.broker, scenario.broker.store.role_generation(), BEGIN + 1_000);
        if piece % 2 == 1 {
            scenario = scenario.kill();
        }
    }
    let mut wanted: Vec<u64> = (0..3_600).filter(|id| id % 3 != 0).collect();
    wanted.sort_by_key(|id| due(*id));
    assert_eq!(scenario.delivered_since(0), wanted);
}

#[test]
fn run_file_is_ignored_after_its_log_was_truncated() {
    let scenario = Scenario::begin(|_| ());
    scenario.timer(0, BEGIN + DAY);
    let end = scenario.broker.store.written();
    (1..4).for_each(|id| _ = scenario.timer(id, BEGIN + DAY));
    scenario.run_retention(BEGIN);
    assert_eq!(scenario.runs().len(), 1);
    scenario.broker.store.truncate(end).unwrap();
    (4..7).for_each(|id| _ = scenario.timer(id, BEGIN + HOUR));
    assert_eq!([scenario.deliver(BEGIN + HOUR), scenario.deliver(BEGIN + DAY)], [vec![4, 5, 6], vec![0]]);
}

#[test]
fn recall_applies_when_its_timer_was_copied_past_it() {
    let scenario = Scenario::begin(|_| ());
    let due = BEGIN + 3 * DAY + HOUR;
    let handle = scenario.timer(1, due);
    scenario.fill(8, BEGIN);
    scenario.fill(0, due - 63 * HOUR);
    assert_eq!(scenario.recall(&handle), ResponseCode::SUCCESS);
    scenario.timer(2, BEGIN + 9 * DAY);
    scenario.fill(8, due - 63 * HOUR);
    scenario.run_retention(BEGIN);
    assert_eq!(
        (scenario.deliver(due - HOUR), scenario.broker.timers.counters.carried.load(Relaxed)),
        (vec![], 1)
    );
    assert_eq!(
        (scenario.deliver(due + 1), scenario.broker.timers.counters.carried.load(Relaxed)),
        (vec![], 2)
    );
    let copy = scenario.broker.store.queue(TIMER_TOPIC, 0).unwrap().last_entry(true).unwrap().unwrap();
    scenario.broker.store.truncate(copy.physical + u64::from(copy.size)).unwrap();
    assert_eq!(scenario.kill().deliver(BEGIN + 9 * DAY), [2]);
}

#[test]
fn a_timer_stays_in_the_log_until_its_copy_is_flushed_and_confirmed() {
    let scenario = Scenario::begin(|_| ());
    let (store, now) = (&scenario.broker.store, BEGIN + 4 * DAY);
    store.set_retention(RetentionPolicy { delete_hours: (0..24).collect(), ..RetentionPolicy::default() });
    scenario.timer(1, BEGIN + 9 * DAY);
    scenario.fill(8, BEGIN);
    scenario.run_retention(now);
    let before = store.written();
    scenario.deliver(now);
    retention::update_hold(&scenario.broker);
    store.enforce_retention(now);
    assert_eq!(store.begin(), 0, "not flushed");
    store.confirm(before, &mut |_, _| ());
    scenario.run_retention(now);
    assert_eq!(store.begin(), 0, "not confirmed");
    store.confirm(store.written(), &mut |_, _| ());
    scenario.run_retention(now);
    assert_eq!((store.begin() > 0, scenario.deliver(BEGIN + 9 * DAY)), (true, vec![1]));
}

#[test]
fn a_timer_does_not_keep_a_full_disk_from_emptying() {
    let scenario = Scenario::begin(|_| ());
    scenario.timer(1, BEGIN + DAY);
    scenario.fill(400, BEGIN);
    scenario.run_retention(BEGIN);
    let space = scenario.broker.store.space().unwrap();
    scenario.disk.set_capacity((space.total - space.free) * 100 / 92);
    scenario.run_retention(BEGIN);
    assert!(scenario.broker.store.is_full());
    scenario.deliver(BEGIN);
    scenario.run_retention(BEGIN);
    assert_eq!((scenario.broker.store.is_full(), scenario.deliver(BEGIN + DAY)), (false, vec![1]));
}

#[test]
fn after_the_clock_went_back_new_timers_come_on_time_and_old_ones_not_again() {
    let scenario = Scenario::begin(|_| ());
    scenario.timer(0, BEGIN + 2 * DAY);
    let handle = scenario.timer(1, BEGIN + DAY);
    assert_eq!(scenario.deliver(BEGIN + DAY), [1]);
    scenario.timer(2, BEGIN + HOUR);
    assert_eq!(scenario.recall(&scenario.timer(3, BEGIN + HOUR)), ResponseCode::SUCCESS);
    assert_eq!([scenario.deliver(BEGIN + HOUR - 1), scenario.deliver(BEGIN + HOUR)], [vec![], vec![2]]);
    let scenario = scenario.kill();
    assert_eq!(scenario.recall(&handle), ResponseCode::ILLEGAL_OPERATION);
    assert_eq!(scenario.deliver(BEGIN + 2 * DAY), [0]);
}

#[test]
fn a_mark_that_another_record_inherited_skips_no_timer() {
    let scenario = Scenario::begin(|_| ());
    scenario.timer(1, BEGIN + DAY);
    let retry = NewRecord { prepared_transaction_offset: 7, ..NewRecord::of("A", 0, b"2") };
    scenario.append(&NewRecord { properties: "TIMER_MARK\u{1}0,999999", ..retry }, BEGIN);
    assert_eq!([scenario.delivered_since(0), scenario.deliver(BEGIN + DAY)], [[2], [1]]);
}

#[test]
fn properties_that_only_resemble_those_of_a_recall_change_nothing() {
    let scenario = Scenario::begin(|_| ());
    let similar = "MY_TIMER_DEL_UNIQKEY\u{1}1\u{2}TIMER_DEL_UNIQKEYS\u{1}TIMER_DEL_UNIQKEY\u{1}1";
    assert!(scenario.send(1, &format!("TIMER_DELIVER_MS\u{1}{BEGIN}\u{2}{similar}")).is_ok());
    assert_eq!([scenario.deliver(BEGIN - 1), scenario.deliver(BEGIN)], [vec![], vec![1]]);
}

#[test]
fn only_undelivered_timers_of_a_java_master_are_delivered() {
    let scenario = Scenario::begin(|_| ());
    for (id, due, more) in
        [("1", -HOUR, ""), ("2", HOUR, ""), ("3", HOUR, ""), ("3", HOUR, "TIMER_DEL_UNIQKEY\u{1}3")]
    {
        let properties = &format!(
            "REAL_TOPIC\u{1}A\u{2}REAL_QID\u{1}0\u{2}UNIQ_KEY\u{1}{id}\u{2}TIMER_OUT_MS\u{1}{}\u{2}{more}",
            BEGIN + due
        );
        // Indexed by its tags, as a version without timers did.
        scenario.append(&NewRecord { properties, ..NewRecord::of(TIMER_TOPIC, 0, id.as_bytes()) }, BEGIN);
    }
    assert_eq!([scenario.deliver(BEGIN), scenario.deliver(BEGIN + HOUR)], [vec![], vec![2]]);
}

#[test]
fn timers_over_their_disk_quota_are_rejected_until_some_are_delivered() {
    let scenario = Scenario::begin(|config| config.timers.max_pending_percent = 1);
    scenario.disk.set_capacity(1 << 20);
    (0..50).for_each(|id| _ = scenario.timer(id, BEGIN + HOUR));
    scenario.deliver(BEGIN + 1_500);
    assert!(
        scenario.send(50, "TIMER_DELAY_SEC\u{1}9").remark.starts_with("timer message is under flow control")
    );
    assert!(scenario.send(51, "").is_ok());
    let query = |code| Client::connect(&scenario.broker, 1).call(code, &[], b"").body;
    assert_eq!(TimerMetrics::decode(&query(RequestCode::GET_TIMER_METRICS)).unwrap().total(), 50);
    let checkpoint = TimerCheckpoint::decode(&query(RequestCode::GET_TIMER_CHECK_POINT)).unwrap();
    assert_eq!((checkpoint.last_read_time_ms, checkpoint.master_timer_queue_offset), (BEGIN + 1_000, 50));
    assert_eq!(scenario.deliver(BEGIN + HOUR).len(), 50);
    assert!(scenario.send(50, "TIMER_DELAY_SEC\u{1}9").is_ok());
}

#[test]
fn invalid_timers_are_rejected_and_due_ones_are_delivered_immediately() {
    let scenario = Scenario::begin(|config| config.timers.max_delay = Duration::from_secs(600));
    let long = format!("9\u{2}k\u{1}{}", "v".repeat(32_600));
    for wrong in ["601", "9223372036854775807", "soon", &long] {
        assert_eq!(
            scenario.send(0, &format!("TIMER_DELAY_SEC\u{1}{wrong}")).code,
            ResponseCode::MESSAGE_ILLEGAL
        );
    }
    scenario.send(1, "TIMER_DELIVER_MS\u{1}5");
    scenario.send(2, "TIMER_DELAY_MS\u{1}0");
    scenario.send(3, "TIMER_DELAY_SEC\u{1}9\u{2}TIMER_OUT_MS\u{1}5");
    let text = field(&scenario.send(4, "TIMER_DELAY_SEC\u{1}600").fields, "recallHandle");
    assert_eq!(scenario.delivered_since(0), [1, 2, 3]);
    let handle = || RecallHandle::decode(&text).unwrap();
    for wrong in [
        RecallHandle { topic: "B".into(), ..handle() },
        RecallHandle { broker_name: "other".into(), ..handle() },
        RecallHandle { due_ms: 5, ..handle() },
        RecallHandle { due_ms: i64::MAX - 1, ..handle() },
    ] {
        assert_eq!(scenario.recall(&wrong.encode()), ResponseCode::ILLEGAL_OPERATION, "{wrong:?}");
    }
    let off = Scenario {
        tune: |config| (config.timers.enabled, config.timers.recall) = (false, false),
        ..scenario
    }
    .kill();
    assert!(off.send(5, "TIMER_DELAY_SEC\u{1}9").remark.contains("timerWheelEnable"));
    assert_eq!((off.recall(&text), off.deliver(BEGIN)), (ResponseCode::NO_PERMISSION, vec![4]));
}
