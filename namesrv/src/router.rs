//! Dispatches requests to handlers by request code. Decodes each request before its handler runs, and encodes the reply
//! or error afterwards.

use std::sync::Arc;
use std::time::Instant;

use access::AuthCache;
use daemon::metrics::{RequestMetrics, Sample};
use protocol::bodies::data_version::DataVersion;
use protocol::bodies::route::TopicRouteData;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::header::language_name;
use protocol::json::{self, JsonBody};
use protocol::requests::{DecodeExt, EncodeExt, KvNamespace};
use remoting::{Caller, Handler, Peer, PeerClass, Reply, Request};
use tracing::debug;

use crate::error::ResponseError;
use crate::handlers::admin::{brokers, kv_config, settings, topics};
use crate::handlers::{
    broker_heartbeat, get_queue_layouts, get_route_info, query_data_version, register_broker, sync_kv_config,
    unregister_broker,
};
use crate::name_server::NameServer;
use crate::routes::{ConnectionId, UnitTopics};

/// All request codes that the name server supports.
pub const SUPPORTED_CODES: [RequestCode; 26] = [
    RequestCode::GET_ROUTES,
    RequestCode::GET_ROUTEINFO_BY_TOPIC,
    RequestCode::GET_QUEUE_LAYOUTS,
    RequestCode::REGISTER_BROKER,
    RequestCode::UNREGISTER_BROKER,
    RequestCode::QUERY_DATA_VERSION,
    RequestCode::BROKER_HEARTBEAT,
    RequestCode::GET_BROKER_CLUSTER_INFO,
    RequestCode::GET_BROKER_MEMBER_GROUP,
    RequestCode::WIPE_WRITE_PERM_OF_BROKER,
    RequestCode::ADD_WRITE_PERM_OF_BROKER,
    RequestCode::GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
    RequestCode::GET_TOPICS_BY_CLUSTER,
    RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_NS,
    RequestCode::GET_UNIT_TOPIC_LIST,
    RequestCode::GET_HAS_UNIT_SUB_TOPIC_LIST,
    RequestCode::GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST,
    RequestCode::REGISTER_TOPIC_IN_NAMESRV,
    RequestCode::DELETE_TOPIC_IN_NAMESRV,
    RequestCode::PUT_KV_CONFIG,
    RequestCode::GET_KV_CONFIG,
    RequestCode::DELETE_KV_CONFIG,
    RequestCode::GET_KVLIST_BY_NAMESPACE,
    RequestCode::SYNC_KV_CONFIG,
    RequestCode::UPDATE_NAMESRV_CONFIG,
    RequestCode::GET_NAMESRV_CONFIG,
];

/// Handles all requests on one listener of a name server.
pub struct Router {
    pub server: Arc<NameServer>,
    pub metrics: RequestMetrics,
    /// The additional listener whose addresses it responds with, or `None` for the internal one.
    pub listener: Option<String>,
}

impl Router {
    fn authorize_and_dispatch(
        &self,
        peer: &Peer,
        request: &Request<'_>,
        now: Instant,
    ) -> Result<Reply, ResponseError> {
        let access = &self.server.access;
        if !access.authorizer.is_on() {
            return self.dispatch(peer, request, now);
        }

        let from = peer.source(&self.server.settings().proxy_protocol_from);
        access.authorize(&mut AuthCache::default(), from, request)?;

        let audit = access.audit(from, request);
        let response = self.dispatch(peer, request, now);
        if let Some(audit) = audit {
            audit.finish(response.as_ref().map_or_else(ResponseError::code, |reply| reply.code).name());
        }
        response
    }

    fn require_brokers(&self, peer: &Peer, now: Instant) -> Result<(), ResponseError> {
        if !self.server.settings().require_brokers {
            return Ok(());
        }
        let has_brokers = self.server.has_brokers();
        self.server.route_clients.on_query(peer, has_brokers, now);
        if has_brokers { Ok(()) } else { Err(ResponseError::NoBrokers) }
    }

    /// A route without its order configuration would move keys. A client that gets an error keeps its last route.
    fn require_order_config(&self) -> Result<(), ResponseError> {
        if self.server.kv.is_pending() && self.server.live().order_message_enable {
            return Err(ResponseError::NotReady);
        }
        Ok(())
    }

    fn dispatch(&self, peer: &Peer, request: &Request<'_>, now: Instant) -> Result<Reply, ResponseError> {
        let server = &*self.server;
        let listener = self.listener.as_deref();
        let text = request.body;
        let version = request.header.version;
        Ok(match request.code() {
            RequestCode::GET_ROUTEINFO_BY_TOPIC => {
                self.require_brokers(peer, now)?;
                self.require_order_config()?;
                let (route, dialect) =
                    get_route_info::handle(server, listener, &decode(request)?, &request.header, now)?;
                Reply::with_body(json::to_vec(&route, dialect))
            }
            RequestCode::GET_ROUTES => {
                self.require_brokers(peer, now)?;
                self.require_order_config()?;
                let list = get_route_info::handle_many(server, listener, text, &request.header, now)?;
                Reply::with_body(json::to_vec(&list, json::Dialect::Standard))
            }
            RequestCode::REGISTER_BROKER
            | RequestCode::UNREGISTER_BROKER
            | RequestCode::QUERY_DATA_VERSION
            | RequestCode::BROKER_HEARTBEAT
            | RequestCode::SYNC_KV_CONFIG
                if !peer.tls.may_act_as_member() =>
            {
                return Err(ResponseError::NotMember);
            }
            RequestCode::REGISTER_BROKER => {
                let (reply, order) =
                    register_broker::handle(server, peer, &decode(request)?, text, version, now)?;
                fields_and_body(reply, order.as_ref())
            }
            RequestCode::UNREGISTER_BROKER => {
                unregister_broker::handle(server, peer, &decode(request)?);
                Reply::default()
            }
            RequestCode::QUERY_DATA_VERSION => {
                let query: DataVersion = decode_body(text)?;
                let (reply, known) = query_data_version::handle(server, &decode(request)?, &query, now);
                fields_and_body(reply, known.as_ref())
            }
            RequestCode::SYNC_KV_CONFIG => Reply::with_body(sync_kv_config::handle(
                server,
                peer,
                &decode(request)?,
                &decode_body(text)?,
            )?),
            RequestCode::BROKER_HEARTBEAT => {
                broker_heartbeat::handle(server, &decode(request)?, now);
                Reply::default()
            }

            RequestCode::GET_QUEUE_LAYOUTS => body(&get_queue_layouts::handle(server, decode_body(text)?)),
            RequestCode::GET_BROKER_CLUSTER_INFO => body(&brokers::cluster_info(server, listener)),
            RequestCode::GET_BROKER_MEMBER_GROUP => {
                body(&brokers::member_group(server, listener, &decode(request)?))
            }
            RequestCode::WIPE_WRITE_PERM_OF_BROKER => {
                fields(brokers::wipe_write_perm(server, &decode(request)?))
            }
            RequestCode::ADD_WRITE_PERM_OF_BROKER => {
                fields(brokers::add_write_perm(server, &decode(request)?))
            }

            RequestCode::GET_ALL_TOPIC_LIST_FROM_NAMESERVER => body(&topics::all(server)?),
            RequestCode::GET_TOPICS_BY_CLUSTER => body(&topics::of_cluster(server, &decode(request)?)?),
            RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_NS => body(&topics::system(server, listener)),
            RequestCode::GET_UNIT_TOPIC_LIST => body(&topics::of_units(server, UnitTopics::Unit)?),
            RequestCode::GET_HAS_UNIT_SUB_TOPIC_LIST => {
                body(&topics::of_units(server, UnitTopics::UnitSubscribed)?)
            }
            RequestCode::GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST => {
                body(&topics::of_units(server, UnitTopics::UnitSubscribedOnly)?)
            }
            RequestCode::REGISTER_TOPIC_IN_NAMESRV => {
                let route: TopicRouteData = decode_body(text)?;
                topics::register(server, &decode(request)?, route)?;
                Reply::default()
            }
            RequestCode::DELETE_TOPIC_IN_NAMESRV => {
                topics::delete(server, &decode(request)?);
                Reply::default()
            }

            RequestCode::PUT_KV_CONFIG => {
                kv_config::put(server, &decode(request).map_err(ResponseError::for_kv_put)?)?;
                Reply::default()
            }
            RequestCode::GET_KV_CONFIG => fields(kv_config::get(server, &decode(request)?)?),
            RequestCode::DELETE_KV_CONFIG => {
                kv_config::delete(server, &decode(request)?)?;
                Reply::default()
            }
            RequestCode::GET_KVLIST_BY_NAMESPACE => {
                let query: KvNamespace<'_> = decode(request)?;
                if query.whole == Some(true) {
                    let (header, body) = kv_config::export(server);
                    return Ok(Reply::new(header, body));
                }
                body(&kv_config::list(server, &query)?)
            }

            RequestCode::UPDATE_NAMESRV_CONFIG => {
                settings::update(server, text)?;
                Reply::default()
            }
            RequestCode::GET_NAMESRV_CONFIG => Reply::with_body(settings::show(server).into_bytes()),

            other => return Err(ResponseError::Unsupported(other)),
        })
    }
}

impl Handler for Router {
    fn handle(&self, peer: &Peer, request: &Request<'_>, reply: &mut Reply) {
        let started = Instant::now();
        // Uses the runtime's clock, so that tests can pause it.
        let now = tokio::time::Instant::now().into_std();

        match self.authorize_and_dispatch(peer, request, now) {
            Ok(response) => *reply = response,
            Err(error) => {
                debug!(peer = %peer.addr, request = %request.code(), "rejected: {error}");
                reply.set_error(error.code(), error.to_string());
                reply.set_ext(error.rejection());
            }
        }

        self.metrics.record(Sample {
            request: request.header.code,
            result: reply.code.0,
            bytes_in: request.body.len(),
            bytes_out: reply.body.len(),
            latency: started.elapsed(),
        });
    }

    /// The Go client takes any response as final. See [`crate::standby`].
    fn closes_on(&self, request: &Request<'_>) -> bool {
        request.code() == RequestCode::GET_ROUTEINFO_BY_TOPIC
            && language_name(request.header.language) == "GO"
            && self.server.settings().require_brokers
            && !self.server.has_brokers()
    }

    /// Clients poll routes only every 30 s, so each second that a lost broker stays in them adds to their outage.
    fn shortens_dead_peer_timeout(&self, request: &Request<'_>) -> bool {
        request.code() == RequestCode::REGISTER_BROKER
    }

    fn classify(&self, peer: &Peer, frame: &FrameView<'_>) -> PeerClass {
        let is_member =
            peer.tls.may_act_as_member() && self.server.access.is_from_member(peer.socket_ip, frame);
        if is_member { PeerClass::Member } else { PeerClass::Client }
    }

    fn identify(&self, peer: &Peer, frame: &FrameView<'_>) -> Option<Caller> {
        // Clients cannot authenticate here, so the few users that can must not take precedence over them.
        self.server.access.caller(peer.socket_ip, frame).filter(|caller| *caller == Caller::Member)
    }

    fn closed(&self, peer: &Peer) {
        self.server.on_connection_closed(ConnectionId(peer.id));
    }
}

fn decode<'a, T: DecodeExt<'a>>(request: &Request<'a>) -> Result<T, ResponseError> {
    Ok(T::decode(&request.header.ext)?)
}

fn decode_body<T: JsonBody + Default>(body: &[u8]) -> Result<T, ResponseError> {
    if body.is_empty() {
        return Ok(T::default());
    }
    T::decode(body).map_err(|error| ResponseError::BadBody(error.to_string()))
}

fn fields(fields: impl EncodeExt + Send + 'static) -> Reply {
    Reply::new(fields, Vec::new())
}

fn fields_and_body(header: impl EncodeExt + Send + 'static, body: Option<&impl JsonBody>) -> Reply {
    Reply::new(header, body.map(JsonBody::encode).unwrap_or_default())
}

fn body(body: &impl JsonBody) -> Reply {
    Reply::with_body(body.encode())
}
