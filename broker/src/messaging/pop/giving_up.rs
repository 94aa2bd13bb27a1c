//! Java's push consumer in POP mode acknowledges a message that has failed, if the message has reached the consumer's
//! retry limit and is over four hours old. Such an attempt is not delivered: the message becomes a dead letter. No I/O.

use std::sync::Arc;

use crate::catalog::tables::inquiries::Inquiry;

/// The client's limit unless the application sets `maxReconsumeTimes`.
const DEFAULT_LIMIT: i32 = 16;
/// The age from which the client gives up.
const MAX_AGE_MS: i64 = 4 * 3_600_000;
/// Covers the longest wait of a pop.
const POLL_MS: i64 = 60_000;

/// What the broker knows about such a consumer.
pub struct GivingUp {
    /// The request for its running info, which has its limit. `None` if it could not be asked.
    pub inquiry: Option<Arc<Inquiry>>,
    /// When it sent the pop, by its own clock, with which it also judges the age.
    pub sent_ms: i64,
    pub invisible_ms: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Deliver,
    /// The consumer has not reported its limit yet.
    Wait,
    DeadLetter,
}

impl GivingUp {
    /// Decides about a message that has failed `retries` times. A first attempt is always delivered.
    pub fn decide(&self, retries: i32, born_ms: i64) -> Verdict {
        // An acknowledgement after the invisible time has no effect.
        let last_age_ms =
            self.sent_ms.saturating_sub(born_ms).saturating_add(self.invisible_ms).saturating_add(POLL_MS);
        if retries <= 0 || last_age_ms <= MAX_AGE_MS {
            return Verdict::Deliver;
        }

        let inquiry = self.inquiry.as_deref();
        if inquiry.is_some_and(Inquiry::is_open) {
            return Verdict::Wait;
        }
        let limit = inquiry.and_then(|inquiry| inquiry.report()?.retry_limit).unwrap_or(DEFAULT_LIMIT);
        if retries >= limit { Verdict::DeadLetter } else { Verdict::Deliver }
    }
}
