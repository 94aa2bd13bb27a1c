//! The client's last heartbeat, which each new connection to a master repeats. The client notices no failover, so the
//! new master would otherwise not know it for up to 30 s. No I/O.
//!
//! A signed heartbeat cannot be edited. So the unregistrations that followed it are repeated too. Without them, a
//! consumer that has stopped would get queues again.

use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::FLAG_ONEWAY;
use remoting::{Mailbox, Reservation};
use tokio::time::Instant;

use super::responder::head_of;

/// Brokers accept heartbeats of 1 MiB. The rest is for unregistrations.
const MAX_BYTES: usize = (1 << 20) + (64 << 10);
/// Brokers drop a client after this time without a heartbeat, so an older one must not bring it back.
const MAX_AGE: Duration = Duration::from_secs(120);
/// A client sends one copy for each broker group, each after the response to the previous one.
const COPY_TIME: Duration = Duration::from_secs(1);

/// A heartbeat and the unregistrations after it, which together are called announcements.
#[derive(Default)]
pub struct Heartbeats {
    /// The announcements as one-way frames.
    frames: Vec<u8>,
    /// Where the last one begins.
    last_start: usize,
    /// When the heartbeat arrived, if `frames` begins with one.
    heartbeat_at: Option<Instant>,
    /// The number of the last announcement.
    last_number: u64,
    /// When a master accepted the last announcement.
    confirmed_at: Option<Instant>,
    memory: Option<Reservation>,
}

pub fn is_announcement(request: &FrameView<'_>) -> bool {
    matches!(request.code(), RequestCode::HEART_BEAT | RequestCode::UNREGISTER_CLIENT)
}

impl Heartbeats {
    /// Records an announcement and returns its number, or returns `None` for a copy of one that was just accepted.
    pub fn record(&mut self, request: &FrameView<'_>, owner: &Mailbox, now: Instant) -> Option<u64> {
        let mut encoded = Vec::new();
        let head = CommandHead { opaque: -1, flag: FLAG_ONEWAY, ..head_of(&request.header) };
        frame::encode(&mut encoded, &head, &request.header.ext, request.body);

        if self.confirmed_at.is_some_and(|at| now < at + COPY_TIME)
            && self.frames[self.last_start..] == encoded
        {
            return None;
        }

        if request.code() == RequestCode::HEART_BEAT {
            self.heartbeat_at = Some(now);
            self.frames = Vec::new();
        } else if self.heartbeat_at.is_none() {
            self.frames = Vec::new();
        }
        self.last_start = self.frames.len();
        self.frames.append(&mut encoded);
        self.confirmed_at = None;
        self.last_number += 1;

        self.memory = None;
        if self.frames.len() <= MAX_BYTES {
            self.memory = owner.reserve_buffer(self.frames.len());
        }
        if self.memory.is_none() {
            // A new master has to wait for the client's next heartbeat.
            *self = Heartbeats { last_number: self.last_number, ..Heartbeats::default() };
        }
        Some(self.last_number)
    }

    /// Notes that a master has accepted the announcement with this number.
    pub fn confirm(&mut self, number: u64, now: Instant) {
        if number == self.last_number {
            self.confirmed_at = Some(now);
        }
    }

    /// Returns the frames with which a new connection begins, if the client has a current heartbeat.
    pub fn replay(&self, now: Instant) -> Option<&[u8]> {
        self.heartbeat_at.is_some_and(|at| now < at + MAX_AGE).then_some(&self.frames)
    }
}
