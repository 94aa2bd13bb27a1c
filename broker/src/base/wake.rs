//! The reasons to wake a connection, and the handle that wakes a suspended request or a background task.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use remoting::Mailbox;
use tokio::sync::Notify;

/// Why a connection is woken through its mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wake {
    /// The suspended request with this id may have a result.
    Request(u64),
    /// The disk pool has finished one of its requests.
    Disk,
    /// Permissions have changed, so it must check those of its suspended requests.
    Recheck,
    /// It should end if it has had no request since the previous such wake-up.
    EndIfQuiet,
    /// It should end, unless that could fail a send.
    Move,
}

impl Wake {
    /// The tokens below this one are the reasons without an id.
    const FIRST_REQUEST: u64 = 4;

    /// Wakes the connection that owns `mailbox`.
    pub fn send(self, mailbox: &Mailbox) {
        mailbox.token(self.token());
    }

    /// Returns the token that stands for this reason in a mailbox.
    pub fn token(self) -> u64 {
        match self {
            Wake::Disk => 0,
            Wake::Recheck => 1,
            Wake::EndIfQuiet => 2,
            Wake::Move => 3,
            Wake::Request(id) => Wake::FIRST_REQUEST + id,
        }
    }

    /// The inverse of [`Wake::token`].
    pub fn of_token(token: u64) -> Wake {
        match token {
            0 => Wake::Disk,
            1 => Wake::Recheck,
            2 => Wake::EndIfQuiet,
            3 => Wake::Move,
            Wake::FIRST_REQUEST.. => Wake::Request(token - Wake::FIRST_REQUEST),
        }
    }
}

/// Wakes a suspended request or a background task, so that it is polled again.
#[derive(Clone)]
pub struct WakeHandle {
    /// Connection id, or 0 for a background task.
    pub connection: u64,
    /// Id of the request within its connection.
    pub id: u64,
    target: WakeTarget,
}

#[derive(Clone)]
enum WakeTarget {
    Connection(Arc<Mailbox>),
    Task(Arc<Notify>),
}

impl WakeHandle {
    /// Creates a handle for a request on the connection that owns `mailbox`.
    pub fn new(connection: u64, id: u64, mailbox: Arc<Mailbox>) -> WakeHandle {
        WakeHandle { connection, id, target: WakeTarget::Connection(mailbox) }
    }

    /// Creates a handle for a background task.
    pub fn for_task(notify: Arc<Notify>) -> WakeHandle {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        // Connection ids start at 1.
        WakeHandle {
            connection: 0,
            id: NEXT.fetch_add(1, Ordering::Relaxed),
            target: WakeTarget::Task(notify),
        }
    }

    /// Returns the connection and the id, which together identify the waiter.
    pub fn key(&self) -> (u64, u64) {
        (self.connection, self.id)
    }

    /// Schedules a poll of the request. One call is enough: a request that keeps waiting registers a new handle.
    pub fn wake(&self) {
        match &self.target {
            WakeTarget::Connection(mailbox) => Wake::Request(self.id).send(mailbox),
            WakeTarget::Task(notify) => notify.notify_one(),
        }
    }
}

impl std::task::Wake for WakeHandle {
    fn wake(self: Arc<Self>) {
        WakeHandle::wake(&self);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_has_its_own_token() {
        for wake in [
            Wake::Disk,
            Wake::Recheck,
            Wake::EndIfQuiet,
            Wake::Move,
            Wake::Request(0),
            Wake::Request(1 << 60),
        ] {
            assert_eq!(Wake::of_token(wake.token()), wake);
        }
    }
}
