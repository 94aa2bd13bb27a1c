//! Per-group state that only the Raft leader has: the last heartbeats, the lease it granted, and a requested
//! switchover. Does no I/O. None of it is replicated, so a new leader starts empty.

use std::collections::BTreeMap;

use protocol::bodies::failover::{Assignment, Heartbeat, LogEnd, MemberId, Policy, Register, Sender};

use crate::election;
use crate::state::{Command, Group};

/// A leader grants leases only if a majority has acknowledged a request that it sent within this time.
pub const LEASE_QUORUM_MS: u64 = 500;
/// How long a switchover request stays active.
pub const SWITCHOVER_MS: u64 = 4_000;
/// A member whose heartbeats are further apart may have been paused. It is three default intervals.
const MAX_HEARTBEAT_GAP_MS: u64 = 1_500;
/// Clocks that differ by at most this much are considered to agree.
const MAX_CLOCK_SKEW_MS: u64 = 30_000;

/// The current time on two clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Monotonic time, used for all decisions.
    pub ms: u64,
    /// Unix time, used for reports.
    pub wall_ms: u64,
}

/// The inputs of a decision about a group.
#[derive(Debug, Clone, Copy)]
pub struct View<'a> {
    /// The replicated state of the group.
    pub group: &'a Group,
    /// The live settings.
    pub policy: Policy,
    /// The time of the decision.
    pub now: Now,
}

/// The leader's unreplicated state for one group.
#[derive(Debug, Clone, Default)]
pub struct Liveness {
    /// When this controller became the leader. A member without a heartbeat counts as silent since then.
    pub(crate) leading_since_ms: u64,
    /// Since when this controller has been receiving heartbeats without a stall or partition.
    pub(crate) listening_since_ms: u64,
    /// How long the controllers may currently take to handle a heartbeat; 0 at normal speed.
    pub(crate) delay_ms: u64,
    heartbeats: BTreeMap<MemberId, LastHeartbeat>,
    /// The last epoch whose master could acknowledge writes, and its confirm offset.
    pub(crate) confirmed: Option<(u64, u64)>,
    /// The epoch whose master appears faulty, and when that was first detected.
    pub(crate) master_fault: Option<(u64, u64)>,
    pub(crate) lease_until_ms: u64,
    /// The group version at which an unclean election was proposed. No lease may outlast that election.
    pub(crate) fenced: Option<u64>,
    switchover: Option<Switchover>,
}

/// A member's last heartbeat.
#[derive(Debug, Clone)]
pub struct LastHeartbeat {
    /// The content of the heartbeat.
    pub heartbeat: Heartbeat,
    /// When it arrived.
    pub at_ms: u64,
    /// When its heartbeats last resumed after a gap, in which it or this controller may have been paused; 0 if never.
    pub resumed_ms: u64,
    /// Where its log ended when it began to report a full disk.
    pub full_at: Option<LogEnd>,
    /// The connection it arrived on, or `None` once that is closed.
    pub connection: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
struct Switchover {
    epoch: u64,
    to: MemberId,
    until_ms: u64,
}

impl Liveness {
    /// Returns the empty state of a controller that became the leader at `since_ms`.
    pub fn new(since_ms: u64) -> Liveness {
        Liveness { leading_since_ms: since_ms, listening_since_ms: since_ms, ..Liveness::default() }
    }

    /// Records a heartbeat from a member's latest incarnation.
    pub fn on_heartbeat(&mut self, mut heartbeat: Heartbeat, connection: u64, now: Now) {
        // A broker of 0.3 reports a full disk as unfit too.
        heartbeat.unfit &= !heartbeat.full;
        self.confirmed = self.confirmed.max(heartbeat.writable.map(|epoch| (epoch, heartbeat.confirmed)));
        let before =
            self.heartbeats.get(&heartbeat.from.member).filter(|last| last.heartbeat.from == heartbeat.from);
        let resumed_ms = before.map_or(0, |last| {
            if now.ms > last.at_ms + MAX_HEARTBEAT_GAP_MS { now.ms } else { last.resumed_ms }
        });

        let full_at = heartbeat.full.then(|| before.and_then(|last| last.full_at).unwrap_or(heartbeat.log));

        self.heartbeats.insert(
            heartbeat.from.member,
            LastHeartbeat { heartbeat, at_ms: now.ms, resumed_ms, full_at, connection: Some(connection) },
        );
    }

    /// Records that a connection was closed.
    pub fn on_close(&mut self, connection: u64) {
        for last in self.heartbeats.values_mut() {
            last.connection.take_if(|open| *open == connection);
        }
    }

    /// Records that the leader itself was stalled or partitioned, so missing heartbeats may be its own fault.
    pub fn on_resume(&mut self, now: Now) {
        self.listening_since_ms = now.ms;
    }

    /// Records how slow the controllers are, for example because they are short of CPU time.
    pub fn set_delay(&mut self, delay_ms: u64) {
        self.delay_ms = delay_ms;
    }

    /// Returns the last heartbeat of a member's latest incarnation.
    pub fn last_heartbeat(&self, group: &Group, member: MemberId) -> Option<&LastHeartbeat> {
        self.heartbeats
            .get(&member)
            .filter(|last| group.has_incarnation(member, last.heartbeat.from.incarnation))
    }

    /// Returns the time since a member's last heartbeat.
    pub fn silence_ms(&self, view: View<'_>, member: MemberId) -> u64 {
        let last_ms =
            self.last_heartbeat(view.group, member).map_or(self.leading_since_ms, |last| last.at_ms);
        view.now.ms.saturating_sub(last_ms)
    }

    /// Returns the time without a heartbeat after which a member counts as silent.
    pub fn max_silence_ms(&self, view: View<'_>) -> u64 {
        view.policy.election_timeout_ms + self.delay_ms
    }

    /// Returns the last heartbeat of a member that is connected and not silent.
    pub fn alive(&self, view: View<'_>, member: MemberId) -> Option<&Heartbeat> {
        let last = self.last_heartbeat(view.group, member).filter(|last| last.connection.is_some())?;
        (self.silence_ms(view, member) < self.max_silence_ms(view)).then_some(&last.heartbeat)
    }

    /// Returns whether a member is known to be down. A member that a new leader has not heard from yet does not count
    /// as down.
    pub fn is_down(&self, view: View<'_>, member: MemberId) -> bool {
        self.last_heartbeat(view.group, member).is_some_and(|last| last.connection.is_none())
            || self.silence_ms(view, member) >= self.max_silence_ms(view)
    }

    /// Returns whether the elected master is alive and can acknowledge writes.
    pub fn is_writable(&self, view: View<'_>) -> bool {
        let heartbeat = view.group.master().and_then(|master| self.alive(view, master));
        heartbeat.is_some_and(|heartbeat| heartbeat.writable == Some(view.group.state.epoch))
    }

    /// Returns whether a member of the sync state set is registering with a log that ends before the confirm offset,
    /// for example after file damage. This counts as an unclean shutdown, regardless of what the member reports.
    pub fn has_lost_messages(&self, group: &Group, request: &Register) -> bool {
        let lacks = |(epoch, confirmed)| epoch == group.state.epoch && request.log.physical < confirmed;
        group.state.set.contains(&request.member) && self.confirmed.is_some_and(lacks)
    }

    /// Requests a handover from the master. The request is included in its assignments for the next [`SWITCHOVER_MS`].
    pub fn request_switchover(&mut self, view: View<'_>, to: MemberId) {
        let until_ms = view.now.ms + SWITCHOVER_MS;
        self.switchover = Some(Switchover { epoch: view.group.state.epoch, to, until_ms });
    }

    /// Returns the target of the active switchover request, if any.
    pub fn switchover(&self, view: View<'_>) -> Option<MemberId> {
        let requested = self.switchover?;
        (requested.epoch == view.group.state.epoch && view.now.ms < requested.until_ms)
            .then_some(requested.to)
    }

    /// Builds the response to a broker, and grants a lease if it is the master. `quorum_age_ms` is the age of the last
    /// request that a majority has acknowledged.
    pub fn assign(&mut self, view: View<'_>, to: &Sender, quorum_age_ms: u64) -> Assignment {
        let View { group, policy, now } = view;
        let is_master = group.is_master(to);
        let lease = is_master && quorum_age_ms <= LEASE_QUORUM_MS && self.fenced != Some(group.state.version);
        if lease {
            self.lease_until_ms = self.lease_until_ms.max(now.ms + policy.lease_ms);
        }

        let switchover = self.switchover(view).filter(|_| is_master);
        let is_unfit = |member: &MemberId| self.alive(view, *member).is_some_and(|heartbeat| heartbeat.unfit);
        let unfit = group.members.keys().copied().filter(is_unfit).collect();
        let successors = if is_master { election::successors(self, view) } else { Vec::new() };
        let others =
            group.members.iter().filter(|(id, _)| **id != to.member && self.alive(view, **id).is_some());
        let election = group.last_failover.as_ref().filter(|last| last.epoch == group.state.epoch);

        Assignment {
            incarnation: to.incarnation,
            group: group.state.clone(),
            policy,
            lease,
            switchover,
            unfit,
            successor_has_room: is_master && election::successor_with_room(self, view).is_some(),
            successors,
            possible_loss: is_master && election.is_some_and(|election| election.possible_loss),
            peer_ha_addresses: others
                .clone()
                .filter_map(|(id, _)| self.alive(view, *id)?.ha_address.clone())
                .collect(),
            peers: others.map(|(id, member)| (*id, member.address.clone())).collect(),
            group_time_ms: self.group_time_ms(view),
            delay_ms: self.delay_ms,
        }
    }

    /// Returns the time on which a majority of clocks agree, counting this controller and the live members.
    fn group_time_ms(&self, view: View<'_>) -> Option<u64> {
        let reported = self
            .heartbeats
            .iter()
            .filter(|(id, last)| last.heartbeat.wall_ms > 0 && self.alive(view, **id).is_some());
        let of_members = reported
            .map(|(_, last)| last.heartbeat.wall_ms.saturating_add(view.now.ms.saturating_sub(last.at_ms)));
        let mut clocks: Vec<u64> = of_members.chain([view.now.wall_ms]).collect();
        clocks.sort_unstable();

        let median = clocks[clocks.len() / 2];
        let agreeing = clocks.iter().filter(|clock| clock.abs_diff(median) <= MAX_CLOCK_SKEW_MS).count();
        (clocks.len() > 1 && agreeing > clocks.len() / 2).then_some(median)
    }

    /// Returns the command that completes the last failover's report, once the new master is writable.
    pub fn decide_report(&self, view: View<'_>) -> Option<Command> {
        let open = view.group.last_failover.as_ref().filter(|failover| failover.writable_ms.is_none())?;
        let group = view.group.name.clone();
        let at_ms = view.now.wall_ms;
        self.is_writable(view).then_some(Command::Writable { group, epoch: open.epoch, at_ms })
    }
}
