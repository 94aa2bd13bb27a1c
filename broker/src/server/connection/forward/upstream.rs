//! The connection to the master on behalf of one client. It is opened on first use and reopened for each epoch. A
//! request is sent at most once; if no response arrives, the client decides whether to retry.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{FrameView, OwnedFrame};
use protocol::polls::{self, EMPTY_RESPONSE_DELAY, EmptyResponse, Poll};
use protocol::reasons::NotDurable;
use protocol::requests::ForwardedFor;
use remoting::transfers::Claim;
use remoting::{Client, ClientOptions, Mailbox, Reply, Response};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{ForwardAction, producers};
use crate::base::caller::Caller;
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::log::role::failover::{ReplicaState, Route};
use crate::messaging::response::{HandlerResult, report_not_durable};
use crate::server::connection::forward::FORWARD_TIMEOUT;

/// Delay before reconnecting to the master.
const RECONNECT_DELAY: Duration = Duration::from_millis(50);
/// Timeout of a forwarded lock request. Consumers wait 1 s, and then close the connection, which interrupts their pulls.
/// After an error they keep their locks.
const LOCK_TIMEOUT: Duration = Duration::from_millis(900);
/// How long a closing connection waits for a forwarded long poll. The messages of a pop whose response is dropped stay
/// invisible until their timeout.
const CLOSING_GRACE: Duration = Duration::from_millis(100);
/// Maximum size of a heartbeat that is cached for a later connection. After a larger one, the master has to wait for
/// the next.
const MAX_CACHED_HEARTBEAT_BYTES: usize = 64 << 10;

/// The end of a call.
struct Completed {
    response: ForwardAction,
    /// The size of its request in bytes.
    size: usize,
    is_poll: bool,
    /// Covers a large response.
    claim: Option<Claim>,
}

pub(super) struct Upstream {
    replica_state: watch::Receiver<ReplicaState>,
    options: ClientOptions,
    /// Epoch of the master that `client` and `connecting` refer to.
    epoch: u64,
    client: Option<Client>,
    /// Holds at most one connection attempt.
    connecting: JoinSet<Option<Client>>,
    calls: JoinSet<Completed>,
    bytes: usize,
    /// How many of the calls are long polls.
    polls: usize,
    /// Set when the client's connection is about to close.
    is_closing: watch::Sender<bool>,
    /// A result that [`Upstream::progress`] has taken out of `calls`.
    first: Option<Completed>,
    /// The client's last heartbeat.
    heartbeat: Option<OwnedFrame>,
}

impl Upstream {
    pub fn new(replica_state: watch::Receiver<ReplicaState>, options: ClientOptions) -> Upstream {
        Upstream {
            replica_state,
            options,
            epoch: 0,
            client: None,
            connecting: JoinSet::new(),
            calls: JoinSet::new(),
            bytes: 0,
            polls: 0,
            is_closing: watch::Sender::new(false),
            first: None,
            heartbeat: None,
        }
    }

    /// Forwards a heartbeat or unregistration. A heartbeat is also cached for the next connection. Never opens a
    /// connection, because consumers send heartbeats to every member.
    #[cold]
    pub fn announce(&mut self, frame: &FrameView<'_>) {
        let is_heartbeat = RequestCode(frame.header.code) == RequestCode::HEART_BEAT;
        let frame = OwnedFrame::of(frame);
        let is_cached = is_heartbeat && frame.size() <= MAX_CACHED_HEARTBEAT_BYTES;
        self.client.iter().for_each(|master| producers::announce(master, &frame));
        self.heartbeat = is_cached.then_some(frame);
    }

    fn on_connected(&mut self, client: Option<Client>) {
        if let Some((master, heartbeat)) = client.as_ref().zip(self.heartbeat.as_ref()) {
            producers::announce(master, heartbeat);
        }
        self.client = client;
    }

    /// Returns the connection to the master of an epoch, or starts connecting and returns `None`.
    pub fn connection(
        &mut self,
        epoch: u64,
        address: &str,
        client: SocketAddr,
        source: IpAddr,
    ) -> Option<Client> {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.client = None;
            self.connecting = JoinSet::new();
        }

        if let Some(connected) = self.connecting.try_join_next() {
            self.on_connected(connected.ok().flatten());
        }

        self.client.take_if(|client| client.is_lost() || client.is_outdated());
        if self.client.is_none() && self.connecting.is_empty() {
            self.connecting.spawn(connect(address.to_owned(), epoch, client, source, self.options.clone()));
        }
        self.client.clone()
    }

    /// Sends a request. A replaced master may still respond until `grace` after the request arrived, because after a
    /// switchover it forwards the request in turn. `claim` is held until the call ends.
    pub fn forward(
        &mut self,
        master: &Client,
        frame: &OwnedFrame,
        claim: Option<Claim>,
        received_at: Instant,
        grace: Duration,
    ) {
        let request = frame.view();
        let size = frame.size();
        let caller = Caller::of(&request);
        let poll = Poll::of(&request);
        let is_lock = caller.code == RequestCode::LOCK_BATCH_MQ && !polls::is_from_gantry(&request);
        let timeout = if is_lock { LOCK_TIMEOUT } else { FORWARD_TIMEOUT };
        // One-way requests are sent as two-way, so that they count against the limits until they have arrived. The
        // client's signature is kept: the master authorizes the request again, with the latest ACLs and the whole log.
        let call = master.start_verbatim(caller.code, &request.header.ext, request.body, timeout);

        let mut replica_state = self.replica_state.clone();
        let sent_epoch = self.epoch;
        let replaced = async move {
            let _ = replica_state
                .wait_for(|s| !matches!(s.route, Route::Forward { epoch, .. } if epoch == sent_epoch))
                .await;
            // A pull can be repeated, so nothing is gained by waiting for it.
            if !matches!(poll, Some(Poll::Pull { .. })) {
                sleep(grace.saturating_sub(received_at.elapsed())).await;
            }
        };

        // A consumer whose offset query fails leaves the queue unread until its next rebalance.
        let offset_query =
            (caller.code == RequestCode::QUERY_CONSUMER_OFFSET).then(|| OwnedFrame::of(&request));
        let is_poll = poll.is_some();
        let closing = is_poll.then(|| self.is_closing.subscribe());
        self.bytes += size;
        self.polls += usize::from(is_poll);
        self.calls.spawn(async move {
            let mut result = tokio::select! {
                response = call => response.map_err(ResponseError::unavailable),
                () = replaced => Err(ResponseError::master_lost()),
                Some(()) = until_closing(closing) => Err(ResponseError::go_away()),
            };
            drop(claim);
            let claim = result.as_mut().ok().and_then(Response::take_claim);
            if let Some(frame) = offset_query.filter(|_| result.is_err()) {
                return Completed { response: ForwardAction::Serve(frame), size, is_poll, claim };
            }

            let is_unavailable = result
                .as_ref()
                .ok()
                .is_none_or(|response| response.code == ResponseCode::SERVICE_NOT_AVAILABLE);
            let result = match poll.filter(|_| is_unavailable) {
                Some(poll) => Ok(delayed_empty_response(poll).await),
                None => result.map(|response| to_handler_result(caller.code, response)),
            };
            Completed { response: ForwardAction::Respond(caller, received_at, result), size, is_poll, claim }
        });
    }

    /// Ends a long poll that could not be forwarded.
    pub fn respond_empty(&mut self, poll: Poll, caller: Caller, received_at: Instant) {
        self.polls += 1;
        self.calls.spawn(async move {
            let response =
                ForwardAction::Respond(caller, received_at, Ok(delayed_empty_response(poll).await));
            Completed { response, size: 0, is_poll: true, claim: None }
        });
    }

    /// Ends the long polls that the master does not respond to within [`CLOSING_GRACE`].
    pub fn end_polls(&self) {
        self.is_closing.send_replace(true);
    }

    /// Returns the next received response, if any. Its memory passes to the connection that owns `mailbox`.
    pub fn next_response(&mut self, mailbox: &Mailbox) -> Option<ForwardAction> {
        let Completed { response, size, is_poll, claim } =
            self.first.take().or_else(|| self.calls.try_join_next()?.ok())?;
        if let Some(claim) = claim {
            mailbox.cover(claim);
        }
        self.bytes -= size;
        self.polls -= usize::from(is_poll);
        Some(response)
    }

    /// Resolves when a response arrives or a connection attempt ends. Cancel safe.
    pub async fn progress(&mut self) {
        tokio::select! {
            Some(done) = self.calls.join_next(), if self.first.is_none() => self.first = done.ok(),
            Some(connected) = self.connecting.join_next() => self.on_connected(connected.ok().flatten()),
            else => std::future::pending().await,
        }
    }

    /// Returns the number and total bytes of the requests that await a response.
    pub fn load(&self) -> (usize, usize) {
        (self.calls.len() + usize::from(self.first.is_some()), self.bytes)
    }

    /// Returns how many of those requests are long polls.
    pub fn polls(&self) -> usize {
        self.polls
    }
}

impl Drop for Upstream {
    fn drop(&mut self) {
        // Let calls finish: a stopping consumer commits its offsets one-way and closes the connection right away.
        self.calls.detach_all();
    }
}

async fn connect(
    address: String,
    epoch: u64,
    client: SocketAddr,
    source: IpAddr,
    options: ClientOptions,
) -> Option<Client> {
    let Ok(master) = Client::connect(&address, options).await else {
        sleep(RECONNECT_DELAY).await;
        return None;
    };

    let introduction = ForwardedFor {
        client: client.to_string().into(),
        source: Some(source.to_string().into()),
        epoch: epoch as i64,
    };
    master.oneway(RequestCode::FORWARDED_FOR, &introduction, &[]).ok().map(|()| master)
}

/// Returns `None` for a call that is to run to its end.
async fn until_closing(closing: Option<watch::Receiver<bool>>) -> Option<()> {
    closing?.wait_for(|is_closing| *is_closing).await.ok()?;
    sleep(CLOSING_GRACE).await;
    Some(())
}

async fn delayed_empty_response(poll: Poll) -> HandlerResult {
    sleep(EMPTY_RESPONSE_DELAY).await;

    let empty = poll.empty_response(now_ms());
    let mut reply = Reply::error(empty.code(), EmptyResponse::REMARK.to_owned());
    reply.set_ext(empty);
    HandlerResult::Ready(reply)
}

fn to_handler_result(request: RequestCode, mut response: Response) -> HandlerResult {
    let mut reply = Reply::default();
    reply.code = response.code;
    reply.remark = response.remark.clone();
    reply.body = std::mem::take(&mut response.body).into();
    reply.set_ext(response);

    // A master of 0.3 uses codes that clients take for success.
    if let Some(cause) = NotDurable::of_response(request, reply.code) {
        report_not_durable(&mut reply, cause);
    }
    HandlerResult::Ready(reply)
}
