//! The Secret `<cluster>-access`, which every member mounts: its keys, the record of what is in it, and the step that
//! fills a Secret. What it should hold is decided in `plan/access/`.
//!
//! Modes, certificates and users are in this one Secret because a kubelet replaces a volume as a whole: no member ever
//! has a mode without what the mode needs. Plans are made from the record, an annotation, and hold nothing secret.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use k8s_openapi::ByteString;
use manifest::cluster::{AclPolicy, ClientAuth, Enforcement, TlsMode};
pub use manifest::encoding::decode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub use crate::build::access_files::requires_member_tls;
use crate::facts::PodFacts;
use crate::labels::{COMPONENT, CONTENTS};
use crate::names::Names;
use crate::object::Object;
use crate::step::Action;

/// Where it is mounted.
pub const FOLDER: &str = "/etc/gantry/access";
/// The name of that volume.
pub(crate) const VOLUME: &str = "gantry-access";
/// Components whose pods say which revision of it they have taken over.
pub const SERVERS: [&str; 5] = ["broker", "controller", "namesrv", "proxy", "gateway"];
/// The file that tells the console how to connect to members: as proxies do.
pub const CONSOLE_TLS: &str = "tls-proxy.properties";
/// Its keys with lines `name:secret`.
pub const INNER_USERS: &str = "inner-users";
pub const SUPER_USERS: &str = "super-users";
/// As whom members and their operator sign.
pub const INNER_USER: &str = "gantry-inner";
/// The name in the certificate that members show each other.
pub const MEMBER_NAME: &str = "members.gantry.internal";

/// The keys of a certificate in a Secret. What is out of use is empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Keys {
    pub certificate: &'static str,
    pub key: &'static str,
    pub authorities: &'static str,
}

/// Of the certificate that clients see. Authorities' and users' Secrets have the same, as usual in Kubernetes.
pub const SERVER: Keys = Keys { certificate: "tls.crt", key: "tls.key", authorities: "ca.crt" };
/// Of the one that members show each other.
pub const MEMBER: Keys = Keys { certificate: "member.crt", key: "member.key", authorities: "member-ca.crt" };

/// What is in the Secret. Times are seconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Record {
    /// Another one with every change of content: its time, or later.
    pub revision: i64,
    /// When all members were found to have this revision; 0 if none had to be waited for.
    pub delivered: Option<i64>,
    /// Whether the change that is on its way is more than a renewal.
    pub switching: bool,
    pub posture: Posture,
    pub server: Option<Chain>,
    pub member: Option<Chain>,
    /// Versions of the Secrets that these were copied from.
    pub super_user: Option<String>,
    pub inner_user: Option<String>,
}

/// What members ask of those who connect.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Posture {
    /// Those that are not `Disabled`, by name.
    pub listeners: BTreeMap<String, TlsMode>,
    pub client_auth: ClientAuth,
    /// Between members. `Permissive` uses TLS where both sides have it.
    pub internal: TlsMode,
    pub acl: Option<Enforcement>,
    pub default_policy: AclPolicy,
}

/// A certificate and the authorities that are trusted beside it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Chain {
    /// Where the certificate came from.
    pub issuer: String,
    pub names: BTreeSet<String>,
    pub validity_s: i64,
    pub until: i64,
    /// Where the newest authority came from, and the version of that.
    pub trusted: String,
    pub version: String,
    /// Whether former authorities are still trusted beside it.
    pub trusts_former: bool,
}

/// A write to a Secret, as far as it can be said without drawing or reading a secret.
#[derive(Debug, Clone, PartialEq)]
pub struct Issue {
    /// The Secret without its data.
    pub object: Object,
    /// The uid and version that it must still have; without them it is created.
    pub over: Option<(String, String)>,
    /// Other keys stay as they are.
    pub entries: Vec<Entry>,
}

/// Something to put into a Secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    Text {
        key: String,
        text: String,
    },
    /// These keys of these Secrets, one after the other.
    Copy {
        key: &'static str,
        from: Vec<(String, &'static str)>,
    },
    /// [`INNER_USERS`] with a secret that is drawn.
    InnerUser,
    /// [`SUPER_USERS`] with `username` and `password` of that Secret.
    SuperUser {
        from: String,
    },
    /// A self-signed authority under [`SERVER`]'s keys. It keeps its private key, if it has one.
    Authority {
        name: String,
        until: i64,
    },
    /// A new private key, and a certificate that the authority in that Secret signs.
    Certificate {
        keys: Keys,
        authority: String,
        names: BTreeSet<String>,
        until: i64,
    },
}

impl Record {
    /// Reads it from the Secret's metadata.
    pub fn read(secret: &Value) -> Option<Record> {
        serde_json::from_str(secret["metadata"]["annotations"][CONTENTS].as_str()?).ok()
    }
}

impl Posture {
    /// Returns a listener's mode.
    pub fn mode(&self, listener: &str) -> TlsMode {
        self.listeners.get(listener).copied().unwrap_or_default()
    }
}

impl fmt::Display for Posture {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, mode) in &self.listeners {
            write!(out, "TLS of listener {name} {mode:?}, ")?;
        }
        if self.client_auth != ClientAuth::None {
            write!(out, "client certificates {:?}, ", self.client_auth)?;
        }
        write!(out, "TLS between members {:?}, ", self.internal)?;
        match self.acl {
            Some(mode) => write!(out, "access control {mode:?} with default {:?}", self.default_policy),
            None => write!(out, "no access control"),
        }
    }
}

impl Issue {
    /// Returns the write, given the texts that its entries stand for. That action holds secrets: never log it.
    pub fn with(&self, texts: BTreeMap<String, String>) -> Action {
        let mut object = self.object.clone();
        for (key, text) in texts {
            object.json["data"][key] = json!(ByteString(text.into_bytes()));
        }
        match self.over.clone() {
            Some((uid, version)) => Action::Apply { object, uid, resource_version: Some(version) },
            None => Action::Create(object),
        }
    }

    /// Returns the write with a placeholder for whatever is secret; it also passes for a line of a file of users.
    pub(crate) fn rehearsed(&self) -> Action {
        let drawn = |key: &str| (key.to_owned(), "placeholder: not issued yet".to_owned());
        let texts = self.entries.iter().flat_map(|entry| match entry {
            Entry::Text { key, text } => vec![(key.clone(), text.clone())],
            Entry::Copy { key, .. } => vec![drawn(key)],
            Entry::InnerUser => vec![drawn(INNER_USERS)],
            Entry::SuperUser { .. } => vec![drawn(SUPER_USERS)],
            Entry::Authority { .. } => vec![drawn(SERVER.certificate), drawn(SERVER.key)],
            Entry::Certificate { keys, .. } => vec![drawn(keys.certificate), drawn(keys.key)],
        });
        self.with(texts.collect())
    }
}

/// Whether a pod is one of the [`SERVERS`].
pub fn is_server(pod: &PodFacts) -> bool {
    pod.labels.get(COMPONENT).is_some_and(|component| SERVERS.contains(&component.as_str()))
}

/// Returns the text under a key of a Secret, unless it is empty or no UTF-8.
pub fn text(secret: &Value, key: &str) -> Option<String> {
    let bytes = ByteString::deserialize(&secret["data"][key]).ok()?;
    decode(&bytes.0).ok().filter(|text| !text.is_empty())
}

/// Returns the Secrets of others that a manifest's `spec` refers to: those of [`crate::facts::Facts::secrets`].
pub fn sources(names: &Names, spec: &Value) -> Vec<String> {
    let issuer = &spec["tls"]["issuer"];
    let named = [&issuer["secretName"], &spec["acl"]["superUserSecretRef"]["name"]];
    let named = named.into_iter().filter_map(|name| name.as_str().map(str::to_owned));
    named.chain((issuer["type"] == "CertManager").then(|| names.certificate())).collect()
}
