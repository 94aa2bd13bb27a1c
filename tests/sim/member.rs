//! A simulated machine and its broker. As in production, the broker has one controller request in flight at a time and
//! applies a new role some time after learning of it.

use std::ops::Range;
use std::time::Instant;

use broker::role::TargetRole;
use broker::role::controller_mode::decide::{RoleGrant, decide_target_role, is_stale};
use broker::role::controller_mode::history;
use protocol::bodies::failover::{
    AlterSyncStateSet, Assignment, HandOver, Heartbeat, MemberId, Register, Sender,
};
use replication::sync_set::SetChange;
use store::disk::memory::MemoryDisk;
use store::{RoleGeneration, Scrub};

use crate::controllers::GROUP;
use crate::faults::{self, Fault};
use crate::ledger::{Checked, ensure};
use crate::log::Log;
use crate::master::Master;
use crate::mutants::Mutant;
use crate::network::{CONTROLLERS, Call, Message, Request, ToSlave};
use crate::slave::Slave;
use crate::storage;
use crate::world::{Env, YEAR_MS};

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
    assignment: Option<(Assignment, Instant)>,
    /// When the open request was sent, and whether it is a heartbeat.
    open_request: Option<(Instant, bool)>,
    next_request: u64,
    needs_report: bool,
    /// `writable` and `master_lost` as last reported.
    last_reported: (Option<u64>, Option<u64>),
    pub unfit_until: u64,
    /// When its disk hangs: it neither appends nor flushes.
    pub hangs: Option<Range<u64>>,
    pub caught_up: bool,
    pub scrub: Scrub,
    /// A pass of the scrub is complete.
    pub has_scrubbed: bool,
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
        self.damaged &=
            process.assignment.as_ref().is_none_or(|(known, _)| known.group.unclean.contains(&self.id));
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
            // Documented limit: a disk that lost its promised epoch is safe only if the controllers are reachable.
            role: match env.faulty_disk {
                Some((victim, Fault::Rollback)) if victim == id => Role::Waiting,
                _ => Role::Slave(Slave::new(id, None, RoleGrant::default())),
            },
            target_role: None,
            assignment: None,
            open_request: None,
            next_request: env.now + env.random_below(400),
            needs_report: false,
            last_reported: (None, None),
            unfit_until: 0,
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
            (Message::Notification, _) => self.needs_report = true,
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
                follower.on_message(connection, message, &mut self.log, &mut self.caught_up, env)?;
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
        match &mut self.role {
            Role::Master(master) => {
                master.on_tick(env);
                self.needs_report |= master.set.decide_change(env.clock(self.id)).is_some();
            }
            Role::Slave(follower) if flushes => follower.report(&self.log, env),
            Role::Slave(follower) => follower.on_tick(&self.log, env),
            Role::Waiting => {}
        }
        let role_status = self.role_status(env);
        env.full_after_epoch.take_if(|epoch| role_status.0 > Some(*epoch));
        if role_status.0.is_some() && env.producing {
            let longest = if env.random.one_in(8) { 1_500 } else { 50 };
            let delay = env.random_below(longest);
            env.after(
                delay,
                self.id,
                Message::Append { process: self.call.process, generation: self.log.store.role_generation() },
            );
        }
        if env.now >= self.next_request
            || self.open_request.is_none() && (self.needs_report || role_status != self.last_reported)
        {
            self.report(env);
        }
        Ok(())
    }

    fn maintain_disk(&mut self, env: &mut Env) -> Checked {
        let is_replaceable = self.assignment.as_ref().is_some_and(|(known, _)| {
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

    /// Returns the heartbeat's `writable` and `master_lost` epochs.
    fn role_status(&self, env: &Env) -> (Option<u64>, Option<u64>) {
        let epoch = self.target_role.map(|(_, grant)| grant.epoch);
        match &self.role {
            Role::Master(master) if master.set.check_writable(env.clock(self.id)).is_ok() => (epoch, None),
            Role::Slave(follower) if follower.lost => (None, epoch),
            _ => (None, None),
        }
    }

    /// Registers, or sends a heartbeat.
    pub fn report(&mut self, env: &mut Env) {
        (self.last_reported, self.needs_report) = (self.role_status(env), false);
        let (member, store) = (self.id, &self.log.store);
        let log = history(store).log_end();
        let failing = self
            .hangs
            .as_ref()
            .is_some_and(|hangs| env.now >= hangs.start + env.setup.policy.election_timeout_ms);
        let full = !failing && (env.now < self.unfit_until || env.full_after_epoch.is_some());
        let request = match &self.assignment {
            None => Request::Register(Register {
                group: GROUP.into(),
                member,
                store_id: member.to_string(),
                address: member.to_string(),
                unclean: store.is_unclean(),
                log,
                promised: store.epochs().promised,
                ..Register::default()
            }),
            Some((known, _)) => Request::Heartbeat(Heartbeat {
                from: Sender { group: GROUP.into(), member, incarnation: known.incarnation },
                log,
                confirmed: store.confirmed(),
                writable: self.last_reported.0,
                master_lost: self.last_reported.1,
                unfit: full || failing,
                full,
                failing,
                restarted: !self.caught_up,
                ever_confirmed: history(store).position(store.ever_confirmed()),
                begin: Some(store.begin()),
                damaged: store.is_damaged(),
                has_gaps: store.first_hole().is_some(),
                wall_ms: env.wall_ms(member),
                ..Heartbeat::default()
            }),
        };
        self.send_request(request, env);
    }

    fn send_request(&mut self, request: Request, env: &mut Env) {
        self.call.id += 1;
        self.open_request = Some((env.clock(self.id), matches!(request, Request::Heartbeat(_))));
        self.next_request = env.now + env.setup.policy.lease_ms / 2;
        env.send(self.id, CONTROLLERS, Message::Request(self.call, request));
    }

    fn on_response(&mut self, response: Option<Assignment>, env: &mut Env) -> Checked {
        let Some((sent, was_heartbeat)) = self.open_request.take() else { return Ok(()) };
        self.next_request = env.now + env.setup.policy.heartbeat_interval_ms;
        let Some(mut response) = response else {
            self.end_role(env);
            (self.assignment, self.target_role, self.needs_report) = (None, None, true);
            return Ok(());
        };
        if self.assignment.as_ref().is_some_and(|(known, _)| is_stale(known, &response)) {
            return Ok(());
        }
        ensure(response.group_time_ms.is_none_or(|time| time < YEAR_MS), || {
            "one wrong clock sets the group's time".to_owned()
        })?;
        if let Some(master) =
            response.group.master.as_mut().filter(|_| env.breaks(Mutant::ElectsAnIdNotALife))
        {
            master.incarnation = response.incarnation;
        }
        if self.log.store.is_unclean() && !response.group.unclean.contains(&self.id) {
            self.log.store.clear_unclean()?;
        }
        let from = Sender { group: GROUP.into(), member: self.id, incarnation: response.incarnation };
        if let Role::Master(master) = &mut self.role
            && master.set.epoch() == response.group.epoch
        {
            master.on_assignment(response.clone(), sent, env);
            if was_heartbeat
                && let Some(SetChange { epoch, version, set, caught_up }) = master.request_set_change(env)
            {
                let request = AlterSyncStateSet { from, epoch, version, set, level: caught_up };
                faults::on_alter_set(&request, env);
                self.send_request(Request::AlterSet(request), env);
            } else if was_heartbeat && let Some(to) = response.switchover {
                // Hands over without pausing writes first: safety must not depend on the pause.
                self.send_request(Request::HandOver(HandOver { from, epoch: response.group.epoch, to }), env);
            }
        }
        self.assignment = Some((response, sent));
        Ok(())
    }

    fn apply_target_role(&mut self, env: &mut Env) -> Checked {
        let is_new = |(known, _): &&(Assignment, Instant)| {
            self.target_role != Some(decide_target_role(self.id, known))
        };
        let Some((assignment, sent)) = self.assignment.as_ref().filter(is_new).cloned() else {
            return Ok(());
        };
        let (target_role, grant) = decide_target_role(self.id, &assignment);
        env.trace(format_args!("member {} transitions to {target_role:?} in epoch {}", self.id, grant.epoch));
        self.end_role(env);
        self.target_role = Some((target_role, grant));
        self.role = match target_role {
            TargetRole::Master if self.log.store.epochs().promised <= grant.epoch => {
                let mut master = Master::begin(self.id, grant.epoch, &mut self.log, env)?;
                master.on_assignment(assignment, sent, env);
                self.caught_up = true;
                Role::Master(Box::new(master))
            }
            TargetRole::Slave { .. } => {
                Role::Slave(Slave::new(self.id, assignment.group.master.map(|master| master.member), grant))
            }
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
