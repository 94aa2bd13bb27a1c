//! Turns plans into progress events for the user, reporting each only once.

use std::collections::{BTreeMap, BTreeSet};

use manifest::cluster::RocketMQCluster;
use manifest::cluster::status::{ArchiveRole, GroupState};
use planner::Timestamp;
use planner::queue_lists::ListChange;
use planner::step::{FAILOVER_EVENT, Plan, WaitReason, Waiting};

use crate::event::Event;
use crate::model::{Converged, PersistedState};

/// Seconds between reports of the progress of one transfer to or from an archive.
const ARCHIVE_PROGRESS_INTERVAL_S: i64 = 5;

/// Remembers what has been reported, to avoid duplicates.
#[derive(Debug, Default)]
pub(crate) struct ProgressReporter {
    /// Reported waits, by reason and text. Digits are removed from the text, because they change constantly.
    waiting: BTreeSet<(WaitReason, String)>,
    /// Whether an accepted edit is still being applied.
    edit_in_progress: bool,
    /// The last epoch of each group that elects its master.
    epochs: BTreeMap<i32, i64>,
    /// The last report about each broker group's archive.
    archives: BTreeMap<i32, ArchiveReport>,
    /// The errors of the last change of queue lists, by topic.
    list_failures: BTreeMap<String, String>,
    /// Why `spec.restore` has no effect, as last reported.
    ignored_restore: Option<String>,
    /// The message of the condition `LogHeld`, as last reported.
    log_held: Option<String>,
}

#[derive(Debug)]
struct ArchiveReport {
    state: (ArchiveRole, Option<String>),
    text: String,
    at: Timestamp,
}

impl ProgressReporter {
    /// Initializes from the state of an earlier run, which may have left a change unfinished.
    pub(crate) fn new(persisted: &PersistedState, manifest: &RocketMQCluster) -> ProgressReporter {
        let manifest_changed = persisted.manifest.as_ref().is_some_and(|before| before != manifest);
        let groups = &persisted.kubernetes.cluster.status.brokers.group_statuses;
        let group_count_differs =
            usize::try_from(manifest.spec.brokers.groups).is_ok_and(|wanted| wanted != groups.len());
        let in_transition = !groups.is_empty()
            && (group_count_differs || groups.iter().any(|group| group.state != GroupState::Active));
        let epochs = groups.iter().filter_map(|group| Some((group.index, group.epoch?))).collect();
        ProgressReporter {
            edit_in_progress: manifest_changed || in_transition,
            epochs,
            ..ProgressReporter::default()
        }
    }

    /// Records that an edited manifest was accepted.
    pub(crate) fn on_edit(&mut self) {
        self.edit_in_progress = true;
    }

    /// Returns an event for each broker group whose archive has changed its state, or whose transfer has progressed.
    pub(crate) fn new_archive_events(&mut self, plan: &Plan, now: Timestamp) -> Vec<Event> {
        let mut events = Vec::new();
        for group in plan.status.archive.iter().flat_map(|archive| &archive.groups) {
            let before = self.archives.get(&group.index);
            let text = match (&group.message, group.role, group.reason.as_deref()) {
                (Some(message), ..) => message.as_str(),
                (None, ArchiveRole::Standby, Some("Standby")) if group.claim.is_some() => {
                    "follows the archive, and serves no clients"
                }
                // This is worth a line only after another state. A copy without an archive of its own has no claim.
                (None, ArchiveRole::Primary, None) if before.is_some() && group.served => match group.claim {
                    Some(_) => "serves clients, and archives its messages",
                    None if before.is_some_and(|before| before.state.0 == ArchiveRole::Restoring) => {
                        "is restored, and serves clients"
                    }
                    None => continue,
                },
                _ => continue,
            };
            let (role, reason) = (group.role, group.reason.clone());
            let is_transfer = matches!(reason.as_deref(), Some("Restoring" | "Backfilling"));
            let is_new = before.is_none_or(|before| {
                let is_due = now.as_second() - before.at.as_second() >= ARCHIVE_PROGRESS_INTERVAL_S;
                let has_changed = if is_transfer {
                    before.text != text
                } else {
                    reason.is_some() && without_digits(&before.text) != without_digits(text)
                };
                before.state != (role, reason.clone()) || (is_due && has_changed)
            });
            if is_new {
                let report = ArchiveReport { state: (role, reason.clone()), text: text.to_owned(), at: now };
                self.archives.insert(group.index, report);
                events.push(Event::Archive {
                    group: group.name.clone(),
                    role,
                    reason,
                    text: text.to_owned(),
                });
            }
        }
        events
    }

    /// Returns an event for each completed change of a queue list, and for each new error.
    pub(crate) fn new_list_events(
        &mut self,
        changes: Vec<ListChange>,
        failures: BTreeMap<String, String>,
    ) -> Vec<Event> {
        let before = std::mem::replace(&mut self.list_failures, failures);
        let event = |change: ListChange| match self.list_failures.get(&change.topic) {
            Some(why) => (before.get(&change.topic) != Some(why)).then(|| Event::Note(why.clone())),
            None => Some(self.step(change.kind.event()?, change.reason)),
        };
        changes.into_iter().filter_map(event).collect()
    }

    /// Returns the events that have not been reported yet.
    pub(crate) fn new_events(&mut self, converged: &Converged) -> Vec<Event> {
        // An election is not a step of an edit, and has its own event.
        let done = converged.done.iter().filter(|(reason, _)| *reason != "MasterElected");
        let done = done.map(|(reason, text)| match *reason {
            "CertificateRenewed" => Event::Note(text.clone()),
            _ => self.step(reason, text.clone()),
        });
        let mut events: Vec<Event> = done.collect();
        for group in &converged.plan.status.brokers.group_statuses {
            if let (Some(member), Some(epoch)) = (&group.master, group.epoch)
                && self.epochs.insert(group.index, epoch) != Some(epoch)
            {
                events.push(Event::Elected { member: member.clone(), group: group.name.clone(), epoch });
            }
        }
        let ignored = converged.plan.ignored_restore.clone();
        if ignored != self.ignored_restore {
            events.extend(ignored.clone().map(Event::Note));
            self.ignored_restore = ignored;
        }
        let held = converged.plan.status.conditions.iter().find(|condition| condition.kind == "LogHeld");
        let held = held.map(|condition| condition.message.clone());
        if held != self.log_held {
            events.extend(held.clone().map(Event::Note));
            self.log_held = held;
        }
        let waiting = &[converged.plan.waiting.as_slice(), full_disk(&converged.plan).as_slice()].concat();
        // Do not report the waits that are normal during startup.
        let is_reportable = |waiting: &&Waiting| self.edit_in_progress || waiting.needs_event();
        for waiting in
            waiting.iter().filter(is_reportable).filter(|waiting| !self.waiting.contains(&key(waiting)))
        {
            let Waiting { reason, message, blocked, .. } = waiting.clone();
            events.push(Event::Waiting {
                reason: reason.as_str(),
                text: message,
                blocked,
                is_of_edit: self.is_of_edit(reason.as_str()),
            });
        }
        self.waiting = waiting.iter().map(key).collect();
        let ready = converged.plan.status.ready();
        // Any remaining steps are for members that have not applied a change yet.
        let done = converged.plan.steps.is_empty();
        if self.edit_in_progress
            && done
            && ready.is_some_and(|condition| ["AllInSync", "Standby"].contains(&condition.reason.as_str()))
        {
            self.edit_in_progress = false;
            events.push(Event::Converged);
        }
        events
    }

    fn step(&self, reason: &'static str, text: String) -> Event {
        Event::Step { reason, text, is_of_edit: self.is_of_edit(reason) }
    }

    /// Faults can also happen during an edit.
    fn is_of_edit(&self, reason: &str) -> bool {
        self.edit_in_progress && ![FAILOVER_EVENT, WaitReason::LogRepaired.as_str()].contains(&reason)
    }
}

/// Reports a full or nearly full disk as a wait for an administrator. The planner has no step for it and lists it only
/// as a condition.
fn full_disk(plan: &Plan) -> Option<Waiting> {
    const REASON: WaitReason = WaitReason::StoragePressure;
    let full = plan.status.conditions.iter().find(|condition| condition.reason == REASON.as_str())?;
    Some(Waiting::blocked(REASON, full.message.clone()))
}

fn key(waiting: &Waiting) -> (WaitReason, String) {
    (waiting.reason, without_digits(&waiting.message))
}

fn without_digits(text: &str) -> String {
    text.chars().filter(|ch| !ch.is_ascii_digit()).collect()
}

#[cfg(test)]
mod tests {
    use manifest::cluster::status::Condition;
    use serde_json::{Value, json};

    use super::*;

    fn converged(waiting: &[(WaitReason, &str, bool)], ready: bool) -> Converged {
        let waiting = waiting.iter().map(|(reason, message, blocked)| Waiting {
            reason: *reason,
            message: (*message).to_owned(),
            blocked: *blocked,
            field: None,
        });
        let mut plan = Plan { waiting: waiting.collect(), ..Plan::default() };
        plan.status.conditions.push(Condition {
            kind: "Ready".to_owned(),
            status: if ready { "True" } else { "False" }.to_owned(),
            reason: if ready { "AllInSync" } else { "RollingOut" }.to_owned(),
            message: String::new(),
            last_transition_time: String::new(),
            observed_generation: None,
        });
        Converged { plan, ..Converged::default() }
    }

    #[test]
    fn only_the_steps_of_an_edit_are_attributed_to_it() {
        let is_of_edit = |reporter: &mut ProgressReporter, reason| {
            let step = Converged { done: vec![(reason, String::new())], ..Converged::default() };
            match reporter.new_events(&step)[..] {
                [Event::Step { is_of_edit, .. }] => is_of_edit,
                ref events => panic!("{events:?}"),
            }
        };
        let mut reporter = ProgressReporter::default();
        assert!(!is_of_edit(&mut reporter, "KeysMoved"));

        reporter.on_edit();
        assert!(is_of_edit(&mut reporter, "KeysMoved"));
        assert!(!is_of_edit(&mut reporter, FAILOVER_EVENT));
    }

    fn texts(events: &[Event]) -> Vec<&str> {
        let texts = events.iter().map(|event| match event {
            Event::Waiting { text, .. } | Event::Archive { text, .. } => text.as_str(),
            Event::Converged => "as wanted",
            _ => "other",
        });
        texts.collect()
    }

    #[test]
    fn wait_is_reported_once_per_occurrence_regardless_of_its_numbers() {
        let mut progress = ProgressReporter::default();
        progress.on_edit();
        let five = [(WaitReason::Draining, "consumers have 5 messages to read", false)];
        let four = [(WaitReason::Draining, "consumers have 4 messages to read", false)];
        assert_eq!(
            texts(&progress.new_events(&converged(&five, false))),
            ["consumers have 5 messages to read"]
        );
        assert_eq!(texts(&progress.new_events(&converged(&four, false))), [""; 0]);
        assert_eq!(texts(&progress.new_events(&converged(&[], false))), [""; 0]);
        assert_eq!(
            texts(&progress.new_events(&converged(&four, false))),
            ["consumers have 4 messages to read"]
        );
        assert_eq!(texts(&progress.new_events(&converged(&[], true))), ["as wanted"]);
        assert_eq!(texts(&progress.new_events(&converged(&[], true))), [""; 0]);
    }

    #[test]
    fn archive_is_reported_when_its_state_changes_and_its_progress_at_intervals() {
        let mut progress = ProgressReporter::default();
        let standby = "follows the archive, and serves no clients";
        for (second, role, reason, message, expected) in [
            (0, "Primary", None, None, None),
            (0, "Standby", Some("ArchiveKeyMissing"), Some("wrong key for 1 s"), Some("wrong key for 1 s")),
            (9, "Standby", Some("ArchiveKeyMissing"), Some("wrong key for 9 s"), None),
            (10, "Standby", Some("Restoring"), Some("9 MiB left"), Some("9 MiB left")),
            (14, "Standby", Some("Restoring"), Some("5 MiB left"), None),
            (15, "Standby", Some("Restoring"), Some("4 MiB left"), Some("4 MiB left")),
            (16, "Standby", Some("Standby"), None, Some(standby)),
            (99, "Standby", Some("Standby"), None, None),
            (99, "Primary", None, None, Some("serves clients, and archives its messages")),
            (999, "Primary", None, None, None),
        ] {
            let group = json!({ "index": 0, "role": role, "reason": reason, "message": message, "served": true, "claim": "c" });
            let mut plan = Plan::default();
            plan.status.archive = serde_json::from_value(json!({ "groups": [group] })).unwrap();
            let events = progress.new_archive_events(&plan, Timestamp::from_second(second).unwrap());
            assert_eq!(texts(&events), expected.as_slice(), "at {second} s");
        }
    }

    #[test]
    fn only_blocked_waits_are_reported_during_startup() {
        let mut progress = ProgressReporter::default();
        let waiting = [
            (WaitReason::Creating, "a member is not ready", false),
            (WaitReason::VolumeLost, "its volume is empty", true),
        ];
        assert_eq!(texts(&progress.new_events(&converged(&waiting, false))), ["its volume is empty"]);
        assert_eq!(texts(&progress.new_events(&converged(&[], true))), [""; 0]);
    }

    #[test]
    fn disk_that_blocks_writes_is_reported() {
        let mut full = converged(&[], true);
        full.plan.status.conditions[0].reason = "StoragePressure".to_owned();
        full.plan.status.conditions[0].message = "the disk of group 0 is 93 percent full".to_owned();
        let mut progress = ProgressReporter::default();
        assert_eq!(texts(&progress.new_events(&full)), ["the disk of group 0 is 93 percent full"]);
        assert_eq!(texts(&progress.new_events(&full)), [""; 0]);
    }

    #[test]
    fn convergence_is_reported_after_surplus_groups_of_an_earlier_run_are_removed() {
        let text = "{ apiVersion: gantry.rs/v1, kind: RocketMQCluster, metadata: { name: dev }, spec: { version: 0.3.0, \
                    brokers: { groups: 1, replicasPerGroup: 1, storage: { size: 1Gi } } } }";
        let manifest = manifest::load(text).unwrap();
        let group = |index: i32| json!({ "index": index, "name": "g", "state": "Active" });
        let found = |groups: &[i32]| {
            let groups: Vec<Value> = groups.iter().map(|index| group(*index)).collect();
            let mut persisted =
                PersistedState { manifest: Some(manifest.cluster().clone()), ..PersistedState::default() };
            persisted.kubernetes.cluster.status.brokers.group_statuses =
                serde_json::from_value(json!(groups)).unwrap();
            texts(&ProgressReporter::new(&persisted, manifest.cluster()).new_events(&converged(&[], true)))
                .len()
        };
        assert_eq!((found(&[]), found(&[0]), found(&[0, 1])), (0, 0, 1));
    }

    #[test]
    fn edit_completes_only_when_all_members_have_applied_it() {
        let mut progress = ProgressReporter::default();
        progress.on_edit();
        let mut pushing = converged(&[], true);
        pushing.plan.steps.push(planner::step::Step {
            action: planner::step::Action::AddFinalizer,
            disruption: planner::step::Disruption::None,
            reason: String::new(),
            event: None,
        });
        assert_eq!(texts(&progress.new_events(&pushing)), [""; 0]);
        assert_eq!(texts(&progress.new_events(&converged(&[], true))), ["as wanted"]);
    }
}
