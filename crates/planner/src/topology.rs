//! The topology that the cluster should have at this moment. During a change it lies between the old and the new
//! manifest. Objects are built from the manifest and this topology.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::{ControllerStorage, Storage};
use serde::{Deserialize, Serialize};

use crate::desired::Desired;
use crate::records::archive::{ArchiveRecord, decide_record};
use crate::records::groups::Records;
use crate::records::mqtt_home;

/// Replica counts and other values that change step by step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Topology {
    /// Groups that have Kubernetes objects, by index.
    pub(crate) groups: BTreeMap<u32, GroupTopology>,
    pub(crate) name_servers: NameServerTopology,
    /// Only in mode `Controller`.
    pub(crate) controllers: Option<ControllerTopology>,
    pub(crate) archive: ArchiveRecord,
    pub(crate) records: Records,
    /// The index of the MQTT home group.
    pub(crate) mqtt_home: Option<u32>,
}

/// Current topology of a broker group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupTopology {
    /// Replicas of the group's StatefulSet.
    pub(crate) replicas: u32,
    /// Number of members that have Services and settings: `replicas`, plus members that are still terminating.
    pub(crate) addressed: u32,
    /// `brokerPermission`.
    pub(crate) permission: u8,
    /// Expected store id by ordinal. Members without an entry may have any store.
    pub(crate) stores: BTreeMap<u32, String>,
    /// Maps each member whose Services are redirected to the member that they point to.
    pub(crate) redirects: BTreeMap<u32, u32>,
    pub(crate) lost_master: Option<LostMaster>,
    /// Volume claim template of the group's StatefulSet.
    pub(crate) volume: VolumeTemplate,
}

/// A lost master that nothing replaces. See [`crate::decisions::closed_services`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LostMaster {
    pub(crate) pod: String,
    /// When its Services were first closed.
    pub(crate) since: Timestamp,
    /// The name server that its Services select, while they are closed.
    pub(crate) refused_by: Option<String>,
}

/// The fields of a volume claim template that a manifest can change.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VolumeTemplate {
    pub(crate) size: Option<String>,
    /// `None` selects the default StorageClass.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) storage_class: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) attributes_class: Option<String>,
}

impl VolumeTemplate {
    /// Returns the template that the manifest specifies for controllers.
    pub(crate) fn of_controllers(storage: &ControllerStorage) -> VolumeTemplate {
        VolumeTemplate {
            size: Some(storage.size.clone()),
            storage_class: storage.storage_class_name.clone(),
            attributes_class: None,
        }
    }

    /// Returns the template that the manifest specifies for brokers.
    pub(crate) fn of(storage: &Storage) -> VolumeTemplate {
        VolumeTemplate {
            size: storage.size.clone(),
            storage_class: storage.storage_class_name.clone(),
            attributes_class: storage.volume_attributes_class_name.clone(),
        }
    }
}

/// Current topology of the name servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NameServerTopology {
    pub(crate) replicas: u32,
    /// Number of name servers in the address list of brokers and clients.
    pub(crate) listed: u32,
    /// Number of name servers that have Services.
    pub(crate) addressed: u32,
}

/// Current topology of the controllers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ControllerTopology {
    pub(crate) replicas: u32,
    /// Number of controllers that should be in the Raft group.
    pub(crate) peers: u32,
    /// Number of controllers that have settings and are in the brokers' address list. This includes one that is being
    /// removed, because it may still be the leader.
    pub(crate) addressed: u32,
    pub(crate) min_in_sync_replicas: u32,
    pub(crate) volume: VolumeTemplate,
}

/// `brokerPermission` of a group that serves producers and consumers.
pub(crate) const READ_WRITE: u8 = 6;
/// `brokerPermission` of a group that serves only consumers.
pub(crate) const READ_ONLY: u8 = 4;
/// `brokerPermission` of a group that is registered with the name servers but appears in no usable route.
pub(crate) const HIDDEN: u8 = 0;

impl Topology {
    /// Returns the topology of a new cluster, which is created in one step.
    pub(crate) fn initial(desired: &Desired) -> Topology {
        let replicas = desired.replicas_per_group();
        let group = GroupTopology {
            replicas,
            addressed: replicas,
            permission: READ_WRITE,
            stores: BTreeMap::new(),
            redirects: BTreeMap::new(),
            lost_master: None,
            volume: VolumeTemplate::of(&desired.spec().brokers.storage),
        };

        let groups = desired.spec().brokers.initial_indexes();
        let name_servers = desired.effective.name_servers.replicas;
        let controllers = desired.effective.controllers.as_ref().zip(desired.spec().controllers_in_effect());
        let records = Records::initial(groups.clone());

        Topology {
            mqtt_home: mqtt_home::decide(desired, &records),
            archive: decide_record(desired, &records),
            records,
            controllers: controllers.map(|(wanted, spec)| ControllerTopology {
                replicas: wanted.replicas,
                peers: wanted.replicas,
                addressed: wanted.replicas,
                min_in_sync_replicas: wanted.min_in_sync_replicas,
                volume: VolumeTemplate::of_controllers(&spec.storage),
            }),
            groups: groups.map(|index| (index, group.clone())).collect(),
            name_servers: NameServerTopology {
                replicas: name_servers,
                listed: name_servers,
                addressed: name_servers,
            },
        }
    }
}
