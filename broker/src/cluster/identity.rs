//! Identity of a store directory, kept in `store.json`, which is written before any other file. Prevents a broker from
//! serving or replicating with another broker's data, for example when a volume is attached to the wrong member.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use settings::features::{self, Feature};
use store::disk::real::RealDisk;
use store::disk::{Disk, mirror};
use store::format::{self, FORMAT, UnsupportedFormat};

use crate::base::clock::now_ms;
use crate::base::settings::config::Config;
use crate::messaging::takeover::position::Position;

/// The owner of a store directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Identity {
    /// 128 random bits in hex. Distinguishes two stores of the same member.
    pub store_id: String,
    /// Cluster name.
    pub cluster: String,
    /// Name of the broker group.
    pub broker_name: String,
    /// Member id in the group, 0 for the master.
    pub broker_id: i64,
    /// When the directory was claimed, in ms since the Unix epoch.
    pub created_at: i64,
}

/// Contents of `store.json`.
#[derive(Serialize)]
struct IdentityFile<'i> {
    format: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    features: Vec<&'static str>,
    #[serde(flatten)]
    identity: &'i Identity,
}

/// Reason why a broker may not use a store directory. Nothing was written to it.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The store belongs to another broker.
    #[error(
        "{path}: this store belongs to {found}; configured is {configured}; attach the right volume or set storePathRootDir to the right directory, or, to use this store anyway, remove {path}"
    )]
    WrongOwner {
        /// Path of the identity file.
        path: PathBuf,
        /// The recorded owner.
        found: String,
        /// The configured member.
        configured: String,
    },
    /// The store belongs to this member, but its id is not `expectedStoreId`.
    #[error(
        "{path}: this is store {found}, expected is {expected} (expectedStoreId); attach the right volume, or clear expectedStoreId to use this store"
    )]
    WrongStoreId {
        /// Path of the identity file.
        path: PathBuf,
        /// The recorded store id.
        found: String,
        /// The expected store id.
        expected: String,
    },
    /// The directory has no identity, but `expectedStoreId` is set.
    #[error(
        "{path} is not there: the store is empty, expected is {expected} (expectedStoreId); attach the volume that has it, or clear expectedStoreId to start with an empty store, which loses the messages that only this member had"
    )]
    Lost {
        /// Path of the missing identity file.
        path: PathBuf,
        /// The expected store id.
        expected: String,
    },
    /// The store has a newer format, or uses a feature that this release lacks.
    #[error("{path}: {later}")]
    NewerFormat {
        /// Path of the identity file.
        path: PathBuf,
        /// The format that was found.
        later: UnsupportedFormat,
    },
    /// The identity file cannot be parsed.
    #[error("{path}: {error}; restore that file, or remove it if the directory belongs to this broker")]
    Damaged {
        /// Path of the identity file.
        path: PathBuf,
        /// The parse error.
        error: String,
    },
    /// Disk I/O failed.
    #[error("{path}: {source}")]
    Io {
        /// Path of the identity file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

/// Describes a member of a broker group for messages.
pub fn member(cluster: &str, broker_name: &str, broker_id: i64) -> String {
    format!("cluster {cluster}, group {broker_name} (member {broker_id})")
}

impl Identity {
    /// Checks that the store directory belongs to this broker. Claims a directory without an identity, whether new or
    /// created by an earlier version. Durable on return.
    ///
    /// # Errors
    /// [`IdentityError`]; the broker must not open its store.
    pub fn open(config: &Config) -> Result<Identity, IdentityError> {
        let path = path(config);
        let found = Identity::find(config)?;
        let identity = match check(&path, found, config)? {
            Some(identity) if identity.broker_id == config.id => {
                if let Ok(Some((text, false))) = mirror::read(&RealDisk, &path) {
                    mirror::restore(&RealDisk, &path, &text);
                }
                return Ok(identity);
            }
            Some(identity) => Identity { broker_id: config.id, ..identity },
            None => Identity::new(config),
        };

        let features = stored_features(config);
        RealDisk
            .create_dir_all(&config.store_dir)
            .and_then(|()| identity.write(config, &features))
            .map_err(|source| IdentityError::Io { path, source })?;
        Ok(identity)
    }

    /// Replaces `store.json` with this identity and these features. Durable on return.
    pub(crate) fn write(&self, config: &Config, features: &[Feature]) -> io::Result<()> {
        let file = IdentityFile {
            format: FORMAT,
            features: features.iter().map(|feature| feature.name).collect(),
            identity: self,
        };
        mirror::write(&RealDisk, &path(config), &serde_json::to_vec(&file)?)?;
        RealDisk.sync_dir(&config.store_dir)
    }

    /// Reads the identity of the store directory, if it has one. Writes nothing.
    ///
    /// # Errors
    /// [`IdentityError::NewerFormat`], [`IdentityError::Damaged`] and [`IdentityError::Io`].
    pub fn find(config: &Config) -> Result<Option<Identity>, IdentityError> {
        let path = path(config);
        let text = match mirror::read(&RealDisk, &path) {
            Ok(Some((text, _))) => text,
            Ok(None) => return Ok(None),
            Err(source) => return Err(IdentityError::Io { path, source }),
        };

        let is_expected = |found: &Identity| Some(&found.store_id) == config.live.expected_store_id.as_ref();
        // A newer version may keep no mirror copy, or a different one, so check the file itself too.
        let own = std::fs::read(&path).unwrap_or_default();
        let check = |text: &[u8]| format::check(text, |name| features::find(name).is_some());
        match (check(&own).and(check(&text)), serde_json::from_slice::<Identity>(&text)) {
            // Administrators remove the file to give a directory a new identity. Treat it as lost by accident only if
            // the mirror has the expected store id.
            (_, found) if !path.exists() && !found.as_ref().is_ok_and(is_expected) => Ok(None),
            (Err(later), _) => Err(IdentityError::NewerFormat { path, later }),
            (Ok(()), Ok(identity)) => Ok(Some(identity)),
            (Ok(()), Err(e)) => Err(IdentityError::Damaged { path, error: e.to_string() }),
        }
    }

    /// Returns whether this is the configured member's identity. The slave of a Java master may change its broker id,
    /// which is how it is promoted.
    pub fn matches_config(&self, config: &Config) -> bool {
        self.cluster == config.cluster
            && self.broker_name == config.name
            && (self.broker_id == config.id || Position::exists(config))
    }

    fn new(config: &Config) -> Identity {
        Identity {
            store_id: format!("{:032x}", rand::random::<u128>()),
            cluster: config.cluster.clone(),
            broker_name: config.name.clone(),
            broker_id: config.id,
            created_at: now_ms(),
        }
    }

    fn member(&self) -> String {
        member(&self.cluster, &self.broker_name, self.broker_id)
    }
}

/// Returns the features that `store.json` lists.
pub(crate) fn stored_features(config: &Config) -> Vec<Feature> {
    let text = std::fs::read(path(config)).unwrap_or_default();
    format::features(&text).iter().filter_map(|name| features::find(name)).collect()
}

fn path(config: &Config) -> PathBuf {
    config.store_dir.join("store.json")
}

/// Returns the identity if the member may use this store, or `None` if it may claim the directory.
fn check(path: &Path, found: Option<Identity>, config: &Config) -> Result<Option<Identity>, IdentityError> {
    let path = || path.to_owned();
    match (found, config.live.expected_store_id.clone()) {
        (None, None) => Ok(None),
        (None, Some(expected)) => Err(IdentityError::Lost { path: path(), expected }),
        (Some(found), _) if !found.matches_config(config) => Err(IdentityError::WrongOwner {
            path: path(),
            found: found.member(),
            configured: member(&config.cluster, &config.name, config.id),
        }),
        (Some(found), Some(expected)) if found.store_id != expected => {
            Err(IdentityError::WrongStoreId { path: path(), found: found.store_id, expected })
        }
        (Some(found), _) => Ok(Some(found)),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn config(dir: &Path, cluster: &str, name: &str, id: i64) -> Config {
        let given = [("storePathRootDir", dir.to_str().unwrap())];
        let config = Config::from_properties(&given.map(|(k, v)| (k.to_owned(), v.to_owned()))).unwrap();
        Config { cluster: cluster.to_owned(), name: name.to_owned(), id, ..config }
    }

    #[test]
    fn store_directory_belongs_to_first_broker_that_uses_it() {
        let dir = tempfile::tempdir().unwrap();
        let store_dir = dir.path().join("store");
        let first = Identity::open(&config(&store_dir, "C1", "G1", 0)).unwrap();
        assert_eq!((first.store_id.len(), first.broker_id), (32, 0));
        assert_eq!(Identity::open(&config(&store_dir, "C1", "G1", 0)).unwrap(), first, "kept by a restart");
        let other = tempfile::tempdir().unwrap();
        let second = Identity::open(&config(other.path(), "C1", "G1", 0)).unwrap();
        assert_ne!(second.store_id, first.store_id);
        for (cluster, name, id) in [("C2", "G1", 0), ("C1", "G2", 0), ("C1", "G1", 1)] {
            let error = Identity::open(&config(&store_dir, cluster, name, id)).unwrap_err().to_string();
            let expected = format!(
                "this store belongs to cluster C1, group G1 (member 0); configured is cluster {cluster}, group {name} (member {id});"
            );
            assert!(error.contains(&expected) && error.contains("storePathRootDir"), "{error}");
        }
    }

    #[test]
    fn only_the_expected_store_is_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let store_dir = dir.path().join("store");
        let expecting = |id: &str| {
            let mut config = config(&store_dir, "C1", "G1", 0);
            config.live.expected_store_id = Some(id.to_owned());
            config
        };
        let lost = Identity::open(&expecting("a")).unwrap_err().to_string();
        assert!(lost.contains("the store is empty, expected is a (expectedStoreId)"), "{lost}");
        assert!(!store_dir.exists(), "nothing is written where something else is expected");
        let own = Identity::open(&config(&store_dir, "C1", "G1", 0)).unwrap();
        let other = Identity::open(&expecting("a")).unwrap_err().to_string();
        assert!(other.contains(&format!("this is store {}, expected is a", own.store_id)), "{other}");
        assert_eq!(Identity::open(&expecting(&own.store_id)).unwrap(), own);
    }

    #[test]
    fn store_of_newer_format_is_rejected_and_left_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let config = config(dir.path(), "C1", "G1", 0);
        Identity::open(&config).unwrap();
        let file = dir.path().join("store.json");
        let written = fs::read_to_string(&file).unwrap();
        let later = written.replace("\"format\":2", "\"format\":3");
        assert_ne!(later, written);
        fs::write(&file, &later).unwrap();
        let error = Identity::open(&config).unwrap_err().to_string();
        assert!(
            error.contains("store.json: this store has format 3, this version knows up to 2;"),
            "{error}"
        );
        assert_eq!(fs::read_to_string(&file).unwrap(), later);
        // The first versions wrote no format.
        fs::write(&file, written.replace("\"format\":2,", "")).unwrap();
        Identity::open(&config).unwrap();
    }

    #[test]
    fn a_damaged_identity_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("store.json"), "{").unwrap();
        let error = Identity::open(&config(dir.path(), "C1", "G1", 0)).unwrap_err();
        assert!(matches!(error, IdentityError::Damaged { .. }), "{error}");
        assert_eq!(fs::read_to_string(dir.path().join("store.json")).unwrap(), "{");
    }

    #[test]
    fn a_released_store_keeps_its_features() {
        let dir = tempfile::tempdir().unwrap();
        let config = config(dir.path(), "Released", "released-broker-0", 0);
        let released = include_str!("../../../tests/released/0.3.0-formats/store.json");
        fs::write(dir.path().join("store.json"), released).unwrap();

        let used = [features::ARCHIVE, features::KEEP_UNEXPIRED, features::MQTT_STATE, features::QUOTAS];
        assert_eq!(stored_features(&config), used);
        let identity = Identity::open(&config).unwrap();
        assert_eq!(identity.store_id, "f3012a5987b74146047f4b8459cb0b0b");

        identity.write(&config, &used).unwrap();
        assert_eq!(stored_features(&config), used);
        assert_eq!(Identity::find(&config).unwrap(), Some(identity));
    }
}
