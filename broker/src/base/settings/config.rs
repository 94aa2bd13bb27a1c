//! The settings of a broker as typed values. Defaults, ranges and descriptions are in [`settings::broker`].

mod text;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use daemon::logs::LogFormat;
use daemon::memory;
use daemon::startup::cpus_up_to;
use remoting::networks::ParseNetworksError;
use remoting::{Limits, Networks};
use replication::MasterConfig;
use settings::{
    Binding, ConfigErrors, Custom, Parsed, Reader, Setting, Text, UnknownKey, broker as key, config_struct,
    unprinted,
};
use store::StoreConfig;

use crate::base::clock;
use crate::base::settings::delay_levels::DelayLevels;
use crate::base::settings::live_values::{LiveSettings, is_address};
use crate::base::settings::pop::PopConfig;

/// Java broker settings for guarantees that Gantry does not provide. Users who enable one rely on it, so it is rejected
/// instead of being reported as unknown.
const UNSUPPORTED_SETTINGS: [(&str, &str); 1] = [(
    "enableDLegerCommitLog",
    "false: there is no DLedger; for failover, set enableControllerMode and controllerAddr",
)];

/// Apache RocketMQ's setting for the directory of the commit log, which Gantry cannot move.
const COMMIT_LOG_KEY: &str = "storePathCommitLog";

/// Heartbeat interval of the replication stream in controller mode. Reads from slaves lag by up to this much.
pub const ELECTED_HEARTBEAT: Duration = Duration::from_millis(100);

config_struct! {
    /// All settings of a broker. Those in `live` can be changed at runtime; the rest need a restart.
    #[derive(Debug, Clone, PartialEq)]
    pub struct Config {
        pub bind_address: IpAddr = key::bindAddress,
        pub cluster: String = key::brokerClusterName,
        pub name: String = key::brokerName.text_or(host_name),
        pub id: i64 = Custom { read: read_id, print: |id| key::brokerId.print(id) },
        pub listen_port: u16 = key::listenPort,
        pub pod_ip: Option<IpAddr> = key::podIP,
        pub pod_name: Option<String> = key::podName,
        pub register_period: Duration = key::registerNameServerPeriod,
        pub worker_threads: usize = key::workerThreads.with_default(cpus_up_to(key::workerThreads.default)),
        pub secure_port: u16 = key::secureListenPort,
        /// `tls.*`: modes and certificates.
        pub tls: daemon::tls::Config = unprinted(daemon::tls::Config::read),
        /// `acl*`, `innerUserFile`, `superUserFile`: access control.
        pub access: daemon::access::Settings = unprinted(daemon::access::Settings::read),
        pub health_port: u16 = key::healthPort,
        pub admin_port: u16 = key::adminPort,
        pub admin_token_file: Option<PathBuf> = key::adminTokenFile,
        pub store_dir: PathBuf = key::storePathRootDir.path_or(default_store_dir),
        pub max_unflushed_bytes: u64 = key::maxUnflushedBytes,
        pub max_topics: usize = key::maxTopics,
        pub max_groups: usize = key::maxConsumerGroups,
        pub max_offsets: usize = key::maxConsumerOffsets,
        pub max_queues: usize = key::maxTotalQueues,
        pub max_attribute_bytes: usize = key::maxAttributeBytes.within(memory::ATTRIBUTES, memory::available()),
        pub max_client_state_bytes: usize = key::maxClientStateBytes.within(memory::CLIENT_STATE, memory::available()),
        pub max_relayed: usize = key::maxRelayed,
        pub max_pending_sends: usize = key::maxUnansweredSends,
        pub segment_bytes: u64 = key::mappedFileSizeCommitLog,
        pub prewrite_bytes: u64 = key::flushPrewriteBytes,
        pub scrub_bytes_per_second: u64 = key::scrubBytesPerSecond,
        pub start_without_repair: bool = key::startWithoutRepair,
        pub page_cache_keep_bytes: u64 = key::pageCacheKeepBytes,
        pub cache_bytes: u64 = key::tailCacheBytes.within(memory::TAIL_CACHE, memory::available()),
        pub space_bytes: u64 = key::storeSpaceBytes,
        pub max_message_size: usize = key::maxMessageSize,
        pub delete_when: Vec<u8> = key::deleteWhen.parsed(HOURS, parse_hours, |hours| print_hours(hours)),
        pub default_queues: i32 = key::defaultTopicQueueNums,
        pub long_polling: bool = key::longPollingEnable,
        pub max_pull_messages: usize = key::maxTransferCountOnMessageInMemory,
        pub max_pull_bytes: usize = key::maxTransferBytesOnMessageInMemory,
        pub archive_cache_bytes: usize = key::archiveCacheBytes.within(memory::ARCHIVE_CACHE, memory::available()),
        pub archive_fetches: usize = key::archiveFetches,
        pub max_suspended_pulls: usize = key::maxParkedPulls,
        pub pop: PopConfig = PopConfig::FIELDS,
        pub in_memory_ratio: u8 = key::accessMessageInMemoryMaxRatio,
        pub new_topic_time: Duration = key::newTopicMillis,
        pub offset_interval: Duration = key::flushConsumerOffsetInterval,
        pub client_expiry: Duration = key::channelExpiredTimeout,
        pub max_lite_topics: usize = key::maxLmqConsumeQueueNum,
        pub max_lite_subscriptions: usize = key::maxLiteSubscriptionCount,
        pub lite_subscription_timeout: Duration = key::liteSubscriptionCheckTimeoutMills,
        pub region: String = key::regionId,
        pub delay_levels: DelayLevels =
            key::messageDelayLevel.parsed(DelayLevels::ALLOWED, DelayLevels::parse, DelayLevels::to_string),
        pub property_filter: bool = key::enablePropertyFilter,
        pub transactions: TransactionConfig = TransactionConfig::FIELDS,
        pub timers: TimerConfig = TimerConfig::FIELDS,
        pub trace_topic: bool = key::traceTopicEnable,
        pub drain_timeout: Duration = key::drainTimeoutMillis,
        pub write_grace: Duration = key::writeGraceMillis,
        pub ha: HaConfig = HaConfig::FIELDS,
        /// Initial values of the settings that can change at runtime.
        pub live: LiveSettings = Custom { read: LiveSettings::read, ..LiveSettings::FIELDS },
        pub limits: ConnectionLimits = ConnectionLimits::FIELDS,
        pub dead_peer_timeout: Duration = key::deadPeerTimeoutSeconds,
        pub log_format: LogFormat = key::logFormat.variants(LogFormat::ALL),
        /// Keys that were provided but are not known settings.
        pub unknown: Vec<UnknownKey> = unprinted(|_| Vec::new()),
    }
}

config_struct! {
    /// Settings for timer messages. See "Delay levels and timers" in docs/internals/protocol.md.
    #[derive(Debug, Clone, PartialEq)]
    pub struct TimerConfig {
        pub enabled: bool = key::timerWheelEnable,
        pub recall: bool = key::recallMessageEnable,
        pub max_delay: Duration = key::timerMaxDelaySec,
        pub max_pending_percent: u64 = key::timerMaxPendingRatio,
        pub entries_in_memory: u64 = key::timerEntriesInMemory,
    }
}

config_struct! {
    /// Timing of transaction checks. See "Transactions" in docs/internals/protocol.md.
    #[derive(Debug, Clone, PartialEq)]
    pub struct TransactionConfig {
        pub timeout: Duration = key::transactionTimeOut,
        pub check_interval: Duration = key::transactionCheckInterval,
        pub check_max: usize = key::transactionCheckMax,
        pub check_rate: usize = key::transactionCheckRate,
    }
}

config_struct! {
    /// Settings for replication between a master and its slaves. See "Stream" in docs/internals/protocol.md.
    #[derive(Debug, Clone, PartialEq)]
    pub struct HaConfig {
        pub master_address: Option<String> = address(key::haMasterAddress),
        pub address: Option<String> = address(key::haAddress),
        pub member_address: Option<String> = address(key::memberAddress),
        pub listen_port: u16 = key::haListenPort,
        pub heartbeat: Duration = key::haSendHeartbeatInterval,
        pub housekeeping: Duration = key::haHousekeepingInterval,
        pub transfer_bytes: usize = key::haTransferBatchSize,
        pub max_connections: usize = key::maxHaConnections,
        pub offset_interval: Duration = key::offsetReplicationInterval,
    }
}

config_struct! {
    /// Limits and timeouts of client connections.
    #[derive(Debug, Clone, PartialEq)]
    pub struct ConnectionLimits {
        pub max_connections: usize = key::maxConnections,
        pub open_files_reserve: usize = key::openFilesReserve,
        pub proxy_protocol_from: Networks = key::proxyProtocolFrom
            .parsed(ParseNetworksError, |text| text.parse().ok(), Networks::to_string)
            .or(Networks::private),
        pub idle: Duration = key::serverChannelMaxIdleTimeSeconds,
        pub frame: Duration = key::frameTimeoutMillis,
        pub write: Duration = key::writeTimeoutMillis,
        pub buffered: u64 = key::maxBufferedBytes.within(memory::BUFFERS, memory::available()),
        pub unanswered: u64 = key::maxUnansweredBytes,
    }
}

impl Config {
    /// Parses the settings. For duplicate keys, the last value counts.
    ///
    /// # Errors
    /// Every invalid setting, each with its allowed values. The process should not start.
    pub fn from_properties(pairs: &[(String, String)]) -> Result<Self, ConfigErrors> {
        let mut read = Reader::new(pairs);
        let mut config = Self::FIELDS.read(&mut read);
        for (key, allowed) in UNSUPPORTED_SETTINGS {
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
        if (1..config.max_record_bytes() as u64 + 8).contains(&config.segment_bytes) {
            read.reject("mappedFileSizeCommitLog", "maxMessageSize plus 64 KiB and 8 bytes at least");
        }

        config.unknown = read.finish()?;
        // Most files name the directory that the commit log has anyway.
        let commit_log = Reader::new(pairs).optional(COMMIT_LOG_KEY).map(PathBuf::from);
        if commit_log == Some(config.store_dir.join("commitlog")) {
            config.unknown.retain(|unknown| unknown.key != COMMIT_LOG_KEY);
        }
        Ok(config)
    }

    /// Returns `workerThreads` without checking the other settings. An invalid value yields the default.
    pub fn worker_threads_in(pairs: &[(String, String)]) -> usize {
        Self::FIELDS.read(&mut Reader::new(pairs)).worker_threads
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
            clock: clock::now_ms,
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
            max_split_bytes: memory::bytes(&memory::SPLIT_RESPONSES),
            max_unanswered_bytes: self.limits.unanswered as usize,
            // The sends of one read share a write, a flush and a replication round trip.
            read_buffer: 256 * 1024,
        }
    }
}

impl TimerConfig {
    /// Upper bound for `timerMaxDelaySec`.
    pub const MAX_DELAY: Duration = Duration::from_secs(key::MAX_TIMER_DELAY_SECS);
}

/// Apache RocketMQ's files for controller mode have `brokerId=-1`, because its controllers assign the ids.
fn read_id(read: &mut Reader<'_>) -> i64 {
    if read.optional(key::brokerId.name).is_some_and(|id| id == "-1") {
        let allowed =
            "0 or more; with enableControllerMode, number the replicas of a broker group 0, 1, 2 and so on";
        read.reject(key::brokerId.name, allowed);
        return 0;
    }
    key::brokerId.read(read)
}

fn address(setting: Setting<Text>) -> Parsed<Option<String>> {
    let parse = |text: &str| is_address(text).then(|| Some(text.to_owned()));
    setting.parsed("host:port", parse, |address| address.clone().unwrap_or_default())
}

const HOURS: &str = "hours of the day, 00 to 23, separated by ;";

fn parse_hours(text: &str) -> Option<Vec<u8>> {
    text.split(';').map(|h| h.trim().parse().ok().filter(|h| *h < 24)).collect()
}

fn print_hours(hours: &[u8]) -> String {
    hours.iter().map(|hour| format!("{hour:02}")).collect::<Vec<_>>().join(";")
}

fn host_name() -> String {
    daemon::addresses::host_name().unwrap_or_else(|| "broker".to_owned())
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
            ("brokerIP1", "localhost:10911"),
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
    fn a_commit_log_path_is_reported_only_if_it_is_not_the_one_in_use() {
        for (path, reported) in [("/store/commitlog/", 0), ("/fast/commitlog", 1)] {
            let config = read(&[("storePathRootDir", "/store"), ("storePathCommitLog", path)]).unwrap();
            assert_eq!(config.unknown.len(), reported, "{path}");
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
        let keeps_unread =
            store::retention::RetentionPolicy { deletes_unexpired: false, ..Default::default() };
        assert_eq!(c.store().retention, keeps_unread);
    }
}
