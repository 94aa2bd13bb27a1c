//! The steps that a stage can return after a poll, and the timing of conditions that must hold for a while. No I/O.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use protocol::bodies::acl::{AclInfo, UserInfo};
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::route::QueueData;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::RETRY_PREFIX;

use super::record::Record;
use super::snapshot::{Group, Registration, Side};

/// What to do next.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    Apply(Vec<Action>),
    /// Store these entries in the record.
    Remember(Record),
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
    /// What the user must do so that it holds.
    pub request: Option<String>,
    pub what: String,
    pub time: Duration,
    /// Per broker group, the max offsets of queues that must not grow meanwhile.
    pub ends: Vec<BTreeMap<(String, i32), i64>>,
}

/// One idempotent request to one server.
#[derive(Debug, Clone, PartialEq)]
pub struct Action {
    pub side: Side,
    pub address: String,
    pub change: Change,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// Creates a topic.
    Topic(TopicConfig),
    /// Sets the queues to which an ordered topic moves.
    Queues(TopicConfig),
    /// Adds or removes a topic's write permission.
    Permission(TopicConfig),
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
    /// Sets or removes the fixed queue list of a topic.
    List(SetQueueLayout),
    /// Gives a topic's route all these queues at once, if the name server can.
    Route {
        topic: String,
        queues: Vec<QueueData>,
    },
    /// Makes a whole broker read-only.
    MakeReadOnly,
}

impl Condition {
    /// Returns the condition that none of these groups stores a message of the selected topics.
    pub fn quiet<'a>(
        groups: impl IntoIterator<Item = &'a Group>,
        selects: &dyn Fn(&str) -> bool,
        time: Duration,
        what: &str,
    ) -> Condition {
        let mut ends =
            Vec::from_iter(groups.into_iter().filter_map(|group| Some(group.backlog.as_ref()?.ends.clone())));
        ends.iter_mut().for_each(|ends| ends.retain(|(topic, _), _| selects(topic)));
        Condition { request: None, what: what.to_owned(), time, ends }
    }
}

impl Step {
    pub fn after(time: Duration, what: &str, then: Step) -> Step {
        Step::After(
            Condition { request: None, what: what.to_owned(), time, ends: Vec::new() },
            Box::new(then),
        )
    }

    /// Returns the step that applies these, if there are any.
    pub fn apply(actions: Vec<Action>) -> Option<Step> {
        (!actions.is_empty()).then_some(Step::Apply(actions))
    }

    /// Returns whether a wait goes on during this step. Consumer groups come and go at any time, and a copy of one changes
    /// no route that clients must fetch.
    fn continues_wait(&self) -> bool {
        match self {
            Step::Remember(_) => true,
            Step::Apply(actions) => !actions.iter().any(|action| action.change.affects_routes()),
            _ => false,
        }
    }
}

impl Change {
    pub fn on(self, side: Side, group: &Group) -> Action {
        Action { side, address: group.master.clone(), change: self }
    }

    pub fn permission(topic: &TopicConfig, perm: i32) -> Change {
        Change::Permission(TopicConfig { perm, ..Change::without_attributes(topic) })
    }

    /// Returns the settings with which to update a topic. Omitted attributes are kept, and Java rejects setting some of them
    /// twice.
    pub fn without_attributes(topic: &TopicConfig) -> TopicConfig {
        TopicConfig { attributes: BTreeMap::new(), ..topic.clone() }
    }

    /// Returns what this change does, and the name of its object.
    pub fn subject(&self) -> (&'static str, &str) {
        match self {
            Change::Topic(topic) if !self.affects_routes() => ("create retry topic", &topic.topic_name),
            Change::Topic(topic) => ("create topic", &topic.topic_name),
            Change::Queues(topic) => ("prepare the queues of", &topic.topic_name),
            Change::Permission(topic) if perm::is_writeable(topic.perm) => {
                ("add the write permission of", &topic.topic_name)
            }
            Change::Permission(topic) => ("remove the write permission of", &topic.topic_name),
            Change::Group(group) => ("create consumer group", &group.group_name),
            Change::Mode(mode) => ("set the request mode of", &mode.consumer_group),
            Change::Offset { group, .. } => ("set the first offsets of", group),
            Change::User(user) => ("create user", &user.username),
            Change::Acl(acl) => ("set the rights of", &acl.subject),
            Change::List(request) if request.state.is_empty() => {
                ("remove the fixed queue list of", &request.topic)
            }
            Change::List(request) => ("set the fixed queue list of", &request.topic),
            Change::Route { topic, .. } => ("add all queues to the route of", topic),
            Change::MakeReadOnly => ("set brokerPermission", "4"),
        }
    }

    fn affects_routes(&self) -> bool {
        match self {
            Change::Topic(topic) => !topic.topic_name.starts_with(RETRY_PREFIX),
            Change::Queues(_)
            | Change::Permission(_)
            | Change::List(_)
            | Change::Route { .. }
            | Change::MakeReadOnly => true,
            Change::Group(_) | Change::Mode(_) | Change::Offset { .. } | Change::User(_) | Change::Acl(_) => {
                false
            }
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
        if step.continues_wait() {
            return step;
        }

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
