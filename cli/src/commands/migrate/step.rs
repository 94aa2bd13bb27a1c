//! The steps that a stage can return after a poll, and the timing of conditions that must hold for a while. No I/O.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use protocol::bodies::acl::{AclInfo, UserInfo};
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;

use super::snapshot::{Group, Registration, Side};

/// What to do next.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    Apply(Vec<Action>),
    /// Write this mode into the new cluster's manifest, once per run, and wait until its brokers apply it.
    SetRegistration(Registration),
    /// Poll again. The text describes what is missing.
    Wait(String),
    /// Continue with the step once every poll has found the same condition for its duration.
    After(Condition, Box<Step>),
    Fail(String),
    Done(String),
}

/// A condition that must hold for a duration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    pub what: String,
    pub time: Duration,
    /// Per broker group, the max offsets of queues that must not grow meanwhile.
    pub ends: Vec<BTreeMap<(String, i32), i64>>,
}

/// One idempotent request to one broker.
#[derive(Debug, Clone, PartialEq)]
pub struct Action {
    pub side: Side,
    pub address: String,
    pub change: Change,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    Topic(TopicConfig),
    Group(Box<SubscriptionGroupConfig>),
    Mode(SetMessageRequestMode),
    User(UserInfo),
    Acl(AclInfo),
    /// Sets a consumer group's offset to the start of a queue.
    Offset {
        group: String,
        topic: String,
        queue: i32,
    },
    /// Removes the fixed queue list of a topic.
    RemoveList(SetQueueLayout),
    /// Makes a whole broker read-only.
    MakeReadOnly,
}

impl Step {
    pub fn after(time: Duration, what: &str, then: Step) -> Step {
        Step::After(Condition { what: what.to_owned(), time, ends: Vec::new() }, Box::new(then))
    }

    /// Like [`Step::after`], but the wait restarts whenever one of these groups stores a message.
    pub fn after_quiet(groups: &[Group], time: Duration, what: &str, then: Step) -> Step {
        let ends = groups.iter().filter_map(|group| Some(group.backlog.as_ref()?.ends.clone())).collect();
        Step::After(Condition { what: what.to_owned(), time, ends }, Box::new(then))
    }

    /// Returns the step that applies these, if there are any.
    pub fn apply(actions: Vec<Action>) -> Option<Step> {
        (!actions.is_empty()).then_some(Step::Apply(actions))
    }
}

impl Change {
    pub fn on(self, side: Side, group: &Group) -> Action {
        Action { side, address: group.master.clone(), change: self }
    }

    /// Changes a topic's permission. Sends no attributes: omitted ones are kept, and Java rejects setting some of them
    /// twice.
    pub fn permission(topic: &TopicConfig, perm: i32) -> Change {
        Change::Topic(TopicConfig { perm, attributes: BTreeMap::new(), ..topic.clone() })
    }

    /// Returns the kind and the name of what this change sets.
    pub fn subject(&self) -> (&'static str, &str) {
        match self {
            Change::Topic(topic) => ("topic", &topic.topic_name),
            Change::Group(group) => ("consumer group", &group.group_name),
            Change::Mode(mode) => ("request mode of", &mode.consumer_group),
            Change::Offset { group, .. } => ("first offsets of", group),
            Change::User(user) => ("user", &user.username),
            Change::Acl(acl) => ("rights of", &acl.subject),
            Change::RemoveList(request) => ("no fixed queue list for", &request.topic),
            Change::MakeReadOnly => ("brokerPermission", "4"),
        }
    }
}

/// Tracks how long a condition has held.
#[derive(Debug, Default)]
pub struct Stopwatch(Option<(Condition, Instant)>);

impl Stopwatch {
    /// Returns the step to take after a poll that ran from `began` to `ended`. Only the time between polls counts, so
    /// at least two are needed.
    pub fn on_step(&mut self, step: Step, began: Instant, ended: Instant) -> Step {
        let before = self.0.take();
        let Step::After(condition, then) = step else { return step };
        let since = before.filter(|(before, _)| *before == condition).map(|(_, since)| since);
        self.0 = Some((condition.clone(), since.unwrap_or(ended)));
        if since.is_some_and(|since| began.duration_since(since) >= condition.time) {
            *then
        } else {
            Step::After(condition, then)
        }
    }
}

/// Joins the first ten names, and counts the rest.
pub fn abbreviate_list<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    const MAX_NAMES: usize = 10;
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(MAX_NAMES).map(|name| name.as_ref().to_owned()).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
