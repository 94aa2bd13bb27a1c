//! The Telemetry RPC: a stream that carries a client's settings and broker requests to it. The only RPC that fails with
//! gRPC status codes.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use hyper::body::Frame;
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::settings;
use crate::call::{Call, MAX_REQUEST};
use crate::error::{Code, Result, ok};
use crate::grpc::{self, Body, Reader};
use crate::stream::Stream;
use crate::v2::TelemetryCommand;
use crate::v2::telemetry_command::Command;

/// Maximum number of commands that a client has not read. Large, because brokers check transactions in bursts.
const MAX_UNREAD: usize = 16_384;

pub fn open(call: Call, reader: Reader) -> Body {
    let (out, more) = mpsc::channel(MAX_UNREAD);
    let stream = Stream::new(out, call.connection.bytes.clone());
    tokio::spawn(serve(call, reader, Arc::new(stream)));
    Body { first: None, more: Some(more), ends_ok: true }
}

async fn serve(mut call: Call, reader: Reader, stream: Arc<Stream>) {
    let ended = async {
        let _permit = call.proxy().streams.try_acquire(1)?;
        call.admit().await?;
        tokio::select! {
            biased;
            () = stream.out.closed() => Ok(()),
            () = call.connection.closing.wait() => Ok(()),
            ended = listen(&call, reader, &stream) => ended,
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
    call.proxy().counters.record(call.rpc, &Some(error.into()), None);
}

async fn listen(call: &Call, mut reader: Reader, stream: &Arc<Stream>) -> Result<()> {
    // Settings stay in memory, so their permit is retained.
    let mut settings_permit = None;
    while let Some((command, permit)) = call.read::<TelemetryCommand>(&mut reader, MAX_REQUEST).await? {
        match command.command {
            Some(Command::Settings(mut reported)) => {
                let profile = Box::pin(settings::negotiate(call, &mut reported)).await?;
                call.connection.is_pinned.fetch_or(profile.metadata.connection.language != "JAVA", Relaxed);
                call.proxy().sessions.on_settings(call, stream, profile)?;
                stream.send(Command::Settings(reported))?;
                call.proxy().counters.record(call.rpc, &ok(), None);
                settings_permit.replace(permit);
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
