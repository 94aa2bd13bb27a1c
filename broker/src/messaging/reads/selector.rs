//! Message selectors of consumers: tags, an SQL92 expression over properties, or an MQTT topic filter. Compiled
//! expressions are cached.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use protocol::codes::ResponseCode;
use protocol::message::Record;
use protocol::mqtt::names as mqtt;
use protocol::properties::{self, names};

use crate::base::budget::{Budget, Reservation};
use crate::base::error::ResponseError;
use crate::base::filter::Program;
use crate::base::tags::TagFilter;

/// Approximate memory of a compiled expression: a fixed part, and a part for each byte of its text.
const EXPRESSION_BYTES: usize = 512;
const BYTES_PER_TEXT_BYTE: usize = 16;
/// Number of compilations after which unused expressions are removed.
const MAX_UNUSED: u64 = 1_000;

/// A consumer's message filter.
#[derive(Debug, Clone)]
pub struct Selector {
    /// Filter on the tag hash in the queue index.
    pub tags: TagFilter,
    /// Filter on properties, applied to messages that pass `tags`.
    pub expression: Option<Arc<Expression>>,
}

impl Selector {
    /// Selects every message.
    pub const ALL: Selector = Selector { tags: TagFilter::All, expression: None };

    /// Returns whether it selects every message.
    #[inline]
    pub fn is_all(&self) -> bool {
        matches!(self, Selector { tags: TagFilter::All, expression: None })
    }

    /// Returns whether a record that has no index entry passes the filter.
    pub fn matches(&self, record: &Record<'_>) -> bool {
        let passes = |expression: &Arc<Expression>| expression.matches(record.properties);
        self.tags.matches(properties::tags_code(properties::get(record.properties, names::TAGS)))
            && self.expression.as_ref().is_none_or(passes)
    }
}

/// A filter on properties, charged to the tenant that used it first.
#[derive(Debug)]
pub struct Expression {
    condition: Condition,
    _reservation: Reservation,
}

#[derive(Debug)]
enum Condition {
    Sql(Program),
    /// The topic filter of a shared subscription.
    Mqtt(Box<str>),
}

impl Expression {
    /// Returns whether a record with these properties passes.
    pub fn matches(&self, stored: &str) -> bool {
        match &self.condition {
            Condition::Sql(program) => program.matches(properties::entries(stored)),
            Condition::Mqtt(filter) => match properties::get(stored, mqtt::property::NAME) {
                Some(name) => mqtt::matches(filter, name),
                // Such a message has the name of its topic, which the filter's first level has selected.
                None => !mqtt::has_root_wildcard(filter) && mqtt::matches(filter, mqtt::first_level(filter)),
            },
        }
    }
}

/// Cache of compiled SQL92 expressions.
pub struct Expressions {
    /// Whether SQL92 expressions are accepted (`enablePropertyFilter`).
    enabled: bool,
    budget: Budget,
    compilations: AtomicU64,
    compiled: Mutex<HashMap<Box<str>, Arc<Expression>>>,
    /// Requests rejected since startup because of their expression.
    pub rejected: AtomicU64,
}

impl Expressions {
    /// Creates an empty cache. Unless it is `enabled`, consumers can filter only by tag.
    pub fn new(enabled: bool, budget: Budget) -> Expressions {
        Expressions {
            enabled,
            budget,
            compilations: AtomicU64::new(0),
            compiled: Mutex::default(),
            rejected: AtomicU64::new(0),
        }
    }

    /// Removes the expressions that no request is using.
    pub fn remove_unused(&self) {
        self.compiled.lock().retain(|_, expression| Arc::strong_count(expression) > 1);
    }

    /// Returns an expression, compiled if it is new.
    fn get(&self, text: &str) -> Result<Arc<Expression>, ResponseError> {
        if let Some(known) = self.compiled.lock().get(text) {
            return Ok(known.clone());
        }

        let program = Program::compile(text).map_err(|reason| {
            self.rejected.fetch_add(1, Ordering::Relaxed);
            parse_error(reason)
        })?;

        if self.compilations.fetch_add(1, Ordering::Relaxed).is_multiple_of(MAX_UNUSED) {
            self.remove_unused();
        }

        let reservation = self.budget.reserve(EXPRESSION_BYTES + BYTES_PER_TEXT_BYTE * text.len())?;
        let expression =
            Arc::new(Expression { condition: Condition::Sql(program), _reservation: reservation });
        self.compiled.lock().insert(text.into(), expression.clone());
        Ok(expression)
    }
}

/// Parses an expression of the given type. The default type is tags.
pub fn read(
    expressions: &Expressions,
    kind: Option<&str>,
    expression: &str,
) -> Result<Selector, ResponseError> {
    match kind {
        None | Some("" | "TAG") => {
            let tags = TagFilter::parse(expression).ok_or_else(|| parse_error("it names no tag"))?;
            if tags != TagFilter::All {
                check_tags(expression)?;
            }
            Ok(Selector { tags, expression: None })
        }
        Some("SQL92") if expressions.enabled => {
            Ok(Selector { tags: TagFilter::All, expression: Some(expressions.get(expression)?) })
        }
        Some(mqtt::FILTER_TYPE) => {
            let _reservation = expressions.budget.reserve(expression.len())?;
            let expression = Expression { condition: Condition::Mqtt(expression.into()), _reservation };
            Ok(Selector { tags: TagFilter::All, expression: Some(Arc::new(expression)) })
        }
        Some(other) => {
            expressions.rejected.fetch_add(1, Ordering::Relaxed);
            let remark = format!("The broker does not support consumer to filter message by {other}");
            Err(ResponseError::failed(remark))
        }
    }
}

/// Rejects a filter whose author cannot have meant tags. It would skip the messages that they want.
fn check_tags(expression: &str) -> Result<(), ResponseError> {
    for tag in expression.split("||").map(str::trim) {
        // `type=order` and `new>paid` are plausible tags.
        let compares_number = tag.contains(['<', '>']) && tag.ends_with(|last: char| last.is_ascii_digit());
        let may_be_condition = compares_number || tag.contains([' ', '\'']);
        let remedy = if tag == "*" {
            "must stand alone"
        } else if tag.contains(" LIKE '") || (may_be_condition && Program::compile(tag).is_ok()) {
            "is a condition, not a tag; subscribe with an SQL92 selector, such as MessageSelector.bySql"
        } else if ["|", "&&", " OR ", " or "].iter().any(|separator| tag.contains(separator)) {
            "is not one tag; separate tags with ||"
        } else {
            continue;
        };
        return Err(parse_error(format!("`{tag:.80}` {remedy}")));
    }
    Ok(())
}

/// Returns the name of an expression type that [`read`] has accepted.
pub fn type_name(kind: Option<&str>) -> &'static str {
    ["SQL92", mqtt::FILTER_TYPE].into_iter().find(|name| kind == Some(name)).unwrap_or("TAG")
}

fn parse_error(reason: impl std::fmt::Display) -> ResponseError {
    let remark = format!("parse the consumer's subscription failed: {reason}");
    ResponseError::new(ResponseCode::SUBSCRIPTION_PARSE_FAILED, remark)
}
