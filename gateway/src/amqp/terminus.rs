//! Validates an attach and maps its source or target to topics and consumer groups. No I/O.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use protocol::names::{self, DLQ_PREFIX, MAX_GROUP, NOT_SENDABLE, RETRY_PREFIX};

use super::code;
use super::error::{Condition, Error, ensure};
use super::selector::Selector;
use super::value::Value;

/// Precedes the topic in the name of a queue's consumer group.
pub const QUEUE_GROUP_PREFIX: &str = "jms-queue-";
/// Precedes 128 random bits in hexadecimal in the address of a temporary destination. No topic has a colon in its name.
pub const TEMPORARY_PREFIX: &str = "temporary:";

#[derive(Debug, PartialEq)]
pub enum Terminus {
    /// A sending link. Without a topic, each message names its own.
    Producer(Option<String>),
    Coordinator,
    Consumer(Subscription),
    /// A durable source that never expires and is not marked as a queue or a topic. It is a subscription, unless that
    /// would make a consumer of an existing queue skip the backlog.
    Unmarked(Subscription),
    Temporary(TemporaryRequest),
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
    /// The address of a temporary destination, which its messages have as their tag.
    pub tag: Option<String>,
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

/// An attach that creates or reads a temporary destination.
#[derive(Debug, PartialEq)]
pub enum TemporaryRequest {
    /// A sender with a dynamic target, as JMS uses it. The destination lasts as long as the link.
    Create {
        is_topic: bool,
    },
    /// A receiver with a dynamic source, which is the only consumer of its destination.
    CreateAndConsume(Selector),
    Consume(String, Selector),
}

impl Kind {
    pub fn is_durable(self) -> bool {
        matches!(self, Kind::Durable | Kind::SharedDurable)
    }
}

impl Terminus {
    pub fn selector(&self) -> Option<&Selector> {
        use TemporaryRequest::{Consume, CreateAndConsume};
        match self {
            Terminus::Consumer(subscription) | Terminus::Unmarked(subscription) => {
                Some(&subscription.selector)
            }
            Terminus::Temporary(Consume(_, selector) | CreateAndConsume(selector)) => Some(selector),
            _ => None,
        }
    }

    pub fn read(attach: Value<'_>, client_id: &str) -> Result<Terminus, Error> {
        let [name, _, is_receiver, _, _, source, target, .., desired] = attach.fields::<13>();
        // The link names of one subscription differ only after a `|`.
        let name = name.text().and_then(|name| name.split('|').next()).unwrap_or("");
        let group = |prefix: &str, capabilities: Value<'_>| {
            if capabilities.has("global") {
                group(prefix, &escape(name))
            } else {
                group(prefix, &format!("{}%%{}", escape(client_id), escape(name)))
            }
        };
        match (is_receiver.is_true(), source.descriptor, target.descriptor) {
            (true, Some(code::SOURCE), _) => read_source(source, group),
            (true, ..) => group("durable", desired).map(Terminus::Lookup),
            (false, _, Some(code::TARGET)) if is_dynamic(target) => {
                let is_topic = target.fields::<7>()[6].has("temporary-topic");
                Ok(Terminus::Temporary(TemporaryRequest::Create { is_topic }))
            }
            (false, _, Some(code::TARGET)) => address(target).map(Terminus::Producer),
            (false, _, Some(code::COORDINATOR)) => Ok(Terminus::Coordinator),
            (false, ..) => Err(Condition::InvalidField.error("a sender needs a target")),
        }
    }
}

/// Returns the topic for an address. Dots are common in JMS names but illegal in topics, so they become `%`, as in MQTT
/// names. Other illegal characters are percent-encoded.
pub fn topic_of(address: &str) -> Result<String, Error> {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'%').remove(b'|');
    ensure!(
        !address.contains(['*', '>', '#', '+', ',']),
        NotFound,
        "\"{address:.130}\" is not a destination: wildcards and lists (* > # + ,) are not supported"
    );
    ensure!(
        !address.is_empty() && address.trim() == address && !address.contains(char::is_control),
        NotFound,
        "\"{address:.130}\" is not a destination: give a name without control characters or surrounding spaces"
    );
    let topic = utf8_percent_encode(&address.replace('.', "%"), ESCAPED).to_string();
    let max_len = names::max_topic_len(&topic);
    ensure!(
        topic.len() <= max_len,
        NotFound,
        "topic {topic:.130}... has more than {max_len} characters: use a shorter destination name"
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

pub fn is_temporary_address(address: &str) -> bool {
    let is_secret = |secret: &str| secret.len() == 32 && secret.bytes().all(|byte| byte.is_ascii_hexdigit());
    address.strip_prefix(TEMPORARY_PREFIX).is_some_and(is_secret)
}

pub fn address_of(topic: &str) -> String {
    if topic.starts_with(DLQ_PREFIX) { topic.to_owned() } else { topic.replace('%', ".") }
}

/// Returns whether the peer asks the gateway to create the destination and choose its address.
pub fn is_dynamic(terminus: Value<'_>) -> bool {
    terminus.fields::<5>()[4].is_true()
}

/// Returns the topic that messages to an address go to. The address of a temporary destination stands for itself.
pub fn target_of(address: &str) -> Result<String, Error> {
    if is_temporary_address(address) { Ok(address.to_owned()) } else { topic_of(address) }
}

/// Returns the consumer group of a queue.
pub fn queue_group(topic: &str) -> Result<String, Error> {
    group("queue", topic)
}

fn address(terminus: Value<'_>) -> Result<Option<String>, Error> {
    terminus.fields::<1>()[0].text().map(target_of).transpose()
}

fn read_source(
    source: Value<'_>,
    named: impl Fn(&str, Value<'_>) -> Result<String, Error>,
) -> Result<Terminus, Error> {
    let [_, durable, expiry, _, _, _, distribution, filters, _, _, capabilities] = source.fields();
    let (selector, is_durable) = (read_filters(filters)?, durable.uint() > Some(0));
    if is_dynamic(source) {
        return Ok(Terminus::Temporary(TemporaryRequest::CreateAndConsume(selector)));
    }
    let topic = address(source)?.ok_or_else(|| Condition::InvalidField.error("a source needs an address"))?;
    if is_temporary_address(&topic) {
        ensure!(
            !is_durable && !capabilities.has("shared") && !distribution.has("copy"),
            NotImplemented,
            "a temporary destination has no browsers, and no durable or shared subscriptions: use an ordinary consumer"
        );
        return Ok(Terminus::Temporary(TemporaryRequest::Consume(topic, selector)));
    }
    let is_unmarked =
        is_durable && expiry.has("never") && !capabilities.has("topic") && !capabilities.has("queue");
    let (kind, group) = match (
        capabilities.has("topic") || is_unmarked,
        is_durable,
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
                 use a temporary queue for replies, and otherwise a shared durable subscription for each selector"
            );
            (Kind::Queue, queue_group(&topic)?)
        }
        (true, false, false) => (Kind::Private, String::new()),
        (true, false, true) => (Kind::Shared, named("shared", capabilities)?),
        (true, true, false) => (Kind::Durable, named("durable", capabilities)?),
        (true, true, true) => (Kind::SharedDurable, named("durable", capabilities)?),
    };
    let subscription = Subscription { kind, topic, group, selector, tag: None };
    Ok(if is_unmarked { Terminus::Unmarked(subscription) } else { Terminus::Consumer(subscription) })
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
