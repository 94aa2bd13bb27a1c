//! Which masters wrote the log, where they are elected: `epochs.json`, replaced as a whole. What follows from two such
//! histories is decided elsewhere.
//!
//! ```json
//! {"promised": 7, "epochs": [{"epoch": 5, "begin": 0}, {"epoch": 7, "begin": 123456}]}
//! ```

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::disk::Disk;
use crate::noted::Noted;
use crate::store::Store;

/// The name of the file.
pub(crate) const FILE: &str = "epochs.json";

/// Where the records of a master begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epoch {
    /// Its number; they only grow.
    pub epoch: u64,
    /// Physical offset of its first record, also when there is none yet.
    pub begin: u64,
}

/// What a store knows of epochs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epochs {
    /// The newest epoch it has to do with; it follows no master of an older one.
    pub promised: u64,
    /// Those of its records, oldest first. What is before the first is of epoch 0: nobody was elected then.
    pub epochs: Vec<Epoch>,
}

/// Why an epoch was not noted; nothing has changed.
#[derive(Debug, thiserror::Error)]
pub enum EpochError {
    /// A newer one is promised or noted.
    #[error("epoch {epoch} is over: this store has to do with epoch {newest}")]
    Older {
        /// The one to be noted.
        epoch: u64,
        /// The newer one.
        newest: u64,
    },
    /// The log, or what is noted of it, says otherwise.
    #[error("epoch {epoch} cannot begin at {begin}: {why}")]
    Misplaced {
        /// The one to be noted.
        epoch: u64,
        /// Where it was to begin.
        begin: u64,
        /// In words, with numbers.
        why: String,
    },
    /// The disk failed.
    #[error("note an epoch: {0}")]
    Io(#[from] io::Error),
}

impl Epochs {
    /// Adds an epoch; `begin` and `end` are those of the log. Returns whether it is new.
    fn note(&mut self, new: Epoch, begin: u64, end: u64) -> Result<bool, EpochError> {
        let misplaced = |why| Err(EpochError::Misplaced { epoch: new.epoch, begin: new.begin, why });
        if new.begin > end {
            return misplaced(format!("the log ends at {end}"));
        }
        match self.epochs.last().copied() {
            Some(last) if new == last => return Ok(false),
            Some(last) if new.epoch < last.epoch => {
                return Err(EpochError::Older { epoch: new.epoch, newest: last.epoch });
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
        // Of what the log no longer holds nothing needs to be known.
        let gone = self.epochs.iter().skip(1).take_while(|next| next.begin <= begin).count();
        self.epochs.drain(..gone);
        Ok(true)
    }

    /// Forgets the epochs of which the log has no record. Returns whether there were any.
    fn end_at(&mut self, end: u64) -> bool {
        let before = self.epochs.len();
        self.epochs.retain(|epoch| epoch.begin < end);
        self.epochs.len() < before
    }
}

/// Forgets the epochs that begin where the log ends, or behind: what is appended there next may be of an older one. Durable
/// on return.
pub(crate) fn end_at(noted: &Noted<Epochs>, disk: &dyn Disk, dir: &Path, end: u64) -> io::Result<()> {
    match noted.change(disk, |epochs| Ok::<_, io::Error>(epochs.end_at(end)))? {
        true => disk.sync_dir(dir),
        false => Ok(()),
    }
}

impl Store {
    /// Returns what the store knows of epochs.
    pub fn epochs(&self) -> Epochs {
        self.epochs.now()
    }

    /// Promises to have to do with no master of an epoch before this one; durable on return. Before the first report to
    /// its master.
    ///
    /// # Errors
    /// [`EpochError::Older`] when a newer one is promised, [`EpochError::Io`].
    pub fn promise_epoch(&self, epoch: u64) -> Result<(), EpochError> {
        self.change_epochs(|epochs| match epochs.promised {
            newest if epoch < newest => Err(EpochError::Older { epoch, newest }),
            newest => {
                epochs.promised = epoch;
                Ok(epoch > newest)
            }
        })
    }

    /// Notes where an epoch begins, and promises it; durable on return. Before its first record is appended: by its master
    /// with the log's end, by a follower with what the master tells.
    ///
    /// # Errors
    /// See [`EpochError`].
    pub fn note_epoch(&self, new: Epoch) -> Result<(), EpochError> {
        let begin = self.begin();
        // The log must not grow meanwhile.
        let tail = self.tail.lock();
        self.change_epochs(|epochs| epochs.note(new, begin, tail.write))
    }

    /// Copies another replica's epochs of records before the first epoch that is known here. Durable on return.
    pub(crate) fn add_older_epochs(&self, theirs: &[Epoch]) -> io::Result<()> {
        let add = |own: &mut Epochs| {
            let older = own.epochs.first().and_then(|first| theirs.iter().position(|epoch| epoch == first));
            own.epochs.splice(..0, theirs[..older.unwrap_or(0)].iter().copied());
            Ok(older > Some(0))
        };
        self.change_epochs(add).map_err(io::Error::other)
    }

    fn change_epochs(
        &self,
        edit: impl FnOnce(&mut Epochs) -> Result<bool, EpochError>,
    ) -> Result<(), EpochError> {
        match self.epochs.change(&*self.disk, edit)? {
            true => Ok(self.sync_dir(&self.config.dir)?),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epochs(all: &[(u64, u64)]) -> Vec<Epoch> {
        all.iter().map(|(epoch, begin)| Epoch { epoch: *epoch, begin: *begin }).collect()
    }

    #[test]
    fn epochs_follow_each_other_and_old_ones_go_with_their_records() {
        let mut known = Epochs { promised: 9, epochs: epochs(&[(3, 0), (5, 100)]) };
        for (epoch, begin, want) in [
            (5, 100, "Ok(false)"),
            (4, 100, "epoch 4 is over: this store has to do with epoch 5"),
            (5, 200, "epoch 5 cannot begin at 200: it began at 100"),
            (6, 99, "epoch 6 cannot begin at 99: epoch 5 began at 100"),
            (6, 501, "epoch 6 cannot begin at 501: the log ends at 500"),
            (6, 100, "Ok(true)"),
            (8, 500, "Ok(true)"),
        ] {
            let noted = known.note(Epoch { epoch, begin }, 0, 500);
            assert_eq!(noted.map_or_else(|e| e.to_string(), |new| format!("Ok({new})")), want);
        }
        assert_eq!(known, Epochs { promised: 9, epochs: epochs(&[(3, 0), (5, 100), (6, 100), (8, 500)]) });
        assert!(known.note(Epoch { epoch: 12, begin: 700 }, 499, 700).unwrap());
        assert_eq!(known, Epochs { promised: 12, epochs: epochs(&[(6, 100), (8, 500), (12, 700)]) });
        assert!(known.end_at(500) && !known.end_at(500));
        assert_eq!(known, Epochs { promised: 12, epochs: epochs(&[(6, 100)]) });
    }
}
