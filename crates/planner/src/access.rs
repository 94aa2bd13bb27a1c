//! The Secret `<cluster>-access`, which every member mounts: its keys, the record of its contents, and the step that
//! writes a Secret. `decisions/access/` decides the contents.
//!
//! Security modes, certificates and users share one Secret because the kubelet updates a volume atomically, so a member
//! never sees a mode without the files that the mode needs. The planner reads only the record, which is an annotation,
//! so plans contain no secrets.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use k8s_openapi::ByteString;
use manifest::cluster::{AclPolicy, ClientAuth, Enforcement, QuotaValues, TlsMode};
pub use manifest::encoding::decode;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::labels::{COMPONENT, SECRET_CONTENTS, annotation};
use crate::names::Names;
use crate::object::Object;
use crate::observed::ObservedPod;
use crate::properties;
use users::GeneratedUser;

pub mod users;

/// Mount path of the access Secret.
pub const MOUNT_PATH: &str = "/etc/gantry/access";
/// Name of the pod volume for the access Secret.
pub(crate) const VOLUME: &str = "gantry-access";
/// Components whose pods report which revision of the access Secret they have loaded.
pub const SERVERS: [&str; 5] = ["broker", "controller", "namesrv", "proxy", "gateway"];
/// Key of the console's TLS client settings. The console shares them with the proxies.
pub const CONSOLE_TLS: &str = "tls-proxy.properties";
/// Key of the inner user's file. Like `SUPER_USERS`, it has one `name:secret` per line.
pub const INNER_USERS: &str = "inner-users";
pub const SUPER_USERS: &str = "super-users";
pub const APPLICATION_USERS: &str = "application-users";
/// Key of the access control settings.
pub const ACL_FILE: &str = "acl.properties";
/// The setting that tells a client without credentials where they are.
pub const CREDENTIALS_HINT: &str = "credentialsHint";
/// The gateway's setting that allows passwords without TLS.
pub const PLAIN_PASSWORDS: &str = "allowPlainPasswords";
/// User that members and the operator sign their requests as.
pub const INNER_USER: &str = "gantry-inner";
/// DNS name in the certificate that members present to each other.
pub const MEMBER_NAME: &str = "members.gantry.internal";

/// Secret keys under which a certificate is stored. Unused keys have empty values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Keys {
    pub certificate: &'static str,
    pub key: &'static str,
    pub authorities: &'static str,
}

/// Keys of the client-facing certificate. CA Secrets and user-provided TLS Secrets use the same standard Kubernetes
/// keys.
pub const SERVER: Keys = Keys { certificate: "tls.crt", key: "tls.key", authorities: "ca.crt" };
/// Keys of the certificate that members present to each other.
pub const MEMBER: Keys = Keys { certificate: "member.crt", key: "member.key", authorities: "member-ca.crt" };

/// Non-secret description of the access Secret's contents. Times are Unix seconds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Record {
    /// Increases with every change of content. It is at least the time of that change.
    pub revision: i64,
    /// When all members were seen to have loaded this revision, or 0 if there was no member to wait for.
    pub delivered: Option<i64>,
    /// Whether the change being delivered is more than a certificate renewal.
    pub switching: bool,
    #[serde(rename = "posture")]
    pub modes: SecurityModes,
    pub server: Option<Chain>,
    pub member: Option<Chain>,
    /// Versions of the Secrets that the super user and the inner user were copied from.
    pub super_user: Option<String>,
    pub inner_user: Option<String>,
    /// Version of the Secret that the application user was copied from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub application_user: Option<String>,
}

/// TLS and access control modes that members enforce on incoming connections.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SecurityModes {
    /// TLS mode by listener name. Listeners in mode `Disabled` are omitted.
    pub listeners: BTreeMap<String, TlsMode>,
    /// TLS mode by port, for those ports of proxies and gateways that have their own.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub ports: BTreeMap<String, TlsMode>,
    pub client_auth: ClientAuth,
    /// TLS mode between members. `Permissive` uses TLS if both sides support it.
    pub internal: TlsMode,
    pub acl: Option<Enforcement>,
    pub default_policy: AclPolicy,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota_mode: Option<Enforcement>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub default_quotas: QuotaValues,
}

/// Describes a certificate and the CAs that are trusted along with it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Chain {
    /// Source of the certificate.
    pub issuer: String,
    pub names: BTreeSet<String>,
    /// Those of `names` that the manifest listed. Other names that are no longer needed stay until the next renewal.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub alternative_names: BTreeSet<String>,
    pub validity_s: i64,
    /// Expiry of the certificate.
    pub until: i64,
    /// Source of the newest trusted CA.
    pub trusted: String,
    /// Version of the `trusted` source.
    pub version: String,
    /// Whether previous CAs are still trusted as well.
    pub trusts_former: bool,
}

/// A planned write to a Secret. It describes the entries without generating or reading any secret value.
#[derive(Debug, Clone, PartialEq)]
pub struct SecretWrite {
    /// The Secret without its data.
    pub object: Object,
    /// The uid and resource version that the Secret must still have. `None` creates the Secret.
    pub precondition: Option<(String, String)>,
    /// Entries to write. Other keys keep their values.
    pub entries: Vec<Entry>,
}

/// An entry to write to a Secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    Text {
        key: String,
        text: String,
    },
    /// The concatenated values of the given (Secret, key) pairs.
    Copy {
        key: &'static str,
        from: Vec<(String, &'static str)>,
    },
    /// [`INNER_USERS`] with a newly generated secret.
    InnerUser,
    /// [`SUPER_USERS`] with the `username` and `password` of the Secret `from`.
    SuperUser {
        from: String,
    },
    /// All keys of a generated user's own Secret. Its password is kept, or else recovered from the Secret `access`, or else
    /// generated.
    Credentials {
        user: GeneratedUser,
        access: String,
        client_config: BTreeMap<String, String>,
    },
    /// A generated user's key of the access Secret, with the passwords of the Secret `from`.
    GeneratedUser {
        user: GeneratedUser,
        from: String,
    },
    /// A self-signed CA, stored under the [`SERVER`] keys. An existing private key is reused.
    Authority {
        name: String,
        until: i64,
    },
    /// A new private key, and a certificate signed by the CA in the Secret `authority`.
    Certificate {
        keys: Keys,
        authority: String,
        names: BTreeSet<String>,
        until: i64,
    },
}

impl Record {
    /// Reads the record from the Secret's annotation.
    pub fn read(secret: &Value) -> Option<Record> {
        serde_json::from_str(annotation(secret, SECRET_CONTENTS)?).ok()
    }
}

impl SecurityModes {
    /// Returns a listener's mode.
    pub fn mode(&self, listener: &str) -> TlsMode {
        self.listeners.get(listener).copied().unwrap_or_default()
    }
}

impl fmt::Display for SecurityModes {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, mode) in &self.listeners {
            write!(out, "TLS of listener {name} {mode:?}, ")?;
        }
        for (name, mode) in &self.ports {
            write!(out, "TLS of the {name} port {mode:?}, ")?;
        }
        if self.client_auth != ClientAuth::None {
            write!(out, "client certificates {:?}, ", self.client_auth)?;
        }

        write!(out, "TLS between servers {:?}, ", self.internal)?;
        match self.acl {
            Some(mode) => write!(out, "access control {mode:?} with default {:?}", self.default_policy)?,
            None => write!(out, "no access control")?,
        }

        if let Some(mode) = self.quota_mode {
            write!(out, ", quotas {mode:?}")?;
        }
        let mut quotas = self.default_quotas.iter();
        quotas.try_for_each(|(quota, value)| write!(out, ", {} {}", quota.field(), quota.format(*value)))
    }
}

/// Whether a pod is one of the [`SERVERS`].
pub fn is_server(pod: &ObservedPod) -> bool {
    pod.labels.get(COMPONENT).is_some_and(|component| SERVERS.contains(&component.as_str()))
}

/// Returns the value of a Secret's key, or `None` if it is empty or not UTF-8.
pub fn text(secret: &Value, key: &str) -> Option<String> {
    let bytes = ByteString::deserialize(&secret["data"][key]).ok()?;
    decode(&bytes.0).ok().filter(|text| !text.is_empty())
}

/// Returns the names of the external Secrets that `spec` refers to. The operator reads them into
/// [`crate::observed::Observed::secrets`].
pub fn sources(names: &Names, spec: &Value) -> Vec<String> {
    let issuer = &spec["tls"]["issuer"];
    let named = [&issuer["secretName"], &spec["acl"]["superUserSecretRef"]["name"]];
    let named = named.into_iter().filter_map(|name| name.as_str().map(str::to_owned));
    named.chain((issuer["type"] == "CertManager").then(|| names.certificate())).collect()
}

/// Whether the Secret's files, given by key, require TLS between members.
pub fn requires_member_tls(files: &BTreeMap<String, String>) -> bool {
    let settings = files.get(&tls_file("broker")).and_then(|text| properties::read(text)).unwrap_or_default();
    settings.get("tls.internal.mode").is_some_and(|mode| mode == mode_name(TlsMode::Required))
}

pub(crate) fn tls_file(component: &str) -> String {
    format!("tls-{component}.properties")
}

pub(crate) fn mode_name(mode: TlsMode) -> &'static str {
    match mode {
        TlsMode::Disabled => "disabled",
        TlsMode::Permissive => "permissive",
        TlsMode::Required => "enforcing",
    }
}
