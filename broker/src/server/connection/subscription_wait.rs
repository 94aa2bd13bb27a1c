//! Suspends a pull whose subscription is unknown or outdated, and asks the consumer for it.
//!
//! A push consumer sends its subscriptions only in heartbeats, every 30 s. It raises their version at each rebalance,
//! and may skip the heartbeat that reports this. A new connection and a restarted broker have no heartbeat either.
//! Neither an older filter nor none will do instead: one could skip messages, and not every client filters again.

use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::heartbeat::SubscriptionData;
use protocol::bodies::running_info::ConsumerRunningInfo;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, OwnedFrame};
use protocol::header::Serialization;
use protocol::json::{self, JsonBody};
use protocol::requests::{DecodeExt, GetConsumerRunningInfo, PULL_SUSPEND, PullMessage};
use remoting::transfers::Allowance;
use remoting::{Mailbox, Peer};

use crate::base::budget::{Budget, Reservation};
use crate::base::error::ResponseError;
use crate::base::tenant::Tenant;
use crate::base::wake::WakeHandle;
use crate::catalog::tables::inquiries::{Inquiry, Report};
use crate::catalog::tables::usage::string_bytes;
use crate::messaging::response::{HandlerResult, LongPoll, SuspendedRequest};
use crate::server::broker::Broker;
use crate::server::client_calls::RelayedRequest;
use crate::server::handlers::pull_message;
use crate::server::request::Request;

/// How long a pull waits for the consumer's response. A later one still serves its next pull.
const TIMEOUT: Duration = Duration::from_secs(3);
/// An inquiry that was already open may predate the pull's subscription. The next one cannot.
const MAX_INQUIRIES: u8 = 2;
/// Approximate memory of a subscription without its strings.
const SUBSCRIPTION_BYTES: usize = 256;

type Response = Result<HandlerResult, ResponseError>;

/// Validates a pull and returns it for serving, unless it has to wait for its subscription.
pub fn pull(request: Request<'_>) -> Response {
    prepare(request, MAX_INQUIRIES)
}

/// Requests the running info of a group's consumer on a connection, which need not have sent a heartbeat.
///
/// # Errors
/// Too many requests to clients are in flight, or the connection cannot take one.
pub fn request_running_info(
    broker: &Broker,
    connection: u64,
    mailbox: &Mailbox,
    group: &str,
) -> Result<RelayedRequest, ResponseError> {
    // Java clients ignore the id. Go clients need it, so they respond only after a first heartbeat.
    let client_id = broker.clients.client_id_on(connection, group).unwrap_or_default();
    let fields = GetConsumerRunningInfo {
        consumer_group: group.into(),
        client_id: client_id.into(),
        jstack_enable: false,
    };

    broker.client_calls.request(format!("consumer <{group}>"), |opaque| {
        let head =
            CommandHead::request(Serialization::Json, RequestCode::GET_CONSUMER_RUNNING_INFO.0, opaque);
        mailbox.send(|out| frame::encode(out, &head, &fields, b"")).then_some(connection)
    })
}

fn prepare(request: Request<'_>, inquiries_left: u8) -> Response {
    let Request { broker, peer, frame, .. } = request;
    let fields = PullMessage::decode(&frame.header.ext)?;
    let error = match pull_message::prepare(broker, peer.id, &fields) {
        Ok(mut pull) => {
            pull.hides_pop_retries = request.hides_pop_retries(&pull.queue.topic);
            return Ok(HandlerResult::Suspended(SuspendedRequest::Pull(pull)));
        }
        Err(error) => error,
    };

    let lacks_subscription =
        matches!(error.code, ResponseCode::SUBSCRIPTION_NOT_EXIST | ResponseCode::SUBSCRIPTION_NOT_LATEST);
    if !lacks_subscription || fields.sys_flag & PULL_SUSPEND == 0 || inquiries_left == 0 {
        return Err(error);
    }

    let group = &*fields.consumer_group;
    let (inquiry, inquiries_left) =
        match broker.inquiries.latest(peer.id, group).filter(|inquiry| inquiry.is_open()) {
            Some(open) => (open, inquiries_left - 1),
            None => (inquire(broker, peer, group)?, 0),
        };

    let frame = OwnedFrame::of(frame);
    let _memory = broker.budgets.memory.reserve(frame.size())?;
    Ok(HandlerResult::suspend(Waiting {
        broker: broker.clone(),
        peer: peer.clone(),
        frame,
        inquiry,
        inquiries_left,
        _memory,
    }))
}

pub(super) fn inquire(broker: &Broker, peer: &Peer, group: &str) -> Result<Arc<Inquiry>, ResponseError> {
    let memory = broker.budgets.memory.clone();
    let relayed = request_running_info(broker, peer.id, &peer.mailbox, group)?;
    let inquiry = broker.inquiries.open(peer.id, group, &memory)?;

    let open = inquiry.clone();
    let tenant = Tenant::current();
    // `maxRelayed` bounds these tasks.
    tokio::spawn(async move {
        let body = relayed.response().await.ok();
        open.complete(body.and_then(|body| Tenant::scope(tenant, || read_report(&body, &memory))));
    });
    Ok(inquiry)
}

fn read_report(body: &[u8], memory: &Budget) -> Option<Report> {
    json::check_request(body).ok()?;
    let info = ConsumerRunningInfo::decode(body).ok()?;
    let is_broadcasting = info.properties.get("messageModel").is_some_and(|model| model == "BROADCASTING");
    let retry_limit = info.properties.get("maxReconsumeTimes").and_then(|value| value.as_str()?.parse().ok());
    let retry_limit = retry_limit.filter(|limit| *limit >= 0);

    // The sets of tags repeat the expression.
    let strip = |sent: SubscriptionData| SubscriptionData {
        code_set: Default::default(),
        tags_set: Default::default(),
        ..sent
    };
    let subscriptions: Vec<_> = info.subscription_set.into_iter().map(strip).collect();
    let bytes = subscriptions
        .iter()
        .map(|one| SUBSCRIPTION_BYTES + string_bytes([&one.topic, &one.sub_string, &one.expression_type]))
        .sum();
    Some(Report { subscriptions, is_broadcasting, retry_limit, _memory: memory.reserve(bytes).ok()? })
}

struct Waiting {
    broker: Arc<Broker>,
    peer: Peer,
    frame: OwnedFrame,
    inquiry: Arc<Inquiry>,
    inquiries_left: u8,
    _memory: Reservation,
}

impl Waiting {
    /// The pull checks its user's permissions itself whenever it is woken, but not before its first attempt.
    fn resume(&self, inquiries_left: u8) -> Response {
        let frame = self.frame.view();
        if let Some(tenant) = Tenant::current() {
            let PullMessage { consumer_group, topic, .. } = PullMessage::decode(&frame.header.ext)?;
            tenant.check(&self.broker.access.authorizer, Some(&consumer_group), [&*topic])?;
        }
        prepare(
            Request { broker: &self.broker, peer: &self.peer, frame: &frame, may_block: false },
            inquiries_left,
        )
    }
}

impl LongPoll for Waiting {
    fn timeout(&self) -> Duration {
        TIMEOUT
    }

    fn poll(&mut self, _: &Allowance) -> Option<Response> {
        (!self.inquiry.is_open()).then(|| self.resume(self.inquiries_left))
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.inquiry.register(waker);
        true
    }

    fn unregister(&mut self, waker: &WakeHandle) {
        self.inquiry.unregister(waker);
    }

    fn on_timeout(self: Box<Self>, _: &Allowance) -> Response {
        self.resume(0)
    }
}
