//! Entry point of every frame of a client connection. The sends of one socket read become one batch and one write; all
//! other requests go to the [`router`]. Responses that are sent later are kept in [`crate::connection::pending`].
//! Everything runs on the connection's task.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use access::Visitor;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::FrameView;
use remoting::{Class, Peer, Service, Session};
use store::{Batch, Stored};

use crate::admission;
use crate::broker::Broker;
use crate::caller::Caller;
use crate::forward::{Forwarder, Released};
use crate::handlers::send_message::{self, Hindrance, LastTopic, PendingSend, SendReply};
use crate::handlers::{clients, first_send, send_reply};
use crate::owing::{Owing, SendAnswers, SentBatch};
use crate::router;
use crate::writes::append::{self, Appended};

/// Size at which a batch is appended without waiting for the end of the socket read.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// Clients before 5.3.2 would hand `GO_AWAY` to the application.
const FIRST_WITH_GO_AWAY: i32 = 476;
/// Stands for a record that was not stored, whose send is refused.
const NOWHERE: Stored = Stored { queue_offset: 0, physical: 0, size: 0 };

/// How long a refused connection is reported.
const REFUSAL_SHOWN: Duration = Duration::from_secs(60);

/// Returns the attention reason while connections are being refused.
pub fn attention(broker: &Broker) -> Option<String> {
    (broker.connections.last_refused()?.elapsed() < REFUSAL_SHOWN).then(|| {
        format!(
            "ConnectionLimit: connections were refused within the last minute, raise maxConnections={} or the limit on open files",
            broker.config.limits.max_connections
        )
    })
}

/// Creates a session for each accepted connection.
pub struct BrokerService(pub Arc<Broker>);

impl Service for BrokerService {
    type Session = BrokerSession;

    fn accept(&self, peer: &Peer) -> BrokerSession {
        BrokerSession::new(self.0.clone(), peer.clone())
    }
}

/// State of one client connection.
pub struct BrokerSession {
    broker: Arc<Broker>,
    peer: Peer,
    visitor: Visitor,
    batch: Batch,
    /// Sends whose records are in the batch.
    sends: Vec<PendingSend>,
    /// Arrival time of the batch's first send.
    begun: Option<Instant>,
    /// The broker's address when the batch was started.
    address: SocketAddr,
    last_topic: LastTopic,
    /// Positions of the last batch's records. The buffer is reused.
    stored: Vec<Stored>,
    owing: Owing,
    /// Set only in controller mode.
    forwarder: Option<Box<Forwarder>>,
    /// Client version in the last send.
    producer_version: i32,
}

impl BrokerSession {
    fn new(broker: Arc<Broker>, peer: Peer) -> BrokerSession {
        BrokerSession {
            owing: Owing::new(broker.clone(), peer.clone()),
            forwarder: Forwarder::new(&broker, &peer),
            address: broker.address(),
            broker,
            peer,
            visitor: Visitor::default(),
            batch: Batch::default(),
            sends: Vec::new(),
            begun: None,
            last_topic: LastTopic::default(),
            stored: Vec::new(),
            producer_version: 0,
        }
    }

    /// Authorizes a request and responds if it is denied. Not inlined, so that it costs nothing when access control is
    /// off.
    #[inline(never)]
    fn admit(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) -> bool {
        let from = admission::source(&self.broker, &self.peer);
        let Err(refused) = self.broker.access.admit(&mut self.visitor, from, frame) else { return true };
        self.owing.refuse(&Caller::of(frame), &refused.into(), Instant::now(), out);
        false
    }

    fn serve(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        if send_message::is_send(RequestCode(frame.header.code)) {
            self.on_send(frame, out);
        } else {
            self.on_request(frame, out);
        }
    }

    /// Handles any request other than a send. Not inlined, to keep the stack frame of the send path small.
    #[inline(never)]
    fn on_request(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        // Append first, so that a request sees the messages sent before it.
        self.commit(out);
        let (caller, begun) = (Caller::of(frame), Instant::now());
        let is_forwarded = || self.forwarder.as_ref().is_some_and(|forwarder| forwarder.serves_a_member());
        let handle = || match caller.code {
            RequestCode::HEART_BEAT if is_forwarded() => {
                clients::forwarded_heartbeat(&self.broker, &self.peer, frame)
            }
            _ => router::answer(&self.broker, &self.peer, &caller, frame),
        };
        let answer = if send_reply::is_reply(caller.code) {
            send_reply::send(&self.broker, &self.peer, is_forwarded(), frame)
        } else if self.broker.access.gate.is_on() || access::changes_users(caller.code) {
            admission::serve(&self.broker, &self.peer, frame, handle)
        } else {
            handle()
        };
        self.owing.give(caller, begun, answer, out);
    }

    /// Serves the requests that the forwarder returns and relays the master's responses. Returns true if `out` must be
    /// written first.
    fn release_forwarded(&mut self, out: &mut Vec<u8>) -> bool {
        while out.len() < MAX_BATCH_BYTES
            && let Some(released) =
                self.forwarder.as_mut().and_then(|forwarder| forwarder.release(&self.peer))
        {
            match released {
                Released::Serve(frame) => self.serve(&frame.view(), out),
                Released::Answer(caller, begun, answer) => self.owing.give(caller, begun, answer, out),
            }
        }
        self.on_read_end(out);
        out.len() >= MAX_BATCH_BYTES
    }

    fn on_send(&mut self, frame: &FrameView<'_>, out: &mut Vec<u8>) {
        let begun = self.begun.unwrap_or_else(|| self.begin_batch());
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
            Err(Hindrance::Refused(refusal)) => self.owing.refuse(&Caller::of(frame), &refusal, begun, out),
            Err(Hindrance::Lite) => self.on_lite_send(frame, begun, out),
            Err(Hindrance::NoTopic) => {
                let answer = first_send::send(&self.broker, address, &self.peer, frame, &mut self.last_topic);
                self.owing.give(Caller::of(frame), begun, answer, out);
            }
        }
        if self.batch.bytes() > MAX_BATCH_BYTES {
            self.commit(out);
        }
    }

    #[cold]
    fn on_lite_send(&mut self, frame: &FrameView<'_>, begun: Instant, out: &mut Vec<u8>) {
        // Sends keep their order.
        self.commit(out);
        let answer = crate::lite::send::send(&self.broker, self.address, &self.peer, frame);
        self.owing.give(Caller::of(frame), begun, answer, out);
    }

    fn forwards(&self) -> bool {
        self.forwarder.as_ref().is_some_and(|forwarder| forwarder.owes())
    }

    fn begin_batch(&mut self) -> Instant {
        // Capture the role generation before any check, so that the append fails if the role changes in between.
        self.batch.prepare_in(self.broker.store.term());
        self.address = self.broker.address();
        *self.begun.insert(Instant::now())
    }

    /// Appends the batch, then responds to its sends or defers their responses.
    fn commit(&mut self, out: &mut Vec<u8>) {
        let Some(begun) = self.begun.take() else { return };
        if self.sends.is_empty() {
            self.batch.clear();
            return;
        }
        let Appended { promise, failure, stored } = append::append(&self.broker, &mut self.batch, begun);
        let is_whole = stored == self.batch.len();
        self.stored.clear();
        self.stored.extend((0..self.batch.len()).map(|number| self.batch.stored(number).unwrap_or(NOWHERE)));
        let mut answers = SendAnswers::new(&self.broker, ResponseCode::SUCCESS, begun);
        let (mut sends, address) = (std::mem::take(&mut self.sends), self.address);
        sends.retain(|send| {
            if !is_whole && send.records.clone().any(|number| self.batch.stored(number).is_none()) {
                let refusal = send_message::refusal_of(failure.as_ref());
                self.owing.refuse(&send.caller, &refusal, begun, out);
                return false;
            }
            if promise.is_some() && send.waits {
                return true;
            }
            let stored = &self.stored[send.records.clone()];
            let reply = SendReply { broker: &self.broker, address, send, stored };
            answers.give(&reply, out);
            false
        });
        self.sends = sends;
        if let Some(promise) = promise.filter(|_| !self.sends.is_empty()) {
            let (sends, stored) = (std::mem::take(&mut self.sends), std::mem::take(&mut self.stored));
            let copied = promise.copies.is_some();
            let batch = SentBatch { begun, address, sends, stored, copied };
            (self.sends, self.stored) = self.owing.promise_sends(promise, batch);
        }
        self.batch.clear();
    }
}

impl Session for BrokerSession {
    fn classify(&self, frame: &FrameView<'_>) -> Class {
        let is_member = self.peer.tls.may_act_as_member()
            && self.broker.access.is_from_member(self.peer.socket_ip, frame);
        match RequestCode(frame.header.code) {
            RequestCode::FORWARDED_FOR if is_member => Class::Forwarded,
            _ if is_member => Class::Member,
            // A joining slave sends this first, and `gantry status` uses it to detect the connection limit.
            RequestCode::GET_BROKER_RUNTIME_INFO => Class::Undecided,
            _ => Class::Client,
        }
    }

    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>) {
        // Every frame of every client enters here, not yet authenticated or validated.
        if frame.header.is_response() {
            return router::on_answer(&self.broker, &self.peer, &frame);
        }
        if self.broker.access.gate.is_on() && !self.admit(&frame, out) {
            return;
        }
        let is_send = send_message::is_send(RequestCode(frame.header.code));
        if is_send {
            self.producer_version = frame.header.version;
        }
        if self.forwarder.as_mut().is_some_and(|forwarder| forwarder.takes(&frame, &mut self.peer)) {
            return;
        }
        if is_send { self.on_send(&frame, out) } else { self.on_request(&frame, out) }
    }

    fn on_read_end(&mut self, out: &mut Vec<u8>) {
        self.commit(out);
        if let Some(forwarder) = &mut self.forwarder {
            forwarder.on_committed();
        }
    }

    fn on_token(&mut self, token: u64, out: &mut Vec<u8>) {
        self.owing.on_token(token, out);
    }

    async fn progress(&mut self) {
        let Some(forwarder) = self.forwarder.as_mut().filter(|forwarder| forwarder.owes()) else {
            return self.owing.progress().await;
        };
        tokio::select! {
            () = self.owing.progress() => {}
            // Boxed to keep this future small: it is created for every read, and forwarding is rare.
            () = Box::pin(forwarder.progress()) => {}
        }
    }

    fn on_progress(&mut self, out: &mut Vec<u8>) -> bool {
        (self.forwards() && self.release_forwarded(out)) || self.owing.release(out)
    }

    fn on_stop(&mut self, _out: &mut Vec<u8>) {
        self.owing.hurry();
    }

    fn follows_go_away(&self) -> bool {
        self.producer_version >= FIRST_WITH_GO_AWAY
    }

    fn may_read(&self) -> bool {
        self.owing.has_room() && self.forwarder.as_ref().is_none_or(|forwarder| forwarder.has_room())
    }

    fn owes(&self) -> bool {
        self.owing.is_due() || self.forwards()
    }

    fn on_close(&mut self) {
        self.broker.requesters.closed(self.peer.id);
        self.broker.callers.closed(self.peer.id);
        self.broker.relay.closed(self.peer.id);
        self.owing.forget();
        self.broker.clients.closed(self.peer.id, |group| self.broker.notifies(group));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use protocol::bodies::topic_config::TopicConfig;
    use protocol::frame::{self, CommandHead, Decoded};
    use protocol::header::Serialization;
    use protocol::requests::Fields;
    use store::disk::memory::MemoryDisk;

    use crate::test_slave;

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
        let Decoded::Frame(answer, _) = frame::decode(&out) else { panic!("no answer") };
        ResponseCode(answer.header.code)
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_send_that_was_checked_before_the_role_changed_is_not_stored_after_it() {
        let dir = tempfile::tempdir().unwrap();
        let broker = test_slave::open_master(dir.path(), &MemoryDisk::new(1 << 30));
        // Create the topic first: a send that auto-creates its topic is not batched.
        let topic = TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() };
        broker.put_topic(topic).unwrap();
        assert_eq!(send(&broker, || ()), ResponseCode::SUCCESS);
        let end = broker.store.written();
        let refused = send(&broker, || broker.store.end_term());
        assert_eq!((refused, broker.store.written()), (ResponseCode::SERVICE_NOT_AVAILABLE, end));
        assert_eq!(send(&broker, || ()), ResponseCode::SUCCESS, "prepared in the new term");
    }
}
