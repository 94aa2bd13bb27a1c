//! Ends the half messages of which another copy is resolved, before a round would check them. See [`super::copies`].

use std::time::Duration;

use client::replica;
use futures::future::join_all;
use protocol::bodies::resolved_transactions::{HalfCopies, HalfCopy};
use protocol::codes::ResponseCode;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::warn;

use super::resolve::Resolution;
use super::{TransactionContext, copies};
use crate::base::clock::{blocking, now_ms};
use crate::log::peers::Peers;

/// How long a round waits for another broker group that does not respond. That covers an election there. After it, the
/// producer's answer to the check decides.
const MAX_WAIT: Duration = Duration::from_secs(8);
/// Time between two attempts to reach another broker group.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Ends those of the half messages at these physical offsets that this broker's log resolves. Blocks on disk I/O.
pub fn end_resolved_here(context: &TransactionContext, halves: &[u64]) {
    for chunk in halves.chunks(copies::MAX_ASKED) {
        match copies::resolved(context, &describe(context, chunk)) {
            Ok(resolved) => end(context, chunk, &resolved),
            Err(e) => {
                return warn!("cannot look for resolved copies of half messages, checking them all: {e}");
            }
        }
    }
}

/// Ends those of the half messages at these physical offsets that another broker group has resolved.
pub async fn end_resolved_elsewhere(context: &TransactionContext, peers: &Peers, halves: Vec<u64>) {
    if halves.is_empty() {
        return;
    }

    let groups = peers.groups(context).await.unwrap_or_default();
    join_all(groups.into_iter().map(|(name, master)| ask_group(context, peers, name, master, &halves))).await;
}

/// Asks one broker group, and follows it through a failover.
async fn ask_group(
    context: &TransactionContext,
    peers: &Peers,
    name: String,
    mut master: Option<String>,
    halves: &[u64],
) {
    for chunk in halves.chunks(copies::MAX_ASKED) {
        let asked = describe(context, chunk);
        if asked.copies.is_empty() {
            continue;
        }

        let ask = async {
            loop {
                if let Some(resolved) = ask_master(peers, master.as_deref(), &asked).await {
                    return Some(resolved);
                }
                sleep(RETRY_DELAY).await;
                master = peers.groups(context).await?.remove(&name)?;
            }
        };
        let Ok(Some(resolved)) = timeout_at(Instant::now() + MAX_WAIT, ask).await else { return };
        blocking(|| end(context, chunk, &resolved));
    }
}

/// Returns `None` if the master cannot respond now. Java brokers reject the request, and count as
/// having resolved nothing.
async fn ask_master(peers: &Peers, master: Option<&str>, asked: &HalfCopies) -> Option<HalfCopies> {
    match replica::resolved_transactions(&peers.connect(master?).await?, asked).await {
        Ok(resolved) => Some(resolved),
        Err(e) => e.response_code().filter(|code| !is_transient(*code)).map(|_| HalfCopies::default()),
    }
}

/// Returns whether a response code means that the broker group is failing over, or has too few replicas.
fn is_transient(code: ResponseCode) -> bool {
    matches!(
        code,
        ResponseCode::SERVICE_NOT_AVAILABLE
            | ResponseCode::SLAVE_NOT_AVAILABLE
            | ResponseCode::FLUSH_SLAVE_TIMEOUT
    )
}

fn describe(context: &TransactionContext, halves: &[u64]) -> HalfCopies {
    let now_ms = now_ms();
    let copies = context.transactions.with_loaded(|open| {
        let describe = |physical: &u64| {
            let half = open.get(*physical)?;
            let identity = half.identity?;
            let age_ms = now_ms - half.stored_at;
            Some(HalfCopy {
                age_ms,
                born_ms: identity.born_ms,
                key: identity.key.to_string(),
                physical: *physical,
            })
        };
        halves.iter().filter_map(describe).collect()
    });
    HalfCopies { copies: copies.unwrap_or_default() }
}

fn end(context: &TransactionContext, asked: &[u64], resolved: &HalfCopies) {
    for copy in resolved.copies.iter().filter(|copy| asked.contains(&copy.physical)) {
        if let Err(e) = context.transactions.resolve(context, copy.physical, Resolution::Superseded) {
            return warn!("cannot end a copy of a resolved transaction: {e}");
        }
    }
}
