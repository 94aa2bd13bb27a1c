//! Suspends a request whose handler needs something from the disk or the archive, and handles it again in the
//! [disk pool](crate::reads::disk_pool). So a handler must change nothing before it returns
//! [`ResponseError::pending`]. Long polls, such as pulls and pops, wait by themselves.

use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::OwnedFrame;
use remoting::Peer;

use crate::broker::Broker;
use crate::connection::caller::Caller;
use crate::connection::error::{Medium, ResponseError};
use crate::connection::ownership::Request;
use crate::connection::requests::{self, Purpose};
use crate::connection::response::{HandlerResult, LongPoll, SuspendedRequest};
use crate::connection::wake::WakeHandle;
use crate::connection::{auth, router};
use crate::reads::disk_pool::{DiskNeed, Lane};
use crate::tables::budget::Reservation;

const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Statistics must also work while the storage is unavailable. They then lack what only the archive knows.
const STATISTICS_TIMEOUT: Duration = Duration::from_secs(1);

type Response = Result<HandlerResult, ResponseError>;

/// Returns the response of `handle`, unless the request has to wait.
pub fn serve(request: Request<'_>, handle: impl FnOnce() -> Response) -> Response {
    let Request { broker, peer, frame, .. } = request;
    if !is_search(frame.code()) {
        let response = handle();
        if !must_wait(broker, &response) {
            return response;
        }
    }

    Ok(HandlerResult::suspend(Waiting {
        peer: peer.clone(),
        frame: OwnedFrame::of(frame),
        seen_searches: None,
        is_timed_out: false,
        memory: Reservation::default(),
    }))
}

fn is_search(code: RequestCode) -> bool {
    matches!(requests::purpose(code), Purpose::Search | Purpose::Statistics)
}

fn must_wait(broker: &Broker, response: &Response) -> bool {
    match response {
        Ok(HandlerResult::Incomplete(_)) => !broker.archive.fetches.is_unavailable(),
        Ok(_) => false,
        Err(error) => error.pending.is_some(),
    }
}

struct Waiting {
    peer: Peer,
    frame: OwnedFrame,
    /// While the request waits for the archive: how many searches had ended before its last attempt.
    seen_searches: Option<u64>,
    is_timed_out: bool,
    memory: Reservation,
}

impl Waiting {
    fn handle(&self, broker: &Broker) -> Response {
        let frame = self.frame.view();
        let request = Request { broker, peer: &self.peer, frame: &frame, may_block: true };
        let handle = || router::dispatch(request, &Caller::of(&frame));
        if broker.access.authorizer.is_on() { auth::serve(request, handle) } else { handle() }
    }
}

impl LongPoll for Waiting {
    fn timeout(&self) -> Duration {
        match requests::purpose(self.frame.view().code()) {
            Purpose::Statistics => STATISTICS_TIMEOUT,
            _ => ARCHIVE_TIMEOUT,
        }
    }

    fn poll(&mut self, broker: &Broker) -> Option<Response> {
        self.seen_searches.take_if(|seen| *seen != broker.archive.fetches.ended_searches());
        None
    }

    fn disk_need(&self) -> Option<DiskNeed> {
        // A consumer searches by time when it starts.
        let code = self.frame.view().code();
        let may_be_long = is_search(code) && code != RequestCode::SEARCH_OFFSET_BY_TIMESTAMP;
        let lane = if may_be_long { Lane::Lookups } else { Lane::Consumers };
        self.seen_searches.is_none().then(|| DiskNeed { lane, bytes: self.frame.size() })
    }

    fn poll_blocking(&mut self, broker: &Broker) -> Option<Response> {
        let ended_searches = broker.archive.fetches.ended_searches();
        let response = self.handle(broker);
        if self.is_timed_out || !must_wait(broker, &response) {
            return Some(response);
        }

        let needs_disk = response.is_err_and(|error| error.pending == Some(Medium::Disk));
        self.seen_searches = (!needs_disk).then_some(ended_searches);
        None
    }

    fn register(&mut self, broker: &Broker, waker: WakeHandle) -> bool {
        broker.budgets.memory.resize(&mut self.memory, self.frame.size()).is_ok()
            && broker.archive.fetches.register(waker)
    }

    fn unregister(&mut self, broker: &Broker, waker: &WakeHandle) {
        broker.archive.fetches.unregister(waker);
    }

    fn on_timeout(mut self: Box<Self>, _: &Broker) -> Response {
        self.is_timed_out = true;
        self.seen_searches = None;
        Ok(HandlerResult::Suspended(SuspendedRequest::Other(self)))
    }
}
