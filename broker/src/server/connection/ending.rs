//! Decides how a client connection ends: when it may begin to end, what its polls get, and when it may close. No I/O.
//!
//! An end must fail no send and stall no consumer. A producer that follows `GO_AWAY` repeats its send elsewhere, so it
//! can be moved at any time; an older one only in a pause. A consumer sends a new poll after each response, so its polls
//! are rejected for a short time, and none is in flight at the close.

use protocol::header::FIRST_WITH_GO_AWAY;

/// Where a connection stands, and what its client has done.
#[derive(Debug, Clone, Copy)]
pub struct Ending {
    state: State,
    /// The client's version in its last send.
    producer_version: Option<i32>,
    /// Whether a frame has arrived since the last [`Ending::end_if_quiet`].
    was_used: bool,
    /// Whether a send has arrived since the last [`Ending::move_if_safe`].
    has_sent: bool,
    has_polled: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Serving,
    /// The broker has decided to end the connection, which has not reacted yet.
    Draining(Cause),
    /// Suspended requests have been completed, and the connection closes when its responses are sent.
    Stopping(Cause),
}

/// Why a connection ends. If several causes apply, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    /// The broker stops.
    Shutdown,
    /// The client does not use the connection.
    Quiet,
    /// The client should connect again by a better way.
    Move,
}

/// What a connection still owes its client.
#[derive(Debug, Clone, Copy, Default)]
pub struct Work {
    /// Writes await their acknowledgement.
    pub has_writes: bool,
    /// Requests are in the disk pool.
    pub has_disk_reads: bool,
    /// Long polls are suspended on this broker.
    pub has_suspended: bool,
    /// The requests that were passed on to the master.
    pub forwarded: Forwarded,
    /// The connection is not read because of a quota or a limit, so its socket may hold sends.
    pub is_paused: bool,
    /// The peer is a member that forwards. It connects to a pod's own address, for which there is no better way.
    pub is_from_member: bool,
}

/// The requests of a connection that await the master's response.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Forwarded {
    #[default]
    Nothing,
    /// Only long polls, which the master holds.
    Polls,
    /// Also requests that the master is working on, or that wait for a master.
    Requests,
}

impl Work {
    fn may_have_sends(&self) -> bool {
        self.has_writes || self.forwarded == Forwarded::Requests
    }
}

impl Ending {
    /// Returns the state of a new connection. It counts as used, so that it is not ended before its first request.
    pub fn new() -> Ending {
        Ending {
            state: State::Serving,
            producer_version: None,
            was_used: true,
            has_sent: false,
            has_polled: false,
        }
    }

    /// Records a read of the socket.
    #[inline]
    pub fn on_read(&mut self) {
        self.was_used = true;
    }

    /// Records a send of a client with this version.
    #[inline]
    pub fn on_send(&mut self, version: i32) {
        self.producer_version = Some(version);
        self.has_sent = true;
    }

    /// Records a consumer's pull or pop, and returns whether it is served. If not, it gets `GO_AWAY`. Other requests are
    /// always served, because older clients would not repeat them.
    #[inline]
    pub fn admit_poll(&mut self) -> bool {
        self.has_polled = true;
        !matches!(self.state, State::Stopping(_))
    }

    /// Begins to end the connection if it has had no request since the last call. Returns whether it must be drained.
    pub fn end_if_quiet(&mut self, work: Work) -> bool {
        let was_used = std::mem::take(&mut self.was_used);
        let is_waiting = !self.may_close(work) || work.has_suspended || work.is_paused;

        let ends = !was_used && !is_waiting && !work.is_from_member;
        if ends {
            self.begin(Cause::Quiet);
        }
        ends
    }

    /// Begins to move the connection, unless that could fail a send. Returns whether it must be drained.
    pub fn move_if_safe(&mut self, work: Work) -> bool {
        let has_sent = std::mem::take(&mut self.has_sent);
        let is_sending = has_sent || work.may_have_sends() || work.is_paused;

        let moves = (!is_sending || self.follows_go_away()) && !work.is_from_member;
        if moves {
            self.begin(Cause::Move);
        }
        moves
    }

    /// Records that the connection has begun to close: after a drain, or because the broker stops.
    pub fn on_stop(&mut self) {
        self.state = State::Stopping(self.cause().unwrap_or(Cause::Shutdown));
    }

    /// Returns whether the client repeats a request that gets `GO_AWAY` on a new connection.
    pub fn follows_go_away(&self) -> bool {
        self.producer_version.is_some_and(|version| version >= FIRST_WITH_GO_AWAY)
    }

    /// Returns whether the connection is read for a short time after it has begun to close, to reject the next polls.
    pub fn awaits_polls(&self) -> bool {
        // An old producer that shares the connection is drained in a pause, so the close must not wait.
        let has_old_producer =
            self.producer_version.is_some_and(|version| (1..FIRST_WITH_GO_AWAY).contains(&version));
        self.has_polled && !(self.is_drained() && has_old_producer)
    }

    /// Returns whether no response is left that the close must wait for.
    pub fn may_close(&self, work: Work) -> bool {
        // Such a connection reads no more, so waiting for a long poll would stall the client's next requests.
        let abandons_polls = self.is_drained() && !self.awaits_polls();
        let waits_for_polls = work.forwarded == Forwarded::Polls && !abandons_polls;

        !(work.has_disk_reads || work.may_have_sends() || waits_for_polls)
    }

    /// Returns whether the client stays in its groups after the close, because it is about to connect again.
    pub fn keeps_membership(&self) -> bool {
        self.cause() == Some(Cause::Move)
    }

    fn begin(&mut self, cause: Cause) {
        self.state = match self.state {
            State::Serving => State::Draining(cause),
            State::Draining(earlier) => State::Draining(earlier.max(cause)),
            State::Stopping(earlier) => State::Stopping(earlier.max(cause)),
        };
    }

    fn cause(&self) -> Option<Cause> {
        match self.state {
            State::Serving => None,
            State::Draining(cause) | State::Stopping(cause) => Some(cause),
        }
    }

    /// Returns whether the broker ends this connection in particular.
    fn is_drained(&self) -> bool {
        matches!(self.cause(), Some(Cause::Quiet | Cause::Move))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Option<i32> = Some(FIRST_WITH_GO_AWAY - 1);
    const NEW: Option<i32> = Some(FIRST_WITH_GO_AWAY);

    const IDLE: Work = Work {
        has_writes: false,
        has_disk_reads: false,
        has_suspended: false,
        forwarded: Forwarded::Nothing,
        is_paused: false,
        is_from_member: false,
    };
    const WRITES: Work = Work { has_writes: true, ..IDLE };
    const DISK: Work = Work { has_disk_reads: true, ..IDLE };
    const SUSPENDED: Work = Work { has_suspended: true, ..IDLE };
    const FORWARDED_POLLS: Work = Work { forwarded: Forwarded::Polls, ..IDLE };
    const FORWARDED_REQUESTS: Work = Work { forwarded: Forwarded::Requests, ..IDLE };
    const PAUSED: Work = Work { is_paused: true, ..IDLE };
    const MEMBER: Work = Work { is_from_member: true, ..IDLE };

    /// Returns a connection whose client has been silent since the last review.
    fn silent(producer_version: Option<i32>, has_polled: bool) -> Ending {
        Ending { producer_version, has_polled, was_used: false, ..Ending::new() }
    }

    #[test]
    fn move_waits_for_a_pause_unless_the_producer_follows_go_away() {
        for (producer, has_just_sent, work, moves) in [
            (None, false, IDLE, true),
            (None, false, SUSPENDED, true),
            (None, false, FORWARDED_POLLS, true),
            (None, false, DISK, true),
            (None, false, PAUSED, false),
            (None, false, MEMBER, false),
            (OLD, false, IDLE, true),
            (OLD, true, IDLE, false),
            (OLD, false, WRITES, false),
            (OLD, false, FORWARDED_REQUESTS, false),
            (OLD, false, PAUSED, false),
            (NEW, true, WRITES, true),
            (NEW, true, FORWARDED_REQUESTS, true),
            (NEW, true, PAUSED, true),
            (NEW, false, MEMBER, false),
        ] {
            let mut ending = silent(producer, false);
            if let Some(version) = producer.filter(|_| has_just_sent) {
                ending.on_send(version);
            }

            let case = format!("{ending:?} {work:?}");
            assert_eq!(ending.move_if_safe(work), moves, "{case}");
            assert_eq!(ending.keeps_membership(), moves, "{case}");
        }
    }

    #[test]
    fn old_producer_moves_at_the_first_review_without_a_send() {
        let mut ending = Ending::new();
        ending.on_send(FIRST_WITH_GO_AWAY - 1);

        assert_eq!([ending.move_if_safe(IDLE), ending.move_if_safe(IDLE)], [false, true]);
    }

    #[test]
    fn only_a_connection_without_requests_and_work_is_quiet() {
        for (was_read, work, ends) in [
            (false, IDLE, true),
            (true, IDLE, false),
            (false, WRITES, false),
            (false, DISK, false),
            (false, SUSPENDED, false),
            (false, FORWARDED_POLLS, false),
            (false, FORWARDED_REQUESTS, false),
            (false, PAUSED, false),
            (false, MEMBER, false),
        ] {
            let mut ending = silent(NEW, true);
            if was_read {
                ending.on_read();
            }

            assert_eq!(ending.end_if_quiet(work), ends, "{was_read} {work:?}");
            assert!(!ending.keeps_membership());
        }
    }

    #[test]
    fn new_connection_is_quiet_only_at_its_second_review() {
        let mut ending = Ending::new();

        assert_eq!([ending.end_if_quiet(IDLE), ending.end_if_quiet(IDLE)], [false, true]);
    }

    #[test]
    fn close_waits_for_writes_and_for_polls_that_the_client_repeats() {
        use Cause::{Move, Quiet, Shutdown};

        for (cause, producer, has_polled, awaits_polls, closes_with_forwarded_polls) in [
            (Shutdown, None, false, false, false),
            (Shutdown, None, true, true, false),
            (Shutdown, OLD, true, true, false),
            (Shutdown, NEW, true, true, false),
            (Quiet, None, false, false, true),
            (Quiet, None, true, true, false),
            (Quiet, OLD, true, false, true),
            (Move, None, true, true, false),
            (Move, Some(0), true, true, false),
            (Move, OLD, false, false, true),
            (Move, OLD, true, false, true),
            (Move, NEW, false, false, true),
            (Move, NEW, true, true, false),
        ] {
            let ending = Ending { state: State::Stopping(cause), ..silent(producer, has_polled) };

            assert_eq!(ending.awaits_polls(), awaits_polls, "{ending:?}");
            for (work, closes) in [
                (IDLE, true),
                (SUSPENDED, true),
                (PAUSED, true),
                (WRITES, false),
                (DISK, false),
                (FORWARDED_REQUESTS, false),
                (FORWARDED_POLLS, closes_with_forwarded_polls),
            ] {
                assert_eq!(ending.may_close(work), closes, "{ending:?} {work:?}");
            }
        }
    }

    #[test]
    fn polls_are_served_until_the_stop_and_a_move_outranks_other_causes() {
        let quiet: fn(&mut Ending) = |ending| assert!(ending.end_if_quiet(IDLE));
        let moved: fn(&mut Ending) = |ending| assert!(ending.move_if_safe(IDLE));
        let stop: fn(&mut Ending) = Ending::on_stop;

        for (events, state, serves_polls) in [
            (vec![], State::Serving, true),
            (vec![quiet], State::Draining(Cause::Quiet), true),
            (vec![moved], State::Draining(Cause::Move), true),
            (vec![quiet, moved], State::Draining(Cause::Move), true),
            (vec![moved, quiet], State::Draining(Cause::Move), true),
            (vec![stop], State::Stopping(Cause::Shutdown), false),
            (vec![quiet, stop], State::Stopping(Cause::Quiet), false),
            (vec![moved, stop], State::Stopping(Cause::Move), false),
            (vec![stop, moved], State::Stopping(Cause::Move), false),
        ] {
            let mut ending = silent(None, false);
            events.iter().for_each(|event| event(&mut ending));

            assert_eq!((ending.state, ending.admit_poll()), (state, serves_polls));
        }
    }
}
