//! What a frontend knows about whether a master is alive, and what follows from it. No I/O.
//!
//! | The master is | New requests | Requests that await a response |
//! |---|---|---|
//! | silent | go to other broker groups if they can, and otherwise wait | keep waiting |
//! | lost | fail, and can be retried because they were not sent | fail |
//!
//! Silence alone fails nothing, because a busy machine causes it too. The name servers have to agree.

use std::time::Duration;

use tokio::time::Instant;

/// How often each master is checked.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// A master that has not responded for this long is silent.
pub const MAX_SILENCE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Liveness {
    pub silent_since: Option<Instant>,
    /// The name servers list another master for its group, or none.
    pub is_unlisted: bool,
    /// It has a successor, and its time to respond is over.
    pub is_retired: bool,
}

/// What [`Liveness`] means for a connection to the master.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    Alive,
    /// The name servers list no master for its group. Either they have restarted, or its process has ended.
    Unlisted,
    Silent,
    Lost,
}

impl Liveness {
    pub fn health(&self) -> Health {
        if self.is_lost() {
            Health::Lost
        } else if self.silent_since.is_some() {
            Health::Silent
        } else if self.is_unlisted {
            Health::Unlisted
        } else {
            Health::Alive
        }
    }

    pub fn is_usable(&self) -> bool {
        self.silent_since.is_none() && !self.is_retired
    }

    pub fn is_lost(&self) -> bool {
        self.is_retired || (self.silent_since.is_some() && self.is_unlisted)
    }
}
