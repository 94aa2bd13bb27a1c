//! Pod scheduling: anti-affinity, zones and the manifest's scheduling fields.

use manifest::cluster::{Scheduling, Spread};
use serde_json::{Value, json};

use crate::desired::Desired;
use crate::labels::Part;

pub(super) const HOST: &str = "kubernetes.io/hostname";
/// Anti-affinity weight against brokers of any group. Members of the same group have weight 100.
const ALL_BROKERS_WEIGHT: i32 = 50;
const ZONE: &str = "topology.kubernetes.io/zone";

/// Adds all scheduling fields to a pod spec.
pub(super) fn add(desired: &Desired, part: Part, scheduling: &Scheduling, spec: &mut Value) {
    let selector = json!({ "matchLabels": desired.selector(part) });
    let affinity = affinity(desired, part, scheduling, &selector);
    if affinity != json!({}) {
        spec["affinity"] = affinity;
    }

    let mut spread = zone_spread(scheduling, &selector);
    spread.extend(scheduling.topology_spread_constraints.iter().map(|constraint| json!(constraint)));
    if !spread.is_empty() {
        spec["topologySpreadConstraints"] = json!(spread);
    }

    if !scheduling.node_selector.is_empty() {
        spec["nodeSelector"] = json!(scheduling.node_selector);
    }
    if !scheduling.tolerations.is_empty() {
        spec["tolerations"] = json!(scheduling.tolerations);
    }
    for (name, value) in [
        ("priorityClassName", &scheduling.priority_class_name),
        ("schedulerName", &scheduling.scheduler_name),
        ("runtimeClassName", &scheduling.runtime_class_name),
    ] {
        if let Some(value) = value {
            spec[name] = json!(value);
        }
    }
}

fn affinity(desired: &Desired, part: Part, scheduling: &Scheduling, selector: &Value) -> Value {
    let mut affinity = Value::Object(scheduling.affinity.clone().unwrap_or_default());
    let term = json!({ "labelSelector": selector, "topologyKey": HOST });
    // On the host network, members of a group use the same ports and cannot share a node.
    let apart = match desired.on_host_network() {
        Some(_) if matches!(part, Part::Group(_)) => Spread::Required,
        _ => scheduling.anti_affinity(),
    };
    match apart {
        Spread::Required => {
            push(&mut affinity, "podAntiAffinity", "requiredDuringSchedulingIgnoredDuringExecution", term);
        }
        Spread::Preferred => {
            let term = json!({ "weight": 100, "podAffinityTerm": term });
            push(&mut affinity, "podAntiAffinity", "preferredDuringSchedulingIgnoredDuringExecution", term);
        }
        Spread::Disabled => {}
    }

    if matches!(part, Part::Group(_)) && scheduling.anti_affinity() != Spread::Disabled {
        // Otherwise the slaves of all groups could be scheduled on one node.
        let all = json!({ "labelSelector": { "matchLabels": desired.selector(Part::Brokers) }, "topologyKey": HOST });
        let term = json!({ "weight": ALL_BROKERS_WEIGHT, "podAffinityTerm": all });
        push(&mut affinity, "podAntiAffinity", "preferredDuringSchedulingIgnoredDuringExecution", term);
    }

    let zones = zones(part, &scheduling.zones);
    if !zones.is_empty() {
        require_zones(&mut affinity, &zones);
    }
    affinity
}

/// Returns the allowed zones: one for a broker group, chosen round-robin, and all for other roles.
fn zones(part: Part, zones: &[String]) -> Vec<String> {
    match part {
        Part::Group(group) if !zones.is_empty() => {
            let index = usize::try_from(group).unwrap_or(0) % zones.len();
            vec![zones[index].clone()]
        }
        _ => zones.to_vec(),
    }
}

fn push(affinity: &mut Value, kind: &str, list: &str, term: Value) {
    let list = &mut affinity[kind][list];
    match list.as_array_mut() {
        Some(terms) => terms.push(term),
        None => *list = json!([term]),
    }
}

/// Requires the zones. Node selector terms are ORed, so each term gets the requirement.
fn require_zones(affinity: &mut Value, zones: &[String]) {
    let requirement = json!({ "key": ZONE, "operator": "In", "values": zones });
    let required = &mut affinity["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let terms = &mut required["nodeSelectorTerms"];
    if terms.as_array().is_none_or(Vec::is_empty) {
        *terms = json!([{}]);
    }

    for term in terms.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        let expressions = term.entry("matchExpressions").or_insert_with(|| json!([]));
        if let Some(expressions) = expressions.as_array_mut() {
            expressions.push(requirement.clone());
        }
    }
}

fn zone_spread(scheduling: &Scheduling, selector: &Value) -> Vec<Value> {
    let unsatisfiable = match scheduling.zone_spread() {
        Spread::Required => "DoNotSchedule",
        Spread::Preferred => "ScheduleAnyway",
        Spread::Disabled => return Vec::new(),
    };
    let mut constraint = json!({
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": unsatisfiable,
        "labelSelector": selector,
    });
    if let Some(zones) = scheduling.min_zones {
        constraint["minDomains"] = json!(zones);
    }
    vec![constraint]
}
