//! Passes a large response to HTTP/2 in pieces, to notice a client that holds its memory without reading it.

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use hyper::body::Frame;
use remoting::transfers::{Claim, MAX_SMALL_BYTES, STALL_TIMEOUT};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::connection::Connection;
use crate::grpc::Body;

/// The bytes of a response. HTTP/2 drops them when all are written, or the stream has ended.
struct Claimed {
    bytes: Bytes,
    _claim: Claim,
    _is_alive: oneshot::Sender<()>,
}

impl AsRef<[u8]> for Claimed {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Returns a body with the same content, which holds `claim` until it is written.
pub fn watch(mut body: Body, claim: Claim, connection: Arc<Connection>) -> Body {
    let (is_alive, dropped) = oneshot::channel();
    let bytes = body.first.take().unwrap_or_default();
    let mut rest = Bytes::from_owner(Claimed { bytes, _claim: claim, _is_alive: is_alive });
    let (pieces, more) = mpsc::channel(1);

    tokio::spawn(async move {
        while !rest.is_empty() {
            let piece = rest.split_to(rest.len().min(MAX_SMALL_BYTES));
            if await_client(&connection, pieces.send(Frame::data(piece))).await.is_err() {
                return;
            }
        }
        drop((rest, pieces));
        let _ = await_client(&connection, dropped).await;
    });
    Body { more: Some(more), ..body }
}

/// Waits for a step that the client causes by reading. Closes the connection if that blocks others for too long.
async fn await_client<T>(connection: &Connection, step: impl Future<Output = T>) -> T {
    let mut step = pin!(step);

    loop {
        match timeout(STALL_TIMEOUT, &mut step).await {
            Ok(result) => return result,
            Err(_) if connection.claimant.blocks_others() => connection.overflowed.trigger(),
            Err(_) => {}
        }
    }
}
