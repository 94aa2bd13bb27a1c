//! What the status records before any step depends on it, and how each record changes: the broker groups and their
//! states, the archive's owner and groups, and the MQTT home group. No record depends on a built object.

pub(crate) mod archive;
pub(crate) mod archived_groups;
pub(crate) mod groups;
pub(crate) mod mqtt_home;
pub(crate) mod served;
