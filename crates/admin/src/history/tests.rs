//! Every kind of message against every outcome and every kind of retry, with whole and with partial evidence.

use client::message::read_records;
use protocol::bodies::message_state::{Delivery, FilterMatch, MessageState};
use protocol::bodies::read_history::{Gap, GapCause};
use protocol::message::NewRecord;
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_TOPIC, SCHEDULE_TOPIC, TIMER_TOPIC};

use super::evidence::{Evidence, Found, Report};
use super::records::Records;
use super::*;

/// Topic, properties and failed attempts.
type Row = (&'static str, &'static str, i32);

const STORED: Row = ("T", "", 0);
const HALF: Row = (HALF_TOPIC, "REAL_TOPIC=T", 0);
const TIMER: Row = (TIMER_TOPIC, "REAL_TOPIC=T TIMER_OUT_MS=5000", 0);
const DELAYED: Row = (SCHEDULE_TOPIC, "REAL_TOPIC=T DELAY=3", 0);
const DEAD: Row = ("%DLQ%g", "RETRY_TOPIC=T", 2);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Knowledge {
    Whole,
    /// The broker group with the newest record does not respond.
    Partial,
    ApacheBroker,
}

fn records(rows: &[Row]) -> Vec<ReceivedMessage> {
    let record = |(at, &(topic, properties, reconsume_times)): (i64, &Row)| {
        let properties = format!("UNIQ_KEY=K {properties}").replace('=', "\u{1}").replace(' ', "\u{2}");
        let mut bytes = Vec::new();
        NewRecord { properties: &properties, reconsume_times, ..NewRecord::of(topic, 0, b"body") }
            .encode(&mut bytes);
        ReceivedMessage {
            store_timestamp: at,
            log_offset: at,
            ..read_records(&bytes, "b").messages.remove(0)
        }
    };
    (1..).zip(rows).map(record).collect()
}

fn conclude(mut all: Vec<ReceivedMessage>, state: &MessageState, knowledge: Knowledge) -> History {
    let asked = all[0].clone();
    let mut state = state.clone();
    if knowledge == Knowledge::Partial {
        all.pop();
    }
    if knowledge == Knowledge::ApacheBroker {
        state = MessageState { groups: state.groups, ..MessageState::default() };
        for it in state.groups.values_mut() {
            *it = Delivery { filter: FilterMatch::Unknown, gap: None, ..it.clone() };
        }
    }

    let report = || Report { state: state.clone(), has_only_offsets: knowledge == Knowledge::ApacheBroker };
    let found = Found {
        records: Records::new(&asked, all),
        is_complete: knowledge != Knowledge::Partial,
        unreachable: Vec::new(),
    };
    decide::conclude(Evidence { found, main: report(), retries: [("g".to_owned(), report())].into() }, 1_000)
}

fn passed() -> Delivery {
    Delivery { is_passed: true, is_online: true, filter: FilterMatch::All, ..Delivery::default() }
}

fn of_group(delivery: Delivery) -> MessageState {
    MessageState { groups: [("g".to_owned(), delivery)].into(), ..MessageState::default() }
}

#[test]
fn outcome_is_right_or_unknown() {
    let plain = MessageState::default();
    let open = MessageState { is_open: true, ..plain.clone() };
    let resolved = MessageState { resolved_ms: Some(9), ..plain.clone() };
    let deleted = MessageState { is_topic_deleted: true, ..resolved.clone() };
    let recall = (TIMER_TOPIC, "REAL_TOPIC=T TIMER_OUT_MS=5000 TIMER_DEL_UNIQKEY=T+K", 0);
    let discarded = (CHECK_MAX_TIME_TOPIC, "REAL_TOPIC=T", 0);
    let cases: &[(&[Row], _, _)] = &[
        (&[STORED], &plain, Outcome::Stored),
        (&[DEAD], &plain, Outcome::Stored),
        (&[HALF], &open, Outcome::Open),
        (&[HALF, STORED], &resolved, Outcome::Stored),
        (&[HALF], &resolved, Outcome::RolledBack),
        (&[HALF, ("Other", "", 0)], &resolved, Outcome::RolledBack),
        (&[HALF, ("T", "KEYS=reused", 0)], &resolved, Outcome::RolledBack),
        (&[HALF], &deleted, Outcome::Unknown(Doubt::TopicDeleted)),
        (&[HALF], &plain, Outcome::Unknown(Doubt::NoResolution)),
        (&[HALF, discarded], &plain, Outcome::Discarded),
        (&[HALF, discarded, HALF], &open, Outcome::Open),
        (&[TIMER], &plain, Outcome::Pending),
        (&[TIMER, recall], &plain, Outcome::Recalled),
        (&[TIMER, STORED], &plain, Outcome::Stored),
        (&[(TIMER_TOPIC, "REAL_TOPIC=T TIMER_OUT_MS=-90000", 0)], &plain, Outcome::Unknown(Doubt::Overdue)),
        (&[DELAYED], &plain, Outcome::Pending),
        (&[DELAYED, STORED], &plain, Outcome::Stored),
    ];

    for (rows, state, expected) in cases {
        assert_eq!(conclude(records(rows), state, Knowledge::Whole).outcome, *expected, "{rows:?}");
        for knowledge in [Knowledge::Partial, Knowledge::ApacheBroker] {
            let outcome = conclude(records(rows), state, knowledge).outcome;
            assert!(outcome == *expected || outcome.doubt().is_some(), "{rows:?} {knowledge:?}: {outcome:?}");
        }
    }
}

#[test]
fn state_of_a_group_is_right_or_unknown() {
    let waiting = Delivery { is_passed: false, ..passed() };
    let gap = |cause| Delivery { gap: Some(Gap { queue: 0, from: 0, to: 9, time_ms: 9, cause }), ..passed() };
    let filter = |filter| Delivery { filter, ..passed() };
    let unknown = State::Unknown;

    let kinds: [&[Row]; 4] = [&[STORED], &[HALF, STORED], &[TIMER, STORED], &[DELAYED, STORED]];
    let pulled = [("%RETRY%g", "RETRY_TOPIC=T", 1), ("%RETRY%g", "RETRY_TOPIC=T __RESENT_AT=8", 0)];
    let popped = [("%RETRY%g+T", "ORIGIN_GROUP=g", 1), ("%RETRY%g_T", "ORIGIN_GROUP=g __RESENT_AT=8", 0)];

    for [retry, resent] in [pulled, popped] {
        let cases = [
            (vec![], passed(), State::Consumed),
            (vec![], Delivery { is_pulled_by_application: true, ..passed() }, State::Delivered),
            (vec![], waiting.clone(), State::NotYet),
            (vec![], Delivery { is_online: false, ..waiting.clone() }, State::NotOnline),
            (vec![], Delivery { is_in_flight: true, ..waiting.clone() }, State::InFlight),
            (vec![], Delivery { is_in_flight: true, failed: 2, ..waiting.clone() }, State::Retrying),
            (vec![], filter(FilterMatch::None), State::Filtered),
            (vec![], filter(FilterMatch::Some), unknown(Doubt::FiltersDiffer)),
            (vec![], filter(FilterMatch::Unknown), unknown(Doubt::NoHistory)),
            (vec![], gap(GapCause::Skipped), State::Skipped),
            (vec![], gap(GapCause::NoDelivery), unknown(Doubt::NoDelivery)),
            (vec![], gap(GapCause::ResetAfterDelivery), unknown(Doubt::ResetAfterDelivery)),
            (vec![], Delivery { is_broadcasting: true, ..passed() }, unknown(Doubt::Broadcasting)),
            (vec![], Delivery { is_lite: true, ..passed() }, unknown(Doubt::LiteTopic)),
            (vec![], Delivery { hides_retries: true, ..passed() }, unknown(Doubt::RetriesHidden)),
            (vec![(SCHEDULE_TOPIC, "REAL_TOPIC=%RETRY%g RETRY_TOPIC=T", 1)], passed(), State::Retrying),
            (vec![retry], passed(), State::Consumed),
            (vec![retry], gap(GapCause::Skipped), State::Skipped),
            (vec![retry, retry], waiting.clone(), State::Retrying),
            (vec![retry, DEAD], Delivery { rewound_ms: Some(9), ..passed() }, unknown(Doubt::Replayed)),
            (vec![retry, DEAD], passed(), State::DeadLetter),
            (vec![retry, DEAD, resent], waiting.clone(), State::NotYet),
            (vec![retry, DEAD, resent], passed(), State::Consumed),
        ];

        for ((later, delivery, expected), kind) in
            cases.iter().flat_map(|case| kinds.map(|kind| (case, kind)))
        {
            let rows = [kind, later].concat();
            let state =
                |knowledge| conclude(records(&rows), &of_group(delivery.clone()), knowledge).groups[0].state;

            assert_eq!(state(Knowledge::Whole), *expected, "{rows:?} {delivery:?}");
            for state in [Knowledge::Partial, Knowledge::ApacheBroker].map(state) {
                assert!(
                    state == *expected || matches!(state, State::Unknown(_)),
                    "{rows:?} {delivery:?}: {state:?}"
                );
            }
        }
    }
}

#[test]
fn the_doubt_about_an_apache_broker_keeps_its_json_value() {
    assert_eq!(serde_json::json!(Doubt::ApacheBroker), "old_broker");
}

#[test]
fn dead_letter_on_a_broker_group_with_a_slower_clock_is_still_the_last_record() {
    let mut all = records(&[STORED, DEAD, ("%RETRY%g", "RETRY_TOPIC=T", 1)]);
    all[1].broker_name = "other".to_owned();
    assert_eq!(conclude(all, &of_group(passed()), Knowledge::Whole).groups[0].state, State::DeadLetter);
}

#[test]
fn acknowledgement_that_no_listener_may_have_caused_is_not_consumption() {
    let all = records(&[STORED, ("%RETRY%g+T", "ORIGIN_GROUP=g", 2)]);
    let java = of_group(Delivery { has_remoting_consumers: true, ..passed() });
    let state = conclude(all, &java, Knowledge::Whole).groups[0].state;
    assert_eq!(state, State::Unknown(Doubt::MayHaveGivenUp));

    let jms =
        MessageState { groups: [("jms-durable-g".to_owned(), passed())].into(), ..MessageState::default() };
    assert_eq!(
        conclude(records(&[STORED]), &jms, Knowledge::Whole).groups[0].state,
        State::Unknown(Doubt::Gateway)
    );
}
