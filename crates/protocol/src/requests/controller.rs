//! What tools ask of controllers (P§2.7).

use std::borrow::Cow;

use super::headers;

headers! {
    /// CONTROLLER_ELECT_MASTER (1002), as Java sends it.
    ElectMaster<'a> {
        /// The cluster.
        cluster_name: Cow<'a, str> = "clusterName",
        /// The group.
        broker_name: Cow<'a, str> = "brokerName",
        /// Who is to lead; -1 for anyone.
        broker_id: i64 = "brokerId" or -1,
        /// A person asks, not a broker.
        designate_elect: bool = "designateElect" or false,
    }

    /// CONTROLLER_GET_REPLICA_INFO (1004).
    GetReplicaInfo<'a> {
        /// The group.
        broker_name: Cow<'a, str> = "brokerName",
    }

    /// The answer to 1002 and 1004.
    MasterInfo<'a> {
        /// Who leads.
        master_broker_id: Option<i64> = "masterBrokerId",
        /// Where.
        master_address: Option<Cow<'a, str>> = "masterAddress",
        /// Its epoch.
        master_epoch: i32 = "masterEpoch",
        /// The version of the sync state set.
        sync_state_set_epoch: i32 = "syncStateSetEpoch" or 0,
    }

    /// The answer to CONTROLLER_GET_METADATA_INFO (1005).
    ControllerMetadata<'a> {
        /// The name of the Raft group.
        group: Cow<'a, str> = "group",
        /// Who leads it.
        leader_id: Option<Cow<'a, str>> = "controllerLeaderId",
        /// Where.
        leader_address: Option<Cow<'a, str>> = "controllerLeaderAddress",
        /// Whether that is the one who answers.
        is_leader: bool = "isLeader",
        /// `id:address;` for each member.
        peers: Cow<'a, str> = "peers",
    }

    /// CLEAN_BROKER_DATA (1011).
    CleanBrokerData<'a> {
        /// The cluster.
        cluster_name: Option<Cow<'a, str>> = "clusterName",
        /// The group.
        broker_name: Cow<'a, str> = "brokerName",
        /// Members, separated by `;`; without any the whole group is meant.
        broker_ids: Option<Cow<'a, str>> = "brokerControllerIdsToClean",
    }
}
