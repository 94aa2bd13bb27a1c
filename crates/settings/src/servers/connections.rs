//! Settings of every server that accepts client connections.

use crate::table::table;

table! {
    /// Maximum number of open client connections; on a gateway, of all ports together. At the limit, a new connection
    /// may replace one of the client that has the most (broker, name server) or one that has not authenticated (proxy,
    /// gateway). Otherwise it is closed. A controller has a fixed limit of 8,192.
    maxConnections: Number(1..=1_000_000) = 20_000, Restart;
    /// The load balancers that may send a PROXY protocol header, as networks and addresses separated by `,`, or `none`.
    /// Such a peer can claim any client address, so access control uses the header only if you set this. Any other peer
    /// that sends a header is disconnected. Default: this host and all private networks.
    proxyProtocolFrom: Text = "", Restart(ValueForm::Networks);
}
