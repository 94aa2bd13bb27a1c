//! The Raft state machine. It is held in memory: at startup the last snapshot is loaded, and Raft reapplies the log
//! entries after it.

use std::io::{self, Cursor};
use std::sync::Arc;

use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, Entry, EntryPayload, LogId, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageIOError,
    StoredMembership,
};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::disk::{Disk, META, get, put};
use super::log::StorageResult;
use super::{NodeId, Types};
use crate::state::{Applied, Rejected, State};

#[derive(Clone)]
pub(super) struct Machine {
    disk: Arc<Disk>,
    applied: AppliedState,
    published: watch::Sender<Arc<State>>,
}

/// The state as of one log position.
#[derive(Clone, Default, Serialize, Deserialize)]
struct AppliedState {
    meta: SnapshotMeta<NodeId, BasicNode>,
    state: Arc<State>,
}

impl AppliedState {
    fn into_snapshot(self) -> StorageResult<Snapshot<Types>> {
        let bytes = serde_json::to_vec(&self.state).map_err(|e| StorageIOError::read_snapshot(None, &e))?;
        Ok(Snapshot { meta: self.meta, snapshot: Box::new(Cursor::new(bytes)) })
    }
}

impl Machine {
    pub async fn open(disk: Arc<Disk>) -> io::Result<Machine> {
        let applied: AppliedState = disk.meta("snapshot").await?.unwrap_or_default();
        Ok(Machine { disk, published: watch::Sender::new(applied.state.clone()), applied })
    }

    pub fn subscribe(&self) -> watch::Receiver<Arc<State>> {
        self.published.subscribe()
    }

    async fn store(&self) -> StorageResult<()> {
        let applied = self.applied.clone();
        let written = self.disk.write(move |write| {
            // A newer snapshot from the leader may have been stored while this one was being built.
            let stored: Option<AppliedState> = get(&write.open_table(META)?, "snapshot")?;
            if stored.is_some_and(|stored| stored.meta.last_log_id > applied.meta.last_log_id) {
                Ok(())
            } else {
                put(write, "snapshot", &applied)
            }
        });

        written.await.map_err(|e| StorageIOError::write_snapshot(None, &e))?;
        self.disk.awaits_snapshot.send_replace(false);
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Types>> {
        self.applied.meta.snapshot_id = self.applied.meta.last_log_id.unwrap_or_default().to_string();
        self.store().await?;
        self.applied.clone().into_snapshot()
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Machine;

    async fn applied_state(
        &mut self,
    ) -> StorageResult<(Option<LogId<NodeId>>, StoredMembership<NodeId, BasicNode>)> {
        Ok((self.applied.meta.last_log_id, self.applied.meta.last_membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<Result<Applied, Rejected>>>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        daemon::tasks::injection_point("raft-state-machine");

        let AppliedState { meta, state } = &mut self.applied;
        let apply = |entry: Entry<Types>| {
            meta.last_log_id = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Normal(command) => return Arc::make_mut(state).apply(&command),
                EntryPayload::Membership(members) => {
                    meta.last_membership = StoredMembership::new(Some(entry.log_id), members);
                }
                EntryPayload::Blank => {}
            }
            Ok(Applied::Done)
        };

        let results = entries.into_iter().map(apply).collect();
        self.published.send_replace(state.clone());
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        self.disk.awaits_snapshot.send_replace(true);
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<NodeId, BasicNode>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        let state = serde_json::from_slice(snapshot.get_ref())
            .map_err(|e| StorageIOError::read_snapshot(Some(meta.signature()), &e))?;

        self.applied = AppliedState { meta: meta.clone(), state };
        self.store().await?;
        self.published.send_replace(self.applied.state.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Types>>> {
        let stored = self.disk.meta("snapshot").await.map_err(|e| StorageIOError::read_snapshot(None, &e))?;
        stored.map(AppliedState::into_snapshot).transpose()
    }
}
