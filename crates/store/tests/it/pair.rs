//! Randomized test of a master's and a slave's store, with appends, partial transfers, late deletions, truncations,
//! retention, faults, clean shutdowns, kills and power losses. Whenever the slave has caught up, both must have the
//! same content.

use std::sync::Arc;

use store::disk::Disk;
use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::retention::RetentionPolicy;
use store::{Batch, Store, StoreConfig, whole_records};
use testkit::campaign::Seeds;
use testkit::random::Random;

use crate::harness::{append, assert_same, content, follow, numbered, push};

const STEPS: usize = 80;
const SEGMENT: u64 = 8192;
const TOPICS: [&str; 3] = ["A", "B", "idle"];

#[test]
fn caught_up_slave_equals_its_master() {
    Seeds::new(0..200, 3_000).run(run_seed);
}

fn run_seed(seed: u64) {
    let mut sim = Simulation::begin(seed);
    let steps = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        (0..STEPS).for_each(|_| sim.step());
        sim.catch_up_and_compare();
        sim.promote();
    }));
    if let Err(panic) = steps {
        println!("seed {seed}:\n  {}", sim.trace.join("\n  "));
        std::panic::resume_unwind(panic);
    }
}

struct Simulation {
    random: Random,
    master_disk: MemoryDisk,
    master: Option<Arc<Store>>,
    memory: MemoryDisk,
    disk: FaultyDisk,
    slave: Option<Arc<Store>>,
    /// All deletions on the master. The slave has applied the first `applied_deletions` of them since it joined.
    deletions: Vec<(&'static str, u64)>,
    applied_deletions: usize,
    /// A reset or truncation failed, possibly midway, so flushed data may be missing.
    may_have_discarded: bool,
    now: i64,
    numbers: u64,
    trace: Vec<String>,
}

impl Simulation {
    fn begin(seed: u64) -> Simulation {
        let memory = MemoryDisk::new(1 << 30);
        let mut sim = Simulation {
            random: Random::new(seed),
            master_disk: MemoryDisk::new(1 << 30),
            master: None,
            disk: FaultyDisk::new(Arc::new(memory.clone())),
            memory,
            slave: None,
            deletions: Vec::new(),
            applied_deletions: 0,
            may_have_discarded: false,
            now: 1000,
            numbers: 0,
            trace: Vec::new(),
        };
        sim.master = Some(sim.open(sim.master_disk.clone()));
        sim.slave = Some(sim.open(sim.disk.clone()));
        sim
    }

    fn open(&mut self, disk: impl Disk + 'static) -> Arc<Store> {
        Store::open(self.config(), Arc::new(disk)).unwrap()
    }

    fn config(&mut self) -> StoreConfig {
        StoreConfig {
            segment_bytes: SEGMENT,
            max_record_bytes: 4096,
            cache_bytes: (self.random.below(3) << 20) as usize,
            prewrite_bytes: 1500 * self.random.below(5),
            retention: RetentionPolicy {
                reserved_ms: 2000,
                delete_hours: (0..24).collect(),
                ..Default::default()
            },
            ..StoreConfig::new("/s")
        }
    }

    fn master(&self) -> Arc<Store> {
        self.master.clone().unwrap()
    }

    fn slave(&self) -> Arc<Store> {
        self.slave.clone().unwrap()
    }

    fn did(&mut self, what: impl Into<String>) {
        self.trace.push(what.into());
    }

    fn step(&mut self) {
        self.now += self.random.below(100) as i64;
        let stopped = self.slave().stopped().borrow().is_some();
        if stopped {
            return self.reopen_slave();
        }
        match self.random.below(100) {
            0..35 => self.append(),
            35..62 => self.transfer(),
            62..65 => self.cut(),
            65..68 => self.delete(),
            68..72 => self.apply_deletions(),
            72..76 => {
                self.master().enforce_retention(self.now);
                self.did(format!("master retention, begin {}", self.master().begin()));
            }
            76..80 => {
                // Apply deletions first, so that retention never passes a deletion that the slave has not seen.
                self.apply_deletions();
                if self.applied_deletions < self.deletions.len() {
                    return;
                }
                self.slave().enforce_retention(self.now);
                self.did(format!("slave retention, begin {}", self.slave().begin()));
            }
            80..82 => self.now += 700,
            82..85 => self.reopen_master(),
            85..89 => self.reopen_slave(),
            89..93 => {
                let all = [Fault::NoSpace, Fault::ShortWrite, Fault::FailedSync, Fault::FailedRename];
                let fault = all[self.random.below(all.len() as u64) as usize];
                self.disk.begin(fault);
                self.did(format!("{fault:?} begins"));
            }
            93..96 => {
                let changes = self.random.below(30);
                self.disk.die_after(changes);
                self.did(format!("slave dies after {changes} changes"));
            }
            96..97 => {
                let begin = self.master().begin();
                _ = self.reset(begin);
            }
            _ => self.catch_up_and_compare(),
        }
    }

    fn append(&mut self) {
        let store = self.master();
        let mut batch = Batch::default();
        for _ in 0..1 + self.random.below(12) {
            let topic = TOPICS[if self.random.percent(3) { 2 } else { self.random.below(2) as usize }];
            let len = if self.random.percent(10) { 2500 } else { self.random.below(400) };
            self.numbers += 1;
            let body = numbered(self.numbers, len as usize);
            let queue = self.random.below(2) as u32;
            push(&store, &mut batch, topic, queue, &format!("{:08}", self.numbers), &body);
        }
        let end = store.append(&mut batch, self.now).unwrap();
        self.did(format!("append {} up to {end}", batch.len()));
    }

    fn delete(&mut self) {
        let topic = TOPICS[self.random.below(3) as usize];
        let end = self.master().written();
        self.master().delete_topic(topic).unwrap();
        self.deletions.push((topic, end));
        self.did(format!("delete {topic} at {end}"));
    }

    fn apply_deletions(&mut self) {
        while let Some((topic, end)) = self.deletions.get(self.applied_deletions).copied() {
            let outcome = self.slave().drop_topic_at(topic, end);
            self.did(format!("apply deletion of {topic} at {end}: {outcome:?}"));
            if outcome.is_err() {
                // The outcome is unknown, so restart the slave and apply the deletions again.
                return self.reopen_slave();
            }
            self.applied_deletions += 1;
        }
    }

    /// Replicates part of the log. An incomplete record is requested again later, as after a lost connection.
    fn transfer(&mut self) {
        if !self.join() {
            return;
        }
        let (master, slave) = (self.master(), self.slave());
        let at = slave.written();
        let mut bytes = Vec::new();
        for _ in 0..self.random.below(6) {
            match master.read_log(at + bytes.len() as u64, 5000, self.random.percent(50), &mut bytes) {
                Ok(_) => {}
                Err(e) => panic!("read the master's log: {e}"),
            }
        }
        bytes.truncate(bytes.len().saturating_sub(self.random.below(200) as usize));
        let whole = whole_records(&bytes, 4096).unwrap().len;
        let mut seen = Vec::new();
        let outcome =
            slave.append_log(at, &bytes[..whole], &mut |queue, _| seen.push((queue.clone(), queue.next())));
        self.did(format!("transfer {whole} at {at}: {outcome:?}, {} notified", seen.len()));
        assert!(seen.iter().all(|(queue, next)| queue.next() >= *next && *next > 0));
        match outcome {
            Ok(end) => assert_eq!((end, slave.written()), (at + whole as u64, end)),
            Err(e) => assert!(matches!(e, store::AppendLogError::Append(_)), "{e}"),
        }
        if self.random.percent(30) {
            slave.request_flush(u64::MAX);
            slave.flush_now();
            self.did(format!("slave flushes to {}", slave.flushed_offset()));
        }
    }

    /// Resets a slave that is empty or behind the master's start to that start. Returns whether it can replicate.
    fn join(&mut self) -> bool {
        let (begin, slave) = (self.master().begin(), self.slave());
        if slave.written() < begin || (slave.is_empty_log() && slave.begin() != begin) {
            return self.reset(begin);
        }
        true
    }

    fn reset(&mut self, begin: u64) -> bool {
        let at = self.slave().written();
        let outcome = self.slave().reset(begin);
        self.applied_deletions = 0;
        self.may_have_discarded |= outcome.is_err();
        self.did(format!("slave at {at} resets to {begin}: {outcome:?}"));
        outcome.is_ok()
    }

    /// Truncates the slave's log, as after a master change, and makes it apply all deletions again.
    fn cut(&mut self) {
        let slave = self.slave();
        let (topic, id) = (TOPICS[self.random.below(2) as usize], self.random.below(2) as u32);
        let mut entries = Vec::new();
        if let Some(queue) = slave.queue(topic, id) {
            queue.entries(0, usize::MAX, true, &mut entries).unwrap();
        }
        let near = if self.random.percent(60) { 8 } else { u64::MAX };
        let Some(back) = (entries.len() as u64).min(near).checked_sub(1) else { return };
        let last = entries[entries.len() - 1 - self.random.below(back + 1) as usize];
        let (from, to) = (slave.written(), last.physical + last.size as u64);
        let outcome = slave.truncate(to).map(|changed| changed.len());
        self.applied_deletions = 0;
        self.may_have_discarded |= outcome.is_err();
        self.did(format!("slave truncates {from} to {to}: {outcome:?}"));
    }

    fn reopen_master(&mut self) {
        let store = self.master.take().unwrap();
        let shutdown_kind = self.random.below(3);
        match shutdown_kind {
            0 => store.close(),
            1 => {}
            // A slave may have any of the master's data, so none may be lost.
            _ => store.flush_now(),
        }
        drop(store);
        if shutdown_kind == 2 {
            let seed = self.random.bits();
            self.master_disk.lose_power(seed);
        }
        self.master = Some(self.open(self.master_disk.clone()));
        self.did(format!("master {}", ["closed", "killed", "lost power"][shutdown_kind as usize]));
    }

    fn reopen_slave(&mut self) {
        let store = self.slave.take().unwrap();
        let shutdown_kind = self.random.below(3);
        if shutdown_kind == 0 {
            store.close();
        }
        let flushed = store.flushed_offset();
        drop(store);
        self.disk.heal();
        if shutdown_kind == 2 {
            let seed = self.random.bits();
            self.memory.lose_power(seed);
        }
        if self.random.percent(25) {
            let changes = self.random.below(40);
            self.disk.die_after(changes);
            let config = self.config();
            drop(Store::open(config, Arc::new(self.disk.clone())));
            self.disk.heal();
            self.did(format!("slave died after {changes} changes of its start"));
        }
        let slave = self.open(self.disk.clone());
        self.applied_deletions = 0;
        let what = ["closed", "killed", "lost power"][shutdown_kind as usize];
        self.did(format!("slave {what}, flushed {flushed}, begins with {:?}", slave.opened()));
        let may_have_discarded = std::mem::take(&mut self.may_have_discarded);
        assert!(may_have_discarded || slave.written() >= flushed, "what was flushed is lost");
        self.slave = Some(slave);
    }

    /// Clears all faults, lets the slave catch up, and compares both stores.
    fn catch_up_and_compare(&mut self) {
        self.disk.heal();
        self.did("catch up");
        if self.slave().stopped().borrow().is_some() {
            self.reopen_slave();
        }
        assert!(self.join());
        follow(&self.master(), &self.slave(), &mut self.random).unwrap();
        self.apply_deletions();
        assert_same((&self.master(), &self.master_disk), (&self.slave(), &self.memory));
    }

    /// Promotes the slave and checks that it continues the queue offsets.
    fn promote(&mut self) {
        let slave = self.slave();
        for topic in TOPICS {
            for queue in 0..2 {
                if let Some((last, _)) = content(&slave, topic, queue).pop() {
                    let stored = append(&slave, topic, queue, &numbered(0, 10), self.now).unwrap();
                    assert_eq!(stored.queue_offset, last.queue_offset + 1, "{topic}/{queue}");
                }
            }
        }
    }
}
