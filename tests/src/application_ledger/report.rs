//! The result of a run for each client, as a table and as JSON, and the verdict on it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde_json::{Value, json};

use super::record::Record;

/// How many messages of each failure are shown with their history.
const EXAMPLES: usize = 2;

/// What the checker can find about a message in one consumer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// It was acknowledged, but was not consumed and is not in the dead-letter queue at the end.
    Undelivered,
    /// It is a dead letter, although the application never failed to process it.
    DeadWithoutFailure,
    /// It was delivered although its transaction was rolled back, or had not committed yet.
    AfterRollback,
    /// It was consumed, but never from the place with which it was acknowledged.
    Moved,
    /// It was acknowledged with, or delivered from, the place of an earlier message.
    SharedPlace,
    /// It overtook an earlier message with the same key in the same queue.
    Reordered,
    /// It overtook one in another queue.
    ReorderedByMove,
    /// It was delivered again after the application had consumed it.
    Repeated,
    /// It was repeated although `ack()` had succeeded while replication was synchronous.
    RepeatedAfterSyncAck,
    /// The same, while replication was asynchronous.
    RepeatedAfterAsyncAck,
}

/// Which repeats a run may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeats {
    /// Any, for example after a restore.
    Allowed,
    /// All but [`Finding::RepeatedAfterSyncAck`].
    UntilSyncAck,
    /// None, for a run without faults.
    Forbidden,
}

/// The result of a run.
#[derive(Debug, Default)]
pub struct Report {
    pub producers: Vec<ProducerReport>,
    pub consumers: Vec<ConsumerReport>,
    /// Why the record proves nothing, and the violations that clients reported. Each fails the run.
    pub defects: Vec<String>,
}

/// The result of one producer.
#[derive(Debug)]
pub struct ProducerReport {
    pub name: String,
    pub acknowledged: usize,
    /// Sends that failed after the client's own retries.
    pub failed: usize,
    pub longest_pause: Duration,
}

/// The result of one consumer group. It counts messages, not deliveries.
#[derive(Debug)]
pub struct ConsumerReport {
    pub name: String,
    pub consumed: usize,
    pub dead_letters: usize,
    /// The IDs of the messages.
    pub findings: BTreeMap<Finding, Vec<String>>,
    pub longest_pause: Duration,
}

impl Finding {
    const ALL: [Finding; 10] = [
        Finding::Undelivered,
        Finding::DeadWithoutFailure,
        Finding::AfterRollback,
        Finding::Moved,
        Finding::SharedPlace,
        Finding::Reordered,
        Finding::ReorderedByMove,
        Finding::Repeated,
        Finding::RepeatedAfterSyncAck,
        Finding::RepeatedAfterAsyncAck,
    ];

    fn name(self) -> &'static str {
        match self {
            Finding::Undelivered => "undelivered",
            Finding::DeadWithoutFailure => "dead_without_failure",
            Finding::AfterRollback => "after_rollback",
            Finding::Moved => "moved",
            Finding::SharedPlace => "shared_place",
            Finding::Reordered => "reordered",
            Finding::ReorderedByMove => "reordered_by_move",
            Finding::Repeated => "repeated",
            Finding::RepeatedAfterSyncAck => "after_sync_ack",
            Finding::RepeatedAfterAsyncAck => "after_async_ack",
        }
    }

    fn fails(self, repeats: Repeats) -> bool {
        match self {
            Finding::Undelivered
            | Finding::DeadWithoutFailure
            | Finding::AfterRollback
            | Finding::Moved
            | Finding::SharedPlace
            | Finding::Reordered
            | Finding::ReorderedByMove => true,
            Finding::RepeatedAfterSyncAck => repeats != Repeats::Allowed,
            Finding::Repeated | Finding::RepeatedAfterAsyncAck => repeats == Repeats::Forbidden,
        }
    }
}

impl Report {
    /// Returns the number of messages with a finding, summed over the consumer groups.
    pub fn count(&self, finding: Finding) -> usize {
        self.consumers.iter().map(|consumer| consumer.count(finding)).sum()
    }

    /// Returns why the run fails, with the history of the first messages of each failure. The run passes if there is
    /// nothing.
    pub fn failures(&self, record: &Record<'_>, repeats: Repeats) -> Vec<String> {
        let mut failures = self.defects.clone();
        for consumer in &self.consumers {
            for (finding, ids) in consumer.findings.iter().filter(|(finding, _)| finding.fails(repeats)) {
                let mut lines = vec![format!("{}: {} {}", consumer.name, ids.len(), finding.name())];
                for id in ids.iter().take(EXAMPLES) {
                    lines.push(format!("  {id}"));
                    lines.extend(record.history(&consumer.name, id).iter().map(|line| format!("    {line}")));
                }
                failures.push(lines.join("\n"));
            }
        }
        failures
    }

    /// Returns the figures of the table.
    pub fn json(&self) -> Value {
        let producers = self.producers.iter().map(|producer| to_json(&producer.name, &producer.columns()));
        let consumers = self.consumers.iter().map(|consumer| to_json(&consumer.name, &consumer.columns()));
        json!({ "producers": Value::from_iter(producers), "consumers": Value::from_iter(consumers), "defects": self.defects })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, producer) in self.producers.iter().enumerate() {
            write_row(f, (index == 0).then_some("producer"), &producer.name, &producer.columns())?;
        }
        for (index, consumer) in self.consumers.iter().enumerate() {
            write_row(f, (index == 0).then_some("consumer"), &consumer.name, &consumer.columns())?;
        }
        Ok(())
    }
}

/// The figures of one client, with their titles.
type Columns = Vec<(&'static str, usize)>;

impl ProducerReport {
    fn columns(&self) -> Columns {
        let pause_ms = self.longest_pause.as_millis() as usize;
        vec![("acknowledged", self.acknowledged), ("failed", self.failed), ("longest_pause_ms", pause_ms)]
    }
}

impl ConsumerReport {
    pub(super) fn count(&self, finding: Finding) -> usize {
        self.findings.get(&finding).map_or(0, Vec::len)
    }

    fn columns(&self) -> Columns {
        let mut columns = vec![("consumed", self.consumed), ("dead_letters", self.dead_letters)];
        columns.extend(Finding::ALL.map(|finding| (finding.name(), self.count(finding))));
        columns.push(("longest_pause_ms", self.longest_pause.as_millis() as usize));
        columns
    }
}

fn to_json(name: &str, columns: &Columns) -> Value {
    let mut object = Value::from_iter(columns.iter().copied());
    object["name"] = json!(name);
    object
}

/// Writes a client's row, after the row of titles if there is a `heading`.
fn write_row(
    f: &mut fmt::Formatter<'_>,
    heading: Option<&str>,
    name: &str,
    columns: &Columns,
) -> fmt::Result {
    if let Some(heading) = heading {
        let titles = Vec::from_iter(columns.iter().map(|(title, _)| *title));
        writeln!(f, "{heading:20} {}", titles.join(" "))?;
    }

    let cells = Vec::from_iter(columns.iter().map(|(title, value)| format!("{value:0$}", title.len())));
    writeln!(f, "{name:20} {}", cells.join(" "))
}
