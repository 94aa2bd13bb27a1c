//! Combines the responses of several masters into one. No I/O.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::bodies::consumer_list::ConsumerIdList;
use protocol::codes::ResponseCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::json::JsonBody;
use protocol::requests::{DecodeExt, NoFields, QueryMessageReply};
use remoting::{Mailbox, Reservation};
use tokio::time::Instant;

use super::responder::Requester;

/// How long a request other than a search waits for the remaining masters if one has succeeded. Brokers take up to 1 s
/// to replicate a new consumer group, and clients wait 3 s.
const PARTIAL_RESPONSE_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A heartbeat or an unregistration, with its number.
    Announcement(u64),
    /// A search by key, whose results are concatenated.
    Search,
    /// The members of a consumer group, whose lists are merged.
    ConsumerList,
}

/// A request that was sent to several masters. It succeeds if one of them does, as it would for a client that asks each.
pub struct Gather {
    pub purpose: Purpose,
    /// `None` once the client has its response.
    requester: Option<Requester>,
    missing_parts: usize,
    received_at: Instant,
    has_succeeded: bool,
    index_state: Option<QueryMessageReply>,
    body: Vec<u8>,
    consumer_ids: BTreeSet<String>,
    memory: Vec<Reservation>,
    error: Option<(ResponseCode, String)>,
}

impl Gather {
    pub fn new(requester: Requester, purpose: Purpose, parts: usize, now: Instant) -> Gather {
        assert!(parts > 0, "without a part, the client would get no response");
        Gather {
            purpose,
            requester: Some(requester),
            missing_parts: parts,
            received_at: now,
            has_succeeded: false,
            index_state: None,
            body: Vec::new(),
            consumer_ids: BTreeSet::new(),
            memory: Vec::new(),
            error: None,
        }
    }

    pub fn on_response(&mut self, response: &FrameView<'_>, owner: &Mailbox) {
        let code = ResponseCode(response.header.code);
        if code != ResponseCode::SUCCESS {
            return self.on_error(code, response.header.remark.as_deref().unwrap_or_default().to_owned());
        }

        if let Err((code, remark)) = self.keep(response, owner) {
            return self.on_error(code, remark);
        }
        self.has_succeeded = true;
        self.missing_parts -= 1;
    }

    pub fn on_error(&mut self, code: ResponseCode, remark: String) {
        // "Not found" is true only if every master says so, and a master's denial says more than another one's outage.
        let rank = |code| match code {
            ResponseCode::QUERY_NOT_FOUND => 0,
            ResponseCode::SERVICE_NOT_AVAILABLE => 1,
            _ => 2,
        };
        if self.error.as_ref().is_none_or(|(known, _)| rank(code) > rank(*known)) {
            self.error = Some((code, remark));
        }
        self.missing_parts -= 1;
    }

    /// Returns when the client gets its response although parts are missing.
    pub fn deadline(&self) -> Option<Instant> {
        let may_respond = self.requester.is_some() && self.has_succeeded && self.purpose != Purpose::Search;
        may_respond.then(|| self.received_at + PARTIAL_RESPONSE_DELAY)
    }

    pub fn is_complete(&self) -> bool {
        self.missing_parts == 0
    }

    pub fn is_pending(&self) -> bool {
        self.requester.is_some()
    }

    /// Writes the response if it is due. Returns true if it has written a success.
    pub fn respond_if_due(&mut self, now: Instant, out: &mut Vec<u8>) -> bool {
        let is_due = self.is_complete() || self.deadline().is_some_and(|at| now >= at);
        let Some(requester) = self.requester.take_if(|_| is_due) else { return false };
        if requester.is_oneway {
            return self.has_succeeded;
        }

        let success = requester.head(ResponseCode::SUCCESS, None);
        match (&self.index_state, &self.error) {
            (Some(fields), _) => frame::encode(out, &success, fields, &self.body),
            (None, Some((code, remark))) if !self.has_succeeded => {
                let head = CommandHead { code: code.0, remark: Some(remark), ..success };
                frame::encode(out, &head, &NoFields, &[]);
            }
            _ if self.purpose == Purpose::ConsumerList => {
                let list = ConsumerIdList { consumer_id_list: self.consumer_ids.iter().cloned().collect() };
                frame::encode(out, &success, &NoFields, &list.encode());
            }
            // A master's fields would offer heartbeats without subscriptions, which are useless for a new master.
            _ => frame::encode(out, &success, &NoFields, &[]),
        }
        self.has_succeeded
    }

    /// Keeps what the client's response needs from a master's.
    fn keep(&mut self, response: &FrameView<'_>, owner: &Mailbox) -> Result<(), (ResponseCode, String)> {
        if matches!(self.purpose, Purpose::Announcement(_)) {
            return Ok(());
        }

        let remark = "the masters' responses exceed the proxy's maxBufferedBytes; request less, or raise it";
        let memory = owner.reserve_buffer(response.body.len());
        self.memory.push(memory.ok_or_else(|| (ResponseCode::SYSTEM_BUSY, remark.to_owned()))?);

        if self.purpose == Purpose::ConsumerList {
            let list = ConsumerIdList::decode(response.body).map_err(|error| {
                (ResponseCode::SYSTEM_ERROR, format!("a master's list of consumers is malformed: {error}"))
            })?;
            self.consumer_ids.extend(list.consumer_id_list);
        } else {
            self.body.extend_from_slice(response.body);
            self.index_state =
                self.index_state.take().or(QueryMessageReply::decode(&response.header.ext).ok());
        }
        Ok(())
    }
}
