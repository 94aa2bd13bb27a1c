//! Simulated controllers: the production state machine and election logic on top of a single register that commits in
//! order, with delays. Raft itself is tested by openraft and the `controller` crate.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use broker::cluster::role::controller_mode::exchange::Request;
use controller::election::{self, Decision};
use controller::liveness::{Liveness, Now, View};
use controller::state::{Applied, Command, Elect, Group, State};
use protocol::bodies::failover::{HandOver, MemberId, Policy, Sender};

use crate::mutants::Mutant;
use crate::network::{CONTROLLERS, Call, Message};
use crate::world::Env;

pub const GROUP: &str = "a";

#[derive(Default)]
pub struct Controllers {
    state: State,
    liveness: Liveness,
    proposals: VecDeque<Proposal>,
    /// The stale state of a deposed leader, and the time until which it still responds.
    deposed: Option<(State, u64)>,
    unavailable_until: u64,
    /// The machine boot in which each member registered its current incarnation.
    pub boots: BTreeMap<MemberId, u64>,
}

struct Proposal {
    due: u64,
    command: Command,
    requester: Option<(Call, Sender)>,
}

impl Controllers {
    pub fn group(&self) -> Option<&Group> {
        self.state.groups.get(GROUP)
    }

    pub fn on_message(&mut self, message: Message, env: &mut Env) {
        if env.now < self.unavailable_until {
            return;
        }
        match message {
            Message::Request(call, request) => self.on_request(call, request, env),
            Message::Disconnected { process } => self.liveness.on_close(process),
            _ => self.check_election(env),
        }
    }

    fn check_election(&mut self, env: &mut Env) {
        if self.proposals.iter().any(|open| matches!(open.command, Command::Elect(_))) {
            return;
        }
        match self.decide(env, election::decide) {
            Some(Decision::Elect(elect)) => self.propose(Command::Elect(elect), None, env),
            Some(Decision::Poll) => notify(env),
            Some(Decision::Blocked(_)) if env.setup.unclean && env.is_fault_phase() => {
                let member = env.random_member();
                if let Some(Ok(elect)) =
                    self.decide(env, |liveness, view| election::unclean(liveness, view, member))
                {
                    self.propose(Command::Elect(elect), None, env);
                }
            }
            _ => {}
        }
    }

    fn on_request(&mut self, call: Call, request: Request, env: &mut Env) {
        let (from, command) = match request {
            Request::Register(mut request) => {
                request.unclean |=
                    self.group().is_some_and(|group| self.liveness.has_lost_messages(group, &request));
                let from = Sender { group: GROUP.into(), member: request.member, incarnation: 0 };
                (from, Some(Command::Register { request, at_ms: env.now }))
            }
            Request::Heartbeat(mut beat) => {
                match env.mutant {
                    Some(Mutant::TrustsARestartedLog) => beat.restarted = false,
                    Some(Mutant::HidesAHangingDisk) => (beat.unfit, beat.failing) = (false, false),
                    Some(Mutant::FullDisksCannotLead) => beat.unfit |= std::mem::take(&mut beat.full),
                    Some(Mutant::TrustsTheControllersClock) => beat.wall_ms = env.wall_ms(CONTROLLERS),
                    _ => {}
                }
                let from = beat.from.clone();
                if let Some((state, _)) =
                    self.deposed.as_ref().filter(|(_, until)| env.now < *until && env.random.one_in(2))
                {
                    let stale = state
                        .group_of(&from)
                        .map(|group| Liveness::default().assign(view(group, env), &from, u64::MAX));
                    return env.send(CONTROLLERS, from.member, Message::Response(call, stale));
                }
                if self.state.group_of(&from).is_some() {
                    self.decide(env, |liveness, view| liveness.on_heartbeat(beat, call.process, view.now));
                }
                (from, None)
            }
            Request::AlterSet(request) => (
                request.from.clone(),
                Some(Command::AlterSet { request, min_in_sync: policy(env).min_in_sync }),
            ),
            Request::HandOver(request) => {
                let elect =
                    self.decide(env, |liveness, view| election::hand_over(liveness, view, &request).ok());
                (request.from, elect.flatten().map(Command::Elect))
            }
        };
        match command {
            Some(command) => self.propose(command, Some((call, from)), env),
            None => self.respond(call, &from, env),
        }
    }

    fn respond(&mut self, call: Call, to: &Sender, env: &mut Env) {
        let response = self.state.group_of(to).map(|group| self.liveness.assign(view(group, env), to, 0));
        env.send(CONTROLLERS, to.member, Message::Response(call, response));
    }

    fn propose(&mut self, command: Command, requester: Option<(Call, Sender)>, env: &mut Env) {
        let due = env.commits_stall_until.max(env.now + env.random_below(60));
        self.proposals.push_back(Proposal { due, command, requester });
    }

    /// Commits the next proposal if it is due. Returns it if it is an election that started an epoch.
    pub fn commit(&mut self, env: &mut Env) -> Option<Elect> {
        let Proposal { command, requester, .. } = self.proposals.pop_front_if(|open| open.due <= env.now)?;
        // Runs the controller's assertions. A mutant must be detected by its effect instead.
        if env.mutant.is_none() {
            _ = self.state.validate(&command);
        }
        let applied = self.state.apply(&command);
        if let Some((call, mut from)) = requester {
            if let Ok(Applied::Registered(incarnation)) = applied {
                from.incarnation = incarnation;
                self.boots.insert(from.member, call.boot);
            }
            self.respond(call, &from, env);
        }
        env.trace(format_args!("{applied:?} of {command:?}"));
        applied.ok()?;
        notify(env);
        if let Command::Elect(elect) = command { Some(elect) } else { None }
    }

    /// Changes the Raft leader after a pause. The new leader has some of the open proposals and none of the heartbeats.
    pub fn change_leader(&mut self, pause: u64, env: &mut Env) {
        self.proposals.truncate(env.random.below(self.proposals.len() + 1));
        self.unavailable_until =
            self.proposals.iter().map(|open| open.due + 200).fold(env.now + pause, u64::max);
        self.deposed = Some((self.state.clone(), self.unavailable_until + 1_000));
        self.liveness = Liveness::new(self.unavailable_until);
    }

    /// Replaces all controllers with empty ones after a pause.
    pub fn rebuild(&mut self, pause: u64, env: &Env) {
        let unavailable_until = env.now + pause;
        *self = Controllers {
            unavailable_until,
            liveness: Liveness::new(unavailable_until),
            ..Controllers::default()
        };
    }

    pub fn request_switchover(&mut self, env: &Env) {
        self.decide(env, |liveness, view| {
            election::switchover_target(liveness, view, None).map(|to| liveness.request_switchover(view, to))
        });
    }

    /// Elects a candidate regardless of its log, although the master is healthy and requested no switchover.
    pub fn elect_needlessly(&mut self, to: MemberId, env: &mut Env) {
        let elect = self.decide(env, |liveness, view| {
            let master = view.group.state.master.as_ref()?;
            let from = Sender { group: GROUP.into(), member: master.member, incarnation: master.incarnation };
            election::hand_over(liveness, view, &HandOver { from, epoch: view.group.state.epoch, to }).ok()
        });
        if let Some(elect) = elect.flatten() {
            self.propose(Command::Elect(elect), None, env);
        }
    }

    fn decide<T>(&mut self, env: &Env, decide: impl FnOnce(&mut Liveness, View<'_>) -> T) -> Option<T> {
        let mut group = Cow::Borrowed(self.state.groups.get(GROUP)?);
        match env.mutant {
            Some(Mutant::ElectsOutsideTheSet) => group.to_mut().state.set.extend(env.members()),
            Some(Mutant::ElectsTheDoubtful) => group.to_mut().state.unclean.clear(),
            _ => {}
        }
        Some(decide(&mut self.liveness, view(&group, env)))
    }
}

fn policy(env: &Env) -> Policy {
    let policy = env.setup.policy;
    if env.breaks(Mutant::NoFloor) { Policy { min_in_sync: 1, ..policy } } else { policy }
}

fn view<'a>(group: &'a Group, env: &Env) -> View<'a> {
    View { group, policy: policy(env), now: Now { ms: env.now, wall_ms: env.wall_ms(CONTROLLERS) } }
}

fn notify(env: &mut Env) {
    for member in env.members() {
        env.send(CONTROLLERS, member, Message::Notification);
    }
}
