//! What a stage decides after one look, and how long a decision has held. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use protocol::bodies::acl::{AclInfo, UserInfo};
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;

use super::facts::{Group, Membership, Side};

/// What to do next.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    Apply(Vec<Action>),
    /// Edit the manifest, unless this run has done so, and wait for the brokers.
    Declare(Membership),
    /// Look again; says what is missing.
    Wait(String),
    /// Go on with the step once the same condition has been found in every look for its time.
    After(Condition, Box<Step>),
    Refuse(String),
    Done(String),
}

/// Something that has to last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    pub what: String,
    pub time: Duration,
    /// The ends of queues that must not grow meanwhile, for each group.
    pub ends: Vec<BTreeMap<(String, i32), i64>>,
}

/// One request to one broker; all can be repeated.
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
    /// Has a group start at the beginning of a queue.
    Offset {
        group: String,
        topic: String,
        queue: i32,
    },
    /// Makes a whole broker read-only.
    Close,
}

impl Step {
    pub fn after(time: Duration, what: &str, then: Step) -> Step {
        Step::After(Condition { what: what.to_owned(), time, ends: Vec::new() }, Box::new(then))
    }

    /// As [`Step::after`], but any message that these groups store restarts the time.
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

    /// Changes a topic's permission. Attributes that a request leaves out stay, and Java refuses to set some twice.
    pub fn permission(topic: &TopicConfig, perm: i32) -> Change {
        Change::Topic(TopicConfig { perm, attributes: BTreeMap::new(), ..topic.clone() })
    }

    /// Returns what kind of thing it sets, and which.
    pub fn subject(&self) -> (&'static str, &str) {
        match self {
            Change::Topic(topic) => ("topic", &topic.topic_name),
            Change::Group(group) => ("consumer group", &group.group_name),
            Change::Mode(mode) => ("request mode of", &mode.consumer_group),
            Change::Offset { group, .. } => ("first offsets of", group),
            Change::User(user) => ("user", &user.username),
            Change::Acl(acl) => ("rights of", &acl.subject),
            Change::Close => ("brokerPermission", "4"),
        }
    }
}

/// Since when a condition has held.
#[derive(Debug, Default)]
pub struct Stopwatch(Option<(Condition, Instant)>);

impl Stopwatch {
    /// Returns the step to take after a look from `began` to `ended`. Only the time between looks counts, so it takes two.
    pub fn on_step(&mut self, step: Step, began: Instant, ended: Instant) -> Step {
        let before = self.0.take();
        let Step::After(condition, then) = step else { return step };
        let since = before.filter(|(before, _)| *before == condition).map(|(_, since)| since);
        self.0 = Some((condition.clone(), since.unwrap_or(ended)));
        match since.is_some_and(|since| began.duration_since(since) >= condition.time) {
            true => *then,
            false => Step::After(condition, then),
        }
    }
}

/// Lists some names, and counts the rest.
pub fn some_of<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    const MOST: usize = 10;
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(MOST).map(|name| name.as_ref().to_owned()).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
