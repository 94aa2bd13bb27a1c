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
const MOST: usize = 1_000;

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
    pub refused: AtomicU64,
}

impl Expressions {
    /// Returns an expression, compiled if it is new.
    fn get(&self, text: &str) -> Result<Arc<Program>, Refusal> {
        if let Some(known) = self.compiled.lock().get(text) {
            return Ok(known.clone());
        }
        let program = Arc::new(Program::compile(text).map_err(|why| {
            self.refused.fetch_add(1, Ordering::Relaxed);
            unreadable(why)
        })?);
        let mut kept = self.compiled.lock();
        if kept.len() >= MOST {
            // Expressions in use are recompiled on their next pull.
            kept.clear();
        }
        kept.insert(text.into(), program.clone());
        Ok(program)
    }
}

/// Reads an expression of a kind; none is tags.
pub fn read(broker: &Broker, kind: Option<&str>, expression: &str) -> Result<Selector, Refusal> {
    match kind {
        None | Some("" | "TAG") => {
            let tags = TagFilter::parse(expression).ok_or_else(|| unreadable("it names no tag"))?;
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

fn unreadable(why: impl std::fmt::Display) -> Refusal {
    let remark = format!("parse the consumer's subscription failed: {why}");
    Refusal::new(ResponseCode::SUBSCRIPTION_PARSE_FAILED, remark)
}
