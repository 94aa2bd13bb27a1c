//! The fields of the manifest that the events edit, and the manifest itself.

use std::net::SocketAddr;
use std::path::Path;

use serde_json::{Value, json};
use tests::volume::Volume;

use super::soak::production;

const SMALL_DISK_MIB: u32 = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replication {
    Async,
    Sync,
    Controller,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flush {
    Async,
    Sync,
}

/// A port slot has room for three groups of three replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shape {
    pub groups: u32,
    pub replicas: u32,
    pub replication: Replication,
    pub flush: Flush,
    /// The group to remove when `groups` decreases.
    pub remove: Option<u32>,
    base: Base,
}

/// The rest of the manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Base {
    /// One name server, controller and proxy.
    Small,
    /// The same, and scaling takes seconds instead of the default minute.
    SmallAndQuick,
    /// As `Small`, with `whenFull: RejectSends` and a small disk for each replica of the first broker group.
    SmallDisks,
    /// `deploy/production.yaml` with an archive on this S3 server.
    Production { storage: SocketAddr },
}

impl Shape {
    pub fn short() -> Shape {
        Shape { replication: Replication::Controller, base: Base::SmallAndQuick, ..Shape::long() }
    }

    pub fn three_elected_replicas() -> Shape {
        Shape { replication: Replication::Controller, replicas: 3, ..Shape::long() }
    }

    /// Needs a mount namespace.
    pub fn on_small_disks() -> Shape {
        Shape { groups: 1, base: Base::SmallDisks, ..Shape::three_elected_replicas() }
    }

    /// Starts with fixed masters, because no edit leaves the mode `Controller`.
    pub fn long() -> Shape {
        Shape {
            groups: 2,
            replicas: 2,
            replication: Replication::Sync,
            flush: Flush::Async,
            remove: None,
            base: Base::Small,
        }
    }

    pub fn production(storage: SocketAddr) -> Shape {
        Shape {
            groups: 3,
            flush: Flush::Sync,
            base: Base::Production { storage },
            ..Shape::three_elected_replicas()
        }
    }

    /// Mounts the disks of a cluster that is about to start in `dir`, if it has its own.
    pub fn mount_volumes(&self, dir: &Path) -> Vec<Volume> {
        let stores =
            (0..self.replicas).map(|ordinal| dir.join(format!("data/ledger-broker-0-{ordinal}/store")));
        let small = stores.filter(|_| self.base == Base::SmallDisks);
        small.map(|store| Volume::mount(&store, SMALL_DISK_MIB)).collect()
    }

    pub fn manifest(&self) -> String {
        if let Base::Production { storage } = self.base {
            return production::manifest(self, storage);
        }

        let mut spec = json!({
            "version": env!("CARGO_PKG_VERSION"),
            "nameServers": { "replicas": 1 },
            "proxy": { "enabled": true, "replicas": 1, "config": proxy_config() },
            "logging": { "format": "Text" },
            "brokers": {
                "groups": self.groups,
                "replicasPerGroup": self.replicas,
                "replication": { "mode": format!("{:?}", self.replication) },
                "flush": { "mode": format!("{:?}", self.flush) },
                "storage": { "size": "10Gi", "diskFullPercent": 94 },
                "config": broker_config(),
            },
        });

        spec["brokers"]["config"]["accessMessageInMemoryMaxRatio"] = json!("10");
        if self.replication == Replication::Controller {
            spec["controllers"] = json!({ "replicas": 1 });
        }
        if let Some(group) = self.remove {
            spec["brokers"]["remove"] = json!([group]);
        }
        if self.base == Base::SmallDisks {
            spec["brokers"]["storage"] = json!({ "size": "10Gi", "whenFull": "RejectSends" });
            spec["brokers"]["replication"]["minInSyncReplicas"] = json!(2);
        }
        if self.base == Base::SmallAndQuick {
            spec["brokers"]["scaleOut"] = json!({ "readOnlyTime": "1s" });
            spec["brokers"]["scaleIn"] = json!({ "minDrainTime": "10s" });
            // A draining group must reject the producers with an old route before it can be removed.
            spec["brokers"]["config"]["writeGraceMillis"] = json!("2000");
        }

        testkit::light::complete(&mut spec);
        let manifest = json!({
            "apiVersion": "gantry.rs/v1", "kind": "RocketMQCluster", "metadata": { "name": "ledger" }, "spec": spec,
        });
        format!("{manifest:#}\n")
    }
}

/// Returns settings with which segments fill, and retries and transaction checks happen, within seconds.
pub fn broker_config() -> Value {
    json!({
        "mappedFileSizeCommitLog": "1MiB",
        "maxMessageSize": "64KiB",
        "messageDelayLevel": (["2s"; 18].join(" ")),
        "transactionTimeOut": "3000",
        "transactionCheckInterval": "5000",
    })
}

pub fn proxy_config() -> Value {
    json!({ "defaultInvisibleTimeMills": "15000" })
}
