//! Decides what follows when a queue of a fixed queue list does not store a send: which other queues may, and whether the
//! sender waits. The client and the frontends share it, and each has its own loop.
//!
//! The queue of a key is not decided here. Each sender hashes keys as the clients that it stands for do.

use crate::codes::ResponseCode;

/// Why a queue has not stored a send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The queue is paused, or is missing because the route or the broker is not up to date.
    QueueClosed,
    /// The broker group cannot be reached, has no master, or does not have the topic yet.
    GroupUnavailable,
    /// The master is over a limit, or has failed.
    GroupBusy,
    /// The topic's permission or access control forbids the send.
    Denied,
    /// No other attempt may follow: the message is invalid, or is stored but not yet durable.
    Final,
}

/// Who sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    /// The origin of the message.
    Producer,
    /// A proxy or a gateway, whose client still has the message.
    Frontend,
}

impl Cause {
    /// Classifies a response other than SUCCESS.
    pub fn of_response(code: ResponseCode, remark: &str) -> Cause {
        match code {
            ResponseCode::NO_PERMISSION if is_permanent_denial(remark) => Cause::Denied,
            ResponseCode::NO_PERMISSION | ResponseCode::INVALID_PARAMETER => Cause::QueueClosed,
            ResponseCode::TOPIC_NOT_EXIST | ResponseCode::SERVICE_NOT_AVAILABLE | ResponseCode::GO_AWAY => {
                Cause::GroupUnavailable
            }
            ResponseCode::SYSTEM_BUSY
            | ResponseCode::SYSTEM_ERROR
            | ResponseCode::NO_BUYER_ID
            | ResponseCode::NOT_IN_CURRENT_UNIT => Cause::GroupBusy,
            _ => Cause::Final,
        }
    }

    /// Returns whether the sender waits and tries again, if no other queue stores the send.
    pub fn is_temporary(self, sender: Sender) -> bool {
        match self {
            Cause::QueueClosed | Cause::GroupUnavailable => true,
            // A frontend passes it on at once, so that its client slows down.
            Cause::GroupBusy => sender == Sender::Producer,
            Cause::Denied | Cause::Final => false,
        }
    }
}

/// The queues that a send skips until it starts over, as broker groups with their first such queue.
#[derive(Debug, Default)]
pub struct Skipped<'a>(Vec<(&'a str, i32)>);

impl<'a> Skipped<'a> {
    /// Adds a queue that has not stored the send, and those that would fail for the same cause.
    pub fn add(&mut self, (group, id): (&'a str, i32), cause: Cause) {
        // A move closes the last queues of a broker group. Any other cause applies to all of them.
        self.0.push((group, if cause == Cause::QueueClosed { id } else { 0 }));
    }

    pub fn contains(&self, (group, id): (&str, i32)) -> bool {
        self.0.iter().any(|(skipped, first)| *skipped == group && id >= *first)
    }
}

/// Returns whether the remark of a send's NO_PERMISSION response comes from the topic's permission or from access control.
/// A paused queue and a restarting broker respond with the same code, and only those are worth waiting for.
fn is_permanent_denial(remark: &str) -> bool {
    const PREFIXES: [&str; 5] = [
        "Sending message to topic[",
        "User:",
        "username cannot be null",
        "check signature failed",
        "the request cannot be authorized",
    ];
    let is_read_only = remark.starts_with("the topic[") && remark.ends_with("] sending message is forbidden");
    is_read_only || PREFIXES.iter().any(|prefix| remark.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_decides_which_queues_remain_and_who_waits() {
        use Sender::{Frontend, Producer};
        type Case = (ResponseCode, &'static str, Cause, &'static [i32], &'static [Sender]);

        let cases: [Case; 12] = [
            (ResponseCode::NO_PERMISSION, "paused", Cause::QueueClosed, &[0, 1], &[Producer, Frontend]),
            (
                ResponseCode::NO_PERMISSION,
                "the broker[a] sending message is forbidden",
                Cause::QueueClosed,
                &[0, 1],
                &[Producer, Frontend],
            ),
            (ResponseCode::INVALID_PARAMETER, "", Cause::QueueClosed, &[0, 1], &[Producer, Frontend]),
            (ResponseCode::TOPIC_NOT_EXIST, "", Cause::GroupUnavailable, &[], &[Producer, Frontend]),
            (ResponseCode::SERVICE_NOT_AVAILABLE, "", Cause::GroupUnavailable, &[], &[Producer, Frontend]),
            (ResponseCode::GO_AWAY, "", Cause::GroupUnavailable, &[], &[Producer, Frontend]),
            (ResponseCode::SYSTEM_BUSY, "", Cause::GroupBusy, &[], &[Producer]),
            (ResponseCode::SYSTEM_ERROR, "", Cause::GroupBusy, &[], &[Producer]),
            (ResponseCode::NO_PERMISSION, "User:a has no permission", Cause::Denied, &[], &[]),
            (
                ResponseCode::NO_PERMISSION,
                "the topic[T] sending message is forbidden",
                Cause::Denied,
                &[],
                &[],
            ),
            (ResponseCode::MESSAGE_ILLEGAL, "", Cause::Final, &[], &[]),
            (ResponseCode::FLUSH_SLAVE_TIMEOUT, "", Cause::Final, &[], &[]),
        ];
        for (code, remark, expected, remaining, waiting) in cases {
            let cause = Cause::of_response(code, remark);
            let mut skipped = Skipped::default();
            skipped.add(("a", 2), cause);

            let open = Vec::from_iter((0..4).filter(|id| !skipped.contains(("a", *id))));
            let waits =
                Vec::from_iter([Producer, Frontend].into_iter().filter(|sender| cause.is_temporary(*sender)));
            assert_eq!((cause, &*open, &*waits), (expected, remaining, waiting), "{code} {remark}");
            assert!(!skipped.contains(("b", 2)));
        }
    }
}
