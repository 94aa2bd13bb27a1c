//! MQTT_WRITE (19060) and MQTT_DELETE (19068).

use protocol::mqtt::{Delete, Entry, MAX_ENTRIES, WriteHeader};

use super::change::Change;
use super::{journal, queries, when_durable};
use crate::broker::Broker;
use crate::connection::error::ResponseError;
use crate::connection::response::HandlerResult;
use crate::handlers::send_message::check_unflushed;

/// Maximum number of retained messages that one request deletes.
const MAX_DELETED: usize = 1000;

/// Applies a gateway's write. `brokerPermission` does not reject it: it pauses a broker group before a restart, so that
/// producers move to another, and MQTT has no other.
pub fn write(
    broker: &Broker,
    header: WriteHeader,
    entries: Vec<Entry>,
) -> Result<HandlerResult, ResponseError> {
    if entries.len() > MAX_ENTRIES {
        return Err(ResponseError::invalid(format!("a write has at most {MAX_ENTRIES} entries")));
    }
    if broker.is_stopping() {
        return Err(ResponseError::shutting_down());
    }
    check_unflushed(broker)?;

    let (generation, verdicts) = journal::commit(broker, |decision| decision.write(header, entries))?;
    Ok(when_durable(broker, generation, &verdicts.map_err(ResponseError::failed)?))
}

pub fn delete(broker: &Broker, request: &Delete) -> Result<HandlerResult, ResponseError> {
    let (generation, count) = journal::commit(broker, |decision| match request {
        Delete::Session { key } => u64::from(decision.delete_session(key)),
        Delete::Retained { filter } => {
            let candidates = queries::candidates(decision.state, Some(filter), "");
            let matching = candidates.filter(|(_, _, is_match)| *is_match).take(MAX_DELETED);
            let names: Vec<_> = matching.map(|(name, ..)| name.to_owned()).collect();
            names.into_iter().map(|name| decision.change(Change::RemoveRetained { name })).count() as u64
        }
    })?;
    Ok(when_durable(broker, generation, &count))
}
