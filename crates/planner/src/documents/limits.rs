//! Applies `spec.namespaceLimits`. Claims are counted instead of documents, because a topic, group or user can outlive
//! its document. Only growth is rejected, so lowering a limit leaves everything in place.

use std::collections::BTreeMap;

use manifest::documents::{Document, Entity, Kind, Spec};

use super::{PlanInput, Reason};
use crate::documents::Rejection;

/// The entities of each other namespace, with their number of queues.
pub(super) struct Usage<'a> {
    input: &'a PlanInput,
    by_namespace: BTreeMap<&'a str, BTreeMap<Entity, i64>>,
}

impl<'a> Usage<'a> {
    pub(super) fn new(input: &'a PlanInput, claims: &'a BTreeMap<Entity, String>) -> Usage<'a> {
        let mut by_namespace: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for (entity, namespace) in claims {
            let topics = input.reachable_masters().filter_map(|(_, tables)| tables.topics.get(&entity.name));
            let queues = topics.filter(|_| entity.kind == Kind::Topic).map(|topic| topic.read_queues).max();
            by_namespace
                .entry(namespace.as_str())
                .or_default()
                .insert(entity.clone(), queues.map_or(0, i64::from));
        }

        Usage { input, by_namespace }
    }

    /// Counts what a document adds to its namespace, unless that exceeds a limit.
    pub(super) fn reserve(&mut self, document: &'a Document) -> Result<(), Rejection> {
        let input = self.input;
        let entity = document.entity();
        if !input.is_foreign(document)
            || !document.is_managed()
            || document.deleting
            || document.problem.is_some()
        {
            return Ok(());
        }

        let limits = &input.cluster.namespace_limits;
        let (field, max, queues) = match &document.spec {
            Spec::Topic(topic) => ("topics", limits.topics, i64::from(topic.read_queues)),
            Spec::Group(_) => ("groups", limits.groups, 0),
            Spec::User(_) => ("users", limits.users, 0),
        };

        let owned = self.by_namespace.entry(&document.namespace).or_default();
        if let Some(max) = max.filter(|_| !owned.contains_key(&entity)) {
            let count = owned.keys().filter(|other| other.kind == entity.kind).count();
            check(document, field, count as i64 + 1, max)?;
        }

        let added = (queues - owned.get(&entity).copied().unwrap_or(0)).max(0);
        // A ready topic only appears to grow, while its masters are unreachable.
        if let Some(max) = limits.queues.filter(|_| added > 0 && Reason::of(document).is_none()) {
            if let Some(why) = input.unreachable_reason() {
                return Err((Reason::ClusterNotReady, why));
            }
            check(document, "queues", owned.values().sum::<i64>() + added, max)?;
        }

        *owned.entry(entity).or_default() += added;
        Ok(())
    }
}

fn check(document: &Document, field: &str, total: i64, max: i32) -> Result<(), Rejection> {
    if total <= i64::from(max) {
        return Ok(());
    }
    let why = format!(
        "namespace {} would have more than the {max} {field} of the cluster's spec.namespaceLimits.{field}; delete \
         some with reclaimPolicy Delete, or have the limit raised",
        document.namespace
    );
    Err((Reason::NotAllowed, why))
}
