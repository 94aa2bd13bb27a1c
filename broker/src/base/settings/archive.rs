//! The settings of the archive and of a restore, as typed values. Descriptions are in [`settings::broker::live`].

use std::sync::Arc;
use std::time::Duration;

use archive::Location;
use archive::entry::{Roster, Standing};
use archive::target::format_time;
use settings::archive_url::{FORMS, Url};
use settings::{Custom, Reader, broker as key, config_struct, fields, may_have_credentials};

const ARCHIVE: Custom<Location> = fields!(Location {
    url: key::archiveUrl,
    region: key::archiveRegion,
    endpoint: key::archiveEndpoint,
    virtual_hosted: key::archiveVirtualHosted.variants(&[None, Some(true), Some(false)]),
    ca_file: key::archiveCaFile,
    credentials_dir: key::archiveCredentialsDir,
    workload_identity: key::archiveWorkloadIdentity,
    key_file: key::archiveKeyFile,
});

const SOURCE: Custom<Location> = fields!(Location {
    url: key::restoreUrl,
    region: key::restoreRegion,
    endpoint: key::restoreEndpoint,
    virtual_hosted: key::restoreVirtualHosted.variants(&[None, Some(true), Some(false)]),
    ca_file: key::restoreCaFile,
    credentials_dir: key::restoreCredentialsDir,
    workload_identity: key::restoreWorkloadIdentity,
    key_file: key::restoreKeyFile,
});

config_struct! {
    /// All of them are live.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct ArchiveSettings {
        pub location: Location = ARCHIVE,
        pub owner: String = key::archiveOwner,
        pub interval: Duration = key::archiveIntervalMillis,
        pub window_hours: u32 = key::archiveWindowHours,
        pub retention_hours: u32 = key::archiveRetentionHours,
        pub site: String = key::archiveSite,
        pub primary: String = key::archivePrimary,
        pub max_lag_ms: u64 = key::archiveMaxLagMillis,
        pub displace: String = key::archiveDisplace,
        pub rejoin: String = key::archiveRejoin,
        pub groups: String = key::archiveGroups,
        pub next_group: u32 = key::archiveNextGroup,
        pub handover: String = key::archiveHandover,
        pub restore_ms: Option<i64> = key::restoreTime.parsed(
            "a time with its zone, such as 2026-12-24T10:15:00Z",
            |text| text.parse::<jiff::Timestamp>().ok().map(|time| Some(time.as_millisecond())),
            |time_ms| time_ms.map(format_time).unwrap_or_default(),
        ),
        pub source: Location = SOURCE,
        pub allows_missing_messages: bool = key::restoreAllowMissingMessages,
    }
}

impl ArchiveSettings {
    /// Returns whether a key is one of these settings. Requests may not change them, or any client could make the broker
    /// upload its messages elsewhere.
    pub fn is_key(key: &str) -> bool {
        key.starts_with("archive") || key.starts_with("restore")
    }

    /// Rejects malformed URLs, and values that contradict each other.
    pub(crate) fn check(&self, read: &mut Reader<'_>) {
        for (key, location) in [("archiveUrl", &self.location), ("restoreUrl", &self.source)] {
            if location.is_set() && Url::parse(&location.url).is_err() {
                read.reject(key, FORMS);
            }
        }

        // Accepted values are logged, and any administrator can read them.
        for (key, location) in [("archiveEndpoint", &self.location), ("restoreEndpoint", &self.source)] {
            if location.endpoint.as_deref().is_some_and(may_have_credentials) {
                read.reject(key, "a URL without credentials or a query");
            }
        }

        if self.location.is_set() && self.owner.is_empty() {
            read.reject("archiveUrl", "a URL only together with archiveOwner");
        }
        if self.site.is_empty() != self.primary.is_empty() {
            let key = if self.site.is_empty() { "archivePrimary" } else { "archiveSite" };
            read.reject(key, "a name only if both archiveSite and archivePrimary are set");
        }
        if self.max_lag().is_some_and(|max_lag| max_lag < 3 * self.interval) {
            read.reject("archiveMaxLagMillis", "0, or at least three times archiveIntervalMillis");
        }
        if self.source.is_set()
            && Url::parse(&self.source.url) == Url::parse(&self.location.url)
            && self.source.endpoint == self.location.endpoint
        {
            read.reject("restoreUrl", "another URL than archiveUrl");
        }
    }

    /// Returns the broker groups of the cluster, if the settings name them.
    pub fn roster(&self) -> Option<Arc<Roster>> {
        let entries = self.groups.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        let groups = entries.map(|entry| match entry.split_once(':') {
            Some((name, "joining")) => (name.to_owned(), Standing::Joining),
            Some((name, "missing")) => (name.to_owned(), Standing::Missing),
            Some((name, _)) => (name.to_owned(), Standing::Member),
            None => (entry.to_owned(), Standing::Member),
        });

        let roster = Roster { groups: groups.collect(), next: self.next_group };
        (!roster.groups.is_empty()).then(|| Arc::new(roster))
    }

    /// Returns how far the archive may be behind before a master rejects messages.
    pub fn max_lag(&self) -> Option<Duration> {
        (self.location.is_set() && self.max_lag_ms > 0).then(|| Duration::from_millis(self.max_lag_ms))
    }
}

#[cfg(test)]
mod tests {
    use crate::Config;

    #[test]
    fn a_malformed_url_and_a_restore_from_the_own_archive_are_rejected() {
        for (archive, restore, key, allowed) in [
            ("file://backups", "", "archiveUrl", "file:///PATH"),
            ("s3://backups", "minio:9000/backups", "restoreUrl", "s3://BUCKET/PREFIX"),
            ("s3://backups/a", "s3://backups/a/", "restoreUrl", "another URL than archiveUrl"),
        ] {
            let pairs = [("archiveOwner", "owner"), ("archiveUrl", archive), ("restoreUrl", restore)];
            let pairs = pairs.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let error = Config::from_properties(&pairs).expect_err(key).to_string();
            assert!(error.contains(key) && error.contains(allowed), "{error}");
        }
    }

    #[test]
    fn credentials_in_a_url_are_rejected_without_being_shown() {
        for key in ["archiveUrl", "restoreUrl", "archiveEndpoint", "restoreEndpoint"] {
            for url in ["s3://key:hunter2@backups", "https://minio:9000?sig=hunter2", "key:hunter2@minio"] {
                let pairs = [(key.to_owned(), url.to_owned())];
                let error = Config::from_properties(&pairs).expect_err(key).to_string();
                assert!(error.contains(key) && !error.contains("hunter2"), "{error}");
            }
        }
    }
}
