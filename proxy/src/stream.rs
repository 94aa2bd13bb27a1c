//! The sending side of a client's telemetry stream: commands to the client, and the responses that they await.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use hyper::body::Frame;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::clients::Client;
use crate::cluster::CALL_TIMEOUT;
use crate::error::{Code, ResponseError, Result, ok};
use crate::grpc;
use crate::v2::telemetry_command::Command;
use crate::v2::{TelemetryCommand, ThreadStackTrace, VerifyMessageResult};

/// The sending side of a client's telemetry stream.
pub struct Stream {
    pub out: mpsc::Sender<Frame<Bytes>>,
    pub client: Arc<Client>,
    last_nonce: AtomicU64,
    pending_requests: Mutex<HashMap<String, oneshot::Sender<TelemetryCommand>>>,
}

impl Stream {
    pub fn new(out: mpsc::Sender<Frame<Bytes>>, client: Arc<Client>) -> Stream {
        Stream { out, client, last_nonce: 0.into(), pending_requests: Mutex::default() }
    }

    pub fn send(&self, command: Command) -> Result<()> {
        let bytes = grpc::encode(&[TelemetryCommand { status: ok(), command: Some(command) }]);
        let permit = self.client.bytes.try_acquire(bytes.len())?;
        let sent = self.out.try_send(Frame::data(grpc::counted(bytes, permit)));
        sent.map_err(|_| {
            ResponseError::new(Code::TooManyRequests, "the client does not read its telemetry stream")
        })
    }

    /// Sends a command with a nonce and waits for the response with that nonce.
    pub async fn request(&self, command: impl FnOnce(String) -> Command) -> Result<TelemetryCommand> {
        let (nonce, (response, response_rx)) =
            (self.last_nonce.fetch_add(1, Relaxed).to_string(), oneshot::channel());
        self.pending_requests.lock().retain(|_, waiting| !waiting.is_closed());
        self.pending_requests.lock().insert(nonce.clone(), response);
        self.send(command(nonce))?;
        let timed_out = || {
            ResponseError::new(
                Code::ProxyTimeout,
                format_args!("the client did not respond within {CALL_TIMEOUT:?}"),
            )
        };
        timeout(CALL_TIMEOUT, response_rx).await.ok().and_then(Result::ok).ok_or_else(timed_out)
    }

    pub fn on_response(&self, response: TelemetryCommand) {
        let waiting = match &response.command {
            Some(
                Command::ThreadStackTrace(ThreadStackTrace { nonce, .. })
                | Command::VerifyMessageResult(VerifyMessageResult { nonce }),
            ) => self.pending_requests.lock().remove(nonce),
            _ => None,
        };
        if let Some(waiting) = waiting {
            let _ = waiting.send(response);
        }
    }
}
