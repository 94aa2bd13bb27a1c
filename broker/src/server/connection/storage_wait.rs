//! Suspends a request whose handler needs something from the disk or the archive, and handles it again in the
//! [disk pool](crate::log::disk_pool). So a handler must change nothing before it returns
//! [`ResponseError::pending`]. Long polls, such as pulls and pops, wait by themselves.
//!
//! A large response to a query is treated alike: without memory for it, it is dropped and built again when there is some.

use std::sync::Arc;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::{MAX_FRAME, OwnedFrame};
use remoting::Peer;
use remoting::transfers::{Allowance, MAX_SMALL_BYTES};

use crate::base::budget::Reservation;
use crate::base::caller::Caller;
use crate::base::error::{Medium, ResponseError};
use crate::base::wake::WakeHandle;
use crate::log::disk_pool::{DiskNeed, Lane};
use crate::messaging::response::{HandlerResult, LongPoll, SuspendedRequest};
use crate::server::broker::Broker;
use crate::server::connection::router;
use crate::server::request::classes::{self, Purpose, Quota};
use crate::server::request::{Request, ownership};

const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Statistics must also work while the storage is unavailable. They then lack what only the archive knows.
const STATISTICS_TIMEOUT: Duration = Duration::from_secs(1);

type Response = Result<HandlerResult, ResponseError>;

/// Returns the response of `handle`, unless the request has to wait.
pub fn serve(request: Request<'_>, handle: impl FnOnce() -> Response) -> Response {
    let Request { broker, peer, frame, .. } = request;
    let returns_messages = || classes::quota(frame.code()) == Quota::Lookup;
    let mut large_bytes = None;
    if !is_search(frame.code()) {
        let response = handle();
        large_bytes = large_query_result(frame.code(), &response);
        if !must_wait(broker, &response) && large_bytes.is_none_or(|bytes| try_cover(peer, bytes)) {
            return response;
        }
    }

    Ok(HandlerResult::suspend(Waiting {
        broker: broker.clone(),
        peer: peer.clone(),
        frame: OwnedFrame::of(frame),
        expected_bytes: large_bytes
            .or(returns_messages().then(|| broker.config.max_record_bytes()))
            .unwrap_or(0),
        awaits_memory: false,
        seen_searches: None,
        is_timed_out: false,
        memory: Reservation::default(),
    }))
}

/// Returns the size of a response that needs a claim, and that can be built again because its request changes nothing.
/// Responses in parts have a budget of their own.
#[inline]
fn large_query_result(code: RequestCode, response: &Response) -> Option<usize> {
    let Ok(HandlerResult::Ready(reply) | HandlerResult::Incomplete(reply)) = response else { return None };
    Some(reply.body.len()).filter(|bytes| (MAX_SMALL_BYTES + 1..MAX_FRAME).contains(bytes) && is_query(code))
}

fn is_query(code: RequestCode) -> bool {
    let is_list = matches!(
        code,
        RequestCode::GET_CONSUMER_LIST_BY_GROUP
            | RequestCode::GET_ALL_TOPIC_CONFIG
            | RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG
            | RequestCode::GET_ALL_CONSUMER_OFFSET
            | RequestCode::GET_ALL_PRODUCER_INFO
    );
    is_list || is_search(code) || classes::quota(code) == Quota::Lookup
}

#[cold]
fn try_cover(peer: &Peer, bytes: usize) -> bool {
    let mut claim = peer.mailbox.claimant().claim(bytes);
    let is_granted = claim.is_granted();
    if is_granted {
        peer.mailbox.cover(claim);
    }
    is_granted
}

fn is_search(code: RequestCode) -> bool {
    matches!(classes::purpose(code), Purpose::Search | Purpose::Statistics)
}

fn must_wait(broker: &Broker, response: &Response) -> bool {
    match response {
        Ok(HandlerResult::Incomplete(_)) => !broker.archive.fetches.is_unavailable(),
        Ok(_) => false,
        Err(error) => error.pending.is_some(),
    }
}

struct Waiting {
    broker: Arc<Broker>,
    peer: Peer,
    frame: OwnedFrame,
    /// What to reserve before the response is built.
    expected_bytes: usize,
    awaits_memory: bool,
    /// While the request waits for the archive: how many searches had ended before its last attempt.
    seen_searches: Option<u64>,
    is_timed_out: bool,
    memory: Reservation,
}

impl Waiting {
    fn handle(&self) -> Response {
        let frame = self.frame.view();
        let request = Request { broker: &self.broker, peer: &self.peer, frame: &frame, may_block: true };
        let handle = || router::dispatch(request, &Caller::of(&frame));
        if self.broker.access.authorizer.is_on() { ownership::serve(request, handle) } else { handle() }
    }

    fn wait_for_memory(&mut self) -> Option<Response> {
        self.awaits_memory = true;
        self.is_timed_out.then(|| Err(ResponseError::no_memory(self.expected_bytes)))
    }
}

impl LongPoll for Waiting {
    fn timeout(&self) -> Duration {
        match classes::purpose(self.frame.view().code()) {
            Purpose::Statistics => STATISTICS_TIMEOUT,
            _ => ARCHIVE_TIMEOUT,
        }
    }

    fn poll(&mut self, _: &Allowance) -> Option<Response> {
        self.awaits_memory = false;
        self.seen_searches.take_if(|seen| *seen != self.broker.archive.fetches.ended_searches());
        None
    }

    fn disk_need(&self) -> Option<DiskNeed> {
        // A consumer searches by time when it starts.
        let code = self.frame.view().code();
        let may_be_long = is_search(code) && code != RequestCode::SEARCH_OFFSET_BY_TIMESTAMP;
        let lane = if may_be_long { Lane::Lookups } else { Lane::Consumers };
        (self.seen_searches.is_none() && !self.awaits_memory)
            .then(|| DiskNeed { lane, bytes: self.frame.size() })
    }

    fn poll_blocking(&mut self, memory: &Allowance) -> Option<Response> {
        if !memory.reserve(self.expected_bytes) {
            return self.wait_for_memory();
        }

        let ended_searches = self.broker.archive.fetches.ended_searches();
        let response = self.handle();
        self.expected_bytes =
            large_query_result(self.frame.view().code(), &response).unwrap_or(self.expected_bytes);
        if !memory.reserve(self.expected_bytes) {
            return self.wait_for_memory();
        }
        if self.is_timed_out || !must_wait(&self.broker, &response) {
            return Some(response);
        }

        let needs_disk = response.is_err_and(|error| error.pending == Some(Medium::Disk));
        self.seen_searches = (!needs_disk).then_some(ended_searches);
        None
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.broker.budgets.memory.resize(&mut self.memory, self.frame.size()).is_ok()
            && (self.awaits_memory || self.broker.archive.fetches.register(waker))
    }

    fn unregister(&mut self, waker: &WakeHandle) {
        self.broker.archive.fetches.unregister(waker);
    }

    fn on_timeout(mut self: Box<Self>, _: &Allowance) -> Response {
        self.is_timed_out = true;
        self.awaits_memory = false;
        self.seen_searches = None;
        Ok(HandlerResult::Suspended(SuspendedRequest::Other(self)))
    }
}
