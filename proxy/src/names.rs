//! The topics, groups and filters that a client may name. Pure. As in Java's proxy, a resource's namespace is ignored.

use protocol::names::{self, AUTO_CREATE_TOPIC, BENCHMARK_TOPIC, MAX_GROUP, NOT_SENDABLE, TRACE_TOPIC};

use crate::refusal::{Refusal, require};
use crate::v2::{FilterExpression, FilterType, Resource};

/// Bytes of a lite topic's name.
pub const MAX_LITE_TOPIC: usize = 64;
const ALLOWED: &str = "letters, digits or characters of %|-_";

pub fn topic(resource: &Option<Resource>) -> Result<&str, Refusal> {
    topic_name(resource.as_ref().map_or("", |resource| &resource.name))
}

pub fn topic_name(name: &str) -> Result<&str, Refusal> {
    let longest = names::longest_topic(name);
    require!(is_legal(name, longest), IllegalTopic, "topic \"{name:.300}\" must be 1 to {longest} {ALLOWED}");
    let is_system = name.starts_with("rmq_sys_")
        || NOT_SENDABLE.contains(&name)
        || [AUTO_CREATE_TOPIC, BENCHMARK_TOPIC, TRACE_TOPIC].contains(&name);
    require!(!is_system, IllegalTopic, "cannot access system topic {name}");
    Ok(name)
}

pub fn group(resource: &Option<Resource>) -> Result<&str, Refusal> {
    let name = resource.as_ref().map_or("", |resource| &resource.name);
    require!(
        is_legal(name, MAX_GROUP),
        IllegalConsumerGroup,
        "group \"{name:.300}\" must be 1 to {MAX_GROUP} {ALLOWED}"
    );
    require!(!name.starts_with("CID_RMQ_SYS_"), IllegalConsumerGroup, "cannot use system group {name}");
    Ok(name)
}

pub fn lite_topic(name: &str) -> Result<&str, Refusal> {
    require!(
        is_legal(name, MAX_LITE_TOPIC) && !name.contains(['%', '|']),
        IllegalLiteTopic,
        "lite topic \"{name:.100}\" must be 1 to {MAX_LITE_TOPIC} letters, digits, - or _"
    );
    Ok(name)
}

fn is_legal(name: &str, longest: usize) -> bool {
    (1..=longest).contains(&name.len()) && names::illegal_character(name).is_none()
}

/// A filter in the broker's words.
pub struct Filter {
    /// `TAG` or `SQL92`.
    pub kind: &'static str,
    pub expression: String,
}

impl Filter {
    /// SQL is checked by the broker.
    pub fn read(given: Option<FilterExpression>) -> Result<Filter, Refusal> {
        let given = given.unwrap_or_default();
        let filter = match (given.r#type(), given.expression.as_str()) {
            (FilterType::Sql, _) => Filter { kind: "SQL92", expression: given.expression },
            (_, "") => Filter { kind: "TAG", expression: "*".to_owned() },
            _ => Filter { kind: "TAG", expression: given.expression },
        };
        require!(
            filter.tags().is_none_or(|mut tags| tags.next().is_some()),
            IllegalFilterExpression,
            "the filter names no tag; use * or tags joined by ||"
        );
        Ok(filter)
    }

    /// Brokers compare only the hashes of tags.
    pub fn admits(&self, tag: Option<&str>) -> bool {
        self.tags().is_none_or(|mut tags| tags.any(|wanted| Some(wanted) == tag))
    }

    fn tags(&self) -> Option<impl Iterator<Item = &str>> {
        let tags = self.expression.split("||").map(str::trim).filter(|tag| !tag.is_empty());
        (self.kind == "TAG" && self.expression.trim() != "*").then_some(tags)
    }
}
