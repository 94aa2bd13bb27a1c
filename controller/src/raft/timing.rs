//! Adapts Raft's timeouts to the delays that a controller has recently seen. Does no I/O.
//!
//! A *gap* is a time in which this process did not run, or in which the leader and its majority were alive but out of
//! contact. A lost node causes one gap at most, and changes nothing. A node that is short of CPU time causes many, and
//! the timeouts then grow to twice their length.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use remoting::pauses::Wait;

/// Upper limit for every adapted timeout. A gap that is longer counts as an outage, and is ignored.
pub(super) const MAX_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a leader counts as alive after its last contact. Also openraft's `election_timeout_max`.
pub(super) const LEADER_TIMEOUT: Duration = Duration::from_millis(800);
/// How long an election counts as running.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(400);
/// Shorter gaps are the normal time between heartbeats.
const MIN_GAP: Duration = Duration::from_millis(400);
/// Interval between checks of a contact that is missing, and between requests to a peer about its leader.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Longer than the time between two ticks of openraft, each of which updates the metrics. A task that waits for the
/// metrics with this timeout therefore causes no wake-up of its own. Shorter than [`MIN_GAP`].
pub(super) const TICK_TIMEOUT: Duration = Duration::from_millis(300);
/// How long a gap is remembered. With [`MIN_GAP`], it bounds their number.
const MEMORY: Duration = Duration::from_secs(30);
/// How many gaps of a length make it count.
const RECURRENCES: usize = 3;

/// One node's contact with the leader, or as the leader with a majority.
#[derive(Debug)]
pub(super) struct Timing {
    term: u64,
    term_began: Instant,
    /// The last contact in this term.
    contact: Option<Instant>,
    /// [`Timing::quiet_since`], moved forward by the pauses of this process.
    waiting_since: Instant,
    /// The number of terms that have begun since the last contact.
    elections: u32,
    gaps: VecDeque<Gap>,
}

#[derive(Debug)]
struct Gap {
    ended: Instant,
    length: Duration,
}

impl Timing {
    pub fn new(now: Instant) -> Timing {
        Timing {
            term: 0,
            term_began: now,
            contact: None,
            waiting_since: now,
            elections: 0,
            gaps: VecDeque::new(),
        }
    }

    /// Records the node's current term.
    pub fn on_term(&mut self, term: u64, now: Instant) {
        if term > self.term {
            self.term = term;
            self.term_began = now;
            self.contact = None;
            self.waiting_since = now;
            self.elections = self.elections.saturating_add(1);
        }
    }

    /// Records that the leader of `term` is now known to have been in contact at the time `at`.
    pub fn on_contact(&mut self, term: u64, at: Instant, now: Instant) {
        self.on_term(term, now);
        if term < self.term || self.contact >= Some(at) {
            return;
        }

        if let Some(before) = self.contact.replace(at) {
            self.on_gap(before, now);
        }
        self.waiting_since = at;
        self.elections = 0;
    }

    /// Records the end of a wait between two checks. Followers that were paused together would otherwise agree that they
    /// have no leader. Recurring pauses lengthen the timeouts instead.
    pub fn on_wake(&mut self, wait: Wait, now: Instant) {
        if self.least_timeout(now).is_zero() {
            self.waiting_since = wait.discount(self.waiting_since, now);
        }
    }

    /// Records a gap that ends now.
    pub fn on_gap(&mut self, began: Instant, now: Instant) {
        let length = now.saturating_duration_since(began);
        if !(MIN_GAP..=MAX_TIMEOUT).contains(&length) {
            return;
        }

        self.gaps.retain(|gap| now < gap.ended + MEMORY);
        match self.gaps.back_mut() {
            // One stall shows both as a late timer and as missing contact.
            Some(last) if began < last.ended => last.length = last.length.max(length),
            _ => self.gaps.push_back(Gap { ended: now, length }),
        }
    }

    /// Returns the least time to wait for another controller. It is zero without recurring gaps.
    pub fn least_timeout(&self, now: Instant) -> Duration {
        let recent = self.gaps.iter().filter(|gap| now < gap.ended + MEMORY);
        let mut lengths: Vec<_> = recent.map(|gap| gap.length).collect();
        lengths.sort_unstable();
        lengths.iter().nth_back(RECURRENCES - 1).map_or(Duration::ZERO, |length| MAX_TIMEOUT.min(*length * 2))
    }

    /// Returns the time of the last contact, or else when the term began.
    pub fn quiet_since(&self) -> Instant {
        self.contact.unwrap_or(self.term_began)
    }

    /// Returns whether a leader is alive or being elected, as far as this node knows.
    pub fn expects_leader(&self, now: Instant) -> bool {
        now < self.waiting_since + self.timeout(now)
    }

    /// Returns whether this node should try to become the leader. The wait doubles with each failed election. `random`
    /// is from 0 to 1, and keeps candidates from retrying in step.
    pub fn is_election_due(&self, random: f64, now: Instant) -> bool {
        let wait = match self.elections {
            0 => self.timeout(now),
            elections => {
                let doubled = self.timeout(now) * 2_u32.pow(elections.min(6) - 1);
                doubled.min(MAX_TIMEOUT).mul_f64(1.0 + random / 2.0)
            }
        };
        now >= self.waiting_since + wait
    }

    /// Returns how long the next check may wait if Raft reports nothing. A longer wait always ends before an election
    /// can be due.
    pub fn check_timeout(&self, now: Instant) -> Duration {
        let is_in_contact = self.contact.is_some_and(|at| now + TICK_TIMEOUT < at + LEADER_TIMEOUT);
        if is_in_contact { TICK_TIMEOUT } else { CHECK_INTERVAL }
    }

    fn timeout(&self, now: Instant) -> Duration {
        let normal = if self.contact.is_some() { LEADER_TIMEOUT } else { ELECTION_TIMEOUT };
        normal.max(self.least_timeout(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Returns a follower whose leader was heard after each of these gaps, and the time of the last contact.
    fn after_gaps(gaps: &[u64]) -> (Timing, Instant) {
        let mut now = Instant::now();
        let mut timing = Timing::new(now);
        timing.on_contact(1, now, now);
        for gap in gaps {
            timing.on_gap(now, now + ms(*gap));
            now += ms(*gap);
            timing.on_contact(1, now, now);
        }
        (timing, now)
    }

    #[test]
    fn only_recurring_gaps_delay_an_election() {
        for (gaps, wait) in [
            (&[225, 225, 390, 390, 390][..], 800),
            (&[5_000, 225, 5_000], 800),
            (&[60_000, 11_000, 11_000, 11_000], 800),
            (&[1_000, 225, 3_000, 1_500], 2_000),
            (&[6_000, 6_000, 6_000], 10_000),
        ] {
            let (timing, now) = after_gaps(gaps);
            let is_due = |after| timing.is_election_due(1.0, now + ms(after));
            assert_eq!([is_due(wait - 1), is_due(wait)], [false, true], "{gaps:?}");

            let expects = |after| timing.expects_leader(now + ms(after));
            assert_eq!([expects(wait - 1), expects(wait)], [true, false], "{gaps:?}");
        }
    }

    #[test]
    fn a_follower_that_was_paused_waits_for_its_leader_unless_pauses_recur() {
        for (gaps, is_due_at_once) in [(&[][..], false), (&[1_000; RECURRENCES], true)] {
            let (mut timing, contact) = after_gaps(gaps);
            let resumed = contact + ms(5_000);
            timing.on_wake(Wait::new(contact, contact + TICK_TIMEOUT), resumed);

            assert_eq!(timing.is_election_due(0.0, resumed), is_due_at_once, "{gaps:?}");
            assert_eq!(timing.expects_leader(resumed), !is_due_at_once, "{gaps:?}");
            assert!(timing.is_election_due(0.0, resumed + LEADER_TIMEOUT), "{gaps:?}");
        }
    }

    #[test]
    fn checks_are_rare_only_while_no_election_can_become_due() {
        let (mut timing, contact) = after_gaps(&[]);
        for (quiet_ms, timeout_ms) in [(0, 300), (225, 300), (499, 300), (500, 100), (5_000, 100)] {
            assert_eq!(timing.check_timeout(contact + ms(quiet_ms)), ms(timeout_ms), "after {quiet_ms} ms");
        }
        assert!(!timing.is_election_due(0.0, contact + ms(499) + TICK_TIMEOUT));

        timing.on_term(2, contact);
        assert_eq!(timing.check_timeout(contact), ms(100));
    }

    #[test]
    fn the_wait_between_checks_is_not_a_gap() {
        let (timing, now) = after_gaps(&[TICK_TIMEOUT.as_millis() as u64; RECURRENCES]);
        assert_eq!(timing.least_timeout(now), Duration::ZERO);
    }

    #[test]
    fn timeouts_return_to_normal_when_the_gaps_stop() {
        let (timing, now) = after_gaps(&[1_000, 1_000, 1_000]);
        assert_eq!(timing.least_timeout(now), ms(2_000));
        assert_eq!(timing.least_timeout(now + MEMORY), Duration::ZERO);
    }

    #[test]
    fn each_failed_election_doubles_the_wait_until_a_leader_is_heard() {
        let (mut timing, now) = after_gaps(&[]);
        for (term, wait) in (2..).zip([400, 800, 1_600, 3_200, 6_400, 10_000, 10_000]) {
            timing.on_term(term, now);
            let is_due = |after| timing.is_election_due(0.0, now + ms(after));
            assert_eq!([is_due(wait - 1), is_due(wait + 1)], [false, true], "term {term}");
        }

        timing.on_contact(1, now, now);
        assert!(!timing.is_election_due(0.0, now + LEADER_TIMEOUT), "a former leader does not count");
        timing.on_contact(8, now, now);
        assert!(timing.is_election_due(0.0, now + LEADER_TIMEOUT));
    }
}
