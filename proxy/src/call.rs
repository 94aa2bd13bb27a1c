//! The context of one gRPC call: caller, deadline, and reading requests within the size limits.

use std::sync::Arc;
use std::time::Duration;

use access::Account;
use futures::FutureExt;
use hyper::HeaderMap;
use prost::Message;
use prost::encoding::{DecodeContext, decode_key, skip_field};
use tokio::time::{Instant, timeout_at};

use crate::acl::Signature;
use crate::budget::{Budget, Permit};
use crate::clients::{Client, Event};
use crate::cluster::Cluster;
use crate::connection::Connection;
use crate::error::{Code, ResponseError, Result, require};
use crate::grpc::{self, Body, ReadError, Reader};
use crate::state::Proxy;

/// Maximum timeout of a call, also used if the client sends none.
const MAX_CALL_TIMEOUT: Duration = Duration::from_secs(70);
/// A call ends this much before its deadline, so that the client learns why it failed.
const MARGIN: Duration = Duration::from_millis(200);
const MAX_CLIENT_ID: usize = 255;
/// Maximum size in bytes of a request, excluding message bodies.
pub const MAX_REQUEST: usize = 1 << 20;
/// Maximum number of messages, handles or names in a request. Each uses far more memory than its encoded size.
const MAX_ENTRIES: usize = 16_384;
/// The bytes that an open call is charged, so that calls whose requests never arrive are also limited.
const CALL_BYTES: usize = 4096;

pub struct Call {
    pub connection: Arc<Connection>,
    /// The RPC's label in metrics.
    pub rpc: &'static str,
    pub client_id: String,
    /// The client's timeout.
    pub timeout: Duration,
    /// When to stop retrying.
    pub deadline: Instant,
    pub signature: Option<Box<Signature>>,
    /// The authenticated user; `None` if there is none and ACLs are not enforced.
    pub account: Option<Arc<Account>>,
    /// Set by [`Call::admit`].
    client: Option<Arc<Client>>,
}

impl Call {
    pub fn new(connection: Arc<Connection>, rpc: &'static str, headers: &HeaderMap) -> Call {
        let text = |name| headers.get(name).and_then(|value| std::str::from_utf8(value.as_bytes()).ok());
        let timeout = text("grpc-timeout")
            .and_then(grpc::timeout)
            .map_or(MAX_CALL_TIMEOUT, |given| given.min(MAX_CALL_TIMEOUT));
        Call {
            connection,
            rpc,
            client_id: text("x-mq-client-id").unwrap_or("").trim().to_owned(),
            timeout,
            deadline: Instant::now() + (timeout - MARGIN.min(timeout / 10)),
            signature: text("authorization")
                .and_then(|given| Signature::read(given, text("x-mq-date-time")?))
                .map(Box::new),
            account: None,
            client: None,
        }
    }

    pub fn proxy(&self) -> &Arc<Proxy> {
        &self.connection.proxy
    }

    pub fn cluster(&self) -> &Arc<Cluster> {
        &self.proxy().cluster
    }

    pub fn client(&self) -> &Arc<Client> {
        self.client.as_ref().expect("handlers run only for admitted calls")
    }

    /// Returns the budget that this call's bytes count against: its client's, once that is known.
    pub fn bytes(&self) -> &Arc<Budget> {
        self.client.as_ref().map_or(&self.proxy().bytes, |client| &client.bytes)
    }

    /// Validates the client id and authenticates the caller. Runs before any request is read.
    pub async fn admit(&mut self) -> Result<()> {
        require!(
            (1..=MAX_CLIENT_ID).contains(&self.client_id.len()),
            ClientIdRequired,
            "x-mq-client-id must have 1 to {MAX_CLIENT_ID} bytes"
        );
        if self.proxy().permissions.are_enabled() {
            let _open = self.bytes().try_acquire(CALL_BYTES)?;
            self.account = Box::pin(self.authenticate()).await?;
        }
        let account = self.account.as_ref().filter(|_| self.proxy().permissions.are_enforced());
        let client = self.connection.client(account.map_or("", |account| &account.name), &self.client_id)?;
        // Sends are the hot path, and a producer's heartbeats show that it is alive.
        if self.rpc != "SendMessage" {
            client.record(Event::Seen);
        }
        self.client = Some(client);
        Ok(())
    }

    /// Reads the next request, of at most `limit` bytes.
    pub async fn read<R: Message + Default>(
        &self,
        reader: &mut Reader,
        limit: usize,
    ) -> Result<Option<(R, Permit)>> {
        let Some(length) = reader.length().await? else { return Ok(None) };
        check_length(length, limit)?;
        let permit = self.bytes().try_acquire(length)?;
        let bytes = reader.take(length).await?;
        let (permit, bytes) = match reader.decompress(&bytes, limit)? {
            Some(plain) => {
                (check_length(plain.len(), limit).and_then(|()| permit.resize(plain.len()))?, plain)
            }
            None => (permit, bytes),
        };
        require!(
            bytes.len() <= MAX_ENTRIES || entries(&bytes) <= MAX_ENTRIES,
            PayloadTooLarge,
            "the request has more than {MAX_ENTRIES} entries"
        );
        Ok(Some((R::decode(bytes).map_err(|error| ResponseError::new(Code::BadRequest, error))?, permit)))
    }

    /// Authenticates a call with a single request and reads that request.
    pub async fn read_unary<R: Message + Default>(
        &mut self,
        mut reader: Reader,
        limit: usize,
    ) -> Result<(R, Permit)> {
        self.admit().await?;
        let _open = self.bytes().try_acquire(CALL_BYTES)?;
        let request = self.read(&mut reader, limit).await?.ok_or(ReadError::Truncated)?;
        require!(reader.length().await?.is_none(), BadRequest, "this RPC takes one request");
        Ok(request)
    }

    /// Encodes the complete body of a response. It counts as buffered until it is written.
    pub fn encode<M: Message>(&self, responses: &[M]) -> Body {
        let bytes = grpc::encode(responses);
        let permit = self.bytes().force_acquire(bytes.len());
        Body { first: Some(grpc::counted(bytes, permit)), more: None, ends_ok: true }
    }
}

impl From<ReadError> for ResponseError {
    fn from(error: ReadError) -> ResponseError {
        ResponseError::new(Code::BadRequest, error)
    }
}

fn check_length(length: usize, limit: usize) -> Result<()> {
    if length <= limit {
        return Ok(());
    }
    let code = if limit > MAX_REQUEST { Code::MessageBodyTooLarge } else { Code::PayloadTooLarge };
    Err(ResponseError::new(
        code,
        format_args!("the request has at least {length} bytes, the limit is {limit}"),
    ))
}

/// Counts the fields of a request without decoding them.
fn entries(mut bytes: &[u8]) -> usize {
    let skip = || {
        let (tag, wire_type) = decode_key(&mut bytes).ok()?;
        skip_field(wire_type, tag, &mut bytes, DecodeContext::default()).ok()
    };
    std::iter::from_fn(skip).take(MAX_ENTRIES + 1).count()
}

/// Extra time after the deadline, so that a call waiting for a broker can fail on its own with a more specific error.
const DEADLINE_GRACE: Duration = Duration::from_millis(50);

/// Runs `work` and times it out shortly after `deadline`.
pub fn with_deadline<T>(
    deadline: Instant,
    work: impl Future<Output = Result<T>>,
) -> impl Future<Output = Result<T>> {
    let elapsed = |_| {
        Err(ResponseError::new(
            Code::ProxyTimeout,
            "the request or the cluster's response did not arrive in time",
        ))
    };
    timeout_at(deadline + DEADLINE_GRACE, work).map(move |ended| ended.unwrap_or_else(elapsed))
}
