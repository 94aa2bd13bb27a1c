//! A broker's log and tables, as the crate [`archive`] reads and writes them.

use std::io;
use std::ops::Range;

use archive::chunk;
use archive::entry::Snapshot;
use archive::host::{Log, Replica};
use archive::snapshot::Tables;
use protocol::names::METADATA_TOPIC;
use store::set_aside::Kind;
use store::{QueueStarts, Store};

use super::{ArchiveContext, tables};
use crate::base::clock::blocking;
use crate::catalog::metadata::{self, Change};
use crate::cluster::followed_log;
use crate::messaging::retention::update_hold;

/// The store zeroes, fills and verifies what it reads. This much stays in the CPU's cache between those steps.
const READ_BYTES: u64 = 256 << 10;

impl Log for ArchiveContext {
    fn bounds(&self) -> Range<u64> {
        self.store.begin()..self.store.written()
    }

    fn segment_bytes(&self) -> u64 {
        self.store.segment_bytes()
    }

    fn read(&self, range: Range<u64>, out: &mut Vec<u8>) -> io::Result<()> {
        blocking(|| {
            let mut at = range.start;
            while at < range.end {
                let read = self.store.read_log(at, READ_BYTES.min(range.end - at) as usize, true, out);
                let bytes = read.map_err(io::Error::other)?.bytes;
                if bytes == 0 {
                    let end = range.end;
                    return Err(io::Error::other(format!("the commit log ends at {at}, before {end}")));
                }
                at += bytes as u64;
            }
            Ok(())
        })
    }
}

/// Only for a broker that serves no clients and replicates from no master.
impl Replica for ArchiveContext {
    fn append(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        // First, so that a crash in between loses none.
        blocking(|| apply_deletions(&self.store, bytes))?;
        blocking(|| followed_log::append_copied(self, at, bytes)).map(drop).map_err(io::Error::other)
    }

    fn truncate(&self, to: u64) -> io::Result<()> {
        blocking(|| {
            followed_log::truncate_log(self, self.role.link(), to, Some(to), Kind::Tail)
                .map(|()| update_hold(self))
        })
    }

    fn reset(&self, begin: u64) -> io::Result<()> {
        self.store.hold_from(0);
        self.holds.set_standby_start(0);
        followed_log::reset_log(self, self.role.link(), begin)
    }

    fn install(&self, snapshot: &Snapshot, content: &Tables) -> io::Result<()> {
        blocking(|| tables::install(self, snapshot, content))?;
        // A copy of a cluster cannot read the archive that it comes from.
        if self.live.load().archive.location.is_set() {
            self.holds.set_standby_start(snapshot.needed);
        }
        Ok(())
    }

    fn start_idle_queues(&self, next_offsets: &[(String, u32, u64)]) -> io::Result<()> {
        let store = &self.store;
        // A queue that is idle keeps its entry, because the file is replaced as a whole.
        let is_idle = |(topic, id, _): &&(String, u32, u64)| {
            store.queue(topic, *id).is_none_or(|queue| queue.bounds().0 == queue.next())
        };
        let queues = next_offsets.iter().filter(is_idle).cloned().collect();
        blocking(|| store.record_starts(QueueStarts { physical: store.begin(), queues }))
    }
}

/// Hides the messages of the topics that these records delete.
fn apply_deletions(store: &Store, bytes: &[u8]) -> io::Result<()> {
    if memchr::memmem::find(bytes, b"deleteTopic").is_none() {
        return Ok(());
    }

    let records = chunk::items(bytes).filter_map(|(_, record)| record);
    let bodies = records.filter(|record| record.topic == METADATA_TOPIC).map(|record| record.body);
    bodies.flat_map(|body| metadata::decode(body).changes).try_for_each(|change| match change {
        Change::DeleteTopic { topic, end } => store.drop_topic_at(&topic, end).map(drop),
        _ => Ok(()),
    })
}
