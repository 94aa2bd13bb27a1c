//! Ends the half messages of which another copy is resolved, before a round would check them. See [`super::copies`].

use client::replica;
use futures::future::join_all;
use protocol::bodies::resolved_transactions::{HalfCopies, HalfCopy};
use tracing::warn;

use super::resolve::Resolution;
use super::{TransactionContext, copies};
use crate::base::clock::{blocking, now_ms};
use crate::log::peers::{Peers, is_transient};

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
///
/// # Errors
/// Names who does not respond. A check could then deliver a message after its rollback, and waiting loses nothing.
pub async fn end_resolved_elsewhere(
    context: &TransactionContext,
    peers: &Peers,
    halves: &[u64],
) -> Result<(), String> {
    let groups = peers.all_groups(context).await.ok_or("a name server")?;
    let ask = async |(name, master): (String, Option<String>)| {
        ask_group(context, peers, master.as_deref(), halves).await.ok_or(name)
    };
    join_all(groups.into_iter().map(ask)).await.into_iter().collect()
}

async fn ask_group(
    context: &TransactionContext,
    peers: &Peers,
    master: Option<&str>,
    halves: &[u64],
) -> Option<()> {
    for chunk in halves.chunks(copies::MAX_ASKED) {
        let asked = describe(context, chunk);
        if !asked.copies.is_empty() {
            let resolved = ask_master(peers, master, &asked).await?;
            blocking(|| end(context, chunk, &resolved));
        }
    }
    Some(())
}

/// Returns `None` if the master cannot respond now. Java brokers reject the request, and count as
/// having resolved nothing.
async fn ask_master(peers: &Peers, master: Option<&str>, asked: &HalfCopies) -> Option<HalfCopies> {
    match replica::resolved_transactions(&peers.connect(master?).await?, asked).await {
        Ok(resolved) => Some(resolved),
        Err(e) => e.response_code().filter(|code| !is_transient(*code)).map(|_| HalfCopies::default()),
    }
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
