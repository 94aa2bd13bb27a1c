//! Turns plans into progress events for the user, reporting each only once.

use std::collections::{BTreeMap, BTreeSet};

use manifest::cluster::RocketMQCluster;
use manifest::cluster::status::GroupState;
use planner::step::{Plan, Waiting};

use crate::event::Event;
use crate::world::{Kept, Settled};

/// Remembers what has been reported, to avoid duplicates.
#[derive(Debug, Default)]
pub(crate) struct Told {
    /// Reported waits, by reason and text. Digits are removed from the text, because they change constantly.
    waiting: BTreeSet<(&'static str, String)>,
    /// Whether an accepted edit is still being applied.
    edited: bool,
    /// The last epoch of each group that elects its master.
    epochs: BTreeMap<i32, i64>,
}

impl Told {
    /// Begins with what an earlier run left: whether it is on its way to something.
    pub(crate) fn new(kept: &Kept, manifest: &RocketMQCluster) -> Told {
        let other = kept.manifest.as_ref().is_some_and(|before| before != manifest);
        let groups = &kept.world.cluster.status.brokers.group_statuses;
        let others = usize::try_from(manifest.spec.brokers.groups).is_ok_and(|wanted| wanted != groups.len());
        let on_its_way =
            !groups.is_empty() && (others || groups.iter().any(|group| group.state != GroupState::Active));
        let epochs = groups.iter().filter_map(|group| Some((group.index, group.epoch?))).collect();
        Told { edited: other || on_its_way, epochs, ..Told::default() }
    }

    /// Records that an edited manifest was accepted.
    pub(crate) fn edited(&mut self) {
        self.edited = true;
    }

    /// Returns the events that have not been reported yet.
    pub(crate) fn of(&mut self, settled: &Settled) -> Vec<Event> {
        // An election is not a step of an edit, and has its own event.
        let done = settled.done.iter().filter(|(reason, _)| *reason != "MasterElected");
        let done = done.map(|(reason, text)| match *reason {
            "CertificateRenewed" => Event::Note(text.clone()),
            _ => Event::Step { reason, text: text.clone() },
        });
        let mut events: Vec<Event> = done.collect();
        for group in &settled.plan.status.brokers.group_statuses {
            if let (Some(member), Some(epoch)) = (&group.master, group.epoch)
                && self.epochs.insert(group.index, epoch) != Some(epoch)
            {
                events.push(Event::Elected { member: member.clone(), group: group.name.clone(), epoch });
            }
        }
        let waiting = &[settled.plan.waiting.as_slice(), full_disk(&settled.plan).as_slice()].concat();
        // While the cluster starts, that it starts is no news.
        let news = |waiting: &&Waiting| self.edited || waiting.is_news();
        for waiting in waiting.iter().filter(news).filter(|waiting| !self.waiting.contains(&key(waiting))) {
            let Waiting { reason, message, blocked } = waiting.clone();
            events.push(Event::Waiting { reason, text: message, blocked });
        }
        self.waiting = waiting.iter().map(key).collect();
        let ready = settled.plan.status.conditions.iter().find(|condition| condition.kind == "Ready");
        // Any remaining steps are for members that have not applied a change yet.
        let done = settled.plan.steps.is_empty();
        if self.edited && done && ready.is_some_and(|condition| condition.status == "True") {
            self.edited = false;
            events.push(Event::AsWanted);
        }
        events
    }
}

/// Reports a disk that blocks writes as a wait for an administrator. The planner has no step for it and lists it only
/// as a condition.
fn full_disk(plan: &Plan) -> Option<Waiting> {
    const REASON: &str = "StoragePressure";
    let full = plan.status.conditions.iter().find(|condition| condition.reason == REASON)?;
    Some(Waiting { reason: REASON, message: full.message.clone(), blocked: true })
}

fn key(waiting: &Waiting) -> (&'static str, String) {
    let words = waiting.message.chars().filter(|letter| !letter.is_ascii_digit());
    (waiting.reason, words.collect())
}

#[cfg(test)]
mod tests {
    use manifest::cluster::status::Condition;
    use serde_json::{Value, json};

    use super::*;

    fn settled(waiting: &[(&'static str, &str, bool)], ready: bool) -> Settled {
        let waiting = waiting.iter().map(|(reason, message, blocked)| Waiting {
            reason,
            message: (*message).to_owned(),
            blocked: *blocked,
        });
        let mut plan = Plan { waiting: waiting.collect(), ..Plan::default() };
        plan.status.conditions.push(Condition {
            kind: "Ready".to_owned(),
            status: if ready { "True" } else { "False" }.to_owned(),
            reason: String::new(),
            message: String::new(),
            last_transition_time: String::new(),
            observed_generation: None,
        });
        Settled { plan, ..Settled::default() }
    }

    fn words(events: &[Event]) -> Vec<&str> {
        let words = events.iter().map(|event| match event {
            Event::Waiting { text, .. } => text.as_str(),
            Event::AsWanted => "as wanted",
            _ => "other",
        });
        words.collect()
    }

    #[test]
    fn each_wait_is_told_once_whatever_its_numbers_and_again_when_it_comes_again() {
        let mut told = Told::default();
        told.edited();
        let five = [("Draining", "consumers have 5 messages to read", false)];
        let four = [("Draining", "consumers have 4 messages to read", false)];
        assert_eq!(words(&told.of(&settled(&five, false))), ["consumers have 5 messages to read"]);
        assert_eq!(words(&told.of(&settled(&four, false))), [""; 0]);
        assert_eq!(words(&told.of(&settled(&[], false))), [""; 0]);
        assert_eq!(words(&told.of(&settled(&four, false))), ["consumers have 4 messages to read"]);
        assert_eq!(words(&told.of(&settled(&[], true))), ["as wanted"]);
        assert_eq!(words(&told.of(&settled(&[], true))), [""; 0]);
    }

    #[test]
    fn of_a_cluster_that_starts_only_what_needs_a_person_is_told() {
        let mut told = Told::default();
        let waiting =
            [("Creating", "a member is not ready", false), ("VolumeLost", "its volume is empty", true)];
        assert_eq!(words(&told.of(&settled(&waiting, false))), ["its volume is empty"]);
        assert_eq!(words(&told.of(&settled(&[], true))), [""; 0]);
    }

    #[test]
    fn a_disk_that_stops_writes_is_told() {
        let mut full = settled(&[], true);
        full.plan.status.conditions[0].reason = "StoragePressure".to_owned();
        full.plan.status.conditions[0].message = "the disk of group 0 is 93 percent full".to_owned();
        let mut told = Told::default();
        assert_eq!(words(&told.of(&full)), ["the disk of group 0 is 93 percent full"]);
        assert_eq!(words(&told.of(&full)), [""; 0]);
    }

    #[test]
    fn a_runner_that_finds_more_groups_than_there_should_be_tells_when_they_have_gone() {
        let text = "{ apiVersion: gantry.rs/v1alpha1, kind: RocketMQCluster, metadata: { name: dev }, spec: { version: 0.1.0, \
                    brokers: { groups: 1, replicasPerGroup: 1, storage: { size: 1Gi } } } }";
        let manifest = manifest::load(text).unwrap();
        let group = |index: i32| json!({ "index": index, "name": "g", "state": "Active" });
        let found = |groups: &[i32]| {
            let groups: Vec<Value> = groups.iter().map(|index| group(*index)).collect();
            let mut kept = Kept { manifest: Some(manifest.cluster().clone()), ..Kept::default() };
            kept.world.cluster.status.brokers.group_statuses = serde_json::from_value(json!(groups)).unwrap();
            words(&Told::new(&kept, manifest.cluster()).of(&settled(&[], true))).len()
        };
        assert_eq!((found(&[]), found(&[0]), found(&[0, 1])), (0, 0, 1));
    }

    #[test]
    fn an_edit_is_done_only_when_all_members_have_taken_it_over() {
        let mut told = Told::default();
        told.edited();
        let mut pushing = settled(&[], true);
        pushing.plan.steps.push(planner::step::Step {
            action: planner::step::Action::AddFinalizer,
            class: planner::step::Class::None,
            reason: String::new(),
            event: None,
        });
        assert_eq!(words(&told.of(&pushing)), [""; 0]);
        assert_eq!(words(&told.of(&settled(&[], true))), ["as wanted"]);
    }
}
