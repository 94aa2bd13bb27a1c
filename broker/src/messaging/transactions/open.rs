//! Tracks unresolved half messages and decides, given the time, which to check and, if there is a check limit, which to
//! discard. No I/O.
//!
//! Each half message has its own time for the next check. A check writes nothing to the log. Instead, a checkpoint has
//! the times of each producer group's *rounds*, one per interval in which the group got its checks. A new master counts
//! the rounds since a half message became due as its checks.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;

use protocol::message::Record;
use protocol::names::MAX_GROUP;
use remoting::shares::{self, Exceeded, Shares};

use super::copies::{Identity, Key};
use super::origin::Origin;
use super::proxied::ProxiedHalves;
use super::recipient::{Awaited, Relation, SentTopics};
use crate::base::share::{Holder, Share};

/// Maximum number of topics whose sender is remembered. A sender is needed only until its half message is read.
const MAX_SENDERS: usize = 65_536;

/// Maximum number of copies that one op record lists. Further ones end before their next check.
const MAX_COPIES: usize = 64;

/// Without a check limit, the time between two checks doubles from this check on.
const REGULAR_CHECKS: usize = 15;
/// The longest time between two checks, in intervals.
const MAX_INTERVALS: usize = 20;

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
    pub checks: Checks,
    /// By how much `stored_at` and `due` were moved back because the record's store time lay in the future.
    pub corrected_ms: i64,
}

/// The checks of a half message so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Checks {
    pub count: usize,
    /// Attempts in this role generation, one per interval at most, whether or not a producer was connected.
    attempts: usize,
    attempted_ms: Option<i64>,
    /// Whether the last attempt has not reached a producer yet.
    is_owed: bool,
    /// Whether no producer has responded since the last check.
    pub is_unanswered: bool,
    awaited: Awaited,
}

impl Half {
    /// Returns how often it counts against the limit: once, unless its group has a longer name than clients allow.
    fn weight(&self) -> usize {
        self.group.len().div_ceil(MAX_GROUP).max(1)
    }

    /// Returns when it is checked next, if a producer is connected.
    pub fn next_check_ms(&self, schedule: Schedule) -> i64 {
        if self.checks.is_owed { self.due } else { self.next_attempt_ms(schedule) }
    }

    fn next_attempt_ms(&self, schedule: Schedule) -> i64 {
        let doublings = (self.checks.count + 1).saturating_sub(REGULAR_CHECKS).min(MAX_INTERVALS);
        let intervals = if schedule.limits.is_some() { 1 } else { MAX_INTERVALS.min(1 << doublings) };
        self.checks.attempted_ms.map_or(self.due, |at_ms| at_ms + intervals as i64 * schedule.interval_ms)
    }

    /// Moves the store time back to `now_ms` if it is in the future. An earlier correction is undone: that clock may
    /// have been the wrong one.
    pub fn correct_times(&mut self, now_ms: i64) {
        let ahead_ms = (self.stored_at + self.corrected_ms).saturating_sub(now_ms).max(0);
        let by_ms = std::mem::replace(&mut self.corrected_ms, ahead_ms) - ahead_ms;
        self.stored_at += by_ms;
        self.due = self.due.saturating_add(by_ms);
        self.checks.attempted_ms = self.checks.attempted_ms.map(|at_ms| at_ms.min(now_ms));
    }
}

/// Limits after which an unresolved half message is discarded. They apply only if `transactionCheckMax` is set.
#[derive(Debug, Clone, Copy)]
pub struct CheckLimits {
    /// Maximum number of checks per message.
    pub max_checks: usize,
    /// Age in ms after which attempts count towards the limit even if no producer was connected.
    pub max_age_ms: i64,
}

/// The settings that time the checks.
#[derive(Debug, Clone, Copy)]
pub struct Schedule {
    pub interval_ms: i64,
    pub limits: Option<CheckLimits>,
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
    pub sent_topics: SentTopics,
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
    pub fn insert(&mut self, physical: u64, mut half: Half) {
        let mut rounds =
            self.rounds.get(&half.group).into_iter().flatten().filter(|at_ms| **at_ms >= half.due);
        half.checks = Checks {
            count: rounds.clone().count(),
            attempted_ms: rounds.next_back().copied(),
            ..Checks::default()
        };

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

    /// Records that a producer has got a check.
    pub fn on_sent(&mut self, physical: u64, recipient: Relation, now_ms: i64) {
        let Some(Half { checks, .. }) = self.halves.get_mut(&physical) else { return };
        *checks = Checks {
            count: checks.count + 1,
            attempts: checks.attempts,
            attempted_ms: Some(now_ms),
            is_owed: false,
            is_unanswered: true,
            awaited: checks.awaited.with(recipient),
        };
    }

    /// Records that no connected producer may get the check, so that it is tried again only after an interval.
    pub fn on_forbidden(&mut self, physical: u64) {
        self.halves.get_mut(&physical).into_iter().for_each(|half| half.checks.is_owed = false);
    }

    /// Records that a producer has answered a check without a decision.
    pub fn on_answered(&mut self, physical: u64) {
        let Some(Half { checks, .. }) = self.halves.get_mut(&physical) else { return };
        checks.is_unanswered = false;
        checks.awaited.on_undecided();
    }

    /// Records a rollback in response to a check of `half`, and returns why it does not count, if it does not.
    pub fn on_rollback(&mut self, half: &Record<'_>, address: SocketAddr) -> Option<&'static str> {
        let physical = self.locate(Origin::of(half).physical);
        let awaited = &mut self.halves.get_mut(&physical)?.checks.awaited;
        self.sent_topics.judge_rollback(half, address, awaited)
    }

    /// Resets the checks of a half message as if it had just become due. Returns whether it is open.
    pub fn restart_checks(&mut self, physical: u64, now_ms: i64) -> bool {
        let Some(half) = self.halves.get_mut(&physical) else { return false };
        half.due = now_ms;
        half.checks = Checks { awaited: half.checks.awaited, ..Checks::default() };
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

    /// Decides which half messages to check now, and which to discard. One whose check is owed waits for a producer.
    pub fn plan_round(
        &mut self,
        now_ms: i64,
        schedule: Schedule,
        is_connected: impl Fn(&str) -> bool,
    ) -> RoundPlan {
        let mut round = RoundPlan::default();
        let mut connected: HashMap<Arc<str>, bool> = HashMap::new();
        for (physical, half) in self.halves.iter_mut().filter(|(_, half)| half.due <= now_ms) {
            if now_ms < half.next_attempt_ms(schedule) {
                let is_owed = half.checks.is_owed
                    && *connected.entry(half.group.clone()).or_insert_with(|| is_connected(&half.group));
                round.to_check.extend(is_owed.then_some(*physical));
                continue;
            }

            let checks = &mut half.checks;
            let should_discard = schedule.limits.is_some_and(|limits| {
                // Age alone is not enough, because the clock may be wrong.
                let is_abandoned =
                    now_ms - half.stored_at > limits.max_age_ms && checks.attempts >= limits.max_checks;
                is_abandoned || checks.count >= limits.max_checks
            });
            checks.attempts += 1;
            checks.attempted_ms = Some(now_ms);
            checks.is_owed = !should_discard;
            if should_discard { round.to_discard.push(*physical) } else { round.to_check.push(*physical) }
        }
        round
    }

    /// Records a round for the groups that received their checks, and drops groups without open transactions.
    pub fn on_checked(&mut self, groups: impl Iterator<Item = Arc<str>>, now_ms: i64, schedule: Schedule) {
        let max_rounds = schedule.limits.map_or(REGULAR_CHECKS, |limits| limits.max_checks);
        for group in groups {
            let times = self.rounds.entry(group).or_default();
            if times.last().is_none_or(|last_ms| now_ms - last_ms >= schedule.interval_ms) {
                times.push(now_ms);
            }
            let old = times.len().saturating_sub(max_rounds);
            times.drain(..old);
        }

        let halves = self.halves.values().chain(self.resolving.values().map(|(half, _)| half));
        let mut unused = std::mem::take(&mut self.rounds);
        for half in halves {
            self.rounds.extend(unused.remove_entry(&half.group));
            if unused.is_empty() {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITED: Schedule =
        Schedule { interval_ms: 30, limits: Some(CheckLimits { max_checks: 2, max_age_ms: 1000 }) };

    fn half(offset: u64, due: i64, group: &str) -> Half {
        Half {
            offset,
            origin: Origin::default(),
            stored_at: 0,
            due,
            group: group.into(),
            identity: None,
            holder: Holder::default(),
            checks: Checks::default(),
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

    /// Runs a round in which every check reaches a producer.
    fn round(open: &mut Open, now_ms: i64, schedule: Schedule) -> RoundPlan {
        let plan = open.plan_round(now_ms, schedule, |_| true);
        plan.to_check.iter().for_each(|physical| open.on_sent(*physical, Relation::Sender, now_ms));
        let groups =
            Vec::from_iter(plan.to_check.iter().map(|physical| open.get(*physical).unwrap().group.clone()));
        open.on_checked(groups.into_iter(), now_ms, schedule);
        plan
    }

    #[test]
    fn each_half_message_is_checked_when_due_and_discarded_only_after_checks() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        open.insert(20, half(1, 17, "P"));

        let plans = (0..77).map(|now_ms| (now_ms, round(&mut open, now_ms, LIMITED)));
        let discarding = RoundPlan { to_check: vec![], to_discard: vec![10] };
        assert_eq!(
            Vec::from_iter(plans.filter(|(_, plan)| *plan != checking(&[]))),
            [
                (6, checking(&[10])),
                (17, checking(&[20])),
                (36, checking(&[10])),
                (47, checking(&[20])),
                (66, discarding)
            ]
        );
    }

    #[test]
    fn an_owed_check_goes_out_as_soon_as_a_producer_connects() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        assert_eq!(open.plan_round(6, LIMITED, |_| false), checking(&[10]));
        assert_eq!(open.plan_round(7, LIMITED, |_| false), checking(&[]));
        assert_eq!(open.plan_round(8, LIMITED, |_| true), checking(&[10]));

        assert_eq!(open.plan_round(36, LIMITED, |_| false), checking(&[10]));
        assert_eq!(open.plan_round(66, LIMITED, |_| false), checking(&[10]), "no check has counted");
        assert_eq!(
            open.plan_round(1001, LIMITED, |_| false).to_discard,
            [10],
            "it has reached the maximum age"
        );
    }

    #[test]
    fn without_a_limit_checks_slow_down_and_never_end() {
        let mut open = Open::default();
        open.insert(10, half(0, 0, "P"));

        let day_ms = 86_400_000;
        let schedule = Schedule { interval_ms: day_ms, limits: None };
        let checked_on = (1..=105).filter(|day| round(&mut open, day * day_ms, schedule) == checking(&[10]));
        assert_eq!(Vec::from_iter(checked_on), Vec::from_iter((1..=15).chain([17, 21, 29, 45, 65, 85, 105])));
    }

    #[test]
    fn a_new_master_checks_what_is_due_unless_its_predecessor_just_did() {
        let mut before = Open::default();
        before.insert(10, half(0, 6, "checked"));
        round(&mut before, 10, LIMITED);

        let mut open = Open::with_rounds(&before.rounds());
        open.insert(10, half(0, 6, "checked"));
        open.insert(20, half(1, 6, "unchecked"));
        let plans = [11, 39, 40].map(|now_ms| round(&mut open, now_ms, LIMITED));
        assert_eq!(plans, [checking(&[20]), checking(&[]), checking(&[10])]);
        assert_eq!(open.get(10).unwrap().checks.count, 2);
    }

    #[test]
    fn restarted_checks_count_from_zero() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        let plans = [30, 60, 90].map(|now_ms| round(&mut open, now_ms, LIMITED));
        assert_eq!(plans[2].to_discard, [10]);
        assert!(open.restart_checks(10, 90) && !open.restart_checks(11, 90));
        assert_eq!(round(&mut open, 91, LIMITED), checking(&[10]));
    }

    #[test]
    fn second_resolution_succeeds_only_if_the_first_failed() {
        let mut open = Open::default();
        open.insert(10, half(3, 6, "P"));
        assert!(open.take(10, 70).is_some() && open.take(10, 80).is_none());
        assert_eq!(
            (open.oldest(), round(&mut open, 6, LIMITED)),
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
        let rounds = [0, 1, 2].map(|n| open.plan_round(1_000_000 + 30 * n, LIMITED, |_| false));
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
