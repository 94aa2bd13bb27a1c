//! MQTT_WRITE (19060) and MQTT_DELETE (19068).

use protocol::mqtt::{Delete, Entry, MAX_ENTRIES, WriteHeader};

use super::change::Change;
use super::{MqttContext, journal, queries, when_durable};
use crate::base::error::ResponseError;
use crate::log::writes::checks::check_unflushed;
use crate::messaging::response::HandlerResult;

/// Maximum number of retained messages that one request deletes.
const MAX_DELETED: usize = 1000;

/// Applies a gateway's write. `brokerPermission` does not reject it: it pauses a broker group before a restart, so that
/// producers move to another, and MQTT has no other.
pub fn write(
    context: &MqttContext,
    header: WriteHeader,
    entries: Vec<Entry>,
) -> Result<HandlerResult, ResponseError> {
    if entries.len() > MAX_ENTRIES {
        return Err(ResponseError::invalid(format!("a write has at most {MAX_ENTRIES} entries")));
    }
    if context.is_stopping() {
        return Err(ResponseError::shutting_down());
    }
    check_unflushed(context)?;

    let (generation, verdicts) = journal::commit(context, |decision| decision.write(header, entries))?;
    Ok(when_durable(context, generation, &verdicts.map_err(ResponseError::failed)?))
}

pub fn delete(context: &MqttContext, request: &Delete) -> Result<HandlerResult, ResponseError> {
    let (generation, count) = journal::commit(context, |decision| match request {
        Delete::Session { key } => u64::from(decision.delete_session(key)),
        Delete::Retained { filter } => {
            let candidates = queries::candidates(decision.state, Some(filter), "");
            let matching = candidates.filter(|(_, _, is_match)| *is_match).take(MAX_DELETED);
            let names: Vec<_> = matching.map(|(name, ..)| name.to_owned()).collect();
            names.into_iter().map(|name| decision.change(Change::RemoveRetained { name })).count() as u64
        }
    })?;
    Ok(when_durable(context, generation, &count))
}
