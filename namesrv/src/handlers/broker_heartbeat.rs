//! Handler for broker heartbeats between registrations (BROKER_HEARTBEAT).

use std::time::Instant;

use protocol::requests::BrokerHeartbeat;

use crate::name_server::NameServer;
use crate::routes::BrokerAddress;

/// Records that the broker is alive. An unknown broker gets the same response, because it will register soon anyway.
pub fn handle(server: &NameServer, request: &BrokerHeartbeat<'_>, now: Instant) {
    let address = BrokerAddress::new(&request.cluster_name, &request.broker_addr);
    server.routes.write().touch(&address, now);
}
