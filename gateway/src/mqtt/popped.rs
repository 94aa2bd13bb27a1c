//! A message of a shared subscription, from its pop until its client has settled it.

use std::time::Duration;

use tokio::sync::watch;

use crate::in_flight::{InFlightGuard, Outcome};

/// The pause before a failed pop or delivery is repeated.
pub const RETRY_DELAY: Duration = Duration::from_millis(250);

/// A message that one client has taken. Dropping it gives the message to another.
pub struct Popped {
    guard: Option<InFlightGuard>,
    load: watch::Sender<Load>,
}

/// What the readers of one client know about it.
#[derive(Clone, Copy, Default)]
pub struct Load {
    pub popped: usize,
    pub has_left: bool,
}

#[allow(clippy::boxed_local, reason = "deliveries hold a box, and pass these methods as functions")]
impl Popped {
    /// Counts the message in the client's load until it is dropped.
    pub fn new(guard: InFlightGuard, load: &watch::Sender<Load>) -> Popped {
        load.send_modify(|load| load.popped += 1);
        Popped { guard: Some(guard), load: load.clone() }
    }

    pub fn acknowledge(mut self: Box<Self>) {
        self.guard.take().map(|guard| guard.settle(Outcome::Accepted));
    }

    /// Gives up a message that this client cannot get. If no client can, it becomes a dead letter.
    pub fn pass_on(mut self: Box<Self>) {
        if let Some(mut guard) = self.guard.take() {
            guard.on_failed(std::time::Instant::now() + RETRY_DELAY);
            guard.settle(Outcome::Failed);
        }
    }
}

impl Drop for Popped {
    fn drop(&mut self) {
        self.load.send_modify(|load| load.popped -= 1);
    }
}
