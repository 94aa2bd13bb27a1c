//! Suspends a request whose handler needs something from the archive, and handles it again when that may be there. So a
//! handler must change nothing before it has read the archive. Pulls and pops wait by themselves.

use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::{FrameView, OwnedFrame};
use remoting::Peer;

use crate::archive::cold::{self, Miss};
use crate::broker::Broker;
use crate::connection::caller::Caller;
use crate::connection::error::ResponseError;
use crate::connection::requests::{self, Purpose};
use crate::connection::response::{HandlerResult, LongPoll};
use crate::connection::wake::WakeHandle;
use crate::connection::{auth, router};
use crate::tables::budget::Reservation;

const TIMEOUT: Duration = Duration::from_secs(5);
/// Statistics must also work while the storage is unavailable. They then lack what only the archive knows.
const STATISTICS_TIMEOUT: Duration = Duration::from_secs(1);

type Response = Result<HandlerResult, ResponseError>;

/// Returns the response of `handle`, unless the request has to wait for the archive.
pub fn serve(
    broker: &Broker,
    peer: &Peer,
    frame: &FrameView<'_>,
    handle: impl FnOnce() -> Response,
) -> Response {
    cold::reset_missed();
    let response = handle();
    if !must_wait(broker, frame.code(), &response) {
        return response;
    }

    let frame = OwnedFrame::of(frame);
    let _memory = broker.budgets.memory.reserve(frame.size())?;
    Ok(HandlerResult::suspend(Waiting { peer: peer.clone(), frame, _memory }))
}

fn must_wait(broker: &Broker, code: RequestCode, response: &Response) -> bool {
    cold::has_missed()
        && (response.is_err() || (is_statistics(code) && !broker.archive.fetches.is_unavailable()))
}

fn is_statistics(code: RequestCode) -> bool {
    requests::purpose(code) == Purpose::Statistics
}

struct Waiting {
    peer: Peer,
    frame: OwnedFrame,
    _memory: Reservation,
}

impl Waiting {
    fn handle(&self, broker: &Broker) -> Response {
        let frame = self.frame.view();
        let handle = || router::dispatch(broker, &self.peer, &Caller::of(&frame), &frame);
        cold::reset_missed();
        if broker.access.authorizer.is_on() {
            auth::serve(broker, &self.peer, &frame, handle)
        } else {
            handle()
        }
    }
}

impl LongPoll for Waiting {
    fn timeout(&self) -> Duration {
        if is_statistics(self.frame.view().code()) { STATISTICS_TIMEOUT } else { TIMEOUT }
    }

    fn poll(&mut self, broker: &Broker) -> Option<Response> {
        Some(self.handle(broker)).filter(|response| !must_wait(broker, self.frame.view().code(), response))
    }

    fn register(&mut self, broker: &Broker, waker: WakeHandle) -> bool {
        broker.archive.fetches.register(waker)
    }

    fn unregister(&mut self, broker: &Broker, waker: &WakeHandle) {
        broker.archive.fetches.unregister(waker);
    }

    fn on_timeout(self: Box<Self>, broker: &Broker) -> Response {
        // A handler may report a message that it could not read as missing.
        self.handle(broker).map_err(|error| if cold::has_missed() { Miss::Pending.into() } else { error })
    }
}
