//! Tests of the state, liveness and election rules for one group, with a simulated clock.

use controller::election::{self, Decision};
use controller::liveness::{Liveness, Now, View};
use controller::state::{Applied, Command, Elect, Rejected, State};
use protocol::bodies::failover::{
    AlterSet, Assignment, HandOver, Heartbeat, LogEnd, Policy, Register, Sender,
};

struct Story {
    state: State,
    liveness: Liveness,
    policy: Policy,
    ms: u64,
}

impl Story {
    fn empty(floor: usize) -> Story {
        let policy = Policy { floor, replicas: 3, ..Policy::default() };
        Story { state: State::default(), liveness: Liveness::new(0), policy, ms: 10_000 }
    }

    /// Returns a group in which member 0 is the master of epoch 1 and has acknowledged 100 bytes. All three members are
    /// in the sync state set.
    fn led(floor: usize) -> Story {
        let mut story = Story::empty(floor);
        (0..3).for_each(|member| story.start(member, false, 0));
        assert_eq!(story.outcome(), "0 of {0, 1, 2}");
        story.beat(0, 100, |beat| (beat.writable, beat.confirmed) = (Some(1), 100));
        story
    }

    fn with<T>(&mut self, decide: impl FnOnce(&mut Liveness, View<'_>) -> T) -> T {
        let now = Now { ms: self.ms, wall_ms: self.ms };
        decide(&mut self.liveness, View { group: &self.state.groups["a"], policy: self.policy, now })
    }

    fn register(&mut self, request: Register) -> Result<Applied, Rejected> {
        self.state.apply(&Command::Register { request, at_ms: self.ms })
    }

    fn start(&mut self, member: u32, doubtful: bool, end: u64) {
        self.register(Register { doubtful, ..crate::controllers::rig::registration(member) }).unwrap();
        self.beat(member, end, |_| {});
    }

    fn sender(&self, member: u32) -> Sender {
        Sender { group: "a".into(), member, life: self.state.groups["a"].members[&member].life }
    }

    fn beat(&mut self, member: u32, physical: u64, edit: impl FnOnce(&mut Heartbeat)) {
        let mut beat = Heartbeat {
            from: self.sender(member),
            log: LogEnd { epoch: 0, physical },
            begin: Some(0),
            ..Heartbeat::default()
        };
        edit(&mut beat);
        self.with(|liveness, view| liveness.on_heartbeat(beat, member.into(), view.now));
    }

    fn misses_master(&mut self, member: u32, end: u64) {
        self.beat(member, end, |beat| beat.master_lost = Some(1));
    }

    fn assignment(&mut self, member: u32, quorum_age_ms: u64) -> Assignment {
        let sender = self.sender(member);
        self.with(|liveness, view| liveness.assign(view, &sender, quorum_age_ms))
    }

    fn alteration(&self, set: &[u32], level: &[u32]) -> Command {
        let state = &self.state.groups["a"].state;
        let request = AlterSet {
            from: self.sender(0),
            epoch: state.epoch,
            version: state.version,
            set: set.iter().copied().collect(),
            level: level.iter().map(|member| (*member, self.sender(*member).life)).collect(),
        };
        Command::AlterSet { request, floor: self.policy.floor }
    }

    fn alter(&mut self, set: &[u32], level: &[u32]) -> bool {
        self.state.apply(&self.alteration(set, level)).is_ok()
    }

    fn outcome(&mut self) -> String {
        match self.with(election::decide) {
            Decision::Poll => self.outcome(),
            Decision::Elect(elect) => self.agree(elect),
            Decision::Blocked(why) => why.rsplit("; ").next().unwrap().to_owned(),
            other => format!("{other:?}"),
        }
    }

    fn agree(&mut self, elect: Elect) -> String {
        self.state.apply(&Command::Elect(elect.clone())).unwrap();
        let report =
            elect.failover.map(|it| format!(" {}{}", it.cause, if it.possible_loss { " lossy" } else { "" }));
        format!("{} of {:?}{}", elect.master, elect.set, report.unwrap_or_default())
    }
}

#[test]
fn without_history_all_logs_are_compared_and_the_epoch_exceeds_every_promise() {
    let mut story = Story::empty(2);
    story.start(1, false, 70);
    story.start(2, false, 70);
    assert_eq!(story.outcome(), "waiting for member 0");
    story.register(Register { promised: 8, ..crate::controllers::rig::registration(0) }).unwrap();
    story.beat(0, 50, |_| {});
    assert_eq!(story.outcome(), "1 of {1, 2} Rebuilt");
    assert_eq!(story.assignment(1, 0).group.epoch, 9);
}

#[test]
fn a_closed_connection_needs_a_second_witness_and_the_longest_log_wins() {
    let mut story = Story::led(2);
    story.liveness.on_close(0);
    assert_eq!(story.outcome(), "Keep");
    story.misses_master(1, 100);
    assert_eq!(story.outcome(), "Soon");
    story.misses_master(2, 120);
    assert_eq!(story.outcome(), "2 of {1, 2} MasterEnded");
}

#[test]
fn silence_elects_after_the_timeout_and_the_dead_leave_only_down_to_the_floor() {
    let mut story = Story::led(2);
    story.ms += 2_999;
    story.misses_master(2, 100);
    assert_eq!(story.outcome(), "Keep");
    story.ms += 1;
    assert_eq!(story.outcome(), "2 of {0, 2} MasterSilent");
}

#[test]
fn a_new_leader_lets_brokers_come_first() {
    let mut story = Story::led(1);
    story.liveness = Liveness::new(story.ms);
    story.misses_master(1, 100);
    assert_eq!(story.outcome(), "Keep");
    story.ms += 500;
    assert_eq!(story.outcome(), "1 of {1} MasterEnded");
}

#[test]
fn a_restarted_master_is_dead_at_once_and_a_candidate_unless_doubtful() {
    for (doubtful, expected) in [(false, "0 of {0, 1, 2} MasterEnded"), (true, "1 of {0, 1, 2} MasterEnded")]
    {
        let mut story = Story::led(2);
        story.start(0, doubtful, 150);
        assert_eq!(story.outcome(), "Soon");
        story.ms += 50;
        assert_eq!(story.outcome(), expected);
    }
}

#[test]
fn a_doubtful_member_leads_only_when_all_of_the_set_are_back() {
    let mut story = Story::led(2);
    story.liveness.on_close(2);
    story.start(0, true, 80);
    story.start(1, true, 90);
    story.start(1, false, 90);
    assert_eq!(story.outcome(), "waiting for member 2");
    story.start(2, true, 70);
    story.ms += 50;
    assert_eq!(story.outcome(), "1 of {0, 1, 2} MasterEnded lossy");
}

#[test]
fn among_doubtful_members_one_with_gaps_loses_to_a_shorter_log() {
    let mut story = Story::led(2);
    [(0, 80), (1, 90), (2, 70)].into_iter().for_each(|(member, end)| story.start(member, true, end));
    story.beat(1, 90, |beat| beat.has_gaps = true);
    assert_eq!(story.outcome(), "Soon");
    story.ms += 50;
    assert_eq!(story.outcome(), "0 of {0, 1, 2} MasterEnded lossy");
}

#[test]
fn a_member_that_returns_with_less_than_was_acknowledged_is_noticed() {
    let mut story = Story::led(2);
    for (physical, lost) in [(99, true), (100, false)] {
        let request =
            Register { log: LogEnd { epoch: 1, physical }, ..crate::controllers::rig::registration(1) };
        assert_eq!(story.with(|liveness, view| liveness.has_lost_messages(view.group, &request)), lost);
    }
}

#[test]
fn an_unfit_master_is_asked_to_hand_over_and_then_replaced() {
    let mut story = Story::led(2);
    story.beat(0, 100, |beat| beat.unfit = true);
    assert_eq!(story.outcome(), "Soon");
    assert_eq!(story.assignment(0, 0).switchover, Some(1));
    story.ms += 1_000;
    assert_eq!(story.outcome(), "1 of {1, 2} MasterUnfit");
}

#[test]
fn a_master_that_reaches_the_controllers_but_not_its_followers_is_replaced() {
    let mut story = Story::led(2);
    for expected in ["Soon", "1 of {1, 2} MasterIsolated"] {
        story.beat(0, 100, |_| {});
        story.misses_master(1, 100);
        story.misses_master(2, 100);
        assert_eq!(story.outcome(), expected);
        story.ms += 3_000;
    }
}

#[test]
fn the_set_keeps_its_master_and_its_floor_and_takes_only_level_members() {
    let mut story = Story::led(2);
    assert!(!story.alter(&[1, 2], &[]) && !story.alter(&[0], &[]));
    assert!(story.alter(&[0, 1], &[]));
    story.start(2, true, 0);
    assert!(!story.alter(&[0, 1, 2], &[]));
    assert!(story.alter(&[0, 1, 2], &[2]));
    assert!(story.state.groups["a"].is_complete(2));
}

#[test]
fn what_was_decided_before_a_restart_changes_nothing() {
    let mut story = Story::led(1);
    let request = HandOver { from: story.sender(0), epoch: 1, to: 1 };
    let elect = story.with(|liveness, view| election::hand_over(liveness, view, &request)).unwrap();
    let commands = [Command::Elect(elect), story.alteration(&[0, 1], &[1])];
    story.start(1, true, 0);
    assert_eq!(
        commands.map(|command| story.state.apply(&command)),
        [Err(Rejected::Stale), Err(Rejected::Stale)]
    );
}

#[test]
fn no_lease_outlasts_an_unclean_election() {
    let mut story = Story::led(1);
    assert!(story.alter(&[0], &[]));
    assert_eq!(
        [(0, 500), (0, 501), (1, 0)].map(|(member, age)| story.assignment(member, age).lease),
        [true, false, false]
    );
    story.ms += 2_999;
    story.misses_master(1, 0);
    assert!(story.with(|liveness, view| election::unclean(liveness, view, 1)).is_err());
    story.ms += 1;
    assert_eq!(story.outcome(), "waiting for member 0");
    let elect = story.with(|liveness, view| election::unclean(liveness, view, 1)).unwrap();
    assert!(!story.assignment(0, 0).lease);
    assert_eq!(story.agree(elect), "1 of {1} Unclean lossy");
}

#[test]
fn an_unclean_election_without_history_outranks_an_earlier_one_that_it_cannot_know_of() {
    let epoch = |member, promised, ms| {
        let mut story = Story { ms, ..Story::empty(1) };
        story.register(Register { promised, ..crate::controllers::rig::registration(member) }).unwrap();
        story.beat(member, 0, |_| {});
        story.with(|liveness, view| election::unclean(liveness, view, member)).unwrap().epoch
    };
    assert!(epoch(1, 2, 10_000) < epoch(0, 1, 20_000));
}

#[test]
fn another_store_is_refused_until_the_old_one_is_forgotten_and_the_last_copy_never_is() {
    let mut story = Story::led(1);
    let forget = |member| Command::Forget { group: "a".into(), member, store_id: format!("store-{member}") };
    let replaced = Register { store_id: "new".into(), ..crate::controllers::rig::registration(2) };
    assert!(story.register(replaced.clone()).is_err());
    story.state.apply(&forget(2)).unwrap();
    story.register(replaced).unwrap();
    story.state.apply(&forget(2)).unwrap();
    assert_eq!(story.assignment(2, 0).group.set, [0, 1].into());
    story.start(0, true, 0);
    assert!(story.state.apply(&forget(1)).is_err());
}

#[test]
fn a_member_that_has_seen_a_later_epoch_shows_that_the_controllers_are_outdated() {
    let why = Story::led(1)
        .register(Register { promised: 2, ..crate::controllers::rig::registration(1) })
        .unwrap_err();
    assert!(why.to_string().ends_with("rebuild them"), "{why}");
}

impl Story {
    /// Restarts the given members, each with a log of the given length.
    fn restart(&mut self, logs: &[(u32, u64)]) {
        for (member, end) in logs {
            self.start(*member, false, *end);
            self.beat(*member, *end, |beat| beat.restarted = true);
        }
    }

    fn after_a_crash(floor: usize) -> Story {
        let story = Story::led(floor);
        Story { liveness: Liveness::new(0), ..story }
    }
}

#[test]
fn a_restarted_member_is_not_elected_before_its_log_is_compared_with_a_second_one() {
    let mut story = Story::after_a_crash(2);
    story.restart(&[(2, 40)]);
    assert_eq!(story.outcome(), "waiting for members 0, 1 to compare logs");
    // It could not acknowledge writes alone, however long it waits.
    story.ms += 60_000;
    story.beat(2, 40, |beat| beat.restarted = true);
    assert_eq!(story.outcome(), "waiting for members 0, 1 to compare logs");
    story.restart(&[(1, 100)]);
    story.outcome();
    assert_eq!(story.state.groups["a"].master(), Some(1));
}

#[test]
fn a_restarted_member_of_an_older_release_does_not_overrule_longer_logs() {
    let mut story = Story::after_a_crash(2);
    story.ms += 1_000;
    story.restart(&[(0, 100), (1, 100), (2, 40)]);
    story.beat(2, 40, |beat| beat.begin = None);
    story.outcome();
    story.ms += 50;
    story.outcome();
    assert_eq!(story.state.groups["a"].master(), Some(0));
}

#[test]
fn with_a_floor_of_one_a_restarted_member_leads_alone_after_ten_election_timeouts() {
    let mut story = Story::after_a_crash(1);
    story.restart(&[(0, 40)]);
    assert_eq!(story.outcome(), "waiting for members 1, 2 to compare logs");
    story.ms += 30_000;
    story.beat(0, 40, |beat| beat.restarted = true);
    assert_eq!(story.outcome(), "0 of {0} MasterEnded");
}

#[test]
fn a_member_outside_the_set_wins_when_the_set_lacks_what_it_has_seen_confirmed() {
    let mut story = Story::led(1);
    assert!(story.alter(&[0], &[]));
    story.restart(&[(0, 40)]);
    story.beat(1, 90, |beat| beat.ever_confirmed = LogEnd { epoch: 0, physical: 90 });
    assert_eq!(story.outcome(), "Soon");
    story.ms += 50;
    assert_eq!(story.outcome(), "1 of {1} MasterEnded lossy");
}

#[test]
fn among_members_in_sync_the_one_that_can_store_and_read_everything_wins() {
    let handicaps: [fn(&mut Heartbeat); 3] = [
        |beat| beat.begin = Some(50),
        |beat| beat.damaged = true,
        |beat| (beat.unfit, beat.full) = (true, true),
    ];
    for handicap in handicaps {
        let mut story = Story::led(2);
        story.liveness.on_close(0);
        story.misses_master(2, 100);
        story.beat(1, 120, |beat| {
            beat.master_lost = Some(1);
            handicap(beat);
        });
        assert!(story.outcome().starts_with("2 of"));
    }
}

#[test]
fn a_full_disk_wins_only_against_no_master_at_all() {
    let mut story = Story::led(2);
    let full = |beat: &mut Heartbeat| (beat.unfit, beat.full, beat.master_lost) = (true, true, Some(1));
    (0..3).for_each(|member| story.beat(member, 100, full));
    assert_eq!(story.outcome(), "waiting for members 0, 1, 2");
    story.liveness.on_close(0);
    assert_eq!(story.outcome(), "1 of {0, 1} MasterEnded");
}

#[test]
fn a_master_whose_disk_fails_gets_no_time_to_hand_over() {
    let mut story = Story::led(2);
    story.beat(0, 100, |beat| (beat.unfit, beat.failing) = (true, true));
    assert_eq!(story.outcome(), "Soon");
    story.ms += 50;
    assert_eq!(story.outcome(), "1 of {1, 2} MasterUnfit");
}

#[test]
fn the_timeout_of_an_isolated_master_counts_from_its_followers_last_contact() {
    let mut story = Story::led(2);
    story.beat(0, 100, |_| {});
    (1..3).for_each(|member| {
        story.beat(member, 100, |beat| (beat.master_lost, beat.master_silent_ms) = (Some(1), 2_900))
    });
    assert_eq!(story.outcome(), "Soon");
    story.ms += 100;
    assert_eq!(story.outcome(), "1 of {1, 2} MasterIsolated");
}

#[test]
fn the_time_of_a_group_is_that_of_most_of_its_clocks() {
    let (mut story, year) = (Story::led(2), 365 * 86_400_000);
    let now = story.ms;
    assert_eq!(story.assignment(0, 0).group_time_ms, None);
    story.beat(0, 100, |beat| beat.wall_ms = now + year);
    assert_eq!(story.assignment(0, 0).group_time_ms, None);
    story.beat(1, 100, |beat| beat.wall_ms = now);
    assert_eq!(story.assignment(0, 0).group_time_ms, Some(now));
    (1..3).for_each(|member| story.beat(member, 100, |beat| beat.wall_ms = now + year));
    assert_eq!(story.assignment(0, 0).group_time_ms, Some(now + year));
}
