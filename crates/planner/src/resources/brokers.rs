//! The StatefulSet of a broker group.

use manifest::cluster::{AccessMode, StorageType};
use serde_json::{Value, json};

use super::access_files;
use super::container::{self, Container};
use super::name_servers::stateful_set;
use super::pod::{self, Pod};
use super::static_config::{self, INTERNAL_DIR};
use crate::archive::{SecretMount, secret_mounts, secrets_hash};
use crate::desired::Desired;
use crate::labels::{
    ARCHIVE_SECRETS, CLUSTER_UID, COMMON_METADATA, CONTROLLER_MODE, Part, REQUESTED, annotation,
};
use crate::names::DATA;
use crate::object::{Kind, Object};
use crate::resources::child::{add_common_metadata, annotated};
use crate::resources::secrets::SECRET_KEYS;
use crate::resources::volume_annotations;
use crate::running::members::child;
use crate::topology::{GroupTopology, VolumeTemplate};

/// A subdirectory, because the file system may have its own entries in the volume's root.
const STORE: &str = "/data/store";

pub(super) fn build(desired: &Desired, group: u32, topology: &GroupTopology) -> Object {
    let spec = &desired.spec().brokers;
    let part = Part::Group(group);
    let template = template(desired, group);
    let claim = (spec.storage.kind == StorageType::PersistentVolumeClaim)
        .then(|| claim_template(desired, part, spec.storage.access_mode, &topology.volume));
    let headless = desired.names.brokers_headless();
    let body = stateful_set(desired, part, topology.replicas, &headless, template, claim);
    with_volumes(desired, part, &desired.names.group(group), &topology.volume, body)
}

/// Returns a StatefulSet that records the volume it was created for, because admission may change its template.
pub(super) fn with_volumes(
    desired: &Desired,
    part: Part,
    name: &str,
    volume: &VolumeTemplate,
    body: Value,
) -> Object {
    let request = match child(desired, Kind::StatefulSet, name) {
        Some(set) => annotation(&set.json, REQUESTED).map(str::to_owned),
        None => body["spec"]["volumeClaimTemplates"]
            .is_array()
            .then(|| volume_annotations::request(volume, desired.observed.storage_classes.known())),
    };

    let annotations = request.map_or(json!({}), |request| json!({ REQUESTED: request }));
    annotated(desired, part, Kind::StatefulSet, name, annotations, body)
}

/// Returns a group's pod template. It depends on the manifest and on whether the group has migrated to mode
/// `Controller`.
pub(crate) fn template(desired: &Desired, group: u32) -> Value {
    let spec = &desired.spec().brokers;
    let secrets = secrets_hash(desired.spec());
    let mut annotations =
        Vec::from_iter(desired.is_controller_mode(group).then_some((CONTROLLER_MODE, "true")));
    annotations.extend(secrets.as_deref().map(|hash| (ARCHIVE_SECRETS, hash)));

    pod::build(
        desired,
        Pod {
            part: Part::Group(group),
            annotations: &annotations,
            container: broker_container(desired, group),
            volumes: volumes(desired, group),
            grace_s: desired.validated.times().grace_period.as_secs(),
            host_network: desired.on_host_network().is_some(),
            scheduling: &spec.scheduling,
            template: spec.pod_template.as_ref(),
        },
    )
}

fn broker_container(desired: &Desired, group: u32) -> Value {
    let ports = desired.ports(group);
    let secrets = secret_mounts(desired.spec());
    let secrets = secrets.iter().map(|mount| (mount.volume.as_str(), mount.path.as_str()));

    container::build(
        desired,
        &Container {
            component: "broker",
            image: desired.spec().image.overrides.broker.as_deref(),
            args: arguments(),
            ports: [
                ("remoting", ports.listen),
                ("fast", ports.listen - 2),
                ("ha", ports.ha),
                ("health", ports.health),
                ("admin", ports.admin),
            ]
            .into_iter()
            .chain(desired.secure_port(group).map(|port| ("secure", port)))
            .map(|(name, port)| (name.to_owned(), port))
            .collect(),
            mounts: mounts().into_iter().chain(secrets).collect(),
            resources: &desired.spec().brokers.resources,
        },
    )
}

/// Returns the arguments of a member with a store and live settings.
pub(super) fn arguments() -> Vec<String> {
    let file = |dir: &str| format!("/etc/gantry/{dir}/$(POD_NAME).properties");
    vec![
        "run".to_owned(),
        format!("--config={}", file("static")),
        format!("--live={}", file("live")),
        format!("--store={STORE}"),
    ]
}

/// Returns the volume names and mount paths of a member with a store and live settings.
pub(super) fn mounts<'a>() -> Vec<(&'a str, &'a str)> {
    vec![
        (DATA, "/data"),
        ("static", "/etc/gantry/static"),
        ("live", "/etc/gantry/live"),
        ("internal", INTERNAL_DIR),
        access_files::MOUNT,
    ]
}

/// Returns the volumes for settings and Secrets. Never mount them with `subPath`, because such mounts are not updated.
pub(super) fn settings_volumes(desired: &Desired, static_config: &str, live_config: &str) -> Vec<Value> {
    let keys: Vec<Value> = SECRET_KEYS.iter().map(|key| json!({ "key": key, "path": key })).collect();
    vec![
        json!({ "name": "static", "configMap": { "name": static_config } }),
        json!({ "name": "live", "configMap": { "name": live_config } }),
        json!({ "name": "internal", "secret": { "secretName": desired.names.internal_secret(), "items": keys } }),
        access_files::volume(desired),
    ]
}

fn volumes(desired: &Desired, group: u32) -> Vec<Value> {
    let static_config = static_config::group(desired, group).reference.name;
    let mut volumes = settings_volumes(desired, &static_config, &desired.names.live_config(group));
    volumes.extend(secret_mounts(desired.spec()).iter().map(SecretMount::pod_volume));

    let storage = &desired.spec().brokers.storage;
    if storage.kind == StorageType::EmptyDir {
        let mut dir = json!({});
        if let Some(size) = &storage.size {
            dir["sizeLimit"] = json!(size);
        }
        volumes.push(json!({ "name": DATA, "emptyDir": dir }));
    }

    volumes
}

/// Returns the volume claim template. Changing it requires recreating the StatefulSet.
pub(super) fn claim_template(
    desired: &Desired,
    part: Part,
    access_mode: AccessMode,
    volume: &VolumeTemplate,
) -> Value {
    let mut claim = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {
            "name": DATA,
            "labels": desired.selector(part),
            "annotations": { CLUSTER_UID: desired.observed.cluster.uid },
        },
        "spec": {
            "accessModes": [access_mode],
            "resources": { "requests": { "storage": volume.size } },
        },
    });

    if let Some(record) = volume_annotations::common_metadata_record(desired) {
        claim["metadata"]["annotations"][COMMON_METADATA] = json!(record);
    }
    add_common_metadata(&mut claim, desired.spec().common_metadata.as_ref());

    if let Some(class) = &volume.storage_class {
        claim["spec"]["storageClassName"] = json!(class);
    }
    if let Some(class) = &volume.attributes_class {
        claim["spec"]["volumeAttributesClassName"] = json!(class);
    }

    claim
}
