//! Dispatches calls to handlers by path. Decodes requests before a handler runs, then counts and encodes responses.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use hyper::body::Incoming;
use hyper::header::HeaderValue;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode, header};
use tokio::time::Instant;

use crate::call::{Call, MAX_REQUEST, with_deadline};
use crate::connection::Connection;
use crate::error::ok;
use crate::grpc::{self, Body, Reader};
use crate::message::digest::DigestFormat;
use crate::metrics::rpc_label;
use crate::service::{ack, heartbeat, lite, recall, receive, route, send, telemetry, transaction};

pub fn dispatch(
    connection: Arc<Connection>,
    request: Request<Incoming>,
) -> BoxFuture<'static, Response<Body>> {
    let (head, body) = request.into_parts();
    let encoding = head.headers.get("grpc-encoding").filter(|name| !name.is_empty() && *name != "identity");
    if let Some(rejection) = reject_head(&head, encoding) {
        return ready(rejection).boxed();
    }
    let max_send_size = connection.proxy.config.max_message_size + MAX_REQUEST;
    let name = head.uri.path().strip_prefix(grpc::SERVICE).unwrap_or("");
    let (mut call, reader) =
        (Call::new(connection, rpc_label(name), &head.headers), Reader::new(body, encoding.is_some()));

    // A macro, because responses have the field `status` in common but no trait.
    macro_rules! unary {
        ($handler:path, $limit:expr) => {
            Box::pin(async move {
                let started = Instant::now();
                let handled = with_deadline(call.deadline, async {
                    let (request, _buffered) = call.read_unary(reader, $limit).await?;
                    $handler(&call, request).await
                })
                .await;
                let error = handled.as_ref().err().cloned();
                let mut response = handled.unwrap_or_default();
                response.status = error.map(Into::into).or(response.status).or_else(ok);
                call.proxy().counters.record(call.rpc, &response.status, Some(started.elapsed()));
                respond(call.encode(&[response]))
            })
        };
    }

    match name {
        "SendMessage" => unary!(send::send, max_send_size),
        "ReceiveMessage" => {
            let language = head.headers.get("x-mq-language").map(HeaderValue::as_bytes).unwrap_or_default();
            receive::receive(call, reader, DigestFormat::for_language(language)).map(respond).boxed()
        }
        "AckMessage" => unary!(ack::ack, MAX_REQUEST),
        "ChangeInvisibleDuration" => unary!(ack::change, MAX_REQUEST),
        "ForwardMessageToDeadLetterQueue" => unary!(ack::dead_letter, MAX_REQUEST),
        "EndTransaction" => unary!(transaction::end, MAX_REQUEST),
        "RecallMessage" => unary!(recall::recall, MAX_REQUEST),
        "QueryRoute" => unary!(route::route, MAX_REQUEST),
        "QueryAssignment" => unary!(route::assignment, MAX_REQUEST),
        "Heartbeat" => unary!(heartbeat::heartbeat, MAX_REQUEST),
        "NotifyClientTermination" => unary!(heartbeat::terminate, MAX_REQUEST),
        "SyncLiteSubscription" => unary!(lite::sync, MAX_REQUEST),
        "Telemetry" => ready(respond(telemetry::open(call, reader))).boxed(),
        "PullMessage" | "UpdateOffset" | "GetOffset" | "QueryOffset" => unimplemented(&format!(
            "{name} is not supported, nor does Apache's proxy serve it; use ReceiveMessage"
        )),
        _ => unimplemented(&format!("method not found: {}", head.uri.path())),
    }
}

/// Returns the response to a request that is not gRPC, or whose messages the proxy cannot decompress.
fn reject_head(head: &Parts, encoding: Option<&HeaderValue>) -> Option<Response<Body>> {
    let content_type = head.headers.get(header::CONTENT_TYPE);
    let (status, error, what, (name, supported)) = if head.method != Method::POST {
        (
            StatusCode::METHOD_NOT_ALLOWED,
            grpc::Error::Internal,
            format!("method {}", head.method),
            ("allow", "POST"),
        )
    } else if !content_type.is_some_and(grpc::is_content_type) {
        let what = format!("content-type {:?}", content_type.unwrap_or(&HeaderValue::from_static("")));
        (StatusCode::UNSUPPORTED_MEDIA_TYPE, grpc::Error::Internal, what, ("accept", "application/grpc"))
    } else {
        let what = format!("grpc-encoding {:?}", encoding.filter(|name| *name != "gzip")?);
        (StatusCode::OK, grpc::Error::Unimplemented, what, ("grpc-accept-encoding", "identity,gzip"))
    };
    let mut response = fail(error, &format!("{what} is not supported; use {supported}"));
    *response.status_mut() = status;
    response.headers_mut().insert(name, HeaderValue::from_static(supported));
    Some(response)
}

fn respond(body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    response.headers_mut().insert(header::CONTENT_TYPE, grpc::CONTENT_TYPE);
    response
}

fn unimplemented(message: &str) -> BoxFuture<'static, Response<Body>> {
    ready(fail(grpc::Error::Unimplemented, message)).boxed()
}

fn fail(error: grpc::Error, message: &str) -> Response<Body> {
    let mut response = respond(Body::default());
    response.headers_mut().extend(grpc::failure(error, message));
    response
}
