//! Holds back an edit whose omitted fields would change a running cluster by surprise.
//!
//! The API server stored the defaults of 0.3 in each object. `kubectl replace`, and a server-side apply after a
//! client-side one, drop them again, which looks exactly like a request for the defaults of 1.0.

use serde_json::{Value, json};

use crate::cluster::{ClusterSpec, FrontendPort, ServiceTls, TlsMode, WhenFull};
use crate::members::CLEAN_FORCIBLY;
use crate::patch::{self, Patch};
use crate::problem::{Problem, Problems};
use crate::safe_defaults::Field;
use crate::validate::Validated;
use crate::versions::is_before_1;

/// Why a change must be written in the manifest, the gravest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Surprise {
    NeedsCredentials,
    NeedsTls,
    Opens,
    DropsTls,
    Irreversible,
    /// The edit also removes or lowers `spec.version`, as a file from before an upgrade does.
    OldFile,
}

impl Surprise {
    fn consequence(self) -> &'static str {
        match self {
            Surprise::NeedsCredentials => "rejects clients without credentials",
            Surprise::NeedsTls => "rejects clients without TLS",
            Surprise::Opens => "admits clients that are rejected now",
            Surprise::DropsTls => "rejects clients that use TLS",
            Surprise::Irreversible => "restarts each broker group as a whole, and cannot be undone",
            Surprise::OldFile => "may be a mistake, because spec.version was removed or lowered too",
        }
    }
}

/// Checks that no omitted field of `after` changes the cluster that runs `before` by surprise.
///
/// # Errors
/// The gravest such field, with the two patches to choose from. A fixed master for a cluster with
/// controllers, too: the API server cannot reject that if the manifest omitted the mode.
pub fn check_omissions(before: &Validated, after: &Validated) -> Result<(), Problems> {
    let old = &before.cluster.spec;
    let new = &after.cluster.spec;
    let mut problems = Problems::default();

    if old.controllers_in_effect().is_some() && new.controllers_in_effect().is_none() {
        let text =
            "cannot change from Controller to another mode: nothing would elect masters any more; remove it";
        problems.reject("spec.brokers.replication.mode", new.brokers.replication.mode, text);
        return Err(problems);
    }

    check_ports(before, after)?;

    let changes = changes(before, after);
    let surprises = changes.iter().filter_map(|change| Some((change, decide(change, old, new)?)));
    let Some((change, surprise)) = surprises.min_by_key(|(_, surprise)| *surprise) else { return Ok(()) };

    let mut keep = Vec::from_iter(changes.iter().map(|change| Patch::set(&change.pointer, &change.was)));
    keep.extend(lost_in_rollback(before, new));

    let text = format!(
        "is omitted, and so would change from {} to {}, which {}; write the value in the manifest. To keep all values \
         that the cluster has now, run `{}`. To change this one, run `{}`",
        change.was,
        change.would_be,
        surprise.consequence(),
        patch::command(after, &keep),
        patch::command(after, &[Patch::set(&change.pointer, &change.would_be)]),
    );
    problems.add(&patch::path(&change.pointer), text);
    Err(problems)
}

/// Checks that a proxy or gateway with clients outside Kubernetes does not begin to require TLS by omission.
fn check_ports(before: &Validated, after: &Validated) -> Result<(), Problems> {
    let old = &before.cluster.spec;
    let new = &after.cluster.spec;
    let mut plain = old.frontend_ports();
    plain.retain(|port| port.is_external() && !port.requires_tls(old, before.version()));

    let is_surprise = |port: &FrontendPort| {
        let is_required_by_default = port.named_mode.is_none() && port.mode(new, after.version()).is_some();
        is_required_by_default && plain.iter().any(|earlier| earlier.name == port.name)
    };
    let Some(port) = new.frontend_ports().into_iter().find(is_surprise) else { return Ok(()) };

    let command = |mode| patch::command(after, &[Patch::set(&port.tls_pointer(), ServiceTls { mode })]);
    let text = format!(
        "is omitted, and so would be Required, which {}; write the value in the manifest. To keep admitting them, run \
         `{}`. To reject them, run `{}`",
        Surprise::NeedsTls.consequence(),
        command(TlsMode::Permissive),
        command(TlsMode::Required),
    );
    Err(Problems(vec![Problem::plain(&format!("{}.tls.mode", port.field), text)]))
}

/// Returns the operations that keep the defaults which 0.3 lacks. Without `spec.tls`, no listener can keep its mode.
fn lost_in_rollback(before: &Validated, new: &ClusterSpec) -> Vec<Patch> {
    let old = &before.cluster.spec;

    let loses_tls = before.omitted.contains(&Field::Tls) && new.tls.is_none();
    let tls = old.tls.as_ref().filter(|_| loses_tls);
    let tls = tls.map(|tls| Patch::set("/tls", json!({ "internal": tls.internal })));

    let rejected_sends = old.brokers.storage.when_full == Some(WhenFull::RejectSends);
    let is_unset =
        new.brokers.storage.when_full.is_none() && !new.brokers.config.contains_key(CLEAN_FORCIBLY);
    let when_full =
        (rejected_sends && is_unset).then(|| Patch::set("/brokers/storage/whenFull", WhenFull::RejectSends));

    tls.into_iter().chain(when_full).collect()
}

/// An omitted field whose default differs from the running value.
struct Change<'a> {
    field: &'a Field,
    pointer: String,
    was: Value,
    would_be: Value,
}

/// Returns the changes of single values. `whenFull` and `spec.tls` come and go with the version, and no client notices.
fn changes<'a>(before: &Validated, after: &'a Validated) -> Vec<Change<'a>> {
    let old = json!(before.cluster.spec);
    let new = json!(after.cluster.spec);
    let is_checked = |field: &&Field| !matches!(field, Field::WhenFull | Field::Tls | Field::InternalTls);

    let change = |field: &'a Field| {
        let was = field.get(&old)?.clone();
        let would_be = field.get(&new)?.clone();
        let pointer = field.pointer(&new)?;
        (was != would_be).then_some(Change { field, pointer, was, would_be })
    };
    after.omitted.iter().filter(is_checked).filter_map(change).collect()
}

fn decide(change: &Change, old: &ClusterSpec, new: &ClusterSpec) -> Option<Surprise> {
    let names_safe_version = new.version.as_deref().is_some_and(|version| !is_before_1(version));
    let is_old_file = new.version != old.version && !names_safe_version;
    let gets_slaves = old.brokers.replicas_per_group == 1 && new.brokers.replicas_per_group > 1;

    match change.field {
        Field::AccessControl if change.would_be == true => Some(Surprise::NeedsCredentials),
        Field::AccessControl => Some(Surprise::Opens),
        Field::ListenerTls(_) if change.would_be == "Required" => Some(Surprise::NeedsTls),
        Field::ListenerTls(_) if change.was == "Required" => Some(Surprise::Opens),
        Field::ListenerTls(_) if change.would_be == "Disabled" => Some(Surprise::DropsTls),
        // Failover is what the slaves are added for.
        Field::Replication if gets_slaves && !is_old_file => None,
        Field::Replication if change.would_be == "Controller" => Some(Surprise::Irreversible),
        Field::Replication | Field::Replicas | Field::Flush => is_old_file.then_some(Surprise::OldFile),
        Field::WhenFull | Field::Tls | Field::InternalTls | Field::ListenerTls(_) => None,
    }
}
