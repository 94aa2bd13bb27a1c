//! A minimal gRPC client for tests and the load generator: one plaintext connection, no retries.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use data_encoding::HEXUPPER;
use hyper::body::{Frame, Incoming};
use hyper::client::conn::http2::{self, SendRequest};
use hyper::http::response::Parts;
use hyper::{HeaderMap, Method, Request, Response, header};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use protocol::signature::{Key, Secret};
use tokio::net::TcpStream;
use tokio::sync::mpsc;

use super::{Body, CONTENT_TYPE, Reader, SERVICE, encode};

/// A connection to a proxy; clones share it.
#[derive(Clone)]
pub struct Channel {
    sender: SendRequest<Body>,
    origin: String,
    /// Sent with each call.
    pub metadata: HeaderMap,
    /// Sent as the deadline of each call except bidirectional streams; not enforced locally.
    pub timeout: Duration,
}

/// The responses to one call. Dropping it cancels the call.
pub struct Responses(Reader);

/// Sends further requests of a call. Dropping it ends the request stream.
pub struct Requests(mpsc::Sender<Frame<Bytes>>);

impl Channel {
    /// Connects to `host:port`.
    pub async fn connect(addr: &str, client_id: &str) -> io::Result<Channel> {
        Channel::over(TcpStream::connect(addr).await?, client_id).await
    }

    /// Starts HTTP/2 on a socket.
    pub async fn over(socket: TcpStream, client_id: &str) -> io::Result<Channel> {
        socket.set_nodelay(true)?;
        let origin = format!("http://{}{SERVICE}", socket.peer_addr()?);
        let handshake = http2::handshake(TokioExecutor::new(), TokioIo::new(socket));
        let (sender, connection) = handshake.await.map_err(io::Error::other)?;
        tokio::spawn(connection);
        let mut metadata = HeaderMap::new();
        metadata.insert(header::CONTENT_TYPE, CONTENT_TYPE);
        let texts = [
            ("te", "trailers"),
            ("x-mq-language", "RUST"),
            ("x-mq-client-version", "5.0.3"),
            ("x-mq-client-id", client_id),
        ];
        for (name, value) in texts {
            metadata.insert(name, value.parse().map_err(io::Error::other)?);
        }
        Ok(Channel { sender, origin, metadata, timeout: Duration::from_secs(30) })
    }

    /// Signs later calls as the SDKs do.
    pub fn sign(&mut self, user: &str, password: &str) {
        let date = "20260101T000000Z";
        let mac = HEXUPPER.encode(&Key::new(&Secret::new(password)).mac(date.as_bytes()));
        let authorization =
            format!("MQv2-HMAC-SHA1 Credential={user}, SignedHeaders=x-mq-date-time, Signature={mac}");
        for (name, value) in [("authorization", &*authorization), ("x-mq-date-time", date)] {
            self.metadata.insert(name, value.parse().expect("user names are printable"));
        }
    }

    /// Calls an RPC that has one response.
    pub async fn call<R: Message + Default>(&self, rpc: &str, request: impl Message) -> io::Result<R> {
        let mut responses = self.start(rpc, request).await?.all().await?;
        responses.pop().ok_or_else(|| io::Error::other("no response"))
    }

    /// Calls an RPC that has one request.
    pub async fn start(&self, rpc: &str, request: impl Message) -> io::Result<Responses> {
        self.send(rpc, Body { first: Some(encode(&[request]).into()), ..Body::default() }).await
    }

    /// Calls an RPC that streams in both directions.
    pub async fn open(&self, rpc: &str, first: impl Message) -> io::Result<(Requests, Responses)> {
        let (requests, more) = mpsc::channel(1);
        let body = Body { first: Some(encode(&[first]).into()), more: Some(more), ends_ok: false };
        Ok((Requests(requests), self.send(rpc, body).await?))
    }

    /// Sends any bytes as the body of a call. Also returns the HTTP status and headers.
    pub async fn start_raw(
        &self,
        method: Method,
        rpc: &str,
        body: Vec<u8>,
    ) -> io::Result<(Parts, Responses)> {
        let body = Body { first: Some(body.into()), ..Body::default() };
        let (head, body) = self.request(method, rpc, body).await?.into_parts();
        Ok((head, Responses(Reader::new(body, false))))
    }

    /// Sends any bytes as the start of a call's body, and waits for the response without ending the body.
    pub async fn start_unfinished(&self, rpc: &str, start: Bytes) -> io::Result<Responses> {
        let (_open, more) = mpsc::channel(1);
        self.send(rpc, Body { first: Some(start), more: Some(more), ends_ok: false }).await
    }

    async fn request(&self, method: Method, rpc: &str, body: Body) -> io::Result<Response<Incoming>> {
        let mut request = Request::builder().method(method).uri(format!("{}{rpc}", self.origin));
        if body.more.is_none() {
            request = request.header("grpc-timeout", format!("{}m", self.timeout.as_millis()));
        }
        let mut request = request.body(body).map_err(io::Error::other)?;
        request.headers_mut().extend(self.metadata.clone());
        self.sender.clone().send_request(request).await.map_err(io::Error::other)
    }

    async fn send(&self, rpc: &str, body: Body) -> io::Result<Responses> {
        let response = self.request(Method::POST, rpc, body).await?;
        // A call that fails immediately has its status in the headers.
        let (head, body) = response.into_parts();
        Ok(Responses(Reader { trailers: Some(Box::new(head.headers)), ..Reader::new(body, false) }))
    }
}

impl Requests {
    /// Sends another request on the stream.
    pub async fn send(&self, request: impl Message) -> io::Result<()> {
        self.0.send(Frame::data(encode(&[request]).into())).await.map_err(io::Error::other)
    }
}

impl Responses {
    /// Returns the next response, or `None` when the call has ended with OK.
    pub async fn next<R: Message + Default>(&mut self) -> io::Result<Option<R>> {
        if let Some(length) = self.0.length().await.map_err(io::Error::other)? {
            return Ok(Some(R::decode(self.0.take(length).await.map_err(io::Error::other)?)?));
        }
        let trailer = |name| self.0.trailers.as_ref()?.get(name)?.to_str().ok();
        match trailer("grpc-status").unwrap_or("none") {
            "0" => Ok(None),
            status => Err(io::Error::other(format!(
                "gRPC status {status}: {}",
                trailer("grpc-message").unwrap_or("")
            ))),
        }
    }

    /// Returns all remaining responses.
    pub async fn all<R: Message + Default>(mut self) -> io::Result<Vec<R>> {
        let mut all = Vec::new();
        while let Some(response) = self.next().await? {
            all.push(response);
        }
        Ok(all)
    }
}
