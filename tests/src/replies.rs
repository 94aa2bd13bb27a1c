//! Requester and responder side of request-reply messaging, as the Java client implements them.

use std::io;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;

use crate::connection::{Connection, Response};
use crate::pending_messages::message;

/// Sends a message that requests replies to `client`. An error response is returned as an error.
pub fn request(connection: &mut Connection, topic: &str, client: &str) -> io::Result<()> {
    let properties = properties(client);
    let fields = message(topic, "0", "1", &properties);
    expect(
        ResponseCode::SUCCESS,
        &connection.call(RequestCode::SEND_MESSAGE_V2, &Fields(&fields), b"request")?,
    )
}

/// Returns an error unless the response has the given code.
pub fn expect(code: ResponseCode, response: &Response) -> io::Result<()> {
    if response.code == code { Ok(()) } else { Err(io::Error::other(format!("{response:?}"))) }
}

/// Sends a reply for `client` without waiting for the broker's response.
pub fn reply(connection: &mut Connection, topic: &str, client: &str, body: &[u8]) -> io::Result<()> {
    let properties = properties(client) + "MSG_TYPE\u{1}reply\u{2}";
    connection
        .send(RequestCode::SEND_REPLY_MESSAGE_V2, &Fields(&message(topic, "0", "1", &properties)), body)
        .map(drop)
}

/// Waits for a pushed reply, responds with `code`, and returns its fields and body.
///
/// # Panics
/// When the broker sends a different request.
pub fn take(connection: &mut Connection, code: ResponseCode) -> io::Result<Response> {
    let pushed = connection.serve(code)?;
    assert_eq!(RequestCode(pushed.code.0), RequestCode::PUSH_REPLY_MESSAGE_TO_CLIENT);
    Ok(pushed)
}

fn properties(client: &str) -> String {
    format!("CORRELATION_ID\u{1}42\u{2}REPLY_TO_CLIENT\u{1}{client}\u{2}TTL\u{1}3000\u{2}")
}
