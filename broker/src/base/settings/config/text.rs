//! Serializes all broker settings as properties, which GET_BROKER_CONFIG (26) returns and [`Config::from_properties`]
//! parses.

use settings::{Binding, broker as key};

use super::Config;

impl Config {
    /// Returns every setting in the form that [`Config::from_properties`] parses. Live settings have their startup
    /// values.
    pub fn to_properties(&self) -> Vec<(String, String)> {
        let elected = key::enableControllerMode.print(&self.live.elected);
        let own = [Self::FIELDS.print(self), elected, self.access.to_properties()].concat();
        [settings::owned(own), self.tls.to_properties()].concat()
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
        let given = "accessMessageInMemoryMaxRatio=41 adminPort=7 adminTokenFile=/t brokerPermission=4 expectedStoreId=s expectedSlaves=2 \
            otherBrokerGroups=g;h \
            controllerAddr=c:1;d:2 enableControllerMode=true haAddress=h:2 memberAddress=h:3 \
            listeners=internal=h:1 podIP=::2 podName=n/p autoCreateSubscriptionGroup=false autoCreateTopicEnable=true \
            defaultMessageRequestMode=POP enableRetryTopicV2=true keepRetryTopicV1=true maxPopInflightMessages=9 maxPopPollingSize=8 \
            aclMode=report aclDefaultPolicy=allow aclFile=/a innerUserFile=/i superUserFile=/s \
            archiveUrl=s3://a/b archiveRegion=r archiveEndpoint=https://e archiveCaFile=/ca archiveCredentialsDir=/c \
            archiveWorkloadIdentity=true archiveKeyFile=/k archiveOwner=o archiveIntervalMillis=101 archiveWindowHours=9 \
            archiveRetentionHours=9 archiveSite=s archivePrimary=p archiveMaxLagMillis=9000 archiveDisplace=d archiveRejoin=j archiveHandover=h \
            archiveGroups=a,b:joining archiveNextGroup=2 \
            archiveCacheBytes=40000000 archiveFetches=9 restoreTime=2026-12-24T10:15:00Z restoreUrl=s3://c/d restoreRegion=q \
            restoreEndpoint=https://f restoreCaFile=/rca restoreCredentialsDir=/rc restoreWorkloadIdentity=true restoreKeyFile=/rk \
            archiveVirtualHosted=true restoreVirtualHosted=false restoreAllowMissingMessages=true \
            pastRedirects=1-2,3-4 relayedSince=5 popInflightMessageThreshold=7 popPollingSize=6 \
            bindAddress=::1 brokerClusterName=c brokerIP1=::1 brokerId=3 brokerName=n brokerRole=SLAVE \
            channelExpiredTimeout=1001 defaultTopicQueueNums=9 deleteWhen=05 diskMaxUsedSpaceRatio=76 \
            cleanFileForciblyEnable=true deadPeerTimeoutSeconds=9 \
            diskSpaceCleanForciblyRatio=86 diskSpaceWarningLevelRatio=91 drainTimeoutMillis=1 enablePropertyFilter=false fileReservedTime=73 \
            externalListener=out externalNamesrvAddr=e:1;f:2 externalPermission=6 \
            flushConsumerOffsetInterval=101 flushDiskType=ASYNC_FLUSH flushIntervalCommitLog=501 flushPrewriteBytes=0 scrubBytesPerSecond=0 \
            frameTimeoutMillis=101 haCatchUpBytesPerSecond=65536 haHousekeepingInterval=20001 haListenPort=77 \
            haMasterAddress=m:1 haMaxTimeSlaveNotCatchup=101 haSendHeartbeatInterval=5001 haTransferBatchSize=4096 \
            liteSubscriptionCheckTimeoutMills=1001 maxLiteSubscriptionCount=9 maxLmqConsumeQueueNum=9 \
            healthPort=8 inSyncReplicas=2 listenPort=1026 logFormat=json logLevel=debug longPollingEnable=false \
            mappedFileSizeCommitLog=10000000 maxBufferedBytes=20000000 maxConnections=9 maxHaConnections=9 \
            maxConsumerGroups=101 maxConsumerOffsets=102 maxTopics=103 maxConsumerLagSeries=9 enableApacheMetrics=true \
            maxTotalQueues=10001 maxAttributeBytes=1048577 maxClientStateBytes=1048578 \
            maxMessageSize=1025 maxParkedPulls=9 maxRelayed=9 maxTransferBytesOnMessageInMemory=4097 \
            maxTransferCountOnMessageInMemory=9 maxUnansweredBytes=1025 maxUnansweredSends=9 \
            maxUnflushedBytes=2000000 messageDelayLevel=90s namesrvAddr=a:1;b:2 offsetReplicationInterval=10 openFilesReserve=17 proxyProtocolFrom=fd00::/8 regionId=r \
            newTopicMillis=9 pageCacheKeepBytes=0 startWithoutRepair=true secureListenPort=6 tls.config.file=/tls \
            registerNameServerPeriod=10001 serverChannelMaxIdleTimeSeconds=9 slaveReadEnable=true slaveTimeout=9 \
            recallMessageEnable=false timerEntriesInMemory=300 timerMaxDelaySec=9 timerMaxPendingRatio=9 timerWheelEnable=false \
            storePathRootDir=/x storeSpaceBytes=7 syncFlushTimeout=9 tailCacheBytes=2000000 traceTopicEnable=false transactionCheckInterval=11 transactionCheckMax=2 transactionCheckRate=3 transactionTimeOut=7 workerThreads=9 writeGraceMillis=9 writeTimeoutMillis=101";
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
