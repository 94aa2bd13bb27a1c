//! The warnings that a running broker reports to administrators.
//!
//! In JSON, a warning is an object with its `reason`, its fields and its English `text`. The fields hold nothing that
//! changes often, because each change causes a status write by the operator.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Holder;

/// Maximum number of consumer groups that a warning names.
const MAX_NAMED_GROUPS: usize = 3;

/// A warning. The variant names are the reasons of `docs/troubleshooting.md`. It is displayed as `Reason: text`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", tag = "reason", rename_all_fields = "camelCase")]
pub enum Warning {
    ClockSkew {
        problem: ClockProblem,
    },
    ConnectionLimit {
        max_connections: usize,
    },
    DeadLetters(NamedGroups),
    DeletedUnread(NamedGroups),
    /// An operation has lasted longer than `stalled_ms`. Without that field, writes fail.
    DiskFailing {
        stalled_ms: Option<u64>,
    },
    LogDamaged(LogDamage),
    /// Messages are older than their retention time, and cannot be deleted.
    LogHeld {
        holder: Holder,
    },
    LogIncomplete,
    LogRepaired,
    PossibleLoss {
        file: String,
    },
    StoragePressure,
    TableDamaged {
        table: String,
        file: String,
    },
    TableNearLimit {
        percent: usize,
        limits: Vec<TableLimit>,
    },
    TransactionsUndecided {
        minutes: u64,
    },
    /// A warning of a later release.
    #[serde(untagged)]
    Other {
        reason: String,
        text: String,
    },
}

/// How a broker's clock is wrong, by more than a minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClockProblem {
    Ahead,
    Behind,
    LogEndsInFuture,
}

/// The first of the consumer groups that a warning is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NamedGroups {
    pub groups: Vec<String>,
    pub has_more: bool,
}

/// The messages that a damaged log cannot serve.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LogDamage {
    /// The log is intact again, and only the index lacks the messages.
    pub is_repaired: bool,
    pub unreadable: Vec<UnreadableRange>,
    /// The broker's log output lists further ranges.
    pub has_more: bool,
    /// A part of the log is not indexed, so its queues are unknown.
    pub has_hole: bool,
}

/// Consecutive messages of a queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UnreadableRange {
    pub topic: String,
    pub queue: u32,
    pub first_offset: u64,
    pub last_offset: u64,
}

/// A setting that limits a table, with its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableLimit {
    pub setting: String,
    pub limit: usize,
}

impl Warning {
    /// Reasons that are shown but leave a cluster healthy. Every other reason is a fault, also one of a later release.
    pub const ADVISORY: [&str; 6] = [
        "DeadLetters",
        "DeletedUnread",
        "LogHeld",
        "LogRepaired",
        "StoragePressure",
        "TransactionsUndecided",
    ];

    /// Returns the entries of a broker's runtime statistics that hold its warnings. `attention` is for readers of
    /// `mqadmin brokerStatus`.
    pub fn to_stats(warnings: &[Warning]) -> [(&'static str, String); 2] {
        let texts = Vec::from_iter(warnings.iter().map(Warning::to_string));
        [("attention", texts.join("; ")), ("warnings", serde_json::json!(warnings).to_string())]
    }

    /// Returns the warnings in the runtime statistics of a broker. Apache's broker has none.
    pub fn from_stats(stats: &BTreeMap<String, String>) -> Vec<Warning> {
        stats.get("warnings").and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    /// Returns whether the cluster is healthy despite this warning.
    pub fn is_advisory(&self) -> bool {
        self.reason().is_empty() || Warning::ADVISORY.contains(&self.reason())
    }

    /// Returns the word that conditions, events and metrics use.
    pub fn reason(&self) -> &str {
        match self {
            Warning::ClockSkew { .. } => "ClockSkew",
            Warning::ConnectionLimit { .. } => "ConnectionLimit",
            Warning::DeadLetters(_) => "DeadLetters",
            Warning::DeletedUnread(_) => "DeletedUnread",
            Warning::DiskFailing { .. } => "DiskFailing",
            Warning::LogDamaged(_) => "LogDamaged",
            Warning::LogHeld { .. } => "LogHeld",
            Warning::LogIncomplete => "LogIncomplete",
            Warning::LogRepaired => "LogRepaired",
            Warning::PossibleLoss { .. } => "PossibleLoss",
            Warning::StoragePressure => "StoragePressure",
            Warning::TableDamaged { .. } => "TableDamaged",
            Warning::TableNearLimit { .. } => "TableNearLimit",
            Warning::TransactionsUndecided { .. } => "TransactionsUndecided",
            Warning::Other { reason, .. } => reason,
        }
    }

    /// Returns the description, followed by the command if there is one.
    pub fn text(&self) -> String {
        match self.command() {
            Some(command) => format!("{}, see {command}", self.description()),
            None => self.description(),
        }
    }

    /// Returns the command that shows the details.
    pub fn command(&self) -> Option<String> {
        match self {
            Warning::DeadLetters(named) => {
                Some(format!("gantry dead-letters show {}", named.groups.first()?))
            }
            Warning::DeletedUnread(named) => Some(format!("gantry group describe {}", named.groups.first()?)),
            Warning::TransactionsUndecided { .. } => Some("gantry transaction list".to_owned()),
            _ => None,
        }
    }

    /// Returns what is wrong, in English.
    pub fn description(&self) -> String {
        match self {
            Warning::ClockSkew { problem } => {
                let problem = match problem {
                    ClockProblem::Ahead => "the wall clock is more than a minute ahead and is not used",
                    ClockProblem::Behind => "the wall clock is more than a minute behind and is not used",
                    ClockProblem::LogEndsInFuture => {
                        "the last message was stored more than a minute in the future"
                    }
                };
                format!("{problem}, check the time synchronization of the group's machines")
            }
            Warning::ConnectionLimit { max_connections } => format!(
                "connections were refused within the last minute, raise maxConnections={max_connections} or the \
                 limit on open files"
            ),
            Warning::DeadLetters(groups) => {
                format!("consumers of {groups} moved messages to the dead-letter queue within the last hour")
            }
            Warning::DeletedUnread(groups) => {
                format!("within the last 24 hours, retention deleted messages that {groups} had not consumed")
            }
            Warning::DiskFailing { stalled_ms: Some(ms) } => format!(
                "a read, write or sync has not returned for more than {:?}; check the volume and its node",
                Duration::from_millis(*ms)
            ),
            Warning::DiskFailing { stalled_ms: None } => {
                "writes fail with an I/O error; check the volume and its node".to_owned()
            }
            Warning::LogDamaged(damage) => damage.to_string(),
            Warning::LogHeld { holder } => {
                format!(
                    "{holder}; until then, messages stay beyond their retention time and fill the storage"
                )
            }
            Warning::LogIncomplete => {
                "this replica lacks old segments that its master has; it copies them when its disk has room"
                    .to_owned()
            }
            Warning::LogRepaired => {
                "damaged data was restored from another replica within the last hour; check the volume"
                    .to_owned()
            }
            Warning::PossibleLoss { file } => format!(
                "messages that may have been acknowledged were truncated from the log and are kept in {file}; \
                 remove that file after recovering them"
            ),
            Warning::StoragePressure => {
                "the disk was so full that messages younger than fileReservedTime were deleted within the \
                 last 24 hours, read or not"
                    .to_owned()
            }
            Warning::TableDamaged { table, file } => format!(
                "{table} may lack entries, and no other replica has supplied them; compare with {file}, then \
                 remove that file"
            ),
            Warning::TableNearLimit { percent, limits } => format!(
                "at least {percent} % of {} is used, delete unused topics and groups or raise the limit",
                Vec::from_iter(limits.iter().map(TableLimit::to_string)).join(" and ")
            ),
            Warning::TransactionsUndecided { minutes } => {
                format!("transactions have been unresolved for {minutes} minutes")
            }
            Warning::Other { text, .. } => text.clone(),
        }
    }
}

impl NamedGroups {
    /// Names the first few of some consumer groups. Returns `None` if there are none.
    pub fn first_of(all: &[String]) -> Option<NamedGroups> {
        let groups = all.iter().take(MAX_NAMED_GROUPS).cloned().collect();
        (!all.is_empty()).then_some(NamedGroups { groups, has_more: all.len() > MAX_NAMED_GROUPS })
    }
}

impl Serialize for Warning {
    /// Adds the text to the derived form, for readers that do not know the variant.
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let mut object =
            Warning::serialize(self, serde_json::value::Serializer).map_err(serde::ser::Error::custom)?;
        object["text"] = self.text().into();
        object.serialize(out)
    }
}

impl<'de> Deserialize<'de> for Warning {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Warning, D::Error> {
        // This is the inherent function that `remote = "Self"` derives.
        Warning::deserialize(input)
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.reason() {
            "" => out.write_str(&self.text()),
            reason => write!(out, "{reason}: {}", self.text()),
        }
    }
}

impl fmt::Display for NamedGroups {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}{}", self.groups.join(", "), if self.has_more { " and others" } else { "" })
    }
}

impl fmt::Display for LogDamage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut named = Vec::from_iter(self.unreadable.iter().map(UnreadableRange::to_string));
        named.extend(self.has_more.then(|| "and others listed in the broker's log".to_owned()));
        named.extend(self.has_hole.then(|| "possibly the first or last ones of any queue".to_owned()));
        let affected = if named.is_empty() { "none that is in a queue".to_owned() } else { named.join(", ") };

        let problem = if self.is_repaired {
            "a range of the log was repaired after this broker's start, restart the broker to index it"
        } else {
            "no other replica has supplied a damaged range of the log"
        };
        write!(out, "{problem}; messages that cannot be read: {affected}")
    }
}

impl fmt::Display for UnreadableRange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let UnreadableRange { topic, queue, first_offset, last_offset } = self;
        write!(out, "{topic} queue {queue} offsets {first_offset} to {last_offset}")
    }
}

impl fmt::Display for TableLimit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}={}", self.setting, self.limit)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn all() -> Vec<Warning> {
        let groups = NamedGroups::first_of(&["G".to_owned()]).unwrap();
        let range = UnreadableRange { topic: "T".to_owned(), queue: 1, first_offset: 2, last_offset: 3 };
        let limit = TableLimit { setting: "maxTopics".to_owned(), limit: 9 };
        vec![
            Warning::ClockSkew { problem: ClockProblem::Ahead },
            Warning::ConnectionLimit { max_connections: 5 },
            Warning::DeadLetters(groups.clone()),
            Warning::DeletedUnread(groups),
            Warning::DiskFailing { stalled_ms: Some(1_500) },
            Warning::DiskFailing { stalled_ms: None },
            Warning::LogDamaged(LogDamage { unreadable: vec![range], ..LogDamage::default() }),
            Warning::LogHeld { holder: Holder::Group { group: "G".to_owned(), topic: "T".to_owned() } },
            Warning::LogIncomplete,
            Warning::LogRepaired,
            Warning::PossibleLoss { file: "f".to_owned() },
            Warning::StoragePressure,
            Warning::TableDamaged { table: "users".to_owned(), file: "f".to_owned() },
            Warning::TableNearLimit { percent: 80, limits: vec![limit] },
            Warning::TransactionsUndecided { minutes: 10 },
        ]
    }

    fn other(reason: &str, text: &str) -> Warning {
        Warning::Other { reason: reason.to_owned(), text: text.to_owned() }
    }

    #[test]
    fn typed_form_and_text_give_the_same_reasons() {
        let stats = BTreeMap::from(Warning::to_stats(&all()).map(|(key, value)| (key.to_owned(), value)));
        assert_eq!(Warning::from_stats(&stats), all());

        let text =
            |warning: &Warning| format!("{}: {}", json!(warning)["reason"].as_str().unwrap(), warning.text());
        assert_eq!(stats["attention"], Vec::from_iter(all().iter().map(text)).join("; "));
    }

    #[test]
    fn json_has_the_reason_the_fields_and_the_text() {
        let text = "a read, write or sync has not returned for more than 1.5s; check the volume and its node";
        assert_eq!(
            json!(Warning::DiskFailing { stalled_ms: Some(1_500) }),
            json!({ "reason": "DiskFailing", "stalledMs": 1_500, "text": text })
        );
    }

    #[test]
    fn unknown_reasons_values_and_fields_are_accepted() {
        let later = json!([
            { "reason": "Later", "count": 1, "text": "a" },
            { "reason": "ClockSkew", "problem": "Later", "text": "b" },
            { "reason": "LogRepaired", "bytes": 1, "text": "c" },
        ]);
        let read: Vec<Warning> = serde_json::from_value(later).unwrap();

        assert_eq!(read, [other("Later", "a"), other("ClockSkew", "b"), Warning::LogRepaired]);
        assert_eq!(Vec::from_iter(read.iter().map(Warning::is_advisory)), [false, false, true]);
    }
}
