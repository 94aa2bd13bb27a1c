//! Headers of name server requests. See "To the name server" in docs/internals/protocol.md.

use std::borrow::Cow;

use super::headers;

headers! {
    /// GET_ROUTEINFO_BY_TOPIC (105).
    GetRouteInfo<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Whether the body must be strict JSON.
        accept_standard_json_only: bool = "acceptStandardJsonOnly" or false,
        /// `true` keeps only brokers of [`Self::zone_name`].
        zone_mode: Option<Cow<'a, str>> = "__ZONE_MODE",
        /// Zone of the caller.
        zone_name: Option<Cow<'a, str>> = "__ZONE_NAME",
    }

    /// REGISTER_BROKER (103).
    RegisterBroker<'a> {
        /// Name of the broker group.
        broker_name: Cow<'a, str> = "brokerName",
        /// `host:port` clients use.
        broker_addr: Cow<'a, str> = "brokerAddr",
        /// Cluster.
        cluster_name: Cow<'a, str> = "clusterName",
        /// `host:port` slaves use.
        ha_server_addr: Cow<'a, str> = "haServerAddr",
        /// 0 for the master.
        broker_id: i64 = "brokerId",
        /// Time without a heartbeat after which the broker counts as dead. Defaults to 120 s.
        heartbeat_timeout_millis: Option<i64> = "heartbeatTimeoutMillis",
        /// Whether the lowest id may be the acting master.
        enable_acting_master: Option<bool> = "enableActingMaster",
        /// Whether the body is deflated.
        compressed: bool = "compressed" or false,
        /// CRC-32 of the body, sign bit cleared; 0: not checked.
        body_crc32: i32 = "bodyCrc32" or 0,
        /// Zone of the broker.
        zone_name: Option<Cow<'a, str>> = "__ZONE_NAME",
        /// Gantry extension: the addresses of its other listeners, formatted by
        /// [`crate::listeners::ListenerAddresses`]. Other name servers ignore it.
        listeners: Option<Cow<'a, str>> = "gantryListeners",
        /// Gantry extension, from masters: the users who may administer name servers, encrypted.
        administrators: Option<Cow<'a, str>> = "gantryAdministrators",
        /// Gantry extension: whether its group elects its master, and it forwards requests to that master.
        forwards: Option<bool> = "gantryForwards",
    }

    /// The response to REGISTER_BROKER.
    RegisterBrokerReply<'a> {
        /// HA address of the master.
        ha_server_addr: Option<Cow<'a, str>> = "haServerAddr",
        /// Address of the master.
        master_addr: Option<Cow<'a, str>> = "masterAddr",
        /// Gantry extension, from name servers that understand partial registrations: whether the broker was registered already.
        was_registered: Option<bool> = "gantryWasRegistered",
        /// Gantry extension: whether a registration of all topics would change nothing.
        is_complete: Option<bool> = "gantryIsComplete",
    }

    /// UNREGISTER_BROKER (104) and QUERY_DATA_VERSION (322).
    BrokerIdentity<'a> {
        /// Name of the broker group.
        broker_name: Cow<'a, str> = "brokerName",
        /// `host:port` clients use.
        broker_addr: Cow<'a, str> = "brokerAddr",
        /// Cluster.
        cluster_name: Cow<'a, str> = "clusterName",
        /// 0 for the master.
        broker_id: i64 = "brokerId",
    }

    /// The response to QUERY_DATA_VERSION.
    QueryDataVersionReply {
        /// Whether the broker must register in full.
        changed: bool = "changed",
    }

    /// BROKER_HEARTBEAT (904).
    BrokerHeartbeat<'a> {
        /// Cluster.
        cluster_name: Cow<'a, str> = "clusterName",
        /// `host:port` clients use.
        broker_addr: Cow<'a, str> = "brokerAddr",
        /// Name of the broker group.
        broker_name: Cow<'a, str> = "brokerName",
        /// Id within the group.
        broker_id: Option<i64> = "brokerId",
        /// Epoch of the master the broker follows.
        epoch: Option<i32> = "epoch",
        /// End of its log.
        max_offset: Option<i64> = "maxOffset",
        /// Its confirm offset.
        confirm_offset: Option<i64> = "confirmOffset",
        /// Time without a heartbeat after which the broker counts as dead.
        heartbeat_timeout_mills: Option<i64> = "heartbeatTimeoutMills",
        /// Lower is preferred.
        election_priority: Option<i32> = "electionPriority",
    }

    /// PUT_KV_CONFIG (100).
    PutKvConfig<'a> {
        /// Namespace.
        namespace: Cow<'a, str> = "namespace",
        /// Key.
        key: Cow<'a, str> = "key",
        /// Value.
        value: Cow<'a, str> = "value",
    }

    /// GET_KV_CONFIG (101) and DELETE_KV_CONFIG (102).
    KvConfigKey<'a> {
        /// Namespace.
        namespace: Cow<'a, str> = "namespace",
        /// Key.
        key: Cow<'a, str> = "key",
    }

    /// The response to GET_KV_CONFIG.
    KvConfigReply<'a> {
        /// Value.
        value: Option<Cow<'a, str>> = "value",
    }

    /// GET_KVLIST_BY_NAMESPACE (219).
    KvNamespace<'a> {
        /// Namespace.
        namespace: Cow<'a, str> = "namespace",
        /// Gantry extension: requests all namespaces, including deleted entries. Other name servers return only
        /// `namespace`.
        whole: Option<bool> = "gantryWhole",
    }

    /// The response to GET_KVLIST_BY_NAMESPACE.
    KvNamespaceReply {
        /// Gantry extension: the body contains all namespaces.
        whole: Option<bool> = "gantryWhole",
    }

    /// SYNC_KV_CONFIG (19080). The body is empty, or has entries to merge.
    SyncKvConfig<'a> {
        /// The digest of the broker's copy. The response has a body only if the name server's digest differs.
        digest: Cow<'a, str> = "digest",
    }

    /// GET_TOPICS_BY_CLUSTER (224).
    ClusterName<'a> {
        /// Cluster.
        cluster: Cow<'a, str> = "cluster",
    }

    /// WIPE_WRITE_PERM_OF_BROKER (205) and ADD_WRITE_PERM_OF_BROKER (327).
    BrokerName<'a> {
        /// Name of the broker group.
        broker_name: Cow<'a, str> = "brokerName",
    }

    /// The response to WIPE_WRITE_PERM_OF_BROKER.
    WipeWritePermReply {
        /// Number of changed topics.
        wipe_topic_count: i32 = "wipeTopicCount",
    }

    /// The response to ADD_WRITE_PERM_OF_BROKER.
    AddWritePermReply {
        /// Number of changed topics.
        add_topic_count: i32 = "addTopicCount",
    }

    /// DELETE_TOPIC_IN_NAMESRV (216).
    DeleteTopicInNamesrv<'a> {
        /// Topic.
        topic: Cow<'a, str> = "topic",
        /// Restricts to one cluster.
        cluster_name: Option<Cow<'a, str>> = "clusterName",
    }

    /// GET_BROKER_MEMBER_GROUP (901).
    GetBrokerMemberGroup<'a> {
        /// Cluster.
        cluster_name: Cow<'a, str> = "clusterName",
        /// Name of the broker group.
        broker_name: Cow<'a, str> = "brokerName",
    }

    /// NOTIFY_MIN_BROKER_ID_CHANGE (905), to brokers, one-way.
    NotifyMinBrokerIdChange<'a> {
        /// Lowest live id.
        min_broker_id: Option<i64> = "minBrokerId",
        /// Name of the broker group.
        broker_name: Option<Cow<'a, str>> = "brokerName",
        /// Address of the lowest live id.
        min_broker_addr: Option<Cow<'a, str>> = "minBrokerAddr",
        /// Address of the broker that left.
        offline_broker_addr: Option<Cow<'a, str>> = "offlineBrokerAddr",
        /// HA address of the lowest live id.
        ha_broker_addr: Option<Cow<'a, str>> = "haBrokerAddr",
    }
}
