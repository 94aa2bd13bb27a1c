//! The changes that the journal records, in the [`protocol::binary`] encoding. They are a stored format: add variants
//! only together with a new [`super::journal`] format. No I/O.
//!
//! A `Put` replaces a whole row, and a change to a missing row is ignored. So a replay can begin at any record, and
//! yields all rows whose last `Put` is in that record or a later one.

use std::sync::Arc;

use protocol::binary_types;
use protocol::mqtt::{InFlight, Positions, SessionKey, SessionState, Subscription, Verdict, Will};

binary_types! {
    pub enum Change {
        /// The next record in the log, after the journal's and those already expected, has a `UNIQ_KEY` with this CRC-32.
        /// If it does not, the append was torn there, and the remaining changes are void.
        Expect { key: u32 } = 0,

        /// Lets a record state a new base.
        Nothing = 7,

        PutGateway { id: u64, row: GatewayRow } = 1,
        RemoveGateway { id: u64 } = 2,
        /// The verdicts that follow belong to this write.
        BeginWrite { gateway: u64, number: u64 } = 3,
        AddVerdict { gateway: u64, verdict: Verdict } = 4,
        /// The master has ended a connection, and its gateway does not know yet.
        AddEvicted { connection: ConnectionId } = 5,
        RemoveEvicted { connection: ConnectionId } = 6,

        PutSession { id: u64, row: Box<Session> } = 10,
        RemoveSession { id: u64 } = 11,
        SetPresence { id: u64, presence: Presence } = 12,
        Subscribe { id: u64, subscription: Box<Subscription> } = 13,
        Unsubscribe { id: u64, filter: String } = 14,
        AddUnreleased { id: u64, packet_id: u16 } = 15,
        Release { id: u64, packet_id: u16 } = 16,
        Sent { id: u64, delivery: InFlight } = 17,
        Received { id: u64, packet_id: u16 } = 18,
        Completed { id: u64, packet_id: u16 } = 19,
        Advance { id: u64, positions: Positions } = 20,

        PutRetained { name: String, row: Retained } = 30,
        RemoveRetained { name: String } = 31,
        /// A topic to which MQTT clients have published.
        PutTopic { topic: String } = 32,
        RemoveTopic { topic: String } = 33,
        /// A consumer group that gateways may have created for a shared subscription.
        PutShare { group: String } = 34,
        RemoveShare { group: String } = 35,
    }

    #[derive(Copy, PartialOrd, Ord)]
    pub struct ConnectionId {
        pub gateway: u64,
        pub number: u64,
    }

    #[derive(Default)]
    pub struct GatewayRow {
        pub lease_ms: u32,
        /// The number of its last write, and the verdicts of the entries that were applied.
        pub write: u64,
        pub verdicts: Vec<Verdict>,
        pub evicted: Vec<u64>,
    }

    pub struct Session {
        /// Shared with the index of sessions.
        pub key: Arc<SessionKey>,
        /// See [`protocol::mqtt::Connect::login`].
        pub login: String,
        pub presence: Presence,
        pub state: SessionState,
    }

    /// The part of a session that changes when its client connects or disconnects.
    pub struct Presence {
        pub connection: Option<ConnectionId>,
        pub changed_ms: i64,
        pub expiry_s: u32,
        /// Without a connection, this is a will that waits for its delay.
        pub will: Option<Box<Will>>,
    }

    pub struct Retained {
        /// Offset of the message in the journal's queue of copies.
        pub copy: u64,
        /// What it counts against `mqttMaxRetainedBytes`.
        pub size: u32,
        /// The user whose share that is.
        pub user: String,
        pub expires_ms: Option<i64>,
        /// Physical offset of the published message. `None` while that directly follows the copy.
        pub published_at: Option<u64>,
    }
}

impl Presence {
    /// Returns when a session without a connection ends.
    pub fn expires_ms(&self) -> i64 {
        self.changed_ms + i64::from(self.expiry_s) * 1000
    }

    /// Returns when the master must publish the will or end the session.
    pub fn due_ms(&self) -> Option<i64> {
        let delay_s = self.will.as_ref().map_or(u32::MAX, |will| will.delay_s).min(self.expiry_s);
        self.connection.is_none().then(|| self.changed_ms + i64::from(delay_s) * 1000)
    }
}
