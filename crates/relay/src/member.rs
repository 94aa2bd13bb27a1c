//! Decides whether one broker is up, from the answers to its checks. Does no I/O.
//!
//! Silence is counted in checks, not in time. A relay that was itself paused has sent none, and so blames no broker.

use std::net::SocketAddr;
use std::time::Duration;

use crate::check::Answer;

/// The time between two checks of a broker.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// After this many unanswered checks in a row, the last answer is one second old.
const MAX_UNANSWERED: u8 = 4;

/// What the relay knows about a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum State {
    /// Its first lookup or its first checks are in progress.
    #[default]
    Pending,
    /// It has no address.
    Absent,
    Up(SocketAddr, Answer),
    /// It does not answer, but may serve clients. Either it has never answered, or no broker
    /// answers, so that the fault is probably the relay's own.
    Unknown(SocketAddr),
    /// It has stopped answering while other brokers answer, or another pod has its address.
    Down,
}

/// The recent checks of one broker.
#[derive(Debug, Clone, Default)]
pub(crate) struct Member {
    address: Option<SocketAddr>,
    /// The last answer from `address`.
    answer: Option<Answer>,
    is_check_open: bool,
    unanswered: u8,
    /// Those of the `unanswered` checks during which another broker answered.
    witnessed: u8,
}

impl Member {
    /// Begins the next interval, and returns where to send its check. `others_answered` is about the interval that ends.
    pub(crate) fn on_tick(&mut self, others_answered: bool) -> Option<SocketAddr> {
        if self.is_check_open {
            self.unanswered = self.unanswered.saturating_add(1);
            self.witnessed = self.witnessed.saturating_add(u8::from(others_answered));
        }
        self.is_check_open = true;
        self.address
    }

    /// Takes the addresses that DNS has for the broker. Returns the address if it is new, so that it is checked at once.
    ///
    /// DNS caches disagree for a while after a change, so an address that answers is kept.
    pub(crate) fn on_resolved(&mut self, known: &[SocketAddr]) -> Option<SocketAddr> {
        let is_current = self.address.is_some_and(|address| known.contains(&address));
        if is_current || matches!(self.state(), State::Up(..)) {
            return None;
        }

        let address = known.iter().copied().min_by_key(SocketAddr::is_ipv6)?;
        *self = Member { address: Some(address), ..Member::default() };
        self.address
    }

    /// Records an answer, and returns whether it is from the broker's address.
    pub(crate) fn on_answer(&mut self, from: SocketAddr, answer: Answer) -> bool {
        if self.address != Some(from) {
            return false;
        }
        *self = Member { address: self.address, answer: Some(answer), ..Member::default() };
        true
    }

    pub(crate) fn state(&self) -> State {
        let is_silent = self.unanswered >= MAX_UNANSWERED;
        let Some(address) = self.address else {
            return if is_silent { State::Absent } else { State::Pending };
        };

        match self.answer {
            Some(answer) if !answer.is_expected_pod => State::Down,
            Some(_) if self.witnessed >= MAX_UNANSWERED => State::Down,
            _ if is_silent => State::Unknown(address),
            Some(answer) => State::Up(address, answer),
            None => State::Pending,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVING: Answer = Answer {
        is_expected_pod: true,
        is_stopping: false,
        is_master: false,
        forwards: true,
        accepts_proxy_header: true,
    };

    fn address(last: u8) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, last], 10_911))
    }

    fn up() -> Member {
        let mut member = Member::default();
        assert_eq!(member.on_resolved(&[address(1)]), Some(address(1)));
        assert!(member.on_answer(address(1), SERVING));
        member
    }

    fn states(member: &mut Member, ticks: usize, others_answered: bool) -> Vec<State> {
        let tick = |_| {
            member.on_tick(others_answered);
            member.state()
        };
        (0..ticks).map(tick).collect()
    }

    #[test]
    fn broker_is_down_one_second_after_its_last_answer_and_up_with_the_next() {
        let mut member = up();
        let is_up = State::Up(address(1), SERVING);

        assert_eq!(states(&mut member, 5, true), [is_up, is_up, is_up, is_up, State::Down]);
        assert_eq!(5 * CHECK_INTERVAL, Duration::from_secs(1));

        member.on_answer(address(1), SERVING);
        assert_eq!(member.state(), is_up);
    }

    #[test]
    fn silence_of_all_brokers_marks_none_down_even_when_it_ends() {
        let mut member = up();

        assert_eq!(states(&mut member, 300, false).last(), Some(&State::Unknown(address(1))));
        assert_eq!(states(&mut member, 3, true), [State::Unknown(address(1)); 3]);
        assert_eq!(states(&mut member, 1, true), [State::Down]);
    }

    #[test]
    fn broker_that_never_answered_is_never_down() {
        let mut member = Member::default();
        member.on_resolved(&[address(1)]);

        assert_eq!(member.state(), State::Pending);
        assert_eq!(states(&mut member, 300, true).last(), Some(&State::Unknown(address(1))));
    }

    #[test]
    fn name_without_an_address_is_absent_until_it_has_one() {
        let mut member = Member::default();

        assert_eq!(member.on_resolved(&[]), None);
        assert_eq!(states(&mut member, 5, true).last(), Some(&State::Absent));
        assert_eq!(member.on_resolved(&[address(2)]), Some(address(2)));
        assert_eq!(member.state(), State::Pending);
    }

    #[test]
    fn another_dns_answer_replaces_only_a_silent_address() {
        let mut member = up();
        assert_eq!(member.on_resolved(&[address(2)]), None);
        assert!(!member.on_answer(address(2), SERVING));
        assert_eq!(member.state(), State::Up(address(1), SERVING));

        states(&mut member, 5, true);
        assert_eq!(member.on_resolved(&[address(2)]), Some(address(2)));
        assert!(member.on_answer(address(2), SERVING));
        assert_eq!(member.state(), State::Up(address(2), SERVING));
    }

    #[test]
    fn address_of_another_pod_is_never_used() {
        let mut member = up();
        member.on_answer(address(1), Answer { is_expected_pod: false, ..SERVING });

        assert_eq!(states(&mut member, 10, false), [State::Down; 10]);
    }
}
