//! One simulation run: a phase of fault injection, then a fault-free phase until the group has recovered. Times are in
//! simulated ms.

use std::fmt;
use std::ops::Range;
use std::time::{Duration, Instant};

use controller::state::Elect;
use protocol::bodies::failover::{MemberId, Policy};
use testkit::random::Random;

use crate::controllers::Controllers;
use crate::faults::{self, FAULTS, Fault};
use crate::ledger::{Checked, Failure, Ledger, Loss, ensure};
use crate::member::{Member, Role};
use crate::mutants::Mutant;
use crate::network::{CONTROLLERS, Message, Network, Packet};
use crate::storage;

const FAULT_PHASE: Range<u64> = 1_500..25_000;
/// Allows for the longest probation of a slow slave.
const RECOVERY_DEADLINE: u64 = FAULT_PHASE.end + 90_000;
/// How far a wrong wall clock is ahead.
pub const YEAR_MS: u64 = 365 * 86_400_000;

pub struct World {
    pub env: Env,
    pub controllers: Controllers,
    pub members: Vec<Member>,
    /// More has failed at once than the settings tolerate, so an election may lose messages if it reports that.
    pub overwhelmed: bool,
    /// The sync state set has not reached `minInSyncReplicas` since an election that may leave it smaller.
    pub below_min_in_sync: bool,
    /// The length of the log that won the last unclean election, until clients have seen more.
    unclean_end: Option<usize>,
}

/// State shared by all simulated components.
pub struct Env {
    pub now: u64,
    pub random: Random,
    pub setup: Setup,
    pub mutant: Option<Mutant>,
    pub network: Network,
    pub ledger: Ledger,
    pub counts: Counts,
    pub producing: bool,
    pub commits_stall_until: u64,
    /// The member with a damaged disk, until it is repaired.
    pub faulty_disk: Option<(MemberId, Fault)>,
    /// All disks are full until a master of a later epoch serves.
    pub full_after_epoch: Option<u64>,
    pub wrong_clock: Option<MemberId>,
    /// Arbitrary base for the members' monotonic clocks.
    origin: Instant,
    last_unique: u64,
    verbose: bool,
}

#[derive(Debug)]
pub struct Setup {
    pub policy: Policy,
    pub sync_flush: bool,
    /// Whether an administrator requests an unclean election whenever no member is eligible.
    pub unclean: bool,
    pub faults: Vec<Fault>,
    max_fault_interval: u64,
    /// Rate of each member's clock, in µs per ms.
    clock_rates: Vec<u64>,
}

#[derive(Debug, Default, PartialEq)]
pub struct Counts {
    pub acknowledged: u64,
    pub faults: u64,
    pub disk_faults: u64,
    pub elections: u64,
    pub cuts: u64,
}

impl Setup {
    fn generate(random: &mut Random) -> Setup {
        let (replicas, min_in_sync) =
            *random.pick(&[(2, 1), (2, 1), (2, 2), (3, 1), (3, 2), (3, 2), (3, 2), (5, 3)]);
        Setup {
            policy: Policy {
                replicas,
                min_in_sync,
                stop_without_lease: random.one_in(8),
                ..Policy::default()
            },
            sync_flush: random.one_in(3),
            unclean: min_in_sync == 1 && random.one_in(2),
            faults: FAULTS
                .iter()
                .filter(|(_, share)| random.one_in(*share))
                .map(|(fault, _)| *fault)
                .collect(),
            max_fault_interval: *random.pick(&[1_000, 2_000, 4_000]),
            clock_rates: (0..replicas).map(|_| 900 + random.below(201) as u64).collect(),
        }
    }
}

impl World {
    pub fn new(seed: u64, mutant: Option<Mutant>, verbose: bool) -> World {
        let mut random = Random::nth(0, seed);
        let mut env = Env {
            now: 0,
            setup: Setup::generate(&mut random),
            random,
            mutant,
            network: Network::default(),
            ledger: Ledger::default(),
            counts: Counts::default(),
            producing: true,
            commits_stall_until: 0,
            faulty_disk: None,
            full_after_epoch: None,
            wrong_clock: None,
            origin: Instant::now(),
            last_unique: 0,
            verbose,
        };
        env.trace(format_args!("{:?}", env.setup));
        env.network.fault_interval = Some(*env.random.pick(&[40, 200, 1_000]));
        env.members().chain([CONTROLLERS]).for_each(|node| env.after(1, node, Message::Tick));
        let members = env.members().map(Member::new).collect();
        World {
            env,
            controllers: Controllers::default(),
            members,
            overwhelmed: false,
            below_min_in_sync: true,
            unclean_end: None,
        }
    }

    pub fn run(mut self) -> Result<Counts, Failure> {
        let mut next_fault = FAULT_PHASE.start;
        while next_fault < FAULT_PHASE.end {
            self.run_until("the next fault", |world| world.env.now >= next_fault)?;
            faults::inject(&mut self)?;
            next_fault += self.env.random_below(self.env.setup.max_fault_interval);
        }
        self.env.network.fault_interval = None;
        self.run_until("all members run", |world| {
            world.members.iter().all(|it| it.idle_until < world.env.now)
        })?;
        let before = self.env.counts.acknowledged;
        self.run_until("a message is acknowledged", |world| world.env.counts.acknowledged > before)?;
        self.run_until("all members are in sync", |world| {
            world
                .controllers
                .group()
                .is_some_and(|group| world.env.members().all(|member| group.is_complete(member)))
        })?;
        self.run_until("the damaged disk is repaired", |world| world.env.faulty_disk.is_none())?;
        self.env.producing = false;
        self.run_until("all logs are equal", |world| {
            world.members.iter().all(|it| it.log() == world.members[0].log())
        })?;
        Ok(self.env.counts)
    }

    fn run_until(&mut self, what: &str, holds: impl Fn(&World) -> bool) -> Checked {
        while !holds(self) {
            if self.env.now > RECOVERY_DEADLINE {
                let state = self.controllers.group().map(|group| &group.state);
                return Err(Failure::Stuck(format!("timed out waiting until {what}: {state:?}")));
            }
            self.step()?;
        }
        Ok(())
    }

    fn step(&mut self) -> Checked {
        let env = &mut self.env;
        let (now, packet) = env.network.next_arrival();
        env.now = now;
        let member = self.members.get_mut(packet.to as usize);
        if let Some(frozen) = member.as_ref().filter(|it| it.process.is_some() && env.now < it.idle_until) {
            env.network.deliver_at(frozen.idle_until, packet);
            return Ok(());
        }
        if matches!(packet.message, Message::Tick) {
            let pause = 50 + env.random_below(100);
            env.after(pause, packet.to, Message::Tick);
        }
        match member {
            Some(member) => member.on_message(packet.from, packet.message, env)?,
            None => self.controllers.on_message(packet.message, env),
        }
        let is_first = self.controllers.group().is_none_or(|group| group.state.epoch == 0);
        let set = self.controllers.group().map(|group| &group.state.set);
        let only_copy = set.filter(|set| set.len() == 1).and_then(|set| set.first().copied());
        if let Some(elect) = self.controllers.commit(env) {
            self.on_elected(elect, is_first, only_copy)?;
        }
        self.check()
    }

    fn on_elected(&mut self, elect: Elect, is_first: bool, only_copy: Option<MemberId>) -> Checked {
        self.env.counts.elections += 1;
        let (failover, winner) = (elect.failover.unwrap_or_default(), &self.members[elect.master as usize]);
        let can_lead = self.is_as_registered(winner);
        let ledger = &mut self.env.ledger;
        if failover.cause == "Unclean" {
            (self.below_min_in_sync, self.unclean_end) = (true, Some(winner.log().len()));
            ledger.accept_loss(Loss::Anything, elect.epoch, winner.log())?;
        } else if is_first {
            ledger.accept_loss(
                if self.overwhelmed { Loss::Anything } else { Loss::Unacknowledged },
                elect.epoch,
                winner.log(),
            )?;
        } else if failover.possible_loss && (self.overwhelmed || self.unclean_end.is_some()) {
            // An epoch without records leaves no trace in a log, so the loser of an unclean election can still win a
            // later one.
            self.unclean_end = self.unclean_end.map(|_| winner.log().len());
            ledger.accept_loss(Loss::Anything, elect.epoch, winner.log())?;
        } else if let Some((victim, fault)) = self.env.faulty_disk {
            if only_copy == Some(victim)
                && !winner.process.as_ref().is_some_and(|it| it.caught_up && victim == winner.id)
            {
                // The set shrank to the victim while its disk was being damaged.
                ledger.accept_loss(Loss::Anything, elect.epoch, winner.log())?;
            } else if fault == Fault::Rollback && victim == winner.id && can_lead {
                ledger.accept_loss(Loss::Unacknowledged, elect.epoch, winner.log())?;
            }
        }
        match &winner.process {
            Some(process) if self.is_as_registered(winner) => {
                self.env.ledger.check_complete(winner.id, "is elected", winner.log())?;
                self.env.ledger.check_topics(winner.id, &process.log.topics)
            }
            _ => Ok(()),
        }
    }

    /// Returns whether a member still has the data it registered with. After a power loss it may have lost records and
    /// cannot act in its previous incarnation.
    fn is_as_registered(&self, member: &Member) -> bool {
        self.controllers.boots.get(&member.id) == Some(&member.boot)
            || (self.env.setup.sync_flush && !self.is_faulty(member))
    }

    fn is_faulty(&self, member: &Member) -> bool {
        self.env.faulty_disk.is_some_and(|(victim, _)| victim == member.id)
    }

    /// Checks that every electable member has the complete log, because an election can happen at any time.
    fn check(&mut self) -> Checked {
        let Some(group) = self.controllers.group().filter(|group| group.state.epoch > 0) else {
            return Ok(());
        };
        for member in &self.members {
            // A damaged disk is exempt until its member reports that it has caught up.
            let caught_up = member.process.as_ref().filter(|process| process.caught_up);
            if group.is_complete(member.id)
                && self.is_as_registered(member)
                && (caught_up.is_some() || !self.is_faulty(member))
            {
                self.env.ledger.check_complete(member.id, "may be elected", member.log())?;
                // A master keeps its holes, until it has joined a successor.
                let has_hole = caught_up.is_some_and(|process| {
                    let has_joined =
                        matches!(&process.role, Role::Slave(follower) if follower.epoch().is_some());
                    has_joined && process.log.store.first_hole().is_some()
                });
                ensure(!has_hole, || {
                    format!("member {} may be elected with a hole in its index", member.id)
                })?;
            }
            if let Some(Role::Master(master)) = member.process.as_ref().map(|process| &process.role)
                && master.set.epoch() == group.state.epoch
            {
                self.env.ledger.check_complete(member.id, "is master", member.log())?;
            }
        }
        if self.env.faulty_disk.is_some_and(|(victim, _)| storage::is_repaired(self, victim)) {
            self.env.faulty_disk = None;
        }
        self.unclean_end.take_if(|end| self.env.ledger.shown() > *end);
        self.below_min_in_sync &= group.state.set.len() < self.env.setup.policy.min_in_sync;
        self.overwhelmed &=
            self.members.iter().any(|member| member.damaged) || !group.state.unclean.is_empty();
        Ok(())
    }
}

impl Env {
    pub fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }

    pub fn is_fault_phase(&self) -> bool {
        FAULT_PHASE.contains(&self.now)
    }

    pub fn members(&self) -> Range<MemberId> {
        0..self.setup.policy.replicas as MemberId
    }

    pub fn random_member(&mut self) -> MemberId {
        self.random.below(self.setup.policy.replicas) as MemberId
    }

    pub fn random_below(&mut self, below: u64) -> u64 {
        self.random.below(below as usize) as u64
    }

    /// Returns a strictly increasing number.
    pub fn unique(&mut self) -> u64 {
        self.last_unique += 1;
        self.last_unique
    }

    pub fn clock(&self, member: MemberId) -> Instant {
        self.origin + Duration::from_micros(self.now * self.setup.clock_rates[member as usize])
    }

    pub fn wall_ms(&self, node: MemberId) -> u64 {
        1 + self.now + if self.wrong_clock == Some(node) { YEAR_MS } else { 0 }
    }

    pub fn send(&mut self, from: MemberId, to: MemberId, message: Message) {
        self.network.send(Packet { from, to, message }, self.now, &mut self.random);
    }

    pub fn after(&mut self, delay: u64, node: MemberId, message: Message) {
        self.network.deliver_at(self.now + delay, Packet { from: node, to: node, message });
    }

    pub fn trace(&self, what: fmt::Arguments<'_>) {
        if self.verbose {
            println!("{:>6} {what}", self.now);
        }
    }
}
