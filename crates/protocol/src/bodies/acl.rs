//! Bodies of user and ACL requests (3001 to 3010). Enum-like values are strings, because a broker rejects each invalid
//! one with a specific remark.

use serde::{Deserialize, Serialize};

use crate::signature::Secret;

pub const SUPER: &str = "Super";
pub const NORMAL: &str = "Normal";
pub const ENABLE: &str = "enable";
pub const DISABLE: &str = "disable";
pub const CUSTOM: &str = "Custom";
pub const DEFAULT: &str = "Default";
pub const ALLOW: &str = "Allow";
pub const DENY: &str = "Deny";

/// Gantry extension field in updates: a slave must not handle the request on behalf of its master.
pub const MASTER_ONLY: &str = "gantryMasterOnly";
/// Gantry's field in CREATE_ACL and UPDATE_ACL: these entries replace all others.
pub const REPLACE: &str = "gantryReplace";

/// Returns the ACL subject for a user name.
pub fn subject(name: &str) -> String {
    format!("User:{name}")
}

/// Returns the user that a subject names.
pub fn user_of(subject: &str) -> Option<&str> {
    subject.split_once(':').filter(|(kind, _)| kind.eq_ignore_ascii_case("User")).map(|(_, name)| name)
}

/// A user. In an update, absent fields keep their value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UserInfo {
    pub password: Option<Secret>,
    /// Gantry extension: a second password during a rotation. Defaults to the one that `password` replaces.
    pub previous_password: Option<Secret>,
    /// Gantry extension: expiry of the previous password, in Unix ms.
    pub previous_until_ms: Option<i64>,
    /// Gantry extension. In an update, it replaces all quotas of the user, so `{}` removes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quotas: Option<Quotas>,
    /// [`ENABLE`] or [`DISABLE`].
    pub user_status: Option<String>,
    /// [`SUPER`] or [`NORMAL`].
    pub user_type: Option<String>,
    pub username: String,
}

/// What one user may use of each server. An absent quota takes the cluster's default, and 0 means unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Quotas {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connections: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receive_bytes_per_second: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requests_per_second: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub send_bytes_per_second: Option<u64>,
}

impl Quotas {
    /// Returns whether no quota is set.
    pub fn is_empty(&self) -> bool {
        *self == Quotas::default()
    }
}

/// The ACL of one user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AclInfo {
    pub policies: Vec<PolicyInfo>,
    /// See [`subject`].
    pub subject: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyInfo {
    pub entries: Vec<EntryInfo>,
    /// [`CUSTOM`], also when absent, or [`DEFAULT`].
    pub policy_type: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EntryInfo {
    pub actions: Vec<String>,
    /// [`ALLOW`] or [`DENY`].
    pub decision: String,
    pub resource: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source_ips: Vec<String>,
}
