//! Requests for the MQTT state of one master.

use protocol::binary::Binary;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::mqtt::{Read, ReadFrom, SESSIONS_OF_FIELD, SessionKey, Status, Truncations};
use protocol::requests::{Fields, NoFields};
use remoting::{Client, Response};

use crate::broker::TIMEOUT;
use crate::error::{Call, RequestError, none_on};

/// The requests whose responses are only shown to administrators.
const DISPLAY_ONLY: [RequestCode; 4] = [
    RequestCode::MQTT_STATUS,
    RequestCode::MQTT_LIST_SESSIONS,
    RequestCode::MQTT_GET_SESSION,
    RequestCode::MQTT_RETAINED,
];

/// Returns the counts of one master, or `None` if it is a Java broker.
pub async fn status(client: &Client) -> Result<Option<Status>, RequestError> {
    let call = Call { client, code: RequestCode::MQTT_STATUS, timeout: TIMEOUT };
    none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, binary(call, &[]).await)
}

/// Returns, for each topic that stored subscriptions name, where the slowest of their sessions will read in the log of
/// `broker_name`, which has these truncations. It is empty unless `client` is the master of the home group.
pub async fn backlog(
    client: &Client,
    broker_name: &str,
    truncations: &Truncations,
) -> Result<protocol::mqtt::Backlog, RequestError> {
    let call = Call { client, code: RequestCode::MQTT_BACKLOG, timeout: TIMEOUT };
    let response = call.send(truncations, &broker_name.to_owned().to_bytes()).await?;
    Ok(none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, decode(&call, response))?.unwrap_or_default())
}

/// Returns the slowest sessions of one entry of a [`backlog`], with their places.
pub async fn slowest_sessions(
    client: &Client,
    broker_name: &str,
    truncations: &Truncations,
    entry: &str,
) -> Result<Vec<(ReadFrom, SessionKey)>, RequestError> {
    let call = Call { client, code: RequestCode::MQTT_BACKLOG, timeout: TIMEOUT };
    let fields = [(Truncations::FIELD, &*truncations.to_string()), (SESSIONS_OF_FIELD, entry)];
    decode(&call, call.send(&Fields(&fields), &broker_name.to_owned().to_bytes()).await?)
}

/// Returns where a master's log may have lost its end. Brokers without MQTT report nothing.
pub async fn truncations(client: &Client) -> Result<Truncations, RequestError> {
    let call = Call { client, code: RequestCode::MQTT_READ, timeout: TIMEOUT };
    let response = call.send_checked(&NoFields, &Read::without_topics(ReadFrom::End).to_bytes()).await;
    let response = none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, response)?;

    let field = response.as_ref().and_then(|response| response.field(Truncations::FIELD));
    Truncations::parse(field.as_deref()).ok_or_else(|| call.unreadable("the field truncations is malformed"))
}

/// Reads records from a master's log, as a gateway does.
pub async fn read(client: &Client, read: &Read) -> Result<protocol::mqtt::ReadResult, RequestError> {
    binary(Call { client, code: RequestCode::MQTT_READ, timeout: TIMEOUT }, &read.to_bytes()).await
}

/// Sends a request, and decodes the binary body of its response.
pub async fn binary<T: Binary>(call: Call<'_>, body: &[u8]) -> Result<T, RequestError> {
    decode(&call, call.send(&NoFields, body).await?)
}

fn decode<T: Binary>(call: &Call<'_>, response: Response) -> Result<T, RequestError> {
    // A master reports whether the state that it returns is durable. Administrators need to see it either way, most of
    // all while a slave is down.
    let is_usable = match response.code {
        ResponseCode::FLUSH_SLAVE_TIMEOUT | ResponseCode::FLUSH_DISK_TIMEOUT => {
            DISPLAY_ONLY.contains(&call.code)
        }
        code => code == ResponseCode::SUCCESS,
    };
    if !is_usable {
        return Err(call.rejected(response));
    }
    T::from_bytes(&response.body).map_err(|error| call.unreadable(error))
}
