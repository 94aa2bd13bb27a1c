//! The filters of a consumer group. Each belongs to the members that use it, and members with the same filter share one
//! copy. While they differ, a consumer must not pass a message that another one selects.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::bodies::heartbeat::{ConsumeType, ConsumerData, MessageModel, SubscriptionData};

use super::{Clients, Inner, Member, Members};
use crate::base::budget::{Budget, Reservation};
use crate::base::error::ResponseError;
use crate::catalog::tables::readers::FilterText;
use crate::catalog::tables::usage::string_bytes;

/// How long a filter still counts after its last consumer was disconnected. Clients send a heartbeat every 30 s.
const RECONNECT_TIME: Duration = Duration::from_secs(40);
/// Proxies of release 0.3 register only this many characters of a filter.
const CUT_LENGTH: usize = 512;
/// Approximate memory of a filter without its strings.
const FILTER_BYTES: usize = 256;

/// A subscription to one topic.
pub struct Filter {
    /// Its version is that of the first member that used it.
    pub data: SubscriptionData,
    digest: u64,
    /// Whether other consumers must leave its messages. False for a broadcasting consumer, which reads all queues itself.
    is_claim: bool,
    _reservation: Reservation,
}

/// A filter as one member has it.
#[derive(Clone)]
pub struct OwnFilter {
    pub filter: Arc<Filter>,
    /// Clients raise it at each rebalance, by their own clock.
    pub version: i64,
}

/// The client that has sent a heartbeat.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub language: &'a str,
    pub is_proxied: bool,
}

/// The filters in use in one group, by topic, each with its number of members. The newest is last.
#[derive(Default)]
pub(super) struct GroupFilters(BTreeMap<String, Vec<(Arc<Filter>, usize)>>);

/// By group, the filters whose consumers may be reconnecting, and until when they count.
pub(super) type Lingering = HashMap<String, Vec<(Arc<Filter>, Instant)>>;

impl Filter {
    fn new(budget: &Budget, data: SubscriptionData, is_claim: bool) -> Result<Arc<Filter>, ResponseError> {
        // The topic is also a key.
        let texts = [&data.topic, &data.topic, &data.sub_string, &data.expression_type];
        let bytes = FILTER_BYTES
            + string_bytes(data.tags_set.iter().chain(texts))
            + data.code_set.len() * size_of::<u64>();

        let _reservation = budget.reserve(bytes)?;
        Ok(Arc::new(Filter { digest: text_of(&data).digest(), data, is_claim, _reservation }))
    }

    pub fn text(&self) -> FilterText<'_> {
        text_of(&self.data)
    }
}

fn text_of(data: &SubscriptionData) -> FilterText<'_> {
    FilterText { kind: &data.expression_type, expression: &data.sub_string }
}

fn subscription(topic: &str, text: FilterText<'_>) -> SubscriptionData {
    SubscriptionData {
        topic: topic.to_owned(),
        expression_type: text.kind.to_owned(),
        sub_string: text.expression.to_owned(),
        ..SubscriptionData::default()
    }
}

/// Returns whether a subscription in a heartbeat says which messages its consumer wants. The pull consumers of Java
/// and C++ that choose a filter for each pull report `*` instead.
fn is_claim(consumer: &ConsumerData, source: Source<'_>, data: &SubscriptionData) -> bool {
    let is_cut = source.is_proxied && data.sub_string.chars().count() == CUT_LENGTH;
    let is_placeholder = consumer.consume_type == ConsumeType::ConsumeActively
        && data.sub_string == "*"
        && (data.sub_version == 0 || source.language == "CPP");
    consumer.message_model == MessageModel::Clustering && !is_placeholder && !is_cut
}

impl GroupFilters {
    /// Returns the filters of a heartbeat, sorted by topic.
    pub fn share(
        &self,
        budget: &Budget,
        consumer: &ConsumerData,
        source: Source<'_>,
    ) -> Result<Vec<OwnFilter>, ResponseError> {
        let by_topic =
            BTreeMap::from_iter(consumer.subscription_data_set.iter().map(|data| (&data.topic, data)));
        let own = |data: &SubscriptionData| {
            let filter = self.share_one(budget, data, is_claim(consumer, source, data))?;
            Ok(OwnFilter { filter, version: data.sub_version })
        };
        by_topic.into_values().map(own).collect()
    }

    fn share_one(
        &self,
        budget: &Budget,
        data: &SubscriptionData,
        is_claim: bool,
    ) -> Result<Arc<Filter>, ResponseError> {
        let digest = text_of(data).digest();
        match self.of_topic(&data.topic).find(|known| known.digest == digest && known.is_claim == is_claim) {
            Some(known) => Ok(known.clone()),
            None => Filter::new(budget, data.clone(), is_claim),
        }
    }

    /// Replaces the filters of one member. Returns whether the group has gained or lost a filter.
    pub fn replace(&mut self, old: &[OwnFilter], new: &[OwnFilter]) -> bool {
        let mut changed = false;
        for OwnFilter { filter, .. } in new {
            let known = self.0.entry(filter.data.topic.clone()).or_default();
            match known.iter_mut().find(|(known, _)| Arc::ptr_eq(known, filter)) {
                Some((_, members)) => *members += 1,
                None => {
                    known.push((filter.clone(), 1));
                    changed = true;
                }
            }
        }

        for OwnFilter { filter, .. } in old {
            let known = self.0.get_mut(&filter.data.topic).expect("a member's topics are counted");
            let at = known.iter().position(|(known, _)| Arc::ptr_eq(known, filter));
            let at = at.expect("a member's filters are counted");
            known[at].1 -= 1;
            if known[at].1 == 0 {
                known.remove(at);
                changed = true;
            }
            if known.is_empty() {
                self.0.remove(&filter.data.topic);
            }
        }
        changed
    }

    fn of_topic(&self, topic: &str) -> impl DoubleEndedIterator<Item = &Arc<Filter>> {
        self.0.get(topic).into_iter().flatten().map(|(filter, _)| filter)
    }

    pub fn all(&self) -> impl Iterator<Item = &Arc<Filter>> {
        self.0.values().flatten().map(|(filter, _)| filter)
    }

    /// Returns the subscription that administrators see as the group's.
    pub fn newest(&self, topic: &str) -> Option<&SubscriptionData> {
        self.of_topic(topic).next_back().map(|filter| &filter.data)
    }
}

impl Member {
    pub(super) fn filter(&self, topic: &str) -> Option<&OwnFilter> {
        Some(&self.filters[self.position(topic).ok()?])
    }

    fn set_filter(&mut self, of_group: &mut GroupFilters, own: OwnFilter) {
        let range = self.position(&own.filter.data.topic).map_or_else(|at| at..at, |at| at..at + 1);
        let new = [own];
        of_group.replace(&self.filters[range.clone()], &new);
        self.filters.splice(range, new);
    }

    fn position(&self, topic: &str) -> Result<usize, usize> {
        self.filters.binary_search_by_key(&topic, |own| &own.filter.data.topic)
    }
}

/// Returns the member that has sent a pull. On a connection without a heartbeat, as when another broker forwards the pull,
/// the version of its subscription identifies it.
#[inline]
fn puller<'a>(
    members: &'a Members,
    connection: u64,
    topic: &str,
    version: Option<i64>,
) -> Option<&'a Member> {
    let has_version = |member: &&Member| member.filter(topic).is_some_and(|own| Some(own.version) == version);
    members.get(&connection).map(Box::as_ref).or_else(|| members.values().map(Box::as_ref).find(has_version))
}

impl Clients {
    /// Returns the filter for a pull that carries none, or `None` if no member of the group is connected.
    pub fn own_filter(
        &self,
        connection: u64,
        group: &str,
        topic: &str,
        version: i64,
    ) -> Option<Option<OwnFilter>> {
        let inner = self.inner.lock();
        let member = puller(&inner.consumers.get(group)?.members, connection, topic, Some(version));
        Some(member.and_then(|member| member.filter(topic)).cloned())
    }

    /// Returns the filters on a topic that differ from a consumer's own. A broadcasting consumer has no such rivals.
    pub fn other_filters(
        &self,
        connection: u64,
        group: &str,
        topic: &str,
        own_digest: u64,
    ) -> Vec<Arc<Filter>> {
        self.with_all(|all| {
            let claims = all.iter().flat_map(|table| table.claims(group, topic));
            let mut others = claims.filter(|filter| filter.digest != own_digest).peekable();
            if others.peek().is_none() || all[0].is_broadcasting(connection, group) {
                return Vec::new();
            }
            others.cloned().collect()
        })
    }

    /// Returns the filters of the consumer on a connection, and those on any topic that only other consumers have.
    /// Returns `None` unless it is a push consumer. Others read a retry topic only on purpose.
    pub fn filters_for_retries(
        &self,
        connection: u64,
        group: &str,
        retry_topic: &str,
        version: Option<i64>,
    ) -> Option<[Vec<Arc<Filter>>; 2]> {
        let inner = self.inner.lock();
        let consumers = inner.consumers.get(group).filter(|consumers| consumers.is_pushed())?;
        let member = puller(&consumers.members, connection, retry_topic, version)?;

        let is_own = |filter: &Filter| {
            member.filter(&filter.data.topic).is_some_and(|own| own.filter.digest == filter.digest)
        };
        let known = consumers.filters.all().chain(inner.lingering(group));
        let others = Vec::from_iter(known.filter(|filter| filter.is_claim && !is_own(filter)).cloned());
        Some([member.filters.iter().map(|own| own.filter.clone()).collect(), others])
    }

    /// Returns whether the consumer on a connection broadcasts.
    pub fn is_broadcasting(&self, connection: u64, group: &str) -> bool {
        self.inner.lock().is_broadcasting(connection, group)
    }

    /// Records the filter with which a client behind a proxy pops a topic. SDKs report a new one only minutes later, and
    /// are not registered while their telemetry stream is down.
    ///
    /// # Errors
    /// There is no room for it.
    pub fn on_proxied_pop(
        &self,
        client: &str,
        group: &str,
        topic: &str,
        text: FilterText<'_>,
    ) -> Result<(), ResponseError> {
        let digest = text.digest();
        let mut proxied = self.proxied.lock();
        let (table, numbers) = proxied.consumers_and_numbers_of(client);

        let mut is_member = false;
        if let Some(consumers) = table.consumers.get_mut(group) {
            for number in numbers {
                let Some(member) = consumers.members.get_mut(&number) else { continue };
                is_member = true;
                if member.filter(topic).is_some_and(|own| own.filter.is_claim && own.filter.digest == digest)
                {
                    continue;
                }

                let filter =
                    consumers.filters.share_one(&self.proxied_budget, &subscription(topic, text), true)?;
                member.set_filter(&mut consumers.filters, OwnFilter { filter, version: 0 });
            }
        }

        if !is_member {
            let known = table.claims(group, topic).find(|filter| filter.digest == digest).cloned();
            let create = || Filter::new(&self.proxied_budget, subscription(topic, text), true);
            table.linger(group, known.map_or_else(create, Ok)?, Instant::now() + RECONNECT_TIME);
        }
        Ok(())
    }

    /// Records a filter that a member has reported before its next heartbeat.
    ///
    /// # Errors
    /// There is no room for it.
    pub fn on_reported(
        &self,
        connection: u64,
        group: &str,
        data: &SubscriptionData,
    ) -> Result<(), ResponseError> {
        let mut inner = self.inner.lock();
        let Some(consumers) = inner.consumers.get_mut(group) else { return Ok(()) };
        let Some(member) = consumers.members.get_mut(&connection) else { return Ok(()) };

        let filter = consumers.filters.share_one(&self.budget, data, !member.is_broadcasting)?;
        member.set_filter(&mut consumers.filters, OwnFilter { filter, version: data.sub_version });
        Ok(())
    }

    /// Lets a filter count until its consumer has had time to connect to this broker.
    pub fn expect_filter(&self, group: &str, topic: &str, text: FilterText<'_>, until: Instant) {
        // Not the budget of heartbeats, which a new master must not reject because of groups that have long stopped.
        if let Ok(filter) = Filter::new(&self.proxied_budget, subscription(topic, text), true) {
            self.inner.lock().linger(group, filter, until);
        }
    }
}

impl Inner {
    fn is_broadcasting(&self, connection: u64, group: &str) -> bool {
        let member = self.consumers.get(group).and_then(|consumers| consumers.members.get(&connection));
        member.is_some_and(|member| member.is_broadcasting)
    }

    fn claims<'a>(&'a self, group: &str, topic: &'a str) -> impl Iterator<Item = &'a Arc<Filter>> + use<'a> {
        let in_use = self
            .consumers
            .get(group)
            .into_iter()
            .flat_map(move |consumers| consumers.filters.of_topic(topic));
        let lingering = self.lingering(group).filter(move |filter| filter.data.topic == topic);
        in_use.filter(|filter| filter.is_claim).chain(lingering)
    }

    fn lingering<'a>(&'a self, group: &str) -> impl Iterator<Item = &'a Arc<Filter>> + use<'a> {
        let filters = self.lingering.get(group).into_iter().flatten();
        filters.filter(|(_, until)| Instant::now() < *until).map(|(filter, _)| filter)
    }

    /// Keeps the filters of a member whose connection has closed, where the group has others.
    pub(super) fn on_disconnected(&mut self, group: &str, connection: u64, now: Instant) {
        let member = self.consumers.get(group).and_then(|consumers| consumers.members.get(&connection));
        let has_rival =
            |own: &Filter| self.claims(group, &own.data.topic).any(|other| other.digest != own.digest);
        let filters = member.into_iter().flat_map(|member| &member.filters).map(|own| &own.filter);

        for filter in Vec::from_iter(filters.filter(|filter| filter.is_claim && has_rival(filter)).cloned()) {
            self.linger(group, filter, now + RECONNECT_TIME);
        }
    }

    fn linger(&mut self, group: &str, filter: Arc<Filter>, until: Instant) {
        let filters = self.lingering.entry(group.to_owned()).or_default();
        let is_same = |known: &Filter| known.digest == filter.digest && known.data.topic == filter.data.topic;

        match filters.iter_mut().find(|(known, _)| is_same(known)) {
            Some((_, known_until)) => *known_until = until.max(*known_until),
            None => filters.push((filter, until)),
        }
    }

    pub(super) fn expire_filters(&mut self, now: Instant) {
        self.lingering.retain(|_, filters| {
            filters.retain(|(_, until)| now < *until);
            !filters.is_empty()
        });
    }
}
