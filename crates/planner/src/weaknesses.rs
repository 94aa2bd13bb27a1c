//! Finds the values in effect that are weaker than the safe defaults. The conditions `Durable` and `Secured`,
//! `gantry plan` and `gantry up` report them in the same words.

use manifest::cluster::{
    AclPolicy, ClientAuth, ClusterSpec, Enforcement, FlushMode, InternalTls, ReplicationMode, StorageType,
    TlsMode, WhenFull,
};
use manifest::patch::{self, Patch};
use manifest::units::format_duration;
use manifest::versions::is_before_1;
use manifest::{CLEAN_FORCIBLY, Validated};
use serde_json::json;

/// Two replicas acknowledge a message, and can still do so after the loss of one.
const SAFE_REPLICAS: i32 = 3;
/// More listeners and ports would not fit a condition's message. The others are reported once these are corrected.
const MAX_PORTS: usize = 2;

/// A value that is weaker than the default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Weakness {
    /// The field, its value and the risk.
    text: String,
    /// Empty if no patch of its own is needed or possible.
    remedy: Vec<Patch>,
}

fn weakness(text: impl Into<String>, remedy: impl IntoIterator<Item = Patch>) -> Weakness {
    Weakness { text: text.into(), remedy: Vec::from_iter(remedy) }
}

/// Returns the values with which a power cut, a lost disk or a full disk can lose an acknowledged message.
pub fn of_durability(cluster: &Validated) -> Vec<Weakness> {
    let spec = &cluster.cluster().spec;
    let brokers = &spec.brokers;
    if brokers.storage.kind == StorageType::EmptyDir {
        return vec![weakness("spec.brokers.storage.type is EmptyDir: messages are lost with their pod", [])];
    }

    let mut found = Vec::from_iter(of_replication(spec));
    if brokers.flush.mode == FlushMode::Async {
        let text = "spec.brokers.flush.mode is Async: a power cut loses the latest messages";
        found.push(weakness(text, [Patch::set("/brokers/flush/mode", FlushMode::Sync)]));
    }

    if manifest::deletes_unexpired(spec) {
        let text = "spec.brokers.storage.whenFull is DeleteOldest: unread messages are deleted";
        let field = Patch::set("/brokers/storage/whenFull", WhenFull::RejectSends);
        let has_setting = brokers.config.contains_key(CLEAN_FORCIBLY);
        let setting = has_setting.then(|| Patch::remove(&format!("/brokers/config/{CLEAN_FORCIBLY}")));

        found.push(weakness(text, [field].into_iter().chain(setting)));
    }

    let of_site = spec.archive.as_ref().filter(|archive| archive.site.is_some());
    if let Some(archive) = of_site.filter(|archive| archive.max_lag(cluster.version()).is_none()) {
        let text =
            "spec.archive.maxLag sets no limit: after a forced promotion, both sites can accept messages";
        found.push(weakness(text, [Patch::set("/archive/maxLag", format_duration(archive.site_lag()))]));
    }
    found
}

/// Returns why a single disk can have the only copy of an acknowledged message.
fn of_replication(spec: &ClusterSpec) -> Option<Weakness> {
    let replicas = spec.brokers.replicas_per_group;
    let replication = &spec.brokers.replication;
    let is_elected = replication.mode == ReplicationMode::Controller;

    let cause = match (replication.mode, replication.min_in_sync_replicas) {
        _ if replicas == 1 => "spec.brokers.replicasPerGroup is 1",
        (ReplicationMode::Async, _) => "spec.brokers.replication.mode is Async",
        (ReplicationMode::Controller, Some(1)) => "spec.brokers.replication.minInSyncReplicas is 1",
        (ReplicationMode::Controller, None) if replicas == 2 => {
            "spec.brokers.replicasPerGroup is 2, so a master acknowledges alone while its slave is down"
        }
        (ReplicationMode::Controller | ReplicationMode::Sync, _) => return None,
    };

    let remedy = [
        (replicas < SAFE_REPLICAS).then(|| Patch::set("/brokers/replicasPerGroup", SAFE_REPLICAS)),
        (!is_elected).then(|| Patch::set("/brokers/replication/mode", ReplicationMode::Controller)),
        replication.min_in_sync_replicas.map(|_| Patch::remove("/brokers/replication/minInSyncReplicas")),
    ];
    let cost = if is_elected { "" } else { " (the change to mode Controller cannot be undone)" };
    Some(weakness(format!("{cause}: a lost disk loses messages{cost}"), remedy.into_iter().flatten()))
}

/// Returns the values that admit clients without credentials, or plain text where the defaults use TLS.
pub fn of_security(cluster: &Validated) -> Vec<Weakness> {
    let spec = &cluster.cluster().spec;
    let acl = &spec.acl;
    let tls = spec.tls.as_ref();
    let mut found = Vec::new();

    if !acl.enabled && tls.is_none_or(|tls| tls.client_auth != ClientAuth::Required) {
        let text = "spec.acl.enabled is false: any client may do everything (give clients credentials before you enable it)";
        found.push(weakness(text, [Patch::set("/acl/enabled", true)]));
    }
    if acl.enabled && acl.enforcement == Enforcement::Report {
        let text = "spec.acl.enforcement is Report: requests without permission are logged, and served";
        found.push(weakness(text, [Patch::set("/acl/enforcement", Enforcement::Enforce)]));
    }
    if acl.enabled && acl.default_policy == AclPolicy::Allow {
        let text = "spec.acl.defaultPolicy is Allow: every user may do whatever no policy denies";
        found.push(weakness(text, [Patch::set("/acl/defaultPolicy", AclPolicy::Deny)]));
    }

    let allows_plain_passwords =
        spec.gateway.config.get("allowPlainPasswords").is_some_and(|value| value == "true");
    if acl.enabled && spec.gateway.enabled && tls.is_none() && !allows_plain_passwords {
        let text = "no client can log in at the gateway, which accepts passwords only over TLS: set spec.tls";
        found.push(weakness(text, []));
    }

    if tls.is_none_or(|tls| tls.internal == InternalTls::Disabled) {
        let text = "spec.tls.internal is Disabled: servers accept plain text from each other";
        let remedy = match tls {
            Some(_) => Patch::set("/tls/internal", InternalTls::Required),
            None => Patch::set("/tls", json!({ "internal": InternalTls::Required })),
        };
        found.push(weakness(text, [remedy]));
    }

    found.extend(of_listeners(spec).chain(of_ports(cluster)).take(MAX_PORTS));
    found
}

fn of_listeners(spec: &ClusterSpec) -> impl Iterator<Item = Weakness> {
    spec.listeners.iter().enumerate().filter_map(|(index, listener)| {
        let (safe, risk) = if listener.kind.is_external() {
            (TlsMode::Required, "plain text leaves Kubernetes")
        } else {
            (TlsMode::Permissive, "its clients cannot use TLS")
        };

        let text = format!("tls.mode of listener {} is {:?}: {risk}", listener.name, listener.tls.mode);
        let remedy = Patch::set(&format!("/listeners/{index}/tls/mode"), safe);
        (listener.tls.mode < safe).then(|| weakness(text, [remedy]))
    })
}

fn of_ports(cluster: &Validated) -> impl Iterator<Item = Weakness> {
    let spec = &cluster.cluster().spec;
    let version = cluster.version();
    let mut ports = spec.frontend_ports();
    ports.retain(|port| port.is_external() && !port.requires_tls(spec, version));

    ports.into_iter().map(move |port| {
        let text = format!("{} does not require TLS: plain text leaves Kubernetes", port.field);
        let remedy = Patch::set(&port.tls_pointer(), json!({ "mode": TlsMode::Required }));
        weakness(text, (!is_before_1(version)).then_some(remedy))
    })
}

/// Names the weaknesses in one sentence. Returns `None` without any.
pub fn sentence(weaknesses: &[Weakness]) -> Option<String> {
    let texts: Vec<&str> = weaknesses.iter().map(|weakness| weakness.text.as_str()).collect();
    (!texts.is_empty()).then(|| texts.join("; "))
}

/// Returns the [`sentence`], and the command that removes the weaknesses on Kubernetes.
pub fn sentence_with_patch(cluster: &Validated, weaknesses: &[Weakness]) -> Option<String> {
    let sentence = sentence(weaknesses)?;
    let remedy: Vec<Patch> = weaknesses.iter().flat_map(|weakness| weakness.remedy.clone()).collect();
    if remedy.is_empty() {
        return Some(sentence);
    }

    Some(format!(
        "{sentence}. For the safe values, edit the manifest or run: {}",
        patch::command(cluster, &remedy)
    ))
}
