//! Builds the status conditions. Each has a reason and a message that says what happens next or what to do.

use manifest::cluster::status::{ArchiveStatus, Condition, GroupState, GroupStatus, LastFailover};

use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::running::members::ObservedMembers;
use crate::status::condition_state::{ConditionState, state};
use crate::status::is_observed;
use crate::status::stalled::Cause;
use crate::step::{WaitReason, Waiting};

mod accepted;
mod archived;
mod available;
mod capacity;
mod degraded;
mod disks;
mod durable;
mod pending;
mod progressing;
mod ready;
mod redundant;
pub(crate) mod security;
mod zones;

/// Returns all conditions. A condition whose status is unchanged keeps its transition time.
pub(super) fn conditions(view: &View) -> Vec<Condition> {
    let View { desired, outcome, .. } = *view;
    let mut all = vec![
        ("SpecAccepted", view.spec_accepted()),
        ("Ready", view.ready()),
        ("Available", view.available()),
        ("Progressing", view.progressing()),
        ("Degraded", view.degraded()),
        ("Redundant", view.redundant()),
        ("Durable", view.durable()),
        ("Secured", view.secured()),
        ("StorageResized", view.storage_resized()),
    ];

    let pending = view.pending_change();
    all.extend(
        pending.map(|waiting| ("ChangePending", state("True", waiting.reason.as_str(), &waiting.message))),
    );
    all.extend(view.zone_redundant().map(|condition| (zones::ZONE_REDUNDANT, condition)));
    all.extend(view.scale_in().map(|condition| ("ScaleIn", condition)));
    all.extend(view.log_held().map(|condition| ("LogHeld", condition)));
    all.extend(view.certificates_valid().map(|condition| ("CertificatesValid", condition)));
    all.extend(view.archived().map(|condition| ("Archived", condition)));

    if desired.is_paused() {
        let text = "spec.paused is true: nothing is written; pods keep running";
        all.push(("Paused", state("True", "Requested", text)));
    }
    if desired.spec().stopped {
        all.push(("Stopped", state("True", "Requested", "spec.stopped is true: pods stop, volumes stay")));
    }

    let cluster = &desired.observed.cluster;
    let conditions = all.into_iter().map(|(kind, state)| {
        let mut condition = state.into_condition(kind, cluster, desired.now);
        if !is_observed(desired, outcome) {
            condition.observed_generation =
                cluster.condition(kind).and_then(|before| before.observed_generation);
        }
        condition
    });
    let mut conditions: Vec<Condition> = conditions.collect();

    if let Some(cause) = view.stuck {
        cause.add_to_conditions(desired, &mut conditions);
    }
    conditions
}

/// The state from which the conditions are derived.
pub(super) struct View<'a, 'b> {
    pub(super) desired: &'a Desired<'b>,
    pub(super) observed_members: &'a ObservedMembers<'b>,
    pub(super) outcome: &'a Outcome,
    pub(super) groups: &'a [GroupStatus],
    pub(super) lossy: Option<&'a LastFailover>,
    pub(super) archive: Option<&'a ArchiveStatus>,
    /// A cause of failure that waiting does not fix.
    pub(super) stuck: Option<&'a Cause>,
}

impl View<'_, '_> {
    fn waiting(&self, reasons: &[WaitReason]) -> Option<&Waiting> {
        self.outcome.waiting.iter().find(|waiting| reasons.contains(&waiting.reason))
    }
}

fn first_blocking_fault(faults: Vec<Waiting>) -> Option<ConditionState> {
    faults
        .into_iter()
        .find(|fault| fault.blocked)
        .map(|fault| state("True", fault.reason.as_str(), fault.message))
}

fn is_leaving(group: &GroupStatus) -> bool {
    matches!(group.state, GroupState::Draining | GroupState::Removing)
}
