//! The past failovers and switchovers of all broker groups, and what may be missing from that history.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use client::Connections;
use client::controllers::{self, StateError};
use client::routes::Routes;
use manifest::cluster::status::LastFailover;
use manifest::units::parse_duration;
use planner::Timestamp;
use protocol::bodies::replicas_info::ReplicasInfo;
use serde::Serialize;

use crate::health::observe;
use crate::managed::{Managed, Replica};
use crate::{AdminError, format};

/// Long enough to reach the controllers through Kubernetes' API server.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);

/// The known changes of master.
#[derive(Debug, PartialEq, Eq)]
pub struct History {
    /// The newest first.
    pub failovers: Vec<Failover>,
    /// Empty if the list is complete.
    pub gaps: Vec<Gap>,
}

/// A change of master.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Failover {
    pub group: String,
    pub epoch: u64,
    /// When the former master was lost.
    pub time_ms: i64,
    pub from: Option<Replica>,
    pub to: Replica,
    /// One word, as in `gantry controllers`.
    pub cause: String,
    pub possible_loss: bool,
    pub elected_after_ms: i64,
    /// `None` if the new master has not accepted messages.
    pub writable_after_ms: Option<i64>,
}

/// Why a history may be incomplete.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "reason", rename_all = "snake_case")]
pub enum Gap {
    /// The masters are fixed, or Apache RocketMQ elects them.
    NoControllers,
    /// Only brokers know where the controllers are.
    NoBrokers,
    Denied,
    NoLeader,
    /// The controllers have dropped older entries, were rebuilt, or ran a release that kept none.
    NotKept {
        group: String,
        before_ms: Option<i64>,
    },
}

/// Reads the history from the controllers that the brokers name.
///
/// # Errors
/// No name server responds, or the cluster is unknown.
pub async fn read(routes: &Routes, managed: Option<Managed<'_>>) -> Result<History, AdminError> {
    let (groups, gap) = match controller_lists(routes).await? {
        Ok(lists) => elections(routes.connections(), &lists).await,
        Err(gap) => (BTreeMap::new(), Some(gap)),
    };
    Ok(History { failovers: list(&groups, managed), gaps: gap.into_iter().chain(gaps(&groups)).collect() })
}

/// Returns the distinct lists of controllers that the brokers name, or why there is none.
///
/// # Errors
/// As [`read`].
pub async fn controller_lists(routes: &Routes) -> Result<Result<BTreeSet<String>, Gap>, AdminError> {
    let brokers = observe(routes, routes.cluster()).await?;
    let reports = || brokers.iter().filter_map(|broker| broker.report.as_ref().ok());
    let lists =
        BTreeSet::from_iter(reports().filter_map(|report| report.stats.get(controllers::ADDRESSES).cloned()));

    Ok(match reports().next() {
        Some(_) if lists.is_empty() => Err(Gap::NoControllers),
        Some(_) => Ok(lists),
        None if brokers.iter().any(|broker| broker.denied) => Err(Gap::Denied),
        None => Err(Gap::NoBrokers),
    })
}

/// Returns what the controllers know about each broker group, and why some of them could not be read.
pub async fn elections(
    connections: &Connections,
    lists: &BTreeSet<String>,
) -> (BTreeMap<String, ReplicasInfo>, Option<Gap>) {
    let mut groups = BTreeMap::new();
    let mut gap = None;
    for list in lists {
        match controllers::state_within(connections, list, CONTROLLER_TIMEOUT).await {
            Ok(known) => groups.extend(known),
            Err(StateError::Denied) => gap = Some(Gap::Denied),
            Err(StateError::NoLeader) => gap = Some(Gap::NoLeader),
        }
    }
    (groups, gap)
}

/// Finds the broker groups whose epochs show more changes of master than the controllers have kept.
pub fn gaps(groups: &BTreeMap<String, ReplicasInfo>) -> Vec<Gap> {
    let gap = |(group, info): (&String, &ReplicasInfo)| {
        let oldest = info.failovers.first();
        let epoch_before =
            oldest.map_or(info.master_epoch.unsigned_abs().into(), |kept| kept.epoch.saturating_sub(1));
        let before_ms = oldest.map(|kept| kept.missed_ms.cast_signed());
        // The first master has epoch 1.
        (epoch_before > 1).then(|| Gap::NotKept { group: group.clone(), before_ms })
    };
    groups.iter().filter_map(gap).collect()
}

/// Returns the failovers that the controllers have kept and those in the status, the newest first. The status is the
/// only source if the controllers cannot be read or have lost their state.
pub fn list(groups: &BTreeMap<String, ReplicasInfo>, managed: Option<Managed>) -> Vec<Failover> {
    let mut all = Vec::new();
    for (group, info) in groups {
        all.extend(info.failovers.iter().map(|failover| {
            let after = |ms: u64| ms.saturating_sub(failover.missed_ms).cast_signed();
            Failover {
                group: group.clone(),
                epoch: failover.epoch,
                time_ms: failover.missed_ms.cast_signed(),
                from: failover.from.map(|replica| Replica::find(managed, group, replica)),
                to: Replica::find(managed, group, failover.to),
                cause: failover.cause.clone(),
                possible_loss: failover.possible_loss,
                elected_after_ms: after(failover.elected_ms),
                writable_after_ms: failover.writable_ms.map(after),
            }
        }));
    }
    if let Some(managed) = managed {
        let reported = [&managed.status.last_failover, &managed.status.lossy_failover];
        for failover in reported.into_iter().flatten().filter_map(|last| from_status(managed, last)) {
            if !all.iter().any(|known| (&known.group, known.epoch) == (&failover.group, failover.epoch)) {
                all.push(failover);
            }
        }
    }
    all.sort_by_key(|failover| Reverse((failover.time_ms, failover.epoch)));
    all
}

fn from_status(managed: Managed, last: &LastFailover) -> Option<Failover> {
    let group = &managed.groups().find(|group| group.index == last.group)?.name;
    let replica =
        |pod: &str| Some(Replica::find(Some(managed), group, pod.rsplit('-').next()?.parse().ok()?));
    let ms = |text: &str| i64::try_from(parse_duration(text).filter(|_| !text.is_empty())?.as_millis()).ok();
    Some(Failover {
        group: group.clone(),
        epoch: last.epoch.unsigned_abs(),
        time_ms: last.at.parse::<Timestamp>().ok()?.as_millisecond(),
        from: replica(&last.from),
        to: replica(&last.to)?,
        cause: last.cause.clone(),
        possible_loss: last.possible_loss,
        elected_after_ms: ms(&last.elected)?,
        writable_after_ms: ms(&last.writable),
    })
}

impl History {
    /// Keeps what concerns the time from `since_ms` on, including an outage that began earlier.
    pub fn retain_since(&mut self, since_ms: i64) {
        let mut groups = std::collections::BTreeSet::new();
        self.failovers.retain(|failover| {
            let is_newest = groups.insert(failover.group.clone());
            let outage_ms = failover.writable_after_ms.unwrap_or(failover.elected_after_ms);
            failover.time_ms.saturating_add(outage_ms) >= since_ms
                || (is_newest && failover.writable_after_ms.is_none())
        });
        self.gaps.retain(|gap| !matches!(gap, Gap::NotKept { before_ms: Some(ms), .. } if *ms <= since_ms));
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Gap::NoControllers => write!(
                out,
                "no broker names a Gantry controller: the masters are fixed, or Apache RocketMQ elects them and keeps no history"
            ),
            Gap::NoBrokers => write!(out, "no broker responds, so the controllers cannot be found"),
            Gap::Denied => write!(out, "only a super user may read the controllers; add --user"),
            Gap::NoLeader => {
                write!(out, "the controllers have no leader, or their port cannot be reached from here")
            }
            Gap::NotKept { group, before_ms: Some(ms) } => {
                write!(out, "the controllers have no history of {group} before {}", format::utc(*ms))
            }
            Gap::NotKept { group, before_ms: None } => {
                write!(out, "the controllers have no history of {group}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use manifest::cluster::ClusterStatus;
    use serde_json::{Value, json};

    use super::*;

    fn status() -> ClusterStatus {
        let status = json!({
            "brokers": { "groupStatuses": [{ "index": 3, "name": "east" }] },
            "lastFailover": {
                "group": 3, "from": "mq-broker-3-0", "to": "mq-broker-3-1", "epoch": 5, "cause": "MasterSilent",
                "at": "1970-01-01T00:00:09Z", "elected": "3s200ms", "writable": "",
            },
        });
        serde_json::from_value(status).unwrap()
    }

    fn each(list: impl Serialize, fields: &[&str]) -> Value {
        let pick = |item: &Value| Value::from_iter(fields.iter().map(|field| item.pointer(field).cloned()));
        json!(list).as_array().unwrap().iter().map(pick).collect()
    }

    #[test]
    fn the_last_failover_of_the_status_is_listed_once() {
        let status = status();
        let listed = |kept: Value| {
            let groups = serde_json::from_value(json!({ "east": { "failovers": kept } })).unwrap();
            let fields = [
                "/epoch",
                "/time_ms",
                "/from/name",
                "/to/replica",
                "/elected_after_ms",
                "/writable_after_ms",
            ];
            each(list(&groups, Some(Managed { name: "mq", status: &status })), &fields)
        };
        let earlier =
            json!({ "epoch": 4, "to": 0, "missedMs": 1_000, "electedMs": 1_050, "writableMs": 1_200 });
        let last = json!({ "epoch": 5, "from": 0, "to": 1, "missedMs": 9_000, "electedMs": 12_200 });
        let expected = json!([[5, 9_000, "mq-broker-3-0", 1, 3_200, null], [4, 1_000, null, 0, 50, 200]]);
        assert_eq!(listed(json!([earlier])), expected);
        assert_eq!(listed(json!([earlier, last])), expected);
    }

    #[test]
    fn missing_epochs_are_a_gap_unless_they_precede_the_period() {
        let groups = json!({
            "new": { "masterEpoch": 1 },
            "old": { "masterEpoch": 2 },
            "cut": { "masterEpoch": 3, "failovers": [{ "epoch": 3, "missedMs": 50, "electedMs": 60, "writableMs": 70 }] },
            "whole": { "masterEpoch": 2, "failovers": [{ "epoch": 2, "missedMs": 10, "electedMs": 20 }] },
        });
        let groups = serde_json::from_value(groups).unwrap();
        let since = |ms| {
            let mut history = History { failovers: list(&groups, None), gaps: gaps(&groups) };
            history.retain_since(ms);
            [each(history.failovers, &["/group"]), each(history.gaps, &["/group", "/before_ms"])]
        };

        assert_eq!(since(0), [json!([["cut"], ["whole"]]), json!([["cut", 50], ["old", null]])]);
        assert_eq!(since(65), [json!([["cut"], ["whole"]]), json!([["old", null]])]);
        assert_eq!(since(71)[0], json!([["whole"]]), "it has not become writable");
    }
}
