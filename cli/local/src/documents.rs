//! A task that reconciles the topics, groups and users in a manifest file. The state that Kubernetes would store is in
//! one directory: the documents with their status, the owners file, and a subdirectory for each user's Secret.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use manifest::documents::{Document, Documents, Kind};
use members::documents::{Session, Target};
use members::{Caller, Secret};
use planner::documents::{OWNERS, Outcome, PlanInput, Reason, SecretChange};
use serde_json::json;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::clock::now;
use crate::event::Event;
use crate::start_error::StartError;
use crate::supervisor::Listener;
use crate::{files, secrets};

const STATE_FILE: &str = "documents.json";
/// Retry interval while a master does not respond.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The inputs of a reconcile. A change to any of them triggers one.
#[derive(Clone, PartialEq)]
pub(crate) struct Declared {
    pub documents: Documents,
    pub cluster: String,
    pub client_config: BTreeMap<String, String>,
    pub target: Target,
    pub caller: Caller,
}

/// Reconciles documents, and holds the state that is needed between reconciles.
pub(crate) struct DocumentReconciler {
    dir: PathBuf,
    listener: Listener,
    known: Vec<Document>,
    /// The problems reported last, so that each is reported only once.
    reported: BTreeSet<String>,
}

impl DocumentReconciler {
    /// Loads the documents of the last run. A corrupt file is not fatal: without it, nothing is deleted.
    pub fn open(dir: PathBuf, listener: Listener) -> DocumentReconciler {
        let path = dir.join(STATE_FILE);
        let known = fs::read(&path)
            .map_or(Ok(Vec::new()), |bytes| serde_json::from_slice(&bytes))
            .unwrap_or_else(|error| {
                listener(Event::Note(format!(
                    "read {}: {error}; what documents of earlier runs declared is retained",
                    path.display()
                )));
                Vec::new()
            });
        DocumentReconciler { dir, listener, known, reported: BTreeSet::new() }
    }

    /// Runs until the sender of `declared` is dropped. Sets `applied` once a reconcile has reached every master, or if
    /// there is nothing to apply.
    pub async fn run(mut self, mut declared: watch::Receiver<Declared>, applied: watch::Sender<bool>) {
        loop {
            let wanted = declared.borrow_and_update().clone();
            let again = if wanted.documents.declared.is_empty() && self.known.is_empty() {
                Some(planner::documents::RESYNC)
            } else {
                self.reconcile(wanted).await
            };
            if again.is_some() {
                applied.send_replace(true);
            }
            if let Ok(Err(_)) = timeout(again.unwrap_or(RETRY_INTERVAL), declared.changed()).await {
                return;
            }
        }
    }

    /// Reconciles once and returns the delay until the next time. Returns `None` if a master did not respond, or
    /// rejected a request while starting.
    async fn reconcile(
        &mut self,
        Declared { mut documents, cluster, client_config, target, caller }: Declared,
    ) -> Option<Duration> {
        documents.declared = merge_edit(&self.known, documents.declared);
        for name in documents
            .declared
            .iter()
            .filter(|one| one.entity().kind == Kind::User)
            .map(Document::credentials_secret)
        {
            if let Ok(secret) = Secret::read_dir(&self.dir.join(&name)) {
                documents.secrets.entry(name).or_insert(secret.data);
            }
        }
        let mut observed = PlanInput::of_file(documents);
        (observed.cluster.name, observed.cluster.client_config) = (cluster, client_config);
        let are_ready = target.groups.iter().all(|group| group.master_is_ready);
        let (session, mut plan) = Session::plan(caller.connections(), target, &mut observed, now()).await;
        let failures = session.execute(&mut plan).await;

        let mut problems = BTreeSet::new();
        self.known.clear();
        for (document, mut outcome) in observed.documents.into_iter().zip(plan.outcomes) {
            if let Err(error) = self.change_secret(&document, &mut outcome) {
                outcome.fail(&error.to_string());
            }
            if !matches!(outcome.reason, Reason::InSync | Reason::ClusterNotReady) {
                let kind = document.entity().kind.as_str();
                problems.insert(format!("{kind} {}: {}: {}", document.name, outcome.reason, outcome.message));
            }
            if !outcome.release {
                self.known.push(Document { status: outcome.status(&document, now()), ..document });
            }
        }
        let record = [
            (STATE_FILE.to_owned(), format!("{:#}\n", json!(self.known))),
            (OWNERS.to_owned(), plan.owners.to_string()),
        ];
        let saved = secrets::mount(&self.dir, &Secret::default(), &Secret::new(record.into()));
        problems.extend(saved.err().map(|error| error.to_string()));

        let mut changed: BTreeSet<_> = plan.calls.iter().map(|call| &call.entity).collect();
        failures.iter().for_each(|(entity, _)| _ = changed.remove(entity));
        if !changed.is_empty() {
            (self.listener)(Event::DocumentsApplied {
                changed: changed.iter().map(ToString::to_string).collect(),
            });
        }
        problems.difference(&self.reported).for_each(|text| (self.listener)(Event::Note(text.clone())));
        self.reported = problems;
        let all_responded = observed.masters.iter().all(|master| master.tables.is_ok());
        (all_responded && (are_ready || failures.is_empty())).then_some(plan.requeue_after)
    }

    fn change_secret(&self, user: &Document, outcome: &mut Outcome) -> Result<(), StartError> {
        let dir = self.dir.join(user.credentials_secret());
        match outcome.secret.take() {
            None => Ok(()),
            Some(SecretChange::Delete) => files::remove_dir(&dir),
            Some(SecretChange::Write(data)) => {
                let before = Secret::read_dir(&dir).unwrap_or_default();
                secrets::mount(&dir, &before, &Secret::new(data))?;
                if before.data.is_empty() {
                    (self.listener)(Event::Note(format!(
                        "the credentials of {} are in {}",
                        user.entity(),
                        dir.display()
                    )));
                }
                Ok(())
            }
        }
    }
}

/// Applies an edit as an API server would: keeps the status, increments generations, and retains removed documents
/// until they are reclaimed. A document that is edited to name another resource deletes nothing.
fn merge_edit(known: &[Document], mut written: Vec<Document>) -> Vec<Document> {
    let mut removed: BTreeMap<_, _> = known.iter().map(|document| (document.entity(), document)).collect();
    let names: BTreeSet<_> =
        written.iter().map(|document| (document.entity().kind, document.name.clone())).collect();
    for document in &mut written {
        if let Some(before) = removed.remove(&document.entity()) {
            document.status = before.status.clone();
            document.generation = before.generation
                + i64::from((&before.common, &before.spec) != (&document.common, &document.spec));
        }
    }
    removed.retain(|entity, document| {
        document.reclaims() && !names.contains(&(entity.kind, document.name.clone()))
    });
    written.extend(removed.into_values().map(|document| Document { deleting: true, ..document.clone() }));
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_removed_document_with_delete_policy_deletes_its_topic() {
        let topic = |name: &str, topic: &str, policy: &str| {
            let spec =
                json!({ "clusterRef": { "name": "dev" }, "topicName": topic, "reclaimPolicy": policy });
            Document::read(Kind::Topic, &json!({ "metadata": { "name": name }, "spec": spec })).unwrap()
        };
        let cases = [
            ("Delete", vec![], true),
            ("Retain", vec![], false),
            ("Delete", vec![topic("renamed", "orders", "Delete")], false),
            ("Delete", vec![topic("a", "odrers", "Delete")], false),
        ];
        for (policy, written, deletes) in cases {
            let followed = merge_edit(&[topic("a", "orders", policy)], written);
            assert_eq!(followed.iter().any(|document| document.deleting), deletes, "{followed:?}");
        }
    }
}
