//! TLS settings of every server. Names match Apache RocketMQ's where it has the same setting. A manifest sets them
//! through `spec.tls`, so no server's table includes them.

use crate::table::table;

const MODES: &[&str] = &["disabled", "permissive", "enforcing"];

/// The name of the proxy's gRPC port in `tls.server.listenerModes`.
pub const PROXY_PORT: &str = "proxy";
/// The name of its port for remoting clients.
pub const REMOTING_PORT: &str = "remoting";
/// The name of the gateway's ports.
pub const GATEWAY_PORT: &str = "gateway";

table! {
    /// A properties file with TLS settings, which override those from all other sources. It must exist at startup and
    /// is reread every second. Paths in it are relative to its directory.
    configFile as "tls.config.file": Text = "", Restart;
    /// Whether clients use TLS. `permissive` accepts TLS and plain connections on the same port.
    serverMode as "tls.server.mode": Choice(MODES) = "disabled", Live;
    /// The modes of a name server's `listenerPorts`, as in `outside=enforcing,lab=disabled`, or of the ports
    /// `proxy` (gRPC), `remoting` and `gateway`. Default: `tls.server.mode`.
    listenerModes as "tls.server.listenerModes": Text = "", Live;
    /// The server's certificate chain, leaf first. Required if clients may use TLS.
    serverCertPath as "tls.server.certPath": Text = "", Live;
    /// The private key of `tls.server.certPath`.
    serverKeyPath as "tls.server.keyPath": Text = "", Live;
    /// Whether clients present a certificate. It has no effect on plain connections.
    clientAuth as "tls.server.need.client.auth": Choice(&["none", "optional", "require"]) = "none", Live;
    /// The CAs of client certificates. Required unless `tls.server.need.client.auth` is `none`.
    serverTrustCertPath as "tls.server.trustCertPath": Text = "", Live;
    /// Whether the cluster's servers use mutual TLS with each other. `permissive` tries TLS, falls back to plain
    /// connections and accepts both, so it does not stop an attacker. `enforcing` accepts only the cluster's servers on
    /// the replication, admin and controller ports. Adjacent modes are compatible.
    internalMode as "tls.internal.mode": Choice(MODES) = "disabled", Live;
    /// The certificate for traffic between servers. It has the DNS name `members.gantry.internal` and is valid for
    /// servers and clients. Required unless `tls.internal.mode` is `disabled`, as are the next two settings.
    internalCertPath as "tls.internal.certPath": Text = "", Live;
    /// The private key of `tls.internal.certPath`.
    internalKeyPath as "tls.internal.keyPath": Text = "", Live;
    /// The CAs of the certificates for traffic between servers.
    internalTrustCertPath as "tls.internal.trustCertPath": Text = "", Live;
    /// Whether the server calls other servers as an ordinary TLS client, as a Java broker does. It applies where
    /// internal TLS is not used.
    enable as "tls.enable": Flag = false, Live;
    /// Whether those calls verify the other server's certificate.
    authServer as "tls.client.authServer": Flag = true, Live;
    /// The CAs that those calls trust. Required with `tls.enable` and `tls.client.authServer`.
    clientTrustCertPath as "tls.client.trustCertPath": Text = "", Live;
    /// A DNS name or IP address that the other server's certificate must contain.
    serverName as "tls.client.serverName": Text = "", Live;
    /// The client certificate for those calls.
    clientCertPath as "tls.client.certPath": Text = "", Live;
    /// The private key of `tls.client.certPath`.
    clientKeyPath as "tls.client.keyPath": Text = "", Live;
    /// How long a handshake may take. A client may send 24 KiB in it.
    tlsHandshakeTimeoutMillis: Millis(100..=600_000) = 10_000, Live;
    /// Any number. The metric `gantry_tls_revision` reports it once the server has loaded the file.
    revision as "tls.revision": Number(0..=u64::MAX) = 0, Live;
    /// Apache RocketMQ's switch for a self-signed test certificate. `true` is rejected.
    testMode as "tls.test.mode.enable": Flag = false, Restart;
}
