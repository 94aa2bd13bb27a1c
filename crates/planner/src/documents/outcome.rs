//! The result of planning one document (a topic, consumer group or user resource), and the status built from it.

use std::fmt;
use std::time::Duration;

use manifest::cluster::status::Condition;
use manifest::documents::{Document, Entity, SecretData, Status};

use super::RESYNC;
use crate::Timestamp;

/// Size limits that the CRD sets on a status.
const MAX_TEXT_CHARS: usize = 1_024;
const MAX_DRIFT_ENTRIES: usize = 64;

/// The reason of the condition `Ready`; `docs/deploy/custom-resources.md` explains each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    InSync,
    Draining,
    Deleted,
    Drift,
    Invalid,
    Conflict,
    NotAllowed,
    Blocked,
    Failed,
    ClusterNotReady,
}

impl Reason {
    /// Whether clients can rely on the document.
    pub fn is_ready(self) -> bool {
        matches!(self, Reason::InSync | Reason::Draining)
    }

    /// Returns the reason from the previous reconcile, if the document was ready and has not been edited since.
    pub(super) fn of(document: &Document) -> Option<Reason> {
        let condition = document.status.conditions.first()?;
        let ready = [Reason::InSync, Reason::Draining]
            .into_iter()
            .find(|reason| reason.to_string() == condition.reason);
        ready.filter(|_| document.status.observed_generation == Some(document.generation))
    }

    /// Returns the delay until the next reconcile. Some causes can clear without a watch event.
    pub(super) fn requeue_after(self) -> Duration {
        match self {
            Reason::Failed | Reason::ClusterNotReady => Duration::from_secs(10),
            Reason::Blocked | Reason::NotAllowed => Duration::from_secs(30),
            _ => RESYNC,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, out)
    }
}

/// A change to a user's [`Document::credentials_secret`].
#[derive(Clone, PartialEq, Eq)]
pub enum SecretChange {
    Write(SecretData),
    Delete,
}

impl fmt::Debug for SecretChange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(if *self == SecretChange::Delete { "Delete" } else { "Write(..)" })
    }
}

/// The state of a document after the plan's calls are made.
#[derive(Debug)]
pub struct Outcome {
    pub reason: Reason,
    pub message: String,
    pub secret: Option<SecretChange>,
    /// Whether the finalizer of a document that is being deleted can be removed.
    pub release: bool,
    pub(super) manages: Option<Entity>,
    /// The new status, without the `Ready` condition.
    pub(super) status: Status,
    pub(super) keeps_status: bool,
    pub(super) requeue_after: Duration,
}

impl Outcome {
    pub(super) fn new(document: &Document) -> Outcome {
        let mut status = document.status.clone();
        if status.observed_generation.replace(document.generation) != Some(document.generation) {
            status.drift.clear();
            status.draining_since = None;
        }

        let message = "the brokers match this custom resource".to_owned();
        Outcome {
            reason: Reason::InSync,
            message,
            secret: None,
            release: false,
            manages: None,
            status,
            keeps_status: false,
            requeue_after: RESYNC,
        }
    }

    /// Returns the outcome of a document whose cluster does not exist, so that nothing is left to delete.
    pub fn without_cluster(document: &Document, cluster: &str) -> Outcome {
        let mut outcome = Outcome { release: document.deleting, ..Outcome::new(document) };
        outcome
            .set_reason(Reason::ClusterNotReady, format!("there is no RocketMQCluster {cluster}; create it"));
        outcome
    }

    pub(super) fn set_reason(&mut self, reason: Reason, message: String) {
        self.reason = reason;
        self.message = message;
        self.requeue_after = self.requeue_after.min(reason.requeue_after());
    }

    pub(super) fn record_drift(&mut self, differences: Vec<String>) {
        self.status.drift = differences.iter().take(MAX_DRIFT_ENTRIES).map(|text| shortened(text)).collect();
    }

    /// Marks the outcome as failed because a write that it depends on failed.
    pub fn fail(&mut self, why: &str) {
        self.set_reason(Reason::Failed, why.to_owned());
        self.secret = None;
        self.release = false;
        self.keeps_status = false;
    }

    /// Returns the document's new status. It equals the current one if nothing has changed.
    pub fn status(&self, document: &Document, now: Timestamp) -> Status {
        if self.keeps_status {
            return document.status.clone();
        }

        let condition_status = match self.reason {
            reason if reason.is_ready() => "True",
            Reason::ClusterNotReady => "Unknown",
            _ => "False",
        };
        let before = document.status.conditions.first().filter(|before| before.status == condition_status);
        let ready = Condition {
            kind: "Ready".to_owned(),
            status: condition_status.to_owned(),
            reason: self.reason.to_string(),
            message: shortened(&self.message),
            last_transition_time: before
                .map_or_else(|| format!("{now:.0}"), |before| before.last_transition_time.clone()),
            observed_generation: Some(document.generation),
        };

        let status = match self.reason {
            Reason::Failed => Status { draining_since: None, ..Outcome::new(document).status },
            _ => self.status.clone(),
        };
        Status { conditions: vec![ready], ..status }
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(MAX_TEXT_CHARS).collect()
}
