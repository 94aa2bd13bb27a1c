//! Keeps the order of moved keys for an orderly group that reads from before the move, as after an offset reset. It gets
//! a key's new queue only when it has consumed the old one, which may be on another broker group.

use std::time::{Duration, Instant};

use client::survey;
use futures::future::join_all;
use protocol::bodies::subscriptions::KeyMove;
use store::Queue;
use tokio::time::sleep;

use crate::catalog::state::Catalog;
use crate::log::peers::Peers;

/// Time between two questions to the other masters.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the offset before which an orderly group's read from `from` must end for now, if any.
pub fn limit(catalog: &Catalog, group: &str, queue: &Queue, from: u64) -> Option<u64> {
    let moves = catalog.offsets.subscriptions.key_moves(&queue.topic);
    let first_offsets = moves
        .iter()
        .filter(|moved| moved.opened.contains(&queue.id))
        .map(|moved| (moved.revision, queue.offset_at(moved.opened_at)));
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
        queues.any(|queue| {
            let committed = catalog.offsets.get(group, topic, queue.id.cast_signed()).unwrap_or(0);
            committed < queue.offset_at(moved.closed_at).cast_signed()
        })
    };
    catalog.offsets.subscriptions.key_moves(topic).iter().find(is_unread).map(|moved| moved.revision)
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
