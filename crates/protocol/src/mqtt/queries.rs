//! The MQTT requests other than MQTT_WRITE. A broker group without MQTT state responds as if the state were empty.

use super::state::{Location, SessionKey};

crate::binary_types! {
    /// MQTT_READ (19061): the records of some topics in the order of the log. Responds with a [`ReadResult`].
    pub struct Read {
        /// A random number for the reader's list of topics, which only grows and which the master remembers.
        pub list: u64,
        /// How many topics of that list the master has already received.
        pub known_topics: u32,
        /// The topics that follow those. They need not exist.
        pub topics: Vec<String>,
        /// Where to begin.
        pub from: ReadFrom,
        /// How long to wait for a record. A request that waits ends the previous one of its list.
        pub wait_ms: u32,
    }

    /// Where a read begins.
    #[derive(Copy)]
    pub enum ReadFrom {
        /// At the confirmed end of the log.
        End = 0,
        /// At a physical offset.
        Offset { offset: u64 } = 1,
        /// At the first record that was stored at this time or later.
        Time { ms: i64 } = 2,
    }

    /// The response to a [`Read`].
    pub enum ReadResult {
        /// All records of the topics in the range `from..next`. `from` is later than requested if records were deleted.
        Records { from: u64, next: u64, records: Box<[u8]> } = 0,
        /// The master lacks the known topics; send the whole list.
        UnknownList = 1,
        /// The log ends before the requested offset, because a master lost its end.
        Truncated = 2,
    }

    /// MQTT_RETAINED (19062): retained messages in the order of their names. Responds with a [`RetainedPage`].
    #[derive(Default)]
    pub struct ListRetained {
        /// A topic filter. Without one, names that begin with `$` are listed too.
        pub filter: Option<String>,
        /// The previous page's `next`, or empty.
        pub after: String,
        /// Omits messages that were published at this physical offset or later.
        pub before: Option<u64>,
        /// Maximum number of messages. A page can have fewer, even none, and still be followed by another.
        pub limit: u32,
    }

    /// The response to a [`ListRetained`].
    #[derive(Default)]
    pub struct RetainedPage {
        /// Each message as a record, and where the log has that record. Its `born_timestamp` is when it was published.
        pub messages: Vec<(Location, Box<[u8]>)>,
        /// Set unless this is the last page.
        pub next: Option<String>,
    }

    /// MQTT_LEASE (19063): renews a gateway's lease, and waits for news. Responds with a [`LeaseResult`].
    pub struct Lease {
        /// See [`super::WriteHeader::gateway`].
        pub gateway: u64,
        /// How long to wait.
        pub wait_ms: u32,
    }

    /// The response to a [`Lease`].
    #[derive(Default)]
    pub struct LeaseResult {
        /// Whether the master has ended all connections of the gateway.
        pub is_expired: bool,
        /// Connections that the gateway must end, because their sessions were taken over or deleted.
        pub evicted: Vec<u64>,
        /// Consumer groups of shared subscriptions without sessions, which a gateway must delete in all broker groups.
        pub unused_shares: Vec<String>,
    }

    /// MQTT_LIST_SESSIONS (19066): sessions in the order of their keys. Responds with a [`SessionPage`].
    #[derive(Default)]
    pub struct ListSessions {
        /// What the client IDs begin with.
        pub client_id_prefix: String,
        /// The key of the previous page's last session.
        pub after: Option<SessionKey>,
        /// Maximum number of sessions; at most 1,000 are returned.
        pub limit: u32,
    }

    /// The response to a [`ListSessions`].
    #[derive(Default)]
    pub struct SessionPage {
        /// The sessions.
        pub sessions: Vec<SessionSummary>,
        /// Whether more follow.
        pub has_more: bool,
    }

    /// A session as administrators see it.
    #[derive(Default)]
    pub struct SessionSummary {
        /// Identifies it.
        pub key: SessionKey,
        /// Whether it has a connection.
        pub is_connected: bool,
        /// When it was last connected or disconnected, in milliseconds since the Unix epoch.
        pub changed_ms: i64,
        /// How long it outlasts its connection.
        pub expiry_s: u32,
        /// The number of its stored subscriptions. A session that ends with its connection stores only shared ones.
        pub subscriptions: u32,
        /// The number of deliveries that its client has not completed.
        pub in_flight: u32,
        /// The topic name of its will.
        pub will: Option<String>,
    }

    /// MQTT_DELETE (19068): deletes state for an administrator. Responds with a `u64`: the number of deleted sessions
    /// or messages.
    pub enum Delete {
        /// Deletes a session, ends its connection and publishes its will.
        Session { key: SessionKey } = 0,
        /// Deletes up to 1,000 retained messages that match a topic filter. Repeat it until the response is 0.
        Retained { filter: String } = 1,
    }

    /// The response to MQTT_STATUS (19067), which has no body.
    #[derive(Default)]
    pub struct Status {
        /// Whether this broker group has an MQTT journal.
        pub is_home: bool,
        /// Gateways that hold a lease.
        pub gateways: u64,
        /// All sessions.
        pub sessions: u64,
        /// Sessions that have a connection.
        pub connected: u64,
        /// What `mqttMaxSessionBytes` limits.
        pub session_bytes: u64,
        /// Retained messages.
        pub retained: u64,
        /// What `mqttMaxRetainedBytes` limits.
        pub retained_bytes: u64,
        /// Shared subscriptions.
        pub shares: u64,
        /// The topics to which MQTT clients have published.
        pub topics: Vec<String>,
    }
}

impl Read {
    /// Returns a read that finds no records, and so only reports on the log.
    pub fn without_topics(from: ReadFrom) -> Read {
        Read { list: 0, known_topics: 0, topics: Vec::new(), from, wait_ms: 0 }
    }
}

/// The body of MQTT_FETCH (19064). Responds with a `Vec<Option<Box<[u8]>>>`: the records at the first of these
/// locations, at least one. `None` stands for a record that has been deleted.
pub type Fetch = Vec<Location>;
/// The body of MQTT_GET_SESSION (19065). Responds with an `Option<SessionState>`.
pub type GetSession = SessionKey;
/// The response to MQTT_BACKLOG (19069), whose body is a broker name as a `String`: for each topic that stored
/// subscriptions name, the place in that broker group from which the slowest of their sessions will read. A shared
/// subscription is listed as `TOPIC@GROUP`, with the time of its creation. The oldest delivery in flight is listed as
/// [`IN_FLIGHT`].
pub type Backlog = Vec<(String, ReadFrom)>;
/// The entry of a [`Backlog`] for deliveries that may have to be repeated. No topic can have this name.
pub const IN_FLIGHT: &str = "in flight";
/// A header field of MQTT_BACKLOG that names an entry. The response then has the sessions at that entry's places, as a
/// `Vec<(ReadFrom, SessionKey)>`. With the session of every entry, a [`Backlog`] could be too large.
pub const SESSIONS_OF_FIELD: &str = "sessionsOf";
