//! Message selectors of consumers: tags, or an SQL92 expression over properties. Compiled expressions are cached.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use protocol::codes::ResponseCode;

use super::filter::Program;
use super::tags::TagFilter;
use crate::broker::Broker;
use crate::refusal::Refusal;

/// Maximum number of cached expressions.
const MAX_CACHED: usize = 1_000;

/// A consumer's message filter.
#[derive(Debug, Clone)]
pub struct Selector {
    /// Filter on the tag hash in the queue index.
    pub tags: TagFilter,
    /// Filter on properties, applied to messages that pass `tags`.
    pub expression: Option<Arc<Program>>,
}

/// The expressions that consumers use.
#[derive(Default)]
/// Cache of compiled SQL92 expressions.
pub struct Expressions {
    compiled: Mutex<HashMap<Box<str>, Arc<Program>>>,
    /// Requests rejected since startup because of their expression.
    pub rejected: AtomicU64,
}

impl Expressions {
    /// Returns an expression, compiled if it is new.
    fn get(&self, text: &str) -> Result<Arc<Program>, Refusal> {
        if let Some(known) = self.compiled.lock().get(text) {
            return Ok(known.clone());
        }
        let program = Arc::new(Program::compile(text).map_err(|reason| {
            self.rejected.fetch_add(1, Ordering::Relaxed);
            parse_error(reason)
        })?);
        let mut cache = self.compiled.lock();
        if cache.len() >= MAX_CACHED {
            // Expressions in use are recompiled on their next pull.
            cache.clear();
        }
        cache.insert(text.into(), program.clone());
        Ok(program)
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
            Ok(Selector { tags, expression: None })
        }
        Some("SQL92") if broker.config.property_filter => {
            Ok(Selector { tags: TagFilter::All, expression: Some(broker.expressions.get(expression)?) })
        }
        Some(other) => {
            broker.expressions.refused.fetch_add(1, Ordering::Relaxed);
            let remark = format!("The broker does not support consumer to filter message by {other}");
            Err(Refusal::new(ResponseCode::SYSTEM_ERROR, remark))
        }
    }
}

fn parse_error(reason: impl std::fmt::Display) -> ResponseError {
    let remark = format!("parse the consumer's subscription failed: {reason}");
    ResponseError::new(ResponseCode::SUBSCRIPTION_PARSE_FAILED, remark)
}
