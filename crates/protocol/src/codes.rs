//! Named request and response codes. See "Requests" and "Response codes" in docs/internals/protocol.md.

use std::fmt;

macro_rules! codes {
    ($(#[$doc:meta])* $ty:ident { $($name:ident = $value:literal),* $(,)? }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub struct $ty(pub i32);

        impl $ty {
            $(pub const $name: $ty = $ty($value);)*

            /// Every code that has a name, in the order of the tables of the protocol.
            pub const ALL: &'static [$ty] = &[$($ty($value)),*];

            /// Returns the name, `UNKNOWN` for a code without one.
            pub const fn name(self) -> &'static str {
                match self.0 {
                    $($value => stringify!($name),)*
                    _ => "UNKNOWN",
                }
            }
        }

        impl fmt::Debug for $ty {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", self.name(), self.0)
            }
        }

        impl fmt::Display for $ty {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{} {}", self.0, self.name())
            }
        }
    };
}

codes! {
    /// The operation of a request.
    RequestCode {
        SEND_MESSAGE = 10, PULL_MESSAGE = 11, QUERY_MESSAGE = 12, QUERY_CONSUMER_OFFSET = 14,
        UPDATE_CONSUMER_OFFSET = 15, UPDATE_AND_CREATE_TOPIC = 17, UPDATE_AND_CREATE_TOPIC_LIST = 18,
        GET_ALL_TOPIC_CONFIG = 21, UPDATE_BROKER_CONFIG = 25, GET_BROKER_CONFIG = 26,
        GET_BROKER_RUNTIME_INFO = 28, SEARCH_OFFSET_BY_TIMESTAMP = 29, GET_MAX_OFFSET = 30, GET_MIN_OFFSET = 31,
        GET_EARLIEST_MSG_STORETIME = 32, VIEW_MESSAGE_BY_ID = 33, HEART_BEAT = 34, UNREGISTER_CLIENT = 35,
        CONSUMER_SEND_MSG_BACK = 36, END_TRANSACTION = 37, GET_CONSUMER_LIST_BY_GROUP = 38,
        CHECK_TRANSACTION_STATE = 39, NOTIFY_CONSUMER_IDS_CHANGED = 40, LOCK_BATCH_MQ = 41, UNLOCK_BATCH_MQ = 42,
        GET_ALL_CONSUMER_OFFSET = 43, GET_ALL_DELAY_OFFSET = 45, CHECK_CLIENT_CONFIG = 46,
        GET_TIMER_CHECK_POINT = 60, GET_TIMER_METRICS = 61,
        PUT_KV_CONFIG = 100, GET_KV_CONFIG = 101, DELETE_KV_CONFIG = 102, REGISTER_BROKER = 103,
        UNREGISTER_BROKER = 104, GET_ROUTEINFO_BY_TOPIC = 105, GET_BROKER_CLUSTER_INFO = 106,
        UPDATE_AND_CREATE_SUBSCRIPTIONGROUP = 200, GET_ALL_SUBSCRIPTIONGROUP_CONFIG = 201,
        GET_TOPIC_STATS_INFO = 202, GET_CONSUMER_CONNECTION_LIST = 203, GET_PRODUCER_CONNECTION_LIST = 204,
        WIPE_WRITE_PERM_OF_BROKER = 205, GET_ALL_TOPIC_LIST_FROM_NAMESERVER = 206, DELETE_SUBSCRIPTIONGROUP = 207,
        GET_CONSUME_STATS = 208, DELETE_TOPIC_IN_BROKER = 215, DELETE_TOPIC_IN_NAMESRV = 216,
        REGISTER_TOPIC_IN_NAMESRV = 217, GET_KVLIST_BY_NAMESPACE = 219, RESET_CONSUMER_CLIENT_OFFSET = 220,
        GET_CONSUMER_STATUS_FROM_CLIENT = 221, INVOKE_BROKER_TO_RESET_OFFSET = 222,
        INVOKE_BROKER_TO_GET_CONSUMER_STATUS = 223, GET_TOPICS_BY_CLUSTER = 224,
        UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST = 225, QUERY_TOPIC_CONSUME_BY_WHO = 300,
        QUERY_CONSUME_TIME_SPAN = 303, GET_SYSTEM_TOPIC_LIST_FROM_NS = 304, GET_SYSTEM_TOPIC_LIST_FROM_BROKER = 305,
        CLEAN_EXPIRED_CONSUMEQUEUE = 306, GET_CONSUMER_RUNNING_INFO = 307, QUERY_CORRECTION_OFFSET = 308,
        CONSUME_MESSAGE_DIRECTLY = 309, SEND_MESSAGE_V2 = 310, GET_UNIT_TOPIC_LIST = 311,
        GET_HAS_UNIT_SUB_TOPIC_LIST = 312, GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST = 313, CLONE_GROUP_OFFSET = 314,
        VIEW_BROKER_STATS_DATA = 315, CLEAN_UNUSED_TOPIC = 316, GET_BROKER_CONSUME_STATS = 317,
        UPDATE_NAMESRV_CONFIG = 318, GET_NAMESRV_CONFIG = 319, SEND_BATCH_MESSAGE = 320, QUERY_CONSUME_QUEUE = 321,
        QUERY_DATA_VERSION = 322, RESUME_CHECK_HALF_MESSAGE = 323, SEND_REPLY_MESSAGE = 324,
        SEND_REPLY_MESSAGE_V2 = 325, PUSH_REPLY_MESSAGE_TO_CLIENT = 326, ADD_WRITE_PERM_OF_BROKER = 327,
        GET_ALL_PRODUCER_INFO = 328, DELETE_EXPIRED_COMMITLOG = 329, QUERY_TOPICS_BY_CONSUMER = 343,
        QUERY_SUBSCRIPTION_BY_CONSUMER = 345, GET_TOPIC_CONFIG = 351, GET_SUBSCRIPTIONGROUP_CONFIG = 352,
        UPDATE_AND_GET_GROUP_FORBIDDEN = 353, LITE_PULL_MESSAGE = 361, RECALL_MESSAGE = 370,
        QUERY_ASSIGNMENT = 400, SET_MESSAGE_REQUEST_MODE = 401, GET_ALL_MESSAGE_REQUEST_MODE = 402,
        GET_BROKER_MEMBER_GROUP = 901, BROKER_HEARTBEAT = 904, NOTIFY_MIN_BROKER_ID_CHANGE = 905,
        EXCHANGE_BROKER_HA_INFO = 906, GET_BROKER_HA_STATUS = 907, RESET_MASTER_FLUSH_OFFSET = 908,
        POP_MESSAGE = 200050, ACK_MESSAGE = 200051, PEEK_MESSAGE = 200052, CHANGE_MESSAGE_INVISIBLETIME = 200053,
        NOTIFICATION = 200054, POLLING_INFO = 200055, POP_ROLLBACK = 200056, BATCH_ACK_MESSAGE = 200151,
        POP_LITE_MESSAGE = 200070, LITE_SUBSCRIPTION_CTL = 200071, NOTIFY_UNSUBSCRIBE_LITE = 200073,
        GET_BROKER_LITE_INFO = 200074, GET_PARENT_TOPIC_INFO = 200075, GET_LITE_TOPIC_INFO = 200076,
        GET_LITE_CLIENT_INFO = 200077, GET_LITE_GROUP_INFO = 200078, TRIGGER_LITE_DISPATCH = 200079,
        DELETE_TOPIC_IN_BROKER_LIST = 5002, DELETE_SUBSCRIPTION_GROUP_LIST = 5003,
        CREATE_USER = 3001, UPDATE_USER = 3002, DELETE_USER = 3003, GET_USER = 3004, LIST_USER = 3005, CREATE_ACL = 3006,
        UPDATE_ACL = 3007, DELETE_ACL = 3008, GET_ACL = 3009, LIST_ACL = 3010, GET_SEALED_USERS = 19010,
        GET_LOG_RANGE = 19020, SYNC_KV_CONFIG = 19080, NOTIFY_KV_CONFIG_CHANGED = 19081,
        CONTROLLER_ALTER_SYNC_STATE_SET = 1001, CONTROLLER_ELECT_MASTER = 1002, CONTROLLER_REGISTER_BROKER = 1003,
        CONTROLLER_GET_REPLICA_INFO = 1004, CONTROLLER_GET_METADATA_INFO = 1005, CONTROLLER_GET_SYNC_STATE_DATA = 1006,
        GET_BROKER_EPOCH_CACHE = 1007,
        NOTIFY_BROKER_ROLE_CHANGED = 1008, UPDATE_CONTROLLER_CONFIG = 1009, GET_CONTROLLER_CONFIG = 1010,
        CLEAN_BROKER_DATA = 1011, CONTROLLER_GET_NEXT_BROKER_ID = 1012, CONTROLLER_APPLY_BROKER_ID = 1013,
        GET_OPEN_TRANSACTIONS = 19001, FORWARDED_FOR = 19002, PROXIED_CLIENTS = 19003, CONTROLLER_RAFT = 19100,
        DECIDE_TRANSACTION = 19005,
        RELAYED_FOR = 19004, RESEND_DEAD_LETTER = 19030, CLIENT_PRESENCE = 19041, START_POP_GROUP = 19042,
        GET_SUBSCRIPTIONS = 19043, GET_RESOLVED_TRANSACTIONS = 19044, STORE_DEAD_LETTERS = 19045,
        STORE_LOSSES = 19046, DELETE_DEAD_LETTERS = 19031, MARK_DEAD_LETTER_RESENT = 19032,
        LIST_CONSUMER_LAG = 19110, FIND_MESSAGES = 19111, GET_MESSAGE_STATE = 19112, DELETE_CONSUMER_OFFSETS = 19113,
        LIST_DEAD_LETTER_TOPICS = 19114, RESEND_MESSAGE = 19115, SKIP_MESSAGE = 19116, GET_ROUTES = 19117,
        GET_ARCHIVE_STATUS = 19050, RESTORE_TOPIC = 19051,
        GET_DISK_USAGE = 19120, GET_TOPIC_SIZES = 19121,
        MQTT_WRITE = 19060, MQTT_READ = 19061, MQTT_RETAINED = 19062, MQTT_LEASE = 19063, MQTT_FETCH = 19064,
        MQTT_GET_SESSION = 19065, MQTT_LIST_SESSIONS = 19066, MQTT_STATUS = 19067, MQTT_DELETE = 19068,
        MQTT_BACKLOG = 19069,
        GET_ORDERED_TOPICS = 19070, SET_QUEUE_LAYOUT = 19071, PAUSE_QUEUES = 19072, GET_QUEUE_LAYOUTS = 19073,
    }
}

impl RequestCode {
    /// Returns whether the request is used only on connections to controllers.
    pub const fn is_controller_request(self) -> bool {
        matches!(self, RequestCode(1001..=1006 | 1008..=1013) | RequestCode::CONTROLLER_RAFT)
    }

    /// Returns whether a client sends the request to store a message: a send, a reply or a send-back.
    pub const fn stores_message(self) -> bool {
        matches!(
            self,
            RequestCode::SEND_MESSAGE
                | RequestCode::SEND_MESSAGE_V2
                | RequestCode::SEND_BATCH_MESSAGE
                | RequestCode::SEND_REPLY_MESSAGE
                | RequestCode::SEND_REPLY_MESSAGE_V2
                | RequestCode::CONSUMER_SEND_MSG_BACK
        )
    }

    /// Returns whether the request is one of [`crate::mqtt`].
    pub const fn is_mqtt_request(self) -> bool {
        matches!(self, RequestCode(19060..=19069))
    }
}

codes! {
    /// The result of a request.
    ResponseCode {
        SUCCESS = 0, SYSTEM_ERROR = 1, SYSTEM_BUSY = 2, REQUEST_CODE_NOT_SUPPORTED = 3, TRANSACTION_FAILED = 4,
        FLUSH_DISK_TIMEOUT = 10, SLAVE_NOT_AVAILABLE = 11, FLUSH_SLAVE_TIMEOUT = 12, MESSAGE_ILLEGAL = 13,
        SERVICE_NOT_AVAILABLE = 14, VERSION_NOT_SUPPORTED = 15, NO_PERMISSION = 16, TOPIC_NOT_EXIST = 17,
        TOPIC_EXIST_ALREADY = 18, PULL_NOT_FOUND = 19, PULL_RETRY_IMMEDIATELY = 20, PULL_OFFSET_MOVED = 21,
        QUERY_NOT_FOUND = 22, SUBSCRIPTION_PARSE_FAILED = 23, SUBSCRIPTION_NOT_EXIST = 24,
        SUBSCRIPTION_NOT_LATEST = 25, SUBSCRIPTION_GROUP_NOT_EXIST = 26, FILTER_DATA_NOT_EXIST = 27,
        FILTER_DATA_NOT_LATEST = 28, INVALID_PARAMETER = 29, TRANSACTION_SHOULD_COMMIT = 200,
        TRANSACTION_SHOULD_ROLLBACK = 201, TRANSACTION_STATE_UNKNOW = 202, TRANSACTION_STATE_GROUP_WRONG = 203,
        NO_BUYER_ID = 204, NOT_IN_CURRENT_UNIT = 205, CONSUMER_NOT_ONLINE = 206, CONSUME_MSG_TIMEOUT = 207,
        NO_MESSAGE = 208, POLLING_FULL = 209, POLLING_TIMEOUT = 210, BROKER_NOT_EXIST = 211,
        BROKER_DISPATCH_NOT_COMPLETE = 212, BROADCAST_CONSUMPTION = 213, FLOW_CONTROL = 215,
        NOT_LEADER_FOR_QUEUE = 501, ILLEGAL_OPERATION = 604, GO_AWAY = 1500,
        CONTROLLER_INVALID_REQUEST = 2005, CONTROLLER_NOT_LEADER = 2007, CONTROLLER_BROKER_METADATA_NOT_EXIST = 2008,
        CONTROLLER_INVALID_CLEAN_BROKER_METADATA = 2009, CONTROLLER_BROKER_NEED_TO_BE_REGISTERED = 2010,
        CONTROLLER_ELECT_MASTER_FAILED = 2012, LMQ_QUOTA_EXCEEDED = 2017, LITE_SUBSCRIPTION_QUOTA_EXCEEDED = 2018,
    }
}

impl RequestCode {
    /// Maps a binary header's signed 16-bit code field to the request code. Codes above 32,767 arrive as their low 16
    /// bits.
    pub const fn from_binary(word: i16) -> RequestCode {
        match word {
            3442 => RequestCode::POP_MESSAGE,
            3443 => RequestCode::ACK_MESSAGE,
            3444 => RequestCode::PEEK_MESSAGE,
            3445 => RequestCode::CHANGE_MESSAGE_INVISIBLETIME,
            3446 => RequestCode::NOTIFICATION,
            3447 => RequestCode::POLLING_INFO,
            3448 => RequestCode::POP_ROLLBACK,
            3462..=3471 => RequestCode(RequestCode::POP_LITE_MESSAGE.0 + (word as i32 - 3462)),
            3543 => RequestCode::BATCH_ACK_MESSAGE,
            other => RequestCode(other as i32),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_words_map_back_to_the_codes_that_do_not_fit() {
        for code in [
            RequestCode::POP_MESSAGE,
            RequestCode::ACK_MESSAGE,
            RequestCode::BATCH_ACK_MESSAGE,
            RequestCode::CHANGE_MESSAGE_INVISIBLETIME,
            RequestCode::NOTIFICATION,
            RequestCode::POP_LITE_MESSAGE,
            RequestCode::TRIGGER_LITE_DISPATCH,
            RequestCode::SEND_MESSAGE_V2,
        ] {
            assert_eq!(RequestCode::from_binary(code.0 as i16), code);
        }
    }

    #[test]
    fn names_are_the_protocols_own() {
        assert_eq!(RequestCode(310).name(), "SEND_MESSAGE_V2");
        assert_eq!(ResponseCode(29).to_string(), "29 INVALID_PARAMETER");
        assert_eq!(RequestCode(-5).name(), "UNKNOWN");
    }
}
