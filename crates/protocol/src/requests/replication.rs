//! Headers of requests between the brokers of a group. See "Between brokers" in docs/internals/protocol.md.

use std::borrow::Cow;

use super::headers;

headers! {
    /// EXCHANGE_BROKER_HA_INFO (906). A Java slave sends no fields to query the master, a Java master sends its
    /// addresses as an update, and a Gantry slave sends its identity.
    ExchangeHaInfo<'a> {
        /// The master's replication (HA) address, in an update from a master.
        master_ha_address: Option<Cow<'a, str>> = "masterHaAddress",
        /// The end of the master's log when it started.
        master_flush_offset: Option<i64> = "masterFlushOffset",
        /// Where the master serves clients.
        master_address: Option<Cow<'a, str>> = "masterAddress",
        /// Cluster of the slave. This and the following fields are Gantry extensions.
        cluster_name: Option<Cow<'a, str>> = "clusterName",
        /// Group of the slave.
        broker_name: Option<Cow<'a, str>> = "brokerName",
        /// Member of the group.
        broker_id: Option<i64> = "brokerId",
        /// Identity of its store.
        store_id: Option<Cow<'a, str>> = "storeId",
    }

    /// A master's response to EXCHANGE_BROKER_HA_INFO. A slave's response has no fields.
    ExchangeHaInfoReply<'a> {
        /// The master's replication (HA) address.
        master_ha_address: Option<Cow<'a, str>> = "masterHaAddress",
        /// The end of its log when it started.
        master_flush_offset: Option<i64> = "masterFlushOffset",
        /// Where it serves clients.
        master_address: Option<Cow<'a, str>> = "masterAddress",
        /// Its cluster. This and the next field are Gantry extensions.
        cluster_name: Option<Cow<'a, str>> = "clusterName",
        /// Its group.
        broker_name: Option<Cow<'a, str>> = "brokerName",
    }

    /// FORWARDED_FOR (19002), Gantry only, one-way: the first request on a connection by which a member forwards.
    ForwardedFor<'a> {
        /// The address of the client whose requests follow.
        client: Cow<'a, str> = "client",
        /// The source address for ACL checks.
        source: Option<Cow<'a, str>> = "source",
        /// The epoch whose master they are meant for.
        epoch: i64 = "epoch",
    }

    /// RELAYED_FOR (19004), Gantry only: the first request on a connection by which a proxy relays one client. Unlike
    /// after [`ForwardedFor`], the broker treats the connection as the client's own.
    RelayedFor<'a> {
        /// The address of the client whose requests follow.
        client: Cow<'a, str> = "client",
        /// The source address for ACL checks.
        source: Cow<'a, str> = "source",
    }

    /// RESET_MASTER_FLUSH_OFFSET (908).
    ResetMasterFlushOffset {
        /// The value that slaves should use as the master's flushed offset.
        master_flush_offset: i64 = "masterFlushOffset",
    }
}
