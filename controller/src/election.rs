//! When a master is replaced, and by whom. Pure. Clocks decide when, never who may win: a needless election costs a
//! pause, not a message. The one exception is the unclean election, which waits for the old master's lease to end.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use protocol::bodies::controller_status::Failover;
use protocol::bodies::failover::{HandOver, Heartbeat, MemberId};

use crate::liveness::{LEASE_QUORUM_MS, Liveness, View};
use crate::state::Elect;

/// For how many ms an election waits for the candidates' final log ends.
const LOG_ENDS_MS: u64 = 50;
/// For how many ms an unfit master may try to hand over, which fails no send.
const HAND_OVER_MS: u64 = 1_000;
/// For how many election timeouts a restarted member waits for a second one whose log it can be compared with.
const COMPARISON_TIMEOUTS: u64 = 10;

/// What is to be done about a group.
#[derive(Debug, Clone, PartialEq)]
pub enum Decision {
    /// The master stays.
    Keep,
    /// The master has just been missed: all members are to send a heartbeat now.
    Poll,
    /// An election is near: decide again in a few ms.
    Soon,
    /// Nobody can be elected, for this reason.
    Blocked(String),
    /// This is to be proposed.
    Elect(Elect),
}

/// Why a master is replaced; reported by these names.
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

/// Decides whether a group gets a new master, and notes since when the old one is missed.
pub fn decide(liveness: &mut Liveness, view: View<'_>) -> Decision {
    let (epoch, now_ms) = (view.group.state.epoch, view.now.ms);
    if epoch == 0 {
        return first(liveness, view).map_or_else(Decision::Blocked, Decision::Elect);
    }
    // Brokers get the time to find a new leader before their absence means anything.
    if now_ms < liveness.listening_since_ms + view.policy.heartbeat_interval_ms {
        return Decision::Keep;
    }
    let Some(cause) = fault_of_master(liveness, view) else {
        liveness.missed = None;
        return Decision::Keep;
    };
    let master = view.group.master().and_then(|master| liveness.alive(view, master));
    let (may_hand_over, is_full) = (
        cause == Cause::MasterUnfit && master.is_some_and(|beat| beat.unfit && !beat.failing),
        master.is_some_and(|beat| beat.full),
    );
    let Some(since_ms) = missed_since(liveness, view) else {
        liveness.missed = Some((epoch, now_ms));
        if let (true, Ok(to)) = (may_hand_over, switchover_target(liveness, view, None)) {
            liveness.request_switchover(view, to);
        }
        return Decision::Poll;
    };
    let is_final = |member: &MemberId| {
        let heard = liveness.heard(view.group, *member);
        heard.is_some_and(|heard| heard.at_ms > since_ms || heard.beat.master_lost == Some(epoch))
    };
    // One full disk is no better than another, but a group without a master never frees its space.
    let able = able_successors(liveness, view, |beat| !beat.unfit || (beat.full && !is_full));
    let due_ms = match cause {
        _ if may_hand_over => since_ms + HAND_OVER_MS,
        // The damage may still be repaired.
        Cause::MasterUnfit if master.is_some_and(|beat| !beat.unfit) => {
            since_ms + view.policy.election_timeout_ms
        }
        Cause::MasterIsolated => {
            since_ms.min(last_contact_ms(liveness, view)) + view.policy.election_timeout_ms
        }
        _ if able.iter().all(is_final) => since_ms,
        _ => since_ms + LOG_ENDS_MS,
    };
    // Who has not answered the poll may have gone with the master, and wins only for want of another.
    let proven = || able.iter().copied().filter(|member| is_proven(liveness, view, *member));
    let winner = best(liveness, view, proven().filter(is_final))
        .or_else(|| best(liveness, view, proven()))
        .map_or_else(|| compare_logs(liveness, view, &able), Ok);
    match winner {
        Err(why) => Decision::Blocked(why),
        Ok(_) if now_ms < due_ms => Decision::Soon,
        // The members of the set lack what it has, so none of them may succeed it before it has caught up.
        Ok(winner) if !view.group.state.set.contains(&winner) => {
            Decision::Elect(elect(liveness, view, winner, BTreeSet::from([winner]), cause))
        }
        Ok(winner) => {
            let mut set = able;
            set.retain(|member| fit(liveness, view, *member).is_some());
            set.insert(winner);
            Decision::Elect(elect(liveness, view, winner, fill_to_floor(view, set), cause))
        }
    }
}

/// Returns the members that the master could hand over to, the best first.
pub fn successors(liveness: &Liveness, view: View<'_>) -> Vec<MemberId> {
    let mut members = Vec::from_iter(able_successors(liveness, view, |beat| !beat.unfit));
    members.retain(|member| is_proven(liveness, view, *member));
    members
        .sort_by_key(|member| Reverse(liveness.alive(view, *member).map(|beat| (soundness(beat), beat.log))));
    members
}

/// Chooses among members that have all restarted, or are in doubt. One disk may have lost messages without a trace, so it
/// takes two logs of the set to be sure of one that has everything.
fn compare_logs(liveness: &Liveness, view: View<'_>, able: &BTreeSet<MemberId>) -> Result<MemberId, String> {
    let View { group, policy, now } = view;
    let absent = in_words(group.state.set.difference(able).copied());
    let complete: Vec<_> = able.iter().copied().filter(|member| group.is_complete(*member)).collect();
    let everybody =
        || group.members.keys().copied().filter(|member| electable(liveness, view, *member).is_some());
    let has_waited = |member| {
        let since_ms = liveness.heard(group, member).map_or(now.ms, |heard| heard.since_ms);
        now.ms >= since_ms + COMPARISON_TIMEOUTS * policy.election_timeout_ms
    };
    let winner = match complete[..] {
        [] if *able == group.state.set => {
            // Any of them may have lost its end. A master never fills gaps, and would reuse the offsets in them.
            let is_whole =
                |member: &MemberId| liveness.alive(view, *member).is_some_and(|beat| !beat.has_gaps);
            longest(liveness, view, able.iter().copied().filter(is_whole))
                .or_else(|| longest(liveness, view, able.iter().copied()))
        }
        [] => None,
        // Below the floor it could not acknowledge anyway.
        [only] if *able != group.state.set && !(has_waited(only) && everybody().count() >= policy.floor) => {
            return Err(format!("member {only} has restarted; waiting for {absent} to compare logs"));
        }
        _ => longest(liveness, view, complete.into_iter()),
    };
    let winner = winner.ok_or_else(|| {
        format!("no member with all acknowledged messages can take over; waiting for {absent}")
    })?;
    // A member outside the set does not fence the old master, so it may win only when that process has ended.
    let is_outdone = group.master().is_none() && lacks_confirmed(liveness, view, winner);
    Ok(longest(liveness, view, everybody()).filter(|_| is_outdone).unwrap_or(winner))
}

/// Says whether another member has seen more confirmed than this one's log holds.
fn lacks_confirmed(liveness: &Liveness, view: View<'_>, member: MemberId) -> bool {
    let beats = view.group.members.keys().filter_map(|other| liveness.alive(view, *other));
    let own = liveness.alive(view, member).filter(|beat| beat.restarted);
    own.is_some_and(|own| beats.map(|beat| beat.ever_confirmed).any(|confirmed| confirmed > own.log))
}

/// Returns when the last of the followers that miss the master has heard from it.
fn last_contact_ms(liveness: &Liveness, view: View<'_>) -> u64 {
    let heard = view.group.members.keys().filter_map(|member| liveness.heard(view.group, *member));
    let witnesses = heard.filter(|heard| heard.beat.master_lost == Some(view.group.state.epoch));
    witnesses.map(|heard| heard.at_ms.saturating_sub(heard.beat.master_silent_ms)).max().unwrap_or(u64::MAX)
}

/// Returns the member that a master is to hand over to: the one named, or the best candidate.
///
/// # Errors
/// Why there is none, in words.
pub fn switchover_target(
    liveness: &Liveness,
    view: View<'_>,
    to: Option<MemberId>,
) -> Result<MemberId, String> {
    let (group, successors) = (view.group, successors(liveness, view));
    let Some(to) = to else {
        return successors.first().copied().ok_or_else(|| {
            format!("no other member of {} is alive and in sync; wait until one is", group.name)
        });
    };
    let why = if !group.members.contains_key(&to) {
        "is not known"
    } else if !group.is_complete(to) || liveness.alive(view, to).is_some_and(|beat| beat.restarted) {
        "is not in sync"
    } else if !successors.contains(&to) {
        "is away, stopping or unable to store"
    } else {
        return Ok(to);
    };
    Err(format!("member {to} of {} {why}; name another one, or none", group.name))
}

/// Decides on a master's request to hand over.
///
/// # Errors
/// Why it stays, in words.
pub fn hand_over(liveness: &Liveness, view: View<'_>, request: &HandOver) -> Result<Elect, String> {
    let HandOver { from, epoch, to } = request;
    if !view.group.is_led_by(from) || *epoch != view.group.state.epoch {
        return Err(format!("member {} no longer leads {} in epoch {epoch}", from.member, from.group));
    }
    let to = switchover_target(liveness, view, Some(*to))?;
    let mut set = able_successors(liveness, view, |beat| !beat.unfit);
    set.extend(fit(liveness, view, from.member).map(|_| from.member));
    Ok(elect(liveness, view, to, fill_to_floor(view, set), Cause::Switchover))
}

/// Decides on a person's request to elect a member that may lack acknowledged messages. The result must be proposed: the
/// old master gets no lease from now on.
///
/// # Errors
/// Why not, or not yet, in words.
pub fn unclean(liveness: &mut Liveness, view: View<'_>, member: MemberId) -> Result<Elect, String> {
    let (group, name) = (view.group, &view.group.name);
    if electable(liveness, view, member).is_none() {
        return Err(format!(
            "member {member} of {name} is away, stopping or unable to store; name another one"
        ));
    }
    let timeout_ms = view.policy.election_timeout_ms;
    // Without history any member that has not registered may be a master with a lease from the lost controllers.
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

/// Without history nobody knows who was in sync, so all logs are compared.
fn first(liveness: &Liveness, view: View<'_>) -> Result<Elect, String> {
    let log = |member| electable(liveness, view, member).map(|beat| beat.log);
    let missing = || (0..view.policy.replicas as MemberId).filter(|member| log(*member).is_none());
    let all = || view.group.members.keys().copied();
    let Some(winner) = longest(liveness, view, all()).filter(|_| missing().next().is_none()) else {
        return Err(format!(
            "the first election compares the logs of all members; waiting for {}",
            in_words(missing())
        ));
    };
    let set = all().filter(|member| log(*member) == log(winner)).collect();
    let mut elect = elect(liveness, view, winner, set, Cause::Rebuilt);
    elect.failover.take_if(|failover| failover.epoch == 1);
    Ok(elect)
}

fn fault_of_master(liveness: &Liveness, view: View<'_>) -> Option<Cause> {
    let Some(master) = view.group.master() else { return Some(Cause::MasterEnded) };
    let epoch = view.group.state.epoch;
    let others = view.group.members.keys().filter(|member| **member != master);
    let beats = others.filter_map(|member| liveness.alive(view, *member));
    let witnesses = beats.filter(|beat| beat.master_lost == Some(epoch)).count();
    if liveness.silence_ms(view, master) >= view.policy.election_timeout_ms {
        return Some(Cause::MasterSilent);
    }
    let Some(beat) = liveness.alive(view, master) else {
        return (witnesses > 0).then_some(Cause::MasterEnded);
    };
    // Followers that need a damaged range never catch up.
    if beat.unfit || (beat.damaged && beat.writable != Some(epoch)) {
        return Some(Cause::MasterUnfit);
    }
    // A master that is still waiting for its first followers is left alone, or slow joins would never end.
    let has_served = liveness.confirmed.is_some_and(|(served, _)| served == epoch);
    (has_served && beat.writable != Some(epoch) && witnesses >= view.policy.floor)
        .then_some(Cause::MasterIsolated)
}

fn missed_since(liveness: &Liveness, view: View<'_>) -> Option<u64> {
    liveness.missed.filter(|(epoch, _)| *epoch == view.group.state.epoch).map(|(_, since_ms)| since_ms)
}

fn fit<'a>(liveness: &'a Liveness, view: View<'_>, member: MemberId) -> Option<&'a Heartbeat> {
    liveness.alive(view, member).filter(|beat| !beat.unfit)
}

fn electable<'a>(liveness: &'a Liveness, view: View<'_>, member: MemberId) -> Option<&'a Heartbeat> {
    liveness.alive(view, member).filter(|beat| !beat.unfit || beat.full)
}

/// Says whether a member has every acknowledged message whatever its disk did before its process started.
fn is_proven(liveness: &Liveness, view: View<'_>, member: MemberId) -> bool {
    let Some(own) = liveness.alive(view, member) else { return false };
    // An older release does not say that it has restarted, so it must not overrule a longer log that does.
    let others = view.group.state.set.iter().filter_map(|other| liveness.alive(view, *other));
    let is_outdone =
        own.begin.is_none() && others.filter(|beat| beat.restarted).any(|beat| beat.log > own.log);
    view.group.is_complete(member) && !own.restarted && !is_outdone
}

/// Returns the members of the set that are alive and able, doubtful or not, without the process that was elected.
fn able_successors(
    liveness: &Liveness,
    view: View<'_>,
    is_able: impl Fn(&Heartbeat) -> bool,
) -> BTreeSet<MemberId> {
    let others = view.group.state.set.iter().copied().filter(|member| Some(*member) != view.group.master());
    others.filter(|member| liveness.alive(view, *member).is_some_and(&is_able)).collect()
}

/// The larger, the better a master: it can store, it has the oldest messages, and it can read them all.
fn soundness(beat: &Heartbeat) -> impl Ord + use<> {
    (!beat.full, beat.begin.map(Reverse), !beat.damaged && !beat.has_gaps)
}

/// Chooses among members that all have every acknowledged message.
fn best(liveness: &Liveness, view: View<'_>, among: impl Iterator<Item = MemberId>) -> Option<MemberId> {
    among.max_by_key(|member| {
        (liveness.alive(view, *member).map(|beat| (soundness(beat), beat.log)), Reverse(*member))
    })
}

fn longest(liveness: &Liveness, view: View<'_>, among: impl Iterator<Item = MemberId>) -> Option<MemberId> {
    let ranked = among.filter_map(|member| {
        electable(liveness, view, member).map(|beat| (beat.log, soundness(beat), Reverse(member)))
    });
    ranked.max().map(|(_, _, Reverse(member))| member)
}

/// The absent leave the set only as far as the floor allows, so that the last ones with all messages stay electable.
fn fill_to_floor(view: View<'_>, mut set: BTreeSet<MemberId>) -> BTreeSet<MemberId> {
    let is_complete = |member: &MemberId| view.group.is_complete(*member);
    let (complete, doubtful): (Vec<_>, Vec<_>) =
        view.group.state.set.difference(&set).copied().partition(is_complete);
    let present = set.iter().copied().filter(is_complete).count();
    set.extend(complete.into_iter().take(view.policy.floor.saturating_sub(present)));
    set.extend(doubtful.into_iter().take(view.policy.floor.saturating_sub(set.len())));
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
    let missed_for_ms = match (cause, group.master()) {
        (Cause::MasterSilent, Some(old)) => liveness.silence_ms(view, old),
        _ => missed_since(liveness, view).map_or(0, |since_ms| now.ms.saturating_sub(since_ms)),
    };
    let epoch = match (cause, group.state.epoch) {
        // Nobody knows in which epochs the absent members have led. Only the clock is sure to be ahead of them all.
        (Cause::Unclean, 0) => group.next_epoch().max(now.wall_ms),
        _ => group.next_epoch(),
    };
    let failover = Failover {
        from: group.state.master.as_ref().map(|old| old.member),
        to: master,
        epoch,
        cause: format!("{cause:?}"),
        possible_loss: match cause {
            Cause::Rebuilt => group.state.doubtful.len() >= policy.floor,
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

fn in_words(members: impl Iterator<Item = MemberId>) -> String {
    let numbers: Vec<String> = members.map(|member| member.to_string()).collect();
    format!("member{} {}", if numbers.len() == 1 { "" } else { "s" }, numbers.join(", "))
}
