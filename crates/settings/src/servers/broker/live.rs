//! Settings that can be changed while a broker runs. Error messages list them in this order.

use crate::table::table;

/// Maximum replicas that an acknowledgement may wait for, including the master.
const MAX_IN_SYNC_REPLICAS: usize = 5;

table! {
    /// The role at startup. Switching between the two master roles is live; switching to or from `SLAVE` needs a
    /// restart.
    brokerRole: Choice(&["ASYNC_MASTER", "SYNC_MASTER", "SLAVE"]) = "ASYNC_MASTER",
        Field("spec.brokers.replication.mode");
    /// Replicas, including the master, that must store a message before it is acknowledged. An `ASYNC_MASTER` ignores
    /// it.
    inSyncReplicas: Number(1..=MAX_IN_SYNC_REPLICAS as u64) = 1, Field("spec.brokers.replication.requiredAcks");
    /// Whether a message is acknowledged before (`ASYNC_FLUSH`) or after (`SYNC_FLUSH`) it is flushed to disk.
    flushDiskType: Choice(&["ASYNC_FLUSH", "SYNC_FLUSH"]) = "SYNC_FLUSH", Field("spec.brokers.flush.mode");
    /// Time after which a send that awaits its flush fails.
    syncFlushTimeout: Millis(1..=60_000) = 5_000, Live;
    /// Time after which a send that awaits slaves fails. It fails at once if too few slaves have been connected for
    /// that long. The default is below Java's 3000, at which clients time out.
    slaveTimeout: Millis(1..=60_000) = 2_000, Live;
    /// On a slave, whether it serves pulls. On a master, whether it redirects consumers that are far behind to a slave.
    slaveReadEnable: Flag = false, Field("spec.brokers.slaveRead");
    /// The total rate at which a master reads from disk for lagging slaves: at least 64KiB, or 0 for no limit.
    haCatchUpBytesPerSecond: Bytes(0..=64 << 30) = 0, Field("spec.brokers.replication.catchUpBytesPerSecond");
    /// How long a slave may lag and still count as in sync and ready.
    haMaxTimeSlaveNotCatchup: Millis(100..=3_600_000) = 15_000, Field("spec.brokers.replication.maxSlaveLag");
    /// Time between flushes while no send awaits one.
    flushIntervalCommitLog: Millis(1..=60_000) = 500, Field("spec.brokers.flush.interval");
    /// Hours that a segment is retained after its last message. It applies to all topics.
    fileReservedTime: Number(1..=87_600) = 72, Field("spec.brokers.storage.fileReservedTime");
    /// Disk usage in percent from which expired segments are deleted immediately.
    diskMaxUsedSpaceRatio: Number(10..=99) = 75, Field("spec.brokers.storage.diskFullPercent");
    /// Disk usage in percent from which the oldest segments are deleted even if they have not expired. The newest
    /// segment is always kept.
    diskSpaceCleanForciblyRatio: Number(10..=99) = 85, Field("spec.brokers.storage.diskFullPercent");
    /// Whether retention deletes unread messages and dead letters, when they expire or at `diskSpaceCleanForciblyRatio`. If
    /// not, they stay, and a full disk rejects sends. `spec.brokers.storage.whenFull` sets it too.
    cleanFileForciblyEnable: Flag = false, Live;
    /// Disk usage in percent from which sends are rejected. At least `diskSpaceCleanForciblyRatio`.
    diskSpaceWarningLevelRatio: Number(10..=100) = 90, Field("spec.brokers.storage.diskFullPercent");
    /// Whether a send to an unknown topic creates it.
    autoCreateTopicEnable: Flag = false, Field("spec.brokers.autoCreateTopics");
    /// Whether a consumer group is created by its first consumer.
    autoCreateSubscriptionGroup: Flag = true, Field("spec.brokers.autoCreateConsumerGroups");
    /// `error`, `warn`, `info`, `debug`, `trace` or `off`, optionally per crate: `info,store=debug`.
    logLevel: Text = "info", Field("spec.logging.level");
    /// Maximum number of pairs of consumer group and topic with their own lag metrics. The largest lags are kept.
    maxConsumerLagSeries: Number(0..=100_000) = 10_000, Live;
    /// Whether `/metrics` also has the metrics of Apache RocketMQ 5, such as `rocketmq_consumer_lag_messages`.
    enableApacheMetrics: Flag = false, Live;
    /// 6 for read and write, 4 for read-only, 0 for neither, which removes the broker from all routes.
    brokerPermission: Choice(&["6", "4", "0"]) = "6", Forbidden;
    /// The name servers, as `host:port` separated by `;`. Without any, clients cannot find the broker, and it logs a
    /// warning. Default: the environment variable `NAMESRV_ADDR`.
    namesrvAddr: Text = "", Forbidden;
    /// Name servers of another cluster that the broker also registers with, in the same format.
    externalNamesrvAddr: Text = "", Field("spec.nameServers.external");
    /// The listener whose address is registered with the external name servers. The broker does not register with them
    /// while that listener has no address.
    externalListener: Text = "internal", Field("spec.nameServers.externalListener");
    /// The highest permission in the routes of the external name servers: 6 for read and write, 4 for read-only.
    externalPermission: Choice(&["6", "4"]) = "4", Field("spec.nameServers.externalAccess");
    /// The IP address or host name, without a port or brackets, at which clients reach the broker. A host name is
    /// registered as given; offset message IDs contain the broker's IP address at startup. Default: `podIP`, else the
    /// bind address, else the local address that reaches the first name server.
    brokerIP1: Text = "", Field("spec.listeners");
    /// The address of each listener, as registered with the name servers: `internal=10.0.0.1:10911,external=mq:20911`.
    /// At most 8. Set `internal` if clients reach the broker through another port than `listenPort`. Default:
    /// `brokerIP1` and `listenPort`.
    listeners: Text = "", Forbidden;
    /// The ID that the broker's `store.json` must have. With a different or empty store, the broker serves nothing.
    /// Without this setting, any store of this broker is accepted, and so is an empty one.
    expectedStoreId: Text = "", Forbidden;
    /// How many slaves have a copy of a fixed master's log. After a power cut or with an empty store, the master waits
    /// for that many, and copies what it lacks. Default: after a power cut 1 if it has had a slave, and otherwise 0.
    expectedSlaves: Text = "", Forbidden;
    /// The names of the cluster's other broker groups, separated by `;`. While none of them responds, a consumer group that
    /// seems new may have started there, so it gets the messages since the last response. With them, a master stores first
    /// queue lists itself.
    otherBrokerGroups: Text = "", Forbidden;
    /// The periods in which the address of another replica led to a master of this broker group, as `SINCE-UNTIL` in
    /// Unix seconds, separated by commas. The broker ends the connections that it accepted then, unless they are in use.
    pastRedirects: Text = "", Forbidden;
    /// When the addresses of this broker group began to lead to relays, in Unix seconds, or 0. The broker ends the
    /// connections from before that time gracefully, so that their clients connect through a relay.
    relayedSince: Number(0..=99_999_999_999) = 0, Forbidden;
    /// With `enableControllerMode`, all controllers, as `host:port` separated by `;`.
    controllerAddr: Text = "", Forbidden;
    /// The archive of the cluster: `file:///PATH`, `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or
    /// `az://CONTAINER/PREFIX`. Without it, nothing is archived. No request can change the settings of the archive.
    archiveUrl: Text = "", Field("spec.archive.url");
    /// The region of an S3 bucket.
    archiveRegion: Text = "", Field("spec.archive.region");
    /// The URL of the storage server, if it is not the provider's own.
    archiveEndpoint: Text = "", Field("spec.archive.endpoint");
    /// Whether requests to S3 name the bucket in the host instead of the path. `auto` does so for OSS, COS, OBS and TOS.
    archiveVirtualHosted: Choice(&["auto", "true", "false"]) = "auto", Field("spec.archive.virtualHosted");
    /// A PEM file with CAs that are trusted for the storage server, in addition to those of the system.
    archiveCaFile: Text = "", Field("spec.archive.caSecretRef");
    /// A directory with one file per credential, such as `AWS_ACCESS_KEY_ID`. Default: the environment variables with
    /// those names.
    archiveCredentialsDir: Text = "", Field("spec.archive.credentials");
    /// Whether credentials come from the cloud's workload identity.
    archiveWorkloadIdentity: Flag = false, Field("spec.archive.credentials");
    /// A file with one encryption key per line. The first key encrypts, and all decrypt.
    archiveKeyFile: Text = "", Field("spec.archive.encryption");
    /// A random ID that all brokers of this cluster share, and no other cluster. Required with `archiveUrl`. A store
    /// keeps the ID with which it first served clients.
    archiveOwner: Text = "", Forbidden;
    /// Time between uploads of new messages, which is the recovery point objective.
    archiveIntervalMillis: Millis(100..=300_000) = 5_000, Field("spec.archive.interval");
    /// Hours that a restore can go back.
    archiveWindowHours: Number(1..=87_600) = 168, Field("spec.archive.window");
    /// Hours that consumers can read from the archive, for topics without `reserve.time`. At least `fileReservedTime`
    /// applies.
    archiveRetentionHours: Number(0..=876_000) = 0, Field("spec.archive.retention");
    /// With two sites, the name of this one.
    archiveSite: Text = "", Field("spec.archive.site");
    /// With two sites, the name of the one that should accept messages.
    archivePrimary: Text = "", Field("spec.archive.primary");
    /// A master rejects messages while the archive is further behind than this. 0 for no limit; otherwise at least
    /// three times `archiveIntervalMillis`.
    archiveMaxLagMillis: Millis(0..=86_400_000) = 0, Field("spec.archive.maxLag");
    /// The claim, as the status reports it, that a standby takes over without a switchover. Messages that its owner has
    /// not archived are lost. `CLAIM@TIME` accepts an archive that is complete only up to that time, in Unix ms.
    /// `empty-OWNER`, with the value of `archiveOwner`, lets a standby that has found no archive begin one.
    archiveDisplace: Text = "", Forbidden;
    /// The claim that displaced this cluster. The broker then saves the messages that the archive lacks, removes them
    /// from its log, and becomes a standby.
    archiveRejoin: Text = "", Forbidden;
    /// The broker groups of the cluster, which the archive records for restores: their names, separated by commas. One
    /// that accepts no messages yet has the suffix `:joining`, and one that a restore has left out `:missing`.
    archiveGroups: Text = "", Forbidden;
    /// With `archiveGroups`, the index that the next new broker group gets.
    archiveNextGroup: Number(0..=1_000_000) = 0, Forbidden;
    /// This cluster's claim, which a switchover then gives up without checking that the other site can take over.
    archiveHandover: Text = "", Forbidden;
    /// The time to restore to, as in `2026-12-24T10:15:00Z`. Default: the end of the archive.
    restoreTime: Text = "", Field("spec.restore.time");
    /// Whether a copy may leave out the messages up to damage or a gap in `restoreUrl`.
    restoreAllowMissingMessages: Flag = false, Field("spec.restore.allowMissingMessages");
    /// An archive that an empty store of the first replica is copied from. It is only read.
    restoreUrl: Text = "", Field("spec.restore.from");
    /// Like `archiveRegion`, for `restoreUrl`.
    restoreRegion: Text = "", Field("spec.restore.from");
    /// Like `archiveEndpoint`, for `restoreUrl`.
    restoreEndpoint: Text = "", Field("spec.restore.from");
    /// Like `archiveVirtualHosted`, for `restoreUrl`.
    restoreVirtualHosted: Choice(&["auto", "true", "false"]) = "auto", Field("spec.restore.from");
    /// Like `archiveCaFile`, for `restoreUrl`.
    restoreCaFile: Text = "", Field("spec.restore.from");
    /// Like `archiveCredentialsDir`, for `restoreUrl`.
    restoreCredentialsDir: Text = "", Field("spec.restore.from");
    /// Like `archiveWorkloadIdentity`, for `restoreUrl`.
    restoreWorkloadIdentity: Flag = false, Field("spec.restore.from");
    /// Like `archiveKeyFile`, for `restoreUrl`.
    restoreKeyFile: Text = "", Field("spec.restore.from");
}
