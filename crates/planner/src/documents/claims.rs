//! Name ownership and isolation between namespaces for documents (topic, consumer group and user resources).
//!
//! If a document proved ownership, any namespace could declare an existing topic and read it. So a namespace other than
//! the cluster's can only *claim* a name that is unused. The claim is stored in the cluster's namespace before the
//! entity is created. It lasts as long as the entity exists, or until a document in the cluster's namespace manages the
//! topic or group.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use manifest::documents::{Document, Entity, Kind};

use super::{Call, Change, Facts, Reason, Rule, Tables, User, record_name};

const RETRY: &str = "%RETRY%";
const DEAD_LETTERS: &str = "%DLQ%";

/// The owning namespace of each entity, unless that is the cluster's namespace. Serialized as lines such as
/// `topic orders shop`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claims(BTreeMap<Entity, String>);

/// Why a document is not admitted.
type Refusal = (Reason, String);

impl Claims {
    /// Parses the serialized claims. Malformed lines are ignored.
    pub fn read(text: &str) -> Claims {
        let claim = |line: &str| {
            let [noun, name, namespace] = line.split_whitespace().collect::<Vec<_>>()[..] else {
                return None;
            };
            let kind = Kind::ALL.into_iter().find(|kind| kind.noun() == noun)?;
            Some((Entity::new(kind, name), namespace.to_owned()))
        };
        Claims(text.lines().filter_map(claim).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the namespace of each claim.
    pub fn namespaces(&self) -> impl Iterator<Item = &String> {
        self.0.values()
    }

    fn holds(&self, namespace: &str, entity: &Entity) -> bool {
        self.0.get(entity).is_some_and(|holder| holder == namespace)
    }

    /// Removes the user's permissions that exceed the namespace's claims, and returns the removed ones.
    pub(super) fn confine(&self, namespace: &str, user: &mut User) -> Vec<String> {
        let mut taken = Vec::new();
        if std::mem::take(&mut user.is_super) {
            taken.push("type Super".to_owned());
        }
        for rules in [&mut user.rights.custom, &mut user.rights.default] {
            rules.retain(|resource, rule| {
                let stays =
                    !rule.allows || named_by(resource).is_some_and(|entity| self.holds(namespace, &entity));
                taken.extend((!stays).then(|| resource.clone()));
                stays
            });
        }
        // The cluster's default policy may be Allow.
        let nothing = Rule { allows: false, actions: ["All".to_owned()].into(), sources: BTreeSet::new() };
        user.rights.default.insert("*".to_owned(), nothing);
        taken
    }
}

impl fmt::Display for Claims {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(entity, namespace)| writeln!(out, "{entity} {namespace}"))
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
        _ => None,
    }
}

/// Returns the claims as they are to be, and for each document whether it counts.
pub(super) fn admit(facts: &Facts) -> (Claims, Vec<Result<(), Refusal>>) {
    let mut order: Vec<(usize, &Document)> = facts.documents.iter().enumerate().collect();
    // One that is being deleted comes last, so that a document can be replaced without losing what it declares.
    order.sort_by_key(|(_, one)| {
        (facts.is_foreign(one), one.deleting, &one.created, &one.namespace, &one.name)
    });
    let mut claims = facts.claims.clone();
    let mut managers = BTreeMap::new();
    let mut admissions = vec![Ok(()); order.len()];
    for (at, document) in order {
        let entity = document.entity();
        admissions[at] = admit_one(facts, &claims, document, managers.get(&entity).copied());
        if admissions[at].is_ok() && document.is_managed() {
            match facts.is_foreign(document) {
                true => claims.0.insert(entity.clone(), document.namespace.clone()),
                false => claims.0.remove(&entity),
            };
            managers.insert(entity, document);
        }
    }
    if facts.unreached().is_none() {
        claims.0.retain(|entity, _| managers.contains_key(entity) || is_taken(facts, entity));
    }
    (claims, admissions)
}

fn admit_one(
    facts: &Facts,
    claims: &Claims,
    document: &Document,
    manager: Option<&Document>,
) -> Result<(), Refusal> {
    let (entity, namespace, cluster) = (document.entity(), &document.namespace, &facts.cluster);
    let is_foreign = facts.is_foreign(document);
    if is_foreign && !cluster.allowed.contains(namespace) {
        let why = format!(
            "spec.allowedNamespaces of cluster {}/{} does not select namespace {namespace}; labels other than \
             kubernetes.io/metadata.name count only with rbac.namespaces of the operator's chart",
            cluster.namespace, cluster.name
        );
        return Err((Reason::NotAllowed, why));
    }
    if facts.reached().any(|(_, tables)| tables.built_in.contains(&entity)) {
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
            "{entity} belongs to namespace {holder}; choose another name, or delete the user and its document there"
        );
        return Err((Reason::Conflict, why));
    }
    if !is_foreign || claims.holds(namespace, &entity) {
        return Ok(());
    }
    if document.deleting || claims.0.contains_key(&entity) || is_taken(facts, &entity) {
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
    facts.unreached().map_or(Ok(()), |why| Err((Reason::ClusterNotReady, why)))
}

fn is_taken(facts: &Facts, entity: &Entity) -> bool {
    facts.reached().any(|(_, tables)| {
        tables.has(entity) || (entity.kind == Kind::Group && inherits(tables, &entity.name))
    })
}

/// Whether a new group could read messages of another: retries and dead letters outlive their group, and the retries of
/// group `g` that pops topic `t` are where those of a group `g_t` would be.
fn inherits(tables: &Tables, group: &str) -> bool {
    let is_pair =
        |at: usize| tables.groups.contains_key(&group[..at]) && tables.topics.contains_key(&group[at + 1..]);
    [RETRY, DEAD_LETTERS].iter().any(|prefix| tables.topics.contains_key(&format!("{prefix}{group}")))
        || group.match_indices('_').any(|(at, _)| is_pair(at))
}

/// Returns calls that confine the users of other namespaces that `planned` does not cover. An invalid or deleted
/// document must not preserve permissions.
pub(super) fn revoke(facts: &Facts, claims: &Claims, planned: &[Call]) -> Vec<Call> {
    let planned: BTreeSet<(u32, &Entity)> = planned.iter().map(|call| (call.master, &call.entity)).collect();
    let (mut calls, none) = (Vec::new(), Claims::default());
    for (entity, namespace) in claims.0.iter().filter(|(entity, _)| entity.kind == Kind::User) {
        let reach = if facts.cluster.allowed.contains(namespace) { claims } else { &none };
        for (master, tables) in
            facts.reached().filter(|(master, _)| !planned.contains(&(master.index, entity)))
        {
            let Some(mut user) = tables.users.get(&entity.name).cloned() else { continue };
            if !reach.confine(namespace, &mut user).is_empty() {
                calls.push(Call { master: master.index, entity: entity.clone(), change: Change::User(user) });
            }
        }
    }
    calls
}
