//! The only broker of a broker group: a log of messages in memory, and a process that runs the production roles.

use std::io;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use archive::codec::Codec;
use archive::entry::{Roster, Snapshot, Standing, Term};
use archive::host::{Closing, Log, Master, Policy, Progress, Replica};
use archive::roles::activity::Activity;
use archive::roles::demotion::Cause;
use archive::roles::master::{self, Elected};
use archive::roles::{Host, Saved, Settings, View, Work, standby, start};
use archive::snapshot::{Retention, Tables};
use archive::{Archive, Group, Journal, Location, Result, State, chunk, membership};
use parking_lot::{Mutex, MutexGuard};
use protocol::message::{self, BLANK_HEAD};
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::storage::Storage;
use crate::disk::SEGMENT;
use crate::ledger::{self, Change, Id, ORDERS};
use crate::mutants::Mutant::*;

/// The default of the product.
pub const INTERVAL: Duration = Duration::from_secs(5);
/// Nothing expires during a run.
const RETENTION_HOURS: u32 = 10_000;

#[derive(Clone)]
pub struct Broker {
    pub name: String,
    pub storage: Arc<Storage>,
    own: Arc<Mutex<Own>>,
}

#[derive(Default)]
pub struct Own {
    pub settings: Settings,
    pub saved: Saved,
    pub is_serving: bool,
    pub has_outage: bool,
    pub has_stale_settings: bool,
    /// Where it may not create objects.
    pub denied_directory: Option<&'static str>,
    pub requests: u64,
    /// The queue offset of the next message.
    pub next_offset: usize,
    pub view: Option<Arc<State>>,
    start: u64,
    log: Vec<u8>,
    task: Option<AbortHandle>,
    work: Weak<Work>,
}

/// One start of a broker.
#[derive(Clone)]
pub struct Process {
    broker: Broker,
    group: Group,
    work: Arc<Work>,
}

/// Returns the messages among some records.
pub fn ids(log: &[u8]) -> Vec<Id> {
    chunk::items(log).filter_map(|(_, record)| Some(ledger::id_of(&record?))).collect()
}

impl Broker {
    /// Returns a broker that does not run.
    pub fn new(storage: &Arc<Storage>, settings: Settings) -> Broker {
        let name = settings.name.clone();
        Broker {
            name,
            storage: storage.clone(),
            own: Arc::new(Mutex::new(Own { settings, ..Own::default() })),
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, Own> {
        self.own.try_lock().expect("a broker is not locked twice")
    }

    pub fn group(&self) -> Group {
        Archive::new("memory://", Arc::new(self.clone()), Codec::default()).group(&self.name)
    }

    pub fn process(&self) -> Process {
        Process { broker: self.clone(), group: self.group(), work: Arc::default() }
    }

    pub fn activity(&self) -> Activity {
        let work = self.lock().work.upgrade().unwrap_or_default();
        Process { work, ..self.process() }.activity().clone()
    }

    pub fn stop(&self) {
        let mut own = self.lock();
        own.task.take().inspect(|task| task.abort());
        own.is_serving = false;
        own.view = None;
    }

    pub fn restart(&self) {
        self.stop();
        let process = self.process();
        self.lock().work = Arc::downgrade(&process.work);

        let task = tokio::spawn(async move {
            if start::must_follow(&process).await {
                standby::run(&process, || ()).await;
                standby::end(&process);
            }
            process.broker.lock().is_serving = true;
            master::run(&process, &process).await;
        });
        self.lock().task = Some(task.abort_handle());
    }

    /// The operator makes a new broker group writable only when a restore would include it.
    pub fn accepts(&self) -> bool {
        let own = self.lock();
        let is_admitted = own.view.as_ref().is_some_and(|state| membership::is_admitted(&self.name, state));
        own.is_serving && (is_admitted || self.storage.breaks(AcceptsBeforeAdmission))
    }

    pub fn send(&self, id: Id) {
        let own = &mut *self.lock();
        let mut record = ledger::encode(id, &Change::Message(ORDERS), 8);
        let room = SEGMENT as usize - own.log.len() % SEGMENT as usize;
        if record.len() + BLANK_HEAD > room {
            own.log.extend(ledger::blank(room));
        }

        let physical = own.start as i64 + own.log.len() as i64;
        message::assign(&mut record, own.next_offset as i64, physical, self.storage.now_ms());
        own.log.extend(record);
        own.next_offset += 1;
    }

    /// Returns the messages on the disk.
    pub fn messages(&self) -> Vec<Id> {
        ids(&self.lock().log)
    }

    /// Keeps the last segment, so that the disk has the last message.
    pub fn apply_retention(&self) {
        let own = &mut *self.lock();
        let end = own.start + own.log.len() as u64;
        let start = own.start.max(own.saved.record.packed_end.min(end.saturating_sub(1)) / SEGMENT * SEGMENT);
        own.log.drain(..(start - own.start) as usize);
        own.start = start;
    }

    pub fn roster_to_record(&self) -> Option<Arc<Roster>> {
        self.lock().settings.roster.clone().filter(|_| !self.storage.breaks(RecordsNoRoster))
    }
}

impl Log for Process {
    fn bounds(&self) -> Range<u64> {
        let own = self.broker.lock();
        own.start..own.start + own.log.len() as u64
    }

    fn segment_bytes(&self) -> u64 {
        SEGMENT
    }

    fn read(&self, range: Range<u64>, out: &mut Vec<u8>) -> io::Result<()> {
        let Range { start, end } = self.bounds();
        if range.start < start || range.end > end {
            return Err(io::Error::other(format!("the log lacks {range:?}")));
        }

        out.extend(&self.broker.lock().log[(range.start - start) as usize..(range.end - start) as usize]);
        Ok(())
    }
}

/// The simulation of two sites checks the tables.
impl Replica for Process {
    fn append(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        assert_eq!(at, self.bounds().end);
        self.broker.lock().log.extend(bytes);
        Ok(())
    }

    fn truncate(&self, to: u64) -> io::Result<()> {
        let own = &mut *self.broker.lock();
        own.log.truncate((to - own.start) as usize);
        Ok(())
    }

    fn reset(&self, begin: u64) -> io::Result<()> {
        let mut own = self.broker.lock();
        own.start = begin;
        own.log.clear();
        Ok(())
    }

    fn install(&self, _: &Snapshot, _: &Tables) -> io::Result<()> {
        Ok(())
    }

    fn start_idle_queues(&self, _: &[(String, u32, u64)]) -> io::Result<()> {
        Ok(())
    }
}

impl Host for Process {
    /// Divides the pause of an idle standby, like the broker's 1 s, and needs fewer steps.
    const TICK: Duration = INTERVAL;

    fn settings(&self) -> Settings {
        let own = self.broker.lock();
        let mut settings = own.settings.clone();
        if self.broker.storage.breaks(AcceptsAnyLoss) && !own.is_serving {
            settings.identity.accepted_until_ms = Some(0);
        }
        if let Some(roster) = settings.roster.as_mut().filter(|_| self.broker.storage.breaks(LowersNextIndex))
        {
            Arc::make_mut(roster).next = u32::MAX;
        }
        if let Some(roster) =
            settings.roster.as_mut().filter(|_| self.broker.storage.breaks(ClaimsWithoutMember))
        {
            let roster = Arc::make_mut(roster);
            roster.next += 3;
            for index in 0..roster.next {
                roster.groups.entry(format!("orders-{index}")).or_insert(Standing::Member);
            }
        }
        settings.roster.take_if(|_| self.broker.storage.breaks(RestoresManifestGroups));
        settings
    }

    fn work(&self) -> &Work {
        &self.work
    }

    fn open(&self, _: &Location) -> Result<Archive> {
        Ok(self.group.archive().clone())
    }

    fn nonce(&self) -> u64 {
        self.broker.storage.nonce()
    }

    fn now_ms(&self) -> i64 {
        self.broker.storage.now_ms()
    }

    async fn until_configured(&self) {}

    fn saved(&self) -> Saved {
        self.broker.lock().saved.clone()
    }

    fn save(&self, edit: impl FnOnce(&mut Saved)) -> io::Result<()> {
        let saved = &mut self.broker.lock().saved;
        edit(saved);
        saved.record.expects_archive &= !self.broker.storage.breaks(StandbyBeginsArchive);
        saved.record.promotion.take_if(|_| self.broker.storage.breaks(ForgetsRefusal));
        Ok(())
    }

    fn flush(&self) -> io::Result<()> {
        Ok(())
    }

    fn first_damage(&self) -> Option<u64> {
        None
    }

    fn view(&self) -> View {
        let state = self.broker.lock().view.clone();
        state.map_or(View::Unknown, |state| View::Known { group: self.group.clone(), state })
    }

    fn publish(&self, view: View) {
        self.broker.lock().view = if let View::Known { state, .. } = view { Some(state) } else { None };
    }

    fn set_packed_end(&self, end: u64) {
        self.broker.lock().saved.record.packed_end = end;
    }

    fn promised_epoch(&self) -> Option<u64> {
        None
    }

    fn last_epoch(&self) -> u64 {
        0
    }

    fn adopt_segment_bytes(&self, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn adopt_epochs(&self, _: &Term) -> io::Result<()> {
        Ok(())
    }

    fn renew_lease(&self, _: Instant) {}

    fn reject_sends(&self) {
        self.broker.lock().is_serving = false;
    }

    fn restart(&self, _: &Cause) {
        self.broker.restart();
    }

    async fn ended_claims(&self) -> Vec<Option<String>> {
        Vec::new()
    }

    async fn announce_ended_claim(&self, _: &str) {}
}

impl Elected for Process {
    fn lasts(&self) -> bool {
        true
    }

    fn begin_term<'e>(&'e self, _: &Journal, term: &mut Term) -> impl Master + use<'e> {
        if self.broker.storage.breaks(DisplacesRunningCluster) {
            term.idle_ms = Some(0);
        }
        self.clone()
    }

    fn hand_over(&self) {
        unreachable!("no run changes the primary of a cluster that serves");
    }
}

impl Master for Process {
    fn is_current(&self) -> bool {
        true
    }

    async fn durable_end(&self, wanted: u64) -> u64 {
        wanted
    }

    fn now_ms(&self) -> i64 {
        self.broker.storage.now_ms()
    }

    fn policy(&self) -> Policy {
        Policy { interval: INTERVAL, window: Duration::from_secs(3600) * RETENTION_HOURS }
    }

    fn retention(&self) -> Retention {
        Retention { default_hours: RETENTION_HOURS, ..Retention::default() }
    }

    fn snapshot(&self) -> io::Result<(Snapshot, Tables)> {
        let log = self.bounds();
        let snapshot = Snapshot {
            time_ms: self.broker.storage.now_ms(),
            position: log.end,
            begin: log.start,
            needed: log.start,
            roster: self.broker.roster_to_record(),
            ..Snapshot::default()
        };
        Ok((snapshot, Tables { retention: self.retention(), ..Tables::default() }))
    }

    fn is_outdated(&self, last: &Snapshot) -> bool {
        last.roster != self.broker.roster_to_record()
    }

    fn closing(&self) -> Option<Closing> {
        None
    }

    async fn woken(&self) {
        std::future::pending().await
    }

    fn report(&self, progress: Progress) {
        master::on_progress(self, &self.group, progress);
    }
}
