//! Settings that every server has.

use crate::table::table;

table! {
    /// The IP address to listen on. `0.0.0.0` means all addresses of the host, including IPv6.
    bindAddress: Text = "0.0.0.0", Forbidden;
    /// A connection is closed if the peer's host does not respond for this long. A peer that is idle, suspended or not
    /// reading stays connected. Name servers allow brokers two fifths of this time, and at least 4 s.
    deadPeerTimeoutSeconds: Seconds(4..=3_600) = 10, Restart;
    /// The HTTP port for probes and `/metrics`, or 0 for none.
    healthPort: Number(0..=65_535) = 0, Forbidden;
    /// The format of log lines.
    logFormat: Choice(&["text", "json"]) = "text", Field("spec.logging.format");
}
