//! A server with a scripted session, and a raw connection to it. Every wait has a deadline.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::frame::{self, CommandHead, Decoded, FrameView};
use protocol::header::Serialization;
use protocol::requests::NoFields;
use remoting::{Caller, Limits, Mailbox, Peer, PeerClass, Service, Session, Stats, serve_tls};
use testkit::wait::asynchronous::{until_within, within};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Responds with the request's body.
pub const ECHO: i32 = 1;
/// The handler panics.
pub const PANIC: i32 = 2;
/// Responds with the number of bytes given in the body.
pub const BIG: i32 = 3;
/// Deferred until its opaque id arrives as a token, then responds like [`BIG`]. Counts as a pending response during
/// shutdown.
pub const HOLD: i32 = 4;
/// Suspended until the server stops.
pub const PARK: i32 = 5;
/// Keeps the handler busy for longer than a sender needs to send the next request.
pub const WORK: i32 = 6;
/// Pauses reading until the next token arrives.
pub const CLOSE: i32 = 7;
/// Suspended until the server stops, and marks the peer as one that follows `GO_AWAY`.
pub const FOLLOW: i32 = 8;
/// An echo request that is classified as coming from a member.
pub const JOIN: i32 = 9;
/// An echo request that authenticates the user named in its body; `inner` is a member.
pub const LOGIN: i32 = 10;
/// Like [`CLOSE`], and also holds back the frames that were read with it.
pub const THROTTLE: i32 = 11;

/// Shorter than the server's frame and idle timeouts, so that no test passes by waiting for those.
pub const DEADLINE: Duration = Duration::from_secs(20);

/// Awaits with the deadline.
pub async fn soon<T>(what: &str, future: impl Future<Output = T>) -> T {
    within(what, DEADLINE, future).await
}

/// Waits until a condition holds.
pub async fn until(what: &str, condition: impl Fn() -> bool) {
    until_within(what, DEADLINE, async || condition()).await;
}

/// Observations that a server's sessions record for the test.
#[derive(Default)]
pub struct Observations {
    /// Mailboxes in the order of the connections.
    pub mailboxes: Mutex<Vec<Arc<Mailbox>>>,
    /// Peer addresses in the order of the connections.
    pub peers: Mutex<Vec<std::net::SocketAddr>>,
    /// Frames handled.
    pub frames: AtomicUsize,
    /// Connections closed.
    pub closed: AtomicUsize,
    /// The largest number of unwritten bytes that a session has seen.
    pub max_unwritten: AtomicUsize,
    /// The capacity of the write buffer before the last frame.
    pub write_capacity: AtomicUsize,
}

struct ScriptService(Arc<Observations>);

impl Service for ScriptService {
    type Session = Script;

    fn accept(&self, peer: &Peer) -> Script {
        self.0.mailboxes.lock().push(peer.mailbox.clone());
        self.0.peers.lock().push(peer.addr);
        Script {
            observed: self.0.clone(),
            held: VecDeque::new(),
            suspended: Vec::new(),
            closed: false,
            holds: false,
            follows: false,
        }
    }
}

/// The scripted session.
pub struct Script {
    observed: Arc<Observations>,
    held: VecDeque<(i32, usize)>,
    suspended: Vec<i32>,
    closed: bool,
    holds: bool,
    follows: bool,
}

fn encode_response(out: &mut Vec<u8>, opaque: i32, body: &[u8]) {
    let head = CommandHead { flag: 1, ..CommandHead::request(Serialization::Binary, 0, opaque) };
    frame::encode(out, &head, &NoFields, body);
}

fn number(body: &[u8]) -> usize {
    u32::from_be_bytes(body.try_into().unwrap()) as usize
}

impl Session for Script {
    fn classify(&self, frame: &FrameView<'_>) -> PeerClass {
        if frame.header.code == JOIN { PeerClass::Member } else { PeerClass::Client }
    }

    fn identify(&self, frame: &FrameView<'_>) -> Option<Caller> {
        (frame.header.code == LOGIN).then(|| match frame.body {
            b"inner" => Caller::Member,
            name => Caller::User(String::from_utf8_lossy(name).into()),
        })
    }

    fn may_pause(&self, _: &FrameView<'_>) -> bool {
        true
    }

    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>) {
        self.observed.frames.fetch_add(1, Ordering::SeqCst);
        self.observed.max_unwritten.fetch_max(out.len(), Ordering::SeqCst);
        self.observed.write_capacity.store(out.capacity(), Ordering::SeqCst);
        let opaque = frame.header.opaque;
        match frame.header.code {
            PANIC => panic!("requested by the test"),
            HOLD => self.held.push_back((opaque, number(frame.body))),
            PARK => self.suspended.push(opaque),
            FOLLOW => {
                self.follows = true;
                self.suspended.push(opaque);
            }
            CLOSE => self.closed = true,
            THROTTLE => (self.closed, self.holds) = (true, true),
            BIG => encode_response(out, opaque, &vec![7; number(frame.body)]),
            code => {
                let started = std::time::Instant::now();
                while code == WORK && started.elapsed() < Duration::from_micros(200) {}
                if !frame.header.is_oneway() {
                    encode_response(out, opaque, frame.body);
                }
            }
        }
    }

    fn on_token(&mut self, token: u64, out: &mut Vec<u8>) {
        (self.closed, self.holds) = (false, false);
        self.observed.max_unwritten.fetch_max(out.len(), Ordering::SeqCst);
        if let Some(at) = self.held.iter().position(|(o, _)| *o as u64 == token) {
            let (opaque, size) = self.held.remove(at).unwrap();
            encode_response(out, opaque, &vec![7; size]);
        }
    }

    fn on_stop(&mut self, out: &mut Vec<u8>) {
        self.suspended.drain(..).for_each(|opaque| encode_response(out, opaque, b"stopping"));
    }

    fn follows_go_away(&self) -> bool {
        self.follows
    }

    fn may_read(&self) -> bool {
        !self.closed
    }

    fn holds_frames(&self) -> bool {
        self.holds
    }

    fn has_pending_responses(&self) -> bool {
        !self.held.is_empty()
    }

    fn on_close(&mut self) {
        self.observed.closed.fetch_add(1, Ordering::SeqCst);
    }
}

/// A server on a free port.
pub struct Server {
    pub addr: std::net::SocketAddr,
    pub observed: Arc<Observations>,
    pub stats: Arc<Stats>,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Server {
    pub async fn start(limits: Limits) -> Server {
        Server::start_with(tls::Acceptor::default(), limits).await
    }

    pub async fn start_with(acceptor: tls::Acceptor, limits: Limits) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        let (stop, stopped) = watch::channel(false);
        let (observed, stats) = (Arc::<Observations>::default(), Arc::<Stats>::default());
        let service = Arc::new(ScriptService(observed.clone()));
        let task = tokio::spawn(serve_tls(listener, acceptor, service, limits, stats.clone(), stopped));
        Server { addr, observed, stats, stop, task }
    }

    pub async fn connect(&self) -> Wire {
        Wire { stream: soon("connect", TcpStream::connect(self.addr)).await.unwrap(), buffer: Vec::new() }
    }

    /// Connects from 127.0.0.`host`.
    pub async fn connect_from(&self, host: u8) -> Wire {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, host], 0).into()).unwrap();
        Wire { stream: soon("connect", socket.connect(self.addr)).await.unwrap(), buffer: Vec::new() }
    }

    pub fn trigger_shutdown(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until the server has ended.
    pub async fn stopped(self) {
        soon("server stops", self.task).await.unwrap();
    }
}

/// Encodes one request.
pub fn request(code: i32, opaque: i32, body: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    frame::encode(&mut out, &CommandHead::request(Serialization::Binary, code, opaque), &NoFields, body);
    out
}

/// Encodes a one-way request.
pub fn oneway(code: i32, opaque: i32) -> Vec<u8> {
    let mut out = Vec::new();
    let head = CommandHead::request(Serialization::Binary, code, opaque).oneway();
    frame::encode(&mut out, &head, &NoFields, b"");
    out
}

/// A raw connection.
pub struct Wire {
    pub stream: TcpStream,
    buffer: Vec<u8>,
}

impl Wire {
    pub async fn write(&mut self, bytes: &[u8]) {
        soon("write", self.stream.write_all(bytes)).await.unwrap();
    }

    /// Returns the next response's opaque id and body, or `None` if the connection is closed.
    pub async fn read_response(&mut self) -> Option<(i32, Vec<u8>)> {
        loop {
            if let Decoded::Frame(f, used) = frame::decode(&self.buffer) {
                let found = (f.header.opaque, f.body.to_vec());
                self.buffer.drain(..used);
                return Some(found);
            }
            match soon("response", self.stream.read_buf(&mut self.buffer)).await {
                Ok(1..) => {}
                _ => return None,
            }
        }
    }

    /// Sends an echo request and checks its response.
    pub async fn echo(&mut self, opaque: i32) {
        self.write(&request(ECHO, opaque, b"hello")).await;
        assert_eq!(self.read_response().await, Some((opaque, b"hello".to_vec())));
    }
}
