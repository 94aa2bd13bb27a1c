//! The handle that wakes a suspended request or a background task.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use remoting::Mailbox;
use tokio::sync::Notify;

/// Wakes a suspended request or a background task, so that it is polled again.
#[derive(Clone)]
pub struct WakeHandle {
    /// Connection id, or 0 for a background task.
    pub connection: u64,
    /// Id of the request within its connection.
    pub token: u64,
    target: WakeTarget,
}

#[derive(Clone)]
enum WakeTarget {
    Connection(Arc<Mailbox>),
    Task(Arc<Notify>),
}

impl WakeHandle {
    /// Creates a handle for a request on the connection that owns `mailbox`.
    pub fn new(connection: u64, token: u64, mailbox: Arc<Mailbox>) -> WakeHandle {
        WakeHandle { connection, token, target: WakeTarget::Connection(mailbox) }
    }

    /// Creates a handle for a background task.
    pub fn for_task(notify: Arc<Notify>) -> WakeHandle {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        // Connection ids start at 1.
        WakeHandle {
            connection: 0,
            token: NEXT.fetch_add(1, Ordering::Relaxed),
            target: WakeTarget::Task(notify),
        }
    }

    /// Returns the connection and the token, which together identify the waiter.
    pub fn key(&self) -> (u64, u64) {
        (self.connection, self.token)
    }

    /// Schedules a poll of the request. One call is enough: a request that keeps waiting registers a new handle.
    pub fn wake(&self) {
        match &self.target {
            WakeTarget::Connection(mailbox) => mailbox.token(self.token),
            WakeTarget::Task(notify) => notify.notify_one(),
        }
    }
}
