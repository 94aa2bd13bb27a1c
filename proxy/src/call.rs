//! One call: who makes it and until when, and how its requests are read within the bounds.

use std::sync::Arc;
use std::time::Duration;

use access::Account;
use bytes::Bytes;
use hyper::HeaderMap;
use prost::Message;
use prost::encoding::{DecodeContext, decode_key, skip_field};
use tokio::time::Instant;

use crate::budget::Permit;
use crate::cluster::Cluster;
use crate::grpc::{self, ReadError, Reader};
use crate::refusal::{Code, Refusal, require};
use crate::rights::Signature;
use crate::server::Connection;
use crate::state::Proxy;

/// The time of a call that names none, or more.
const LONGEST: Duration = Duration::from_secs(70);
/// A call ends this much before its deadline, so that the client learns why it failed.
const MARGIN: Duration = Duration::from_millis(200);
const MAX_CLIENT_ID: usize = 255;
/// Bytes of a request besides the bodies of messages.
pub const MAX_REQUEST: usize = 1 << 20;
/// Messages, handles or names in a request. Each takes far more memory than its bytes on the wire.
const MAX_ENTRIES: usize = 16_384;

pub struct Call {
    pub connection: Arc<Connection>,
    pub client_id: String,
    /// What the client allows.
    pub timeout: Duration,
    /// When to stop trying.
    pub deadline: Instant,
    pub signature: Option<Box<Signature>>,
    /// `None` while rights are not enforced and nobody is known.
    pub account: Option<Arc<Account>>,
}

impl Call {
    pub fn new(connection: Arc<Connection>, headers: &HeaderMap) -> Call {
        let text = |name| headers.get(name).and_then(|value| std::str::from_utf8(value.as_bytes()).ok());
        let timeout =
            text("grpc-timeout").and_then(grpc::timeout).map_or(LONGEST, |given| given.min(LONGEST));
        Call {
            connection,
            client_id: text("x-mq-client-id").unwrap_or("").trim().to_owned(),
            timeout,
            deadline: Instant::now() + (timeout - MARGIN.min(timeout / 10)),
            signature: text("authorization")
                .and_then(|given| Signature::read(given, text("x-mq-date-time")?))
                .map(Box::new),
            account: None,
        }
    }

    pub fn proxy(&self) -> &Arc<Proxy> {
        &self.connection.proxy
    }

    pub fn cluster(&self) -> &Arc<Cluster> {
        &self.proxy().cluster
    }

    /// Finds out who calls, before any request is read.
    pub async fn admit(&mut self) -> Result<(), Refusal> {
        require!(
            (1..=MAX_CLIENT_ID).contains(&self.client_id.len()),
            ClientIdRequired,
            "x-mq-client-id must have 1 to {MAX_CLIENT_ID} bytes"
        );
        if self.proxy().rights.are_on() {
            self.account = Box::pin(self.authenticate()).await?;
        }
        Ok(())
    }

    /// Reads the next request, of at most `limit` bytes.
    pub async fn read<R: Message + Default>(
        &self,
        reader: &mut Reader,
        limit: usize,
    ) -> Result<Option<(R, Permit)>, Refusal> {
        let Some(length) = reader.length().await? else { return Ok(None) };
        if length > limit {
            let code = if limit > MAX_REQUEST { Code::MessageBodyTooLarge } else { Code::PayloadTooLarge };
            return Err(Refusal::new(
                code,
                format_args!("the request has {length} bytes, the limit is {limit}"),
            ));
        }
        let permit = self.connection.bytes.take(length)?;
        let bytes = reader.take(length).await?;
        require!(
            length <= MAX_ENTRIES || entries(&bytes) <= MAX_ENTRIES,
            PayloadTooLarge,
            "the request has more than {MAX_ENTRIES} entries"
        );
        Ok(Some((R::decode(bytes).map_err(|error| Refusal::new(Code::BadRequest, error))?, permit)))
    }

    /// Admits a call that has one request, and reads it.
    pub async fn only_request<R: Message + Default>(
        &mut self,
        mut reader: Reader,
        limit: usize,
    ) -> Result<(R, Permit), Refusal> {
        // Stands for the call itself, so that calls whose requests never come are bounded too.
        let _open = self.connection.bytes.take(4096)?;
        self.admit().await?;
        let request = self.read(&mut reader, limit).await?.ok_or(ReadError::Cut)?;
        require!(reader.length().await?.is_none(), BadRequest, "this RPC takes one request");
        Ok(request)
    }

    /// Encodes responses; they count as buffered until they are written.
    pub fn encode<M: Message>(&self, responses: &[M]) -> Bytes {
        let bytes = grpc::encode(responses);
        let permit = self.connection.bytes.charge(bytes.len());
        grpc::counted(bytes, permit)
    }
}

impl From<ReadError> for Refusal {
    fn from(error: ReadError) -> Refusal {
        Refusal::new(Code::BadRequest, error)
    }
}

/// Counts the fields of a request without decoding them.
fn entries(mut bytes: &[u8]) -> usize {
    let skip = || {
        let (tag, wire_type) = decode_key(&mut bytes).ok()?;
        skip_field(wire_type, tag, &mut bytes, DecodeContext::default()).ok()
    };
    std::iter::from_fn(skip).take(MAX_ENTRIES + 1).count()
}
