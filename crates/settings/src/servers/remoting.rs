//! Connection limits of the remoting protocol that brokers and name servers share.

use crate::table::table;

table! {
    /// Idle time after which a connection is closed.
    serverChannelMaxIdleTimeSeconds: Seconds(1..=86_400) = 120, Restart;
    /// Time allowed from the first byte of a frame to its last. After that, the connection is closed.
    frameTimeoutMillis: Millis(100..=3_600_000) = 60_000, Restart;
    /// A connection is closed if the peer reads nothing of a response for this long.
    writeTimeoutMillis: Millis(100..=3_600_000) = 60_000, Restart;
    /// Pending response bytes at which the server stops reading from a connection.
    maxUnansweredBytes: Bytes(1 << 10..=1 << 30) = 1 << 20, Restart;
}
