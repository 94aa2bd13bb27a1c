//! Decides which broker pod restarts next, and which groups become read-only before a restart that would block their
//! writes.
//!
//! Slaves restart first, starting with the one that lags most. A group has one disruption at a time, and a pod that
//! does not become ready again stops the rollout. An elected master is switched over first and restarts as a slave.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

use crate::step::{Disruption, WaitReason, Waiting};
use crate::time::elapsed;

/// How long producers take to leave a read-only group. Clients refresh routes every 30 s, and one refresh may hit a
/// slow name server. Brokers keep accepting messages for the same time (`writeGraceMillis`).
pub(crate) const PRODUCER_GRACE_PERIOD: Duration = Duration::from_secs(60);

/// The state of a group that is relevant to a rolling restart.
#[derive(Debug, Clone, Default)]
pub(crate) struct Group {
    pub(crate) index: u32,
    /// The ordinal of its master, if there is one and it is known.
    pub(crate) master: Option<u32>,
    /// `minInSyncReplicas`, if the group's master is elected.
    pub(crate) min_in_sync: Option<usize>,
    /// The member that the master is switched over to before it restarts.
    pub(crate) successor: Option<u32>,
    /// A member that is no successor only because its disk is full.
    pub(crate) too_full: Option<u32>,
    /// Whether all members restart together to migrate to mode `Controller`.
    pub(crate) migrates: bool,
    /// Whether clients are routed to the group. A joining group is not, so its failures disrupt no client.
    pub(crate) serves: bool,
    /// Whether its state is `Active`. A joining or draining group has no producers to move away.
    pub(crate) active: bool,
    /// Whether it accepts messages: its permission is read-write and its master is ready.
    pub(crate) writable: bool,
    /// Whether it is active but configured as read-only for a restart.
    pub(crate) read_only: bool,
    /// Since when all its members have been read-only.
    pub(crate) read_only_since: Option<Timestamp>,
    /// Whether it is configured as read-write again, but a member has not applied that yet.
    pub(crate) resuming: bool,
    /// The expected members, by ordinal.
    pub(crate) members: Vec<Member>,
}

impl Group {
    /// Whether the group is read-only while all its members are ready.
    pub(crate) fn is_read_only_and_ready(&self) -> bool {
        self.read_only && self.members.iter().all(|member| member.ready)
    }

    /// Whether any one member can restart while the others accept messages. An elected master switches over on its own
    /// when it shuts down.
    fn has_spare_replica(&self) -> bool {
        self.min_in_sync.is_some_and(|min_in_sync| self.members.len() > min_in_sync)
    }
}

/// The state of a member that is relevant to a rolling restart.
#[derive(Debug, Clone, Default)]
pub(crate) struct Member {
    pub(crate) ready: bool,
    pub(crate) ready_since: Option<Timestamp>,
    /// Why its pod has to restart.
    pub(crate) outdated: Option<String>,
    /// Why its pod is failing, if it is.
    pub(crate) failure_reason: Option<String>,
    /// Replication lag in bytes. 0 for a master.
    pub(crate) lag: Option<u64>,
}

/// The constraints on a rolling restart.
#[derive(Debug, Clone)]
pub(crate) struct Rules {
    /// Maximum number of groups that may have a member down at the same time.
    pub(crate) max_groups: usize,
    /// How many members of a group must have a message before it is acknowledged.
    pub(crate) acks: usize,
    /// Why no group may begin now.
    pub(crate) hold: Option<Waiting>,
    /// Why no master may restart.
    pub(crate) hold_masters: Option<Waiting>,
    /// Pause between the restarts of two groups.
    pub(crate) pause: Duration,
    /// Since when name servers have been serving the routes of all brokers. `None` while none is ready or while they
    /// restart. Producers leave a group only after a route update.
    pub(crate) routes_since: Option<Timestamp>,
    pub(crate) now: Timestamp,
}

/// The next action of a rolling restart.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct RolloutDecision {
    /// Groups that must currently be read-only.
    pub(crate) read_only: BTreeSet<u32>,
    pub(crate) restart: Option<Restart>,
    pub(crate) waiting: Vec<Waiting>,
}

/// A pod to restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Restart {
    pub(crate) group: u32,
    pub(crate) ordinal: u32,
    pub(crate) disruption: Disruption,
    pub(crate) method: RestartMethod,
    pub(crate) reason: String,
}

/// How a restart is initiated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RestartMethod {
    Evict,
    /// Deletes the pod. It is failing anyway, so the disruption budget is bypassed.
    Delete,
    /// Switches the master over to this member.
    Switchover(u32),
    /// Stops all members of the group.
    StopGroup,
}

/// Decides the next restart and the read-only groups.
pub(crate) fn decide(groups: &[Group], rules: &Rules) -> RolloutDecision {
    let mut decision = RolloutDecision { restart: groups.iter().find_map(broken), ..Default::default() };

    // A read-only group becomes writable again if no name server can announce the change to producers.
    let can_be_announced = |group: &&Group| rules.routes_since.is_some() || !group.is_read_only_and_ready();
    let retained = groups.iter().filter(|group| group.read_only && !is_done(group, rules));
    let retained = retained.filter(|group| other_writable(groups, group)).filter(can_be_announced);
    decision.read_only.extend(retained.map(|group| group.index));

    // A read-only group counts as disrupted until it accepts messages again.
    let is_disrupted = |group: &&Group| {
        group.read_only || group.resuming || group.members.iter().any(|member| !member.ready)
    };
    let serving = groups.iter().filter(|group| group.serves);
    let mut busy: BTreeSet<u32> = serving.filter(is_disrupted).map(|group| group.index).collect();

    // Finish groups in progress first, starting with those that have a member down.
    let priority = |group: &Group| (group.is_read_only_and_ready(), group.index);
    let mut order: Vec<&Group> = groups.iter().collect();
    order.sort_by_key(|group| (!busy.contains(&group.index), priority(group)));

    for group in
        order.into_iter().filter(|group| group.members.iter().any(|member| member.outdated.is_some()))
    {
        if decision.restart.is_some() {
            break;
        }

        // More groups may be read-only than the current limit allows. Earlier ones do not wait for later ones.
        let waits_itself = |other: &&Group| {
            busy.contains(&group.index) && other.is_read_only_and_ready() && priority(other) > priority(group)
        };
        let others = groups.iter().filter(|other| other.index != group.index && busy.contains(&other.index));
        let others = others.filter(|other| !waits_itself(other)).count();
        if others >= rules.max_groups {
            decision.waiting.push(rolling_out(format!(
                "broker group {} waits until another one is complete",
                group.index
            )));
            continue;
        }

        let begun =
            busy.contains(&group.index) || group.members.iter().any(|member| member.outdated.is_none());
        if !begun && let Some(why) = hold(groups, group, rules) {
            decision.waiting.push(why);
            continue;
        }

        match next(groups, group, rules, &decision.read_only) {
            Next::Restart(restart) => decision.restart = Some(restart),
            Next::ReadOnly(waiting) => {
                decision.read_only.insert(group.index);
                busy.insert(group.index);
                decision.waiting.push(waiting);
            }
            Next::Stay(waiting) => {
                busy.insert(group.index);
                decision.waiting.push(waiting);
            }
            Next::Wait(waiting) => decision.waiting.push(waiting),
        }
    }

    decision
}

enum Next {
    Restart(Restart),
    ReadOnly(Waiting),
    /// The group keeps its turn, but there is nothing to do yet.
    Stay(Waiting),
    Wait(Waiting),
}

/// Returns the restart of a pod that is failing and outdated. It is allowed at any time, so that correcting a bad
/// manifest takes effect.
fn broken(group: &Group) -> Option<Restart> {
    let (ordinal, member) = (0..)
        .zip(&group.members)
        .find(|(_, member)| !member.ready && member.outdated.is_some() && member.failure_reason.is_some())?;
    Some(Restart {
        group: group.index,
        ordinal,
        disruption: Disruption::MemberLoss,
        method: RestartMethod::Delete,
        reason: format!(
            "{}; it does not run ({})",
            member.outdated.as_deref().unwrap_or_default(),
            member.failure_reason.as_deref().unwrap_or_default()
        ),
    })
}

/// Decides the next action for one group. `read_only` holds the groups already chosen to be read-only.
fn next(groups: &[Group], group: &Group, rules: &Rules, read_only: &BTreeSet<u32>) -> Next {
    let Some(master) = group.master else {
        return Next::Wait(rolling_out(format!("the master of broker group {} is unknown", group.index)));
    };

    let is_outdated = |(ordinal, member): &(u32, &Member)| {
        *ordinal != master && member.outdated.is_some() && !group.migrates
    };
    let slaves = (0..).zip(&group.members).filter(is_outdated);
    // An unknown lag counts as the largest.
    let slave = slaves.max_by_key(|(ordinal, member)| (member.lag.unwrap_or(u64::MAX), u32::MAX - ordinal));
    let last = || (0..).zip(&group.members).find(|(ordinal, _)| *ordinal == master);
    let Some((ordinal, member)) = slave.or_else(last) else {
        return Next::Wait(rolling_out(format!("the master of broker group {} has no pod", group.index)));
    };
    let reason = member.outdated.clone().unwrap_or_default();

    let unready = (0..).zip(&group.members).find(|(other, member)| *other != ordinal && !member.ready);
    if let Some((other, _)) = unready {
        let text = format!("replica {other} of broker group {} is not ready", group.index);
        return Next::Wait(rolling_out(text));
    }

    let is_irreplaceable = ordinal == master && member.ready && group.successor.is_none();
    if let Some(full) = group.too_full.filter(|_| is_irreplaceable) {
        let text = format!(
            "the master of broker group {} is its only replica with room, and the disk of replica {full} is full: \
             expand that volume, or let lagging consumer groups catch up",
            group.index
        );
        return Next::Wait(Waiting::blocked(WaitReason::StoragePressure, text));
    }

    let method = match group.successor.filter(|_| ordinal == master && member.ready) {
        Some(successor) => RestartMethod::Switchover(successor),
        None if group.migrates => RestartMethod::StopGroup,
        None => RestartMethod::Evict,
    };
    let restart = |disruption| {
        Next::Restart(Restart { group: group.index, ordinal, disruption, method, reason: reason.clone() })
    };

    if let Some(why) = rules.hold_masters.clone().filter(|_| ordinal == master && member.ready) {
        return Next::Wait(why);
    }
    if !group.active
        || matches!(method, RestartMethod::Switchover(_))
        || !pauses_writes(group, ordinal, rules)
    {
        return restart(Disruption::MemberLoss);
    }
    if !member.ready {
        return restart(Disruption::WritePause);
    }

    let mut others = groups.iter().filter(|other| other.index != group.index);
    if !others.clone().any(|other| other.writable && !read_only.contains(&other.index)) {
        // Wait for a group that is about to accept messages again, so that it can take this group's writes.
        let is_resuming =
            |other: &&Group| other.read_only || other.resuming || read_only.contains(&other.index);
        return match others.find(is_resuming) {
            Some(other) => Next::Wait(rolling_out(format!(
                "broker group {} waits until broker group {} accepts messages again",
                group.index, other.index
            ))),
            None => restart(Disruption::WritePause),
        };
    }

    match wait_for_producers(group, master, ordinal, rules) {
        Some(wait) => wait,
        None => restart(Disruption::MemberLoss),
    }
}

/// Makes a broker group read-only before replica `ordinal` restarts. Returns `None` when its producers have left and,
/// if that replica is the master, the slaves have caught up.
fn wait_for_producers(group: &Group, master: u32, ordinal: u32, rules: &Rules) -> Option<Next> {
    let Some(routes_since) =
        rules.routes_since.filter(|since| group.read_only || routes_refreshed_since(*since, rules))
    else {
        let text = format!(
            "broker group {} accepts messages until clients can get other routes from a name server",
            group.index
        );
        return Some(Next::Stay(rolling_out(text)));
    };

    let mut slaves = (0..).zip(&group.members).filter(|(ordinal, _)| *ordinal != master);
    let behind = slaves.any(|(_, slave)| slave.lag != Some(0));
    let text = match group.read_only_since {
        _ if !group.read_only && ordinal == master => {
            format!("broker group {} stops accepting messages before its master restarts", group.index)
        }
        _ if !group.read_only => format!(
            "broker group {} stops accepting messages before replica {ordinal} restarts: without it none \
             is acknowledged in time",
            group.index
        ),
        Some(since) if routes_refreshed_since(since.max(routes_since), rules) => {
            if behind && ordinal == master {
                format!("slaves of broker group {} still copy from its master", group.index)
            } else {
                return None;
            }
        }
        _ => format!("producers leave broker group {}", group.index),
    };
    Some(Next::ReadOnly(rolling_out(text)))
}

/// Whether every client has refreshed its routes since the given time.
fn routes_refreshed_since(since: Timestamp, rules: &Rules) -> bool {
    elapsed(since, rules.now) >= PRODUCER_GRACE_PERIOD
}

/// Whether a member's restart blocks the group's writes. Without the master, sends fail. Without a slave that is
/// required for acknowledgements, they time out. All other members are ready and in sync when a member restarts.
fn pauses_writes(group: &Group, ordinal: u32, rules: &Rules) -> bool {
    match group.min_in_sync {
        Some(_) => !group.has_spare_replica(),
        None => group.master == Some(ordinal) || group.members.len() <= rules.acks,
    }
}

fn hold(groups: &[Group], group: &Group, rules: &Rules) -> Option<Waiting> {
    if let Some(hold) = &rules.hold {
        return Some(hold.clone());
    }
    let others = groups.iter().filter(|other| other.index != group.index);
    let done = others.flat_map(|other| &other.members).filter(|member| member.outdated.is_none());
    let last = done.filter_map(|member| member.ready_since).max()?;
    (elapsed(last, rules.now) < rules.pause).then(|| {
        rolling_out(format!("spec.brokers.rollout.pauseBetween before broker group {}", group.index))
    })
}

/// Whether all members that writes depend on are ready and not about to restart.
fn is_done(group: &Group, rules: &Rules) -> bool {
    // After a migration the first election waits for all members.
    if group.min_in_sync.is_some() && group.members.iter().any(|member| !member.ready) {
        return false;
    }
    let mut awaited = (0..).zip(&group.members).filter(|(ordinal, _)| pauses_writes(group, *ordinal, rules));
    let is_held = |ordinal: u32| group.master == Some(ordinal) && rules.hold_masters.is_some();
    awaited.all(|(ordinal, member)| member.ready && (member.outdated.is_none() || is_held(ordinal)))
}

fn other_writable(groups: &[Group], group: &Group) -> bool {
    groups.iter().any(|other| other.index != group.index && other.writable)
}

fn rolling_out(message: String) -> Waiting {
    Waiting::pending(WaitReason::RollingOut, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(1_900_000_000 + second).unwrap()
    }

    fn rules() -> Rules {
        Rules {
            max_groups: 1,
            acks: 1,
            hold: None,
            hold_masters: None,
            pause: Duration::ZERO,
            routes_since: Some(at(0)),
            now: at(100),
        }
    }

    fn good() -> Member {
        Member { ready: true, lag: Some(0), ready_since: Some(at(0)), ..Member::default() }
    }

    fn old() -> Member {
        Member { outdated: Some("new image".to_owned()), ..good() }
    }

    fn down(member: Member) -> Member {
        Member { ready: false, lag: None, ..member }
    }

    fn broken(member: Member) -> Member {
        Member { failure_reason: Some("ImagePullBackOff".to_owned()), ..down(member) }
    }

    fn group(index: u32, members: Vec<Member>) -> Group {
        let writable = members[0].ready;
        Group { index, master: Some(0), serves: true, active: true, writable, members, ..Group::default() }
    }

    #[test]
    fn the_only_replica_with_room_does_not_restart() {
        let current = Member { ready: true, ..Member::default() };
        let outdated = Member { outdated: Some("it is outdated".to_owned()), ..current.clone() };
        let with = |too_full| Group {
            min_in_sync: Some(1),
            too_full,
            ..group(0, vec![outdated.clone(), current.clone()])
        };

        assert!(decide(&[with(None)], &rules()).restart.is_some());
        assert!(decide(&[with(Some(1))], &rules()).restart.is_none());
    }

    fn read_only(group: Group, since: Option<i64>) -> Group {
        Group { writable: false, read_only: true, read_only_since: since.map(at), ..group }
    }

    /// Returns the restart and the read-only groups.
    fn summary(groups: &[Group], rules: &Rules) -> (Option<(u32, u32, Disruption)>, Vec<u32>) {
        let decision = decide(groups, rules);
        let restart = decision.restart.map(|restart| (restart.group, restart.ordinal, restart.disruption));
        (restart, decision.read_only.into_iter().collect())
    }

    #[test]
    fn slaves_restart_first_and_master_only_after_producers_have_left() {
        use Disruption::{MemberLoss, WritePause};
        let far = Member { lag: Some(9), ..old() };
        let held = Waiting {
            reason: WaitReason::AwaitingApproval,
            message: String::new(),
            blocked: true,
            field: None,
        };
        type Row = (&'static str, Vec<Group>, Rules, Option<(u32, u32, Disruption)>, Vec<u32>);
        let cases: Vec<Row> = vec![
            ("nothing to do", vec![group(0, vec![good(), good()])], rules(), None, vec![]),
            (
                "the slave furthest behind",
                vec![group(0, vec![old(), old(), far.clone()])],
                rules(),
                Some((0, 2, MemberLoss)),
                vec![],
            ),
            (
                "not while another member is down",
                vec![group(0, vec![old(), old(), down(good())])],
                rules(),
                None,
                vec![],
            ),
            (
                "the one that is down, if it is old itself",
                vec![group(0, vec![good(), down(old())])],
                rules(),
                Some((0, 1, MemberLoss)),
                vec![],
            ),
            (
                "failing pods restart regardless of the others",
                vec![group(0, vec![broken(old()), broken(old())])],
                rules(),
                Some((0, 0, MemberLoss)),
                vec![],
            ),
            (
                "not in two groups at once",
                vec![group(0, vec![good(), down(good())]), group(1, vec![good(), old()])],
                rules(),
                None,
                vec![],
            ),
            (
                "a joining group blocks no other",
                vec![Group { serves: false, ..group(0, vec![down(good())]) }, group(1, vec![good(), old()])],
                rules(),
                Some((1, 1, MemberLoss)),
                vec![],
            ),
            (
                "but in as many as allowed",
                vec![group(0, vec![good(), down(good())]), group(1, vec![good(), old()])],
                Rules { max_groups: 2, ..rules() },
                Some((1, 1, MemberLoss)),
                vec![],
            ),
            (
                "the master last, regardless of its ordinal",
                vec![Group { master: Some(1), ..group(0, vec![old(), old()]) }],
                rules(),
                Some((0, 0, MemberLoss)),
                vec![],
            ),
            (
                "no restart while the master is unknown",
                vec![Group { master: None, ..group(0, vec![old(), old()]) }],
                rules(),
                None,
                vec![],
            ),
            (
                "a master alone pauses writes",
                vec![group(0, vec![old(), good()])],
                rules(),
                Some((0, 0, WritePause)),
                vec![],
            ),
            (
                "with another group its producers leave first",
                vec![group(0, vec![old(), good()]), group(1, vec![old(), old()])],
                rules(),
                None,
                vec![0],
            ),
            (
                "the first read-only group, even above the limit",
                vec![
                    read_only(group(0, vec![old(), good()]), Some(0)),
                    read_only(group(1, vec![old(), good()]), Some(0)),
                    group(2, vec![good()]),
                ],
                rules(),
                Some((0, 0, MemberLoss)),
                vec![0, 1],
            ),
            (
                "but before them one with a member down",
                vec![
                    read_only(group(0, vec![old(), good()]), Some(0)),
                    group(1, vec![good(), down(old())]),
                    group(2, vec![good()]),
                ],
                rules(),
                Some((1, 1, MemberLoss)),
                vec![0],
            ),
            (
                "never all groups at once",
                vec![group(0, vec![old(), good()]), group(1, vec![old(), good()])],
                Rules { max_groups: 2, ..rules() },
                None,
                vec![0],
            ),
            (
                "nor one while the other's master restarts",
                vec![read_only(group(0, vec![old(), good()]), Some(0)), group(1, vec![old(), good()])],
                Rules { max_groups: 2, ..rules() },
                Some((0, 0, MemberLoss)),
                vec![0],
            ),
            (
                "nor one that is the last to take messages",
                vec![read_only(group(0, vec![down(good()), good()]), Some(0)), group(1, vec![old(), good()])],
                Rules { max_groups: 2, ..rules() },
                None,
                vec![0],
            ),
            (
                "which takes a while",
                vec![read_only(group(0, vec![old(), good()]), Some(41)), group(1, vec![old()])],
                rules(),
                None,
                vec![0],
            ),
            (
                "then the master restarts",
                vec![read_only(group(0, vec![old(), good()]), Some(40)), group(1, vec![old()])],
                rules(),
                Some((0, 0, MemberLoss)),
                vec![0],
            ),
            (
                "unless a slave is not caught up",
                vec![
                    read_only(group(0, vec![old(), Member { lag: Some(1), ..good() }]), Some(0)),
                    group(1, vec![old()]),
                ],
                rules(),
                None,
                vec![0],
            ),
            (
                "read-only until the master is back",
                vec![read_only(group(0, vec![down(good()), good()]), Some(0)), group(1, vec![old()])],
                rules(),
                None,
                vec![0],
            ),
            (
                "and no longer",
                vec![read_only(group(0, vec![good(), good()]), Some(0)), group(1, vec![old()])],
                rules(),
                None,
                vec![],
            ),
            (
                "not read-only when no other group takes messages",
                vec![read_only(group(0, vec![down(old()), good()]), Some(0)), group(1, vec![down(good())])],
                Rules { max_groups: 2, ..rules() },
                Some((0, 0, WritePause)),
                vec![],
            ),
            (
                "another one waits until it takes messages again",
                vec![
                    Group { resuming: true, writable: false, ..group(0, vec![good()]) },
                    group(1, vec![old()]),
                ],
                rules(),
                None,
                vec![],
            ),
            (
                "nothing begins outside its window",
                vec![group(0, vec![old(), old()])],
                Rules { hold: Some(held.clone()), ..rules() },
                None,
                vec![],
            ),
            (
                "a started group continues",
                vec![group(0, vec![old(), good()])],
                Rules { hold: Some(held.clone()), ..rules() },
                Some((0, 0, WritePause)),
                vec![],
            ),
            (
                "a draining or joining group has no producers to move",
                vec![
                    Group { active: false, writable: false, ..group(0, vec![old(), good()]) },
                    group(1, vec![old()]),
                ],
                rules(),
                Some((0, 0, MemberLoss)),
                vec![],
            ),
            (
                "masters wait for approval",
                vec![group(0, vec![old(), good()])],
                Rules { hold_masters: Some(held), ..rules() },
                None,
                vec![],
            ),
            (
                "groups wait for each other",
                vec![group(0, vec![good()]), group(1, vec![old()])],
                Rules { pause: Duration::from_secs(101), ..rules() },
                None,
                vec![],
            ),
        ];
        for (name, groups, rules, restart, quiet) in cases {
            assert_eq!(summary(&groups, &rules), (restart, quiet), "{name}");
        }
    }

    #[test]
    fn group_becomes_read_only_only_while_name_servers_serve_routes() {
        let routes = |since: Option<i64>| Rules { routes_since: since.map(at), ..rules() };
        let other = || group(1, vec![good(), good()]);
        let of = |master, slave| group(0, vec![master, slave]);
        let leaving = || read_only(of(old(), good()), Some(0));
        let restarted = Some((0, 0, Disruption::MemberLoss));
        let cases = [
            ("no name server is ready", of(old(), good()), None, (None, vec![])),
            ("some clients have no routes yet", of(old(), good()), Some(41), (None, vec![])),
            ("all clients have routes", of(old(), good()), Some(40), (None, vec![0])),
            ("writable again without name servers", leaving(), None, (None, vec![])),
            ("some producers may have old routes", leaving(), Some(41), (None, vec![0])),
            ("all producers have new routes", leaving(), Some(40), (restarted, vec![0])),
            (
                "read-only while the master is down",
                read_only(of(down(good()), good()), Some(0)),
                None,
                (None, vec![0]),
            ),
            (
                "a slave restarts without waiting",
                of(good(), old()),
                None,
                (Some((0, 1, Disruption::MemberLoss)), vec![]),
            ),
        ];
        for (name, group, since, expected) in cases {
            assert_eq!(summary(&[group, other()], &routes(since)), expected, "{name}");
        }
    }

    #[test]
    fn slave_required_for_acks_restarts_like_a_master() {
        use Disruption::{MemberLoss, WritePause};
        let two = || Rules { acks: 2, ..rules() };
        let held = Waiting {
            reason: WaitReason::AwaitingApproval,
            message: String::new(),
            blocked: true,
            field: None,
        };
        let supervised = || Rules { hold_masters: Some(held.clone()), ..two() };
        let other = || group(1, vec![good(), good()]);
        let of = |master, slave| group(0, vec![master, slave]);
        type Row = (&'static str, Vec<Group>, Rules, Option<(u32, u32, Disruption)>, Vec<u32>);
        let cases: Vec<Row> = vec![
            ("its producers leave first", vec![of(old(), old()), other()], two(), None, vec![0]),
            (
                "which takes a while",
                vec![read_only(of(old(), old()), Some(41)), other()],
                two(),
                None,
                vec![0],
            ),
            (
                "then it restarts, regardless of its lag",
                vec![read_only(of(old(), Member { lag: Some(9), ..old() }), Some(40)), other()],
                two(),
                Some((0, 1, MemberLoss)),
                vec![0],
            ),
            (
                "read-only until it is back",
                vec![read_only(of(old(), down(good())), Some(0)), other()],
                two(),
                None,
                vec![0],
            ),
            (
                "also when the master stays",
                vec![read_only(of(good(), down(good())), Some(0)), other()],
                two(),
                None,
                vec![0],
            ),
            (
                "then the master at once",
                vec![read_only(of(old(), good()), Some(0)), other()],
                two(),
                Some((0, 0, MemberLoss)),
                vec![0],
            ),
            ("and no longer", vec![read_only(of(good(), good()), Some(0)), other()], two(), None, vec![]),
            (
                "nor while the master waits for approval",
                vec![read_only(of(old(), good()), Some(0)), other()],
                supervised(),
                None,
                vec![],
            ),
            ("alone it pauses writes", vec![of(old(), old())], two(), Some((0, 1, WritePause)), vec![]),
            (
                "not while the only other group comes back",
                vec![of(old(), old()), Group { resuming: true, writable: false, ..other() }],
                Rules { max_groups: 2, ..two() },
                None,
                vec![],
            ),
            (
                "with a third member it is not required",
                vec![group(0, vec![old(), old(), good()]), other()],
                two(),
                Some((0, 1, MemberLoss)),
                vec![],
            ),
            (
                "a draining or joining group has no producers",
                vec![Group { active: false, writable: false, ..of(old(), old()) }, other()],
                two(),
                Some((0, 1, MemberLoss)),
                vec![],
            ),
        ];
        for (name, groups, rules, restart, quiet) in cases {
            assert_eq!(summary(&groups, &rules), (restart, quiet), "{name}");
        }
    }
}
