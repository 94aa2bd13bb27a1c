//! How full each broker's disk is, and when that will cost messages. `forecast` computes, and `topics` finds out what
//! takes the space. Each takes one request per broker.

use std::collections::BTreeMap;
use std::fmt;

use client::replica::TABLE_TIMEOUT;
use client::{Call, Connections, RequestError, broker};
use futures_util::future::join_all;
use protocol::bodies::disk_usage::DiskUsage;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::reasons::Holder;
use protocol::requests::NoFields;
use serde::Serialize;

use crate::format::{self, error_chain};
use crate::health::Row;
use crate::managed::{Managed, pod_name};

mod forecast;
mod topics;

pub use forecast::{Due, Forecast};
pub use topics::{TopicBytes, TopicUsage, topics};

/// The disk of one broker. `None` means unknown.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Disk {
    pub group: String,
    pub id: i64,
    pub role: &'static str,
    pub address: String,
    pub pod: Option<String>,
    pub used_percent: Option<i64>,
    pub used_bytes: Option<u64>,
    pub total_bytes: Option<u64>,
    pub log_bytes: Option<u64>,
    /// The store time of the oldest message on the disk. Also `None` for an empty log.
    pub oldest_ms: Option<i64>,
    #[serde(flatten)]
    pub forecast: Forecast,
    pub notes: Vec<Note>,
}

/// Why a value is unknown, or what else a reader must know about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "reason", rename_all = "snake_case")]
pub enum Note {
    Unreachable,
    Denied,
    /// A Java broker.
    Unsupported,
    Failed {
        error: String,
    },
    /// The broker has not run long enough to know its rate.
    JustStarted,
    /// Early deletion loses nothing.
    Archived,
    ArchiveBehind,
    PendingMessages,
    /// Messages stay beyond their retention time.
    LogHeld {
        holder: Holder,
    },
    DeletedEarly {
        time_ms: i64,
    },
    TopicsOmitted {
        count: u64,
    },
    TopicsUnmeasured {
        count: u64,
    },
}

/// Queries all brokers concurrently.
pub async fn read(connections: &Connections, brokers: &[Row], managed: Option<Managed<'_>>) -> Vec<Disk> {
    let queries = brokers.iter().map(|row| query::<DiskUsage>(connections, row, RequestCode::GET_DISK_USAGE));
    let usages = join_all(queries).await;

    // Only a master knows the readers and whether uploads fail, but its slaves keep the same part of the log.
    let mut by_group = BTreeMap::<&str, DiskUsage>::new();
    for (row, usage) in
        brokers.iter().zip(&usages).filter_map(|(row, usage)| Some((row, usage.as_ref().ok()?)))
    {
        let known = by_group.entry(&row.group).or_default();
        known.is_archive_behind |= usage.is_archive_behind;
        known.is_consumed |= usage.is_consumed;
        known.holder = known.holder.take().or_else(|| usage.holder.clone());
    }

    join_all(brokers.iter().zip(usages).map(async |(row, usage)| {
        let disk = Disk {
            group: row.group.clone(),
            id: row.id,
            role: row.role,
            address: row.address.clone(),
            pod: pod_name(row, managed),
            used_percent: row.disk_used_percent,
            ..Disk::default()
        };
        match usage {
            Ok(usage) => {
                let DiskUsage { is_archive_behind, is_consumed, holder, .. } =
                    by_group[row.group.as_str()].clone();
                disk.with_usage(&DiskUsage { is_archive_behind, is_consumed, holder, ..usage })
            }
            Err(Note::Unsupported) => {
                Disk { oldest_ms: oldest_ms(connections, row).await, notes: vec![Note::Unsupported], ..disk }
            }
            Err(note) => Disk { notes: vec![note], ..disk },
        }
    }))
    .await
}

impl Disk {
    /// Returns the name of the broker's pod, and otherwise its address.
    pub fn name(&self) -> &str {
        self.pod.as_deref().unwrap_or(&self.address)
    }

    fn with_usage(self, usage: &DiskUsage) -> Disk {
        let fullest = usage.volumes.iter().max_by_key(|volume| forecast::used_percent(volume));
        let (forecast, notes) = forecast::forecast(usage);
        Disk {
            used_percent: fullest.map(|volume| forecast::used_percent(volume).into()),
            used_bytes: fullest.map(|volume| volume.used_bytes),
            total_bytes: fullest.map(|volume| volume.total_bytes),
            log_bytes: Some(usage.log_end.saturating_sub(usage.log_begin)),
            oldest_ms: usage.oldest_ms,
            forecast,
            notes,
            ..self
        }
    }
}

impl Note {
    /// Returns whether the broker should have responded, and has not.
    pub fn is_failure(&self) -> bool {
        matches!(self, Note::Unreachable | Note::Denied | Note::Failed { .. })
    }
}

impl fmt::Display for Note {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Note::Unreachable => write!(out, "no response; see gantry status"),
            Note::Denied => write!(out, "disk usage needs the Get permission on the cluster"),
            Note::Unsupported => {
                write!(out, "Java brokers report neither growth nor bytes per topic")
            }
            Note::Failed { error } => write!(out, "{error}"),
            Note::JustStarted => write!(
                out,
                "growth is unknown just after a start or while a slave catches up; try again in 20 s"
            ),
            Note::Archived => {
                write!(out, "only archived messages are deleted, and consumers can still read them")
            }
            Note::ArchiveBehind => write!(
                out,
                "the archive is failing or behind, and the forecast assumes that nothing more is archived; see gantry archive status"
            ),
            Note::LogHeld { holder } => write!(out, "{holder}"),
            Note::PendingMessages => write!(
                out,
                "pending delayed or transactional messages keep the oldest file from being deleted"
            ),
            Note::DeletedEarly { time_ms } => {
                write!(out, "messages were deleted before they expired, last at {}", format::utc(*time_ms))
            }
            Note::TopicsOmitted { count } => write!(out, "the smallest topics are not counted: {count}"),
            Note::TopicsUnmeasured { count } => {
                write!(out, "topics whose index could not be read in time: {count}; try again")
            }
        }
    }
}

async fn query<T: JsonBody>(connections: &Connections, row: &Row, code: RequestCode) -> Result<T, Note> {
    if !row.reachable {
        return Err(Note::Unreachable);
    }
    if row.denied {
        return Err(Note::Denied);
    }

    let request =
        |client| async move { Call { client: &client, code, timeout: TABLE_TIMEOUT }.json(&NoFields).await };
    connections.call(&row.address, request).await.map_err(|error: RequestError| match error.response_code() {
        // The row proves the permission. So a denial means that the broker does not know the request.
        Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED | ResponseCode::NO_PERMISSION) => Note::Unsupported,
        _ => Note::Failed { error: error_chain(&error) },
    })
}

async fn oldest_ms(connections: &Connections, row: &Row) -> Option<i64> {
    let stats = broker::runtime_info(&connections.to(&row.address).await.ok()?).await.ok()?;
    stats.get("earliestMessageTimeStamp")?.parse().ok().filter(|ms| *ms > 0)
}

#[cfg(test)]
mod tests {
    use client::mock_server::{self, MockResponse};

    use super::*;

    #[tokio::test]
    async fn broker_without_an_answer_is_unknown_with_the_reason() {
        let address =
            mock_server::start(|_| MockResponse::error(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, "no")).await;
        let java = Row { address, reachable: true, disk_used_percent: Some(40), ..Row::default() };
        let denied = Row { denied: true, reachable: true, ..Row::default() };
        let connections = Connections::default();

        for (row, note) in
            [(java, Note::Unsupported), (denied, Note::Denied), (Row::default(), Note::Unreachable)]
        {
            let rows = [row];
            let disk = read(&connections, &rows, None).await.remove(0);
            assert_eq!(disk.used_percent, rows[0].disk_used_percent);
            assert_eq!((disk.forecast.rejection, disk.notes), (Due::Unknown, vec![note.clone()]));
            assert_eq!(topics(&connections, &rows).await.notes, [(String::new(), note)]);
        }
    }
}
