//! The settings of a broker as typed values. Defaults, ranges and descriptions are in [`settings::broker`].

mod text;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use daemon::config::{ConfigErrors, Reader, Unit, UnknownKey};
use daemon::logs::{LOG_FORMATS, LogFormat};
use remoting::networks::NotNetworks;
use remoting::{Limits, Networks};
use replication::LeaderConfig;
use store::StoreConfig;

use crate::later::levels::DelayLevels;
use crate::pop::config::PopConfig;
use crate::settings::live::{LiveSettings, is_address};

/// Java broker settings for guarantees that Gantry does not provide. Users who enable one rely on it, so it is rejected
/// instead of being reported as unknown.
const UNSUPPORTED_SETTINGS: [(&str, &str); 1] = [(
    "enableDLegerCommitLog",
    "false: there is no DLedger; for failover, set enableControllerMode and controllerAddr",
)];

/// Heartbeat interval of the replication stream in controller mode. Reads from slaves lag by up to this much.
pub const ELECTED_HEARTBEAT: Duration = Duration::from_millis(100);

/// All settings. What `live` holds can be changed while the broker runs (25), the rest needs a restart.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// `brokerClusterName`: the cluster. Default `DefaultCluster`.
    pub cluster: String,
    /// `brokerName`: the group of master and slaves. Default: the host's name.
    pub name: String,
    /// `brokerId`: 0 for a master, 1 or more for a slave, unique in its group. With `enableControllerMode` the
    /// member's number, from 0 on. Default 0.
    pub id: i64,
    /// `bindAddress`: the address to listen on. Default `0.0.0.0`: all, also those of IPv6.
    pub bind_address: IpAddr,
    /// `listenPort`: the port for clients; the fast port is two below it. Default 10911, 1026 to 65535.
    pub listen_port: u16,
    /// `podIP`: the address of the pod that the broker runs in, which clients reach it at unless `brokerIP1` says
    /// otherwise, and which `{podIP}` in a live file stands for. Default: the environment variable `POD_IP`, if there is
    /// one.
    pub pod_ip: Option<IpAddr>,
    /// `registerNameServerPeriod`: ms between two registrations. Default 30000, 10000 to 60000.
    pub register_period: Duration,
    /// `secureListenPort`: a further port for clients that always requires TLS, 0 for none. Default 0.
    pub secure_port: u16,
    /// `tls.*`: modes and certificates.
    pub tls: daemon::tls::Config,
    /// `acl*`, `innerUserFile`, `superUserFile`: access control.
    pub access: daemon::access::Settings,
    /// `healthPort`: the HTTP port for probes and metrics, 0 for none. Default 0.
    pub health_port: u16,
    /// `adminPort`: the HTTP port for live settings and the broker's own status, 0 for none. Default 0.
    pub admin_port: u16,
    /// `adminTokenFile`: the file of the token that requests on `adminPort` must carry; needed with it. The file may
    /// change while the broker runs.
    pub admin_token_file: Option<PathBuf>,
    /// `storePathRootDir`: the folder of everything. Default `$HOME/store`.
    pub store_dir: PathBuf,
    /// `maxUnflushedBytes`: bytes written and not yet flushed above which a broker that flushes synchronously answers
    /// SYSTEM_BUSY. Default 256MiB, 1MiB to 64GiB.
    pub max_unflushed_bytes: u64,
    /// `maxUnansweredSends`: sends of one connection waiting for their flush or for slaves before it reads no more.
    /// Default 8192, 1 to 1000000.
    pub max_unanswered_sends: usize,
    /// `maxRelayed`: replies and questions of tools that clients have not answered yet; further ones are refused. Default
    /// 10000, 1 to 1000000.
    pub max_relayed: usize,
    /// `maxTopics`: topics, including system, retry and dead-letter topics. Default 400000, 100 to 1000000.
    pub max_topics: usize,
    /// `maxConsumerGroups`: consumer groups. Default 200000, 100 to 500000.
    pub max_groups: usize,
    /// `maxConsumerOffsets`: consumer offsets, one per group and queue. Default 4000000, 100 to 10000000.
    pub max_offsets: usize,
    /// `mappedFileSizeCommitLog`: bytes of a commit-log segment, for segments still to be made. Default 1GiB, 64KiB to
    /// 1GiB; it must hold the largest message.
    pub segment_bytes: u64,
    /// `flushPrewriteBytes`: zeros written ahead of the log's end at a time, which makes small synchronous flushes faster.
    /// Default 1MiB, up to 16MiB; 0 for none, and for no padding of writes.
    pub prewrite_bytes: u64,
    /// `scrubBytesPerSecond`: how fast the store is read in the background to find damage. Default 8MiB, up to 1GiB; 0 turns the
    /// scrub off.
    pub scrub_bytes_per_second: u64,
    /// `startWithoutRepair`: a fixed master whose newest segment is damaged starts although no slave has answered. Default false.
    pub start_without_repair: bool,
    /// `pageCacheKeepBytes`: bytes of the log's end that stay in the page cache while new pages slow appends down, and older
    /// ones are evicted to make room. Default 128MiB, up to 64GiB; 0 never evicts.
    pub page_cache_keep_bytes: u64,
    /// `tailCacheBytes`: bytes of the log's end that a master keeps in memory. Reading a backlog takes up to a quarter as many
    /// again. Default 64MiB, 1MiB to 64GiB.
    pub cache_bytes: u64,
    /// `storeSpaceBytes`: bytes that the store may take where its folder has a limit that the file system does not know, as
    /// an `emptyDir` has. Default 0: all that the file system has.
    pub space_bytes: u64,
    /// `maxMessageSize`: bytes of a body at most. Default 4MiB, 1KiB to 15MiB: with
    /// its header it must fit a frame.
    pub max_message_size: usize,
    /// `deleteWhen`: hours of the day, UTC, separated by `;`, at which old segments go. Default `04`.
    pub delete_when: Vec<u8>,
    /// `defaultTopicQueueNums`: queues of TBW102, the most an automatically made topic gets. Default 8, 1 to 1024.
    pub default_queues: i32,
    /// `longPollingEnable`: whether a pull that finds nothing may be held. Default true.
    pub long_polling: bool,
    /// `maxTransferCountOnMessageInMemory`: messages per pull at most. Default 32, 1 to 1024.
    pub max_pull_messages: usize,
    /// `maxTransferBytesOnMessageInMemory`: bytes per pull at most, one message apart. Default 256KiB, 4KiB to 16MiB.
    pub max_pull_bytes: usize,
    /// `maxParkedPulls`: pulls held at once; further ones are answered at once. Default 100000, 1 to 10000000.
    pub max_parked_pulls: usize,
    /// The limits of POP, and its retry topics.
    pub pop: PopConfig,
    /// `accessMessageInMemoryMaxRatio`: percent of the machine's memory that messages since a consumer's last one may
    /// take before it counts as far behind. A slave takes 10 less, so that nobody is sent to and fro. Default 40, 10 to
    /// 90.
    pub in_memory_ratio: u8,
    /// `flushConsumerOffsetInterval`: ms between two writes of consumer offsets. Default 5000, 100 to 600000.
    pub offset_interval: Duration,
    /// `channelExpiredTimeout`: ms after its last heartbeat when a client counts as gone. Default 120000, 1000 to
    /// 3600000.
    pub client_expiry: Duration,
    /// `maxLmqConsumeQueueNum`: lite topics; a send that needs another is refused. Default 20000, 1 to 65536.
    pub max_lite_topics: usize,
    /// `maxLiteSubscriptionCount`: subscriptions to lite topics, and subscribers. Default 100000, 1 to 10000000.
    pub max_lite_subscriptions: usize,
    /// `liteSubscriptionCheckTimeoutMills`: when they lapse unless renewed, ms. Default 180000, 1000 to 3600000.
    pub lite_subscription_timeout: Duration,
    /// `regionId`: told to producers. Default `DefaultRegion`.
    pub region: String,
    /// `messageDelayLevel`: how long messages of delay level 1, 2, ... wait, each a number and `s`, `m`, `h` or `d`,
    /// separated by spaces; 1 to 64 levels. Messages that wait already have the new delay of their level. Consumers
    /// try again from level 3 on. Default `1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h`.
    pub delay_levels: DelayLevels,
    /// `enablePropertyFilter`: whether consumers may choose messages by SQL92 expressions over their properties. Costs only
    /// those who do. Default true.
    pub property_filter: bool,
    /// `transactionTimeOut`, `transactionCheckInterval`, `transactionCheckMax`, `transactionCheckRate`: when producers are
    /// asked about half messages.
    pub transactions: TransactionConfig,
    /// `timer...`, `recallMessageEnable`: messages for a time of their own.
    pub timers: TimerConfig,
    /// `traceTopicEnable`: whether the topic of message traces, `RMQ_SYS_TRACE_TOPIC`, is there from the start. Default
    /// true.
    pub trace_topic: bool,
    /// `drainTimeoutMillis`: ms a stopping master waits for connected slaves to get the last of its log. Default 10000,
    /// 0 to 600000.
    pub drain_timeout: Duration,
    /// `writeGraceMillis`: ms for which a running master that loses its write permission still takes messages: routes say
    /// so at once, but clients look for routes every 30 s, or later. Default 60000, 0 to 600000.
    pub write_grace: Duration,
    /// `haListenPort`, `haMasterAddress` and the bounds of the stream between master and slaves.
    pub ha: HaConfig,
    /// What can be changed while the broker runs.
    pub live: LiveSettings,
    /// `maxConnections`, `serverChannelMaxIdleTimeSeconds`, `frameTimeoutMillis`, `writeTimeoutMillis`,
    /// `maxBufferedBytes`, `maxUnansweredBytes`: bounds of connections.
    pub limits: ConnectionLimits,
    /// `logFormat`: `text` or `json`. Default `text`.
    pub log_format: LogFormat,
    /// Settings that were given but do not exist.
    pub unknown: Vec<UnknownKey>,
}

/// Timer messages (P§8.8).
#[derive(Debug, Clone, PartialEq)]
pub struct TimerConfig {
    /// `timerWheelEnable`: whether new ones are taken; those that wait are delivered either way. Default true.
    pub enabled: bool,
    /// `recallMessageEnable`: whether producers may recall them. Default true.
    pub recall: bool,
    /// `timerMaxDelaySec`: how far ahead their time may be. Default 40 days, 1 s to 366 days.
    pub max_delay: Duration,
    /// `timerMaxPendingRatio`: percent of the disk that they may take before new ones are refused. Default 25, 1 to 50.
    pub max_pending_percent: u64,
    /// `timerEntriesInMemory`: how many are sorted in memory before they go to a file. Default 32768, 256 to 1048576.
    pub entries_in_memory: u64,
}

/// When producers are asked about half messages (P§8.7).
#[derive(Debug, Clone, PartialEq)]
pub struct TransactionConfig {
    /// `transactionTimeOut`: ms that a producer has for its verdict before it is asked, unless the message says otherwise.
    /// Default 6000, 1 to 3600000.
    pub timeout: Duration,
    /// `transactionCheckInterval`: ms from one question to the next. Default 30000, 10 to 3600000.
    pub check_interval: Duration,
    /// `transactionCheckMax`: questions about one message, before it is given up. Default 15, 1 to 1000.
    pub check_max: usize,
    /// `transactionCheckRate`: questions a second. Default 1000, 1 to 1000000.
    pub check_rate: usize,
}

/// The stream between a master and its slaves (P§6.1).
#[derive(Debug, Clone, PartialEq)]
pub struct HaConfig {
    /// `haListenPort`: the port a master listens on for slaves. Default 0: `listenPort` plus 1.
    pub listen_port: u16,
    /// `haMasterAddress`: where a slave finds its master's stream, `host:port`. Default: what the name servers say.
    pub master_address: Option<String>,
    /// `haAddress`: where a master tells slaves to find its stream, `host:port`. Default: its own address.
    pub address: Option<String>,
    /// `memberAddress`: where other members reach `listenPort` of this very process, with `enableControllerMode`;
    /// `host:port`. Default: at `podIP`, or the address it listens on, and only without those at `brokerIP1`.
    pub member_address: Option<String>,
    /// `haSendHeartbeatInterval`: ms after which a side that has nothing to say says so. Default 5000, 10 to 600000.
    pub heartbeat: Duration,
    /// `haHousekeepingInterval`: ms after which a silent peer is given up. Default 20000, 20 to 3600000, more than
    /// `haSendHeartbeatInterval`.
    pub housekeeping: Duration,
    /// `haTransferBatchSize`: bytes sent to a slave at once. Default 256KiB, 4KiB to 1MiB.
    pub transfer_bytes: usize,
    /// `maxHaConnections`: slaves connected at once; further ones are turned away. Default 16, 1 to 1024.
    pub max_connections: usize,
    /// `offsetReplicationInterval`: ms after which a master puts changed consumer offsets, and a checkpoint of popped
    /// messages, into its log. Default 1000, 10 to 600000.
    pub offset_interval: Duration,
}

/// Bounds of connections.
#[derive(Debug, Clone, PartialEq)]
pub struct ConnectionLimits {
    /// `maxConnections`: connections of clients open at once. Default 20000, 1 to 1000000.
    pub max_connections: usize,
    /// `openFilesReserve`: files that clients leave free for the store, where the system allows few. Default 256, 16 to
    /// 1000000, but never more than half of what is allowed.
    pub open_files_reserve: usize,
    /// `proxyProtocolFrom`: load balancers that may say by a PROXY header for whom a connection is: networks and
    /// addresses separated by `,`, or `none`. Default: this host and all private networks.
    pub proxy_protocol_from: Networks,
    /// `serverChannelMaxIdleTimeSeconds`: Default 120, 1 to 86400.
    pub idle: Duration,
    /// `frameTimeoutMillis`: a frame that has begun must be complete after so long. Default 60000, 100 to 3600000.
    pub frame: Duration,
    /// `writeTimeoutMillis`: a peer that takes nothing of an answer for so long is closed. Default 60000, 100 to
    /// 3600000.
    pub write: Duration,
    /// `maxBufferedBytes`: bytes of incomplete frames and untaken answers over all connections. Default 256MiB, 16MiB to 1TiB.
    pub buffered: u64,
    /// `maxUnansweredBytes`: bytes of answers of one connection before it reads on. Default 1MiB, 1KiB to 1GiB.
    pub unanswered: u64,
}

impl Config {
    /// Parses the settings. For duplicate keys, the last value counts.
    ///
    /// # Errors
    /// Every invalid setting, each with its allowed values. The process should not start.
    pub fn from_properties(pairs: &[(String, String)]) -> Result<Self, ConfigErrors> {
        let mut read = Reader::new(pairs);
        let hour_ms = 3_600_000;
        let ip = |text: &str| text.parse::<IpAddr>().ok();
        let bind_address = read.parsed("bindAddress", IpAddr::from([0, 0, 0, 0]), "an IP address", ip);
        let hours = |text: &str| {
            text.split(';').map(|h| h.trim().parse().ok().filter(|h| *h < 24)).collect::<Option<Vec<u8>>>()
        };
        let mut config = Self {
            cluster: read.text("brokerClusterName", "DefaultCluster"),
            name: read.optional("brokerName").unwrap_or_else(host_name),
            id: read.number("brokerId", 0, 0..=i64::MAX),
            bind_address,
            listen_port: read.number("listenPort", 10911, 1026..=u16::MAX),
            pod_ip: read.parsed("podIP", None, "an IP address", |text| ip(text).map(Some)),
            register_period: read.duration(
                "registerNameServerPeriod",
                Unit::Milliseconds,
                30_000,
                10_000..=60_000,
            ),
            secure_port: read.number("secureListenPort", 0, 0..=u16::MAX),
            tls: daemon::tls::Config::read(&mut read),
            access: daemon::access::Settings::read(&mut read),
            health_port: read.number("healthPort", 0, 0..=u16::MAX),
            admin_port: read.number("adminPort", 0, 0..=u16::MAX),
            admin_token_file: read.optional("adminTokenFile").map(PathBuf::from),
            store_dir: read.optional("storePathRootDir").map_or_else(default_store_dir, PathBuf::from),
            max_unflushed_bytes: read.bytes("maxUnflushedBytes", 256 << 20, 1 << 20..=64 << 30),
            max_topics: read.number("maxTopics", 400_000, 100..=1_000_000),
            max_groups: read.number("maxConsumerGroups", 200_000, 100..=500_000),
            max_offsets: read.number("maxConsumerOffsets", 4_000_000, 100..=10_000_000),
            max_relayed: read.number("maxRelayed", 10_000, 1..=1_000_000),
            max_unanswered_sends: read.number("maxUnansweredSends", 8192, 1..=1_000_000),
            segment_bytes: read.bytes("mappedFileSizeCommitLog", 1 << 30, 64 << 10..=1 << 30),
            prewrite_bytes: read.bytes("flushPrewriteBytes", 1 << 20, 0..=16 << 20),
            scrub_bytes_per_second: read.bytes("scrubBytesPerSecond", 8 << 20, 0..=1 << 30),
            start_without_repair: read.boolean("startWithoutRepair", false),
            page_cache_keep_bytes: read.bytes("pageCacheKeepBytes", 128 << 20, 0..=64 << 30),
            cache_bytes: read.bytes("tailCacheBytes", 64 << 20, 1 << 20..=64 << 30),
            space_bytes: read.bytes("storeSpaceBytes", 0, 0..=1 << 60),
            max_message_size: read.bytes("maxMessageSize", 4 << 20, 1 << 10..=15 << 20) as usize,
            delete_when: read.parsed(
                "deleteWhen",
                vec![4],
                "hours of the day, 00 to 23, separated by ;",
                hours,
            ),
            default_queues: read.number("defaultTopicQueueNums", 8, 1..=1024),
            long_polling: read.boolean("longPollingEnable", true),
            max_pull_messages: read.number("maxTransferCountOnMessageInMemory", 32, 1..=1024),
            max_pull_bytes: read.bytes("maxTransferBytesOnMessageInMemory", 256 << 10, 4 << 10..=16 << 20)
                as usize,
            max_parked_pulls: read.number("maxParkedPulls", 100_000, 1..=10_000_000),
            pop: PopConfig::read(&mut read),
            in_memory_ratio: read.number("accessMessageInMemoryMaxRatio", 40, 10..=90),
            offset_interval: read.duration(
                "flushConsumerOffsetInterval",
                Unit::Milliseconds,
                5_000,
                100..=600_000,
            ),
            client_expiry: read.duration(
                "channelExpiredTimeout",
                Unit::Milliseconds,
                120_000,
                1_000..=hour_ms,
            ),
            max_lite_topics: read.number("maxLmqConsumeQueueNum", 20_000, 1..=65_536),
            max_lite_subscriptions: read.number("maxLiteSubscriptionCount", 100_000, 1..=10_000_000),
            lite_subscription_timeout: read.duration(
                "liteSubscriptionCheckTimeoutMills",
                Unit::Milliseconds,
                180_000,
                1_000..=hour_ms,
            ),
            region: read.text("regionId", "DefaultRegion"),
            delay_levels: read.parsed(
                "messageDelayLevel",
                DelayLevels::default(),
                DelayLevels::ALLOWED,
                DelayLevels::parse,
            ),
            property_filter: read.boolean("enablePropertyFilter", true),
            transactions: TransactionConfig::read(&mut read),
            timers: TimerConfig::read(&mut read),
            trace_topic: read.boolean("traceTopicEnable", true),
            drain_timeout: read.duration("drainTimeoutMillis", Unit::Milliseconds, 10_000, 0..=600_000),
            write_grace: read.duration("writeGraceMillis", Unit::Milliseconds, 60_000, 0..=600_000),
            ha: HaConfig::read(&mut read),
            live: LiveSettings::read(&mut read),
            limits: ConnectionLimits::read(&mut read),
            log_format: read.choice("logFormat", LogFormat::Text, LOG_FORMATS),
            unknown: Vec::new(),
        };
        for (key, allowed) in PROMISES_NOT_KEPT {
            if read.boolean(key, false) {
                read.reject(key, allowed);
            }
        }
        if config.live.elected && u32::try_from(config.id).is_err() {
            read.reject("brokerId", "the member's number in its group, from 0 on, with enableControllerMode");
        }
        if !config.live.elected && config.live.is_slave() && config.id == 0 {
            read.reject("brokerId", "1 or more with brokerRole=SLAVE; 0 is the master's");
        }
        if !config.live.is_slave() && config.id != 0 {
            read.reject("brokerId", "0 unless brokerRole=SLAVE");
        }
        if config.ha.listen_port == 0 {
            config.ha.listen_port = config.listen_port.wrapping_add(1);
        }
        if [0, config.listen_port, config.listen_port - 2].contains(&config.ha.listen_port) {
            read.reject(
                "haListenPort",
                "a port that is neither listenPort nor two below it; its default is listenPort plus 1",
            );
        }
        if config.admin_port > 0 && config.admin_token_file.is_none() {
            read.reject("adminTokenFile", "the path of a file with a token, with adminPort");
        }
        if config.ha.housekeeping <= config.ha.heartbeat {
            read.reject("haHousekeepingInterval", "more than haSendHeartbeatInterval");
        }
        if config.max_record_bytes() as u64 + 8 > config.segment_bytes {
            read.reject("mappedFileSizeCommitLog", "maxMessageSize plus 64 KiB and 8 bytes at least");
        }
        config.unknown = read.finish()?;
        Ok(config)
    }

    /// Returns the maximum size of a record in bytes.
    pub fn max_record_bytes(&self) -> usize {
        self.max_message_size + (64 << 10)
    }

    /// Returns the settings of the store.
    pub fn store(&self) -> StoreConfig {
        StoreConfig {
            segment_bytes: self.segment_bytes,
            max_record_bytes: self.max_record_bytes(),
            prewrite_bytes: self.prewrite_bytes,
            page_cache_keep_bytes: self.page_cache_keep_bytes,
            cache_bytes: self.cache_bytes as usize,
            flush_interval: self.live.flush_interval,
            space_bytes: Some(self.space_bytes).filter(|bytes| *bytes > 0),
            retention: self.live.retention(&self.delete_when),
            clock: crate::clock::now_ms,
            ..StoreConfig::new(&self.store_dir)
        }
    }

    /// Returns the settings for the master side of replication.
    pub fn master_config(&self) -> MasterConfig {
        MasterConfig {
            max_transfer_bytes: self.ha.transfer_bytes,
            elected: self.live.elected,
            heartbeat: if self.live.elected { ELECTED_HEARTBEAT } else { self.ha.heartbeat },
            housekeeping: self.ha.housekeeping,
            max_slaves: self.ha.max_connections,
            max_lag: self.live.max_slave_lag,
            required_acks: self.live.required_acks(),
            catch_up_bytes_per_second: self.live.catch_up_bytes_per_second,
        }
    }

    /// Returns the connection limits for the server.
    pub fn limits(&self) -> Limits {
        Limits {
            max_connections: self.limits.max_connections,
            open_files_reserve: self.limits.open_files_reserve,
            proxy_protocol_from: self.limits.proxy_protocol_from.clone(),
            idle_timeout: self.limits.idle,
            frame_timeout: self.limits.frame,
            write_timeout: self.limits.write,
            max_buffered_bytes: self.limits.buffered as usize,
            max_unanswered_bytes: self.limits.unanswered as usize,
            // The sends of one read share a write, a flush and a replication round trip.
            read_buffer: 256 * 1024,
        }
    }
}

impl TimerConfig {
    /// The highest `timerMaxDelaySec`.
    pub const LONGEST: Duration = Duration::from_secs(366 * 86_400);

    fn read(read: &mut Reader<'_>) -> Self {
        Self {
            enabled: read.boolean("timerWheelEnable", true),
            recall: read.boolean("recallMessageEnable", true),
            max_delay: read.duration(
                "timerMaxDelaySec",
                Unit::Seconds,
                40 * 86_400,
                1..=Self::LONGEST.as_secs(),
            ),
            max_pending_percent: read.number("timerMaxPendingRatio", 25, 1..=50),
            entries_in_memory: read.number("timerEntriesInMemory", 32_768, 256..=1_048_576),
        }
    }
}

impl TransactionConfig {
    fn read(read: &mut Reader<'_>) -> Self {
        let (ms, hour_ms) = (Unit::Milliseconds, 3_600_000);
        Self {
            timeout: read.duration("transactionTimeOut", ms, 6_000, 1..=hour_ms),
            check_interval: read.duration("transactionCheckInterval", ms, 30_000, 10..=hour_ms),
            check_max: read.number("transactionCheckMax", 15, 1..=1_000),
            check_rate: read.number("transactionCheckRate", 1_000, 1..=1_000_000),
        }
    }
}

impl HaConfig {
    fn read(read: &mut Reader<'_>) -> Self {
        let minutes_ms = 600_000;
        let [master_address, address, member_address] = ["haMasterAddress", "haAddress", "memberAddress"]
            .map(|key| {
                let address = read.optional(key);
                if address.as_deref().is_some_and(|text| !is_address(text)) {
                    read.refuse(key, "host:port");
                }
                address
            });
        Self {
            listen_port: read.number("haListenPort", 0, 0..=u16::MAX),
            master_address,
            address,
            member_address,
            heartbeat: read.duration("haSendHeartbeatInterval", Unit::Milliseconds, 5_000, 10..=minutes_ms),
            housekeeping: read.duration(
                "haHousekeepingInterval",
                Unit::Milliseconds,
                20_000,
                20..=6 * minutes_ms,
            ),
            transfer_bytes: read.bytes("haTransferBatchSize", 256 << 10, 4 << 10..=1 << 20) as usize,
            max_connections: read.number("maxHaConnections", 16, 1..=1024),
            offset_interval: read.duration(
                "offsetReplicationInterval",
                Unit::Milliseconds,
                1_000,
                10..=minutes_ms,
            ),
        }
    }
}

impl ConnectionLimits {
    fn read(read: &mut Reader<'_>) -> Self {
        let hour_ms = 3_600_000;
        Self {
            max_connections: read.number("maxConnections", 20_000, 1..=1_000_000),
            open_files_reserve: read.number("openFilesReserve", 256, 16..=1_000_000),
            proxy_protocol_from: read.parsed(
                "proxyProtocolFrom",
                Networks::private(),
                &NotNetworks.to_string(),
                |text| text.parse().ok(),
            ),
            idle: read.duration("serverChannelMaxIdleTimeSeconds", Unit::Seconds, 120, 1..=86_400),
            frame: read.duration("frameTimeoutMillis", Unit::Milliseconds, 60_000, 100..=hour_ms),
            write: read.duration("writeTimeoutMillis", Unit::Milliseconds, 60_000, 100..=hour_ms),
            buffered: read.bytes("maxBufferedBytes", 256 << 20, 16 << 20..=1 << 40),
            unanswered: read.bytes("maxUnansweredBytes", 1 << 20, 1 << 10..=1 << 30),
        }
    }
}

fn host_name() -> String {
    std::fs::read_to_string("/proc/sys/kernel/hostname")
        .map_or_else(|_| "broker".to_owned(), |n| n.trim().to_owned())
}

fn default_store_dir() -> PathBuf {
    std::env::var_os("HOME").map_or_else(|| PathBuf::from("."), PathBuf::from).join("store")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &[(&str, &str)]) -> Result<Config, ConfigErrors> {
        Config::from_properties(&text.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect::<Vec<_>>())
    }

    #[test]
    fn every_invalid_setting_is_reported_with_allowed_values() {
        let text = read(&[
            ("brokerRole", "SLAVE"),
            ("haMasterAddress", "master"),
            ("haListenPort", "10909"),
            ("haSendHeartbeatInterval", "20000"),
            ("registerNameServerPeriod", "80"),
            ("flushDiskType", "SOMETIMES"),
            ("brokerIP1", "localhost"),
            ("deleteWhen", "24"),
            ("mappedFileSizeCommitLog", "1MiB"),
        ])
        .unwrap_err()
        .to_string();
        for part in [
            "brokerId is missing: allowed is 1 or more with brokerRole=SLAVE",
            "haMasterAddress=master: allowed is host:port",
            "haListenPort=10909: allowed is a port that is neither listenPort nor two below it",
            "haHousekeepingInterval is missing: allowed is more than haSendHeartbeatInterval",
            "registerNameServerPeriod",
            "SOMETIMES",
            "localhost",
            "deleteWhen",
            "mappedFileSizeCommitLog",
        ] {
            assert!(text.contains(part), "{part} in {text}");
        }
    }

    #[test]
    fn acl_1_and_dledger_are_rejected() {
        assert!(read(&[("aclEnable", "true")]).unwrap_err().to_string().contains("gantry access import"));
        assert_eq!(read(&[("authenticationEnabled", "true")]).unwrap().access.mode, access::Mode::Enforce);
        for (key, _) in UNSUPPORTED_SETTINGS {
            let error = read(&[(key, "true")]).unwrap_err().to_string();
            assert!(error.starts_with(&format!("{key}=true: allowed is false: there is no ")), "{error}");
            assert_eq!(read(&[(key, "false")]).unwrap().unknown, []);
        }
    }

    #[test]
    fn only_slaves_have_nonzero_ids() {
        let slave = read(&[("brokerRole", "SLAVE"), ("brokerId", "2")]).unwrap();
        assert!(slave.live.is_slave());
        for role in ["ASYNC_MASTER", "SYNC_MASTER"] {
            let error = read(&[("brokerRole", role), ("brokerId", "2")]).unwrap_err().to_string();
            assert!(error.contains("brokerId=2: allowed is 0 unless brokerRole=SLAVE"), "{error}");
        }
    }

    #[test]
    fn defaults_match_java_rocketmq() {
        let c = read(&[("namesrvAddr", "a:1;b:2")]).unwrap();
        assert_eq!(c.live.name_servers, ["a:1", "b:2"]);
        assert_eq!((c.listen_port, c.default_queues, c.max_message_size), (10911, 8, 4 << 20));
        assert_eq!((c.ha.listen_port, c.live.in_sync_replicas, c.live.slave_read), (10912, 1, false));
        assert_eq!(c.store().retention, store::retention::RetentionPolicy::default());
    }
}
