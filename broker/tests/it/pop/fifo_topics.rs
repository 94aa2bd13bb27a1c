//! Tests that a FIFO topic keeps its order for consumers that do not ask for it.

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::requests::PopMessage;

use crate::pop::fixture::{Fixture, INVISIBLE_MS, request, topic};

fn make_fifo(fixture: &Fixture) {
    let attributes = [("message.type".to_owned(), "FIFO".to_owned())].into();
    fixture.broker.put_topic(TopicConfig { attributes, ..topic() }).unwrap();
}

/// Sends one message per letter, with it as the message group. A `-` has none.
fn with_messages(message_groups: &str) -> Fixture {
    let fixture = Fixture::new(&[]);
    for (id, name) in message_groups.chars().enumerate() {
        let properties = if name == '-' { String::new() } else { format!("__SHARDINGKEY\u{1}{name}\u{2}") };
        fixture.send(0, id, &properties);
    }
    fixture
}

/// Acknowledges each batch in reverse, and returns their ids.
fn batches(fixture: &Fixture) -> Vec<Vec<usize>> {
    let pop = || Some(fixture.pop(&request("G"))).filter(|batch| !batch.is_empty());
    let acknowledged = std::iter::from_fn(pop).map(|batch| {
        assert_eq!(fixture.pop_ids(&request("G")), [], "the queue waits for its batch");
        batch.iter().rev().for_each(|message| fixture.ack(message).unwrap());
        batch.iter().map(|message| message.id).collect()
    });
    acknowledged.collect()
}

#[test]
fn a_batch_has_no_message_that_must_follow_another_unless_the_pop_is_orderly() {
    let fixture = with_messages("abcab--a");
    make_fifo(&fixture);

    assert_eq!(batches(&fixture), [vec![0, 1, 2], vec![3, 4], vec![5], vec![6], vec![7]]);
    assert_eq!(fixture.pop(&PopMessage { order: true, ..request("Orderly") }).len(), 8);
}

#[test]
fn a_failed_message_is_retried_before_the_next_of_its_message_group() {
    let mut fixture = with_messages("aba");
    make_fifo(&fixture);
    let batch = fixture.pop(&request("G"));
    assert_eq!(batch.len(), 2);
    fixture.change(&batch[0], 1000, false).unwrap();
    fixture.ack(&batch[1]).unwrap();
    assert_eq!(fixture.pop_ids(&request("G")), []);

    fixture.advance(1000);
    let retry = fixture.pop(&request("G"));
    assert_eq!(Vec::from_iter(retry.iter().map(|got| (got.id, got.reconsumed))), [(0, 1)]);
    fixture.ack(&retry[0]).unwrap();
    assert_eq!(fixture.pop_ids(&request("G")), [(2, 0)]);
}

#[test]
fn a_message_that_always_fails_becomes_a_dead_letter_unless_its_group_is_orderly() {
    for (consume_message_orderly, last) in [(false, (1, 0)), (true, (0, 4))] {
        let mut fixture = with_messages("aa");
        make_fifo(&fixture);
        let group = SubscriptionGroupConfig {
            group_name: "G".to_owned(),
            retry_max_times: 1,
            consume_message_orderly,
            ..Default::default()
        };
        fixture.broker.put_group(group).unwrap();

        for attempts in 0..4 {
            assert_eq!(fixture.pop_ids(&request("G")), [(0, attempts)]);
            fixture.now += INVISIBLE_MS;
            assert_eq!(fixture.pop_ids(&request("G")), [], "no pop takes it before it is revived");
            fixture.advance(0);
        }

        let dead_letters = fixture.broker.store.queue("%DLQ%G", 0).map_or(0, |queue| queue.next());
        assert_eq!(dead_letters, u64::from(!consume_message_orderly));
        assert_eq!(fixture.pop_ids(&request("G")), [last]);
    }
}

/// An earlier release has left the same state as a change of the topic's type does.
#[test]
fn messages_that_were_popped_without_order_keep_their_place_and_retries_are_delivered() {
    let mut fixture = with_messages("raaa");
    let some = |max_msg_nums| PopMessage { max_msg_nums, queue_id: 0, ..request("G") };
    assert_eq!(fixture.pop_ids(&some(1)), [(0, 0)]);
    fixture.advance(INVISIBLE_MS - 1);
    assert_eq!(fixture.pop_ids(&some(2)), [(1, 0), (2, 0)]);
    fixture.advance(1);

    make_fifo(&fixture);
    assert_eq!(batches(&fixture), [[0]]);
    fixture.advance(INVISIBLE_MS);
    assert_eq!(batches(&fixture), [[1], [2], [3]]);
}

#[test]
fn every_message_reserves_its_queue_for_the_gateway_that_holds_it() {
    let fixture = with_messages("---");
    make_fifo(&fixture);
    let of = |holder: &'static str| PopMessage {
        max_msg_nums: 1,
        attempt_id: Some(holder.into()),
        ..request("G")
    };

    let popped = ["holder:1", "holder:2", "holder:1"].map(|holder| fixture.pop_ids(&of(holder)));
    assert_eq!(popped, [vec![(0, 0)], vec![], vec![(1, 0)]]);
}
