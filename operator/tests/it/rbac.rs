//! Checks that the Helm chart grants exactly the RBAC permissions that the operator uses. The kinds come from the code,
//! and the verbs are listed here.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::ApiResource;
use operator::api;
use planner::object::Kind;

/// The chart with its default values, as `make generate` renders it.
const RENDERED: &str = include_str!("../../../deploy/kubernetes/operator.yaml");

/// Verbs by API group and resource.
type Permissions = BTreeMap<(String, String), BTreeSet<String>>;

#[test]
fn the_chart_grants_what_the_operator_uses_and_nothing_else() {
    let watched = "list watch";
    let mut used = Permissions::new();
    for kind in Kind::ALL {
        add(&mut used, &api::resource(kind), "", &format!("get {watched} create patch delete"));
    }
    add(&mut used, &api::clusters(), "", &format!("get {watched} patch"));
    add(&mut used, &api::clusters(), "/status", "update");
    // Owner references set `blockOwnerDeletion`, for which some API servers require this permission.
    add(&mut used, &api::clusters(), "/finalizers", "update");
    for kind in manifest::documents::Kind::ALL {
        add(&mut used, &api::documents(kind), "", &format!("{watched} patch"));
        add(&mut used, &api::documents(kind), "/status", "update");
    }
    add(&mut used, &api::pods(), "", &format!("{watched} patch delete"));
    add(&mut used, &api::pods(), "/eviction", "create");
    add(&mut used, &api::claims(), "", &format!("{watched} patch delete"));
    add(&mut used, &api::nodes(), "", watched);
    add(&mut used, &api::storage_classes(), "", watched);
    add(&mut used, &ApiResource::erase::<k8s_openapi::api::core::v1::PersistentVolume>(&()), "", "get");
    add(&mut used, &ApiResource::erase::<k8s_openapi::api::events::v1::Event>(&()), "", "create");
    let lease = ApiResource::erase::<k8s_openapi::api::coordination::v1::Lease>(&());
    add(&mut used, &lease, "", "create get update");
    assert_eq!(granted(), used);
}

fn add(permissions: &mut Permissions, resource: &ApiResource, subresource: &str, verbs: &str) {
    let key = (resource.group.clone(), format!("{}{subresource}", resource.plural));
    permissions.entry(key).or_default().extend(verbs.split_whitespace().map(str::to_owned));
}

/// Parses the rules of all roles. Each list must be on a single line.
fn granted() -> Permissions {
    let mut permissions = Permissions::new();
    let (mut groups, mut resources) = (Vec::new(), Vec::new());
    for line in RENDERED.lines() {
        if let Some(list) = line.strip_prefix("- apiGroups:") {
            groups = words(list);
        } else if let Some(list) = line.strip_prefix("  resources: [") {
            resources = words(list);
        } else if let Some(list) = line.strip_prefix("  verbs:") {
            for key in
                groups.iter().flat_map(|group| resources.iter().map(|name| (group.clone(), name.clone())))
            {
                permissions.entry(key).or_default().extend(words(list));
            }
        }
    }
    permissions
}

fn words(list: &str) -> Vec<String> {
    let list = list.trim().trim_start_matches('[').trim_end_matches(']');
    list.split(',').map(|word| word.trim().trim_matches('"').to_owned()).collect()
}
