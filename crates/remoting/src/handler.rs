//! Adapter for servers that respond synchronously, with one function from request to reply. By construction, every
//! request gets exactly one response unless its connection is closed instead, and a one-way request gets none.

use std::sync::Arc;

use protocol::codes::ResponseCode;
use protocol::frame::{self, CommandHead, ExtWriter, FrameView};
use protocol::header::Header;
use protocol::requests::EncodeExt;

use crate::connection::{Peer, Session};
use crate::holders::Caller;
use crate::server::Service;
use crate::slots::PeerClass;

/// A server that responds synchronously.
pub trait Handler: Send + Sync + 'static {
    /// Handles one request. `reply` starts as an empty success response.
    fn handle(&self, peer: &Peer, request: &Request<'_>, reply: &mut Reply);

    /// Returns whether to close the connection instead of handling this request.
    fn closes_on(&self, _request: &Request<'_>) -> bool {
        false
    }

    /// Returns whether [`Session::needs_short_dead_peer_timeout`] holds for a connection from this request on.
    fn shortens_dead_peer_timeout(&self, _request: &Request<'_>) -> bool {
        false
    }

    /// See [`Session::classify`].
    fn classify(&self, _peer: &Peer, _frame: &FrameView<'_>) -> PeerClass {
        PeerClass::Client
    }

    /// See [`Session::identify`].
    fn identify(&self, _peer: &Peer, _frame: &FrameView<'_>) -> Option<Caller> {
        None
    }

    /// Called when a connection has closed.
    fn closed(&self, _peer: &Peer) {}
}

/// A request as a handler sees it.
pub type Request<'a> = FrameView<'a>;

/// An outgoing response. A received one is a [`crate::Response`].
pub struct Reply {
    /// The response code.
    pub code: ResponseCode,
    /// A human-readable message, expected with every code except success.
    pub remark: Option<String>,
    /// Body, possibly empty.
    pub body: Vec<u8>,
    ext: Option<Box<dyn EncodeExt + Send>>,
}

impl Default for Reply {
    fn default() -> Self {
        Reply { code: ResponseCode::SUCCESS, remark: None, body: Vec::new(), ext: None }
    }
}

impl Reply {
    /// Creates a success response with custom fields and a body.
    pub fn new(ext: impl EncodeExt + Send + 'static, body: Vec<u8>) -> Reply {
        Reply { ext: Some(Box::new(ext)), body, ..Reply::default() }
    }

    /// Creates a success response with only a body.
    pub fn with_body(body: Vec<u8>) -> Reply {
        Reply { body, ..Reply::default() }
    }

    /// Creates an error response.
    pub fn error(code: ResponseCode, remark: String) -> Reply {
        Reply { code, remark: Some(remark), ..Reply::default() }
    }

    /// Sets the custom fields.
    pub fn set_ext(&mut self, ext: impl EncodeExt + Send + 'static) {
        self.ext = Some(Box::new(ext));
    }

    /// Turns the reply into an error response.
    pub fn set_error(&mut self, code: ResponseCode, remark: impl Into<String>) {
        self.code = code;
        self.remark = Some(remark.into());
    }

    /// Appends the reply to `out` as the response frame for `request`.
    pub fn encode(&self, request: &Header<'_>, out: &mut Vec<u8>) {
        let head = CommandHead::response(request, self.code.0, self.remark.as_deref());
        frame::encode(out, &head, self, &self.body);
    }
}

impl EncodeExt for Reply {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        if let Some(ext) = &self.ext {
            ext.encode(w);
        }
    }
}

/// Adapts a [`Handler`] to a [`Service`].
pub struct HandlerService<H>(pub Arc<H>);

impl<H: Handler> Service for HandlerService<H> {
    type Session = HandlerSession<H>;

    fn accept(&self, peer: &Peer) -> HandlerSession<H> {
        HandlerSession { handler: self.0.clone(), peer: peer.clone(), has_short_timeout: false }
    }
}

/// The [`Session`] of a [`HandlerService`].
pub struct HandlerSession<H> {
    handler: Arc<H>,
    peer: Peer,
    has_short_timeout: bool,
}

impl<H: Handler> Session for HandlerSession<H> {
    fn classify(&self, frame: &FrameView<'_>) -> PeerClass {
        self.handler.classify(&self.peer, frame)
    }

    fn identify(&self, frame: &FrameView<'_>) -> Option<Caller> {
        self.handler.identify(&self.peer, frame)
    }

    fn on_frame(&mut self, request: FrameView<'_>, out: &mut Vec<u8>) {
        if request.header.is_response() {
            return;
        }
        if self.handler.closes_on(&request) {
            return self.peer.mailbox.close();
        }
        self.has_short_timeout |= self.handler.shortens_dead_peer_timeout(&request);
        let mut reply = Reply::default();
        self.handler.handle(&self.peer, &request, &mut reply);
        if !request.header.is_oneway() {
            reply.encode(&request.header, out);
        }
    }

    fn needs_short_dead_peer_timeout(&self) -> bool {
        self.has_short_timeout
    }

    fn on_close(&mut self) {
        self.handler.closed(&self.peer);
    }
}
