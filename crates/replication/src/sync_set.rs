//! The sync state set of a master in controller mode, for one epoch. Computes the confirm offset and the set changes to
//! request from the controllers. Does no I/O.
//!
//! Controllers elect only members of the set. A record is therefore confirmed only when every member that is, or might
//! already be, in the set has it: an addition counts as soon as it is requested, a removal only once it is granted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use protocol::bodies::failover::{Assignment, GroupState, MemberId, Policy};
use remoting::pauses::Wait;
use store::Epoch;

use crate::sync_state::SyncState;
use crate::wire::Hello;

/// How long a member may delay acknowledgements before its removal from the set is requested.
const MAX_ACK_DELAY: Duration = Duration::from_secs(1);
/// Maximum lag at which a slave outside the set starts joining, which makes acknowledgements wait for it.
const MAX_JOIN_LAG: Duration = Duration::from_millis(500);
/// How long a slave that was too slow must keep up before it may rejoin. Doubles each time.
const MIN_PROBATION: Duration = Duration::from_secs(1);
/// Upper bound of the doubling probation period.
const MAX_PROBATION: Duration = Duration::from_secs(60);

/// The master's view of its sync state set and of each slave's progress.
#[derive(Debug, Clone)]
pub struct SyncSet {
    master: MemberId,
    epoch: Epoch,
    began: Instant,
    /// The wait for the next [`SyncSet::on_tick`].
    tick: Wait,
    /// The set is empty until the first assignment from the controllers.
    group: GroupState,
    policy: Policy,
    lease_until: Option<Instant>,
    /// When a machine suspend was last detected. The age of a lease requested before that is unknown.
    resumed: Option<Instant>,
    /// Members whose addition was requested at the current version. Only a new version clears this, because an older
    /// request may still be in flight after a response.
    pending_additions: BTreeSet<MemberId>,
    /// Members that are about to stop or whose disk fails.
    unfit: BTreeSet<MemberId>,
    slaves: BTreeMap<MemberId, Slave>,
    own: LocalOffsets,
    confirmed: u64,
}

#[derive(Debug, Clone)]
struct Slave {
    /// Connection id; `None` after a disconnect.
    connection: Option<u64>,
    incarnation: u64,
    sync: SyncState,
    last_report: Instant,
    near_since: Option<Instant>,
    /// Acknowledgements already wait for this slave, although its addition is not requested yet. Under load it would
    /// otherwise never catch up.
    joining: bool,
    probation: Duration,
}

/// End offsets of the master's own log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalOffsets {
    /// Offset up to which slaves can replicate.
    pub written: u64,
    /// Offset that counts as stored on the master: the written or the flushed offset.
    pub stored: u64,
}

/// A change of the sync state set, to be requested from the controllers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetChange {
    /// The epoch on which the change is based.
    pub epoch: u64,
    /// The version of the group state on which the change is based.
    pub version: u64,
    /// The requested set.
    pub set: BTreeSet<MemberId>,
    /// Members that have all confirmed data and are new or had an unclean shutdown, with their incarnations.
    pub caught_up: Vec<(MemberId, u64)>,
}

/// Why a master cannot acknowledge sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Stalled {
    /// The set is smaller than `minInSyncReplicas`.
    #[error("{in_sync} members are in sync, {min_in_sync} must be (minInSyncReplicas)")]
    TooFew {
        /// Size of the set.
        in_sync: usize,
        /// The required size.
        min_in_sync: usize,
    },
    /// A member that must acknowledge is disconnected or lags.
    #[error(
        "member {0} of the sync state set does not keep up; it can leave the set only through the controllers, and while minInSyncReplicas others stay"
    )]
    WaitsFor(MemberId),
    /// Without a lease, the master may have been replaced.
    #[error("no controller has renewed this master's lease")]
    NoLease,
}

impl SyncSet {
    /// Begins an epoch. Nothing is confirmed before [`SyncSet::on_assignment`].
    pub fn new(master: MemberId, epoch: Epoch, now: Instant) -> SyncSet {
        SyncSet {
            master,
            epoch,
            began: now,
            tick: Wait::new(now, now),
            group: GroupState::default(),
            policy: Policy::default(),
            lease_until: None,
            resumed: None,
            pending_additions: BTreeSet::new(),
            unfit: BTreeSet::new(),
            slaves: BTreeMap::new(),
            own: LocalOffsets { written: epoch.begin, stored: 0 },
            confirmed: 0,
        }
    }

    /// Returns the number of its epoch.
    pub fn epoch(&self) -> u64 {
        self.epoch.epoch
    }

    /// Applies the controllers' response to a request sent at `sent`. Ignores outdated versions and other epochs.
    pub fn on_assignment(&mut self, assignment: &Assignment, sent: Instant) {
        let Assignment { group, policy, lease, .. } = assignment;
        if group.epoch != self.epoch.epoch || group.version < self.group.version {
            return;
        }

        self.policy = *policy;
        if *lease && Some(sent) > self.resumed {
            self.lease_until = self.lease_until.max(Some(sent + Duration::from_millis(policy.lease_ms)));
        }

        if group.version == self.group.version {
            return;
        }
        for member in self.group.set.difference(&group.set).filter(|member| !self.unfit.contains(member)) {
            if let Some(slow) = self.slaves.get_mut(member).filter(|slave| slave.connection.is_some()) {
                slow.on_too_slow();
            }
        }

        self.group = group.clone();
        self.pending_additions.clear();
    }

    /// Invalidates the lease after a machine suspend. Only a lease requested after `now` is valid.
    pub fn on_resumed(&mut self, now: Instant) {
        self.lease_until = None;
        self.resumed = Some(now);
    }

    /// Returns whether confirming requires a lease. A report from another member of the set proves that this master was
    /// not replaced; a master that is alone has only its lease.
    pub fn needs_lease(&self) -> bool {
        self.policy.stop_without_lease || (self.group.set.len() == 1 && self.policy.replicas > 1)
    }

    /// Marks the members that are about to stop or whose disk fails, so that they leave the set before they delay
    /// acknowledgements.
    pub fn on_unfit(&mut self, members: &BTreeSet<MemberId>) {
        self.unfit = members.iter().copied().filter(|member| *member != self.master).collect();
    }

    /// Registers a slave that has the log up to `acked`. Discards the reports of its earlier connections.
    pub fn on_connect(&mut self, connection: u64, hello: Hello, acked: u64, now: Instant) {
        let before = self.slaves.get(&hello.member);
        let is_late = before.is_some_and(|before| before.connection > Some(connection));
        if hello.epoch != self.epoch.epoch || hello.member == self.master || is_late {
            return;
        }

        let slave = Slave {
            connection: Some(connection),
            incarnation: hello.incarnation,
            sync: SyncState::on_connect(acked, self.own.written, now),
            last_report: now,
            near_since: None,
            joining: false,
            probation: before.map_or(Duration::ZERO, |before| before.probation),
        };
        self.slaves.insert(hello.member, slave);
    }

    /// Records that a slave has the log up to `acked`.
    pub fn on_report(&mut self, connection: u64, acked: u64, now: Instant) {
        if let Some(slave) = self.by_connection(connection) {
            slave.sync.on_report(acked);
            slave.last_report = now;
        }
    }

    /// Marks a slave as disconnected.
    pub fn on_close(&mut self, connection: u64) {
        if let Some(slave) = self.by_connection(connection) {
            slave.connection = None;
            slave.joining = false;
        }
    }

    /// Updates and returns the confirm offset, up to which every future master has the log. It never decreases. Call
    /// after every event and whenever the local log advances.
    pub fn confirm(&mut self, own: LocalOffsets, now: Instant) -> u64 {
        self.own = own;
        assert!(
            own.stored.max(self.confirmed) <= own.written,
            "the master's log ends at {}, before its stored offset {} or its confirm offset {}",
            self.own.written,
            self.own.stored,
            self.confirmed
        );

        self.slaves.values_mut().for_each(|slave| slave.sync.on_written(own.written, now));

        if self.check_quorum(now).is_ok() {
            let acked = |member| self.connected(member).map_or(0, |slave| slave.sync.acked());
            let joining = self.slaves.values().filter(|slave| slave.joining).map(|slave| slave.sync.acked());
            let min_acked = self.counted().map(acked).chain(joining).fold(own.stored, u64::min);
            self.confirmed = self.confirmed.max(min_acked);
        }
        self.confirmed
    }

    /// Checks which slaves outside the set have kept up long enough to join. Call several times a second, except
    /// before [`SyncSet::settled_until`].
    pub fn on_tick(&mut self, now: Instant) {
        self.discount_pause(now);

        let healthy = self.group.set.iter().filter(|member| self.keeps_up(**member, now)).count();
        let is_needed = healthy < self.policy.min_in_sync;
        let timeout = self.report_timeout();

        for (member, slave) in &mut self.slaves {
            let lag = slave.sync.lag(self.own.written, MAX_JOIN_LAG, now);
            // Without an incarnation, the controllers cannot identify the slave's process.
            let is_near = lag.in_sync && slave.has_reported(timeout, now) && slave.incarnation > 0;
            if self.group.set.contains(member) || self.unfit.contains(member) {
                slave.joining = false;
                slave.near_since = None;
            } else if is_near {
                let since = *slave.near_since.get_or_insert(now);
                slave.joining = is_needed || now >= since + slave.probation;
            } else if slave.joining {
                slave.on_too_slow();
            } else {
                slave.near_since = None;
            }
        }

        self.tick = Wait::new(now, self.settled_until(now).unwrap_or(now));
    }

    /// Returns a time before which the master stays writable and wants no change of the set, whatever is appended or
    /// reported. It holds until the next assignment, connect or disconnect. Returns `None` if there is no such time.
    pub fn settled_until(&self, now: Instant) -> Option<Instant> {
        // A suspend of the machine ends a lease at any time.
        if self.needs_lease() || self.check_writable(now).is_err() || self.decide_change(now).is_some() {
            return None;
        }

        // A slave that has the whole log now cannot be late any sooner.
        let mut until = now + MAX_ACK_DELAY;
        for (member, slave) in self.slaves.iter().filter(|(_, slave)| slave.connection.is_some()) {
            let is_full_member = self.group.set.contains(member) && !self.group.unclean.contains(member);
            if !is_full_member || slave.sync.acked() < self.own.written {
                return None;
            }
            until = until.min(slave.last_report + self.report_timeout());
        }
        Some(until)
    }

    /// Checks that a record appended now can be expected to be confirmed.
    ///
    /// # Errors
    /// The reason why it cannot.
    pub fn check_writable(&self, now: Instant) -> Result<(), Stalled> {
        self.check_quorum(now)?;
        let late = self.counted().find(|member| !self.keeps_up(*member, now));
        late.map_or(Ok(()), |member| Err(Stalled::WaitsFor(member)))
    }

    /// Returns the timeout for silent slaves while the master cannot acknowledge, otherwise `None`. A master that
    /// receives no reports must stop sending too, or its slaves would never detect the failure.
    pub fn stall_timeout(&self, now: Instant) -> Option<Duration> {
        self.check_writable(now).is_err().then(|| self.report_timeout())
    }

    /// Returns the change that [`SyncSet::propose_change`] would request, without recording it.
    pub fn decide_change(&self, now: Instant) -> Option<SetChange> {
        let GroupState { epoch, version, set: before, unclean, .. } = &self.group;
        if before.is_empty() {
            return None;
        }

        let needs_report = |member, slave: &Slave| {
            if before.contains(member) { unclean.contains(member) } else { slave.joining }
        };
        let caught_up = self
            .slaves
            .iter()
            .filter(|(member, slave)| needs_report(member, slave) && self.is_caught_up(slave));
        let caught_up: Vec<_> = caught_up.map(|(member, slave)| (*member, slave.incarnation)).collect();
        let mut set = before.clone();
        set.extend(caught_up.iter().map(|(member, _)| *member));

        // Remove disconnected members first: if not all may be removed, one that is only slow is more useful.
        let mut failing: Vec<_> = before.iter().filter(|member| self.should_remove(**member, now)).collect();
        failing.sort_by_key(|member| self.connected(**member).map(|slave| slave.last_report));
        for member in failing.into_iter().take(set.len().saturating_sub(self.policy.min_in_sync)) {
            assert!(*member != self.master, "master {member} leaves its sync state set {before:?}");
            set.remove(member);
        }

        // Requesting an unchanged set creates a new version, which cancels pending additions.
        let is_due = set != *before || !caught_up.is_empty() || !self.pending_additions.is_empty();
        is_due.then_some(SetChange { epoch: *epoch, version: *version, set, caught_up })
    }

    /// Returns the change to request from the controllers, if any. Added members count for confirmation from this call
    /// on.
    pub fn propose_change(&mut self, now: Instant) -> Option<SetChange> {
        self.discount_pause(now);
        let change = self.decide_change(now)?;
        self.pending_additions.extend(change.set.difference(&self.group.set));
        Some(change)
    }

    /// Returns the members that could become the master, longest log first.
    pub fn successors(&self, now: Instant) -> Vec<MemberId> {
        let eligible =
            self.group.set.difference(&self.group.unclean).copied().filter(|m| !self.unfit.contains(m));
        let mut fit: Vec<_> = eligible.filter(|m| *m != self.master && self.keeps_up(*m, now)).collect();
        fit.sort_by_key(|member| std::cmp::Reverse(self.connected(*member).map(|slave| slave.sync.acked())));
        fit
    }

    /// A tick that is overdue shows that this process has not run. Its slaves could neither receive nor be heard then.
    fn discount_pause(&mut self, now: Instant) {
        if self.tick.pause(now).is_zero() {
            return;
        }

        let wait = std::mem::replace(&mut self.tick, Wait::new(now, now));
        self.began = wait.discount(self.began, now);
        for slave in self.slaves.values_mut() {
            slave.last_report = wait.discount(slave.last_report, now);
            slave.sync.discount(wait, now);
        }
    }

    fn check_quorum(&self, now: Instant) -> Result<(), Stalled> {
        let in_sync = self.group.set.len();
        let min_in_sync = self.policy.min_in_sync.max(1);
        if in_sync < min_in_sync {
            return Err(Stalled::TooFew { in_sync, min_in_sync });
        }

        if self.needs_lease() && self.lease_until.is_none_or(|until| now >= until) {
            Err(Stalled::NoLease)
        } else {
            Ok(())
        }
    }

    fn counted(&self) -> impl Iterator<Item = MemberId> {
        self.group.set.iter().chain(&self.pending_additions).copied().filter(|member| *member != self.master)
    }

    /// Also requires the epoch's start: earlier masters acknowledged data before it, which this master may not have
    /// confirmed yet.
    fn is_caught_up(&self, slave: &Slave) -> bool {
        let has_all = slave.sync.acked() >= self.confirmed.max(self.epoch.begin);
        has_all && slave.connection.is_some() && slave.incarnation > 0
    }

    fn keeps_up(&self, member: MemberId, now: Instant) -> bool {
        let in_time = |slave: &Slave| {
            slave.has_reported(self.report_timeout(), now)
                && slave.sync.lag(self.own.written, MAX_ACK_DELAY, now).time <= MAX_ACK_DELAY
        };
        member == self.master || self.slaves.get(&member).is_some_and(in_time)
    }

    fn should_remove(&self, member: MemberId, now: Instant) -> bool {
        let may_still_connect = !self.slaves.contains_key(&member) && now < self.began + MAX_ACK_DELAY;
        self.unfit.contains(&member) || (!may_still_connect && !self.keeps_up(member, now))
    }

    fn report_timeout(&self) -> Duration {
        Duration::from_millis(self.policy.election_timeout_ms)
    }

    fn connected(&self, member: MemberId) -> Option<&Slave> {
        self.slaves.get(&member).filter(|slave| slave.connection.is_some())
    }

    fn by_connection(&mut self, connection: u64) -> Option<&mut Slave> {
        self.slaves.values_mut().find(|slave| slave.connection == Some(connection))
    }
}

impl Slave {
    fn has_reported(&self, within: Duration, now: Instant) -> bool {
        self.connection.is_some() && now < self.last_report + within
    }

    fn on_too_slow(&mut self) {
        self.joining = false;
        self.near_since = None;
        self.probation = (self.probation * 2).clamp(MIN_PROBATION, MAX_PROBATION);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Member 0 is the master of epoch 2, which starts at offset 100. Connection ids equal member ids.
    struct Scenario {
        set: SyncSet,
        min_in_sync: usize,
        now: Instant,
    }

    impl Scenario {
        fn new(min_in_sync: usize, members: &[MemberId]) -> Scenario {
            let now = Instant::now();
            let mut scenario =
                Scenario { set: SyncSet::new(0, Epoch { epoch: 2, begin: 100 }, now), min_in_sync, now };
            scenario.assign(1, members);
            scenario
        }

        fn assign(&mut self, version: u64, members: &[MemberId]) {
            let set = members.iter().copied().collect();
            let group = GroupState { epoch: 2, version, set, ..GroupState::default() };
            let policy = Policy { min_in_sync: self.min_in_sync, replicas: 3, ..Policy::default() };
            self.set
                .on_assignment(&Assignment { group, policy, lease: true, ..Default::default() }, self.now);
        }

        fn connect(&mut self, member: MemberId, acked: u64) {
            self.set.on_connect(member.into(), Hello { member, incarnation: 7, epoch: 2 }, acked, self.now);
        }

        fn confirmed(&mut self, written: u64) -> u64 {
            self.set.confirm(LocalOffsets { written, stored: written }, self.now)
        }

        fn proposal_after(&mut self, ms: u64) -> Option<Vec<MemberId>> {
            let end = self.now + Duration::from_millis(ms);
            self.set.on_tick(self.now);
            while self.now < end {
                self.now = end.min(self.now + Duration::from_millis(50));
                self.set.on_tick(self.now);
            }
            self.set.propose_change(self.now).map(|change| change.set.into_iter().collect())
        }
    }

    /// Returns a group whose two slaves are in the set and have the whole log.
    fn settled() -> Scenario {
        let mut scenario = Scenario::new(2, &[0, 1, 2]);
        scenario.connect(1, 100);
        scenario.connect(2, 100);
        scenario
    }

    #[test]
    fn a_settled_set_stays_writable_until_a_slave_can_be_late_or_silent() {
        for (silent_ms, settled_ms) in [(0, 1_000), (2_000, 1_000), (2_700, 300)] {
            let mut scenario = settled();
            scenario.proposal_after(silent_ms);
            let until = scenario.set.settled_until(scenario.now).unwrap();
            assert_eq!(until - scenario.now, Duration::from_millis(settled_ms));

            scenario.confirmed(200);
            assert_eq!(scenario.proposal_after(settled_ms - 1), None);
            assert_eq!(scenario.set.check_writable(scenario.now), Ok(()));
            assert_eq!(scenario.proposal_after(2), Some(vec![0, 2]));
        }
    }

    #[test]
    fn a_set_is_not_settled_while_time_or_a_report_can_change_it() {
        let assert_unsettled = |case: &str, event: fn(&mut Scenario)| {
            let mut scenario = settled();
            event(&mut scenario);
            assert_eq!(scenario.set.settled_until(scenario.now), None, "{case}");
        };

        assert_unsettled("unacknowledged records", |it| _ = it.confirmed(200));
        assert_unsettled("a disconnected member", |it| it.set.on_close(2));
        assert_unsettled("silent members", |it| it.now += Duration::from_secs(3));
        assert_unsettled("an unfit member", |it| it.set.on_unfit(&[2].into()));
        assert_unsettled("a slave on probation", |it| it.assign(2, &[0, 1]));
        assert_unsettled("a required lease", |it| it.set.policy.stop_without_lease = true);
        assert_unsettled("an unclean member", |it| _ = it.set.group.unclean.insert(2));
    }

    #[test]
    fn disconnected_member_counts_until_removed_and_set_keeps_its_minimum_size() {
        let mut scenario = Scenario::new(2, &[0, 1, 2]);
        scenario.connect(1, 200);
        scenario.connect(2, 150);
        assert_eq!(scenario.confirmed(200), 150);
        scenario.set.on_close(2);
        assert_eq!((scenario.proposal_after(0), scenario.confirmed(200)), (Some(vec![0, 1]), 150));
        scenario.assign(2, &[0, 1]);
        assert_eq!(scenario.confirmed(200), 200);
        scenario.set.on_close(1);
        assert_eq!(scenario.proposal_after(0), None);
        assert_eq!(scenario.set.check_writable(scenario.now), Err(Stalled::WaitsFor(1)));
    }

    #[test]
    fn an_addition_counts_from_its_request_until_there_is_a_new_version() {
        let mut scenario = Scenario::new(1, &[0]);
        scenario.connect(1, 100);
        assert_eq!(scenario.proposal_after(0), Some(vec![0, 1]));
        scenario.set.on_close(1);
        scenario.assign(1, &[0]);
        assert_eq!((scenario.confirmed(200), scenario.proposal_after(0)), (0, Some(vec![0])));
        scenario.assign(2, &[0]);
        assert_eq!(scenario.confirmed(200), 200);
    }

    #[test]
    fn acks_wait_for_a_joining_slave_that_is_always_one_batch_behind() {
        let mut scenario = Scenario::new(1, &[0]);
        scenario.connect(1, 100);
        assert_eq!(
            (scenario.confirmed(200), scenario.proposal_after(10), scenario.confirmed(300)),
            (200, None, 200)
        );
        scenario.set.on_report(1, 200, scenario.now);
        assert_eq!(scenario.proposal_after(10), Some(vec![0, 1]));
    }

    #[test]
    fn a_slow_member_leaves_after_a_second_and_is_on_probation() {
        let mut scenario = Scenario::new(1, &[0, 1]);
        scenario.connect(1, 100);
        scenario.confirmed(200);
        assert_eq!((scenario.proposal_after(1_000), scenario.proposal_after(1)), (None, Some(vec![0])));
        scenario.assign(2, &[0]);
        scenario.set.on_report(1, 200, scenario.now);
        assert_eq!((scenario.proposal_after(0), scenario.proposal_after(1_000)), (None, Some(vec![0, 1])));
    }

    #[test]
    fn a_pause_of_the_master_does_not_count_against_its_slaves() {
        for has_ticked in [false, true] {
            let mut scenario = settled();
            scenario.proposal_after(0);
            scenario.confirmed(200);

            scenario.now += Duration::from_secs(5);
            if has_ticked {
                scenario.set.on_tick(scenario.now);
            }
            assert_eq!(scenario.set.propose_change(scenario.now), None);
            assert_eq!(scenario.set.check_writable(scenario.now), Ok(()));

            scenario.set.on_report(1, 200, scenario.now);
            assert_eq!(scenario.proposal_after(1_000), Some(vec![0, 1]));
        }
    }

    #[test]
    fn stopping_member_leaves_without_stalling_and_rejoins_without_probation() {
        let mut scenario = Scenario::new(1, &[0, 1]);
        scenario.connect(1, 100);
        scenario.set.on_unfit(&[1].into());
        assert_eq!(
            (scenario.proposal_after(0), scenario.set.check_writable(scenario.now)),
            (Some(vec![0]), Ok(()))
        );
        scenario.assign(2, &[0]);
        assert_eq!(scenario.proposal_after(0), None);
        scenario.set.on_unfit(&[].into());
        assert_eq!(scenario.proposal_after(0), Some(vec![0, 1]));
    }

    #[test]
    fn lease_requested_before_a_suspension_is_invalid() {
        let mut scenario = Scenario::new(1, &[0]);
        scenario.set.on_resumed(scenario.now);
        scenario.assign(1, &[0]);
        assert_eq!(scenario.confirmed(200), 0);
        scenario.now += Duration::from_millis(1);
        scenario.assign(1, &[0]);
        assert_eq!(scenario.confirmed(200), 200);
    }

    #[test]
    fn only_a_master_that_is_alone_needs_its_lease() {
        for (members, want) in [(&[0][..], 0), (&[0, 1], 200)] {
            let mut scenario = Scenario::new(1, members);
            scenario.now += Duration::from_secs(2);
            scenario.connect(1, 200);
            assert_eq!(scenario.confirmed(200), want, "{members:?}");
        }
    }

    #[test]
    #[should_panic(expected = "ends at 150, before its stored offset 150 or its confirm offset 200")]
    fn master_that_loses_confirmed_data_panics() {
        let mut scenario = Scenario::new(1, &[0]);
        scenario.confirmed(200);
        scenario.confirmed(150);
    }

    #[test]
    #[should_panic(expected = "ends at 150, before its stored offset 200")]
    fn stored_offset_past_the_end_panics() {
        let mut scenario = Scenario::new(1, &[0]);
        scenario.set.confirm(LocalOffsets { written: 150, stored: 200 }, scenario.now);
    }

    #[test]
    #[should_panic(expected = "master 0 leaves its sync state set {0, 1}")]
    fn removing_the_master_from_its_set_panics() {
        let mut scenario = Scenario::new(1, &[0, 1]);
        scenario.set.unfit.insert(0);
        scenario.proposal_after(0);
    }
}
