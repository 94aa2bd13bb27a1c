//! Tests of the order in which consumers get messages. A message's record is one letter.

use std::time::Duration;

use bytes::Bytes;
use frontend::budget::Budget;
use protocol::message::NewRecord;

use super::dispatch::{MAX_REFUSED, MAX_SKIPPED};
use super::*;
use crate::amqp::message::Sections;
use crate::amqp::terminus::Kind;

const DELAY: Duration = Duration::from_secs(1);

fn message(name: u8, group: Option<u64>) -> Message {
    Message {
        record: vec![name],
        bytes: Budget::new("", 1).force_acquire(0),
        guard: None,
        prior_failures: 0,
        failures: 0,
        retry_at: None,
        annotations: None,
        group,
        id: name.into(),
        number: 0,
        claim: None,
        unselected_by: Vec::new(),
    }
}

/// Returns a state with `N` inboxes of this capacity. Upper-case letters are one message group.
fn state_of<const N: usize>(capacity: usize, names: &str) -> (State, [u64; N]) {
    let mut state = State::default();
    let ids = [(); N].map(|()| state.add_inbox(Arc::default(), Selector::default()));
    ids.iter().for_each(|id| state.set_capacity(*id, capacity));
    state.add(names.bytes().map(|name| message(name, name.is_ascii_uppercase().then_some(7))).collect(), 0);
    (state, ids)
}

fn take(state: &mut State, id: u64, now: Instant) -> Vec<Message> {
    state.dispatch(now);
    std::mem::take(&mut state.inboxes.get_mut(&id).unwrap().messages).into_values().collect()
}

fn names(messages: &[Message]) -> String {
    messages.iter().map(|message| char::from(message.record[0])).collect()
}

#[test]
fn dispatch_is_round_robin_and_released_messages_keep_their_position() {
    let (now, (mut state, [one, other])) = (Instant::now(), state_of(3, "abcd"));
    let taken = take(&mut state, other, now);
    assert_eq!((names(&taken), state.demand.messages), ("bd".into(), 2));
    state.set_capacity(other, 0);
    taken.into_iter().rev().for_each(|message| state.requeue(message));
    state.set_capacity(one, 4);
    assert_eq!(names(&take(&mut state, one, now)), "abcd");
}

#[test]
fn a_single_consumer_waits_for_its_failed_message_and_nothing_is_fetched_meanwhile() {
    let (now, (mut state, [id])) = (Instant::now(), state_of(1, "abc"));
    let failed = take(&mut state, id, now).remove(0);
    state.requeue(Message { retry_at: Some(now + DELAY), ..failed });
    state.set_capacity(id, 9);
    assert_eq!(names(&take(&mut state, id, now)), "");
    assert_eq!((state.demand.messages, state.next_retry), (0, Some(now + DELAY)));
    assert_eq!((names(&take(&mut state, id, now + DELAY)), state.demand.messages), ("abc".into(), 6));
}

#[test]
fn a_failed_message_of_a_group_delays_only_that_group() {
    let (now, (mut state, [id])) = (Instant::now(), state_of(1, "AbCd"));
    let failed = take(&mut state, id, now).remove(0);
    state.requeue(Message { retry_at: Some(now + DELAY), ..failed });
    state.set_capacity(id, 9);
    assert_eq!([now, now + DELAY].map(|now| names(&take(&mut state, id, now))), ["bd", "AC"]);
}

#[test]
fn a_group_moves_to_another_consumer_only_when_its_delivered_messages_are_settled() {
    let (now, (mut state, [one, other])) = (Instant::now(), state_of(0, "ABcD"));
    state.set_capacity(one, 1);
    let unsettled = take(&mut state, one, now);
    state.set_capacity(other, 9);
    assert_eq!([names(&unsettled), names(&take(&mut state, other, now))], ["A", "c"]);
    drop(unsettled);
    assert_eq!(names(&take(&mut state, other, now)), "BD");
}

#[test]
fn the_next_consumer_of_a_session_continues_the_group_of_a_closed_one() {
    let (now, (mut state, [first, second, stranger])) = (Instant::now(), state_of(0, "AB"));
    [first, second].iter().for_each(|id| state.inboxes.get_mut(id).unwrap().session = Some(1));
    state.set_capacity(first, 1);
    let _uncommitted = take(&mut state, first, now);
    state.set_capacity(stranger, 1);
    state.set_capacity(second, 1);
    assert_eq!(names(&take(&mut state, second, now)), "");
    state.inboxes.remove(&first);
    assert_eq!(names(&take(&mut state, second, now)), "B");
}

#[test]
fn fetching_pauses_when_too_many_messages_wait_for_a_busy_consumer() {
    let (now, (mut state, [_, _])) = (Instant::now(), state_of(1, &"A".repeat(MAX_SKIPPED)));
    state.dispatch(now);
    assert_eq!(state.demand.messages, 1);
    state.add(vec![message(b'A', Some(7))], 0);
    state.dispatch(now);
    assert_eq!(state.demand.messages, 0);
}

#[test]
fn grouped_messages_of_an_earlier_epoch_are_not_delivered() {
    let (mut state, [id]) = state_of(9, "");
    state.demand.epoch = 1;
    state.add(vec![message(b'A', Some(7)), message(b'b', None)], 0);
    assert_eq!(names(&take(&mut state, id, Instant::now())), "b");
}

#[test]
fn a_refused_message_goes_to_another_consumer_and_refusals_are_bounded() {
    let (now, (mut state, [one, other])) = (Instant::now(), state_of(0, "ab"));
    assert!(state.refuse(one, b'a'.into()));
    let taken = [one, other].map(|id| {
        state.set_capacity(id, 9);
        names(&take(&mut state, id, now))
    });
    assert_eq!(taken, ["b", "a"]);
    assert_eq!((0..2 * MAX_REFUSED as u64).filter(|id| state.refuse(other, *id)).count(), MAX_REFUSED);
}

fn record_with(properties: &str) -> Vec<u8> {
    let mut record = Vec::new();
    NewRecord { properties, ..NewRecord::of("orders", 0, b"body") }.encode(&mut record);
    record
}

fn fetched(record: &[u8]) -> Message {
    Message::new(&record_at(record, 0).unwrap(), record.to_vec(), Budget::new("", 1).force_acquire(0), None)
}

#[test]
fn a_selector_picks_a_later_message_of_a_group() {
    let records =
        ["red", "blue"].map(|color| record_with(&format!("__SHARDINGKEY\x01g\x02color\x01{color}\x02")));
    let mut state = State::default();
    let id = state.add_inbox(Arc::default(), Selector::parse("color = 'blue'").unwrap());
    state.set_capacity(id, 2);
    state.add(records.iter().map(|record| fetched(record)).collect(), 0);
    let taken = take(&mut state, id, Instant::now());
    assert_eq!(Vec::from_iter(taken.iter().map(|message| &message.record)), [&records[1]]);
}

#[test]
fn a_queue_that_keeps_its_order_goes_to_one_consumer_at_a_time() {
    let of_queue = |(name, queue_id)| {
        let mut ungrouped = message(name, None);
        ungrouped.keep_queue_order("broker", queue_id);
        ungrouped
    };
    let mut state = State::default();
    let inboxes = [(); 2].map(|()| state.add_inbox(Arc::default(), Selector::default()));
    state.add([(b'a', 0), (b'b', 0), (b'c', 1)].map(of_queue).into(), 0);

    let mut held = Vec::new();
    for id in inboxes {
        state.set_capacity(id, 1);
        held.extend(take(&mut state, id, Instant::now()));
    }
    assert_eq!(names(&held), "ac");
}

#[test]
fn a_message_that_expires_after_a_selector_has_skipped_it_is_dropped() {
    // An AMQP header with a time to live of 1 ms. The records were born in 1970.
    let header = Bytes::from_static(&[0x00, 0x53, 0x70, 0xc0, 5, 3, 0x40, 0x40, 0x52, 1]);
    let expiring = Sections::read(&header).unwrap().to_outgoing(&header, 0).unwrap();
    let records = [record_with(&expiring.properties), record_with("")];
    let (now, mut state) = (Instant::now(), State::default());
    let id = state.add_inbox(Arc::default(), Selector::parse("color = 'blue'").unwrap());
    state.set_capacity(id, 2);
    state.add(
        records.iter().map(|record| Message { unselected_by: vec![id], ..fetched(record) }).collect(),
        0,
    );
    assert!(take(&mut state, id, now).is_empty());
    state.release_idle(now);
    assert_eq!(Vec::from_iter(state.ready.values().map(|message| &message.record)), [&records[1]]);
}

#[test]
fn a_reloaded_record_is_used_only_if_it_is_the_same_message() {
    let [own, other] = ["A", "B"].map(|key| record_with(&format!("UNIQ_KEY\x01{key}\x02")));
    for (reloaded, expected) in [(&own, Some(&own)), (&other, None)] {
        let (topic, group, selector, tag) = Default::default();
        let feed = Feed::new(Subscription { kind: Kind::Queue, topic, group, selector, tag });
        feed.on_fetched(vec![Message { record: Vec::new(), ..fetched(&own) }], 0);
        let number = *feed.state.lock().ready.keys().next().unwrap();
        feed.on_reloaded(number, Some((reloaded.clone(), Budget::new("", 1).force_acquire(0))));
        assert_eq!(feed.state.lock().ready.get(&number).map(|message| &message.record), expected);
    }
}
