//! The API versions `v1` and `v1alpha1`. They are two names of one schema, so the API server converts an object by
//! changing only its `apiVersion`.

use serde_json::Value;

/// The API version of all kinds, in which the API server stores them.
pub const API_VERSION: &str = "gantry.rs/v1";

/// The name of the same API before 1.0. Files, owner references and older programs use it.
pub const FORMER_API_VERSION: &str = "gantry.rs/v1alpha1";

/// Returns whether a document's `apiVersion` is one of the two names.
pub(crate) fn is_served(api_version: &Value) -> bool {
    api_version == API_VERSION || api_version == FORMER_API_VERSION
}
