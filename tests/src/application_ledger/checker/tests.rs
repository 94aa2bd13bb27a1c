//! Injects each violation into a clean record.

use super::*;
use crate::application_ledger::record::{merge, since};
use crate::application_ledger::report::Repeats;

/// Lines are 10 ms apart, but a `note wait` comes a second after the line before it.
const CLEAN: &str = "\
producer p T
consumer c T
start
send p plain plain
sent p plain
consumed c plain b/0@0
acked c plain
send p unsure plain
unsent p unsure
send p first ordered k
sent p first
send p second ordered k
sent p second
failed c first b/1@0
consumed c first b/1@0
consumed c second b/1@1
send p committed transaction
commit committed
sent p committed
consumed c committed -
send p undone transaction
rollback undone
sent p undone
send p poison plain
sent p poison
failed c poison b/0@1
stop
dead c poison
audited";

const IN_ORDER: &str = "consumed c first b/1@0\nconsumed c second b/1@1";

fn finished(lines: &str) -> String {
    let lines = Vec::from_iter(lines.lines().filter(|line| !line.is_empty()));
    let mut time_ms = 0;
    let mut text = String::new();
    for line in &lines {
        time_ms += if *line == "note wait" { 1_000 } else { 10 };
        text += &format!("{time_ms} {line}\n");
    }
    text + &format!("{time_ms} end {}\n", lines.len())
}

fn edited(old: &str, new: &str) -> String {
    assert_eq!(CLEAN.matches(old).count(), 1, "{old}");
    finished(&CLEAN.replace(old, new))
}

fn before_stop(lines: &str) -> String {
    edited("stop", &format!("{lines}\nstop"))
}

fn report(text: &str) -> Report {
    check(&Record::parse(text).unwrap())
}

/// Returns the first line of each failure.
fn failures(text: &str, repeats: Repeats) -> Vec<String> {
    let failures = report(text).failures(&Record::parse(text).unwrap(), repeats);
    failures.iter().map(|failure| failure.lines().next().unwrap().to_owned()).collect()
}

#[test]
fn a_clean_record_passes() {
    let text = finished(CLEAN);
    let expected = serde_json::json!({
        "producers": [{ "name": "p", "acknowledged": 6, "failed": 1, "longest_pause_ms": 60 }],
        "consumers": [{
            "name": "c", "consumed": 4, "dead_letters": 1, "undelivered": 0, "dead_without_failure": 0,
            "after_rollback": 0, "moved": 0, "shared_place": 0, "reordered": 0, "reordered_by_move": 0,
            "repeated": 0, "after_sync_ack": 0, "after_async_ack": 0, "longest_pause_ms": 80,
        }],
        "defects": [],
    });

    assert_eq!(failures(&text, Repeats::Forbidden), [""; 0]);
    assert_eq!(report(&text).json(), expected);
}

#[test]
fn an_undelivered_message_fails() {
    let texts = [
        before_stop("send p lost plain\nsent p lost"),
        edited("consumed c committed -", ""),
        edited("consumed c first b/1@0", ""),
        edited("dead c poison", ""),
        // The dead letter is gone at the second audit.
        edited("audited", "audited\naudited"),
    ];
    for text in texts {
        assert_eq!(failures(&text, Repeats::Allowed), ["c: 1 undelivered"], "{text}");
    }
}

#[test]
fn each_consumer_group_needs_its_own_delivery() {
    let text = before_stop("consumer d T\nconsumed d plain -");
    assert_eq!(failures(&text, Repeats::Allowed), ["d: 4 undelivered"]);
}

#[test]
fn a_dead_letter_that_never_failed_fails() {
    let text = edited("failed c poison b/0@1", "");
    assert_eq!(failures(&text, Repeats::Allowed), ["c: 1 dead_without_failure"]);
}

#[test]
fn a_delivery_without_a_commit_fails() {
    let texts = [
        before_stop("consumed c undone -"),
        before_stop("failed c undone -"),
        before_stop("send p early transaction\nconsumed c early -\ncommit early"),
    ];
    for text in texts {
        assert_eq!(failures(&text, Repeats::Allowed), ["c: 1 after_rollback"], "{text}");
    }
}

#[test]
fn a_reordering_within_a_queue_fails() {
    let text = edited(IN_ORDER, "consumed c second b/1@1\nconsumed c first b/1@0");
    assert_eq!(failures(&text, Repeats::Allowed), ["c: 1 reordered"]);
}

#[test]
fn a_reordering_across_queues_fails() {
    let text = edited(IN_ORDER, "consumed c second other/1@0\nconsumed c first b/1@0");
    assert_eq!(failures(&text, Repeats::Allowed), ["c: 1 reordered_by_move"]);
}

#[test]
fn a_producer_that_records_places_has_them_checked() {
    let cases: [(&str, &[&str]); 7] = [
        ("sent p new b/2@0\nconsumed c new b/2@0", &[]),
        // The client's own retry has stored a second copy.
        ("consumed c new b/3@0\nsent p new b/2@0\nconsumed c new b/2@0", &[]),
        ("sent p new b/2@0", &["c: 1 undelivered"]),
        ("sent p new b/2@0\nconsumed c new b/3@0", &["c: 1 moved"]),
        ("sent p new b/2@0\nconsumed c new b/2@0\nconsumed c unsure b/2@0", &["c: 1 shared_place"]),
        ("sent p new b/2@0\nconsumed c new b/2@0\nconsumed c unsure b/0@0", &["c: 1 shared_place"]),
        (
            "sent p new b/2@0\nconsumed c new b/2@0\nsend p next plain\nsent p next b/2@0",
            &["c: 1 undelivered", "c: 1 shared_place"],
        ),
    ];
    for (lines, expected) in cases {
        let text = before_stop(&format!("send p new plain\n{lines}"));
        assert_eq!(failures(&text, Repeats::Allowed), expected, "{lines}");
    }
}

#[test]
fn a_place_may_be_used_twice_if_no_producer_records_places() {
    assert_eq!(failures(&before_stop("consumed c unsure b/0@0"), Repeats::Allowed), [""; 0]);
}

#[test]
fn a_message_that_is_stored_but_not_durable_may_be_lost() {
    let text = before_stop("send p late plain\nunsent p late FLUSH_SLAVE_TIMEOUT");
    assert_eq!(failures(&text, Repeats::Allowed), [""; 0]);
}

#[test]
fn a_violation_that_a_client_reports_fails() {
    let text = before_stop("violation a receive failed");
    assert_eq!(failures(&text, Repeats::Allowed), ["violation a receive failed"]);
}

#[test]
fn a_running_record_owes_only_the_messages_that_are_due() {
    let text = finished(
        "producer p T\nconsumer c T\nsend p a plain\nsent p a\nconsumed c a -\nsend p b plain\nsent p b",
    );
    let record = Record::parse(&text).unwrap();

    assert_eq!(check_running(&record, 6).failures(&record, Repeats::Allowed), [""; 0]);
    assert_eq!(check_running(&record, 7).count(Finding::Undelivered), 1);
}

#[test]
fn a_repeat_fails_only_where_it_is_forbidden() {
    let text = before_stop("consumed c first b/1@0");

    assert_eq!(failures(&text, Repeats::UntilSyncAck), [""; 0]);
    assert_eq!(failures(&text, Repeats::Forbidden), ["c: 1 repeated"]);
}

#[test]
fn a_repeat_after_a_synchronous_ack_fails() {
    let text = before_stop("acks async\nconsumed c plain -");

    assert_eq!(failures(&text, Repeats::Allowed), [""; 0]);
    assert_eq!(failures(&text, Repeats::UntilSyncAck), ["c: 1 after_sync_ack"]);
}

#[test]
fn a_repeat_after_an_asynchronous_ack_is_only_reported() {
    let text = edited("acked c plain", "acks async\nacked c plain\nacks sync\nconsumed c plain -");

    assert_eq!(failures(&text, Repeats::UntilSyncAck), [""; 0]);
    assert_eq!(report(&text).count(Finding::RepeatedAfterAsyncAck), 1);
}

#[test]
fn each_stored_copy_may_be_delivered_until_its_own_ack() {
    let second_copy = "consumed c plain b/2@0\nacked c plain";
    let repeated = format!("{second_copy}\nconsumed c plain -");

    assert_eq!(failures(&before_stop(second_copy), Repeats::UntilSyncAck), [""; 0]);
    assert_eq!(failures(&before_stop(&repeated), Repeats::UntilSyncAck), ["c: 1 after_sync_ack"]);
}

#[test]
fn a_record_that_is_cut_anywhere_fails() {
    let text = finished(CLEAN);
    for length in 0..text.len() {
        assert_eq!(failures(&text[..length], Repeats::Allowed)[0], "the record is truncated or lacks lines");
    }
}

#[test]
fn a_record_that_proves_nothing_fails() {
    let cases = [
        (finished(CLEAN).replace("70 acked c plain\n", ""), "the record is truncated or lacks lines"),
        (finished("start\nstop\naudited"), "the record declares no producer or no consumer"),
        (
            edited("stop\ndead c poison\naudited", "dead c poison\naudited\nstop"),
            "the record lacks the start, the stop, or an audit after the stop",
        ),
        (before_stop("producer q T"), "q sent nothing"),
        (before_stop("consumer d Other"), "d consumed nothing"),
        (before_stop("consumed c stray -"), "1 messages were never sent, such as stray"),
    ];
    for (text, expected) in cases {
        assert_eq!(failures(&text, Repeats::Allowed), [expected]);
    }
}

#[test]
fn a_delivery_to_a_second_process_counts_at_its_time() {
    let first = edited("consumed c second b/1@1", "");
    let with_second_at = |time_ms| merge(&first, &format!("1 start\n{time_ms} consumed c second b/1@1\n"));

    assert_eq!(failures(&with_second_at(155), Repeats::Forbidden), [""; 0]);
    assert_eq!(failures(&with_second_at(145), Repeats::Forbidden), ["c: 1 reordered"]);
}

#[test]
fn the_end_of_a_record_is_found_despite_an_unfinished_line() {
    let time = std::time::Duration::from_millis(200);
    assert_eq!(since("100 start\n200 stop\n30", time), "200 stop\n30");
}

#[test]
fn a_malformed_line_is_rejected() {
    assert_eq!(Record::parse("1 start\n2 consumed c\n").unwrap_err(), "line 2 is malformed: 2 consumed c");
}

#[test]
fn a_pause_includes_the_start_of_a_consumer_but_not_its_time_offline() {
    let text = before_stop("offline c\nnote wait\nconsumed c unsure -\nnote wait\nonline c\nnote wait");
    let report = report(&text);

    assert_eq!(report.consumers[0].longest_pause.as_millis(), 1_010);
    assert_eq!(report.producers[0].longest_pause.as_millis(), 3_050);
}

#[test]
fn a_failure_shows_the_history_of_its_message() {
    let text = edited("dead c poison", "event kill");
    let expected = "\
c: 1 undelivered
  poison
    240 send p poison plain
    250 sent p poison
    260 failed c poison b/0@1
    280 event kill";

    assert_eq!(report(&text).failures(&Record::parse(&text).unwrap(), Repeats::Allowed), [expected]);
}
