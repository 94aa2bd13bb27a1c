//! Compares a `RocketMQUser` resource (the document) with the user on every master.
//! Permissions are revoked even if the password cannot be determined.

use std::collections::BTreeSet;

use manifest::documents::{Action, Effect, Policy, PolicyType, UserSpec, UserState, UserType};

use super::{Change, Claims, Look, Reason, Rights, Rule, User, difference, missing, passwords};
use crate::Timestamp;

pub(super) fn compare(
    look: &mut Look<'_>,
    spec: &UserSpec,
    claims: &Claims,
    draw: &mut dyn FnMut(usize) -> String,
) {
    let (facts, document) = (look.facts, look.document);
    if document.deleting {
        passwords::forget(look);
        return look.delete();
    }
    let password = passwords::decide(look, &spec.password, draw);
    for (master, tables) in facts.reached() {
        let found = tables.users.get(&look.entity.name);
        let Some(password) = password.as_ref().or(found.map(|found| &found.password)) else {
            look.differences.push(format!("{}: missing", master.name));
            continue;
        };
        let mut wanted = User {
            is_super: spec.kind == UserType::Super,
            enabled: spec.state == UserState::Enabled,
            password: password.clone(),
            rights: rights(&spec.policies),
        };
        let taken = if facts.is_foreign(document) {
            claims.confine(&document.namespace, &mut wanted)
        } else {
            Vec::new()
        };
        if !taken.is_empty() {
            let why = format!(
                "not granted: {}; a user of namespace {} gets only that namespace's topics and groups, by their exact names",
                taken.join(", "),
                document.namespace
            );
            look.outcome.say(Reason::NotAllowed, why);
        }
        let differences = found.map_or_else(missing, |found| differences(found, &wanted, look.now));
        look.correct(master, differences, Change::User(wanted));
    }
    // A password rotation is not drift.
    if look.outcome.status.last_rotation != document.status.last_rotation {
        look.differences.clear();
    }
}

fn rights(policies: &[Policy]) -> Rights {
    let of_type = |kind| {
        let policies = policies.iter().filter(|policy| policy.kind == kind);
        policies.map(|policy| (policy.resource.clone(), rule(policy))).collect()
    };
    Rights { custom: of_type(PolicyType::Custom), default: of_type(PolicyType::Default) }
}

fn rule(policy: &Policy) -> Rule {
    let actions = if policy.actions.contains(&Action::All) { &[Action::All][..] } else { &policy.actions };
    Rule {
        allows: policy.effect == Effect::Allow,
        actions: actions.iter().map(|action| format!("{action:?}")).collect(),
        sources: policy.source_ips.iter().cloned().collect(),
    }
}

fn differences(found: &User, wanted: &User, now: Timestamp) -> Vec<String> {
    let previous =
        |user: &User| user.password.previous.clone().filter(|(_, until_ms)| *until_ms > now.as_millisecond());
    let same_password =
        found.password.current == wanted.password.current && previous(found) == previous(wanted);
    let mut resources = BTreeSet::new();
    for (one, other) in
        [(&found.rights.custom, &wanted.rights.custom), (&found.rights.default, &wanted.rights.default)]
    {
        resources.extend(
            one.keys().chain(other.keys()).filter(|resource| one.get(*resource) != other.get(*resource)),
        );
    }
    let fields = [
        difference("super user", found.is_super, wanted.is_super),
        difference("enabled", found.enabled, wanted.enabled),
        (!same_password).then(|| "the password differs".to_owned()),
    ];
    fields
        .into_iter()
        .flatten()
        .chain(resources.iter().map(|resource| format!("the policy on {resource} differs")))
        .collect()
}
