//! Test fixture: a broker with a topic `T` on an in-memory disk, and helpers for client operations.

use std::sync::Arc;
use std::time::Instant;

use broker::catalog::replay;
use broker::log::writes::append;
use broker::messaging::pop::pass::PopRequest;
use broker::messaging::pop::{ack, revive};
use broker::{Broker, Config};
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::ResponseCode;
use protocol::message::{self, Decoded, NewRecord};
use protocol::names::{METADATA_GROUP, METADATA_TOPIC};
use protocol::pop::Handle;
use protocol::properties;
use protocol::requests::{AckMessage, ChangeInvisibleTime, PopMessage};
use store::disk::faulty::FaultyDisk;
use store::disk::memory::MemoryDisk;
use store::{Batch, Store};
use tempfile::TempDir;

pub const QUEUES: u32 = 2;
pub const INVISIBLE_MS: i64 = 10_000;

type Settings = &'static [(&'static str, &'static str)];

pub struct Fixture {
    pub broker: Arc<Broker>,
    pub disk: FaultyDisk,
    pub now: i64,
    memory: MemoryDisk,
    dir: TempDir,
    settings: Settings,
}

/// A popped message and its handle.
#[derive(Debug, Clone, PartialEq)]
pub struct Delivery {
    pub id: usize,
    pub reconsumed: i32,
    pub group: String,
    pub handle: String,
}

impl Delivery {
    pub fn handle(&self) -> Handle<'_> {
        Handle::parse(&self.handle).unwrap()
    }

    fn request(&self) -> AckMessage<'_> {
        AckMessage {
            consumer_group: self.group.as_str().into(),
            topic: self.handle().source.topic("T", &self.group).into(),
            queue_id: self.handle().queue_id as i32,
            extra_info: self.handle.as_str().into(),
            offset: self.handle().queue_offset as i64,
            lite_topic: None,
        }
    }
}

pub fn request(group: &'static str) -> PopMessage<'static> {
    PopMessage {
        consumer_group: group.into(),
        topic: "T".into(),
        queue_id: -1,
        max_msg_nums: 32,
        invisible_time: INVISIBLE_MS,
        poll_time: 60_000,
        born_time: 0,
        init_mode: 0,
        exp_type: None,
        exp: None,
        order: false,
        attempt_id: None,
        max_body_bytes: None,
    }
}

pub fn topic() -> TopicConfig {
    let queues = QUEUES as i32;
    TopicConfig {
        topic_name: "T".to_owned(),
        read_queue_nums: queues,
        write_queue_nums: queues,
        ..TopicConfig::default()
    }
}

impl Fixture {
    pub fn new(settings: Settings) -> Fixture {
        let fixture = Fixture::empty(settings);
        fixture.broker.put_topic(topic()).unwrap();
        fixture.broker.store.flush_now();
        fixture
    }

    pub fn empty(settings: Settings) -> Fixture {
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        Fixture::open(dir, MemoryDisk::new(64 << 20), settings, broker::base::clock::now_ms())
    }

    fn open(dir: TempDir, memory: MemoryDisk, settings: Settings, now: i64) -> Fixture {
        let usual = [
            ("storePathRootDir", dir.path().to_str().unwrap()),
            ("brokerName", "b"),
            ("mappedFileSizeCommitLog", "128KiB"),
            ("maxMessageSize", "4KiB"),
        ];
        let pairs = testkit::light::broker(usual.iter().chain(settings));
        let (config, disk) =
            (Config::from_properties(&pairs).unwrap(), FaultyDisk::new(Arc::new(memory.clone())));
        let store = Store::open(config.store(), Arc::new(disk.clone())).unwrap();
        let address = "127.0.0.1:1".parse().unwrap();
        let broker = Arc::new(
            Broker::new(config, store, address, broker::server::metrics::requests(), Default::default())
                .unwrap(),
        );
        broker.metadata.enable(&broker.offsets);
        Fixture { broker, disk, now, memory, dir, settings }
    }

    /// Kills the broker and starts it again; with a seed, after a power cut.
    pub fn restart(self, power_cut: Option<u64>) -> Fixture {
        self.disk.die_after(0);
        drop(self.broker);
        power_cut.inspect(|seed| self.memory.lose_power(*seed));
        Fixture::open(self.dir, self.memory, self.settings, self.now)
    }

    /// Returns a new master that has this log up to `end`.
    pub fn promote(&self, end: u64) -> Fixture {
        let (new, mut log) = (Fixture::empty(self.settings), Vec::new());
        while log.len() < end as usize {
            self.broker.store.read_log(log.len() as u64, end as usize - log.len(), true, &mut log).unwrap();
        }
        new.broker.store.append_log(0, &log, &mut |_, _| ()).unwrap();
        new.broker.offsets.set(METADATA_GROUP, METADATA_TOPIC, 0, 0);
        replay::prepare_as_master(&new.broker).unwrap();
        // Slaves also fetch the whole table.
        new.broker.topics.put_all(self.broker.topics.all().0.into_values().collect(), 1).unwrap();
        new.broker.store.flush_now();
        Fixture { now: self.now, ..new }
    }

    /// Returns every offset, starting at `from`, at which the log could be truncated.
    pub fn cuts(&self, from: u64) -> Vec<u64> {
        let mut cuts = vec![self.broker.store.written()];
        self.broker.store.records_from(from, &mut |record| cuts.push(record.physical_offset as u64)).unwrap();
        cuts
    }

    pub fn send(&self, queue: u32, id: usize, properties: &str) {
        let (mut batch, body) = (Batch::default(), id.to_be_bytes());
        let record = NewRecord { properties, ..NewRecord::of("T", queue as i32, &body) };
        append::push(&mut batch, self.broker.store.queue_or_create("T", queue).unwrap(), &record);
        assert_eq!(append::append(&self.broker, &mut batch, Instant::now()).stored, 1);
    }

    pub fn fill(&self, ids: std::ops::Range<usize>) {
        ids.for_each(|id| self.send(0, id, ""));
    }

    /// Pops without long polling, and builds handles as the Java client does.
    pub fn pop(&self, r: &PopMessage<'_>) -> Vec<Delivery> {
        let response = PopRequest::from_pop(&self.broker.pop_context, r)
            .unwrap()
            .pass(&self.broker.pop_context, self.now)
            .unwrap()
            .response;
        let (mut rest, mut got, f) = (&response.body[..], Vec::new(), &response.fields);
        while let Decoded::Record(record) = message::decode(rest, rest.len()) {
            assert_eq!(record.topic, r.topic);
            let (queue, offset) = (record.queue_id, record.queue_offset);
            let built_handle =
                format!("0 {} {} {} 0 b {queue} {offset}", f.pop_time, f.invisible_time, f.revive_qid);
            got.push(Delivery {
                id: usize::from_be_bytes(record.body.try_into().unwrap()),
                reconsumed: record.reconsume_times,
                group: r.consumer_group.to_string(),
                handle: properties::get(record.properties, "POP_CK").map_or(built_handle, str::to_owned),
            });
            rest = &rest[record.total_size..];
        }
        got
    }

    /// Pops, and returns ids with their `reconsumeTimes`.
    pub fn pop_ids(&self, r: &PopMessage<'_>) -> Vec<(usize, i32)> {
        self.pop(r).iter().map(|got| (got.id, got.reconsumed)).collect()
    }

    pub fn ack(&self, got: &Delivery) -> Result<(), ResponseCode> {
        ack::ack(&self.broker.pop_context, &got.request(), self.now).map(drop).map_err(|error| error.code)
    }

    fn changed_handle<'a>(&self, got: &'a Delivery, to: &ChangeInvisibleTime) -> Option<Handle<'a>> {
        let context = &self.broker.pop_context;
        let (new, _) = ack::change(context, &got.request(), to, ack::Extensions::default(), self.now).ok()?;
        Some(Handle { popped_ms: new.pop_time, invisible_ms: new.invisible_time, ..got.handle() })
    }

    pub fn change(&self, got: &Delivery, invisible_time: i64, suspend: bool) -> Option<Delivery> {
        let handle =
            self.changed_handle(got, &ChangeInvisibleTime { invisible_time, suspend, renew: false })?;
        Some(Delivery { handle: handle.to_string(), ..got.clone() })
    }

    /// Returns a message as a gateway does when its JMS consumer closes.
    pub fn release(&self, got: &Delivery, holder: u32) {
        let to = ChangeInvisibleTime { invisible_time: 1, suspend: true, renew: false };
        let extensions = ack::Extensions { holder: Some(holder), failures: None };
        ack::change(&self.broker.pop_context, &got.request(), &to, extensions, self.now).unwrap();
    }

    /// Returns when the message becomes visible.
    pub fn renew(&self, got: &Delivery, invisible_time: i64) -> Option<i64> {
        let to = ChangeInvisibleTime { invisible_time, suspend: false, renew: true };
        self.changed_handle(got, &to).map(|handle| handle.popped_ms + handle.invisible_ms)
    }

    pub fn advance(&mut self, ms: i64) {
        self.now += ms;
        while revive::round(&self.broker.pop_context, &self.broker.pop.state(&self.broker).unwrap(), self.now)
        {
        }
    }

    pub fn save(&self) -> bool {
        self.broker.pop.state(&self.broker).unwrap().save(&self.broker).is_ok()
    }
}
