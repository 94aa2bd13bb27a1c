//! Timers that a producer cancels by sending a message with the property `TIMER_DEL_UNIQKEY`.

use std::sync::Arc;

use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{BatchItem, NewRecord, push_batch_item};
use protocol::names::TIMER_TOPIC;
use store::Batch;
use store::disk::memory::MemoryDisk;

use super::{DAY, HOUR, Scenario};
use crate::features::member::{self, Client, Response, field};
use crate::features::simulation::BEGIN;
use crate::support::{message_fields, with};

/// The end of one of the seconds by which Apache's broker groups timers.
const DUE: i64 = (BEGIN + HOUR) / 1_000 * 1_000;
const SEND: RequestCode = RequestCode::SEND_MESSAGE_V2;

fn cancellation(key: &str, due: i64) -> String {
    format!("TIMER_DELIVER_MS\u{1}{due}\u{2}TIMER_DEL_UNIQKEY\u{1}{key}\u{2}UNIQ_KEY\u{1}CANCEL\u{2}")
}

impl Scenario {
    fn call(&self, code: RequestCode, fields: &[(&str, &str)]) -> Response {
        Client::connect(&self.broker, 1).call(code, fields, b"99999999")
    }

    /// Sends to another queue than that of the timers.
    fn cancel(&self, topic: &str, key: &str, due: i64) -> Response {
        self.call(SEND, &message_fields(topic, "3", &cancellation(key, due)))
    }
}

#[test]
fn both_forms_of_the_key_cancel_a_timer_through_a_restart_and_a_failover() {
    let scenario = Scenario::begin(|_| ());
    (1..=3).for_each(|id| _ = scenario.timer(id, DUE));

    for key in ["00000001", "A+00000003", "00000001"] {
        let response = scenario.cancel("A", key, DUE);
        assert_eq!((response.code, &*response.remark), (ResponseCode::SUCCESS, ""), "{key}");
        assert_eq!(["queueId", "transactionId"].map(|name| field(&response.fields, name)), ["3", "CANCEL"]);
        assert_eq!(field(&response.fields, "msgId").len(), 32);
    }

    let dir = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new(1 << 30);
    let log = &scenario.broker.store;
    let broker = member::promote(dir.path(), Arc::new(disk.clone()), log, log.written(), &["A"]);
    let promoted = Scenario { broker, disk, dir, tune: |_| () };
    for master in [scenario.kill(), promoted] {
        master.deliver(DUE + DAY);
        assert_eq!(master.delivered_since(0), [2]);
    }
}

#[test]
fn a_cancellation_covers_the_second_of_its_time_and_no_other() {
    let scenario = Scenario::begin(|_| ());
    let times = [DUE - 1_000, DUE - 999, DUE - 1, DUE, DUE + 1];
    times.iter().for_each(|due| _ = scenario.timer(1, *due));

    assert!(scenario.cancel("A", "00000001", DUE - 500).is_ok());

    assert_eq!(times.map(|due| scenario.deliver(due).len()), [1, 0, 0, 0, 1]);
}

#[test]
fn cancellations_of_one_key_store_a_bounded_number_of_recalls() {
    let scenario = Scenario::begin(|_| ());
    (0..17).for_each(|early| _ = scenario.timer(1, DUE - early));
    scenario.timer(2, DUE);
    let written = scenario.broker.store.written();

    let response = scenario.cancel("A", "00000001", DUE);
    assert_eq!(response.code, ResponseCode::MESSAGE_ILLEGAL);
    assert!(response.remark.contains("00000001 is the key of too many"), "{}", response.remark);
    assert_eq!(scenario.broker.store.written(), written);

    let accepted = (0..300).take_while(|_| scenario.cancel("A", "00000002", DUE).is_ok());
    assert_eq!(accepted.count(), 256);
}

#[test]
fn a_timer_whose_time_a_java_master_has_rounded_is_cancelled() {
    let scenario = Scenario::begin(|_| ());
    let rounded = DUE - 1_000;
    let mut batch = Batch::default();
    for id in ["1", "2"] {
        let properties = &format!(
            "REAL_TOPIC\u{1}A\u{2}REAL_QID\u{1}0\u{2}UNIQ_KEY\u{1}{id}\u{2}TIMER_OUT_MS\u{1}{rounded}"
        );
        let record = NewRecord { properties, ..NewRecord::of(TIMER_TOPIC, 0, id.as_bytes()) };
        broker::log::writes::append::push(&mut batch, scenario.broker.system_queue(TIMER_TOPIC, 0), &record);
    }
    scenario.broker.store.append(&mut batch, BEGIN).unwrap();

    assert!(scenario.cancel("A", "1", DUE - 500).is_ok());

    assert_eq!(scenario.deliver(DUE), [2]);
}

#[test]
fn a_timer_is_cancelled_after_retention_has_deleted_its_first_record() {
    let scenario = Scenario::begin(|_| ());
    let due = DUE + 20 * DAY;
    (1..=2).for_each(|id| _ = scenario.timer(id, due));
    let sent_end = scenario.broker.store.written();
    for now in (1..=10 * 24).map(|hour| BEGIN + hour * HOUR) {
        scenario.fill(1, now);
        scenario.deliver(now);
        scenario.run_retention(now);
    }
    assert!(scenario.broker.store.begin() > sent_end);

    assert!(scenario.cancel("A", "00000001", due).is_ok());

    assert_eq!(scenario.deliver(due), [2]);
}

#[test]
fn a_cancellation_that_finds_no_timer_fails_with_a_code_that_clients_retry_on_another_group() {
    let scenario = Scenario::begin(|_| ());
    scenario.broker.put_topic(member::topic("B")).unwrap();
    scenario.timer(1, DUE);
    let written = scenario.broker.store.written();

    for (topic, key, due) in [
        ("A", "00000002", DUE),
        ("A", "00000001", DUE + 1),
        ("A", "B+00000001", DUE),
        ("B", "00000001", DUE),
        ("B", "A+00000001", DUE),
    ] {
        let response = scenario.cancel(topic, key, due);
        assert_eq!(response.code, ResponseCode::SYSTEM_ERROR, "{topic} {key}");
        assert!(response.remark.contains(key) && response.remark.contains("queue"), "{}", response.remark);
    }
    assert_eq!(scenario.cancel("Unknown", "A+00000001", DUE).code, ResponseCode::TOPIC_NOT_EXIST);

    assert_eq!(scenario.broker.store.written(), written);
    assert_eq!(scenario.deliver(DUE), [1]);
}

#[test]
fn a_timer_is_cancelled_while_its_topic_is_read_only_and_recalls_are_off() {
    let scenario = Scenario::begin(|config| config.timers.recall = false);
    (1..=2).for_each(|id| _ = scenario.timer(id, DUE));
    scenario.broker.put_topic(TopicConfig { perm: perm::READ, ..member::topic("A") }).unwrap();

    assert!(scenario.cancel("A", "00000001", DUE).is_ok());

    assert_eq!(scenario.deliver(DUE), [2]);
}

#[test]
fn a_cancellation_that_cannot_be_applied_is_rejected_and_never_delivered() {
    let scenario = Scenario::begin(|_| ());
    scenario.timer(1, DUE);
    let written = scenario.broker.store.written();
    let assert_rejected = |response: Response, cause: &str| {
        assert_eq!(response.code, ResponseCode::MESSAGE_ILLEGAL, "{cause}");
        assert!(response.remark.contains(cause), "{}", response.remark);
    };

    let valid = cancellation("00000001", DUE);
    for (properties, cause) in [
        ("TIMER_DEL_UNIQKEY\u{1}00000001".to_owned(), "delivery time"),
        (cancellation("00000001", 5), "has passed"),
        (cancellation("", DUE), "message id"),
        (format!("{valid}TIMER_DELAY_SEC\u{1}soon"), "not a number"),
        (format!("{valid}DELAY\u{1}1"), "delay level"),
        (format!("{valid}TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P"), "transaction"),
    ] {
        assert_rejected(scenario.call(SEND, &message_fields("A", "0", &properties)), cause);
    }
    assert_rejected(scenario.call(SEND, &message_fields("%RETRY%G", "0", &valid)), "retry topic");
    assert_rejected(
        scenario.call(RequestCode::SEND_REPLY_MESSAGE_V2, &message_fields("A", "0", &valid)),
        "reply",
    );

    let untimed = "TIMER_DEL_UNIQKEY\u{1}00000001";
    for (outer, inner) in [(untimed, ""), ("", untimed), (&*valid, ""), ("", &*valid)] {
        let fields = with(message_fields("A", "0", outer), "m", "true");
        let mut body = Vec::new();
        push_batch_item(&mut body, &BatchItem { flag: 0, body: b"99999999", properties: inner });
        let response =
            Client::connect(&scenario.broker, 1).call(RequestCode::SEND_BATCH_MESSAGE, &fields, &body);
        assert_rejected(response, "batch");
    }

    assert_eq!(scenario.broker.store.written(), written);
    assert_eq!(scenario.deliver(DUE), [1]);
}

/// Earlier releases and Apache's broker deliver a message that has the property but no delivery time.
#[test]
fn a_consumer_can_retry_a_delivered_message_that_has_the_property() {
    let scenario = Scenario::begin(|_| ());
    let properties = "TIMER_DEL_UNIQKEY\u{1}1\u{2}RETRY_TOPIC\u{1}A";

    assert!(scenario.call(SEND, &message_fields("%RETRY%G", "0", properties)).is_ok());

    assert_eq!(scenario.broker.store.queue("%RETRY%G", 0).unwrap().next(), 1);
}
