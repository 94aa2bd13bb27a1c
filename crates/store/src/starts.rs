//! Persists the queue offsets at the start of the master's log. A slave that starts there never sees the older records,
//! and after a promotion it would otherwise reuse the offsets of idle queues. The file `starts.json` is replaced
//! atomically:
//!
//! ```json
//! {"physical": 1073741824, "queues": [["Orders", 3, 5120]]}
//! ```
//!
//! It applies until its segment is deleted. From then on, the index files hold the same information.

use std::io;

use serde::{Deserialize, Serialize};

use crate::log::tail::Tail;
use crate::store::Store;

/// The first offsets of queues that do not begin at 0.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueStarts {
    /// Physical offset of the log's start.
    pub physical: u64,
    /// Topic, queue id and first queue offset.
    pub queues: Vec<(String, u32, u64)>,
}

impl Store {
    /// Returns the first offsets of this store's queues.
    pub fn starts(&self) -> QueueStarts {
        let physical = self.begin();
        let queues = self.queues.sorted().into_iter().map(|q| (q.topic.to_string(), q.id, q.bounds().0));
        QueueStarts { physical, queues: queues.filter(|(_, _, first)| *first > 0).collect() }
    }

    /// Makes queues that never had a message in this store start at the master's first offsets. Durable on return.
    ///
    /// # Errors
    /// Disk errors. Nothing has changed.
    pub fn record_starts(&self, starts: QueueStarts) -> io::Result<()> {
        let is_unused = |topic, id| self.queue(topic, id).is_none_or(|queue| queue.next() == 0);
        if !starts.queues.iter().any(|(topic, id, _)| is_unused(topic, *id)) {
            return Ok(());
        }

        self.starts.update(&*self.disk, |recorded| {
            // This log may start later than the master's. A queue that is idle there is idle here too.
            *recorded = QueueStarts { physical: starts.physical.max(self.begin()), ..starts };
            io::Result::Ok(true)
        })?;
        self.sync_dir(&self.config.dir)?;
        self.apply_starts(&self.tail.lock());
        Ok(())
    }

    /// Requires the tail lock, or an append could give offset 0 to a queue that is about to start later.
    pub(crate) fn apply_starts(&self, _tail: &Tail) {
        let QueueStarts { physical, queues } = self.starts.current();
        if physical < self.begin() {
            return;
        }

        for (topic, id, first) in queues.iter().filter(|(topic, ..)| !self.is_dropped(topic, physical)) {
            // No record can hold such an offset, and the offsets after it could overflow.
            if i64::try_from(*first).is_err() {
                continue;
            }
            if let Some(queue) = self.queue_or_create(topic, *id).filter(|queue| queue.next() == 0) {
                queue.begin_at(*first);
            }
        }
    }
}
