//! One simulation run: a client, producers that respond to transaction checks, a clock that jumps, a disk that fills
//! up, and brokers that stop, crash or are replaced.

mod timers;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Barrier};

use broker::Broker;
use broker::catalog::metadata::Change;
use broker::messaging::consumption::cascade;
use broker::messaging::retention;
use broker::messaging::schedule::delivery::DelayScheduler;
use broker::messaging::transactions::checks::Round;
use protocol::codes::RequestCode;
use protocol::message::NewRecord;
use store::Batch;
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk};
use tempfile::TempDir;
use testkit::random::Random;

use crate::features::checker::{CLOCK, Checker, Decision, decision};
use crate::features::member::{self, Client, field};

/// Later than any real clock, so records that the broker stamps with its own clock inherit the time of the previous
/// record.
pub const BEGIN: i64 = 4_000_000_000_000;
const TOPICS: [&str; 2] = ["A", "B"];
/// The consumer group's retry and dead-letter topics.
const GROUP_TOPICS: [&str; 2] = ["%RETRY%G", "%DLQ%G"];
const GROUPS: [&str; 2] = ["P", "Q"];
const DELAYS: [i64; 4] = [1_000, 10_000, 300_000, 7_200_000];
/// `transactionCheckInterval`, ms.
const INTERVAL: i64 = 30_000;
/// `transactionTimeOut`, ms.
const TIMEOUT: i64 = 6_000;
const CHECKS: usize = 3;
const DISK_BYTES: u64 = 1 << 30;

/// A half message as its producer knows it.
#[derive(Debug, Clone)]
struct Sent {
    id: u64,
    group: usize,
    offset: String,
    physical: String,
}

pub struct Simulation {
    pub trace: Vec<String>,
    seed: u64,
    random: Random,
    now: i64,
    /// The latest time recorded in the log.
    logged_time: i64,
    dir: TempDir,
    disk: MemoryDisk,
    broker: Arc<Broker>,
    /// Like transaction checking, starts some time after the broker begins to serve.
    scheduler: Option<DelayScheduler>,
    is_checking: bool,
    user: Client,
    producers: [Option<Client>; 2],
    clients: u64,
    ids: u64,
    /// Physical offset and id of the messages consumed, possibly from an earlier broker.
    consumed: Vec<(u64, u64)>,
    /// Half messages that producers may still resolve, sometimes much too late.
    sent: Vec<Sent>,
    /// Number of checks per message that are recorded in the log.
    counted: BTreeMap<u64, usize>,
    /// Timers as their producer knows them: id, topic, handle.
    handles: Vec<(u64, &'static str, String)>,
    /// Minimum log end of a promoted slave. A slave without the deliveries and copies would have retained their sources.
    min_log_end: u64,
    checker: Checker,
    /// Placeholder while the broker is being replaced.
    placeholder: Arc<Broker>,
    _placeholder_dir: TempDir,
}

impl Simulation {
    pub fn begin(seed: u64) -> Simulation {
        member::set_clock(BEGIN);
        let (dir, nowhere, spare) = (table_dir(), table_dir(), disk());
        let disk = disk();
        let broker = member::open(dir.path(), Arc::new(disk.clone()));
        let mut simulation = Simulation {
            trace: Vec::new(),
            seed,
            random: Random::new(seed),
            now: BEGIN,
            logged_time: 0,
            dir,
            disk,
            user: Client::connect(&broker, 0),
            broker,
            scheduler: None,
            is_checking: false,
            producers: [None, None],
            clients: 0,
            ids: 0,
            consumed: Vec::new(),
            sent: Vec::new(),
            counted: BTreeMap::new(),
            handles: Vec::new(),
            min_log_end: 0,
            checker: Checker { delays: DELAYS.to_vec(), checks: CHECKS, ..Checker::default() },
            placeholder: member::open(nowhere.path(), Arc::new(spare)),
            _placeholder_dir: nowhere,
        };
        simulation.advance(0);
        TOPICS.into_iter().for_each(|name| simulation.create_topic(name));
        // The first step may be a power loss, which restores only the topics that the checker has seen.
        simulation.checker.read(&simulation.broker.store, BEGIN);
        simulation.connect();
        simulation
    }

    fn log_step(&mut self, what: impl Into<String>) {
        self.trace.push(format!("{} {}: {}", self.now - BEGIN, self.broker.store.written(), what.into()));
    }

    pub fn step(&mut self) {
        self.record_time();
        match self.random.below(100) {
            0..12 => self.send(""),
            12..27 => {
                let level = 1 + self.random.below(DELAYS.len());
                self.send(&format!("DELAY\u{1}{level}\u{2}"));
            }
            27..33 => self.send_back(),
            33..44 => self.send_half(),
            44..55 => self.end_some(),
            55..66 => {
                let ms = [500, 1_000, 10_000, 90_000, 300_000, 7_200_000][self.random.below(6)];
                self.advance(ms);
            }
            66..78 => self.deliver_due(),
            78..84 => self.check(),
            84..86 => self.change_topic(),
            86..88 => self.change_producers(),
            88..90 => self.change_disk(),
            90..92 => {
                self.broker.store.flush_now();
                self.log_step("flushed");
            }
            92..95 => self.run_retention(),
            95..97 => self.restart(),
            97..98 => self.lose_power(),
            _ => self.promote(),
        }
        self.checker.read(&self.broker.store, self.now);
    }

    /// Removes all faults and asserts that every due message is delivered.
    pub fn settle(&mut self) {
        self.disk.set_capacity(DISK_BYTES);
        self.run_retention();
        self.connect();
        for _ in 0..2 * CHECKS + 2 {
            self.check();
            self.deliver_due();
        }
        self.advance(DELAYS[3]);
        self.deliver_due();
        self.checker.read(&self.broker.store, self.now);
        self.checker.assert_all_delivered();
    }

    // ---- the user ----

    fn send(&mut self, properties: &str) {
        let topic = self.random.one_of(&TOPICS).unwrap();
        let (id, response) = self.put(topic, properties);
        if response.is_ok() {
            self.checker.read(&self.broker.store, self.now);
            let at = physical(&field(&response.fields, "msgId"));
            let stored =
                self.checker.plain.get(&at).or(self.checker.pending.get(&at).map(|message| &message.id));
            assert_eq!(stored, Some(&id), "{id} was acknowledged at {at}");
        }
        self.log_step(format!("sent {id} to {topic} {properties:?}: {}", response.remark));
    }

    fn put(&mut self, topic: &str, properties: &str) -> (u64, member::Response) {
        self.ids += 1;
        let properties = format!("{properties}UNIQ_KEY\u{1}{}\u{2}", uniq_key(self.ids));
        let fields = [
            ("a", "sender"),
            ("b", topic),
            ("c", "none"),
            ("d", "4"),
            ("e", "0"),
            ("f", "0"),
            ("g", "1"),
            ("h", "0"),
            ("i", &properties),
            ("j", "0"),
            ("k", "false"),
            ("m", "false"),
        ];
        (self.ids, self.user.call(RequestCode::SEND_MESSAGE_V2, &fields, body(self.ids).as_bytes()))
    }

    /// Simulates a consumer that fails on a message it received now or earlier.
    fn send_back(&mut self) {
        let begin = self.broker.store.begin();
        let delivered =
            self.checker.pending.values().filter_map(|message| Some((message.delivered_at?, message.id)));
        let plain = self.checker.plain.iter().map(|(at, id)| (*at, *id));
        let all: Vec<_> = plain.chain(delivered).filter(|(at, _)| *at >= begin).collect();
        self.consumed.extend(self.random.one_of(&all));
        let Some((at, id)) = self.random.one_of(&self.consumed) else { return };
        let (offset, key) = (at.to_string(), uniq_key(id));
        let level = self.random.one_of(&["0", "1", "2", "-1"]).unwrap();
        let fields = [("offset", &*offset), ("group", "G"), ("delayLevel", level), ("originMsgId", &key)];
        let end = self.broker.store.written();
        let response = self.user.call(RequestCode::CONSUMER_SEND_MSG_BACK, &fields, b"");
        self.log_step(format!("sent {id} back, which was at {at}, with level {level}: {}", response.remark));
        self.checker.read(&self.broker.store, self.now);
        let message = self.checker.pending.range(end..).map(|(_, message)| message.id);
        let again: Vec<u64> = self.checker.plain.range(end..).map(|(_, id)| *id).chain(message).collect();
        assert_eq!(again, if response.is_ok() { vec![id] } else { vec![] }, "{id} comes again");
    }

    fn change_topic(&mut self) {
        let name = self.random.one_of(&TOPICS).unwrap();
        if self.broker.topics.get(name).is_none() {
            return self.create_topic(name);
        }
        // The disk is only as large as the log, and may lack room for the checkpoints of a deletion.
        if self.broker.store.space().unwrap().free < 16 << 10 {
            return;
        }
        cascade::delete_topic(&self.broker.consumption_context, name).unwrap();
        self.log_step(format!("deleted {name}"));
    }

    fn create_topic(&mut self, name: &'static str) {
        let created = self.broker.put_topic(member::topic(name)).is_ok();
        self.log_step(format!("made {name}: {created}"));
    }

    // ---- transactions ----

    fn send_half(&mut self) {
        let (topic, group) = (self.random.one_of(&TOPICS).unwrap(), self.random.below(GROUPS.len()));
        let properties = format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}{}\u{2}", GROUPS[group]);
        let (id, response) = self.put(topic, &properties);
        self.log_step(format!("half {id} for {topic} of {}: {}", GROUPS[group], response.remark));
        if response.is_ok() {
            let physical = physical(&field(&response.fields, "msgId")).to_string();
            self.sent.push(Sent { id, group, offset: field(&response.fields, "queueOffset"), physical });
        }
    }

    /// Sends a producer's commit or rollback: for the first time, repeated, or long after its half message was lost.
    fn end_some(&mut self) {
        let Some(half) = self.random.one_of(&self.sent) else { return };
        let commit_or_rollback = resolution(half.id);
        let physical: u64 = half.physical.parse().unwrap();
        let is_lost = self.checker.pending.get(&physical).is_none_or(|other| other.id != half.id);
        if self.random.percent(30) {
            self.end_twice_at_once(&half, commit_or_rollback);
        } else {
            let response = end(&mut self.user, &half, commit_or_rollback);
            assert!(
                !response.is_ok() || !is_lost || commit_or_rollback == "0",
                "taken for another transaction: {half:?}"
            );
            self.log_step(format!("{} is {:?}: {}", half.id, decision(half.id), response.remark));
        }
        self.checker.read(&self.broker.store, self.now);
        if !is_lost && self.checker.halves[&physical].is_resolved() {
            // The transaction is resolved, so the opposite request must be rejected.
            let other = if commit_or_rollback == "8" { "12" } else { "8" };
            let response = end(&mut self.user, &half, other);
            assert!(!response.is_ok(), "a second resolution of {half:?} was accepted");
        }
    }

    fn end_twice_at_once(&mut self, half: &Sent, resolution: &str) {
        let both = Barrier::new(2);
        self.clients += 2;
        std::thread::scope(|scope| {
            for number in [self.clients - 1, self.clients] {
                let (broker, both, now) = (&self.broker, &both, self.now);
                scope.spawn(move || {
                    member::set_clock(now);
                    let mut client = Client::connect(broker, number);
                    both.wait();
                    end(&mut client, half, resolution);
                });
            }
        });
        self.log_step(format!("{} is {:?}, twice at once", half.id, decision(half.id)));
    }

    /// Advances to the next round of transaction checks, and responds to most of them.
    fn check(&mut self) {
        self.advance(INTERVAL);
        if !self.is_checking {
            let generation = self.broker.store.role_generation();
            self.is_checking = self.broker.transactions.begin_generation(&self.broker, generation).is_ok();
        }
        let poll_result = self.broker.transactions.poll(&self.broker, self.now);
        self.checker.read(&self.broker.store, self.now);
        if !self.is_checking {
            return self.log_step("transactions wait for the disk");
        }
        let mut round = Round::begin(&self.broker.transaction_context, self.now);
        while round.send_batch(&self.broker.transaction_context) {}
        let mut checked = Vec::new();
        for (group, producer) in self.producers.iter_mut().enumerate() {
            let checks = producer.as_mut().map(Client::take_checks).unwrap_or_default();
            checked.extend(checks.into_iter().map(|check| Sent {
                id: u64::from_str_radix(&field(&check, "msgId"), 16).unwrap(),
                group,
                offset: field(&check, "tranStateTableOffset"),
                physical: field(&check, "commitLogOffset"),
            }));
        }
        checked.iter().for_each(|half| {
            _ = self.checker.check_counts.entry(half.id).and_modify(|n| *n += 1).or_insert(1)
        });
        round.end(&self.broker.transaction_context);
        self.log_step(format!("asked about {:?}", checked.iter().map(|half| half.id).collect::<Vec<_>>()));
        self.verify_round(&checked, matches!(poll_result, Some(Ok(_))));
        for half in checked {
            if self.random.percent(70) {
                end(&mut self.user, &half, resolution(half.id));
            }
        }
    }

    fn verify_round(&mut self, checked: &[Sent], is_checkpointed: bool) {
        for half in checked {
            let count = self.counted.entry(half.id).or_default();
            *count += 1;
            assert!(*count <= CHECKS, "asked about {half:?} {count} times");
        }
        if !is_checkpointed {
            // Checks that were not checkpointed are repeated after a crash, and more than one round may be lost.
            self.counted.clear();
        }
        let open =
            self.checker.waiting().filter_map(|(at, message)| Some((message, self.checker.halves.get(&at)?)));
        for (message, half) in open {
            let is_there = GROUPS.iter().zip(&self.producers).any(|(g, p)| *g == half.group && p.is_some());
            let is_due = message.stored_at + TIMEOUT <= self.now;
            let is_over = self.checker.check_counts.get(&message.id).is_some_and(|count| *count >= CHECKS);
            let is_checked = checked.iter().any(|other| other.id == message.id);
            assert!(is_checked || is_over || !is_there || !is_due, "no check was sent for {message:?}");
        }
    }

    fn connect(&mut self) {
        for (group, producer) in GROUPS.iter().zip(&mut self.producers) {
            self.clients += 1;
            *producer = Some(Client::producer(&self.broker, self.clients, group));
        }
    }

    fn change_producers(&mut self) {
        let at = self.random.below(GROUPS.len());
        self.clients += 1;
        self.producers[at] = match self.producers[at].take() {
            Some(_) => None,
            None => Some(Client::producer(&self.broker, self.clients, GROUPS[at])),
        };
        let is_there = self.producers[at].is_some();
        self.log_step(format!("{} has a producer: {is_there}", GROUPS[at]));
    }

    // ---- the clock, the scheduler and the disk ----

    fn advance(&mut self, ms: i64) {
        self.now += ms;
        self.record_time();
        self.log_step(format!("{ms} ms later"));
    }

    /// Appends a message that records the current time in the log, unless the disk is full.
    fn record_time(&mut self) {
        member::set_clock(self.now);
        let mut batch = Batch::default();
        batch.set_role_generation(self.broker.store.role_generation());
        let queue = self.broker.store.queue_or_create(CLOCK, 0).unwrap();
        batch.push(queue, &NewRecord::of(CLOCK, 0, b""), 0, std::iter::empty());
        if self.logged_time < self.now && self.broker.store.append(&mut batch, self.now).is_ok() {
            self.logged_time = self.now;
        }
    }

    /// Delivers the delayed messages that are due.
    fn deliver_due(&mut self) {
        if self.scheduler.is_none() {
            self.scheduler = DelayScheduler::recover(
                &self.broker,
                self.broker.store.role_generation(),
                self.broker.delays.counters.clone(),
            )
            .ok();
        }
        let Some(maker) = &mut self.scheduler else { return };
        let before = self.broker.store.written();
        // A batch of each level at a time.
        while maker
            .deliver_due(&self.broker, self.now)
            .is_some_and(|next| next.at.is_some_and(|at| at <= self.now))
        {}
        self.log_step(format!("delivered due messages, from {before} on"));
    }

    fn run_retention(&mut self) {
        let old_begin = self.broker.store.begin();
        retention::update_hold(&self.broker);
        self.broker.store.enforce_retention(self.now);

        let begin = self.broker.store.begin();
        if begin > old_begin {
            self.min_log_end = self.broker.store.flushed_offset();
        }

        let used = self.broker.store.used_percent();
        self.log_step(format!("the log begins at {begin}, {used} percent used"));
    }

    /// Sets the disk usage to a random percentage, or frees space.
    fn change_disk(&mut self) {
        let space = self.disk.space(Path::new("/")).unwrap();
        let used = space.total - space.free;
        let percent = self.random.one_of(&[0, 80, 92, 97, 100]).unwrap();
        self.disk.set_capacity((used * 100).checked_div(percent).unwrap_or(DISK_BYTES));
        self.run_retention();
    }

    // ---- broker restarts and failovers ----

    /// Stops or kills the broker and starts it again.
    fn restart(&mut self) {
        let is_clean = self.random.percent(30);
        if is_clean {
            self.scheduler.iter_mut().for_each(|maker| maker.end(&self.broker));
            self.broker.timers.end_generation(&self.broker);
            self.broker.transactions.end_generation(&self.broker);
            self.broker.persist_offsets().unwrap();
            self.broker.store.close();
        }
        self.log_step(if is_clean { "stopped" } else { "killed" });
        self.checker.read(&self.broker.store, self.now);
        // The last round may not have been checkpointed.
        self.counted.values_mut().for_each(|count| *count = count.saturating_sub(1));
        self.replace(|simulation| member::open(simulation.dir.path(), Arc::new(simulation.disk.clone())));
    }

    fn lose_power(&mut self) {
        let seed = self.random.bits();
        self.log_step("power is lost");
        self.counted.clear();
        self.replace(|simulation| {
            simulation.disk.lose_power(seed);
            simulation.disk.set_capacity(DISK_BYTES);
            member::open(simulation.dir.path(), Arc::new(simulation.disk.clone()))
        });
        let end = self.broker.store.written();
        let mut forgotten = self.checker.truncate(end);
        for change in &mut forgotten {
            if let Change::DeleteTopic { end: until, .. } = change {
                *until = end.min(*until);
            }
        }
        self.record_time();
        // Joining slaves request the tables, which still contain the changes that the log lost.
        let mutate = |changes: &mut Vec<Change>| {
            changes.extend(forgotten);
            Ok(())
        };
        self.broker.change(mutate).unwrap();
        self.checker.read(&self.broker.store, self.now);
        self.log_step("the log goes on");
    }

    /// Replaces the broker with one whose log ends after a random record.
    fn promote(&mut self) {
        let (old, begin) = (self.broker.clone(), self.broker.store.begin());
        let ends: Vec<u64> =
            self.checker.ends.iter().copied().filter(|end| *end >= begin.max(self.min_log_end)).collect();
        // Mostly it lacks the last few.
        let last = if self.random.percent(80) { ends.len().min(12) } else { ends.len() };
        let Some(end) = self.random.one_of(&ends[ends.len() - last..]) else { return };
        let known = TOPICS.into_iter().chain(GROUP_TOPICS);
        let topics: Vec<&str> = known.filter(|name| self.checker.had_topic(name, begin)).collect();
        self.log_step(format!("another broker goes on at {end}"));
        self.counted.clear();
        self.replace(|simulation| {
            (simulation.dir, simulation.disk) = (table_dir(), disk());
            member::promote(
                simulation.dir.path(),
                Arc::new(simulation.disk.clone()),
                &old.store,
                end,
                &topics,
            )
        });
        self.checker.truncate(end);
        if self.min_log_end > 0 {
            self.broker.store.flush_now();
        }
        self.record_time();
        for name in TOPICS {
            if self.broker.topics.get(name).is_none() && self.random.percent(80) {
                self.create_topic(name);
            }
        }
    }

    /// Drops all references to the broker and replaces it with the one that `open` returns.
    fn replace(&mut self, open: impl FnOnce(&mut Simulation) -> Arc<Broker>) {
        let had: Vec<bool> = self.producers.iter().map(Option::is_some).collect();
        (self.scheduler, self.is_checking, self.producers) = (None, false, [None, None]);
        (self.user, self.broker) = (Client::connect(&self.placeholder, 0), self.placeholder.clone());
        (self.broker, self.logged_time) = (open(self), 0);
        self.user = Client::connect(&self.broker, 0);
        for (at, _) in had.into_iter().enumerate().filter(|(_, had)| *had) {
            self.clients += 1;
            self.producers[at] = Some(Client::producer(&self.broker, self.clients, GROUPS[at]));
        }
    }
}

/// Creates a directory for a broker's tables, in memory if possible. Power loss is not simulated for it.
fn table_dir() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

/// Creates a disk that is partly used by another file, so that there is room between nearly full and full.
fn disk() -> MemoryDisk {
    let disk = MemoryDisk::new(DISK_BYTES);
    let other = disk.open(Path::new("/other"), Create::Fresh).unwrap();
    other
        .set_len(512 << 10)
        .and_then(|()| other.sync())
        .and_then(|()| disk.sync_dir(Path::new("/")))
        .unwrap();
    disk
}

/// Returns the `commitOrRollback` value for a message: 8 is commit, 12 rollback, 0 unknown.
fn resolution(id: u64) -> &'static str {
    match decision(id) {
        Decision::Commit => "8",
        Decision::RollBack => "12",
        Decision::None => "0",
    }
}

fn end(client: &mut Client, half: &Sent, resolution: &str) -> member::Response {
    let id = uniq_key(half.id);
    let fields = [
        ("producerGroup", GROUPS[half.group]),
        ("tranStateTableOffset", &half.offset),
        ("commitLogOffset", &half.physical),
        ("commitOrRollback", resolution),
        ("msgId", &id),
        ("transactionId", &id),
    ];
    client.call(RequestCode::END_TRANSACTION, &fields, b"")
}

/// All bodies have the same length, so that a new message can get the offset of a lost one.
fn body(id: u64) -> String {
    format!("{id:08}")
}

fn uniq_key(id: u64) -> String {
    format!("{id:032X}")
}

/// Extracts the physical offset from the `msgId` of a send response.
fn physical(id: &str) -> u64 {
    u64::from_str_radix(&id[id.len() - 16..], 16).unwrap()
}
