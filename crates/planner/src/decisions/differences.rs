//! Detects child resources that must be written because the desired object changed or another writer changed a field
//! that the operator owns. Fields that others added are ignored.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::hash::hash;
use crate::object::{Object, is_empty};

/// A field whose stored value is not the desired one.
pub(super) struct Difference<'a> {
    pub(super) path: String,
    wanted: &'a Value,
    stored: &'a Value,
}

/// Returns a hash of the fields where `json` differs from the desired object, with both their values, or `None` if it
/// does not differ.
pub fn difference_hash(object: &Object, json: &Value) -> Option<String> {
    Some(differences(object, json)).filter(|found| !found.is_empty()).map(|found| hash_of(&found))
}

pub(super) fn hash_of(differences: &[Difference]) -> String {
    hash(&differences.iter().map(|field| json!([field.path, field.wanted, field.stored])).collect())
}

/// Returns the fields where `stored` differs from the desired object, except those that no update can change.
pub(super) fn differences<'a>(object: &'a Object, stored: &'a Value) -> Vec<Difference<'a>> {
    let mut found = Vec::new();
    compare(&object.json, stored, "", &mut found);

    let immutable = object.reference.kind.immutable_spec();
    found.retain(|field| {
        let name = field.path.strip_prefix("spec.").and_then(|rest| rest.split(['.', '[']).next());
        // The items of a list have no `apiVersion` and `kind`.
        name.is_none_or(|name| !immutable.contains(&name))
            && !["apiVersion", "kind"].contains(&field.path.as_str())
    });
    found
}

/// Returns the path of the first field where `observed` differs from `wanted`. Extra fields are ignored.
pub(crate) fn first_difference(wanted: &Value, observed: &Value, path: &str) -> Option<String> {
    let mut found = Vec::new();
    compare(wanted, observed, path, &mut found);
    found.into_iter().next().map(|difference| difference.path)
}

fn compare<'a>(wanted: &'a Value, stored: &'a Value, path: &str, found: &mut Vec<Difference<'a>>) {
    match (wanted, stored) {
        (Value::Object(wanted), Value::Object(stored)) => {
            for (key, value) in wanted {
                let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
                compare(value, stored.get(key).unwrap_or(&Value::Null), &path, found);
            }
        }
        // Other writers may add entries to a keyed list, and its order is irrelevant.
        (Value::Array(wanted), Value::Array(stored)) if merge_key(wanted).is_some() => {
            let key = merge_key(wanted).unwrap_or_default();
            for wanted in wanted {
                let path = format!("{path}[{}]", wanted[key].as_str().unwrap_or_default());
                let same = stored.iter().find(|stored| stored[key] == wanted[key]);
                compare(wanted, same.unwrap_or(&Value::Null), &path, found);
            }
        }
        (Value::Array(wanted), Value::Array(stored)) if wanted.len() == stored.len() => {
            for (index, (wanted, stored)) in wanted.iter().zip(stored).enumerate() {
                compare(wanted, stored, &format!("{path}[{index}]"), found);
            }
        }
        // Kubernetes omits empty values.
        (wanted, Value::Null) if is_empty(wanted) => {}
        (Value::String(wanted), Value::String(stored)) if same_quantity(wanted, stored) => {}
        _ if wanted == stored => {}
        _ => found.push(Difference { path: path.to_owned(), wanted, stored }),
    }
}

/// Returns the merge key of a list that Kubernetes merges entry by entry. Other lists are replaced as a whole.
fn merge_key(list: &[Value]) -> Option<&'static str> {
    let keys = ["mountPath", "uid", "name"];
    let is_key = |key: &&str| {
        let values: BTreeSet<&str> = list.iter().filter_map(|entry| entry.get(*key)?.as_str()).collect();
        !list.is_empty() && values.len() == list.len()
    };
    keys.into_iter().find(is_key)
}

/// Whether two quantities are equal. Kubernetes normalizes them: `0.5` becomes `500m`, and `1024Mi` becomes `1Gi`.
pub fn same_quantity(left: &str, right: &str) -> bool {
    left == right
        || matches!((thousandths(left), thousandths(right)), (Some(left), Some(right)) if left == right)
}

fn thousandths(text: &str) -> Option<u128> {
    if let Some(milli) = text.strip_suffix('m') {
        return milli.parse().ok();
    }
    match text.split_once('.') {
        Some((whole, fraction))
            if fraction.len() <= 3 && fraction.bytes().all(|byte| byte.is_ascii_digit()) =>
        {
            Some(whole.parse::<u128>().ok()? * 1_000 + format!("{fraction:0<3}").parse::<u128>().ok()?)
        }
        _ => manifest::units::parse_quantity(text).map(|size| u128::from(size.0) * 1_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extra_entries_in_keyed_lists_are_ignored() {
        let port = |name: &str, port: u16| json!({ "name": name, "port": port });
        let wanted = json!([port("a", 1), port("b", 2)]);
        let cases = [
            (json!([port("a", 1), port("b", 2)]), None),
            (json!([port("theirs", 9), port("b", 2), port("a", 1)]), None),
            // A lookup by name finds the first entry.
            (json!([port("a", 9), port("a", 1), port("b", 2)]), Some("ports[a].port")),
            (json!([port("a", 1)]), Some("ports[b]")),
            (json!([port("a", 1), port("b", 3)]), Some("ports[b].port")),
        ];
        for (observed, location) in cases {
            assert_eq!(first_difference(&wanted, &observed, "ports").as_deref(), location, "{observed}");
        }
        let mounts = json!([{ "name": "v", "mountPath": "/a" }, { "name": "v", "mountPath": "/b" }]);
        assert_eq!(first_difference(&mounts, &mounts, ""), None);
        let peers = json!([{ "podSelector": {} }]);
        let more = json!([{ "podSelector": {} }, { "namespaceSelector": {} }]);
        assert_eq!(first_difference(&peers, &more, "from").as_deref(), Some("from"));
    }

    #[test]
    fn only_owned_fields_are_compared() {
        let wanted =
            json!({ "a": { "b": [{ "c": 1 }], "empty": {}, "no": false }, "cpu": "0.5", "memory": "1024Mi" });
        let same =
            json!({ "a": { "b": [{ "c": 1, "default": 2 }], "theirs": 3 }, "cpu": "500m", "memory": "1Gi" });
        assert_eq!(first_difference(&wanted, &same, ""), None);
        let cases = [
            (json!({ "a": { "b": [{ "c": 2 }] }, "cpu": "500m", "memory": "1Gi" }), "a.b[0].c"),
            (json!({ "a": { "b": [{ "c": 1 }, {}] }, "cpu": "500m", "memory": "1Gi" }), "a.b"),
            (json!({ "a": { "b": [{ "c": 1 }] }, "cpu": "501m", "memory": "1Gi" }), "cpu"),
            (json!({ "a": { "b": [{ "c": 1 }], "no": true }, "cpu": "0.5", "memory": "1Gi" }), "a.no"),
            (json!({ "cpu": "0.5", "memory": "1Gi" }), "a"),
        ];
        for (observed, location) in cases {
            assert_eq!(first_difference(&wanted, &observed, "").as_deref(), Some(location), "{observed}");
        }
    }
}
