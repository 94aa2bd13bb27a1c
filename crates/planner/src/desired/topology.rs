//! What was decided about the cluster for now: on the way from one state to another it is neither the old one nor the
//! new one. Objects are built from the manifest and the shape.

use std::collections::BTreeMap;

use manifest::cluster::{ControllerStorage, Storage};

use crate::desired::Desired;

/// The numbers that change step by step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Shape {
    /// Groups that have objects, by number.
    pub(crate) groups: BTreeMap<u32, GroupShape>,
    pub(crate) name_servers: NameServersShape,
    /// Only in mode `Controller`.
    pub(crate) controllers: Option<ControllersShape>,
}

/// A group for now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupShape {
    /// Of its StatefulSet.
    pub(crate) replicas: u32,
    /// Members that have addresses and settings: those above and those still on their way out.
    pub(crate) addressed: u32,
    /// `brokerPermission`.
    pub(crate) permission: u8,
    /// The store that each member must have, by ordinal; others may have any.
    pub(crate) stores: BTreeMap<u32, String>,
    /// Members whose services lead to another one, each with that one.
    pub(crate) turned: BTreeMap<u32, u32>,
    /// What its StatefulSet says of volumes.
    pub(crate) volume: VolumeShape,
}

/// The part of a claim template that a manifest can change.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct VolumeShape {
    pub(crate) size: Option<String>,
    /// `None`: the one that Kubernetes has for those that name none.
    pub(crate) storage_class: Option<String>,
    pub(crate) attributes_class: Option<String>,
}

impl VolumeShape {
    /// Returns what a manifest asks for its controllers.
    pub(crate) fn of_controllers(storage: &ControllerStorage) -> VolumeShape {
        VolumeShape {
            size: Some(storage.size.clone()),
            storage_class: storage.storage_class_name.clone(),
            attributes_class: None,
        }
    }

    /// Returns what a manifest asks for.
    pub(crate) fn of(storage: &Storage) -> VolumeShape {
        VolumeShape {
            size: storage.size.clone(),
            storage_class: storage.storage_class_name.clone(),
            attributes_class: storage.volume_attributes_class_name.clone(),
        }
    }
}

/// The name servers for now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NameServersShape {
    pub(crate) replicas: u32,
    /// Those that brokers and clients are told of.
    pub(crate) listed: u32,
    /// Those that have addresses.
    pub(crate) addressed: u32,
}

/// The controllers for now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ControllersShape {
    pub(crate) replicas: u32,
    /// Those that are to be in the Raft group.
    pub(crate) peers: u32,
    /// Those that have settings and that brokers are told of: one that is on its way out may still lead.
    pub(crate) addressed: u32,
    /// `minInSyncReplicas`.
    pub(crate) floor: u32,
    pub(crate) volume: VolumeShape,
}

/// Takes messages, serves them.
pub(crate) const READ_WRITE: u8 = 6;
/// Serves messages only.
pub(crate) const READ_ONLY: u8 = 4;
/// Known to name servers, led to by no route.
pub(crate) const HIDDEN: u8 = 0;

impl Shape {
    /// Returns the shape that a new cluster gets at once.
    pub(crate) fn fresh(desired: &Desired) -> Shape {
        let replicas = desired.replicas_per_group();
        let group = GroupShape {
            replicas,
            addressed: replicas,
            permission: READ_WRITE,
            stores: BTreeMap::new(),
            turned: BTreeMap::new(),
            volume: VolumeShape::of(&desired.spec().brokers.storage),
        };
        let groups = 0..u32::try_from(desired.effective.brokers.group_names.len()).unwrap_or(0);
        let name_servers = desired.effective.name_servers.replicas;
        let controllers = desired.effective.controllers.as_ref().zip(desired.spec().controllers_in_effect());
        Shape {
            controllers: controllers.map(|(wanted, spec)| ControllersShape {
                replicas: wanted.replicas,
                peers: wanted.replicas,
                addressed: wanted.replicas,
                floor: wanted.min_in_sync_replicas,
                volume: VolumeShape::of_controllers(&spec.storage),
            }),
            groups: groups.map(|index| (index, group.clone())).collect(),
            name_servers: NameServersShape {
                replicas: name_servers,
                listed: name_servers,
                addressed: name_servers,
            },
        }
    }
}
