//! The Secrets whose values the operator generates: the internal token and the console password.

use manifest::cluster::Stateless;
use serde_json::json;

use crate::desired::Desired;
use crate::labels::{COMPONENT, Part};
use crate::names::CONSOLE_PASSWORD;
use crate::object::{Kind, Object};
use crate::resources::child::object;

/// Returns the internal Secret without its data, which the creating step generates once.
pub(super) fn internal_secret(desired: &Desired) -> Object {
    object(
        desired,
        Part::Cluster,
        Kind::Secret,
        &desired.names.internal_secret(),
        json!({ "type": "Opaque" }),
    )
}

/// The keys of the internal secret.
pub(crate) const SECRET_KEYS: [&str; 1] = ["token"];

/// Returns the keys whose values are generated when a Secret is created.
pub(crate) fn secret_keys(secret: &Object) -> [&'static str; 1] {
    let of_console = secret.json["metadata"]["labels"][COMPONENT] == Stateless::Console.as_str();
    if of_console { [CONSOLE_PASSWORD] } else { SECRET_KEYS }
}
