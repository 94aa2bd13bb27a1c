//! Enforces `archiveMaxLagMillis`: a master appends only while it has recently proved, by writing to the journal, that no
//! other site has taken over. A forced promotion waits for that time, so two sites never acknowledge at once.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Sentinel: there is no limit.
const UNLIMITED: u64 = u64::MAX;

/// The right to append, by the monotonic clock.
pub struct Lease {
    origin: Instant,
    /// The end, in ms since `origin`. A copy of `terms` for appends.
    until_ms: AtomicU64,
    terms: Mutex<Terms>,
}

struct Terms {
    max_lag: Option<Duration>,
    renewed: Option<Instant>,
}

impl Lease {
    /// Creates a lease that begins now if `is_granted`, and otherwise with the first renewal.
    pub(super) fn new(max_lag: Option<Duration>, is_granted: bool) -> Lease {
        let origin = Instant::now();
        let terms = Mutex::new(Terms { max_lag, renewed: is_granted.then_some(origin) });
        let lease = Lease { origin, until_ms: AtomicU64::new(UNLIMITED), terms };
        lease.change(|_| ());
        lease
    }

    /// Returns whether appends must be rejected. Reads the clock only if there is a limit.
    #[inline]
    pub fn has_expired(&self) -> bool {
        let until_ms = self.until_ms.load(Relaxed);
        until_ms != UNLIMITED && self.elapsed_ms() >= until_ms
    }

    #[cold]
    fn elapsed_ms(&self) -> u64 {
        self.origin.elapsed().as_millis() as u64
    }

    /// Changes the limit. A new limit begins now, because the journal promised none before.
    pub(super) fn set_max_lag(&self, max_lag: Option<Duration>) {
        self.change(|terms| {
            if std::mem::replace(&mut terms.max_lag, max_lag).is_none() {
                terms.renewed = Some(Instant::now());
            }
        });
    }

    /// Records that this master was still the writer at an instant.
    pub(crate) fn renew(&self, at: Instant) {
        self.change(|terms| terms.renewed = terms.renewed.max(Some(at)));
    }

    fn change(&self, edit: impl FnOnce(&mut Terms)) {
        let mut terms = self.terms.lock();
        edit(&mut terms);
        let until =
            |max_lag: Duration| terms.renewed.map_or(0, |at| (at + max_lag - self.origin).as_millis() as u64);
        self.until_ms.store(terms.max_lag.map_or(UNLIMITED, until), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Option<Duration> = Some(Duration::from_secs(3600));

    #[test]
    fn a_restarted_master_has_no_lease_until_it_renews_it_or_the_limit_is_removed() {
        let lease = Lease::new(HOUR, false);
        lease.set_max_lag(HOUR);
        assert!(lease.has_expired());
        lease.renew(Instant::now());
        assert!(!lease.has_expired());
        lease.set_max_lag(Some(Duration::ZERO));
        assert!(lease.has_expired());
        lease.set_max_lag(None);
        assert!(!lease.has_expired());
        lease.set_max_lag(HOUR);
        assert!(!lease.has_expired());
    }
}
