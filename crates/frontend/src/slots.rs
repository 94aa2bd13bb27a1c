//! Divides `maxConnections`. A connection is pending until it logs in, and then counts against its user's share and
//! quota. At the limit, a new connection replaces the oldest pending one of the address that has the most.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use access::ConnectionPermit;
use futures::FutureExt;
use parking_lot::Mutex;
use remoting::Caller;
use remoting::containment::contain;
use remoting::holders::Holders;
use tokio::task::{AbortHandle, JoinSet};

use crate::budget::{Budget, Permit};
use crate::error::{Code, ResponseError, Result};
use crate::throttle::Throttle;

/// The connections of all client ports of a server.
pub struct Slots {
    limit: usize,
    pending: Mutex<Holders<Option<AbortHandle>>>,
    /// Excludes pending connections, so that they do not reduce the users' shares.
    logged_in: Arc<Budget>,
    next_id: AtomicU64,
}

/// One connection's place in [`Slots`]. It is released when the connection's task ends, even if calls still refer to it.
pub struct Slot {
    slots: Arc<Slots>,
    id: u64,
    login: Mutex<Option<Permits>>,
}

struct Permits {
    _share: Permit,
    /// A load balancer's connection can carry the calls of several users.
    quotas: Vec<ConnectionPermit>,
}

struct ReleaseOnDrop(Arc<Slot>);

impl Slots {
    pub fn new(limit: usize) -> Arc<Slots> {
        let logged_in = Budget::new("maxConnections", limit);
        Arc::new(Slots { limit, pending: Mutex::default(), logged_in, next_id: 0.into() })
    }

    pub fn used(&self) -> usize {
        self.pending.lock().len() + self.logged_in.used()
    }

    /// Spawns the task of a new connection. It may be aborted until it logs in.
    ///
    /// # Errors
    /// The limit is reached, so either this connection or a pending one was closed.
    pub(crate) fn spawn<F: Future<Output = ()> + Send + 'static>(
        self: &Arc<Self>,
        from: IpAddr,
        tasks: &mut JoinSet<()>,
        serve: impl FnOnce(Arc<Slot>) -> F,
    ) -> Result<()> {
        let full = || ResponseError::limit_reached("maxConnections", self.limit);
        let (id, mut pending, mut evicted) = (self.next_id.fetch_add(1, Relaxed), self.pending.lock(), None);
        if pending.len() + self.logged_in.used() >= self.limit {
            evicted = pending.largest(0).and_then(|id| pending.remove(id)).ok_or_else(full)?.value;
        }
        pending.insert(id, Caller::Address(from.to_canonical()), 1, None);
        drop(pending);
        let slot = ReleaseOnDrop(Arc::new(Slot { slots: self.clone(), id, login: Mutex::default() }));
        let task = tasks.spawn(contain(serve(slot.0.clone()).map(move |()| drop(slot))));
        if let Some(handle) = self.pending.lock().get_mut(id) {
            *handle = Some(task);
        }
        evicted.inspect(AbortHandle::abort).map_or(Ok(()), |_| Err(full()))
    }
}

impl Slot {
    /// Attributes a pending connection to the address from its PROXY header.
    pub fn set_source(&self, source: IpAddr) {
        self.slots.pending.lock().set_caller(self.id, &Caller::Address(source));
    }

    pub fn is_logged_in(&self) -> bool {
        self.login.lock().is_some()
    }

    /// Counts the connection against the share of its first user, and against the quota of each. Idempotent.
    ///
    /// # Errors
    /// `TooManyRequests`. A pending connection stays pending.
    pub fn log_in(&self, caller: Option<&Caller>, throttle: &Throttle) -> Result<()> {
        let mut login = self.login.lock();
        let meter = throttle.meter().filter(|meter| {
            !login.iter().flat_map(|permits| &permits.quotas).any(|permit| permit.is_from(meter))
        });
        let quota = meter.map(|meter| meter.connect()).transpose()?;
        if let Some(permits) = &mut *login {
            permits.quotas.extend(quota);
            return Ok(());
        }
        let mut pending = self.slots.pending.lock();
        let share = self.slots.logged_in.share(caller).try_acquire(1)?;
        let closed =
            || ResponseError::new(Code::TooManyRequests, "the connection was closed before its login");
        pending.remove(self.id).ok_or_else(closed)?;
        *login = Some(Permits { _share: share, quotas: Vec::from_iter(quota) });
        Ok(())
    }

    /// Stops counting a connection that is about to close against quotas.
    pub fn release_quotas(&self) {
        self.login.lock().iter_mut().for_each(|permits| permits.quotas.clear());
    }
}

impl Drop for ReleaseOnDrop {
    fn drop(&mut self) {
        self.0.slots.pending.lock().remove(self.0.id);
        self.0.login.lock().take();
    }
}
