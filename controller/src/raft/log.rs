//! Persistent storage for the Raft log and vote.

use std::fmt::Debug;
use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{Entry, LogId, LogState, RaftLogReader, StorageError, StorageIOError, Vote};
use redb::ReadableTable;

use super::disk::{Disk, LOG, META, get, put};
use super::{NodeId, Types};

const SNAPSHOT_STORE_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) type StorageResult<T> = Result<T, StorageError<NodeId>>;

#[derive(Clone)]
pub(super) struct Log(pub Arc<Disk>);

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> StorageResult<Vec<Entry<Types>>> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        let entries = self.0.read(move |read| {
            let log = read.open_table(LOG)?;
            let rows = ReadableTable::range::<u64>(&log, range)?;
            rows.map(|row| Ok(serde_json::from_slice::<Entry<Types>>(row?.1.value())?)).collect()
        });
        entries.await.map_err(|e| StorageIOError::read_logs(&e).into())
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        let state = self.0.read(|read| {
            let last_purged_log_id = get(&read.open_table(META)?, "purged")?;
            let last_log_id = match read.open_table(LOG)?.last()? {
                Some((_, entry)) => Some(serde_json::from_slice::<Entry<Types>>(entry.value())?.log_id),
                None => last_purged_log_id,
            };
            Ok(LogState { last_purged_log_id, last_log_id })
        });
        state.await.map_err(|e| StorageIOError::read_logs(&e).into())
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<NodeId>) -> StorageResult<()> {
        daemon::tasks::injection_point("raft-core");

        let vote = *vote;
        self.0
            .write(move |write| put(write, "vote", &vote))
            .await
            .map_err(|e| StorageIOError::write_vote(&e).into())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<NodeId>>> {
        let mut vote: Option<Vote<NodeId>> =
            self.0.meta("vote").await.map_err(|e| StorageIOError::read_vote(&e))?;
        // With a committed vote for itself, openraft resumes as the leader. If the file was restored to an earlier
        // state, it would then write different entries under ids that its followers already have.
        if let Some(own) = vote.as_mut().filter(|vote| vote.leader_id.node_id == self.0.node_id) {
            own.committed = false;
        }
        Ok(vote)
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        let written = self.0.write(move |write| {
            let mut log = write.open_table(LOG)?;
            for entry in entries {
                log.insert(entry.log_id.index, serde_json::to_vec(&entry)?.as_slice())?;
            }
            Ok(())
        });
        written.await.map_err(|e| StorageIOError::write_logs(&e))?;
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<NodeId>) -> StorageResult<()> {
        let truncated =
            self.0.write(move |write| Ok(write.open_table(LOG)?.retain_in(from.index.., |_, _| false)?));
        truncated.await.map_err(|e| StorageIOError::write_logs(&e).into())
    }

    async fn purge(&mut self, up_to: LogId<NodeId>) -> StorageResult<()> {
        // openraft purges the log while another task installs the leader's snapshot. Wait for that, or a crash in
        // between would lose both.
        let mut awaited = self.0.awaits_snapshot.subscribe();
        let stored = async { drop(awaited.wait_for(|awaited| !awaited).await) };
        tokio::time::timeout(SNAPSHOT_STORE_TIMEOUT, stored)
            .await
            .map_err(|e| StorageIOError::write_snapshot(None, &e))?;

        let purged = self.0.write(move |write| {
            write.open_table(LOG)?.retain_in(..=up_to.index, |_, _| false)?;
            put(write, "purged", &up_to)
        });
        purged.await.map_err(|e| StorageIOError::write_logs(&e).into())
    }
}

#[cfg(test)]
mod tests {
    use openraft::testing::{StoreBuilder, Suite};
    use tempfile::TempDir;

    use super::*;
    use crate::raft::machine::Machine;

    struct OnDisk;

    impl StoreBuilder<Types, Log, Machine, TempDir> for OnDisk {
        async fn build(&self) -> StorageResult<(TempDir, Log, Machine)> {
            let dir = tempfile::tempdir().unwrap();
            let disk = Disk::open(dir.path()).await.unwrap();
            Ok((dir, Log(disk.clone()), Machine::open(disk).await.unwrap()))
        }
    }

    #[test]
    fn storage_passes_the_openraft_test_suite() {
        Suite::test_all(OnDisk).unwrap();
    }
}
