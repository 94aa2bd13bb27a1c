//! Compares a `RocketMQUser` resource (the document) with the user on every master.
//! Permissions are revoked even if the password cannot be determined.

use std::collections::BTreeSet;

use manifest::documents::{Action, Effect, Policy, PolicyType, UserSpec, UserState, UserType};

use super::{Acl, Change, Claims, Comparison, Reason, Rule, User, difference, missing, passwords, quotas};
use crate::Timestamp;

pub(super) fn compare(
    comparison: &mut Comparison<'_>,
    spec: &UserSpec,
    claims: &Claims,
    generate_password: &mut dyn FnMut(usize) -> String,
) {
    let input = comparison.input;
    let document = comparison.document;
    if document.deleting {
        passwords::delete_secret(comparison);
        return comparison.delete();
    }

    let password = passwords::decide(comparison, &spec.password, generate_password);
    for (master, tables) in input.reachable_masters() {
        let observed = tables.users.get(&comparison.entity.name);
        let Some(password) = password.as_ref().or(observed.map(|observed| &observed.password)) else {
            comparison.differences.push(format!("{}: missing", master.name));
            continue;
        };

        let mut desired = User {
            is_super: spec.kind == UserType::Super,
            enabled: spec.state == UserState::Enabled,
            password: password.clone(),
            acl: acl(&spec.policies),
            quotas: quotas::decide(comparison, spec, master, tables),
        };
        let removed = if input.is_foreign(document) {
            claims.confine(&input.cluster, tables, &document.namespace, &mut desired)
        } else {
            Vec::new()
        };

        if !removed.is_empty() {
            let why = format!(
                "not granted: {}; a user of namespace {} gets only that namespace's topics and consumer \
                 groups, by their exact names, Pub alone on the reply and trace topics, and Sub alone on \
                 Group:TOOLS_CONSUMER",
                removed.join(", "),
                document.namespace
            );
            comparison.outcome.set_reason(Reason::NotAllowed, why);
        }

        let differences =
            observed.map_or_else(missing, |observed| differences(observed, &desired, comparison.now));
        comparison.plan_update(master, differences, Change::User(desired));
    }

    // A password rotation is not drift.
    if comparison.outcome.status.last_rotation != document.status.last_rotation {
        comparison.differences.clear();
    }
}

fn acl(policies: &[Policy]) -> Acl {
    let of_type = |kind| {
        let policies = policies.iter().filter(|policy| policy.kind == kind);
        policies.map(|policy| (policy.resource.clone(), rule(policy))).collect()
    };
    Acl { custom: of_type(PolicyType::Custom), default: of_type(PolicyType::Default) }
}

fn rule(policy: &Policy) -> Rule {
    let actions = if policy.actions.contains(&Action::All) { &[Action::All][..] } else { &policy.actions };
    Rule {
        allows: policy.effect == Effect::Allow,
        actions: actions.iter().map(|action| format!("{action:?}")).collect(),
        sources: policy.source_ips.iter().cloned().collect(),
    }
}

fn differences(observed: &User, desired: &User, now: Timestamp) -> Vec<String> {
    let previous =
        |user: &User| user.password.previous.clone().filter(|(_, until_ms)| *until_ms > now.as_millisecond());
    let same_password =
        observed.password.current == desired.password.current && previous(observed) == previous(desired);

    let mut resources = BTreeSet::new();
    for (one, other) in
        [(&observed.acl.custom, &desired.acl.custom), (&observed.acl.default, &desired.acl.default)]
    {
        resources.extend(
            one.keys().chain(other.keys()).filter(|resource| one.get(*resource) != other.get(*resource)),
        );
    }

    let fields = [
        difference("super user", observed.is_super, desired.is_super),
        difference("enabled", observed.enabled, desired.enabled),
        (!same_password).then(|| "the password differs".to_owned()),
    ];
    fields
        .into_iter()
        .flatten()
        .chain(quotas::differences(&observed.quotas, &desired.quotas))
        .chain(resources.iter().map(|resource| format!("the policy on {resource} differs")))
        .collect()
}
