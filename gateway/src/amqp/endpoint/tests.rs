//! Tests of flow control edge cases that Qpid JMS does not reach.

use super::*;
use crate::amqp::encode::OutValue::Composite;

type TestEndpoint = Endpoint<&'static str>;

fn receive_frame(endpoint: &mut TestEndpoint, performative: u64, fields: &[OutValue<'_>], payload: &[u8]) {
    let mut bytes = Vec::new();
    frame::encode(&mut bytes, 0, performative, fields, payload);
    endpoint.on_frame(&frame::decode(&bytes).unwrap().unwrap()).unwrap();
}

/// Returns the performative and the payload's size of each new frame.
fn written(endpoint: &mut TestEndpoint) -> Vec<(u64, usize)> {
    let (output, mut at, mut frames) = (std::mem::take(&mut endpoint.output), 0, Vec::new());
    while let Some(frame) = frame::decode(&output[at..]).unwrap() {
        assert!(frame.size <= 512);
        frames.push((frame.performative.unwrap().descriptor.unwrap(), frame.payload.len()));
        at += frame.size;
    }
    frames
}

fn attached(is_receiver: bool) -> TestEndpoint {
    let limits = Limits { links: 1, message_size: 4, frame_size: 512 };
    let mut endpoint = Endpoint::new("c".into(), limits, Budget::new("links", 2 * ENTRY_BYTES));
    let [source, target] = [code::SOURCE, code::TARGET].map(|kind| Composite(kind, &[Str("T")]));
    receive_frame(&mut endpoint, code::BEGIN, &[Null, UInt(0), UInt(0)], &[]);
    receive_frame(
        &mut endpoint,
        code::ATTACH,
        &[Str("l"), UInt(7), Bool(is_receiver), Null, Null, source, target],
        &[],
    );
    endpoint.attach(0, None);
    endpoint.events.clear();
    endpoint.output.clear();
    endpoint
}

/// Feeds in a flow frame from a peer that has seen no transfer yet.
fn flow(endpoint: &mut TestEndpoint, window: u32, credit: u32) {
    receive_frame(
        endpoint,
        code::FLOW,
        &[UInt(0), UInt(window), UInt(0), UInt(0), UInt(7), UInt(0), UInt(credit)],
        &[],
    );
}

fn settled(message: &'static str, outcome: Outcome) -> Event<&'static str> {
    Event::Settled { message, outcome, transaction: None, modification: None }
}

#[test]
fn closed_window_interrupts_a_message_and_in_flight_transfers_count() {
    let mut endpoint = attached(true);
    flow(&mut endpoint, 2, 5);
    endpoint.transfer(0, vec![0; 1000], "a");
    endpoint.drained(0);
    assert_eq!((written(&mut endpoint), endpoint.credit(0)), (vec![(code::TRANSFER, 448); 2], 0));
    flow(&mut endpoint, 2, 5);
    assert_eq!(written(&mut endpoint), []);
    flow(&mut endpoint, 4, 5);
    assert_eq!((written(&mut endpoint), endpoint.credit(0)), (vec![(code::TRANSFER, 104)], 4));
}

#[test]
fn delivery_ids_wrap_and_a_lost_connection_fails_the_rest() {
    let mut endpoint = attached(true);
    endpoint.sessions.get_mut(&0).unwrap().next_delivery = u32::MAX;
    flow(&mut endpoint, 9, 9);
    ["a", "b", "c"].into_iter().for_each(|message| endpoint.transfer(0, vec![0], message));
    receive_frame(
        &mut endpoint,
        code::DISPOSITION,
        &[Bool(true), UInt(u32::MAX), UInt(0), Bool(true), Composite(code::ACCEPTED, &[])],
        &[],
    );
    endpoint.close(None);
    assert_eq!(
        endpoint.events,
        [
            settled("a", Outcome::Accepted),
            settled("b", Outcome::Accepted),
            Event::Detached(0),
            settled("c", Outcome::Failed)
        ]
    );
}

#[test]
fn an_aborted_message_is_dropped_and_a_presettled_failure_ends_the_link() {
    let mut endpoint = attached(false);
    for (more, aborted, payload) in
        [(true, false, b"xx"), (true, true, b"xx"), (true, false, b"ab"), (false, false, b"cd")]
    {
        let fields = [UInt(7), UInt(0), Null, Null, Bool(true), Bool(more), Null, Null, Null, Bool(aborted)];
        receive_frame(&mut endpoint, code::TRANSFER, &fields, payload);
    }
    let Some(Event::Message(delivery, bytes)) = endpoint.events.pop_front() else { panic!() };
    assert_eq!((bytes, endpoint.partial_bytes()), (Ok(b"abcd".to_vec()), 0));
    endpoint.settle(delivery, Err(Condition::Internal.error("x".repeat(1000))));
    receive_frame(&mut endpoint, code::DETACH, &[UInt(7), Bool(true)], &[]);
    assert_eq!(written(&mut endpoint), [(code::DETACH, 0)]);
}

#[test]
fn sessions_links_and_interrupted_messages_count_against_a_budget_of_all_connections() {
    let mut first = attached(true);
    let (budget, before) = (first.budget.clone(), first.budget.used());
    let (mut second, mut begin) = (TestEndpoint::new("d".into(), first.limits, budget.clone()), Vec::new());
    frame::encode(&mut begin, 0, code::BEGIN, &[Null, UInt(0), UInt(0)], &[]);
    assert_eq!(
        second.on_frame(&frame::decode(&begin).unwrap().unwrap()).unwrap_err().condition,
        Condition::Limit
    );
    flow(&mut first, 1, 1);
    first.transfer(0, vec![0; 1000], "a");
    assert_eq!(budget.used(), before + 1000);
    receive_frame(&mut first, code::END, &[], &[]);
    assert_eq!(budget.used(), 0);
}
