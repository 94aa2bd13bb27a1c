//! Name ownership and isolation between namespaces for documents (topic, consumer group and user resources).
//!
//! If a document proved ownership, any namespace could declare an existing topic and read it. So a namespace other than
//! the cluster's can only *claim* a name that is unused. The claim is stored in the cluster's namespace before the
//! entity is created. It lasts as long as the entity exists, or until a document in the cluster's namespace manages the
//! topic or group.

use std::collections::{BTreeMap, BTreeSet};

use manifest::documents::{Document, Entity, Kind};

use super::{
    Call, Change, Claims, Cluster, PlanInput, Reason, Rejection, Rule, Tables, User, limits, quotas,
    record_name,
};

const RETRY: &str = "%RETRY%";
const DEAD_LETTERS: &str = "%DLQ%";
const REPLY_SUFFIX: &str = "_REPLY_TOPIC";
const TRACES: &str = "RMQ_SYS_TRACE_TOPIC";
/// Stores the MQTT messages of all namespaces. It does not exist before the first one.
const MQTT_TOPIC: &str = "MQTT";
const TOOLS_GROUP: &str = "TOOLS_CONSUMER";

impl Claims {
    fn is_owned_by(&self, namespace: &str, entity: &Entity) -> bool {
        self.0.get(entity).is_some_and(|holder| holder == namespace)
    }

    /// Removes the user's permissions that exceed the namespace's claims and the [shared resources](shared_action), and
    /// returns the removed ones. A namespace that the cluster does not allow keeps none.
    pub(super) fn confine(
        &self,
        cluster: &Cluster,
        tables: &Tables,
        namespace: &str,
        user: &mut User,
    ) -> Vec<String> {
        let may_grant = |resource: &str, rule: &Rule| match shared_action(tables, resource) {
            _ if !cluster.allowed.contains(namespace) => false,
            Some(action) => rule.actions.iter().eq([action]),
            None => named_by(resource).is_some_and(|entity| self.is_owned_by(namespace, &entity)),
        };

        let mut removed = Vec::new();
        if std::mem::take(&mut user.is_super) {
            removed.push("type Super".to_owned());
        }
        for rules in [&mut user.acl.custom, &mut user.acl.default] {
            rules.retain(|resource, rule| {
                let stays = !rule.allows || may_grant(resource, rule);
                removed.extend((!stays).then(|| resource.clone()));
                stays
            });
        }

        // The cluster's default policy may be Allow.
        let deny_all = Rule { allows: false, actions: ["All".to_owned()].into(), sources: BTreeSet::new() };
        user.acl.default.insert("*".to_owned(), deny_all);
        removed
    }
}

/// Returns the only action that every namespace may have on a resource that all share. Replies and traces of all
/// namespaces are stored together, so none may read them. Browsing also needs `Sub` on the topic, and keeps no state in
/// the group.
fn shared_action(tables: &Tables, resource: &str) -> Option<&'static str> {
    let is_built_in = |topic| tables.built_in.contains(&Entity::new(Kind::Topic, topic));
    match resource.split_once(':')? {
        ("Topic", TRACES) => Some("Pub"),
        ("Topic", topic) if topic.ends_with(REPLY_SUFFIX) && is_built_in(topic) => Some("Pub"),
        ("Group", TOOLS_GROUP) => Some("Sub"),
        _ => None,
    }
}

/// Returns the one topic or group that a resource belongs to.
fn named_by(resource: &str) -> Option<Entity> {
    match resource.split_once(':').filter(|_| !resource.contains('*'))? {
        ("Group", name) => Some(Entity::new(Kind::Group, name)),
        ("Topic", name) => Some(match name.strip_prefix(DEAD_LETTERS) {
            Some(group) => Entity::new(Kind::Group, group),
            None => Entity::new(Kind::Topic, name),
        }),
        // A wildcard or a placeholder as the first level is no topic's name, so no namespace owns it.
        ("Mqtt", filter) => Some(Entity::new(Kind::Topic, &filter.split('/').next()?.replace('.', "%"))),
        _ => None,
    }
}

/// Returns the updated claims and the admission result of each document.
pub(super) fn admit(input: &PlanInput) -> (Claims, Vec<Result<(), Rejection>>) {
    let mut order: Vec<(usize, &Document)> = input.documents.iter().enumerate().collect();
    // Documents being deleted sort last, so that replacing a document does not delete its entity.
    order.sort_by_key(|(_, document)| {
        (
            input.is_foreign(document),
            document.deleting,
            &document.created,
            &document.namespace,
            &document.name,
        )
    });

    let mut claims = input.claims.clone();
    let mut usage = limits::Usage::new(input, &input.claims.0);
    let mut managers = BTreeMap::new();
    let mut admissions = vec![Ok(()); order.len()];
    for (index, document) in order {
        let entity = document.entity();
        admissions[index] = admit_one(input, &claims, document, managers.get(&entity).copied())
            .and_then(|()| usage.reserve(document));
        if admissions[index].is_ok() && document.is_managed() {
            if input.is_foreign(document) {
                claims.0.insert(entity.clone(), document.namespace.clone());
            } else {
                claims.0.remove(&entity);
            }
            managers.insert(entity, document);
        }
    }

    if input.unreachable_reason().is_none() {
        claims.0.retain(|entity, _| managers.contains_key(entity) || is_taken(input, entity));
    }
    (claims, admissions)
}

fn admit_one(
    input: &PlanInput,
    claims: &Claims,
    document: &Document,
    manager: Option<&Document>,
) -> Result<(), Rejection> {
    let entity = document.entity();
    let namespace = &document.namespace;
    let cluster = &input.cluster;
    let is_foreign = input.is_foreign(document);

    if is_foreign && !cluster.allowed.contains(namespace) {
        let why = format!(
            "spec.allowedNamespaces of cluster {}/{} does not select namespace {namespace}; labels other than \
             kubernetes.io/metadata.name count only with rbac.namespaces of the operator's chart",
            cluster.namespace, cluster.name
        );
        return Err((Reason::NotAllowed, why));
    }

    if input.reachable_masters().any(|(_, tables)| tables.built_in.contains(&entity)) {
        return Err((
            Reason::NotAllowed,
            format!("{entity} belongs to the cluster itself; choose another name"),
        ));
    }

    if let Some(manager) = manager.filter(|_| document.is_managed()) {
        let why = format!(
            "{entity} is managed by {} {}; delete one of the two",
            entity.kind.as_str(),
            manager.path()
        );
        return Err((Reason::Conflict, why));
    }

    // Adoption would give the user this document's permissions while the other namespace still knows its password.
    if let Some(holder) =
        claims.0.get(&entity).filter(|_| !is_foreign && entity.kind == Kind::User && document.is_managed())
    {
        let why = format!(
            "{entity} belongs to namespace {holder}; choose another name, or delete the user and its custom resource there"
        );
        return Err((Reason::Conflict, why));
    }

    if !is_foreign || claims.is_owned_by(namespace, &entity) {
        return Ok(());
    }

    let is_shared = entity == Entity::new(Kind::Topic, MQTT_TOPIC);
    if document.deleting || is_shared || claims.0.contains_key(&entity) || is_taken(input, &entity) {
        let why = format!(
            "{entity} does not belong to namespace {namespace}; choose another name, or have the line \"{entity} \
             {namespace}\" added to claims in ConfigMap {}/{}",
            cluster.namespace,
            record_name(&cluster.name)
        );
        return Err((Reason::NotAllowed, why));
    }

    if let Some(problem) = &document.problem {
        return Err((Reason::Invalid, problem.clone()));
    }
    // The entity may exist on a master that is unreachable.
    input.unreachable_reason().map_or(Ok(()), |why| Err((Reason::ClusterNotReady, why)))
}

fn is_taken(input: &PlanInput, entity: &Entity) -> bool {
    input.reachable_masters().any(|(_, tables)| {
        tables.has(entity) || (entity.kind == Kind::Group && would_inherit_messages(tables, &entity.name))
    })
}

/// Whether a new group could read another group's messages. Retry and dead letter topics outlive their group, and the
/// POP retry topic of group `g` and topic `t` may have the same name as the retry topic of a group `g_t`. If `g_t` is
/// claimed first, brokers keep the two apart.
fn would_inherit_messages(tables: &Tables, group: &str) -> bool {
    let is_pair = |index: usize| {
        tables.groups.contains_key(&group[..index]) && tables.topics.contains_key(&group[index + 1..])
    };
    let prefix = format!("{RETRY}{group}");
    let is_pop_retry = |rest: &str| match rest.split_at_checked(1) {
        Some(("+", _)) => true,
        Some(("_", topic)) => {
            tables.topics.contains_key(topic) && !tables.groups.contains_key(&format!("{group}{rest}"))
        }
        _ => false,
    };

    [RETRY, DEAD_LETTERS].iter().any(|prefix| tables.topics.contains_key(&format!("{prefix}{group}")))
        || group.match_indices('_').any(|(index, _)| is_pair(index))
        || tables
            .topics
            .range(prefix.clone()..)
            .map_while(|(name, _)| name.strip_prefix(&prefix))
            .any(is_pop_retry)
}

/// Returns calls that confine the users of other namespaces that `planned` does not cover. An invalid or deleted
/// document must not preserve permissions.
pub(super) fn revoke(input: &PlanInput, claims: &Claims, planned: &[Call]) -> Vec<Call> {
    let planned: BTreeSet<(u32, &Entity)> = planned.iter().map(|call| (call.master, &call.entity)).collect();
    let mut calls = Vec::new();
    for (entity, namespace) in claims.0.iter().filter(|(entity, _)| entity.kind == Kind::User) {
        for (master, tables) in
            input.reachable_masters().filter(|(master, _)| !planned.contains(&(master.index, entity)))
        {
            let Some(mut user) = tables.users.get(&entity.name).cloned() else { continue };
            let is_lowered = !quotas::confine(&input.cluster, &mut user.quotas).is_empty();
            if !claims.confine(&input.cluster, tables, namespace, &mut user).is_empty() || is_lowered {
                calls.push(Call { master: master.index, entity: entity.clone(), change: Change::User(user) });
            }
        }
    }

    calls
}
