//! The requests that wait for a connection to a master, in the order of their arrival. None has been sent, so each can
//! go to the next master. No I/O.
//!
//! They fail before their client's timeout. After a timeout, a client closes the connection that all broker groups
//! share, and a producer has no time left to try another group.

use std::collections::VecDeque;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::{FrameView, OwnedFrame};
use protocol::polls::EMPTY_RESPONSE_DELAY;
use remoting::Reservation;
use tokio::time::Instant;

use super::responder::Recipient;

/// How long requests wait from the start of an outage. Later ones fail at once. Clients wait 3 s.
const OUTAGE_WAIT: Duration = Duration::from_secs(2);
/// How long a request waits for a connection that is only slow.
const CONNECT_WAIT: Duration = Duration::from_millis(2_500);
/// The same for long polls and one-way requests, which have no short timeout. It covers a change of the master and one
/// attempt.
const LONG_CONNECT_WAIT: Duration = Duration::from_secs(6);
/// Consumers wait 1 s for locks. After an error they keep the ones that they have.
const LOCK_WAIT: Duration = Duration::from_millis(900);
/// Approximate memory of a request without its fields and body.
const REQUEST_BYTES: usize = 256;

pub struct HeldRequest {
    pub frame: OwnedFrame,
    pub recipient: Recipient,
    received_at: Instant,
    _memory: Reservation,
}

#[derive(Default)]
pub struct HeldRequests {
    requests: VecDeque<HeldRequest>,
    bytes: usize,
    /// The start of the outage that `next_deadline` is based on.
    outage_since: Option<Instant>,
    next_deadline: Option<Instant>,
}

/// Returns the memory that holding a request takes.
pub fn memory_of(frame: &OwnedFrame) -> usize {
    REQUEST_BYTES + frame.size()
}

impl HeldRequest {
    pub fn new(frame: OwnedFrame, recipient: Recipient, memory: Reservation, now: Instant) -> HeldRequest {
        HeldRequest { frame, recipient, received_at: now, _memory: memory }
    }

    fn deadline(&self, outage_since: Option<Instant>) -> Instant {
        let wait = if self.recipient.poll().is_some() || !self.recipient.awaits_response() {
            LONG_CONNECT_WAIT
        } else if self.frame.view().code() == RequestCode::LOCK_BATCH_MQ {
            LOCK_WAIT
        } else {
            CONNECT_WAIT
        };
        let latest = self.received_at + wait;
        let Some(since) = outage_since else { return latest };

        // A consumer polls again at once after an empty response.
        let delay = if self.recipient.poll().is_some() { EMPTY_RESPONSE_DELAY } else { Duration::ZERO };
        (since.min(self.received_at) + OUTAGE_WAIT).clamp(self.received_at + delay, latest)
    }
}

impl HeldRequests {
    pub fn push(&mut self, request: HeldRequest) {
        let deadline = request.deadline(self.outage_since);
        self.next_deadline = Some(self.next_deadline.map_or(deadline, |next| next.min(deadline)));
        self.bytes += memory_of(&request.frame);
        self.requests.push_back(request);
    }

    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn frames(&self) -> impl Iterator<Item = FrameView<'_>> {
        self.requests.iter().map(|request| request.frame.view())
    }

    pub fn take_all(&mut self) -> VecDeque<HeldRequest> {
        std::mem::take(self).requests
    }

    /// Removes the requests that have waited long enough, and returns when the next one has.
    pub fn expire(
        &mut self,
        outage_since: Option<Instant>,
        now: Instant,
        mut on_expired: impl FnMut(Recipient),
    ) -> Option<Instant> {
        if outage_since == self.outage_since && self.next_deadline.is_none_or(|at| now < at) {
            return self.next_deadline;
        }

        let requests = self.take_all();
        self.outage_since = outage_since;
        for request in requests {
            if now < request.deadline(outage_since) {
                self.push(request);
            } else {
                on_expired(request.recipient);
            }
        }
        self.next_deadline
    }
}
