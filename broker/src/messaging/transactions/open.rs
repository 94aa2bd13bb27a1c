//! Tracks unresolved half messages and decides, given the time, which to check and, if there is a check limit, which to
//! discard. No I/O.
//!
//! A check writes nothing to the log. A *round* checks every half message that is due, so a half message's check count
//! is the number of rounds that reached its group since it became due.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use protocol::names::MAX_GROUP;
use remoting::shares::{self, Exceeded, Shares};

use super::copies::{Identity, Key};
use super::origin::Origin;
use super::proxied::ProxiedHalves;
use crate::base::share::{Holder, Share};

/// Maximum number of topics whose sender is remembered. A sender is needed only until its half message is read.
const MAX_SENDERS: usize = 65_536;

/// Maximum number of copies that one op record lists. Further ones end before their next check.
const MAX_COPIES: usize = 64;

/// Without a check limit, the time between two checks doubles from this check on.
const REGULAR_CHECKS: usize = 15;
/// The longest time between two checks, in rounds.
const MAX_ROUNDS_PER_CHECK: usize = 20;

/// A half message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Half {
    /// Its offset in the half queue.
    pub offset: u64,
    /// The record that its producer knows.
    pub origin: Origin,
    /// Store time of its origin, in ms since the Unix epoch.
    pub stored_at: i64,
    /// Earliest time of a check.
    pub due: i64,
    /// The producer group.
    pub group: Arc<str>,
    /// Tells its copies from other transactions. `None` without a message id.
    pub identity: Option<Identity>,
    /// Whose share of the limit it uses.
    pub holder: Holder,
    /// Rounds of this role generation that tried to check it, whether or not a producer was connected.
    pub attempts: usize,
    /// The number of its last check in this role generation, or 0. Unlike the rounds, it includes a round that is in
    /// progress or that reached only some half messages of the group.
    pub last_check: usize,
    /// Rounds that have passed it over since its last check.
    pub idle_rounds: usize,
    /// By how much `stored_at` and `due` were moved back because the record's store time lay in the future.
    pub corrected_ms: i64,
}

impl Half {
    /// Returns how often it counts against the limit: once, unless its group has a longer name than clients allow.
    fn weight(&self) -> usize {
        self.group.len().div_ceil(MAX_GROUP).max(1)
    }

    /// Returns how many more rounds will pass it over.
    pub fn rounds_to_wait(&self, limits: Option<CheckLimits>) -> usize {
        rounds_per_check(self.last_check, limits).saturating_sub(self.idle_rounds + 1)
    }

    /// Moves the store time back to `now_ms` if it is in the future. An earlier correction is undone: that clock may
    /// have been the wrong one.
    pub fn correct_times(&mut self, now_ms: i64) {
        let ahead_ms = (self.stored_at + self.corrected_ms).saturating_sub(now_ms).max(0);
        let by_ms = std::mem::replace(&mut self.corrected_ms, ahead_ms) - ahead_ms;
        self.stored_at += by_ms;
        self.due = self.due.saturating_add(by_ms);
    }
}

/// Limits after which an unresolved half message is discarded. They apply only if `transactionCheckMax` is set.
#[derive(Debug, Clone, Copy)]
pub struct CheckLimits {
    /// Maximum number of checks per message.
    pub max_checks: usize,
    /// Age in ms after which rounds count towards the limit even if no producer was connected.
    pub max_age_ms: i64,
}

/// Returns how many rounds after its last check a half message gets the next one.
fn rounds_per_check(last_check: usize, limits: Option<CheckLimits>) -> usize {
    if limits.is_some() {
        return 1;
    }
    let doublings = (last_check + 1).saturating_sub(REGULAR_CHECKS).min(MAX_ROUNDS_PER_CHECK);
    MAX_ROUNDS_PER_CHECK.min(1 << doublings)
}

/// Selects the checks that a new master does not postpone to its first regular round.
#[derive(Debug, Clone, Copy)]
pub struct Overdue {
    /// The end of the log when this broker became the master.
    pub inherited_end: u64,
    /// The time between two rounds.
    pub interval_ms: i64,
}

/// Returns the time of the first round at or after `due`.
pub fn next_check(due: i64, next_round: i64, interval_ms: i64) -> i64 {
    let rounds = (due - next_round).max(0).unsigned_abs().div_ceil(interval_ms.max(1).unsigned_abs());
    next_round.saturating_add((rounds as i64).saturating_mul(interval_ms))
}

/// The work of one round of checks.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct RoundPlan {
    /// Physical offsets of the half messages to check, in order.
    pub to_check: Vec<u64>,
    /// Physical offsets of the half messages to discard.
    pub to_discard: Vec<u64>,
}

/// All unresolved half messages, by physical offset.
#[derive(Debug, Default)]
pub struct Open {
    halves: BTreeMap<u64, Half>,
    /// Half messages whose resolution is being written, each with the end of the log when that began.
    resolving: BTreeMap<u64, (Half, u64)>,
    /// The key and the physical offset of each half message, including those being resolved.
    by_key: BTreeSet<(Key, u64)>,
    /// The physical offset of each half message that was copied forward, by that of its origin.
    by_origin: HashMap<u64, u64>,
    /// Times of each group's most recent rounds, up to the check limit or [`REGULAR_CHECKS`].
    rounds: HashMap<Arc<str>, Vec<i64>>,
    /// The half messages of gRPC clients, including those being resolved.
    pub proxied: ProxiedHalves,
    /// The weight of the half messages of each holder, including those being resolved.
    shares: Shares<Holder>,
    /// The user that last sent a half message to each topic. Half messages are read back from the log, which has no users.
    senders: HashMap<Holder, Holder>,
}

impl Open {
    /// Creates an empty set that continues from checkpointed rounds.
    pub fn with_rounds(rounds: &BTreeMap<String, Vec<i64>>) -> Open {
        let rounds = rounds.iter().map(|(group, times)| (group.as_str().into(), times.clone()));
        Open { rounds: rounds.collect(), ..Open::default() }
    }

    /// Returns the rounds of groups that have open transactions.
    pub fn rounds(&self) -> BTreeMap<String, Vec<i64>> {
        self.rounds.iter().map(|(group, times)| (group.to_string(), times.clone())).collect()
    }

    /// Corrects times that lie in the future, after the clock jumped. Such rounds would count as checks of every new
    /// half message.
    pub fn correct_times(&mut self, now_ms: i64) {
        self.rounds.values_mut().for_each(|times| times.retain(|at| *at <= now_ms));
        let halves = self.halves.values_mut().chain(self.resolving.values_mut().map(|(half, _)| half));
        halves.for_each(|half| half.correct_times(now_ms));
    }

    /// Checks that another half message for `topic` fits into `limit` and its sender's share, and remembers the sender.
    pub fn admit(&mut self, limit: usize, topic: &str, share: Option<Share>) -> Result<(), Exceeded> {
        shares::decide(limit, self.shares.used(), || Some(share?.held(&self.shares)), 1)?;
        if self.senders.len() >= MAX_SENDERS {
            self.senders.clear();
        }
        self.senders.extend(share.map(|share| (Holder::of_name(topic), share.holder)));
        Ok(())
    }

    /// Returns the holder of a half message for `topic` that is read from the log.
    pub fn holder_of(&self, topic: &str) -> Holder {
        let topic = Holder::of_name(topic);
        self.senders.get(&topic).copied().unwrap_or(topic)
    }

    /// Adds an unresolved half message.
    pub fn insert(&mut self, physical: u64, half: Half) {
        self.shares.add(half.holder, half.weight());
        self.by_key.extend(half.identity.map(|identity| (identity.key, physical)));
        if half.origin.physical != physical {
            self.by_origin.insert(half.origin.physical, physical);
        }
        self.halves.insert(physical, half);
    }

    /// Returns where a half message is that was first stored at a physical offset. Any other offset is returned as it is.
    pub fn locate(&self, physical: u64) -> u64 {
        self.by_origin.get(&physical).copied().unwrap_or(physical)
    }

    /// Continues the checks of `replaced` with its copy at a physical offset.
    pub fn continue_checks(&mut self, physical: u64, replaced: Half) {
        if let Some(copy) = self.halves.get_mut(&physical) {
            let Half { offset, origin, identity, holder, .. } = *copy;
            *copy = Half { offset, origin, identity, holder, ..replaced };
        }
    }

    /// Removes a half message that is already resolved.
    pub fn remove(&mut self, physical: u64) -> Option<Half> {
        self.halves.remove(&physical).inspect(|half| self.forget(physical, half))
    }

    /// Retains the half messages for which `is_open` returns true.
    pub fn retain(&mut self, is_open: impl Fn(&Half) -> bool) {
        for (physical, half) in Vec::from_iter(self.halves.extract_if(.., |_, half| !is_open(half))) {
            self.forget(physical, &half);
        }
    }

    /// Removes a resolved half message from the indexes and from its holder's share.
    fn forget(&mut self, physical: u64, half: &Half) {
        self.proxied.remove(physical);
        // During a recovery, a later copy of the same origin may be known already.
        if self.locate(half.origin.physical) == physical {
            self.by_origin.remove(&half.origin.physical);
        }
        half.identity.inspect(|identity| _ = self.by_key.remove(&(identity.key, physical)));
        self.shares.remove(&half.holder, half.weight());
    }

    /// Returns the physical offsets of the unresolved half messages that a resolution of `resolved` ends.
    pub fn copies_of(&self, resolved: &Identity) -> Vec<u64> {
        let same_key = self.by_key.range((resolved.key, 0)..=(resolved.key, u64::MAX));
        let is_covered = |physical: &u64| {
            self.get(*physical).and_then(|half| half.identity).is_some_and(|copy| resolved.covers(&copy))
        };
        same_key.map(|(_, physical)| *physical).filter(is_covered).take(MAX_COPIES).collect()
    }

    /// Returns when the oldest transaction began. Copying forward keeps the order only within one pass over the log, so this
    /// looks at the first half message, and at all copies.
    pub fn first_stored_at(&self) -> Option<i64> {
        let copies = self.by_origin.values().filter_map(|physical| self.get(*physical));
        self.halves.values().take(1).chain(copies).map(|half| half.stored_at).min()
    }

    /// Returns the first half message in the log, with its physical offset.
    pub fn first(&self) -> Option<(u64, &Half)> {
        self.halves.first_key_value().map(|(physical, half)| (*physical, half))
    }

    /// Returns the number of open transactions, including those being resolved.
    pub fn len(&self) -> usize {
        self.halves.len() + self.resolving.len()
    }

    /// Returns whether no transaction is open.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns an unresolved half message.
    pub fn get(&self, physical: u64) -> Option<&Half> {
        self.halves.get(&physical)
    }

    /// Iterates over the unresolved half messages from a physical offset on, in the order of the log.
    pub fn halves_from(&self, physical: u64) -> impl Iterator<Item = (u64, &Half)> {
        self.halves.range(physical..).map(|(physical, half)| (*physical, half))
    }

    /// Returns the number of checks of a half message.
    pub fn check_count(&self, half: &Half) -> usize {
        count_checks(&self.rounds, half).max(half.last_check)
    }

    /// Counts a check before it is sent, because the response may arrive at once. Returns its number, from 1.
    pub fn begin_check(&mut self, physical: u64) -> Option<usize> {
        let number = self.check_count(self.get(physical)?) + 1;
        let half = self.halves.get_mut(&physical)?;
        half.last_check = number;
        half.idle_rounds = 0;
        Some(number)
    }

    /// Reverts [`Open::begin_check`] for a check that could not be sent.
    pub fn cancel_check(&mut self, physical: u64) {
        if let Some(half) = self.halves.get_mut(&physical) {
            half.last_check = half.last_check.saturating_sub(1);
            half.idle_rounds = MAX_ROUNDS_PER_CHECK;
        }
    }

    /// Resets the checks of a half message as if it had just become due. Returns whether it is open.
    pub fn restart_checks(&mut self, physical: u64, now_ms: i64) -> bool {
        let Some(half) = self.halves.get_mut(&physical) else { return false };

        // Add 1, so that a round in this same millisecond does not count.
        half.due = now_ms + 1;
        half.attempts = 0;
        half.last_check = 0;
        true
    }

    /// Claims a half message whose resolution will be written at or after `end`, so that a second resolution cannot
    /// find it. Must be followed by [`Open::finish_resolving`] or [`Open::put_back`].
    pub fn take(&mut self, physical: u64, end: u64) -> Option<Half> {
        let half = self.halves.remove(&physical)?;
        self.resolving.insert(physical, (half.clone(), end));
        Some(half)
    }

    /// Returns the lowest physical offset at which a resolution may be being written.
    pub fn resolving_from(&self) -> Option<u64> {
        self.resolving.values().map(|(_, end)| *end).min()
    }

    /// Returns whether the resolution of a half message is being written.
    pub fn is_resolving(&self, physical: u64) -> bool {
        self.resolving.contains_key(&physical)
    }

    /// Removes a claimed half message once its resolution is in the log.
    pub fn finish_resolving(&mut self, physical: u64) {
        if let Some((half, _)) = self.resolving.remove(&physical) {
            self.forget(physical, &half);
        }
    }

    /// Reopens a claimed half message whose resolution could not be written.
    pub fn put_back(&mut self, physical: u64) {
        self.halves.extend(self.resolving.remove(&physical).map(|(half, _)| (physical, half)));
    }

    /// Returns the queue offset of the oldest half message whose resolution is not in the log.
    pub fn oldest(&self) -> Option<u64> {
        let first = self.halves.first_key_value().map(|(_, half)| half.offset);
        let first_resolving = self.resolving.first_key_value().map(|(_, (half, _))| half.offset);
        [first, first_resolving].into_iter().flatten().min()
    }

    /// Decides which half messages to check and which to discard.
    pub fn plan_round(&mut self, now_ms: i64, limits: Option<CheckLimits>) -> RoundPlan {
        let mut round = RoundPlan::default();
        for (physical, half) in self.halves.iter_mut().filter(|(_, half)| half.due <= now_ms) {
            if half.rounds_to_wait(limits) > 0 {
                half.idle_rounds += 1;
                continue;
            }

            let should_discard = limits.is_some_and(|limits| {
                // Age alone is not enough, because the clock may be wrong.
                let is_abandoned =
                    now_ms - half.stored_at > limits.max_age_ms && half.attempts >= limits.max_checks;
                is_abandoned || count_checks(&self.rounds, half) >= limits.max_checks
            });
            half.attempts += 1;
            if should_discard { round.to_discard.push(*physical) } else { round.to_check.push(*physical) }
        }
        round
    }

    /// Plans the checks that a new master owes at once: for the connected producer groups that have an inherited half
    /// message that is due, and have had no round within the interval. Such a round discards nothing.
    pub fn plan_overdue(
        &self,
        now_ms: i64,
        limits: Option<CheckLimits>,
        overdue: Overdue,
        is_connected: impl Fn(&str) -> bool,
    ) -> RoundPlan {
        let was_checked = |half: &Half| {
            let last = self.rounds.get(&half.group).and_then(|times| times.last());
            last.is_some_and(|last| now_ms - last < overdue.interval_ms)
        };

        // A round counts for all due half messages of a group, so it has to check them all.
        let is_due = |half: &Half| {
            half.due <= now_ms
                && limits.is_none_or(|limits| count_checks(&self.rounds, half) < limits.max_checks)
        };
        let inherited = self.halves.range(..overdue.inherited_end).map(|(_, half)| half);
        let mut groups: BTreeSet<&str> =
            inherited.filter(|half| is_due(half) && !was_checked(half)).map(|half| &*half.group).collect();
        groups.retain(|group| is_connected(group));

        let to_check = self.halves.iter().filter(|(_, half)| is_due(half) && groups.contains(&*half.group));
        RoundPlan { to_check: to_check.map(|(physical, _)| *physical).collect(), to_discard: Vec::new() }
    }

    /// Records a round for the groups that received their checks, and drops groups without open transactions.
    pub fn on_checked(
        &mut self,
        groups: impl Iterator<Item = Arc<str>>,
        now_ms: i64,
        limits: Option<CheckLimits>,
    ) {
        let max_rounds = limits.map_or(REGULAR_CHECKS, |limits| limits.max_checks);
        for group in groups {
            let times = self.rounds.entry(group).or_default();
            times.push(now_ms);
            let old = times.len().saturating_sub(max_rounds);
            times.drain(..old);
        }

        let halves = self.halves.values().chain(self.resolving.values().map(|(half, _)| half));
        let groups: std::collections::HashSet<_> = halves.map(|half| half.group.clone()).collect();
        self.rounds.retain(|group, _| groups.contains(group));
    }
}

fn count_checks(rounds: &HashMap<Arc<str>, Vec<i64>>, half: &Half) -> usize {
    rounds.get(&half.group).map_or(0, |times| times.iter().filter(|at| **at >= half.due).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Option<CheckLimits> = Some(CheckLimits { max_checks: 2, max_age_ms: 1000 });

    fn half(offset: u64, due: i64, group: &str) -> Half {
        Half {
            offset,
            origin: Origin::default(),
            stored_at: 0,
            due,
            group: group.into(),
            identity: None,
            holder: Holder::default(),
            attempts: 0,
            last_check: 0,
            idle_rounds: 0,
            corrected_ms: 0,
        }
    }

    fn checking(physical: &[u64]) -> RoundPlan {
        RoundPlan { to_check: physical.to_vec(), to_discard: vec![] }
    }

    #[test]
    fn user_has_one_share_of_the_limit_until_its_transactions_end() {
        let mut open = Open::default();
        let mut send = |at: u64, user: Option<&str>| {
            let topic = format!("t{at}");
            open.admit(10, &topic, user.map(|user| Share::new(Some(user), &topic)))?;
            if at < 8 {
                open.insert(at, Half { holder: open.holder_of(&topic), ..half(at, 0, "a") });
            }
            Ok(())
        };
        assert_eq!((0..8).try_for_each(|at| send(at, Some("ann"))), Ok(()));
        let room = [Some("ann"), Some("bob"), None].map(|user| send(8, user));
        assert_eq!(room, [Err(Exceeded::Share), Ok(()), Ok(())]);
        open.insert(8, half(8, 0, &"g".repeat(2 * MAX_GROUP)));
        assert_eq!(open.admit(10, "t", None), Err(Exceeded::Limit));
        open.take(0, 9);
        open.finish_resolving(0);
        open.remove(1);
        open.retain(|_| false);
        assert_eq!(open.shares.used(), 0);
    }

    #[test]
    fn half_message_is_checked_when_due_and_discarded_only_after_checks() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        open.insert(20, half(1, 36, "P"));
        assert_eq!(open.plan_round(5, LIMITS), checking(&[]));
        assert_eq!(open.plan_round(6, LIMITS), checking(&[10]));
        // No producer of the group was connected, so the round does not count.
        open.on_checked(std::iter::empty(), 6, LIMITS);
        for now in [30, 60] {
            open.on_checked(["P".into()].into_iter(), now, LIMITS);
        }
        assert_eq!(open.plan_round(61, LIMITS), RoundPlan { to_check: vec![20], to_discard: vec![10] });
        let again = Open::with_rounds(&open.rounds());
        assert_eq!(again.rounds(), open.rounds());
        assert_eq!(open.plan_round(62, LIMITS).to_check, [20]);
        assert_eq!(open.plan_round(1001, LIMITS).to_discard, [10, 20], "it has reached the maximum age");
    }

    #[test]
    fn without_a_limit_checks_slow_down_and_never_end() {
        let mut open = Open::default();
        open.insert(10, half(0, 0, "P"));

        let mut checked_in = Vec::new();
        for round in 1..=105 {
            let now_ms = round * 86_400_000;
            let plan = open.plan_round(now_ms, None);
            assert_eq!(plan.to_discard, [0; 0]);
            if plan.to_check == [10] {
                checked_in.push(round);
                assert_eq!(open.begin_check(10), Some(checked_in.len()));
                open.on_checked(["P".into()].into_iter(), now_ms, None);
            }
        }
        assert_eq!(checked_in, Vec::from_iter((1..=15).chain([17, 21, 29, 45, 65, 85, 105])));

        // A check that found no producer is repeated in the next round.
        open.begin_check(10);
        open.cancel_check(10);
        assert_eq!(open.plan_round(i64::MAX, None), checking(&[10]));
    }

    #[test]
    fn a_new_master_checks_what_is_due_unless_its_predecessor_just_did() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "checked"));
        open.insert(20, half(1, 6, "unchecked"));
        open.insert(30, half(2, 6, "new"));
        open.on_checked(["checked".into()].into_iter(), 10, LIMITS);

        let overdue = Overdue { inherited_end: 30, interval_ms: 30 };
        let plans = [5, 39, 40].map(|now_ms| open.plan_overdue(now_ms, LIMITS, overdue, |_| true));
        assert_eq!(plans, [checking(&[]), checking(&[20]), checking(&[10, 20])]);
    }

    #[test]
    fn restarted_checks_count_from_zero() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        for now in [30, 60] {
            open.on_checked(["P".into()].into_iter(), now, LIMITS);
        }
        assert_eq!(open.plan_round(61, LIMITS).to_discard, [10]);
        assert!(open.restart_checks(10, 60) && !open.restart_checks(11, 60));
        assert_eq!(open.plan_round(61, LIMITS), checking(&[10]));
    }

    #[test]
    fn next_check_is_the_first_round_after_the_due_time() {
        let cases = [(5, 100), (100, 100), (101, 130), (130, 130), (131, 160), (i64::MAX, i64::MAX)];
        assert_eq!(cases.map(|(due, _)| next_check(due, 100, 30)), cases.map(|(_, at)| at));
    }

    #[test]
    fn second_resolution_succeeds_only_if_the_first_failed() {
        let mut open = Open::default();
        open.insert(10, half(3, 6, "P"));
        assert!(open.take(10, 70).is_some() && open.take(10, 80).is_none());
        assert_eq!(
            (open.oldest(), open.plan_round(6, LIMITS)),
            (Some(3), checking(&[])),
            "still needed, not checked"
        );
        assert_eq!(open.resolving_from(), Some(70));
        open.put_back(10);
        assert!(open.take(10, 90).is_some());
        open.finish_resolving(10);
        assert_eq!((open.oldest(), open.len(), open.resolving_from()), (None, 0, None));
    }

    #[test]
    fn forward_clock_jump_discards_nothing_early() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        let rounds = [0, 1, 2].map(|round| open.plan_round(1_000_000 + round, LIMITS));
        assert_eq!(
            rounds,
            [checking(&[10]), checking(&[10]), RoundPlan { to_check: vec![], to_discard: vec![10] }]
        );
    }

    #[test]
    fn temporary_backward_clock_jump_does_not_age_half_messages() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        [-1_000_000, 3].into_iter().for_each(|now_ms| open.correct_times(now_ms));
        assert_eq!(open.get(10), Some(&half(0, 6, "P")));
    }
}
