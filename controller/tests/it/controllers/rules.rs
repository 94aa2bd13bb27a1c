//! Tests of the state, liveness and election rules for one group, with a simulated clock.

use controller::election::{self, Decision};
use controller::liveness::{Liveness, Now, View};
use controller::state::{Applied, Command, Elect, Rejected, State};
use protocol::bodies::failover::{
    AlterSyncStateSet, Assignment, HandOver, Heartbeat, LogEnd, Policy, Register, Sender,
};

struct Scenario {
    state: State,
    liveness: Liveness,
    policy: Policy,
    ms: u64,
}

impl Scenario {
    fn empty(min_in_sync: usize) -> Scenario {
        let policy = Policy { min_in_sync, replicas: 3, ..Policy::default() };
        Scenario { state: State::default(), liveness: Liveness::new(0), policy, ms: 10_000 }
    }

    /// Returns a group in which member 0 is the master of epoch 1 and has acknowledged 100 bytes. All three members are
    /// in the sync state set.
    fn with_master(min_in_sync: usize) -> Scenario {
        let mut scenario = Scenario::empty(min_in_sync);
        (0..3).for_each(|member| scenario.start(member, false, 0));
        assert_eq!(scenario.outcome(), "0 of {0, 1, 2}");
        scenario.beat(0, 100, |beat| (beat.writable, beat.confirmed) = (Some(1), 100));
        scenario
    }

    fn with<T>(&mut self, decide: impl FnOnce(&mut Liveness, View<'_>) -> T) -> T {
        let now = Now { ms: self.ms, wall_ms: self.ms };
        decide(&mut self.liveness, View { group: &self.state.groups["a"], policy: self.policy, now })
    }

    fn register(&mut self, request: Register) -> Result<Applied, Rejected> {
        self.state.apply(&Command::Register { request, at_ms: self.ms })
    }

    fn start(&mut self, member: u32, unclean: bool, end: u64) {
        self.register(Register { unclean, ..crate::controllers::harness::registration(member) }).unwrap();
        self.beat(member, end, |_| {});
    }

    fn sender(&self, member: u32) -> Sender {
        Sender { group: "a".into(), member, incarnation: self.state.groups["a"].members[&member].incarnation }
    }

    fn beat(&mut self, member: u32, physical: u64, edit: impl FnOnce(&mut Heartbeat)) {
        let mut beat = Heartbeat {
            from: self.sender(member),
            log: LogEnd { epoch: 0, physical },
            begin: 0,
            ..Heartbeat::default()
        };
        edit(&mut beat);
        self.with(|liveness, view| liveness.on_heartbeat(beat, member.into(), view.now));
    }

    fn report_master_lost(&mut self, member: u32, end: u64) {
        self.beat(member, end, |beat| beat.master_lost = Some(1));
    }

    fn assignment(&mut self, member: u32, quorum_age_ms: u64) -> Assignment {
        let sender = self.sender(member);
        self.with(|liveness, view| liveness.assign(view, &sender, quorum_age_ms))
    }

    fn alteration(&self, set: &[u32], caught_up: &[u32]) -> Command {
        let state = &self.state.groups["a"].state;
        let request = AlterSyncStateSet {
            from: self.sender(0),
            epoch: state.epoch,
            version: state.version,
            set: set.iter().copied().collect(),
            level: caught_up.iter().map(|member| (*member, self.sender(*member).incarnation)).collect(),
        };
        Command::AlterSet { request, min_in_sync: self.policy.min_in_sync }
    }

    fn alter(&mut self, set: &[u32], caught_up: &[u32]) -> bool {
        self.state.apply(&self.alteration(set, caught_up)).is_ok()
    }

    fn outcome(&mut self) -> String {
        match self.with(election::decide) {
            Decision::Poll => self.outcome(),
            Decision::Elect(elect) => self.commit(elect),
            Decision::Blocked(why) => why.rsplit("; ").next().unwrap().to_owned(),
            other => format!("{other:?}"),
        }
    }

    fn commit(&mut self, elect: Elect) -> String {
        self.state.apply(&Command::Elect(elect.clone())).unwrap();
        let report =
            elect.failover.map(|it| format!(" {}{}", it.cause, if it.possible_loss { " lossy" } else { "" }));
        format!("{} of {:?}{}", elect.master, elect.set, report.unwrap_or_default())
    }
}

#[test]
fn first_election_compares_all_logs_and_exceeds_every_known_epoch() {
    let mut scenario = Scenario::empty(2);
    scenario.start(1, false, 70);
    scenario.start(2, false, 70);
    assert_eq!(scenario.outcome(), "waiting for member 0");
    scenario.register(Register { promised: 8, ..crate::controllers::harness::registration(0) }).unwrap();
    scenario.beat(0, 50, |_| {});
    assert_eq!(scenario.outcome(), "1 of {1, 2} Rebuilt");
    assert_eq!(scenario.assignment(1, 0).group.epoch, 9);
}

#[test]
fn closed_connection_needs_a_slave_report_and_the_longest_log_wins() {
    let mut scenario = Scenario::with_master(2);
    scenario.liveness.on_close(0);
    assert_eq!(scenario.outcome(), "Keep");
    scenario.report_master_lost(1, 100);
    assert_eq!(scenario.outcome(), "Soon");
    scenario.report_master_lost(2, 120);
    assert_eq!(scenario.outcome(), "2 of {1, 2} MasterEnded");
}

#[test]
fn silent_master_is_replaced_after_the_timeout_and_the_set_keeps_its_minimum_size() {
    let mut scenario = Scenario::with_master(2);
    scenario.ms += 2_999;
    scenario.report_master_lost(2, 100);
    assert_eq!(scenario.outcome(), "Keep");
    scenario.ms += 1;
    assert_eq!(scenario.outcome(), "2 of {0, 2} MasterSilent");
}

#[test]
fn new_leader_waits_for_brokers_before_electing() {
    let mut scenario = Scenario::with_master(1);
    scenario.liveness = Liveness::new(scenario.ms);
    scenario.report_master_lost(1, 100);
    assert_eq!(scenario.outcome(), "Keep");
    scenario.ms += 500;
    assert_eq!(scenario.outcome(), "1 of {1} MasterSilent", "it has not seen the master's connection close");
}

#[test]
fn restarted_master_is_replaced_at_once_and_is_a_candidate_after_a_clean_shutdown() {
    for (unclean, expected) in [(false, "0 of {0, 1, 2} MasterEnded"), (true, "1 of {0, 1, 2} MasterEnded")] {
        let mut scenario = Scenario::with_master(2);
        scenario.start(0, unclean, 150);
        assert_eq!(scenario.outcome(), "Soon");
        scenario.ms += 50;
        assert_eq!(scenario.outcome(), expected);
    }
}

#[test]
fn unclean_member_is_elected_only_when_the_whole_set_is_back() {
    let mut scenario = Scenario::with_master(2);
    scenario.liveness.on_close(2);
    scenario.start(0, true, 80);
    scenario.start(1, true, 90);
    scenario.start(1, false, 90);
    assert_eq!(scenario.outcome(), "waiting for member 2");
    scenario.start(2, true, 70);
    scenario.ms += 50;
    assert_eq!(scenario.outcome(), "1 of {0, 1, 2} MasterEnded lossy");
}

#[test]
fn among_unclean_members_one_with_gaps_loses_to_a_shorter_log() {
    let mut scenario = Scenario::with_master(2);
    [(0, 80), (1, 90), (2, 70)].into_iter().for_each(|(member, end)| scenario.start(member, true, end));
    scenario.beat(1, 90, |beat| beat.has_gaps = true);
    assert_eq!(scenario.outcome(), "Soon");
    scenario.ms += 50;
    assert_eq!(scenario.outcome(), "0 of {0, 1, 2} MasterEnded lossy");
}

#[test]
fn member_that_returns_without_acknowledged_messages_is_detected() {
    let mut scenario = Scenario::with_master(2);
    for (physical, lost) in [(99, true), (100, false)] {
        let request =
            Register { log: LogEnd { epoch: 1, physical }, ..crate::controllers::harness::registration(1) };
        assert_eq!(scenario.with(|liveness, view| liveness.has_lost_messages(view.group, &request)), lost);
    }
}

#[test]
fn unfit_master_gets_a_handover_request_and_is_then_replaced() {
    let mut scenario = Scenario::with_master(2);
    scenario.beat(0, 100, |beat| beat.unfit = true);
    assert_eq!(scenario.outcome(), "Soon");
    assert_eq!(scenario.assignment(0, 0).switchover, Some(1));
    scenario.ms += 1_000;
    assert_eq!(scenario.outcome(), "1 of {1, 2} MasterUnfit");
}

#[test]
fn master_that_reaches_the_controllers_but_not_its_slaves_is_replaced() {
    let mut scenario = Scenario::with_master(2);
    for expected in ["Soon", "1 of {1, 2} MasterIsolated"] {
        scenario.beat(0, 100, |_| {});
        scenario.report_master_lost(1, 100);
        scenario.report_master_lost(2, 100);
        assert_eq!(scenario.outcome(), expected);
        scenario.ms += 3_000;
    }
}

#[test]
fn set_keeps_its_master_and_minimum_size_and_adds_only_caught_up_members() {
    let mut scenario = Scenario::with_master(2);
    assert!(!scenario.alter(&[1, 2], &[]) && !scenario.alter(&[0], &[]));
    assert!(scenario.alter(&[0, 1], &[]));
    scenario.start(2, true, 0);
    assert!(!scenario.alter(&[0, 1, 2], &[]));
    assert!(scenario.alter(&[0, 1, 2], &[2]));
    assert!(scenario.state.groups["a"].is_complete(2));
}

#[test]
fn commands_decided_before_a_restart_are_stale() {
    let mut scenario = Scenario::with_master(1);
    let request = HandOver { from: scenario.sender(0), epoch: 1, to: 1 };
    let elect = scenario.with(|liveness, view| election::hand_over(liveness, view, &request)).unwrap();
    let commands = [Command::Elect(elect), scenario.alteration(&[0, 1], &[1])];
    scenario.start(1, true, 0);
    assert_eq!(
        commands.map(|command| scenario.state.apply(&command)),
        [Err(Rejected::Stale), Err(Rejected::Stale)]
    );
}

#[test]
fn no_lease_outlasts_an_unclean_election() {
    let mut scenario = Scenario::with_master(1);
    assert!(scenario.alter(&[0], &[]));
    assert_eq!(
        [(0, 500), (0, 501), (1, 0)].map(|(member, age)| scenario.assignment(member, age).lease),
        [true, false, false]
    );
    scenario.ms += 2_999;
    scenario.report_master_lost(1, 0);
    assert!(scenario.with(|liveness, view| election::unclean(liveness, view, 1)).is_err());
    scenario.ms += 1;
    assert_eq!(scenario.outcome(), "waiting for member 0");
    let elect = scenario.with(|liveness, view| election::unclean(liveness, view, 1)).unwrap();
    assert!(!scenario.assignment(0, 0).lease);
    assert_eq!(scenario.commit(elect), "1 of {1} Unclean lossy");
}

#[test]
fn unclean_election_without_history_outranks_an_unknown_earlier_one() {
    let epoch = |member, promised, ms| {
        let mut scenario = Scenario { ms, ..Scenario::empty(1) };
        scenario
            .register(Register { promised, ..crate::controllers::harness::registration(member) })
            .unwrap();
        scenario.beat(member, 0, |_| {});
        scenario.with(|liveness, view| election::unclean(liveness, view, member)).unwrap().epoch
    };
    assert!(epoch(1, 2, 10_000) < epoch(0, 1, 20_000));
}

#[test]
fn new_store_is_rejected_until_the_old_is_removed_and_the_last_copy_cannot_be_removed() {
    let mut scenario = Scenario::with_master(1);
    let forget = |member| Command::Forget { group: "a".into(), member, store_id: format!("store-{member}") };
    let replaced = Register { store_id: "new".into(), ..crate::controllers::harness::registration(2) };
    assert!(scenario.register(replaced.clone()).is_err());
    scenario.state.apply(&forget(2)).unwrap();
    scenario.register(replaced).unwrap();
    scenario.state.apply(&forget(2)).unwrap();
    assert_eq!(scenario.assignment(2, 0).group.set, [0, 1].into());
    scenario.start(0, true, 0);
    assert!(scenario.state.apply(&forget(1)).is_err());
}

#[test]
fn a_member_that_has_seen_a_later_epoch_shows_that_the_controllers_are_outdated() {
    let why = Scenario::with_master(1)
        .register(Register { promised: 2, ..crate::controllers::harness::registration(1) })
        .unwrap_err();
    assert!(why.to_string().ends_with("rebuild them"), "{why}");
}

impl Scenario {
    /// Restarts the given members, each with a log of the given length.
    fn restart(&mut self, logs: &[(u32, u64)]) {
        for (member, end) in logs {
            self.start(*member, false, *end);
            self.beat(*member, *end, |beat| beat.restarted = true);
        }
    }

    fn after_a_crash(min_in_sync: usize) -> Scenario {
        let scenario = Scenario::with_master(min_in_sync);
        Scenario { liveness: Liveness::new(0), ..scenario }
    }
}

#[test]
fn a_restarted_member_is_not_elected_before_its_log_is_compared_with_a_second_one() {
    let mut scenario = Scenario::after_a_crash(2);
    scenario.restart(&[(2, 40)]);
    assert_eq!(scenario.outcome(), "waiting for members 0, 1 to compare logs");
    // It could not acknowledge writes alone, however long it waits.
    scenario.ms += 60_000;
    scenario.beat(2, 40, |beat| beat.restarted = true);
    assert_eq!(scenario.outcome(), "waiting for members 0, 1 to compare logs");
    scenario.restart(&[(1, 100)]);
    scenario.outcome();
    assert_eq!(scenario.state.groups["a"].master(), Some(1));
}

#[test]
fn a_reverted_member_is_not_elected_however_long_the_rest_of_the_set_stays_down() {
    for min_in_sync in [2, 1] {
        // Member 2 has left the set, and knows of nothing that member 0 lacks. Only member 1 has all 100 bytes.
        let mut scenario = Scenario::after_a_crash(min_in_sync);
        assert!(scenario.alter(&[0, 1], &[]));
        scenario.restart(&[(0, 40), (2, 30)]);

        for _ in 0..2 {
            assert_eq!(scenario.outcome(), "waiting for member 1 to compare logs");
            scenario.ms += 86_400_000;
            scenario.beat(0, 40, |beat| beat.restarted = true);
            scenario.beat(2, 30, |beat| beat.restarted = true);
        }

        scenario.restart(&[(1, 100)]);
        assert_eq!(scenario.outcome(), "1 of {0, 1} MasterEnded");
    }
}

#[test]
fn an_administrator_ends_the_wait_for_a_second_log() {
    let mut scenario = Scenario::after_a_crash(2);
    scenario.restart(&[(1, 100)]);
    assert_eq!(scenario.outcome(), "waiting for members 0, 2 to compare logs");

    let elect = scenario.with(|liveness, view| election::unclean(liveness, view, 1)).unwrap();
    assert_eq!(scenario.commit(elect), "1 of {1} Unclean");
}

#[test]
fn a_member_outside_the_set_wins_when_the_set_lacks_what_it_has_seen_confirmed() {
    let mut scenario = Scenario::with_master(1);
    assert!(scenario.alter(&[0], &[]));
    scenario.restart(&[(0, 40)]);
    scenario.beat(1, 90, |beat| beat.ever_confirmed = LogEnd { epoch: 0, physical: 90 });
    assert_eq!(scenario.outcome(), "Soon");
    scenario.ms += 50;
    assert_eq!(scenario.outcome(), "1 of {1} MasterEnded lossy");
}

#[test]
fn among_members_in_sync_the_one_that_can_store_and_read_everything_wins() {
    let defects: [fn(&mut Heartbeat); 3] =
        [|beat| beat.begin = 50, |beat| beat.damaged = true, |beat| (beat.unfit, beat.full) = (true, true)];
    for defect in defects {
        let mut scenario = Scenario::with_master(2);
        scenario.liveness.on_close(0);
        scenario.report_master_lost(2, 100);
        scenario.beat(1, 120, |beat| {
            beat.master_lost = Some(1);
            defect(beat);
        });
        assert!(scenario.outcome().starts_with("2 of"));
    }
}

/// How a member reports a full disk. The second form is that of 0.3.0.
const FULL: [fn(&mut Heartbeat); 2] =
    [|beat| beat.full = true, |beat| (beat.unfit, beat.full) = (true, true)];

#[test]
fn when_all_disks_are_full_the_master_stays_and_every_slave_can_succeed_it() {
    for full in FULL {
        let mut scenario = Scenario::with_master(2);
        (0..3).for_each(|member| scenario.beat(member, 100, full));
        assert_eq!(scenario.outcome(), "Keep");
        let Assignment { switchover, unfit, successors, .. } = scenario.assignment(0, 0);
        assert_eq!((switchover, unfit, successors), (None, [].into(), vec![1, 2]));

        scenario.liveness.on_close(0);
        for slave in 1..3 {
            scenario.beat(slave, 100, |beat| {
                full(beat);
                beat.master_lost = Some(1);
            });
        }
        assert_eq!(scenario.outcome(), "1 of {1, 2} MasterEnded");
    }
}

#[test]
fn a_full_master_is_asked_to_hand_over_only_to_a_member_with_room() {
    for (full, has_room) in FULL.into_iter().flat_map(|full| [(full, false), (full, true)]) {
        let mut scenario = Scenario::with_master(2);
        scenario.beat(0, 100, |beat| {
            full(beat);
            beat.writable = Some(1);
        });
        scenario.beat(1, 100, |_| {});
        scenario.beat(2, 100, |beat| beat.has_room = has_room);

        assert_eq!(scenario.outcome(), "Keep");
        assert_eq!(scenario.assignment(0, 0).switchover, has_room.then_some(2));
    }
}

#[test]
fn room_that_a_slave_reported_before_a_burst_starts_no_switchover() {
    let mut scenario = Scenario::with_master(2);
    let full_master = |beat: &mut Heartbeat| (beat.full, beat.writable) = (true, Some(1));
    scenario.beat(1, 50, |beat| beat.has_room = true);
    scenario.beat(0, 100, full_master);
    assert_eq!((scenario.outcome(), scenario.assignment(0, 0).switchover), ("Keep".to_owned(), None));

    // Acknowledgements keep a full master's log ahead.
    scenario.beat(0, 120, full_master);
    scenario.beat(1, 110, |beat| beat.has_room = true);
    assert_eq!((scenario.outcome(), scenario.assignment(0, 0).switchover), ("Keep".to_owned(), Some(1)));
}

#[test]
fn a_switchover_to_a_full_member_is_rejected_while_another_has_room() {
    for (with_room, is_allowed) in [(None, true), (Some(0), false), (Some(2), false)] {
        let mut scenario = Scenario::with_master(2);
        scenario.beat(1, 100, FULL[0]);
        with_room.into_iter().for_each(|member| scenario.beat(member, 100, |beat| beat.has_room = true));

        let checked = scenario.with(|liveness, view| election::check_room(liveness, view, 1));
        assert_eq!(checked.is_ok(), is_allowed, "{with_room:?}");
    }
}

#[test]
fn a_full_master_that_cannot_begin_its_epoch_is_replaced_by_a_member_with_room() {
    let mut scenario = Scenario::with_master(2);
    for expected in ["Soon", "2 of {1, 2} MasterUnfit"] {
        scenario.beat(0, 100, FULL[0]);
        scenario.beat(1, 100, FULL[0]);
        scenario.beat(2, 100, |beat| beat.has_room = true);
        assert_eq!(scenario.outcome(), expected);
        scenario.ms += 3_000;
    }
}

#[test]
fn a_master_whose_disk_fails_gets_no_time_to_hand_over() {
    let mut scenario = Scenario::with_master(2);
    scenario.beat(0, 100, |beat| (beat.unfit, beat.failing) = (true, true));
    assert_eq!(scenario.outcome(), "Soon");
    scenario.ms += 50;
    assert_eq!(scenario.outcome(), "1 of {1, 2} MasterUnfit");
}

#[test]
fn isolation_timeout_counts_from_the_last_slave_contact() {
    let mut scenario = Scenario::with_master(2);
    scenario.beat(0, 100, |_| {});
    (1..3).for_each(|member| {
        scenario.beat(member, 100, |beat| (beat.master_lost, beat.master_silent_ms) = (Some(1), 2_900))
    });
    assert_eq!(scenario.outcome(), "Soon");
    scenario.ms += 100;
    assert_eq!(scenario.outcome(), "1 of {1, 2} MasterIsolated");
}

#[test]
fn group_time_follows_the_majority_of_clocks() {
    let (mut scenario, year) = (Scenario::with_master(2), 365 * 86_400_000);
    let now = scenario.ms;
    assert_eq!(scenario.assignment(0, 0).group_time_ms, None);
    scenario.beat(0, 100, |beat| beat.wall_ms = now + year);
    assert_eq!(scenario.assignment(0, 0).group_time_ms, None);
    scenario.beat(1, 100, |beat| beat.wall_ms = now);
    assert_eq!(scenario.assignment(0, 0).group_time_ms, Some(now));
    (1..3).for_each(|member| scenario.beat(member, 100, |beat| beat.wall_ms = now + year));
    assert_eq!(scenario.assignment(0, 0).group_time_ms, Some(now + year));
}

#[test]
fn leader_that_has_stalled_listens_for_a_whole_timeout_before_it_replaces_a_master_that_slaves_still_reach() {
    let mut scenario = Scenario::with_master(2);
    scenario.ms += 5_000;
    scenario.with(|liveness, view| liveness.on_resume(view.now));

    for (wait_ms, outcome) in [(600, "Keep"), (2_399, "Keep"), (1, "Soon"), (50, "1 of {1, 2} MasterSilent")]
    {
        scenario.ms += wait_ms;
        (1..3).for_each(|slave| scenario.beat(slave, 100, |_| {}));
        assert_eq!(scenario.outcome(), outcome);
    }
}

#[test]
fn slow_leader_replaces_a_silent_master_late_unless_a_slave_has_lost_it() {
    for (is_lost, elected_after_ms) in [(true, 5_000), (false, 30_000)] {
        let mut scenario = Scenario::with_master(2);
        scenario.liveness.set_delay(2_000);
        scenario.liveness.on_close(0);
        assert_eq!(scenario.assignment(1, 0).delay_ms, 2_000);

        let mut outcome_after = |wait_ms| {
            scenario.ms += wait_ms;
            if is_lost {
                scenario.with(|liveness, view| liveness.on_resume(view.now));
            }
            (1..3)
                .for_each(|slave| scenario.beat(slave, 100, |beat| beat.master_lost = is_lost.then_some(1)));
            scenario.outcome()
        };
        assert_eq!(outcome_after(elected_after_ms - 1), "Keep");
        if !is_lost {
            assert_eq!(outcome_after(1), "Soon");
        }
        assert_eq!(outcome_after(1), "1 of {1, 2} MasterSilent");
    }
}

#[test]
fn a_master_is_not_isolated_for_the_time_in_which_its_slaves_were_silent_themselves() {
    let mut scenario = Scenario::with_master(2);
    scenario.ms += 5_000;

    for waited_ms in (0..=3_000).step_by(500) {
        let lost =
            |beat: &mut Heartbeat| (beat.master_lost, beat.master_silent_ms) = (Some(1), 5_000 + waited_ms);
        scenario.beat(0, 100, |_| {});
        (1..3).for_each(|slave| scenario.beat(slave, 100, lost));

        let expected = if waited_ms < 3_000 { "Soon" } else { "1 of {1, 2} MasterIsolated" };
        assert_eq!(scenario.outcome(), expected, "after {waited_ms} ms");
        scenario.ms += 500;
    }
}
