//! Users and their rights (3001 to 3010). Words stay text here, because a broker refuses each wrong one with its own remark.

use serde::{Deserialize, Serialize};

use crate::json::JsonBody;
use crate::signature::Secret;

pub const SUPER: &str = "Super";
pub const NORMAL: &str = "Normal";
pub const ENABLE: &str = "enable";
pub const DISABLE: &str = "disable";
pub const CUSTOM: &str = "Custom";
pub const DEFAULT: &str = "Default";
pub const ALLOW: &str = "Allow";
pub const DENY: &str = "Deny";

/// Gantry's field in changes: a slave must not answer for its master.
pub const MASTER_ONLY: &str = "gantryMasterOnly";
/// Gantry's field in 3006 and 3007: these entries replace all others.
pub const REPLACE: &str = "gantryReplace";

/// Returns how rights name a user.
pub fn subject(name: &str) -> String {
    format!("User:{name}")
}

/// Returns the user that a subject names.
pub fn user_of(subject: &str) -> Option<&str> {
    subject.split_once(':').filter(|(kind, _)| kind.eq_ignore_ascii_case("User")).map(|(_, name)| name)
}

/// A user. In an update, what is absent stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UserInfo {
    pub password: Option<Secret>,
    /// Gantry's own: a second password during a rotation. Default: the one that `password` replaces.
    pub previous_password: Option<Secret>,
    /// Gantry's own: until when that one is accepted, ms since 1970.
    pub previous_until_ms: Option<i64>,
    /// [`ENABLE`] or [`DISABLE`].
    pub user_status: Option<String>,
    /// [`SUPER`] or [`NORMAL`].
    pub user_type: Option<String>,
    pub username: String,
}

impl JsonBody for UserInfo {}
impl JsonBody for Vec<UserInfo> {}

/// The rights of one user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AclInfo {
    pub policies: Vec<PolicyInfo>,
    /// See [`subject`].
    pub subject: String,
}

impl JsonBody for AclInfo {}
impl JsonBody for Vec<AclInfo> {}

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
