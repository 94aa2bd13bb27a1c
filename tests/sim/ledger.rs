//! What clients were told, and what must hold because of it.

use std::collections::BTreeSet;
use std::fmt;

use protocol::bodies::failover::MemberId;

#[derive(Debug, PartialEq)]
pub enum Failure {
    /// A guarantee is broken.
    Unsafe(String),
    /// The group does not heal, or a store refuses what it is asked.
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

/// What an election may cost.
#[derive(Clone, Copy, PartialEq)]
pub enum Loss {
    /// Rebuilt controllers cannot know how far consumers have read what no producer was acknowledged for. Nor does a log
    /// tell it whose disk went back to records of a master that was replaced.
    Unacknowledged,
    /// More has failed at once than the settings cover, or a person has accepted it.
    Anything,
}

#[derive(Default)]
pub struct Ledger {
    /// The log, as far as anybody was acknowledged for it or could read it.
    shown: Vec<u8>,
    acknowledged: usize,
    /// Topics that were answered, each behind where its record ends.
    topics: Vec<(usize, u64)>,
    /// The epoch of the last election that could cost something. What earlier ones still show binds nobody.
    valid_from: u64,
}

impl Ledger {
    /// Returns how many bytes clients have seen.
    pub fn shown(&self) -> usize {
        self.shown.len()
    }

    /// Clients can read this much of a member's log.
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

    /// A master without followers is about to acknowledge.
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
        ensure(has_all, || format!("member {master} leads without a topic that was answered"))
    }

    /// Goes on from the log of an election's winner.
    pub fn excuse(&mut self, loss: Loss, epoch: u64, log: &[u8]) -> Checked {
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
