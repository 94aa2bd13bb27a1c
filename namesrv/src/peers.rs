//! What a name server asks of the others when it starts: the KV configuration. A pod loses its own with its folder, and
//! whoever was away has missed changes. It serves all the while, so that name servers that start together find each other.

use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::kv_table::KvTable;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::{DecodeExt, KvNamespace, KvNamespaceReply};
use remoting::{Client, ClientOptions};
use tokio::task::JoinSet;
use tracing::{info, warn};

use crate::kv_config::{History, ORDER_TOPIC_CONFIG};
use crate::name_server::NameServer;

/// How long one of them may take to connect, and to answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// From one try to the next.
const PAUSE: Duration = Duration::from_millis(100);

/// Asks each until it has answered, all together no longer than `kvConfigWaitMillis`. Safe to cancel.
pub async fn ask_for_kv_config(server: &Arc<NameServer>) {
    let settings = server.settings();
    let mut asking = JoinSet::new();
    for addr in settings.name_servers.iter().cloned() {
        asking.spawn(ask_until_answered(addr, server.clone()));
    }
    let all = async { while asking.join_next().await.is_some() {} };
    if tokio::time::timeout(settings.kv_config_wait, all).await.is_err() {
        info!(
            silent = asking.len(),
            "not all other name servers have answered (namesrvAddr, kvConfigWaitMillis): the kv config may lack what only \
             they know"
        );
    }
}

async fn ask_until_answered(addr: String, server: Arc<NameServer>) {
    loop {
        if let Some(theirs) = ask(&server, &addr).await {
            match server.kv.merge(&theirs) {
                Ok(true) => info!(from = addr, "kv config taken over from another name server"),
                Ok(false) => {}
                Err(error) => warn!(from = addr, "kv config of another name server not taken over: {error}"),
            }
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns what a name server has; `None` when it does not answer yet. One that is not ours tells the order
/// configurations only.
async fn ask(server: &NameServer, addr: &str) -> Option<History> {
    let options =
        ClientOptions { connect_timeout: TIMEOUT, tls: server.tls.connector(), ..ClientOptions::default() };
    let client = Client::connect(addr, options).await.ok()?;
    let request = KvNamespace { namespace: ORDER_TOPIC_CONFIG.into(), whole: Some(true) };
    let answer = client.call(RequestCode::GET_KVLIST_BY_NAMESPACE, &request, b"", TIMEOUT).await.ok()?;
    if answer.code != ResponseCode::SUCCESS {
        return Some(History::default());
    }
    let whole = KvNamespaceReply::decode(&answer.fields()).is_ok_and(|reply| reply.whole == Some(true));
    let read = match whole {
        true => History::decode(&answer.body),
        false => KvTable::decode(&answer.body).map(|table| History::of(ORDER_TOPIC_CONFIG, table)),
    };
    // Asking again would not make it readable.
    Some(read.unwrap_or_else(|error| {
        warn!(from = addr, "kv config of another name server is unreadable: {error}");
        History::default()
    }))
}
