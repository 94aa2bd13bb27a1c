//! How the broker treats each request apart from its handler: one table, with a row for every named request code. A row
//! must state every column. The permissions that a request needs are in the crate `access`. No I/O.

use protocol::codes::RequestCode;

/// The kind of process that a request is meant for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Server {
    /// If the router has no handler for it, the error response names the request.
    Broker,
    NameServer,
    Controller,
    Client,
    /// The code has no name.
    Unknown,
}

/// What a broker that is not the master does with a request that it has not forwarded. Clients depend on the code and
/// the remark of a rejection, so each has its own variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnSlave {
    /// Calls the handler, which may check the role itself, as that of sends does.
    Serve,
    /// Rejects a change of topics or groups.
    NoChanges,
    /// Rejects a request that stores a message.
    NoWrites,
    /// Rejects a POP request.
    NoPop,
    /// Rejects a request about lite topics.
    NoLite,
    /// Rejects an MQTT request.
    NoMqtt,
    /// Rejects the commit or rollback of a transaction.
    NoCommit,
    /// Rejects a request about open half messages.
    NoHalves,
    /// Rejects the recall of a timer message.
    NoRecall,
}

/// When a member in controller mode forwards a request to the master of its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forward {
    Never,
    /// Always. Without a master, the request is rejected.
    Required,
    /// Like `Required`, if the client has marked the request as one for the master.
    IfAsked,
    /// Always. Without a master, this member serves the request.
    Preferred,
    /// Like `Preferred`, unless this member is a master that has only paused its writes.
    IfSlave,
    /// Like `IfSlave`, if this member may not serve pulls or does not know the consumer's filter.
    IfUnreadable,
    /// Like `Preferred`, while nothing is confirmed, because every queue then seems empty.
    IfEmpty,
}

/// How quotas treat a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quota {
    /// Carries messages.
    Send,
    /// Returns messages, and can be suspended.
    Poll,
    /// Returns messages at once.
    Lookup,
    /// An administrative request whose handler calls `quotas::charge_copy`.
    Copy,
    /// Not rejected on arrival, because that would cause redeliveries, rebalancing or transaction checks.
    Essential,
    /// Counts only as a request.
    Other,
}

/// What a request is used for, where that changes how it is served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    General,
    /// Creates topics, groups or request modes. No tenant's share applies if a super user sends it.
    Provisioning,
    /// Changes nothing, and may read any part of the store. It always runs in the disk pool.
    Search,
    /// Like `Search`, but waits only briefly for the archive, and then responds without it.
    Statistics,
}

/// Defines one function per column. Each is a `match`, so a caller pays only for the distinctions that it uses.
macro_rules! requests {
    ($($code:tt $server:ident $on_slave:ident $forward:ident $quota:ident $purpose:ident;)*) => {
        requests!(@column server: Server, $($code $server)*);
        requests!(@column on_slave: OnSlave, $($code $on_slave)*);
        requests!(@column forward: Forward, $($code $forward)*);
        requests!(@column quota: Quota, $($code $quota)*);
        requests!(@column purpose: Purpose, $($code $purpose)*);
    };
    (@column $function:ident: $column:ident, $($code:tt $value:ident)*) => {
        #[doc = concat!("Returns the column [`", stringify!($column), "`] of a request's row.")]
        #[inline]
        pub fn $function(code: RequestCode) -> $column {
            match code {
                $(requests!(@pattern $code) => $column::$value,)*
            }
        }
    };
    (@pattern _) => { _ };
    (@pattern $code:ident) => { RequestCode::$code };
}

requests! {
    // Code                                  Server     OnSlave   Forward      Quota     Purpose

    // Sends and replies.
    SEND_MESSAGE                             Broker     Serve     Required     Send      General;
    SEND_MESSAGE_V2                          Broker     Serve     Required     Send      General;
    SEND_BATCH_MESSAGE                       Broker     Serve     Required     Send      General;
    SEND_REPLY_MESSAGE                       Broker     NoWrites  Required     Send      General;
    SEND_REPLY_MESSAGE_V2                    Broker     NoWrites  Required     Send      General;

    // Pulls.
    PULL_MESSAGE                             Broker     Serve     IfUnreadable Poll      General;
    LITE_PULL_MESSAGE                        Broker     Serve     IfUnreadable Poll      General;

    // Transactions, recalls and retries.
    END_TRANSACTION                          Broker     NoCommit  Required     Essential General;
    RESUME_CHECK_HALF_MESSAGE                Broker     NoHalves  Required     Copy      General;
    DECIDE_TRANSACTION                       Broker     NoHalves  Required     Copy      General;
    GET_OPEN_TRANSACTIONS                    Broker     NoHalves  Required     Other     Search;
    GET_RESOLVED_TRANSACTIONS                Broker     NoHalves  Required     Other     General;
    RECALL_MESSAGE                           Broker     NoRecall  Required     Other     General;
    CONSUMER_SEND_MSG_BACK                   Broker     NoWrites  Required     Essential General;
    RESEND_MESSAGE                           Broker     NoWrites  Required     Copy      General;
    RESEND_DEAD_LETTER                       Broker     NoWrites  Required     Copy      General;
    STORE_DEAD_LETTERS                       Broker     NoWrites  Required     Other     Provisioning;
    STORE_LOSSES                             Broker     NoWrites  Required     Other     Provisioning;

    // Lite topics.
    LITE_SUBSCRIPTION_CTL                    Broker     NoLite    Required     Other     General;
    POP_LITE_MESSAGE                         Broker     NoLite    Required     Poll      General;
    GET_BROKER_LITE_INFO                     Broker     NoLite    Required     Other     General;
    GET_PARENT_TOPIC_INFO                    Broker     NoLite    Required     Other     General;
    GET_LITE_TOPIC_INFO                      Broker     NoLite    Required     Other     General;
    GET_LITE_CLIENT_INFO                     Broker     NoLite    Required     Other     General;
    GET_LITE_GROUP_INFO                      Broker     NoLite    Required     Other     Search;
    TRIGGER_LITE_DISPATCH                    Broker     NoLite    Required     Other     General;

    // POP.
    POP_MESSAGE                              Broker     NoPop     Required     Poll      General;
    ACK_MESSAGE                              Broker     NoPop     Required     Essential General;
    BATCH_ACK_MESSAGE                        Broker     NoPop     Required     Essential General;
    CHANGE_MESSAGE_INVISIBLETIME             Broker     NoPop     Required     Essential General;
    PEEK_MESSAGE                             Broker     NoPop     Required     Lookup    General;
    NOTIFICATION                             Broker     NoPop     Required     Other     General;
    POLLING_INFO                             Broker     NoPop     Required     Other     General;
    START_POP_GROUP                          Broker     NoPop     Required     Other     General;
    POP_ROLLBACK                             Broker     Serve     Never        Other     General;
    QUERY_ASSIGNMENT                         Broker     Serve     Never        Essential General;
    SET_MESSAGE_REQUEST_MODE                 Broker     NoPop     Required     Other     Provisioning;

    // Clients.
    HEART_BEAT                               Broker     Serve     Never        Essential General;
    PROXIED_CLIENTS                          Broker     Serve     Never        Other     General;
    CLIENT_PRESENCE                          Broker     Serve     Never        Other     General;
    UNREGISTER_CLIENT                        Broker     Serve     Never        Essential General;
    // A restarted member learns of consumers only from their next heartbeats.
    GET_CONSUMER_LIST_BY_GROUP               Broker     Serve     IfSlave      Essential General;
    CHECK_CLIENT_CONFIG                      Broker     Serve     Never        Other     General;

    // Offsets and locks.
    // A client may take a failed query for a missing offset, and then skips its backlog.
    QUERY_CONSUMER_OFFSET                    Broker     Serve     Preferred    Essential General;
    UPDATE_CONSUMER_OFFSET                   Broker     Serve     Preferred    Essential General;
    GET_MAX_OFFSET                           Broker     Serve     IfEmpty      Other     General;
    GET_MIN_OFFSET                           Broker     Serve     Never        Other     General;
    SEARCH_OFFSET_BY_TIMESTAMP               Broker     Serve     Never        Other     Search;
    GET_EARLIEST_MSG_STORETIME               Broker     Serve     Never        Other     Search;
    LOCK_BATCH_MQ                            Broker     Serve     Preferred    Essential General;
    UNLOCK_BATCH_MQ                          Broker     Serve     Preferred    Essential General;

    // Topics.
    UPDATE_AND_CREATE_TOPIC                  Broker     NoChanges Required     Other     Provisioning;
    UPDATE_AND_CREATE_TOPIC_LIST             Broker     NoChanges Required     Other     Provisioning;
    DELETE_TOPIC_IN_BROKER                   Broker     NoChanges Required     Other     General;
    DELETE_TOPIC_IN_BROKER_LIST              Broker     NoChanges Required     Other     General;
    GET_ALL_TOPIC_CONFIG                     Broker     Serve     Never        Other     General;
    GET_ORDERED_TOPICS                       Broker     NoChanges Required     Other     General;
    SET_QUEUE_LAYOUT                         Broker     NoChanges Required     Other     Provisioning;
    PAUSE_QUEUES                             Broker     NoChanges Required     Other     General;
    GET_TOPIC_CONFIG                         Broker     Serve     Never        Other     General;
    GET_TOPIC_STATS_INFO                     Broker     Serve     Never        Other     Statistics;
    GET_SYSTEM_TOPIC_LIST_FROM_BROKER        Broker     Serve     Never        Other     General;

    // Subscription groups.
    UPDATE_AND_CREATE_SUBSCRIPTIONGROUP      Broker     NoChanges Required     Other     Provisioning;
    UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST Broker     NoChanges Required     Other     Provisioning;
    DELETE_SUBSCRIPTIONGROUP                 Broker     NoChanges Required     Other     General;
    DELETE_SUBSCRIPTION_GROUP_LIST           Broker     NoChanges Required     Other     General;
    GET_ALL_SUBSCRIPTIONGROUP_CONFIG         Broker     Serve     Never        Other     General;
    GET_SUBSCRIPTIONGROUP_CONFIG             Broker     Serve     Never        Other     General;
    UPDATE_AND_GET_GROUP_FORBIDDEN           Broker     NoChanges Required     Other     General;

    // Users and ACLs.
    CREATE_USER                              Broker     Serve     IfAsked      Other     General;
    UPDATE_USER                              Broker     Serve     IfAsked      Other     General;
    DELETE_USER                              Broker     Serve     IfAsked      Other     General;
    CREATE_ACL                               Broker     Serve     IfAsked      Other     General;
    UPDATE_ACL                               Broker     Serve     IfAsked      Other     General;
    DELETE_ACL                               Broker     Serve     IfAsked      Other     General;
    GET_USER                                 Broker     Serve     Never        Other     General;
    LIST_USER                                Broker     Serve     Never        Other     General;
    GET_ACL                                  Broker     Serve     Never        Other     General;
    LIST_ACL                                 Broker     Serve     Never        Other     General;

    // Connected clients, for administrators.
    GET_CONSUMER_CONNECTION_LIST             Broker     Serve     Never        Other     General;
    GET_PRODUCER_CONNECTION_LIST             Broker     Serve     Never        Other     General;
    GET_CONSUMER_RUNNING_INFO                Broker     Serve     Never        Other     General;
    CONSUME_MESSAGE_DIRECTLY                 Broker     Serve     Never        Copy      General;
    INVOKE_BROKER_TO_GET_CONSUMER_STATUS     Broker     Serve     Never        Other     General;
    GET_ALL_PRODUCER_INFO                    Broker     Serve     Never        Other     General;
    QUERY_SUBSCRIPTION_BY_CONSUMER           Broker     Serve     Never        Other     General;

    // Consumer progress, for administrators.
    INVOKE_BROKER_TO_RESET_OFFSET            Broker     Serve     Required     Other     General;
    CLONE_GROUP_OFFSET                       Broker     Serve     Required     Other     General;
    DELETE_DEAD_LETTERS                      Broker     NoChanges Required     Other     General;
    MARK_DEAD_LETTER_RESENT                  Broker     NoChanges Required     Other     General;
    SKIP_MESSAGE                             Broker     NoChanges Required     Other     General;
    DELETE_CONSUMER_OFFSETS                  Broker     NoChanges Required     Other     General;
    LIST_CONSUMER_LAG                        Broker     Serve     Never        Other     Statistics;
    LIST_DEAD_LETTER_TOPICS                  Broker     Serve     Never        Other     Statistics;
    GET_CONSUME_STATS                        Broker     Serve     Never        Other     Statistics;
    GET_ALL_CONSUMER_OFFSET                  Broker     Serve     Never        Other     General;
    QUERY_TOPIC_CONSUME_BY_WHO               Broker     Serve     Never        Other     General;
    QUERY_TOPICS_BY_CONSUMER                 Broker     Serve     Never        Other     General;
    GET_BROKER_CONSUME_STATS                 Broker     Serve     Never        Other     Statistics;
    QUERY_CORRECTION_OFFSET                  Broker     Serve     Never        Other     General;

    // Queues and messages, for administrators.
    QUERY_CONSUME_TIME_SPAN                  Broker     Serve     Never        Other     Search;
    QUERY_CONSUME_QUEUE                      Broker     Serve     Never        Other     Search;
    FIND_MESSAGES                            Broker     Serve     Never        Lookup    Search;
    GET_MESSAGE_STATE                        Broker     Serve     Never        Other     Search;
    QUERY_MESSAGE                            Broker     Serve     Never        Lookup    Search;
    VIEW_MESSAGE_BY_ID                       Broker     Serve     Never        Lookup    General;

    // The broker itself.
    GET_BROKER_RUNTIME_INFO                  Broker     Serve     Never        Other     General;
    VIEW_BROKER_STATS_DATA                   Broker     Serve     Never        Other     General;
    UPDATE_BROKER_CONFIG                     Broker     Serve     Never        Other     General;
    GET_BROKER_CONFIG                        Broker     Serve     Never        Other     General;
    GET_BROKER_HA_STATUS                     Broker     Serve     Never        Other     General;
    GET_BROKER_EPOCH_CACHE                   Broker     Serve     Never        Other     General;
    GET_ARCHIVE_STATUS                       Broker     Serve     Never        Other     General;
    GET_DISK_USAGE                           Broker     Serve     Never        Other     Search;
    GET_TOPIC_SIZES                          Broker     Serve     Never        Other     Search;
    RESTORE_TOPIC                            Broker     Serve     Never        Other     General;
    DELETE_EXPIRED_COMMITLOG                 Broker     Serve     Never        Other     General;
    CLEAN_EXPIRED_CONSUMEQUEUE               Broker     Serve     Never        Other     General;
    CLEAN_UNUSED_TOPIC                       Broker     Serve     Never        Other     General;

    // Replication.
    GET_SEALED_USERS                         Broker     Serve     Never        Other     General;
    GET_LOG_RANGE                            Broker     Serve     Never        Other     General;
    EXCHANGE_BROKER_HA_INFO                  Broker     Serve     Never        Other     General;
    RESET_MASTER_FLUSH_OFFSET                Broker     Serve     Never        Other     General;
    GET_ALL_DELAY_OFFSET                     Broker     Serve     Never        Other     General;
    GET_ALL_MESSAGE_REQUEST_MODE             Broker     Serve     Never        Other     General;
    GET_SUBSCRIPTIONS                        Broker     Serve     Never        Other     General;
    GET_TIMER_CHECK_POINT                    Broker     Serve     Never        Other     General;
    GET_TIMER_METRICS                        Broker     Serve     Never        Other     General;

    // MQTT.
    MQTT_WRITE                               Broker     NoMqtt    Required     Other     General;
    MQTT_READ                                Broker     NoMqtt    Required     Other     General;
    MQTT_RETAINED                            Broker     NoMqtt    Required     Other     General;
    MQTT_LEASE                               Broker     NoMqtt    Required     Other     General;
    MQTT_FETCH                               Broker     NoMqtt    Required     Other     General;
    MQTT_GET_SESSION                         Broker     NoMqtt    Required     Other     General;
    MQTT_LIST_SESSIONS                       Broker     NoMqtt    Required     Other     General;
    MQTT_STATUS                              Broker     NoMqtt    Required     Other     General;
    MQTT_DELETE                              Broker     NoMqtt    Required     Other     General;
    MQTT_BACKLOG                             Broker     NoMqtt    Required     Other     General;

    // The session and the forwarder handle these before the router.
    RELAYED_FOR                              Broker     Serve     Never        Other     General;
    FORWARDED_FOR                            Broker     Serve     Never        Other     General;

    // Not supported.
    GET_BROKER_MEMBER_GROUP                  Broker     Serve     Never        Other     General;
    NOTIFY_MIN_BROKER_ID_CHANGE              Broker     Serve     Never        Other     General;

    // Not for brokers.
    PUT_KV_CONFIG                            NameServer Serve     Never        Other     General;
    GET_KV_CONFIG                            NameServer Serve     Never        Other     General;
    DELETE_KV_CONFIG                         NameServer Serve     Never        Other     General;
    SYNC_KV_CONFIG                           NameServer Serve     Never        Other     General;
    REGISTER_BROKER                          NameServer Serve     Never        Other     General;
    UNREGISTER_BROKER                        NameServer Serve     Never        Other     General;
    GET_ROUTEINFO_BY_TOPIC                   NameServer Serve     Never        Other     General;
    GET_BROKER_CLUSTER_INFO                  NameServer Serve     Never        Other     General;
    WIPE_WRITE_PERM_OF_BROKER                NameServer Serve     Never        Other     General;
    ADD_WRITE_PERM_OF_BROKER                 NameServer Serve     Never        Other     General;
    GET_ALL_TOPIC_LIST_FROM_NAMESERVER       NameServer Serve     Never        Other     General;
    DELETE_TOPIC_IN_NAMESRV                  NameServer Serve     Never        Other     General;
    REGISTER_TOPIC_IN_NAMESRV                NameServer Serve     Never        Other     General;
    GET_ROUTES                               NameServer Serve     Never        Other     General;
    GET_QUEUE_LAYOUTS                        NameServer Serve     Never        Other     General;
    GET_KVLIST_BY_NAMESPACE                  NameServer Serve     Never        Other     General;
    GET_TOPICS_BY_CLUSTER                    NameServer Serve     Never        Other     General;
    GET_SYSTEM_TOPIC_LIST_FROM_NS            NameServer Serve     Never        Other     General;
    GET_UNIT_TOPIC_LIST                      NameServer Serve     Never        Other     General;
    GET_HAS_UNIT_SUB_TOPIC_LIST              NameServer Serve     Never        Other     General;
    GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST       NameServer Serve     Never        Other     General;
    UPDATE_NAMESRV_CONFIG                    NameServer Serve     Never        Other     General;
    GET_NAMESRV_CONFIG                       NameServer Serve     Never        Other     General;
    QUERY_DATA_VERSION                       NameServer Serve     Never        Other     General;
    BROKER_HEARTBEAT                         NameServer Serve     Never        Other     General;
    CONTROLLER_ALTER_SYNC_STATE_SET          Controller Serve     Never        Other     General;
    CONTROLLER_ELECT_MASTER                  Controller Serve     Never        Other     General;
    CONTROLLER_REGISTER_BROKER               Controller Serve     Never        Other     General;
    CONTROLLER_GET_REPLICA_INFO              Controller Serve     Never        Other     General;
    CONTROLLER_GET_METADATA_INFO             Controller Serve     Never        Other     General;
    CONTROLLER_GET_SYNC_STATE_DATA           Controller Serve     Never        Other     General;
    NOTIFY_BROKER_ROLE_CHANGED               Controller Serve     Never        Other     General;
    UPDATE_CONTROLLER_CONFIG                 Controller Serve     Never        Other     General;
    GET_CONTROLLER_CONFIG                    Controller Serve     Never        Other     General;
    CLEAN_BROKER_DATA                        Controller Serve     Never        Other     General;
    CONTROLLER_GET_NEXT_BROKER_ID            Controller Serve     Never        Other     General;
    CONTROLLER_APPLY_BROKER_ID               Controller Serve     Never        Other     General;
    CONTROLLER_RAFT                          Controller Serve     Never        Other     General;
    CHECK_TRANSACTION_STATE                  Client     Serve     Never        Other     General;
    NOTIFY_CONSUMER_IDS_CHANGED              Client     Serve     Never        Other     General;
    NOTIFY_KV_CONFIG_CHANGED                 Client     Serve     Never        Other     General;
    NOTIFY_UNSUBSCRIBE_LITE                  Client     Serve     Never        Other     General;
    RESET_CONSUMER_CLIENT_OFFSET             Client     Serve     Never        Other     General;
    GET_CONSUMER_STATUS_FROM_CLIENT          Client     Serve     Never        Other     General;
    PUSH_REPLY_MESSAGE_TO_CLIENT             Client     Serve     Never        Other     General;

    // Any other number that a client sends. The router rejects it. A test keeps named codes out of this row.
    _                                        Unknown    Serve     Never        Other     General;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::caller::{is_reply, is_send};

    fn named_codes(condition: impl Fn(RequestCode) -> bool) -> Vec<RequestCode> {
        RequestCode::ALL.iter().copied().filter(|code| condition(*code)).collect()
    }

    #[test]
    fn every_named_code_has_a_row() {
        assert_eq!(named_codes(|code| server(code) == Server::Unknown), [], "add a row for each code");
    }

    #[test]
    fn the_rows_for_brokers_are_the_dispatched_codes() {
        let sources = concat!(
            include_str!("../connection/router.rs"),
            include_str!("../../messaging/mqtt/requests.rs"),
            include_str!("../connection/forward.rs"),
            include_str!("../connection/session.rs")
        );
        let words: Vec<_> = sources.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
        let is_dispatched = |code: RequestCode| {
            words.contains(&code.name()) || is_send(code) || is_reply(code) || access::changes_users(code)
        };

        assert_eq!(named_codes(|code| is_dispatched(code) && server(code) != Server::Broker), []);
        assert_eq!(
            named_codes(|code| !is_dispatched(code) && server(code) == Server::Broker),
            [RequestCode::GET_BROKER_MEMBER_GROUP, RequestCode::NOTIFY_MIN_BROKER_ID_CHANGE],
        );
    }

    #[test]
    fn what_a_slave_rejects_is_forwarded_to_the_master() {
        assert_eq!(
            named_codes(|code| on_slave(code) != OnSlave::Serve && forward(code) != Forward::Required),
            []
        );
    }

    #[test]
    fn the_rows_agree_with_the_families_of_codes() {
        for &code in RequestCode::ALL {
            assert_eq!(quota(code) == Quota::Send, is_send(code) || is_reply(code), "{code}");
            assert_eq!(on_slave(code) == OnSlave::NoMqtt, code.is_mqtt_request(), "{code}");
            assert_eq!(forward(code) == Forward::IfAsked, access::changes_users(code), "{code}");
            assert_eq!(server(code) == Server::Controller, code.is_controller_request(), "{code}");
        }
    }
}
