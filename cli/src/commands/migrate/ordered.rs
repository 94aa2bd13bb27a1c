//! Detects and moves ordered topics. Adding queues would route a key to another queue while its older messages are
//! unread, so only one side is writable at a time. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::bodies::topic_config::perm;
use protocol::names::RETRY_PREFIX;

use super::facts::{Choices, Facts, Side};
use super::step::{Step, some_of};
use super::{copy, drain, join};

/// Producers count as paused after this long without a message. Late messages are still drained afterwards.
const PAUSED_AFTER: Duration = Duration::from_secs(5);

/// Why a topic counts as ordered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reason {
    pub is_certain: bool,
    pub words: String,
}

/// Returns the ordered topics. Most can be detected only from their consumers; if unsure, a topic counts as ordered.
pub fn topics<'a>(facts: &'a Facts, choices: &'a Choices) -> BTreeMap<&'a str, Reason> {
    let mut found: Vec<(&str, bool, String)> = Vec::new();
    let answered: BTreeSet<_> =
        facts.consumers.iter().filter(|one| one.report.is_some()).map(|one| &one.group).collect();
    for consumer in &facts.consumers {
        let group = &consumer.group;
        let is_declared =
            facts.all().any(|at| at.groups.get(group).is_some_and(|group| group.consume_message_orderly));
        let (is_certain, words) =
            if is_declared || consumer.report.as_ref().is_some_and(|report| report.is_orderly()) {
                (true, format!("group {group} consumes it in order"))
            } else if !answered.contains(group) {
                (false, format!("group {group} does not say whether it consumes in order"))
            } else {
                continue;
            };
        found.extend(consumer.topics.iter().map(|topic| (topic.as_str(), is_certain, words.clone())));
    }
    let all = || facts.all().flat_map(|group| &group.topics);
    let certain = |words: &'static str| move |topic: &'a String| (topic.as_str(), true, words.to_owned());
    found.extend(
        all()
            .filter(|(_, topic)| members::is_ordered(topic))
            .map(|(name, _)| name)
            .map(certain("its settings say so")),
    );
    found.retain(|(topic, ..)| !topic.starts_with(RETRY_PREFIX) && !choices.unordered.contains(*topic));
    // `--unordered` cannot override these: a read-only Java broker rejects sends to a topic with `order=true`, and
    // producers ignore permissions when there is an order configuration.
    found.extend(
        all().filter(|(_, topic)| topic.order).map(|(name, _)| name).map(certain("it has order=true")),
    );
    found.extend(pinned(facts).map(certain("the name servers have an order configuration for it")));
    found.extend(choices.ordered.iter().map(certain("--ordered names it")));
    found.sort();
    found.into_iter().map(|(topic, is_certain, words)| (topic, Reason { is_certain, words })).collect()
}

/// Returns the topics whose brokers an order configuration lists.
fn pinned(facts: &Facts) -> impl Iterator<Item = &String> {
    let routes = facts.name_servers.iter().flat_map(|server| &server.routes);
    routes
        .filter(|(_, route)| route.order_topic_conf.as_ref().is_some_and(|conf| !conf.is_empty()))
        .map(|(topic, _)| topic)
}

/// Moves the topics of `--ordered` away from one side. Backlogs must be counted for these topics only.
pub fn decide(facts: &Facts, choices: &Choices, from: Side) -> Step {
    let (to, moves) = (from.other(), |topic: &str| choices.ordered.contains(topic));
    let mut topics = copy::topics_of(facts.side(from));
    topics.retain(|name, _| moves(name));
    if let Some(topic) = choices.ordered.iter().find(|topic| !topics.contains_key(topic.as_str())) {
        return Step::Refuse(format!("the {} brokers have no topic {topic}; check --ordered", from.word()));
    }
    if let Some(topic) = pinned(facts).find(|topic| moves(topic)) {
        return Step::Refuse(format!(
            "an order configuration ties topic {topic} to its brokers; pause its producers, then run mqadmin updateOrderConf \
             -m delete -t {topic}"
        ));
    }
    if let Some(step) = join::refuse_unless_open(facts, to).or_else(|| copy::create(facts, from, &topics)) {
        return step;
    }
    if let Some(close) = Step::apply(copy::set_writable(facts, from, false, |_, topic| moves(topic))) {
        let time = PAUSED_AFTER.min(choices.route_time);
        return Step::after_quiet(facts.side(from), time, "the producers of these topics are paused", close);
    }
    if let Some(open) = Step::apply(copy::set_writable(facts, to, true, |_, topic| moves(topic))) {
        let open = join::missing_reader(facts, choices, to).map_or(open, Step::Wait);
        return drain::when_drained(facts, choices, from, moves, open);
    }
    let done = format!(
        "The {} brokers take the messages of {}. Resume the producers.",
        to.word(),
        some_of(&choices.ordered)
    );
    // A producer that fetched the route while only some groups were writable would choose other queues later.
    let done = Step::after(choices.route_time, "producers fetch the complete route", Step::Done(done));
    facts.missing_route(to, perm::WRITE).map_or(done, Step::Wait)
}
