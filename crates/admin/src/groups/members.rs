//! Lists the connected members of a consumer group with their subscriptions and queues.

use std::collections::{BTreeMap, BTreeSet};

use client::survey;
use protocol::bodies::connection::{Connection, ConsumerConnection};
use protocol::bodies::heartbeat::{ConsumeType, MessageModel, SubscriptionData};
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::running_info::{ConsumeStatus, ConsumerRunningInfo, ProcessQueueInfo};
use protocol::names::RETRY_PREFIX;
use tokio::task::JoinSet;

use super::{Groups, requests};
use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups};

/// Maximum number of concurrent running info requests.
const MAX_CONCURRENT_REQUESTS: usize = 64;
/// A listener that is blocked for 30 s was last called at least this long before the latest lock renewal.
const RECENT_CALL_MS: i64 = 10_000;

/// A member of a group.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Member {
    /// Its client id.
    pub id: String,
    /// Client addresses of its broker connections.
    pub addresses: BTreeSet<String>,
    /// The language that the client reports.
    pub language: String,
    /// Its version as a number.
    pub version: i32,
    /// Its subscriptions and queues, or `None` if it did not report them.
    pub running_info: Option<RunningInfo>,
}

/// The running info that a member reports.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunningInfo {
    /// Filter expression by topic.
    pub subscriptions: BTreeMap<String, String>,
    /// The queues assigned to it.
    pub queues: BTreeSet<MessageQueue>,
    /// The queues for which an orderly listener is being called while it reports failures.
    pub failing_queues: BTreeSet<MessageQueue>,
    /// Its successful and failed attempts per second, over the last minute.
    pub consumed_per_second: Option<f64>,
    pub failed_per_second: Option<f64>,
    /// The average time of one call of its listener, in its slowest topic.
    pub processing_ms: Option<f64>,
}

/// The members of a group that are connected.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Members {
    /// In the order of their ids.
    pub members: Vec<Member>,
    /// Pull, push or POP.
    pub consume_type: ConsumeType,
    /// Clustering or broadcasting.
    pub message_model: MessageModel,
    /// Client ids used by several members. Brokers treat those as one client, so messages are missed or consumed twice.
    pub shared_ids: BTreeSet<String>,
}

impl Members {
    /// Returns the id of the member that reports the queue as assigned to it. A POP consumer has queue -1, which means
    /// all queues of a broker group.
    pub fn assigned_consumer(&self, queue: &MessageQueue) -> Option<&str> {
        let all = MessageQueue { queue_id: -1, ..queue.clone() };
        let holds = |member: &&Member| {
            member
                .running_info
                .as_ref()
                .is_some_and(|info| info.queues.contains(queue) || info.queues.contains(&all))
        };
        self.members.iter().find(holds).map(|member| member.id.as_str())
    }

    /// Returns the topics with inconsistent subscriptions, each with the client ids by filter expression. `None` means
    /// not subscribed.
    pub fn inconsistent_subscriptions(&self) -> BTreeMap<&str, BTreeMap<Option<&str>, Vec<&str>>> {
        let reported: Vec<(&str, &RunningInfo)> = self
            .members
            .iter()
            .filter_map(|member| Some((member.id.as_str(), member.running_info.as_ref()?)))
            .collect();
        let topics: BTreeSet<&str> =
            reported.iter().flat_map(|(_, info)| info.subscriptions.keys().map(String::as_str)).collect();
        let expressions = |topic: &str| {
            let mut expressions: BTreeMap<Option<&str>, Vec<&str>> = BTreeMap::new();
            for (id, info) in &reported {
                let expression = info.subscriptions.get(topic).map(String::as_str);
                expressions.entry(expression).or_default().push(*id);
            }
            expressions
        };
        topics
            .into_iter()
            .map(|topic| (topic, expressions(topic)))
            .filter(|(_, expressions)| expressions.len() > 1)
            .collect()
    }

    fn add(&mut self, connected: ConsumerConnection) {
        (self.consume_type, self.message_model) = (connected.consume_type, connected.message_model);
        let mut here = BTreeSet::new();
        for Connection { client_addr, client_id, language, version } in connected.connection_set {
            if !here.insert(client_id.clone()) {
                self.shared_ids.insert(client_id.clone());
            }
            let known = self.members.binary_search_by(|member| member.id.cmp(&client_id));
            let index = known.unwrap_or_else(|index| {
                let new = Member { id: client_id, language, version, ..Member::default() };
                self.members.insert(index, new);
                index
            });
            self.members[index].addresses.insert(client_addr);
        }
    }
}

impl From<ConsumerRunningInfo> for RunningInfo {
    fn from(info: ConsumerRunningInfo) -> RunningInfo {
        let is_failing = |(queue, at): &(&MessageQueue, &ProcessQueueInfo)| {
            let has_failures =
                info.status_table.get(&queue.topic).is_some_and(|it| it.failed_per_second > Some(0.0));
            has_failures
                && at.locked
                && at.last_lock_timestamp.saturating_sub(at.last_consume_timestamp) < RECENT_CALL_MS
        };
        let values = |read: fn(&ConsumeStatus) -> Option<f64>| info.status_table.values().filter_map(read);

        let subscriptions = info.subscription_set.into_iter();
        let subscriptions = subscriptions.filter(|one| !one.topic.starts_with(RETRY_PREFIX));
        RunningInfo {
            failing_queues: info.mq_table.iter().filter(is_failing).map(|(queue, _)| queue.clone()).collect(),
            consumed_per_second: values(|it| it.consumed_per_second).reduce(|sum, rate| sum + rate),
            failed_per_second: values(|it| it.failed_per_second).reduce(|sum, rate| sum + rate),
            processing_ms: values(|it| it.processing_ms).reduce(f64::max),
            subscriptions: subscriptions.map(|one| (one.topic.clone(), normalize_expression(&one))).collect(),
            queues: info.mq_table.into_keys().chain(info.mq_pop_table.into_keys()).collect(),
        }
    }
}

/// Returns the filter expression in a comparable form, with tags sorted.
fn normalize_expression(subscription: &SubscriptionData) -> String {
    let expression = subscription.sub_string.trim();
    if subscription.expression_type == "SQL92" {
        return format!("SQL92 {expression}");
    }
    let tags: BTreeSet<&str> = expression.split("||").map(str::trim).filter(|tag| !tag.is_empty()).collect();
    if tags.is_empty() { "*".to_owned() } else { tags.into_iter().collect::<Vec<_>>().join(" || ") }
}

impl Groups {
    /// Returns the connected members of a group with their running info.
    pub async fn members(&self, group: &str) -> Result<Members, AdminError> {
        let mut members = Members::default();
        let mut known_at: BTreeMap<String, BrokerGroup> = BTreeMap::new();
        for broker in broker_groups(&self.routes).await? {
            let operation = format!("list the consumers of consumer group {group}");
            let call = |client| async move { survey::consumers(&client, group).await };
            let Some(connected) = broker.call(self.routes.connections(), &operation, call).await? else {
                continue;
            };
            for member in &connected.connection_set {
                known_at.entry(member.client_id.clone()).or_insert_with(|| broker.clone());
            }
            members.add(connected);
        }
        let known_at: Vec<(String, BrokerGroup)> = known_at.into_iter().collect();
        for chunk in known_at.chunks(MAX_CONCURRENT_REQUESTS) {
            let mut tasks = JoinSet::new();
            for (id, broker) in chunk {
                let (id, broker, group) = (id.clone(), broker.clone(), group.to_owned());
                let connections = self.routes.connections().clone();
                tasks.spawn(async move {
                    let (id, group) = (&id, &group);
                    let call = |client| async move { requests::running_info(&client, group, id).await };
                    // Non-Java clients may not respond. They are listed without running info.
                    let info = broker.call(&connections, "get a consumer's running info", call).await.ok();
                    (id.clone(), info.map(RunningInfo::from))
                });
            }
            while let Some(reported) = tasks.join_next().await {
                let Ok((id, info)) = reported else { continue };
                if let Ok(index) = members.members.binary_search_by(|member| member.id.cmp(&id)) {
                    members.members[index].running_info = info;
                }
            }
        }
        Ok(members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: &str, subscriptions: Option<&[(&str, &str)]>) -> Member {
        let subscribe = |(topic, wanted): &(&str, &str)| SubscriptionData {
            topic: (*topic).to_owned(),
            sub_string: (*wanted).to_owned(),
            ..SubscriptionData::default()
        };
        let info = |expressions: &[_]| ConsumerRunningInfo {
            subscription_set: expressions.iter().map(subscribe).collect(),
            ..ConsumerRunningInfo::default()
        };
        Member {
            id: id.to_owned(),
            running_info: subscriptions.map(|expressions| info(expressions).into()),
            ..Member::default()
        }
    }

    #[test]
    fn inconsistent_subscriptions_ignore_tag_order() {
        let members = |members: &[Member]| Members { members: members.to_vec(), ..Members::default() };
        let same = members(&[
            member("a", Some(&[("T", "x || y"), ("%RETRY%G", "*")])),
            member("b", Some(&[("T", "y||x")])),
            member("silent", None),
        ]);
        assert_eq!(same.inconsistent_subscriptions(), BTreeMap::new());
        let differ = members(&[
            member("a", Some(&[("T", "x"), ("U", "")])),
            member("b", Some(&[("T", "*"), ("U", "*")])),
            member("c", Some(&[("U", "*")])),
        ]);
        let expressions = BTreeMap::from([(None, vec!["c"]), (Some("*"), vec!["b"]), (Some("x"), vec!["a"])]);
        assert_eq!(differ.inconsistent_subscriptions(), BTreeMap::from([("T", expressions)]));
    }

    #[test]
    fn members_are_merged_across_brokers_and_duplicate_ids_are_reported() {
        let connection = |id: &str, port: u16| Connection {
            client_id: id.to_owned(),
            client_addr: format!("10.0.0.1:{port}"),
            ..Connection::default()
        };
        let connected = |set: &[Connection]| ConsumerConnection {
            connection_set: set.to_vec(),
            ..ConsumerConnection::default()
        };
        let mut members = Members::default();
        members.add(connected(&[connection("b", 1), connection("a", 2)]));
        members.add(connected(&[connection("b", 3), connection("b", 4)]));
        let known = members.members.iter().map(|member| (member.id.as_str(), member.addresses.len()));
        assert_eq!(known.collect::<Vec<_>>(), [("a", 1), ("b", 3)]);
        assert_eq!(members.shared_ids, BTreeSet::from(["b".to_owned()]));
    }
}
