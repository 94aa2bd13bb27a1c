//! Entry point of every frame of a client connection. The sends of one socket read become one batch and one write; all
//! other requests go to the [`router`]. Responses that are sent later are kept in [`crate::server::connection::pending`].
//! Everything runs on the connection's task.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use access::{AuthCache, Meter, Mode};
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::polls::is_consumer_poll;
use remoting::transfers::MAX_SMALL_BYTES;
use remoting::{Peer, PeerClass, Service, Session};
use store::{Batch, Stored};

use crate::base::caller::{Caller, is_reply, is_send};
use crate::base::clock::sleep_until;
use crate::base::error::{ResponseError, append_error};
use crate::base::tenant::Tenant;
use crate::base::wake::Wake;
use crate::catalog::paused_queues::PauseEpoch;
use crate::log::writes::append::{self, Appended};
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::connection::ending::{Ending, Forwarded, Work};
use crate::server::connection::forward::{ForwardAction, Forwarder};
use crate::server::connection::origin::{self, Proof};
use crate::server::connection::pending::{PendingResponses, SendResponder, SentBatch};
use crate::server::connection::throttle::{self, Throttle};
use crate::server::connection::{redirected, router, storage_wait};
use crate::server::handlers::send_message::{self, LastTopic, PendingSend, SendError, SendReply};
use crate::server::handlers::{auto_create, cancel_timer, clients, retry_topics, send_lite, send_reply};
use crate::server::request::{Request, auth, ownership, tenant};

/// Size at which a batch is appended without waiting for the end of the socket read.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// Placeholder for the record of a rejected send.
const NOT_STORED: Stored = Stored { queue_offset: 0, physical: 0, size: 0 };

/// Creates a session for each accepted connection.
pub struct BrokerService(pub Arc<Broker>);

impl Service for BrokerService {
    type Session = BrokerSession;

    fn accept(&self, peer: &Peer) -> BrokerSession {
        BrokerSession::new(self.0.clone(), peer.clone())
    }

    fn requires_first_request(&self) -> bool {
        self.0.access.authorizer.is_on()
    }
}

/// State of one client connection.
pub struct BrokerSession {
    broker: Arc<Broker>,
    peer: Peer,
    auth_cache: AuthCache,
    throttle: Throttle,
    batch: Batch,
    /// Sends whose records are in the batch.
    sends: Vec<PendingSend>,
    /// Arrival time of the batch's first send.
    received_at: Option<Instant>,
    /// The broker's address when the batch was started.
    address: SocketAddr,
    /// The epoch of the paused queues when the batch was started.
    pause_epoch: PauseEpoch,
    last_topic: LastTopic,
    /// Positions of the last batch's records. The buffer is reused.
    stored: Vec<Stored>,
    pending: PendingResponses,
    /// Set only in controller mode.
    forwarder: Option<Box<Forwarder>>,
    ending: Ending,
    /// Whether a proxy relays a client on this connection, and has not proved the client's address.
    has_unproved_origin: bool,
}

impl BrokerSession {
    fn new(broker: Arc<Broker>, peer: Peer) -> BrokerSession {
        broker.accepted.opened(&peer, redirected::now_s());
        BrokerSession {
            pending: PendingResponses::new(broker.clone(), peer.clone()),
            forwarder: Forwarder::new(&broker, &peer),
            address: broker.address(),
            pause_epoch: broker.paused_queues.epoch(),
            broker,
            peer,
            auth_cache: AuthCache::default(),
            throttle: Throttle::default(),
            batch: Batch::default(),
            sends: Vec::new(),
            received_at: None,
            last_topic: LastTopic::default(),
            stored: Vec::new(),
            ending: Ending::new(),
            has_unproved_origin: false,
        }
    }

    /// Authorizes a request and responds if it is denied. Not inlined, so that it costs nothing when access control is
    /// off.
    #[inline(never)]
    fn admit(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) -> bool {
        // The ACLs would be matched against the proxy's address. The proxy connects again, and must then sign.
        if self.has_unproved_origin && self.broker.access.authorizer.mode() == Mode::Enforce {
            self.pending.reject(&Caller::of(frame), &ResponseError::go_away(), Instant::now(), out);
            self.peer.mailbox.close();
            return false;
        }

        let from = auth::source(&self.broker, &self.peer);
        let Err(denied) = self.broker.access.authorize(&mut self.auth_cache, from, frame) else {
            return meter(&self.auth_cache).is_none() || self.admit_by_quota(frame, out);
        };

        // Denied requests also use the broker, so they are throttled too.
        if self.admit_by_quota(frame, out) {
            self.pending.reject(&Caller::of(frame), &denied.into(), Instant::now(), out);
        }
        false
    }

    /// Charges a request to its user's quotas, and responds if they reject it.
    #[inline(never)]
    fn admit_by_quota(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) -> bool {
        let Some(meter) = meter(&self.auth_cache) else { return true };
        let now = Instant::now();

        // A member that forwards has already counted the client's connection.
        let is_forwarded = self.is_peer_forwarding();
        let connected = if is_forwarded { Ok(()) } else { self.throttle.connect(meter) };
        let admitted = connected
            .inspect_err(|_| self.peer.mailbox.close())
            .and_then(|()| self.throttle.admit(meter, frame, is_forwarded, now));
        let Err(exceeded) = admitted else { return true };

        self.broker.access.on_over_quota(&exceeded, auth::source(&self.broker, &self.peer));
        self.pending.reject(&Caller::of(frame), &throttle::rejection(frame.code(), &exceeded), now, out);
        false
    }

    fn serve(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        if is_send(RequestCode(frame.header.code)) {
            self.on_send(frame, out);
        } else {
            // The request was queued, so the cache may hold the signer of a later one.
            Tenant::scope(tenant::of(&self.broker, &self.peer, frame, None), || self.dispatch(frame, out));
        }
    }

    /// Handles any request other than a send. Not inlined, to keep the stack frame of the send path small.
    #[inline(never)]
    fn on_request(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        let tenant = tenant::of(&self.broker, &self.peer, frame, self.auth_cache.user());
        Tenant::scope(tenant, || self.dispatch(frame, out));
    }

    fn dispatch(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        // Append first, so that a request sees the messages sent before it.
        self.commit(out);

        let caller = Caller::of(frame);
        let received_at = Instant::now();
        // A client may close its connection right after a one-way request, which would cancel a suspended one.
        let request = Request { broker: &self.broker, peer: &self.peer, frame, may_block: caller.oneway };
        let handle = || match caller.code {
            RequestCode::HEART_BEAT if self.is_peer_forwarding() => {
                clients::forwarded_heartbeat(&self.broker, &self.peer, frame)
            }
            _ => router::dispatch(request, &caller),
        };

        let result = if is_reply(caller.code) {
            send_reply::send(&self.broker, &self.peer, self.is_peer_forwarding(), frame)
        } else if self.broker.access.authorizer.is_on() || access::changes_users(caller.code) {
            storage_wait::serve(request, || ownership::serve(request, handle))
        } else {
            storage_wait::serve(request, handle)
        };

        let tenant = throttle::returns_messages(caller.code).then(Tenant::current).flatten();
        let meter = tenant.filter(|tenant| !tenant.is_proxied).and_then(|tenant| tenant.meter);
        self.pending.respond_metered(caller, received_at, meter, result, out);
    }

    /// Serves the requests that the forwarder returns and relays the master's responses. Returns true if `out` must be
    /// written first.
    fn release_forwarded(&mut self, out: &mut Vec<u8>) -> bool {
        while out.len() < MAX_SMALL_BYTES
            && let Some(action) = self.forwarder.as_mut().and_then(|forwarder| forwarder.release(&self.peer))
        {
            match action {
                ForwardAction::Serve(frame) => self.serve(&frame.view(), out),
                ForwardAction::Respond(caller, received_at, result) => {
                    self.pending.respond(caller, received_at, result, out)
                }
            }
        }

        self.on_read_end(out);
        out.len() >= MAX_SMALL_BYTES
    }

    fn on_send(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        let received_at = self.received_at.unwrap_or_else(|| self.begin_batch());
        let address = self.address;
        match send_message::prepare(
            &self.broker,
            address,
            &self.peer,
            frame,
            &mut self.last_topic,
            &mut self.batch,
        ) {
            Ok(send) => self.sends.push(send),
            // Checked only now, so that other sends do not pay for it.
            Err(_) if self.broker.store.is_full() && retry_topics::is_retry(frame) => {
                self.on_retry_to_full_disk(frame, received_at, out)
            }
            Err(_) if cancel_timer::is_requested(frame) => self.on_cancellation(frame, received_at, out),
            Err(SendError::Rejected(error)) => {
                self.pending.reject(&Caller::of(frame), &error, received_at, out)
            }
            Err(SendError::Lite) => self.on_lite_send(frame, received_at, out),
            Err(SendError::NoTopic) => {
                let result =
                    auto_create::send(&self.broker, address, &self.peer, frame, &mut self.last_topic);
                self.pending.respond(Caller::of(frame), received_at, result, out);
            }
        }

        if self.batch.bytes() > MAX_BATCH_BYTES {
            self.commit(out);
        }
    }

    #[cold]
    fn on_relayed_for(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        let proof = origin::on_relayed_for(&self.broker, &mut self.peer, frame);
        self.has_unproved_origin = !matches!(proof, Ok(Proof::Signed));

        let result = proof.map(|_| HandlerResult::success());
        self.pending.respond(Caller::of(frame), Instant::now(), result, out);
    }

    #[cold]
    fn on_cancellation(&mut self, frame: &FrameView<'_>, received_at: Instant, out: &mut Vec<u8>) {
        // The timer may be in the batch.
        self.commit(out);
        let result = cancel_timer::cancel(&self.broker, frame);
        self.pending.respond(Caller::of(frame), received_at, result, out);
    }

    /// Stores a retry outside the batch, which has no room.
    #[cold]
    fn on_retry_to_full_disk(&mut self, frame: &FrameView<'_>, received_at: Instant, out: &mut Vec<u8>) {
        self.commit(out);
        let result =
            auto_create::store_unbatched(&self.broker, self.address, &self.peer, frame, &mut self.last_topic);
        self.pending.respond(Caller::of(frame), received_at, result, out);
    }

    #[cold]
    fn on_lite_send(&mut self, frame: &FrameView<'_>, received_at: Instant, out: &mut Vec<u8>) {
        // Sends keep their order.
        self.commit(out);
        let result = send_lite::send(&self.broker, self.address, &self.peer, frame);
        self.pending.respond(Caller::of(frame), received_at, result, out);
    }

    fn work(&self) -> Work {
        let forwarded = match &self.forwarder {
            Some(forwarder) if forwarder.has_pending_work() => Forwarded::Requests,
            Some(forwarder) if forwarder.has_pending() => Forwarded::Polls,
            _ => Forwarded::Nothing,
        };

        Work {
            has_writes: self.pending.has_pending_writes(),
            has_disk_reads: self.pending.has_disk_reads(),
            has_suspended: self.pending.has_suspended(),
            forwarded,
            is_paused: !self.may_read(),
            is_from_member: self.is_peer_forwarding(),
        }
    }

    /// Drains the connection if `decide` says that it ends.
    #[cold]
    fn review(&mut self, decide: fn(&mut Ending, Work) -> bool) {
        let work = self.work();
        if decide(&mut self.ending, work) {
            self.peer.mailbox.drain();
        }
    }

    fn is_peer_forwarding(&self) -> bool {
        self.forwarder.as_ref().is_some_and(|forwarder| forwarder.is_peer_forwarding())
    }

    fn is_forwarding(&self) -> bool {
        self.forwarder.as_ref().is_some_and(|forwarder| forwarder.has_pending())
    }

    fn begin_batch(&mut self) -> Instant {
        // Capture the role generation before any check, so that the append fails if the role changes in between.
        self.batch.set_role_generation(self.broker.store.role_generation());
        self.pause_epoch = self.broker.paused_queues.epoch();
        self.address = self.broker.address();
        *self.received_at.insert(Instant::now())
    }

    /// Rejects the sends of the appended batch whose queues were sealed since they were checked.
    #[cold]
    fn reject_paused(&mut self, received_at: Instant, out: &mut Vec<u8>) {
        self.sends.retain(|send| {
            let confirmed =
                self.broker.paused_queues.confirm(&self.broker, self.batch.queue(send.records.start));
            confirmed.inspect_err(|error| self.pending.reject(&send.caller, error, received_at, out)).is_ok()
        });
    }

    /// Appends the batch, then responds to its sends or defers their responses.
    fn commit(&mut self, out: &mut Vec<u8>) {
        let Some(received_at) = self.received_at.take() else { return };
        if self.sends.is_empty() {
            self.batch.clear();
            return;
        }

        let Appended { ack_condition, failure, stored } =
            append::append(&self.broker, &mut self.batch, received_at);
        if self.pause_epoch != self.broker.paused_queues.epoch() {
            self.reject_paused(received_at, out);
        }

        let is_whole = stored == self.batch.len();
        self.stored.clear();
        self.stored
            .extend((0..self.batch.len()).map(|number| self.batch.stored(number).unwrap_or(NOT_STORED)));

        let mut responder = SendResponder::new(&self.broker, received_at);
        let mut sends = std::mem::take(&mut self.sends);
        let address = self.address;
        sends.retain(|send| {
            if !is_whole && send.records.clone().any(|number| self.batch.stored(number).is_none()) {
                let error = append_error(failure.as_ref());
                self.pending.reject(&send.caller, &error, received_at, out);
                return false;
            }
            if ack_condition.is_some() {
                return true;
            }
            let stored = &self.stored[send.records.clone()];
            let reply = SendReply { broker: &self.broker, address, send, stored };
            responder.respond(&reply, out);
            false
        });
        self.sends = sends;

        if let Some(ack_condition) = ack_condition.filter(|_| !self.sends.is_empty()) {
            let sends = std::mem::take(&mut self.sends);
            let stored = std::mem::take(&mut self.stored);
            let needs_replication = ack_condition.replication.is_some();
            let batch = SentBatch { received_at, address, sends, stored, needs_replication };
            (self.sends, self.stored) = self.pending.defer_sends(ack_condition, batch);
        }
        self.batch.clear();
    }
}

fn meter(cache: &AuthCache) -> Option<&Arc<Meter>> {
    cache.user()?.meter.as_ref()
}

impl Session for BrokerSession {
    fn identify(&self, frame: &FrameView<'_>) -> Option<remoting::Caller> {
        if frame.code() == RequestCode::RELAYED_FOR {
            return origin::relayed_caller(&self.broker, &self.peer, frame);
        }
        self.broker.access.caller(self.peer.socket_ip, frame)
    }

    fn may_pause(&self, frame: &FrameView<'_>) -> bool {
        self.broker.access.authorizer.mode() != Mode::Enforce
            || auth::is_inner(&self.broker, &self.peer, frame)
    }

    fn classify(&self, frame: &FrameView<'_>) -> PeerClass {
        let is_member = self.peer.tls.may_act_as_member()
            && self.broker.access.is_from_member(self.peer.socket_ip, frame);
        match RequestCode(frame.header.code) {
            // The client's first request takes a client's slot.
            RequestCode::RELAYED_FOR => PeerClass::Undecided,
            RequestCode::FORWARDED_FOR if is_member => PeerClass::Forwarded,
            _ if is_member => PeerClass::Member,
            // A joining slave sends this first, and `gantry status` uses it to detect the connection limit.
            RequestCode::GET_BROKER_RUNTIME_INFO => PeerClass::Undecided,
            _ => PeerClass::Client,
        }
    }

    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>) {
        // Every frame of every client enters here, not yet authenticated or validated.
        if frame.header.is_response() {
            return self.broker.client_calls.on_response(self.peer.id, &frame);
        }
        if self.broker.access.authorizer.is_on() && !self.admit(&frame, out) {
            return;
        }

        let is_send = is_send(RequestCode(frame.header.code));
        if is_send {
            self.ending.on_send(frame.header.version);
        } else if is_consumer_poll(&frame) {
            if !self.ending.admit_poll() {
                return self.pending.reject(
                    &Caller::of(&frame),
                    &ResponseError::go_away(),
                    Instant::now(),
                    out,
                );
            }
        } else if frame.code() == RequestCode::RELAYED_FOR {
            return self.on_relayed_for(&frame, out);
        }
        if self.forwarder.as_mut().is_some_and(|forwarder| forwarder.intercept(&frame, &mut self.peer)) {
            return;
        }

        if is_send { self.on_send(&frame, out) } else { self.on_request(&frame, out) }
    }

    fn holds_frames(&self) -> bool {
        self.throttle.held_until.is_some()
    }

    fn on_resume(&mut self, read_at: Instant) {
        self.throttle.read_at = Some(read_at);
    }

    fn on_read_end(&mut self, out: &mut Vec<u8>) {
        self.ending.on_read();
        self.throttle.read_at = None;
        self.commit(out);
        self.pending.save_consumer_acks(out);
        if let Some(forwarder) = &mut self.forwarder {
            forwarder.on_committed();
        }
    }

    fn on_token(&mut self, token: u64, out: &mut Vec<u8>) {
        match Wake::of_token(token) {
            Wake::Request(id) => self.pending.on_woken(id, out),
            Wake::Disk => self.pending.on_disk_finished(out),
            Wake::Recheck => self.pending.recheck_access(out),
            Wake::EndIfQuiet => self.review(Ending::end_if_quiet),
            Wake::Move => self.review(Ending::move_if_safe),
        }
    }

    async fn progress(&mut self) {
        let forwarder = self.forwarder.as_mut().filter(|forwarder| forwarder.has_pending());
        let due = self.throttle.due();
        if forwarder.is_none() && due.is_none() {
            return self.pending.progress().await;
        }

        tokio::select! {
            () = self.pending.progress() => {}
            // Boxed to keep this future small: it is created for every read, and these cases are rare.
            Some(()) = Box::pin(async { forwarder?.progress().await; Some(()) }) => {}
            () = Box::pin(sleep_until(due)) => {}
        }
    }

    fn on_progress(&mut self, out: &mut Vec<u8>) -> bool {
        if self.throttle.paused_until.is_some() {
            self.throttle.expire(Instant::now());
        }
        (self.is_forwarding() && self.release_forwarded(out)) || self.pending.release(out)
    }

    fn on_stop(&mut self, _out: &mut Vec<u8>) {
        self.throttle.paused_until = None;
        self.throttle.held_until = None;
        self.ending.on_stop();
        self.pending.begin_shutdown();
        if let Some(forwarder) = &self.forwarder {
            forwarder.end_polls();
        }
    }

    fn repeats_polls(&self) -> bool {
        self.ending.awaits_polls()
    }

    fn follows_go_away(&self) -> bool {
        self.ending.follows_go_away()
    }

    fn may_read(&self) -> bool {
        self.throttle.paused_until.is_none()
            && self.pending.has_room()
            && self.forwarder.as_ref().is_none_or(|forwarder| forwarder.has_room())
    }

    fn has_pending_responses(&self) -> bool {
        !self.ending.may_close(self.work())
    }

    fn on_close(&mut self) {
        self.broker.accepted.closed(self.peer.id);
        self.broker.requesters.closed(self.peer.id);
        self.broker.callers.closed(self.peer.id);
        self.broker.client_calls.closed(self.peer.id);
        self.broker.inquiries.closed(self.peer.id);
        self.pending.on_close();
        if self.ending.keeps_membership() {
            self.broker.moved.keep([(self.peer.id, Instant::now())]);
        } else {
            self.broker.clients.closed(self.peer.id, |group| self.broker.notifies_consumers(group));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use protocol::bodies::topic_config::TopicConfig;
    use protocol::codes::ResponseCode;
    use protocol::frame::{self, CommandHead, Decoded};
    use protocol::header::Serialization;
    use protocol::requests::Fields;
    use store::disk::memory::MemoryDisk;

    use crate::testing::slave;

    /// Prepares a send, runs `between`, then appends. Returns the response code.
    fn send(broker: &Arc<Broker>, between: impl FnOnce()) -> ResponseCode {
        let addr = "127.0.0.1:1".parse().unwrap();
        let peer = Peer::new(1, addr, addr, Arc::default());
        let mut session = BrokerService(broker.clone()).accept(&peer);
        let head = CommandHead::request(Serialization::Json, RequestCode::SEND_MESSAGE.0, 7);
        let fields = [
            ("producerGroup", "P"),
            ("topic", "T"),
            ("defaultTopic", "TBW102"),
            ("defaultTopicQueueNums", "4"),
            ("queueId", "0"),
            ("sysFlag", "0"),
            ("bornTimestamp", "1"),
            ("flag", "0"),
        ];
        let (mut request, mut out) = (Vec::new(), Vec::new());
        frame::encode(&mut request, &head, &Fields(&fields), b"x");
        let Decoded::Frame(request, _) = frame::decode(&request) else { panic!() };
        session.on_frame(request, &mut out);
        assert!(out.is_empty(), "it is prepared, not appended");
        between();
        session.on_read_end(&mut out);
        let Decoded::Frame(result, _) = frame::decode(&out) else { panic!("no response") };
        ResponseCode(result.header.code)
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn send_validated_before_role_change_is_rejected_after_it() {
        let dir = tempfile::tempdir().unwrap();
        let broker = slave::open_master(dir.path(), &MemoryDisk::new(1 << 30));
        // Create the topic first: a send that auto-creates its topic is not batched.
        let topic = TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() };
        broker.put_topic(topic).unwrap();
        assert_eq!(send(&broker, || ()), ResponseCode::SUCCESS);
        let end = broker.store.written();
        let denied = send(&broker, || broker.store.end_role_generation());
        assert_eq!((denied, broker.store.written()), (ResponseCode::SERVICE_NOT_AVAILABLE, end));
        assert_eq!(send(&broker, || ()), ResponseCode::SUCCESS, "prepared in the new role generation");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn send_validated_before_a_pause_is_either_seen_by_the_seal_or_rejected() {
        use protocol::bodies::queue_layout::{PauseQueues, SetQueueLayout};
        use queue_list::{LayoutState, Phase};

        use crate::server::handlers::admin::queue_layouts;

        let dir = tempfile::tempdir().unwrap();
        let broker = slave::open_master(dir.path(), &MemoryDisk::new(1 << 30));
        let update = || {
            broker.put_topic(TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }).unwrap()
        };
        let state = |phase| {
            LayoutState { group: "a".to_owned(), current: "1/a:1///".parse().unwrap(), phase }.attributes()
        };
        let first = SetQueueLayout {
            topic: "T".to_owned(),
            state: state(Phase::Stable),
            ..SetQueueLayout::default()
        };
        let pause = |duration_ms| {
            queue_layouts::pause(
                &broker,
                &PauseQueues { topic: "T".to_owned(), duration_ms, ..PauseQueues::default() },
            )
            .unwrap()
        };
        let seal = |consumed| {
            let request = SetQueueLayout {
                expected: first.state.clone(),
                state: state(Phase::Sealed { next: "2/b:1///".parse().unwrap() }),
                consumed_ends: [(0, consumed)].into(),
                ..first.clone()
            };
            queue_layouts::set(&broker, &request).map_err(|error| error.remark.to_string())
        };
        update();
        queue_layouts::set(&broker, &first).unwrap();
        assert!(seal(0).unwrap_err().contains("their pause has ended"));

        assert_eq!(send(&broker, || pause(30_000)), ResponseCode::SUCCESS);
        assert!(seal(0).unwrap_err().contains("its sends end at offset 1"));

        let pause_and_seal = || {
            pause(30_000);
            seal(1).unwrap();
        };
        assert_eq!(send(&broker, pause_and_seal), ResponseCode::NO_PERMISSION);

        // Neither an ordinary update nor a late request opens the queue again.
        update();
        assert!(queue_layouts::set(&broker, &first).is_err());
        assert_eq!(
            broker.paused_queues.open_queues(&broker.topics.get("T").unwrap(), None).unwrap(),
            Some(0)
        );
    }
}
