//! How an object stands after a write: as it was meant, with what others have put into maps that are everyone's, and with
//! what Kubernetes gives.

use serde_json::{Map, Value, json};

use crate::object::{Kind, Object};

/// Maps in which everyone may have entries.
const SHARED: [&str; 3] = ["/metadata/labels", "/metadata/annotations", "/data"];

/// Who gives services their addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Addresses {
    /// All have the same.
    One(&'static str),
    /// Each name has its own for good, so that another service changes nothing; load balancers are there at once.
    OfNames,
    /// Each service that is made has a new one.
    New,
}

/// Returns an object written over what was there. `ours` is what [`shared`] gave at the last write, where it is known;
/// otherwise everything there was ours.
pub(super) fn over(object: &Object, before: Option<&Value>, ours: Option<&Value>) -> Value {
    let mut json = object.json.clone();
    let Some(before) = before else { return json };
    for place in SHARED {
        let Some(entries) = before.pointer(place).and_then(Value::as_object) else { continue };
        // No write brings what is in a secret.
        let is_secret = object.reference.kind == Kind::Secret && place == "/data";
        let is_theirs = |key: &String| ours.is_some_and(|ours| ours[place].get(key).is_none());
        let theirs = entries.iter().filter(|(key, _)| is_secret || is_theirs(key));
        for (key, value) in theirs {
            let known = json.pointer(place).is_some_and(|map| map.get(key).is_some());
            if !known {
                put(&mut json, place, key, value);
            }
        }
    }
    if let Some(status) = before.get("status").filter(|status| !status.is_null()) {
        json["status"] = status.clone();
    }
    json
}

fn put(json: &mut Value, place: &str, key: &str, value: &Value) {
    let map = place.split('/').skip(1).fold(json, |json, name| &mut json[name]);
    map[key] = value.clone();
}

/// Returns what a write has put into maps that are everyone's, by their places.
pub(super) fn shared(json: &Value) -> Value {
    let maps =
        SHARED.iter().map(|place| ((*place).to_owned(), json.pointer(place).cloned().unwrap_or(json!({}))));
    Value::Object(Map::from_iter(maps))
}

impl Addresses {
    /// Gives a service what it does not ask for itself: what it had, or something new. `number` was never given before.
    pub(super) fn fill(&self, json: &mut Value, before: Option<&Value>, name: &str, number: u64) {
        let had = |path: &str| before?.pointer(path).filter(|had| !had.is_null()).cloned();
        let number = match self {
            Addresses::New => number,
            _ => name.bytes().fold(7, |sum, byte| (sum * 31 + u64::from(byte)) % 60_000),
        };
        if json["spec"]["clusterIP"].is_null() {
            let new = match self {
                Addresses::One(address) => json!(address),
                _ => json!(format!("10.96.{}.{}", number / 250, 1 + number % 250)),
            };
            json["spec"]["clusterIP"] = had("/spec/clusterIP").unwrap_or(new);
        }
        let kind = json["spec"]["type"].as_str().unwrap_or_default().to_owned();
        if !["NodePort", "LoadBalancer"].contains(&kind.as_str()) {
            return;
        }
        let ports = json["spec"]["ports"].as_array_mut().into_iter().flatten();
        for (place, port) in (0_u64..).zip(ports).filter(|(_, port)| port["nodePort"].is_null()) {
            let new = || json!(30_000 + (number + place) % 2_000);
            port["nodePort"] = had(&format!("/spec/ports/{place}/nodePort")).unwrap_or_else(new);
        }
        let is_there = json.pointer("/status/loadBalancer/ingress/0").is_some();
        if kind == "LoadBalancer" && *self == Addresses::OfNames && !is_there {
            json["status"]["loadBalancer"]["ingress"] =
                json!([{ "ip": format!("203.0.113.{}", 1 + number % 250) }]);
        }
    }
}
