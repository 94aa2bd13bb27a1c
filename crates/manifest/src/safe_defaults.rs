//! The defaults that decide what is acknowledged, kept and exposed. They depend on the cluster's version, so the schema
//! has none of them: the API server would freeze a default into each object, where it cannot be told from a choice.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::cluster::{ClusterSpec, ListenerTls, ListenerType};
use crate::members::CLEAN_FORCIBLY;
use crate::versions::is_before_1;

/// The fields without a default in the schema. `[]` stands for every entry of a list.
const PATHS: [&str; 6] = [
    "spec.acl.enabled",
    "spec.brokers.flush.mode",
    "spec.brokers.replicasPerGroup",
    "spec.brokers.replication.mode",
    "spec.listeners[].tls.mode",
    "spec.tls.internal",
];

/// What the defaults of an existing cluster depend on, besides its manifest. The default value is a new cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Existing {
    /// The version that applies if the manifest names none.
    pub version: Option<String>,
    /// Whether controllers elect its masters, which cannot be undone.
    pub has_controllers: bool,
}

impl Existing {
    /// Reads what the status of a `RocketMQCluster` says. The operator also knows the child resources.
    pub fn from_status(status: &Value) -> Existing {
        let version = status["targetVersion"].as_str().or(status["version"].as_str());

        // The status also lists the controllers of a paused or rejected manifest. Only those that ran have an identity.
        let has_controllers = !status["controllers"]["identity"].is_null();
        Existing { version: version.map(str::to_owned), has_controllers }
    }

    /// Describes a cluster that runs this spec.
    pub fn running(spec: &ClusterSpec) -> Existing {
        Existing { version: spec.version.clone(), has_controllers: spec.controllers_in_effect().is_some() }
    }
}

/// A field whose default depends on the version.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field {
    Replicas,
    Replication,
    Flush,
    WhenFull,
    AccessControl,
    /// The whole of `spec.tls`.
    Tls,
    InternalTls,
    /// `tls.mode` of the listener with this name.
    ListenerTls(String),
}

impl Field {
    /// Returns the field's JSON pointer in a spec, or `None` for a listener that the spec lacks.
    pub(crate) fn pointer(&self, spec: &Value) -> Option<String> {
        let fixed = match self {
            Field::Replicas => "/brokers/replicasPerGroup",
            Field::Replication => "/brokers/replication/mode",
            Field::Flush => "/brokers/flush/mode",
            Field::WhenFull => "/brokers/storage/whenFull",
            Field::AccessControl => "/acl/enabled",
            Field::Tls => "/tls",
            Field::InternalTls => "/tls/internal",
            Field::ListenerTls(name) => {
                let listeners = spec["listeners"].as_array()?;
                let index = listeners.iter().position(|listener| listener["name"] == name.as_str())?;
                return Some(format!("/listeners/{index}/tls/mode"));
            }
        };
        Some(fixed.to_owned())
    }

    /// Returns the field's value in a spec.
    pub(crate) fn get<'a>(&self, spec: &'a Value) -> Option<&'a Value> {
        spec.pointer(&self.pointer(spec)?).filter(|value| !value.is_null())
    }

    /// Sets the field in a spec that has passed the schema check, and creates the objects that contain it.
    pub(crate) fn set(&self, spec: &mut Value, value: Value) {
        let Some(pointer) = self.pointer(spec) else { return };
        let place = pointer.split('/').skip(1).fold(spec, |parent, key| match key.parse::<usize>() {
            Ok(index) => &mut parent[index],
            Err(_) => &mut parent[key],
        });
        *place = value;
    }
}

/// Gives each omitted field the default of the cluster's version, and returns these fields. The spec must have passed
/// the schema check.
pub(crate) fn fill(spec: &mut Value, existing: &Existing) -> BTreeSet<Field> {
    let version = spec["version"].as_str().or(existing.version.as_deref());
    let is_safe = !version.is_some_and(is_before_1);

    if spec.get("listeners").is_none() {
        spec["listeners"] = crate::crd::spec_schema()["properties"]["listeners"]["default"].clone();
    }

    let mut defaults = if is_safe { safe(spec, existing) } else { before_1(spec, existing) };
    defaults.retain(|(field, _)| field.get(spec).is_none());

    let mut omitted = BTreeSet::new();
    for (field, value) in defaults {
        if !value.is_null() {
            field.set(spec, value);
        }
        omitted.insert(field);
    }
    omitted
}

/// Returns the defaults since 1.0. A default yields to a named field that would contradict it.
fn safe(spec: &Value, existing: &Existing) -> Vec<(Field, Value)> {
    let brokers = &spec["brokers"];
    let is_persistent = brokers["storage"]["type"] != "EmptyDir";

    let has_slaves = brokers["replicasPerGroup"] != 1;
    let wants_controllers = has_slaves || !spec["controllers"].is_null();
    let is_elected = existing.has_controllers || (is_persistent && wants_controllers);

    let has_setting = !brokers["config"][CLEAN_FORCIBLY].is_null();
    let when_full = if has_setting { Value::Null } else { json!("RejectSends") };

    let mut defaults = vec![
        (Field::Replicas, json!(3)),
        (Field::Replication, json!(if is_elected { "Controller" } else { "Async" })),
        (Field::Flush, json!(if is_persistent { "Sync" } else { "Async" })),
        (Field::WhenFull, when_full),
        (Field::AccessControl, json!(true)),
        (Field::Tls, json!({})),
        (Field::InternalTls, json!("Required")),
    ];

    let is_tls_only = listeners(spec).any(|(_, listener)| requires_tls_on_main_port(listener));
    defaults.extend(listeners(spec).map(|(field, listener)| {
        let is_required = is_tls_only || kind(listener).is_none_or(ListenerType::is_external);
        (field, json!(if is_required { "Required" } else { "Permissive" }))
    }));
    defaults
}

/// Returns whether a listener leaves the brokers' main port closed to plain text. All listeners share that port.
fn requires_tls_on_main_port(listener: &Value) -> bool {
    kind(listener).filter(|kind| kind.is_direct()).is_some_and(|kind| {
        listener["tls"]["mode"].as_str().map_or(kind.is_external(), |mode| mode == "Required")
    })
}

/// Returns the defaults of 0.3, where null leaves a field unset. The operator runs such clusters until their owners
/// upgrade them.
fn before_1(spec: &Value, existing: &Existing) -> Vec<(Field, Value)> {
    let internal_tls = if spec["tls"].is_null() { Value::Null } else { json!("Disabled") };

    let mut defaults = vec![
        (Field::Replicas, json!(2)),
        (Field::Replication, json!(if existing.has_controllers { "Controller" } else { "Async" })),
        (Field::Flush, json!("Async")),
        (Field::WhenFull, Value::Null),
        (Field::AccessControl, json!(false)),
        (Field::Tls, Value::Null),
        (Field::InternalTls, internal_tls),
    ];
    defaults.extend(listeners(spec).map(|(field, _)| (field, json!("Disabled"))));
    defaults
}

fn listeners(spec: &Value) -> impl Iterator<Item = (Field, &Value)> {
    let listeners = spec["listeners"].as_array().into_iter().flatten();
    listeners
        .filter_map(|listener| Some((Field::ListenerTls(listener["name"].as_str()?.to_owned()), listener)))
}

fn kind(listener: &Value) -> Option<ListenerType> {
    ListenerType::deserialize(&listener["type"]).ok()
}

/// Removes the defaults of [`PATHS`] from the schema of a spec.
pub(crate) fn remove_from_schema(spec: &mut Value) {
    for path in PATHS {
        let pointer = path.trim_start_matches("spec").replace('.', "/properties/").replace("[]", "/items");
        let field = spec.pointer_mut(&pointer).and_then(Value::as_object_mut);
        let default = field.and_then(|field| field.remove("default"));
        assert!(default.is_some(), "{path} has no default");
    }

    // The default of a list contains its entries with all their fields.
    let listeners = spec["properties"]["listeners"]["default"].as_array_mut();
    for listener in listeners.into_iter().flatten() {
        assert_eq!(listener["tls"], json!(ListenerTls::default()));
        listener["tls"] = json!({});
    }
}
