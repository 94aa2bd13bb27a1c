//! MQTT_WRITE (19060): a gateway's changes, which the master of the home group applies exactly once. The body is a
//! [`WriteHeader`] and a `Vec<Entry>`; the response has one [`Verdict`] per entry.

use super::state::{InFlight, Message, Positions, SessionKey, Share, Subscription, Will};

/// Maximum number of entries in one write.
pub const MAX_ENTRIES: usize = 8192;
/// Maximum size of one session's stored state, which must fit one journal record.
pub const MAX_SESSION_BYTES: usize = 3 << 20;
/// Maximum number of a session's deliveries in flight.
pub const MAX_IN_FLIGHT: usize = 1024;
/// Maximum number of shared subscriptions, each of which is a consumer group.
pub const MAX_SHARES: usize = 10_000;
/// The expiry interval of a session that does not expire. Masters need no special case, because it is 136 years.
pub const NEVER_EXPIRES_S: u32 = u32::MAX;

crate::binary_types! {
    /// Identifies a write. A gateway repeats a write unchanged until it has a response, and only then sends the next.
    #[derive(Copy)]
    pub struct WriteHeader {
        /// A random number that stands for the gateway until its lease expires.
        pub gateway: u64,
        /// Counts the gateway's writes from 1. The first one registers the gateway.
        pub number: u64,
        /// `mqttLeaseMillis`
        pub lease_ms: u32,
        /// The gateway's limits on the state.
        pub limits: Limits,
    }

    /// Limits on the state of the home group.
    #[derive(Copy)]
    pub struct Limits {
        /// `mqttMaxSessions`
        pub sessions: u64,
        /// `mqttMaxSessionBytes`
        pub session_bytes: u64,
        /// `mqttMaxRetainedBytes`
        pub retained_bytes: u64,
    }

    /// One change.
    pub struct Entry {
        /// The gateway's number for the client's connection, which it never uses again.
        pub connection: u64,
        /// What to change.
        pub action: Action,
    }

    /// A request to attach a connection to a session.
    #[derive(Default)]
    pub struct Connect {
        /// The session.
        pub key: SessionKey,
        /// The user name that the client gave. With it, a session outlasts the enforcement of access control.
        pub login: String,
        /// Whether an existing session is discarded.
        pub clean_start: bool,
        /// How long the session outlasts the connection.
        pub expiry_s: u32,
        /// The connection's will.
        pub will: Option<Box<Will>>,
        /// Whether the master ends the session's current connection itself, instead of responding [`Verdict::Busy`].
        pub force: bool,
    }

    /// What an entry changes.
    pub enum Action {
        /// Attaches the connection to a session.
        Connect { request: Box<Connect> } = 1,
        /// Ends the connection. `expiry_s` replaces the session's expiry interval.
        Disconnect { publish_will: bool, expiry_s: Option<u32> } = 2,
        /// Stores a message. With `packet_id` (QoS 2), it is not stored again until that identifier is released.
        Publish { message: Message, packet_id: Option<u16> } = 3,
        /// The client's PUBREL.
        Release { packet_id: u16 } = 4,
        /// Adds or replaces a subscription.
        Subscribe { subscription: Box<Subscription> } = 5,
        /// Removes a subscription.
        Unsubscribe { filter: String } = 6,
        /// Precedes a PUBLISH to the client, and moves the session's position past the message.
        Sent { delivery: InFlight } = 7,
        /// The client's PUBREC.
        Received { packet_id: u16 } = 8,
        /// The client's PUBACK or PUBCOMP.
        Completed { packet_id: u16 } = 9,
        /// Replaces the session's positions.
        Advance { positions: Positions } = 10,
        /// The consumer group of an unused shared subscription has been deleted. Needs no connection.
        ForgetShare { group: String } = 11,
        /// Ends the connection of a session as [`Action::Connect`] does, but attaches no other.
        Vacate { key: SessionKey, force: bool } = 12,
    }

    /// The result of an entry. Verdicts are stored and older releases read them, so the action tells some limits apart.
    pub enum Verdict {
        /// Applied.
        Done = 0,
        /// The connection is attached. `is_resumed` tells whether the session existed.
        Connected { is_resumed: bool } = 1,
        /// The shared subscription is stored.
        Shared { share: Share } = 2,
        /// The session has another connection, whose gateway is asked to end it.
        Busy = 3,
        /// The connection is no longer attached to a session.
        Fenced = 4,
        /// The gateway's lease has expired, which ended all its connections.
        LeaseExpired = 5,
        /// [`Limits::sessions`], or the user's share of it, is reached. For [`Action::Subscribe`], it is [`MAX_SHARES`].
        TooManySessions = 6,
        /// [`Limits::session_bytes`], the user's share of it, or [`MAX_SESSION_BYTES`] is reached. For
        /// [`Action::Sent`], it is [`MAX_IN_FLIGHT`].
        SessionsFull = 7,
        /// [`Limits::retained_bytes`], or the user's share of it, is reached.
        RetainedFull = 8,
        /// The message exceeds the broker's `maxMessageSize`.
        TooLarge = 9,
        /// The message's topic accepts no messages in the home group.
        NotWritable = 10,
        /// The broker accepts no messages now, because of its disk or its `brokerPermission`.
        Unavailable = 11,
    }
}
