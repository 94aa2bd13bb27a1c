//! A fake Kubernetes API server: objects in memory, with paged lists, watches, merge patches and preconditions.
//!
//! It checks no schema and runs no controller. A test seeds and inspects the [`Store`] directly, and serves it in process
//! with [`router`] or over TCP with [`listen`].

mod port_forward;
mod request;
mod server;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
pub use json_patch::merge;
use parking_lot::Mutex;
pub use request::{Location, Request};
use serde_json::{Value, json};
pub use server::{listen, router};
use tokio::sync::watch;

/// A store that the test and the server share.
pub type SharedServer = Arc<Mutex<Store>>;
/// Stands in for a controller. It receives the path of the object that a request has created or changed.
pub type Hook = Arc<dyn Fn(&mut Store, &str) + Send + Sync>;
/// An HTTP status code and a body.
type Response = (u16, Value);

/// The state of an API server.
#[derive(Default)]
pub struct Store {
    /// By path, such as `/api/v1/namespaces/ns/services/s`. Editing this map directly notifies no watch.
    pub objects: BTreeMap<String, Value>,
    /// Every request, in order of arrival.
    pub requests: Vec<Request>,
    /// Status codes to fail with, by `METHOD path` or, for all requests about a resource, by its plural.
    pub failures: BTreeMap<String, u16>,
    /// Cluster IPs that are still allocated, and for how many more attempts.
    pub allocated_ips: BTreeMap<String, u32>,
    /// Whether objects get `generation` and `creationTimestamp`. A StatefulSet with a generation only settles if a
    /// [`Hook`] writes its status.
    pub tracks_generations: bool,
    pub on_write: Option<Hook>,
    /// Simulates a mutating webhook. It mutates each object that a request creates or changes.
    pub admission: Option<fn(&mut Value)>,
    /// The event at index `n` has resource version `n + 1`.
    events: Vec<WatchEvent>,
    version: watch::Sender<usize>,
}

struct WatchEvent {
    path: String,
    json: Value,
}

impl Store {
    /// Creates or replaces an object without checking preconditions, and returns it as stored.
    pub fn put(&mut self, path: &str, mut object: Value) -> Value {
        let (before, version) = (self.objects.get(path), self.events.len() + 1);
        object["metadata"]["resourceVersion"] = json!(version.to_string());
        if object["metadata"]["uid"].is_null() {
            object["metadata"]["uid"] = json!(format!("00000000-0000-0000-0000-{version:012}"));
        }
        if path.contains("/services/") && object["spec"]["clusterIP"].is_null() {
            let first = Ipv4Addr::new(10, 96, 0, 0).to_bits();
            object["spec"]["clusterIP"] = json!(Ipv4Addr::from_bits(first + version as u32));
        }
        if self.tracks_generations {
            let generation = before.map_or(1, |before| {
                let generation = before["metadata"]["generation"].as_i64().unwrap_or(1);
                generation + i64::from(before["spec"] != object["spec"])
            });
            object["metadata"]["generation"] = json!(generation);
            if before.is_none() {
                object["metadata"]["creationTimestamp"] = json!(jiff::Timestamp::now().to_string());
            }
        }
        let kind = if before.is_some() { "MODIFIED" } else { "ADDED" };
        self.objects.insert(path.to_owned(), object.clone());
        self.notify(kind, path, &object);
        object
    }

    /// Returns the objects of a resource, such as `pods`, in all namespaces.
    pub fn all(&self, plural: &str) -> impl Iterator<Item = &Value> {
        let objects = self.objects.iter().filter(move |(path, _)| Location::parse(path).plural == plural);
        objects.map(|(_, object)| object)
    }

    fn notify(&mut self, kind: &str, path: &str, object: &Value) {
        self.events
            .push(WatchEvent { path: path.to_owned(), json: json!({ "type": kind, "object": object }) });
        self.version.send_replace(self.events.len());
    }

    /// Records a request, and returns the failure that the test has injected for it.
    fn admit(&mut self, request: &Request) -> Option<Response> {
        self.requests.push(request.clone());
        let Location { plural, name, .. } = request.location();
        let code = self.failures.get(&request.to_string()).or(self.failures.get(plural))?;
        Some(failure(*code, name.unwrap_or(plural)))
    }

    fn respond(&mut self, request: &Request) -> Response {
        let (path, location) = (request.path.as_str(), request.location());
        match (request.method.as_str(), location.name, location.subresource) {
            ("GET", None, _) => self.list(request),
            ("GET", _, None) => {
                self.objects.get(path).map_or_else(|| not_found(path), |object| (200, object.clone()))
            }
            ("POST", None, _) => self.create(request),
            // No budget is checked and the pod stays: tests read the request.
            ("POST", _, Some("eviction")) => (201, json!({ "kind": "Status", "status": "Success" })),
            ("PUT" | "PATCH", Some(_), None | Some("status")) => self.update(request),
            ("DELETE", Some(_), None) => self.delete(path),
            _ => failure(405, path),
        }
    }

    /// The continue token is the path of the last object of the previous page.
    fn list(&self, request: &Request) -> Response {
        let limit = request.number("limit").unwrap_or(usize::MAX);
        let after = request.query.get("continue").cloned().unwrap_or_default();
        let mut found =
            self.objects.iter().filter(|(path, object)| **path > after && request.selects(path, object));
        let (paths, items): (Vec<_>, Vec<_>) = found.by_ref().take(limit).unzip();
        let metadata = json!({ "resourceVersion": self.events.len().to_string(), "continue": found.next().and(paths.last()) });
        (200, json!({ "kind": "List", "apiVersion": "v1", "metadata": metadata, "items": items }))
    }

    fn create(&mut self, request: &Request) -> Response {
        let mut object = request.body.clone();
        let name = request.body["metadata"]["name"].as_str().unwrap_or_default();
        let path = format!("{}/{name}", request.path);
        let ip = object["spec"]["clusterIP"].as_str().unwrap_or_default();
        if let Some(attempts) = self.allocated_ips.get_mut(ip).filter(|attempts| **attempts > 0) {
            *attempts -= 1;
            return failure(422, name);
        }
        if self.objects.contains_key(&path) {
            return status(409, "AlreadyExists", &format!("{name} already exists"));
        }
        object["metadata"]["namespace"] = json!(request.location().namespace);
        if let Some(Value::Object(texts)) =
            object.as_object_mut().and_then(|object| object.remove("stringData"))
        {
            for (key, text) in texts {
                object["data"][key] = json!(BASE64_STANDARD.encode(text.as_str().unwrap_or_default()));
            }
        }
        self.admission.inspect(|mutate| mutate(&mut object));
        (201, self.write(&path, object))
    }

    /// Replaces the status, or merges the body into the object.
    fn update(&mut self, request: &Request) -> Response {
        let (sent, is_status) = (&request.body, request.location().subresource.is_some());
        let path = request.path.strip_suffix("/status").filter(|_| is_status).unwrap_or(&request.path);
        let Some(stored) = self.objects.get(path) else { return not_found(path) };
        for field in ["uid", "resourceVersion"] {
            let expected = &sent["metadata"][field];
            if !expected.is_null() && *expected != stored["metadata"][field] {
                return failure(409, path);
            }
        }
        let mut object = stored.clone();
        if is_status {
            object["status"] = sent["status"].clone();
        } else {
            merge(&mut object, sent)
        }
        self.admission.inspect(|mutate| mutate(&mut object));
        (200, if object == *stored { object } else { self.write(path, object) })
    }

    fn delete(&mut self, path: &str) -> Response {
        let Some(object) = self.objects.remove(path) else { return not_found(path) };
        self.notify("DELETED", path, &object);
        (200, object)
    }

    fn write(&mut self, path: &str, object: Value) -> Value {
        let object = self.put(path, object);
        if let Some(hook) = self.on_write.clone() {
            hook(self, path);
        }
        object
    }

    /// Returns the lines of a watch for the events after a resource version, and the version that they reach.
    fn events_after(&self, request: &Request, version: usize) -> (String, usize) {
        let events = self.events.iter().skip(version);
        let selected = events.filter(|event| request.selects(&event.path, &event.json["object"]));
        (selected.map(|event| format!("{}\n", event.json)).collect(), self.events.len())
    }
}

/// As in Kubernetes, `details` distinguishes a missing object from an unknown resource.
fn not_found(path: &str) -> Response {
    let name = Location::parse(path).name.unwrap_or_default();
    let (code, mut status) = failure(404, name);
    status["details"] = json!({ "name": name });
    (code, status)
}

fn failure(code: u16, subject: &str) -> Response {
    let (reason, problem) = match code {
        403 => ("Forbidden", "is forbidden"),
        404 => ("NotFound", "not found"),
        409 => ("Conflict", "has been modified"),
        422 => ("Invalid", "is invalid"),
        _ => ("", "failed"),
    };
    status(code, reason, &format!("{subject} {problem}"))
}

fn status(code: u16, reason: &str, message: &str) -> Response {
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "code": code, "reason": reason, "message": message,
    });
    (code, status)
}
