//! Dispatches the requests of gateways and tools to their handlers.

use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::mqtt::Truncations;

use super::{lease, queries, read, write};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::connection::error::ResponseError;
use crate::connection::response::HandlerResult;

/// Handles one of the requests of [`protocol::mqtt`].
///
/// # Errors
/// The body is malformed, or the journal cannot be read or written.
pub fn dispatch(
    broker: &Broker,
    code: RequestCode,
    frame: &FrameView<'_>,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let body = frame.body;
    let mqtt = &broker.mqtt;
    match code {
        RequestCode::MQTT_WRITE => {
            let (header, entries) = decode(body)?;
            write::write(broker, header, entries)
        }
        RequestCode::MQTT_READ => read::read(broker, decode(body)?),
        RequestCode::MQTT_LEASE => lease::renew(broker, &decode(body)?),
        RequestCode::MQTT_RETAINED => queries::retained(broker, &decode(body)?, may_block),
        RequestCode::MQTT_FETCH => queries::fetch(broker, decode(body)?, may_block),
        RequestCode::MQTT_DELETE => write::delete(broker, &decode(body)?),
        RequestCode::MQTT_GET_SESSION => {
            let key = decode(body)?;
            mqtt.query(broker, |state| state.find(&key).map(|(_, session)| session.state.clone()))
        }
        RequestCode::MQTT_LIST_SESSIONS => {
            let request = decode(body)?;
            mqtt.query(broker, |state| queries::sessions(state, &request))
        }
        RequestCode::MQTT_BACKLOG => {
            let name: String = decode(body)?;
            let truncations = Truncations::parse(frame.header.ext.get(Truncations::FIELD).as_deref())
                .ok_or_else(|| {
                    ResponseError::invalid("the field truncations is not a list of TIME:OFFSET")
                })?;
            blocking(|| mqtt.query(broker, |state| queries::backlog(state, &name, &truncations)))
        }
        RequestCode::MQTT_STATUS => mqtt.query(broker, queries::status),
        other => Err(ResponseError::not_supported(other.name())),
    }
}

fn decode<T: Binary>(body: &[u8]) -> Result<T, ResponseError> {
    T::from_bytes(body).map_err(|e| ResponseError::failed(format_args!("read the request's body: {e}")))
}
