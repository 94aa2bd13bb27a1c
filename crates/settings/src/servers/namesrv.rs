//! Settings of a name server. Names match Apache RocketMQ's where it has the same setting.

use crate::servers::{connections, process, remoting};
use crate::table::table;

/// Access control, which `daemon::access` reads.
const RESERVED: &[ConfigKey] = &[
    key("aclDefaultPolicy", KeyClass::Field("spec.acl")),
    key("aclFile", KeyClass::Field("spec.acl")),
    key("aclMode", KeyClass::Field("spec.acl")),
    key("innerUserFile", KeyClass::Field("spec.acl")),
    key("superUserFile", KeyClass::Field("spec.acl")),
];

table! {
    include connections, live, process, remoting;
    reserve RESERVED;

    /// The port for brokers and clients.
    listenPort: Number(0..=65_535) = 9876, Forbidden;
    /// Up to 7 additional ports, as `name=port` separated by `,`. Each serves the addresses that brokers registered for
    /// the listener of that name, and omits brokers without one.
    listenerPorts: Text = "", Forbidden;
    /// Longest wait for unknown brokers before the server reports ready. The wait ends early once new brokers stop
    /// registering. Requests are served meanwhile. With 0, the server waits for no broker.
    warmUpMillis: Millis(0..=600_000) = 0, Field("spec.nameServers.warmUp");
    /// The name servers that a starting server asks for the running brokers and the KV configuration, as `host:port`
    /// separated by `;`. Default: `namesrvAddr`.
    warmUpPeers: Text = "", Forbidden;
    /// Longest wait for the brokers that are registered at `warmUpPeers` before the server reports ready.
    warmUpKnownBrokersMillis: Millis(0..=600_000) = 60_000, Restart;
    /// Whether the server rejects route queries and closes their connections while no broker is registered, as on a
    /// standby site. Clients then move to the next address in their `namesrvAddr`.
    requireBrokers: Flag = false, Field("spec.archive.site");
    /// The file of the KV configuration. Default: `$HOME/namesrv/kvConfig.json`.
    kvConfigPath: Text = "", Forbidden;
    /// The name servers of the cluster, as `host:port` separated by `;`; may include this one. Their KV configuration
    /// is fetched at startup, and the newest version of each entry wins.
    namesrvAddr: Text = "", Forbidden;
    /// Longest wait for the KV configuration of the other name servers before the server reports ready.
    kvConfigWaitMillis: Millis(0..=60_000) = 5_000, Restart;
    /// The file to which all settings are written after a live change. Without a file, live changes are lost at exit.
    /// Default: the file of `--config`.
    configStorePath: Text = "", Forbidden;
    /// Settings that cannot be changed at run time, separated by `;`.
    configBlackList: Text = "configBlackList;configStorePath;kvConfigPath", Restart;
    /// `error`, `warn`, `info`, `debug`, `trace` or `off`, optionally per crate: `info,store=debug`.
    logLevel: Text = "info", Field("spec.logging.level");
    /// File descriptors that client connections may not use, capped at half of the process's limit.
    openFilesReserve: Number(16..=1_000_000) = 32, Restart;
    /// Memory for incomplete large frames, over all connections. Default: a quarter of the memory limit, at most 64 MiB.
    maxBufferedBytes: Bytes(16 << 20..=1 << 40) = 64 << 20, Restart;
}

/// Settings that can be changed while the name server runs.
pub mod live {
    use crate::table::table;

    table! {
        /// Whether the routes of a broker group without a master present its lowest broker ID as the master.
        supportActingMaster: Flag = false, Live;
        /// Whether a registration removes the broker from topics that it does not list.
        deleteTopicWithBrokerRegistration: Flag = false, Live;
        /// Whether the brokers of a broker group are notified when its lowest broker ID changes. The name server calls
        /// them at their advertised addresses.
        notifyMinBrokerIdChanged: Flag = false, Live;
        /// Whether routes include the topic's order configuration.
        orderMessageEnable: Flag = false, Live;
        /// Whether responses to registrations include all order configurations.
        returnOrderTopicConfigToBroker: Flag = true, Live;
        /// Whether the list of all topics is served (`GET_ALL_TOPIC_LIST_FROM_NAMESERVER`).
        enableAllTopicList: Flag = true, Live;
        /// Whether topic lists that are filtered by cluster or by unit flag are served.
        enableTopicList: Flag = true, Live;
        /// Whether route queries are rejected for `waitSecondsForService` after startup.
        needWaitForService: Flag = false, Live;
        /// Time after startup that brokers get to register, with `needWaitForService`.
        waitSecondsForService: Seconds(0..=3_600) = 45, Live;
        /// Time between scans for inactive brokers. A change applies after the next scan.
        scanNotActiveBrokerInterval: Millis(10..=3_600_000) = 5_000, Restart;
    }
}
