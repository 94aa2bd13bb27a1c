//! Concludes a message's history from the evidence. The absence of a record proves something only if the search was
//! complete. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use client::message::ReceivedMessage;
use client::resend::is_in_internal_topic;
use protocol::bodies::message_state::{Delivery, FilterMatch};
use protocol::bodies::read_history::GapCause;
use protocol::names::{
    CHECK_MAX_TIME_TOPIC, DLQ_PREFIX, HALF_TOPIC, PENDING_TOPICS, SCHEDULE_TOPIC, TIMER_TOPIC,
};
use protocol::properties::names;

use super::evidence::{Evidence, Report};
use super::records::{Retry, is_recall, number};
use super::{Doubt, Event, History, Outcome, State, Step, Track};

/// A timer that is due for longer than this should have been delivered.
const OVERDUE_MS: i64 = 60_000;

pub(super) fn conclude(evidence: Evidence, now_ms: i64) -> History {
    let records = &evidence.found.records;
    let outcome = outcome(&evidence, now_ms);

    let mut events = send_events(&records.sent);
    if let Some(time_ms) = evidence.main.state.resolved_ms.filter(|_| outcome == Outcome::RolledBack) {
        events.push(Event { time_ms, step: Step::RolledBack, group: None });
    }

    let mut groups = Vec::new();
    for group in BTreeSet::from_iter(evidence.main.state.groups.keys().chain(records.retries.keys())) {
        groups.push(track(&evidence, group));
        events.extend(group_events(&evidence, group));
    }
    events.sort_by_key(|event| event.time_ms);

    History {
        outcome,
        events,
        groups,
        denied_groups: evidence.main.state.denied_groups,
        message: evidence.found.records.main,
        unreachable: evidence.found.unreachable,
    }
}

fn outcome(evidence: &Evidence, now_ms: i64) -> Outcome {
    let records = &evidence.found.records;
    let Report { state, has_only_offsets } = &evidence.main;
    let Some(pending) = records.last_pending() else {
        return if is_recall(&records.main) && records.retries.is_empty() {
            Outcome::Recalled
        } else {
            Outcome::Stored
        };
    };

    if state.is_open {
        return Outcome::Open;
    }
    if let Some(doubt) = missing_records(evidence).or(state.is_topic_deleted.then_some(Doubt::TopicDeleted)) {
        return Outcome::Unknown(doubt);
    }

    // A client's retry may have stored the timer on another broker group too, where the recall has no effect.
    let due = |record: &ReceivedMessage| number(record, names::TIMER_OUT_MS);
    let is_recalled = |timer: &ReceivedMessage| {
        let mut recalls =
            records.sent.iter().filter(|record| is_recall(record) && record.broker_name == timer.broker_name);
        recalls.any(|recall| *has_only_offsets || due(recall) == due(timer))
    };

    match pending.topic.as_str() {
        CHECK_MAX_TIME_TOPIC => Outcome::Discarded,
        HALF_TOPIC if state.resolved_ms.is_some() => Outcome::RolledBack,
        HALF_TOPIC if *has_only_offsets => Outcome::Unknown(Doubt::ApacheBroker),
        HALF_TOPIC => Outcome::Unknown(Doubt::NoResolution),
        TIMER_TOPIC if records.sent.iter().all(is_recalled) => Outcome::Recalled,
        TIMER_TOPIC if due(pending) < Some(now_ms - OVERDUE_MS) => Outcome::Unknown(Doubt::Overdue),
        _ => Outcome::Pending,
    }
}

/// Returns why the message may have records that were not found.
fn missing_records(evidence: &Evidence) -> Option<Doubt> {
    if evidence.found.records.main.property(names::UNIQ_KEY).is_none() {
        return Some(Doubt::NoMessageId);
    }
    (!evidence.found.is_complete).then_some(Doubt::IncompleteSearch)
}

fn track(evidence: &Evidence, group: &str) -> Track {
    let records = &evidence.found.records;
    let last = records.last_retry(group);
    let report = if last.is_some() { evidence.retries.get(group) } else { Some(&evidence.main) };
    let delivery = report.and_then(|report| report.state.groups.get(group));

    let in_topic = evidence.main.state.groups.get(group);
    let is_replayed = |letter: &ReceivedMessage| {
        in_topic.is_some_and(|it| it.is_passed && it.rewound_ms > Some(letter.store_timestamp))
    };

    let state = match (last.map(|last| &last.record), report.zip(delivery)) {
        (Some(last), _) if last.topic.starts_with(DLQ_PREFIX) => {
            if is_replayed(last) {
                State::Unknown(Doubt::Replayed)
            } else {
                State::DeadLetter
            }
        }
        (Some(last), _) if PENDING_TOPICS.contains(&last.topic.as_str()) => State::Retrying,
        (_, None) => State::Unknown(Doubt::RetriesHidden),
        (last, Some((report, delivery))) => {
            let has_failed = last.is_some_and(|last| last.reconsume_times > 0);
            state_of(delivery, has_failed, report.has_only_offsets)
        }
    };

    // A missing retry would turn a failure into a success, and a missing copy would invite a second resend.
    let state = match (state, missing_records(evidence)) {
        (State::Consumed | State::Delivered, Some(doubt))
        | (State::DeadLetter, Some(doubt @ Doubt::IncompleteSearch)) => State::Unknown(doubt),
        (State::Consumed, None) => {
            other_acknowledgement(group, last.map_or(&records.main, |last| &last.record), delivery)
                .map_or(state, State::Unknown)
        }
        _ => state,
    };

    let retries = records.retries.get(group).map_or(&[][..], Vec::as_slice);
    Track {
        group: group.to_owned(),
        state,
        failed: failed_attempts(retries, group)
            .saturating_add(delivery.map_or(0, |delivery| delivery.failed)),
        next_offset: in_topic.and_then(|delivery| delivery.committed),
        clients: in_topic.or(delivery).map_or(0, |delivery| delivery.clients),
        is_resent: last.is_some_and(|last| last.resent_ms.is_some()),
        dead_letter: last.filter(|_| state == State::DeadLetter).map(|last| last.record.clone()),
    }
}

/// Returns why a record may have been acknowledged although no listener has succeeded.
fn other_acknowledgement(
    group: &str,
    record: &ReceivedMessage,
    delivery: Option<&Delivery>,
) -> Option<Doubt> {
    // Gateways give these names to their consumer groups.
    if group.starts_with("jms-")
        || (group.starts_with("mqtt-share-") && crate::mqtt::expires_ms(record).is_some())
    {
        return Some(Doubt::Gateway);
    }

    // Java's POP consumer acknowledges a message above its retry limit, which the broker does not know.
    let is_remoting = delivery.is_some_and(|delivery| delivery.has_remoting_consumers);
    (is_remoting && is_pop_retry(record, group)).then_some(Doubt::MayHaveGivenUp)
}

fn is_pop_retry(record: &ReceivedMessage, group: &str) -> bool {
    record.reconsume_times > 0 && protocol::pop::origin(&record.topic, group).is_some()
}

/// Returns a group's state for the last record that it has to read.
fn state_of(delivery: &Delivery, has_failed: bool, has_only_offsets: bool) -> State {
    if delivery.is_broadcasting {
        return State::Unknown(Doubt::Broadcasting);
    }
    if delivery.is_lite {
        return State::Unknown(Doubt::LiteTopic);
    }

    let is_reached = delivery.is_passed || delivery.is_in_flight;
    if delivery.filter == FilterMatch::None && (is_reached || delivery.is_online) && delivery.gap.is_none() {
        return State::Filtered;
    }

    match delivery.gap.filter(|_| is_reached).map(|gap| gap.cause) {
        Some(GapCause::Skipped) => return State::Skipped,
        Some(GapCause::ResetAfterDelivery) => return State::Unknown(Doubt::ResetAfterDelivery),
        Some(GapCause::NoDelivery) => return State::Unknown(Doubt::NoDelivery),
        Some(GapCause::Rewound) | None => {}
    }

    match delivery.filter {
        _ if !delivery.is_passed && (has_failed || delivery.failed > 0) => State::Retrying,
        _ if !is_reached && delivery.is_online => State::NotYet,
        _ if !is_reached => State::NotOnline,
        _ if has_only_offsets => State::Unknown(Doubt::ApacheBroker),
        FilterMatch::Unknown => State::Unknown(Doubt::NoHistory),
        FilterMatch::Some => State::Unknown(Doubt::FiltersDiffer),
        FilterMatch::None => State::Filtered,
        FilterMatch::All if !delivery.is_passed => State::InFlight,
        FilterMatch::All if delivery.hides_retries => State::Unknown(Doubt::RetriesHidden),
        FilterMatch::All if delivery.is_pulled_by_application => State::Delivered,
        FilterMatch::All => State::Consumed,
    }
}

/// Adds up the failures before and after each resend, which resets a message's own count.
fn failed_attempts(retries: &[Retry], group: &str) -> i32 {
    // A proxy makes the last POP retry a dead letter without delivering it, which also raises the count.
    let is_popped = retries.iter().any(|retry| is_pop_retry(&retry.record, group));
    let retries = retries.iter().filter(|retry| !(is_popped && retry.record.topic.starts_with(DLQ_PREFIX)));

    let mut by_resend = BTreeMap::new();
    for Retry { record, resent_ms } in retries {
        let failed: &mut i32 = by_resend.entry(resent_ms).or_default();
        *failed = record.reconsume_times.max(*failed);
    }
    by_resend.into_values().fold(0, i32::saturating_add)
}

fn send_events(sent: &[ReceivedMessage]) -> Vec<Event> {
    let was_in = |topic: &str| sent.iter().any(|record| record.topic == topic);
    let step = |record: &ReceivedMessage| match record.topic.as_str() {
        HALF_TOPIC => Some(Step::SentInTransaction),
        CHECK_MAX_TIME_TOPIC => Some(Step::Discarded),
        TIMER_TOPIC if is_recall(record) => Some(Step::Recalled),
        TIMER_TOPIC => Some(Step::Scheduled { due_ms: number(record, names::TIMER_OUT_MS)? }),
        SCHEDULE_TOPIC => Some(Step::Delayed { level: number(record, names::DELAY)? }),
        _ if was_in(TIMER_TOPIC) || was_in(SCHEDULE_TOPIC) => Some(Step::Due),
        _ if was_in(HALF_TOPIC) => Some(Step::Committed),
        _ => Some(Step::Sent),
    };

    let mut events: Vec<Event> = Vec::new();
    for record in sent {
        // Brokers copy a pending record forward before retention reaches it.
        let is_new =
            |step: &Step| !is_in_internal_topic(record) || events.iter().all(|event| event.step != *step);
        if let Some(step) = step(record).filter(is_new) {
            events.push(Event { time_ms: record.store_timestamp, step, group: None });
        }
    }
    events
}

fn group_events(evidence: &Evidence, group: &str) -> Vec<Event> {
    let event = |time_ms, step| Event { time_ms, step, group: Some(group.to_owned()) };
    let mut events = Vec::new();
    let mut attempts = BTreeSet::new();

    for Retry { record, resent_ms } in evidence.found.records.retries.get(group).into_iter().flatten() {
        let attempt = record.reconsume_times;
        let is_first = attempts.insert((resent_ms, attempt));
        let step = match attempt {
            _ if record.topic.starts_with(DLQ_PREFIX) => Step::DeadLettered,
            _ if !is_in_internal_topic(record) => Step::ResentToTopic,
            0 if is_first && resent_ms.is_some() => Step::ResentToGroup,
            1.. if is_first || PENDING_TOPICS.contains(&record.topic.as_str()) => Step::Failed { attempt },
            _ => Step::RetryDue,
        };
        events.push(event(record.store_timestamp, step));
    }

    let reports = [&evidence.main].into_iter().chain(evidence.retries.get(group));
    let gaps = reports.filter_map(|report| report.state.groups.get(group)?.gap);
    events.extend(
        gaps.filter(|gap| gap.cause == GapCause::Skipped).map(|gap| event(gap.time_ms, Step::Skipped)),
    );
    events
}
