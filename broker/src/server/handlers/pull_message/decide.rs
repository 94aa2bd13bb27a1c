//! Decides what a pull gets if it gets no messages. No I/O.

use std::ops::Range;

use protocol::codes::ResponseCode;

use super::Allowed;
use crate::messaging::reads::suggest::ServingRole;

/// Why a pull has no messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding {
    /// There is none yet: at the end of the queue, or at an offset that only the master may have.
    End,
    /// The offset is out of range. The client must continue at this one.
    Moved(u64),
    /// The messages wait for the archive, or for memory.
    Delayed,
    /// No message before this offset was selected, and there may be more.
    Scanned(u64),
    /// A filter expression has rejected all messages up to this offset, the end of the queue.
    AllRejected(u64),
}

/// What to do with a pull that has no messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Suspend it at this offset.
    Suspend(u64),
    /// Send the client to the master, with its offset unchanged.
    Redirect,
    /// Tell the client to continue at this offset.
    Respond(ResponseCode, u64),
}

/// Decides about a pull at `offset`.
pub fn decide_action(finding: Finding, offset: u64, allowed: Allowed) -> Action {
    match finding {
        // Tags are matched before a pull is woken, but expressions only afterwards.
        Finding::AllRejected(next) if allowed.wait => Action::Suspend(next),
        Finding::AllRejected(next) | Finding::Scanned(next) => {
            Action::Respond(ResponseCode::PULL_RETRY_IMMEDIATELY, next)
        }
        // The master would have to wait for the archive too.
        Finding::Delayed if allowed.wait => Action::Suspend(offset),
        _ if allowed.redirect => Action::Redirect,
        Finding::End if allowed.wait => Action::Suspend(offset),
        Finding::End | Finding::Delayed => Action::Respond(ResponseCode::PULL_NOT_FOUND, offset),
        Finding::Moved(next) => Action::Respond(ResponseCode::PULL_OFFSET_MOVED, next),
    }
}

/// Classifies an offset that is outside a queue's bounds. One past the end comes from a topic, a store or a log that is
/// gone. Its consumer has not seen the messages that are here now, except those before its `group_position`.
pub fn decide_position(
    offset: i64,
    bounds: Range<u64>,
    role: ServingRole,
    group_position: impl FnOnce() -> Option<u64>,
) -> Finding {
    let Range { start: min, end: max } = bounds;
    match u64::try_from(offset) {
        Ok(offset) if offset == max => Finding::End,
        Ok(offset) if offset > max && role.may_lack_messages() => Finding::End,
        Ok(offset) if offset > max => {
            Finding::Moved(group_position().filter(|at| (min..=max).contains(at)).unwrap_or(min))
        }
        _ => Finding::Moved(min),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_outside_a_queue_are_corrected() {
        let master = ServingRole::Master { slave_read: true };
        for (offset, min, max, want) in [
            (0, 0, 0, Finding::End),
            (5, 0, 0, Finding::Moved(0)),
            (25, 0, 25, Finding::End),
            (1000, 0, 25, Finding::Moved(25)),
            (3, 10, 25, Finding::Moved(10)),
            (-1, 10, 25, Finding::Moved(10)),
            (25, 25, 25, Finding::End),
        ] {
            assert_eq!(
                decide_position(offset, min..max, master, || Some(25)),
                want,
                "{offset} in {min}..{max}"
            );
        }
        for (committed, want) in [(None, 0), (Some(2), 2), (Some(12), 0)] {
            assert_eq!(
                decide_position(12, 0..3, master, || committed),
                Finding::Moved(want),
                "{committed:?}"
            );
        }
    }

    #[test]
    fn slave_does_not_correct_offsets_that_its_master_may_have() {
        let slave = ServingRole::Slave { id: 1, master_is_alive: false };
        for (offset, min, max, want) in [
            (5, 0, 0, Finding::End),
            (25, 0, 25, Finding::End),
            (1000, 0, 25, Finding::End),
            (3, 10, 25, Finding::Moved(10)),
            (-1, 10, 25, Finding::Moved(10)),
        ] {
            assert_eq!(decide_position(offset, min..max, slave, || None), want, "{offset} in {min}..{max}");
        }
    }

    #[test]
    fn each_finding_has_one_action_for_what_is_allowed() {
        use Action::{Redirect, Respond, Suspend};

        let not_found = Respond(ResponseCode::PULL_NOT_FOUND, 5);
        let moved = Respond(ResponseCode::PULL_OFFSET_MOVED, 9);
        let retry = Respond(ResponseCode::PULL_RETRY_IMMEDIATELY, 9);
        let allowed = [(false, false), (true, false), (false, true), (true, true)]
            .map(|(wait, redirect)| Allowed { wait, redirect, block: false });

        for (finding, want) in [
            (Finding::End, [not_found, Suspend(5), Redirect, Redirect]),
            (Finding::Moved(9), [moved, moved, Redirect, Redirect]),
            (Finding::Delayed, [not_found, Suspend(5), Redirect, Suspend(5)]),
            (Finding::Scanned(9), [retry; 4]),
            (Finding::AllRejected(9), [retry, Suspend(9), retry, Suspend(9)]),
        ] {
            assert_eq!(allowed.map(|allowed| decide_action(finding, 5, allowed)), want, "{finding:?}");
        }
    }
}
