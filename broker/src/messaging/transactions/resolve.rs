//! Tails the half topic on a master and resolves transactions. Each half message is resolved once: its resolution is in
//! the log before another can be accepted.

use std::collections::{BTreeMap, HashSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::codes::ResponseCode;
use protocol::message::{self, Decoded, NewRecord, Record, SYS_COMMITTED, SYS_TRANSACTION};
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_READER, HALF_TOPIC, OP_HALF_TOPIC};
use protocol::properties::{self, names};
use protocol::requests::EndTransaction;
use serde::{Deserialize, Serialize};
use store::{Batch, Purpose, RoleGeneration, Store};

use super::copies::Identity;
use super::half;
use super::open::{Checks, Half, Open, Schedule};
use super::origin::{self, Origin};
use crate::base::budget;
use crate::base::clock::{has_jumped, now_ms};
use crate::base::error::ResponseError;
use crate::base::share::Share;
use crate::catalog::state::Catalog;
use crate::catalog::tables::topics::read_write_topic;
use crate::log::cursor::{Cursor, each_record};
use crate::log::replica::Replica;
use crate::log::writes::acks::AckCondition;
use crate::log::writes::append::{self, Appended, append};
use crate::log::writes::copy::copy_to;
use crate::messaging::schedule::checkpoint::{self, Progress};
use crate::messaging::schedule::{pending, restore};
use crate::messaging::timer;

/// Maximum number of open transactions. Further half messages are rejected as busy.
const MAX_OPEN: usize = 1_000_000;
/// Minimum interval between checkpoints of changed progress, in ms.
const CHECKPOINT_INTERVAL_MS: u64 = 1_000;
/// Log growth that forces a checkpoint while a transaction is open. Bounds the log read during recovery.
const CHECKPOINT_INTERVAL_BYTES: u64 = 256 << 20;
/// How long to wait for a resolution that another thread is appending.
const RESOLUTION_TIMEOUT: Duration = Duration::from_secs(5);

/// The checkpoint of transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionProgress {
    /// All half messages before this queue offset are resolved.
    pub from: u64,
    /// Times of the recent check rounds of each producer group with open transactions.
    pub rounds: BTreeMap<String, Vec<i64>>,
    /// Resolutions were being written from this physical offset on, and may lack an op record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settling_from: Option<u64>,
}

impl Progress for TransactionProgress {
    const QUEUE: u32 = 1;
}

/// The outcome of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resolution {
    /// Consumers get the message.
    Commit,
    /// The producer cancelled the message.
    RollBack,
    /// It has reached `transactionCheckMax`. The message is moved to a system topic for administrators to inspect.
    Discard,
    /// Another copy of the half message was resolved, so this one delivers nothing.
    Superseded,
    /// Its topic was deleted here. Unlike a rollback, that says nothing about its copies.
    Orphaned,
}

/// State and counters of transactional messages.
#[derive(Default)]
pub struct Transactions {
    /// Set while this broker is the master.
    halves: Mutex<Option<Halves>>,
    /// Held while `halves` is loaded. A separate lock, so that only connections that need `halves` wait for the load.
    loading: Mutex<()>,
    /// Transactions committed since startup.
    pub committed: AtomicU64,
    /// Transactions rolled back since startup.
    pub rolled_back: AtomicU64,
    /// Transactions discarded since startup.
    pub discarded: AtomicU64,
}

/// The open transactions of one role generation.
struct Halves {
    generation: RoleGeneration,
    open: Open,
    /// Queue offset of the first half message not read yet.
    next: u64,
    /// Queue offsets of resolved half messages whose op record is not written yet.
    unlisted: Vec<u64>,
    checkpointed: TransactionProgress,
    /// When the last checkpoint was written, in ms since the Unix epoch.
    checkpointed_at: i64,
    checkpointed_end: u64,
    /// The clock at the last read of the half queue, for detecting jumps.
    clock_ms: i64,
}

impl Transactions {
    /// Enforces the limit on open transactions and writes the initial checkpoint if needed. Call it before storing a
    /// half message for `topic`. Without a `share`, the sender may use the whole limit.
    pub fn admit_half(
        &self,
        catalog: &Catalog,
        topic: &str,
        share: Option<Share>,
        generation: RoleGeneration,
    ) -> Result<(), ResponseError> {
        if let Some(Err(exceeded)) = self.with_loaded(|open| open.admit(MAX_OPEN, topic, share)) {
            let reason = budget::explain(exceeded);
            return Err(ResponseError::busy(format!(
                "at most {MAX_OPEN} transactions may be open{reason}; start their producers, or see gantry \
                 transaction list, and end some with gantry transaction commit or rollback"
            )));
        }
        begin(catalog, generation).map_err(ResponseError::failed)
    }

    /// Returns the number of open transactions.
    pub fn open(&self) -> usize {
        self.halves.lock().as_ref().map_or(0, |halves| halves.open.len())
    }

    /// Returns the age of the oldest open transaction, or zero if there is none.
    pub fn oldest_open_age(&self, now_ms: i64) -> Duration {
        let halves = self.halves.lock();
        let oldest_ms = halves.as_ref().and_then(|halves| halves.open.first_stored_at());
        Duration::from_millis(oldest_ms.map_or(0, |oldest_ms| (now_ms - oldest_ms).max(0) as u64))
    }

    /// Loads the open transactions from the log, once per role generation and only on a master. Blocks on disk I/O.
    pub fn begin_generation(&self, catalog: &Catalog, generation: RoleGeneration) -> io::Result<()> {
        let _loading = self.loading.lock();
        let is_loaded = self.halves.lock().as_ref().is_some_and(|halves| halves.generation == generation);
        if is_loaded || !catalog.is_master_in(generation) {
            return Ok(());
        }

        let loaded = Halves::recover(catalog, generation)?;
        let mut halves = self.halves.lock();
        // Checked under the lock, so that nothing is installed after `end_generation`.
        if catalog.is_master_in(generation) {
            *halves = Some(loaded);
        }
        Ok(())
    }

    /// Writes a final checkpoint and drops the state when the broker stops being the master. Call it before
    /// [`Store::end_role_generation`], which would reject that write.
    pub fn end_generation(&self, catalog: &Catalog) {
        if let Some(mut halves) = self.halves.lock().take()
            && let Err(e) = halves.write_checkpoint(catalog, now_ms())
        {
            tracing::info!(
                "final checkpoint of transactions not written, they will be recovered from the log: {e}"
            );
        }
    }

    /// Applies the commit or rollback of the producer at `address`. A duplicate changes nothing.
    pub fn end(
        &self,
        catalog: &Catalog,
        r: &EndTransaction<'_>,
        address: SocketAddr,
    ) -> Result<Option<AckCondition>, ResponseError> {
        let resolution = match r.commit_or_rollback & SYS_TRANSACTION {
            SYS_COMMITTED => Resolution::Commit,
            SYS_TRANSACTION => Resolution::RollBack,
            _ => {
                // The state is unknown, so another check follows.
                if r.from_check {
                    self.with_loaded(|open| find(open, r).map(|physical| open.on_answered(physical)));
                }
                return Ok(None);
            }
        };

        let physical = self.with_open(catalog, |open| find(open, r))??;

        // If a failover lost the end of the log, another half message may be at this offset.
        let bytes = catalog.store.read_record(physical).map_err(ResponseError::failed)?;
        let ids = [r.msg_id.as_deref(), r.transaction_id.as_deref()];
        let is_named =
            |half: &Record<'_>| half.matches_ids(&ids) || origin::as_first_stored(half).matches_ids(&ids);
        let half = match message::decode(&bytes, bytes.len()) {
            Decoded::Record(half) if is_named(&half) => half,
            _ => return Err(ResponseError::failed(format!("The transaction at {physical} is another one"))),
        };

        if resolution == Resolution::RollBack
            && r.from_check
            && let Some(doubt) = self.with_open(catalog, |open| open.on_rollback(&half, address))?
        {
            return Err(ResponseError::failed(format!(
                "the rollback does not count, because this producer {doubt}; if applications share the producer \
                 group {}, give each its own",
                r.producer_group
            )));
        }

        // By its origin, because it may have been copied forward since it was found.
        self.resolve(catalog, Origin::of(&half).physical, resolution).map_err(ResponseError::failed)
    }

    /// Returns where a half message is that was first stored at a physical offset. Blocks on disk I/O.
    pub(crate) fn locate(&self, catalog: &Catalog, physical: u64) -> Result<u64, ResponseError> {
        self.with_open(catalog, |open| open.locate(physical))
    }

    /// Appends a copy of each of these half messages that is still open, and lets the copy take its place. The lock is held
    /// throughout, so that a resolution finds exactly one of the two. Blocks on disk I/O.
    pub(super) fn replace_with_copies(&self, catalog: &Catalog, records: &[Record<'_>]) -> io::Result<()> {
        self.halves.lock().as_mut().map_or(Ok(()), |halves| halves.replace_with_copies(catalog, records))
    }

    /// Commits a half message unless it is resolved. On return, its resolution is in the log. Blocks on disk I/O.
    pub(crate) fn commit_if_open(&self, catalog: &Catalog, physical: u64) -> Result<(), ResponseError> {
        let began = Instant::now();
        while self.is_open(catalog, physical)? {
            if began.elapsed() >= RESOLUTION_TIMEOUT {
                return Err(ResponseError::busy(format!(
                    "the transaction at {physical} is still being resolved"
                )));
            }
            self.resolve(catalog, physical, Resolution::Commit).map_err(ResponseError::failed)?;
            std::thread::yield_now();
        }
        Ok(())
    }

    /// Writes a resolution, unless the half message already has one. A commit or rollback ends its open copies too.
    pub(super) fn resolve(
        &self,
        catalog: &Catalog,
        physical: u64,
        resolution: Resolution,
    ) -> io::Result<Option<AckCondition>> {
        let end = catalog.store.written();
        let claim = self.halves.lock().as_mut().and_then(|halves| halves.claim(physical, resolution, end));
        claim.map_or(Ok(None), |claim| self.complete(catalog, &claim, resolution))
    }

    /// Like [`Transactions::resolve`], but fails if the half message already has a resolution.
    pub(super) fn resolve_or_reject(
        &self,
        catalog: &Catalog,
        physical: u64,
        resolution: Resolution,
    ) -> Result<Option<AckCondition>, ResponseError> {
        let end = catalog.store.written();
        let claim = self.halves.lock().as_mut().and_then(|halves| halves.claim(physical, resolution, end));
        let claim = claim.ok_or_else(|| not_open(physical))?;
        self.complete(catalog, &claim, resolution).map_err(ResponseError::failed)
    }

    /// Writes the resolution of claimed half messages, and releases the claim.
    fn complete(
        &self,
        catalog: &Catalog,
        claim: &Claim,
        resolution: Resolution,
    ) -> io::Result<Option<AckCondition>> {
        let written = write(catalog, claim, resolution);
        if written.is_ok() {
            self.counter(resolution).inspect(|counter| _ = counter.fetch_add(1, Ordering::Relaxed));
        }

        let mut halves = self.halves.lock();
        let Some(halves) = halves.as_mut().filter(|halves| halves.generation == claim.generation) else {
            return written.map(|w| w.ack_condition);
        };
        match written {
            Ok(Written { ack_condition, is_listed }) => {
                claim.physicals.iter().for_each(|physical| halves.open.finish_resolving(*physical));
                halves.unlisted.extend(claim.offsets.iter().filter(|_| !is_listed));
                Ok(ack_condition)
            }
            Err(e) => {
                claim.physicals.iter().for_each(|physical| halves.open.put_back(*physical));
                Err(e)
            }
        }
    }

    fn counter(&self, resolution: Resolution) -> Option<&AtomicU64> {
        match resolution {
            Resolution::Commit => Some(&self.committed),
            Resolution::RollBack | Resolution::Orphaned => Some(&self.rolled_back),
            Resolution::Discard => Some(&self.discarded),
            Resolution::Superseded => None,
        }
    }

    /// Reads new half messages and writes a checkpoint if one is due. Returns a cursor to wait on when idle, or `None`
    /// if the role generation has ended.
    pub fn poll(&self, catalog: &Catalog, now_ms: i64) -> Option<io::Result<Option<Cursor>>> {
        let mut halves = self.halves.lock();
        let halves = halves.as_mut().filter(|halves| halves.generation == catalog.store.role_generation())?;
        Some(halves.poll(catalog, now_ms))
    }

    /// Records which producer groups received their checks.
    pub(super) fn on_checked(&self, groups: HashSet<Arc<str>>, now_ms: i64, schedule: Schedule) {
        if let Some(halves) = &mut *self.halves.lock() {
            halves.open.on_checked(groups.into_iter(), now_ms, schedule);
        }
    }

    /// Returns whether the half message at a physical offset is unresolved. Blocks on disk I/O.
    pub(crate) fn is_open(&self, catalog: &Catalog, physical: u64) -> Result<bool, ResponseError> {
        self.with_open(catalog, |open| {
            let physical = open.locate(physical);
            open.get(physical).is_some() || open.is_resolving(physical)
        })
    }

    /// Runs `act` on the up-to-date set of open transactions. May block on disk I/O.
    pub(super) fn with_open<T>(
        &self,
        catalog: &Catalog,
        act: impl FnOnce(&mut Open) -> T,
    ) -> Result<T, ResponseError> {
        // A new master serves requests before its check task has started.
        self.begin_generation(catalog, catalog.store.role_generation()).map_err(ResponseError::failed)?;

        let mut halves = self.halves.lock();
        let halves = halves.as_mut().ok_or_else(ResponseError::no_longer_master)?;
        halves.catch_up(catalog).map_err(ResponseError::failed)?;
        Ok(act(&mut halves.open))
    }

    /// Runs `act` on the open transactions read so far. Returns `None` if they are not loaded.
    pub(super) fn with_loaded<T>(&self, act: impl FnOnce(&mut Open) -> T) -> Option<T> {
        self.halves.lock().as_mut().map(|halves| act(&mut halves.open))
    }

    /// Returns the producer group of an unresolved half message.
    pub(super) fn group_of(&self, physical: u64) -> Option<Arc<str>> {
        Some(self.halves.lock().as_ref()?.open.get(physical)?.group.clone())
    }
}

/// Returns the physical offset of the open half message that a resolution names.
fn find(open: &Open, r: &EndTransaction<'_>) -> Result<u64, ResponseError> {
    if r.commit_log_offset == EndTransaction::BY_ID {
        let topic = &*r.producer_group;
        let id = r.msg_id.as_deref().unwrap_or("");
        let is_open = |physical: &u64| open.get(*physical).is_some_and(|half| *half.group == *topic);
        return open.proxied.find(topic, id).find(is_open).ok_or_else(|| {
            let remark =
                format!("topic {topic:.200} has no open transaction {id:.200}; it may be resolved already");
            ResponseError::new(ResponseCode::TRANSACTION_FAILED, remark)
        });
    }

    let named = r.commit_log_offset as u64;
    let physical = open.locate(named);
    let half = open.get(physical).ok_or_else(|| not_open(named))?;
    if *half.group != *r.producer_group {
        return Err(ResponseError::failed("The producer group wrong"));
    }
    let queue_offset = if physical == named { half.offset } else { half.origin.queue_offset };
    if queue_offset as i64 != r.tran_state_table_offset {
        return Err(ResponseError::failed("The transaction state table offset wrong"));
    }
    Ok(physical)
}

/// Returns the error for a half message that is not open.
pub(super) fn not_open(physical: u64) -> ResponseError {
    ResponseError::failed(format!("no transaction is open at {physical}: it is already resolved"))
}

/// Ensures that a checkpoint precedes all half messages. For a Java master's log it starts at that master's committed
/// offset.
fn begin(catalog: &Catalog, generation: RoleGeneration) -> io::Result<()> {
    checkpoint::begin(catalog, generation, || {
        Ok(TransactionProgress { from: first_without_checkpoint(catalog), ..TransactionProgress::default() })
    })
}

/// Returns the queue offset of the first half message that may be open in a log without a checkpoint.
pub(crate) fn first_without_checkpoint(catalog: &Catalog) -> u64 {
    catalog.offsets.get(HALF_READER, HALF_TOPIC, 0).unwrap_or(0).max(0) as u64
}

/// The half messages that one resolution ends, taken out of the open ones while it is written.
struct Claim {
    generation: RoleGeneration,
    /// The physical offset of the resolved half message, followed by those of its copies.
    physicals: Vec<u64>,
    /// Their queue offsets.
    offsets: Vec<u64>,
    /// How often the resolved half message was checked.
    checks: usize,
    /// Set if the resolution also applies to copies that are not here.
    identity: Option<Identity>,
}

impl Halves {
    /// Claims a half message and its copies for a resolution that is written at or after the physical offset `end`.
    fn claim(&mut self, physical: u64, resolution: Resolution, end: u64) -> Option<Claim> {
        let physical = self.open.locate(physical);
        let half = self.open.take(physical, end)?;
        let is_producers = matches!(resolution, Resolution::Commit | Resolution::RollBack);
        let mut claim = Claim {
            generation: self.generation,
            physicals: vec![physical],
            offsets: vec![half.offset],
            checks: half.checks.count,
            identity: half.identity.filter(|_| is_producers),
        };

        for copy in claim.identity.map(|identity| self.open.copies_of(&identity)).unwrap_or_default() {
            claim.offsets.extend(self.open.take(copy, end).map(|half| half.offset));
            claim.physicals.push(copy);
        }
        Some(claim)
    }

    /// A copy refers to its source, as a commit does. So a recovery finds the source resolved even without an op record.
    fn replace_with_copies(&mut self, catalog: &Catalog, records: &[Record<'_>]) -> io::Result<()> {
        let mut batch = append::internal_batch(self.generation, Purpose::Delivery);
        let mut sources = Vec::new();
        for record in records {
            let physical = record.physical_offset as u64;
            if is_orphan(&catalog.store, record) {
                // A copy would count as a message of the next topic with that name.
                self.unlisted.extend(self.open.remove(physical).map(|half| half.offset));
            } else if self.open.get(physical).is_some() {
                push_copy(catalog, &mut batch, record);
                sources.push(physical);
            }
        }
        if sources.is_empty() {
            return Ok(());
        }

        let Appended { failure, .. } = append(catalog, &mut batch, Instant::now());
        let mut replaced = Vec::new();
        for (number, source) in sources.into_iter().enumerate() {
            let Some(copy) = batch.stored(number).map(|stored| stored.physical) else { continue };
            let half = self.open.remove(source).expect("the lock has kept it open");
            self.unlisted.push(half.offset);
            replaced.push((copy, half));
        }

        self.catch_up(catalog)?;
        for (copy, half) in replaced {
            self.open.continue_checks(copy, half);
        }
        failure.map_or(Ok(()), |e| Err(io::Error::other(e)))
    }

    fn recover(catalog: &Catalog, generation: RoleGeneration) -> io::Result<Halves> {
        let store = &catalog.store;
        if store.queue(HALF_TOPIC, 0).is_some_and(|queue| queue.next() > 0) {
            begin(catalog, generation)?;
        }

        let checkpointed = checkpoint::last::<TransactionProgress>(store)?.unwrap_or_default();
        let mut halves = Halves {
            generation,
            open: Open::with_rounds(&checkpointed.progress.rounds),
            next: store
                .queue(HALF_TOPIC, 0)
                .map_or(Ok(0), |queue| checkpointed.limit(&queue, checkpointed.progress.from))?,
            unlisted: Vec::new(),
            checkpointed: checkpointed.progress,
            checkpointed_at: 0,
            checkpointed_end: checkpointed.end,
            // Forces a time correction, because the previous master's clock may have been wrong.
            clock_ms: i64::MAX,
        };

        halves.catch_up(catalog)?;
        let Some((first, _)) = halves.open.first() else { return Ok(halves) };
        let listed = listed_since(store, first)?;
        halves.open.retain(|half| !listed.contains(&half.offset));

        // Find half messages that were committed or copied forward, but whose op record was not written.
        let unlisted = halves.checkpointed.settling_from.unwrap_or(checkpointed.at);
        for physical in checkpoint::referenced_since(store, first.max(unlisted))? {
            halves.unlisted.extend(halves.open.remove(physical).map(|half| half.offset));
        }
        Ok(halves)
    }

    /// Reads the half messages appended since the last call.
    fn catch_up(&mut self, replica: &Replica) -> io::Result<()> {
        let Some(queue) = replica.store.queue(HALF_TOPIC, 0) else { return Ok(()) };
        let end = queue.next();
        let now_ms = replica.store.now_ms();
        if has_jumped(std::mem::replace(&mut self.clock_ms, now_ms), now_ms) {
            self.open.correct_times(now_ms);
        }

        let default_ms = replica.config.transactions.timeout.as_millis() as i64;
        let mut last: Option<Arc<str>> = None;
        each_record(&replica.store, &queue, self.next..end, |record| {
            let name = properties::get(record.properties, names::PRODUCER_GROUP).unwrap_or("");
            // Usually the same group as the previous record, so reuse the allocation.
            let group = last.take().filter(|group| **group == *name).unwrap_or_else(|| name.into());
            last = Some(group.clone());

            let offset = record.queue_offset as u64;
            let origin = Origin::of(record);
            let stored_at = origin.stored_at;
            let due = stored_at.saturating_add(half::check_delay_ms(record.properties, default_ms));
            let holder =
                self.open.holder_of(properties::get(record.properties, names::REAL_TOPIC).unwrap_or(""));
            let identity = Identity::of(record);
            let mut half = Half {
                offset,
                origin,
                stored_at,
                due,
                group,
                identity,
                holder,
                checks: Checks::default(),
                corrected_ms: 0,
            };
            half.correct_times(now_ms);

            self.open.insert(record.physical_offset as u64, half);
            self.open.sent_topics.record(record);
            if let Some((message_id, client_id)) = half::proxied_ids(record.properties) {
                self.open.proxied.insert(record.physical_offset as u64, name, message_id, client_id);
            }
            self.next = offset + 1;
            Ok(())
        })
    }

    fn poll(&mut self, catalog: &Catalog, now_ms: i64) -> io::Result<Option<Cursor>> {
        self.catch_up(catalog)?;

        let log_has_grown =
            catalog.store.written().saturating_sub(self.checkpointed_end) >= CHECKPOINT_INTERVAL_BYTES;
        let has_changed = self.progress() != self.checkpointed;
        // `abs_diff` also handles a clock that went back.
        let interval_elapsed = now_ms.abs_diff(self.checkpointed_at) >= CHECKPOINT_INTERVAL_MS;
        if has_changed && interval_elapsed || !self.open.is_empty() && log_has_grown {
            self.write_checkpoint(catalog, now_ms)?;
        }

        let is_idle =
            self.open.is_empty() && self.unlisted.is_empty() && self.progress() == self.checkpointed;
        Ok(is_idle.then(|| Cursor::new(HALF_TOPIC, 0, self.next)))
    }

    fn progress(&self) -> TransactionProgress {
        TransactionProgress {
            from: self.open.oldest().unwrap_or(self.next),
            rounds: self.open.rounds(),
            settling_from: self.open.resolving_from(),
        }
    }

    /// Writes the missing op records, then a checkpoint that relies on them.
    fn write_checkpoint(&mut self, catalog: &Catalog, now_ms: i64) -> io::Result<()> {
        if !self.unlisted.is_empty() {
            append::append_internal(catalog, self.generation, |batch| {
                push_op_record(catalog, batch, &self.unlisted, None)
            })?;
            self.unlisted.clear();
        }

        let progress = self.progress();
        if progress != self.checkpointed || !self.open.is_empty() {
            checkpoint::write(catalog, self.generation, &progress)?;
            self.checkpointed_end = catalog.store.written();
        }

        // Java slaves resume from this offset, and tools derive the half message backlog from it.
        catalog.offsets.set(HALF_READER, HALF_TOPIC, 0, progress.from as i64);
        self.checkpointed = progress;
        self.checkpointed_at = now_ms;
        Ok(())
    }
}

/// Returns the queue offsets of the half messages that op records list from a physical offset on.
pub(crate) fn listed_since(store: &Store, physical: u64) -> io::Result<HashSet<u64>> {
    let mut listed = HashSet::new();
    if let Some(queue) = store.queue(OP_HALF_TOPIC, 0) {
        let from = checkpoint::partition_point(&queue, |entry| entry.physical < physical)?;
        each_record(store, &queue, from..queue.next(), |record| {
            listed.extend(half::decode_resolved(record.body));
            Ok(())
        })?;
    }
    Ok(listed)
}

/// A resolution that is in the log.
struct Written {
    ack_condition: Option<AckCondition>,
    /// Whether its op record was stored too.
    is_listed: bool,
}

/// Appends the message that a resolution produces, if any, followed by its op record.
fn write(catalog: &Catalog, claim: &Claim, resolution: Resolution) -> io::Result<Written> {
    let physical = claim.physicals[0];
    let checks = claim.checks;
    let mut batch = append::internal_batch(claim.generation, Purpose::Delivery);
    let bytes = catalog.store.read_record(physical).map_err(io::Error::other)?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else {
        return Err(io::ErrorKind::InvalidData.into());
    };

    let is_topic_deleted = is_orphan(&catalog.store, &record);
    let due_ms = half::delivery_time(record.properties, Origin::of(&record).stored_at);
    let properties = origin::strip(record.properties);
    let properties = match resolution {
        Resolution::Commit => half::for_clients(&properties, checks),
        // The sender stays in a discarded message, because its checks can be resumed.
        _ => half::with_checks(&properties, checks),
    };
    let record = Record { properties: &properties, ..record };

    match resolution {
        // A delivery or a copy would count as a message of the next topic with that name.
        _ if is_topic_deleted => {}
        Resolution::Commit => match due_ms.filter(|due_ms| *due_ms > catalog.store.now_ms()) {
            Some(due_ms) if catalog.config.timers.enabled => {
                timer::push_committed(catalog, &mut batch, &record, due_ms)?
            }
            _ => _ = restore::push(catalog, &mut batch, &record, SYS_COMMITTED),
        },
        Resolution::RollBack | Resolution::Superseded | Resolution::Orphaned => {}
        Resolution::Discard => push_discarded(catalog, &mut batch, &record)?,
    }
    push_op_record(catalog, &mut batch, &claim.offsets, claim.identity)?;

    let Appended { ack_condition, failure, .. } = append(catalog, &mut batch, Instant::now());
    let is_stored = |number: usize| batch.stored(number).is_some() || batch.queue(number).is_removed();
    if !is_stored(0) {
        return Err(failure.map_or_else(|| io::ErrorKind::NotFound.into(), io::Error::other));
    }
    Ok(Written { ack_condition, is_listed: batch.stored(batch.len() - 1).is_some() })
}

/// Returns whether the topic of a half message was deleted after the producer had sent it.
pub(super) fn is_orphan(store: &Store, half: &Record<'_>) -> bool {
    pending::target(half).is_some_and(|(topic, _)| store.is_dropped(topic, Origin::of(half).physical))
}

/// Adds a copy of a half message that replaces it. It keeps the store host, which is a part of the origin's offset id.
fn push_copy(replica: &Replica, batch: &mut Batch, half: &Record<'_>) {
    let properties = Origin::of(half).add_to(half.properties);
    let copy = NewRecord {
        properties: &properties,
        prepared_transaction_offset: half.physical_offset,
        ..copy_to(half, HALF_TOPIC, 0)
    };
    append::push(batch, replica.system_queue(HALF_TOPIC, 0), &copy);
}

/// Adds an op record in Java's format that lists these half messages as resolved. With an `identity`, copies that are not
/// listed can find it.
pub(crate) fn push_op_record(
    replica: &Replica,
    batch: &mut Batch,
    offsets: &[u64],
    identity: Option<Identity>,
) -> io::Result<()> {
    let queue = replica.system_queue(OP_HALF_TOPIC, 0);
    let body = half::encode_resolved(offsets);
    let mut tags = String::new();
    properties::push(&mut tags, names::TAGS, half::OP_TAG);
    identity.inspect(|identity| identity.describe_resolution(&mut tags));
    let record =
        NewRecord { properties: &tags, ..replica.internal_record(OP_HALF_TOPIC, 0, body.as_bytes()) };
    append::push(batch, queue, &record);
    Ok(())
}

/// Adds a copy of a discarded half message to [`CHECK_MAX_TIME_TOPIC`], where administrators can read it.
fn push_discarded(catalog: &Catalog, batch: &mut Batch, record: &Record<'_>) -> io::Result<()> {
    if catalog.topics.get(CHECK_MAX_TIME_TOPIC).is_none() {
        // Clients can read the queue only if its topic exists.
        let topic = read_write_topic(CHECK_MAX_TIME_TOPIC, 1);
        catalog.put_topic_if_absent(topic).map_err(|error| io::Error::other(error.remark))?;
    }

    let queue = catalog.system_queue(CHECK_MAX_TIME_TOPIC, 0);
    let copy = NewRecord {
        store_host: catalog.address(),
        prepared_transaction_offset: record.physical_offset,
        ..copy_to(record, CHECK_MAX_TIME_TOPIC, 0)
    };
    append::push(batch, queue, &copy);
    Ok(())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use protocol::bodies::topic_config::TopicConfig;
    use std::path::Path;

    use store::disk::memory::MemoryDisk;

    use crate::server::broker::Broker;
    use crate::testing::broker;

    const COMMIT: i32 = SYS_COMMITTED;
    const ROLL_BACK: i32 = SYS_TRANSACTION;

    pub fn open(dir: &Path) -> Arc<Broker> {
        open_with(dir, &[])
    }

    pub fn open_with(dir: &Path, settings: &[(&str, &str)]) -> Arc<Broker> {
        let broker = broker::open(dir, Arc::new(MemoryDisk::new(64 << 20)), settings);
        broker.topics.put(TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }, 1).unwrap();
        broker
    }

    pub fn put_half(broker: &Broker, body: &str) {
        put_half_with(broker, body, "");
    }

    pub fn put_half_with(broker: &Broker, body: &str, more_properties: &str) {
        let generation = broker.store.role_generation();
        broker.transactions.admit_half(broker, "T", None, generation).unwrap();
        let properties =
            half::properties("T", 0, &format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P\u{2}{more_properties}"));
        let queue = broker.store.queue_or_create(HALF_TOPIC, 0).unwrap();
        let record = NewRecord { properties: &properties, ..NewRecord::of(HALF_TOPIC, 0, body.as_bytes()) };
        let mut batch = append::internal_batch(generation, Purpose::Delivery);
        append::push(&mut batch, queue, &record);
        assert_eq!(append(broker, &mut batch, Instant::now()).stored, 1);
    }

    /// Ends every transaction as `resolution` specifies, and returns how many requests were accepted.
    fn end_all(broker: &Broker, resolution: impl Fn(usize) -> i32) -> usize {
        let mut taken = 0;
        for (number, (entry, _)) in records(broker, HALF_TOPIC).into_iter().enumerate() {
            let end = EndTransaction {
                from_check: false,
                producer_group: "P".into(),
                tran_state_table_offset: entry.queue_offset as i64,
                commit_log_offset: entry.physical as i64,
                commit_or_rollback: resolution(number),
                msg_id: None,
                transaction_id: None,
            };
            taken += broker.transactions.end(broker, &end, broker.address()).is_ok() as usize;
        }
        taken
    }

    /// Drops the state in memory, as a kill does, and loads it from the log.
    fn reload(broker: &Broker) {
        *broker.transactions.halves.lock() = None;
        broker.transactions.begin_generation(broker, broker.store.role_generation()).unwrap();
    }

    fn records(broker: &Broker, topic: &str) -> Vec<(store::Entry, String)> {
        let Some(queue) = broker.store.queue(topic, 0) else { return Vec::new() };
        let mut entries = Vec::new();
        queue.entries(0, usize::MAX, true, &mut entries).unwrap();
        let body = |entry: store::Entry| {
            let bytes = broker.store.read_record(entry.physical).unwrap();
            let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
            (entry, String::from_utf8(record.body.to_vec()).unwrap())
        };
        entries.into_iter().map(body).collect()
    }

    fn bodies(broker: &Broker, topic: &str) -> Vec<String> {
        let mut bodies: Vec<_> = records(broker, topic).into_iter().map(|(_, body)| body).collect();
        bodies.sort();
        bodies
    }

    fn log_and_record_ends(broker: &Broker) -> (Vec<u8>, Vec<usize>) {
        let mut log = Vec::new();
        while (log.len() as u64) < broker.store.written() {
            broker.store.read_log(log.len() as u64, usize::MAX, true, &mut log).unwrap();
        }

        let mut ends = vec![0];
        while let Decoded::Record(record) = message::decode(&log[ends[ends.len() - 1]..], log.len()) {
            ends.push(ends[ends.len() - 1] + record.total_size);
        }
        (log, ends)
    }

    fn copy_all_forward(broker: &Broker) {
        let transactions = &broker.transactions;
        transactions.with_open(broker, |_| ()).unwrap();
        let physicals =
            transactions.with_loaded(|open| Vec::from_iter(open.halves_from(0).map(|(at, _)| at)));
        let read =
            Vec::from_iter(physicals.unwrap().into_iter().map(|at| broker.store.read_record(at).unwrap()));
        let halves = Vec::from_iter(read.iter().map(|bytes| match message::decode(bytes, bytes.len()) {
            Decoded::Record(half) => half,
            _ => panic!(),
        }));
        transactions.replace_with_copies(broker, &halves).unwrap();
    }

    #[test]
    fn a_half_message_that_is_copied_forward_ends_once_by_its_first_offsets_for_any_log_prefix() {
        let dir = tempfile::tempdir().unwrap();
        let first = open(dir.path());
        put_half(&first, "paid");
        put_half(&first, "not paid");
        let sent_end = first.store.written() as usize;
        for has_checkpoint in [false, true, false] {
            copy_all_forward(&first);
            if has_checkpoint {
                first.transactions.poll(&first, now_ms()).unwrap().unwrap();
            }
        }
        assert_eq!((records(&first, HALF_TOPIC).len(), first.transactions.open()), (8, 2));

        let (log, ends) = log_and_record_ends(&first);
        for end in ends.into_iter().filter(|end| *end >= sent_end) {
            let next = open(dir.path());
            next.store.append_log(0, &log[..end], &mut |_, _| ()).unwrap();
            reload(&next);
            assert_eq!(next.transactions.open(), 2, "a log cut at {end}");

            // The offsets of all copies are tried too, and would commit.
            let accepted = end_all(&next, |number| if number == 1 { ROLL_BACK } else { COMMIT });
            assert_eq!((accepted, bodies(&next, "T")), (2, vec!["paid".to_owned()]), "a log cut at {end}");
            let delivery = next.store.read_record(records(&next, "T")[0].0.physical).unwrap();
            assert!(!String::from_utf8_lossy(&delivery).contains(names::TRANSACTION_ORIGIN));

            reload(&next);
            assert_eq!(next.transactions.open(), 0, "a log cut at {end}");
        }
    }

    #[test]
    fn a_half_message_of_a_deleted_topic_is_not_copied_forward() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        put_half(&broker, "x");
        broker.store.queue_or_create("T", 0).unwrap();
        broker.store.delete_topic("T").unwrap();

        copy_all_forward(&broker);
        assert_eq!((records(&broker, HALF_TOPIC).len(), broker.transactions.open()), (1, 0));
    }

    #[test]
    fn each_half_message_is_resolved_once_for_any_log_prefix() {
        let dir = tempfile::tempdir().unwrap();
        let first = open(dir.path());
        first.transactions.begin_generation(&first, first.store.role_generation()).unwrap();
        let decided = |number: usize| [COMMIT, ROLL_BACK, 0][number % 3];
        for round in 0..3 {
            (0..3).for_each(|number| put_half(&first, &format!("{}", round * 3 + number)));
            end_all(&first, decided);
            if round == 1 {
                first
                    .transactions
                    .halves
                    .lock()
                    .as_mut()
                    .unwrap()
                    .write_checkpoint(&first, now_ms())
                    .unwrap();
            }
        }
        assert_eq!(bodies(&first, "T"), ["0", "3", "6"]);
        let counted = [&first.transactions.committed, &first.transactions.rolled_back];
        assert_eq!(counted.map(|counter| counter.load(Ordering::Relaxed)), [3, 3]);
        let (log, ends) = log_and_record_ends(&first);
        for end in ends {
            let next = open(dir.path());
            next.store.append_log(0, &log[..end], &mut |_, _| ()).unwrap();
            next.transactions.begin_generation(&next, next.store.role_generation()).unwrap();
            // Producers repeat their earlier decisions.
            end_all(&next, decided);
            let halves = records(&next, HALF_TOPIC).len();
            let committed: Vec<_> = (0..halves).filter(|n| n % 3 == 0).map(|n| n.to_string()).collect();
            assert_eq!(bodies(&next, "T"), committed, "a log cut at {end}");
            // Only the undecided transactions can still be committed.
            assert_eq!(end_all(&next, |_| COMMIT), halves / 3, "a log cut at {end}");
            assert_eq!(next.transactions.open(), 0);
        }
    }

    #[test]
    fn transaction_stays_open_until_its_resolution_is_in_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let transactions = &broker.transactions;
        transactions.begin_generation(&broker, broker.store.role_generation()).unwrap();
        put_half(&broker, "x");
        let physical = records(&broker, HALF_TOPIC)[0].0.physical;
        transactions.halves.lock().as_mut().unwrap().catch_up(&broker).unwrap();
        assert!(transactions.oldest_open_age(now_ms() + 60_000) >= Duration::from_secs(60));
        broker.store.end_role_generation();
        assert!(transactions.resolve(&broker, physical, Resolution::Discard).is_err());
        assert_eq!((transactions.discarded.load(Ordering::Relaxed), transactions.open()), (0, 1));
        transactions.begin_generation(&broker, broker.store.role_generation()).unwrap();
        transactions.resolve(&broker, physical, Resolution::Discard).unwrap();
        assert_eq!((transactions.discarded.load(Ordering::Relaxed), transactions.open()), (1, 0));
        assert_eq!(transactions.oldest_open_age(now_ms()), Duration::ZERO);
    }

    #[test]
    fn commit_concurrent_with_a_checkpoint_is_not_repeated() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let generation = broker.store.role_generation();
        broker.transactions.begin_generation(&broker, generation).unwrap();
        ["stays open", "paid"].iter().for_each(|body| put_half(&broker, body));
        let physical = records(&broker, HALF_TOPIC)[1].0.physical;
        {
            let mut halves = broker.transactions.halves.lock();
            let halves = halves.as_mut().unwrap();
            halves.catch_up(&broker).unwrap();
            halves.open.take(physical, broker.store.written()).unwrap();
            // The message is in the log, but there was no space for its op record.
            let bytes = broker.store.read_record(physical).unwrap();
            let Decoded::Record(half) = message::decode(&bytes, bytes.len()) else { panic!() };
            let mut batch = append::internal_batch(generation, Purpose::Delivery);
            restore::push(&broker, &mut batch, &half, SYS_COMMITTED).unwrap();
            assert_eq!(append(&broker, &mut batch, Instant::now()).stored, 1);
            halves.write_checkpoint(&broker, 1).unwrap();
        }
        reload(&broker);
        assert_eq!(broker.transactions.open(), 1, "as after a kill");
    }

    #[test]
    fn a_commit_is_accepted_before_the_check_task_has_loaded_the_transactions() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        ["paid", "open"].iter().for_each(|body| put_half(&broker, body));
        assert_eq!(end_all(&broker, |number| [COMMIT, 0][number]), 2);
        assert_eq!(bodies(&broker, "T"), ["paid"]);
        // The task starts while the second transaction is being ended. Loading again would reopen it.
        let physical = records(&broker, HALF_TOPIC)[1].0.physical;
        broker.transactions.with_open(&broker, |open| open.take(physical, 0)).unwrap().unwrap();
        broker.transactions.begin_generation(&broker, broker.store.role_generation()).unwrap();
        assert_eq!(end_all(&broker, |_| COMMIT), 0);
    }

    #[test]
    fn transactions_are_not_loaded_for_an_ended_generation() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let generation = broker.store.role_generation();
        put_half(&broker, "x");
        broker.store.end_role_generation();
        broker.transactions.begin_generation(&broker, generation).unwrap();
        assert_eq!(broker.transactions.open(), 0);
    }

    #[test]
    fn resolution_with_wrong_group_or_offset_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        broker.transactions.begin_generation(&broker, broker.store.role_generation()).unwrap();
        put_half(&broker, "x");
        let (entry, _) = records(&broker, HALF_TOPIC).remove(0);
        let end = |group: &'static str, offset, physical| {
            let end = EndTransaction {
                from_check: false,
                producer_group: group.into(),
                tran_state_table_offset: offset,
                commit_log_offset: physical,
                commit_or_rollback: COMMIT,
                msg_id: None,
                transaction_id: None,
            };
            broker.transactions.end(&broker, &end, broker.address()).map(drop).map_err(|e| e.remark)
        };
        let physical = entry.physical as i64;
        assert_eq!(end("Q", 0, physical), Err("The producer group wrong".to_owned()));
        assert_eq!(end("P", 1, physical), Err("The transaction state table offset wrong".to_owned()));
        assert!(end("P", 0, -1).is_err());
        assert_eq!((end("P", 0, physical), bodies(&broker, "T").len()), (Ok(()), 1));
    }

    thread_local!(static CLOCK_MS: std::cell::Cell<i64> = const { std::cell::Cell::new(0) });

    #[test]
    fn halves_and_rounds_from_a_clock_that_was_ahead_neither_delay_checks_nor_replace_them() {
        const NOW: i64 = 1_800_000_000_000;
        const AHEAD: i64 = NOW + 31_536_000_000;
        let limits = Some(super::super::open::CheckLimits { max_checks: 1, max_age_ms: i64::MAX });
        let schedule = Schedule { interval_ms: 30_000, limits };
        for is_restarted in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            let broker = broker::open_with_clock(dir.path(), || CLOCK_MS.get());
            broker
                .topics
                .put(TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }, 1)
                .unwrap();
            let (transactions, generation) = (&broker.transactions, broker.store.role_generation());
            CLOCK_MS.set(AHEAD);
            transactions.begin_generation(&broker, generation).unwrap();
            ["open", "rolled back"].iter().for_each(|body| put_half(&broker, body));
            transactions.poll(&broker, AHEAD).unwrap().unwrap();
            transactions.on_checked(["P".into()].into(), AHEAD, schedule);
            transactions.poll(&broker, AHEAD + 1_000).unwrap().unwrap();
            CLOCK_MS.set(NOW);
            transactions
                .resolve(&broker, records(&broker, HALF_TOPIC)[1].0.physical, Resolution::RollBack)
                .unwrap();
            put_half(&broker, "new");
            if is_restarted {
                reload(&broker);
            }
            transactions.poll(&broker, NOW).unwrap().unwrap();
            let plan = |after| {
                transactions.with_loaded(|open| open.plan_round(NOW + after, schedule, |_| true)).unwrap()
            };
            let counts = [5_999, 6_000].map(plan).map(|round| (round.to_check.len(), round.to_discard.len()));
            assert_eq!(counts, [(0, 0), (2, 0)], "restarted: {is_restarted}");
        }
    }
}
