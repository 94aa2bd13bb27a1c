//! Serializes all broker settings as properties, which GET_BROKER_CONFIG (26) returns and [`Config::from_properties`]
//! parses.

use std::path::Path;
use std::time::Duration;

use daemon::logs::LOG_FORMATS;

use super::{Config, ConnectionLimits, HaConfig, TimerConfig, TransactionConfig};

fn path(path: Option<&Path>) -> String {
    path.map_or_else(String::new, |path| path.display().to_string())
}

fn ms(duration: Duration) -> String {
    duration.as_millis().to_string()
}

impl Config {
    /// Returns every setting in the form that [`Config::from_properties`] parses. Live settings have their startup
    /// values.
    pub fn to_properties(&self) -> Vec<(String, String)> {
        let hours: Vec<String> = self.delete_when.iter().map(|hour| format!("{hour:02}")).collect();
        let format = LOG_FORMATS.iter().find(|(_, f)| *f == self.log_format).map_or("text", |(word, _)| word);
        let mut pairs = vec![
            ("brokerClusterName", self.cluster.clone()),
            ("brokerName", self.name.clone()),
            ("brokerId", self.id.to_string()),
            ("enableControllerMode", self.live.elected.to_string()),
            ("bindAddress", self.bind_address.to_string()),
            ("listenPort", self.listen_port.to_string()),
            ("podIP", self.pod_ip.map_or_else(String::new, |ip| ip.to_string())),
            ("registerNameServerPeriod", ms(self.register_period)),
            ("secureListenPort", self.secure_port.to_string()),
            ("healthPort", self.health_port.to_string()),
            ("adminPort", self.admin_port.to_string()),
            ("adminTokenFile", path(self.admin_token_file.as_deref())),
            ("storePathRootDir", self.store_dir.display().to_string()),
            ("maxUnflushedBytes", self.max_unflushed_bytes.to_string()),
            ("maxTopics", self.max_topics.to_string()),
            ("maxConsumerGroups", self.max_groups.to_string()),
            ("maxConsumerOffsets", self.max_offsets.to_string()),
            ("maxRelayed", self.max_relayed.to_string()),
            ("maxUnansweredSends", self.max_unanswered_sends.to_string()),
            ("mappedFileSizeCommitLog", self.segment_bytes.to_string()),
            ("flushPrewriteBytes", self.prewrite_bytes.to_string()),
            ("scrubBytesPerSecond", self.scrub_bytes_per_second.to_string()),
            ("startWithoutRepair", self.start_without_repair.to_string()),
            ("pageCacheKeepBytes", self.page_cache_keep_bytes.to_string()),
            ("tailCacheBytes", self.cache_bytes.to_string()),
            ("storeSpaceBytes", self.space_bytes.to_string()),
            ("maxMessageSize", self.max_message_size.to_string()),
            ("deleteWhen", hours.join(";")),
            ("defaultTopicQueueNums", self.default_queues.to_string()),
            ("longPollingEnable", self.long_polling.to_string()),
            ("maxTransferCountOnMessageInMemory", self.max_pull_messages.to_string()),
            ("maxTransferBytesOnMessageInMemory", self.max_pull_bytes.to_string()),
            ("maxParkedPulls", self.max_parked_pulls.to_string()),
            ("accessMessageInMemoryMaxRatio", self.in_memory_ratio.to_string()),
            ("flushConsumerOffsetInterval", ms(self.offset_interval)),
            ("channelExpiredTimeout", ms(self.client_expiry)),
            ("maxLmqConsumeQueueNum", self.max_lite_topics.to_string()),
            ("maxLiteSubscriptionCount", self.max_lite_subscriptions.to_string()),
            ("liteSubscriptionCheckTimeoutMills", ms(self.lite_subscription_timeout)),
            ("regionId", self.region.clone()),
            ("messageDelayLevel", self.delay_levels.to_string()),
            ("enablePropertyFilter", self.property_filter.to_string()),
            ("traceTopicEnable", self.trace_topic.to_string()),
            ("drainTimeoutMillis", ms(self.drain_timeout)),
            ("writeGraceMillis", ms(self.write_grace)),
            ("logFormat", format.to_owned()),
        ];
        pairs.extend(self.timers.to_properties());
        pairs.extend(self.transactions.to_properties());
        pairs.extend(self.ha.to_properties());
        pairs.extend(self.limits.to_properties());
        pairs.extend(self.access.to_properties());
        pairs.extend(self.pop.to_properties());
        pairs.extend(self.live.to_properties());
        pairs
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value))
            .chain(self.tls.to_properties())
            .collect()
    }
}

impl TimerConfig {
    fn to_properties(&self) -> [(&'static str, String); 5] {
        [
            ("timerWheelEnable", self.enabled.to_string()),
            ("recallMessageEnable", self.recall.to_string()),
            ("timerMaxDelaySec", self.max_delay.as_secs().to_string()),
            ("timerMaxPendingRatio", self.max_pending_percent.to_string()),
            ("timerEntriesInMemory", self.entries_in_memory.to_string()),
        ]
    }
}

impl TransactionConfig {
    fn to_properties(&self) -> [(&'static str, String); 4] {
        [
            ("transactionTimeOut", ms(self.timeout)),
            ("transactionCheckInterval", ms(self.check_interval)),
            ("transactionCheckMax", self.check_max.to_string()),
            ("transactionCheckRate", self.check_rate.to_string()),
        ]
    }
}

impl HaConfig {
    fn to_properties(&self) -> [(&'static str, String); 9] {
        [
            ("haListenPort", self.listen_port.to_string()),
            ("haMasterAddress", self.master_address.clone().unwrap_or_default()),
            ("haAddress", self.address.clone().unwrap_or_default()),
            ("memberAddress", self.member_address.clone().unwrap_or_default()),
            ("haSendHeartbeatInterval", ms(self.heartbeat)),
            ("haHousekeepingInterval", ms(self.housekeeping)),
            ("haTransferBatchSize", self.transfer_bytes.to_string()),
            ("maxHaConnections", self.max_connections.to_string()),
            ("offsetReplicationInterval", ms(self.offset_interval)),
        ]
    }
}

impl ConnectionLimits {
    fn to_properties(&self) -> [(&'static str, String); 8] {
        [
            ("maxConnections", self.max_connections.to_string()),
            ("openFilesReserve", self.open_files_reserve.to_string()),
            ("proxyProtocolFrom", self.proxy_protocol_from.to_string()),
            ("serverChannelMaxIdleTimeSeconds", self.idle.as_secs().to_string()),
            ("frameTimeoutMillis", ms(self.frame)),
            ("writeTimeoutMillis", ms(self.write)),
            ("maxBufferedBytes", self.buffered.to_string()),
            ("maxUnansweredBytes", self.unanswered.to_string()),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(text: &str) -> Config {
        Config::from_properties(&daemon::config::parse(text).unwrap()).unwrap()
    }

    #[test]
    fn settings_round_trip() {
        for text in
            ["", "brokerRole=SLAVE\nbrokerId=2\nhaMasterAddress=m:1\ndeleteWhen=03;22\nbrokerIP1=::1\n"]
        {
            let config = config(text);
            assert_eq!(Config::from_properties(&config.to_properties()), Ok(config));
        }
    }

    #[test]
    fn every_setting_is_written_as_it_was_given() {
        // Every value differs from its default, so a setting that is not parsed or written shows up.
        let given = "accessMessageInMemoryMaxRatio=41 adminPort=7 adminTokenFile=/t brokerPermission=4 expectedStoreId=s \
            controllerAddr=c:1;d:2 enableControllerMode=true haAddress=h:2 memberAddress=h:3 \
            listeners=internal=h:1 podIP=::2 autoCreateSubscriptionGroup=false autoCreateTopicEnable=false \
            defaultMessageRequestMode=POP enableRetryTopicV2=true maxPopInflightMessages=9 maxPopPollingSize=8 \
            aclMode=report aclDefaultPolicy=allow aclFile=/a innerUserFile=/i superUserFile=/s \
            popInflightMessageThreshold=7 popPollingSize=6 \
            bindAddress=::1 brokerClusterName=c brokerIP1=::1 brokerId=3 brokerName=n brokerRole=SLAVE \
            channelExpiredTimeout=1001 defaultTopicQueueNums=9 deleteWhen=05 diskMaxUsedSpaceRatio=76 \
            diskSpaceCleanForciblyRatio=86 diskSpaceWarningLevelRatio=91 drainTimeoutMillis=1 enablePropertyFilter=false fileReservedTime=73 \
            externalListener=out externalNamesrvAddr=e:1;f:2 externalPermission=6 \
            flushConsumerOffsetInterval=101 flushDiskType=SYNC_FLUSH flushIntervalCommitLog=501 flushPrewriteBytes=0 scrubBytesPerSecond=0 \
            frameTimeoutMillis=101 haCatchUpBytesPerSecond=65536 haHousekeepingInterval=20001 haListenPort=77 \
            haMasterAddress=m:1 haMaxTimeSlaveNotCatchup=101 haSendHeartbeatInterval=5001 haTransferBatchSize=4096 \
            liteSubscriptionCheckTimeoutMills=1001 maxLiteSubscriptionCount=9 maxLmqConsumeQueueNum=9 \
            healthPort=8 inSyncReplicas=2 listenPort=1026 logFormat=json logLevel=debug longPollingEnable=false \
            mappedFileSizeCommitLog=10000000 maxBufferedBytes=20000000 maxConnections=9 maxHaConnections=9 \
            maxConsumerGroups=101 maxConsumerOffsets=102 maxTopics=103 \
            maxMessageSize=1025 maxParkedPulls=9 maxRelayed=9 maxTransferBytesOnMessageInMemory=4097 \
            maxTransferCountOnMessageInMemory=9 maxUnansweredBytes=1025 maxUnansweredSends=9 \
            maxUnflushedBytes=2000000 messageDelayLevel=90s namesrvAddr=a:1;b:2 offsetReplicationInterval=10 openFilesReserve=17 proxyProtocolFrom=fd00::/8 regionId=r \
            pageCacheKeepBytes=0 startWithoutRepair=true secureListenPort=6 tls.config.file=/tls \
            registerNameServerPeriod=10001 serverChannelMaxIdleTimeSeconds=9 slaveReadEnable=true slaveTimeout=9 \
            recallMessageEnable=false timerEntriesInMemory=300 timerMaxDelaySec=9 timerMaxPendingRatio=9 timerWheelEnable=false \
            storePathRootDir=/x storeSpaceBytes=7 syncFlushTimeout=9 tailCacheBytes=2000000 traceTopicEnable=false transactionCheckInterval=11 transactionCheckMax=2 transactionCheckRate=3 transactionTimeOut=7 writeGraceMillis=9 writeTimeoutMillis=101";
        let mut given: Vec<String> = given.split_whitespace().map(str::to_owned).collect();
        let config = config(&given.join("\n"));
        assert_eq!(config.unknown, []);
        let mut written: Vec<_> =
            config.to_properties().into_iter().map(|(key, value)| format!("{key}={value}")).collect();
        given.sort();
        written.sort();
        assert_eq!(written, given);
    }
}
