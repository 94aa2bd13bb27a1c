//! The Telemetry RPC: a stream that carries a client's settings and broker requests to it. The only RPC that fails with
//! gRPC status codes.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use futures::future::join;
use hyper::body::Frame;
use remoting::containment::contain;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep};

use super::departure::{self, Departure};
use super::settings;
use crate::call::{Call, MAX_REQUEST};
use crate::clients::Event;
use crate::cluster::CALL_TIMEOUT;
use crate::error::{Code, Result, ok};
use crate::grpc::{self, Body, Reader};
use crate::registration;
use crate::stream::Stream;
use crate::v2::TelemetryCommand;
use crate::v2::telemetry_command::Command;

/// Maximum number of commands that a client has not read. Large, because brokers check transactions in bursts.
const MAX_UNREAD: usize = 16_384;

pub fn open(call: Call, reader: Reader) -> Body {
    let (out, more) = mpsc::channel(MAX_UNREAD);
    tokio::spawn(contain(run(call, reader, out)));
    Body { first: None, more: Some(more), ends_ok: true }
}

async fn run(mut call: Call, reader: Reader, out: mpsc::Sender<Frame<Bytes>>) {
    let Err(error) = serve(&mut call, reader, &out).await else { return };
    let grpc_error = match error.code {
        Code::TooManyRequests => grpc::Error::ResourceExhausted,
        code if code < Code::InternalError => grpc::Error::InvalidArgument,
        _ => grpc::Error::Internal,
    };
    let _ = out.try_send(Frame::trailers(grpc::failure(
        grpc_error,
        &format!("{} {}", error.code as i32, error.message),
    )));
    call.proxy().counters.record(call.rpc, &Some(error.into()), None);
}

async fn serve(call: &mut Call, reader: Reader, out: &mpsc::Sender<Frame<Bytes>>) -> Result<()> {
    call.admit().await?;
    let _permit = call.share(&call.proxy().streams).try_acquire(1)?;
    let _open = call.connection.streams.clone();
    let stream = Arc::new(Stream::new(out.clone(), call.client().clone()));
    let identified_as_java = Notify::new();
    let departed = async {
        identified_as_java.notified().await;
        departure::wait(call).await
    };

    let mut may_be_paused = false;
    let ended = tokio::select! {
        biased;
        () = out.closed() => Ok(()),
        () = call.connection.closing.wait() => Ok(()),
        ended = listen(call, reader, &stream, &identified_as_java) => ended,
        revoked = keep_authorizing(call) => revoked,
        departure = departed => {
            may_be_paused = departure == Departure::Silent;
            Ok(())
        }
    };

    call.proxy().sessions.on_stream_ended(&call.client_id, &stream);
    // Through any load balancer, the stream ends when the client's own connection does. A paused client keeps its
    // messages until `clientTimeoutMillis`.
    if !call.connection.is_draining.load(Relaxed) && !may_be_paused {
        call.client().record(Event::Disconnected);
    }
    ended
}

async fn listen(
    call: &Call,
    mut reader: Reader,
    stream: &Arc<Stream>,
    identified_as_java: &Notify,
) -> Result<()> {
    let mut is_first = true;
    let mut pin = None;
    while let Some((command, _buffered)) = call.read::<TelemetryCommand>(&mut reader, MAX_REQUEST).await? {
        match command.command {
            Some(Command::Settings(mut reported)) => {
                let profile = Box::pin(settings::negotiate(call, &mut reported)).await?;
                if profile.metadata.connection.language == "JAVA" {
                    identified_as_java.notify_one();
                } else {
                    pin.get_or_insert_with(|| call.connection.pins.clone());
                }
                let revision = call.proxy().sessions.on_settings(call, stream, profile)?;

                let is_start = std::mem::take(&mut is_first);
                let presence = async {
                    if is_start || !call.client().presence().is_registered() {
                        call.client().record(Event::Registered);
                        // The client's first heartbeat follows the response, and may reach another proxy.
                        call.proxy().presence.sync(call.client(), Instant::now() + CALL_TIMEOUT).await;
                    }
                };
                let filters = async {
                    if let Some(revision) = revision {
                        registration::wait_for(call.proxy(), revision).await;
                    }
                };
                Box::pin(join(presence, filters)).await;

                stream.send(Command::Settings(reported))?;
                call.proxy().counters.record(call.rpc, &ok(), None);
            }
            _ => stream.on_response(command),
        }
    }
    Ok(())
}

/// Periodically reauthorizes the user. The stream carries messages, so it must end when permissions are revoked.
async fn keep_authorizing(call: &Call) -> Result<()> {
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
