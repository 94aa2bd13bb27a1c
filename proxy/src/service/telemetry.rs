//! The Telemetry RPC: a stream that carries a client's settings and broker requests to it. The only RPC that fails with
//! gRPC status codes.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use hyper::body::Frame;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::settings;
use crate::budget::Budget;
use crate::call::{Call, MAX_REQUEST};
use crate::cluster::CALL_TIMEOUT;
use crate::grpc::{self, Body, Reader};
use crate::metrics::Rpc;
use crate::refusal::{Code, Refusal, ok};
use crate::v2::telemetry_command::Command;
use crate::v2::{TelemetryCommand, ThreadStackTrace, VerifyMessageResult};

/// Maximum number of commands that a client has not read. Large, because brokers check transactions in bursts.
const MAX_UNREAD: usize = 16_384;

/// The way to a client.
pub struct Stream {
    out: mpsc::Sender<Frame<Bytes>>,
    bytes: Arc<Budget>,
    last_nonce: AtomicU64,
    asked: Mutex<HashMap<String, oneshot::Sender<TelemetryCommand>>>,
}

pub fn open(call: Call, reader: Reader, rpc: Rpc) -> Body {
    let (out, more) = mpsc::channel(MAX_UNREAD);
    let stream =
        Stream { out, bytes: call.connection.bytes.clone(), last_nonce: 0.into(), asked: Mutex::default() };
    tokio::spawn(serve(call, reader, Arc::new(stream), rpc));
    Body { first: None, more: Some(more), ends_ok: true }
}

async fn serve(mut call: Call, reader: Reader, stream: Arc<Stream>, rpc: Rpc) {
    let ended = async {
        let _permit = call.proxy().streams.try_acquire(1)?;
        call.admit().await?;
        tokio::select! {
            biased;
            () = stream.out.closed() => Ok(()),
            () = call.connection.closing.wait() => Ok(()),
            ended = listen(&call, reader, &stream, rpc) => ended,
            revoked = keep_authorizing(&call) => revoked,
        }
    }
    .await;
    call.proxy().sessions.on_stream_ended(&call.client_id, &stream);
    let Err(error) = ended else { return };
    let grpc_error = match error.code {
        Code::TooManyRequests => grpc::Error::ResourceExhausted,
        code if code < Code::InternalError => grpc::Error::InvalidArgument,
        _ => grpc::Error::Internal,
    };
    let _ = stream.out.try_send(Frame::trailers(grpc::failure(
        grpc_error,
        &format!("{} {}", error.code as i32, error.message),
    )));
    call.proxy().counters.record(rpc, &Some(refusal.into()), None);
}

async fn listen(call: &Call, mut reader: Reader, stream: &Arc<Stream>, rpc: Rpc) -> Result<(), Refusal> {
    // Settings stay in memory, so they stay in the budget.
    let mut kept = None;
    while let Some((command, permit)) = call.read::<TelemetryCommand>(&mut reader, MAX_REQUEST).await? {
        match command.command {
            Some(Command::Settings(mut reported)) => {
                let profile = Box::pin(settings::negotiate(call, &mut reported)).await?;
                call.connection.is_pinned.fetch_or(profile.metadata.connection.language != "JAVA", Relaxed);
                call.proxy().sessions.on_settings(call, stream, profile)?;
                stream.send(Command::Settings(given))?;
                call.proxy().counters.record(rpc, &ok(), None);
                kept.replace(permit);
            }
            _ => stream.on_response(command),
        }
    }
    Ok(())
}

/// Messages travel on the stream, so it must not outlive its user's rights.
async fn keep_authorizing(call: &Call) -> Result<(), Refusal> {
    loop {
        sleep(call.proxy().config.metadata_refresh).await;
        if call.proxy().permissions.are_enforced() {
            let account = Box::pin(call.authenticate()).await?;
            if let Some((profile, _)) = call.proxy().sessions.find(&call.client_id) {
                settings::authorize(call, account.as_deref(), &profile)?;
            }
        }
    }
}

impl Stream {
    pub fn send(&self, command: Command) -> Result<(), Refusal> {
        let bytes = grpc::encode(&[TelemetryCommand { status: ok(), command: Some(command) }]);
        let permit = self.bytes.take(bytes.len())?;
        let sent = self.out.try_send(Frame::data(grpc::counted(bytes, permit)));
        sent.map_err(|_| Refusal::new(Code::TooManyRequests, "the client does not read its telemetry stream"))
    }

    /// Sends a command with a nonce and waits for the answer with the same.
    pub async fn ask(&self, command: impl FnOnce(String) -> Command) -> Result<TelemetryCommand, Refusal> {
        let (nonce, (answer, answered)) =
            (self.last_nonce.fetch_add(1, Relaxed).to_string(), oneshot::channel());
        self.asked.lock().retain(|_, waiting| !waiting.is_closed());
        self.asked.lock().insert(nonce.clone(), answer);
        self.send(command(nonce))?;
        let silent = || {
            Refusal::new(
                Code::ProxyTimeout,
                format_args!("the client did not answer within {CALL_TIMEOUT:?}"),
            )
        };
        timeout(CALL_TIMEOUT, answered).await.ok().and_then(Result::ok).ok_or_else(silent)
    }

    fn on_answer(&self, answer: TelemetryCommand) {
        let waiting = match &answer.command {
            Some(
                Command::ThreadStackTrace(ThreadStackTrace { nonce, .. })
                | Command::VerifyMessageResult(VerifyMessageResult { nonce }),
            ) => self.asked.lock().remove(nonce),
            _ => None,
        };
        if let Some(waiting) = waiting {
            let _ = waiting.send(answer);
        }
    }
}
