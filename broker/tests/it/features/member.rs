//! Runs a broker without sockets or threads. Its log is on an in-memory disk that can lose power and be copied, and
//! clients call it on the current thread.

use std::path::Path;
use std::sync::Arc;

use broker::catalog::replay;
use broker::messaging::retention;
use broker::server::connection::session::{BrokerService, BrokerSession};
use broker::{Broker, Config};
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::Serialization;
use protocol::names::{METADATA_GROUP, METADATA_TOPIC};
use protocol::requests::Fields;
use remoting::{Mailbox, Peer, Service, Session};
use store::disk::Disk;
use store::retention::RetentionPolicy;
use store::{Store, StoreConfig};

/// Segments are small, so that a short run fills several.
const SEGMENT: u64 = 8 << 10;
const SETTINGS: &[(&str, &str)] = &[
    ("messageDelayLevel", "1s 10s 5m 2h"),
    ("transactionCheckMax", "3"),
    // Longer than any run.
    ("fileReservedTime", "720"),
];

thread_local!(static CLOCK_MS: std::cell::Cell<i64> = const { std::cell::Cell::new(0) });

/// Sets the clock that the store times of this thread's brokers come from.
pub fn set_clock(now_ms: i64) {
    CLOCK_MS.set(now_ms);
}

/// Opens a broker on the existing contents of a directory and disk.
pub fn open(dir: &Path, disk: Arc<dyn Disk>) -> Arc<Broker> {
    open_with(dir, disk, |_| ())
}

/// Opens a broker with a config adjusted by `tune`.
pub fn open_with(dir: &Path, disk: Arc<dyn Disk>, tune: fn(&mut Config)) -> Arc<Broker> {
    let dir_entry = [("storePathRootDir", dir.to_str().unwrap())];
    let settings = testkit::light::broker(SETTINGS.iter().chain(&dir_entry));
    let mut config = Config::from_properties(&settings).unwrap();
    // Handlers read the real clock, which is decades behind the simulated one.
    config.timers.max_delay *= 1_000;
    config.timers.entries_in_memory = 4;
    tune(&mut config);
    let retention = RetentionPolicy {
        reserved_ms: 600_000,
        delete_hours: (0..24).collect(),
        ..RetentionPolicy::default()
    };
    let store = StoreConfig {
        segment_bytes: SEGMENT,
        max_record_bytes: 4 << 10,
        retention,
        clock: || CLOCK_MS.get(),
        ..config.store()
    };
    let store = Store::open(store, disk).unwrap();
    let address = "127.0.0.1:10911".parse().unwrap();
    let broker = Arc::new(
        Broker::new(config, store, address, broker::server::metrics::requests(), Default::default()).unwrap(),
    );
    replay::recover(&broker).unwrap();
    // Before anything is removed.
    retention::update_hold(&broker);
    // Acts as if a slave had joined, so that topic changes are written to the log.
    broker.metadata.enable(&broker.offsets);
    broker
}

/// Creates a master whose log is a copy of `old` up to `end`. `topics` are the topics that existed at the start of that
/// log.
pub fn promote(dir: &Path, disk: Arc<dyn Disk>, old: &Store, end: u64, topics: &[&str]) -> Arc<Broker> {
    let broker = open(dir, disk);
    topics.iter().for_each(|name| _ = broker.topics.put(topic(name), 1).unwrap());
    let (begin, mut log) = (old.begin(), Vec::new());
    while begin + (log.len() as u64) < end {
        old.read_log(begin + log.len() as u64, (end - begin) as usize - log.len(), true, &mut log).unwrap();
    }
    if begin > 0 {
        broker.store.reset(begin).unwrap();
    }
    broker.store.append_log(begin, &log, &mut |_, _| ()).unwrap();
    // Acts as a slave that has applied none of the metadata records yet.
    broker.offsets.set(METADATA_GROUP, METADATA_TOPIC, 0, 0);
    replay::prepare_as_master(&broker).unwrap();
    broker
}

/// Runs all timer work that is due at `now`. Returns false if a disk error prevented it.
pub fn deliver_timers(broker: &Broker, now: i64) -> bool {
    loop {
        let next = broker.timers.work(broker, broker.store.role_generation(), now).unwrap();
        if next.at.is_none_or(|at| at > now) {
            return !next.idle.is_empty();
        }
    }
}

pub fn topic(name: &str) -> TopicConfig {
    TopicConfig { topic_name: name.to_owned(), ..TopicConfig::default() }
}

/// A decoded broker response.
#[derive(Debug)]
pub struct Response {
    pub code: ResponseCode,
    pub remark: String,
    pub fields: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Response {
    pub fn is_ok(&self) -> bool {
        self.code == ResponseCode::SUCCESS
    }
}

/// Returns a field, which must be there.
pub fn field(fields: &[(String, String)], name: &str) -> String {
    let found = fields.iter().find(|(key, _)| key == name);
    found.unwrap_or_else(|| panic!("no {name} in {fields:?}")).1.clone()
}

/// A connection; it is closed when it is dropped.
pub struct Client {
    session: BrokerSession,
    mailbox: Arc<Mailbox>,
}

impl Client {
    pub fn connect(broker: &Arc<Broker>, number: u64) -> Client {
        let (mailbox, addr) = (Arc::<Mailbox>::default(), "127.0.0.1:1".parse().unwrap());
        let peer = Peer::new(number, addr, addr, mailbox.clone());
        Client { session: BrokerService(broker.clone()).accept(&peer), mailbox }
    }

    /// A producer of a group, known to the broker.
    pub fn producer(broker: &Arc<Broker>, number: u64, group: &str) -> Client {
        let mut client = Client::connect(broker, number);
        let text = format!(
            r#"{{"clientID":"{number}","producerDataSet":[{{"groupName":"{group}"}}],"consumerDataSet":[]}}"#
        );
        assert!(client.call(RequestCode::HEART_BEAT, &[], text.as_bytes()).is_ok());
        client
    }

    pub fn call(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
        let (mut request, mut out) = (Vec::new(), Vec::new());
        let head = CommandHead::request(Serialization::Json, code.0, 1);
        frame::encode(&mut request, &head, &Fields(fields), body);
        let Decoded::Frame(request, _) = frame::decode(&request) else { panic!("no whole frame") };
        self.session.on_frame(request, &mut out);
        self.session.on_read_end(&mut out);
        let Decoded::Frame(response, _) = frame::decode(&out) else { panic!("{code:?} is not answered") };
        let (code, remark) =
            (ResponseCode(response.header.code), response.header.remark.as_deref().unwrap_or(""));
        let mut fields = Vec::new();
        response.header.ext.visit(|key, value| fields.push((key.to_owned(), value.into_owned())));
        Response { code, remark: remark.to_owned(), fields, body: response.body.to_vec() }
    }

    pub fn recall(&mut self, topic: &str, handle: &str) -> Response {
        self.call(RequestCode::RECALL_MESSAGE, &[("topic", topic), ("recallHandle", handle)], b"")
    }

    /// Takes the transaction checks received so far, each as its header fields.
    pub fn take_checks(&mut self) -> Vec<Vec<(String, String)>> {
        let (mut received, mut tokens, mut questions) = (Vec::new(), Vec::new(), Vec::new());
        self.mailbox.take(&mut received, &mut tokens);
        let mut rest = &received[..];
        while let Decoded::Frame(request, used) = frame::decode(rest) {
            let mut fields = Vec::new();
            request.header.ext.visit(|key, value| fields.push((key.to_owned(), value.into_owned())));
            if request.header.code == RequestCode::CHECK_TRANSACTION_STATE.0 {
                questions.push(fields);
            }
            rest = &rest[used..];
        }
        questions
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.session.on_close();
    }
}
