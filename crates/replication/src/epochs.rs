//! Where two logs part, told by their epochs. One master writes each epoch, so two logs that both have an epoch are the
//! same up to where it ends in either. Pure.

use protocol::bodies::failover::LogEnd;
use store::Epoch;

/// A log, by who wrote it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// First offset.
    pub begin: u64,
    /// End.
    pub end: u64,
    /// Oldest first. What is before the first is of epoch 0, which nobody was elected for.
    pub epochs: Vec<Epoch>,
}

/// What a follower does to make its log a prefix of its master's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejoin {
    /// It keeps its log up to here, which may be all of it.
    CutBack(u64),
    /// Nothing that it could keep connects to what the master still has.
    StartOver,
}

impl History {
    /// Returns the epoch of the byte at an offset, and where the next one begins.
    pub fn epoch_at(&self, physical: u64) -> (Option<Epoch>, Option<u64>) {
        let (begun, later) = self.epochs.split_at(self.epochs.partition_point(|e| e.begin <= physical));
        (begun.last().copied(), later.first().map(|next| next.begin))
    }

    /// Returns the end as elections compare it. An epoch without a record does not count: a restart forgets it.
    pub fn log_end(&self) -> LogEnd {
        self.position(self.end)
    }

    /// Returns an offset as elections compare it.
    pub fn position(&self, physical: u64) -> LogEnd {
        let last = physical.checked_sub(1).and_then(|last| self.epoch_at(last).0);
        LogEnd { epoch: last.map_or(0, |last| last.epoch), physical }
    }

    /// Returns up to where two logs have the same bytes, as far as both hold them.
    pub fn common_end(&self, other: &History) -> u64 {
        let common = self.epochs.iter().rfind(|epoch| other.epochs.contains(epoch)).map_or(0, |e| e.epoch);
        self.end_of(common).min(other.end_of(common))
    }

    fn end_of(&self, epoch: u64) -> u64 {
        self.epochs.iter().find(|next| next.epoch > epoch).map_or(self.end, |next| next.begin)
    }
}

/// Decides how much of its log a follower keeps.
pub fn decide_rejoin(own: &History, master: &History) -> Rejoin {
    match own.common_end(master) {
        to if to < own.begin.max(master.begin) => Rejoin::StartOver,
        to => Rejoin::CutBack(to),
    }
}

#[cfg(test)]
mod tests {
    use super::Rejoin::{CutBack, StartOver};
    use super::*;

    fn log(begin: u64, epochs: &[(u64, u64)], end: u64) -> History {
        History { begin, end, epochs: epochs.iter().map(|&(epoch, begin)| Epoch { epoch, begin }).collect() }
    }

    #[test]
    fn a_follower_keeps_what_the_same_master_wrote_in_both_logs() {
        let master = log(0, &[(1, 50), (3, 100), (4, 200)], 300);
        for (what, own, want) in [
            ("empty", log(0, &[], 0), CutBack(0)),
            ("from a fixed mode", log(0, &[], 40), CutBack(40)),
            ("behind", log(0, &[(1, 50), (3, 100)], 150), CutBack(150)),
            ("a deposed master", log(0, &[(1, 50), (3, 100)], 250), CutBack(200)),
            ("led an epoch that nobody copied", log(0, &[(1, 50), (2, 80)], 90), CutBack(80)),
            ("which began behind the master's", log(0, &[(1, 50), (2, 120)], 400), CutBack(100)),
            ("has dropped the common part", log(150, &[(2, 120)], 400), StartOver),
        ] {
            assert_eq!(decide_rejoin(&own, &master), want, "{what}");
        }
        assert_eq!(decide_rejoin(&log(0, &[(1, 0)], 90), &log(100, &[(1, 0)], 300)), StartOver);
    }

    #[test]
    fn an_epoch_without_a_record_owns_no_byte() {
        let history = log(0, &[(1, 0), (2, 100), (3, 100), (4, 200)], 200);
        assert_eq!(history.epoch_at(100), (Some(Epoch { epoch: 3, begin: 100 }), Some(200)));
        assert_eq!(history.log_end(), LogEnd { epoch: 3, physical: 200 });
    }
}
