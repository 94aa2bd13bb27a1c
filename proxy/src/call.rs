//! The context of one gRPC call: caller, deadline, and reading requests within the size limits.

use std::sync::Arc;
use std::time::Duration;

use access::{Account, Rate};
use bytes::Bytes;
use frontend::throttle::Throttle;
use futures::FutureExt;
use hyper::HeaderMap;
use prost::Message;
use tokio::time::{Instant, timeout_at};

use crate::acl::Signature;
use crate::budget::{Budget, Permit};
use crate::clients::{Client, Event};
use crate::cluster::Cluster;
use crate::connection::Connection;
use crate::decoded_size;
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
/// The bytes that an open call is charged, so that calls whose requests never arrive are also limited.
const CALL_BYTES: usize = 4096;
/// The bytes that an unwritten response is charged for its HTTP/2 stream.
const STREAM_BYTES: usize = 1024;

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
    pub throttle: Throttle,
    /// Set by [`Call::admit`].
    client: Option<Arc<Client>>,
    /// Whether the request was read within the limits of its client.
    is_accepted: bool,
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
            throttle: Throttle::default(),
            client: None,
            is_accepted: false,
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

    /// Returns the budget that this call's bytes count against.
    pub fn bytes(&self) -> &Arc<Budget> {
        &self.client().bytes
    }

    /// Returns the caller's share of one of the proxy's limits.
    pub fn share(&self, budget: &Arc<Budget>) -> Arc<Budget> {
        budget.share(self.client().caller.as_ref())
    }

    /// Validates the client id and authenticates the caller. Runs before any request is read.
    pub async fn admit(&mut self) -> Result<()> {
        require!(
            (1..=MAX_CLIENT_ID).contains(&self.client_id.len()),
            ClientIdRequired,
            "x-mq-client-id must have 1 to {MAX_CLIENT_ID} bytes"
        );
        if self.proxy().permissions.are_enabled() {
            self.account = Box::pin(self.authenticate_new()).await?;
            self.throttle = Throttle::of(self.account.as_deref());
        }
        let account = self.account.as_ref().filter(|_| self.proxy().permissions.are_enforced());
        let user = account.map_or("", |account| &account.name);
        let client = self.connection.log_in(user, &self.client_id, &self.throttle, || self.is_exempt())?;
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
        let Some((bytes, permit)) = self.read_encoded(reader, limit, 0).await? else { return Ok(None) };
        Ok(Some((decode(bytes)?, permit)))
    }

    /// Authenticates a call with a single request, reads that request, and applies the quota on requests.
    pub async fn read_unary<R: Message + Default>(
        &mut self,
        mut reader: Reader,
        limit: usize,
    ) -> Result<(R, Permit)> {
        self.admit().await?;
        let _open = self.bytes().try_acquire(CALL_BYTES)?;
        // Receives have their own limit, which is higher than this charge would allow.
        let min_charge = if self.rpc == "ReceiveMessage" { 0 } else { CALL_BYTES };
        let (bytes, permit) =
            self.read_encoded(&mut reader, limit, min_charge).await?.ok_or(ReadError::Truncated)?;
        require!(reader.length().await?.is_none(), BadRequest, "this RPC takes one request");
        self.is_accepted = true;
        if self.throttle.meter().is_some() && !self.is_exempt() {
            self.throttle.admit(Rate::Requests, 1, self.deadline).await?;
        }
        Ok((decode(bytes)?, permit))
    }

    /// Encodes the complete body of a response. It counts as buffered until it is written.
    pub fn encode<M: Message>(&self, responses: &[M]) -> Body {
        let bytes = grpc::encode(responses);
        let permit = if self.is_accepted {
            self.bytes().force_acquire(bytes.len() + STREAM_BYTES)
        } else {
            self.connection.count_rejection()
        };
        Body { first: Some(grpc::counted(bytes, permit)), more: None, ends_ok: true }
    }

    /// Returns whether the quotas on requests and connections do not apply to the call, because delaying it would cause
    /// redeliveries or open transactions.
    fn is_exempt(&self) -> bool {
        matches!(
            self.rpc,
            "AckMessage"
                | "ChangeInvisibleDuration"
                | "ForwardMessageToDeadLetterQueue"
                | "EndTransaction"
                | "Heartbeat"
                | "NotifyClientTermination"
        )
    }

    /// Reads and decompresses the next request. The permit also covers its decoded form.
    async fn read_encoded(
        &self,
        reader: &mut Reader,
        limit: usize,
        min_charge: usize,
    ) -> Result<Option<(Bytes, Permit)>> {
        let Some(length) = reader.length().await? else { return Ok(None) };
        check_length(length, limit)?;
        let mut partial = None;
        let reserve = |size| {
            partial.take();
            self.bytes().try_acquire(size).map(|permit| partial = Some(permit))
        };
        let bytes = reader.take_counted(length, reserve).await?;
        let bytes = reader.decompress(&bytes, limit)?.unwrap_or(bytes);
        check_length(bytes.len(), limit)?;
        let size = decoded_size::estimate(self.rpc, &bytes)?;
        drop(partial);
        Ok(Some((bytes, self.bytes().try_acquire(size.max(min_charge))?)))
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

fn decode<R: Message + Default>(bytes: Bytes) -> Result<R> {
    R::decode(bytes).map_err(|error| ResponseError::new(Code::BadRequest, error))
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
