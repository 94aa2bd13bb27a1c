//! What a broker does with the archive while it serves, as in `master.rs` and `serving.rs` of `broker/src/archive`.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use archive::claim::{self, Identity, Serving};
use archive::entry::{Event, Snapshot, Term};
use archive::host::{Closing, Log, Master, Policy, Progress};
use archive::snapshot::{Retention, Tables};
use archive::{Error, Journal, Result, State, writer};
use tokio::time::{Instant, sleep};

use crate::checks::Moment;
use crate::disk::SEGMENT;
use crate::ledger::Change;
use crate::mutants::Mutant::*;
use crate::world::{Handle, INTERVAL, World};

/// The broker waits 1 s, which would make outages expensive.
pub const RETRY_DELAY: Duration = Duration::from_secs(4);
const DURABLE_WAIT: Duration = Duration::from_millis(500);
/// Position of the padding in a record.
const PADDING: u64 = 96;
/// Flipping these bits changes no CRC-32.
const CRC_POLYNOMIAL: [u8; 5] = [0x41, 0x06, 0x71, 0xdb, 0x01];

/// The state of a broker that takes itself for the master.
#[derive(Default)]
pub struct Lead {
    pub epoch: u64,
    pub closing: Option<Closing>,
    /// Whether the writer's current term has a snapshot.
    pub is_archiving: bool,
    pub is_mismatched: bool,
    /// The moments of the current term that the archive does not cover yet.
    pub moments: Vec<Moment>,
    /// An archived record that the current term reads wrongly.
    pub damaged: Option<u64>,
}

impl Lead {
    pub fn new(epoch: u64, pending_handover: Option<String>) -> Lead {
        Lead { epoch, closing: pending_handover.map(Closing::Handover), ..Lead::default() }
    }
}

/// One term of the writer.
struct Writing<'h> {
    broker: &'h Handle,
    generation: u64,
    /// The sequence number of the fence, and the end of the archive before it.
    fence: (u64, u64),
    has_fenced: AtomicBool,
}

impl World {
    pub fn identity(&self, id: usize) -> Identity {
        let site = &self.sites[id / 2];
        Identity {
            owner: self.brokers[id].disk.record.owner.clone().unwrap_or_else(|| site.owner.clone()),
            cluster: "orders".to_owned(),
            segment_bytes: SEGMENT,
            site: site.name.to_owned(),
            primary: site.primary.to_owned(),
            displace: site.displace.clone(),
            restore_ms: site.restore_ms,
        }
    }

    /// Gives a serving broker a new role. The task of the previous one may continue until it notices.
    pub fn begin_generation(&mut self, id: usize, lead: Option<Lead>) {
        let (handle, is_master, is_aborted) = (self.handle(id), lead.is_some(), self.random.percent(50));
        let broker = &mut self.brokers[id];
        if is_aborted {
            broker.tasks.drain(..).for_each(|task| task.abort());
        }
        (broker.generation, broker.lead) = (broker.generation + 1, lead);
        let generation = broker.generation;
        self.spawn(id, async move {
            if is_master { handle.write(generation).await } else { handle.watch(generation).await }
        });
    }

    pub fn on_state(&mut self, id: usize, state: &Arc<State>) {
        self.check_view(id, state);
        let broker = &mut self.brokers[id];
        let is_compared = broker.disk.record.following
            || state.term().is_some_and(|term| term.epoch == broker.disk.promised);
        let limit = if is_compared { u64::MAX } else { broker.disk.record.packed_end };
        (broker.view, broker.disk.record.packed_end) =
            (Some(state.clone()), state.timeline.packed_end().min(limit));
    }

    /// Begins a switchover if the manifest wants one.
    pub fn offer_handover(&mut self, id: usize) {
        let (site, broker) = (&self.sites[id / 2], &mut self.brokers[id]);
        let Some(lead) = broker.lead.as_mut().filter(|lead| lead.is_archiving && lead.closing.is_none())
        else {
            return;
        };
        if site.primary != site.name && !broker.has_outage {
            let (to, claim) = (site.primary.to_owned(), broker.disk.record.claim.unwrap());
            lead.closing = Some(Closing::Handover(to.clone()));
            if !self.breaks(HandoverUnconfirmed) {
                self.append(id, Change::Handover { claim, to });
            }
        }
    }
}

impl Handle {
    pub async fn read_journal(&self) -> Result<Journal> {
        let known = self.world().brokers[self.id].journal.clone();
        let mut journal = known.unwrap_or_else(|| Journal::new(self.group()));
        let refreshed = journal.refresh().await;
        let mut world = self.world();
        world.check_view(self.id, journal.state());
        world.brokers[self.id].journal = Some(journal.clone());
        refreshed.map(|()| journal)
    }

    pub async fn observe(&self, generation: u64) -> Result<(Journal, Serving)> {
        let journal = self.read_journal().await?;
        let mut world = self.world();
        if world.brokers[self.id].generation != generation {
            return Err(Error::Superseded);
        }
        let (record, me) = (&world.brokers[self.id].disk.record, world.identity(self.id));
        let decision = claim::decide_serving(journal.state(), record, &me)?;
        if let Serving::Owner(record) = &decision {
            world.brokers[self.id].disk.record = record.clone();
        }
        if decision != Serving::Demoted {
            world.on_state(self.id, journal.state());
        }
        Ok((journal, decision))
    }

    fn lasts(&self, generation: u64) -> bool {
        self.world().brokers[self.id].generation == generation
    }

    async fn watch(&self, generation: u64) {
        while self.lasts(generation) {
            if let Ok((_, Serving::Demoted)) = self.observe(generation).await {
                return self.world().restart(self.id);
            }
            sleep(INTERVAL).await;
        }
    }

    async fn write(&self, generation: u64) {
        while self.lasts(generation) {
            let result = self.run_term(generation).await;
            let is_failure = result.is_err();
            self.world().on_term_ended(self.id, generation, result);
            if is_failure {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn run_term(&self, generation: u64) -> Result<()> {
        let (mut journal, decision) = self.observe(generation).await?;
        let read = journal.state().next;
        if decision == Serving::Demoted {
            self.world().restart(self.id);
            return Ok(());
        }
        journal.refresh_fully().await?;
        if journal.state().next != read {
            self.world().brokers[self.id].journal = Some(journal);
            return Ok(());
        }
        let (me, nonce) = self.identity_and_nonce();
        if decision == Serving::Begin {
            return claim::begin(&mut journal, &me, nonce).await;
        }
        let term = self.world().term(self.id, generation, nonce, journal.state())?;
        let fence = (read, journal.state().timeline.end);
        let writing = Writing { broker: self, generation, fence, has_fenced: AtomicBool::new(false) };
        let written = writer::run(journal.clone(), &writing, term.clone()).await;
        if matches!(written, Err(Error::Mismatch(_))) && self.world().breaks(EmptyLogRewinds) {
            return journal.append(&journal.prepare(Event::Fence { term, from: self.bounds().start })?).await;
        }
        written
    }

    pub fn identity_and_nonce(&self) -> (Identity, u64) {
        let mut world = self.world();
        (world.identity(self.id), world.random.bits())
    }
}

impl World {
    fn term(&mut self, id: usize, generation: u64, nonce: u64, state: &State) -> Result<Term> {
        let broker = &self.brokers[id];
        let lead =
            broker.lead.as_ref().filter(|_| broker.generation == generation).ok_or(Error::Superseded)?;
        self.witness.terms.insert(nonce, (lead.epoch, broker.disk.tip));
        let last = state.term().filter(|_| self.breaks(StaleFence)).map_or(0, |last| last.epoch);
        let max_lag_ms = self.max_lag.map(|max_lag| max_lag.as_millis() as u64);
        Ok(Term { nonce, epoch: lead.epoch.max(last), epochs: Vec::new(), max_lag_ms })
    }

    fn on_term_ended(&mut self, id: usize, generation: u64, result: Result<()>) {
        if let Err(e) = &result {
            self.note(format_args!("broker {id} cannot write: {e}"));
        }
        let broker = &mut self.brokers[id];
        if let Some(lead) = broker.lead.as_mut().filter(|_| broker.generation == generation) {
            let is_mismatched = matches!(result, Err(Error::Mismatch(_)));
            *lead =
                Lead { epoch: lead.epoch, closing: lead.closing.take(), is_mismatched, ..Lead::default() };
        }
    }
}

impl Writing<'_> {
    fn lead<T>(&self, get: impl FnOnce(&mut Lead) -> T) -> Option<T> {
        let mut world = self.broker.world();
        let broker = &mut world.brokers[self.broker.id];
        broker.lead.as_mut().filter(|_| broker.generation == self.generation).map(get)
    }

    fn breaks(&self, mutant: crate::mutants::Mutant) -> bool {
        self.broker.world().breaks(mutant)
    }

    fn on_journal(&self, state: &Arc<State>) {
        self.has_fenced.store(true, Relaxed);
        let own = format!("snapshots/{:010}-", self.fence.0);
        let covered = self.lead(|lead| {
            lead.is_archiving =
                state.timeline.snapshots.last().is_some_and(|last| last.name.starts_with(&own));
            lead.moments
                .extract_if(.., |moment| moment.time_ms <= state.timeline.until_ms)
                .collect::<Vec<_>>()
        });
        let mut world = self.broker.world();
        world.check_view(self.broker.id, state);
        if let Some(covered) = covered {
            world.on_state(self.broker.id, state);
            world.promise(covered, state);
        }
    }
}

impl Log for Writing<'_> {
    fn bounds(&self) -> Range<u64> {
        let bounds = self.broker.bounds();
        if self.breaks(FenceWithoutCompare) && !self.has_fenced.load(Relaxed) && self.fence.1 > 0 {
            return self.fence.1..bounds.end;
        }
        bounds
    }

    fn segment_bytes(&self) -> u64 {
        SEGMENT
    }

    fn read(&self, range: Range<u64>, out: &mut Vec<u8>) -> io::Result<()> {
        let begin = out.len();
        self.broker.read(range.clone(), out)?;
        let flips = if self.breaks(PackUnchecked) { &CRC_POLYNOMIAL[..] } else { &[1] };
        if let Some(record) = self.lead(|lead| lead.damaged).flatten().filter(|record| range.contains(record))
        {
            let padding = out.iter_mut().skip(begin + (record - range.start + PADDING) as usize);
            padding.zip(flips).for_each(|(byte, flip)| *byte ^= flip);
        }
        Ok(())
    }
}

impl Master for Writing<'_> {
    fn is_current(&self) -> bool {
        self.broker.lasts(self.generation) || self.breaks(ReadsAcrossCut)
    }

    async fn durable_end(&self, wanted: u64) -> u64 {
        if self.breaks(ArchivesUnconfirmed) {
            return wanted;
        }
        if self.broker.world().brokers[self.broker.id].confirmed < wanted {
            sleep(DURABLE_WAIT).await;
        }
        let mut world = self.broker.world();
        let confirmed = world.brokers[self.broker.id].confirmed;
        // A flush may end with a segment.
        if world.random.percent(10) { confirmed / SEGMENT * SEGMENT } else { confirmed }
    }

    fn now_ms(&self) -> i64 {
        self.broker.world().clock_ms(self.broker.id)
    }

    fn policy(&self) -> Policy {
        let window = if self.breaks(DeletesAtOnce) { Duration::ZERO } else { self.broker.world().window };
        Policy { interval: INTERVAL, window }
    }

    fn retention(&self) -> Retention {
        let world = self.broker.world();
        world.ledger.after(world.brokers[self.broker.id].disk.tip).catalog.retention()
    }

    fn snapshot(&self) -> io::Result<(Snapshot, Tables)> {
        let (world, id) = (self.broker.world(), self.broker.id);
        let (broker, disk) = (&world.brokers[id], &world.brokers[id].disk);
        let position = if world.breaks(SnapshotAhead) { broker.confirmed } else { disk.end() };
        let (time_ms, begin, needed) = (world.clock_ms(id), disk.start, world.needed(id));
        let tables = world.ledger.after(disk.tip).catalog.to_tables(disk.offset);
        Ok((Snapshot { time_ms, position, begin, needed, ..Snapshot::default() }, tables))
    }

    fn is_outdated(&self, last: &Snapshot) -> bool {
        let world = self.broker.world();
        let is_due = world.clock_ms(self.broker.id).abs_diff(last.time_ms) > 6 * INTERVAL.as_millis() as u64;
        is_due && world.needed(self.broker.id) > last.needed
    }

    fn closing(&self) -> Option<Closing> {
        self.lead(|lead| lead.closing.clone()).flatten()
    }

    async fn woken(&self) {
        std::future::pending().await
    }

    fn report(&self, progress: Progress) {
        let id = self.broker.id;
        let renew = |world: &mut World, at: Instant| {
            let at = if world.breaks(LeaseFromAnswer) { Instant::now() } else { at };
            world.brokers[id].lease = world.brokers[id].lease.max(Some(at));
        };
        match progress {
            Progress::Journal(state) => self.on_journal(&state),
            Progress::CaughtUp(at) => renew(&mut self.broker.world(), at),
            Progress::Behind(at) => {
                let world = &mut *self.broker.world();
                if world.brokers[id].view.as_ref().is_some_and(|view| view.timeline.snapshots.is_empty()) {
                    renew(world, at);
                }
            }
            Progress::Checked(Some(e)) => self.broker.world().note(format_args!("broker {id} finds: {e}")),
            Progress::Failed(_) | Progress::Checked(None) => {}
        }
    }
}

impl World {
    /// Returns the first segment that a new replica needs.
    fn needed(&self, id: usize) -> u64 {
        let disk = &self.brokers[id].disk;
        let timer = self.ledger.after(disk.tip).timer.filter(|_| !self.breaks(ReplicaBeginsPastHold));
        let needed = disk.record.packed_end.min(timer.unwrap_or(u64::MAX)).min(disk.end().saturating_sub(1));
        disk.start.max(needed / SEGMENT * SEGMENT)
    }
}
