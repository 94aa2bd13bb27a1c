//! Keeps the broker's copy of the KV configuration and the name servers equal (SYNC_KV_CONFIG). See "KV configuration"
//! in docs/internals/protocol.md.

use std::path::Path;

use client::{RequestError, namesrv};
use protocol::codes::{RequestCode, ResponseCode};
use remoting::{Client, OnRequest};
use tokio::sync::watch;
use tracing::{debug, warn};

use super::kv_copy::KvCopy;
use crate::base::clock::blocking;

/// The state that the connections to all name servers share.
pub(super) struct KvSync {
    copy: KvCopy,
    /// Counts the changes of the copy and those that name servers have announced.
    changes: watch::Sender<u64>,
}

/// The state of one connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KvProgress {
    /// Nothing was exchanged yet.
    New,
    /// The last exchange began at this count of changes, in this registration period.
    Synced { changes: u64, period: u64 },
    /// The name server is external, or does not support the request.
    Excluded,
}

impl KvSync {
    /// Loads the copy from the store directory. Blocks.
    pub(super) fn load(store_dir: &Path) -> KvSync {
        KvSync { copy: KvCopy::load(store_dir), changes: watch::Sender::new(0) }
    }

    /// Returns the handler for the notifications of a name server.
    pub(super) fn notification_handler(&self) -> OnRequest {
        let changes = self.changes.clone();
        OnRequest::new(move |request| {
            if request.code() == RequestCode::NOTIFY_KV_CONFIG_CHANGED {
                changes.send_modify(|count| *count += 1);
            }
        })
    }

    /// Syncs with a name server on a new connection, after a change, and once per period. Cancel safe.
    ///
    /// # Errors
    /// The name server did not respond. The broker must not register there, because its routes could lack their order
    /// configuration. A rejection is no error: it may be permanent, and clients would then have no routes at all.
    pub(super) async fn sync_if_due(
        &self,
        client: &Client,
        progress: &mut KvProgress,
        period: u64,
    ) -> Result<(), String> {
        let synced = KvProgress::Synced { changes: *self.changes.borrow(), period };
        if *progress == synced || *progress == KvProgress::Excluded {
            return Ok(());
        }

        let name_server = client.addr();
        let result = self.exchange(client).await;
        *progress = synced;
        match result {
            Ok(()) => {}
            Err(RequestError::Call(error)) => return Err(error.to_string()),
            Err(error) => match error.response_code() {
                Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED) => *progress = KvProgress::Excluded,
                // The registration is denied too, and reports it.
                Some(ResponseCode::NO_PERMISSION) => debug!(name_server, "kv config not synced: {error}"),
                _ => warn!(name_server, "kv config not synced: {error}"),
            },
        }
        Ok(())
    }

    /// Syncs after every change. Returns the error when the name server does not respond. Cancel safe.
    pub(super) async fn follow(&self, client: &Client, progress: &mut KvProgress, period: u64) -> String {
        let mut changes = self.changes.subscribe();
        loop {
            if let Err(error) = self.sync_if_due(client, progress, period).await {
                return error;
            }
            changes.changed().await.expect("`self` has the sender");
        }
    }

    async fn exchange(&self, client: &Client) -> Result<(), RequestError> {
        let remote = namesrv::compare_kv_config(client, &self.copy.current()).await?;
        blocking(|| {
            match remote.as_ref().map_or(Ok(false), |remote| self.copy.merge(remote)) {
                Ok(true) => self.changes.send_modify(|count| *count += 1),
                Ok(false) => {}
                Err(error) => warn!(name_server = client.addr(), "kv config not copied: {error}"),
            }
            self.copy.persist();
        });

        let own = self.copy.current();
        if remote.is_some_and(|remote| remote != *own.history()) {
            namesrv::merge_kv_config(client, &own).await?;
        }
        Ok(())
    }
}
