//! Handler for SYNC_KV_CONFIG, with which brokers keep a copy of the KV configuration and return it to a name server
//! that lacks entries. A broker sends it before it registers.

use protocol::bodies::kv_history::History;
use protocol::requests::SyncKvConfig;
use remoting::Peer;
use tracing::info;

use crate::error::ResponseError;
use crate::kv_config::ChangeError;
use crate::name_server::NameServer;
use crate::routes::ConnectionId;

/// Merges the entries that the broker sent, and notifies it of later changes. Returns the whole configuration, or
/// nothing if the broker's copy is equal.
///
/// # Errors
/// [`ResponseError::KvChange`]. Nothing was merged.
pub fn handle(
    server: &NameServer,
    peer: &Peer,
    request: &SyncKvConfig<'_>,
    entries: &History,
) -> Result<Vec<u8>, ResponseError> {
    // Subscribe before reading, so that the broker misses no change.
    server.kv.subscribe(ConnectionId(peer.id), peer.mailbox.clone());
    if !entries.is_empty() && server.kv.merge(entries).map_err(ChangeError::from)? {
        info!(from = %peer.addr, "kv config synced from a broker");
    }

    let current = server.kv.current();
    Ok(if current.digest() == request.digest { Vec::new() } else { current.json().to_vec() })
}
