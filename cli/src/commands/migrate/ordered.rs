//! Detects and moves ordered topics. Adding queues would route a key to another queue while its older messages are
//! unread, so only one side is writable at a time. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::topic_settings::list_state;
use layout::declared::needs_list;
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::topic_config::perm;
use protocol::names::RETRY_PREFIX;

use super::snapshot::{Side, Snapshot, StageOptions};
use super::step::{Action, Change, Step, abbreviate_list};
use super::{copy, drain, join};

/// Producers count as paused after this long without a message. Late messages are still drained afterwards.
const PAUSED_AFTER: Duration = Duration::from_secs(5);

/// Why a topic counts as ordered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reason {
    pub is_certain: bool,
    pub description: String,
}

/// Returns the ordered topics. Most can be detected only from their consumers; if unsure, a topic counts as ordered.
pub fn topics<'a>(snapshot: &'a Snapshot, options: &'a StageOptions) -> BTreeMap<&'a str, Reason> {
    let mut found: Vec<(&str, bool, String)> = Vec::new();
    let responded: BTreeSet<_> =
        snapshot.consumers.iter().filter(|one| one.report.is_some()).map(|one| &one.group).collect();
    for consumer in &snapshot.consumers {
        let group = &consumer.group;
        let is_declared =
            snapshot.all().any(|at| at.groups.get(group).is_some_and(|group| group.consume_message_orderly));
        let (is_certain, description) =
            if is_declared || consumer.report.as_ref().is_some_and(|report| report.is_orderly()) {
                (true, format!("consumer group {group} consumes it in order"))
            } else if !responded.contains(group) {
                (false, format!("consumer group {group} does not say whether it consumes in order"))
            } else {
                continue;
            };
        found.extend(consumer.topics.iter().map(|topic| (topic.as_str(), is_certain, description.clone())));
    }
    let all = || snapshot.all().flat_map(|group| &group.topics);
    let certain =
        |description: &'static str| move |topic: &'a String| (topic.as_str(), true, description.to_owned());
    found.extend(
        all()
            .filter(|(_, topic)| needs_list(&topic.attributes, topic.order))
            .map(|(name, _)| name)
            .map(certain("its settings say so")),
    );
    found.retain(|(topic, ..)| !topic.starts_with(RETRY_PREFIX) && !options.unordered.contains(*topic));
    // `--unordered` cannot override these: a read-only Java broker rejects sends to a topic with `order=true`, and
    // producers ignore permissions when there is an order configuration.
    found.extend(
        all().filter(|(_, topic)| topic.order).map(|(name, _)| name).map(certain("it has order=true")),
    );
    found.extend(pinned(snapshot).map(certain("the name servers have an order configuration for it")));
    found.extend(options.ordered.iter().map(certain("--ordered names it")));
    found.sort();
    found
        .into_iter()
        .map(|(topic, is_certain, description)| (topic, Reason { is_certain, description }))
        .collect()
}

/// Returns the topics whose brokers an order configuration lists.
fn pinned(snapshot: &Snapshot) -> impl Iterator<Item = &String> {
    let routes = snapshot.name_servers.iter().flat_map(|server| &server.routes);
    routes
        .filter(|(_, route)| route.queue_layout_revision.is_none())
        .filter(|(_, route)| route.order_topic_conf.as_ref().is_some_and(|conf| !conf.is_empty()))
        .map(|(topic, _)| topic)
}

/// Returns the actions that remove the fixed queue lists which would keep producers on `side`. Apache's name servers serve
/// none.
fn remove_lists(snapshot: &Snapshot, options: &StageOptions, side: Side) -> Vec<Action> {
    let is_served = |topic: &&String| {
        let mut routes = snapshot.name_servers.iter().filter_map(|server| server.routes.get(*topic));
        routes.any(|route| route.queue_layout_revision.is_some())
    };

    let mut actions = Vec::new();
    for topic in options.ordered.iter().filter(is_served) {
        for group in snapshot.side(side) {
            let Some(state) = group.topics.get(topic).and_then(list_state) else { continue };
            let request = SetQueueLayout {
                topic: topic.clone(),
                expected: state.attributes(),
                ..SetQueueLayout::default()
            };
            actions.push(Change::RemoveList(request).on(side, group));
        }
    }
    actions
}

/// Moves the topics of `--ordered` away from one side. Backlogs must be counted for these topics only.
pub fn decide(snapshot: &Snapshot, options: &StageOptions, from: Side) -> Step {
    let (to, moves) = (from.other(), |topic: &str| options.ordered.contains(topic));
    let mut topics = copy::topics_of(snapshot.side(from));
    topics.retain(|name, _| moves(name));
    if let Some(topic) = options.ordered.iter().find(|topic| !topics.contains_key(topic.as_str())) {
        return Step::Fail(format!("the {} brokers have no topic {topic}; check --ordered", from.as_str()));
    }
    if let Some(topic) = pinned(snapshot).find(|topic| moves(topic)) {
        return Step::Fail(format!(
            "an order configuration ties topic {topic} to its brokers; pause its producers, then run mqadmin updateOrderConf \
             -m delete -t {topic}"
        ));
    }
    if let Some(step) = join::require_writable(snapshot, to).or_else(|| copy::create(snapshot, from, &topics))
    {
        return step;
    }
    if let Some(close) = Step::apply(copy::set_writable(snapshot, from, false, |_, topic| moves(topic))) {
        let time = PAUSED_AFTER.min(options.route_time);
        return Step::after_quiet(
            snapshot.side(from),
            time,
            "the producers of these topics are paused",
            close,
        );
    }
    if let Some(remove) = Step::apply(remove_lists(snapshot, options, from)) {
        return remove;
    }
    if let Some(open) = Step::apply(copy::set_writable(snapshot, to, true, |_, topic| moves(topic))) {
        let open = join::missing_consumer(snapshot, options, to).map_or(open, Step::Wait);
        return drain::when_drained(snapshot, options, from, moves, open);
    }
    let done = format!(
        "The {} brokers now accept the messages of {}. Resume the producers.",
        to.as_str(),
        abbreviate_list(&options.ordered)
    );
    // A producer that fetched the route while only some groups were writable would choose other queues later.
    let done = Step::after(options.route_time, "producers fetch the complete route", Step::Done(done));
    snapshot.missing_route(to, perm::WRITE).map_or(done, Step::Wait)
}
