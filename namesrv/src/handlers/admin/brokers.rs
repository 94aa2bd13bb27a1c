//! Handlers that list brokers and broker groups (106, 901) and change their write permission (205, 327).

use protocol::bodies::broker_member_group::BrokerMemberGroupResponse;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::requests::{AddWritePermReply, BrokerName, GetBrokerMemberGroup, WipeWritePermReply};
use tracing::info;

use crate::name_server::NameServer;

/// Handles GET_BROKER_CLUSTER_INFO: returns all brokers by name and by cluster.
pub fn cluster_info(server: &NameServer, listener: Option<&str>) -> ClusterInfo {
    let routes = server.routes.read();
    listener.map_or_else(|| routes.cluster_info(), |listener| routes.cluster_info_at(listener))
}

/// Handles GET_BROKER_MEMBER_GROUP: returns the members of a broker group.
pub fn member_group(
    server: &NameServer,
    listener: Option<&str>,
    request: &GetBrokerMemberGroup<'_>,
) -> BrokerMemberGroupResponse {
    let cluster = &*request.cluster_name;
    let broker_name = &*request.broker_name;
    let routes = server.routes.read();
    let broker_member_group = match listener {
        Some(listener) => routes.member_group_at(listener, cluster, broker_name),
        None => routes.member_group(cluster, broker_name),
    };
    BrokerMemberGroupResponse { broker_member_group }
}

/// Handles WIPE_WRITE_PERM_OF_BROKER: clears the write permission on all topics of a broker group, until the group
/// registers a change.
pub fn wipe_write_perm(server: &NameServer, request: &BrokerName<'_>) -> WipeWritePermReply {
    let count = server.routes.write().wipe_write_perm(&request.broker_name);
    info!(broker_name = %request.broker_name, topics = count, "write permission wiped");
    WipeWritePermReply { wipe_topic_count: saturate(count) }
}

/// Handles ADD_WRITE_PERM_OF_BROKER: restores the write permission on all topics of a broker group.
pub fn add_write_perm(server: &NameServer, request: &BrokerName<'_>) -> AddWritePermReply {
    let count = server.routes.write().add_write_perm(&request.broker_name);
    info!(broker_name = %request.broker_name, topics = count, "write permission added");
    AddWritePermReply { add_topic_count: saturate(count) }
}

fn saturate(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}
