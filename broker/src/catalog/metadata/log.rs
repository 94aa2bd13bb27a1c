//! Appends table changes to the master's commit log, in the order in which they are made. Logging starts when a Gantry
//! slave joins, writes need replication or there is an archive. Until then the records would have no reader, and a
//! joining slave fetches earlier changes with the tables.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use protocol::names::METADATA_TOPIC;
use store::{AppendError, Purpose, RoleGeneration, Store};

use super::{Change, encode};
use crate::catalog::tables::offsets::Offsets;
use crate::catalog::tables::subscriptions::Subscriptions;
use crate::log::replica::Replica;
use crate::log::writes::acks::AckCondition;
use crate::log::writes::append::{Appended, append_without_lease, internal_batch};
use crate::log::writes::progress;

/// Serializes table changes and logs them for slaves.
pub struct MetadataLog {
    /// Whether changes are logged. Modified only under the lock.
    enabled: AtomicBool,
    /// Set once this broker is no longer the master. Modified only under the lock.
    ended: AtomicBool,
    /// Role generation and log end after the last change: a slave that has replicated up to there has the change.
    /// Changes from earlier generations count as made at the start of this one.
    last: Mutex<(RoleGeneration, u64)>,
    /// Changes that were made but could not be logged yet. They block further changes. This lock covers all tables: a
    /// change is applied, persisted and logged before the next one starts.
    unlogged: Mutex<Vec<Change>>,
}

impl MetadataLog {
    /// Creates a log that is disabled.
    pub fn new(store: &Store) -> MetadataLog {
        MetadataLog {
            enabled: AtomicBool::new(false),
            ended: AtomicBool::new(false),
            last: Mutex::new((store.role_generation(), store.written())),
            unlogged: Mutex::default(),
        }
    }

    /// Enables logging until the role generation ends. Every change that completes after the call is logged. Returns
    /// whether logging was disabled before.
    pub fn enable(&self, offsets: &Offsets) -> bool {
        let _guard = self.unlogged.lock();
        !self.ended.load(Ordering::SeqCst) && self.enable_locked(offsets)
    }

    /// Enables logging and returns whether it was disabled. The caller must hold the lock.
    fn enable_locked(&self, offsets: &Offsets) -> bool {
        offsets.track_changes();
        !self.enabled.swap(true, Ordering::SeqCst)
    }

    /// Disables logging and rejects further changes when this broker stops being the master. Call it before
    /// [`Store::end_role_generation`]. Returns whether the tables hold changes that never reached the log.
    pub fn end_generation(&self) -> bool {
        let mut unlogged = self.unlogged.lock();
        self.ended.store(true, Ordering::SeqCst);
        self.enabled.store(false, Ordering::SeqCst);
        !std::mem::take(&mut *unlogged).is_empty()
    }

    /// Accepts changes again when this broker becomes the master. Joining slaves fetch its current tables.
    pub fn begin_generation(&self, store: &Store) {
        let _guard = self.unlogged.lock();
        *self.last.lock() = (store.role_generation(), store.written());
        self.ended.store(false, Ordering::SeqCst);
    }

    /// Returns whether changes are being logged.
    pub fn is_enabled(&self) -> bool {
        self.enabled.load(Ordering::SeqCst)
    }

    /// Runs `read` between two changes.
    pub fn without_changes<T>(&self, read: impl FnOnce() -> T) -> T {
        let _guard = self.unlogged.lock();
        read()
    }

    /// Runs `mutate`, which modifies the tables and lists its changes, then logs the changes. May block on disk I/O.
    ///
    /// # Errors
    /// `mutate` or the append failed. The changes may then be applied locally, and reach slaves later. `mutate` is not
    /// run while earlier changes cannot be logged.
    pub fn change<T>(
        &self,
        replica: &Replica,
        offsets: &Offsets,
        mutate: impl FnOnce(&mut Vec<Change>) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut unlogged = self.unlogged.lock();
        if self.ended.load(Ordering::SeqCst) {
            return Err(io::Error::other("this broker is no longer the master, retry on the new one"));
        }

        if !self.is_enabled() && replica.live.load().required_acks() > 1 {
            self.enable_locked(offsets);
        }
        let is_enabled = self.is_enabled();
        if is_enabled {
            self.append_unlogged(replica, &mut unlogged)?;
        }

        let mut changes = Vec::new();
        let result = mutate(&mut changes);
        if !is_enabled || changes.is_empty() {
            return result;
        }

        *unlogged = changes;
        let logged = self.append_unlogged(replica, &mut unlogged);
        result.and_then(|result| logged.map(|()| result))
    }

    /// Returns the condition for acknowledging the last change, which is that of a send. The tables are already durable,
    /// but a master that copies the lost end of its log from a slave applies the earlier changes in it again. `None` if
    /// there is nothing to wait for.
    pub fn ack_condition(&self, replica: &Replica) -> Option<AckCondition> {
        let (generation, end) = *self.last.lock();
        let condition = progress::ack_condition(replica, generation, end, Instant::now())?;
        let is_unflushed = self.is_enabled() && replica.store.flushed_offset() < end;
        (condition.replication.is_some() || is_unflushed).then_some(condition)
    }

    /// Logs the offsets that changed since the last call. After a failure, the next call retries them.
    ///
    /// # Errors
    /// The append failed, or this broker is no longer the master.
    pub fn log_offsets(&self, replica: &Replica, offsets: &Offsets) -> io::Result<()> {
        let mut unlogged = self.unlogged.lock();
        if self.ended.load(Ordering::SeqCst) {
            return Err(io::Error::other("this broker is no longer the master"));
        }
        if !self.is_enabled() {
            return Ok(());
        }

        self.append_unlogged(replica, &mut unlogged)?;
        // The gaps of a read history come before the offsets that pass them.
        self.log_subscriptions(replica, &offsets.subscriptions)?;
        self.log_changed_offsets(replica, offsets)
    }

    fn log_changed_offsets(&self, replica: &Replica, offsets: &Offsets) -> io::Result<()> {
        let changed = offsets.take_changed();
        let changes =
            changed.iter().map(|(key, queues)| Change::Offsets { key: key.clone(), queues: queues.clone() });
        self.append(replica, changes.collect())
            .inspect_err(|_| offsets.restore_changed(changed.into_iter().map(|(key, _)| key)))
    }

    fn log_subscriptions(&self, replica: &Replica, subscriptions: &Subscriptions) -> io::Result<()> {
        let changed = subscriptions.take_changed();
        let changes = changed
            .iter()
            .map(|(key, value)| Change::Subscription { key: key.clone(), value: value.clone() });
        self.append(replica, changes.collect())
            .inspect_err(|_| subscriptions.restore_changed(changed.into_iter().map(|(key, _)| key)))
    }

    /// Appends the changes that are not logged yet.
    fn append_unlogged(&self, replica: &Replica, unlogged: &mut Vec<Change>) -> io::Result<()> {
        if unlogged.is_empty() {
            return Ok(());
        }

        self.append(replica, unlogged.clone())?;
        unlogged.clear();
        Ok(())
    }

    fn append(&self, replica: &Replica, changes: Vec<Change>) -> io::Result<()> {
        // The role generation cannot end while the lock is held.
        let mut batch = internal_batch(replica.store.role_generation(), Purpose::Bookkeeping);
        for body in encode(changes)? {
            let queue = replica.system_queue(METADATA_TOPIC, 0);
            let record = replica.internal_record(METADATA_TOPIC, 0, &body);
            batch.push(queue, &record, 0, std::iter::empty());
        }
        if batch.is_empty() {
            return Ok(());
        }

        let Appended { failure, .. } = append_without_lease(replica, &mut batch, Instant::now());
        *self.last.lock() = (batch.role_generation(), replica.store.written());
        match failure {
            None => Ok(()),
            Some(e @ AppendError::Full(_)) => Err(io::Error::new(io::ErrorKind::StorageFull, e.to_string())),
            Some(e) => Err(io::Error::other(e.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Decoded, decode};
    use super::*;
    use std::sync::Arc;

    use protocol::message;
    use store::disk::faulty::{Fault, FaultyDisk};
    use store::disk::memory::MemoryDisk;

    use crate::server::broker::Broker;
    use crate::testing::broker;

    fn master() -> (FaultyDisk, Arc<Broker>, tempfile::TempDir) {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 30)));
        let broker = broker::open(dir.path(), Arc::new(disk.clone()), &[]);
        (disk, broker, dir)
    }

    fn change<T>(broker: &Broker, mutate: impl FnOnce(&mut Vec<Change>) -> io::Result<T>) -> io::Result<T> {
        broker.change(mutate)
    }

    fn logged_changes(broker: &Broker) -> Vec<Change> {
        let Some(queue) = broker.store.queue(METADATA_TOPIC, 0) else { return Vec::new() };
        let mut entries = Vec::new();
        while queue.next() > entries.len() as u64 {
            queue.entries(entries.len() as u64, 100, true, &mut entries).unwrap();
        }
        let changes = |entry: &store::Entry| {
            let bytes = broker.store.read_record(entry.physical).unwrap();
            let message::Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
            let Decoded { changes, unknown: None } = decode(record.body) else { panic!() };
            changes
        };
        entries.iter().flat_map(changes).collect()
    }

    fn deletion(end: u64) -> Change {
        Change::DeleteTopic { topic: "T".to_owned(), end }
    }

    fn offset(key: &str, offset: i64) -> Change {
        Change::Offsets { key: key.to_owned(), queues: Some([(0, offset)].into()) }
    }

    #[test]
    fn nothing_is_logged_before_a_slave_joins_or_without_changes() {
        let (_, broker, _dir) = master();
        let (log, offsets) = (&broker.metadata, &broker.offsets);
        let mutate = |n: u64| {
            move |changes: &mut Vec<Change>| {
                changes.push(deletion(n));
                Ok(n)
            }
        };
        assert_eq!(change(&broker, mutate(1)).unwrap(), 1);
        offsets.set("G", "T", 0, 5);
        log.log_offsets(&broker, &broker.offsets).unwrap();
        assert_eq!(logged_changes(&broker), []);
        assert!(log.enable(offsets) && !log.enable(offsets));
        change(&broker, mutate(2)).unwrap();
        change(&broker, |_| Ok(())).unwrap();
        log.log_offsets(&broker, &broker.offsets).unwrap();
        offsets.set("G", "U", 0, 6);
        log.log_offsets(&broker, &broker.offsets).unwrap();
        log.log_offsets(&broker, &broker.offsets).unwrap();
        assert_eq!(logged_changes(&broker), [deletion(2), offset("U@G", 6)]);
        let failed = change(&broker, |changes| {
            changes.push(deletion(3));
            io::Result::<()>::Err(io::ErrorKind::NotFound.into())
        });
        assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::NotFound);
        assert_eq!(logged_changes(&broker).last(), Some(&deletion(3)), "a partial change is logged too");
    }

    #[test]
    fn changes_are_logged_in_order() {
        let (_, broker, _dir) = master();
        broker.metadata.enable(&broker.offsets);
        let next = std::sync::atomic::AtomicU64::new(0);
        let mutate = |changes: &mut Vec<Change>| {
            changes.push(deletion(next.fetch_add(1, Ordering::SeqCst)));
            Ok(())
        };
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| (0..500).for_each(|_| change(&broker, mutate).unwrap()));
            }
        });
        assert_eq!(logged_changes(&broker), (0..2000).map(deletion).collect::<Vec<_>>());
    }

    #[test]
    fn full_disk_blocks_changes_and_unlogged_ones_are_appended_first() {
        let (disk, broker, _dir) = master();
        let (log, offsets) = (&broker.metadata, &broker.offsets);
        log.enable(offsets);
        disk.begin(Fault::NoSpace);
        let e = change(&broker, |changes| {
            changes.push(deletion(1));
            Ok(())
        })
        .unwrap_err();
        assert_eq!(e.kind(), io::ErrorKind::StorageFull, "{e}");
        let e = change::<()>(&broker, |_| panic!("nothing is changed while slaves wait for the last change"))
            .unwrap_err();
        assert_eq!(e.kind(), io::ErrorKind::StorageFull, "{e}");
        offsets.set("G", "T", 0, 5);
        assert!(log.log_offsets(&broker, &broker.offsets).is_err());
        disk.heal();
        change(&broker, |changes| {
            changes.push(deletion(2));
            Ok(())
        })
        .unwrap();
        log.log_offsets(&broker, &broker.offsets).unwrap();
        assert_eq!(logged_changes(&broker), [deletion(1), deletion(2), offset("T@G", 5)]);
    }
}
