//! A remoting client on a single connection. Responses are matched by opaque id, every call has a timeout, and losing
//! the connection fails all pending calls immediately.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, MAX_FRAME};
use protocol::header::{FLAG_ACCEPTS_PARTS, FLAG_MAY_PAUSE, FLAG_PART, Serialization};
use protocol::requests::EncodeExt;
use protocol::signature::{self, Signer};
use rustix::net::sockopt::set_socket_linger;
use tls::{Connector, Kind, Socket};
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::JoinSet;

use crate::incoming::{Incoming, OnRequest, Response, ResponseSink, ServerRequest};
use crate::parts::{self, MAX_SPLIT_BYTES};
use crate::resolver::{self, Endpoint};
use crate::transfers::Claimant;

/// Maximum capacity of the write buffer that an idle connection retains.
const MAX_IDLE_WRITE_BUFFER: usize = 64 * 1024;

/// Settings of a connection.
#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// Timeout for establishing the connection.
    pub connect_timeout: Duration,
    /// Whether and how the connection is encrypted.
    pub tls: Connector,
    /// Encoding of the headers.
    pub serialization: Serialization,
    /// Signs every request if it has credentials.
    pub signer: Signer,
    /// Maximum number of bytes queued for sending. Further requests are rejected.
    pub max_queued_bytes: usize,
    /// How long callers should repeat a request that a quota rejects. The connection itself repeats nothing.
    pub quota_wait: Duration,
    /// Handles requests that the server sends. If `None`, they are rejected as unsupported.
    pub on_request: Option<OnRequest>,
    /// If set, a large response is read only with a claim. Meanwhile the later ones wait, and so does the server.
    pub claimant: Option<Arc<Claimant>>,
}

impl Default for ClientOptions {
    fn default() -> Self {
        ClientOptions {
            connect_timeout: Duration::from_secs(3),
            tls: Connector::default(),
            serialization: Serialization::Binary,
            signer: Signer::default(),
            max_queued_bytes: 64 * 1024 * 1024,
            quota_wait: Duration::ZERO,
            on_request: None,
            claimant: None,
        }
    }
}

/// The reason why a call got no response.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection could not be established. The request was not sent.
    #[error("connect to {addr}: {source}")]
    Connect {
        /// The server's address.
        addr: String,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The connection was lost before the response arrived. The request may have been executed.
    #[error("connection to {0} lost")]
    Lost(String),
    /// No response arrived in time. The request may have been executed.
    #[error("{code:?} to {addr}: no response within {timeout:?}")]
    Timeout {
        /// The server's address.
        addr: String,
        /// The request code.
        code: RequestCode,
        /// The timeout that expired.
        timeout: Duration,
    },
    /// The send queue is full.
    #[error("{0}: send queue is full")]
    Full(String),
    /// The request does not fit a frame. It was not sent.
    #[error("request to {addr}: {bytes} bytes are more than the {MAX_FRAME} of a frame; send less at once")]
    TooLarge {
        /// The server's address.
        addr: String,
        /// The size of the request.
        bytes: usize,
    },
}

/// A connection to a server; clones share it.
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
    /// Aborts the I/O task when the last clone is dropped.
    _task: Arc<JoinSet<()>>,
}

struct Inner {
    addr: String,
    options: ClientOptions,
    next_opaque: AtomicI32,
    state: Mutex<State>,
    queued: Notify,
    closed: Notify,
    aborted: Notify,
    kind: Kind,
    outdated: watch::Sender<bool>,
}

#[derive(Default)]
struct State {
    out: Vec<u8>,
    pending: HashMap<i32, oneshot::Sender<Response>>,
    lost: bool,
}

impl Client {
    /// Connects to `host:port`, at its last known addresses; see [`resolver`].
    #[inline(never)]
    pub fn connect(addr: &str, options: ClientOptions) -> BoxFuture<'_, Result<Client, CallError>> {
        Box::pin(async move {
            let (stream, server) = open(addr, &options).await?;
            if options.claimant.is_some() {
                stream.bound_buffers();
            }
            let inner = Arc::new(Inner {
                addr: addr.to_owned(),
                options,
                next_opaque: AtomicI32::new(0),
                state: Mutex::default(),
                queued: Notify::new(),
                closed: Notify::new(),
                aborted: Notify::new(),
                kind: stream.kind(),
                outdated: watch::Sender::new(false),
            });
            let task = JoinSet::from_iter([drive(stream, server, inner.clone())]);
            Ok(Client { inner, _task: Arc::new(task) })
        })
    }

    /// Returns the server's address.
    pub fn addr(&self) -> &str {
        &self.inner.addr
    }

    /// Returns [`ClientOptions::quota_wait`].
    pub fn quota_wait(&self) -> Duration {
        self.inner.options.quota_wait
    }

    /// Returns how the connection is protected.
    pub fn kind(&self) -> Kind {
        self.inner.kind
    }

    /// Returns whether TLS has been enabled since this connection was established. The connection still works; the
    /// caller should reconnect and then drop it.
    pub fn is_outdated(&self) -> bool {
        *self.inner.outdated.borrow()
    }

    /// Resolves when [`Client::is_outdated`] becomes true. Cancel safe.
    pub async fn outdated(&self) {
        let _ = self.inner.outdated.subscribe().wait_for(|outdated| *outdated).await;
    }

    /// Returns whether the connection is lost. The caller must then reconnect.
    pub fn is_lost(&self) -> bool {
        self.inner.state.lock().lost
    }

    /// Resets the connection and fails its calls. Requests that have not left this host are discarded, so they cannot
    /// overtake their retries once the server is reachable again.
    pub fn abort(&self) {
        self.inner.aborted.notify_one();
    }

    /// Resolves when the connection is lost. Cancel safe.
    pub async fn lost(&self) {
        loop {
            // Register for the notification before checking, so that none is missed in between.
            let closed = self.inner.closed.notified();
            if self.is_lost() {
                return;
            }
            closed.await;
        }
    }

    /// Sends a request and waits for its response. Dropping the future discards the response but does not cancel the
    /// request.
    ///
    /// # Errors
    /// See [`CallError`]. A response with an error code is returned as `Ok`.
    pub async fn call(
        &self,
        code: RequestCode,
        ext: &impl EncodeExt,
        body: &[u8],
        timeout: Duration,
    ) -> Result<Response, CallError> {
        let response = self.start_call(code, ext, body, timeout);
        response.await
    }

    /// Queues a request before returning, and returns a future for its response. Requests are therefore sent in call
    /// order, regardless of when the futures are polled. The future keeps the connection open.
    pub fn start_call(
        &self,
        code: RequestCode,
        ext: &dyn EncodeExt,
        body: &[u8],
        timeout: Duration,
    ) -> impl Future<Output = Result<Response, CallError>> + use<> {
        self.signed(code, ext, body, |encoding, ext| self.start(encoding, code, ext, body, timeout))
    }

    /// Queues a request like [`Client::start_call`], but never signs it, so a forwarded request keeps its original
    /// signature or stays unsigned.
    pub fn start_verbatim(
        &self,
        code: RequestCode,
        ext: &dyn EncodeExt,
        body: &[u8],
        timeout: Duration,
    ) -> impl Future<Output = Result<Response, CallError>> + use<> {
        self.start(self.inner.options.serialization, code, ext, body, timeout)
    }

    fn start(
        &self,
        encoding: Serialization,
        code: RequestCode,
        ext: &dyn EncodeExt,
        body: &[u8],
        timeout: Duration,
    ) -> impl Future<Output = Result<Response, CallError>> + use<> {
        let opaque = self.inner.next_opaque.fetch_add(1, Ordering::Relaxed);
        let (tx, rx) = oneshot::channel();
        let mut head = self.head(encoding, code, opaque);
        head.flag |= FLAG_ACCEPTS_PARTS;
        let queued =
            self.queue(&head, ext, body, Some(tx)).map(|()| CallGuard { client: self.clone(), opaque });
        async move {
            let call = queued?;
            let addr = || call.client.addr().to_owned();
            match tokio::time::timeout(timeout, rx).await {
                Ok(Ok(response)) => Ok(response),
                Ok(Err(_)) => Err(CallError::Lost(addr())),
                Err(_) => Err(CallError::Timeout { addr: addr(), code, timeout }),
            }
        }
    }

    /// Sends a one-way request, which gets no response.
    pub fn oneway(&self, code: RequestCode, ext: &impl EncodeExt, body: &[u8]) -> Result<(), CallError> {
        let opaque = self.inner.next_opaque.fetch_add(1, Ordering::Relaxed);
        let head = |encoding| self.head(encoding, code, opaque).oneway();
        self.signed(code, ext, body, |encoding, ext| self.queue(&head(encoding), ext, body, None))
    }

    fn head(&self, encoding: Serialization, code: RequestCode, opaque: i32) -> CommandHead<'static> {
        let flag = if self.inner.options.claimant.is_some() { FLAG_MAY_PAUSE } else { 0 };
        CommandHead { flag, ..CommandHead::request(encoding, code.0, opaque) }
    }

    /// Signs the request and picks a header encoding that Java can read: a binary header has only 16 bits for the code.
    fn signed<T>(
        &self,
        code: RequestCode,
        ext: &dyn EncodeExt,
        body: &[u8],
        send: impl FnOnce(Serialization, &dyn EncodeExt) -> T,
    ) -> T {
        let options = &self.inner.options;
        let encoding =
            if i16::try_from(code.0).is_ok() { options.serialization } else { Serialization::Json };
        let Some(credentials) = options.signer.get() else { return send(encoding, ext) };
        let fields = signature::sign(ext, body, &credentials);
        send(fields.compatible_serialization(encoding), &fields)
    }

    fn queue(
        &self,
        head: &CommandHead<'_>,
        ext: &dyn EncodeExt,
        body: &[u8],
        tx: Option<oneshot::Sender<Response>>,
    ) -> Result<(), CallError> {
        let mut state = self.inner.state.lock();
        if state.lost {
            return Err(CallError::Lost(self.inner.addr.clone()));
        }
        if state.out.len() + body.len() > self.inner.options.max_queued_bytes {
            return Err(CallError::Full(self.inner.addr.clone()));
        }
        let start = state.out.len();
        frame::encode(&mut state.out, head, ext, body);
        if parts::may_be_oversized(&state.out[start..]) {
            let bytes = state.out.len() - start - 4;
            state.out.truncate(start);
            return Err(CallError::TooLarge { addr: self.inner.addr.clone(), bytes });
        }
        if let Some(tx) = tx {
            state.pending.insert(head.opaque, tx);
        }
        drop(state);
        self.inner.queued.notify_one();
        Ok(())
    }
}

/// Removes a call from the pending table when it completes or is dropped.
struct CallGuard {
    client: Client,
    opaque: i32,
}

impl Drop for CallGuard {
    fn drop(&mut self) {
        self.client.inner.state.lock().pending.remove(&self.opaque);
    }
}

impl Inner {
    fn mark_lost(&self) {
        let mut state = self.state.lock();
        state.lost = true;
        state.pending.clear();
        drop(state);
        self.queued.notify_one();
        self.closed.notify_waiters();
    }

    /// Swaps the queued bytes into `out`, leaving an empty buffer for further requests.
    fn take_queued(&self, out: &mut Vec<u8>) {
        out.clear();
        if out.capacity() > MAX_IDLE_WRITE_BUFFER {
            *out = Vec::new();
        }
        std::mem::swap(out, &mut self.state.lock().out);
    }

    /// Dispatches all complete frames. `parts` accumulates the body of a response that arrives in parts.
    fn on_frames(self: &Arc<Self>, incoming: &mut Incoming, parts: &mut Vec<u8>) -> io::Result<()> {
        while let Some((head, payload)) = incoming.next().map_err(io::Error::other)? {
            if head.is_response() && head.flag & FLAG_PART != 0 {
                parts.extend_from_slice(&payload.body);
                if parts.len() > MAX_SPLIT_BYTES {
                    return Err(io::ErrorKind::InvalidData.into());
                }
                continue;
            }
            if head.is_response() {
                let caller = self.state.lock().pending.remove(&head.opaque);
                let mut response = Response::new(head, payload);
                if !parts.is_empty() {
                    parts.extend_from_slice(&response.body);
                    response.body = std::mem::take(parts).into();
                }
                if response.code == ResponseCode::GO_AWAY {
                    // Fails this call and all later ones. Earlier calls still get their responses.
                    self.state.lock().lost = true;
                } else if let Some(caller) = caller {
                    // The caller may have timed out in the meantime.
                    let _ = caller.send(response);
                }
                continue;
            }
            let request = ServerRequest::new(head, payload, self.clone());
            if let Some(on_request) = &self.options.on_request {
                on_request.handle(request);
            }
        }
        Ok(())
    }
}

impl ResponseSink for Inner {
    fn addr(&self) -> &str {
        &self.addr
    }

    fn send(&self, encode: &mut dyn FnMut(&mut Vec<u8>)) {
        let mut state = self.state.lock();
        // Drop the response if the queue is full, in case the server sends requests without reading.
        if !state.lost && state.out.len() < self.options.max_queued_bytes {
            let start = state.out.len();
            encode(&mut state.out);
            if parts::may_be_oversized(&state.out[start..]) {
                parts::fit(&mut state.out, None);
            }
        }
        drop(state);
        self.queued.notify_one();
    }
}

/// Opens a socket to `host:port`. The name stays resolved while the endpoint exists.
pub(crate) async fn open(addr: &str, options: &ClientOptions) -> Result<(Socket, Endpoint), CallError> {
    let fail = |source| CallError::Connect { addr: addr.to_owned(), source };
    let server = resolver::watch(addr);
    let stream = tokio::time::timeout(options.connect_timeout, Box::pin(options.tls.connect(&server)))
        .await
        .map_err(|_| fail(std::io::ErrorKind::TimedOut.into()))?
        .map_err(fail)?;
    Ok((stream, server))
}

/// Reads responses and writes requests until the connection is lost. `server` stays resolved meanwhile.
async fn drive(mut stream: Socket, server: Endpoint, inner: Arc<Inner>) {
    let watch_tls = async {
        inner.options.tls.until_upgradable(&server, inner.kind).await;
        inner.outdated.send_replace(true);
        std::future::pending().await
    };
    // The error is discarded: every pending call fails with `CallError::Lost`.
    tokio::select! {
        biased;
        _ = exchange(&mut stream, &inner) => {}
        () = watch_tls => {}
        () = inner.aborted.notified() => {
            let _ = set_socket_linger(stream.tcp(), Some(Duration::ZERO));
        }
    }
    inner.mark_lost();
}

async fn exchange(stream: &mut Socket, inner: &Arc<Inner>) -> io::Result<()> {
    let (mut incoming, mut parts) = (Incoming::default(), Vec::new());
    let (mut out, mut written) = (Vec::new(), 0);
    loop {
        if written == out.len() {
            inner.take_queued(&mut out);
            written = 0;
        }
        let mut full = false;
        if written < out.len() {
            match stream.try_write(&out[written..]) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(bytes) => written += bytes,
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => full = true,
                Err(e) => return Err(e),
            }
        }
        let more = written < out.len() && !full;
        if let Some(claim) = incoming.awaited_claim(inner.options.claimant.as_ref()) {
            tokio::select! {
                () = claim.granted() => {}
                ready = stream.writable(), if written < out.len() => ready?,
                () = inner.queued.notified(), if written == out.len() => {}
            }
            continue;
        }
        tokio::select! {
            ready = stream.readable() => ready?,
            ready = stream.writable(), if full => { ready?; continue }
            () = inner.queued.notified(), if written == out.len() => continue,
            () = std::future::ready(()), if more => {}
        }
        match stream.try_drain(incoming.space()) {
            Ok((0, _)) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok((bytes, _)) => {
                incoming.fill(bytes);
                inner.on_frames(&mut incoming, &mut parts)?;
            }
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => {}
            Err(e) => return Err(e),
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::requests::{Fields, NoFields};

    use super::*;

    #[tokio::test]
    async fn a_signed_empty_field_and_a_long_code_go_in_a_json_header() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let signer = Signer::new(Some(signature::Credentials::new("ann", "secret")));
        let options = ClientOptions { signer, ..ClientOptions::default() };
        let client = Client::connect(&listener.local_addr().unwrap().to_string(), options).await.unwrap();
        for (code, value, encoding) in [
            (1, "", Serialization::Json),
            (1, "x", Serialization::Binary),
            (200_056, "x", Serialization::Json),
        ] {
            drop(client.start_call(RequestCode(code), &Fields(&[("filter", value)]), b"", Duration::ZERO));
            let queued = std::mem::take(&mut client.inner.state.lock().out);
            let frame::Decoded::Frame(sent, _) = frame::decode(&queued) else { panic!("no frame") };
            assert_eq!(
                (sent.header.serialization, sent.header.ext.get("filter")),
                (encoding, Some(value.into()))
            );
        }
    }

    #[tokio::test]
    async fn dropped_call_is_removed_from_the_pending_table() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let client = Client::connect(&addr, ClientOptions::default()).await.unwrap();
        let call = client.call(RequestCode(1), &NoFields, b"", Duration::from_secs(3600));
        tokio::select! {
            biased;
            _ = call => panic!("the server never responds"),
            _ = listener.accept() => {}
        }
        assert!(client.inner.state.lock().pending.is_empty());
    }

    #[tokio::test]
    async fn lost_resolves_for_early_and_late_waiters() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let client = Client::connect(&addr, ClientOptions::default()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        assert!(!client.is_lost());
        let soon = Duration::from_secs(10);
        tokio::time::timeout(soon, async { tokio::join!(client.lost(), async { drop(stream) }) })
            .await
            .expect("an early waiter is notified");
        tokio::time::timeout(soon, client.lost()).await.expect("a late waiter is notified");
    }
}
