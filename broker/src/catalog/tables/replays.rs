//! The groups that are reading a topic in order from before a move of its keys, and how far they are in the whole cluster.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Maximum number of entries. Further groups wait for their turn.
const MAX_REPLAYS: usize = 1024;
/// An entry ends when no read has needed it for this long. A consumer without long polling must return within it.
const IDLE_TIME: Duration = Duration::from_secs(120);

/// By group and topic.
#[derive(Default)]
pub struct Replays {
    table: Mutex<HashMap<(String, String), Replay>>,
    added: Notify,
}

struct Replay {
    needed_at: Instant,
    /// The results of the last two polls. A tool resets one master after the other, so one poll could come in between.
    unread: [u32; 2],
}

impl Replays {
    /// Returns a revision such that the group has consumed the old queues of all earlier moves.
    pub fn first_unread_move(&self, group: &str, topic: &str, now: Instant) -> u32 {
        let key = (group.to_owned(), topic.to_owned());
        let mut table = self.table.lock();
        if let Some(replay) = table.get_mut(&key) {
            replay.needed_at = now;
            return replay.unread[0].min(replay.unread[1]);
        }

        if table.len() < MAX_REPLAYS {
            table.insert(key, Replay { needed_at: now, unread: [0; 2] });
            self.added.notify_one();
        }
        0
    }

    /// Returns whether a read of the group has recently depended on a move.
    pub fn is_known(&self, group: &str, topic: &str) -> bool {
        self.table.lock().contains_key(&(group.to_owned(), topic.to_owned()))
    }

    /// Waits until there are entries, and returns their keys.
    pub async fn wanted(&self) -> Vec<(String, String)> {
        loop {
            let keys = Vec::from_iter(self.table.lock().keys().cloned());
            if !keys.is_empty() {
                return keys;
            }
            self.added.notified().await;
        }
    }

    /// Records the result of a poll of all masters.
    pub fn on_polled(&self, key: &(String, String), unread: u32, now: Instant) {
        let mut table = self.table.lock();
        match table.get_mut(key) {
            Some(replay) if now < replay.needed_at + IDLE_TIME => replay.unread = [replay.unread[1], unread],
            _ => _ = table.remove(key),
        }
    }

    /// Forgets how far a group is, because its offsets were reset.
    pub fn forget(&self, group: &str, topic: &str) {
        self.table.lock().remove(&(group.to_owned(), topic.to_owned()));
    }
}
