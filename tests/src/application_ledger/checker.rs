//! Compares what the producers sent with what each consumer group received. Does no I/O.

use std::collections::BTreeMap;

use super::messages::{Message, Messages, Receipts};
use super::record::{Entry, Record, SendKind};
use super::report::{ConsumerReport, Finding, ProducerReport, Report};
use super::{order, pauses, places};

const SHOWN_VIOLATIONS: usize = 10;

/// Checks a record. An unfinished one gets a report too, which has a defect.
pub fn check(record: &Record<'_>) -> Report {
    let mut report = check_running(record, usize::MAX);
    report.defects.splice(..0, record.incompleteness().map(str::to_owned));
    report
}

/// Checks the record of a run that continues. Only the messages that were acknowledged in its first `due_lines` lines can
/// be undelivered.
pub fn check_running(record: &Record<'_>, due_lines: usize) -> Report {
    let messages = Messages::of(record);
    let mut report = Report::default();

    for line in &record.lines {
        match line.entry {
            Entry::Producer { name, .. } => report.producers.push(check_producer(record, name)),
            Entry::Consumer { group, topic } => {
                let of_topic = Vec::from_iter(messages.all.iter().filter(|message| message.topic == topic));
                report.consumers.push(check_consumer(record, group, &of_topic, due_lines));
            }
            _ => {}
        }
    }

    report.defects = defects(record, &messages, &report);
    report
}

fn check_producer(record: &Record<'_>, name: &str) -> ProducerReport {
    let entries = || record.lines.iter().map(|line| line.entry);

    ProducerReport {
        name: name.to_owned(),
        acknowledged: entries()
            .filter(|e| matches!(e, Entry::Sent { producer, .. } if *producer == name))
            .count(),
        failed: entries()
            .filter(|entry| matches!(entry, Entry::Unsent { producer, .. } if *producer == name))
            .count(),
        longest_pause: pauses::of_producer(record, name),
    }
}

fn check_consumer(
    record: &Record<'_>,
    group: &str,
    messages: &[&Message<'_>],
    due_lines: usize,
) -> ConsumerReport {
    let of_single_messages = messages.iter().flat_map(|message| {
        findings(message, message.receipts(group), due_lines).map(|finding| (finding, message.id))
    });
    let of_several = order::overtakers(messages, group).into_iter().chain(places::misplaced(messages, group));
    let mut found = BTreeMap::<Finding, Vec<String>>::new();
    for (finding, id) in of_single_messages.chain(of_several) {
        found.entry(finding).or_default().push(id.to_owned());
    }

    let receipts = || messages.iter().map(|message| message.receipts(group));
    ConsumerReport {
        name: group.to_owned(),
        consumed: receipts().filter(|receipts| receipts.first_success.is_some()).count(),
        dead_letters: receipts().filter(|receipts| receipts.is_dead).count(),
        findings: found,
        longest_pause: pauses::of_consumer(record, group),
    }
}

fn findings(
    message: &Message<'_>,
    receipts: &Receipts,
    due_lines: usize,
) -> impl Iterator<Item = Finding> + use<> {
    let is_due = message.is_promised() && message.acknowledged_at.is_some_and(|at| at < due_lines);
    let is_undelivered = is_due && receipts.first_success.is_none() && !receipts.is_dead;
    let is_uncommitted = message.kind == SendKind::Transaction
        && receipts.deliveries.first().is_some_and(|first| message.committed_at.is_none_or(|at| at > *first));
    let is_repeated = receipts.first_success.is_some_and(|first| receipts.deliveries.last() != Some(&first));

    let all = [
        is_undelivered.then_some(Finding::Undelivered),
        (receipts.is_dead && !receipts.has_failed).then_some(Finding::DeadWithoutFailure),
        is_uncommitted.then_some(Finding::AfterRollback),
        is_repeated.then_some(Finding::Repeated),
        repeat_after_ack(message, receipts),
    ];
    all.into_iter().flatten()
}

/// Each stored copy needs its own acknowledgement, so only a delivery after that many is the cluster's repeat.
fn repeat_after_ack(message: &Message<'_>, receipts: &Receipts) -> Option<Finding> {
    let last = *receipts.deliveries.last()?;
    let copies = message.places.len().max(1);
    let earlier = || receipts.acks.iter().filter(|ack| ack.at < last);

    if earlier().filter(|ack| ack.is_sync).count() >= copies {
        return Some(Finding::RepeatedAfterSyncAck);
    }
    (earlier().count() >= copies).then_some(Finding::RepeatedAfterAsyncAck)
}

/// Returns the reasons why a run fails, even without a finding.
fn defects(record: &Record<'_>, messages: &Messages<'_>, report: &Report) -> Vec<String> {
    let violations = record.lines.iter().filter(|line| line.entry == Entry::Violation);
    let mut defects = Vec::from_iter(violations.take(SHOWN_VIOLATIONS).map(|line| line.text.to_owned()));
    if report.producers.is_empty() || report.consumers.is_empty() {
        defects.push("the record declares no producer or no consumer".to_owned());
    }
    if let Some(id) = messages.unknown.first() {
        defects.push(format!("{} messages were never sent, such as {id}", messages.unknown.len()));
    }

    let idle_producers = report.producers.iter().filter(|producer| producer.acknowledged == 0);
    defects.extend(idle_producers.map(|producer| format!("{} sent nothing", producer.name)));
    let idle_consumers = report.consumers.iter().filter(|consumer| consumer.consumed == 0);
    defects.extend(idle_consumers.map(|consumer| format!("{} consumed nothing", consumer.name)));
    defects
}

#[cfg(test)]
mod tests;
