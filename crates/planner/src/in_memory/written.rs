//! Simulates how the API server stores a write: it keeps other writers' entries in shared maps and assigns Service
//! addresses.

use serde_json::{Map, Value, json};

use crate::object::{Kind, Object};

/// JSON pointers to the maps that other writers may add entries to.
const SHARED: [&str; 3] = ["/metadata/labels", "/metadata/annotations", "/data"];

/// Strategy for assigning addresses to Services.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Addresses {
    /// All Services get this address.
    Fixed(&'static str),
    /// The address is derived from the Service's name, so it does not depend on other Services. Load balancers are
    /// provisioned immediately.
    ByName,
    /// Each newly created Service gets a new address.
    New,
}

/// Merges `object` into the stored object `before`. `owned` is the result of [`shared`] for the previous write. If it
/// is `None`, all stored entries count as owned.
pub(super) fn merge(object: &Object, before: Option<&Value>, owned: Option<&Value>) -> Value {
    let mut json = object.json.clone();
    let Some(before) = before else { return json };

    for path in SHARED {
        let Some(entries) = before.pointer(path).and_then(Value::as_object) else { continue };
        // Updates do not carry a Secret's existing data, so it is always retained.
        let is_secret = object.reference.kind == Kind::Secret && path == "/data";
        let is_foreign = |key: &String| owned.is_some_and(|owned| owned[path].get(key).is_none());
        let retained = entries.iter().filter(|(key, _)| is_secret || is_foreign(key));
        for (key, value) in retained {
            let known = json.pointer(path).is_some_and(|map| map.get(key).is_some());
            if !known {
                put(&mut json, path, key, value);
            }
        }
    }

    for field in object.reference.kind.immutable_spec() {
        if let Some(value) = before["spec"].get(field) {
            json["spec"][field] = value.clone();
        }
    }
    if let Some(status) = before.get("status").filter(|status| !status.is_null()) {
        json["status"] = status.clone();
    }

    json
}

fn put(json: &mut Value, path: &str, key: &str, value: &Value) {
    let map = path.split('/').skip(1).fold(json, |json, name| &mut json[name]);
    map[key] = value.clone();
}

/// Returns a write's entries in the shared maps, by JSON pointer.
pub(super) fn shared(json: &Value) -> Value {
    let maps =
        SHARED.iter().map(|path| ((*path).to_owned(), json.pointer(path).cloned().unwrap_or(json!({}))));
    Value::Object(Map::from_iter(maps))
}

impl Addresses {
    /// Fills in the addresses and node ports that a Service does not specify, reusing its previous values. `number`
    /// must be unique.
    pub(super) fn fill(&self, json: &mut Value, before: Option<&Value>, name: &str, number: u64) {
        let previous = |path: &str| before?.pointer(path).filter(|previous| !previous.is_null()).cloned();
        let number = match self {
            Addresses::New => number,
            _ => name.bytes().fold(7, |sum, byte| (sum * 31 + u64::from(byte)) % 60_000),
        };

        if json["spec"]["clusterIP"].is_null() {
            let new = match self {
                Addresses::Fixed(address) => json!(address),
                _ => json!(format!("10.96.{}.{}", number / 250, 1 + number % 250)),
            };
            json["spec"]["clusterIP"] = previous("/spec/clusterIP").unwrap_or(new);
        }

        let kind = json["spec"]["type"].as_str().unwrap_or_default().to_owned();
        if !["NodePort", "LoadBalancer"].contains(&kind.as_str()) {
            return;
        }

        let ports = json["spec"]["ports"].as_array_mut().into_iter().flatten();
        for (index, port) in (0_u64..).zip(ports).filter(|(_, port)| port["nodePort"].is_null()) {
            let new = || json!(30_000 + (number + index) % 2_000);
            port["nodePort"] = previous(&format!("/spec/ports/{index}/nodePort")).unwrap_or_else(new);
        }

        let is_provisioned = json.pointer("/status/loadBalancer/ingress/0").is_some();
        if kind == "LoadBalancer" && *self == Addresses::ByName && !is_provisioned {
            json["status"]["loadBalancer"]["ingress"] =
                json!([{ "ip": format!("203.0.113.{}", 1 + number % 250) }]);
        }
    }
}
