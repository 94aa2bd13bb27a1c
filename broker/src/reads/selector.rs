//! Message selectors of consumers: tags, or an SQL92 expression over properties. Compiled expressions are cached.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use protocol::codes::ResponseCode;

use super::tags::TagFilter;
use crate::connection::error::ResponseError;
use crate::filter::Program;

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

/// Cache of compiled SQL92 expressions.
pub struct Expressions {
    /// Whether SQL92 expressions are accepted (`enablePropertyFilter`).
    enabled: bool,
    compiled: Mutex<HashMap<Box<str>, Arc<Program>>>,
    /// Requests rejected since startup because of their expression.
    pub rejected: AtomicU64,
}

impl Expressions {
    /// Creates an empty cache. Unless it is `enabled`, consumers can filter only by tag.
    pub fn new(enabled: bool) -> Expressions {
        Expressions { enabled, compiled: Mutex::default(), rejected: AtomicU64::new(0) }
    }

    /// Returns an expression, compiled if it is new.
    fn get(&self, text: &str) -> Result<Arc<Program>, ResponseError> {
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
        Some("SQL92") if expressions.enabled => {
            Ok(Selector { tags: TagFilter::All, expression: Some(expressions.get(expression)?) })
        }
        Some(other) => {
            expressions.rejected.fetch_add(1, Ordering::Relaxed);
            let remark = format!("The broker does not support consumer to filter message by {other}");
            Err(ResponseError::failed(remark))
        }
    }
}

fn parse_error(reason: impl std::fmt::Display) -> ResponseError {
    let remark = format!("parse the consumer's subscription failed: {reason}");
    ResponseError::new(ResponseCode::SUBSCRIPTION_PARSE_FAILED, remark)
}
