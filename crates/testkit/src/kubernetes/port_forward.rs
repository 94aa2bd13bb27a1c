//! Port forwarding of the fake API server: a port of any pod is the same port on the loopback address.

use std::error::Error;

use axum::extract::Request;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::{SinkExt, StreamExt};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;

/// The first byte of each message names its channel.
const DATA: u8 = 0;
const ERRORS: u8 = 1;

/// Upgrades the connection to a WebSocket, and forwards it in a task of its own.
pub(super) fn accept(request: Request, port: u16) -> Response {
    let key = derive_accept_key(request.headers()[header::SEC_WEBSOCKET_KEY].as_bytes());
    tokio::spawn(forward(request, port));
    let headers = [
        (header::CONNECTION, "Upgrade"),
        (header::UPGRADE, "websocket"),
        (header::SEC_WEBSOCKET_ACCEPT, key.as_str()),
        (header::SEC_WEBSOCKET_PROTOCOL, "v4.channel.k8s.io"),
    ];
    (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
}

/// Copies bytes in both directions until the client closes the connection.
async fn forward(request: Request, port: u16) -> Result<(), Box<dyn Error + Send + Sync>> {
    let socket = TokioIo::new(hyper::upgrade::on(request).await?);
    let (mut to_client, mut from_client) =
        WebSocketStream::from_raw_socket(socket, Role::Server, None).await.split();
    let message = |channel: u8, bytes: &[u8]| Message::binary([&[channel], bytes].concat());
    // Each channel begins with the port number.
    for channel in [DATA, ERRORS] {
        to_client.send(message(channel, &port.to_le_bytes())).await?;
    }
    let (mut from_pod, mut to_pod) = TcpStream::connect(("127.0.0.1", port)).await?.into_split();
    tokio::spawn(async move {
        let mut buffer = vec![0; 16_384];
        while let Ok(read @ 1..) = from_pod.read(&mut buffer).await {
            if to_client.send(message(DATA, &buffer[..read])).await.is_err() {
                return;
            }
        }
    });
    while let Some(Ok(received)) = from_client.next().await {
        match received {
            Message::Binary(bytes) if bytes.first() == Some(&DATA) => to_pod.write_all(&bytes[1..]).await?,
            Message::Close(_) => break,
            _ => {}
        }
    }
    Ok(())
}
