//! Settings of a controller. The manifest has no `config` map for controllers.

use crate::servers::process;
use crate::table::table;

/// Maximum number of members in a broker group.
pub const MAX_MEMBERS: usize = 64;
const MAX_MILLIS: u64 = 86_400_000;

table! {
    include process;

    /// The name of the cluster. Brokers and controllers of other clusters are rejected.
    brokerClusterName: Text = "DefaultCluster", Restart;
    /// The port for brokers, tools and other controllers.
    listenPort: Number(1..=65_535) = 9878, Restart;
    /// The HTTP port for status, live settings and commands, or 0 for none.
    adminPort: Number(0..=65_535) = 0, Restart;
    /// The file with the token that brokers, other controllers and callers of the admin port must present. Without it,
    /// no token is required.
    adminTokenFile: Text = "", Restart;
    /// The directory of the Raft log. Default: `$HOME/controller`.
    controllerStorePath: Text = "", Restart;
    /// This controller's `host:port` as listed in `controllerPeers`. Default: `127.0.0.1` and `listenPort`.
    controllerAddress: Text = "", Restart;

    /// All controllers (at most 7), as `host:port` separated by `;`. If empty, the Raft membership is not changed.
    controllerPeers: Text = "", Live;
    /// The number of replicas in a broker group, including the master.
    replicasPerGroup: Number(1..=MAX_MEMBERS as u64) = 2, Live;
    /// Minimum size of the sync state set. With fewer replicas in sync, the broker group rejects sends. At most
    /// `replicasPerGroup`.
    minInSyncReplicas: Number(1..=MAX_MEMBERS as u64) = 1, Live;
    /// Time between a broker's heartbeats.
    heartbeatIntervalMillis: Millis(1..=MAX_MILLIS) = 500, Live;
    /// Duration of a master's lease. Must exceed `heartbeatIntervalMillis`.
    leaseDurationMillis: Millis(1..=MAX_MILLIS) = 2_000, Live;
    /// Time without a heartbeat after which a master is replaced. Must exceed `leaseDurationMillis` plus 500.
    electionTimeoutMillis: Millis(1..=MAX_MILLIS) = 3_000, Live;
    /// What a master does when it cannot renew its lease. With `StopWrites`, every master needs a lease to accept
    /// sends.
    onControllerLoss: Choice(&["KeepServing", "StopWrites"]) = "KeepServing", Live;
    /// `Manual` lets an administrator elect a replica outside the sync state set. Messages that this replica lacks are
    /// lost.
    uncleanElection: Choice(&["Never", "Manual"]) = "Never", Live;
    /// `error`, `warn`, `info`, `debug`, `trace` or `off`, optionally per crate. `openraft` logs only if it is named.
    logLevel: Text = "info", Live;
}
