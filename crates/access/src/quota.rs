//! Quotas: what one user has used of a server, and how long its next request must wait. Servers decide how to wait. The
//! caller supplies the time.
//!
//! Each rate is a token bucket in one atomic: the time until which the quota is spent. A user is over its quota while
//! that time is in the future. One request may overdraw the bucket, so that a message larger than the quota can pass.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use protocol::bodies::acl::Quotas;
use protocol::reasons::Rejection;

use crate::account::Privilege;

/// The longest time that a request is delayed. It is below the 3 s for which clients wait by default.
pub const MAX_THROTTLE_DELAY: Duration = Duration::from_secs(2);
/// How much unused quota a user can save up. Over ten seconds, it adds 5 %.
const BURST_NS: u64 = 500_000_000;
const NS_PER_SECOND: u128 = 1_000_000_000;

/// A quota that limits an amount per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rate {
    /// Bodies and properties of the messages that the user sends.
    SendBytes,
    /// Messages that the user receives, as they are stored.
    ReceiveBytes,
    Requests,
}

impl Rate {
    pub const ALL: [Rate; 3] = [Rate::SendBytes, Rate::ReceiveBytes, Rate::Requests];

    /// Returns the name of the quota in documents, errors and metric labels.
    pub fn name(self) -> &'static str {
        ["sendBytesPerSecond", "receiveBytesPerSecond", "requestsPerSecond"][self as usize]
    }
}

/// A server's quota settings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuotaPolicy {
    /// The quotas of normal users that do not have their own.
    pub defaults: Quotas,
    /// Whether usage is only counted.
    pub report_only: bool,
}

impl QuotaPolicy {
    /// Returns the quotas that apply to a stored user, or `None` if it is not metered. Report mode meters every user,
    /// so that its figures can be used to choose the quotas.
    pub(crate) fn effective(&self, own: Quotas, privilege: Privilege) -> Option<Quotas> {
        let defaults = if privilege == Privilege::Normal { self.defaults } else { Quotas::default() };
        let quotas = Quotas {
            connections: own.connections.or(defaults.connections),
            receive_bytes_per_second: own.receive_bytes_per_second.or(defaults.receive_bytes_per_second),
            requests_per_second: own.requests_per_second.or(defaults.requests_per_second),
            send_bytes_per_second: own.send_bytes_per_second.or(defaults.send_bytes_per_second),
        };
        (self.report_only || !quotas.is_empty()).then_some(quotas)
    }
}

/// A request or connection that a quota rejects.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "User:{user} exceeds its quota {quota}={limit} on this server; retry later, or ask an administrator for a higher quota"
)]
pub struct QuotaExceeded {
    pub user: Arc<str>,
    pub quota: &'static str,
    pub limit: u64,
}

impl QuotaExceeded {
    /// Returns the cause to send with the response. Waiting does not free a connection, so that quota has none.
    pub fn rejection(&self) -> Option<Rejection> {
        (self.quota != Meter::CONNECTIONS).then_some(Rejection::RateQuota)
    }
}

/// What a user has used of one rate since its meter was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// Bytes or requests.
    pub amount: u64,
    /// How long the user was over the quota.
    pub throttled: Duration,
    pub rejections: u64,
}

/// The quotas and the usage of one user on one server, shared by all its connections.
#[derive(Debug, Default)]
pub struct Meter {
    user: Arc<str>,
    /// The first time that was supplied.
    origin: OnceLock<Instant>,
    report_only: AtomicBool,
    buckets: [Bucket; Rate::ALL.len()],
    /// 0 means unlimited.
    max_connections: AtomicU64,
    connections: AtomicU64,
    rejected_connections: AtomicU64,
}

#[derive(Debug, Default)]
struct Bucket {
    /// 0 means unlimited.
    per_second: AtomicU64,
    spent_until_ns: AtomicU64,
    amount: AtomicU64,
    throttled_ns: AtomicU64,
    /// The time up to which `throttled_ns` is complete.
    counted_until_ns: AtomicU64,
    rejections: AtomicU64,
}

impl Bucket {
    /// Counts the time over the quota that has passed. Future time is left out, because the quota may be raised.
    fn count_throttled(&self, spent_until_ns: u64, now_ns: u64) {
        let from_ns = self.counted_until_ns.fetch_max(now_ns, Relaxed);
        self.throttled_ns.fetch_add(spent_until_ns.min(now_ns).saturating_sub(from_ns), Relaxed);
    }
}

/// One of a user's connections. It is released on drop.
#[derive(Debug)]
pub struct ConnectionPermit(Arc<Meter>);

impl Meter {
    /// The name of the quota on connections.
    pub const CONNECTIONS: &str = "connections";

    pub(crate) fn new(user: &str) -> Meter {
        Meter { user: user.into(), ..Meter::default() }
    }

    /// Applies quotas. Only a changed quota refills its bucket, so that a higher one takes effect at once.
    pub(crate) fn configure(&self, quotas: Quotas, report_only: bool) {
        let is_new_mode = self.report_only.swap(report_only, Relaxed) != report_only;
        let rates =
            [quotas.send_bytes_per_second, quotas.receive_bytes_per_second, quotas.requests_per_second];
        for (bucket, rate) in std::iter::zip(&self.buckets, rates.map(Option::unwrap_or_default)) {
            if bucket.per_second.swap(rate, Relaxed) != rate || is_new_mode {
                bucket.spent_until_ns.store(0, Relaxed);
            }
        }
        self.max_connections.store(quotas.connections.unwrap_or(0), Relaxed);
    }

    /// Charges `amount`, and returns how long the user was over the quota before that. A caller that waits this long
    /// before it serves the request serves all requests in the order of their arrival.
    ///
    /// # Errors
    /// The wait would be longer than `max_delay`. Nothing is charged.
    pub fn admit(
        &self,
        rate: Rate,
        amount: u64,
        now: Instant,
        max_delay: Duration,
    ) -> Result<Duration, QuotaExceeded> {
        let delay = self.delay(rate, now);
        if delay > max_delay {
            return Err(self.reject(rate));
        }
        self.charge(rate, amount, now);
        Ok(delay)
    }

    /// Charges `amount`, however far the user is over the quota.
    pub fn charge(&self, rate: Rate, amount: u64, now: Instant) {
        let bucket = &self.buckets[rate as usize];
        bucket.amount.fetch_add(amount, Relaxed);
        let Some(cost) =
            (u128::from(amount) * NS_PER_SECOND).checked_div(bucket.per_second.load(Relaxed).into())
        else {
            return;
        };
        let (cost, now) = (u64::try_from(cost).unwrap_or(u64::MAX), self.ns(now));
        // In report mode nothing slows the user down, so without a cap it would never get back under its quota.
        let cap = if self.report_only.load(Relaxed) {
            now + MAX_THROTTLE_DELAY.as_nanos() as u64
        } else {
            u64::MAX
        };
        let spend = |until: u64| until.max(now - BURST_NS).saturating_add(cost).min(cap).max(until);
        let (Ok(before) | Err(before)) =
            bucket.spent_until_ns.fetch_update(Relaxed, Relaxed, |until| Some(spend(until)));
        bucket.count_throttled(before, now);
    }

    /// Returns how long it takes until the user is within the quota again. Always zero in report mode.
    pub fn delay(&self, rate: Rate, now: Instant) -> Duration {
        if self.report_only.load(Relaxed) {
            return Duration::ZERO;
        }
        let until = self.buckets[rate as usize].spent_until_ns.load(Relaxed);
        Duration::from_nanos(until.saturating_sub(self.ns(now)))
    }

    /// Counts a request that could not wait any longer, and returns its error.
    pub fn reject(&self, rate: Rate) -> QuotaExceeded {
        let bucket = &self.buckets[rate as usize];
        bucket.rejections.fetch_add(1, Relaxed);
        QuotaExceeded { user: self.user.clone(), quota: rate.name(), limit: bucket.per_second.load(Relaxed) }
    }

    /// Counts a connection until the permit is dropped.
    ///
    /// # Errors
    /// The user already has as many connections as its quota allows.
    pub fn connect(self: &Arc<Self>) -> Result<ConnectionPermit, QuotaExceeded> {
        let (permit, limit) = (ConnectionPermit(self.clone()), self.max_connections.load(Relaxed));
        if self.connections.fetch_add(1, Relaxed) < limit || limit == 0 || self.report_only.load(Relaxed) {
            return Ok(permit);
        }
        self.rejected_connections.fetch_add(1, Relaxed);
        Err(QuotaExceeded { user: self.user.clone(), quota: Meter::CONNECTIONS, limit })
    }

    pub fn user(&self) -> &str {
        &self.user
    }

    pub fn usage(&self, rate: Rate, now: Instant) -> Usage {
        let bucket = &self.buckets[rate as usize];
        bucket.count_throttled(bucket.spent_until_ns.load(Relaxed), self.ns(now));
        Usage {
            amount: bucket.amount.load(Relaxed),
            throttled: Duration::from_nanos(bucket.throttled_ns.load(Relaxed)),
            rejections: bucket.rejections.load(Relaxed),
        }
    }

    /// Returns the number of open connections.
    pub fn connections(&self) -> u64 {
        self.connections.load(Relaxed)
    }

    pub fn rejected_connections(&self) -> u64 {
        self.rejected_connections.load(Relaxed)
    }

    /// Converts a time to the buckets' scale, on which a new bucket is full.
    fn ns(&self, now: Instant) -> u64 {
        now.saturating_duration_since(*self.origin.get_or_init(|| now)).as_nanos() as u64 + BURST_NS
    }
}

impl ConnectionPermit {
    /// Returns whether this permit is from `meter`.
    pub fn is_from(&self, meter: &Arc<Meter>) -> bool {
        Arc::ptr_eq(&self.0, meter)
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn sending(bytes_per_second: u64) -> Quotas {
        Quotas { send_bytes_per_second: Some(bytes_per_second), ..Quotas::default() }
    }

    fn meter(quotas: Quotas, report_only: bool) -> (Arc<Meter>, Instant) {
        let meter = Arc::new(Meter::new("ann"));
        meter.configure(quotas, report_only);
        (meter, Instant::now())
    }

    #[test]
    fn a_sender_that_waits_gets_its_quota_and_one_burst_however_long_it_was_idle() {
        let (meter, origin) = meter(sending(1000), false);
        for start in [origin, origin + 3600 * SECOND] {
            let (mut now, mut sent) = (start, 0);
            while now < start + 10 * SECOND {
                meter.admit(Rate::SendBytes, 10, now, Duration::ZERO).unwrap();
                now += meter.delay(Rate::SendBytes, now);
                sent += 10;
            }
            assert_eq!(sent, 10_500);
        }
        assert_eq!(
            meter.usage(Rate::SendBytes, origin + 7200 * SECOND),
            Usage { amount: 21_000, throttled: 20 * SECOND, rejections: 0 }
        );
    }

    #[test]
    fn an_oversized_request_passes_and_rejections_cost_nothing() {
        let (meter, now) = meter(sending(1000), false);
        let admit = |amount, now| meter.admit(Rate::SendBytes, amount, now, 2 * SECOND);
        assert_eq!(admit(3500, now), Ok(Duration::ZERO));
        let error = admit(9000, now).unwrap_err();
        assert!(
            error.to_string().starts_with("User:ann exceeds its quota sendBytesPerSecond=1000"),
            "{error}"
        );
        assert_eq!(error.rejection(), Some(Rejection::RateQuota));
        assert_eq!(admit(u64::MAX, now + SECOND), Ok(2 * SECOND));
        assert_eq!(meter.delay(Rate::Requests, now), Duration::ZERO);
    }

    #[test]
    fn only_a_changed_quota_is_refilled() {
        let (meter, now) = meter(sending(1000), false);
        meter.charge(Rate::SendBytes, 1500, now);
        meter.configure(Quotas { connections: Some(1), ..sending(1000) }, false);
        assert_eq!(meter.delay(Rate::SendBytes, now), SECOND);
        meter.configure(sending(2000), false);
        assert_eq!(meter.delay(Rate::SendBytes, now), Duration::ZERO);
    }

    #[test]
    fn throttled_time_is_counted_as_it_passes() {
        let (meter, now) = meter(sending(10), false);
        meter.charge(Rate::SendBytes, 10_000, now);
        assert_eq!(meter.usage(Rate::SendBytes, now + SECOND).throttled, SECOND);
        meter.configure(sending(0), false);
        assert_eq!(meter.usage(Rate::SendBytes, now + 9 * SECOND).throttled, SECOND);
    }

    #[test]
    fn report_mode_only_counts_and_leaves_nothing_to_enforce() {
        let quotas = Quotas { connections: Some(1), ..sending(1000) };
        let (meter, now) = meter(quotas, true);
        for _ in 0..2 {
            assert_eq!(meter.admit(Rate::SendBytes, 50_000, now, Duration::ZERO), Ok(Duration::ZERO));
        }
        assert_eq!(
            meter.usage(Rate::SendBytes, now + 9 * SECOND),
            Usage { amount: 100_000, throttled: 2 * SECOND, rejections: 0 }
        );
        let permits = [meter.connect().unwrap(), meter.connect().unwrap()];
        meter.configure(quotas, false);
        assert_eq!(meter.delay(Rate::SendBytes, now), Duration::ZERO);
        let exceeded = meter.connect().unwrap_err();
        assert_eq!(exceeded.rejection(), None);
        drop(permits);
        assert!(meter.connect().is_ok());
    }

    #[test]
    fn defaults_fill_in_for_normal_users() {
        let (none, defaults) = (Quotas::default(), Quotas { connections: Some(5), ..sending(1000) });
        let policy = QuotaPolicy { defaults, report_only: false };
        let unlimited_sends = Quotas { connections: Some(5), ..sending(0) };
        assert_eq!(policy.effective(sending(0), Privilege::Normal), Some(unlimited_sends));
        assert_eq!(policy.effective(none, Privilege::Super), None);
        assert_eq!(QuotaPolicy::default().effective(none, Privilege::Normal), None);
        assert_eq!(
            QuotaPolicy { defaults: none, report_only: true }.effective(none, Privilege::Normal),
            Some(none)
        );
    }
}
