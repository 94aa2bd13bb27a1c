//! Validates the `config` maps of brokers, name servers, proxies and gateways against the tables in `settings`.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::nearest::nearest;
use crate::null_keys::UNKNOWN;
use crate::problem::{Problem, Problems, Reason, child};
use crate::units::ByteSize;

use KeyClass::{Field, Forbidden, Immutable, Live, Restart, Unsupported};
use ValueForm::{Bytes, Delays, Flag, HoursOfDay, Networks, Number, Text, Word};

const MOST_ENTRIES: usize = 128;

/// What a key of a `config` map does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyClass {
    /// A running member takes it over.
    Live(ValueForm),
    /// It holds from the member's next start.
    Restart(ValueForm),
    /// It is fixed when the member's storage is created.
    Immutable(ValueForm),
    /// The runner sets it, because it follows from who the member is and where it runs.
    Forbidden,
    /// A field of the manifest sets it.
    Field(&'static str),
    /// RocketMQ knows it; its feature does not exist here yet.
    Unsupported(&'static str),
}

impl KeyClass {
    /// Returns what the value of a key looks like that can be set.
    pub fn form(self) -> Option<ValueForm> {
        match self {
            Live(form) | Restart(form) | Immutable(form) => Some(form),
            Forbidden | Field(_) | Unsupported(_) => None,
        }
    }
}

/// What the value of a key looks like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueForm {
    Flag,
    /// A whole number between the two, both included.
    Number(i64, i64),
    /// An amount of bytes between the two, both included: `65536`, `64KiB`, `1GiB`.
    Bytes(u64, u64),
    Text,
    /// One of these words.
    Word(&'static [&'static str]),
    /// Hours of the day as RocketMQ writes them, such as `04` or `04;16`.
    HoursOfDay,
    /// Networks and addresses separated by `,`, or `none`.
    Networks,
    /// Delays separated by spaces, such as `1s 10m 2h 1d`.
    Delays,
}

/// A key and its class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConfigKey {
    pub name: &'static str,
    pub class: KeyClass,
}

const fn key(name: &'static str, class: KeyClass) -> ConfigKey {
    ConfigKey { name, class }
}

/// The keys of `spec.nameServers.config`.
pub const NAME_SERVER_KEYS: &[ConfigKey] = &[
    key("aclDefaultPolicy", Field("spec.acl")),
    key("aclFile", Field("spec.acl")),
    key("aclMode", Field("spec.acl")),
    key("bindAddress", Forbidden),
    key("configBlackList", Restart(Text)),
    key("configStorePath", Forbidden),
    key("deleteTopicWithBrokerRegistration", Live(Flag)),
    key("enableAllTopicList", Live(Flag)),
    key("enableTopicList", Live(Flag)),
    key("frameTimeoutMillis", Restart(Number(100, 3_600_000))),
    key("healthPort", Forbidden),
    key("innerUserFile", Field("spec.acl")),
    key("kvConfigPath", Forbidden),
    key("kvConfigWaitMillis", Restart(Number(0, 60_000))),
    key("listenPort", Forbidden),
    key("listenerPorts", Forbidden),
    key("logFormat", Field("spec.logging.format")),
    key("logLevel", Field("spec.logging.level")),
    key("maxBufferedBytes", Restart(Bytes(16 << 20, 1 << 40))),
    key("maxConnections", Restart(Number(1, 1_000_000))),
    key("maxUnansweredBytes", Restart(Bytes(1 << 10, 1 << 30))),
    key("namesrvAddr", Forbidden),
    key("needWaitForService", Live(Flag)),
    key("notifyMinBrokerIdChanged", Live(Flag)),
    key("openFilesReserve", Restart(Number(16, 1_000_000))),
    key("orderMessageEnable", Live(Flag)),
    key("proxyProtocolFrom", Restart(Networks)),
    key("returnOrderTopicConfigToBroker", Live(Flag)),
    key("scanNotActiveBrokerInterval", Restart(Number(10, 3_600_000))),
    key("serverChannelMaxIdleTimeSeconds", Restart(Number(1, 86_400))),
    key("superUserFile", Field("spec.acl")),
    key("supportActingMaster", Live(Flag)),
    key("waitSecondsForService", Live(Number(0, 3_600))),
    key("warmUpMillis", Field("spec.nameServers.warmUp")),
    key("writeTimeoutMillis", Restart(Number(100, 3_600_000))),
];

/// The keys of `spec.brokers.config`.
pub const BROKER_KEYS: &[ConfigKey] = &[
    key("accessMessageInMemoryMaxRatio", Restart(Number(10, 90))),
    key("adminPort", Forbidden),
    key("adminTokenFile", Forbidden),
    key("allAckInSyncStateSet", Field("spec.brokers.replication.allAckInSyncStateSet")),
    key("autoCreateSubscriptionGroup", Field("spec.brokers.autoCreateConsumerGroups")),
    key("autoCreateTopicEnable", Field("spec.brokers.autoCreateTopics")),
    key("bindAddress", Forbidden),
    key("brokerClusterName", Field("spec.clusterName")),
    key("brokerIP1", Field("spec.listeners")),
    key("brokerIP2", Forbidden),
    key("brokerId", Forbidden),
    key("brokerName", Field("spec.brokers.groupNameTemplate")),
    key("brokerPermission", Forbidden),
    key("brokerRole", Field("spec.brokers.replication.mode")),
    key("channelExpiredTimeout", Restart(Number(1_000, 3_600_000))),
    key("configRevision", Forbidden),
    key("controllerAddr", Forbidden),
    key("defaultMessageRequestMode", Restart(Word(&["PULL", "POP"]))),
    key("defaultTopicQueueNums", Restart(Number(1, 1_024))),
    key("deleteWhen", Restart(HoursOfDay)),
    key("diskMaxUsedSpaceRatio", Field("spec.brokers.storage.diskFullPercent")),
    key("diskSpaceCleanForciblyRatio", Field("spec.brokers.storage.diskFullPercent")),
    key("diskSpaceWarningLevelRatio", Field("spec.brokers.storage.diskFullPercent")),
    key("drainTimeoutMillis", Restart(Number(0, 600_000))),
    key("enableControllerMode", Field("spec.brokers.replication.mode")),
    key("enablePropertyFilter", Restart(Flag)),
    key("enableRetryTopicV2", Restart(Flag)),
    key("expectedStoreId", Forbidden),
    key("externalListener", Field("spec.nameServers.externalListener")),
    key("externalNamesrvAddr", Field("spec.nameServers.external")),
    key("externalPermission", Field("spec.nameServers.externalAccess")),
    key("fileReservedTime", Field("spec.brokers.storage.fileReservedTime")),
    key("flushConsumerOffsetInterval", Restart(Number(100, 600_000))),
    key("flushDiskType", Field("spec.brokers.flush.mode")),
    key("flushIntervalCommitLog", Field("spec.brokers.flush.interval")),
    key("flushPrewriteBytes", Restart(Bytes(0, 16 << 20))),
    key("frameTimeoutMillis", Restart(Number(100, 3_600_000))),
    key("haAddress", Forbidden),
    key("haCatchUpBytesPerSecond", Field("spec.brokers.replication.catchUpBytesPerSecond")),
    key("haHousekeepingInterval", Restart(Number(20, 3_600_000))),
    key("haListenPort", Forbidden),
    key("haMasterAddress", Forbidden),
    key("haMaxTimeSlaveNotCatchup", Field("spec.brokers.replication.maxSlaveLag")),
    key("haSendHeartbeatInterval", Restart(Number(10, 600_000))),
    key("haTransferBatchSize", Restart(Bytes(4 << 10, 1 << 20))),
    key("healthPort", Forbidden),
    key("inSyncReplicas", Field("spec.brokers.replication.requiredAcks")),
    key("listenPort", Field("spec.listeners")),
    key("listeners", Forbidden),
    key("litePullMessageEnable", Unsupported("lite pull has no switch")),
    key("liteSubscriptionCheckTimeoutMills", Restart(Number(1_000, 3_600_000))),
    key("logFormat", Field("spec.logging.format")),
    key("logLevel", Field("spec.logging.level")),
    key("longPollingEnable", Restart(Flag)),
    key("mappedFileSizeCommitLog", Immutable(Bytes(128 << 10, 1 << 30))),
    key("maxBufferedBytes", Restart(Bytes(16 << 20, 1 << 40))),
    key("maxConnections", Restart(Number(1, 1_000_000))),
    key("maxConsumerGroups", Restart(Number(100, 500_000))),
    key("maxConsumerOffsets", Restart(Number(100, 10_000_000))),
    key("maxHaConnections", Restart(Number(1, 1_024))),
    key("maxLiteSubscriptionCount", Restart(Number(1, 10_000_000))),
    key("maxLmqConsumeQueueNum", Restart(Number(1, 65_536))),
    key("maxMessageSize", Restart(Bytes(1 << 10, 15 << 20))),
    key("maxParkedPulls", Restart(Number(1, 10_000_000))),
    key("maxPopInflightMessages", Restart(Number(1, 10_000_000))),
    key("maxPopPollingSize", Restart(Number(1, 10_000_000))),
    key("maxRelayed", Restart(Number(1, 1_000_000))),
    key("maxTopics", Restart(Number(100, 1_000_000))),
    key("maxTransferBytesOnMessageInMemory", Restart(Bytes(4 << 10, 16 << 20))),
    key("maxTransferCountOnMessageInMemory", Restart(Number(1, 1_024))),
    key("maxUnansweredBytes", Restart(Bytes(1 << 10, 1 << 30))),
    key("maxUnansweredSends", Restart(Number(1, 1_000_000))),
    key("maxUnflushedBytes", Restart(Bytes(1 << 20, 64 << 30))),
    key("memberAddress", Forbidden),
    key("messageDelayLevel", Restart(Delays)),
    key("minInSyncReplicas", Field("spec.brokers.replication.minInSyncReplicas")),
    key("namesrvAddr", Forbidden),
    key("offsetReplicationInterval", Restart(Number(10, 600_000))),
    key("openFilesReserve", Restart(Number(16, 1_000_000))),
    key("pageCacheKeepBytes", Restart(Bytes(0, 64 << 30))),
    key("podIP", Forbidden),
    key("popInflightMessageThreshold", Restart(Number(1, 1_000_000))),
    key("popPollingSize", Restart(Number(1, 1_000_000))),
    key("proxyProtocolFrom", Restart(Networks)),
    key("recallMessageEnable", Restart(Flag)),
    key("regionId", Restart(Text)),
    key("registerNameServerPeriod", Restart(Number(10_000, 60_000))),
    key("scrubBytesPerSecond", Restart(Bytes(0, 1 << 30))),
    key("secureListenPort", Forbidden),
    key("serverChannelMaxIdleTimeSeconds", Restart(Number(1, 86_400))),
    key("slaveReadEnable", Field("spec.brokers.slaveRead")),
    key("slaveTimeout", Live(Number(1, 60_000))),
    key("startWithoutRepair", Restart(Flag)),
    key("storePathCommitLog", Forbidden),
    key("storePathRootDir", Forbidden),
    key("storeSpaceBytes", Field("spec.brokers.storage.size")),
    key("syncFlushTimeout", Live(Number(1, 60_000))),
    key("tailCacheBytes", Restart(Bytes(1 << 20, 64 << 30))),
    key("timerEntriesInMemory", Restart(Number(256, 1_048_576))),
    key("timerMaxDelaySec", Restart(Number(1, 31_622_400))),
    key("timerMaxPendingRatio", Restart(Number(1, 50))),
    key("timerWheelEnable", Restart(Flag)),
    key("traceTopicEnable", Restart(Flag)),
    key("transactionCheckInterval", Restart(Number(10, 3_600_000))),
    key("transactionCheckMax", Restart(Number(1, 1_000))),
    key("transactionCheckRate", Restart(Number(1, 1_000_000))),
    key("transactionTimeOut", Restart(Number(1, 3_600_000))),
    key("writeGraceMillis", Restart(Number(0, 600_000))),
    key("writeTimeoutMillis", Restart(Number(100, 3_600_000))),
];

/// The keys of `spec.proxy.config`. The ranges of the two long polling times meet, so that any pair goes together.
pub const PROXY_KEYS: &[ConfigKey] = &[
    key("bindAddress", Forbidden),
    key("defaultInvisibleTimeMills", Restart(Number(1_000, 3_600_000))),
    key("enableTopicMessageTypeCheck", Restart(Flag)),
    key("grpcClientConsumerMaxLongPollingTimeoutMillis", Restart(Number(5_000, 60_000))),
    key("grpcClientConsumerMinLongPollingTimeoutMillis", Restart(Number(0, 5_000))),
    key("grpcMaxConcurrentCallsPerConnection", Restart(Number(1, 1_000_000))),
    key("grpcServerPort", Forbidden),
    key("healthPort", Forbidden),
    key("keepAliveMillis", Restart(Number(100, 3_600_000))),
    key("listenPort", Forbidden),
    key("logFormat", Field("spec.logging.format")),
    key("logLevel", Field("spec.logging.level")),
    key("maxBufferedBytes", Restart(Bytes(1 << 20, 1 << 40))),
    key("maxCachedNames", Restart(Number(1, 1_000_000))),
    key("maxClients", Restart(Number(1, 100_000))),
    key("maxConnectionAgeMillis", Restart(Number(0, 2_592_000_000))),
    key("maxConnections", Restart(Number(1, 1_000_000))),
    key("maxDelayTimeMills", Restart(Number(0, 315_360_000_000))),
    key("maxMessageSize", Restart(Bytes(1 << 10, 15 << 20))),
    key("maxRenewingMessages", Restart(Number(1, 100_000_000))),
    key("maxWaitingReceives", Restart(Number(1, 10_000_000))),
    key("metadataRefreshMillis", Restart(Number(10, 3_600_000))),
    key("minInvisibleTimeMillsForRecv", Restart(Number(1, 3_600_000))),
    key("namesrvAddr", Forbidden),
    key("proxyProtocolFrom", Restart(Networks)),
    key("renewMaxTimeMillis", Restart(Number(0, 86_400_000))),
    key("shutdownDelayMillis", Restart(Number(0, 600_000))),
    key("shutdownTimeoutMillis", Restart(Number(0, 600_000))),
    key("workerThreads", Restart(Number(1, 256))),
];

/// The keys of `spec.gateway.config`.
pub const GATEWAY_KEYS: &[ConfigKey] = &[
    key("allowPlainPasswords", Restart(Flag)),
    key("amqpIdleTimeoutMillis", Restart(Number(1_000, 3_600_000))),
    key("amqpInvisibleTimeMillis", Restart(Number(1_000, 60_000))),
    key("amqpMaxLinks", Restart(Number(1, 65_536))),
    key("amqpMaxUnsettled", Restart(Number(1, 1_000_000))),
    key("amqpMaxUnsettledBytes", Restart(Bytes(2 << 20, 1 << 30))),
    key("amqpPort", Forbidden),
    key("amqpRedeliveryDelayMillis", Restart(Number(0, 7_200_000))),
    key("amqpTlsPort", Forbidden),
    key("bindAddress", Forbidden),
    key("handshakeTimeoutMillis", Restart(Number(100, 600_000))),
    key("healthPort", Forbidden),
    key("logFormat", Field("spec.logging.format")),
    key("logLevel", Field("spec.logging.level")),
    key("maxBufferedBytes", Restart(Bytes(1 << 20, 1 << 40))),
    key("maxCachedNames", Restart(Number(1, 1_000_000))),
    key("maxConnections", Restart(Number(1, 1_000_000))),
    key("maxMessageSize", Restart(Bytes(1 << 10, 15 << 20))),
    key("metadataRefreshMillis", Restart(Number(10, 3_600_000))),
    key("mqttMaxFilterBytes", Restart(Bytes(1 << 10, 1 << 40))),
    key("mqttMaxInflight", Restart(Number(1, 1024))),
    key("mqttMaxQueuedBytes", Restart(Bytes(1 << 10, 1 << 40))),
    key("mqttMaxSubscriptions", Restart(Number(1, 100_000))),
    key("mqttPort", Forbidden),
    key("mqttTlsPort", Forbidden),
    key("namesrvAddr", Forbidden),
    key("proxyProtocolFrom", Restart(Networks)),
    key("sendTimeoutMillis", Restart(Number(100, 600_000))),
    key("shutdownDelayMillis", Restart(Number(0, 600_000))),
    key("shutdownTimeoutMillis", Restart(Number(0, 600_000))),
    key("workerThreads", Restart(Number(1, 256))),
];

/// Keys of brokers that fields of the manifest set, and that say who a broker is.
const IDENTITY: [&str; 10] = [
    "allAckInSyncStateSet",
    "brokerClusterName",
    "brokerIP1",
    "brokerName",
    "brokerRole",
    "enableControllerMode",
    "flushDiskType",
    "inSyncReplicas",
    "listenPort",
    "minInSyncReplicas",
];

/// Returns the broker keys that the API server rejects through a CEL rule.
pub(crate) fn identity_keys() -> impl Iterator<Item = &'static str> {
    let is_rejected = |key: &&ConfigKey| key.class == Forbidden || IDENTITY_KEYS.contains(&key.name);
    BROKER_KEYS.iter().filter(is_rejected).map(|key| key.name)
}

/// Pairs of keys with their defaults, as brokers have them: the first must be at least the second plus so much, or a
/// broker does not start.
const AT_LEAST: [AtLeast; 2] = [
    AtLeast {
        key: ("mappedFileSizeCommitLog", 1 << 30),
        other: ("maxMessageSize", 4 << 20),
        plus: (64 << 10) + 8,
        why: "and 64KiB and 8 bytes: each message with its properties must fit into a file",
    },
    AtLeast {
        key: ("haHousekeepingInterval", 20_000),
        other: ("haSendHeartbeatInterval", 5_000),
        plus: 1,
        why: "and 1: slaves would be taken for dead between two signs of life",
    },
];

/// Returns the commit log segment size that a broker `config` map results in.
pub(crate) fn segment_size(config: &BTreeMap<String, String>) -> ByteSize {
    let (name, default_value) = CONSTRAINTS[0].key;
    ByteSize(config.get(name).and_then(|text| parse_bytes(text)).unwrap_or(default_value))
}

struct KeyConstraint {
    key: (&'static str, u64),
    other: (&'static str, u64),
    margin: u64,
    why: &'static str,
}

/// Finds values in the brokers' `config` map that are valid individually but conflict with each other.
pub(crate) fn check_constraints(path: &str, config: &BTreeMap<String, String>) -> Problems {
    let value = |(name, default_value): (&str, u64)| {
        config.get(name).map_or(Some(default_value), |text| parse_bytes(text))
    };
    let check = |pair: &KeyConstraint| {
        let (size, other) = value(pair.key).zip(value(pair.other))?;
        let KeyConstraint { key: (name, _), other: (other_name, default_value), margin, why } = *pair;
        if size >= other.saturating_add(margin) {
            return None;
        }
        // The one that is given is blamed.
        let blamed = if config.contains_key(name) { name } else { other_name };
        let was = config.get(other_name).map_or_else(|| format!("{usual} by default"), Clone::clone);
        let text = format!("{name} must be at least {other_name}, which is {was}, {why}");
        Some(Problem::with_value(&child(path, blamed), &Value::from(config.get(blamed)?.as_str()), text))
    };
    Problems(CONSTRAINTS.iter().filter_map(check).collect())
}

/// The keys of each `config` map, by the field of the spec that has it.
pub(crate) const BY_ROLE: [(&str, &[ConfigKey]); 4] = [
    ("nameServers", NAME_SERVER_KEYS),
    ("brokers", BROKER_KEYS),
    ("proxy", PROXY_KEYS),
    ("gateway", GATEWAY_KEYS),
];

/// Rejects an unknown key without a value, if the map at `path` is a `config` map.
pub(crate) fn check_null(path: &str, name: &str) -> Option<Problem> {
    let role = path.strip_prefix("spec.")?.strip_suffix(".config")?;
    let (_, keys) = BY_ROLE.iter().find(|(known, _)| *known == role)?;
    keys.iter().all(|key| key.name != name).then(|| {
        let guess = nearest(name, keys.iter().map(|key| key.name));
        let remedy = guess.map_or("; remove it".to_owned(), |guess| format!(", did you mean {guess}?"));
        Problem::with_value(&child(path, name), &Value::Null, format!("{UNKNOWN}{remedy}"))
            .with_reason(Reason::UnknownConfigKey)
    })
}

/// Validates the keys and values of a `config` map.
pub(crate) fn check_config(path: &str, config: &BTreeMap<String, String>, keys: &[ConfigKey]) -> Problems {
    let mut problems = Problems::default();
    if config.len() > MOST_ENTRIES {
        let text = format!("has {} entries, at most {MOST_ENTRIES} are allowed", config.len());
        problems.0.push(Problem::plain(path, text));
    }
    for (name, value) in config {
        if let Err((reason, text)) = check_entry(name, value, keys) {
            let problem = Problem::with_value(&child(path, name), &Value::from(value.as_str()), text);
            problems.0.push(problem.because(reason));
        }
    }
    problems
}

fn check_entry(name: &str, value: &str, keys: &[ConfigKey]) -> Result<(), (Reason, String)> {
    let Some(known) = keys.iter().find(|key| key.name == name) else {
        return Err((Reason::UnknownConfigKey, unknown_key(name, keys)));
    };
    let forbidden = |text: String| Err((Reason::ForbiddenConfigKey, text));
    // A line break would inject another setting into the properties file, possibly a forbidden one.
    if value.contains(|letter: char| letter.is_control() || letter == '\\') {
        return Err((Reason::InvalidSpec, "must be one line without backslashes".to_owned()));
    }
    match known.class {
        Live(form) | Restart(form) | Immutable(form) => {
            check_form(form, value).map_err(|text| (Reason::InvalidSpec, text))
        }
        Forbidden => forbidden(
            "cannot be set: it follows from who the member is and where it runs; remove it".to_owned(),
        ),
        Field(field) => forbidden(format!("cannot be set here; set {field} instead")),
        Unsupported(why) => forbidden(format!("not supported yet: {why}; remove it")),
    }
}

fn unknown_key(name: &str, keys: &[ConfigKey]) -> String {
    if let Some(guess) = nearest(name, keys.iter().map(|key| key.name)) {
        return format!("unknown key, did you mean {guess}?");
    }
    let usable = |key: &&ConfigKey| matches!(key.class, Live(_) | Restart(_) | Immutable(_));
    let allowed: Vec<&str> = keys.iter().filter(usable).map(|key| key.name).collect();
    format!("unknown key; allowed are {}", allowed.join(", "))
}

fn check_form(form: ValueForm, value: &str) -> Result<(), String> {
    match form {
        Flag if value == "true" || value == "false" => Ok(()),
        Flag => Err("must be \"true\" or \"false\"".to_owned()),
        Number(from, to) if value.parse().is_ok_and(|number: i64| (from..=to).contains(&number)) => Ok(()),
        Number(from, to) => Err(format!("must be a whole number between {from} and {to}")),
        Bytes(from, to) if parse_bytes(value).is_some_and(|bytes| (from..=to).contains(&bytes)) => Ok(()),
        Bytes(from, to) => Err(format!(
            "must be an amount of bytes between {} and {}, written as 1048576, 1024KiB or 1MiB",
            format_bytes(from),
            format_bytes(to)
        )),
        Text if !value.is_empty() => Ok(()),
        Text => Err("must not be empty; remove it to get the default".to_owned()),
        Word(words) if words.contains(&value) => Ok(()),
        Word(words) => Err(format!("must be {}", words.join(" or "))),
        HoursOfDay if value.split(';').all(is_hour) => Ok(()),
        HoursOfDay => Err("must be hours of the day from 00 to 23, such as 04 or 04;16".to_owned()),
        Networks if value == "none" || value.split(',').all(|part| is_network(part.trim())) => Ok(()),
        Delays
            if (1..=64).contains(&value.split_whitespace().count())
                && value.split_whitespace().all(is_delay) =>
        {
            Ok(())
        }
        Delays => Err("must be 1 to 64 delays separated by spaces, such as 1s 10m 2h 1d".to_owned()),
        Networks => Err("must be none, or networks such as 10.0.0.0/8 or fd00::/8, joined by ,".to_owned()),
    }
}

/// Formats a byte size as the servers write it: `64KiB`, where a quantity would be `64Ki`.
pub(crate) fn format_bytes(bytes: u64) -> String {
    let text = ByteSize(bytes).to_string();
    if text.ends_with('i') { text + "B" } else { text }
}

/// Converts a value to the servers' format: `4Mi` becomes `4MiB`, and an hour `8` (which YAML parses from `08`) becomes
/// `08`.
pub(crate) fn to_server_format(form: ValueForm, text: &str) -> String {
    match form {
        Bytes(..) if text.ends_with('i') => format!("{text}B"),
        HoursOfDay => text.split(';').map(two_digits).collect::<Vec<_>>().join(";"),
        _ => text.to_owned(),
    }
}

fn two_digits(hour: &str) -> String {
    if hour.len() == 1 { format!("0{hour}") } else { hour.to_owned() }
}

/// As the servers read it: a number of bytes, KiB, MiB or GiB.
fn parse_bytes(text: &str) -> Option<u64> {
    for (suffix, shift) in [("GiB", 30), ("MiB", 20), ("KiB", 10)] {
        if let Some(amount) = text.strip_suffix(suffix) {
            return amount.trim().parse::<u64>().ok()?.checked_mul(1 << shift);
        }
    }
    text.parse().ok()
}

fn is_network(text: &str) -> bool {
    let (address, bits) = text.split_once('/').map_or((text, None), |(address, bits)| (address, Some(bits)));
    let Ok(address) = address.parse::<std::net::IpAddr>() else { return false };
    let width = if address.is_ipv4() { 32 } else { 128 };
    bits.is_none_or(|bits| bits.parse::<u8>().is_ok_and(|bits| bits <= width))
}

fn is_delay(text: &str) -> bool {
    let count = text.strip_suffix(['s', 'm', 'h', 'd']).and_then(|count| count.parse::<u32>().ok());
    count.is_some_and(|count| count <= 1_000_000)
}

fn is_hour(text: &str) -> bool {
    text.len() == 2 && text.parse().is_ok_and(|hour: u8| hour < 24)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_checked_before_a_member_starts_with_them() {
        let cases = [
            (Flag, "true", Ok(())),
            (Flag, "yes", Err("must be \"true\" or \"false\"")),
            (Number(1, 9), "9", Ok(())),
            (Number(1, 9), "10", Err("must be a whole number between 1 and 9")),
            (Bytes(1 << 10, 1 << 30), "64KiB", Ok(())),
            (Bytes(1 << 10, 1 << 30), "1024", Ok(())),
            (
                Bytes(1 << 10, 1 << 30),
                "2GiB",
                Err("must be an amount of bytes between 1KiB and 1GiB, written as 1048576, 1024KiB or 1MiB"),
            ),
            (Text, "", Err("must not be empty; remove it to get the default")),
            (HoursOfDay, "04;16", Ok(())),
            (Delays, "0s 90m 2h 1d", Ok(())),
            (Delays, "1s,5s", Err("must be 1 to 64 delays separated by spaces, such as 1s 10m 2h 1d")),
            (Networks, "none", Ok(())),
            (Networks, "10.0.0.0/8, fd00::/8,192.0.2.7", Ok(())),
            (
                Networks,
                "10.0.0.0/33",
                Err("must be none, or networks such as 10.0.0.0/8 or fd00::/8, joined by ,"),
            ),
            (HoursOfDay, "4", Err("must be hours of the day from 00 to 23, such as 04 or 04;16")),
        ];
        for (form, value, expected) in cases {
            assert_eq!(check_form(form, value), expected.map_err(str::to_owned), "{form:?} {value}");
        }
    }

    #[test]
    fn value_cannot_inject_another_setting() {
        for (name, value) in
            [("regionId", "x\nbrokerId=1"), ("regionId", "x\\"), ("maxMessageSize", "\n4MiB")]
        {
            let config = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            let found = check_config("c", &config, BROKER_KEYS).to_string();
            assert!(found.contains(": must be one line without backslashes"), "{value:?}: {found}");
        }
    }

    #[test]
    fn individually_valid_values_can_conflict() {
        let cases: [(&[(&str, &str)], &str); 6] = [
            (&[], ""),
            (&[("mappedFileSizeCommitLog", "8MiB")], ""),
            (&[("mappedFileSizeCommitLog", "128KiB"), ("maxMessageSize", "32KiB")], ""),
            (
                &[("mappedFileSizeCommitLog", "4MiB")],
                "c.mappedFileSizeCommitLog: \"4MiB\": mappedFileSizeCommitLog must be at least maxMessageSize, which is \
                 4194304 by default, plus 64KiB and 8 bytes: each message with its properties must fit into a file",
            ),
            (
                &[("haSendHeartbeatInterval", "20000")],
                "c.haSendHeartbeatInterval: \"20000\": haHousekeepingInterval must be at least haSendHeartbeatInterval, \
                 which is 20000, and 1: slaves would be taken for dead between two signs of life",
            ),
            (&[("haSendHeartbeatInterval", "19999"), ("mappedFileSizeCommitLog", "no")], ""),
        ];
        for (config, expected) in cases {
            let config =
                config.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            assert_eq!(check_constraints("c", &config).to_string(), expected);
        }
    }

    #[test]
    fn each_key_stands_once_and_in_order() {
        for keys in [NAME_SERVER_KEYS, BROKER_KEYS, PROXY_KEYS, GATEWAY_KEYS] {
            assert!(keys.windows(2).all(|pair| pair[0].name < pair[1].name));
        }
    }

    #[test]
    fn identity_keys_are_forbidden() {
        let known: Vec<&str> = identity_keys().collect();
        let identity = "brokerId brokerName brokerClusterName brokerIP1 brokerIP2 brokerRole flushDiskType listenPort \
                   haListenPort storePathRootDir storePathCommitLog namesrvAddr controllerAddr enableControllerMode \
                   inSyncReplicas minInSyncReplicas allAckInSyncStateSet haMasterAddress";
        for name in identity.split_whitespace() {
            assert!(known.contains(&name), "{name}");
        }
    }

    #[test]
    fn key_set_by_a_field_is_rejected_and_names_the_field() {
        let config = |name: &str| BTreeMap::from([(name.to_owned(), "SYNC_FLUSH".to_owned())]);
        for (name, field) in [
            ("flushDiskType", "spec.brokers.flush.mode"),
            ("brokerRole", "spec.brokers.replication.mode"),
            ("brokerName", "spec.brokers.groupNameTemplate"),
        ] {
            let found = check_config("c", &config(name), BROKER_KEYS).to_string();
            assert_eq!(found, format!("c.{name}: \"SYNC_FLUSH\": cannot be set here; set {field} instead"));
        }
    }
}
