//! One client connection of the remoting port. Its task also runs the connections to the masters.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use frontend::users::MAX_USER_NAME;
use futures::future::{MaybeDone, maybe_done};
use protocol::bodies::route::TopicRouteData;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, FrameView, OwnedFrame};
use protocol::header::FIRST_WITH_GO_AWAY;
use protocol::json::{self, Dialect};
use protocol::polls::is_consumer_poll;
use protocol::requests::{DecodeExt, GetRouteInfo, NoFields};
use protocol::signature::ACCESS_KEY;
use remoting::{Caller, Peer, Reservation, Session};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, Sleep, sleep_until, timeout};

use super::classify::{self, Destination};
use super::failure::Failure;
use super::gather::Purpose;
use super::masters::Master;
use super::responder::{Recipient, Requester, Responder, pass_on};
use super::upstream::Upstream;
use super::{RemotingPort, held, routes};

/// Maximum number of a client's requests that wait for a route. Java clients fetch one route at a time.
const MAX_LOOKUPS: usize = 64;
/// Maximum number of broker groups that a client may name although the name servers do not list them.
const MAX_UNKNOWN_GROUPS: usize = 64;
/// How long the one-way requests of a closed connection are still delivered.
const FINISH_TIMEOUT: Duration = Duration::from_secs(3);

pub struct RelaySession {
    responder: Responder,
    masters: watch::Receiver<Arc<[Master]>>,
    /// One for each broker group. There are few, so a search is faster than a hash.
    upstreams: Vec<Upstream>,
    lookups: Vec<MaybeDone<JoinHandle<Lookup>>>,
    timer: Pin<Box<Sleep>>,
    is_timer_set: bool,
    /// The requests of the current read.
    requests: u64,
    client_version: i32,
    has_polled: bool,
    has_requested_user: AtomicBool,
    is_stopping: bool,
}

/// A request with the route of its topic.
struct Lookup {
    request: OwnedFrame,
    route: Result<TopicRouteData, Failure>,
    _memory: Reservation,
}

impl RelaySession {
    pub fn new(port: Arc<RemotingPort>, peer: Peer) -> RelaySession {
        let mut session = RelaySession {
            masters: port.masters.subscribe(),
            responder: Responder::new(port, peer),
            upstreams: Vec::new(),
            lookups: Vec::new(),
            timer: Box::pin(sleep_until(Instant::now())),
            is_timer_set: false,
            requests: 0,
            client_version: 0,
            has_polled: false,
            has_requested_user: AtomicBool::new(false),
            is_stopping: false,
        };
        session.follow_masters(Instant::now());
        session
    }

    fn on_request(
        &mut self,
        request: &FrameView<'_>,
        requester: Requester,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        let destination = classify::destination(request)?;
        if is_consumer_poll(request) {
            self.has_polled = true;
            if self.is_stopping {
                return Err(Failure::Stopping);
            }
        }

        match destination {
            Destination::Group(name) => {
                let index = self.index_of(&name)?;
                self.upstreams[index].submit(request, Recipient::Client(requester), &self.responder)
            }
            Destination::AnyGroup => self.submit_to_any(request, |_| true),
            Destination::AllGroups => self.announce(request, out),
            Destination::AvailableGroups if self.upstreams.iter().any(Upstream::is_available) => {
                self.submit_to_all(request, Purpose::ConsumerList, Upstream::is_available, out)
            }
            Destination::AvailableGroups => self.submit_to_any(request, |_| true),
            Destination::NameServer => {
                let query = GetRouteInfo::decode(&request.header.ext);
                self.look_up(
                    query.map_err(|error| Failure::Malformed(error.to_string()))?.topic.into_owned(),
                    request,
                )
            }
            Destination::AnyGroupOfTopic(topic) | Destination::AllGroupsOfTopic(topic) => {
                self.look_up(topic, request)
            }
        }
    }

    /// Returns the index of a group's upstream. An unknown group gets one too, because the proxy may just have started.
    fn index_of(&mut self, group: &str) -> Result<usize, Failure> {
        if let Some(index) = self.upstreams.iter().position(|upstream| *upstream.group == *group) {
            return Ok(index);
        }

        if self.upstreams.len() >= self.masters.borrow().len() + MAX_UNKNOWN_GROUPS {
            return Err(Failure::Busy {
                what: "unknown broker groups of one client",
                limit: MAX_UNKNOWN_GROUPS,
            });
        }
        self.upstreams.push(Upstream::new(group.into(), Instant::now()));
        Ok(self.upstreams.len() - 1)
    }

    fn submit_to_any(
        &mut self,
        request: &FrameView<'_>,
        is_candidate: impl Fn(&Upstream) -> bool,
    ) -> Result<(), Failure> {
        let candidates = self.upstreams.iter_mut().filter(|upstream| is_candidate(upstream));
        let best = candidates.min_by_key(|upstream| upstream.rank()).ok_or(Failure::NoGroups)?;
        best.submit(request, Recipient::Client(Requester::of(request)), &self.responder)
    }

    fn submit_to_all(
        &mut self,
        request: &FrameView<'_>,
        purpose: Purpose,
        is_candidate: impl Fn(&Upstream) -> bool,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        let candidates = Vec::from_iter(self.upstreams.iter_mut().filter(|upstream| is_candidate(upstream)));
        let recipient =
            self.responder.gather(Requester::of(request), purpose, candidates.len(), Instant::now())?;

        for upstream in candidates {
            if let Err(failure) = upstream.submit(request, recipient, &self.responder) {
                self.responder.fail(recipient, &failure, out);
            }
        }
        Ok(())
    }

    fn announce(&mut self, request: &FrameView<'_>, out: &mut Vec<u8>) -> Result<(), Failure> {
        let Responder { heartbeats, peer, .. } = &mut self.responder;
        if let Some(number) = heartbeats.record(request, &peer.mailbox, Instant::now()) {
            return self.submit_to_all(
                request,
                Purpose::Announcement(number),
                Upstream::gets_announcements,
                out,
            );
        }

        if !request.header.is_oneway() {
            frame::encode(out, &Requester::of(request).head(ResponseCode::SUCCESS, None), &NoFields, &[]);
        }
        Ok(())
    }

    fn look_up(&mut self, topic: String, request: &FrameView<'_>) -> Result<(), Failure> {
        if self.lookups.len() >= MAX_LOOKUPS {
            return Err(Failure::Busy { what: "route queries of one client", limit: MAX_LOOKUPS });
        }

        let port = self.responder.port.clone();
        let request = OwnedFrame::of(request);
        let memory = self.responder.peer.mailbox.reserve_buffer(held::memory_of(&request) + topic.len());
        let memory = memory
            .ok_or(Failure::Busy { what: "maxBufferedBytes", limit: port.limits.max_buffered_bytes })?;

        // The session waits while its client does not read, and a query holds locks that other clients need.
        self.lookups.push(maybe_done(tokio::spawn(async move {
            Lookup { route: routes::query(&port, &topic, &request).await, request, _memory: memory }
        })));
        Ok(())
    }

    fn release_lookups(&mut self, out: &mut Vec<u8>) {
        for mut lookup in std::mem::take(&mut self.lookups) {
            // A client that never pauses keeps the session from waiting, and so from polling the lookup.
            let _ = Pin::new(&mut lookup).poll(&mut Context::from_waker(Waker::noop()));
            let Some(joined) = Pin::new(&mut lookup).take_output() else {
                self.lookups.push(lookup);
                continue;
            };
            // The task is canceled only when the runtime stops.
            let Ok(Lookup { request, route, .. }) = joined else { continue };

            let request = request.view();
            if let Err(failure) = route.and_then(|route| self.on_route(&request, route, out)) {
                self.responder.fail(Recipient::Client(Requester::of(&request)), &failure, out);
            }
        }
    }

    fn on_route(
        &mut self,
        request: &FrameView<'_>,
        mut route: TopicRouteData,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        if request.code() != RequestCode::GET_ROUTEINFO_BY_TOPIC {
            return self.submit_by_route(request, &route, out);
        }
        if request.header.is_oneway() {
            return Ok(());
        }

        let Responder { port, peer, .. } = &self.responder;
        routes::rewrite(&mut route, &routes::advertised(&port.proxy.config, peer.local));

        let accepts_only_standard =
            GetRouteInfo::decode(&request.header.ext).is_ok_and(|query| query.accept_standard_json_only);
        let body = json::to_vec(&route, Dialect::of_routes(request.header.version, accepts_only_standard));
        frame::encode(out, &Requester::of(request).head(ResponseCode::SUCCESS, None), &NoFields, &body);
        Ok(())
    }

    fn submit_by_route(
        &mut self,
        request: &FrameView<'_>,
        route: &TopicRouteData,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        // A group that the route has just revealed is not published yet.
        for group in &route.broker_datas {
            self.index_of(&group.broker_name)?;
        }

        let has_topic = |upstream: &Upstream| {
            route.broker_datas.iter().any(|group| *group.broker_name == *upstream.group)
        };
        if request.code() == RequestCode::QUERY_MESSAGE {
            self.submit_to_all(request, Purpose::Search, has_topic, out)
        } else {
            self.submit_to_any(request, has_topic)
        }
    }

    /// Returns a response of the client to the master that has asked, unless that connection has ended.
    fn on_client_response(&mut self, response: &FrameView<'_>) {
        let Some(call) = self.responder.take_client_call(response.header.opaque) else { return };
        let mut connections = self.upstreams.iter_mut().filter_map(Upstream::connection);
        if let Some(connection) = connections.find(|connection| connection.id == call.connection) {
            pass_on(response, call.opaque, connection.queue());
        }
    }

    #[cold]
    fn follow_masters(&mut self, now: Instant) {
        let masters = self.masters.borrow_and_update().clone();
        for master in masters.iter() {
            if self.upstreams.iter().all(|upstream| upstream.group != master.group) {
                self.upstreams.push(Upstream::new(master.group.clone(), now));
            }
        }

        for upstream in &mut self.upstreams {
            upstream.on_master(masters.iter().find(|master| master.group == upstream.group), now);
        }
        self.upstreams.retain(|upstream| !upstream.is_obsolete());
    }

    /// Delivers the one-way requests of a closed connection. A stopping consumer commits its offsets one-way.
    async fn finish(mut self) {
        let mut discarded = Vec::new();
        loop {
            self.on_progress(&mut discarded);
            discarded.clear();
            if !self.upstreams.iter().any(Upstream::has_unsent) {
                return;
            }
            self.progress().await;
        }
    }
}

impl Session for RelaySession {
    /// Only decides whose share of the proxy's connections and buffers the client uses. The brokers authorize it.
    fn identify(&self, frame: &FrameView<'_>) -> Option<Caller> {
        let proxy = &self.responder.port.proxy;
        let user = frame.header.ext.get(ACCESS_KEY).filter(|user| user.len() <= MAX_USER_NAME)?;

        if proxy.permissions.are_enabled()
            && !self.has_requested_user.swap(true, Relaxed)
            && let Ok(permit) = proxy.logins.try_acquire(1)
        {
            let permissions = proxy.permissions.clone();
            let user = user.into_owned();
            tokio::spawn(async move {
                let _ = permissions.load(&user).await;
                drop(permit);
            });
        }
        proxy.permissions.access.caller(self.responder.peer.socket_ip, frame)
    }

    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>) {
        if frame.header.is_response() {
            return self.on_client_response(&frame);
        }
        self.requests += 1;
        self.client_version = frame.header.version;

        let requester = Requester::of(&frame);
        if let Err(failure) = self.on_request(&frame, requester, out) {
            self.responder.fail(Recipient::Client(requester), &failure, out);
        }
    }

    fn on_read_end(&mut self, _out: &mut Vec<u8>) {
        self.responder.port.requests.fetch_add(std::mem::take(&mut self.requests), Relaxed);
    }

    async fn progress(&mut self) {
        let ready = poll_fn(|cx| {
            let is_ready = self.upstreams.iter_mut().any(|upstream| upstream.poll_ready(cx).is_ready())
                || self.lookups.iter_mut().any(|lookup| Pin::new(lookup).poll(cx).is_ready())
                || (self.is_timer_set && self.timer.as_mut().poll(cx).is_ready());
            if is_ready { Poll::Ready(()) } else { Poll::Pending }
        });

        tokio::select! {
            biased;
            () = ready => {}
            Ok(()) = self.masters.changed() => self.masters.mark_changed(),
        }
    }

    fn on_progress(&mut self, out: &mut Vec<u8>) -> bool {
        let now = Instant::now();
        if self.masters.has_changed().unwrap_or(false) {
            self.follow_masters(now);
        }
        if !self.lookups.is_empty() {
            self.release_lookups(out);
        }

        let upstreams = self.upstreams.iter_mut();
        let next = upstreams.filter_map(|upstream| upstream.advance(&mut self.responder, now, out)).min();
        let next = next.into_iter().chain(self.responder.release_gathers(now, out)).min();

        self.is_timer_set = next.is_some();
        if let Some(at) = next.filter(|at| *at != self.timer.deadline()) {
            self.timer.as_mut().reset(at);
        }
        false
    }

    fn may_read(&self) -> bool {
        let max_bytes = self.responder.port.limits.max_unanswered_bytes;
        !self.upstreams.iter().any(|upstream| upstream.is_congested(max_bytes))
    }

    fn on_stop(&mut self, out: &mut Vec<u8>) {
        self.is_stopping = true;
        for connection in self.upstreams.iter_mut().filter_map(Upstream::connection) {
            connection.end_pulls(&mut self.responder, out);
        }
    }

    fn follows_go_away(&self) -> bool {
        self.client_version >= FIRST_WITH_GO_AWAY
    }

    fn repeats_polls(&self) -> bool {
        self.has_polled
    }

    /// The other consumers of a group wait for the queues of a dead one.
    fn needs_short_dead_peer_timeout(&self) -> bool {
        self.has_polled
    }

    fn has_pending_responses(&self) -> bool {
        !self.lookups.is_empty()
            || self.responder.has_pending_gathers()
            || self.upstreams.iter().any(Upstream::is_working)
    }

    fn on_close(&mut self) {
        let mut upstreams = std::mem::take(&mut self.upstreams);
        upstreams.iter_mut().for_each(|upstream| upstream.on_client_closed(&mut self.responder));
        // The others close now, so that their masters rebalance the client's groups at once.
        upstreams.retain(Upstream::has_unsent);

        if !upstreams.is_empty()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let Responder { port, peer, .. } = &self.responder;
            let rest = RelaySession { upstreams, ..RelaySession::new(port.clone(), peer.clone()) };
            runtime.spawn(timeout(FINISH_TIMEOUT, rest.finish()));
        }
    }
}
