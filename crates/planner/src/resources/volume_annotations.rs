//! The annotations with which a volume claim template records what the manifest asked for.

use std::collections::BTreeMap;

use manifest::cluster::CommonMetadata;
use serde_json::json;

use crate::desired::Desired;
use crate::observed::ObservedStorageClass;
use crate::topology::VolumeTemplate;

/// Returns the value of the annotation [`REQUESTED`]. It names the default StorageClass if that is what is requested.
pub(crate) fn request(
    volume: &VolumeTemplate,
    classes: Option<&BTreeMap<String, ObservedStorageClass>>,
) -> String {
    let mut request = json!(volume);
    let default = classes.into_iter().flatten().find(|(_, class)| class.is_default);
    if let Some((name, _)) = default.filter(|_| volume.storage_class.is_none()) {
        request["defaultClass"] = json!(name);
    }
    request.to_string()
}

/// Returns the value of the annotation [`COMMON_METADATA`].
pub(crate) fn common_metadata_record(desired: &Desired) -> Option<String> {
    let common =
        desired.spec().common_metadata.as_ref().filter(|common| **common != CommonMetadata::default());
    common.map(|common| json!(common).to_string())
}
