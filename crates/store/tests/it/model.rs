//! Model-based test of the store's guarantees. Runs random appends, flushes, seals, retention, deletions, truncations,
//! faults, clean shutdowns, kills and power losses.

use std::collections::BTreeMap;
use std::sync::Arc;

use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::retention::RetentionPolicy;
use store::{Batch, Store, StoreConfig};
use testkit::campaign::Seeds;
use testkit::random::Random;

use crate::harness::{content, number, numbered, push};

/// Seeds that found a bug. They run in addition to the regular range.
const REGRESSIONS: [u64; 6] = [6276, 18819, 36708, 56414, 58969, 59882];
const STEPS: usize = 70;
const TOPICS: [&str; 3] = ["A", "B", "idle"];

#[test]
fn store_matches_the_model_under_random_failures() {
    Seeds::new(0..300, 3_000).with_regressions(REGRESSIONS).run(run_seed);
}

fn run_seed(seed: u64) {
    let mut sim = Simulation::begin(seed);
    let steps = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        (0..STEPS).for_each(|_| sim.step());
        sim.disk.heal();
        sim.restart();
    }));
    if let Err(panic) = steps {
        println!("seed {seed}:\n  {}", sim.trace.join("\n  "));
        std::panic::resume_unwind(panic);
    }
}

/// The worst failure since the model was last compared with the store.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Since {
    Nothing,
    Kill,
    PowerLoss,
}

#[derive(Clone, Debug)]
struct Acknowledged {
    number: u64,
    physical: u64,
    end: u64,
    time: i64,
}

#[derive(Clone, Default)]
struct QueueModel {
    /// All acknowledged records, including those deleted by retention.
    records: BTreeMap<u64, Acknowledged>,
    next: u64,
    /// Numbers of rejected records, with the log's end at that time. They may reappear after a crash, like duplicates
    /// from a producer's retry.
    rejected: BTreeMap<u64, u64>,
}

impl QueueModel {
    fn end_at(&mut self, end: u64) {
        if let Some(first) = self.records.iter().find(|(_, r)| r.end > end).map(|(offset, _)| *offset) {
            self.records.split_off(&first);
            self.next = first;
        }
    }
}

/// A topic deletion and the queues that it removed, which a truncation may restore.
struct Deletion {
    topic: &'static str,
    /// The log's end at the time of the deletion.
    end: u64,
    before: Vec<(u32, QueueModel)>,
}

struct Simulation {
    random: Random,
    memory: MemoryDisk,
    disk: FaultyDisk,
    store: Option<Arc<Store>>,
    queues: BTreeMap<(&'static str, u32), QueueModel>,
    deletions: Vec<Deletion>,
    /// A topic whose deletion failed, and the log's end at that time. The outcome is known only after a restart.
    uncertain_deletion: Option<(&'static str, u64)>,
    /// The target offset of an interrupted truncation.
    unfinished_truncation: Option<u64>,
    /// The last flushed offset that the store reported.
    flushed: u64,
    now: i64,
    numbers: u64,
    trace: Vec<String>,
}

impl Simulation {
    fn begin(seed: u64) -> Simulation {
        let memory = MemoryDisk::new(1 << 30);
        let disk = FaultyDisk::new(Arc::new(memory.clone()));
        let mut sim = Simulation {
            random: Random::new(seed),
            memory,
            disk,
            store: None,
            queues: BTreeMap::new(),
            deletions: Vec::new(),
            uncertain_deletion: None,
            unfinished_truncation: None,
            flushed: 0,
            now: 1000,
            numbers: 0,
            trace: Vec::new(),
        };
        sim.open(Since::Nothing);
        sim
    }

    fn store(&self) -> Arc<Store> {
        self.store.clone().unwrap()
    }

    fn record_step(&mut self, what: String) {
        self.trace.push(what);
    }

    fn step(&mut self) {
        self.now += self.random.below(100) as i64;
        let stopped = self.store().stopped().borrow().is_some();
        if stopped {
            return self.restart();
        }
        match self.random.below(100) {
            0..45 => self.append(),
            45..50 => self.truncate(),
            50..60 => {
                self.store().request_flush(u64::MAX);
                self.store().flush_now();
                self.record_step(format!("flush to {}", self.store().flushed_offset()));
            }
            60..70 => {
                self.now += self.random.below(3) as i64 * 500;
                self.store().enforce_retention(self.now);
                self.record_step(format!("retention, begin {}", self.store().begin()));
            }
            70..74 => self.delete(),
            74..79 => {
                let all = [
                    Fault::NoSpace,
                    Fault::ShortWrite,
                    Fault::FailedSync,
                    Fault::FailedRename,
                    Fault::FailedRemove,
                ];
                let fault = all[self.random.below(all.len() as u64) as usize];
                self.disk.begin(fault);
                self.record_step(format!("{fault:?} begins"));
            }
            79..83 => {
                let changes = self.random.below(30);
                self.disk.die_after(changes);
                self.record_step(format!("dies after {changes} changes"));
            }
            83..90 => {
                self.disk.heal();
                self.record_step("faults end".to_owned());
                self.compare(Since::Nothing);
            }
            _ => self.restart(),
        }
    }

    fn append(&mut self) {
        let store = self.store();
        let mut batch = Batch::default();
        let mut what = Vec::new();
        for _ in 0..1 + self.random.below(8) {
            let topic = TOPICS[if self.random.percent(3) { 2 } else { self.random.below(2) as usize }];
            let queue = self.random.below(2) as u32;
            let len = if self.random.percent(10) { 1500 } else { self.random.below(400) };
            self.numbers += 1;
            let body = numbered(self.numbers, len as usize);
            push(&store, &mut batch, topic, queue, &self.numbers.to_string(), &body);
            what.push((topic, queue, self.numbers));
        }
        let outcome = store.append(&mut batch, self.now);
        self.record_step(format!(
            "append {:?} at {}: {outcome:?}",
            what.iter().map(|w| w.2).collect::<Vec<_>>(),
            self.now
        ));
        for (i, (topic, queue, number)) in what.into_iter().enumerate() {
            let model = self.queues.entry((topic, queue)).or_default();
            match batch.stored(i) {
                Some(s) => {
                    assert_eq!(s.queue_offset, model.next, "{topic}/{queue} gives the next offset");
                    model.next += 1;
                    let (physical, end) = (s.physical, s.physical + s.size as u64);
                    model
                        .records
                        .insert(s.queue_offset, Acknowledged { number, physical, end, time: self.now });
                }
                None => _ = model.rejected.insert(number, store.written()),
            }
        }
    }

    fn delete(&mut self) {
        let topic = TOPICS[self.random.below(3) as usize];
        let end = self.store().written();
        let outcome = self.store().delete_topic(topic);
        self.record_step(format!("delete {topic} at {end}: {outcome:?}"));
        match outcome {
            Ok(()) => {
                self.apply_deletion(topic, end);
                self.queues
                    .iter_mut()
                    .filter(|((t, _), _)| *t == topic)
                    .for_each(|(_, q)| q.rejected.clear());
            }
            // The outcome is unknown until the store is reopened.
            Err(_) => {
                self.uncertain_deletion = Some((topic, end));
                self.restart();
            }
        }
    }

    fn apply_deletion(&mut self, topic: &'static str, end: u64) {
        let mut before = Vec::new();
        for ((_, queue), model) in self.queues.iter_mut().filter(|((t, _), _)| *t == topic) {
            // If the deletion was uncertain, a power loss may have removed the last records.
            model.end_at(end);
            before.push((*queue, model.clone()));
            model.records.clear();
            model.next = 0;
        }
        self.deletions.push(Deletion { topic, end, before });
    }

    /// Truncates the log to the end of a random record, usually a recent one. Sometimes the process is killed midway.
    fn truncate(&mut self) {
        let store = self.store();
        let ends = self.queues.values().flat_map(|model| model.records.values().map(|r| r.end));
        let mut ends: Vec<u64> = ends.chain([store.begin()]).filter(|end| *end >= store.begin()).collect();
        ends.sort_unstable();
        let near = if self.random.percent(70) { 12 } else { ends.len() as u64 };
        let to = ends[ends.len() - 1 - self.random.below(near.min(ends.len() as u64)) as usize];
        if self.random.percent(50) {
            let changes = self.random.below(20);
            self.disk.die_after(changes);
            self.record_step(format!("dies after {changes} changes"));
        }
        let end = store.written();
        let outcome = store.truncate(to).map(|changed| changed.len());
        self.record_step(format!("truncate from {end} to {to}: {outcome:?}"));
        match outcome {
            Ok(_) if to == end => {}
            Ok(_) => self.apply_truncation(to, Since::Nothing),
            Err(_) if store.stopped().borrow().is_none() => {
                self.disk.heal();
                self.compare(Since::Nothing);
            }
            Err(_) => {
                drop(store);
                self.unfinished_truncation = Some(to);
                self.restart();
            }
        }
    }

    /// Updates the model after a truncation: drops the acknowledged and rejected records after `to`, and undoes later
    /// deletions.
    fn apply_truncation(&mut self, to: u64, since: Since) {
        let store = self.store();
        let undone: Vec<_> = self.deletions.extract_if(.., |d| d.end > to).collect();
        // A store records only a topic's latest deletion. A master would resend the others.
        self.disk.heal();
        for deletion in &self.deletions {
            store.drop_topic_at(deletion.topic, deletion.end).unwrap();
        }
        for undone in undone.into_iter().rev() {
            for (queue, mut model) in undone.before {
                if model.records.values().all(|r| r.end > to || r.physical < store.begin()) {
                    // The next offset of an idle queue may not be recorded anywhere.
                    model.next = store.queue(undone.topic, queue).map_or(0, |q| q.next());
                    model.records.clear();
                }
                self.queues.insert((undone.topic, queue), model);
            }
        }
        for model in self.queues.values_mut() {
            model.end_at(to);
            model.rejected.retain(|_, at| *at < to);
        }
        self.flushed = self.flushed.min(to);
        self.compare(since);
    }

    /// After a restart, drops the records of deleted topics that a power loss removed, and completes an interrupted
    /// truncation.
    fn reconcile_after_restart(&mut self, since: Since) {
        let store = self.store();
        let (end, recorded) = (store.written(), store.dropped());
        let unfinished = self.unfinished_truncation.take();
        for deletion in &mut self.deletions {
            // A truncation removes deletions first, so this one may be undone even if the log now ends before it.
            let is_undone =
                deletion.end > unfinished.unwrap_or(u64::MAX) && !recorded.contains_key(deletion.topic);
            deletion.end = if is_undone { u64::MAX } else { deletion.end.min(end) };
            for (_, model) in &mut deletion.before {
                model.end_at(end);
            }
        }
        let Some(to) = unfinished else { return };
        assert!(end >= to.min(self.flushed), "a truncation to {to} left a log that ends at {end}");
        self.disk.heal();
        self.record_step(format!("truncate from {end} to {to}"));
        store.truncate(to.min(end)).unwrap();
        // A log that ends before `to` was shortened by the power loss, which may also have restored rejected records.
        self.apply_truncation(to.min(end), if end < to { since } else { Since::Nothing });
    }

    /// Reopens the store after a clean shutdown, a kill or a power loss.
    fn restart(&mut self) {
        let store = self.store.take().unwrap();
        let shutdown_kind = self.random.below(3);
        if shutdown_kind == 0 {
            store.close();
        }
        self.flushed = self.flushed.max(store.flushed_offset());
        self.record_step(format!(
            "{} flushed {}",
            ["close", "kill", "power loss"][shutdown_kind as usize],
            self.flushed
        ));
        drop(store);
        let mut since = Since::Kill;
        self.disk.heal();
        if shutdown_kind == 2 {
            since = self.lose_power();
        }
        self.open(since);
    }

    fn lose_power(&mut self) -> Since {
        let seed = self.random.bits();
        self.memory.lose_power(seed);
        Since::PowerLoss
    }

    /// Opens the store, sometimes with a crash during recovery, and compares it with the model.
    fn open(&mut self, mut since: Since) {
        loop {
            let dying = self.random.percent(25);
            if dying {
                let changes = self.random.below(40);
                self.disk.die_after(changes);
                self.record_step(format!("opening dies after {changes} changes"));
            }
            let config = StoreConfig {
                segment_bytes: 8192 + 4096 * self.random.below(3),
                max_record_bytes: 1024 << self.random.below(3),
                cache_bytes: (self.random.below(3) << 20) as usize,
                prewrite_bytes: 1500 * ((self.numbers + 1) % 5),
                retention: RetentionPolicy {
                    reserved_ms: 2000,
                    delete_hours: (0..24).collect(),
                    ..Default::default()
                },
                ..StoreConfig::new("/s")
            };
            match Store::open(config, Arc::new(self.disk.clone())) {
                // The store opened but failed while sealing, so it cannot complete the truncation.
                Ok(store) if self.unfinished_truncation.is_some() && store.stopped().borrow().is_some() => {}
                Ok(store) => {
                    self.record_step(format!("opened {:?}, begin {}", store.opened(), store.begin()));
                    self.store = Some(store);
                    self.reconcile_after_restart(since);
                    return self.compare(since);
                }
                Err(e) => assert!(dying, "open: {e}"),
            }
            self.disk.heal();
            if self.random.percent(40) {
                self.record_step("and power is lost".to_owned());
                since = self.lose_power();
            }
        }
    }

    /// Compares the store with the model, then updates the model with the records that a crash restored or removed.
    fn compare(&mut self, since: Since) {
        let store = self.store();
        if let Some((topic, end)) = self.uncertain_deletion.take() {
            let end = end.min(store.written());
            if store.dropped().get(topic).is_some_and(|recorded| *recorded >= end) {
                self.apply_deletion(topic, end);
            }
        }
        for topic in TOPICS {
            for queue in 0..2 {
                let model = self.queues.entry((topic, queue)).or_default();
                compare_queue(&store, topic, queue, model, since, self.flushed);
            }
        }
        self.look_up(&store);
    }

    /// Looks a random record up by key and by time.
    fn look_up(&mut self, store: &Store) {
        for ((topic, queue), model) in &self.queues {
            let present: Vec<_> = model.records.iter().filter(|(_, r)| r.physical >= store.begin()).collect();
            if present.is_empty() {
                continue;
            }
            let (offset, wanted) = present[self.random.below(present.len() as u64) as usize];
            let found = store.find_by_key(topic, &wanted.number.to_string(), 0..=i64::MAX, 8).unwrap();
            assert!(!found.is_empty(), "{topic}/{queue} at {offset} is found by its key {}", wanted.number);
            let first = present.iter().find(|(_, r)| r.time >= wanted.time).map(|(o, _)| **o).unwrap();
            let queue = store.queue(topic, *queue).unwrap();
            assert_eq!(
                store.offset_at_or_after(&queue, wanted.time).unwrap(),
                first,
                "by time {}",
                wanted.time
            );
        }
    }
}

fn compare_queue(store: &Store, topic: &str, queue: u32, model: &mut QueueModel, since: Since, flushed: u64) {
    let is_guaranteed = |r: &Acknowledged| since != Since::PowerLoss || r.end <= flushed;
    let present = content(store, topic, queue);
    let (min, next) = store.queue(topic, queue).map_or((0, 0), |q| q.bounds());
    let at = |offset: u64| present.get(offset.checked_sub(min)? as usize);
    for (offset, r) in model.records.iter().filter(|(_, r)| is_guaranteed(r)) {
        assert!(next > *offset, "{topic}/{queue}: next offset {next} went back before {offset}");
        if r.physical >= store.begin() {
            let (entry, body) = at(*offset).unwrap_or_else(|| panic!("{topic}/{queue} lost {offset}: {r:?}"));
            assert_eq!((number(body), entry.physical), (r.number, r.physical), "{topic}/{queue} at {offset}");
        }
    }
    if since == Since::Nothing {
        assert_eq!(next, model.next, "{topic}/{queue}");
    }
    model.records.retain(|offset, _| *offset < next);
    for (entry, body) in &present {
        assert!(entry.physical >= store.begin());
        let known = model.records.get(&entry.queue_offset).is_some_and(|r| r.number == number(body));
        let came_back = since != Since::Nothing && model.rejected.contains_key(&number(body));
        assert!(known || came_back, "{topic}/{queue} at {} holds {}", entry.queue_offset, number(body));
        if !known {
            let time = store.store_time(entry).unwrap();
            let (physical, end) = (entry.physical, entry.physical + entry.size as u64);
            let r = Acknowledged { number: number(body), physical, end, time };
            model.records.insert(entry.queue_offset, r);
        }
    }
    model.next = next;
}
