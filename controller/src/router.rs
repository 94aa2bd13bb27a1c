//! Dispatches requests to handlers by request code, and tracks each connection's responses that wait for consensus.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use access::AuthCache;
use daemon::access::Audit;
use daemon::metrics::{RequestMetrics, Sample};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, FrameView};
use protocol::json::JsonBody;
use protocol::requests::DecodeExt;
use remoting::containment::contain;
use remoting::{Caller, Peer, PeerClass, Reply, Service, Session};
use tokio::task::JoinSet;

use crate::controller::{Controller, encode_notification};
use crate::error::ResponseError;
use crate::handlers::{ReplyResult, brokers, mqadmin};

/// Maximum number of pending requests per connection.
const MAX_PENDING: usize = 64;
/// Maximum size of a broker's request, which may become an entry of the Raft log.
const MAX_BROKER_REQUEST_BYTES: usize = 64 << 10;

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
            auth_cache: AuthCache::default(),
            trusted: false,
            pending: JoinSet::new(),
            completed: None,
        }
    }

    fn requires_first_request(&self) -> bool {
        self.controller.settings.access.authorizer.is_on()
    }
}

pub struct Connection {
    router: Router,
    peer: Peer,
    auth_cache: AuthCache,
    /// Whether the peer has presented a valid token. Stays set for the whole connection, because members pick up a new
    /// token at different times.
    trusted: bool,
    pending: JoinSet<(RequestContext, ReplyResult)>,
    completed: Option<(RequestContext, ReplyResult)>,
}

/// The parts of a request that are needed to send and record its response.
struct RequestContext {
    code: RequestCode,
    /// None for a one-way request.
    head: Option<CommandHead<'static>>,
    bytes: usize,
    received_at: Instant,
    audit: Option<Audit>,
}

enum HandlerResult {
    Ready(Reply),
    Deferred(Pin<Box<dyn Future<Output = ReplyResult> + Send>>),
}

fn defer(work: impl Future<Output = ReplyResult> + Send + 'static) -> HandlerResult {
    HandlerResult::Deferred(Box::pin(work))
}

impl Connection {
    fn route(&mut self, frame: &FrameView<'_>) -> Result<HandlerResult, ResponseError> {
        if self.pending.len() >= MAX_PENDING {
            return Err(ResponseError::Invalid(format!(
                "{MAX_PENDING} requests of this connection are pending; try again"
            )));
        }

        let controller = self.router.controller.clone();
        let fields = &frame.header.ext;
        Ok(match frame.code() {
            RequestCode::BROKER_HEARTBEAT => {
                let heartbeat = self.decode_broker_request(frame)?;
                HandlerResult::Ready(brokers::heartbeat(&controller, &self.peer, heartbeat)?)
            }
            RequestCode::CONTROLLER_REGISTER_BROKER => {
                defer(brokers::register(controller, self.decode_broker_request(frame)?))
            }
            RequestCode::CONTROLLER_ALTER_SYNC_STATE_SET => {
                defer(brokers::alter_set(controller, self.decode_broker_request(frame)?))
            }
            RequestCode::CONTROLLER_ELECT_MASTER if frame.body.is_empty() => {
                defer(mqadmin::elect_master(controller, &DecodeExt::decode(fields)?)?)
            }
            RequestCode::CONTROLLER_ELECT_MASTER => {
                defer(brokers::hand_over(controller, self.decode_broker_request(frame)?))
            }
            RequestCode::CONTROLLER_RAFT => {
                self.check_token(frame)?;
                let body = frame.body.to_vec();
                defer(async move {
                    controller
                        .node
                        .handle_request(&body)
                        .await
                        .map(Reply::with_body)
                        .map_err(ResponseError::Invalid)
                })
            }
            RequestCode::CONTROLLER_GET_METADATA_INFO => HandlerResult::Ready(mqadmin::metadata(&controller)),
            RequestCode::CONTROLLER_GET_REPLICA_INFO => {
                HandlerResult::Ready(mqadmin::replica_info(&controller, &DecodeExt::decode(fields)?)?)
            }
            RequestCode::CONTROLLER_GET_SYNC_STATE_DATA => {
                HandlerResult::Ready(mqadmin::sync_state_data(&controller, frame.body)?)
            }
            RequestCode::GET_CONTROLLER_CONFIG => HandlerResult::Ready(mqadmin::get_config(&controller)),
            RequestCode::UPDATE_CONTROLLER_CONFIG => {
                mqadmin::check_unmanaged(&controller)?;
                self.check_token(frame)?;
                defer(mqadmin::update_config(controller, frame.body.to_vec()))
            }
            RequestCode::CLEAN_BROKER_DATA => defer(mqadmin::clean(controller, &DecodeExt::decode(fields)?)?),
            RequestCode::CONTROLLER_GET_NEXT_BROKER_ID | RequestCode::CONTROLLER_APPLY_BROKER_ID => {
                return Err(ResponseError::JavaBroker);
            }
            other => return Err(ResponseError::Unsupported(other)),
        })
    }

    /// Decodes a request from a Gantry broker and checks its token. Java brokers use the same request codes; they are
    /// recognized by `brokerName` in the header.
    fn decode_broker_request<T: JsonBody>(&mut self, frame: &FrameView<'_>) -> Result<T, ResponseError> {
        if frame.header.ext.get("brokerName").is_some() {
            return Err(ResponseError::JavaBroker);
        }
        self.check_token(frame)?;
        if frame.body.len() > MAX_BROKER_REQUEST_BYTES {
            return Err(ResponseError::Invalid(format!(
                "the request has {} bytes; allowed are {MAX_BROKER_REQUEST_BYTES}",
                frame.body.len()
            )));
        }
        Ok(T::decode(frame.body)?)
    }

    fn check_token(&mut self, frame: &FrameView<'_>) -> Result<(), ResponseError> {
        let settings = &self.router.controller.settings;
        self.trusted =
            self.trusted || settings.accepts_token(&frame.header.ext.get("token").unwrap_or_default());
        self.trusted.then_some(()).ok_or(ResponseError::NoToken)
    }

    fn respond(&self, context: RequestContext, result: ReplyResult, out: &mut Vec<u8>) {
        let reply = result.unwrap_or_else(|error| Reply::error(error.code(), error.to_string()));
        if let Some(audit) = context.audit {
            audit.finish(reply.code.name());
        }

        if let Some(head) = context.head {
            let head = CommandHead { code: reply.code.0, remark: reply.remark.as_deref(), ..head };
            frame::encode(out, &head, &reply, &reply.body);
        }
        // A new incarnation only counts as alive after its first heartbeat, so request one immediately.
        if (context.code, reply.code) == (RequestCode::CONTROLLER_REGISTER_BROKER, ResponseCode::SUCCESS) {
            encode_notification(out);
        }

        self.router.requests.record(Sample {
            request: context.code.0,
            result: reply.code.0,
            bytes_in: context.bytes,
            bytes_out: reply.body.len(),
            latency: context.received_at.elapsed(),
        });
    }
}

impl Session for Connection {
    fn classify(&self, frame: &FrameView<'_>) -> PeerClass {
        let settings = &self.router.controller.settings;
        let is_member = settings.access.is_from_member(self.peer.socket_ip, frame)
            && settings.accepts_token(&frame.header.ext.get("token").unwrap_or_default());
        if is_member { PeerClass::Member } else { PeerClass::Client }
    }

    fn identify(&self, frame: &FrameView<'_>) -> Option<Caller> {
        self.router.controller.settings.access.caller(self.peer.socket_ip, frame)
    }

    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>) {
        if frame.header.is_response() {
            return;
        }

        let access = &self.router.controller.settings.access;
        let from = self.peer.socket_ip;
        let authorized = access.authorize(&mut self.auth_cache, from, &frame);
        let context = RequestContext {
            audit: authorized.is_ok().then(|| access.audit(from, &frame)).flatten(),
            code: frame.code(),
            head: (!frame.header.is_oneway()).then(|| CommandHead::response(&frame.header, 0, None)),
            bytes: frame.body.len(),
            received_at: Instant::now(),
        };

        match authorized.map_err(ResponseError::from).and_then(|()| self.route(&frame)) {
            Ok(HandlerResult::Ready(reply)) => self.respond(context, Ok(reply), out),
            Ok(HandlerResult::Deferred(work)) => {
                _ = self.pending.spawn(contain(async move { (context, work.await) }))
            }
            Err(error) => self.respond(context, Err(error), out),
        }
    }

    async fn progress(&mut self) {
        match self.pending.join_next().await {
            Some(Ok(due)) => self.completed = Some(due),
            // A handler panicked. Close the connection so that the client does not wait for a response.
            Some(Err(_)) => self.peer.mailbox.close(),
            None => std::future::pending().await,
        }
    }

    fn on_progress(&mut self, out: &mut Vec<u8>) -> bool {
        if let Some((context, result)) = self.completed.take() {
            self.respond(context, result, out);
        }
        false
    }

    fn has_pending_responses(&self) -> bool {
        !self.pending.is_empty()
    }

    fn on_close(&mut self) {
        self.router.controller.on_close(self.peer.id);
    }
}
