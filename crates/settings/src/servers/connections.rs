//! Settings of every server that accepts client connections.

use crate::table::table;

table! {
    /// Maximum number of open client connections.
    maxConnections: Number(1..=1_000_000) = 20_000, Restart;
    /// Load balancers that may send a PROXY header. Defaults to this host and all private networks; access control then
    /// ignores the header.
    proxyProtocolFrom: Text = "", Restart(ValueForm::Networks);
}
