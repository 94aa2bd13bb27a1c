//! Persists which master epoch wrote each range of the log in controller mode. The replication crate compares these
//! histories. The file `epochs.json` is replaced atomically:
//!
//! ```json
//! {"promised": 7, "epochs": [{"epoch": 5, "begin": 0}, {"epoch": 7, "begin": 123456}]}
//! ```

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::disk::Disk;
use crate::meta_file::MetaFile;
use crate::store::Store;

/// File name within the store directory.
pub(crate) const FILE: &str = "epochs.json";

/// A master's epoch and the start of its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epoch {
    /// Epoch number. Later epochs have higher numbers.
    pub epoch: u64,
    /// Physical offset of the epoch's first record, even if it is not written yet.
    pub begin: u64,
}

/// The epoch history of a store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epochs {
    /// The newest epoch that this store has accepted. It does not replicate from masters of older epochs.
    pub promised: u64,
    /// Epochs of the log's records, oldest first. Data before the first entry belongs to epoch 0, which had no elected
    /// master.
    pub epochs: Vec<Epoch>,
}

/// Why an epoch was not recorded. The history is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum EpochError {
    /// A newer epoch is already promised or recorded.
    #[error("epoch {epoch} is stale: this store is already at epoch {newest}")]
    Stale {
        /// The rejected epoch.
        epoch: u64,
        /// The store's newest epoch.
        newest: u64,
    },
    /// The start offset conflicts with the log or with the recorded epochs.
    #[error("epoch {epoch} cannot begin at {begin}: {why}")]
    Misplaced {
        /// The rejected epoch.
        epoch: u64,
        /// The requested start offset.
        begin: u64,
        /// Description of the conflict.
        why: String,
    },
    /// The disk failed.
    #[error("record an epoch: {0}")]
    Io(#[from] io::Error),
}

impl Epochs {
    /// Adds an epoch to the history of a log that spans `begin..end`. Returns whether the epoch is new.
    fn record(&mut self, new: Epoch, begin: u64, end: u64) -> Result<bool, EpochError> {
        let misplaced = |why| Err(EpochError::Misplaced { epoch: new.epoch, begin: new.begin, why });
        if new.begin > end {
            return misplaced(format!("the log ends at {end}"));
        }
        match self.epochs.last().copied() {
            Some(last) if new == last => return Ok(false),
            Some(last) if new.epoch < last.epoch => {
                return Err(EpochError::Stale { epoch: new.epoch, newest: last.epoch });
            }
            Some(last) if new.epoch == last.epoch => {
                return misplaced(format!("it began at {}", last.begin));
            }
            Some(last) if new.begin < last.begin => {
                return misplaced(format!("epoch {} began at {}", last.epoch, last.begin));
            }
            _ => {}
        }

        self.epochs.push(new);
        self.promised = self.promised.max(new.epoch);

        // Prune the epochs whose records have all been deleted.
        let expired = self.epochs.iter().skip(1).take_while(|next| next.begin <= begin).count();
        self.epochs.drain(..expired);
        Ok(true)
    }

    /// Asserts that neither the promised nor the newest epoch has decreased. Only a truncation removes epochs.
    fn assert_follows(&self, before: &Epochs) {
        let newest = |epochs: &Epochs| epochs.epochs.last().map(|last| last.epoch);
        assert!(
            self.promised >= before.promised && newest(self) >= newest(before),
            "an epoch decreases from {before:?} to {self:?}"
        );
    }

    /// Removes the epochs that start at or after `end`. Returns whether there were any.
    fn end_at(&mut self, end: u64) -> bool {
        let before = self.epochs.len();
        self.epochs.retain(|epoch| epoch.begin < end);
        self.epochs.len() < before
    }
}

/// Removes the epochs that start at or after the log's end, because the next record may belong to an older epoch.
/// Durable on return.
pub(crate) fn end_at(recorded: &MetaFile<Epochs>, disk: &dyn Disk, dir: &Path, end: u64) -> io::Result<()> {
    if recorded.update(disk, |epochs| Ok::<_, io::Error>(epochs.end_at(end)))? {
        disk.sync_dir(dir)
    } else {
        Ok(())
    }
}

impl Store {
    /// Returns the promised epoch and the epoch history.
    pub fn epochs(&self) -> Epochs {
        self.epochs.current()
    }

    /// Records that the store rejects masters of epochs before `epoch`. Durable on return. Call before the first report
    /// to that epoch's master.
    ///
    /// # Errors
    /// [`EpochError::Stale`] if a newer epoch is promised, or [`EpochError::Io`].
    pub fn promise_epoch(&self, epoch: u64) -> Result<(), EpochError> {
        self.change_epochs(|epochs| match epochs.promised {
            newest if epoch < newest => Err(EpochError::Stale { epoch, newest }),
            newest => {
                epochs.promised = epoch;
                Ok(epoch > newest)
            }
        })
    }

    /// Records where an epoch starts, and promises it. Durable on return. Call before appending the epoch's first
    /// record: a master passes its log's end, a slave the offset received from the master.
    ///
    /// # Errors
    /// See [`EpochError`].
    pub fn record_epoch(&self, new: Epoch) -> Result<(), EpochError> {
        let begin = self.begin();
        // The log must not grow meanwhile.
        let tail = self.tail.lock();
        self.change_epochs(|epochs| epochs.record(new, begin, tail.write))
    }

    /// Prepends another replica's epochs that precede the first local epoch. Durable on return.
    pub(crate) fn add_older_epochs(&self, replica_epochs: &[Epoch]) -> io::Result<()> {
        let add = |own: &mut Epochs| {
            let older =
                own.epochs.first().and_then(|first| replica_epochs.iter().position(|epoch| epoch == first));
            own.epochs.splice(..0, replica_epochs[..older.unwrap_or(0)].iter().copied());
            Ok(older > Some(0))
        };
        self.change_epochs(add).map_err(io::Error::other)
    }

    fn change_epochs(
        &self,
        edit: impl FnOnce(&mut Epochs) -> Result<bool, EpochError>,
    ) -> Result<(), EpochError> {
        let edit = |epochs: &mut Epochs| {
            let before = epochs.clone();
            edit(epochs).inspect(|_| epochs.assert_follows(&before))
        };
        if self.epochs.update(&*self.disk, edit)? { Ok(self.sync_dir(&self.config.dir)?) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epochs(all: &[(u64, u64)]) -> Vec<Epoch> {
        all.iter().map(|(epoch, begin)| Epoch { epoch: *epoch, begin: *begin }).collect()
    }

    #[test]
    fn epochs_must_be_ordered_and_are_pruned_with_their_records() {
        let mut known = Epochs { promised: 9, epochs: epochs(&[(3, 0), (5, 100)]) };
        for (epoch, begin, want) in [
            (5, 100, "Ok(false)"),
            (4, 100, "epoch 4 is stale: this store is already at epoch 5"),
            (5, 200, "epoch 5 cannot begin at 200: it began at 100"),
            (6, 99, "epoch 6 cannot begin at 99: epoch 5 began at 100"),
            (6, 501, "epoch 6 cannot begin at 501: the log ends at 500"),
            (6, 100, "Ok(true)"),
            (8, 500, "Ok(true)"),
        ] {
            let recorded = known.record(Epoch { epoch, begin }, 0, 500);
            assert_eq!(recorded.map_or_else(|e| e.to_string(), |new| format!("Ok({new})")), want);
        }
        assert_eq!(known, Epochs { promised: 9, epochs: epochs(&[(3, 0), (5, 100), (6, 100), (8, 500)]) });
        assert!(known.record(Epoch { epoch: 12, begin: 700 }, 499, 700).unwrap());
        assert_eq!(known, Epochs { promised: 12, epochs: epochs(&[(6, 100), (8, 500), (12, 700)]) });
        assert!(known.end_at(500) && !known.end_at(500));
        assert_eq!(known, Epochs { promised: 12, epochs: epochs(&[(6, 100)]) });
    }

    #[test]
    #[should_panic(expected = "an epoch decreases")]
    fn lowering_the_promised_epoch_panics() {
        let before = Epochs { promised: 9, epochs: Vec::new() };
        Epochs { promised: 8, epochs: Vec::new() }.assert_follows(&before);
    }

    #[test]
    #[should_panic(expected = "an epoch decreases")]
    fn adding_an_older_epoch_panics() {
        let before = Epochs { promised: 9, epochs: epochs(&[(5, 0)]) };
        Epochs { promised: 9, epochs: epochs(&[(5, 0), (4, 100)]) }.assert_follows(&before);
    }
}
