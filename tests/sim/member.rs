//! A simulated machine and its broker. It drives the production `Exchange` and `Tracker`, and as in production applies
//! a new role some time after learning of it.

use std::ops::Range;
use std::time::{Duration, Instant};

use broker::cluster::role::controller_mode::decide::{UncleanMark, decide_target_role, decide_unclean_mark};
use broker::cluster::role::controller_mode::exchange::{
    Condition, ControllerError, Exchange, Identity, Request, Step, Successors,
};
use broker::cluster::role::controller_mode::standing::{Acting, Tracker};
use broker::log::role::failover::Accepted;
use broker::log::role::{RoleGrant, TargetRole};
use protocol::bodies::failover::{Assignment, MemberId};
use store::disk::memory::MemoryDisk;
use store::{RoleGeneration, Scrub};

use crate::controllers::GROUP;
use crate::faults::{self, Fault};
use crate::ledger::{Checked, ensure};
use crate::log::Log;
use crate::master::Master;
use crate::mutants::Mutant;
use crate::network::{CONTROLLERS, Call, Message, ToSlave};
use crate::slave::Slave;
use crate::storage;
use crate::world::{Env, YEAR_MS};

/// The default of `slaveTimeout`.
const HANDOVER_RETRY_DELAY: Duration = Duration::from_secs(2);

pub struct Member {
    pub id: MemberId,
    pub disk: MemoryDisk,
    /// An earlier state of the disk, with its log.
    pub snapshot: Option<(MemoryDisk, Vec<u8>)>,
    /// How often the machine has lost power, or was stopped to damage its disk.
    pub boot: u64,
    power_losses: u64,
    /// Whether it lost power without synchronous flush and has not been declared caught up since.
    pub damaged: bool,
    /// Time until which it is down or its process is frozen.
    pub idle_until: u64,
    pub process: Option<Process>,
    /// Its log when the last process ended.
    pub last_log: Vec<u8>,
}

pub struct Process {
    id: MemberId,
    /// Its last request.
    call: Call,
    pub log: Log,
    pub role: Role,
    target_role: Option<(TargetRole, RoleGrant)>,
    exchange: Exchange,
    awaited: Awaited,
    tracker: Tracker,
    /// Whether a heartbeat is wanted before it is due.
    has_news: bool,
    /// When it last received data from a master.
    last_contact: Option<Instant>,
    pub full_until: u64,
    /// When its disk hangs: it neither appends nor flushes.
    pub hangs: Option<Range<u64>>,
    pub caught_up: bool,
    pub scrub: Scrub,
    /// A pass of the scrub is complete.
    pub has_scrubbed: bool,
}

/// What the exchange with the controllers waits for. The deadlines are on the member's clock.
#[derive(Clone, Copy)]
enum Awaited {
    Response { sent: Instant, deadline: Instant },
    NextRound { deadline: Instant, ends_with_news: bool },
}

pub enum Role {
    Waiting,
    Slave(Slave),
    Master(Box<Master>),
}

impl Member {
    pub fn new(id: MemberId) -> Member {
        Member {
            id,
            disk: MemoryDisk::new(1 << 30),
            snapshot: None,
            boot: 0,
            power_losses: 0,
            damaged: false,
            idle_until: 0,
            process: None,
            last_log: Vec::new(),
        }
    }

    pub fn log(&self) -> &[u8] {
        self.process.as_ref().map_or(&self.last_log, |process| &process.log.bytes)
    }

    /// Ends the process; its peers see their connections close.
    pub fn kill(&mut self, env: &mut Env) {
        if let Some(mut process) = self.process.take() {
            process.end_role(env);
            env.send(self.id, CONTROLLERS, Message::Disconnected { process: process.call.process });
            self.last_log = process.log.bytes;
        }
    }

    /// Stops the machine without closing its connections.
    pub fn lose_power(&mut self, env: &mut Env) {
        if let Some(process) = self.process.take() {
            self.last_log = process.log.bytes;
        }
        self.disk.lose_power(env.random.bits());
        self.power_losses += 1;
        (self.boot, self.damaged) = (self.boot + 1, !env.setup.sync_flush);
    }

    pub fn on_message(&mut self, from: MemberId, message: Message, env: &mut Env) -> Checked {
        let Some(process) = &mut self.process else {
            match message {
                Message::Tick if env.now >= self.idle_until => self.start(env)?,
                Message::ToMaster(connection, _) => {
                    env.send(self.id, from, Message::ToSlave(connection, ToSlave::Close))
                }
                _ => {}
            }
            return Ok(());
        };
        if matches!(message, Message::Tick)
            && env.setup.faults.contains(&Fault::Rollback)
            && env.faulty_disk.is_none()
            && env.random.one_in(60)
        {
            self.snapshot = Some((storage::snapshot(&self.disk), process.log.bytes.clone()));
        }
        process.on_message(from, message, env)?;
        self.damaged &= process.assignment().is_none_or(|known| known.group.unclean.contains(&self.id));
        let log = &process.log;
        let epoch = match &mut process.role {
            Role::Master(master) => master.advance(log, env).map(|()| Some(master.set.epoch()))?,
            Role::Slave(follower) => follower.epoch(),
            Role::Waiting => None,
        };
        let readable = if env.breaks(Mutant::ReadsPastConfirmed) { log.end() } else { log.store.confirmed() };
        env.ledger.on_shown(self.id, epoch.unwrap_or(0), &log.bytes[..readable as usize])
    }

    pub fn start(&mut self, env: &mut Env) -> Checked {
        let (id, log) = (self.id, Log::open(&self.disk, &self.last_log)?);
        ensure(self.last_log.starts_with(&log.bytes), || {
            format!("member {id} starts with records that it had truncated")
        })?;
        if env.breaks(Mutant::ForgetsItsDoubt) {
            log.store.clear_unclean()?;
        }
        log.store.record_run(&self.power_losses.to_string(), env.setup.sync_flush)?;
        env.trace(format_args!("member {id} starts with {} of {} bytes", log.end(), self.last_log.len()));
        self.process = Some(Process {
            id,
            call: Call { id: 0, process: env.unique(), boot: self.boot },
            log,
            role: if env.breaks(Mutant::FollowsAnOlderEpoch) {
                Role::Slave(Slave::new(id, None, RoleGrant::default()))
            } else {
                Role::Waiting
            },
            target_role: None,
            exchange: Exchange::new(Identity {
                group: GROUP.into(),
                member: id,
                store_id: id.to_string(),
                address: id.to_string(),
                ..Identity::default()
            }),
            awaited: Awaited::NextRound {
                deadline: env.clock(id) + Duration::from_millis(env.random_below(400)),
                ends_with_news: false,
            },
            tracker: Tracker::default(),
            has_news: false,
            last_contact: None,
            full_until: 0,
            hangs: None,
            caught_up: false,
            scrub: Scrub::default(),
            has_scrubbed: false,
        });
        Ok(())
    }
}

impl Process {
    fn on_message(&mut self, from: MemberId, message: Message, env: &mut Env) -> Checked {
        match (message, &mut self.role) {
            (Message::Tick, _) => self.on_tick(env)?,
            (Message::Append { .. } | Message::ToSlave(_, ToSlave::Frame { .. }), _)
                if self.hangs.is_some() => {}
            (Message::RangeRequest(range, peer_history), _) => {
                env.send(self.id, from, storage::on_range_request(&self.log, range, &peer_history)?)
            }
            (Message::RangeCopy(range, copy), _) => self.log.store.repair(range, &copy)?,
            (Message::Notification, _) => self.has_news = true,
            (Message::Response(call, response), _) if call == self.call => self.on_response(response, env)?,
            (Message::Append { process, generation }, _) if process == self.call.process => {
                self.append(generation, env)?
            }
            (Message::ToMaster(connection, message), Role::Master(master)) => {
                master.on_message(from, connection, message, &self.log, env);
            }
            (Message::ToMaster(connection, _), _) => {
                env.send(self.id, from, Message::ToSlave(connection, ToSlave::Close))
            }
            (Message::ToSlave(connection, message), Role::Slave(follower)) => {
                let was_caught_up = self.caught_up;
                if follower.is_data(connection, &message) {
                    self.last_contact = Some(env.clock(self.id));
                }
                follower.on_message(connection, message, &mut self.log, &mut self.caught_up, env)?;
                self.has_news |= self.caught_up != was_caught_up;
            }
            _ => {}
        }
        Ok(())
    }

    fn on_tick(&mut self, env: &mut Env) -> Checked {
        self.apply_target_role(env)?;
        self.maintain_disk(env)?;
        let store = &self.log.store;
        let flushes = self.hangs.is_none()
            && store.flushed_offset() < store.written()
            && (env.setup.sync_flush || env.random.one_in(30));
        if flushes {
            store.flush_now();
        }
        let mut change = None;
        match &mut self.role {
            Role::Master(master) => change = master.on_tick(env),
            Role::Slave(follower) if flushes => follower.report(&self.log, env),
            Role::Slave(follower) => follower.on_tick(&self.log, env),
            Role::Waiting => {}
        }
        self.tracker.on_change(change);
        self.track_role(env);

        let writable = self.tracker.status().writable;
        env.full_after_epoch.take_if(|epoch| writable > Some(*epoch));
        if writable.is_some() && env.producing {
            let longest = if env.random.one_in(8) { 1_500 } else { 50 };
            let delay = env.random_below(longest);
            env.after(
                delay,
                self.id,
                Message::Append { process: self.call.process, generation: self.log.store.role_generation() },
            );
        }

        let now = env.clock(self.id);
        match self.awaited {
            Awaited::Response { sent, deadline } if now >= deadline => {
                let timed_out = Err(ControllerError::NoLeader(String::new()));
                let next = self.exchange.on_response(timed_out, sent, now).next;
                self.take_steps(next, env);
            }
            Awaited::NextRound { deadline, ends_with_news }
                if now >= deadline || ends_with_news && self.has_news =>
            {
                self.report_now(env)
            }
            _ => {}
        }
        Ok(())
    }

    fn maintain_disk(&mut self, env: &mut Env) -> Checked {
        let is_replaceable = self.assignment().is_some_and(|known| {
            let mut others = known.group.set.difference(&known.group.unclean);
            matches!(self.role, Role::Master(_)) && others.any(|other| *other != self.id)
        });

        self.hangs.take_if(|hangs| env.now >= hangs.end && !is_replaceable);
        if env.random.one_in(5) {
            self.log.store.persist_confirmed();
        }
        if env.faulty_disk.is_none() && !self.log.store.is_damaged() {
            return Ok(());
        }
        if self.log.store.scrub(&mut self.scrub)?.is_none() {
            (self.scrub, self.has_scrubbed) = (Scrub::default(), true);
        }
        if env.breaks(Mutant::NeverRepairs) {
            Ok(())
        } else {
            storage::request_repair(self.id, &self.log, env)
        }
    }

    fn append(&mut self, generation: RoleGeneration, env: &mut Env) -> Checked {
        let generation = if env.breaks(Mutant::AppendsAfterItsTerm) {
            self.log.store.role_generation()
        } else {
            generation
        };
        let (id, is_topic) = (env.unique(), env.random.one_in(4));
        match (self.log.append(id, is_topic, generation)?, &mut self.role) {
            (true, Role::Master(master)) => master.on_appended(is_topic.then_some(id), &self.log, env),
            _ => Ok(()),
        }
    }

    fn assignment(&self) -> Option<&Assignment> {
        self.exchange.known().map(|known| &*known.assignment)
    }

    fn track_role(&mut self, env: &Env) {
        let acting = match (&self.role, self.target_role) {
            (Role::Master(master), _) => Acting::master(&master.set, env.clock(self.id)),
            (Role::Slave(follower), Some((_, grant))) if follower.lost => {
                Acting::CutOff { epoch: grant.epoch }
            }
            _ => Acting::Other,
        };
        self.tracker.on_role(self.id, self.exchange.known().map(|known| &*known.assignment), acting);
        self.has_news |= self.tracker.take_news();
    }

    /// Begins a round, unless a request is open.
    pub fn report_now(&mut self, env: &mut Env) {
        if matches!(self.awaited, Awaited::NextRound { .. }) {
            self.has_news = false;
            let first = self.exchange.begin_round();
            self.take_steps(first, env);
        }
    }

    /// Takes the steps of the exchange until one has to wait.
    fn take_steps(&mut self, mut step: Step, env: &mut Env) {
        let now = env.clock(self.id);
        self.awaited = loop {
            step = match step {
                Step::Register => self.exchange.register(&self.log.store),
                Step::Heartbeat => {
                    self.track_role(env);
                    let condition = self.condition(env);
                    self.exchange.heartbeat(&self.log.store, &condition, now)
                }
                Step::ProposeChange => {
                    let change = self.master().and_then(|master| master.request_set_change(env));
                    self.exchange.on_proposal(change, now)
                }
                Step::ListSuccessors => {
                    let successors = self.successors(env);
                    self.exchange.on_successors(successors)
                }
                // Hands over without pausing writes first: safety must not depend on the pause.
                Step::Drain => self.exchange.on_drained(true, now),
                Step::Suspend => {
                    self.end_role(env);
                    self.target_role = None;
                    self.exchange.begin_round()
                }
                Step::Send { request, timeout } => {
                    self.send(request, env);
                    break Awaited::Response { sent: now, deadline: now + timeout };
                }
                Step::Rest(rest) => {
                    break Awaited::NextRound {
                        deadline: now + rest.duration,
                        ends_with_news: rest.error.is_none(),
                    };
                }
            };
        };
    }

    fn master(&mut self) -> Option<&mut Master> {
        if let Role::Master(master) = &mut self.role { Some(master) } else { None }
    }

    fn is_failing(&self, env: &Env) -> bool {
        self.hangs.as_ref().is_some_and(|hangs| env.now >= hangs.start + env.setup.policy.election_timeout_ms)
    }

    fn condition(&self, env: &Env) -> Condition {
        let is_full = env.now < self.full_until || env.full_after_epoch.is_some();
        Condition {
            status: self.tracker.status(),
            last_contact: self.last_contact,
            is_caught_up: self.caught_up,
            is_full,
            has_room: !is_full,
            is_failing: self.is_failing(env),
            wall_ms: env.wall_ms(self.id),
            ..Condition::default()
        }
    }

    fn successors(&self, env: &Env) -> Successors {
        let Role::Master(master) = &self.role else { return Successors::default() };
        Successors {
            epoch: master.set.epoch(),
            members: master.set.successors(env.clock(self.id)),
            is_failing: self.is_failing(env),
            retry_delay: HANDOVER_RETRY_DELAY,
        }
    }

    fn send(&mut self, request: Request, env: &mut Env) {
        if let Request::AlterSet(request) = &request {
            faults::on_alter_set(request, env);
        }
        self.call.id += 1;
        env.send(self.id, CONTROLLERS, Message::Request(self.call, request));
    }

    fn on_response(&mut self, mut response: Option<Assignment>, env: &mut Env) -> Checked {
        let Awaited::Response { sent, .. } = self.awaited else { return Ok(()) };
        if let Some(response) = response.as_mut().filter(|_| env.breaks(Mutant::ElectsAnIdNotALife))
            && let Some(master) = &mut response.group.master
        {
            master.incarnation = response.incarnation;
        }

        let response = response.ok_or(ControllerError::Unregistered);
        let outcome = self.exchange.on_response(response, sent, env.clock(self.id));
        if let Some(accepted) = outcome.accepted {
            self.apply(accepted, env)?;
        }
        self.take_steps(outcome.next, env);
        Ok(())
    }

    fn apply(&mut self, accepted: Accepted, env: &Env) -> Checked {
        let assignment = &accepted.assignment;
        ensure(assignment.group_time_ms.is_none_or(|time| time < YEAR_MS), || {
            "one wrong clock sets the group's time".to_owned()
        })?;

        // No segments are deleted here, so no slave lacks any.
        let store = &self.log.store;
        match decide_unclean_mark(self.id, assignment, store, false) {
            UncleanMark::Keep => {}
            UncleanMark::Set => store.mark_unclean()?,
            UncleanMark::Clear => store.clear_unclean()?,
        }

        if let Some(master) = self.master().filter(|master| master.set.epoch() == assignment.group.epoch) {
            master.on_assignment(accepted, env);
        }
        Ok(())
    }

    fn apply_target_role(&mut self, env: &mut Env) -> Checked {
        let is_new =
            |known: &&Accepted| self.target_role != Some(decide_target_role(self.id, &known.assignment));
        let Some(accepted) = self.exchange.known().filter(is_new).cloned() else { return Ok(()) };
        let (target_role, grant) = decide_target_role(self.id, &accepted.assignment);
        env.trace(format_args!("member {} transitions to {target_role:?} in epoch {}", self.id, grant.epoch));
        self.end_role(env);
        self.target_role = Some((target_role, grant));
        self.role = match target_role {
            TargetRole::Master if self.log.store.epochs().promised <= grant.epoch => {
                let mut master = Master::begin(self.id, grant.epoch, &mut self.log, env)?;
                master.on_assignment(accepted, env);
                self.has_news |= !std::mem::replace(&mut self.caught_up, true);
                Role::Master(Box::new(master))
            }
            TargetRole::Slave { .. } => Role::Slave(Slave::new(
                self.id,
                accepted.assignment.group.master.as_ref().map(|master| master.member),
                grant,
            )),
            _ => Role::Waiting,
        };
        Ok(())
    }

    fn end_role(&mut self, env: &mut Env) {
        match std::mem::replace(&mut self.role, Role::Waiting) {
            Role::Master(master) => master.close(env),
            Role::Slave(mut follower) => follower.close(env),
            Role::Waiting => {}
        }
        self.log.store.end_role_generation();
    }
}
