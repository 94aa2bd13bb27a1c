//! Finds where two logs diverge by comparing their epochs. Each epoch is written by a single master, so two logs that
//! share an epoch are identical up to the earlier of its two ends.

use protocol::bodies::failover::LogEnd;
use store::Epoch;

/// A log's offset range and epochs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// First physical offset.
    pub begin: u64,
    /// Physical offset after the last record.
    pub end: u64,
    /// Oldest first. Data before the first entry belongs to epoch 0, which had no elected master.
    pub epochs: Vec<Epoch>,
}

/// How a slave makes its log a prefix of the master's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejoin {
    /// Truncate the log to this offset, which may be its end.
    Truncate(u64),
    /// Discard the whole log: no common part connects to what the master still has.
    Reset,
}

impl History {
    /// Returns the epoch that contains a physical offset, and the start of the next epoch.
    pub fn epoch_at(&self, physical: u64) -> (Option<Epoch>, Option<u64>) {
        let (begun, later) = self.epochs.split_at(self.epochs.partition_point(|e| e.begin <= physical));
        (begun.last().copied(), later.first().map(|next| next.begin))
    }

    /// Returns the log's end in the form that elections compare. Empty epochs are ignored, because a restart drops
    /// them.
    pub fn log_end(&self) -> LogEnd {
        self.position(self.end)
    }

    /// Pairs an offset with the epoch of the preceding byte, for comparison in elections.
    pub fn position(&self, physical: u64) -> LogEnd {
        let last = physical.checked_sub(1).and_then(|last| self.epoch_at(last).0);
        LogEnd { epoch: last.map_or(0, |last| last.epoch), physical }
    }

    /// Returns the offset up to which the two logs are identical, ignoring data that either has deleted.
    pub fn common_end(&self, other: &History) -> u64 {
        let common = self.epochs.iter().rfind(|epoch| other.epochs.contains(epoch)).map_or(0, |e| e.epoch);
        self.end_of(common).min(other.end_of(common))
    }

    fn end_of(&self, epoch: u64) -> u64 {
        self.epochs.iter().find(|next| next.epoch > epoch).map_or(self.end, |next| next.begin)
    }
}

/// Decides how much of its log a slave keeps.
pub fn decide_rejoin(own: &History, master: &History) -> Rejoin {
    match own.common_end(master) {
        to if to < own.begin.max(master.begin) => Rejoin::Reset,
        to => Rejoin::Truncate(to),
    }
}

#[cfg(test)]
mod tests {
    use super::Rejoin::{Reset, Truncate};
    use super::*;

    fn log(begin: u64, epochs: &[(u64, u64)], end: u64) -> History {
        History { begin, end, epochs: epochs.iter().map(|&(epoch, begin)| Epoch { epoch, begin }).collect() }
    }

    #[test]
    fn slave_keeps_the_common_prefix() {
        let master = log(0, &[(1, 50), (3, 100), (4, 200)], 300);
        for (what, own, want) in [
            ("empty", log(0, &[], 0), Truncate(0)),
            ("written with fixed roles", log(0, &[], 40), Truncate(40)),
            ("behind", log(0, &[(1, 50), (3, 100)], 150), Truncate(150)),
            ("a former master", log(0, &[(1, 50), (3, 100)], 250), Truncate(200)),
            ("master of an unreplicated epoch", log(0, &[(1, 50), (2, 80)], 90), Truncate(80)),
            (
                "unreplicated epoch starts after the master's next one",
                log(0, &[(1, 50), (2, 120)], 400),
                Truncate(100),
            ),
            ("has dropped the common part", log(150, &[(2, 120)], 400), Reset),
        ] {
            assert_eq!(decide_rejoin(&own, &master), want, "{what}");
        }
        assert_eq!(decide_rejoin(&log(0, &[(1, 0)], 90), &log(100, &[(1, 0)], 300)), Reset);
    }

    #[test]
    fn empty_epochs_are_ignored() {
        let history = log(0, &[(1, 0), (2, 100), (3, 100), (4, 200)], 200);
        assert_eq!(history.epoch_at(100), (Some(Epoch { epoch: 3, begin: 100 }), Some(200)));
        assert_eq!(history.log_end(), LogEnd { epoch: 3, physical: 200 });
    }
}
