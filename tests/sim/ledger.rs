//! Records what clients have seen or had acknowledged, and checks the invariants that follow.

use std::collections::BTreeSet;
use std::fmt;

use protocol::bodies::failover::MemberId;

#[derive(Debug, PartialEq)]
pub enum Failure {
    /// A guarantee is broken.
    Unsafe(String),
    /// The group does not recover, or a store operation fails.
    Stuck(String),
}

pub type Checked = Result<(), Failure>;

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Failure::Unsafe(what) | Failure::Stuck(what)) = self;
        f.write_str(what)
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Failure {
        Failure::Stuck(error.to_string())
    }
}

pub fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(Failure::Unsafe(otherwise())) }
}

/// Data loss that is permitted in an election.
#[derive(Clone, Copy, PartialEq)]
pub enum Loss {
    /// Messages that consumers read but that were never acknowledged to a producer. Rebuilt controllers cannot know of
    /// them, and neither can a member whose disk was rolled back to records of a replaced master.
    Unacknowledged,
    /// Any data: more failed at once than the settings tolerate, or an administrator accepted the loss.
    Anything,
}

#[derive(Default)]
pub struct Ledger {
    /// The log prefix that was acknowledged to, or readable by, any client.
    shown: Vec<u8>,
    acknowledged: usize,
    /// Acknowledged topics as (end offset of the record, topic id).
    topics: Vec<(usize, u64)>,
    /// Epoch of the last election that permitted loss. Events of earlier epochs are ignored.
    valid_from: u64,
}

impl Ledger {
    /// Returns how many bytes clients have seen.
    pub fn shown(&self) -> usize {
        self.shown.len()
    }

    /// Records that clients can read this prefix of a member's log.
    pub fn on_shown(&mut self, member: MemberId, epoch: u64, log: &[u8]) -> Checked {
        if epoch < self.valid_from {
            return Ok(());
        }
        let both = log.len().min(self.shown.len());
        ensure(log[..both] == self.shown[..both], || {
            format!(
                "member {member} shows another record at byte {} than clients have seen",
                self.common(log)
            )
        })?;
        self.shown.extend_from_slice(&log[both..]);
        Ok(())
    }

    /// A master has acknowledged the last record of this log.
    pub fn on_acknowledged(
        &mut self,
        master: MemberId,
        epoch: u64,
        log: &[u8],
        topic: Option<u64>,
    ) -> Checked {
        if epoch >= self.valid_from {
            self.acknowledged = self.acknowledged.max(log.len());
            self.topics.extend(topic.map(|topic| (log.len(), topic)));
        }
        self.on_shown(master, epoch, log)
    }

    /// Checks that a master about to acknowledge without slaves has not been replaced.
    pub fn check_not_replaced(&self, master: MemberId, epoch: u64) -> Checked {
        ensure(epoch >= self.valid_from, || {
            format!("member {master} acknowledges alone after it was replaced")
        })
    }

    pub fn check_complete(&self, member: MemberId, because: &str, log: &[u8]) -> Checked {
        ensure(log.starts_with(&self.shown), || {
            format!(
                "member {member} {because}, and has {} of the {} bytes that clients have seen",
                self.common(log),
                self.shown.len()
            )
        })
    }

    pub fn check_topics(&self, master: MemberId, table: &BTreeSet<u64>) -> Checked {
        let has_all = self.topics.iter().all(|(_, topic)| table.contains(topic));
        ensure(has_all, || format!("member {master} is master but lacks an acknowledged topic"))
    }

    /// Accepts the permitted loss and continues from the log of an election's winner.
    pub fn accept_loss(&mut self, loss: Loss, epoch: u64, log: &[u8]) -> Checked {
        let kept = self.common(log);
        ensure(loss == Loss::Anything || kept >= self.acknowledged, || {
            format!("the master of epoch {epoch} has {kept} of {} acknowledged bytes", self.acknowledged)
        })?;
        self.shown.truncate(kept);
        self.topics.retain(|(end, _)| *end <= kept);
        (self.acknowledged, self.valid_from) = (self.acknowledged.min(kept), epoch);
        Ok(())
    }

    /// Returns where the last record ends that a log has in common with what was shown.
    fn common(&self, log: &[u8]) -> usize {
        let same = std::iter::zip(log, &self.shown).take_while(|(a, b)| a == b).count();
        crate::log::whole(&log[..same]).len()
    }
}
