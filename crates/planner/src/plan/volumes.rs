//! Plans volume changes. Bound PVCs are patched first. Then the StatefulSet is recreated with the new template, without
//! restarting its pods, and unbound PVCs are recreated with it.
//!
//! The actual volumes determine which changes are possible, not earlier requests.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::units::parse_quantity;
use serde_json::{Value, json};

use super::scale_in::elapsed;
use crate::desired::Desired;
use crate::facts::{ClaimFacts, StorageClassFacts};
use crate::labels::ATTRIBUTES_ASKED;
use crate::seen::SeenGroup;
use crate::shape::VolumeShape;
use crate::step::Waiting;

/// Interval for requesting a VolumeAttributesClass that Kubernetes ignored. It may have been upgraded since.
const ASKED_AGAIN: Duration = Duration::from_secs(86_400);

/// The planned changes to a group's volumes.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Volumes {
    /// The volume claim template that the StatefulSet should currently have.
    pub(crate) shape: VolumeShape,
    /// Merge patches, each with its PVC's name.
    pub(crate) patches: Vec<(String, Value)>,
    /// Unbound PVCs to delete, so that they are recreated from the new template.
    pub(crate) anew: Vec<String>,
    /// Whether the StatefulSet must be recreated.
    pub(crate) remake: bool,
    pub(crate) waiting: Option<Waiting>,
}

/// A group's existing PVCs and the available StorageClasses.
pub(crate) struct There<'a> {
    claims: Vec<&'a ClaimFacts>,
    /// `None` if the StorageClasses could not be read.
    classes: Option<&'a BTreeMap<String, StorageClassFacts>>,
}

impl<'a> There<'a> {
    pub(crate) fn of(desired: &Desired<'a>, group: &SeenGroup<'a>) -> There<'a> {
        There {
            claims: group.claims.values().copied().filter(|claim| !claim.deleting).collect(),
            classes: desired.facts.storage_classes.known(),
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

    fn bound(&self) -> impl Iterator<Item = &'a ClaimFacts> {
        self.claims.iter().copied().filter(|claim| !claim.unbound)
    }

    /// Whether a PVC has the desired StorageClass. If none is specified, any default class matches.
    fn has_class(&self, claim: &ClaimFacts, wanted: Option<&String>) -> bool {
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

/// Plans the volume changes of one group. `current` is `None` if its StatefulSet does not exist.
pub(crate) fn decide(
    wanted: &VolumeShape,
    made: Option<VolumeShape>,
    there: &There,
    now: Timestamp,
) -> Volumes {
    let keep =
        |waiting| Volumes { shape: made.clone().unwrap_or(wanted.clone()), waiting, ..Volumes::default() };
    let (Some(size), Some(bytes)) = (&wanted.size, bytes(wanted.size.as_deref())) else { return keep(None) };
    if let Some(class) = class_that_cannot_grow(there, bytes) {
        let message = format!(
            "volumes of storage class {class} cannot grow; set its allowVolumeExpansion, or spec.brokers.storage.size \
             back to what it was"
        );
        return keep(Some(Waiting { reason: "ExpansionUnsupported", message, blocked: true }));
    }
    let is_lower = made.as_ref().is_some_and(|made| self::bytes(made.size.as_deref()) > Some(bytes));
    let mut patches = Vec::new();
    for claim in there.bound() {
        let mut patch = json!({});
        let asked = self::bytes(Some(&claim.requested)).unwrap_or(bytes);
        if asked < bytes || (is_lower && asked > bytes && can_lower(claim, bytes)) {
            patch["spec"]["resources"]["requests"]["storage"] = json!(size);
        }
        if let Some(class) =
            wanted.attributes_class.as_ref().filter(|_| asks_for_attributes(claim, wanted, now))
        {
            patch["spec"]["volumeAttributesClassName"] = json!(class);
            patch["metadata"]["annotations"][ATTRIBUTES_ASKED] = json!(format!("{class} {now}"));
        }
        if patch != json!({}) {
            patches.push((claim.name.clone(), patch));
        }
    }
    let is_wrong = |claim: &&&ClaimFacts| {
        let same_size = self::bytes(Some(&claim.requested)) == Some(bytes);
        claim.unbound && !(same_size && there.has_class(claim, wanted.storage_class.as_ref()))
    };
    let anew: Vec<String> = there.claims.iter().filter(is_wrong).map(|claim| claim.name.clone()).collect();
    let same = |made: &VolumeShape| {
        self::bytes(made.size.as_deref()) == Some(bytes)
            && made.storage_class == wanted.storage_class
            && (made.attributes_class == wanted.attributes_class
                || there.bound().any(|claim| ignores_attributes(claim, wanted, now)))
    };
    match made {
        // Keep the existing notation of an equal size.
        Some(made) if !patches.is_empty() || (anew.is_empty() && same(&made)) => {
            Volumes { shape: made, patches, ..Volumes::default() }
        }
        Some(_) => Volumes { shape: wanted.clone(), remake: true, ..Volumes::default() },
        None => Volumes { shape: wanted.clone(), patches, anew, ..Volumes::default() },
    }
}

/// Returns the reason and message if the existing volumes do not allow a change.
pub(crate) fn refusal(
    wanted: &VolumeShape,
    made: &VolumeShape,
    there: &There,
) -> Option<(&'static str, String)> {
    let held = |field, was: &Option<String>, asked: &Option<String>| {
        Some(manifest::held_by_volumes(field, was.as_deref(), asked.as_deref())?.to_string())
    };
    let class = wanted.storage_class.as_ref();
    if made.storage_class != wanted.storage_class && there.bound().any(|claim| !there.has_class(claim, class))
    {
        let text = held("storageClassName", &made.storage_class, &wanted.storage_class)?;
        return Some(("InvalidSpec", text));
    }
    let (before, size) = (bytes(made.size.as_deref())?, bytes(wanted.size.as_deref())?);
    let holds = |claim: &&ClaimFacts| {
        bytes(Some(&claim.requested)).is_some_and(|asked| asked > size) && !can_lower(claim, size)
    };
    let claim = there.bound().find(holds).filter(|_| before > size)?;
    let has = claim.capacity.as_ref().filter(|has| bytes(Some(has)) < bytes(Some(&claim.requested)));
    let text = match has {
        None => held("size", &made.size, &wanted.size)?,
        // The PVC has a pending request for a larger size.
        Some(has) => format!(
            "spec.brokers.storage.size: {:?}: volume claim {} has {has}, and Kubernetes takes back what it could not get only \
             to more than that; set it to more than {has}",
            wanted.size.as_deref().unwrap_or_default(),
            claim.name
        ),
    };
    Some(("ShrinkRefused", text))
}

/// Whether Kubernetes allows lowering a PVC's request to `bytes`. The request must stay above the volume's capacity.
fn can_lower(claim: &ClaimFacts, bytes: u64) -> bool {
    self::bytes(claim.capacity.as_deref()).is_some_and(|has| has < bytes)
}

fn class_that_cannot_grow<'a>(there: &There<'a>, bytes: u64) -> Option<&'a String> {
    let is_smaller = |claim: &&ClaimFacts| self::bytes(Some(&claim.requested)).is_some_and(|now| now < bytes);
    let mut smaller = there.bound().filter(is_smaller);
    let class = smaller.find_map(|claim| claim.storage_class.as_ref())?;
    there.classes?.get(class).is_some_and(|class| !class.can_expand).then_some(class)
}

fn asks_for_attributes(claim: &ClaimFacts, wanted: &VolumeShape, now: Timestamp) -> bool {
    wanted.attributes_class.is_some()
        && claim.attributes_class != wanted.attributes_class
        && !ignores_attributes(claim, wanted, now)
}

/// Whether Kubernetes was asked for an attributes class and has left the field out: the answer is a success.
pub(crate) fn ignores_attributes(claim: &ClaimFacts, wanted: &VolumeShape, now: Timestamp) -> bool {
    let asked = claim.annotations.get(ATTRIBUTES_ASKED).and_then(|asked| asked.split_once(' '));
    let (Some((class, at)), Some(wanted)) = (asked, &wanted.attributes_class) else { return false };
    let is_recent = at.parse::<Timestamp>().is_ok_and(|at| elapsed(at, now) < ASKED_AGAIN);
    class == wanted && claim.attributes_class.as_ref() != Some(wanted) && is_recent
}

/// Returns the volume claim template of a StatefulSet.
pub(crate) fn made(set: &Value) -> Option<VolumeShape> {
    let claim = set.pointer("/spec/volumeClaimTemplates/0/spec")?;
    let text = |path: &str| claim.pointer(path).and_then(Value::as_str).map(str::to_owned);
    Some(VolumeShape {
        size: text("/resources/requests/storage"),
        storage_class: text("/storageClassName"),
        attributes_class: text("/volumeAttributesClassName"),
    })
}

fn bytes(text: Option<&str>) -> Option<u64> {
    text.and_then(parse_quantity).map(|size| size.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shape(size: &str) -> VolumeShape {
        VolumeShape { size: Some(size.to_owned()), ..VolumeShape::default() }
    }

    fn of_class(class: Option<&str>) -> VolumeShape {
        VolumeShape { storage_class: class.map(str::to_owned), ..shape("10Gi") }
    }

    /// Returns a PVC with the given request and capacity.
    fn claim(asks: &str, has: &str) -> ClaimFacts {
        ClaimFacts {
            name: "data-x".to_owned(),
            requested: asks.to_owned(),
            capacity: Some(has.to_owned()),
            storage_class: Some("usual".to_owned()),
            ..ClaimFacts::default()
        }
    }

    fn waits(asks: &str) -> ClaimFacts {
        ClaimFacts { unbound: true, capacity: None, ..claim(asks, "") }
    }

    fn classes(can_expand: bool) -> BTreeMap<String, StorageClassFacts> {
        let usual = StorageClassFacts { can_expand, is_default: true };
        let other = StorageClassFacts { can_expand, is_default: false };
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
            (
                "one that somebody made larger",
                Some("10Gi"),
                vec![claim("20Gi", "10Gi")],
                None,
                ("10Gi", 0, false, ""),
            ),
            (
                "less than was asked for in vain",
                Some("1Pi"),
                vec![claim("1Pi", "5Gi")],
                None,
                ("1Pi", 1, false, ""),
            ),
            (
                "one that waits for a volume",
                Some("5Gi"),
                vec![waits("5Gi")],
                Some(&stays),
                ("10Gi", 0, true, ""),
            ),
            ("and has what it should", Some("10Gi"), vec![waits("10Gi")], None, ("10Gi", 0, false, "")),
        ];
        for (name, made, claims, classes, expected) in cases {
            let there = There { claims: claims.iter().collect(), classes };
            let found = decide(&shape("10Gi"), made.map(shape), &there, now());
            let waiting = found.waiting.map_or("", |waiting| waiting.reason);
            let size = found.shape.size.unwrap();
            assert_eq!((size.as_str(), found.patches.len(), found.remake, waiting), expected, "{name}");
        }
    }

    #[test]
    fn claims_that_never_had_a_volume_are_made_again_while_their_set_is_away() {
        let known = classes(true);
        let anew = |wanted: Option<&str>, class: &str| {
            let claim = ClaimFacts { storage_class: Some(class.to_owned()), ..waits("10Gi") };
            let there = There { claims: vec![&claim], classes: Some(&known) };
            let with = decide(&of_class(wanted), Some(of_class(wanted)), &there, now());
            let without = decide(&of_class(wanted), None, &there, now());
            assert_eq!((with.anew.len(), with.remake), (0, !without.anew.is_empty()));
            without.anew.len()
        };
        assert_eq!(anew(Some("other"), "misspelt"), 1);
        assert_eq!(anew(Some("other"), "other"), 0);
        assert_eq!(anew(None, "misspelt"), 1);
        assert_eq!(anew(None, "usual"), 0);
    }

    #[test]
    fn what_volumes_have_decides_whether_an_edit_can_be() {
        let known = classes(true);
        let refused = |made: VolumeShape, wanted: VolumeShape, claim: ClaimFacts| {
            let there = There { claims: vec![&claim], classes: Some(&known) };
            refusal(&wanted, &made, &there).map(|(_, text)| text).unwrap_or_default()
        };
        let cases = [
            ("back to what volumes have", refused(shape("3Gi"), shape("1Gi"), claim("1Gi", "1Gi")), ""),
            ("less than asked for in vain", refused(shape("1Pi"), shape("20Gi"), claim("1Pi", "10Gi")), ""),
            ("not yet there", refused(shape("20Gi"), shape("10Gi"), waits("20Gi")), ""),
            (
                "smaller",
                refused(shape("20Gi"), shape("10Gi"), claim("20Gi", "20Gi")),
                "spec.brokers.storage.size: \"10Gi\": cannot shrink: volumes only grow; set it back to \"20Gi\"",
            ),
            (
                "just what it has",
                refused(shape("1Pi"), shape("10Gi"), claim("1Pi", "10Gi")),
                "spec.brokers.storage.size: \"10Gi\": volume claim data-x has 10Gi, and Kubernetes takes back what it could \
                 not get only to more than that; set it to more than 10Gi",
            ),
            ("a misspelt class", refused(of_class(Some("fsat")), of_class(Some("fast")), waits("10Gi")), ""),
            (
                "the same by its name",
                refused(of_class(None), of_class(Some("usual")), claim("10Gi", "10Gi")),
                "",
            ),
            (
                "another class",
                refused(of_class(Some("usual")), of_class(Some("other")), claim("10Gi", "10Gi")),
                "spec.brokers.storage.storageClassName: \"other\": cannot change: volumes keep their class; set it back to \
                 \"usual\"",
            ),
        ];
        for (name, found, expected) in cases {
            assert_eq!(found, expected, "{name}");
        }
    }

    #[test]
    fn an_attributes_class_that_kubernetes_ignores_is_asked_for_once_a_day() {
        let wanted = VolumeShape { attributes_class: Some("gold".to_owned()), ..shape("10Gi") };
        let mut known = claim("10Gi", "10Gi");
        let asks = |claim: &ClaimFacts, at: &str| {
            let there = There { claims: vec![claim], classes: None };
            decide(&wanted, Some(shape("10Gi")), &there, at.parse().unwrap())
        };
        let asked = asks(&known, "2030-01-01T00:00:00Z");
        assert_eq!(asked.patches[0].1["spec"], json!({ "volumeAttributesClassName": "gold" }));
        // The patch succeeded, but the field was dropped.
        let note = asked.patches[0].1["metadata"]["annotations"][ATTRIBUTES_ASKED].as_str().unwrap();
        known.annotations.insert(ATTRIBUTES_ASKED.to_owned(), note.to_owned());
        let ignored = asks(&known, "2030-01-01T23:00:00Z");
        assert_eq!((ignored.patches.len(), ignored.remake), (0, false));
        assert_eq!(asks(&known, "2030-01-02T00:00:00Z").patches.len(), 1);
        known.attributes_class = Some("gold".to_owned());
        assert!(asks(&known, "2030-01-01T23:00:00Z").remake);
    }
}
