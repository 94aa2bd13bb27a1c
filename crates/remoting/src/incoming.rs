//! Client-side decoding of the frames that a server sends: responses and server-to-client requests. A large body
//! shares the read buffer. Small ones are copied, so that they do not keep a large buffer alive.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{Decoded, Decoder, ExtWriter, MalformedFrame};
use protocol::header::{ExtFields, Header};
use protocol::reasons::Rejection;
use protocol::requests::EncodeExt;

use crate::handler::Reply;
use crate::transfers::{Claim, Claimant, MAX_SMALL_BYTES};

/// The size of the read buffer.
const READ_BUFFER_SIZE: usize = 64 * 1024;
/// Minimum free space for a read, unless less is needed to complete a large frame.
const MIN_READ: usize = 4 * 1024;
/// Bodies smaller than this are copied out of the read buffer. Larger ones share it.
const COPY_THRESHOLD: usize = 4 * 1024;

/// A client's read buffer, which splits the byte stream into frames.
#[derive(Default)]
pub(crate) struct Incoming {
    buffer: BytesMut,
    decoder: Decoder,
    filled: usize,
    /// The length of the first incomplete frame, as far as it is known.
    wanted: usize,
    /// Covers that frame, if it is large.
    claim: Option<Claim>,
}

impl Incoming {
    /// Returns the claim that must be granted before more is read, if any.
    pub fn awaited_claim(&mut self, claimant: Option<&Arc<Claimant>>) -> Option<&mut Claim> {
        let claimant = claimant.filter(|_| self.wanted > MAX_SMALL_BYTES)?;
        let claim = self.claim.get_or_insert_with(|| claimant.claim(self.wanted));
        if claim.is_granted() { None } else { Some(claim) }
    }

    /// Returns the free space to read into. Never empty.
    pub fn space(&mut self) -> &mut [u8] {
        let min_len = if self.wanted < MIN_READ { self.filled + MIN_READ } else { self.wanted };
        if self.buffer.len() < min_len {
            let mut buffer = BytesMut::zeroed(min_len.max(READ_BUFFER_SIZE));
            buffer[..self.filled].copy_from_slice(&self.buffer[..self.filled]);
            self.buffer = buffer;
        }
        &mut self.buffer[self.filled..]
    }

    /// Records that `bytes` were read into [`Incoming::space`].
    pub fn fill(&mut self, bytes: usize) {
        self.filled += bytes;
    }

    /// Removes and returns the next complete frame, or `None` if more bytes are needed.
    pub fn next(&mut self) -> Result<Option<(Header<'static>, Payload)>, MalformedFrame> {
        let (view, used) = match self.decoder.decode(&self.buffer[..self.filled]) {
            Decoded::Frame(view, used) => (view, used),
            Decoded::NeedMore(wanted) => {
                self.wanted = wanted;
                self.decoder.shrink();
                return Ok(None);
            }
            Decoded::Malformed(reason) => return Err(reason),
        };
        let (fields, is_json) = match view.header.ext {
            ExtFields::None => (&[][..], false),
            ExtFields::Json(text) => (text.as_bytes(), true),
            ExtFields::Binary(entries) => (entries, false),
        };
        let (head, fields, body_len) = (copy_header(&view.header), fields.into(), view.body.len());
        self.buffer.advance(used - body_len);
        let body = if body_len < COPY_THRESHOLD {
            let body = Bytes::copy_from_slice(&self.buffer[..body_len]);
            self.buffer.advance(body_len);
            body
        } else {
            self.buffer.split_to(body_len).freeze()
        };
        self.filled -= used;
        self.wanted = 0;
        if self.buffer.is_empty() {
            // Even an empty rest would keep the allocation of a large frame.
            self.buffer = BytesMut::new();
        }

        let fields = OwnedFields { bytes: fields, is_json };
        Ok(Some((head, Payload { fields, body, claim: self.claim.take().map(Arc::new) })))
    }
}

/// Copies a header out of the read buffer, without its custom fields.
fn copy_header(header: &Header<'_>) -> Header<'static> {
    let remark = header.remark.as_deref().map(|remark| remark.to_owned().into());
    Header { remark, ext: ExtFields::None, ..*header }
}

/// A copy of a header's custom fields.
#[derive(Clone)]
struct OwnedFields {
    bytes: Box<[u8]>,
    is_json: bool,
}

impl OwnedFields {
    fn get(&self) -> ExtFields<'_> {
        if self.is_json {
            str::from_utf8(&self.bytes).map_or(ExtFields::None, ExtFields::Json)
        } else {
            ExtFields::Binary(&self.bytes)
        }
    }
}

/// The custom fields and the body of a frame.
pub(crate) struct Payload {
    fields: OwnedFields,
    pub body: Bytes,
    claim: Option<Arc<Claim>>,
}

/// A response from a server.
#[derive(Clone)]
pub struct Response {
    /// The response code.
    pub code: ResponseCode,
    /// A human-readable message.
    pub remark: Option<String>,
    /// The body.
    pub body: Bytes,
    /// Version of the server.
    pub version: i32,
    fields: OwnedFields,
    /// Covers a large body; see [`crate::ClientOptions::claimant`].
    claim: Option<Arc<Claim>>,
}

impl Response {
    pub(crate) fn new(head: Header<'static>, payload: Payload) -> Response {
        Response {
            code: ResponseCode(head.code),
            remark: head.remark.map(Cow::into_owned),
            body: payload.body,
            version: head.version,
            fields: payload.fields,
            claim: payload.claim,
        }
    }

    /// Takes the claim of a large body, unless the response has a clone. Otherwise it ends with the response.
    pub fn take_claim(&mut self) -> Option<Claim> {
        Arc::into_inner(self.claim.take()?)
    }

    /// Returns the custom fields, for a type's `DecodeExt`.
    pub fn fields(&self) -> ExtFields<'_> {
        self.fields.get()
    }

    /// Returns one custom field by name. Typed responses decode all fields in one pass instead.
    pub fn field(&self, name: &str) -> Option<Cow<'_, str>> {
        self.fields().get(name)
    }

    /// Returns why a Gantry server rejected the request, if it says more than the code.
    pub fn rejection(&self) -> Option<Rejection> {
        if self.code == ResponseCode::SUCCESS {
            return None;
        }
        Rejection::read(&self.field(Rejection::FIELD)?)
    }

    /// Gives a send that is stored but not durable the code that Apache RocketMQ and Gantry 0.3 use. Its code on the wire
    /// also stands for sends that were not stored, which may be repeated at once.
    #[must_use]
    pub fn with_precise_code(mut self) -> Response {
        if let Some(Rejection::NotDurable(cause)) = self.rejection() {
            self.code = cause.apache_code();
        }
        self
    }
}

impl EncodeExt for Response {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        self.fields().encode(w);
    }
}

impl fmt::Debug for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Response")
            .field("code", &self.code)
            .field("remark", &self.remark)
            .field("fields", &self.fields())
            .field("body", &self.body.len())
            .finish_non_exhaustive()
    }
}

/// A client's callback for requests from its servers: transaction checks, notifications, and queries that a proxy
/// forwards.
///
/// It runs on the connection's own task and must not block. For longer work, move the request to another task.
#[derive(Clone)]
pub struct OnRequest(Arc<dyn Fn(ServerRequest) + Send + Sync>);

impl OnRequest {
    /// Wraps a closure.
    pub fn new(handle: impl Fn(ServerRequest) + Send + Sync + 'static) -> OnRequest {
        OnRequest(Arc::new(handle))
    }

    pub(crate) fn handle(&self, request: ServerRequest) {
        (self.0)(request);
    }
}

impl fmt::Debug for OnRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnRequest")
    }
}

/// The destination for responses to a server's requests.
pub(crate) trait ResponseSink: Send + Sync {
    /// The server's address.
    fn addr(&self) -> &str;
    /// Lets `encode` append one frame to the send queue.
    fn send(&self, encode: &mut dyn FnMut(&mut Vec<u8>));
}

/// A request from a server to its client. It gets exactly one response: dropping it responds with
/// `REQUEST_CODE_NOT_SUPPORTED`. A one-way request gets none.
pub struct ServerRequest {
    head: Header<'static>,
    payload: Payload,
    /// Whether the server is still waiting for a response.
    needs_response: bool,
    server: Arc<dyn ResponseSink>,
}

impl ServerRequest {
    pub(crate) fn new(
        head: Header<'static>,
        payload: Payload,
        server: Arc<dyn ResponseSink>,
    ) -> ServerRequest {
        let needs_response = !head.is_oneway();
        ServerRequest { head, payload, needs_response, server }
    }

    /// Returns the request code.
    pub fn code(&self) -> RequestCode {
        RequestCode(self.head.code)
    }

    /// Returns the address of the sending server, as it was passed to `connect`.
    pub fn server(&self) -> &str {
        self.server.addr()
    }

    /// Returns the custom fields, for a type's `DecodeExt`.
    pub fn fields(&self) -> ExtFields<'_> {
        self.payload.fields.get()
    }

    /// Returns the body.
    pub fn body(&self) -> Bytes {
        self.payload.body.clone()
    }

    /// Sends the response. Does nothing if the request was one-way or the connection is lost.
    pub fn respond(mut self, reply: &Reply) {
        self.send(reply);
    }

    fn send(&mut self, reply: &Reply) {
        if std::mem::take(&mut self.needs_response) {
            self.server.send(&mut |out| reply.encode(&self.head, out));
        }
    }
}

impl Drop for ServerRequest {
    fn drop(&mut self) {
        if self.needs_response {
            let remark = format!(" request type {} not supported", self.head.code);
            self.send(&Reply::error(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, remark));
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::frame::{self, CommandHead};
    use protocol::header::Serialization;
    use protocol::requests::Fields;

    use super::*;

    fn frame(serialization: Serialization, body: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        let head = CommandHead { remark: Some("words"), ..CommandHead::request(serialization, 7, 3) };
        frame::encode(&mut out, &head, &Fields(&[("a", "1"), ("b", "x\"y")]), body);
        out
    }

    #[test]
    fn responses_decode_the_same_for_any_read_size() {
        let bodies = [0, 1, 3_000, 5_000, 200_000].map(|size| vec![size as u8; size]);
        for serialization in [Serialization::Json, Serialization::Binary] {
            let wire: Vec<u8> = bodies.iter().flat_map(|body| frame(serialization, body)).collect();
            for step in [1, 1_000, 70_000, wire.len()] {
                let (mut incoming, mut found) = (Incoming::default(), Vec::new());
                let mut left = &wire[..];
                while !left.is_empty() {
                    let space = incoming.space();
                    let part = left.len().min(step).min(space.len());
                    space[..part].copy_from_slice(&left[..part]);
                    left = &left[part..];
                    incoming.fill(part);
                    while let Some((head, payload)) = incoming.next().unwrap() {
                        found.push(Response::new(head, payload));
                    }
                }
                let read: Vec<_> = found.iter().map(|r| r.body.to_vec()).collect();
                assert_eq!(read, bodies, "{serialization:?} by {step}");
                for response in &found {
                    assert_eq!((response.code.0, response.remark.as_deref()), (7, Some("words")));
                    assert_eq!(
                        (response.field("a").as_deref(), response.field("b").as_deref()),
                        (Some("1"), Some("x\"y"))
                    );
                }
            }
        }
    }

    #[test]
    fn small_response_is_copied_and_large_response_shares_the_buffer() {
        let mut incoming = Incoming::default();
        let wire =
            [frame(Serialization::Binary, b"small"), frame(Serialization::Binary, &[7; 10_000])].concat();
        incoming.space()[..wire.len()].copy_from_slice(&wire);
        incoming.fill(wire.len());
        let buffer = incoming.buffer.as_ptr_range();
        let mut next = || {
            let (head, payload) = incoming.next().unwrap().unwrap();
            Response::new(head, payload)
        };
        let (small, large) = (next(), next());
        assert!(!buffer.contains(&small.body.as_ptr()));
        assert!(buffer.contains(&large.body.as_ptr()));
    }
}
