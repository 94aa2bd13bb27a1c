//! The running cluster: the observed state, looked up by the names that the manifest gives to its parts. It decides
//! nothing.

pub(crate) mod archive;
pub(crate) mod deployments;
pub(crate) mod masters;
pub(crate) mod members;
pub(crate) mod relays;
pub(crate) mod stored_config;
pub(crate) mod volumes;
