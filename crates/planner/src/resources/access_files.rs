//! The volume of the Secret `<cluster>-access` and the settings files in it, which members reload every second.

use std::collections::BTreeMap;

use manifest::cluster::{AclPolicy, ClientAuth, Enforcement, TlsMode};
use serde_json::{Value, json};

use crate::access::users::APPLICATION;
use crate::access::{
    ACL_FILE, CONSOLE_TLS, CREDENTIALS_HINT, INNER_USERS, Keys, MEMBER, MOUNT_PATH, Record, SERVER,
    SUPER_USERS, SecurityModes, VOLUME, mode_name, tls_file,
};
use crate::desired::Desired;
use crate::names::INTERNAL;
use crate::properties;

/// The volume's name and mount path.
pub(super) const MOUNT: (&str, &str) = (VOLUME, MOUNT_PATH);
/// Proxies and gateways share the TLS settings of this name.
pub(super) const FRONTENDS: &str = "proxy";

/// Returns the pod volume. Every cluster mounts it, so enabling TLS or access control needs no restart. It is not
/// optional, because a member without it would be unprotected.
pub(super) fn volume(desired: &Desired) -> Value {
    json!({ "name": VOLUME, "secret": { "secretName": desired.names.access_secret() } })
}

/// Returns the console's volume, with only the keys needed to connect to members. It is optional, because the
/// certificates exist only with TLS. The super user is needed for logins by a trusted header.
pub(super) fn console_volume(desired: &Desired, with_super_user: bool) -> Value {
    let keys = [CONSOLE_TLS, MEMBER.certificate, MEMBER.key, MEMBER.authorities];
    let keys = keys.into_iter().chain(with_super_user.then_some(SUPER_USERS));
    let mut volume = volume(desired);
    volume["secret"]["items"] = keys.map(|key| json!({ "key": key, "path": key })).collect();
    volume["secret"]["optional"] = json!(true);
    volume
}

/// Returns the static settings that name a component's files.
pub(super) fn settings(component: &str) -> [(String, String); 4] {
    let tls = tls_file(component);
    [
        ("aclFile", ACL_FILE),
        ("innerUserFile", INNER_USERS),
        ("superUserFile", SUPER_USERS),
        ("tls.config.file", &tls),
    ]
    .map(|(key, file)| (key.to_owned(), format!("{MOUNT_PATH}/{file}")))
}

/// Returns the contents of all settings files, by Secret key.
pub(crate) fn texts(desired: &Desired, record: &Record) -> BTreeMap<String, String> {
    let of_tls = ["broker", "controller", "namesrv", FRONTENDS]
        .map(|component| (tls_file(component), tls(desired, record, component)));
    of_tls
        .into_iter()
        .chain([(ACL_FILE.to_owned(), acl(&record.modes) + &applications(desired, record))])
        .collect()
}

/// Returns the settings for the application user, if there is one.
fn applications(desired: &Desired, record: &Record) -> String {
    let mut settings = BTreeMap::new();
    if record.application_user.is_some() {
        properties::put(&mut settings, "applicationUserFile", APPLICATION.key);

        // `gantry up` adds its own hint, with a path.
        if !desired.observed.is_local {
            let secret = APPLICATION.secret(&desired.names.cluster);
            let namespace = &desired.names.namespace;
            let hint = format!("The credentials are in the Secret {secret} in namespace {namespace}.");
            properties::put(&mut settings, CREDENTIALS_HINT, hint);
        }
    }
    properties::text(&settings)
}

fn acl(security: &SecurityModes) -> String {
    let name = |mode| match mode {
        Enforcement::Report => "report",
        Enforcement::Enforce => "enforce",
    };
    let policy = match security.default_policy {
        AclPolicy::Deny => "deny",
        AclPolicy::Allow => "allow",
    };

    let modes = [("aclDefaultPolicy", policy), ("aclMode", security.acl.map_or("off", name))]
        .into_iter()
        .chain(security.quota_mode.map(|mode| ("quotaMode", name(mode))))
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
    let quotas = security.default_quotas.iter().map(|(quota, value)| (quota.setting(), value.to_string()));
    properties::text(&modes.chain(quotas).collect())
}

fn tls(desired: &Desired, record: &Record, component: &str) -> String {
    let security = &record.modes;
    let mut settings = BTreeMap::from([("tls.revision".to_owned(), record.revision.to_string())]);
    let mut put = |key: &str, value: &str| drop(settings.insert(format!("tls.{key}"), value.to_owned()));

    if security.internal != TlsMode::Disabled {
        let Keys { certificate, key, authorities } = MEMBER;
        put("internal.mode", mode_name(security.internal));
        put("internal.certPath", certificate);
        put("internal.keyPath", key);
        put("internal.trustCertPath", authorities);
    }

    if record.server.is_none() && security.listeners.is_empty() && security.ports.is_empty() {
        return properties::text(&settings);
    }

    put("server.mode", mode_name(main_mode(desired, security, component)));
    put("server.certPath", SERVER.certificate);
    put("server.keyPath", SERVER.key);
    if security.client_auth != ClientAuth::None {
        let need = if security.client_auth == ClientAuth::Required { "require" } else { "optional" };
        put("server.need.client.auth", need);
        put("server.trustCertPath", SERVER.authorities);
    }

    let modes = port_modes(desired, security, component);
    if !modes.is_empty() {
        put("server.listenerModes", &modes.join(","));
    }

    properties::text(&settings)
}

/// Returns the TLS modes of a component's named ports, each as `name=mode`.
fn port_modes(desired: &Desired, security: &SecurityModes, component: &str) -> Vec<String> {
    let entry = |name: &str, mode| format!("{name}={}", mode_name(mode));
    match component {
        "namesrv" => {
            let names = desired.spec().listeners.iter().map(|listener| &listener.name);
            names.filter(|name| *name != INTERNAL).map(|name| entry(name, security.mode(name))).collect()
        }
        FRONTENDS => security.ports.iter().map(|(name, mode)| entry(name, *mode)).collect(),
        _ => Vec::new(),
    }
}

/// Returns the TLS mode of a component's main port.
///
/// A broker's main port serves all listeners, and the Services of `Required` listeners target its TLS-only port. A
/// proxy always accepts TLS, because gRPC clients use it by default.
fn main_mode(desired: &Desired, security: &SecurityModes, component: &str) -> TlsMode {
    let internal = security.mode(INTERNAL);
    let differ = || desired.spec().listeners.iter().any(|listener| security.mode(&listener.name) != internal);
    match component {
        "broker" if differ() => TlsMode::Permissive,
        FRONTENDS => internal.max(TlsMode::Permissive),
        _ => internal,
    }
}
