//! Evaluates cluster health from the brokers' reports: one row per broker, and a list of problems. This file does no
//! I/O.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::ha_runtime_info::{HaClientRuntimeInfo, HaConnectionRuntimeInfo, HaRuntimeInfo};
use protocol::bodies::route::MASTER_ID;
use protocol::bodies::topic_config::perm;
use protocol::reasons::Warning;
use serde::Serialize;

mod expected;
mod observe;
mod problem;

pub use expected::{Expected, assess, missing_groups};
pub use observe::observe;
pub use problem::{BrokerProblem, Notice, NoticeCause, Problem};

/// Java's default: a slave with a smaller gap is in sync. Used if the master reports no HA status.
const IN_SYNC_BELOW: i64 = 256 << 20;

/// A broker that a name server knows.
#[derive(Debug, Clone, PartialEq)]
pub struct Observed {
    pub cluster: String,
    /// The broker name.
    pub group: String,
    pub id: i64,
    pub address: String,
    /// Its report, or the error of the request.
    pub report: Result<BrokerReport, String>,
    /// Whether the request failed for lack of permission.
    pub denied: bool,
}

/// The runtime state that a broker reports.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct BrokerReport {
    /// All runtime statistics by name.
    pub stats: BTreeMap<String, String>,
    pub log_end: Option<i64>,
    /// How full the disk of its store is.
    pub disk_used_percent: Option<i64>,
    /// Whether the disk is so full that sends are rejected.
    pub disk_full: bool,
    /// Whether the disk has reached `diskSpaceCleanForciblyRatio`. Java brokers do not report it.
    pub disk_nearly_full: bool,
    /// Whether the broker is read-only. Java brokers do not report it.
    pub read_only: bool,
    /// Warnings, as in [`client::admin_status::AdminStatus`]. Java brokers report none.
    pub attention: Vec<Warning>,
    /// `None` if the broker does not support the HA status request.
    pub replication: Option<HaRuntimeInfo>,
    /// Only where controllers elect its group's master.
    pub election: Option<Election>,
}

/// A broker's view of the master election in its group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Election {
    /// The member's ordinal, which is stable when its broker id changes.
    pub member: u32,
    pub epoch: u64,
    pub sync_state_set: BTreeSet<u32>,
    /// The desired number of members.
    pub replicas: Option<usize>,
    /// Whether the controller leader responded to its last request.
    pub controllers_answer: Option<bool>,
}

impl Election {
    fn read(stats: &BTreeMap<String, String>) -> Option<Election> {
        Some(Election {
            member: stats.get("memberId")?.parse().ok()?,
            epoch: stats.get("masterEpoch")?.parse().ok()?,
            sync_state_set: stats
                .get("syncStateSet")?
                .split(',')
                .filter_map(|member| member.parse().ok())
                .collect(),
            replicas: stats.get("replicasPerGroup").and_then(|replicas| replicas.parse().ok()),
            controllers_answer: stats.get("controllersAnswer").and_then(|value| value.parse().ok()),
        })
    }
}

/// Disk usage ratio at which a broker that does not report `diskFull` rejects sends (Java's default).
const DISK_FULL_RATIO: f64 = 0.9;

impl BrokerReport {
    /// Builds a report from a broker's runtime statistics.
    pub fn read(stats: &BTreeMap<String, String>, replication: Option<HaRuntimeInfo>) -> BrokerReport {
        let stat = |name: &str| stats.get(name).map(String::as_str);
        let used = stat("commitLogDiskRatio").and_then(|ratio| ratio.parse::<f64>().ok());
        // An empty Java store reports -1.
        let used = used.filter(|ratio| (0.0..=1.0).contains(ratio));
        let permission = stat("brokerPermission").and_then(|permission| permission.parse::<i32>().ok());
        BrokerReport {
            stats: stats.clone(),
            log_end: stat("commitLogMaxOffset").and_then(|end| end.parse().ok()),
            disk_used_percent: used.map(|ratio| (ratio * 100.0).round() as i64),
            disk_full: match stat("diskFull") {
                Some(full) => full == "true",
                None => used.is_some_and(|ratio| ratio >= DISK_FULL_RATIO),
            },
            disk_nearly_full: stat("diskNearlyFull") == Some("true"),
            attention: Warning::from_stats(stats),
            read_only: permission.is_some_and(|permission| !perm::is_writeable(permission)),
            replication,
            election: Election::read(stats),
        }
    }

    fn is_writable(&self) -> bool {
        !self.disk_full && !self.read_only
    }
}

/// The status row of one broker. `None` means unknown.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Row {
    pub cluster: String,
    pub group: String,
    /// The broker id in routes. It is 0 for whichever replica is the master.
    pub id: i64,
    /// The replica's number, which a failover does not change: the last number in the name of its pod, and the argument
    /// of `gantry switchover --to`.
    pub replica: Option<u32>,
    /// The name of its pod or process.
    pub pod: Option<String>,
    pub role: &'static str,
    pub address: String,
    pub reachable: bool,
    /// Whether the caller lacks permission to query it.
    pub denied: bool,
    /// End offset of its commit log.
    pub log_end: Option<i64>,
    /// The offset that a slave has acknowledged to its master.
    pub acked: Option<i64>,
    /// Bytes of the master's log that a slave has not acknowledged.
    pub lag_bytes: Option<i64>,
    /// How long a slave has been lagging.
    pub lag_ms: Option<i64>,
    /// Whether its master counts a slave as in sync.
    pub in_sync: Option<bool>,
    /// Whether a slave is sent messages that are no longer in its master's memory.
    pub catching_up: Option<bool>,
    /// On a master: the number of in-sync members, including itself.
    pub in_sync_members: Option<usize>,
    /// How full the disk of its store is.
    pub disk_used_percent: Option<i64>,
    /// On a master: whether it accepts sends.
    pub takes_messages: Option<bool>,
    /// How many members of the group the name server knows.
    pub members: usize,
    /// Why the broker is unhealthy.
    pub problem: Option<BrokerProblem>,
    #[serde(flatten)]
    pub election: Option<Election>,
}

/// The health of all brokers.
#[derive(Debug, Clone, PartialEq)]
pub struct Status {
    /// By cluster, group and id.
    pub rows: Vec<Row>,
    /// Everything that makes the cluster unhealthy.
    pub problems: Vec<Problem>,
    /// Warnings that do not make the cluster unhealthy.
    pub attention: Vec<Notice>,
}

/// Evaluates the brokers' reports.
pub fn evaluate(observed: Vec<Observed>) -> Status {
    let fixed = clusters_with_fixed_masters(&observed);
    let mut groups: BTreeMap<(String, String), Vec<Observed>> = BTreeMap::new();
    for broker in observed {
        groups.entry((broker.cluster.clone(), broker.group.clone())).or_default().push(broker);
    }
    let largest = |cluster: &str| {
        let of_cluster = groups.iter().filter(|((name, _), _)| name == cluster);
        of_cluster.map(|(_, members)| members.len()).max().unwrap_or(0)
    };
    let expected: Vec<usize> = groups.keys().map(|(cluster, _)| largest(cluster)).collect();
    let mut status = Status { rows: Vec::new(), problems: Vec::new(), attention: Vec::new() };
    if groups.is_empty() {
        status.problems.push(Problem::NoBrokers);
    }
    for (((cluster, name), members), expected) in groups.into_iter().zip(expected) {
        evaluate_group(&name, members, expected, fixed.contains(&cluster), &mut status);
    }
    let unwritable = unwritable_clusters(&status.rows);
    status.problems.extend(unwritable);
    status
}

/// Returns the clusters in which some brokers respond, and none of them reports an election.
fn clusters_with_fixed_masters(observed: &[Observed]) -> BTreeSet<String> {
    let clusters = |is_elected: bool| {
        let matches = |report: &BrokerReport| report.election.is_some() == is_elected;
        let brokers = observed.iter().filter(|broker| broker.report.as_ref().is_ok_and(matches));
        BTreeSet::from_iter(brokers.map(|broker| broker.cluster.clone()))
    };
    &clusters(false) - &clusters(true)
}

/// Reports clusters in which no master accepts sends. A single read-only master is normal, for example during a drain.
fn unwritable_clusters(rows: &[Row]) -> Vec<Problem> {
    let mut clusters: BTreeMap<&str, Vec<&Row>> = BTreeMap::new();
    for master in rows.iter().filter(|row| row.id == MASTER_ID) {
        clusters.entry(&master.cluster).or_default().push(master);
    }
    clusters.retain(|_, masters| {
        // Skip clusters where each such master already reports a problem.
        masters.iter().any(|master| master.takes_messages == Some(false) && master.problem.is_none())
            && masters.iter().all(|master| master.takes_messages != Some(true))
    });
    let unwritable = clusters.into_keys();
    unwritable.map(|cluster| Problem::ReadOnly { cluster: cluster.to_owned() }).collect()
}

/// Evaluates one broker group. `expected` is the size of the cluster's largest group, because a manifest gives all
/// groups the same size.
fn evaluate_group(
    name: &str,
    mut members: Vec<Observed>,
    expected: usize,
    has_fixed_masters: bool,
    status: &mut Status,
) {
    members.sort_by_key(|member| member.id);
    let registered: BTreeSet<i64> = members.iter().map(|member| member.id).collect();
    let elections = || members.iter().filter_map(|member| member.report.as_ref().ok()?.election.as_ref());
    if !registered.contains(&MASTER_ID) {
        status.problems.push(Problem::NoMaster { group: name.to_owned() });
    } else if members.len() < expected {
        let missing =
            Problem::SmallerThanOthers { group: name.to_owned(), count: members.len(), wanted: expected };
        status.problems.push(missing);
    } else if let Some(wanted) =
        elections().find_map(|known| known.replicas).filter(|wanted| members.len() < *wanted)
    {
        status.problems.push(Problem::MissingReplicas {
            group: name.to_owned(),
            count: members.len(),
            wanted,
        });
    }
    if elections().filter_map(|known| known.controllers_answer).max() == Some(false) {
        status.problems.push(Problem::NoController { group: name.to_owned() });
    }
    let numbered =
        |member| Row { replica: replica(member, &members, has_fixed_masters), ..row(member, members.len()) };
    let mut rows: Vec<Row> = members.iter().map(numbered).collect();
    let master = members.iter().find(|member| member.id == MASTER_ID);
    let master = master.and_then(|master| master.report.as_ref().ok());
    if let Some(master) = master {
        let connections = match_connections(master, &members);
        for (row, connection) in rows.iter_mut().zip(connections).filter(|(row, _)| row.id != MASTER_ID) {
            fill_slave(row, master, connection);
        }
        if let Some(election) = &master.election {
            check_sync_state_set(name, &election.sync_state_set, &mut rows, status);
        }
    }
    let in_sync = 1 + rows.iter().filter(|row| row.in_sync == Some(true)).count();
    for row in &mut rows {
        row.in_sync_members = (row.id == MASTER_ID && row.reachable && !row.denied).then_some(in_sync);
        let problem = row.problem.clone().map(|problem| of_broker(row, problem));
        status.problems.extend(problem);
    }
    for (member, row) in members.iter().zip(&mut rows) {
        if let Some(problem) = nearly_full_disk(member) {
            status.problems.push(of_broker(row, problem.clone()));
            row.problem.get_or_insert(problem);
        }
        for warning in member.report.iter().flat_map(|report| &report.attention).cloned() {
            if warning.is_advisory() {
                status
                    .attention
                    .push(Notice { group: name.to_owned(), cause: NoticeCause::Reported(warning) });
            } else {
                let problem = BrokerProblem::Reports(warning);
                status.problems.push(of_broker(row, problem.clone()));
                row.problem.get_or_insert(problem);
            }
        }
    }
    // All members of a group report the same storage warning.
    status.attention.dedup_by_key(|notice| notice.to_string());
    status.rows.append(&mut rows);
}

/// Returns the problem of a nearly full disk, except for a master that already rejects sends.
fn nearly_full_disk(broker: &Observed) -> Option<BrokerProblem> {
    let report = broker.report.as_ref().ok().filter(|report| report.disk_nearly_full)?;
    let rejects_sends = report.disk_full && broker.id == MASTER_ID;
    (!rejects_sends).then_some(BrokerProblem::DiskNearlyFull { used_percent: report.disk_used_percent? })
}

/// Returns a broker's replica number, also if only other brokers of its group respond. With a fixed master that is its
/// broker id. With controllers, a slave's broker id is its number plus one.
fn replica(broker: &Observed, group: &[Observed], has_fixed_masters: bool) -> Option<u32> {
    let id = u32::try_from(broker.id).ok()?;
    if has_fixed_masters {
        return Some(id);
    }
    if let Ok(report) = &broker.report {
        return Some(report.election.as_ref().map_or(id, |election| election.member));
    }
    match &group.iter().find_map(|other| other.report.as_ref().ok())?.election {
        None => Some(id),
        Some(_) if broker.id != MASTER_ID => Some(id - 1),
        Some(election) => {
            let numbers = (0..).take(election.replicas?);
            let mut free =
                numbers.filter(|number| group.iter().all(|slave| slave.id != i64::from(number + 1)));
            free.next().filter(|_| free.next().is_none())
        }
    }
}

/// Names a broker in a problem, by its replica number or else by its address. With controllers, its broker id may be
/// the number of another replica.
fn of_broker(row: &Row, problem: BrokerProblem) -> Problem {
    let broker = row.replica.map_or_else(|| row.address.clone(), |replica| replica.to_string());
    Problem::Broker { group: row.group.clone(), broker, is_master: row.id == MASTER_ID, problem }
}

/// Checks the sync state set. With controllers it defines which members are in sync, and the master waits for all of
/// them.
fn check_sync_state_set(name: &str, set: &BTreeSet<u32>, rows: &mut [Row], status: &mut Status) {
    let mut missing = set.clone();
    for row in rows {
        if row.election.as_ref().is_some_and(|election| !missing.remove(&election.member)) {
            row.in_sync = Some(false);
            row.problem.get_or_insert(BrokerProblem::NotInSyncStateSet);
        }
    }
    let waited_for = |member| Problem::WaitsForReplica { group: name.to_owned(), replica: member };
    status.problems.extend(missing.into_iter().map(waited_for));
}

fn row(broker: &Observed, members: usize) -> Row {
    let report = broker.report.as_ref().ok();
    Row {
        cluster: broker.cluster.clone(),
        group: broker.group.clone(),
        id: broker.id,
        pod: report.and_then(|report| report.stats.get("podName").cloned()),
        role: if broker.id == MASTER_ID { "master" } else { "slave" },
        address: broker.address.clone(),
        reachable: broker.report.is_ok() || broker.denied,
        denied: broker.denied,
        log_end: report.and_then(|report| report.log_end),
        disk_used_percent: report.and_then(|report| report.disk_used_percent),
        takes_messages: report.filter(|_| broker.id == MASTER_ID).map(BrokerReport::is_writable),
        members,
        problem: match &broker.report {
            Err(error) if broker.denied => Some(BrokerProblem::Denied(error.clone())),
            Err(error) => Some(BrokerProblem::Unreachable(error.clone())),
            Ok(report) if report.disk_full && broker.id == MASTER_ID => {
                Some(BrokerProblem::DiskFull { used_percent: report.disk_used_percent })
            }
            Ok(_) => None,
        },
        election: report.and_then(|report| report.election.clone()),
        ..Row::default()
    }
}

/// Fills in a slave's replication lag from its connection on the master.
fn fill_slave(row: &mut Row, master: &BrokerReport, connection: Option<&HaConnectionRuntimeInfo>) {
    let gap = master.log_end.zip(row.log_end).map(|(master, slave)| (master - slave).max(0));
    let Some(connection) = connection else {
        row.lag_bytes = gap;
        row.in_sync = match master.replication {
            // The master reports no HA status.
            None => gap.map(|gap| gap < IN_SYNC_BELOW),
            Some(_) => Some(false),
        };
        if row.in_sync == Some(false) && row.problem.is_none() {
            row.problem = Some(match master.replication {
                None => BrokerProblem::Behind { lag_bytes: gap.unwrap_or(0), lag_ms: None },
                Some(_) => BrokerProblem::Disconnected,
            });
        }
        return;
    };
    row.acked = Some(connection.slave_ack_offset);
    row.lag_bytes = Some(connection.diff.max(0));
    row.lag_ms = connection.lag_millis;
    row.in_sync = Some(connection.in_sync);
    row.catching_up = connection.catching_up;
    if !connection.in_sync && row.problem.is_none() {
        row.problem =
            Some(BrokerProblem::Behind { lag_bytes: connection.diff.max(0), lag_ms: connection.lag_millis });
    }
}

/// Matches each member to its HA connection on the master. A Gantry slave reports its local address. Other slaves are
/// matched by host if that is unique, and otherwise by offset.
fn match_connections<'a>(
    master: &'a BrokerReport,
    members: &[Observed],
) -> Vec<Option<&'a HaConnectionRuntimeInfo>> {
    let mut free: Vec<&HaConnectionRuntimeInfo> =
        master.replication.iter().flat_map(|replication| &replication.ha_connection_info).collect();
    let mut found = vec![None; members.len()];
    let slaves = || (0..members.len()).filter(|index| members[*index].id != MASTER_ID);
    for index in slaves() {
        let own = link(&members[index]).and_then(|link| link.local_addr.as_deref());
        if let Some(at) = free.iter().position(|connection| Some(connection.addr.as_str()) == own) {
            found[index] = Some(free.swap_remove(at));
        }
    }
    for index in slaves() {
        if found[index].is_some() {
            continue;
        }
        let host = host(&members[index].address);
        let alone = slaves().filter(|other| self::host(&members[*other].address) == host).count() == 1;
        let mut here = (0..free.len()).filter(|at| self::host(&free[*at].addr) == host);
        if let (true, Some(at), None) = (alone, here.next(), here.next()) {
            found[index] = Some(free.swap_remove(at));
        }
    }
    let mut rest: Vec<usize> = slaves().filter(|index| found[*index].is_none()).collect();
    let activated = |index: usize| link(&members[index]).is_some_and(|link| link.activated);
    rest.sort_by_key(|index| Reverse((activated(*index), log_end(&members[*index]))));
    free.sort_by_key(|connection| Reverse(connection.slave_ack_offset));
    for (index, connection) in rest.into_iter().zip(free) {
        found[index] = Some(connection);
    }
    found
}

fn link(broker: &Observed) -> Option<&HaClientRuntimeInfo> {
    broker.report.as_ref().ok()?.replication.as_ref()?.ha_client_runtime_info.as_ref()
}

fn log_end(broker: &Observed) -> Option<i64> {
    broker.report.as_ref().ok()?.log_end
}

fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns findings as JSON has them.
    pub(super) fn texts(findings: &[impl Serialize]) -> Vec<String> {
        serde_json::from_value(serde_json::json!(findings)).unwrap()
    }

    fn master(log_end: i64, connections: Vec<HaConnectionRuntimeInfo>) -> Result<BrokerReport, String> {
        let replication =
            HaRuntimeInfo { master: true, ha_connection_info: connections, ..HaRuntimeInfo::default() };
        Ok(BrokerReport { log_end: Some(log_end), replication: Some(replication), ..BrokerReport::default() })
    }

    fn ha_connection(addr: &str, acked: i64, diff: i64) -> HaConnectionRuntimeInfo {
        HaConnectionRuntimeInfo {
            addr: addr.to_owned(),
            slave_ack_offset: acked,
            diff,
            in_sync: diff < 100,
            lag_millis: Some(diff * 10),
            catching_up: Some(false),
            ..HaConnectionRuntimeInfo::default()
        }
    }

    /// Builds a Gantry slave's report, or a Java slave's if `local_addr` is `None`.
    fn slave(log_end: i64, local_addr: Option<&str>) -> Result<BrokerReport, String> {
        let link = HaClientRuntimeInfo {
            activated: local_addr.is_some(),
            local_addr: local_addr.map(str::to_owned),
            ..HaClientRuntimeInfo::default()
        };
        let replication = HaRuntimeInfo { ha_client_runtime_info: Some(link), ..HaRuntimeInfo::default() };
        Ok(BrokerReport { log_end: Some(log_end), replication: Some(replication), ..BrokerReport::default() })
    }

    fn broker(group: &str, id: i64, address: &str, report: Result<BrokerReport, String>) -> Observed {
        Observed {
            cluster: "C".to_owned(),
            group: group.to_owned(),
            id,
            address: address.to_owned(),
            report,
            denied: false,
        }
    }

    /// Id, acknowledged offset, lag and whether in sync.
    type Lag = (i64, Option<i64>, Option<i64>, Option<bool>);

    fn lags(status: &Status) -> Vec<Lag> {
        status.rows.iter().map(|row| (row.id, row.acked, row.lag_bytes, row.in_sync)).collect()
    }

    #[test]
    fn sync_state_set_determines_in_sync_and_missing_members() {
        let member = |ordinal: &str, response: Result<BrokerReport, String>| {
            let stats = [("memberId", ordinal), ("masterEpoch", "3"), ("syncStateSet", "1,2")];
            let election =
                Election::read(&stats.map(|(key, value)| (key.to_owned(), value.to_owned())).into());
            response.map(|response| BrokerReport { election, ..response })
        };
        let status = evaluate(vec![
            broker("a", 0, "h:2", member("1", master(1_000, vec![ha_connection("h:50000", 1_000, 0)]))),
            broker("a", 1, "h:1", member("0", slave(1_000, Some("h:50000")))),
        ]);
        let expected = [
            "a waits for replica 2, which is in its sync state set and unavailable",
            "slave 0 of a is not in the sync state set",
        ];
        assert_eq!(texts(&status.problems), expected);
        assert_eq!(Vec::from_iter(status.rows.iter().map(|row| row.replica)), [Some(1), Some(0)]);
        assert_eq!(status.rows[0].in_sync_members, Some(1));
    }

    #[test]
    fn brokers_that_do_not_respond_keep_their_replica_numbers() {
        let stats =
            [("memberId", "0"), ("masterEpoch", "3"), ("syncStateSet", "0"), ("replicasPerGroup", "3")];
        let report =
            BrokerReport::read(&stats.map(|(key, value)| (key.to_owned(), value.to_owned())).into(), None);
        let silent = |id, address| broker("a", id, address, Err("timeout".to_owned()));
        let status = evaluate(vec![silent(0, "h:2"), broker("a", 1, "h:1", Ok(report)), silent(3, "h:3")]);
        let expected = ["master 1 of a does not answer: timeout", "slave 2 of a does not answer: timeout"];
        assert_eq!(texts(&status.problems), expected);
    }

    #[test]
    fn broker_is_named_by_its_address_unless_its_replica_number_is_known() {
        let named = |stats: &[(&str, &str)]| {
            let stats = stats.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
            let silent = |id, address| broker("a", id, address, Err("timeout".to_owned()));
            let other = broker("b", 0, "h:3", Ok(BrokerReport::read(&stats, None)));
            let problems = evaluate(vec![silent(0, "h:1"), silent(3, "h:2"), other]).problems;
            texts(&problems[..2]).join(", ").replace(" does not answer: timeout", "")
        };
        let elected = [("memberId", "0"), ("masterEpoch", "3"), ("syncStateSet", "0")];
        assert_eq!(named(&elected), "master h:1 of a, slave h:2 of a");
        assert_eq!(named(&[]), "master 0 of a, slave 3 of a");
    }

    #[test]
    fn healthy_group_has_no_problems() {
        let status = evaluate(vec![
            broker("a", 1, "h:2", slave(990, Some("h:50000"))),
            broker("a", 0, "h:1", master(1_000, vec![ha_connection("h:50000", 990, 10)])),
        ]);
        let row = Row {
            pod: None,
            cluster: "C".to_owned(),
            group: "a".to_owned(),
            id: 0,
            replica: Some(0),
            role: "master",
            address: "h:1".to_owned(),
            reachable: true,
            denied: false,
            log_end: Some(1_000),
            acked: None,
            lag_bytes: None,
            lag_ms: None,
            in_sync: None,
            catching_up: None,
            in_sync_members: Some(2),
            disk_used_percent: None,
            takes_messages: Some(true),
            members: 2,
            problem: None,
            election: None,
        };
        let slave = Row {
            id: 1,
            replica: Some(1),
            role: "slave",
            address: "h:2".to_owned(),
            log_end: Some(990),
            acked: Some(990),
            lag_bytes: Some(10),
            lag_ms: Some(100),
            in_sync: Some(true),
            catching_up: Some(false),
            in_sync_members: None,
            takes_messages: None,
            ..row.clone()
        };
        assert_eq!(status, Status { rows: vec![row, slave], problems: Vec::new(), attention: Vec::new() });
    }

    #[test]
    fn slaves_on_one_host_are_matched_by_local_address() {
        let status = evaluate(vec![
            broker(
                "a",
                0,
                "h:1",
                master(1_000, vec![ha_connection("h:50001", 10, 990), ha_connection("h:50002", 1_000, 0)]),
            ),
            broker("a", 1, "h:2", slave(1_000, Some("h:50001"))),
            broker("a", 2, "h:3", slave(10, Some("h:50002"))),
        ]);
        let expected = [
            (0, None, None, None),
            (1, Some(10), Some(990), Some(false)),
            (2, Some(1_000), Some(0), Some(true)),
        ];
        assert_eq!(lags(&status), expected);
        assert_eq!(status.rows[0].in_sync_members, Some(2));
        assert_eq!(texts(&status.problems), ["slave 1 of a is not in sync: 990 B behind for 9.9 s"]);
    }

    #[test]
    fn java_slave_is_matched_by_host_and_offset() {
        let connections = vec![
            ha_connection("h:50002", 400, 600),
            ha_connection("g:50001", 10, 990),
            ha_connection("h:50003", 990, 10),
        ];
        let status = evaluate(vec![
            broker("a", 0, "h:1", master(1_000, connections)),
            broker("a", 1, "g:2", slave(20, None)),
            broker("a", 2, "h:3", slave(990, None)),
            broker("a", 3, "h:4", slave(410, None)),
        ]);
        let acked: Vec<Option<i64>> = status.rows.iter().map(|row| row.acked).collect();
        assert_eq!(acked, [None, Some(10), Some(990), Some(400)]);
    }

    #[test]
    fn disconnected_slave_is_out_of_sync_and_matches_no_connection() {
        let status = evaluate(vec![
            broker("a", 0, "h:1", master(1_000, vec![ha_connection("h:50002", 500, 500)])),
            broker("a", 1, "h:2", slave(900, None)),
            broker("a", 2, "h:3", slave(500, Some("h:50002"))),
        ]);
        let expected = [
            (0, None, None, None),
            (1, None, Some(100), Some(false)),
            (2, Some(500), Some(500), Some(false)),
        ];
        assert_eq!(lags(&status), expected);
        assert_eq!(
            texts(&status.problems),
            [
                "slave 1 of a is not connected to its master",
                "slave 2 of a is not in sync: 500 B behind for 5.0 s",
            ]
        );
    }

    #[test]
    fn unreachable_broker_gets_a_row_with_the_error() {
        let status = evaluate(vec![
            broker("a", 0, "h:1", Err("connect to h:1: refused".to_owned())),
            broker("a", 1, "h:2", slave(900, None)),
        ]);
        assert_eq!(texts(&status.problems), ["master 0 of a does not answer: connect to h:1: refused"]);
        assert_eq!((status.rows[0].reachable, status.rows[0].in_sync_members), (false, None));
        assert_eq!(lags(&status)[1], (1, None, None, None));
    }

    #[test]
    fn unreachable_slave_shows_lag_reported_by_master() {
        let status = evaluate(vec![
            broker("a", 0, "h:1", master(1_000, vec![ha_connection("h:50001", 990, 10)])),
            broker("a", 1, "h:2", Err("no answer".to_owned())),
        ]);
        assert_eq!(lags(&status)[1], (1, Some(990), Some(10), Some(true)));
        assert_eq!(texts(&status.problems), ["slave 1 of a does not answer: no answer"]);
    }

    #[test]
    fn lag_comes_from_log_ends_without_ha_status() {
        let old = |log_end| Ok(BrokerReport { log_end: Some(log_end), ..BrokerReport::default() });
        let status = evaluate(vec![
            broker("a", 0, "h:1", old(1 << 30)),
            broker("a", 1, "h:2", old((1 << 30) - 5)),
            broker("a", 2, "h:3", old(0)),
        ]);
        let expected =
            [(0, None, None, None), (1, None, Some(5), Some(true)), (2, None, Some(1 << 30), Some(false))];
        assert_eq!(lags(&status), expected);
        assert_eq!(texts(&status.problems), ["slave 2 of a is not in sync: 1.0 GiB behind"]);
    }

    #[test]
    fn a_group_with_fewer_members_than_the_others_misses_one() {
        let status = evaluate(vec![
            broker("a", 0, "h:1", master(0, vec![ha_connection("h:5", 0, 0)])),
            broker("a", 1, "h:2", slave(0, None)),
            broker("b", 0, "h:3", master(0, Vec::new())),
            broker("c", 1, "h:4", slave(0, None)),
        ]);
        assert_eq!(
            texts(&status.problems),
            [
                "b has 1 of the 2 replicas that other broker groups have",
                "c has no master: only slaves are registered",
            ]
        );
    }

    #[test]
    fn full_disk_is_a_problem_and_read_only_only_if_all_masters_are() {
        let report = |pairs: &[(&str, &str)]| {
            let stats = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            Ok(BrokerReport::read(&stats.collect(), None))
        };
        let good =
            || report(&[("diskFull", "false"), ("brokerPermission", "6"), ("commitLogDiskRatio", "0.95")]);
        let full =
            || report(&[("diskFull", "true"), ("diskNearlyFull", "true"), ("commitLogDiskRatio", "0.93")]);
        let nearly_full =
            report(&[("diskFull", "false"), ("diskNearlyFull", "true"), ("commitLogDiskRatio", "0.88")]);
        let remedy = "expand its volume, or let lagging consumer groups catch up";
        let java = || report(&[("commitLogDiskRatio", "0.9142")]);
        let read_only = || report(&[("diskFull", "false"), ("brokerPermission", "4")]);
        let is_full = |name: &str, percent: i32| {
            format!("master 0 of {name} takes no messages: its disk is {percent} % full")
        };
        let cases = [
            (vec![good(), read_only()], vec![]),
            (vec![nearly_full], vec![format!("master 0 of a has a disk that is 88 % full: {remedy}")]),
            (vec![good(), full()], vec![is_full("b", 93)]),
            (vec![java(), full()], vec![is_full("a", 91), is_full("b", 93)]),
            (
                vec![read_only(), read_only()],
                vec!["C takes no messages: its masters are read-only".to_owned()],
            ),
        ];
        for (responses, expected) in cases {
            let masters = ["a", "b"].into_iter().zip(responses);
            let status = evaluate(masters.map(|(name, response)| broker(name, 0, "h:1", response)).collect());
            assert_eq!(texts(&status.problems), expected);
        }
    }

    fn warnings(all: &[(&str, &str)]) -> Vec<Warning> {
        let other = |(reason, text): &(&str, &str)| Warning::Other {
            reason: (*reason).to_owned(),
            text: (*text).to_owned(),
        };
        all.iter().map(other).collect()
    }

    #[test]
    fn advisory_warnings_are_listed_but_are_not_problems() {
        let status = |attention: &[(&str, &str)]| {
            let stats = Warning::to_stats(&warnings(attention)).map(|(key, text)| (key.to_owned(), text));
            let master = Ok(BrokerReport::read(&stats.into(), None));
            evaluate(vec![broker("a", 0, "h:1", master), broker("a", 1, "h:2", slave(0, None))])
        };
        assert_eq!(status(&[("DeletedUnread", "G lost messages")]).problems, []);
        let both =
            status(&[("DeadLetters", "consumers of G gave up"), ("TransactionsUndecided", "no verdict")]);
        assert_eq!(texts(&both.attention), ["a: consumers of G gave up", "a: no verdict"]);
        assert_eq!((both.problems, status(&[]).attention), (Vec::new(), Vec::new()));
    }

    #[test]
    fn a_fault_that_any_broker_reports_is_a_problem_and_a_repair_is_not() {
        let status = |attention: &[(&str, &str)]| {
            let slave = slave(0, Some("h:5"))
                .map(|response| BrokerReport { attention: warnings(attention), ..response });
            evaluate(vec![
                broker("a", 0, "h:1", master(0, vec![ha_connection("h:5", 0, 0)])),
                broker("a", 1, "h:2", slave),
            ])
        };
        for reason in ["LogDamaged", "PossibleLoss", "TableNearLimit", "OfANewerBroker"] {
            let status = status(&[("LogRepaired", "4 KiB; from h:1"), (reason, "this; do that")]);
            assert_eq!(texts(&status.problems), [format!("slave 1 of a reports {reason}: this; do that")]);
            assert_eq!(texts(&status.attention), ["a: 4 KiB; from h:1"]);
        }
    }

    #[test]
    fn clusters_are_not_compared_with_each_other_and_none_at_all_is_a_problem() {
        let mut other = broker("b", 0, "h:3", master(0, Vec::new()));
        other.cluster = "D".to_owned();
        let status = evaluate(vec![
            broker("a", 0, "h:1", master(0, vec![ha_connection("h:5", 0, 0)])),
            broker("a", 1, "h:2", slave(0, None)),
            other,
        ]);
        assert_eq!(texts(&status.problems), [""; 0]);
        assert_eq!(texts(&evaluate(Vec::new()).problems), ["no broker is registered"]);
    }
}
