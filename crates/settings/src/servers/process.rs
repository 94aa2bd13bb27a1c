//! Settings that every server has.

use crate::table::table;

table! {
    /// The IP address to listen on. `0.0.0.0` means all addresses of the host, including IPv6.
    bindAddress: Text = "0.0.0.0", Forbidden;
    /// The HTTP port for probes and `/metrics`, or 0 for none.
    healthPort: Number(0..=65_535) = 0, Forbidden;
    /// The format of log lines.
    logFormat: Choice(&["text", "json"]) = "text", Field("spec.logging.format");
}
