//! Plans the topic, consumer group and user documents of one cluster. Compares them with the masters' tables and
//! returns admin calls and a status for each document.
//!
//! A *document* is a `RocketMQTopic`, `RocketMQConsumerGroup` or `RocketMQUser` custom resource. Its *entity* is the
//! topic, consumer group or user on the brokers. Unless its `management` is `Managed`, differences are only reported.
//!
//! Only entities that a document names are changed or deleted. The exception is permissions that another namespace has
//! lost, which are revoked.
//!
//! | File | Purpose |
//! |---|---|
//! | `observed.rs` | the input of a plan |
//! | `claims.rs` | name ownership and isolation between namespaces |
//! | `limits.rs` | how much another namespace may own |
//! | `quotas.rs` | the quotas that a user gets |
//! | `topics.rs`, `groups.rs`, `users.rs` | compare one document with every master |
//! | `passwords.rs` | password selection, rotation and the credentials Secret |
//! | `outcome.rs` | the result and status of one document |

use std::time::Duration;

pub use manifest::cluster::{Quota, QuotaValues};
use manifest::documents::Spec;
pub use manifest::documents::{Document, Entity, Kind, SecretData};
use serde_json::{Value, json};

use crate::Timestamp;

mod claims;
mod groups;
mod limits;
mod observed;
mod outcome;
mod passwords;
mod quotas;
#[cfg(test)]
mod tests;
mod topics;
mod users;

pub use observed::{
    Acl, Backlog, Claims, Cluster, Group, Master, Password, PlanInput, Queries, QuotaSupport, Rule, Tables,
    Topic, User,
};
pub use outcome::{Outcome, Reason, SecretChange};

/// Interval between drift checks.
pub const RESYNC: Duration = Duration::from_secs(600);
/// File that maps each entity to the document that manages it. The console reads it.
pub const OWNERS: &str = "owners.json";

/// Returns the name of the ConfigMap (or directory) that stores a cluster's owners and claims.
pub fn record_name(cluster: &str) -> String {
    format!("{cluster}-documents")
}

/// The plan for all documents. Execute it in this order: store the claims, make the calls, then apply each outcome.
#[derive(Debug)]
pub struct Plan {
    pub claims: Claims,
    /// The content of [`OWNERS`].
    pub owners: Value,
    pub calls: Vec<Call>,
    /// One for each document, in the same order.
    pub outcomes: Vec<Outcome>,
    /// Delay until the next reconcile, unless an event triggers one earlier.
    pub requeue_after: Duration,
}

/// One change on one master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The index of the broker group.
    pub master: u32,
    pub entity: Entity,
    pub change: Change,
}

/// A change to a topic, group or user. Settings that are not listed keep their values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Topic(Topic),
    Group(Group),
    User(User),
    Delete,
}

impl Plan {
    /// Marks the outcomes that depend on a failed call as failed.
    pub fn mark_failed(&mut self, entity: &Entity, why: &str) {
        let concerned = self.outcomes.iter_mut().filter(|outcome| outcome.manages.as_ref() == Some(entity));
        concerned.for_each(|outcome| outcome.fail(why));
        self.requeue_after = self.requeue_after.min(Reason::Failed.requeue_after());
    }

    /// Returns the topics to delete from the name servers after the calls are made.
    pub fn deleted_topics(&self) -> Vec<Entity> {
        let deleted = self.outcomes.iter().filter(|outcome| outcome.reason == Reason::Deleted);
        deleted
            .filter_map(|outcome| outcome.manages.clone())
            .filter(|entity| entity.kind == Kind::Topic)
            .collect()
    }
}

/// Plans all documents. `generate_password` returns a random password of the given length.
pub fn plan(input: &PlanInput, now: Timestamp, generate_password: &mut dyn FnMut(usize) -> String) -> Plan {
    let (claims, admissions) = claims::admit(input);
    let owners = json!({ "topics": {}, "groups": {}, "users": {} });
    let mut plan = Plan { claims, owners, calls: Vec::new(), outcomes: Vec::new(), requeue_after: RESYNC };

    for (document, admission) in input.documents.iter().zip(admissions) {
        let mut comparison = Comparison::new(input, document, now);
        match admission {
            Ok(()) => comparison.compare(&plan.claims, generate_password),
            Err((reason, why)) => comparison.outcome.set_reason(reason, why),
        }
        let (outcome, calls) = comparison.finish();

        if let Some(entity) = outcome.manages.as_ref().filter(|_| !outcome.release) {
            plan.owners[format!("{}s", entity.kind.noun())][&entity.name] = json!(document.path());
        }
        plan.requeue_after = plan.requeue_after.min(outcome.requeue_after);
        plan.calls.extend(calls);
        plan.outcomes.push(outcome);
    }

    let revoked = claims::revoke(input, &plan.claims, &plan.calls);
    plan.calls.extend(revoked);
    if input.unreachable_reason().is_some() {
        plan.requeue_after = plan.requeue_after.min(Reason::ClusterNotReady.requeue_after());
    }

    plan
}

/// State of the comparison of one document with the masters.
struct Comparison<'a> {
    input: &'a PlanInput,
    document: &'a Document,
    entity: Entity,
    now: Timestamp,
    calls: Vec<Call>,
    differences: Vec<String>,
    outcome: Outcome,
}

impl<'a> Comparison<'a> {
    fn new(input: &'a PlanInput, document: &'a Document, now: Timestamp) -> Self {
        let entity = document.entity();
        let outcome = Outcome::new(document);
        Comparison { input, document, entity, now, calls: Vec::new(), differences: Vec::new(), outcome }
    }

    fn compare(&mut self, claims: &Claims, generate_password: &mut dyn FnMut(usize) -> String) {
        let document = self.document;
        self.outcome.manages = document.is_managed().then(|| self.entity.clone());

        if let Some(problem) = &document.problem {
            return self.outcome.set_reason(Reason::Invalid, problem.clone());
        }
        if document.deleting && !document.reclaims() {
            return;
        }
        // Wait for all masters: after a partial deletion the entity would remain on some of them without a document.
        let needs_all = document.deleting || self.input.reachable_masters().next().is_none();
        if needs_all && self.input.unreachable_reason().is_some() {
            return;
        }

        match &document.spec {
            Spec::Topic(spec) => topics::compare(self, spec),
            Spec::Group(spec) => groups::compare(self, spec),
            Spec::User(spec) => users::compare(self, spec, claims, generate_password),
        }
    }

    /// Records the differences and plans `change` on the master. Does nothing if there are no differences.
    fn plan_update(&mut self, master: &Master, differences: Vec<String>, change: Change) {
        if !differences.is_empty() {
            self.differences.push(format!("{}: {}", master.name, differences.join(", ")));
            self.calls.push(Call { master: master.index, entity: self.entity.clone(), change });
        }
    }

    fn delete(&mut self) {
        for (master, _) in self.input.reachable_masters().filter(|(_, tables)| tables.has(&self.entity)) {
            self.calls.push(Call {
                master: master.index,
                entity: self.entity.clone(),
                change: Change::Delete,
            });
        }
        self.outcome.set_reason(Reason::Deleted, format!("{} is deleted", self.entity));
    }

    fn finish(self) -> (Outcome, Vec<Call>) {
        let Comparison { input, document, mut calls, differences, mut outcome, .. } = self;
        let before = Reason::of(document);

        if !document.is_managed() {
            calls.clear();
            if let Some(first) = differences.first().filter(|_| outcome.reason.is_ready()) {
                outcome
                    .set_reason(Reason::Drift, format!("{first}; set management to Managed to correct it"));
            }
            outcome.record_drift(differences);
        } else if before == Some(Reason::InSync) && !differences.is_empty() {
            outcome.record_drift(differences);
        }

        if let Some(why) = input.unreachable_reason().filter(|_| outcome.reason.is_ready()) {
            // Keep a ready status. Otherwise every master restart would rewrite every status twice.
            outcome.keeps_status =
                before.is_some_and(Reason::is_ready) && calls.is_empty() && !document.deleting;
            outcome.set_reason(Reason::ClusterNotReady, why);
        }

        let waits = document.reclaims()
            && !matches!(outcome.reason, Reason::Deleted | Reason::Conflict | Reason::NotAllowed);
        outcome.release = document.deleting && !waits;
        (outcome, calls)
    }
}

/// Describes how a field differs, or returns `None` if the values are equal.
fn difference<T: PartialEq + std::fmt::Display>(field: &str, observed: T, desired: T) -> Option<String> {
    (observed != desired).then(|| format!("{field} is {observed} instead of {desired}"))
}

fn missing() -> Vec<String> {
    vec!["missing".to_owned()]
}

/// Returns the time elapsed since `of`, or zero if clock skew puts it in the future.
fn age(of: Timestamp, now: Timestamp) -> Duration {
    Duration::try_from(now.duration_since(of)).unwrap_or_default()
}

/// Why a document is not admitted.
type Rejection = (Reason, String);
