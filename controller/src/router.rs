//! Dispatches requests to handlers by request code, and tracks each connection's responses that wait for consensus.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use access::Visitor;
use daemon::access::Audit;
use daemon::metrics::{RequestMetrics, Sample};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, FrameView};
use protocol::json::JsonBody;
use protocol::requests::DecodeExt;
use remoting::{Class, Peer, Reply, Service, Session};
use tokio::task::JoinSet;

use crate::controller::{Controller, encode_notification};
use crate::handlers::{Handled, brokers, tools, with_body};
use crate::refusal::Refusal;

/// Maximum number of pending requests per connection.
const MAX_WAITING: usize = 64;

#[derive(Clone)]
pub struct Router {
    pub controller: Arc<Controller>,
    pub requests: RequestMetrics,
}

impl Service for Router {
    type Session = Connection;

    fn accept(&self, peer: &Peer) -> Connection {
        Connection {
            router: self.clone(),
            peer: peer.clone(),
            visitor: Visitor::default(),
            trusted: false,
            waiting: JoinSet::new(),
            due: None,
        }
    }
}

pub struct Connection {
    router: Router,
    peer: Peer,
    visitor: Visitor,
    /// Whether the peer has presented a valid token. Stays set for the whole connection, because members pick up a new
    /// token at different times.
    trusted: bool,
    waiting: JoinSet<(Asked, Handled)>,
    due: Option<(Asked, Handled)>,
}

/// The parts of a request that are needed to send and record its response.
struct Asked {
    code: RequestCode,
    /// None for a one-way request.
    head: Option<CommandHead<'static>>,
    bytes: usize,
    at: Instant,
    audit: Option<Audit>,
}

enum Answer {
    Now(Reply),
    Later(Pin<Box<dyn Future<Output = Handled> + Send>>),
}

fn later(work: impl Future<Output = Handled> + Send + 'static) -> Answer {
    Answer::Later(Box::pin(work))
}

impl Connection {
    fn route(&mut self, frame: &FrameView<'_>) -> Result<Answer, Refusal> {
        if self.waiting.len() >= MAX_WAITING {
            return Err(Refusal::Invalid(format!(
                "{MAX_WAITING} requests of this connection are waiting; ask again"
            )));
        }
        let (controller, fields) = (self.router.controller.clone(), &frame.header.ext);
        Ok(match RequestCode(frame.header.code) {
            RequestCode::BROKER_HEARTBEAT => {
                let beat = self.of_broker(frame)?;
                Answer::Now(brokers::heartbeat(&controller, &self.peer, beat)?)
            }
            RequestCode::CONTROLLER_REGISTER_BROKER => {
                later(brokers::register(controller, self.of_broker(frame)?))
            }
            RequestCode::CONTROLLER_ALTER_SYNC_STATE_SET => {
                later(brokers::alter_set(controller, self.of_broker(frame)?))
            }
            RequestCode::CONTROLLER_ELECT_MASTER if frame.body.is_empty() => {
                later(tools::elect_master(controller, &DecodeExt::decode(fields)?)?)
            }
            RequestCode::CONTROLLER_ELECT_MASTER => {
                later(brokers::hand_over(controller, self.of_broker(frame)?))
            }
            RequestCode::CONTROLLER_RAFT => {
                self.check_token(frame)?;
                let body = frame.body.to_vec();
                later(
                    async move { controller.node.answer(&body).await.map(with_body).map_err(Refusal::Invalid) },
                )
            }
            RequestCode::CONTROLLER_GET_METADATA_INFO => Answer::Now(tools::metadata(&controller)),
            RequestCode::CONTROLLER_GET_REPLICA_INFO => {
                Answer::Now(tools::replica_info(&controller, &DecodeExt::decode(fields)?)?)
            }
            RequestCode::CONTROLLER_GET_SYNC_STATE_DATA => {
                Answer::Now(tools::sync_state_data(&controller, frame.body)?)
            }
            RequestCode::GET_CONTROLLER_CONFIG => Answer::Now(tools::get_config(&controller)),
            RequestCode::UPDATE_CONTROLLER_CONFIG => {
                tools::check_unmanaged(&controller)?;
                self.check_token(frame)?;
                later(tools::update_config(controller, frame.body.to_vec()))
            }
            RequestCode::CLEAN_BROKER_DATA => later(tools::clean(controller, &DecodeExt::decode(fields)?)?),
            RequestCode::CONTROLLER_GET_NEXT_BROKER_ID | RequestCode::CONTROLLER_APPLY_BROKER_ID => {
                return Err(Refusal::JavaBroker);
            }
            other => return Err(Refusal::Unsupported(other)),
        })
    }

    /// Decodes a request from a Gantry broker and checks its token. Java brokers use the same request codes; they are
    /// recognized by `brokerName` in the header.
    fn of_broker<T: JsonBody>(&mut self, frame: &FrameView<'_>) -> Result<T, Refusal> {
        if frame.header.ext.get("brokerName").is_some() {
            return Err(Refusal::JavaBroker);
        }
        self.check_token(frame)?;
        Ok(T::decode(frame.body)?)
    }

    fn check_token(&mut self, frame: &FrameView<'_>) -> Result<(), Refusal> {
        let settings = &self.router.controller.settings;
        self.trusted = self.trusted || settings.admits(&frame.header.ext.get("token").unwrap_or_default());
        self.trusted.then_some(()).ok_or(Refusal::NoToken)
    }

    fn answer(&self, asked: Asked, handled: Handled, out: &mut Vec<u8>) {
        let reply = handled.unwrap_or_else(|refusal| {
            let mut reply = Reply::default();
            reply.refuse(refusal.code(), refusal.to_string());
            reply
        });
        if let Some(audit) = asked.audit {
            audit.finish(reply.code.name());
        }
        if let Some(head) = asked.head {
            let head = CommandHead { code: reply.code.0, remark: reply.remark.as_deref(), ..head };
            frame::encode(out, &head, &reply, &reply.body);
        }
        // A new incarnation only counts as alive after its first heartbeat, so request one immediately.
        if (asked.code, reply.code) == (RequestCode::CONTROLLER_REGISTER_BROKER, ResponseCode::SUCCESS) {
            encode_notification(out);
        }
        self.router.requests.record(Sample {
            request: asked.code.0,
            result: reply.code.0,
            bytes_in: asked.bytes,
            bytes_out: reply.body.len(),
            latency: asked.at.elapsed(),
        });
    }
}

impl Session for Connection {
    fn classify(&self, frame: &FrameView<'_>) -> Class {
        let settings = &self.router.controller.settings;
        let is_member = settings.access.is_from_member(self.peer.socket_ip, frame)
            && settings.admits(&frame.header.ext.get("token").unwrap_or_default());
        if is_member { Class::Member } else { Class::Client }
    }

    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>) {
        if frame.header.is_response() {
            return;
        }
        let (access, from) = (&self.router.controller.settings.access, self.peer.socket_ip);
        let admitted = access.admit(&mut self.visitor, from, &frame);
        let asked = Asked {
            audit: admitted.is_ok().then(|| access.audit(from, &frame)).flatten(),
            code: RequestCode(frame.header.code),
            head: (!frame.header.is_oneway()).then(|| CommandHead::answer(&frame.header, 0, None)),
            bytes: frame.body.len(),
            at: Instant::now(),
        };
        match admitted.map_err(Refusal::from).and_then(|()| self.route(&frame)) {
            Ok(Answer::Now(reply)) => self.answer(asked, Ok(reply), out),
            Ok(Answer::Later(work)) => _ = self.waiting.spawn(async move { (asked, work.await) }),
            Err(refusal) => self.answer(asked, Err(refusal), out),
        }
    }

    async fn progress(&mut self) {
        match self.waiting.join_next().await {
            Some(Ok(due)) => self.due = Some(due),
            // A handler panicked. Close the connection so that the client does not wait for a response.
            Some(Err(_)) => self.peer.mailbox.close(),
            None => std::future::pending().await,
        }
    }

    fn on_progress(&mut self, out: &mut Vec<u8>) -> bool {
        if let Some((asked, handled)) = self.due.take() {
            self.answer(asked, handled, out);
        }
        false
    }

    fn owes(&self) -> bool {
        !self.waiting.is_empty()
    }

    fn on_close(&mut self) {
        self.router.controller.on_close(self.peer.id);
    }
}
