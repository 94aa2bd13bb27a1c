//! Fetches the KV configuration from the other name servers at startup. A pod loses its own copy with its directory,
//! and a server that was down has missed changes. The server handles requests in the meantime, so name servers that
//! start together can fetch from each other. Brokers supply the entries too, unless they are down or of an earlier
//! version.

use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::kv_history::History;
use protocol::bodies::kv_table::KvTable;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::{DecodeExt, KvNamespace, KvNamespaceReply};
use remoting::{CallError, Client, ClientOptions};
use tokio::task::JoinSet;
use tracing::{info, warn};

use crate::kv_config::ORDER_TOPIC_CONFIG;
use crate::name_server::NameServer;

/// Timeout for connecting to a peer, and for its response.
pub const TIMEOUT: Duration = Duration::from_secs(2);
/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Attempts per address of `warmUpPeers`. It may be a Service of the ready name servers, and a starting cluster has none.
const WARM_UP_PEER_ATTEMPTS: usize = 5;

/// Queries each peer until it responds, for at most `kvConfigWaitMillis` in total. Cancel safe.
pub async fn sync_kv_config(server: &Arc<NameServer>) {
    let settings = server.settings();
    let mut tasks = JoinSet::new();
    for addr in settings.name_servers.iter().cloned() {
        tasks.spawn(sync_from(addr, server.clone(), usize::MAX));
    }
    for addr in settings.warm_up_peers.iter().cloned() {
        tasks.spawn(sync_from(addr, server.clone(), WARM_UP_PEER_ATTEMPTS));
    }

    let all = async { while tasks.join_next().await.is_some() {} };
    if tokio::time::timeout(settings.kv_config_wait, all).await.is_err() {
        info!(
            silent = tasks.len(),
            "not all other name servers have responded (namesrvAddr, kvConfigWaitMillis): the kv config may lack what only \
             they know"
        );
    }
}

/// Connects to another name server.
pub async fn connect(server: &NameServer, addr: &str) -> Result<Client, CallError> {
    let options =
        ClientOptions { connect_timeout: TIMEOUT, tls: server.tls.connector(), ..ClientOptions::default() };
    Client::connect(addr, options).await
}

async fn sync_from(addr: String, server: Arc<NameServer>, attempts: usize) {
    for _ in 0..attempts {
        if let Some(remote) = fetch(&server, &addr).await {
            match server.kv.merge(&remote) {
                Ok(true) => info!(from = addr, "kv config synced from another name server"),
                Ok(false) => {}
                Err(error) => warn!(from = addr, "kv config of another name server not applied: {error}"),
            }
            return;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Fetches a name server's KV configuration, or returns `None` if it does not respond yet. A Java name server returns
/// only the order configurations.
async fn fetch(server: &NameServer, addr: &str) -> Option<History> {
    let client = connect(server, addr).await.ok()?;

    let request = KvNamespace { namespace: ORDER_TOPIC_CONFIG.into(), whole: Some(true) };
    let response = client.call(RequestCode::GET_KVLIST_BY_NAMESPACE, &request, b"", TIMEOUT).await.ok()?;
    if response.code != ResponseCode::SUCCESS {
        return Some(History::default());
    }

    let whole = KvNamespaceReply::decode(&response.fields()).is_ok_and(|reply| reply.whole == Some(true));
    let read = if whole {
        History::decode(&response.body)
    } else {
        KvTable::decode(&response.body).map(|table| History::from_namespace(ORDER_TOPIC_CONFIG, table))
    };
    // A retry would not make it readable.
    Some(read.unwrap_or_else(|error| {
        warn!(from = addr, "kv config of another name server is unreadable: {error}");
        History::default()
    }))
}
