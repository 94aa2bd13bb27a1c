//! Accounts for the memory that connections hold while they wait for their peers. When a budget is exhausted, closes
//! the connections that [`crate::holders`] selects. Large frames and responses wait for [`crate::transfers`] instead.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use tracing::warn;

use crate::holders::{Caller, Holders, login_reserve};
use crate::limits::Stats;
use crate::log_limit::LogRateLimiter;
use crate::mailbox::Mailbox;
use crate::parts::MAX_SPLIT_BYTES;

/// Reservations within the first sixteenth of a budget are only counted, so that normal traffic takes no lock. They
/// cannot be evicted.
const UNTRACKED_FRACTION: usize = 16;

/// A memory budget of a server.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Pool {
    /// `maxBufferedBytes`.
    Buffers,
    /// [`crate::Limits::max_split_bytes`].
    Parts,
}

impl Pool {
    fn used(self, stats: &Stats) -> &AtomicUsize {
        match self {
            Pool::Buffers => &stats.buffered_bytes,
            Pool::Parts => &stats.split_bytes,
        }
    }
}

/// The reservations of one budget that can be evicted.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    holders: Holders<Weak<Mailbox>>,
    last_id: u64,
    log: LogRateLimiter,
}

/// One connection's access to the budgets.
pub(crate) struct Account {
    pub stats: Arc<Stats>,
    pub max_buffered_bytes: usize,
    pub max_split_bytes: usize,
    pub caller: Mutex<Caller>,
    pub mailbox: Weak<Mailbox>,
}

impl Account {
    /// Reserves `bytes` for a buffer that will grow to `final_bytes`, evicting larger holders if necessary. Returns
    /// `None` if there is no room for this caller.
    pub fn reserve(&self, pool: Pool, bytes: usize, final_bytes: usize) -> Option<Reservation> {
        let (name, limit) = match pool {
            Pool::Buffers => ("maxBufferedBytes", self.max_buffered_bytes),
            // A slave cannot join without its tables, however little memory the master has.
            Pool::Parts => ("MAX_SPLIT_BYTES", self.max_split_bytes.max(bytes).min(MAX_SPLIT_BYTES)),
        };
        let used = pool.used(&self.stats);
        let take = |limit| {
            used.fetch_update(Relaxed, Relaxed, |used| Some(used + bytes).filter(|sum| *sum <= limit)).is_ok()
        };
        let reservation = |id| Reservation { stats: self.stats.clone(), pool, bytes, id };
        if bytes == 0 || take(limit / UNTRACKED_FRACTION) {
            return Some(reservation(None));
        }
        let caller = self.caller.lock().clone();
        loop {
            let mut ledger = self.stats.ledgers[pool as usize].lock();
            if take(limit) {
                ledger.last_id += 1;
                let id = ledger.last_id;
                ledger.holders.insert(id, caller, bytes, self.mailbox.clone());
                return Some(reservation(Some(id)));
            }
            let evicted = (ledger.holders.decide_eviction(&caller, final_bytes, login_reserve(limit)))
                .filter(|id| ledger.holders.get_mut(*id).is_some_and(|other| !other.ptr_eq(&self.mailbox)))
                .filter(|_| final_bytes <= limit)
                .and_then(|id| ledger.holders.remove(id))
                .inspect(|evicted| _ = used.fetch_sub(evicted.amount, Relaxed));
            let times = ledger.log.record(1, Instant::now());
            // Dropping the last reference to a mailbox releases its reservations, which takes this lock.
            drop(ledger);
            if let Some(times) = times {
                let caller = evicted.as_ref().map_or(&caller, |evicted| &evicted.caller);
                warn!(%caller, times, "clients evicted or refused: {name}={limit} are in use");
            }
            if evicted?.value.upgrade().is_some_and(|mailbox| mailbox.evict()) {
                self.stats.evicted.fetch_add(1, Relaxed);
            }
        }
    }
}

/// A part of a budget, released on drop or by an eviction.
pub struct Reservation {
    stats: Arc<Stats>,
    pool: Pool,
    bytes: usize,
    /// The id in the ledger, if it is tracked.
    id: Option<u64>,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let ledger = &self.stats.ledgers[self.pool as usize];
        if self.id.is_none_or(|id| ledger.lock().holders.remove(id).is_some()) {
            self.pool.used(&self.stats).fetch_sub(self.bytes, Relaxed);
        }
    }
}
