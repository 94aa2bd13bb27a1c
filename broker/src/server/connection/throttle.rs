//! Applies a user's quotas to a connection. Nothing is queued: a request is served and charged, and then the connection
//! is not read until the user is within its quotas again. Pulls and pops stay suspended instead, so that the
//! acknowledgements behind them are not delayed. See docs/deploy/quotas.md.

use std::sync::Arc;
use std::time::{Duration, Instant};

use access::{ConnectionPermit, MAX_THROTTLE_DELAY, Meter, QuotaExceeded, Rate};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::FrameView;
use protocol::requests::SendMessage;

use crate::base::error::ResponseError;
use crate::server::request::classes::{self, Quota};

/// Replaces [`MAX_THROTTLE_DELAY`] for one-way requests, whose senders have no timeout and cannot see a rejection. It is
/// below the default of `frameTimeoutMillis`.
const MAX_ONEWAY_DELAY: Duration = Duration::from_secs(30);
/// How long the two-way requests of one read may be spread out, so that their burst does not delay other users. Longer
/// would take time from their clients' timeouts, and from a connection with many requests in favour of those with few.
const MAX_HOLD: Duration = Duration::from_millis(100);
/// Slows down a client that retries without a backoff.
const PAUSE_AFTER_REJECTION: Duration = Duration::from_millis(50);
/// This many of [`Quota::Essential`] count as one request, which stops a flood without delaying real clients.
const ESSENTIAL_PER_REQUEST: u8 = 100;
/// A suspended request may start early by its age divided by this, so that the oldest of a user's requests goes first.
const AGE_PER_HEAD_START: u32 = 32;
const MAX_HEAD_START: Duration = Duration::from_millis(500);

/// The quota state of one connection.
#[derive(Default)]
pub struct Throttle {
    /// One for each user that has used the connection.
    permits: Vec<ConnectionPermit>,
    /// Until when the connection is not read.
    pub paused_until: Option<Instant>,
    /// Until when the requests that have already been read wait too. Never after `paused_until`.
    pub held_until: Option<Instant>,
    /// When the current requests were read, if they have waited.
    pub read_at: Option<Instant>,
    /// Essential requests since the last one that was charged.
    uncharged: u8,
}

impl Throttle {
    /// Counts the connection against the user's quota, unless it is counted already.
    pub fn connect(&mut self, meter: &Arc<Meter>) -> Result<(), QuotaExceeded> {
        if !self.permits.iter().any(|permit| permit.is_from(meter)) {
            self.permits.push(meter.connect()?);
        }
        Ok(())
    }

    /// Charges a request, and pauses the connection if the user is now over a quota.
    ///
    /// # Errors
    /// The user is too far over a quota.
    pub fn admit(
        &mut self,
        meter: &Meter,
        frame: &FrameView<'_>,
        is_forwarded: bool,
        now: Instant,
    ) -> Result<(), QuotaExceeded> {
        let class = classes::quota(frame.code());
        let charges: &[_] = match class {
            Quota::Send => &[(Rate::Requests, 1), (Rate::SendBytes, message_bytes(frame))],
            Quota::Lookup | Quota::Copy => &[(Rate::Requests, 1), (Rate::ReceiveBytes, 0)],
            Quota::Poll | Quota::Other => &[(Rate::Requests, 1)],
            Quota::Essential => {
                self.uncharged = (self.uncharged + 1) % ESSENTIAL_PER_REQUEST;
                if self.uncharged == 0 { &[(Rate::Requests, 1)] } else { &[] }
            }
        };

        let may_reject = class != Quota::Essential;
        // Members forward one-way sends as two-way requests, and have already rejected the two-way ones over the quota.
        let is_oneway = frame.header.is_oneway() || (is_forwarded && class == Quota::Send);
        let max_delay = if is_oneway && may_reject { MAX_ONEWAY_DELAY } else { MAX_THROTTLE_DELAY };
        // A forwarded send may have a client that waits, and the member has already spread out the one-way sends.
        let max_hold = if frame.header.is_oneway() && may_reject {
            MAX_ONEWAY_DELAY
        } else {
            MAX_HOLD.saturating_sub(now - self.read_at.unwrap_or(now))
        };

        if may_reject
            && let Some((rate, _)) = charges.iter().find(|(rate, _)| meter.delay(*rate, now) > max_delay)
        {
            self.pause(now, if is_oneway { max_delay } else { PAUSE_AFTER_REJECTION }, max_hold);
            return Err(meter.reject(*rate));
        }

        for &(rate, amount) in charges {
            meter.charge(rate, amount, now);
            self.pause(now, meter.delay(rate, now).min(max_delay), max_hold);
        }
        Ok(())
    }

    /// Returns when the next part of the pause ends.
    pub fn due(&self) -> Option<Instant> {
        self.held_until.or(self.paused_until)
    }

    /// Ends the parts of the pause that are due.
    pub fn expire(&mut self, now: Instant) {
        self.held_until.take_if(|until| now >= *until);
        self.paused_until.take_if(|until| now >= *until);
    }

    fn pause(&mut self, now: Instant, delay: Duration, max_hold: Duration) {
        let end = |delay: Duration| (!delay.is_zero()).then(|| now + delay);
        self.paused_until = self.paused_until.max(end(delay));
        self.held_until = self.held_until.max(end(delay.min(max_hold)));
    }
}

/// Returns whether the response to a request counts against `receiveBytesPerSecond`.
pub fn returns_messages(code: RequestCode) -> bool {
    matches!(classes::quota(code), Quota::Poll | Quota::Lookup)
}

/// Returns when to try a pull or pop again, or `None` if it may read messages now. The wait is short, so that a changed
/// quota soon applies.
pub fn receive_at(meter: &Meter, received_at: Instant, now: Instant) -> Option<Instant> {
    let head_start = (now.saturating_duration_since(received_at) / AGE_PER_HEAD_START).min(MAX_HEAD_START);
    let delay = meter.delay(Rate::ReceiveBytes, now).saturating_sub(head_start);
    (!delay.is_zero()).then(|| now + delay.min(MAX_THROTTLE_DELAY))
}

/// Returns the response to a rejected request, with a code that makes its client retry.
pub fn rejection(request: RequestCode, exceeded: &QuotaExceeded) -> ResponseError {
    let code = match request {
        RequestCode::PULL_MESSAGE | RequestCode::LITE_PULL_MESSAGE => ResponseCode::FLOW_CONTROL,
        _ => ResponseCode::SYSTEM_BUSY,
    };
    ResponseError { code, ..exceeded.into() }
}

/// Returns the size of a send's body and properties.
fn message_bytes(frame: &FrameView<'_>) -> u64 {
    let properties =
        SendMessage::decode(frame.code(), &frame.header.ext).map_or(0, |send| send.properties.len());
    (frame.body.len() + properties) as u64
}
