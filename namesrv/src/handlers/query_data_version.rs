//! Handler for QUERY_DATA_VERSION, with which a broker checks whether it needs a full registration. Also counts as a
//! heartbeat.

use std::time::Instant;

use protocol::bodies::data_version::DataVersion;
use protocol::requests::{BrokerIdentity, QueryDataVersionReply};

use crate::name_server::NameServer;
use crate::routes::BrokerAddress;

/// Compares the broker's data version with the registered one, and also returns the registered one, if any.
pub fn handle(
    server: &NameServer,
    request: &BrokerIdentity<'_>,
    version: &DataVersion,
    now: Instant,
) -> (QueryDataVersionReply, Option<DataVersion>) {
    let address = BrokerAddress::new(&request.cluster_name, &request.broker_addr);
    let mut routes = server.routes.write();
    routes.touch(&address, now);
    (
        QueryDataVersionReply { changed: routes.is_changed(&address, version) },
        routes.data_version(&address).copied(),
    )
}
