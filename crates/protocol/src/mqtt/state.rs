//! Sessions and messages. These types are also stored in the MQTT journal, so their fields never change.

use std::collections::BTreeSet;

crate::binary_types! {
    /// Identifies a session.
    #[derive(Default, PartialOrd, Ord, Hash)]
    pub struct SessionKey {
        /// The MQTT client ID.
        pub client_id: String,
        /// Empty unless access control was enforced at the login.
        pub user: String,
    }

    /// A message to be stored.
    #[derive(Default)]
    pub struct Message {
        /// The topic name.
        pub name: String,
        /// Whether it replaces the name's retained message.
        pub retain: bool,
        /// Its encoded RocketMQ properties, which include a `UNIQ_KEY`.
        pub properties: String,
        /// The payload.
        pub body: Box<[u8]>,
    }

    /// The message that the master publishes when a connection is lost.
    #[derive(Default)]
    pub struct Will {
        /// The message, without an expiry time.
        pub message: Message,
        /// The Will Delay Interval.
        pub delay_s: u32,
        /// The Message Expiry Interval, which counts from the publication.
        pub expiry_s: Option<u32>,
    }

    /// A place in the log of every broker group.
    #[derive(Default)]
    pub struct Positions {
        /// Physical offsets by broker name, and entries with [`super::TRUNCATION_PREFIX`].
        pub offsets: Vec<(String, u64)>,
        /// For all other broker groups: a time in milliseconds since the Unix epoch.
        pub since_ms: i64,
    }

    /// The consumer group behind a shared subscription.
    pub struct Share {
        /// Its name, which is never used again.
        pub group: String,
        /// When it was created, by the clock of the home group's master.
        pub since_ms: i64,
    }

    /// A subscription of a session.
    #[derive(Default)]
    pub struct Subscription {
        /// The topic filter, with `$share/NAME/` if it is shared.
        pub filter: String,
        /// The granted QoS.
        pub qos: u8,
        /// The option No Local.
        pub no_local: bool,
        /// The option Retain As Published.
        pub retain_as_published: bool,
        /// The Subscription Identifier.
        pub id: Option<u32>,
        /// Earlier messages do not belong to it.
        pub start: Positions,
        /// Set by the master for a shared subscription. Boxed, because most subscriptions have none.
        pub share: Option<Box<Share>>,
    }

    /// The bytes of a record in a broker group's log.
    #[derive(Copy, Default)]
    pub struct Location {
        /// Physical offset.
        pub offset: u64,
        /// Size in bytes.
        pub size: u32,
    }

    /// A delivery at QoS 1 or 2 that the client has not completed.
    #[derive(Default)]
    pub struct InFlight {
        /// The packet identifier of its PUBLISH.
        pub packet_id: u16,
        /// The QoS of the delivery.
        pub qos: u8,
        /// The broker group that has the message.
        pub broker: String,
        /// Where that broker group has it.
        pub location: Location,
        /// Whether it is a retained message that was sent for a new subscription.
        pub is_from_retained: bool,
        /// The RETAIN flag of its PUBLISH.
        pub retain: bool,
        /// The Subscription Identifiers of its PUBLISH.
        pub subscription_ids: Vec<u32>,
        /// Whether the client has sent PUBREC, so that only PUBREL is repeated.
        pub is_received: bool,
    }

    /// What a client continues with when it resumes its session.
    #[derive(Default)]
    pub struct SessionState {
        /// Sorted by filter.
        pub subscriptions: Vec<Subscription>,
        /// Earlier messages are delivered, in flight, or not for this session.
        pub positions: Positions,
        /// In the order in which they were sent.
        pub in_flight: Vec<InFlight>,
        /// Packet identifiers of the client's QoS 2 messages that are stored, but not yet released.
        pub unreleased: BTreeSet<u16>,
    }
}

impl Positions {
    /// Returns the offset in a broker group, if it is known.
    pub fn offset(&self, broker: &str) -> Option<u64> {
        self.offsets.iter().find(|(name, _)| name == broker).map(|(_, offset)| *offset)
    }

    /// Sets the offset in a broker group.
    pub fn set(&mut self, broker: &str, offset: u64) {
        match self.offsets.iter_mut().find(|(name, _)| name == broker) {
            Some((_, known)) => *known = offset,
            None => self.offsets.push((broker.to_owned(), offset)),
        }
    }
}
