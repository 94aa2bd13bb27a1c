//! Keeps the token of a broker group's last ended claim in the KV configuration of the name servers. A replica that
//! cannot reach the storage learns from it that its site is no longer the primary.

use std::time::Duration;

use client::namesrv;
use futures::future::join_all;
use tokio::time::timeout;
use tracing::debug;

use super::ArchiveContext;
use crate::log::peers::Peers;

/// The keys are broker names.
const NAMESPACE: &str = "GANTRY_ENDED_CLAIMS";
/// Short, because an elected master waits for it, and a name server may have been lost with the previous master.
const READ_TIMEOUT: Duration = Duration::from_millis(300);
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns what each name server has that responds in time.
pub(super) async fn read(context: &ArchiveContext) -> Vec<Option<String>> {
    let ask = |server: String| async move {
        let client = peers(context).connect(&server).await?;
        namesrv::kv_config(&client, NAMESPACE, &context.config.name).await.ok()
    };

    let servers = context.live.load().name_servers.clone();
    let responses = join_all(servers.into_iter().map(|server| timeout(READ_TIMEOUT, ask(server)))).await;
    responses.into_iter().flatten().flatten().collect()
}

/// Stores a token in each name server that responds in time.
pub(super) async fn announce(context: &ArchiveContext, token: &str) {
    let put = |server: String| async move {
        let Some(client) = peers(context).connect(&server).await else { return };
        if let Err(e) = namesrv::put_kv_config(&client, NAMESPACE, &context.config.name, token).await {
            debug!(name_server = server, "the demotion is not announced yet: {e}");
        }
    };

    let servers = context.live.load().name_servers.clone();
    join_all(servers.into_iter().map(|server| timeout(ANNOUNCE_TIMEOUT, put(server)))).await;
}

fn peers(context: &ArchiveContext) -> &Peers {
    context.archive_work.name_servers.get_or_init(|| Peers::new(context.client_options()))
}
