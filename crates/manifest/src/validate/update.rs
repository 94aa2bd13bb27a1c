//! Checks whether an update of a manifest is allowed, without an API server: the `oldSelf` rules of `crd/cel.rs`, the
//! volume rules and the version step.

use serde_json::Value;

use crate::crd;
use crate::crd::cel::{Rule, Transition, rules, volume_rules};
use crate::defaults::filled;
use crate::members::used_features;
use crate::problem::{Problem, Problems};
use crate::units::parse_quantity;
use crate::validate::Validated;
use crate::versions::{ALLOWED_JUMPS, can_jump, is_too_old, request_problem, rollback_problem, runs_too_old};

/// Checks that a cluster that runs as `before`, with matching volumes, may be updated to `after`.
///
/// # Errors
/// Every field whose change is rejected, with the previous value to restore.
pub fn check_change(before: &Validated, after: &Validated) -> Result<(), Problems> {
    check_supported(before, after)?;

    let rules = rules().into_iter().chain(volume_rules());
    check_specs(&spec(before), &spec(after), rules)?;
    check_rollback(before, after)
}

/// Checks an update without the volume rules, as the API server does. The caller compares with the real volumes.
///
/// # Errors
/// Every field whose change is rejected, with the previous value to restore.
pub fn check_edit(before: &Validated, after: &Validated) -> Result<(), Problems> {
    check_specs(&spec(before), &spec(after), rules())
}

/// Checks that a manifest introduces no memory limit that is too low. `before` is the manifest that the cluster runs, if
/// it exists. Its limits may stay, so that other changes and upgrades remain possible.
///
/// # Errors
/// Every such limit, with its minimum.
pub fn check_memory_limits(before: Option<&Validated>, after: &Validated) -> Result<(), Problems> {
    let known = before.map(Validated::low_memory_limits).unwrap_or_default();
    let mut problems = after.low_memory_limits();

    problems.0.retain(|problem| !known.0.contains(problem));
    if problems.0.is_empty() { Ok(()) } else { Err(problems) }
}

/// Returns the problem that [`check_change`] reports when existing volumes prevent a change of `field` under
/// `spec.brokers.storage`.
pub fn volume_conflict(field: &str, was: Option<&str>, requested: Option<&str>) -> Option<Problem> {
    let rule = volume_rules().into_iter().find(|rule| rule.violation().0.ends_with(&format!(".{field}")))?;
    let (path, message) = rule.violation();
    let (was, requested) = (was.map(Value::from), requested.map(Value::from));
    Some(rejected_change(message, &path, was.as_ref(), requested.as_ref()))
}

fn spec(validated: &Validated) -> Value {
    serde_json::to_value(&validated.cluster().spec).unwrap_or_default()
}

fn check_specs(before: &Value, after: &Value, rules: impl IntoIterator<Item = Rule>) -> Result<(), Problems> {
    let schema = crd::spec_schema();
    let (before, after) = (filled(schema, before), filled(schema, after));
    let mut problems = Problems::default();
    for rule in rules {
        let (path, message) = rule.violation();
        let Some(transition) = rule.transition else { continue };
        // As in the API server, an object's transition rules apply only if it exists both before and after.
        if path.starts_with("spec.controllers.")
            && [&before, &after].iter().any(|spec| spec["controllers"].is_null())
        {
            continue;
        }
        for (path, old, new) in pairs(&path, &before, &after) {
            if !is_allowed(transition, old, new) {
                problems.0.push(rejected_change(message, &path, old, new));
            }
        }
    }
    problems.0.extend(version_jump(&before["version"], &after["version"]));
    if problems.0.is_empty() { Ok(()) } else { Err(problems.sorted()) }
}

/// Returns the old and new value at a path. For a path through a list (`[]`), returns one pair per entry that exists in
/// both.
fn pairs<'a>(
    path: &str,
    before: &'a Value,
    after: &'a Value,
) -> Vec<(String, Option<&'a Value>, Option<&'a Value>)> {
    let Some((list, below)) = path.split_once("[]") else {
        return vec![(path.to_owned(), at(before, path), at(after, path))];
    };
    let entries =
        |spec: &'a Value| at(spec, list).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    let (old, new) = (entries(before), entries(after));
    let known = new.iter().enumerate().filter_map(|(index, entry)| {
        let earlier = old.iter().find(|earlier| earlier["name"] == entry["name"])?;
        Some((format!("{list}[{index}]{below}"), at(earlier, below), at(entry, below)))
    });
    known.collect()
}

fn rejected_change(message: &str, path: &str, old: Option<&Value>, new: Option<&Value>) -> Problem {
    let was = match old {
        Some(old) => format!("{message}; set it back to {old}"),
        None => format!("{message}; remove it, it was not set"),
    };
    match new {
        Some(new) => Problem::with_value(path, new, was),
        None => Problem::plain(path, was),
    }
}

/// Rejects a change from or to a version that the operator does not run.
fn check_supported(before: &Validated, after: &Validated) -> Result<(), Problems> {
    let running = before.cluster().spec.version.as_deref().filter(|version| is_too_old(version));
    let problem = running
        .map(|version| Problem::plain("spec.version", runs_too_old(version)))
        .or_else(|| request_problem(after.cluster().spec.version.as_deref()?));

    problem.map_or(Ok(()), |problem| Err(Problems(vec![problem])))
}

/// Rejects a rollback to a version that lacks a feature which either manifest asks for. Brokers must have stopped using a
/// feature before they are rolled back.
fn check_rollback(before: &Validated, after: &Validated) -> Result<(), Problems> {
    let before = &before.cluster().spec;
    let after = &after.cluster().spec;
    let Some((from, to)) = before.version.as_deref().zip(after.version.as_deref()) else { return Ok(()) };

    let used = used_features(before).into_iter().chain(used_features(after));
    let Some(problem) = rollback_problem(from, to, used) else { return Ok(()) };
    Err(Problems(vec![Problem::with_value("spec.version", to, format!("cannot follow {from}: {problem}"))]))
}

fn version_jump(before: &Value, after: &Value) -> Option<Problem> {
    let (from, to) = (before.as_str()?, after.as_str()?);
    let text = format!("cannot follow {from}: {ALLOWED_JUMPS}; set it to one that is near");
    (!can_jump(from, to)).then(|| Problem::with_value("spec.version", after, text))
}

fn is_allowed(transition: Transition, old: Option<&Value>, new: Option<&Value>) -> bool {
    match transition {
        Transition::Fixed => old == new,
        Transition::Grows => {
            let amount = |value: Option<&Value>| value.and_then(Value::as_str).and_then(parse_quantity);
            amount(old).zip(amount(new)).is_none_or(|(old, new)| new >= old)
        }
        Transition::Keeps(value) => {
            old.and_then(Value::as_str) != Some(value) || new.is_none_or(|new| new == value)
        }
    }
}

fn at<'a>(spec: &'a Value, path: &str) -> Option<&'a Value> {
    let found = path.split('.').skip(1).try_fold(spec, |value, name| value.get(name))?;
    (!found.is_null()).then_some(found)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rejected_change_names_the_previous_value() {
        let storage = |fields: Value| json!({ "brokers": { "storage": fields } });
        let config = |keys: Value| json!({ "brokers": { "config": keys } });
        let balancers = |list: &[(&str, &str)]| {
            let entries = list.iter().map(|(name, class)| {
                json!({ "name": name, "type": "LoadBalancer", "port": 20911, "loadBalancer": { "class": class } })
            });
            json!({ "listeners": entries.collect::<Vec<_>>() })
        };
        let mode = |mode: &str| json!({ "brokers": { "replication": { "mode": mode } } });
        let cases = [
            (json!({}), json!({}), vec![]),
            (
                json!({}),
                json!({ "clusterName": "a" }),
                vec![
                    "spec.clusterName: \"a\": cannot change: clients and stored data know the cluster by it; remove it, \
                     it was not set",
                ],
            ),
            (
                json!({ "clusterName": "a" }),
                json!({}),
                vec![
                    "spec.clusterName: cannot change: clients and stored data know the cluster by it; set it back to \
                     \"a\"",
                ],
            ),
            (storage(json!({ "size": "1024Mi" })), storage(json!({ "size": "1Gi" })), vec![]),
            (storage(json!({ "size": "1Gi" })), storage(json!({ "size": "2Gi" })), vec![]),
            (
                storage(json!({ "size": "2Gi" })),
                storage(json!({ "size": "1Gi" })),
                vec![
                    "spec.brokers.storage.size: \"1Gi\": cannot shrink: volumes only grow; set it back to \"2Gi\"",
                ],
            ),
            // A default equals the same value written out.
            (storage(json!({})), storage(json!({ "accessMode": "ReadWriteOnce" })), vec![]),
            (
                storage(json!({})),
                storage(json!({ "accessMode": "ReadWriteOncePod", "storageClassName": "x" })),
                vec![
                    "spec.brokers.storage.accessMode: \"ReadWriteOncePod\": cannot change: volumes keep their access \
                     mode; set it back to \"ReadWriteOnce\"",
                    "spec.brokers.storage.storageClassName: \"x\": cannot change: volumes keep their class; remove it, \
                     it was not set",
                ],
            ),
            (json!({ "version": "0.3.0" }), json!({ "version": "0.4.1" }), vec![]),
            (
                json!({ "version": "0.3.0" }),
                json!({ "version": "0.5.0" }),
                vec![
                    "spec.version: \"0.5.0\": cannot follow 0.3.0: one minor version up or down at a time, and 1.0 \
                     follows the last 0.x; set it to one that is near",
                ],
            ),
            (
                config(json!({ "mappedFileSizeCommitLog": "1GiB" })),
                config(json!({})),
                vec![
                    "spec.brokers.config.mappedFileSizeCommitLog: cannot change: the files of stored messages have that \
                     size; set it back to \"1GiB\"",
                ],
            ),
            (balancers(&[("a", "x"), ("b", "y")]), balancers(&[("b", "y"), ("c", "z")]), vec![]),
            (
                balancers(&[("a", "x"), ("b", "y")]),
                balancers(&[("b", "z")]),
                vec![
                    "spec.listeners[0].loadBalancer.class: \"z\": cannot change: a load balancer keeps its class; give \
                     the listener another name; set it back to \"y\"",
                ],
            ),
            (mode("Async"), mode("Controller"), vec![]),
            (
                mode("Controller"),
                mode("Sync"),
                vec![
                    "spec.brokers.replication.mode: \"Sync\": cannot change from Controller to another mode: nothing \
                     would elect masters any more; set it back to \"Controller\"",
                ],
            ),
        ];
        for (before, after, expected) in cases {
            let all = rules().into_iter().chain(volume_rules());
            let problems = check_specs(&before, &after, all).err().unwrap_or_default();
            let texts: Vec<String> = problems.0.iter().map(ToString::to_string).collect();
            assert_eq!(texts, expected, "{before} -> {after}");
        }
    }

    #[test]
    fn edit_check_skips_the_volume_rules() {
        let storage = |size: &str, class: &str| json!({ "brokers": { "storage": { "size": size, "storageClassName": class } } });
        assert_eq!(check_specs(&storage("2Gi", "misspelt"), &storage("1Gi", "fast"), rules()), Ok(()));
        let message = volume_conflict("size", Some("2Gi"), Some("1Gi")).map(|problem| problem.to_string());
        let expected =
            "spec.brokers.storage.size: \"1Gi\": cannot shrink: volumes only grow; set it back to \"2Gi\"";
        assert_eq!(message.as_deref(), Some(expected));
    }
}
