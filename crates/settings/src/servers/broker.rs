//! Settings of a broker. Names match Apache RocketMQ's where it has the same setting.

pub mod live;

use crate::servers::{connections, process, remoting};
use crate::table::table;

/// The highest `timerMaxDelaySec`.
pub const MAX_TIMER_DELAY_SECS: u64 = 366 * 86_400;

/// Settings of Apache RocketMQ that this broker does not read, and the revision number of a live file.
const RESERVED: &[ConfigKey] = &[
    key("allAckInSyncStateSet", KeyClass::Field("spec.brokers.replication.mode")),
    key("brokerIP2", KeyClass::Forbidden),
    key("configRevision", KeyClass::Forbidden),
    key("litePullMessageEnable", KeyClass::Unsupported("lite pull has no switch")),
    key("minInSyncReplicas", KeyClass::Field("spec.brokers.replication.minInSyncReplicas")),
    key("storePathCommitLog", KeyClass::Forbidden),
];

table! {
    include connections, live, process, remoting;
    reserve RESERVED;

    /// The name of the cluster. The store records it, so it cannot change later.
    brokerClusterName: Text = "DefaultCluster", Field("spec.clusterName");
    /// The name of the broker group. The store records it, so it cannot change later. Default: the host name.
    brokerName: Text = "", Field("spec.brokers.groupNameTemplate");
    /// 0 for a master, 1 or more for a slave; unique within the broker group. With `enableControllerMode`, the number
    /// of the replica, starting at 0.
    brokerId: Number(0..=i64::MAX as u64) = 0, Forbidden;
    /// Whether controllers elect the master. If so, `brokerRole`, `inSyncReplicas` and `haMasterAddress` are ignored.
    enableControllerMode: Flag = false, Field("spec.brokers.replication.mode");
    /// The region that is reported to producers.
    regionId: Text = "DefaultRegion", Restart;
    /// Time between registrations with the name servers. Changes are registered immediately.
    registerNameServerPeriod: Millis(10_000..=60_000) = 30_000, Restart;
    /// How long a stopping master waits for connected slaves to replicate the rest of its log.
    drainTimeoutMillis: Millis(0..=600_000) = 10_000, Restart;
    /// How long a running master still accepts messages after it loses write permission, because clients refresh their
    /// routes only every 30 s or less often.
    writeGraceMillis: Millis(0..=600_000) = 60_000, Restart;
    /// The number of threads that serve connections. The operator sets it to the pod's CPU request, rounded up, at
    /// least 2 and at most 8. Default: the number of CPUs, at most 8.
    workerThreads: Number(1..=256) = 8, Restart;

    /// The port for clients. The broker also listens on this port minus 2, for the VIP channel.
    listenPort: Number(1026..=65_535) = 10911, Field("spec.listeners");
    /// An additional client port that always requires TLS, or 0 for none. With it, one network can be encrypted while
    /// another is not.
    secureListenPort: Number(0..=65_535) = 0, Forbidden;
    /// The address of the broker's pod. It is the default of `brokerIP1` and replaces `{podIP}` in a live file.
    /// Default: the environment variable `POD_IP`.
    podIP: Text = "", Forbidden;
    /// The broker's pod, as `namespace/name`. If set, the broker answers the checks of relays on the UDP port with the
    /// number of `listenPort`. Default: the environment variables `POD_NAMESPACE` and `POD_NAME`.
    podName: Text = "", Forbidden;
    /// The HTTP port for live settings and status, or 0 for none.
    adminPort: Number(0..=65_535) = 0, Forbidden;
    /// The file with the token that requests on `adminPort` must carry. Required with `adminPort`. Its content may
    /// change while the broker runs.
    adminTokenFile: Text = "", Forbidden;
    /// File descriptors that are reserved for the store, capped at half of the process's limit. Client connections get
    /// the rest.
    openFilesReserve: Number(16..=1_000_000) = 256, Restart;
    /// Memory for incomplete frames, unread responses and queued requests to clients, over all connections. Large frames
    /// and responses wait for their half of it. At the limit, the broker closes a connection of the client that uses the
    /// most. Default: a quarter of the memory limit, at most 256 MiB.
    maxBufferedBytes: Bytes(16 << 20..=1 << 40) = 256 << 20, Restart;
    /// Time without a heartbeat after which a client is unregistered and its connection is closed.
    channelExpiredTimeout: Millis(1_000..=3_600_000) = 120_000, Restart;
    /// Maximum number of replies and admin requests that were forwarded to clients and await a response. Further ones
    /// are rejected.
    maxRelayed: Number(1..=1_000_000) = 10_000, Restart;

    /// The directory of all data. Default: `$HOME/store`.
    storePathRootDir: Text = "", Forbidden;
    /// The store's capacity, for a directory whose limit the file system does not report, such as an `emptyDir`. 0
    /// means the file system's capacity.
    storeSpaceBytes: Bytes(0..=1 << 60) = 0, Field("spec.brokers.storage.size");
    /// The size of commit log segments. At least `maxMessageSize` plus 64 KiB and 8 bytes; in a manifest, at least
    /// 128 KiB. 0 means that a new store chooses between 16 MiB and 1 GiB, by the size of its disk, and keeps that.
    mappedFileSizeCommitLog: Bytes(0..=1 << 30) = 0, Immutable(ValueForm::Bytes(128 << 10, 1 << 30));
    /// With synchronous flush, the unflushed bytes above which sends are rejected with `SYSTEM_BUSY`.
    maxUnflushedBytes: Bytes(1 << 20..=64 << 30) = 256 << 20, Restart;
    /// How many zeros are written ahead of the end of the log at a time, which speeds up small synchronous flushes. 0
    /// disables this and the padding of writes.
    flushPrewriteBytes: Bytes(0..=16 << 20) = 256 << 10, Restart;
    /// The rate at which the store is read in the background to detect corruption. 0 disables the scrub.
    scrubBytesPerSecond: Bytes(0..=1 << 30) = 8 << 20, Restart;
    /// Whether a fixed master that has a corrupt newest segment, or may have lost messages, starts even though its slaves
    /// have not responded.
    startWithoutRepair: Flag = false, Restart;
    /// Bytes at the end of the log that stay in the page cache. Older pages are evicted when page allocation slows down
    /// appends. 0 disables eviction.
    pageCacheKeepBytes: Bytes(0..=64 << 30) = 128 << 20, Restart;
    /// Bytes at the end of the log that a master caches in memory. Default: a sixteenth of the memory limit, at most
    /// 64 MiB.
    tailCacheBytes: Bytes(1 << 20..=64 << 30) = 64 << 20, Restart;
    /// Hours of the day at which expired segments are deleted, as in `04` or `04;16`. Unlike in Java, they are in UTC.
    deleteWhen: Text = "04", Restart(ValueForm::HoursOfDay);

    /// Maximum number of topics, including system, retry and dead-letter topics.
    maxTopics: Number(100..=1_000_000) = 400_000, Restart;
    /// Maximum number of consumer groups.
    maxConsumerGroups: Number(100..=500_000) = 200_000, Restart;
    /// Maximum number of consumer offsets. There is one per consumer group and queue.
    maxConsumerOffsets: Number(100..=10_000_000) = 4_000_000, Restart;
    /// Maximum number of queues of all topics together.
    maxTotalQueues: Number(10_000..=1_000_000_000) = 4_000_000, Restart;
    /// Memory for the attributes of all topics and consumer groups, including retry policies and forbidden topics.
    /// Default: 1/32 of the memory limit, at most 128 MiB.
    maxAttributeBytes: Bytes(1 << 20..=64 << 30) = 128 << 20, Restart;
    /// Memory for the state of clients: consumers, subscriptions, queue locks and filters. A consumer or a lock takes
    /// about 0.5 KiB, and a consumer group 2 KiB. At the limit, new state is rejected with `SYSTEM_BUSY`. Default: a
    /// sixteenth of the memory limit, at most 256 MiB.
    maxClientStateBytes: Bytes(1 << 20..=64 << 30) = 256 << 20, Restart;
    /// Time between writes of the consumer offsets to disk.
    flushConsumerOffsetInterval: Millis(100..=600_000) = 5_000, Restart;
    /// The queue count of the template topic `TBW102`. An automatically created topic has at most this many queues.
    defaultTopicQueueNums: Number(1..=1024) = 8, Restart;
    /// Whether the message trace topic `RMQ_SYS_TRACE_TOPIC` is created at startup. Java's default is `false`.
    traceTopicEnable: Flag = true, Restart;
    /// Maximum size of a message body or a batch. A larger one is rejected with `MESSAGE_ILLEGAL`.
    maxMessageSize: Bytes(1 << 10..=15 << 20) = 4 << 20, Restart;
    /// Sends per connection that may await flush, replication or forwarding. At the limit, the broker stops reading
    /// from the connection.
    maxUnansweredSends: Number(1..=1_000_000) = 8192, Restart;

    /// Whether a pull that finds no message may be suspended.
    longPollingEnable: Flag = true, Restart;
    /// Maximum number of suspended pulls and, separately, of suspended POP requests for lite topics. Further ones get
    /// an immediate response.
    maxParkedPulls: Number(1..=10_000_000) = 100_000, Restart;
    /// Maximum number of messages per pull. A client gets no more than it requests. Java's default is 32.
    maxTransferCountOnMessageInMemory: Number(1..=1024) = 1024, Restart;
    /// Maximum bytes per pull or POP request. A single message may exceed it.
    maxTransferBytesOnMessageInMemory: Bytes(4 << 10..=16 << 20) = 256 << 10, Restart;
    /// Memory for messages and indexes that consumers read from the archive. Default: an eighth of the memory limit, at
    /// most 128 MiB.
    archiveCacheBytes: Bytes(32 << 20..=64 << 30) = 128 << 20, Restart;
    /// Maximum concurrent downloads from the archive for consumers.
    archiveFetches: Number(1..=1024) = 32, Restart;
    /// Backlog, in percent of the machine's memory, above which a consumer counts as far behind; see `slaveReadEnable`.
    /// Slaves use 10 less, so that consumers do not alternate between replicas.
    accessMessageInMemoryMaxRatio: Number(0..=90) = 40, Restart;
    /// For how long a topic counts as new: after its first consumer group has started, and after a queue's first
    /// message. A consumer group that starts in that time also gets the earlier messages.
    newTopicMillis: Millis(0..=604_800_000) = 86_400_000, Restart;
    /// Whether consumers may filter messages with SQL92 expressions. It has no cost for other consumers. Java's default
    /// is `false`.
    enablePropertyFilter: Flag = true, Restart;

    /// In-flight messages per consumer group and queue at which POP requests skip the queue. Unlike in Java, this limit
    /// is always on.
    popInflightMessageThreshold: Number(1..=1_000_000) = 10_000, Restart;
    /// Maximum number of in-flight POP messages on the broker. At the limit, POP requests get no new messages.
    maxPopInflightMessages: Number(1..=10_000_000) = 1_000_000, Restart;
    /// Maximum number of suspended POP requests (long polling) per consumer group and topic. Further requests get
    /// `POLLING_FULL`.
    popPollingSize: Number(1..=1_000_000) = 1024, Restart;
    /// Maximum number of suspended POP requests on the broker. Further requests get `POLLING_FULL`.
    maxPopPollingSize: Number(1..=10_000_000) = 100_000, Restart;
    /// Whether POP retries are written to `%RETRY%GROUP+TOPIC` instead of `%RETRY%GROUP_TOPIC` even without access
    /// control. With access control, this is the default. Both topics are always read.
    enableRetryTopicV2: Flag = false, Restart;
    /// Whether POP retries are written to `%RETRY%GROUP_TOPIC` even with access control, for Apache's proxies before
    /// 5.2. `enableRetryTopicV2` overrides it.
    keepRetryTopicV1: Flag = false, Restart;
    /// The mode of consumers that query the broker for their queues and have no mode configured.
    defaultMessageRequestMode: Choice(&["PULL", "POP"]) = "PULL", Restart;

    /// Maximum number of lite topics per broker group. A send that would create another is rejected with code 2017.
    maxLmqConsumeQueueNum: Number(1..=65_536) = 20_000, Restart;
    /// Maximum number of lite topic subscriptions per broker group, and of subscribers. Further ones are rejected with
    /// code 2018.
    maxLiteSubscriptionCount: Number(1..=10_000_000) = 100_000, Restart;
    /// Time after which lite topic subscriptions expire unless the client renews them.
    liteSubscriptionCheckTimeoutMills: Millis(1_000..=3_600_000) = 180_000, Restart;

    /// The delays of level 1, 2 and so on: up to 64, each with `s`, `m`, `h` or `d`. A change also applies to messages
    /// that are already scheduled. Consumer retries start at level 3.
    messageDelayLevel: Text = "1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h",
        Restart(ValueForm::Delays);
    /// Whether new timer messages are accepted. Pending ones are delivered either way.
    timerWheelEnable: Flag = true, Restart;
    /// Whether producers may recall timer messages. Java's default is `false`.
    recallMessageEnable: Flag = true, Restart;
    /// How far in the future a delivery time may be. A later one is rejected with `MESSAGE_ILLEGAL`. The default is 40
    /// days; Java's is 3 days.
    timerMaxDelaySec: Seconds(1..=MAX_TIMER_DELAY_SECS) = 40 * 86_400, Restart;
    /// Percent of the disk that pending timer messages may use before new ones are rejected.
    timerMaxPendingRatio: Number(1..=50) = 25, Restart;
    /// Timer entries that are sorted in memory before they are written to an index file.
    timerEntriesInMemory: Number(256..=1_048_576) = 32_768, Restart;

    /// Time before the first status check of a half message. The message property `CHECK_IMMUNITY_TIME_IN_SECONDS`
    /// takes precedence.
    transactionTimeOut: Millis(1..=3_600_000) = 6_000, Restart;
    /// Time between status checks of a half message. Without `transactionCheckMax`, it doubles with each check from the
    /// 15th on, up to 20 times this value.
    transactionCheckInterval: Millis(10..=3_600_000) = 30_000, Restart;
    /// The number of status checks after which a half message is discarded, although its transaction may have
    /// committed. 0 discards none. Java's default is 15.
    transactionCheckMax: Number(0..=1_000) = 0, Restart;
    /// Maximum number of status checks per second.
    transactionCheckRate: Number(1..=1_000_000) = 1_000, Restart;

    /// The port on which a master accepts slaves. 0 selects the default. Default: `listenPort` plus 1.
    haListenPort: Number(0..=65_535) = 0, Forbidden;
    /// The `host:port` from which a slave replicates. Default: the address that the name servers report.
    haMasterAddress: Text = "", Forbidden;
    /// The replication `host:port` that a master advertises. Default: its own address and `haListenPort`.
    haAddress: Text = "", Forbidden;
    /// With `enableControllerMode`, the `host:port` at which other replicas reach this process's `listenPort`. Default:
    /// `listenPort` at `podIP`, else at the bind address, else at `brokerIP1`.
    memberAddress: Text = "", Forbidden;
    /// Time between heartbeats on an idle replication connection.
    haSendHeartbeatInterval: Millis(10..=600_000) = 5_000, Restart;
    /// Time without data after which a replication connection is closed. Must exceed `haSendHeartbeatInterval`.
    haHousekeepingInterval: Millis(20..=3_600_000) = 20_000, Restart;
    /// Maximum bytes sent to a slave in one batch.
    haTransferBatchSize: Bytes(4 << 10..=1 << 20) = 256 << 10, Restart;
    /// Maximum number of connected slaves.
    maxHaConnections: Number(1..=1024) = 16, Restart;
    /// Time between a master's writes of changed consumer offsets and POP checkpoints to its log, from which slaves get
    /// them.
    offsetReplicationInterval: Millis(10..=600_000) = 1_000, Restart;
}
