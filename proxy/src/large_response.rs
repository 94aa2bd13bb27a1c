//! Passes a large response to HTTP/2 in pieces, to notice a client that holds its memory without reading it. Then only
//! that call fails, because its connection may carry other clients.

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use hyper::body::Frame;
use remoting::transfers::{Claim, MAX_SMALL_BYTES, STALL_TIMEOUT};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::budget::Permit;
use crate::call::Call;
use crate::grpc::{self, Body};
use crate::in_flight::InFlightMessage;

/// The memory and the messages of a response to a receive.
pub struct LargeResponse {
    pub claim: Claim,
    pub in_flight: Vec<InFlightMessage>,
}

/// A copy of a part of the response, so that a stalled stream does not keep the whole. HTTP/2 drops it when it is
/// written, or the stream has ended.
struct Piece {
    bytes: Vec<u8>,
    _permit: Permit,
    _is_alive: mpsc::Sender<()>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl LargeResponse {
    /// Returns a body with the same content. The claim is held until that is written, or the client has stalled.
    pub fn watch(self, mut body: Body, call: Arc<Call>) -> Body {
        let bytes = body.first.take().unwrap_or_default();
        let (frames, more) = mpsc::channel(1);

        tokio::spawn(async move { self.send(bytes, frames, &call).await });
        Body { more: Some(more), ..body }
    }

    async fn send(self, bytes: Bytes, frames: mpsc::Sender<Frame<Bytes>>, call: &Call) {
        let (is_alive, mut written) = mpsc::channel(1);
        let is_complete = send_pieces(bytes, &frames, is_alive, call).await;

        if is_complete {
            drop(frames);
            if await_client(call, written.recv()).await.is_none() {
                drop(self);
                close_unless_read(call, written.recv()).await;
            }
            return;
        }

        // The client never gets these messages, so they must become visible again.
        drop(self.claim);
        for in_flight in self.in_flight {
            call.proxy().renewals.release(in_flight).await;
        }

        let reason = format!("nothing was read for {STALL_TIMEOUT:?} while others wait for maxBufferedBytes");
        let trailers = Frame::trailers(grpc::failure(grpc::Error::ResourceExhausted, &reason));
        let _ = close_unless_read(call, frames.send(trailers)).await;
    }
}

/// Returns false if the client has stalled, or the stream has ended.
async fn send_pieces(
    bytes: Bytes,
    frames: &mpsc::Sender<Frame<Bytes>>,
    is_alive: mpsc::Sender<()>,
    call: &Call,
) -> bool {
    for part in bytes.chunks(MAX_SMALL_BYTES) {
        let Some(Ok(slot)) = await_client(call, frames.reserve()).await else { return false };

        let piece = Piece {
            bytes: part.to_vec(),
            _permit: call.bytes().force_acquire(part.len()),
            _is_alive: is_alive.clone(),
        };
        slot.send(Frame::data(Bytes::from_owner(piece)));
    }
    true
}

/// Waits for a step that the client causes by reading. Returns `None` if that blocks others for too long.
async fn await_client<T>(call: &Call, step: impl Future<Output = T>) -> Option<T> {
    let mut step = pin!(step);

    loop {
        match timeout(STALL_TIMEOUT, &mut step).await {
            Ok(result) => return Some(result),
            Err(_) if call.connection.claimant.blocks_others() => return None,
            Err(_) => {}
        }
    }
}

/// Waits for the last step of a stalled stream. If the peer does not read its socket either, closes the connection,
/// which frees the remaining pieces.
async fn close_unless_read<T>(call: &Call, step: impl Future<Output = T>) -> T {
    let mut step = pin!(step);

    loop {
        match timeout(STALL_TIMEOUT, &mut step).await {
            Ok(result) => return result,
            Err(_) if (call.connection.has_stalled)() => call.connection.overflowed.trigger(),
            Err(_) => {}
        }
    }
}
