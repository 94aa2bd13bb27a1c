//! Plans the next contents of the Secret `<cluster>-access` and of the Secrets that it is built from.
//!
//! | File | Decides |
//! |---|---|
//! | `modes.rs` | the next security modes |
//! | `issuers.rs`, `chain.rs` | the sources of certificates, and when certificates and CAs are replaced |
//! | `users.rs` | the super user and the inner user |
//! | `generated.rs` | the Secrets of the generated users, and when servers get their passwords |
//! | `delivery.rs` | whether members have loaded a revision |

use manifest::cluster::TlsMode;
use serde_json::{Value, json};

use super::{differences, ensure};
use crate::access::users::{ADMINISTRATOR, APPLICATION};
use crate::access::{
    Chain, Entry, Keys, MEMBER, Record, SERVER, SUPER_USERS, SecretWrite, SecurityModes, text,
};
use crate::decisions::ensure::collision;
use crate::desired::Desired;
use crate::labels::{Part, SECRET_CONTENTS};
use crate::object::{Kind, Object, ObjectRef};
use crate::observed::{ObservedObject, ObservedSecret};
use crate::resources::access_files;
use crate::resources::child::annotated;
use crate::step::{Action, Step, WaitReason, Waiting};
use crate::topology::Topology;
use modes::Prerequisites;

pub(crate) use modes::wanted;

mod chain;
mod delivery;
mod generated;
mod issuers;
mod modes;
mod users;

/// The plan for the access Secret and its sources.
#[derive(Default)]
pub(crate) struct Decision {
    /// The desired Secrets, without their data.
    pub(crate) objects: Vec<Object>,
    pub(crate) steps: Vec<Step>,
    /// Steps that make kubelets refresh volumes sooner. They never delay other steps.
    pub(crate) refreshes: Vec<Step>,
    pub(crate) waiting: Vec<Waiting>,
}

pub(crate) fn decide(desired: &Desired, topology: &Topology) -> Decision {
    let mut decision = Decision::default();
    let name = desired.names.access_secret();
    let observed = secret(desired, &name);
    let before = without_deleted_keys(desired.access.clone().unwrap_or_default(), observed);

    let (mut next, mut entries) = contents(desired, topology, &before, &mut decision);
    let reason = if next != before || !entries.is_empty() || !has_settings(desired, &next, observed) {
        revise(desired, &before, &mut next);
        entries.extend(
            access_files::texts(desired, &next).into_iter().map(|(key, text)| Entry::Text { key, text }),
        );
        describe_change(&name, &before, &next)
    } else {
        deliver(desired, &mut next, &mut decision);
        format!("Secret {name} is at revision {}", next.revision)
    };
    let mut credentials = generated::secrets(desired, topology);
    decision.waiting.append(&mut credentials.waiting);
    decision.waiting.extend(progress(desired, &next, &decision));

    let event = match observed {
        Some(_) if next.modes != before.modes => Some("AccessChanged"),
        Some(_) if is_renewed(&before, &next) => Some("CertificateRenewed"),
        _ => None,
    };
    let object = object(desired, &name, &json!(next));
    // Write the source Secrets first.
    if decision.steps.is_empty() {
        decision.write(desired, object, entries, reason, event);
    } else {
        decision.objects.push(object);
    }

    // These come last, so that a failing write of a client's Secret never delays a certificate.
    decision.objects.append(&mut credentials.objects);
    decision.steps.append(&mut credentials.steps);
    decision
}

/// Whether this module manages the object. A CA is retained while TLS is off, because clients still trust it.
pub(super) fn owns(desired: &Desired, reference: &ObjectRef) -> bool {
    let names = &desired.names;
    let owned = [
        names.access_secret(),
        names.authority(),
        names.members_authority(),
        ADMINISTRATOR.secret(&names.cluster),
        APPLICATION.secret(&names.cluster),
    ];
    reference.kind == Kind::Secret && owned.contains(&reference.name)
}

/// Returns the next record, and the entries for everything except the settings files.
fn contents(
    desired: &Desired,
    topology: &Topology,
    before: &Record,
    decision: &mut Decision,
) -> (Record, Vec<Entry>) {
    let mut next = before.clone();
    let mut entries = Vec::new();
    entries.extend(users::inner_user(desired, &mut next, decision));
    entries.extend(users::super_user(desired, &mut next, decision));
    entries.extend(generated::copy(desired, APPLICATION, &mut next.application_user, decision));

    let tls = desired.spec().tls.as_ref();
    let server_origin = tls.and_then(|tls| issuers::server_origin(desired, topology, tls, decision));
    let settled = delivery::is_settled(desired, before);
    let wanted = modes::wanted(desired);
    let needs_members = wanted.internal.max(before.modes.internal) != TlsMode::Disabled;
    let member_origin = needs_members.then(|| issuers::member_origin(desired, decision)).flatten();

    let prerequisites = Prerequisites {
        settled: settled && before.member.is_some(),
        certificate: server_origin.is_some(),
        users: next.super_user.is_some(),
    };
    next.modes = match desired.access {
        // A new cluster, or one whose Secret was deleted, starts with the final modes even if prerequisites are
        // missing, so that it is never temporarily unprotected.
        None => wanted,
        Some(_) => modes::decide(&before.modes, &wanted, prerequisites),
    };

    let chains = [
        (SERVER, &mut next.server, server_origin, tls.is_some()),
        (MEMBER, &mut next.member, member_origin, next.modes.internal != TlsMode::Disabled),
    ];
    for (keys, state, origin, is_used) in chains {
        if !is_used {
            let emptied =
                state.take().map(|_| [keys.certificate, keys.key, keys.authorities]).into_iter().flatten();
            entries.extend(emptied.map(|key| Entry::Text { key: key.to_owned(), text: String::new() }));
        } else if let Some(origin) = origin {
            let (decided, written) = chain::decide(desired, keys, state.as_ref(), &origin, settled);
            *state = Some(decided);
            entries.extend(written);
        }
    }

    (next, entries)
}

/// Removes the parts of a record whose keys were deleted from the Secret.
fn without_deleted_keys(mut record: Record, observed: Option<&ObservedObject>) -> Record {
    let is_missing = |key: &str| observed.is_none_or(|observed| lacks(observed, key));
    let is_broken = |keys: Keys| is_missing(keys.certificate) || is_missing(keys.key);
    record.server.take_if(|_| is_broken(SERVER));
    record.member.take_if(|_| is_broken(MEMBER) || is_missing(MEMBER.authorities));
    record.super_user.take_if(|_| is_missing(SUPER_USERS));
    record.application_user.take_if(|_| is_missing(APPLICATION.key));
    record
}

fn has_settings(desired: &Desired, record: &Record, observed: Option<&ObservedObject>) -> bool {
    let Some(observed) = observed.filter(|_| desired.access.is_some()) else { return false };
    let mut texts = access_files::texts(desired, record).into_iter();
    !is_read(observed) || texts.all(|(key, wanted)| text(&observed.json, &key) == Some(wanted))
}

/// Makes `next` a new revision.
fn revise(desired: &Desired, before: &Record, next: &mut Record) {
    let is_open = |record: &Record| {
        record.modes == SecurityModes::default() && record.server.is_none() && record.super_user.is_none()
    };
    let affects_no_member = delivery::servers(desired).next().is_none()
        || (is_open(before) && is_open(next) && !before.switching);
    let switches = next.modes != before.modes
        || next.super_user != before.super_user
        || next.application_user != before.application_user;
    next.revision = desired.now.as_second().max(before.revision.saturating_add(1));
    next.delivered = affects_no_member.then_some(0);
    next.switching = !affects_no_member && (before.switching || switches);
}

/// Records that all members have the revision, or triggers a volume refresh on those that do not.
fn deliver(desired: &Desired, record: &mut Record, decision: &mut Decision) {
    let behind = delivery::behind(desired, record);
    let Some(first) = behind.first() else {
        record.delivered.get_or_insert(desired.now.as_second());
        record.switching = false;
        return;
    };

    decision.refreshes.extend(behind.iter().filter_map(|pod| delivery::touch(desired, record, pod)));
    if desired.now.as_second() - record.revision > delivery::DELIVERY_TIMEOUT_S {
        let message = format!(
            "{} has not loaded Secret {} for more than {}s; check its log and its events",
            first.name,
            desired.names.access_secret(),
            delivery::DELIVERY_TIMEOUT_S
        );
        decision.waiting.push(Waiting::blocked(WaitReason::StepFailed, message));
    }
}

/// Returns what a change of modes, users or CA is waiting for, unless it is already blocked on an administrator.
fn progress(desired: &Desired, record: &Record, decision: &Decision) -> Option<Waiting> {
    let rotates = [&record.server, &record.member].into_iter().flatten().any(|chain| chain.trusts_former);
    let in_progress = record.switching || rotates || record.modes != modes::wanted(desired);
    (in_progress && decision.waiting.is_empty()).then(|| {
        let name = desired.names.access_secret();
        let message = format!("servers load TLS and access control from Secret {name}, step by step");
        Waiting::pending(WaitReason::Securing, message)
    })
}

fn is_renewed(before: &Record, next: &Record) -> bool {
    let differ = |before: &Option<Chain>, next: &Option<Chain>| {
        before.as_ref().zip(next.as_ref()).is_some_and(|(before, next)| before.until != next.until)
    };
    differ(&before.server, &next.server) || differ(&before.member, &next.member)
}

fn describe_change(name: &str, before: &Record, next: &Record) -> String {
    if next.modes != before.modes {
        format!("servers switch to: {}", next.modes)
    } else if is_renewed(before, next) {
        format!("Secret {name} gets a new certificate")
    } else {
        format!("Secret {name} is written")
    }
}

impl Decision {
    /// Plans a write of a Secret if it has changed. Returns `false` if the Secret belongs to something else.
    fn write(
        &mut self,
        desired: &Desired,
        mut object: Object,
        entries: Vec<Entry>,
        reason: String,
        event: Option<&'static str>,
    ) -> bool {
        let observed = desired.observed.objects.get(&object.reference);
        if observed.is_some_and(|observed| observed.foreign) {
            self.waiting.push(collision(&object.reference));
            return false;
        }

        self.objects.push(object.clone());
        let differs = observed.is_none_or(|observed| {
            if is_read(observed) {
                return ensure::difference(desired, &object, observed).is_some();
            }
            // The data was not read. Omit the type, so that a dry run does not mistake the written keys for the whole
            // Secret.
            object.json["type"] = Value::Null;
            differences::first_difference(&object.json["metadata"], &observed.json["metadata"], "").is_some()
        });

        if differs || !entries.is_empty() {
            let precondition =
                observed.map(|observed| (observed.uid.clone(), observed.resource_version.clone()));
            let action = Action::WriteSecret(SecretWrite { object, precondition, entries });
            self.steps.push(Step { event, ..Step::non_disruptive(action, reason) });
        }
        true
    }
}

fn object(desired: &Desired, name: &str, contents: &Value) -> Object {
    let annotations = json!({ SECRET_CONTENTS: contents.to_string() });
    annotated(desired, Part::Cluster, Kind::Secret, name, annotations, json!({ "type": "Opaque" }))
}

fn secret<'a>(desired: &Desired<'a>, name: &str) -> Option<&'a ObservedObject> {
    desired.observed.objects.get(&ObjectRef::new(Kind::Secret, name))
}

/// Whether the Secret's data was read. `gantry plan` reads only the metadata of Secrets.
fn is_read(secret: &ObservedObject) -> bool {
    secret.json["type"].is_string()
}

fn lacks(secret: &ObservedObject, key: &str) -> bool {
    is_read(secret) && secret.json["data"][key].as_str().is_none_or(str::is_empty)
}

/// Returns an external Secret, or an error if it is missing. Returns `None` if it was not read, in which case it is
/// assumed to be valid.
fn source<'a>(
    desired: &Desired<'a>,
    field: &str,
    name: &str,
    remedy: &str,
) -> Result<Option<&'a ObservedSecret>, Waiting> {
    let missing = || {
        Waiting::blocked_by(field, WaitReason::SecretMissing, &format!("there is no Secret {name}: {remedy}"))
    };
    desired.observed.secrets.get(name).map(|found| found.as_ref().ok_or_else(missing)).transpose()
}

fn unusable(field: &str, name: &str, why: &str) -> Waiting {
    Waiting::blocked_by(field, WaitReason::SecretUnusable, &format!("Secret {name} cannot be used: {why}"))
}
