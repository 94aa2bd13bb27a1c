//! Suspends a request whose handler needs something from the disk or the archive, and handles it again in the
//! [disk pool](crate::log::disk_pool). So a handler must change nothing before it returns
//! [`ResponseError::pending`]. Long polls, such as pulls and pops, wait by themselves.

use std::sync::Arc;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::OwnedFrame;
use remoting::Peer;

use crate::base::budget::Reservation;
use crate::base::caller::Caller;
use crate::base::error::{Medium, ResponseError};
use crate::base::wake::WakeHandle;
use crate::log::disk_pool::{DiskNeed, Lane};
use crate::messaging::response::{HandlerResult, LongPoll, SuspendedRequest};
use crate::server::broker::Broker;
use crate::server::connection::router;
use crate::server::request::classes::{self, Purpose};
use crate::server::request::{Request, ownership};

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
        broker: broker.clone(),
        peer: peer.clone(),
        frame: OwnedFrame::of(frame),
        seen_searches: None,
        is_timed_out: false,
        memory: Reservation::default(),
    }))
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
}

impl LongPoll for Waiting {
    fn timeout(&self) -> Duration {
        match classes::purpose(self.frame.view().code()) {
            Purpose::Statistics => STATISTICS_TIMEOUT,
            _ => ARCHIVE_TIMEOUT,
        }
    }

    fn poll(&mut self) -> Option<Response> {
        self.seen_searches.take_if(|seen| *seen != self.broker.archive.fetches.ended_searches());
        None
    }

    fn disk_need(&self) -> Option<DiskNeed> {
        // A consumer searches by time when it starts.
        let code = self.frame.view().code();
        let may_be_long = is_search(code) && code != RequestCode::SEARCH_OFFSET_BY_TIMESTAMP;
        let lane = if may_be_long { Lane::Lookups } else { Lane::Consumers };
        self.seen_searches.is_none().then(|| DiskNeed { lane, bytes: self.frame.size() })
    }

    fn poll_blocking(&mut self) -> Option<Response> {
        let ended_searches = self.broker.archive.fetches.ended_searches();
        let response = self.handle();
        if self.is_timed_out || !must_wait(&self.broker, &response) {
            return Some(response);
        }

        let needs_disk = response.is_err_and(|error| error.pending == Some(Medium::Disk));
        self.seen_searches = (!needs_disk).then_some(ended_searches);
        None
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.broker.budgets.memory.resize(&mut self.memory, self.frame.size()).is_ok()
            && self.broker.archive.fetches.register(waker)
    }

    fn unregister(&mut self, waker: &WakeHandle) {
        self.broker.archive.fetches.unregister(waker);
    }

    fn on_timeout(mut self: Box<Self>) -> Response {
        self.is_timed_out = true;
        self.seen_searches = None;
        Ok(HandlerResult::Suspended(SuspendedRequest::Other(self)))
    }
}
