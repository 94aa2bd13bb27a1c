//! Password selection and rotation, and the credentials Secret for applications.
//!
//! Brokers get a new password first, with the Secret's password as the previous one. The Secret is written afterwards.
//! So the password in the Secret is always valid, and an interrupted rotation can simply be repeated.

use std::time::Duration;

use manifest::documents::{self, SecretData, SecretKeyRef};
use manifest::units::parse_duration;

use super::{Comparison, Password, Reason, SecretChange, age};
use crate::Timestamp;
use crate::access::users::{self, PASSWORD, PREVIOUS_PASSWORD, USERNAME};

const ROTATED_AT: &str = "rotatedAt";
/// Secret key for the value of the rotate annotation that requested this password.
const ROTATED_FOR: &str = "rotatedFor";
/// Secret key for the cluster. With the user name, it distinguishes the operator's Secret from an unrelated one of the
/// same name.
const WRITTEN_FOR: &str = "writtenFor";

/// A user's passwords over time.
struct History {
    current: String,
    previous: Option<String>,
    rotated_at: Timestamp,
}

/// Returns the password to set on the brokers, or `None` to leave it unchanged.
pub(super) fn decide(
    comparison: &mut Comparison<'_>,
    spec: &documents::Password,
    generate_password: &mut dyn FnMut(usize) -> String,
) -> Option<Password> {
    let document = comparison.document;
    let now = comparison.now;
    if !document.is_managed() {
        return None;
    }

    let given = spec.secret_ref.as_ref().map(|secret| given(comparison, secret)).transpose();
    let given = given.map_err(|why| comparison.outcome.set_reason(Reason::Blocked, why)).ok()?;
    let secret =
        own_secret(comparison).map_err(|why| comparison.outcome.set_reason(Reason::Conflict, why)).ok()?;

    let overlap = parse_duration(&spec.overlap).unwrap_or_default();
    let generate = spec.generate.clone().unwrap_or_default();
    let every = generate.rotate_every.as_deref().and_then(parse_duration);
    let known = secret.and_then(|secret| stored(secret, now)).or_else(|| adopted(comparison, overlap));

    let mut rotated_for = secret.map_or(document.rotate.as_ref(), |secret| secret.get(ROTATED_FOR));
    let is_requested = document.rotate.is_some() && document.rotate.as_ref() != rotated_for;
    let is_due = known
        .as_ref()
        .is_none_or(|known| is_requested || every.is_some_and(|every| age(known.rotated_at, now) >= every));
    let current = match given {
        Some(given) => given,
        // Rotate only when all masters are reachable. An unavailable master would reject the new password when it
        // returns.
        None if is_due && comparison.input.unreachable_reason().is_none() => {
            rotated_for = document.rotate.as_ref();
            generate_password(generate.length.unsigned_abs() as usize)
        }
        None => known.as_ref()?.current.clone(),
    };

    let mut history = match known {
        Some(known) if known.current == current => known,
        known => History { current, previous: known.map(|known| known.current), rotated_at: now },
    };
    let age = age(history.rotated_at, now);
    history.previous.take_if(|_| age >= overlap);

    if let Some(left) = every.and_then(|every| every.checked_sub(age)) {
        comparison.outcome.requeue_after =
            comparison.outcome.requeue_after.min(left.max(Duration::from_secs(1)));
    }

    let desired = credentials(comparison, &history, rotated_for);
    comparison.outcome.status.secret_name = Some(document.credentials_secret());
    comparison.outcome.status.last_rotation = Some(history.rotated_at.to_string());
    comparison.outcome.secret = (secret != Some(&desired)).then_some(SecretChange::Write(desired));

    let until_ms = history.rotated_at.as_millisecond().saturating_add(millis(overlap));
    Some(Password {
        current: history.current,
        previous: history.previous.map(|previous| (previous, until_ms)),
    })
}

/// Plans the deletion of a deleted user's credentials Secret.
pub(super) fn delete_secret(comparison: &mut Comparison<'_>) {
    comparison.outcome.secret = own_secret(comparison).ok().flatten().map(|_| SecretChange::Delete);
}

fn given(comparison: &Comparison<'_>, SecretKeyRef { name, key }: &SecretKeyRef) -> Result<String, String> {
    let secret = comparison.input.secret(comparison.document, name);
    let secret = secret.ok_or_else(|| {
        format!("Secret {name} does not exist; create it in the namespace of this custom resource")
    })?;

    // A Secret created from a file includes the file's trailing newline.
    let password = secret
        .get(key)
        .map(|text| text.trim_end_matches(['\r', '\n']))
        .filter(|text| !text.trim().is_empty());
    password
        .map(str::to_owned)
        .ok_or_else(|| format!("Secret {name} has no text under the key {key}; put the password there"))
}

fn own_secret<'a>(comparison: &Comparison<'a>) -> Result<Option<&'a SecretData>, String> {
    let name = comparison.document.credentials_secret();
    let is_owned = |secret: &SecretData| {
        secret.get(WRITTEN_FOR) == Some(&cluster(comparison))
            && secret.get(USERNAME) == Some(&comparison.entity.name)
    };

    match comparison.input.secret(comparison.document, &name) {
        Some(secret) if !is_owned(secret) => Err(format!(
            "Secret {name} exists and was not written for this user; delete it, or rename the custom resource"
        )),
        secret => Ok(secret),
    }
}

fn cluster(comparison: &Comparison<'_>) -> String {
    format!("{}/{}", comparison.input.cluster.namespace, comparison.input.cluster.name)
}

fn stored(secret: &SecretData, now: Timestamp) -> Option<History> {
    Some(History {
        current: secret.get(PASSWORD).filter(|password| !password.is_empty())?.clone(),
        previous: secret.get(PREVIOUS_PASSWORD).cloned(),
        rotated_at: secret.get(ROTATED_AT).and_then(|time| time.parse().ok()).unwrap_or(now),
    })
}

/// Returns the passwords that the brokers have, so that adopting a user or losing its Secret does not lock its clients
/// out.
fn adopted(comparison: &Comparison<'_>, overlap: Duration) -> Option<History> {
    let mut all = comparison
        .input
        .reachable_masters()
        .filter_map(|(_, tables)| tables.users.get(&comparison.entity.name));
    let observed = all.find(|user| !user.password.current.is_empty())?;

    let (previous, until_ms) = observed.password.previous.clone().unzip();
    let rotated_at =
        until_ms.and_then(|until| Timestamp::from_millisecond(until.saturating_sub(millis(overlap))).ok());
    let rotated_at = rotated_at.map_or(comparison.now, |at| at.min(comparison.now));
    Some(History { current: observed.password.current.clone(), previous, rotated_at })
}

fn credentials(comparison: &Comparison<'_>, history: &History, rotated_for: Option<&String>) -> SecretData {
    let client_config = &comparison.input.cluster.client_config;
    let mut data = users::credentials(client_config, &comparison.entity.name, &history.current);

    let own = [
        (PREVIOUS_PASSWORD, history.previous.clone()),
        (ROTATED_AT, Some(history.rotated_at.to_string())),
        (ROTATED_FOR, rotated_for.cloned()),
        (WRITTEN_FOR, Some(cluster(comparison))),
    ];
    data.extend(own.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))));
    data
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
