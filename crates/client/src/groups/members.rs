//! Lists the connected members of a consumer group with their subscriptions and queues.

use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::connection::{Connection, ConsumerConnection};
use protocol::bodies::heartbeat::{ConsumeType, MessageModel, SubscriptionData};
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::running_info::ConsumerRunningInfo;
use protocol::names::RETRY_PREFIX;
use tokio::task::JoinSet;

use super::{Groups, requests};
use crate::admin::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups};
use crate::survey;

/// Maximum number of concurrent running info requests.
const ASKED_AT_ONCE: usize = 64;

/// A member of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
    pub doing: Option<Doing>,
}

/// The running info that a member reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Doing {
    /// Filter expression by topic.
    pub subscriptions: BTreeMap<String, String>,
    /// The queues assigned to it.
    pub queues: BTreeSet<MessageQueue>,
}

/// The members of a group that are connected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
    /// Returns the id of the member that reports the queue as assigned to it.
    pub fn holder(&self, queue: &MessageQueue) -> Option<&str> {
        let holds =
            |member: &&Member| member.doing.as_ref().is_some_and(|doing| doing.queues.contains(queue));
        self.members.iter().find(holds).map(|member| member.id.as_str())
    }

    /// Returns the topics with inconsistent subscriptions, each with the client ids by filter expression. `None` means
    /// not subscribed.
    pub fn disagreements(&self) -> BTreeMap<&str, BTreeMap<Option<&str>, Vec<&str>>> {
        let said: Vec<(&str, &Doing)> = self
            .members
            .iter()
            .filter_map(|member| Some((member.id.as_str(), member.doing.as_ref()?)))
            .collect();
        let topics: BTreeSet<&str> =
            said.iter().flat_map(|(_, doing)| doing.subscriptions.keys().map(String::as_str)).collect();
        let wishes = |topic: &str| {
            let mut wishes: BTreeMap<Option<&str>, Vec<&str>> = BTreeMap::new();
            for (id, doing) in &said {
                let wish = doing.subscriptions.get(topic).map(String::as_str);
                wishes.entry(wish).or_default().push(*id);
            }
            wishes
        };
        topics
            .into_iter()
            .map(|topic| (topic, wishes(topic)))
            .filter(|(_, wishes)| wishes.len() > 1)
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
            let place = known.unwrap_or_else(|place| {
                let new = Member { id: client_id, language, version, ..Member::default() };
                self.members.insert(place, new);
                place
            });
            self.members[place].addresses.insert(client_addr);
        }
    }
}

impl From<ConsumerRunningInfo> for Doing {
    fn from(info: ConsumerRunningInfo) -> Doing {
        let subscriptions = info.subscription_set.into_iter();
        let subscriptions = subscriptions.filter(|one| !one.topic.starts_with(RETRY_PREFIX));
        Doing {
            subscriptions: subscriptions.map(|one| (one.topic.clone(), wish(&one))).collect(),
            queues: info.mq_table.into_keys().chain(info.mq_pop_table.into_keys()).collect(),
        }
    }
}

/// Returns the filter expression in a comparable form, with tags sorted.
fn wish(subscription: &SubscriptionData) -> String {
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
            let doing = format!("ask who is in consumer group {group}");
            let ask = |client| async move { survey::consumers(&client, group).await };
            let Some(connected) = broker.ask(self.routes.connections(), &doing, ask).await? else { continue };
            for member in &connected.connection_set {
                known_at.entry(member.client_id.clone()).or_insert_with(|| broker.clone());
            }
            members.add(connected);
        }
        let known_at: Vec<(String, BrokerGroup)> = known_at.into_iter().collect();
        for some in known_at.chunks(ASKED_AT_ONCE) {
            let mut asked = JoinSet::new();
            for (id, broker) in some {
                let (id, broker, group) = (id.clone(), broker.clone(), group.to_owned());
                let connections = self.routes.connections().clone();
                asked.spawn(async move {
                    let (id, group) = (&id, &group);
                    let ask = |client| async move { requests::running_info(&client, group, id).await };
                    // Non-Java clients may not respond. They are listed without running info.
                    let info = broker.ask(&connections, "ask a consumer what it does", ask).await.ok();
                    (id.clone(), info.map(Doing::from))
                });
            }
            while let Some(said) = asked.join_next().await {
                let Ok((id, doing)) = said else { continue };
                if let Ok(place) = members.members.binary_search_by(|member| member.id.cmp(&id)) {
                    members.members[place].doing = doing;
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
        let info = |wishes: &[_]| ConsumerRunningInfo {
            subscription_set: wishes.iter().map(subscribe).collect(),
            ..ConsumerRunningInfo::default()
        };
        Member {
            id: id.to_owned(),
            doing: subscriptions.map(|wishes| info(wishes).into()),
            ..Member::default()
        }
    }

    #[test]
    fn members_that_subscribe_differently_are_found_and_the_order_of_tags_says_nothing() {
        let members = |members: &[Member]| Members { members: members.to_vec(), ..Members::default() };
        let same = members(&[
            member("a", Some(&[("T", "x || y"), ("%RETRY%G", "*")])),
            member("b", Some(&[("T", "y||x")])),
            member("silent", None),
        ]);
        assert_eq!(same.disagreements(), BTreeMap::new());
        let differ = members(&[
            member("a", Some(&[("T", "x"), ("U", "")])),
            member("b", Some(&[("T", "*"), ("U", "*")])),
            member("c", Some(&[("U", "*")])),
        ]);
        let wishes = BTreeMap::from([(None, vec!["c"]), (Some("*"), vec!["b"]), (Some("x"), vec!["a"])]);
        assert_eq!(differ.disagreements(), BTreeMap::from([("T", wishes)]));
    }

    #[test]
    fn a_member_is_listed_once_though_several_brokers_know_it_and_an_id_of_two_is_named() {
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
