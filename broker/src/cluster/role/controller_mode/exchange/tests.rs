//! Tests of the steps that the simulation does not take: timeouts, failed handovers and a graceful shutdown.

use protocol::bodies::failover::{GroupState, Master};
use store::StoreConfig;
use store::disk::memory::MemoryDisk;

use super::*;

const RETRY: Duration = Duration::from_secs(2);

/// Member 0, registered as the master of epoch 1.
struct Scenario {
    exchange: Exchange,
    store: Arc<Store>,
    now: Instant,
}

fn assignment(epoch: u64, master: MemberId) -> Assignment {
    let master = Some(Master { member: master, incarnation: 7, ..Master::default() });
    let group = GroupState { epoch, version: epoch, master, ..GroupState::default() };
    Assignment { incarnation: 7, group, successors: vec![2, 1], ..Assignment::default() }
}

fn successors(members: &[MemberId]) -> Successors {
    Successors { epoch: 1, members: members.to_vec(), is_failing: false, retry_delay: RETRY }
}

fn summary(step: Step) -> String {
    match step {
        Step::Send { request: Request::HandOver(request), .. } => format!("hand over to {}", request.to),
        Step::Send { timeout, .. } => format!("{timeout:?}"),
        Step::Rest(Rest { is_retired: true, .. }) => "retired".to_owned(),
        Step::Rest(Rest { has_aborted_handover: true, .. }) => "aborted".to_owned(),
        Step::Rest(_) => "rest".to_owned(),
        other => format!("{other:?}"),
    }
}

impl Scenario {
    fn new() -> Scenario {
        let config = StoreConfig { segment_bytes: 8192, max_record_bytes: 1024, ..StoreConfig::new("/s") };
        let store = Store::open(config, Arc::new(MemoryDisk::new(1 << 30))).unwrap();
        let mut scenario =
            Scenario { exchange: Exchange::new(Identity::default()), store, now: Instant::now() };

        assert_eq!(scenario.exchange.begin_round(), Step::Register);
        scenario.exchange.register(&scenario.store);
        assert_eq!(scenario.respond(Ok(assignment(1, 0))), "Heartbeat");
        scenario
    }

    fn heartbeat(&mut self, retirement: Retirement) -> String {
        assert_eq!(self.exchange.begin_round(), Step::Heartbeat);
        summary(self.exchange.heartbeat(
            &self.store,
            &Condition { retirement, ..Condition::default() },
            self.now,
        ))
    }

    fn respond(&mut self, response: Result<Assignment, ControllerError>) -> String {
        summary(self.exchange.on_response(response, self.now, self.now).next)
    }

    /// Returns the step after a heartbeat and no change of the sync state set.
    fn round(&mut self, retirement: Retirement, switchover: Option<MemberId>) -> String {
        self.heartbeat(retirement);
        assert_eq!(self.respond(Ok(Assignment { switchover, ..assignment(1, 0) })), "ProposeChange");
        summary(self.exchange.on_proposal(None, self.now))
    }

    fn list(&mut self, members: &[MemberId]) -> String {
        summary(self.exchange.on_successors(successors(members)))
    }

    fn drain(&mut self, is_drained: bool) -> String {
        summary(self.exchange.on_drained(is_drained, self.now))
    }
}

#[test]
fn heartbeats_wait_longer_only_after_several_misses_or_for_slow_controllers() {
    let mut scenario = Scenario::new();
    for timeout in ["1s", "1s", "1s", "2s", "4s", "4s"] {
        assert_eq!(scenario.heartbeat(Retirement::No), timeout);
        assert_eq!(scenario.respond(Err(ControllerError::NoLeader(String::new()))), "rest");
    }

    scenario.heartbeat(Retirement::No);
    for (delay_ms, timeout) in [(2_000, "3s"), (0, "1s")] {
        scenario.respond(Ok(Assignment { delay_ms, ..assignment(1, 0) }));
        assert_eq!(scenario.heartbeat(Retirement::No), timeout);
    }
}

#[test]
fn stale_response_is_not_applied_and_an_unknown_process_registers_again() {
    let mut scenario = Scenario::new();
    scenario.heartbeat(Retirement::No);
    assert_eq!(
        scenario.exchange.on_response(Ok(assignment(0, 1)), scenario.now, scenario.now).accepted,
        None
    );

    scenario.heartbeat(Retirement::No);
    assert_eq!(scenario.respond(Err(ControllerError::Unregistered)), "Suspend");
    assert_eq!(scenario.exchange.begin_round(), Step::Register);
}

#[test]
fn switchover_goes_only_to_the_requested_member_and_is_not_repeated_at_once() {
    let mut scenario = Scenario::new();
    assert_eq!(scenario.round(Retirement::No, Some(1)), "ListSuccessors");
    assert_eq!(scenario.list(&[2]), "rest");

    assert_eq!(scenario.round(Retirement::No, Some(1)), "ListSuccessors");
    assert_eq!(scenario.list(&[2, 1]), "Drain");
    assert_eq!(scenario.drain(false), "aborted");
    assert_eq!(scenario.round(Retirement::No, Some(1)), "rest");

    scenario.now += RETRY;
    assert_eq!(scenario.round(Retirement::No, Some(1)), "ListSuccessors");
    assert_eq!(scenario.list(&[2, 1]), "Drain");
    assert_eq!(scenario.drain(true), "hand over to 1");
    assert_eq!(scenario.respond(Ok(assignment(2, 1))), "rest");
}

#[test]
fn stopping_master_tries_its_successors_in_the_controllers_order_until_one_is_elected() {
    let mut scenario = Scenario::new();
    for (last_response, end) in [(assignment(1, 0), "aborted"), (assignment(2, 1), "retired")] {
        assert_eq!(scenario.round(Retirement::Requested, None), "ListSuccessors");
        assert_eq!(scenario.list(&[1, 2]), "Drain");
        assert_eq!(scenario.drain(true), "hand over to 2");
        assert_eq!(scenario.respond(Ok(assignment(1, 0))), "hand over to 1");
        assert_eq!(scenario.respond(Ok(last_response)), "ListSuccessors");
        assert_eq!(scenario.list(&[1, 2]), end);
    }
}

#[test]
fn stopping_master_without_a_successor_retires() {
    let mut scenario = Scenario::new();
    assert_eq!(scenario.round(Retirement::Requested, None), "ListSuccessors");
    assert_eq!(scenario.list(&[]), "ListSuccessors");
    assert_eq!(scenario.list(&[]), "retired");
}
