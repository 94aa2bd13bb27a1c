//! Manifest types for the archive in object storage, and for restoring from one.
//!
//! A description ends with the effect of changing the field. See [`crate::change_class::ChangeClass`].

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use settings::archive_url::Url;

use super::schema;
use super::security::SecretRef;
use crate::units::parse_duration;
use crate::versions::is_before_1;

const MIN_LAG_INTERVALS: u32 = 3;
/// Without a limit, a site that is cut off would keep acknowledging messages after the other's promotion.
const SITE_MAX_LAG: Duration = Duration::from_secs(60);

/// The continuous backup of all broker groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Archive {
    #[serde(flatten)]
    pub location: Location,
    /// The time between uploads, which is the recovery point objective, a duration from `1s` to `5m`. Default: `5s`.
    /// Live.
    #[schemars(schema_with = "schema::duration")]
    pub interval: String,
    /// How far back a restore can go, a duration of whole hours or days. Default: `7d`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub window: String,
    /// How long consumers can read messages, a duration of whole hours or days, at least
    /// `brokers.storage.fileReservedTime`. Default: that time. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::duration")]
    pub retention: Option<String>,
    /// With two sites, the name of this one; requires `primary`. Live; name servers restart when it is added or
    /// removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub site: Option<String>,
    /// With two sites, the name of the one that should accept messages. Changing it on both sites starts a switchover.
    /// Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub primary: Option<String>,
    /// Masters reject messages while the archive is further behind than this, a duration from three times `interval`
    /// to `24h`, or `0s` for no limit. Default: with `site`, `1m`, or three times `interval` if that is longer; otherwise,
    /// and in a cluster of 0.3, no limit. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::duration")]
    pub max_lag: Option<String>,
}

/// Where an archive is, and how brokers access it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Location {
    /// `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///PATH`. Required, except that
    /// with `gantry up` the cluster's own archive defaults to a directory below the data directory. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub url: Option<String>,
    /// The region of an S3 bucket. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub region: Option<String>,
    /// The storage server, such as `https://minio.example.com:9000`. Default: the provider's own. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub endpoint: Option<String>,
    /// Whether requests to S3 name the bucket in the host instead of the path. Default: only for OSS, COS, OBS and TOS.
    /// Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub virtual_hosted: Option<bool>,
    /// The Secret whose `ca.crt` is trusted for the storage server, in addition to the public CAs. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretRef>,
    /// The source of credentials. Default: the brokers' environment variables, such as `AWS_ACCESS_KEY_ID`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// Client-side encryption. An archive is encrypted from its start or never. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encryption: Option<Encryption>,
}

/// The source of credentials for object storage.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Credentials {
    /// The Secret with one key per credential, named like its environment variable, such as `AWS_ACCESS_KEY_ID`.
    /// Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// Whether brokers use the cloud identity of their service account. Default: false. Live.
    pub workload_identity: bool,
}

/// Client-side encryption of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Encryption {
    /// The Secret whose entry `keys` has one key of at least 32 characters per line. The first encrypts, and all
    /// decrypt. Restart.
    pub secret_ref: SecretRef,
}

/// What a new cluster starts with.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Restore {
    /// The time to restore to, such as `2026-12-24T10:15:00Z`. Without `from`, the cluster is a standby of `archive`
    /// that stops there. Default: the latest. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub time: Option<String>,
    /// An archive to copy. It is only read, and the cluster's own `archive` must be empty or absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Location>,
    /// Whether the copy may leave out the messages up to damage or a gap in `from`. Otherwise it waits, and reports
    /// what it would lack. Default: false. Live.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_missing_messages: bool,
}

impl Default for Archive {
    fn default() -> Self {
        Archive {
            location: Location::default(),
            interval: "5s".to_owned(),
            window: "7d".to_owned(),
            retention: None,
            site: None,
            primary: None,
            max_lag: None,
        }
    }
}

// Validation rejects the values that these methods cannot parse.
impl Archive {
    pub fn interval(&self) -> Duration {
        parse_duration(&self.interval).unwrap_or_default()
    }

    pub fn window(&self) -> Duration {
        parse_duration(&self.window).unwrap_or_default()
    }

    pub fn retention(&self) -> Option<Duration> {
        parse_duration(self.retention.as_ref()?)
    }

    /// Returns the shortest `maxLag`. With less, one slow upload would stop sends.
    pub fn min_lag(&self) -> Duration {
        self.interval().saturating_mul(MIN_LAG_INTERVALS)
    }

    /// Returns the default of `maxLag` with two sites.
    pub fn site_lag(&self) -> Duration {
        SITE_MAX_LAG.max(self.min_lag())
    }

    /// Returns the limit that applies in a cluster of this version, if there is one.
    pub fn max_lag(&self, version: &str) -> Option<Duration> {
        match &self.max_lag {
            Some(named) => parse_duration(named).filter(|lag| !lag.is_zero()),
            None if self.site.is_none() || is_before_1(version) => None,
            None => Some(self.site_lag()),
        }
    }

    /// Returns whether this site should accept messages, which a single site always should.
    pub fn is_primary_site(&self) -> bool {
        self.site == self.primary
    }
}

impl Location {
    /// Returns whether both name the same archive.
    pub fn is_same(&self, other: &Location) -> bool {
        let plain = |text: &Option<String>| text.as_ref().map(|text| text.trim_end_matches('/').to_owned());
        let parsed = |location: &Location| Url::parse(location.url.as_deref()?).ok();
        // A relative path does not parse.
        let is_same_url = parsed(self)
            .zip(parsed(other))
            .map_or_else(|| plain(&self.url) == plain(&other.url), |(own, other)| own == other);
        is_same_url && plain(&self.endpoint) == plain(&other.endpoint)
    }

    pub fn uses_workload_identity(&self) -> bool {
        self.credentials.as_ref().is_some_and(|credentials| credentials.workload_identity)
    }
}

impl Restore {
    /// Parses `time`.
    pub fn time(&self) -> Option<Timestamp> {
        self.time.as_ref()?.parse().ok()
    }
}
