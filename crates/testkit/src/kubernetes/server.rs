//! The HTTP side of the fake API server.

use std::collections::HashMap;
use std::convert::Infallible;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};

use super::{Request, SharedServer, port_forward};

/// Returns the server as a service for `kube::Client::new`. It uses no socket, so it works with a paused clock.
pub fn router(store: &SharedServer) -> Router {
    Router::new().fallback(handle).with_state(store.clone())
}

/// Serves plain HTTP on a loopback port, on a thread that runs until the process ends.
pub fn listen(store: &SharedServer) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.set_nonblocking(true).expect("an open socket");
    let (address, router) = (listener.local_addr().expect("a bound socket"), router(store));
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async { axum::serve(tokio::net::TcpListener::from_std(listener)?, router).await })
    });
    address
}

async fn handle(State(store): State<SharedServer>, http: axum::extract::Request) -> Response {
    let query = http.uri().query().unwrap_or_default();
    let query: HashMap<_, _> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
    let path = http.uri().path().trim_end_matches('/').to_owned();
    if path.ends_with("/portforward") {
        return port_forward::accept(http, query["ports"].parse().expect("one port"));
    }
    let is_watch = query.get("watch").is_some_and(|watch| watch == "true");
    let method = if is_watch { "WATCH".to_owned() } else { http.method().to_string() };
    let accept = http.headers().get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let accept = accept.unwrap_or_default().to_owned();
    let body = to_bytes(http.into_body(), usize::MAX).await.unwrap_or_default();
    let request =
        Request { method, path, query, accept, body: serde_json::from_slice(&body).unwrap_or_default() };
    let injected = store.lock().admit(&request);
    let (code, body) = match injected {
        Some(failure) => failure,
        None if is_watch => return watch(store, request),
        None => store.lock().respond(&request),
    };
    (StatusCode::from_u16(code).expect("a valid status code"), Json(body)).into_response()
}

/// Streams events until the timeout of the request.
fn watch(store: SharedServer, request: Request) -> Response {
    let timeout = Duration::from_secs(request.number("timeoutSeconds").unwrap_or(300) as u64);
    let mut version = request.number("resourceVersion").unwrap_or(0);
    let mut changes = store.lock().version.subscribe();
    let (sender, body) = futures::channel::mpsc::unbounded::<Result<String, Infallible>>();
    tokio::spawn(tokio::time::timeout(timeout, async move {
        loop {
            let lines;
            (lines, version) = store.lock().events_after(&request, version);
            let is_closed = !lines.is_empty() && sender.unbounded_send(Ok(lines)).is_err();
            if is_closed || changes.changed().await.is_err() {
                return;
            }
        }
    }));
    Body::from_stream(body).into_response()
}
