//! Connections to one broker or name server, and classification of request failures.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use daemon::memory;
use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::ExtWriter;
use protocol::header::Serialization;
use protocol::requests::{DecodeExt, EncodeExt, Fields, PopTooLarge};
use protocol::signature::CHARGED_TO;
use remoting::pauses::Wait;
use remoting::transfers::{MIN_ALLOWANCE_BYTES, Transfers};
use remoting::{CallError, Caller, Client, ClientOptions, Response};
use tokio::sync::{OwnedMutexGuard, watch};
use tokio::time::{Instant, sleep, timeout_at};

use super::liveness::{CHECK_INTERVAL, Health, Liveness, MAX_SILENCE};
use crate::budget::Budget;
use crate::error::{Code, ResponseError, Result};

/// Half of a broker's limit of suspended requests per connection.
const POPS_PER_CONNECTION: usize = 8192;
/// How long a connect failure is returned to all callers before reconnecting.
const RECONNECT_AFTER: Duration = Duration::from_millis(50);
/// Grace period for responses from a former master. Without it, a frozen one would block callers until their deadlines.
const RESPONSE_GRACE_PERIOD: Duration = Duration::from_secs(1);
/// Bounds on how long other broker groups are preferred after a failure: ten times the failed call's duration.
const AVOID_TIME: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// The memory for the large responses to the long polls of this process. Without it, all brokers could respond at once.
static POLL_RESPONSES: LazyLock<Arc<Transfers>> =
    LazyLock::new(|| Transfers::new(memory::bytes(&memory::BROKER_RESPONSES), Arc::default()));

#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub code: RequestCode,
    pub fields: &'a (dyn EncodeExt + Sync),
    /// Fields that the typed header lacks.
    pub extra_fields: &'a [(&'a str, &'a str)],
    pub body: &'a [u8],
    /// The client's user, whose shares of the broker's limits the request uses.
    pub caller: Option<&'a Caller>,
}

impl<'a> Request<'a> {
    pub fn new(code: RequestCode, fields: &'a (dyn EncodeExt + Sync)) -> Request<'a> {
        Request { code, fields, extra_fields: &[], body: &[], caller: None }
    }

    pub fn charged_to(self, caller: Option<&'a Caller>) -> Request<'a> {
        Request { caller, ..self }
    }
}

impl EncodeExt for Request<'_> {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        self.fields.encode(w);
        Fields(self.extra_fields).encode(w);
        if let Some(Caller::User(name)) = self.caller {
            w.text(CHARGED_TO, name);
        }
    }
}

/// The reason why a request failed.
#[derive(Debug, Clone)]
pub enum Failure {
    /// The request was not sent, or the server responded with a retryable error.
    Unavailable(String),
    /// No response arrived; the request may have been executed.
    NoResponse(String),
    /// The send buffer is full or the request is too large.
    Full(String),
}

impl From<Failure> for ResponseError {
    fn from(failure: Failure) -> ResponseError {
        match failure {
            Failure::Unavailable(reason) => ResponseError::new(Code::ProxyTimeout, reason),
            Failure::NoResponse(reason) => {
                ResponseError::new(Code::ProxyTimeout, reason + "; the request may have been executed")
            }
            Failure::Full(reason) => ResponseError::new(Code::TooManyRequests, reason),
        }
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Failure {
        match error {
            CallError::Connect { .. } => Failure::Unavailable(error.to_string()),
            CallError::Lost(_) | CallError::Timeout { .. } => Failure::NoResponse(error.to_string()),
            CallError::Full(_) | CallError::TooLarge { .. } => Failure::Full(error.to_string()),
        }
    }
}

pub struct Server {
    pub addr: String,
    /// Divides the queue of the connection for sends among users.
    pub(crate) send_bytes: Arc<Budget>,
    options: ClientOptions,
    /// Sends use a separate connection, because a broker stops reading from a connection whose writes await
    /// replication.
    sends: Arc<LazyConnection>,
    /// Separate from `sends`, whose queue the producers of other protocols can fill.
    mqtt_writes: Arc<LazyConnection>,
    others: Arc<LazyConnection>,
    /// Each pending pop or pull holds a reference to its connection, so the reference count measures the load.
    pops: Mutex<Vec<Arc<LazyConnection>>>,
    avoided_until: Mutex<Option<Instant>>,
    degraded_at: Mutex<Option<Instant>>,
    liveness: watch::Sender<Liveness>,
    /// Whether any response has arrived since the last check.
    has_responded: AtomicBool,
}

/// A connection that is opened on demand, by one caller at a time.
#[derive(Default)]
struct LazyConnection {
    /// Java reads codes above 32,767 only in JSON headers.
    serialization: Serialization,
    is_for_polls: bool,
    open: Mutex<Option<Client>>,
    /// The queue of calls that wait for the connection. Each has a reference to it.
    held: Arc<tokio::sync::Mutex<()>>,
    failed: tokio::sync::Mutex<Option<(Instant, Failure)>>,
}

impl LazyConnection {
    fn binary() -> Arc<LazyConnection> {
        Arc::new(LazyConnection { serialization: Serialization::Binary, ..LazyConnection::default() })
    }

    fn for_polls() -> Arc<LazyConnection> {
        Arc::new(LazyConnection { is_for_polls: true, ..LazyConnection::default() })
    }

    fn has_held_calls(&self) -> bool {
        Arc::strong_count(&self.held) > 1
    }

    fn open(&self) -> Option<Client> {
        self.open.lock().clone().filter(|client| !client.is_lost() && !client.is_outdated())
    }
}

impl Server {
    pub fn new(addr: &str, options: &ClientOptions) -> Server {
        Server {
            addr: addr.to_owned(),
            send_bytes: Budget::new("bytes in transit to one broker", options.max_queued_bytes),
            options: options.clone(),
            sends: LazyConnection::binary(),
            mqtt_writes: LazyConnection::binary(),
            others: Arc::default(),
            pops: Mutex::default(),
            avoided_until: Mutex::default(),
            degraded_at: Mutex::default(),
            liveness: watch::Sender::default(),
            has_responded: AtomicBool::new(false),
        }
    }

    /// Sends a request and returns the response. A retryable error response becomes a failure.
    pub async fn call(&self, request: Request<'_>, deadline: Instant) -> Result<Response, Failure> {
        let started = Instant::now();
        let response = self.call_unless_lost(request, deadline).await;
        // The duration of a long poll does not indicate a slow server.
        let cost = || if is_long_poll(request.code) { Duration::ZERO } else { started.elapsed() };
        response.inspect_err(|_| {
            *self.avoided_until.lock() =
                Some(Instant::now() + (cost() * 10).clamp(AVOID_TIME.0, AVOID_TIME.1))
        })
    }

    pub fn is_avoided(&self) -> bool {
        self.silent_since().is_some() || self.avoided_until.lock().is_some_and(|until| Instant::now() < until)
    }

    pub fn health(&self) -> Health {
        self.liveness.borrow().health()
    }

    /// Returns when the server was found to be silent, if it still is.
    pub(super) fn silent_since(&self) -> Option<Instant> {
        self.liveness.borrow().silent_since
    }

    /// Records whether the name servers list this server as a master.
    pub(super) fn set_listed(&self, is_listed: bool) {
        self.update(|liveness| liveness.is_unlisted = !is_listed);
    }

    /// Sends a request unless a response has arrived since the last check, and marks the server as silent while it
    /// waits for too long.
    pub(super) async fn check(&self, on_silent: impl Fn()) {
        if self.has_responded.swap(false, Relaxed) {
            return;
        }

        // Any response will do, also an error. This request is cheap, and no broker forwards it.
        let fields = Fields(&[("topic", "TBW102"), ("queueId", "0")]);
        let request = Request::new(RequestCode::GET_MIN_OFFSET, &fields);
        let deadline = Instant::now() + super::CALL_TIMEOUT;
        let mut exchange = std::pin::pin!(async {
            let client = self.reconnect(&self.others).await?;
            self.exchange(&self.others, client, None, request, deadline).await
        });

        loop {
            let began = Instant::now().into_std();
            let wait = Wait::new(began, began + MAX_SILENCE - CHECK_INTERVAL);
            if timeout_at(wait.due().into(), &mut exchange).await.is_ok() {
                return;
            }

            let was_paused = !wait.pause(Instant::now().into_std()).is_zero();
            if !self.has_responded.swap(false, Relaxed) && !was_paused {
                self.update(|liveness| _ = liveness.silent_since.get_or_insert_with(Instant::now));
                on_silent();
            }
        }
    }

    /// Returns whether the server has recently failed to flush or to replicate a write.
    pub fn is_degraded(&self) -> bool {
        self.degraded_at.lock().is_some_and(|at| at.elapsed() < AVOID_TIME.1)
    }

    /// Fails the pending calls, after a grace period unless the server is silent. Called when another member has become
    /// the master.
    pub async fn retire(self: Arc<Self>) {
        self.set_listed(false);
        sleep(RESPONSE_GRACE_PERIOD).await;
        self.update(|liveness| liveness.is_retired = true);
    }

    /// Opens a dedicated connection for the caller.
    pub async fn connect(&self, serialization: Serialization) -> Result<Client, Failure> {
        Ok(Client::connect(&self.addr, ClientOptions { serialization, ..self.options.clone() }).await?)
    }

    fn update(&self, change: impl FnOnce(&mut Liveness)) {
        let mut is_newly_lost = false;
        self.liveness.send_if_modified(|liveness| {
            let before = *liveness;
            change(liveness);
            is_newly_lost = liveness.is_lost() && !before.is_lost();
            *liveness != before
        });

        if is_newly_lost {
            let pops = self.pops.lock();
            let connections = pops.iter().chain([&self.sends, &self.mqtt_writes, &self.others]);
            connections
                .filter_map(|connection| connection.open.lock().take())
                .for_each(|client| client.abort());
        }
    }

    async fn call_unless_lost(&self, request: Request<'_>, deadline: Instant) -> Result<Response, Failure> {
        let mut liveness = self.liveness.subscribe();
        let connection = self.connection(request.code);
        let is_usable = liveness.borrow().is_usable();
        let (client, turn) = match connection.open().filter(|_| is_usable && !connection.has_held_calls()) {
            Some(client) => (client, None),
            // Boxed, or every waiting call would be as large as a TLS handshake.
            None => {
                let (client, turn) = Box::pin(self.wait_for_connection(&connection, deadline)).await?;
                (client, Some(turn))
            }
        };

        tokio::select! {
            biased;
            response = self.exchange(&connection, client, turn, request, deadline) => response,
            _ = liveness.wait_for(Liveness::is_lost) => Err(Failure::NoResponse(self.no_longer_master())),
        }
    }

    /// Waits while the server is silent, and connects. A request that is held here can safely go to the next master.
    /// Later calls wait until the returned guard is dropped.
    async fn wait_for_connection(
        &self,
        connection: &LazyConnection,
        deadline: Instant,
    ) -> Result<(Client, OwnedMutexGuard<()>), Failure> {
        let mut liveness = self.liveness.subscribe();
        let connect = async {
            // This lock is fair, so requests keep their order.
            let turn = connection.held.clone().lock_owned().await;
            let _ = self.liveness.subscribe().wait_for(Liveness::is_usable).await;
            self.reconnect(connection).await.map(|client| (client, turn))
        };

        tokio::select! {
            biased;
            _ = liveness.wait_for(Liveness::is_lost) => Err(Failure::Unavailable(self.no_longer_master())),
            connected = timeout_at(deadline, connect) => {
                connected.map_err(|_| Failure::Unavailable(format!("connect to {}: timed out", self.addr)))?
            }
        }
    }

    fn no_longer_master(&self) -> String {
        format!("{} is no longer the master", self.addr)
    }

    async fn exchange(
        &self,
        connection: &LazyConnection,
        client: Client,
        turn: Option<OwnedMutexGuard<()>>,
        request: Request<'_>,
        deadline: Instant,
    ) -> Result<Response, Failure> {
        let call_timeout = deadline - Instant::now();
        let pending = client.start_call(request.code, &request, request.body, call_timeout);
        drop(turn);
        let response = pending.await.inspect_err(|error| {
            // The peer may have disappeared without closing the connection. Pending calls keep it open.
            if matches!(error, CallError::Timeout { .. })
                && call_timeout > RESPONSE_GRACE_PERIOD
                && !self.is_avoided()
            {
                connection.open.lock().take();
            }
        })?;
        if !self.has_responded.load(Relaxed) {
            self.has_responded.store(true, Relaxed);
            self.update(|liveness| liveness.silent_since = None);
        }

        // Repeating a send that is stored but not durable would store it once per attempt.
        let response = response.with_precise_code();
        let remark = response.remark.as_deref().unwrap_or("");
        let is_temporary = match response.code {
            ResponseCode::SERVICE_NOT_AVAILABLE => true,
            // A slave's response to a send.
            ResponseCode::SYSTEM_BUSY => remark.starts_with("[REJECTREQUEST]"),
            ResponseCode::FLUSH_DISK_TIMEOUT
            | ResponseCode::FLUSH_SLAVE_TIMEOUT
            | ResponseCode::SLAVE_NOT_AVAILABLE => {
                *self.degraded_at.lock() = Some(Instant::now());
                false
            }
            _ => false,
        };
        if is_temporary {
            Err(Failure::Unavailable(format!("{}: {remark}", self.addr)))
        } else {
            Ok(response)
        }
    }

    fn connection(&self, code: RequestCode) -> Arc<LazyConnection> {
        match code {
            RequestCode::SEND_MESSAGE_V2 | RequestCode::SEND_BATCH_MESSAGE => self.sends.clone(),
            RequestCode::MQTT_WRITE => self.mqtt_writes.clone(),
            _ if is_long_poll(code) => {
                let mut connections = self.pops.lock();
                let free = connections
                    .iter()
                    .find(|connection| Arc::strong_count(connection) <= POPS_PER_CONNECTION)
                    .cloned();
                free.unwrap_or_else(|| connections.push_mut(LazyConnection::for_polls()).clone())
            }
            _ => self.others.clone(),
        }
    }

    async fn reconnect(&self, connection: &LazyConnection) -> Result<Client, Failure> {
        let mut failed = connection.failed.lock().await;
        if let Some(client) = connection.open() {
            return Ok(client);
        }
        if let Some((_, failure)) = failed.as_ref().filter(|(at, _)| at.elapsed() < RECONNECT_AFTER) {
            return Err(failure.clone());
        }
        let claimant = connection.is_for_polls.then(|| POLL_RESPONSES.claimant(Caller::Member));
        let options =
            ClientOptions { serialization: connection.serialization, claimant, ..self.options.clone() };
        let connected = Client::connect(&self.addr, options).await.map_err(Failure::from);
        *connection.open.lock() = connected.as_ref().ok().cloned();
        connected.inspect_err(|failure| *failed = Some((Instant::now(), failure.clone())))
    }
}

/// Returns how much memory to reserve before a pop is repeated, if its messages have exceeded its `maxBodyBytes`. A
/// broker that ignores that field returns the messages, which must then be kept: released ones lose their place.
pub fn needed_bytes(response: &Response) -> Option<usize> {
    if response.code != ResponseCode::POLLING_TIMEOUT {
        return None;
    }

    let PopTooLarge { needed_bytes } = PopTooLarge::decode(&response.fields()).ok()?;
    Some(usize::try_from(needed_bytes).ok()?.max(MIN_ALLOWANCE_BYTES))
}

/// Reads a numeric field of a broker's response.
pub fn numeric_field(response: &Response, name: &str) -> Result<i64> {
    let number = response.field(name).and_then(|text| text.parse().ok());
    number.ok_or_else(|| ResponseError::internal(format_args!("the broker sent no {name}")))
}

fn is_long_poll(code: RequestCode) -> bool {
    matches!(
        code,
        RequestCode::POP_MESSAGE
            | RequestCode::POP_LITE_MESSAGE
            | RequestCode::NOTIFICATION
            | RequestCode::PULL_MESSAGE
            | RequestCode::MQTT_READ
            | RequestCode::MQTT_LEASE
    )
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_the_frontend_is_not_the_silence_of_a_master() {
        let unresponsive = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let server = Server::new(&unresponsive.local_addr().unwrap().to_string(), &ClientOptions::default());
        let mut check = std::pin::pin!(server.check(|| ()));
        let mut health_after = async |time| {
            advance(time).await;
            assert!(futures::poll!(&mut check).is_pending());
            server.health()
        };

        assert_eq!(health_after(Duration::ZERO).await, Health::Alive);
        assert_eq!(health_after(MAX_SILENCE + CHECK_INTERVAL).await, Health::Alive, "its timer is late");
        assert_eq!(health_after(MAX_SILENCE - CHECK_INTERVAL / 2).await, Health::Silent);
    }
}
