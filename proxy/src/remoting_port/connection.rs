//! One connection to a master on behalf of one client. The proxy signs only its first request, which names the client's
//! address. A request is sent at most once; if no response arrives, the client decides whether to retry.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{self, Context};
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::{FLAG_MAY_PAUSE, Serialization};
use protocol::polls::Poll;
use protocol::requests::{NoFields, RelayedFor};
use protocol::signature;
use remoting::Peer;
use remoting::link::{Link, LinkError};
use slab::Slab;
use tokio::time::{Instant, timeout};

use super::RemotingPort;
use super::failure::{Failure, Outage};
use super::responder::{Recipient, Responder, pass_on};

/// Time for the TCP and TLS handshakes and the response to RELAYED_FOR.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of requests without a response, other than long polls, at which the client is no longer read. The master
/// limits the long polls.
const MAX_WORKING_CALLS: usize = 4_096;
/// The size of the table of calls above which it is shrunk after a burst.
const MAX_IDLE_CALLS: usize = 256;

static NEXT_ID: AtomicU64 = AtomicU64::new(0);

pub struct Connection {
    /// Unique in this process, and increasing.
    pub id: u64,
    pub opened_at: Instant,
    /// Whether the master has responded with `GO_AWAY`.
    pub is_dismissed: bool,
    link: Link,
    /// By the opaque id that the master sees. An entry stays until its response arrives, so that no response can be
    /// taken for that of a later request.
    calls: Slab<Call>,
    /// How many of the calls are not long polls.
    working_calls: usize,
    has_oneway_sends: bool,
    /// When the last one-way request of any kind was queued.
    last_oneway_at: Option<Instant>,
}

struct Call {
    recipient: Recipient,
    is_poll: bool,
}

impl Connection {
    /// Connects to a master, and tells it whose requests follow.
    ///
    /// # Errors
    /// The master is unreachable, or would match ACLs against the proxy's address.
    pub async fn open(port: Arc<RemotingPort>, client: Peer, addr: Arc<str>) -> Result<Connection, Outage> {
        let link = timeout(OPEN_TIMEOUT, introduce(&port, &client, &addr)).await.map_err(|_| {
            Outage::Unreachable(format!("connect to {addr}: no response within {OPEN_TIMEOUT:?}"))
        })??;

        Ok(Connection {
            id: NEXT_ID.fetch_add(1, Relaxed),
            opened_at: Instant::now(),
            is_dismissed: false,
            link,
            calls: Slab::new(),
            working_calls: 0,
            has_oneway_sends: false,
            last_oneway_at: None,
        })
    }

    /// Queues a request of the client.
    pub fn send(&mut self, request: &FrameView<'_>, recipient: Recipient) {
        self.link.cover(request);
        if !recipient.awaits_response() {
            self.has_oneway_sends |=
                matches!(request.code(), RequestCode::SEND_MESSAGE | RequestCode::SEND_MESSAGE_V2);
            self.last_oneway_at = Some(Instant::now());
            return pass_on(request, -1, self.link.queue());
        }

        let is_poll = recipient.poll().is_some();
        self.working_calls += usize::from(!is_poll);
        let opaque = self.calls.insert(Call { recipient, is_poll }) as i32;
        // A one-way request that goes to several masters is sent as two-way, so that its gather ends.
        let mut request = request.clone();
        request.header.flag = 0;
        pass_on(&request, opaque, self.link.queue());
    }

    /// Returns the buffer for frames that get no response.
    pub fn queue(&mut self) -> &mut Vec<u8> {
        self.link.queue()
    }

    /// Sends what is queued, and passes on what has arrived.
    ///
    /// # Errors
    /// The connection has ended.
    pub fn exchange(
        &mut self,
        group: &Arc<str>,
        responder: &mut Responder,
        out: &mut Vec<u8>,
    ) -> Result<(), LinkError> {
        let mut rejections = Vec::new();
        self.link.exchange(|frame| {
            if !frame.header.is_response() {
                if !responder.on_master_request(self.id, &frame, out) {
                    reject_as_busy(&frame, &mut rejections);
                }
                return;
            }

            let key = usize::try_from(frame.header.opaque).ok();
            let Some(call) = key.and_then(|key| self.calls.try_remove(key)) else { return };
            self.working_calls -= usize::from(!call.is_poll);

            if ResponseCode(frame.header.code) == ResponseCode::GO_AWAY {
                // It is about this connection. The client would leave the proxy, or not understand it.
                self.is_dismissed = true;
                let failure = Failure::Unavailable { group: group.clone(), outage: Outage::Changing };
                responder.interrupt(call.recipient, &failure, out);
            } else {
                responder.on_response(call.recipient, &frame, out);
            }
        })?;

        if !rejections.is_empty() {
            self.link.queue().append(&mut rejections);
        }
        if self.working_calls == 0 && self.calls.capacity() > MAX_IDLE_CALLS.max(4 * self.calls.len()) {
            self.calls.shrink_to_fit();
        }
        Ok(())
    }

    pub fn poll_ready(&mut self, cx: &mut Context<'_>) -> task::Poll<()> {
        self.link.poll_ready(cx)
    }

    /// Returns whether a request is unsent, or awaits a response and is not a long poll.
    pub fn is_working(&self) -> bool {
        self.working_calls > 0 || self.has_unsent()
    }

    /// Returns whether the master has finished everything but long polls. It never reports that for a one-way request. So
    /// a commit or an unlock counts as unfinished for the grace period, and a send, which must not be overtaken, for ever.
    pub fn is_settled(&self, now: Instant, grace_period: Duration) -> bool {
        let has_recent_oneway = self.last_oneway_at.is_some_and(|at| now < at + grace_period);
        !self.is_working() && !self.has_oneway_sends && !has_recent_oneway
    }

    pub fn has_unsent(&self) -> bool {
        self.link.unsent_bytes() > 0
    }

    /// Returns whether the master is so far behind that the client must wait.
    pub fn is_congested(&self, max_bytes: usize) -> bool {
        self.working_calls >= MAX_WORKING_CALLS || self.link.unsent_bytes() >= max_bytes
    }

    /// Ends the suspended pulls with empty responses. Pops stay, because their messages would become invisible.
    pub fn end_pulls(&mut self, responder: &mut Responder, out: &mut Vec<u8>) {
        for (_, call) in &mut self.calls {
            if matches!(call.recipient.poll(), Some(Poll::Pull { .. })) {
                responder.interrupt(
                    std::mem::replace(&mut call.recipient, Recipient::Nobody),
                    &Failure::Stopping,
                    out,
                );
            }
        }
    }

    /// Drops the responses that are still to come.
    pub fn abandon_calls(&mut self) {
        self.calls.iter_mut().for_each(|(_, call)| call.recipient = Recipient::Nobody);
    }

    /// Closes the connection and fails its calls.
    pub fn close(self, group: &Arc<str>, responder: &mut Responder, out: &mut Vec<u8>) {
        let failure = Failure::Lost(group.clone());
        self.calls.iter().for_each(|(_, call)| responder.interrupt(call.recipient, &failure, out));

        if self.is_working() {
            self.link.abort();
        }
    }
}

async fn introduce(port: &RemotingPort, client: &Peer, addr: &str) -> Result<Link, Outage> {
    let options = port.proxy.cluster.client_options();
    let mut link = Link::connect(addr, options, &port.buffers, client)
        .await
        .map_err(|error| Outage::Unreachable(error.to_string()))?;

    let head = CommandHead {
        flag: FLAG_MAY_PAUSE,
        ..CommandHead::request(Serialization::Json, RequestCode::RELAYED_FOR.0, 0)
    };
    let fields = RelayedFor {
        client: client.addr.to_string().into(),
        source: client.source(&port.limits.proxy_protocol_from).to_string().into(),
    };
    match options.signer.get() {
        Some(inner_user) => signature::encode(link.queue(), &head, &fields, &[], &inner_user),
        None => frame::encode(link.queue(), &head, &fields, &[]),
    }

    let mut response = None;
    let (code, remark) = loop {
        let exchanged = link.exchange(|frame| {
            response =
                Some((ResponseCode(frame.header.code), frame.header.remark.unwrap_or_default().into_owned()));
        });
        exchanged.map_err(|error| Outage::Unreachable(format!("connect to {addr}: {error}")))?;

        match response.take() {
            Some(response) => break response,
            None => poll_fn(|cx| link.poll_ready(cx)).await,
        }
    };

    match code {
        ResponseCode::SUCCESS => Ok(link),
        ResponseCode::REQUEST_CODE_NOT_SUPPORTED if port.proxy.permissions.are_enabled() => {
            Err(Outage::ApacheBroker)
        }
        ResponseCode::REQUEST_CODE_NOT_SUPPORTED => Ok(link),
        ResponseCode::NO_PERMISSION => Err(Outage::ProxyDenied(remark)),
        _ => Err(Outage::Unreachable(format!("{addr} responds with {code}: {remark}"))),
    }
}

#[cold]
fn reject_as_busy(request: &FrameView<'_>, out: &mut Vec<u8>) {
    let remark = "the client behind the proxy has too many requests to respond to";
    let head = CommandHead::response(&request.header, ResponseCode::SYSTEM_BUSY.0, Some(remark));
    frame::encode(out, &head, &NoFields, &[]);
}
