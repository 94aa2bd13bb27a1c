//! Writes frames to the client: the masters' responses and requests, and the proxy's own responses.

use std::sync::Arc;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::{FLAG_ONEWAY, FLAG_RESPONSE, Header, Serialization, V5_0_0};
use protocol::polls::{EmptyResponse, Poll};
use protocol::reasons::NotDurable;
use protocol::requests::NoFields;
use remoting::{Peer, now_ms};
use slab::Slab;
use tokio::time::Instant;

use super::RemotingPort;
use super::failure::Failure;
use super::gather::{Gather, Purpose};
use super::heartbeats::Heartbeats;

/// Maximum number of a client's requests that wait for several masters.
const MAX_GATHERS: usize = 256;
/// Maximum number of the masters' requests that wait for a client's response.
const MAX_CLIENT_CALLS: usize = 4_096;

/// What is needed to respond to a request after its buffer is released.
#[derive(Debug, Clone, Copy)]
pub struct Requester {
    pub code: RequestCode,
    pub is_oneway: bool,
    pub poll: Option<Poll>,
    opaque: i32,
    serialization: Serialization,
    version: i32,
}

/// Who gets the response of a master.
#[derive(Debug, Clone, Copy)]
pub enum Recipient {
    Client(Requester),
    /// The key of a [`Gather`].
    Gather(usize),
    /// The client has had its response, or has closed its connection.
    Nobody,
}

/// A master's request to the client.
#[derive(Debug, Clone, Copy)]
pub struct ClientCall {
    /// The id of the connection to the master.
    pub connection: u64,
    pub opaque: i32,
}

/// The state of a session that does not belong to one broker group.
pub struct Responder {
    pub port: Arc<RemotingPort>,
    pub peer: Peer,
    pub heartbeats: Heartbeats,
    gathers: Slab<Gather>,
    /// By the opaque id that the client sees. Two masters may use the same.
    client_calls: Slab<ClientCall>,
}

/// Returns a head that passes a frame on as it is, except for the flags of Gantry's extensions.
pub fn head_of<'a>(header: &'a Header<'_>) -> CommandHead<'a> {
    CommandHead {
        serialization: header.serialization,
        code: header.code,
        language: header.language,
        version: header.version,
        opaque: header.opaque,
        flag: header.flag & (FLAG_RESPONSE | FLAG_ONEWAY),
        remark: header.remark.as_deref(),
    }
}

/// Appends a frame with another opaque id. The signature does not cover it.
pub fn pass_on(frame: &FrameView<'_>, opaque: i32, out: &mut Vec<u8>) {
    frame::encode(out, &CommandHead { opaque, ..head_of(&frame.header) }, &frame.header.ext, frame.body);
}

impl Requester {
    pub fn of(request: &FrameView<'_>) -> Requester {
        Requester {
            code: request.code(),
            is_oneway: request.header.is_oneway(),
            poll: Poll::of(request),
            opaque: request.header.opaque,
            serialization: request.header.serialization,
            version: request.header.version,
        }
    }

    /// Returns the head of a response of the proxy's own.
    pub fn head<'r>(&self, code: ResponseCode, remark: Option<&'r str>) -> CommandHead<'r> {
        CommandHead {
            flag: FLAG_RESPONSE,
            remark,
            ..CommandHead::request(self.serialization, code.0, self.opaque)
        }
    }

    /// Passes on a master's response. Apache RocketMQ and Gantry 0.3 report a send that is not durable with a code that
    /// clients take for success.
    fn pass_on(&self, response: &FrameView<'_>, out: &mut Vec<u8>) {
        match NotDurable::of_response(self.code, ResponseCode(response.header.code)) {
            None => pass_on(response, self.opaque, out),
            Some(cause) => {
                let head = self.head(NotDurable::CODE, Some(cause.remark()));
                frame::encode(out, &head, &cause.with_fields(NoFields), &[]);
            }
        }
    }

    /// Returns the code with which a failure is reported, or `None` if it gets no response.
    ///
    /// Clients before 5.0 take any error of an offset query for a missing offset, and skip to the end of the queue. A
    /// timeout makes them ask again, but also close the connection that all broker groups share. The supported ones
    /// also ask again after a success without an offset, which makes them throw an exception.
    fn failure_code(&self, failure: &Failure) -> Option<ResponseCode> {
        let is_misread = self.code == RequestCode::QUERY_CONSUMER_OFFSET && self.version <= V5_0_0;
        match failure {
            _ if self.is_oneway => None,
            Failure::UnsupportedClient { .. } if self.code == RequestCode::QUERY_CONSUMER_OFFSET => None,
            _ if is_misread => Some(ResponseCode::SUCCESS),
            _ => Some(failure.code()),
        }
    }
}

impl Recipient {
    pub fn poll(&self) -> Option<Poll> {
        match self {
            Recipient::Client(requester) => requester.poll,
            Recipient::Gather(_) | Recipient::Nobody => None,
        }
    }

    /// Returns whether the master must respond.
    pub fn awaits_response(&self) -> bool {
        match self {
            Recipient::Client(requester) => !requester.is_oneway,
            Recipient::Gather(_) => true,
            Recipient::Nobody => false,
        }
    }
}

impl Responder {
    pub fn new(port: Arc<RemotingPort>, peer: Peer) -> Responder {
        Responder {
            port,
            peer,
            heartbeats: Heartbeats::default(),
            gathers: Slab::new(),
            client_calls: Slab::new(),
        }
    }

    pub fn on_response(&mut self, recipient: Recipient, response: &FrameView<'_>, out: &mut Vec<u8>) {
        match recipient {
            Recipient::Client(requester) => requester.pass_on(response, out),
            Recipient::Gather(key) => self.gathers[key].on_response(response, &self.peer.mailbox),
            Recipient::Nobody => {}
        }
    }

    /// Reports a failure.
    #[cold]
    pub fn fail(&mut self, recipient: Recipient, failure: &Failure, out: &mut Vec<u8>) {
        match recipient {
            Recipient::Client(requester) => {
                if let Some(code) = requester.failure_code(failure) {
                    frame::encode(out, &requester.head(code, Some(&failure.to_string())), &NoFields, &[]);
                }
            }
            Recipient::Gather(key) => self.gathers[key].on_error(failure.code(), failure.to_string()),
            Recipient::Nobody => return,
        }
        self.port.record(&self.peer, failure);
    }

    /// Reports a failure that is expected to be short. A long poll gets an empty response instead.
    #[cold]
    pub fn interrupt(&mut self, recipient: Recipient, failure: &Failure, out: &mut Vec<u8>) {
        match recipient {
            Recipient::Client(requester @ Requester { poll: Some(poll), is_oneway: false, .. }) => {
                let empty = poll.empty_response(now_ms());
                frame::encode(out, &requester.head(empty.code(), Some(EmptyResponse::REMARK)), &empty, &[]);
            }
            _ => self.fail(recipient, failure, out),
        }
    }

    /// Passes on a request that a master has sent on a connection. Returns false if the client has too many.
    pub fn on_master_request(&mut self, connection: u64, request: &FrameView<'_>, out: &mut Vec<u8>) -> bool {
        if request.header.is_oneway() {
            pass_on(request, request.header.opaque, out);
            return true;
        }
        if self.client_calls.len() >= MAX_CLIENT_CALLS {
            return false;
        }

        let key = self.client_calls.insert(ClientCall { connection, opaque: request.header.opaque });
        pass_on(request, key as i32, out);
        true
    }

    /// Returns the master's request that a response of the client belongs to.
    pub fn take_client_call(&mut self, opaque: i32) -> Option<ClientCall> {
        self.client_calls.try_remove(usize::try_from(opaque).ok()?)
    }

    /// Returns the recipient for each part of a request that goes to several masters.
    ///
    /// # Errors
    /// There is no master, or the client has too many such requests.
    pub fn gather(
        &mut self,
        requester: Requester,
        purpose: Purpose,
        parts: usize,
        now: Instant,
    ) -> Result<Recipient, Failure> {
        if parts == 0 {
            return Err(Failure::NoGroups);
        }
        if self.gathers.len() >= MAX_GATHERS {
            return Err(Failure::Busy { what: "requests of one client to all masters", limit: MAX_GATHERS });
        }
        Ok(Recipient::Gather(self.gathers.insert(Gather::new(requester, purpose, parts, now))))
    }

    /// Writes the combined responses that are due, and returns when the next one is.
    pub fn release_gathers(&mut self, now: Instant, out: &mut Vec<u8>) -> Option<Instant> {
        if self.gathers.is_empty() {
            return None;
        }

        self.gathers.retain(|_, gather| {
            if gather.respond_if_due(now, out)
                && let Purpose::Announcement(number) = gather.purpose
            {
                self.heartbeats.confirm(number, now);
            }
            !gather.is_complete()
        });
        self.gathers.iter().filter_map(|(_, gather)| gather.deadline()).min()
    }

    pub fn has_pending_gathers(&self) -> bool {
        self.gathers.iter().any(|(_, gather)| gather.is_pending())
    }
}
