//! The halves that have no verdict. Pure: time comes in, who is to be asked and what is given up comes out.
//!
//! Nothing is written when a producer is asked. A *round* asks about everything that is due; how often a half was asked
//! about is how many rounds its group has had since.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// A half message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Half {
    /// Its position in its queue.
    pub offset: u64,
    /// When it was stored, ms since 1970.
    pub stored_at: i64,
    /// From when on its producer may be asked.
    pub due: i64,
    /// The producer group.
    pub group: Arc<str>,
    /// Rounds of this term that tried to ask about it, whether or not a producer was there.
    pub attempts: usize,
    /// By how much `stored_at` and `due` were moved back because the record's store time lay in the future.
    pub corrected_ms: i64,
}

impl Half {
    /// Counts it as stored now if its store time is later. An earlier correction is undone: that clock may have been the
    /// wrong one.
    pub fn correct_times(&mut self, now_ms: i64) {
        let ahead_ms = (self.stored_at + self.corrected_ms).saturating_sub(now_ms).max(0);
        let by_ms = std::mem::replace(&mut self.corrected_ms, ahead_ms) - ahead_ms;
        (self.stored_at, self.due) = (self.stored_at + by_ms, self.due.saturating_add(by_ms));
    }
}

/// When producers are asked, and for how long.
#[derive(Debug, Clone, Copy)]
pub struct Patience {
    /// Times a producer is asked about one message.
    pub checks: usize,
    /// Ms after which rounds count towards `checks` even if no producer was there.
    pub longest_ms: i64,
}

/// Returns when a half is asked about that is due at a time: in the first round from then on.
pub fn next_check(due: i64, next_round: i64, interval_ms: i64) -> i64 {
    let rounds = (due - next_round).max(0).unsigned_abs().div_ceil(interval_ms.max(1).unsigned_abs());
    next_round.saturating_add((rounds as i64).saturating_mul(interval_ms))
}

/// What a round does.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Round {
    /// Halves whose producers are asked: physical offsets, in order.
    pub ask: Vec<u64>,
    /// Halves that nobody waits for any more.
    pub give_up: Vec<u64>,
}

/// All halves without a verdict, by physical offset.
#[derive(Debug, Default)]
pub struct Open {
    halves: BTreeMap<u64, Half>,
    /// Those whose verdict is being written, each with where the log ended when that began.
    settling: BTreeMap<u64, (Half, u64)>,
    /// When each group was asked last, as many times as anybody looks at.
    rounds: HashMap<Arc<str>, Vec<i64>>,
}

impl Open {
    /// Goes on with the rounds that were held before.
    pub fn with_rounds(rounds: &BTreeMap<String, Vec<i64>>) -> Open {
        let rounds = rounds.iter().map(|(group, times)| (group.as_str().into(), times.clone()));
        Open { rounds: rounds.collect(), ..Open::default() }
    }

    /// Returns the rounds of groups that have open halves.
    pub fn rounds(&self) -> BTreeMap<String, Vec<i64>> {
        self.rounds.iter().map(|(group, times)| (group.to_string(), times.clone())).collect()
    }

    /// Corrects times that lie in the future, after the clock jumped. Such rounds would count as checks of every new half.
    pub fn correct_times(&mut self, now_ms: i64) {
        self.rounds.values_mut().for_each(|times| times.retain(|at| *at <= now_ms));
        let halves = self.halves.values_mut().chain(self.settling.values_mut().map(|(half, _)| half));
        halves.for_each(|half| half.correct_times(now_ms));
    }

    /// Adds a half.
    pub fn insert(&mut self, physical: u64, half: Half) {
        self.halves.insert(physical, half);
    }

    /// Removes a half that has a verdict already.
    pub fn remove(&mut self, physical: u64) -> Option<Half> {
        self.halves.remove(&physical)
    }

    /// Keeps the halves for which `is_open` says so.
    pub fn retain(&mut self, is_open: impl Fn(&Half) -> bool) {
        self.halves.retain(|_, half| is_open(half));
    }

    /// Returns the oldest half, with its physical offset.
    pub fn first(&self) -> Option<(u64, &Half)> {
        self.halves.first_key_value().map(|(physical, half)| (*physical, half))
    }

    /// Returns how many there are.
    pub fn len(&self) -> usize {
        self.halves.len() + self.settling.len()
    }

    /// Says whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns a half that has no verdict yet.
    pub fn get(&self, physical: u64) -> Option<&Half> {
        self.halves.get(&physical)
    }

    /// Shows the halves that have no verdict from a physical offset on, oldest first.
    pub fn halves_from(&self, physical: u64) -> impl Iterator<Item = (u64, &Half)> {
        self.halves.range(physical..).map(|(physical, half)| (*physical, half))
    }

    /// Returns how often producers were asked about a half.
    pub fn asked(&self, half: &Half) -> usize {
        count_checks(&self.rounds, half)
    }

    /// Has producers asked about a half as if it had just become due. Says whether it is open.
    pub fn begin_anew(&mut self, physical: u64, now_ms: i64) -> bool {
        // A round of this very moment was before.
        self.halves.get_mut(&physical).map(|half| (half.due, half.attempts) = (now_ms + 1, 0)).is_some()
    }

    /// Takes a half whose verdict is about to be written at `end` of the log or behind it: no second one finds it. Then
    /// [`Open::settled`] or [`Open::put_back`] has to be called.
    pub fn take(&mut self, physical: u64, end: u64) -> Option<Half> {
        let half = self.halves.remove(&physical)?;
        self.settling.insert(physical, (half.clone(), end));
        Some(half)
    }

    /// Returns from where on verdicts are being written, if any is.
    pub fn settling_from(&self) -> Option<u64> {
        self.settling.values().map(|(_, end)| *end).min()
    }

    /// The verdict is in the log.
    pub fn settled(&mut self, physical: u64) {
        self.settling.remove(&physical);
    }

    /// The verdict could not be written.
    pub fn put_back(&mut self, physical: u64) {
        self.halves.extend(self.settling.remove(&physical).map(|(half, _)| (physical, half)));
    }

    /// Returns the queue offset of the oldest half whose verdict is not in the log.
    pub fn oldest(&self) -> Option<u64> {
        let first = self.halves.first_key_value().map(|(_, half)| half.offset);
        let first_settling = self.settling.first_key_value().map(|(_, (half, _))| half.offset);
        [first, first_settling].into_iter().flatten().min()
    }

    /// Decides whom to ask now.
    pub fn plan_round(&mut self, now_ms: i64, patience: Patience) -> Round {
        let mut round = Round::default();
        for (physical, half) in self.halves.iter_mut().filter(|(_, half)| half.due <= now_ms) {
            // Age alone is no reason: the clock may be wrong.
            let is_abandoned =
                now_ms - half.stored_at > patience.longest_ms && half.attempts >= patience.checks;
            let is_over = is_abandoned || count_checks(&self.rounds, half) >= patience.checks;
            half.attempts += 1;
            if is_over { round.give_up.push(*physical) } else { round.ask.push(*physical) }
        }
        round
    }

    /// Notes that a group was asked, and that somebody of it was there to hear it; forgets groups without halves.
    pub fn on_asked(&mut self, groups: impl Iterator<Item = Arc<str>>, now_ms: i64, patience: Patience) {
        for group in groups {
            let times = self.rounds.entry(group).or_default();
            times.push(now_ms);
            let old = times.len().saturating_sub(patience.checks);
            times.drain(..old);
        }
        let halves = self.halves.values().chain(self.settling.values().map(|(half, _)| half));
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

    const PATIENCE: Patience = Patience { checks: 2, longest_ms: 1000 };

    fn half(offset: u64, due: i64, group: &str) -> Half {
        Half { offset, stored_at: 0, due, group: group.into(), attempts: 0, corrected_ms: 0 }
    }

    fn ask(physical: &[u64]) -> Round {
        Round { ask: physical.to_vec(), give_up: vec![] }
    }

    #[test]
    fn a_half_is_asked_about_when_due_as_often_as_allowed_and_never_given_up_unasked() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        open.insert(20, half(1, 36, "P"));
        assert_eq!(open.plan_round(5, PATIENCE), ask(&[]));
        assert_eq!(open.plan_round(6, PATIENCE), ask(&[10]));
        // Nobody of the group was there: it does not count.
        open.on_asked(std::iter::empty(), 6, PATIENCE);
        for now in [30, 60] {
            open.on_asked(["P".into()].into_iter(), now, PATIENCE);
        }
        assert_eq!(open.plan_round(61, PATIENCE), Round { ask: vec![20], give_up: vec![10] });
        let again = Open::with_rounds(&open.rounds());
        assert_eq!(again.rounds(), open.rounds());
        assert_eq!(open.plan_round(62, PATIENCE).ask, [20]);
        assert_eq!(open.plan_round(1001, PATIENCE).give_up, [10, 20], "nothing stays for ever");
    }

    #[test]
    fn a_half_that_begins_anew_is_asked_about_as_often_as_a_new_one() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        for now in [30, 60] {
            open.on_asked(["P".into()].into_iter(), now, PATIENCE);
        }
        assert_eq!(open.plan_round(61, PATIENCE).give_up, [10]);
        assert!(open.begin_anew(10, 60) && !open.begin_anew(11, 60));
        assert_eq!(open.plan_round(61, PATIENCE), ask(&[10]));
    }

    #[test]
    fn a_half_is_asked_about_in_the_first_round_when_it_is_due() {
        let cases = [(5, 100), (100, 100), (101, 130), (130, 130), (131, 160), (i64::MAX, i64::MAX)];
        assert_eq!(cases.map(|(due, _)| next_check(due, 100, 30)), cases.map(|(_, at)| at));
    }

    #[test]
    fn a_second_verdict_finds_nothing_unless_the_first_could_not_be_written() {
        let mut open = Open::default();
        open.insert(10, half(3, 6, "P"));
        assert!(open.take(10, 70).is_some() && open.take(10, 80).is_none());
        assert_eq!(
            (open.oldest(), open.plan_round(6, PATIENCE)),
            (Some(3), ask(&[])),
            "still needed, not asked for"
        );
        assert_eq!(open.settling_from(), Some(70));
        open.put_back(10);
        assert!(open.take(10, 90).is_some());
        open.settled(10);
        assert_eq!((open.oldest(), open.len(), open.settling_from()), (None, 0, None));
    }

    #[test]
    fn a_clock_that_jumps_ahead_gives_up_nothing_before_the_usual_number_of_rounds() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        let rounds = [0, 1, 2].map(|round| open.plan_round(1_000_000 + round, PATIENCE));
        assert_eq!(rounds, [ask(&[10]), ask(&[10]), Round { ask: vec![], give_up: vec![10] }]);
    }

    #[test]
    fn a_clock_that_was_behind_for_a_while_makes_no_half_older() {
        let mut open = Open::default();
        open.insert(10, half(0, 6, "P"));
        [-1_000_000, 3].into_iter().for_each(|now_ms| open.correct_times(now_ms));
        assert_eq!(open.get(10), Some(&half(0, 6, "P")));
    }
}
