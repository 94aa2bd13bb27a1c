//! The messages that a consumer must leave to other members of its group, as during a rolling deploy: its own filter
//! rejects them, and another member's selects them. A read ends before such a message, because the group has one offset
//! per queue.

use std::sync::Arc;
use std::time::Duration;

use protocol::message::Record;
use protocol::names::is_group_topic;
use protocol::properties::{self, names};

use super::selector::{self, Expressions, Selector};
use crate::catalog::state::Catalog;
use crate::catalog::tables::clients::filters::Filter;

/// How soon a read that has ended before such a message is repeated. Nothing wakes it when a member leaves.
pub const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Beyond this many other filters, a consumer passes no message at all. That bounds the work of a read.
const MAX_EVALUATED: usize = 64;

/// The consumer that reads a queue.
#[derive(Clone, Copy)]
pub struct Consumer<'a> {
    pub connection: u64,
    pub group: &'a str,
}

/// The filters that decide. Each applies to the retries of one topic, or else to all messages of the queue.
pub struct Reserved {
    own: Vec<(Option<String>, Selector)>,
    others: Vec<(Option<String>, Selector)>,
    /// Whether its retries may name any topic, as those of a consumer of dead letters do.
    has_any_origin: bool,
}

impl Reserved {
    /// Returns what is reserved in a topic, or `None` if no other filter is in use. `own_digest` identifies `own`.
    pub fn in_topic(
        catalog: &Catalog,
        expressions: &Expressions,
        consumer: Consumer<'_>,
        topic: &str,
        own: &Selector,
        own_digest: u64,
    ) -> Option<Reserved> {
        let others = catalog.clients.other_filters(consumer.connection, consumer.group, topic, own_digest);
        let others = match others.len() {
            0 => return None,
            1..=MAX_EVALUATED => others.iter().map(|filter| (None, compile(expressions, filter))).collect(),
            _ => vec![(None, Selector::ALL)],
        };
        Some(Reserved { own: vec![(None, own.clone())], others, has_any_origin: true })
    }

    /// Returns what is reserved in a group's retry topic. Clients pass every retry to their listener, whatever its topic
    /// and tag. So one of a topic that the consumer does not subscribe to is reserved even if no other consumer does.
    pub fn in_retries(
        catalog: &Catalog,
        expressions: &Expressions,
        consumer: Consumer<'_>,
        retry_topic: &str,
        version: Option<i64>,
    ) -> Option<Reserved> {
        let Consumer { connection, group } = consumer;
        let Some([own, others]) =
            catalog.clients.filters_for_retries(connection, group, retry_topic, version)
        else {
            let is_unknown = version.is_some() && catalog.clients.client_id_on(connection, group).is_none();
            return is_unknown.then(Reserved::everything);
        };

        let is_exact = others.len() <= MAX_EVALUATED;
        let has_any_origin =
            own.iter().any(|it| is_group_topic(&it.data.topic) && it.data.topic != retry_topic);

        let with_topic =
            |filter: &Arc<Filter>| (Some(filter.data.topic.clone()), compile(expressions, filter));
        Some(Reserved {
            has_any_origin,
            own: own.iter().map(with_topic).collect(),
            others: if is_exact {
                others.iter().map(with_topic).collect()
            } else {
                vec![(None, Selector::ALL)]
            },
        })
    }

    /// Returns what is reserved for a consumer whose other subscriptions are not known yet.
    fn everything() -> Reserved {
        Reserved { own: Vec::new(), others: vec![(None, Selector::ALL)], has_any_origin: true }
    }

    pub fn contains(&self, record: &Record<'_>) -> bool {
        let origin = properties::get(record.properties, names::RETRY_TOPIC).filter(|topic| !topic.is_empty());
        let applies = |topic: &Option<String>| topic.is_none() || topic.as_deref() == origin;
        let selects =
            |(topic, selector): &(Option<String>, Selector)| applies(topic) && selector.matches(record);

        let is_foreign =
            !self.has_any_origin && origin.is_some() && !self.own.iter().any(|(topic, _)| applies(topic));
        is_foreign || (!self.own.iter().any(selects) && self.others.iter().any(selects))
    }
}

/// Nobody knows what the author of a rejected filter wants, so it counts as selecting everything.
fn compile(expressions: &Expressions, filter: &Filter) -> Selector {
    let text = filter.text();
    selector::read(expressions, Some(text.kind), text.expression).unwrap_or(Selector::ALL)
}
