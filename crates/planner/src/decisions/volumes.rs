//! Plans volume changes. Bound PVCs are patched first. Then the StatefulSet is recreated with the new template, without
//! restarting its pods, and unbound PVCs are recreated with it.
//!
//! The actual volumes determine which changes are possible, not earlier requests.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::units::parse_quantity;
use serde_json::{Value, json};

use crate::desired::Desired;
use crate::labels::{ATTRIBUTES_REQUESTED, CLUSTER_UID, COMMON_METADATA, REQUESTED, annotation};
use crate::observed::{ObservedObject, ObservedPvc, ObservedStorageClass};
use crate::resources::volume_annotations::{common_metadata_record, request};
use crate::running::members::ObservedGroup;
use crate::step::{WaitReason, Waiting};
use crate::time::elapsed;
use crate::topology::VolumeTemplate;

/// Interval for requesting a VolumeAttributesClass that Kubernetes ignored. It may have been upgraded since.
const ATTRIBUTES_RETRY_INTERVAL: Duration = Duration::from_secs(86_400);

/// The planned changes to a group's volumes.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Volumes {
    /// The volume claim template that the StatefulSet should currently have.
    pub(crate) template: VolumeTemplate,
    /// Merge patches, each with its PVC's name.
    pub(crate) patches: Vec<(String, Value)>,
    /// Unbound PVCs to delete, so that they are recreated from the new template.
    pub(crate) recreate_claims: Vec<String>,
    /// Whether the StatefulSet must be recreated.
    pub(crate) recreate_set: bool,
    pub(crate) waiting: Option<Waiting>,
}

/// A group's existing PVCs and the available StorageClasses.
pub(crate) struct ExistingVolumes<'a> {
    claims: Vec<&'a ObservedPvc>,
    set: Option<&'a ObservedObject>,
    /// `None` if the StorageClasses could not be read.
    classes: Option<&'a BTreeMap<String, ObservedStorageClass>>,
}

impl<'a> ExistingVolumes<'a> {
    pub(crate) fn of(desired: &Desired<'a>, group: &ObservedGroup<'a>) -> ExistingVolumes<'a> {
        ExistingVolumes {
            claims: group.claims.values().copied().filter(|claim| !claim.deleting).collect(),
            set: group.workload.set.map(|set| set.object),
            classes: desired.observed.storage_classes.known(),
        }
    }

    /// Whether a class is known not to exist.
    pub(crate) fn lacks_class(&self, class: &str) -> bool {
        self.classes.is_some_and(|classes| !classes.contains_key(class))
    }

    /// Whether it is known that no class is the default.
    pub(crate) fn lacks_default(&self) -> bool {
        self.classes.is_some_and(|classes| !classes.values().any(|class| class.is_default))
    }

    fn bound(&self) -> impl Iterator<Item = &'a ObservedPvc> {
        self.claims.iter().copied().filter(|claim| !claim.unbound)
    }

    /// Whether a PVC has the desired StorageClass. If none is specified, any default class matches.
    fn has_class(&self, claim: &ObservedPvc, wanted: Option<&String>) -> bool {
        let is_default = |class: &String| {
            let classes = self.classes.filter(|classes| classes.values().any(|class| class.is_default));
            classes.is_none_or(|classes| classes.get(class).is_some_and(|class| class.is_default))
        };
        match wanted {
            Some(wanted) => claim.storage_class.as_ref() == Some(wanted),
            None => claim.storage_class.as_ref().is_none_or(is_default),
        }
    }
}

/// Calls [`decide`] with the observed StatefulSet and PVCs of a broker group or of the controllers.
pub(super) fn decide_group(desired: &Desired, group: &ObservedGroup, wanted: &VolumeTemplate) -> Volumes {
    let current = group.workload.set.and_then(|set| current_template(&set.object.json));
    let mut volumes = decide(wanted, current, &ExistingVolumes::of(desired, group), desired.now);
    let is_outdated = group.workload.set.is_some_and(|set| has_outdated_metadata(desired, &set.object.json));
    volumes.recreate_set |= is_outdated && volumes.patches.is_empty();
    volumes
}

/// Plans the volume changes of one group. `current` is `None` if its StatefulSet does not exist.
pub(crate) fn decide(
    wanted: &VolumeTemplate,
    current: Option<VolumeTemplate>,
    existing: &ExistingVolumes,
    now: Timestamp,
) -> Volumes {
    let keep = |waiting| Volumes {
        template: current.clone().unwrap_or(wanted.clone()),
        waiting,
        ..Volumes::default()
    };

    let Some(size) = &wanted.size else { return keep(None) };
    let Some(bytes) = bytes(Some(size)) else { return keep(None) };
    if let Some(class) = class_that_cannot_grow(existing, bytes) {
        let message = format!(
            "volumes of storage class {class} cannot grow; set its allowVolumeExpansion, or spec.brokers.storage.size \
             back to what it was"
        );
        return keep(Some(Waiting::blocked(WaitReason::ExpansionUnsupported, message)));
    }

    let is_lower = current.as_ref().is_some_and(|current| self::bytes(current.size.as_deref()) > Some(bytes));
    let mut patches = Vec::new();
    for claim in existing.bound() {
        let mut patch = json!({});
        let requested = self::bytes(Some(&claim.requested)).unwrap_or(bytes);
        if requested < bytes || (is_lower && requested > bytes && can_lower(claim, bytes)) {
            patch["spec"]["resources"]["requests"]["storage"] = json!(size);
        }
        if let Some(class) =
            wanted.attributes_class.as_ref().filter(|_| needs_attributes_patch(claim, wanted, now))
        {
            patch["spec"]["volumeAttributesClassName"] = json!(class);
            patch["metadata"]["annotations"][ATTRIBUTES_REQUESTED] = json!(format!("{class} {now}"));
        }
        if patch != json!({}) {
            patches.push((claim.name.clone(), patch));
        }
    }

    let is_wrong = |claim: &&&ObservedPvc| {
        let same_size = self::bytes(Some(&claim.requested)) == Some(bytes);
        // If admission changed the request, it would change the next one too.
        let was_requested = existing.set.is_some_and(|set| {
            let is_from_set = claim.created.zip(set.created).is_some_and(|(claim, set)| claim >= set);
            is_from_set && annotation(&set.json, REQUESTED) == Some(&request(wanted, existing.classes))
        });
        claim.unbound
            && !was_requested
            && !(same_size && existing.has_class(claim, wanted.storage_class.as_ref()))
    };
    let recreate_claims: Vec<String> =
        existing.claims.iter().filter(is_wrong).map(|claim| claim.name.clone()).collect();

    let same = |current: &VolumeTemplate| {
        self::bytes(current.size.as_deref()) == Some(bytes)
            && current.storage_class == wanted.storage_class
            && (current.attributes_class == wanted.attributes_class
                || existing.bound().any(|claim| ignores_attributes(claim, wanted, now)))
    };
    match current {
        // Keep the existing notation of an equal size.
        Some(current) if !patches.is_empty() || (recreate_claims.is_empty() && same(&current)) => {
            Volumes { template: current, patches, ..Volumes::default() }
        }
        Some(_) => Volumes { template: wanted.clone(), recreate_set: true, ..Volumes::default() },
        None => Volumes { template: wanted.clone(), patches, recreate_claims, ..Volumes::default() },
    }
}

/// Returns the reason and message if the existing volumes do not allow a change.
pub(crate) fn check_change(
    wanted: &VolumeTemplate,
    current: &VolumeTemplate,
    existing: &ExistingVolumes,
) -> Option<(WaitReason, String)> {
    let conflict = |field, was: &Option<String>, requested: &Option<String>| {
        Some(manifest::volume_conflict(field, was.as_deref(), requested.as_deref())?.to_string())
    };

    let class = wanted.storage_class.as_ref();
    if current.storage_class != wanted.storage_class
        && existing.bound().any(|claim| !existing.has_class(claim, class))
    {
        let text = conflict("storageClassName", &current.storage_class, &wanted.storage_class)?;
        return Some((WaitReason::InvalidSpec, text));
    }

    let before = bytes(current.size.as_deref())?;
    let size = bytes(wanted.size.as_deref())?;
    let blocks = |claim: &&ObservedPvc| {
        bytes(Some(&claim.requested)).is_some_and(|requested| requested > size) && !can_lower(claim, size)
    };
    let claim = existing.bound().find(blocks).filter(|_| before > size)?;

    let has = claim.capacity.as_ref().filter(|has| bytes(Some(has)) < bytes(Some(&claim.requested)));
    let text = match has {
        None => conflict("size", &current.size, &wanted.size)?,
        // The PVC has a pending request for a larger size.
        Some(has) => format!(
            "spec.brokers.storage.size: {:?}: volume claim {} has {has}, and Kubernetes can lower a pending expansion only \
             to more than that; set it to more than {has}",
            wanted.size.as_deref().unwrap_or_default(),
            claim.name
        ),
    };
    Some((WaitReason::ShrinkRefused, text))
}

/// Whether Kubernetes allows lowering a PVC's request to `bytes`. The request must stay above the volume's capacity.
fn can_lower(claim: &ObservedPvc, bytes: u64) -> bool {
    self::bytes(claim.capacity.as_deref()).is_some_and(|has| has < bytes)
}

fn class_that_cannot_grow<'a>(existing: &ExistingVolumes<'a>, bytes: u64) -> Option<&'a String> {
    let is_smaller =
        |claim: &&ObservedPvc| self::bytes(Some(&claim.requested)).is_some_and(|now| now < bytes);
    let mut smaller = existing.bound().filter(is_smaller);
    let class = smaller.find_map(|claim| claim.storage_class.as_ref())?;
    existing.classes?.get(class).is_some_and(|class| !class.can_expand).then_some(class)
}

fn needs_attributes_patch(claim: &ObservedPvc, wanted: &VolumeTemplate, now: Timestamp) -> bool {
    wanted.attributes_class.is_some()
        && claim.attributes_class != wanted.attributes_class
        && !ignores_attributes(claim, wanted, now)
}

/// Whether Kubernetes recently accepted a VolumeAttributesClass patch but silently dropped the field.
pub(crate) fn ignores_attributes(claim: &ObservedPvc, wanted: &VolumeTemplate, now: Timestamp) -> bool {
    let requested =
        claim.annotations.get(ATTRIBUTES_REQUESTED).and_then(|requested| requested.split_once(' '));
    let Some((class, at)) = requested else { return false };
    let Some(wanted) = &wanted.attributes_class else { return false };

    let is_recent = at.parse::<Timestamp>().is_ok_and(|at| elapsed(at, now) < ATTRIBUTES_RETRY_INTERVAL);
    class == wanted && claim.attributes_class.as_ref() != Some(wanted) && is_recent
}

fn template_annotation<'a>(set: &'a Value, name: &str) -> Option<&'a str> {
    annotation(&set["spec"]["volumeClaimTemplates"][0], name)
}

/// Returns the uid of the cluster that created a StatefulSet with volumes.
pub(crate) fn template_owner(set: &Value) -> Option<&str> {
    template_annotation(set, CLUSTER_UID)
}

/// Whether a StatefulSet would give new PVCs the uid of a predecessor, or an earlier `spec.commonMetadata`.
pub(super) fn has_outdated_metadata(desired: &Desired, set: &Value) -> bool {
    template_owner(set).is_some_and(|uid| {
        uid != desired.observed.cluster.uid
            || template_annotation(set, COMMON_METADATA) != common_metadata_record(desired).as_deref()
    })
}

/// Returns the volume claim template that a StatefulSet was created with, before admission.
pub(crate) fn current_template(set: &Value) -> Option<VolumeTemplate> {
    if let Some(requested) = annotation(set, REQUESTED).and_then(|text| serde_json::from_str(text).ok()) {
        return Some(requested);
    }
    template_of(set)
}

/// Returns the volume claim template in a StatefulSet's spec.
pub(super) fn template_of(set: &Value) -> Option<VolumeTemplate> {
    let claim = set.pointer("/spec/volumeClaimTemplates/0/spec")?;
    let text = |path: &str| claim.pointer(path).and_then(Value::as_str).map(str::to_owned);
    Some(VolumeTemplate {
        size: text("/resources/requests/storage"),
        storage_class: text("/storageClassName"),
        attributes_class: text("/volumeAttributesClassName"),
    })
}

fn bytes(text: Option<&str>) -> Option<u64> {
    text.and_then(parse_quantity).map(|size| size.0)
}

/// Rewrites a message about broker volumes to name the controllers' fields. The same rules apply to both.
pub(crate) fn for_controller_storage(message: &str) -> String {
    message.replace("brokers.storage", "controllers.storage")
}

pub(crate) type AllVolumes = BTreeMap<u32, Volumes>;

#[cfg(test)]
mod tests {
    use super::*;

    fn template(size: &str) -> VolumeTemplate {
        VolumeTemplate { size: Some(size.to_owned()), ..VolumeTemplate::default() }
    }

    fn of_class(class: Option<&str>) -> VolumeTemplate {
        VolumeTemplate { storage_class: class.map(str::to_owned), ..template("10Gi") }
    }

    /// Returns a PVC with the given request and capacity.
    fn claim(request: &str, has: &str) -> ObservedPvc {
        ObservedPvc {
            name: "data-x".to_owned(),
            requested: request.to_owned(),
            capacity: Some(has.to_owned()),
            storage_class: Some("usual".to_owned()),
            ..ObservedPvc::default()
        }
    }

    fn unbound_claim(request: &str) -> ObservedPvc {
        ObservedPvc { unbound: true, capacity: None, ..claim(request, "") }
    }

    fn classes(can_expand: bool) -> BTreeMap<String, ObservedStorageClass> {
        let usual = ObservedStorageClass { can_expand, is_default: true };
        let other = ObservedStorageClass { can_expand, is_default: false };
        BTreeMap::from([("usual".to_owned(), usual), ("other".to_owned(), other)])
    }

    fn now() -> Timestamp {
        "2030-01-01T00:00:00Z".parse().unwrap()
    }

    #[test]
    fn claims_change_before_their_template() {
        let (grows, stays) = (classes(true), classes(false));
        let good = || claim("10Gi", "10Gi");
        // Columns: name, current template size, PVCs, classes, then the expected template size, patch count, recreation
        // and wait reason.
        let cases = [
            ("new", None, vec![], Some(&grows), ("10Gi", 0, false, "")),
            ("as it should be", Some("10Gi"), vec![good()], Some(&grows), ("10Gi", 0, false, "")),
            ("in other words", Some("10240Mi"), vec![good()], Some(&grows), ("10240Mi", 0, false, "")),
            (
                "claims first",
                Some("5Gi"),
                vec![claim("5Gi", "5Gi"), good()],
                Some(&grows),
                ("5Gi", 1, false, ""),
            ),
            ("then the template", Some("5Gi"), vec![good()], Some(&grows), ("10Gi", 0, true, "")),
            ("gone in between", None, vec![claim("5Gi", "5Gi")], Some(&grows), ("10Gi", 1, false, "")),
            (
                "not known: Kubernetes says",
                Some("5Gi"),
                vec![claim("5Gi", "5Gi")],
                None,
                ("5Gi", 1, false, ""),
            ),
            (
                "impossible",
                Some("5Gi"),
                vec![claim("5Gi", "5Gi")],
                Some(&stays),
                ("5Gi", 0, false, "ExpansionUnsupported"),
            ),
            (
                "a volume that was larger from the start",
                Some("10Gi"),
                vec![claim("10Gi", "200Gi")],
                None,
                ("10Gi", 0, false, ""),
            ),
            ("manually enlarged", Some("10Gi"), vec![claim("20Gi", "10Gi")], None, ("10Gi", 0, false, "")),
            (
                "less than a failed expansion",
                Some("1Pi"),
                vec![claim("1Pi", "5Gi")],
                None,
                ("1Pi", 1, false, ""),
            ),
            (
                "one that waits for a volume",
                Some("5Gi"),
                vec![unbound_claim("5Gi")],
                Some(&stays),
                ("10Gi", 0, true, ""),
            ),
            (
                "and has what it should",
                Some("10Gi"),
                vec![unbound_claim("10Gi")],
                None,
                ("10Gi", 0, false, ""),
            ),
        ];
        for (name, current, claims, classes, expected) in cases {
            let existing = ExistingVolumes { set: None, claims: claims.iter().collect(), classes };
            let found = decide(&template("10Gi"), current.map(template), &existing, now());
            let waiting = found.waiting.map_or("", |waiting| waiting.reason.as_str());
            let size = found.template.size.unwrap();
            assert_eq!((size.as_str(), found.patches.len(), found.recreate_set, waiting), expected, "{name}");
        }
    }

    #[test]
    fn unbound_pvcs_are_recreated_while_stateful_set_is_absent() {
        let known = classes(true);
        let recreate_claims = |wanted: Option<&str>, class: &str| {
            let claim = ObservedPvc { storage_class: Some(class.to_owned()), ..unbound_claim("10Gi") };
            let existing = ExistingVolumes { set: None, claims: vec![&claim], classes: Some(&known) };
            let with = decide(&of_class(wanted), Some(of_class(wanted)), &existing, now());
            let without = decide(&of_class(wanted), None, &existing, now());
            assert_eq!(
                (with.recreate_claims.len(), with.recreate_set),
                (0, !without.recreate_claims.is_empty())
            );
            without.recreate_claims.len()
        };
        assert_eq!(recreate_claims(Some("other"), "misspelt"), 1);
        assert_eq!(recreate_claims(Some("other"), "other"), 0);
        assert_eq!(recreate_claims(None, "misspelt"), 1);
        assert_eq!(recreate_claims(None, "usual"), 0);
    }

    #[test]
    fn existing_volumes_decide_whether_a_change_is_allowed() {
        let known = classes(true);
        let rejected = |current: VolumeTemplate, wanted: VolumeTemplate, claim: ObservedPvc| {
            let existing = ExistingVolumes { set: None, claims: vec![&claim], classes: Some(&known) };
            check_change(&wanted, &current, &existing).map(|(_, text)| text).unwrap_or_default()
        };
        let cases = [
            (
                "back to what volumes have",
                rejected(template("3Gi"), template("1Gi"), claim("1Gi", "1Gi")),
                "",
            ),
            (
                "less than a failed expansion",
                rejected(template("1Pi"), template("20Gi"), claim("1Pi", "10Gi")),
                "",
            ),
            ("not yet there", rejected(template("20Gi"), template("10Gi"), unbound_claim("20Gi")), ""),
            (
                "smaller",
                rejected(template("20Gi"), template("10Gi"), claim("20Gi", "20Gi")),
                "spec.brokers.storage.size: \"10Gi\": cannot shrink: volumes only grow; set it back to \"20Gi\"",
            ),
            (
                "just what it has",
                rejected(template("1Pi"), template("10Gi"), claim("1Pi", "10Gi")),
                "spec.brokers.storage.size: \"10Gi\": volume claim data-x has 10Gi, and Kubernetes can lower a pending \
                 expansion only to more than that; set it to more than 10Gi",
            ),
            (
                "a misspelt class",
                rejected(of_class(Some("fsat")), of_class(Some("fast")), unbound_claim("10Gi")),
                "",
            ),
            (
                "the same by its name",
                rejected(of_class(None), of_class(Some("usual")), claim("10Gi", "10Gi")),
                "",
            ),
            (
                "another class",
                rejected(of_class(Some("usual")), of_class(Some("other")), claim("10Gi", "10Gi")),
                "spec.brokers.storage.storageClassName: \"other\": cannot change: volumes keep their class; set it back to \
                 \"usual\"",
            ),
        ];
        for (name, found, expected) in cases {
            assert_eq!(found, expected, "{name}");
        }
    }

    #[test]
    fn ignored_attributes_class_is_retried_once_a_day() {
        let wanted = VolumeTemplate { attributes_class: Some("gold".to_owned()), ..template("10Gi") };
        let mut known = claim("10Gi", "10Gi");
        let request = |claim: &ObservedPvc, at: &str| {
            let existing = ExistingVolumes { set: None, claims: vec![claim], classes: None };
            decide(&wanted, Some(template("10Gi")), &existing, at.parse().unwrap())
        };
        let requested = request(&known, "2030-01-01T00:00:00Z");
        assert_eq!(requested.patches[0].1["spec"], json!({ "volumeAttributesClassName": "gold" }));
        // The patch succeeded, but the field was dropped.
        let note = requested.patches[0].1["metadata"]["annotations"][ATTRIBUTES_REQUESTED].as_str().unwrap();
        known.annotations.insert(ATTRIBUTES_REQUESTED.to_owned(), note.to_owned());
        let ignored = request(&known, "2030-01-01T23:00:00Z");
        assert_eq!((ignored.patches.len(), ignored.recreate_set), (0, false));
        assert_eq!(request(&known, "2030-01-02T00:00:00Z").patches.len(), 1);
        known.attributes_class = Some("gold".to_owned());
        assert!(request(&known, "2030-01-01T23:00:00Z").recreate_set);
    }
}
