//! Test helpers: brokers on free ports in their own directories, and a remoting protocol client. Every wait has a
//! deadline.

pub mod managed;
pub mod member;
pub mod mock_slave;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use broker::log::role::Role;
use broker::server::connection::session::BrokerService;
use broker::{Broker, Config, Listeners};
use daemon::signals::Shutdown;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::Serialization;
use protocol::message;
use protocol::requests::Fields;
use remoting::Limits;
use store::Store;
use store::disk::Disk;
use store::disk::memory::MemoryDisk;
use testkit::light;
use testkit::wait::asynchronous::{until_within, within};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// A value of [`Wire::version`].
pub const JAVA_4_9_8: i32 = 409;

/// Shorter than the 60 s that these tests allow long polls, flushes and slaves, so that no test passes by waiting for those.
pub const DEADLINE: Duration = Duration::from_secs(20);

/// Awaits a future, and panics after [`DEADLINE`].
pub async fn with_deadline<T>(what: &str, future: impl Future<Output = T>) -> T {
    within(what, DEADLINE, future).await
}

/// Waits until a condition holds.
pub async fn until(what: &str, condition: impl Fn() -> bool) {
    until_within(what, DEADLINE, async || condition()).await;
}

/// A broker started through `broker::run`, as in production.
pub struct Running {
    pub addr: SocketAddr,
    /// Where a master's slaves connect.
    pub ha: SocketAddr,
    shutdown: Shutdown,
    task: JoinHandle<Result<(), broker::RunError>>,
}

pub fn config(dir: &Path, settings: &[(&str, &str)]) -> Config {
    Config::from_properties(&pairs(dir, settings)).unwrap()
}

fn pairs(dir: &Path, settings: &[(&str, &str)]) -> Vec<(String, String)> {
    let mut all = vec![
        ("storePathRootDir".to_owned(), dir.display().to_string()),
        ("brokerName".to_owned(), "b".to_owned()),
        ("mappedFileSizeCommitLog".to_owned(), "16MiB".to_owned()),
        // Disks of test machines are often nearly full.
        ("diskMaxUsedSpaceRatio".to_owned(), "99".to_owned()),
        ("diskSpaceCleanForciblyRatio".to_owned(), "99".to_owned()),
        ("diskSpaceWarningLevelRatio".to_owned(), "100".to_owned()),
    ];
    all.extend(light::broker(settings));
    all
}

impl Running {
    pub async fn start(dir: &Path, settings: &[(&str, &str)]) -> Running {
        until_unlocked(dir).await;
        let config = config(dir, settings);
        let bind = || TcpListener::bind("127.0.0.1:0");
        let (remoting, fast, ha) = (bind().await.unwrap(), bind().await.unwrap(), bind().await.unwrap());
        let (addr, ha_addr) = (remoting.local_addr().unwrap(), ha.local_addr().unwrap());
        let ha = (!config.live.is_slave()).then_some(ha);
        let shutdown = Shutdown::new();
        let listeners = Listeners { remoting, fast, ha, http: None, admin: None };
        let task = tokio::spawn(broker::run(config, listeners, shutdown.clone()));
        Running { addr, ha: ha_addr, shutdown, task }
    }

    pub async fn connect(&self) -> Wire {
        Wire::connect(self.addr, Serialization::Json).await
    }

    pub fn request_stop(&self) {
        self.shutdown.trigger();
    }

    /// Waits until the broker exits without being asked to.
    pub async fn ended(self) -> Result<(), broker::RunError> {
        with_deadline("broker ends", self.task).await.unwrap()
    }

    pub async fn stop(self) {
        self.request_stop();
        with_deadline("broker stops", self.task).await.unwrap().unwrap();
    }
}

/// Waits until the previous store in this directory releases its lock. Another thread may still be dropping it.
pub async fn until_unlocked(dir: &Path) {
    let is_free = || std::fs::File::open(dir.join("lock")).ok().is_none_or(|file| file.try_lock().is_ok());
    until("the directory is unlocked", is_free).await;
}

/// A broker whose store has no threads: nothing is flushed unless the test does it.
pub struct Unflushed {
    pub addr: SocketAddr,
    /// Where a master's slaves connect.
    pub ha: SocketAddr,
    pub broker: Arc<Broker>,
    pub store: Arc<Store>,
    pub stop: tokio::sync::watch::Sender<bool>,
}

impl Unflushed {
    pub async fn start(dir: &Path, settings: &[(&str, &str)]) -> Unflushed {
        Unflushed::start_on(Arc::new(MemoryDisk::new(1 << 30)), dir, settings).await
    }

    pub async fn start_on(disk: Arc<dyn Disk>, dir: &Path, settings: &[(&str, &str)]) -> Unflushed {
        let config = config(dir, settings);
        let store = Store::open(config.store(), disk).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        let broker = Arc::new(
            Broker::new(config, store.clone(), addr, broker::server::metrics::requests(), Default::default())
                .unwrap(),
        );
        let (stop, stopped) = tokio::sync::watch::channel(false);
        let service = Arc::new(BrokerService(broker.clone()));
        tokio::spawn(remoting::serve(listener, service, Limits::default(), Arc::default(), stopped.clone()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ha = listener.local_addr().unwrap();
        if let Role::Master(leader) = broker.role.current() {
            tokio::spawn(leader.clone().serve(listener.into(), stopped));
        }
        Unflushed { addr, ha, broker, store, stop }
    }

    pub async fn connect(&self) -> Wire {
        Wire::connect(self.addr, Serialization::Binary).await
    }

    /// Returns how many sends wait for slaves.
    pub fn waiting_for_slaves(&self) -> usize {
        self.broker.waiting_for_slaves.load(std::sync::atomic::Ordering::Relaxed)
    }
}

/// A decoded response frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    pub opaque: i32,
    pub code: ResponseCode,
    pub remark: String,
    pub fields: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Response {
    pub fn field(&self, name: &str) -> &str {
        self.fields.iter().find(|(k, _)| k == name).map_or("", |(_, v)| v)
    }

    /// Returns the offsets and bodies of the messages in a pull response.
    pub fn messages(&self) -> Vec<(i64, String)> {
        let (mut rest, mut found) = (&self.body[..], Vec::new());
        while let message::Decoded::Record(r) = message::decode(rest, rest.len()) {
            found.push((r.queue_offset, String::from_utf8_lossy(r.body).into_owned()));
            rest = &rest[r.total_size..];
        }
        assert!(rest.is_empty(), "whole records only");
        found
    }
}

/// A frame received from the broker.
pub enum Incoming {
    Response(Response),
    Request(RequestCode, Vec<(String, String)>),
}

/// A client connection that sends and receives raw remoting frames.
pub struct Wire {
    pub stream: TcpStream,
    pub serialization: Serialization,
    /// The client version in its requests.
    pub version: i32,
    /// Opaque id of the last request received from the broker.
    pub last_request_opaque: i32,
    buffer: Vec<u8>,
    queued: Vec<u8>,
    opaque: i32,
}

impl Wire {
    pub async fn connect(addr: SocketAddr, serialization: Serialization) -> Wire {
        let stream = with_deadline("connect", TcpStream::connect(addr)).await.unwrap();
        Wire {
            stream,
            serialization,
            version: protocol::header::VERSION,
            last_request_opaque: 0,
            buffer: Vec::new(),
            queued: Vec::new(),
            opaque: 0,
        }
    }

    /// Sends a request; returns its opaque id.
    pub async fn send(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> i32 {
        self.write(code, fields, body, false).await
    }

    /// Sends a oneway request.
    pub async fn oneway(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) {
        self.write(code, fields, body, true).await;
    }

    async fn write(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8], oneway: bool) -> i32 {
        let opaque = self.queue(code, fields, body, oneway);
        with_deadline("write", self.stream.write_all(&std::mem::take(&mut self.queued))).await.unwrap();
        opaque
    }

    /// Queues a request, so that the broker reads it together with the next one that is sent. Returns its opaque id.
    pub fn queue(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8], oneway: bool) -> i32 {
        self.opaque += 1;
        let head = CommandHead {
            version: self.version,
            ..CommandHead::request(self.serialization, code.0, self.opaque)
        };
        let head = if oneway { head.oneway() } else { head };
        frame::encode(&mut self.queued, &head, &Fields(fields), body);
        self.opaque
    }

    /// Returns the next frame, `None` at the end of the connection.
    pub async fn next(&mut self) -> Option<Incoming> {
        loop {
            if let Decoded::Frame(f, used) = frame::decode(&self.buffer) {
                let mut fields = Vec::new();
                f.header.ext.visit(|k, v| fields.push((k.to_owned(), v.into_owned())));
                let incoming = if f.header.is_response() {
                    let remark = f.header.remark.as_deref().unwrap_or("").to_owned();
                    let (opaque, code) = (f.header.opaque, ResponseCode(f.header.code));
                    Incoming::Response(Response { opaque, code, remark, fields, body: f.body.to_vec() })
                } else {
                    self.last_request_opaque = f.header.opaque;
                    Incoming::Request(RequestCode(f.header.code), fields)
                };
                self.buffer.drain(..used);
                return Some(incoming);
            }
            match with_deadline("a frame", self.stream.read_buf(&mut self.buffer)).await {
                Ok(1..) => {}
                _ => return None,
            }
        }
    }

    /// Returns the next response, skipping requests from the broker.
    pub async fn response(&mut self) -> Response {
        loop {
            match self.next().await.expect("the connection is open") {
                Incoming::Response(response) => return response,
                Incoming::Request(..) => {}
            }
        }
    }

    /// Sends a request and returns the next response, asserting that it belongs to this request.
    pub async fn call(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
        let opaque = self.send(code, fields, body).await;
        let response = self.response().await;
        assert_eq!(response.opaque, opaque, "{code:?}: {response:?}");
        response
    }

    /// Returns the fields of the next request with this code, skipping all other frames.
    pub async fn request(&mut self, code: RequestCode) -> Vec<(String, String)> {
        loop {
            match self.next().await.expect("the connection is open") {
                Incoming::Request(incoming, fields) if incoming == code => return fields,
                Incoming::Request(..) | Incoming::Response(_) => {}
            }
        }
    }

    /// Responds to the last request received.
    pub async fn reply(&mut self, code: ResponseCode, body: &[u8]) {
        let head = CommandHead {
            flag: protocol::header::FLAG_RESPONSE,
            ..CommandHead::request(self.serialization, code.0, self.last_request_opaque)
        };
        let mut out = Vec::new();
        frame::encode(&mut out, &head, &Fields(&[]), body);
        with_deadline("write", self.stream.write_all(&out)).await.unwrap();
    }

    /// Sends a message to queue 0.
    pub async fn put(&mut self, topic: &str, body: &str, properties: &str) -> Response {
        self.call(RequestCode::SEND_MESSAGE_V2, &message_fields(topic, "0", properties), body.as_bytes())
            .await
    }

    /// Pulls from queue 0.
    pub async fn pull(&mut self, topic: &str, offset: &str, tags: &str, wait_ms: &str) -> Response {
        self.call(RequestCode::PULL_MESSAGE, &pull_fields(topic, offset, tags, wait_ms), b"").await
    }

    /// Changes live settings.
    pub async fn set(&mut self, settings: &str) -> Response {
        self.call(RequestCode::UPDATE_BROKER_CONFIG, &[], settings.as_bytes()).await
    }

    /// Asserts that no other response is ready. Uses two round trips, because a released response is written before the
    /// second one completes.
    pub async fn assert_no_response(&mut self) {
        for _ in 0..2 {
            self.call(RequestCode::GET_MAX_OFFSET, &[("topic", "T"), ("queueId", "0")], b"").await;
        }
    }

    pub async fn create_topic(&mut self, topic: &str, queues: &str, perm: &str) -> Response {
        let fields = [
            ("topic", topic),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", queues),
            ("writeQueueNums", queues),
            ("perm", perm),
            ("topicFilterType", "SINGLE_TAG"),
        ];
        self.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, b"").await
    }

    /// Creates or updates a topic of one queue with attributes such as `+reserve.time=1`.
    pub async fn set_attributes(&mut self, topic: &str, attributes: &str) -> Response {
        let fields = [
            ("topic", topic),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", "1"),
            ("writeQueueNums", "1"),
            ("perm", "6"),
            ("attributes", attributes),
        ];
        self.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, b"").await
    }
}

/// Returns the fields of a `SEND_MESSAGE_V2` request.
pub fn message_fields<'a>(topic: &'a str, queue: &'a str, properties: &'a str) -> Vec<(&'a str, &'a str)> {
    vec![
        ("a", "P"),
        ("b", topic),
        ("c", "TBW102"),
        ("d", "4"),
        ("e", queue),
        ("f", "0"),
        ("g", "1700000000000"),
        ("h", "0"),
        ("i", properties),
        ("j", "0"),
        ("k", "false"),
        ("m", "false"),
    ]
}

/// Replaces the value of an existing field.
pub fn with<'a>(mut fields: Vec<(&'a str, &'a str)>, key: &str, value: &'a str) -> Vec<(&'a str, &'a str)> {
    let field = fields.iter_mut().find(|(k, _)| *k == key).expect("the field is there");
    field.1 = value;
    fields
}

/// The fields of a pull by group `G` from queue 0, with its subscription.
pub fn pull_fields<'a>(
    topic: &'a str,
    offset: &'a str,
    tags: &'a str,
    wait_ms: &'a str,
) -> Vec<(&'a str, &'a str)> {
    vec![
        ("consumerGroup", "G"),
        ("topic", topic),
        ("queueId", "0"),
        ("queueOffset", offset),
        ("maxMsgNums", "32"),
        ("sysFlag", if wait_ms == "0" { "4" } else { "6" }),
        ("commitOffset", "0"),
        ("suspendTimeoutMillis", wait_ms),
        ("subscription", tags),
        ("subVersion", "1"),
    ]
}

/// Asserts that a send has failed with a code that every client takes for an error, although it may be stored.
pub fn assert_not_durable(response: &Response, reason: &str) {
    let expected = (ResponseCode::SERVICE_NOT_AVAILABLE, reason);
    assert_eq!((response.code, response.field("gantryReason")), expected, "{response:?}");
    assert!(
        response.remark.ends_with("the message may be stored, but can be lost; send it again"),
        "{response:?}"
    );
}
