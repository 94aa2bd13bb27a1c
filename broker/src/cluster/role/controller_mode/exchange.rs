//! A member's exchange with the controllers, as a state machine without I/O: which request comes next, what it says,
//! and what follows from the response. The broker drives it in `report`, and the simulation in `tests/sim/member.rs`.
//!
//! Each call returns the next [`Step`], whose description names the call that follows it. One request is open at a
//! time. A round is: registration if needed, a heartbeat, a change of the sync state set, a handover.

use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::bodies::failover::{
    AlterSyncStateSet, Assignment, HandOver, Heartbeat, MemberId, Policy, Register, Sender,
};
use replication::sync_set::SetChange;
use store::Store;

use super::decide::{decide_target_role, history, is_stale};
use crate::log::role::TargetRole;
use crate::log::role::failover::{Accepted, Retirement, RoleStatus};

/// Delay after a request that found no leader.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// How many requests in a row may find no leader before their timeout grows. A change of the leader takes no more.
const NORMAL_MISSES: u32 = 2;
/// How often the timeout then doubles.
const MAX_DOUBLINGS: u32 = 2;

/// What the driver does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Call [`Exchange::register`].
    Register,
    /// Call [`Exchange::heartbeat`].
    Heartbeat,
    /// Send a request to the controllers' leader, and call [`Exchange::on_response`].
    Send {
        /// The request.
        request: Request,
        /// After this time, the response is [`ControllerError::NoLeader`].
        timeout: Duration,
    },
    /// Pass the result of `SyncSet::propose_change` to [`Exchange::on_proposal`]; `None` unless it is the master.
    ProposeChange,
    /// Call [`Exchange::on_successors`].
    ListSuccessors,
    /// Pause writes, wait until the slaves have them all, and call [`Exchange::on_drained`]. The pause lasts as long as
    /// the following steps send handover requests.
    Drain,
    /// Wait, and call [`Exchange::begin_round`].
    Rest(Rest),
    /// Stop writing and replicating, forget the assignment, and call [`Exchange::begin_round`]. Controllers that lost
    /// their state elect the longest log, so it must not grow after it is reported.
    Suspend,
}

/// A request to the controllers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Request {
    Register(Register),
    Heartbeat(Heartbeat),
    AlterSet(AlterSyncStateSet),
    HandOver(HandOver),
}

/// The end of a round.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rest {
    /// The time until the next round.
    pub duration: Duration,
    /// Why the round failed. If it succeeded, the next one begins as soon as there is news for the controllers.
    pub error: Option<ControllerError>,
    /// Whether the round gave up a handover.
    pub has_aborted_handover: bool,
    /// Whether a stopping member has handed over, or has no master role to hand over or no successor.
    pub is_retired: bool,
}

/// Reason why a request to the controllers returned no assignment.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ControllerError {
    /// The request may still have taken effect.
    #[error("no controller of controllerAddr={0} responds as the leader")]
    NoLeader(String),
    /// The member must register again.
    #[error("the controllers do not know this process")]
    Unregistered,
    /// The request is invalid.
    #[error("{0}")]
    Rejected(String),
}

/// The result of [`Exchange::on_response`].
#[derive(Debug)]
pub struct Outcome {
    /// The new assignment, which the driver applies before the next step. `None` after an error or a stale response.
    pub accepted: Option<Accepted>,
    /// The next step.
    pub next: Step,
}

/// Who a member is. See [`Register`] for the fields.
#[derive(Debug, Clone, Default)]
#[allow(missing_docs)]
pub struct Identity {
    pub cluster: String,
    pub group: String,
    pub member: MemberId,
    pub store_id: String,
    pub address: String,
    pub ha_address: Option<String>,
}

/// What a heartbeat reports apart from the log.
#[derive(Debug, Clone, Default)]
pub struct Condition {
    /// Whether it can acknowledge writes, or has lost its master.
    pub status: RoleStatus,
    /// When it last received data from a master.
    pub last_contact: Option<Instant>,
    /// Whether this process has been the master or has caught up with one.
    pub is_caught_up: bool,
    /// The progress of a graceful shutdown.
    pub retirement: Retirement,
    /// Its disk is too full for sends.
    pub is_full: bool,
    /// Its disk is below every threshold of retention.
    pub has_room: bool,
    /// Its disk hangs or fails.
    pub is_failing: bool,
    /// A table lacks entries because of corruption.
    pub has_damaged_tables: bool,
    /// Its wall clock, ms since 1970.
    pub wall_ms: u64,
}

/// The members to which a master could hand over. The default is for any other role.
#[derive(Debug, Clone, Default)]
pub struct Successors {
    /// The master's epoch.
    pub epoch: u64,
    /// The result of `SyncSet::successors`.
    pub members: Vec<MemberId>,
    /// Whether the master's own disk hangs or fails.
    pub is_failing: bool,
    /// How long to wait after a failed handover, because each one pauses producers.
    pub retry_delay: Duration,
}

/// The state of one process's exchange with the controllers.
#[derive(Debug)]
pub struct Exchange {
    identity: Identity,
    known: Option<Accepted>,
    round: Round,
    /// The number of requests in a row that found no leader.
    misses: u32,
    /// Earliest time for the next requested handover.
    next_handover: Option<Instant>,
}

#[derive(Debug, Default)]
struct Round {
    phase: Phase,
    is_retiring: bool,
    /// The target of the switchover that the response to the heartbeat requested.
    requested: Option<MemberId>,
    /// The successors that have not been tried yet, the best first.
    untried: Successors,
    has_aborted_handover: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Registration,
    Heartbeat,
    SetChange,
    Handover,
    Retirement,
}

impl Exchange {
    /// Creates the state of a process that has not registered.
    pub fn new(identity: Identity) -> Exchange {
        Exchange { identity, known: None, round: Round::default(), misses: 0, next_handover: None }
    }

    /// Returns the assignment in effect, or `None` while the member is not registered.
    pub fn known(&self) -> Option<&Accepted> {
        self.known.as_ref()
    }

    /// Returns the first step of a round.
    pub fn begin_round(&mut self) -> Step {
        self.round = Round::default();
        if self.known.is_some() { Step::Heartbeat } else { Step::Register }
    }

    /// Builds the registration.
    pub fn register(&mut self, store: &Store) -> Step {
        let Identity { cluster, group, member, store_id, address, .. } = self.identity.clone();
        self.send(Request::Register(Register {
            cluster,
            group,
            member,
            store_id,
            address,
            unclean: store.is_unclean(),
            log: history(store).log_end(),
            promised: store.epochs().promised,
        }))
    }

    /// Builds the heartbeat.
    pub fn heartbeat(&mut self, store: &Store, condition: &Condition, now: Instant) -> Step {
        let &Condition { status, is_full, is_failing, retirement, .. } = condition;
        let is_unfit = is_failing || retirement == Retirement::Done;
        let silence = condition.last_contact.map_or(Duration::ZERO, |at| now.saturating_duration_since(at));
        let history = history(store);

        self.round.phase = Phase::Heartbeat;
        self.round.is_retiring = retirement == Retirement::Requested;
        self.send(Request::Heartbeat(Heartbeat {
            from: self.sender(),
            log: history.log_end(),
            confirmed: store.confirmed(),
            master_lost: status.master_lost,
            master_silent_ms: silence.as_millis() as u64,
            writable: status.writable,
            unfit: is_unfit,
            full: is_full && !is_unfit,
            failing: is_failing,
            restarted: !condition.is_caught_up,
            ever_confirmed: history.position(store.ever_confirmed().min(history.end)),
            begin: history.begin,
            damaged: store.is_damaged(),
            has_gaps: store.first_hole().is_some() || condition.has_damaged_tables,
            has_room: condition.has_room,
            wall_ms: condition.wall_ms,
            ha_address: self.identity.ha_address.clone(),
        }))
    }

    /// Handles the result of the open request, which was sent at `sent`.
    pub fn on_response(
        &mut self,
        response: Result<Assignment, ControllerError>,
        sent: Instant,
        now: Instant,
    ) -> Outcome {
        let is_miss = matches!(response, Err(ControllerError::NoLeader(_)));
        self.misses = if is_miss { self.misses.saturating_add(1) } else { 0 };
        let response = match response {
            Ok(response) => response,
            Err(error) => return Outcome { accepted: None, next: self.fail(error) },
        };

        let (current, accepted) = match &self.known {
            Some(known) if is_stale(&known.assignment, &response) => (known.assignment.clone(), None),
            _ => {
                let accepted = self.known.insert(Accepted { assignment: Arc::new(response), sent });
                (accepted.assignment.clone(), Some(accepted.clone()))
            }
        };

        let next = match self.round.phase {
            Phase::Registration => Step::Heartbeat,
            // A change is proposed only after a successful heartbeat: a proposed addition counts towards
            // acknowledgements until the controllers respond.
            Phase::Heartbeat => {
                self.round.requested = current.switchover;
                Step::ProposeChange
            }
            Phase::SetChange => self.after_set_change(now),
            Phase::Handover if current.group.epoch <= self.round.untried.epoch => self.try_successor(now),
            Phase::Handover | Phase::Retirement => self.after_handover(),
        };
        Outcome { accepted, next }
    }

    /// Handles the change of the sync state set that the master wants, if any.
    pub fn on_proposal(&mut self, change: Option<SetChange>, now: Instant) -> Step {
        self.round.phase = Phase::SetChange;
        let Some(SetChange { epoch, version, set, caught_up }) = change else {
            return self.after_set_change(now);
        };
        self.send(Request::AlterSet(AlterSyncStateSet {
            from: self.sender(),
            epoch,
            version,
            set,
            level: caught_up,
        }))
    }

    /// Handles the current list of successors.
    pub fn on_successors(&mut self, mut successors: Successors) -> Step {
        if self.round.phase == Phase::Retirement {
            // A new controller leader holds no election until it has heard from the other members, so keep retrying.
            let can_try_again = self.is_elected() && !successors.members.is_empty();
            return self.succeed(!can_try_again);
        }

        let requested = self.round.requested.filter(|_| !self.round.is_retiring);
        successors.members.retain(|member| requested.is_none_or(|requested| requested == *member));
        // A handover needs the disk. If that has failed, the controllers elect another member anyway.
        if successors.members.is_empty() || successors.is_failing {
            return self.after_handover();
        }

        let ranking = self.known.as_ref().map_or(&[][..], |known| &known.assignment.successors);
        successors
            .members
            .sort_by_key(|member| ranking.iter().position(|ranked| ranked == member).unwrap_or(usize::MAX));
        self.round.untried = successors;
        Step::Drain
    }

    /// Handles the end of the wait for the slaves.
    pub fn on_drained(&mut self, is_drained: bool, now: Instant) -> Step {
        if !is_drained {
            self.round.untried.members.clear();
        }
        self.try_successor(now)
    }

    fn after_set_change(&mut self, now: Instant) -> Step {
        self.round.phase = Phase::Handover;
        let is_requested =
            self.round.requested.is_some() && self.next_handover.is_none_or(|next| now >= next);
        if self.round.is_retiring || is_requested { Step::ListSuccessors } else { self.succeed(false) }
    }

    fn try_successor(&mut self, now: Instant) -> Step {
        let untried = &mut self.round.untried;
        if untried.members.is_empty() {
            self.next_handover = Some(now + untried.retry_delay);
            self.round.has_aborted_handover = true;
            return self.after_handover();
        }

        let to = untried.members.remove(0);
        let epoch = untried.epoch;
        self.send(Request::HandOver(HandOver { from: self.sender(), epoch, to }))
    }

    fn after_handover(&mut self) -> Step {
        self.round.phase = Phase::Retirement;
        if self.round.is_retiring { Step::ListSuccessors } else { self.succeed(false) }
    }

    fn succeed(&self, is_retired: bool) -> Step {
        let has_aborted_handover = self.round.has_aborted_handover;
        Step::Rest(Rest { duration: self.interval(), error: None, has_aborted_handover, is_retired })
    }

    fn fail(&mut self, error: ControllerError) -> Step {
        let duration = match error {
            ControllerError::NoLeader(_) => RETRY_DELAY,
            ControllerError::Rejected(_) => self.interval(),
            ControllerError::Unregistered => {
                self.known = None;
                return Step::Suspend;
            }
        };
        Step::Rest(Rest { duration, error: Some(error), has_aborted_handover: false, is_retired: false })
    }

    fn send(&self, request: Request) -> Step {
        let lease_ms = self.policy().lease_ms;
        let delay_ms = self.known.as_ref().map_or(0, |known| known.assignment.delay_ms);
        // Slow controllers report their delay in a response, which needs a longer timeout to arrive.
        let factor = 1 << self.misses.saturating_sub(NORMAL_MISSES).min(MAX_DOUBLINGS);

        let timeout_ms = match request {
            // Leaves time to find another leader before the lease ends.
            Request::Heartbeat(_) => factor * lease_ms / 2 + delay_ms,
            // These also wait for a majority of the controllers, and for their disks.
            Request::Register(_) | Request::AlterSet(_) => factor * lease_ms + 2 * delay_ms,
            // Producers wait meanwhile.
            Request::HandOver(_) => lease_ms,
        };
        Step::Send { request, timeout: Duration::from_millis(timeout_ms) }
    }

    fn sender(&self) -> Sender {
        let incarnation = self.known.as_ref().map_or(0, |known| known.assignment.incarnation);
        Sender { group: self.identity.group.clone(), member: self.identity.member, incarnation }
    }

    fn is_elected(&self) -> bool {
        let role_in = |known: &Accepted| decide_target_role(self.identity.member, &known.assignment).0;
        self.known.as_ref().map(role_in) == Some(TargetRole::Master)
    }

    fn policy(&self) -> Policy {
        self.known.as_ref().map_or_else(Policy::default, |known| known.assignment.policy)
    }

    fn interval(&self) -> Duration {
        Duration::from_millis(self.policy().heartbeat_interval_ms)
    }
}

#[cfg(test)]
mod tests;
