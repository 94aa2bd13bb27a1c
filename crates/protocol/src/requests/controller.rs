//! Headers of admin requests to controllers. See "To controllers" in docs/internals/protocol.md.

use std::borrow::Cow;

use super::headers;

headers! {
    /// CONTROLLER_ELECT_MASTER (1002), from `mqadmin` or a Java broker.
    ElectMaster<'a> {
        /// The cluster.
        cluster_name: Cow<'a, str> = "clusterName",
        /// The broker group.
        broker_name: Cow<'a, str> = "brokerName",
        /// The broker to elect, or -1 for any.
        broker_id: i64 = "brokerId" or -1,
        /// Whether the request comes from an administrator instead of a broker.
        designate_elect: bool = "designateElect" or false,
    }

    /// CONTROLLER_GET_REPLICA_INFO (1004).
    GetReplicaInfo<'a> {
        /// The broker group.
        broker_name: Cow<'a, str> = "brokerName",
    }

    /// The response to 1002 and 1004.
    MasterInfo<'a> {
        /// Broker id of the master.
        master_broker_id: Option<i64> = "masterBrokerId",
        /// Address of the master.
        master_address: Option<Cow<'a, str>> = "masterAddress",
        /// Its epoch.
        master_epoch: i32 = "masterEpoch",
        /// The epoch of the sync state set, which increases with every change.
        sync_state_set_epoch: i32 = "syncStateSetEpoch" or 0,
    }

    /// The response to CONTROLLER_GET_METADATA_INFO (1005).
    ControllerMetadata<'a> {
        /// The name of the Raft group.
        group: Cow<'a, str> = "group",
        /// Id of the Raft leader.
        leader_id: Option<Cow<'a, str>> = "controllerLeaderId",
        /// Address of the Raft leader.
        leader_address: Option<Cow<'a, str>> = "controllerLeaderAddress",
        /// Whether the responding controller is the leader.
        is_leader: bool = "isLeader",
        /// `id:address;` for each controller.
        peers: Cow<'a, str> = "peers",
    }

    /// CLEAN_BROKER_DATA (1011).
    CleanBrokerData<'a> {
        /// The cluster.
        cluster_name: Option<Cow<'a, str>> = "clusterName",
        /// The broker group.
        broker_name: Cow<'a, str> = "brokerName",
        /// Broker ids, separated by `;`. If empty, the whole broker group is removed.
        broker_ids: Option<Cow<'a, str>> = "brokerControllerIdsToClean",
    }
}
