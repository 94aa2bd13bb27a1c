//! Resets or copies the offsets of a consumer group in two steps: compute a plan, then apply it.

use std::collections::{BTreeMap, BTreeSet};

use client::RequestError;
use client::broker::{self, Queue};
use client::{Client, now_ms, survey};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names::RETRY_PREFIX;

use super::requests::{self, Target};
use super::{Groups, Position, owned, positions, sort_key};
use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups, without_master};
use crate::guards::{FutureTime, check_reset_time};

/// Error of an offset reset or copy.
#[derive(Debug, thiserror::Error)]
pub enum ResetError {
    /// A server failed. Earlier servers have applied the change, and a retry is safe.
    #[error(transparent)]
    Admin(#[from] AdminError),
    /// The time to reset to is in the future.
    #[error(transparent)]
    FutureTime(#[from] FutureTime),
    /// No master knows the group.
    #[error("consumer group {0} does not exist")]
    NoGroup(String),
    /// No broker group has this name.
    #[error("there is no broker group {name}; there are: {known}")]
    NoBroker {
        /// The requested broker name.
        name: String,
        /// The existing broker names.
        known: String,
    },
    /// The group is in broadcasting mode, so brokers store no offsets for it.
    #[error(
        "consumer group {0} consumes by broadcasting: each consumer keeps its own offsets, and brokers have none"
    )]
    Broadcasting(String),
    /// The offset is outside the queue's range.
    #[error("offset {offset} is not in queue {} of topic {} on {}, which has {} to {}",
        .queue.queue_id, .queue.topic, .queue.broker_name, .queue.min_offset, .queue.max_offset)]
    OffsetOutOfRange { offset: i64, queue: Position },
}

/// The position to reset a group to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResetTarget {
    /// At the oldest message.
    Earliest,
    /// After the newest message.
    Latest,
    /// At the first message stored at or after this time (Unix ms).
    Time(i64),
    /// At this offset of each queue.
    Offset(i64),
}

/// Parameters of an offset reset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResetRequest {
    /// The group.
    pub group: String,
    /// The new position.
    pub target: ResetTarget,
    /// Limits the reset to this topic. By default it covers all topics that the group consumes.
    pub topic: Option<String>,
    /// Only on this broker group.
    pub broker_name: Option<String>,
    /// Only in this queue.
    pub queue_id: Option<i32>,
    /// Whether to include the retry topic when no topic is given.
    pub retries: bool,
}

impl ResetRequest {
    /// Returns a reset of all queues of `topic`, or of all topics of the group except its retry topic.
    pub fn new(group: &str, target: ResetTarget, topic: Option<String>) -> Self {
        Self { group: group.to_owned(), target, topic, broker_name: None, queue_id: None, retries: false }
    }
}

/// An offset change in one queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetChange {
    /// The current position.
    pub from: Position,
    /// The new offset.
    pub to: i64,
}

impl OffsetChange {
    /// Returns the number of messages that the group will consume again.
    pub fn replayed(&self) -> i64 {
        (self.from.next().min(self.from.max_offset) - self.to.max(self.from.min_offset) + self.skipped())
            .max(0)
    }

    /// Returns the number of messages that the group will skip. Brokers report the offset of only the oldest message in
    /// flight, so for a new offset among several of them, this and [`Self::replayed`] are upper bounds.
    pub fn skipped(&self) -> i64 {
        let to = self.to.min(self.from.max_offset);
        let in_flight = (to - self.from.oldest()).min(self.from.in_flight);
        (to - self.from.next()).max(in_flight).max(0)
    }

    fn on(self, broker: &BrokerGroup) -> OffsetChange {
        OffsetChange { from: Position { broker_name: broker.name.clone(), ..self.from }, ..self }
    }
}

/// The changes that a reset or copy would make.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// Sorted by topic, broker group and queue.
    pub moves: Vec<OffsetChange>,
    /// Broker groups without a master, whose offsets stay unchanged.
    pub without_master: Vec<String>,
    brokers: Vec<BrokerGroup>,
    /// Broker groups that lack the destination group, with the settings to create it with.
    missing: BTreeMap<String, SubscriptionGroupConfig>,
}

impl Plan {
    fn new(brokers: Vec<BrokerGroup>) -> Plan {
        Plan { without_master: owned(without_master(&brokers)), brokers, ..Plan::default() }
    }

    /// Returns the broker groups that have a master, optionally filtered by name.
    fn masters(&self, name: Option<&str>, operation: &str) -> Result<Vec<&BrokerGroup>, ResetError> {
        let names = |groups: &[&BrokerGroup]| {
            groups.iter().map(|broker| broker.name.as_str()).collect::<Vec<_>>().join(", ")
        };
        let all: Vec<&BrokerGroup> = self.brokers.iter().collect();
        let wanted: Vec<_> =
            all.iter().copied().filter(|broker| name.is_none_or(|name| broker.name == name)).collect();
        if let (Some(name), true) = (name, wanted.is_empty()) {
            return Err(ResetError::NoBroker { name: name.to_owned(), known: names(&all) });
        }
        let masters: Vec<_> = wanted.iter().copied().filter(|broker| broker.master.is_some()).collect();
        if masters.is_empty() {
            let groups = names(&wanted);
            return Err(AdminError::MasterUnavailable { operation: operation.to_owned(), groups }.into());
        }
        Ok(masters)
    }

    /// Returns the part that concerns one broker group.
    pub fn on(&self, broker_name: &str) -> Plan {
        let mut part = self.clone();
        part.brokers.retain(|broker| broker.name == broker_name);
        part.moves.retain(|change| change.from.broker_name == broker_name);
        part
    }

    /// Returns the number of messages that the group will consume again.
    pub fn replayed(&self) -> i64 {
        self.moves.iter().map(OffsetChange::replayed).sum()
    }

    /// Returns the number of unread messages that the group will skip.
    pub fn skipped(&self) -> i64 {
        self.moves.iter().map(OffsetChange::skipped).sum()
    }

    /// Returns whether applying the plan creates the destination group.
    pub fn creates_group(&self) -> bool {
        !self.missing.is_empty()
    }
}

impl Groups {
    /// Computes the changes of a reset without applying them.
    pub async fn plan_reset(&self, request: &ResetRequest) -> Result<Plan, ResetError> {
        if let ResetTarget::Time(ms) = request.target {
            check_reset_time(ms, now_ms())?;
        }
        let mut plan = Plan::new(broker_groups(&self.routes).await?);
        let operation = format!("query consumer group {}", request.group);
        let (mut is_known, mut moves) = (false, Vec::new());
        for broker in plan.masters(request.broker_name.as_deref(), &operation)? {
            let call = |client| async move { plan_reset_on(&client, request).await };
            let Some(found) = broker.call_master(self.routes.connections(), &operation, call).await? else {
                continue;
            };
            is_known = true;
            moves.extend(found?.into_iter().map(|change| change.on(broker)));
        }
        if !is_known {
            return Err(ResetError::NoGroup(request.group.clone()));
        }
        if let ResetTarget::Offset(_) = request.target {
            moves.iter().try_for_each(check_offset)?;
        }
        moves.sort_by(|a, b| sort_key(&a.from).cmp(&sort_key(&b.from)));
        plan.moves = moves;
        Ok(plan)
    }

    /// Applies a reset and updates the plan with the actual offsets, which may differ if messages arrived after
    /// planning.
    pub async fn reset(&self, request: &ResetRequest, plan: &mut Plan) -> Result<(), AdminError> {
        let whole = match request.target {
            _ if request.queue_id.is_some() => None,
            ResetTarget::Earliest => Some(Target::Time(0)),
            ResetTarget::Latest => Some(Target::End),
            ResetTarget::Time(ms) => Some(Target::Time(ms)),
            ResetTarget::Offset(_) => None,
        };
        for broker in &plan.brokers {
            // One request resets a whole topic if possible, and otherwise one queue.
            let mut batches: BTreeMap<(String, Option<i32>), Vec<&mut OffsetChange>> = BTreeMap::new();
            for change in plan.moves.iter_mut().filter(|change| change.from.broker_name == broker.name) {
                let queue_id = whole.is_none().then_some(change.from.queue_id);
                batches.entry((change.from.topic.clone(), queue_id)).or_default().push(change);
            }
            for ((topic, _), changes) in &mut batches {
                let first = Target::Offset { queue_id: changes[0].from.queue_id, offset: changes[0].to };
                let target = whole.unwrap_or(first);
                let operation = format!("reset consumer group {} in topic {topic}", request.group);
                let call =
                    |client| async move { requests::reset(&client, &request.group, topic, target).await };
                let offsets = broker.call_master(self.routes.connections(), &operation, call).await?;
                for change in changes {
                    change.to = offsets.get(&change.from.queue_id).copied().unwrap_or(change.to);
                }
            }
        }
        Ok(())
    }

    /// Computes the changes of copying one group's offsets to another, without applying them.
    pub async fn plan_copy(&self, from: &str, to: &str, topic: Option<&str>) -> Result<Plan, ResetError> {
        let mut plan = Plan::new(broker_groups(&self.routes).await?);
        let operation = format!("query consumer groups {from} and {to}");
        let (mut is_known, mut moves, mut missing) = (false, Vec::new(), BTreeMap::new());
        for broker in plan.masters(None, &operation)? {
            let call = |client| async move { plan_copy_on(&client, from, to, topic).await };
            let Some(copied) = broker.call_master(self.routes.connections(), &operation, call).await? else {
                continue;
            };
            is_known = true;
            if copied.is_broadcasting {
                return Err(ResetError::Broadcasting(to.to_owned()));
            }
            if let Some(settings) = copied.missing.filter(|_| !copied.moves.is_empty()) {
                missing.insert(broker.name.clone(), settings);
            }
            moves.extend(copied.moves.into_iter().map(|change| change.on(broker)));
        }
        if !is_known {
            return Err(ResetError::NoGroup(from.to_owned()));
        }
        moves.sort_by(|a, b| sort_key(&a.from).cmp(&sort_key(&b.from)));
        (plan.moves, plan.missing) = (moves, missing);
        Ok(plan)
    }

    /// Copies offsets as planned. Creates a missing destination group with the settings of the source group.
    pub async fn copy(&self, from: &str, to: &str, plan: &Plan) -> Result<(), AdminError> {
        for broker in &plan.brokers {
            if let Some(settings) = plan.missing.get(&broker.name) {
                let create = |client| async move { broker::create_group(&client, settings).await };
                let operation = format!("create consumer group {to}");
                broker.call_master(self.routes.connections(), &operation, create).await?;
            }
            let broker_moves = plan.moves.iter().filter(|change| change.from.broker_name == broker.name);
            let topics: BTreeSet<&str> = broker_moves.map(|change| change.from.topic.as_str()).collect();
            for topic in topics {
                let copy = |client| async move { requests::copy(&client, from, to, topic).await };
                let operation = format!("copy the offsets of consumer group {from} on topic {topic}");
                broker.call_master(self.routes.connections(), &operation, copy).await?;
            }
        }
        Ok(())
    }
}

fn check_offset(change: &OffsetChange) -> Result<(), ResetError> {
    if (change.from.min_offset..=change.from.max_offset).contains(&change.to) {
        return Ok(());
    }
    Err(ResetError::OffsetOutOfRange { offset: change.to, queue: change.from.clone() })
}

/// Plans a reset on one broker. Returns `None` if the broker does not know the group.
async fn plan_reset_on(
    client: &Client,
    request: &ResetRequest,
) -> Result<Option<Result<Vec<OffsetChange>, ResetError>>, RequestError> {
    if requests::settings(client, &request.group).await?.is_none() {
        return Ok(None);
    }
    if request.queue_id.is_some() || matches!(request.target, ResetTarget::Offset(_)) {
        requests::check_resets_by_offset(client, &request.group).await?;
    }
    if is_broadcasting(client, &request.group).await? {
        return Ok(Some(Err(ResetError::Broadcasting(request.group.clone()))));
    }
    let mut planned = Vec::new();
    for position in positions(client, &request.group, &request.topic.iter().cloned().collect()).await? {
        let is_wanted = match &request.topic {
            Some(topic) => *topic == position.topic,
            None => request.retries || !position.topic.starts_with(RETRY_PREFIX),
        };
        if !is_wanted || request.queue_id.is_some_and(|queue_id| queue_id != position.queue_id) {
            continue;
        }
        let to = match request.target {
            ResetTarget::Earliest => position.min_offset,
            ResetTarget::Latest => position.max_offset,
            ResetTarget::Offset(offset) => offset,
            ResetTarget::Time(ms) => {
                let queue = Queue { topic: &position.topic, id: position.queue_id };
                broker::search_offset(client, queue, ms).await?
            }
        };
        planned.push(OffsetChange { from: position, to });
    }
    Ok(Some(Ok(planned)))
}

/// One broker's part of an offset copy.
struct BrokerCopyPlan {
    moves: Vec<OffsetChange>,
    /// Settings for the destination group, if the broker lacks it.
    missing: Option<SubscriptionGroupConfig>,
    is_broadcasting: bool,
}

async fn plan_copy_on(
    client: &Client,
    from: &str,
    to: &str,
    topic: Option<&str>,
) -> Result<Option<BrokerCopyPlan>, RequestError> {
    let Some(settings) = requests::settings(client, from).await? else { return Ok(None) };
    let missing = match requests::settings(client, to).await? {
        Some(_) => None,
        None => Some(SubscriptionGroupConfig { group_name: to.to_owned(), ..settings }),
    };
    let mut offsets = BTreeMap::new();
    for source in positions(client, from, &BTreeSet::new()).await? {
        let is_wanted = match topic {
            Some(topic) => topic == source.topic,
            None => !source.topic.starts_with(RETRY_PREFIX),
        };
        offsets.extend(source.resume_offset().filter(|_| is_wanted).map(|offset| (source.queue(), offset)));
    }
    let topics = offsets.keys().map(|queue| queue.topic.clone()).collect();
    let change = |from: Position| Some(OffsetChange { to: *offsets.get(&from.queue())?, from });
    let moves = positions(client, to, &topics).await?.into_iter().filter_map(change).collect();
    Ok(Some(BrokerCopyPlan { moves, missing, is_broadcasting: is_broadcasting(client, to).await? }))
}

async fn is_broadcasting(client: &Client, group: &str) -> Result<bool, RequestError> {
    let connected = survey::consumers(client, group).await?;
    Ok(connected.is_some_and(|connected| connected.message_model == MessageModel::Broadcasting))
}

#[cfg(test)]
mod tests {
    use protocol::bodies::cluster_info::ClusterInfo;
    use protocol::bodies::route::BrokerData;

    use super::*;

    fn moved(committed: Option<i64>, to: i64) -> OffsetChange {
        let from = Position {
            topic: "T".to_owned(),
            broker_name: "b".to_owned(),
            queue_id: 1,
            committed,
            oldest_in_flight: None,
            in_flight: 0,
            min_offset: 10,
            max_offset: 30,
        };
        OffsetChange { from, to }
    }

    #[test]
    fn offset_change_counts_replayed_and_skipped_messages() {
        let cases = [
            (Some(20), 15, (5, 0)),
            (Some(20), 20, (0, 0)),
            (Some(20), 30, (0, 10)),
            (Some(20), 0, (10, 0)),
            (Some(5), 30, (0, 20)),
            (None, 30, (0, 20)),
            (None, 10, (0, 0)),
            (Some(40), 10, (20, 0)),
        ];
        for (committed, to, expected) in cases {
            let change = moved(committed, to);
            assert_eq!((change.replayed(), change.skipped()), expected, "{committed:?} to {to}");
        }
    }

    #[test]
    fn messages_in_flight_before_the_new_offset_are_skipped() {
        // Of the offsets below 25, only 12 and 13 are not acknowledged.
        let from = Position { oldest_in_flight: Some(12), in_flight: 2, ..moved(Some(23), 0).from };
        for (to, expected) in [(10, (13, 0)), (12, (11, 0)), (13, (11, 1)), (24, (1, 2)), (30, (0, 7))] {
            let change = OffsetChange { from: from.clone(), to };
            assert_eq!((change.replayed(), change.skipped()), expected, "to {to}");
        }
    }

    #[test]
    fn unavailable_master_is_not_reported_as_missing_group() {
        let broker = |name: &str, id| BrokerData {
            broker_name: name.to_owned(),
            broker_addrs: [(id, "h:1".to_owned())].into(),
            ..BrokerData::default()
        };
        let table = [("a", 0), ("b", 1)].map(|(name, id)| (name.to_owned(), broker(name, id)));
        let info = ClusterInfo { broker_addr_table: table.into(), ..ClusterInfo::default() };
        let plan = Plan::new(crate::broker_groups::groups(&info, None));
        let names = |masters: Vec<&BrokerGroup>| -> Vec<String> {
            masters.into_iter().map(|broker| broker.name.clone()).collect()
        };
        let masters = |name| plan.masters(name, "reset g").map(names).map_err(|error| error.to_string());
        let a = || Ok(vec!["a".to_owned()]);
        assert_eq!((masters(None), masters(Some("a"))), (a(), a()));
        let unavailable =
            "reset g: no master is registered for b; nothing is done until it is available".to_owned();
        assert_eq!(masters(Some("b")), Err(unavailable));
        assert_eq!(masters(Some("c")), Err("there is no broker group c; there are: a, b".to_owned()));
    }

    #[test]
    fn out_of_range_offset_error_names_the_valid_range() {
        assert!(check_offset(&moved(None, 10)).is_ok() && check_offset(&moved(None, 30)).is_ok());
        let error = check_offset(&moved(None, 31)).unwrap_err().to_string();
        assert_eq!(error, "offset 31 is not in queue 1 of topic T on b, which has 10 to 30");
    }
}
