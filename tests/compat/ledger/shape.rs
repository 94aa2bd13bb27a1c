//! The fields of the manifest that the events edit, and the manifest itself.

use serde_json::json;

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
    /// Whether scaling takes seconds instead of the default minute.
    scales_quickly: bool,
}

impl Shape {
    pub fn short() -> Shape {
        Shape { replication: Replication::Controller, scales_quickly: true, ..Shape::long() }
    }

    pub fn three_elected_replicas() -> Shape {
        Shape { replication: Replication::Controller, replicas: 3, ..Shape::long() }
    }

    /// Starts with fixed masters, because no edit leaves the mode `Controller`.
    pub fn long() -> Shape {
        Shape {
            groups: 2,
            replicas: 2,
            replication: Replication::Sync,
            flush: Flush::Async,
            remove: None,
            scales_quickly: false,
        }
    }

    pub fn manifest(&self) -> String {
        let mut spec = json!({
            "version": env!("CARGO_PKG_VERSION"),
            "nameServers": { "replicas": 1 },
            "proxy": { "enabled": true, "replicas": 1, "config": { "defaultInvisibleTimeMills": "15000" } },
            "logging": { "format": "Text" },
            "brokers": {
                "groups": self.groups,
                "replicasPerGroup": self.replicas,
                "replication": { "mode": format!("{:?}", self.replication) },
                "flush": { "mode": format!("{:?}", self.flush) },
                "storage": { "size": "10Gi", "diskFullPercent": 94 },
                "config": {
                    "accessMessageInMemoryMaxRatio": "10",
                    "mappedFileSizeCommitLog": "1MiB",
                    "maxMessageSize": "64KiB",
                    "messageDelayLevel": (["2s"; 18].join(" ")),
                    "transactionTimeOut": "3000",
                    "transactionCheckInterval": "5000",
                },
            },
        });

        if self.replication == Replication::Controller {
            spec["controllers"] = json!({ "replicas": 1 });
        }
        if let Some(group) = self.remove {
            spec["brokers"]["remove"] = json!([group]);
        }
        if self.scales_quickly {
            spec["brokers"]["scaleOut"] = json!({ "readOnlyTime": "1s" });
            spec["brokers"]["scaleIn"] = json!({ "minDrainTime": "10s" });
            // A draining group must reject the producers with an old route before it can be removed.
            spec["brokers"]["config"]["writeGraceMillis"] = json!("2000");
        }

        let manifest = json!({
            "apiVersion": "gantry.rs/v1alpha1", "kind": "RocketMQCluster", "metadata": { "name": "ledger" }, "spec": spec,
        });
        format!("{manifest:#}\n")
    }
}
