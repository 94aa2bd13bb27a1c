//! The `check` stage: finds differences that clients would notice. `join` fails on the same problems. No I/O.

use std::collections::BTreeMap;

use super::held::Held;
use super::preconditions::{self, NAME_SERVERS};
use super::snapshot::{EXTERNAL, Group, Registration, Side, Snapshot, StageOptions};
use super::step::{Step, abbreviate_list};
use super::unsupported::{self, Unsupported};
use super::{acl, drain, finish, ordered, proxies, queues, status};

/// How a setting of the new cluster must relate to the old one's.
#[derive(Clone, Copy)]
enum Rule {
    Same,
    AtLeast,
    /// Must be equal if the old cluster has this value.
    Keeps(&'static str),
}

const REMOTING_PORT_REMEDY: &str = "deploy spec.proxy. After finish, point these clients at its port 8080, which serves Java clients \
    from 4.9.5 on, except 5.0.0. To expose that port, set proxy.remoting.service.type";
const CONFIG: &str = "spec.brokers.config";
/// Broker settings to compare, each with its rule and the manifest field that sets it.
const SETTINGS: [(&str, Rule, &str); 11] = [
    ("autoCreateSubscriptionGroup", Rule::Keeps("true"), "spec.brokers.autoCreateConsumerGroups"),
    ("autoCreateTopicEnable", Rule::Keeps("true"), "spec.brokers.autoCreateTopics"),
    ("defaultMessageRequestMode", Rule::Same, CONFIG),
    ("enablePropertyFilter", Rule::Keeps("true"), CONFIG),
    ("fileReservedTime", Rule::AtLeast, "spec.brokers.storage.fileReservedTime"),
    ("flushDiskType", Rule::Keeps("SYNC_FLUSH"), "spec.brokers.flush.mode"),
    ("maxMessageSize", Rule::AtLeast, CONFIG),
    ("messageDelayLevel", Rule::Same, CONFIG),
    ("timerMaxDelaySec", Rule::AtLeast, CONFIG),
    ("timerWheelEnable", Rule::Keeps("true"), CONFIG),
    ("traceTopicEnable", Rule::Keeps("true"), CONFIG),
];
/// Features of the old brokers that hide messages from a drain.
const UNCOUNTED: [(&str, &str); 4] = [
    ("enableLmq", "unread messages of light message queues"),
    ("popConsumerKVServiceEnable", "popped messages that are not acknowledged"),
    ("timerRocksDBEnable", "timer messages that are not due"),
    ("transRocksDBEnable", "open transactions"),
];
/// Broker settings that enable a feature that Gantry lacks and that applications may depend on.
const UNSUPPORTED: [(&str, &str); 2] =
    [MULTI_DISPATCH, ("messageStorePlugIn", "store plugins such as tiered storage; use an archive")];
const MULTI_DISPATCH: (&str, &str) = (
    "enableMultiDispatch",
    "light message queues; use lite topics, and the MQTT gateway instead of rocketmq-mqtt",
);
/// Broker settings that enable a feature that Gantry lacks and that only administrators notice.
const UNSUPPORTED_OPERATIONS: [(&str, &str); 2] = [
    ("coldDataFlowControlEnable", "flow control for cold data"),
    ("isInBrokerContainer", "broker containers"),
];

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let notes: String =
        notes(snapshot, options).iter().map(|note| crate::output::joined([note]) + "\n").collect();
    let held = Held::find(snapshot, options, Side::Old).only_ordered();
    let report = format!("{}\n{notes}{}", status::groups(snapshot), held.describe());

    let problems = problems(snapshot, options);
    if !problems.is_empty() {
        return Step::Fail(format!(
            "the new cluster cannot join yet\n{report}{}",
            crate::output::joined(problems)
        ));
    }
    let verdict =
        if held.is_empty() { "Nothing stands in the way." } else { "Nothing else stands in the way." };
    Step::Done(format!("{report}{verdict}\nNext: gantry migrate copy"))
}

/// Returns a line for each problem that has not been accepted.
pub fn problems(snapshot: &Snapshot, options: &StageOptions) -> Vec<String> {
    let mut found: BTreeMap<&str, String> = BTreeMap::new();
    for old in &snapshot.old {
        found.extend(snapshot.new.iter().flat_map(|new| differences(old, new)));
        for (key, what) in UNCOUNTED.into_iter().filter(|(key, _)| old.setting(key) == "true") {
            found.insert(
                key,
                format!("{} has {key}=true, so drain cannot count {what}; check those yourself", old.name),
            );
        }
        found.extend(unsupported_settings(old, &UNSUPPORTED));
        let listed = old.setting(NAME_SERVERS);
        if listed.split(';').filter(|address| !address.trim().is_empty()).count()
            > snapshot.name_servers.len()
        {
            found.insert(
                NAME_SERVERS,
                format!("{} registers with {listed}; give all of them in --from", old.name),
            );
        }
    }
    for (topic, _) in ordered::topics(snapshot, options).into_iter().filter(|(_, reason)| reason.is_certain) {
        let obstacle = queues::describe_foreign_queues(snapshot, topic)
            .or_else(|| queues::describe_unused_queues(snapshot, Side::Old, topic));
        found.extend(obstacle.map(|text| (topic, text)));
    }
    for (topic, Unsupported { what, remedy }) in unsupported::topics(snapshot) {
        found.insert(topic, format!("topic {topic} has {what}, so it stays behind; {remedy}"));
    }
    if has_lite_topics(snapshot) {
        found.remove(MULTI_DISPATCH.0);
    }
    found.retain(|name, _| !options.accepted.contains(*name));
    let acceptable = found.into_iter().map(|(name, text)| format!("{text} (or --accept {name})"));
    conflicts(snapshot, options)
        .into_iter()
        .chain(acceptable)
        .map(|text| format!("problem: {text}"))
        .collect()
}

/// Apache's lite topics need [`MULTI_DISPATCH`], so with them that setting is no evidence of an unsupported use.
fn has_lite_topics(snapshot: &Snapshot) -> bool {
    snapshot.old.iter().flat_map(|old| old.topics.values()).any(|topic| topic.is_lite())
}

/// Describes each of these features that an old group has enabled.
fn unsupported_settings(old: &Group, features: &[(&'static str, &str)]) -> Vec<(&'static str, String)> {
    let enabled = features.iter().filter(|(key, _)| !matches!(old.setting(key), "" | "false"));
    enabled
        .map(|&(key, what)| {
            (key, format!("{} has {key}={}, but Gantry does not support {what}", old.name, old.setting(key)))
        })
        .collect()
}

/// Returns the problems that `--accept` cannot override.
fn conflicts(snapshot: &Snapshot, options: &StageOptions) -> Vec<String> {
    let mut found = Vec::new();
    for group in &snapshot.new {
        let name = &group.name;
        let mut known = snapshot.name_servers.iter().filter_map(|server| server.groups.get(name));
        if known.any(|known| !group.is_registered_as(known)) {
            found.push(format!("the old name servers know another broker named {name}; create the new cluster with another spec.brokers.groupNameTemplate"));
        }
        if group.external_address().is_none() {
            found.push(format!(
                "{name} has no address for listener {}; gantry explain says why",
                group.setting("externalListener")
            ));
        }
        let joined = group.setting(EXTERNAL);
        if !joined.is_empty()
            && !snapshot.name_servers.iter().all(|server| joined.split(';').any(|one| one == server.address))
        {
            found.push(format!(
                "{name} registers with {joined}; make spec.nameServers.external and --from agree"
            ));
        }
    }
    found.extend(preconditions::describe_missing_group(snapshot, options));
    found.extend(ordered::describe_unknown_name(snapshot, options));

    // After the join, the topics are in use on both sides, and only `drain --ordered` can separate them.
    let shared = ordered::on_both_sides(snapshot, options).into_iter();
    for (topic, reason) in
        shared.filter(|(_, reason)| reason.is_certain || !snapshot.has_producers(Side::New))
    {
        let is = if reason.is_certain { "is" } else { "may be" };
        let remedy = if snapshot.has_producers(Side::New) {
            format!("move it with drain --ordered {topic}")
        } else {
            format!("run gantry topic create {topic} --permission Read on the new one")
        };
        found.push(format!(
            "topic {topic} {is} ordered ({}) and writable on both clusters; {remedy}, or pass --unordered {topic}",
            reason.description
        ));
    }
    found
}

fn differences(old: &Group, new: &Group) -> Vec<(&'static str, String)> {
    let mut found = Vec::new();
    for (key, rule, field) in SETTINGS {
        let (before, after) = (old.setting(key), new.setting(key));
        let differs = match rule {
            Rule::Same => !before.is_empty() && !before.split_whitespace().eq(after.split_whitespace()),
            Rule::AtLeast => after.parse::<u64>().ok() < before.parse().ok(),
            Rule::Keeps(value) => before == value && after != value,
        };
        if differs {
            found.push((
                key,
                format!("{key} is {before} on {} and {after} on {}; set it in {field}", old.name, new.name),
            ));
        }
    }
    found.extend(acl::problem(old, new).map(|text| ("acl", text)));
    let waits_for_slaves = |group: &Group| {
        group.setting("brokerRole") == "SYNC_MASTER" || group.setting("enableControllerMode") == "true"
    };
    if waits_for_slaves(old) && !waits_for_slaves(new) {
        let text = format!(
            "{} replicates synchronously and {} does not; set spec.brokers.replication.mode",
            old.name, new.name
        );
        found.push(("brokerRole", text));
    }
    found
}

fn notes(snapshot: &Snapshot, options: &StageOptions) -> Vec<String> {
    let mut notes = Vec::new();
    let cluster = |side| snapshot.side(side).first().map_or("", |group| group.setting("brokerClusterName"));
    let (old, new) = (cluster(Side::Old), cluster(Side::New));
    if old != new {
        notes.push(format!(
            "the cluster's name changes from {old} to {new}; if clients use request-reply or tools name the cluster, create the new one with spec.clusterName: {old}"
        ));
    }
    if snapshot.registration().1 == Registration::Unregistered {
        notes.push(
            "every client must be able to reach the new addresses above (spec.nameServers.externalListener)"
                .to_owned(),
        );
    }
    let mut features = UNSUPPORTED_OPERATIONS.to_vec();
    features.extend(has_lite_topics(snapshot).then_some(MULTI_DISPATCH));
    let unsupported = snapshot.old.iter().flat_map(|old| unsupported_settings(old, &features));
    notes.extend(BTreeMap::from_iter(unsupported).into_values());
    if snapshot.old.iter().any(|old| old.topics.contains_key(proxies::HEARTBEAT_TOPIC)) {
        let groups = &snapshot.proxy_clients.remoting_groups;
        let users = if groups.is_empty() {
            "clients may use".to_owned()
        } else {
            format!("consumer groups {} use", abbreviate_list(groups))
        };
        notes.push(format!(
            "{users} the remoting port of Apache's proxy (8080), where producers cannot be detected; before you switch \
             that proxy off, {REMOTING_PORT_REMEDY}"
        ));
    }
    notes.extend(snapshot.proxy_clients.failures.iter().cloned());
    notes.extend(finish::describe_untracked_groups(snapshot));
    notes.extend(snapshot.old.iter().filter_map(|group| drain::describe_backlog(snapshot, options, group)));
    notes.into_iter().map(|note| format!("note: {note}")).collect()
}
