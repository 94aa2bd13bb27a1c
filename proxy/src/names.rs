//! Validation of the topics, groups and filters in client requests. No I/O. As in Java's proxy, a resource's namespace
//! is ignored.

pub use frontend::names::topic_name;
use frontend::names::{group_name, is_legal};
use protocol::properties::{self, names};

use crate::error::{Result, require};
use crate::v2::{FilterExpression, FilterType, Resource};

/// Maximum size in bytes of a lite topic's name.
pub const MAX_LITE_TOPIC: usize = 64;

pub fn topic(resource: &Option<Resource>) -> Result<&str> {
    topic_name(resource.as_ref().map_or("", |resource| &resource.name))
}

pub fn group(resource: &Option<Resource>) -> Result<&str> {
    group_name(resource.as_ref().map_or("", |resource| &resource.name))
}

pub fn lite_topic(name: &str) -> Result<&str> {
    require!(
        is_legal(name, MAX_LITE_TOPIC) && !name.contains(['%', '|']),
        IllegalLiteTopic,
        "lite topic \"{name:.100}\" must be 1 to {MAX_LITE_TOPIC} letters, digits, - or _"
    );
    Ok(name)
}

/// A filter expression in the broker's format.
pub struct Filter {
    /// `TAG` or `SQL92`.
    pub kind: &'static str,
    pub expression: String,
}

impl Filter {
    /// Converts and validates a filter. SQL expressions are validated by the broker.
    pub fn read(given: Option<FilterExpression>) -> Result<Filter> {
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

    /// Returns whether the tag in a record's properties passes the filter. Needed because brokers compare only hashes.
    pub fn matches_tag(&self, properties: &str) -> bool {
        let Some(mut tags) = self.tags() else { return true };
        properties::get(properties, names::TAGS).is_some_and(|tag| tags.any(|wanted| wanted == tag))
    }

    fn tags(&self) -> Option<impl Iterator<Item = &str>> {
        let names_tags = self.kind == "TAG" && self.expression.trim() != "*";
        names_tags.then(|| self.expression.split("||").map(str::trim).filter(|tag| !tag.is_empty()))
    }
}
