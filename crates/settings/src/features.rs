//! The features of a broker's store that some releases lack. A store lists those that it uses, a broker refuses a store
//! with one that it does not know, and the planner rejects a rollback to a version that lacks one.
//!
//! Add a feature for anything that an earlier release would misread, erase, or lose messages on. Record it before its
//! first use, on every replica.

/// One feature. Its name is stored, and must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Feature {
    /// Its name in `store.json` and in a broker's status.
    pub name: &'static str,
    /// The first version all of whose builds have it.
    pub since: &'static str,
    /// What a release without it would do.
    pub harm: &'static str,
    /// How an administrator stops using it. Empty if a store uses it for good.
    pub remedy: &'static str,
}

/// The broker writes to an archive, restores from one, or is a standby.
pub const ARCHIVE: Feature = Feature {
    name: "archive",
    since: "0.2.0",
    harm: "stop archiving, and serve clients on a standby",
    remedy: "remove spec.archive and spec.restore",
};
/// The log has MQTT sessions, wills or retained messages.
pub const MQTT_STATE: Feature = Feature {
    name: "mqtt-state",
    since: "0.2.0",
    harm: "lose MQTT sessions and retained messages",
    remedy: "",
};
/// A stored user has quotas.
pub const QUOTAS: Feature =
    Feature { name: "quotas", since: "0.2.0", harm: "erase the users' quotas", remedy: "remove the quotas" };
/// A full disk rejects sends instead of deleting messages that have not expired.
pub const KEEP_UNEXPIRED: Feature = Feature {
    name: "keep-unexpired",
    since: "0.3.0",
    harm: "delete unread messages on a full disk",
    remedy: "set spec.brokers.storage.whenFull to DeleteOldest, and remove cleanFileForciblyEnable from spec.brokers.config",
};
/// The store has chosen segments of less than 1 GiB.
pub const SMALL_SEGMENTS: Feature = Feature {
    name: "small-segments",
    since: "1.0.0",
    harm: "change the size of the commit log's files, which stops replication",
    remedy: "",
};

/// All features of this release.
pub const ALL: [Feature; 5] = [ARCHIVE, KEEP_UNEXPIRED, MQTT_STATE, QUOTAS, SMALL_SEGMENTS];

/// Returns the feature with this name, if this release has it.
pub fn find(name: &str) -> Option<Feature> {
    ALL.into_iter().find(|feature| feature.name == name)
}
