//! Master election: decides when to replace a master and picks the successor. Does no I/O.
//!
//! Clocks only affect when an election happens, never which members are eligible, so an unnecessary election causes a
//! pause but loses no message. The one exception is the unclean election, which waits for the old master's lease to
//! expire.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use protocol::bodies::controller_status::Failover;
use protocol::bodies::failover::{HandOver, Heartbeat, MemberId};

use crate::liveness::{LEASE_QUORUM_MS, Liveness, View};
use crate::state::Elect;

/// How long an election waits for the candidates to report their final log ends.
const LOG_ENDS_WAIT_MS: u64 = 50;
/// How long an unfit master gets to hand over before it is replaced. A handover fails no sends.
const HAND_OVER_MS: u64 = 1_000;
/// Number of election timeouts after which slow controllers replace a silent master that no slave has lost.
const UNCONFIRMED_SILENCE_TIMEOUTS: u64 = 10;

/// The action to take for a broker group.
#[derive(Debug, Clone, PartialEq)]
pub enum Decision {
    /// Keep the current master.
    Keep,
    /// A master fault was just detected: request an immediate heartbeat from all members.
    Poll,
    /// An election is imminent: decide again in a few milliseconds.
    Soon,
    /// No member can be elected, for the given reason.
    Blocked(String),
    /// Propose this election.
    Elect(Elect),
}

/// The reason for replacing a master. The variant names appear in the status, logs and metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    MasterEnded,
    MasterSilent,
    MasterUnfit,
    MasterIsolated,
    Switchover,
    Unclean,
    Rebuilt,
}

/// Decides whether a group needs a new master, and records when the master's fault was first detected.
pub fn decide(liveness: &mut Liveness, view: View<'_>) -> Decision {
    let epoch = view.group.state.epoch;
    let now_ms = view.now.ms;
    if epoch == 0 {
        return first_election(liveness, view).map_or_else(Decision::Blocked, Decision::Elect);
    }
    // Give brokers time to find a new leader before treating their absence as a failure. A slow leader stalls again
    // and again, and would never decide if it waited after each stall.
    let found_since_ms =
        if liveness.delay_ms > 0 { liveness.leading_since_ms } else { liveness.listening_since_ms };
    if now_ms < found_since_ms + view.policy.heartbeat_interval_ms {
        return Decision::Keep;
    }
    let Some(cause) = master_fault(liveness, view) else {
        liveness.master_fault = None;
        if let Some(to) = relief(liveness, view).filter(|_| liveness.switchover(view).is_none()) {
            liveness.request_switchover(view, to);
        }
        return Decision::Keep;
    };

    let master = view.group.master().and_then(|master| liveness.alive(view, master));
    let may_hand_over =
        cause == Cause::MasterUnfit && master.is_some_and(|heartbeat| heartbeat.unfit && !heartbeat.failing);
    let Some(since_ms) = fault_detected_at(liveness, view) else {
        liveness.master_fault = Some((epoch, now_ms));
        if may_hand_over && let Ok(to) = switchover_target(liveness, view, None) {
            liveness.request_switchover(view, to);
        }
        return Decision::Poll;
    };

    let is_final = |member: &MemberId| {
        let last = liveness.last_heartbeat(view.group, *member);
        last.is_some_and(|last| last.at_ms > since_ms || last.heartbeat.master_lost == Some(epoch))
    };
    let eligible = eligible_successors(liveness, view);

    let due_ms = match cause {
        _ if may_hand_over => since_ms + HAND_OVER_MS,
        // The damage may still be repaired, or the epoch may still begin.
        Cause::MasterUnfit if master.is_some_and(|heartbeat| !heartbeat.unfit) => {
            since_ms + view.policy.election_timeout_ms
        }
        Cause::MasterIsolated => {
            since_ms.min(last_contact_ms(liveness, view)) + view.policy.election_timeout_ms
        }
        _ if eligible.iter().all(is_final) => since_ms,
        _ => since_ms + LOG_ENDS_WAIT_MS,
    };

    // A member that has not responded to the poll may have failed with the master, so it wins only if there is no other
    // candidate.
    let proven = || eligible.iter().copied().filter(|member| is_known_complete(liveness, view, *member));
    let winner = best(liveness, view, proven().filter(is_final))
        .or_else(|| best(liveness, view, proven()))
        .map_or_else(|| compare_logs(liveness, view, &eligible), Ok);
    match winner {
        Err(why) => Decision::Blocked(why),
        Ok(_) if now_ms < due_ms => Decision::Soon,
        Ok(winner) => {
            let set = next_sync_set(view, winner, eligible);
            Decision::Elect(elect(liveness, view, winner, set, cause))
        }
    }
}

/// Returns the sync state set with which the winner of a failover starts its epoch.
fn next_sync_set(view: View<'_>, winner: MemberId, eligible: BTreeSet<MemberId>) -> BTreeSet<MemberId> {
    // The members of the sync state set lack some of the winner's messages, so none of them may succeed it before
    // catching up.
    if !view.group.state.set.contains(&winner) {
        return BTreeSet::from([winner]);
    }

    let mut set = eligible;
    set.insert(winner);
    pad_to_min_in_sync(view, set)
}

/// Returns the members that the master could hand over to, best first.
pub fn successors(liveness: &Liveness, view: View<'_>) -> Vec<MemberId> {
    let mut members = Vec::from_iter(eligible_successors(liveness, view));
    members.retain(|member| is_known_complete(liveness, view, *member));
    members.sort_by_key(|member| {
        Reverse(liveness.alive(view, *member).map(|heartbeat| (rank(heartbeat), heartbeat.log)))
    });
    members
}

/// Returns the best successor whose disk is below every threshold of retention.
pub fn successor_with_room(liveness: &Liveness, view: View<'_>) -> Option<MemberId> {
    best_successor(liveness, view, |heartbeat| heartbeat.has_room)
}

fn best_successor(
    liveness: &Liveness,
    view: View<'_>,
    is_wanted: impl Fn(&Heartbeat) -> bool,
) -> Option<MemberId> {
    successors(liveness, view)
        .into_iter()
        .find(|member| liveness.alive(view, *member).is_some_and(&is_wanted))
}

/// Returns the member that should take over because the master's disk is full. One that is merely not full yet does not
/// count: replicas have the same log, so it would be full next, and the role would circle.
fn relief(liveness: &Liveness, view: View<'_>) -> Option<MemberId> {
    let master = view.group.master()?;
    let is_writable = liveness.alive(view, master)?.writable == Some(view.group.state.epoch);
    let full_at = liveness.last_heartbeat(view.group, master)?.full_at?;

    // A report from before a burst says nothing about the room after it. Without a writable master, no log grows.
    let is_recent = |heartbeat: &Heartbeat| heartbeat.log >= full_at || !is_writable;
    best_successor(liveness, view, |heartbeat| heartbeat.has_room && is_recent(heartbeat))
}

/// Checks that a switchover on command would not be reversed for lack of space.
///
/// # Errors
/// A message that explains why it would.
pub fn check_room(liveness: &Liveness, view: View<'_>, to: MemberId) -> Result<(), String> {
    let heartbeat = |member| liveness.alive(view, member);
    let master =
        view.group.master().filter(|master| heartbeat(*master).is_some_and(|master| master.has_room));

    match master.or_else(|| successor_with_room(liveness, view)) {
        Some(other) if heartbeat(to).is_some_and(|target| target.full) => Err(format!(
            "the disk of member {to} of {} is full, and member {other} has room; free space first",
            view.group.name
        )),
        _ => Ok(()),
    }
}

/// Picks a winner when every candidate has restarted or had an unclean shutdown. One disk may have lost messages
/// undetectably, so two logs of the sync state set must be compared to be sure that one is complete.
fn compare_logs(
    liveness: &Liveness,
    view: View<'_>,
    eligible: &BTreeSet<MemberId>,
) -> Result<MemberId, String> {
    let group = view.group;
    let absent = format_members(group.state.set.difference(eligible).copied());
    let complete: Vec<_> = eligible.iter().copied().filter(|member| group.is_complete(*member)).collect();
    let electable_members =
        || group.members.keys().copied().filter(|member| electable(liveness, view, *member).is_some());

    let winner = match complete[..] {
        [] if *eligible == group.state.set => {
            // Any of them may have lost the end of its log. Prefer one without gaps: a master never fills gaps and
            // would reuse their offsets.
            let has_no_gaps = |member: &MemberId| {
                liveness.alive(view, *member).is_some_and(|heartbeat| !heartbeat.has_gaps)
            };
            longest_log(liveness, view, eligible.iter().copied().filter(has_no_gaps))
                .or_else(|| longest_log(liveness, view, eligible.iter().copied()))
        }
        [] => None,
        // No timeout ends this wait. A reverted volume looks like an intact one, and a member outside the set may be
        // further behind than either.
        [only] if *eligible != group.state.set => {
            return Err(format!("member {only} has restarted; waiting for {absent} to compare logs"));
        }
        _ => longest_log(liveness, view, complete.into_iter()),
    };
    let winner = winner.ok_or_else(|| {
        format!("no member with all acknowledged messages can take over; waiting for {absent}")
    })?;

    // A member outside the sync state set does not fence the old master, so it may win only after that process has
    // exited.
    let is_behind = group.master().is_none() && lacks_confirmed(liveness, view, winner);
    Ok(longest_log(liveness, view, electable_members()).filter(|_| is_behind).unwrap_or(winner))
}

/// Returns whether `member` has restarted and its log ends before a confirm offset that any live member has seen.
fn lacks_confirmed(liveness: &Liveness, view: View<'_>, member: MemberId) -> bool {
    let heartbeats = view.group.members.keys().filter_map(|other| liveness.alive(view, *other));
    let own = liveness.alive(view, member).filter(|heartbeat| heartbeat.restarted);
    own.is_some_and(|own| {
        heartbeats.map(|heartbeat| heartbeat.ever_confirmed).any(|confirmed| confirmed > own.log)
    })
}

/// Returns the latest time at which a slave that reports the master as lost was in contact with it. A slave that was
/// silent itself may not have run, so its report covers only the time since then.
fn last_contact_ms(liveness: &Liveness, view: View<'_>) -> u64 {
    let latest = view.group.members.keys().filter_map(|member| liveness.last_heartbeat(view.group, *member));
    let reporters = latest.filter(|last| last.heartbeat.master_lost == Some(view.group.state.epoch));
    let contacts =
        reporters.map(|last| last.at_ms.saturating_sub(last.heartbeat.master_silent_ms).max(last.resumed_ms));
    contacts.max().unwrap_or(u64::MAX)
}

/// Returns the member that the master should hand over to: `to` if given, otherwise the best candidate.
///
/// # Errors
/// A message that explains why there is no suitable member.
pub fn switchover_target(
    liveness: &Liveness,
    view: View<'_>,
    to: Option<MemberId>,
) -> Result<MemberId, String> {
    let group = view.group;
    let successors = successors(liveness, view);
    let Some(to) = to else {
        return successors.first().copied().ok_or_else(|| {
            format!("no other member of {} is alive and in sync; wait until one is", group.name)
        });
    };

    let why = if !group.members.contains_key(&to) {
        "is not known"
    } else if !group.is_complete(to) || liveness.alive(view, to).is_some_and(|heartbeat| heartbeat.restarted)
    {
        "is not in sync"
    } else if !successors.contains(&to) {
        "is unavailable, stopping or unable to store"
    } else {
        return Ok(to);
    };
    Err(format!("member {to} of {} {why}; name another one, or none", group.name))
}

/// Validates a master's handover request and returns the election to propose.
///
/// # Errors
/// A message that explains why the master does not change.
pub fn hand_over(liveness: &Liveness, view: View<'_>, request: &HandOver) -> Result<Elect, String> {
    let HandOver { from, epoch, to } = request;
    if !view.group.is_master(from) || *epoch != view.group.state.epoch {
        return Err(format!(
            "member {} is no longer the master of {} in epoch {epoch}",
            from.member, from.group
        ));
    }

    let to = switchover_target(liveness, view, Some(*to))?;
    let mut set = eligible_successors(liveness, view);
    set.extend(electable(liveness, view, from.member).map(|_| from.member));
    Ok(elect(liveness, view, to, pad_to_min_in_sync(view, set), Cause::Switchover))
}

/// Validates an administrator's request to elect a member that may lack acknowledged messages. The caller must propose
/// the result, because this call stops lease renewals for the old master.
///
/// # Errors
/// A message that explains why the election is not possible, or not yet.
pub fn unclean(liveness: &mut Liveness, view: View<'_>, member: MemberId) -> Result<Elect, String> {
    let group = view.group;
    let name = &view.group.name;
    if electable(liveness, view, member).is_none() {
        return Err(format!(
            "member {member} of {name} is unavailable, stopping or unable to store; name another one"
        ));
    }

    let timeout_ms = view.policy.election_timeout_ms;
    // If the controllers lost their state, any unregistered member may be a master that still holds a lease from
    // before.
    let may_have_lease = view.now.ms < liveness.listening_since_ms + timeout_ms
        || group.master().is_some_and(|master| {
            liveness.silence_ms(view, master) < timeout_ms
                || view.now.ms < liveness.lease_until_ms + LEASE_QUORUM_MS
        });
    if may_have_lease {
        return Err(format!(
            "the master of {name} has not been silent for electionTimeoutMillis={timeout_ms}; wait, or switch over"
        ));
    }

    if let Ok(candidate) = switchover_target(liveness, view, None) {
        return Err(format!(
            "member {candidate} of {name} has all acknowledged messages and is being elected"
        ));
    }

    liveness.fenced = Some(group.state.version);
    Ok(elect(liveness, view, member, BTreeSet::from([member]), Cause::Unclean))
}

/// Elects the first master of a group. Without earlier state the sync state set is unknown, so the logs of all members
/// are compared.
fn first_election(liveness: &Liveness, view: View<'_>) -> Result<Elect, String> {
    let log = |member| electable(liveness, view, member).map(|heartbeat| heartbeat.log);
    let missing = || (0..view.policy.replicas as MemberId).filter(|member| log(*member).is_none());
    let all = || view.group.members.keys().copied();
    let Some(winner) = longest_log(liveness, view, all()).filter(|_| missing().next().is_none()) else {
        return Err(format!(
            "the first election compares the logs of all members; waiting for {}",
            format_members(missing())
        ));
    };

    let set = all().filter(|member| log(*member) == log(winner)).collect();
    let mut elect = elect(liveness, view, winner, set, Cause::Rebuilt);
    elect.failover.take_if(|failover| failover.epoch == 1);
    Ok(elect)
}

fn master_fault(liveness: &Liveness, view: View<'_>) -> Option<Cause> {
    let Some(master) = view.group.master() else { return Some(Cause::MasterEnded) };
    let epoch = view.group.state.epoch;
    let others = view.group.members.keys().filter(|member| **member != master);
    let heartbeats = others.filter_map(|member| liveness.alive(view, *member));
    let reporters = heartbeats.filter(|heartbeat| heartbeat.master_lost == Some(epoch)).count();

    let silence_ms = liveness.silence_ms(view, master);
    if silence_ms >= liveness.max_silence_ms(view)
        && (reporters > 0 || is_conclusive(liveness, view, silence_ms))
    {
        return Some(Cause::MasterSilent);
    }
    let Some(heartbeat) = liveness.alive(view, master) else {
        // A master also closes its connection when a slow controller does not respond in time.
        return (reporters > 0 && liveness.delay_ms == 0).then_some(Cause::MasterEnded);
    };
    // Slaves that need a damaged range can never catch up. A master without the space to begin its epoch cannot hand
    // over.
    let is_hindered = || heartbeat.damaged || relief(liveness, view).is_some();
    if heartbeat.unfit || (heartbeat.writable != Some(epoch) && is_hindered()) {
        return Some(Cause::MasterUnfit);
    }

    // Do not replace a master that is still waiting for its first slaves, or a slow join would never finish.
    let has_served = liveness.confirmed.is_some_and(|(served, _)| served == epoch);
    (has_served && heartbeat.writable != Some(epoch) && reporters >= view.policy.min_in_sync)
        .then_some(Cause::MasterIsolated)
}

/// Returns whether a master's silence is enough to replace it. The cause may be this controller, if it has stalled or is
/// slow.
fn is_conclusive(liveness: &Liveness, view: View<'_>, silence_ms: u64) -> bool {
    let timeout_ms = view.policy.election_timeout_ms;
    let has_listened = view.now.ms >= liveness.listening_since_ms + timeout_ms;
    has_listened && (liveness.delay_ms == 0 || silence_ms >= UNCONFIRMED_SILENCE_TIMEOUTS * timeout_ms)
}

fn fault_detected_at(liveness: &Liveness, view: View<'_>) -> Option<u64> {
    liveness.master_fault.filter(|(epoch, _)| *epoch == view.group.state.epoch).map(|(_, since_ms)| since_ms)
}

fn electable<'a>(liveness: &'a Liveness, view: View<'_>, member: MemberId) -> Option<&'a Heartbeat> {
    liveness.alive(view, member).filter(|heartbeat| !heartbeat.unfit)
}

/// Returns whether a member is known to have every acknowledged message, even if its disk lost data before the process
/// started.
fn is_known_complete(liveness: &Liveness, view: View<'_>, member: MemberId) -> bool {
    view.group.is_complete(member) && liveness.alive(view, member).is_some_and(|own| !own.restarted)
}

/// Returns the electable members of the sync state set, including those with an unclean shutdown, but not the current
/// master process.
fn eligible_successors(liveness: &Liveness, view: View<'_>) -> BTreeSet<MemberId> {
    let others = view.group.state.set.iter().copied().filter(|member| Some(*member) != view.group.master());
    others.filter(|member| electable(liveness, view, *member).is_some()).collect()
}

/// Ranks a candidate; higher is better. In order of priority: its disk is not full, it has the oldest messages, and it
/// can read all of them.
fn rank(heartbeat: &Heartbeat) -> impl Ord + use<> {
    (!heartbeat.full, Reverse(heartbeat.begin), !heartbeat.damaged && !heartbeat.has_gaps)
}

/// Picks the best of several members that all have every acknowledged message.
fn best(liveness: &Liveness, view: View<'_>, among: impl Iterator<Item = MemberId>) -> Option<MemberId> {
    among.max_by_key(|member| {
        (liveness.alive(view, *member).map(|heartbeat| (rank(heartbeat), heartbeat.log)), Reverse(*member))
    })
}

fn longest_log(
    liveness: &Liveness,
    view: View<'_>,
    among: impl Iterator<Item = MemberId>,
) -> Option<MemberId> {
    let ranked = among.filter_map(|member| {
        electable(liveness, view, member).map(|heartbeat| (heartbeat.log, rank(heartbeat), Reverse(member)))
    });
    ranked.max().map(|(_, _, Reverse(member))| member)
}

/// Pads `set` to `minInSyncReplicas` with absent members of the old set, so that the last members with all messages
/// stay electable.
fn pad_to_min_in_sync(view: View<'_>, mut set: BTreeSet<MemberId>) -> BTreeSet<MemberId> {
    let is_complete = |member: &MemberId| view.group.is_complete(*member);
    let (complete, incomplete): (Vec<_>, Vec<_>) =
        view.group.state.set.difference(&set).copied().partition(is_complete);
    let present = set.iter().copied().filter(is_complete).count();
    set.extend(complete.into_iter().take(view.policy.min_in_sync.saturating_sub(present)));
    set.extend(incomplete.into_iter().take(view.policy.min_in_sync.saturating_sub(set.len())));
    set
}

fn elect(
    liveness: &Liveness,
    view: View<'_>,
    master: MemberId,
    set: BTreeSet<MemberId>,
    cause: Cause,
) -> Elect {
    let View { group, policy, now } = view;
    // A new leader that has never heard from the master has not seen its connection close. Most often both the master
    // and the previous leader were on a node that is lost.
    let is_unheard = group.master().is_some_and(|old| liveness.last_heartbeat(group, old).is_none());
    let cause = if cause == Cause::MasterEnded && is_unheard { Cause::MasterSilent } else { cause };
    let missed_for_ms = match (cause, group.master()) {
        (Cause::MasterSilent, Some(old)) => liveness.silence_ms(view, old),
        _ => fault_detected_at(liveness, view).map_or(0, |since_ms| now.ms.saturating_sub(since_ms)),
    };

    let epoch = match (cause, group.state.epoch) {
        // The epochs in which absent members were master are unknown. Only the wall clock is certain to be higher than
        // all of them.
        (Cause::Unclean, 0) => group.next_epoch().max(now.wall_ms),
        _ => group.next_epoch(),
    };

    let failover = Failover {
        from: group.state.master.as_ref().map(|old| old.member),
        to: master,
        epoch,
        cause: format!("{cause:?}"),
        possible_loss: match cause {
            Cause::Rebuilt => group.state.unclean.len() >= policy.min_in_sync,
            _ => !group.is_complete(master) || lacks_confirmed(liveness, view, master),
        },
        missed_ms: now.wall_ms.saturating_sub(missed_for_ms),
        elected_ms: now.wall_ms,
        writable_ms: None,
    };

    Elect {
        group: group.name.clone(),
        version: group.state.version,
        epoch,
        master,
        set,
        failover: Some(failover),
    }
}

fn format_members(members: impl Iterator<Item = MemberId>) -> String {
    let numbers: Vec<String> = members.map(|member| member.to_string()).collect();
    format!("member{} {}", if numbers.len() == 1 { "" } else { "s" }, numbers.join(", "))
}
