//! Handler for broker registration (REGISTER_BROKER). A broker registers every 30 seconds, and after every change of its
//! topics.

use std::error::Error;
use std::time::{Duration, Instant};

use protocol::bodies::kv_table::KvTable;
use protocol::bodies::register_broker::{RegisterBrokerBody, body_crc32};
use protocol::bodies::topic_config::TopicConfigSerializeWrapper;
use protocol::json::JsonBody;
use protocol::listeners::{INTERNAL, ListenerAddresses};
use protocol::requests::{RegisterBroker, RegisterBrokerReply};
use remoting::Peer;
use tracing::{info, warn};

use crate::error::ResponseError;
use crate::kv_config::ORDER_TOPIC_CONFIG;
use crate::name_server::NameServer;
use crate::routes::{BrokerAddress, ConnectionId, Registered, Registration};

/// Brokers older than V3_0_11 send only their topics.
const FULL_BODY_SINCE: i32 = 37;

/// Registers the broker and ties it to this connection: it is unregistered when the connection closes. Returns the
/// master's addresses if the broker is a slave, and all order configurations if the settings enable that.
///
/// # Errors
/// [`ResponseError::ChecksumMismatch`], [`ResponseError::BadBody`], [`ResponseError::BadListeners`], [`ResponseError::Register`]. Nothing was
/// changed.
pub fn handle(
    server: &NameServer,
    peer: &Peer,
    request: &RegisterBroker<'_>,
    body: &[u8],
    sender_version: i32,
    now: Instant,
) -> Result<(RegisterBrokerReply<'static>, Option<KvTable>), ResponseError> {
    if request.body_crc32 != 0 && request.body_crc32 != body_crc32(body) {
        return Err(ResponseError::ChecksumMismatch);
    }

    let listeners = ListenerAddresses::parse(request.listeners.as_deref().unwrap_or_default())?;
    let body = decode_body(body, request.compressed, sender_version)
        .map_err(|error| ResponseError::BadBody(format!("Failed to decode RegisterBrokerBody: {error}")))?;
    let timeout_ms = request.heartbeat_timeout_millis;
    let address = BrokerAddress::new(&request.cluster_name, &request.broker_addr);
    let registration = Registration {
        address: address.clone(),
        broker_name: request.broker_name.to_string(),
        broker_id: request.broker_id,
        ha_addr: request.ha_server_addr.to_string(),
        zone_name: request.zone_name.as_deref().map(str::to_owned),
        heartbeat_timeout: timeout_ms.map(|ms| Duration::from_millis(ms.max(0).unsigned_abs())),
        enable_acting_master: request.enable_acting_master,
        forwards: request.forwards == Some(true),
        connection: ConnectionId(peer.id),
        topics: body.topic_config_serialize_wrapper,
        part: body.gantry_part,
        filter_servers: (sender_version >= FULL_BODY_SINCE).then_some(body.filter_server_list),
        // The internal listener's address is the one that the broker registers with.
        listeners: listeners.without(INTERNAL),
    };

    let live = server.live();
    server.track_connection(peer);
    let registered = server.routes.write().register(registration, &live.rules, now)?;

    let mut reply = RegisterBrokerReply {
        ha_server_addr: None,
        master_addr: None,
        was_registered: Some(true),
        is_complete: None,
    };
    let RegisterBroker { cluster_name, broker_name, broker_id, broker_addr, .. } = request;
    match registered {
        Registered::Accepted { is_new, master, change } => {
            server.administrators.set(&server.access, peer.id, request.administrators.as_deref());
            reply.was_registered = Some(!is_new);
            reply.is_complete = Some(server.routes.read().is_complete(&address, broker_name, &live.rules));
            if is_new {
                info!(%cluster_name, %broker_name, broker_id, %broker_addr, "broker registered");
            }
            if let Some(master) = master {
                reply.ha_server_addr = Some(master.ha_addr.into());
                reply.master_addr = Some(master.addr.into());
            }
            server.announce(change);
        }
        Registered::Superseded { by } => {
            server.administrators.set(&server.access, peer.id, None);
            warn!(%cluster_name, %broker_name, broker_id, %broker_addr, by, "registration ignored: a later epoch has the id");
        }
    }

    let order =
        live.return_order_topic_config_to_broker.then(|| server.kv.namespace(ORDER_TOPIC_CONFIG)).flatten();
    Ok((reply, order))
}

fn decode_body(body: &[u8], compressed: bool, version: i32) -> Result<RegisterBrokerBody, Box<dyn Error>> {
    Ok(if body.is_empty() {
        RegisterBrokerBody::default()
    } else if version < FULL_BODY_SINCE {
        let topics = TopicConfigSerializeWrapper::decode(body)?;
        RegisterBrokerBody { topic_config_serialize_wrapper: topics.into(), ..RegisterBrokerBody::default() }
    } else if compressed {
        RegisterBrokerBody::inflate(body, version)?
    } else {
        RegisterBrokerBody::decode(body)?
    })
}
