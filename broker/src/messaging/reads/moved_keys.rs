//! Keeps the order of moved keys for a group that reads in order from before the move, as after an offset reset. It gets
//! a key's new queue only when it has consumed the old one, which may be on another broker group.

use std::sync::Arc;
use std::time::{Duration, Instant};

use client::survey;
use futures::future::join_all;
use protocol::bodies::subscriptions::KeyMove;
use store::Queue;
use tokio::time::sleep;

use super::cold::{self, Miss};
use crate::base::clock::now_ms;
use crate::catalog::state::Catalog;
use crate::log::peers::Peers;

/// Time between two questions to the other masters.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A pull consumer that has fetched an old queue, and whose offset stands still for this long, keeps its offsets itself.
const COMMIT_TIMEOUT_MS: i64 = 60_000;

/// Returns the offset before which a group's read from `from` must end for now, if any.
pub fn limit(catalog: &Catalog, group: &str, queue: &Arc<Queue>, from: u64) -> Option<u64> {
    let first_offset = |physical| match offset_at(catalog, queue, from, physical) {
        Ok(first) => first,
        Err(Miss::Pending) => from,
        // The read reports the failure.
        Err(_) => u64::MAX,
    };
    let moves =
        catalog.offsets.subscriptions.key_moves(&queue.topic, |moved| moved.opened.contains(&queue.id));
    let near =
        moves.iter().filter(|moved| from < queue.next() && !queue.is_segment_after(from, moved.opened_at));
    let first_offsets = near.map(|moved| (moved.revision, first_offset(moved.opened_at)));
    let mut ahead = first_offsets.filter(|(_, first)| (from..queue.next()).contains(first)).peekable();
    ahead.peek()?;

    let unread = catalog.replays.first_unread_move(group, &queue.topic, Instant::now());
    ahead.find(|(revision, _)| *revision >= unread).map(|(_, first)| first)
}

/// Returns the revision of the first move whose old queues on this broker a group has yet to consume.
pub fn first_unread(catalog: &Catalog, group: &str, topic: &str) -> Option<u32> {
    let readable = catalog.topics.get(topic)?.read_queue_nums.cast_unsigned();
    let is_unread = |moved: &&KeyMove| {
        let mut queues =
            moved.closed.clone().filter(|id| *id < readable).filter_map(|id| catalog.store.queue(topic, id));
        queues.any(|queue| !has_consumed(catalog, group, &queue, moved.closed_at))
    };
    let moves = catalog.offsets.subscriptions.key_moves(topic, |moved| !moved.closed.is_empty());
    moves.iter().find(is_unread).map(|moved| moved.revision)
}

/// Returns whether a group has consumed a queue's messages before a physical offset.
fn has_consumed(catalog: &Catalog, group: &str, queue: &Arc<Queue>, physical: u64) -> bool {
    let is_past = |offset| offset_at(catalog, queue, offset, physical).is_ok_and(|end| offset >= end);
    let committed = catalog.offsets.get(group, &queue.topic, queue.id.cast_signed());
    let committed = committed.unwrap_or(0).max(0).cast_unsigned();
    if is_past(committed) {
        return true;
    }

    let reader = catalog.readers.get(group, queue, catalog.store.role_generation());
    reader.is_some_and(|reader| {
        catalog.clients.has_pull_consumers(group)
            && is_past(reader.delivered_to())
            && reader.unmoved_ms(committed, now_ms()) >= COMMIT_TIMEOUT_MS
    })
}

/// Returns the queue offset of the first message from a physical offset on. If that is in the archive, the result is only
/// exact for a read from `from`: it is not before `from`, and can be too high if that read does not reach it.
fn offset_at(catalog: &Catalog, queue: &Arc<Queue>, from: u64, physical: u64) -> Result<u64, Miss> {
    let local = queue.offset_at(physical);
    if from >= local || local > queue.bounds().0 {
        return Ok(local);
    }

    let Some(block) = cold::records(catalog, queue, from, local)? else { return Ok(local) };
    let mut records = cold::decode_all(&block.bytes).map(|(record, _)| record);
    let first = records.find(|record| record.physical_offset.cast_unsigned() >= physical);
    Ok(first.map_or(local, |record| record.queue_offset.cast_unsigned()))
}

/// Finds out how far the groups are that [`limit`] is asked about, until it is cancelled.
pub async fn run(catalog: &Catalog, peers: &Peers) {
    loop {
        let replays = catalog.replays.wanted().await;
        let masters = peers.all_groups(catalog).await;

        let masters =
            masters.as_ref().and_then(|all| all.values().map(Option::as_deref).collect::<Option<Vec<_>>>());
        let poll = async |(group, topic): &(String, String)| {
            let others =
                join_all(masters.as_ref()?.iter().map(|master| ask(peers, master, group, topic))).await;
            let own = first_unread(catalog, group, topic).unwrap_or(u32::MAX);
            others.into_iter().try_fold(own, |first, other| Some(first.min(other?)))
        };
        for (replay, unread) in replays.iter().zip(join_all(replays.iter().map(poll)).await) {
            catalog.replays.on_polled(replay, unread.unwrap_or(0), Instant::now());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns `None` if the master does not respond.
async fn ask(peers: &Peers, master: &str, group: &str, topic: &str) -> Option<u32> {
    let unread = survey::first_unread_move(&peers.connect(master).await?, group, topic).await.ok()?;
    Some(unread.unwrap_or(u32::MAX))
}
