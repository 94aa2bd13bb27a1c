//! Validates an attach and maps its source or target to topics and consumer groups. No I/O.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use protocol::names::{self, DLQ_PREFIX, MAX_GROUP, NOT_SENDABLE, RETRY_PREFIX};

use super::error::{Condition, Error, ensure};
use super::selector::Selector;
use super::value::{Value, code};

#[derive(Debug, PartialEq)]
pub enum Terminus {
    /// A sending link. Without a topic, each message names its own.
    Producer(Option<String>),
    Coordinator,
    Consumer(Subscription),
    /// A lookup of the existing durable subscription with this group. JMS uses it to unsubscribe.
    Lookup(String),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Subscription {
    pub kind: Kind,
    pub topic: String,
    /// Empty if it is [`Kind::Private`].
    pub group: String,
    pub selector: Selector,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Queue,
    /// A non-durable, unshared topic subscription. It has no consumer group.
    Private,
    Shared,
    Durable,
    SharedDurable,
}

impl Kind {
    pub fn is_durable(self) -> bool {
        matches!(self, Kind::Durable | Kind::SharedDurable)
    }
}

impl Terminus {
    pub fn read(attach: Value<'_>, client_id: &str) -> Result<Terminus, Error> {
        let [name, _, is_receiver, _, _, source, target, .., desired] = attach.fields::<13>();
        // The link names of one subscription differ only after a `|`.
        let name = name.text().and_then(|name| name.split('|').next()).unwrap_or("");
        let group = |prefix: &str, capabilities: Value<'_>| match capabilities.has("global") {
            true => group(prefix, &escape(name)),
            false => group(prefix, &format!("{}%%{}", escape(client_id), escape(name))),
        };
        match (is_receiver.is_true(), source.descriptor, target.descriptor) {
            (true, Some(code::SOURCE), _) => read_source(source, group).map(Terminus::Consumer),
            (true, ..) => group("durable", desired).map(Terminus::Lookup),
            (false, _, Some(code::TARGET)) => address(target).map(Terminus::Producer),
            (false, _, Some(code::COORDINATOR)) => Ok(Terminus::Coordinator),
            (false, ..) => Err(Condition::InvalidField.error("a sender needs a target")),
        }
    }
}

/// Returns the topic for an address. Dots are common in JMS names but illegal in topics, so they become `%`.
pub fn topic_of(address: &str) -> Result<String, Error> {
    let topic = address.replace('.', "%");
    let max_len = names::max_topic_len(&topic);
    ensure!(
        frontend::names::is_legal(&topic, max_len),
        NotFound,
        "\"{address:.130}\" is not a destination: use 1 to {max_len} letters, digits or . _ - % |; wildcards are not supported"
    );
    ensure!(
        !topic.starts_with(RETRY_PREFIX)
            && !topic.starts_with("rmq_sys_")
            && !NOT_SENDABLE.contains(&&*topic),
        NotAllowed,
        "topic {topic} is for the brokers' own use"
    );
    Ok(topic)
}

pub fn address_of(topic: &str) -> String {
    if topic.starts_with(DLQ_PREFIX) { topic.to_owned() } else { topic.replace('%', ".") }
}

fn address(terminus: Value<'_>) -> Result<Option<String>, Error> {
    let [address, _, _, _, dynamic] = terminus.fields();
    ensure!(
        !dynamic.is_true(),
        NotImplemented,
        "temporary destinations are not supported: use a topic with a selector on JMSCorrelationID"
    );
    address.text().map(topic_of).transpose()
}

fn read_source(
    source: Value<'_>,
    named: impl Fn(&str, Value<'_>) -> Result<String, Error>,
) -> Result<Subscription, Error> {
    let [_, durable, _, _, _, _, distribution, filters, _, _, capabilities] = source.fields();
    let topic = address(source)?.ok_or_else(|| Condition::InvalidField.error("a source needs an address"))?;
    let selector = read_filters(filters)?;
    let (kind, group) = match (
        capabilities.has("topic"),
        durable.uint() > Some(0),
        capabilities.has("shared"),
    ) {
        (false, ..) => {
            ensure!(
                !distribution.has("copy"),
                NotImplemented,
                "queue browsers are not supported: use the console"
            );
            ensure!(
                selector.text().is_empty(),
                NotImplemented,
                "selectors on queues are not supported, because skipped messages would be lost to the other consumers: \
                 use a shared durable subscription for each selector"
            );
            (Kind::Queue, group("queue", &topic)?)
        }
        (true, false, false) => (Kind::Private, String::new()),
        (true, false, true) => (Kind::Shared, named("shared", capabilities)?),
        (true, true, false) => (Kind::Durable, named("durable", capabilities)?),
        (true, true, true) => (Kind::SharedDurable, named("durable", capabilities)?),
    };
    Ok(Subscription { kind, topic, group, selector })
}

fn read_filters(filters: Value<'_>) -> Result<Selector, Error> {
    let mut selector = None;
    for (name, filter) in filters.entries().filter(|(_, filter)| !filter.is_null()) {
        ensure!(
            filter.descriptor != Some(code::NO_LOCAL),
            NotImplemented,
            "noLocal is not supported: set a property and exclude it with a selector"
        );
        ensure!(
            filter.descriptor == Some(code::SELECTOR) && filter.text().is_some() && selector.is_none(),
            NotImplemented,
            "filter {name:.100} is not supported: use one JMS selector"
        );
        selector = filter.text();
    }
    Selector::parse(selector.unwrap_or(""))
}

fn group(prefix: &str, name: &str) -> Result<String, Error> {
    let group = format!("jms-{prefix}-{name}");
    ensure!(
        group.len() <= MAX_GROUP,
        InvalidField,
        "group {group:.100}... has more than {MAX_GROUP} bytes: use shorter names"
    );
    Ok(group)
}

/// Percent-encodes, so that different names never share a group.
fn escape(name: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
    utf8_percent_encode(name, ESCAPED).to_string()
}
