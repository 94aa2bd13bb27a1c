//! Settings of an MQTT and AMQP gateway.

use crate::servers::frontend;
use crate::table::table;

table! {
    include frontend;

    /// Timeout of the TLS handshake, and separately of the login.
    handshakeTimeoutMillis: Millis(100..=600_000) = 10_000, Restart;
    /// How long a send waits for a master. After that, a JMS send fails, and an MQTT publisher is disconnected without
    /// a PUBACK.
    sendTimeoutMillis: Millis(100..=600_000) = 30_000, Restart;
    /// Whether users may log in without TLS. Enable it if a load balancer terminates TLS.
    allowPlainPasswords: Flag = false, Restart;

    /// The port for MQTT, or 0 for none.
    mqttPort: Number(0..=65_535) = 1883, Forbidden;
    /// The port for MQTT that requires TLS, or 0 for none.
    mqttTlsPort: Number(0..=65_535) = 8883, Forbidden;
    /// Maximum number of unacknowledged messages per client and direction. It is also the Receive Maximum in CONNACK.
    mqttMaxInflight: Number(1..=1024) = 64, Restart;
    /// Maximum backlog of one subscriber in memory. A subscriber without a persistent session that lags by both this size
    /// and one second is disconnected.
    mqttMaxQueuedBytes: Bytes(1 << 10..=1 << 40) = 16 << 20, Restart;
    /// Maximum number of topic filters per client.
    mqttMaxSubscriptions: Number(1..=100_000) = 10_000, Restart;
    /// Memory for the topic filters of all clients. A filter with three levels counts about 0.8 KiB. Default: a sixteenth
    /// of the memory limit, at most 128 MiB.
    mqttMaxFilterBytes: Bytes(1 << 10..=1 << 40) = 128 << 20, Restart;
    /// The broker group that stores what MQTT clients publish, and their sessions. All gateways must agree. If it is empty,
    /// the first broker group by name that has MQTT state is used, or else the first.
    mqttHomeGroup: Text = "", Restart;
    /// Maximum number of MQTT sessions in the cluster, connected or not.
    mqttMaxSessions: Number(1..=100_000_000) = 1_000_000, Restart;
    /// The longest time that a session outlasts its connection. The default is MQTT's value for "never", so clients decide. A
    /// change applies to a session from its next connection on.
    mqttMaxSessionExpiryMillis: Millis(0..=4_294_967_295_000) = 4_294_967_295_000, Restart;
    /// Maximum size of all sessions in the cluster, with their subscriptions and wills. The home group's master keeps them in memory.
    mqttMaxSessionBytes: Bytes(1 << 10..=1 << 40) = 256 << 20, Restart;
    /// Maximum size of all retained messages in the cluster.
    mqttMaxRetainedBytes: Bytes(0..=1 << 40) = 256 << 20, Restart;
    /// How long the home group's master waits for a silent gateway before it publishes the wills of that gateway's clients.
    mqttLeaseMillis: Millis(500..=600_000) = 10_000, Restart;
    /// The origins of web pages that may connect over WebSocket, such as `https://app.example.com`, separated by commas, or `*`.
    /// Pages on localhost always may, and all pages may while access control is enforced.
    mqttAllowedOrigins: Text = "", Restart;

    /// The port for AMQP 1.0, or 0 for none.
    amqpPort: Number(0..=65_535) = 5672, Forbidden;
    /// The port for AMQP 1.0 that requires TLS, or 0 for none.
    amqpTlsPort: Number(0..=65_535) = 5671, Forbidden;
    /// Maximum number of links (producers and consumers) per connection. The same limit applies to sessions and to
    /// transactions.
    amqpMaxLinks: Number(1..=65_536) = 1024, Restart;
    /// Maximum number of unacknowledged messages per consumer. At the limit, delivery to that consumer pauses.
    amqpMaxUnsettled: Number(1..=1_000_000) = 10_000, Restart;
    /// Maximum size of the unacknowledged messages of an ordinary topic subscriber, and of a consumer's messages with a
    /// `JMSXGroupID`. At the limit, delivery pauses.
    amqpMaxUnsettledBytes: Bytes(2 << 20..=1 << 30) = 16 << 20, Restart;
    /// Idle time after which an AMQP connection is closed. Clients send heartbeats.
    amqpIdleTimeoutMillis: Millis(1_000..=3_600_000) = 60_000, Restart;
    /// How long the in-flight messages of a crashed gateway stay invisible.
    amqpInvisibleTimeMillis: Millis(1_000..=60_000) = 30_000, Restart;
    /// Delay before a message is redelivered after a rollback, a listener's exception, or the end of its session or
    /// connection.
    amqpRedeliveryDelayMillis: Millis(0..=7_200_000) = 1_000, Restart;
}
