//! Dispatches the requests of gateways and tools to their handlers.

use std::sync::Arc;

use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::mqtt::{SESSIONS_OF_FIELD, Truncations};

use super::state::State;
use super::{MqttContext, backlog, lease, queries, read, write};
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::messaging::response::HandlerResult;

/// Handles one of the requests of [`protocol::mqtt`].
///
/// # Errors
/// The body is malformed, or the journal cannot be read or written.
pub fn dispatch(
    context: &Arc<MqttContext>,
    code: RequestCode,
    frame: &FrameView<'_>,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let body = frame.body;
    let mqtt = &context.mqtt;
    match code {
        RequestCode::MQTT_WRITE => {
            let (header, entries) = decode(body)?;
            write::write(context, header, entries)
        }
        RequestCode::MQTT_READ => read::read(context, decode(body)?),
        RequestCode::MQTT_LEASE => lease::renew(context, &decode(body)?),
        RequestCode::MQTT_RETAINED => queries::retained(context, &decode(body)?, may_block),
        RequestCode::MQTT_FETCH => queries::fetch(context, decode(body)?, may_block),
        RequestCode::MQTT_DELETE => write::delete(context, &decode(body)?),
        RequestCode::MQTT_GET_SESSION => {
            let key = decode(body)?;
            mqtt.query(context, |state| state.find(&key).map(|(_, session)| session.state.clone()))
        }
        RequestCode::MQTT_LIST_SESSIONS => {
            let request = decode(body)?;
            mqtt.query(context, |state| queries::sessions(state, &request))
        }
        RequestCode::MQTT_BACKLOG => {
            let name: String = decode(body)?;
            let truncations = Truncations::parse(frame.header.ext.get(Truncations::FIELD).as_deref())
                .ok_or_else(|| {
                    ResponseError::invalid("the field truncations is not a list of TIME:OFFSET")
                })?;

            let cursors = |state: &State| backlog::of_named_topics(state, &name, &truncations);
            blocking(|| match frame.header.ext.get(SESSIONS_OF_FIELD) {
                None => mqtt.query(context, |state| backlog::listed(cursors(state))),
                Some(entry) => mqtt.query(context, |state| {
                    let wanted = cursors(state).into_iter().filter(|cursor| *cursor.topic == *entry);
                    Vec::from_iter(wanted.map(|cursor| (cursor.from, cursor.session)))
                }),
            })
        }
        RequestCode::MQTT_STATUS => mqtt.query(context, queries::status),
        other => Err(ResponseError::not_supported(other.name())),
    }
}

fn decode<T: Binary>(body: &[u8]) -> Result<T, ResponseError> {
    T::from_bytes(body).map_err(|e| ResponseError::failed(format_args!("read the request's body: {e}")))
}
