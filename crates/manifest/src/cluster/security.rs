//! Manifest types for TLS and access control.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Staged` starts an operation with several steps. `Fixed` means immutable. See
//! [`crate::change_class::ChangeClass`].

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::quotas::{ClusterQuotas, QuotaValues};
use super::schema;

/// TLS settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Tls {
    /// The source of certificates. Staged.
    pub issuer: TlsIssuer,
    /// How long a certificate is valid, a duration of at least `1m`. Default: `2160h`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub validity: String,
    /// How long before its expiry a certificate is renewed, a duration. Default: `720h`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub renew_before: String,
    /// Whether clients may or must present a certificate. Default: `None`. Live.
    pub client_auth: ClientAuth,
    /// Whether connections between servers use TLS. Default: `Required`. Staged.
    pub internal: InternalTls,
    /// Further DNS names and IP addresses for the certificate, such as `mq.example.com` or `*.mq.example.com`. Live.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1, max = 253)))]
    pub alternative_names: Vec<String>,
    /// What is requested from the issuer, with type `CertManager`. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate: Option<CertificateRequest>,
}

/// The parts of a cert-manager Certificate that an issuer's policy may restrict.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CertificateRequest {
    /// The common name. Default: `<cluster>-namesrv` with `internalNames: All`, otherwise none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub common_name: Option<String>,
    /// The other attributes of the subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<Subject>,
    /// The algorithm and size of the private key. Default: `ECDSA256`.
    pub key_type: KeyType,
    /// Which of the cluster's own names are requested: `All`; `Qualified`, which omits short names, wildcards and IP
    /// addresses; or `None`, which leaves only `alternativeNames`. Default: `All`.
    pub internal_names: InternalNames,
}

/// Attributes of a certificate's subject.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Subject {
    /// Organizations (O).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub organizations: Vec<String>,
    /// Organizational units (OU).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub organizational_units: Vec<String>,
    /// Countries (C).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub countries: Vec<String>,
    /// States or provinces (ST).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub provinces: Vec<String>,
    /// Cities (L).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub localities: Vec<String>,
}

/// The algorithm and size of a private key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
pub enum KeyType {
    #[default]
    Ecdsa256,
    Ecdsa384,
    Rsa2048,
    Rsa3072,
    Rsa4096,
}

/// Which of the cluster's own names a certificate has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum InternalNames {
    #[default]
    All,
    Qualified,
    None,
}

/// The source of certificates.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct TlsIssuer {
    /// The operator (`SelfSigned`), cert-manager (`CertManager`), or a Secret that you provide (`Secret`). Default:
    /// `SelfSigned`.
    #[serde(rename = "type")]
    pub kind: IssuerType,
    /// The issuer, with type `CertManager`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issuer_ref: Option<IssuerRef>,
    /// The Secret with `tls.crt`, `tls.key` and, for `clientAuth`, `ca.crt`, with type `Secret`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
}

/// The source of certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum IssuerType {
    #[default]
    SelfSigned,
    CertManager,
    Secret,
}

/// An issuer of cert-manager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct IssuerRef {
    /// The name of the issuer.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// The kind of the issuer: `Issuer`, `ClusterIssuer` or another. Default: `Issuer`.
    #[serde(default = "default_issuer_kind")]
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,
    /// The API group of the issuer. Default: `cert-manager.io`.
    #[serde(default = "default_issuer_group")]
    #[schemars(length(min = 1, max = 253))]
    pub group: String,
}

fn default_issuer_kind() -> String {
    "Issuer".to_owned()
}

fn default_issuer_group() -> String {
    "cert-manager.io".to_owned()
}

/// Whether clients may or must present a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema)]
pub enum ClientAuth {
    #[default]
    None,
    Optional,
    Required,
}

/// Whether connections between servers use TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum InternalTls {
    #[default]
    Disabled,
    Required,
}

/// Access control.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Acl {
    /// Whether clients must authenticate. Default: true. Live.
    pub enabled: bool,
    /// Whether unauthorized requests are rejected (`Enforce`), or logged, counted and served (`Report`). Default:
    /// `Enforce`. Live.
    pub enforcement: Enforcement,
    /// The Secret with `username` and `password` of the super user. Without it, the operator generates the Secrets
    /// `NAME-admin` and `NAME-app`. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub super_user_secret_ref: Option<SecretRef>,
    /// The decision for topics and consumer groups that no policy matches. Default: `Deny`. Live.
    pub default_policy: AclPolicy,
    /// The default quotas of each normal user, on each broker, proxy and gateway; requires `enabled`. Users of other
    /// namespaces cannot exceed them. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quotas: Option<ClusterQuotas>,
}

/// The handling of requests that break a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum Enforcement {
    Report,
    #[default]
    Enforce,
}

/// A Secret in the cluster's namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretRef {
    /// The name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// The decision for topics and consumer groups that no policy matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum AclPolicy {
    #[default]
    Deny,
    Allow,
}

impl Acl {
    /// Returns the default quotas.
    pub fn default_quotas(&self) -> QuotaValues {
        self.quotas.as_ref().map(|quotas| quotas.defaults.values()).unwrap_or_default()
    }

    /// Returns whether unauthorized requests are rejected.
    pub fn is_enforced(&self) -> bool {
        self.enabled && self.enforcement == Enforcement::Enforce
    }
}

impl Default for Tls {
    fn default() -> Self {
        Tls {
            issuer: TlsIssuer::default(),
            validity: "2160h".to_owned(),
            renew_before: "720h".to_owned(),
            client_auth: ClientAuth::default(),
            internal: InternalTls::default(),
            alternative_names: Vec::new(),
            certificate: None,
        }
    }
}
