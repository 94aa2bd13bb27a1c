//! Manifest type for the relays of the listener type `NodeLocal`.
//!
//! A description ends with the effect of changing the field. See [`crate::change_class::ChangeClass`].

use std::collections::BTreeMap;
use std::sync::LazyLock;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::{Object, Resources};
use super::scheduling::{Scheduling, Spread};
use super::{ClusterSpec, ListenerType, schema};

/// The pods of the relays.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Relay {
    /// CPU and memory of each pod. Restart.
    pub resources: Resources,
    /// Priority class of the pods. With a high one, a relay also starts on a full node. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub priority_class_name: Option<String>,
    /// Labels that a node must have. Clients on other nodes cannot reach the brokers, and the cluster's own brokers,
    /// proxies, gateways and console are clients too. Default: every Linux node. Restart.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// Tolerations of the pods. Default: all taints are tolerated. Restart.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub tolerations: Vec<Object>,
    /// A partial PodTemplateSpec, merged last; the relay's own container is called `relay`. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub pod_template: Option<Object>,
}

impl Relay {
    /// Returns the scheduling of the pods, with the defaults.
    pub fn scheduling(&self) -> Scheduling {
        let mut node_selector = self.node_selector.clone();
        node_selector.entry("kubernetes.io/os".to_owned()).or_insert_with(|| "linux".to_owned());

        let mut tolerations = self.tolerations.clone();
        if tolerations.is_empty() {
            tolerations.push(Object::from_iter([("operator".to_owned(), "Exists".into())]));
        }

        Scheduling {
            anti_affinity: Some(Spread::Disabled),
            zone_spread: Some(Spread::Disabled),
            node_selector,
            tolerations,
            priority_class_name: self.priority_class_name.clone(),
            ..Scheduling::default()
        }
    }
}

impl ClusterSpec {
    /// Returns whether a listener has the type `NodeLocal`.
    pub fn has_relays(&self) -> bool {
        self.listeners.iter().any(|listener| listener.kind == ListenerType::NodeLocal)
    }

    /// Returns the settings of the relays, which are the defaults if the manifest omits them.
    pub fn relay_in_effect(&self) -> &Relay {
        static DEFAULT: LazyLock<Relay> = LazyLock::new(Relay::default);
        self.relay.as_ref().unwrap_or(&DEFAULT)
    }
}
