//! Logs the state changes of a slave's replication link, each once regardless of the number of retries.

use std::collections::BTreeSet;

use tracing::{info, warn};

use super::EndReason;
use super::address::Target;
use super::join::Joined;
use crate::cluster::followed_log::Kind;

/// Error kind for a master that accepts a connection and closes it immediately.
pub(super) const CLOSED: &str = "closed";

/// The link state that was logged last.
#[derive(Debug, Default, PartialEq, Eq)]
enum LoggedState {
    #[default]
    Initial,
    NoMaster,
    Unreachable {
        master: String,
    },
    Lost {
        master: String,
    },
    Blocked,
    Replicating,
    CaughtUp,
}

/// Deduplicates the log lines about the link's state.
#[derive(Default)]
pub(super) struct StateLogger {
    last: LoggedState,
    /// Error kinds that were logged and are not resolved yet. They persist across reconnects.
    logged_errors: BTreeSet<&'static str>,
}

impl StateLogger {
    /// Records that the handshake with the master has succeeded and replication starts at the physical offset `end`.
    pub fn on_joined(&mut self, target: &Target, joined: &Joined, end: u64) {
        let kind = match joined.kind {
            Kind::Gantry => "Gantry",
            Kind::Java => "Java",
        };
        if self.logged_errors.is_empty() {
            info!(
                master = target.address,
                ha = joined.ha_address,
                kind,
                from = end,
                "replicating from the master"
            );
        }
        self.last = LoggedState::Replicating;
    }

    /// Records that the slave has caught up with the master.
    pub fn on_caught_up(&mut self) {
        // Being caught up does not resolve this error: such a master closes these connections too.
        if !self.logged_errors.contains(CLOSED) {
            self.logged_errors.clear();
            self.once(LoggedState::CaughtUp, || info!("caught up with the master"));
        }
    }

    pub fn on_ended(&mut self, ended: &EndReason, target: Option<&Target>) {
        let master = target.map_or("", |target| target.address.as_str());
        match ended {
            EndReason::NoMaster => {
                self.once(LoggedState::NoMaster, || info!("no master is known yet; waiting"))
            }
            EndReason::Unreachable(reason) => {
                let known_from = target.map_or("", |target| target.known_from);
                if self.record_unreachable(master) {
                    info!(master, known_from, "the master is unreachable, retrying: {reason}");
                }
            }
            EndReason::Lost(reason) => {
                self.logged_errors.clear();
                self.once(LoggedState::Lost { master: master.to_owned() }, || {
                    info!(master, "lost the connection to the master, retrying: {reason}")
                });
            }
            EndReason::Moved => info!(master, "the master's address changed"),
            EndReason::Blocked { kind, reason } => {
                if self.logged_errors.insert(kind) {
                    warn!(master, "this slave cannot replicate, retrying: {reason}");
                }
                self.last = LoggedState::Blocked;
            }
        }
    }

    /// Returns whether the failure is news. It is not if the loss of the same master was logged, which says that the slave
    /// retries. Another address can fail for another reason.
    fn record_unreachable(&mut self, address: &str) -> bool {
        let is_known = matches!(
            &self.last,
            LoggedState::Unreachable { master } | LoggedState::Lost { master } if master == address
        );
        self.last = LoggedState::Unreachable { master: address.to_owned() };
        !is_known
    }

    fn once(&mut self, now: LoggedState, log: impl FnOnce()) {
        if self.last != now {
            log();
            self.last = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unreachable_address_is_logged_once() {
        let mut logger = StateLogger::default();

        let attempts = ["guessed:1", "guessed:1", "registered:1", "registered:1"];
        assert_eq!(attempts.map(|address| logger.record_unreachable(address)), [true, false, true, false]);
    }
}
