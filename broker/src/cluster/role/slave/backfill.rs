//! Restores old segments that this replica had to delete but its elected master still has. Copies them newest first,
//! once the disk has space again.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use remoting::ticks;
use store::Epoch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::warn;

use super::Attempt;
use super::join::exchange_identities;
use crate::cluster::repair;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Delay after a failed copy.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Runs alongside the replication stream until the future is dropped.
pub(super) async fn run(master: &Attempt<'_>) -> Infallible {
    let Attempt { context, link, .. } = *master;
    let store = &context.store;
    let size = store.segment_bytes();

    loop {
        ticks::next(CHECK_INTERVAL).await;
        // Require space for one more segment, or retention would soon delete this one again.
        while let Some(base) = store.begin().checked_sub(size)
            && link.master_begin().is_some_and(|begin| base >= begin)
            && store.has_room(2 * size)
        {
            if let Err(e) = copy(master, base).await {
                warn!(base, "copy an older segment from the master: {e}");
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

async fn copy(master: &Attempt<'_>, base: u64) -> io::Result<()> {
    let Attempt { context, link, .. } = *master;
    let client = master.connect().await.map_err(io::Error::other)?;
    let master = exchange_identities(context, link, &client)
        .await
        .map_err(io::Error::other)?
        .gantry
        .unwrap_or_default();
    let log = master.elected.ok_or_else(|| io::Error::other("it is not the elected master"))?;
    let epochs: Vec<_> = log.epochs.into_iter().map(|(epoch, begin)| Epoch { epoch, begin }).collect();

    let mut at = base;
    let end = base + context.store.segment_bytes();
    while at < end {
        let bytes = repair::fetch(context, &client, at..end, &epochs).await.map_err(io::Error::other)?;
        if bytes.is_empty() {
            return Err(io::Error::other(format!("it has no verified bytes at {at}")));
        }
        let store = context.store.clone();
        let from = at;
        at += bytes.len() as u64;
        // Not on this task, which also carries the replication stream.
        spawn_blocking(move || store.write_older(base, from, &bytes)).await??;
    }

    let store = context.store.clone();
    spawn_blocking(move || store.prepend(base, &master.dropped, &epochs)).await?
}
