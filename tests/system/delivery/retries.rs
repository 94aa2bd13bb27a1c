//! Retries belong to the consumer group, and a message that fails takes no other with it.

use protocol::bodies::heartbeat::ConsumeFromWhere;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names::retry_topic;
use protocol::properties::{self, names};
use testkit::wait::until;
use tests::group::{Group, Setup};

use super::wire::{Received, TOPIC, Wire, bodies};

const ORDERLY: &[(&str, &str)] = &[("order", "true")];

fn start() -> (Group, Wire) {
    let group = Group::start(&Setup { config: &[("messageDelayLevel", "1s")], ..Setup::single() });
    let wire = Wire::to(&group.broker(0).addr());
    (group, wire)
}

fn until_received(mut receive: impl FnMut() -> Vec<Received>) -> Vec<Received> {
    until("messages", || Some(receive()).filter(|messages| !messages.is_empty()))
}

#[test]
fn retries_of_a_pulling_consumer_reach_its_popping_successor_once() {
    let (_group, mut wire) = start();
    wire.send("failed", "");
    let failed = wire.consume("G");
    wire.send_back("G", &failed[0], "1");
    wire.commit("G", 1);
    wire.leave("G");

    let retried = until_received(|| wire.pop("G", &[]));
    assert_eq!((bodies(&retried), retried[0].attempts), (vec!["failed"], 1));
    wire.ack("G", &retried[0]);
    until("the retry to count as moved", || wire.start_offset("G", "%RETRY%G") == Some(1));
    assert_eq!(bodies(&wire.pop("G", &[])), [""; 0]);
}

#[test]
fn retries_of_a_popping_consumer_reach_its_pulling_successor() {
    let (_group, mut wire) = start();
    wire.send("failed", "");
    let failed = wire.pop("G", &[]);
    wire.fail("G", &failed[0]);

    wire.join("G", ConsumeFromWhere::ConsumeFromLastOffset);
    let retried = until_received(|| wire.pull("G", "%RETRY%G", 0));
    assert_eq!((bodies(&retried), retried[0].attempts), (vec!["failed"], 1));
    assert_eq!(properties::get(&retried[0].properties, names::RETRY_TOPIC), Some(TOPIC));
}

#[test]
fn retries_stay_in_the_topic_that_their_consumer_reads() {
    let (_group, mut wire) = start();
    wire.send("failed", "");
    for group in ["Pulling", "Popping"] {
        let failed = wire.consume(group);
        wire.send_back(group, &failed[0], "1");
        until_received(|| wire.pull("admin", &retry_topic(group), 0));
    }

    wire.leave("Popping");
    let popped = wire.pop("Popping", &[("topic", "%RETRY%Popping")]);
    assert_eq!(bodies(&popped), ["failed"]);

    // When the retry of a later group has moved, the broker has looked at the others too.
    let failed = wire.consume("Switching");
    wire.send_back("Switching", &failed[0], "1");
    wire.leave("Switching");
    wire.pop("Switching", &[]);
    until("a retry to move", || wire.start_offset("Switching", "%RETRY%Switching") == Some(1));

    assert_eq!(wire.start_offset("Pulling", "%RETRY%Pulling"), Some(0));
    assert_eq!(wire.start_offset("Popping", "%RETRY%Popping"), Some(0));
}

#[test]
fn a_group_without_retry_queues_keeps_failed_messages_as_dead_letters() {
    let (_group, mut wire) = start();
    wire.create_group(&SubscriptionGroupConfig {
        group_name: "G".to_owned(),
        retry_queue_nums: 0,
        ..Default::default()
    });
    wire.send("failed", "");
    let failed = wire.consume("G");
    wire.send_back("G", &failed[0], "0");
    assert_eq!(bodies(&wire.pull("admin", "%DLQ%G", 0)), ["failed"]);
}

#[test]
fn only_the_first_message_of_an_orderly_batch_uses_up_its_attempts() {
    let (_group, mut wire) = start();
    ["poison", "second", "third"].iter().for_each(|body| _ = wire.send(body, "__SHARDINGKEY\u{1}a\u{2}"));

    for attempt in 0..3 {
        let batch = until_received(|| wire.pop("G", ORDERLY));
        assert_eq!(Vec::from_iter(batch.iter().map(|message| message.attempts)), [attempt, 0, 0]);
        batch.iter().for_each(|message| wire.fail("G", message));
    }
}

#[test]
fn an_acknowledged_message_is_repeated_only_behind_a_failed_one_of_its_message_group() {
    let (_group, mut wire) = start();
    for (body, key) in [("a1", "a"), ("b1", "b"), ("b2", "b"), ("a2", "a")] {
        wire.send(body, &format!("__SHARDINGKEY\u{1}{key}\u{2}"));
    }

    let batch = wire.pop("G", ORDERLY);
    [2, 1, 3].into_iter().for_each(|at| wire.ack("G", &batch[at]));
    wire.fail("G", &batch[0]);
    assert_eq!(bodies(&until_received(|| wire.pop("G", ORDERLY))), ["a1", "a2"]);
}
