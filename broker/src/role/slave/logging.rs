//! Logs the state changes of a slave's replication link, each once regardless of the number of retries.

use std::collections::BTreeSet;

use tracing::{info, warn};

use super::Ended;
use super::address::Target;
use super::followed_log::Kind;
use super::join::Joined;

/// Error kind for a master that accepts a connection and closes it immediately.
pub(super) const CLOSED: &str = "closed";

/// The link state that was logged last.
#[derive(Debug, Default, PartialEq, Eq)]
enum Said {
    #[default]
    Nothing,
    Nowhere,
    Away,
    Lost,
    Trouble,
    Following,
    Level,
}

/// Deduplicates the log lines about the link's state.
#[derive(Default)]
pub(super) struct Voice {
    said: Said,
    /// Error kinds that were logged and are not resolved yet. They persist across reconnects.
    troubles: BTreeSet<&'static str>,
}

impl Voice {
    /// Records that the handshake with the master has succeeded and replication starts at the physical offset `end`.
    pub fn on_joined(&mut self, target: &Target, joined: &Joined, end: u64) {
        let kind = match joined.kind {
            Kind::Gantry => "Gantry",
            Kind::Java => "Java",
        };
        if self.troubles.is_empty() {
            info!(master = target.address, ha = joined.ha_address, kind, from = end, "following the master");
        }
        self.said = Said::Following;
    }

    /// Records that the slave has caught up with the master.
    pub fn on_level(&mut self) {
        // Being caught up does not resolve this error: such a master closes these connections too.
        if !self.troubles.contains(CLOSED) {
            self.troubles.clear();
            self.once(Said::Level, || info!("level with the master"));
        }
    }

    pub fn on_ended(&mut self, ended: &Ended, target: Option<&Target>) {
        let master = target.map_or("", |target| target.address.as_str());
        match ended {
            Ended::Nowhere => {
                self.once(Said::Nowhere, || info!("no name server has named a master yet; waiting"))
            }
            Ended::Away(why) => {
                let known_from = target.map_or("", |target| target.known_from);
                // The loss was already logged, including that the slave retries.
                if self.said == Said::Lost {
                    self.said = Said::Away;
                }
                self.once(Said::Away, || {
                    info!(master, known_from, "the master is not reached, trying on: {why}");
                });
            }
            Ended::Lost(why) => {
                self.troubles.clear();
                self.once(Said::Lost, || info!(master, "the master is lost, trying on: {why}"));
            }
            Ended::Moved => info!(master, "the master is elsewhere now"),
            Ended::Trouble { kind, why } => {
                if self.troubles.insert(kind) {
                    warn!(master, "this slave does not follow, trying on: {why}");
                }
                self.said = Said::Trouble;
            }
        }
    }

    fn once(&mut self, now: Said, say: impl FnOnce()) {
        if self.said != now {
            say();
            self.said = now;
        }
    }
}
