//! LIST_CONSUMER_LAG (19110) and LIST_DEAD_LETTER_TOPICS (19114): what would otherwise take requests for each group.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use access::{Actions, Requirement};
use protocol::bodies::broker_stats::GROUP_FAILED_NUMS;
use protocol::bodies::group_lag::{DeadLetterTopic, GroupLag, GroupRates, Page, RecentCount, TopicLag};
use protocol::names::DLQ_PREFIX;
use protocol::requests::{ListPage, TopicName};
use serde::Serialize;
use serde_json::value::to_raw_value;

use crate::base::error::ResponseError;
use crate::base::offsets::key;
use crate::catalog::tables::groups::new_group;
use crate::messaging::consumption::backlog::{Backlog, TopicBacklog};
use crate::messaging::consumption::lag::{self, Progress};
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::request::Request;

/// A page ends after this much work, well before its client times out.
pub(super) const MAX_PAGE_TIME: Duration = Duration::from_secs(1);
/// A page ends with the item that brings it above this size.
pub(super) const MAX_PAGE_BYTES: usize = 6 << 20;

/// Lists the consumer groups that the user may query. Blocks on disk I/O.
pub fn groups(request: Request<'_>, r: &ListPage<'_>) -> Result<HandlerResult, ResponseError> {
    let broker = request.broker;
    let permissions = request.permissions()?;
    let has_rates = permissions.allow(Requirement::Cluster(Actions::GET));

    let mut names = BTreeSet::from_iter(r.group.as_deref().map(str::to_owned));
    if r.group.is_none() {
        names.extend(broker.groups.snapshot().0.iter().map(|config| config.group_name.clone()));
        names.extend(broker.offsets.groups());
    }

    page(names, r, |group| {
        if !permissions.allow(Requirement::group(group, Actions::GET)) {
            return Ok(None);
        }

        let mut lag = group_lag(broker, group);
        if r.group.is_none() {
            lag.stalls.truncate(1);
        }
        if has_rates && (r.group.is_some() || !lag.clients.is_empty() || lag.is_popping) {
            lag.rates = Some(rates(broker, &lag));
        }
        Ok(Some(lag))
    })
}

/// Lists the dead-letter topics that the user may query. Blocks on disk I/O.
pub fn dead_letter_topics(request: Request<'_>, r: &ListPage<'_>) -> Result<HandlerResult, ResponseError> {
    let broker = request.broker;
    let permissions = request.permissions()?;
    let topics = broker.topics.snapshot().topics;
    let names = topics.iter().map(|topic| &topic.topic_name).filter(|name| name.starts_with(DLQ_PREFIX));

    page(names.cloned().collect(), r, |topic| {
        if !permissions.allow(Requirement::topic(topic, Actions::GET)) {
            return Ok(None);
        }
        let stats = super::topics::stats(broker, &TopicName { topic: topic.into() })?;
        Ok(Some(DeadLetterTopic::of(topic, stats.value.offset_table.into_values())))
    })
}

/// Builds one page. `describe` returns `None` for a name that is denied.
fn page<T: Serialize>(
    names: BTreeSet<String>,
    r: &ListPage<'_>,
    describe: impl Fn(&str) -> Result<Option<T>, ResponseError>,
) -> Result<HandlerResult, ResponseError> {
    let started = Instant::now();
    let mut page = Page::default();
    let mut bytes = 0;

    for name in names.into_iter().filter(|name| Some(name.as_str()) > r.after.as_deref()) {
        let Some(item) = describe(&name)? else {
            page.denied += 1;
            continue;
        };
        let encoded = to_raw_value(&item).map_err(ResponseError::failed)?;
        bytes += encoded.get().len();
        page.items.push(encoded);

        if bytes > MAX_PAGE_BYTES || started.elapsed() > MAX_PAGE_TIME {
            page.next = Some(name);
            break;
        }
    }
    Ok(HandlerResult::bytes(serde_json::to_vec(&page).map_err(ResponseError::failed)?))
}

fn group_lag(broker: &Broker, group: &str) -> GroupLag {
    let config = broker.groups.get(group);
    let parent = config.as_ref().and_then(|config| config.lite_parent());
    let Backlog { connected, is_popping, topics, stalls } =
        Backlog::observe(&broker.consumption_context, group, Instant::now());

    let topic_lag = |TopicBacklog { topic, is_abandoned, queues }| {
        let (lag, oldest_ms) = match broker.lite.lag(group).filter(|_| parent == Some(&topic)) {
            Some(lite) => (lite.unread.max(lite.total), lite.oldest_ms),
            None => (
                queues.iter().map(Progress::lag).sum(),
                lag::oldest_store_time(broker, lag::next_messages(&queues, |at| at.oldest)),
            ),
        };
        let age_ms = oldest_ms.map(|ms| (broker.store.now_ms() - ms).max(0));
        TopicLag { topic, lag: lag as i64, age_ms, is_abandoned }
    };

    GroupLag {
        group: group.to_owned(),
        topics: topics.into_iter().map(topic_lag).collect(),
        has_only_offsets: config.is_none(),
        settings: config
            .as_ref()
            .map(|config| config.settings())
            .filter(|it| *it != new_group(group))
            .map(Box::new),
        model: connected.as_ref().map(|connected| connected.message_model),
        clients: connected.into_iter().flat_map(|it| it.connection_set).map(|it| it.client_id).collect(),
        is_popping,
        stalls,
        rates: None,
    }
}

fn rates(broker: &Broker, lag: &GroupLag) -> GroupRates {
    let count = |name, key: &str| broker.stats.get("", name, key).map(RecentCount::from).unwrap_or_default();

    let mut rates = GroupRates { failed: count(GROUP_FAILED_NUMS, &lag.group), ..GroupRates::default() };
    for topic in &lag.topics {
        rates.consumed += count("GROUP_GET_NUMS", &key(&topic.topic, &lag.group));
    }
    rates
}
