//! Reads a cluster's modes from its pods and from the settings that its servers get, not from what its status says.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::cluster::{Cluster, pod_name};

/// What decides whether a cluster keeps and protects its messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Modes {
    pub brokers: usize,
    pub controllers: usize,
    pub is_flush_sync: bool,
    pub rejects_sends_when_full: bool,
    pub is_closed: bool,
}

impl Modes {
    /// One broker group with the defaults of 0.3.
    pub const OLD: Modes = Modes {
        brokers: 2,
        controllers: 0,
        is_flush_sync: false,
        rejects_sends_when_full: false,
        is_closed: false,
    };
    /// One broker group with today's defaults, but without access control.
    pub const DURABLE: Modes = Modes {
        brokers: 3,
        controllers: 3,
        is_flush_sync: true,
        rejects_sends_when_full: true,
        is_closed: false,
    };

    /// Returns those of a settled cluster.
    pub fn of(cluster: &Cluster<'_>) -> Modes {
        let settings = settings(cluster);
        let is_set = |line: &str| settings.contains(line);
        let count = |role: &str| cluster.pods(&format!("{}-{role}-", cluster.name)).len();
        assert_ne!(is_set("flushDiskType=SYNC_FLUSH"), is_set("flushDiskType=ASYNC_FLUSH"), "{settings:?}");

        Modes {
            brokers: count("broker"),
            controllers: count("controller"),
            is_flush_sync: is_set("flushDiskType=SYNC_FLUSH"),
            rejects_sends_when_full: is_set("cleanFileForciblyEnable=false"),
            is_closed: is_set("aclMode=enforce"),
        }
    }
}

/// Returns the lines of all settings files that the brokers mount.
fn settings(cluster: &Cluster<'_>) -> BTreeSet<String> {
    let brokers = cluster.pods(&format!("{}-broker-", cluster.name));
    let volumes: String = brokers.iter().map(|pod| pod["spec"]["volumes"].to_string()).collect();
    let mounted = |kind| {
        let mut objects = cluster.list(kind, "/api/v1");
        objects.retain(|object| volumes.contains(&format!("\"{}\"", pod_name(object))));
        objects
    };

    let mut files = Vec::new();
    for config in &mounted("configmaps") {
        files
            .extend(settings_files(config).filter_map(|key| config["data"][key].as_str().map(str::to_owned)));
    }
    for secret in &mounted("secrets") {
        files.extend(settings_files(secret).filter_map(|key| planner::access::text(secret, key)));
    }
    files.iter().flat_map(|file| file.lines()).map(str::to_owned).collect()
}

fn settings_files(object: &Value) -> impl Iterator<Item = &String> {
    let keys = object["data"].as_object().into_iter().flat_map(|data| data.keys());
    keys.filter(|key| key.ends_with(".properties"))
}
