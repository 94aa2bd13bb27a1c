//! The settings that can be changed at run time, as typed values. Defaults, ranges and descriptions are in
//! [`settings::broker::live`].

use std::ops::RangeInclusive;
use std::time::Duration;

use daemon::addresses::Host;
use daemon::logs;
use protocol::listeners::{INTERNAL, ListenerAddresses};
use settings::{Binding, Custom, Reader, broker as key, config_struct, unprinted};
use store::retention::RetentionPolicy;

use crate::base::settings::archive::ArchiveSettings;

/// Sentinel for the required replicas: all current members of the sync state set.
const WHOLE_SET: usize = usize::MAX;

/// The configured `brokerRole`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerRole {
    /// Acknowledges a message once it is stored locally.
    AsyncMaster,
    /// Acknowledges a message once `inSyncReplicas` members, including itself, have stored it.
    SyncMaster,
    /// Replicates from the master and accepts no messages.
    Slave,
}

/// When a message counts as stored by this member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FlushMode {
    /// Once it is written. It survives a process crash, but not a machine failure.
    Async,
    /// Once it is flushed to disk.
    Sync,
}

const HOST: &str = "an IP address or a host name, without a port; to advertise another port, set listeners";
const ADDRESSES: &str = "host:port, several separated by ;";
const PERIODS: &str = "SINCE-UNTIL in Unix seconds, several separated by commas";
const LISTENERS: &str = "name=host:port, at most 8 of them separated by commas, each name a small letter and at most 11 more \
                 small letters and digits";

/// Reads 0, which means no limit, as `None`.
const CATCH_UP_RATE: Custom<Option<u64>> = Custom {
    read: |read| {
        let catch_up: u64 = key::haCatchUpBytesPerSecond.read(read);
        if (1..64 << 10).contains(&catch_up) {
            read.reject("haCatchUpBytesPerSecond", "0 for no limit, or 64KiB to 64GiB bytes");
        }
        (catch_up > 0).then_some(catch_up)
    },
    print: |rate| key::haCatchUpBytesPerSecond.print(&rate.unwrap_or(0)),
};

config_struct! {
    /// Settings that take effect immediately when changed through UPDATE_BROKER_CONFIG (25), the live settings file or
    /// the admin port. Messages that are already stored keep their acknowledgement conditions.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct LiveSettings {
        pub role: BrokerRole =
            key::brokerRole.variants(&[BrokerRole::AsyncMaster, BrokerRole::SyncMaster, BrokerRole::Slave]),
        pub in_sync_replicas: usize = key::inSyncReplicas,
        pub flush: FlushMode = key::flushDiskType.variants(&[FlushMode::Async, FlushMode::Sync]),
        pub sync_flush_timeout: Duration = key::syncFlushTimeout,
        pub slave_timeout: Duration = key::slaveTimeout,
        pub slave_read: bool = key::slaveReadEnable,
        pub catch_up_bytes_per_second: Option<u64> = CATCH_UP_RATE,
        pub max_slave_lag: Duration = key::haMaxTimeSlaveNotCatchup,
        pub flush_interval: Duration = key::flushIntervalCommitLog,
        pub file_reserved_hours: u32 = key::fileReservedTime,
        pub disk_max_used: u8 = key::diskMaxUsedSpaceRatio,
        pub disk_force: u8 = key::diskSpaceCleanForciblyRatio,
        pub deletes_unexpired: bool = key::cleanFileForciblyEnable,
        pub disk_reject: u8 = key::diskSpaceWarningLevelRatio,
        pub auto_create_topics: bool = key::autoCreateTopicEnable,
        pub auto_create_groups: bool = key::autoCreateSubscriptionGroup,
        pub log_level: String = logs::level_setting(key::logLevel),
        pub max_lag_series: usize = key::maxConsumerLagSeries,
        pub apache_metrics: bool = key::enableApacheMetrics,
        pub permission: i32 = key::brokerPermission.variants(&[6, 4, 0]),
        pub name_servers: Vec<String> = key::namesrvAddr.list(ADDRESSES, read_addresses),
        pub external_name_servers: Vec<String> = key::externalNamesrvAddr.list(ADDRESSES, read_addresses),
        pub external_listener: String = key::externalListener,
        pub external_permission: i32 = key::externalPermission.variants(&[6, 4]),
        pub advertised: Option<Host> = key::brokerIP1.parsed(HOST, |text| Host::parse(text).map(Some), |host| {
            host.as_ref().map(Host::to_string).unwrap_or_default()
        }),
        pub listeners: ListenerAddresses =
            key::listeners.parsed(LISTENERS, |text| ListenerAddresses::parse(text).ok(), ToString::to_string),
        pub expected_store_id: Option<String> = key::expectedStoreId,
        pub expected_slaves: Option<usize> = key::expectedSlaves.parsed("a number", read_count, print_count),
        pub other_groups: Vec<String> = key::otherBrokerGroups.list("names separated by ;", read_names),
        pub past_redirects: Vec<RangeInclusive<u64>> = key::pastRedirects.parsed(PERIODS, read_periods, |periods| {
            Vec::from_iter(periods.iter().map(|period| format!("{}-{}", period.start(), period.end()))).join(",")
        }),
        pub relayed_since_s: u64 = key::relayedSince,
        pub controllers: Vec<String> = key::controllerAddr.list(ADDRESSES, read_addresses),
        pub archive: ArchiveSettings = ArchiveSettings::FIELDS,
        /// Needs a restart. It is here because it changes the meaning of the other fields.
        pub elected: bool = unprinted(|read| key::enableControllerMode.read(read)),
    }
}

impl LiveSettings {
    /// The keys of the live settings.
    pub const KEYS: [&str; key::live::NAMES.len()] = key::live::NAMES;

    pub(crate) fn read(read: &mut Reader<'_>) -> Self {
        let settings = Self::FIELDS.read(read);
        if settings.disk_reject < settings.disk_force {
            read.reject("diskSpaceWarningLevelRatio", "diskSpaceCleanForciblyRatio or more");
        }
        settings.archive.check(read);
        settings
    }

    /// Returns the settings in the form that [`crate::Config::from_properties`] parses.
    pub fn to_properties(&self) -> [(&'static str, String); Self::KEYS.len()] {
        Self::FIELDS.print(self).try_into().expect("every live setting has one field")
    }

    /// Returns how many members, including this one, must store a message before it is acknowledged. Also defined for a
    /// slave, which may be promoted later.
    pub fn required_acks(&self) -> usize {
        match self.role {
            _ if self.elected => WHOLE_SET,
            BrokerRole::SyncMaster | BrokerRole::Slave => self.in_sync_replicas,
            BrokerRole::AsyncMaster => 1,
        }
    }

    /// Returns the external name servers to register with now.
    pub fn external_in_effect(&self) -> impl Iterator<Item = &String> {
        let has_address =
            self.external_listener == INTERNAL || self.listeners.get(&self.external_listener).is_some();
        self.external_name_servers.iter().filter(move |name| has_address && !self.name_servers.contains(name))
    }

    /// Returns whether the process starts as a slave. For the current role, see [`crate::log::role`].
    pub fn is_slave(&self) -> bool {
        self.elected || self.role == BrokerRole::Slave
    }

    /// Returns the retention policy for segments. `delete_hours` is `deleteWhen`.
    pub fn retention(&self, delete_hours: &[u8]) -> RetentionPolicy {
        RetentionPolicy {
            reserved_ms: i64::from(self.file_reserved_hours) * 3_600_000,
            delete_hours: delete_hours.to_vec(),
            max_used_percent: self.disk_max_used,
            force_percent: self.disk_force,
            deletes_unexpired: self.deletes_unexpired,
            reject_percent: self.disk_reject,
        }
    }
}

fn read_addresses(text: &str) -> Option<Vec<String>> {
    let addresses = text.split([';', ',']).map(str::trim).filter(|address| !address.is_empty());
    addresses.map(|address| is_address(address).then(|| address.to_owned())).collect()
}

#[expect(clippy::unnecessary_wraps, reason = "the signature of a parser")]
fn read_names(text: &str) -> Option<Vec<String>> {
    Some(text.split_terminator(';').map(|name| name.trim().to_owned()).collect())
}

fn read_count(text: &str) -> Option<Option<usize>> {
    text.parse().ok().map(Some)
}

fn print_count(count: &Option<usize>) -> String {
    count.map(|count| count.to_string()).unwrap_or_default()
}

fn read_periods(text: &str) -> Option<Vec<RangeInclusive<u64>>> {
    let read = |period: &str| {
        let (since, until) = period.split_once('-')?;
        Some(since.parse().ok()?..=until.parse().ok()?)
    };
    text.split(',').map(str::trim).filter(|period| !period.is_empty()).map(read).collect()
}

/// Returns whether a text has the form `host:port`.
pub(crate) fn is_address(text: &str) -> bool {
    text.rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok_and(|p| p > 0))
}
