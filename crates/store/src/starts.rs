//! Where queues stood at the beginning of a master's log. A follower that begins there never sees the older records, and
//! as a master it would give out the offsets of an idle queue a second time. `starts.json`, replaced as a whole:
//!
//! ```json
//! {"physical": 1073741824, "queues": [["Orders", 3, 5120]]}
//! ```
//!
//! It counts until its segment is removed; from then on index files tell the same.

use std::io;

use serde::{Deserialize, Serialize};

use crate::store::Store;

/// The first offsets of queues that do not begin at 0.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Starts {
    /// Where the log begins.
    pub physical: u64,
    /// Topic, queue and offset.
    pub queues: Vec<(String, u32, u64)>,
}

impl Store {
    /// Returns where the queues of this store begin.
    pub fn starts(&self) -> Starts {
        let physical = self.begin();
        let queues = self.queues.sorted().into_iter().map(|q| (q.topic.to_string(), q.id, q.bounds().0));
        Starts { physical, queues: queues.filter(|(_, _, first)| *first > 0).collect() }
    }

    /// Has queues that never had a message here begin where the master's do. Durable on return.
    ///
    /// # Errors
    /// Those of the disk; nothing has changed.
    pub fn note_starts(&self, starts: Starts) -> io::Result<()> {
        let is_unused = |topic, id| self.queue(topic, id).is_none_or(|queue| queue.next() == 0);
        if !starts.queues.iter().any(|(topic, id, _)| is_unused(topic, *id)) {
            return Ok(());
        }
        self.starts.change(&*self.disk, |noted| {
            // This log may begin later than the master's; what is idle there is idle here.
            *noted = Starts { physical: starts.physical.max(self.begin()), ..starts };
            io::Result::Ok(true)
        })?;
        self.sync_dir(&self.config.dir)?;
        self.apply_starts();
        Ok(())
    }

    pub(crate) fn apply_starts(&self) {
        let Starts { physical, queues } = self.starts.now();
        if physical < self.begin() {
            return;
        }
        for (topic, id, first) in queues.iter().filter(|(topic, ..)| !self.is_dropped(topic, physical)) {
            if let Some(queue) = self.queue_or_create(topic, *id).filter(|queue| queue.next() == 0) {
                queue.begin_at(*first);
            }
        }
    }
}
