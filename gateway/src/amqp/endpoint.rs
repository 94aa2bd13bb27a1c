//! State machine of an open AMQP connection: sessions, links, credit and settlement (part 2 of the standard). Consumes
//! frames and produces events and output bytes. No I/O, and independent of brokers.
//!
//! Any protocol violation closes the whole connection. Calls for a removed link do nothing.

mod incoming;
mod outgoing;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use frontend::budget::{Budget, Permit};

use super::code;
use super::encode::OutValue::{self, Bool, Null, Raw, Str, UByte, UInt, ULong, UShort};
use super::error::{self, Condition, Error, ensure};
use super::frame::{self, Frame};
use super::terminus::{Terminus, is_dynamic};
use super::value::Value;
pub use crate::in_flight::Outcome;
pub use incoming::Delivery;
pub use outgoing::Modification;

/// The session window, effectively unlimited because link credit and TCP already limit the input.
const WINDOW: u32 = i32::MAX as u32;
/// Approximate memory use of a session, a link or a transaction.
pub const ENTRY_BYTES: usize = 512;
/// Approximate memory use of a parsed selector, per byte of its text.
const SELECTOR_FACTOR: usize = 32;

/// Identifies a link. Unlike an AMQP handle, it is never reused.
pub type LinkId = u64;

/// The gateway's side of a connection. `M` is the caller's state for each sent message, retained until the peer settles
/// it.
pub struct Endpoint<M> {
    pub output: Vec<u8>,
    pub events: VecDeque<Event<M>>,
    /// Qpid JMS releases prefetched messages only after draining their link. If it releases one while the link has
    /// credit, a listener has thrown, and without counting that as a failure the message would loop for ever.
    pub is_qpid_jms: bool,
    /// The memory for sessions, links and transactions.
    pub budget: Arc<Budget>,
    client_id: String,
    limits: Limits,
    /// By the peer's channel number, which responses also use.
    sessions: BTreeMap<u16, Session<M>>,
    links: BTreeMap<LinkId, Link>,
    next_link: LinkId,
    partial_bytes: usize,
    is_closed: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Maximum number of sessions, and of links.
    pub links: usize,
    pub message_size: usize,
    /// Maximum size of outgoing frames.
    pub frame_size: u32,
}

#[derive(Debug, PartialEq)]
pub enum Event<M> {
    /// The peer attached a link. Respond with [`Endpoint::attach`] or [`Endpoint::detach`].
    Attach(LinkId, Result<Terminus, Error>),
    /// The peer sent a message. Respond with [`Endpoint::settle`].
    Message(Delivery, Result<Vec<u8>, Error>),
    Settled {
        message: M,
        outcome: Outcome,
        transaction: Option<u64>,
        modification: Option<Modification>,
    },
    /// The peer requests only the currently available messages. Respond with [`Endpoint::drained`].
    Drain(LinkId),
    /// The peer closed a durable link permanently. Respond with [`Endpoint::detach`].
    Unsubscribe(LinkId, String),
    Detached(LinkId),
}

struct Session<M> {
    /// By the peer's handle.
    links: BTreeMap<u32, LinkId>,
    next_incoming: u32,
    next_outgoing: u32,
    remote_window: u32,
    next_delivery: u32,
    unsettled: BTreeMap<u32, (LinkId, M)>,
    /// A partly sent message that waits for the peer's window to reopen.
    sending: Option<outgoing::Sending>,
    _permit: Permit,
}

#[derive(Default)]
struct Link {
    channel: u16,
    handle: u32,
    stage: Stage,
    is_outgoing: bool,
    is_presettled: bool,
    /// The largest message that the peer accepts.
    max_message_size: Option<usize>,
    /// The group of its durable subscription.
    durable: Option<String>,
    delivery_count: u32,
    credit: u32,
    drain: bool,
    /// Number of received messages that are not yet settled.
    unsettled_count: u32,
    partial: Option<incoming::Partial>,
    _permit: Option<Permit>,
}

#[derive(Default, PartialEq)]
enum Stage {
    /// Awaits a response; holds the peer's encoded attach.
    Attaching(Vec<u8>),
    #[default]
    Attached,
    /// The peer has detached; the gateway has not.
    Unsubscribing,
    /// The gateway has detached; the peer has not.
    Detaching,
}

impl<M> Endpoint<M> {
    pub fn new(client_id: String, limits: Limits, budget: Arc<Budget>) -> Endpoint<M> {
        let (output, events, sessions, links) = Default::default();
        Endpoint {
            output,
            events,
            client_id,
            limits,
            budget,
            sessions,
            links,
            next_link: 0,
            partial_bytes: 0,
            is_qpid_jms: false,
            is_closed: false,
        }
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Handles a frame. On error, the caller must pass the error to [`Endpoint::close`].
    pub fn on_frame(&mut self, frame: &Frame<'_>) -> Result<(), Error> {
        let (Some(body), channel) = (frame.performative, frame.channel) else { return Ok(()) };
        match body.descriptor.unwrap_or(0) {
            code::BEGIN => self.on_begin(channel, body)?,
            code::ATTACH => self.on_attach(channel, body)?,
            code::FLOW => self.on_flow(channel, body)?,
            code::TRANSFER => self.on_transfer(channel, body, frame.payload)?,
            code::DISPOSITION => self.on_disposition(channel, body)?,
            code::DETACH => self.on_detach(channel, body)?,
            code::END => {
                session(&mut self.sessions, channel)?;
                self.remove_links(|_, link| link.channel == channel, outcome_on_close(body.fields::<1>()[0]));
                self.sessions.remove(&channel);
                frame::encode(&mut self.output, channel, code::END, &[], &[]);
            }
            code::CLOSE => {
                self.remove_links(|_, _| true, outcome_on_close(body.fields::<1>()[0]));
                self.close(None);
            }
            other => {
                return Err(Condition::NotAllowed.error(format_args!("unexpected performative {other:#x}")));
            }
        }
        Ok(())
    }

    /// Returns the channel of a link's session.
    pub fn channel_of(&self, id: LinkId) -> Option<u16> {
        self.links.get(&id).map(|link| link.channel)
    }

    /// Accepts a link. `found` is the address of a subscription that the peer has looked up, or of a temporary
    /// destination.
    pub fn attach(&mut self, id: LinkId, found: Option<&str>) {
        self.respond_to_attach(id, true, found);
        self.grant_credit(id);
    }

    /// Rejects or closes a link.
    pub fn detach(&mut self, id: LinkId, error: Option<&Error>) {
        self.respond_to_attach(id, false, None);
        self.abort_transfers(id, Outcome::Failed);
        let Some(link) = self.links.get_mut(&id) else { return };
        link.write_detach(&mut self.output, true, error);
        if std::mem::replace(&mut link.stage, Stage::Detaching) == Stage::Unsubscribing {
            self.links.remove(&id);
        }
    }

    /// Closes the connection. Unsettled messages count as failed, because the application may have seen them.
    pub fn close(&mut self, error: Option<&Error>) {
        if !std::mem::replace(&mut self.is_closed, true) {
            self.remove_links(|_, _| true, Outcome::Failed);
            frame::encode(&mut self.output, 0, code::CLOSE, &[Raw(&error::encode(error))], &[]);
        }
    }

    fn on_begin(&mut self, channel: u16, begin: Value<'_>) -> Result<(), Error> {
        let ([_, next_outgoing, window], max) = (begin.fields(), self.limits.links);
        ensure!(!self.sessions.contains_key(&channel), NotAllowed, "channel {channel} is in use");
        ensure!(self.sessions.len() < max, Limit, "a connection may have {max} sessions (amqpMaxLinks)");
        let session = Session {
            links: BTreeMap::new(),
            next_incoming: next_outgoing.required("next-outgoing-id")?,
            next_outgoing: 0,
            remote_window: window.required("incoming-window")?,
            next_delivery: 0,
            unsettled: BTreeMap::new(),
            sending: None,
            _permit: self.budget.try_acquire(ENTRY_BYTES)?,
        };
        self.sessions.insert(channel, session);
        frame::encode(
            &mut self.output,
            channel,
            code::BEGIN,
            &[UShort(channel), UInt(0), UInt(WINDOW), UInt(WINDOW)],
            &[],
        );
        Ok(())
    }

    fn on_attach(&mut self, channel: u16, attach: Value<'_>) -> Result<(), Error> {
        let [_, handle, is_receiver, settle_mode, .., delivery_count, max_size] = attach.fields::<11>();
        let (id, handle, max) = (self.next_link, handle.required("handle")?, self.limits.links);
        ensure!(self.links.len() < max, Limit, "a connection may have {max} links (amqpMaxLinks)");
        let earlier = session(&mut self.sessions, channel)?.links.insert(handle, id);
        ensure!(earlier.is_none(), NotAllowed, "handle {handle} is in use");
        let used: BTreeSet<u32> =
            self.links.values().filter(|link| link.channel == channel).map(|link| link.handle).collect();
        let terminus = Terminus::read(attach, &self.client_id);
        let selector =
            terminus.as_ref().ok().and_then(Terminus::selector).map_or(0, |selector| selector.text().len());
        let link = Link {
            _permit: Some(
                self.budget.try_acquire(ENTRY_BYTES + attach.raw.len() + SELECTOR_FACTOR * selector)?,
            ),
            channel,
            handle: used.into_iter().zip(0..).take_while(|(used, lowest)| used == lowest).count() as u32,
            stage: Stage::Attaching(attach.raw.to_vec()),
            is_outgoing: is_receiver.is_true(),
            is_presettled: settle_mode.uint() == Some(1),
            max_message_size: max_size.long().and_then(|size| size.try_into().ok()).filter(|size| *size > 0),
            durable: match &terminus {
                Ok(Terminus::Consumer(subscription) | Terminus::Unmarked(subscription))
                    if subscription.kind.is_durable() =>
                {
                    Some(subscription.group.clone())
                }
                Ok(Terminus::Lookup(group)) => Some(group.clone()),
                _ => None,
            },
            delivery_count: delivery_count.uint().filter(|_| !is_receiver.is_true()).unwrap_or(0),
            ..Link::default()
        };
        self.links.insert(id, link);
        self.next_link += 1;
        self.events.push_back(Event::Attach(id, terminus));
        Ok(())
    }

    fn on_detach(&mut self, channel: u16, detach: Value<'_>) -> Result<(), Error> {
        let [handle, closed, error] = detach.fields();
        let session = session(&mut self.sessions, channel)?;
        let (id, link) = session.link(&mut self.links, handle)?;
        session.links.retain(|_, other| *other != id);
        if closed.is_true()
            && error.is_null()
            && link.stage == Stage::Attached
            && let Some(group) = link.durable.take()
        {
            link.stage = Stage::Unsubscribing;
            self.abort_transfers(id, Outcome::Released);
            self.events.push_back(Event::Unsubscribe(id, group));
        } else {
            self.respond_to_attach(id, false, None);
            self.links[&id].write_detach(&mut self.output, closed.is_true(), None);
            self.remove_links(|other, _| other == id, outcome_on_close(error));
        }
        Ok(())
    }

    /// Responds to a pending attach. A null local terminus rejects the link.
    fn respond_to_attach(&mut self, id: LinkId, accepts: bool, found: Option<&str>) {
        let Some(link) = self.links.get_mut(&id) else { return };
        let Stage::Attaching(attach) = &link.stage else { return };
        let [name, _, _, settle_mode, _, source, target] =
            Value::read(&mut &attach[..]).unwrap_or_default().fields();
        let (requested, kind) =
            if link.is_outgoing { (source, code::SOURCE) } else { (target, code::TARGET) };
        let named = found.and_then(|address| match requested.descriptor {
            Some(_) if is_dynamic(requested) => {
                let fields = requested.fields::<11>().map(|field| Raw(field.raw));
                Some([&[Str(address)], &fields[1..if link.is_outgoing { 11 } else { 7 }]].concat())
            }
            Some(code::SOURCE) => None,
            _ => Some(vec![Str(address), UInt(2), OutValue::Symbol("never")]),
        });
        let local = [OutValue::Symbols(&["amqp:local-transactions"])];
        let local_terminus = match &named {
            _ if !accepts => Null,
            Some(fields) => OutValue::Composite(kind, fields),
            None if link.is_outgoing => Raw(source.raw),
            None if target.descriptor == Some(code::COORDINATOR) => {
                OutValue::Composite(code::COORDINATOR, &local)
            }
            None => Raw(target.raw),
        };
        let start =
            [Raw(name.raw), UInt(link.handle), Bool(!link.is_outgoing), Raw(settle_mode.raw), UByte(0)];
        let rest = if link.is_outgoing {
            [local_terminus, Raw(target.raw), Null, Null, UInt(0), Null]
        } else {
            [Raw(source.raw), local_terminus, Null, Null, Null, ULong(self.limits.message_size as u64)]
        };
        frame::encode(&mut self.output, link.channel, code::ATTACH, &[&start[..], &rest].concat(), &[]);
        link.stage = Stage::Attached;
    }

    fn remove_links(&mut self, predicate: impl Fn(LinkId, &Link) -> bool, outcome: Outcome) {
        for id in
            Vec::from_iter(self.links.iter().filter(|(id, link)| predicate(**id, link)).map(|(id, _)| *id))
        {
            self.abort_transfers(id, outcome);
            self.links.remove(&id);
        }
    }

    /// Discards a link's partial transfers and settles its unsettled messages with `outcome`.
    fn abort_transfers(&mut self, id: LinkId, outcome: Outcome) {
        let Some(link) = self.links.get_mut(&id) else { return };
        let Some(session) = self.sessions.get_mut(&link.channel) else { return };
        self.partial_bytes -= link.partial.take().map_or(0, |partial| partial.size());
        session.sending.take_if(|sending| sending.link == id);
        self.events.push_back(Event::Detached(id));
        for (_, (_, message)) in session.unsettled.extract_if(.., |_, (link, _)| *link == id) {
            self.events.push_back(Event::Settled { message, outcome, transaction: None, modification: None });
        }
    }
}

impl<M> Session<M> {
    fn link<'l>(
        &self,
        all: &'l mut BTreeMap<LinkId, Link>,
        handle: Value<'_>,
    ) -> Result<(LinkId, &'l mut Link), Error> {
        let handle = handle.required("handle")?;
        let found = self.links.get(&handle).and_then(|id| Some((*id, all.get_mut(id)?)));
        found.ok_or_else(|| Condition::NotAllowed.error(format_args!("handle {handle} is not attached")))
    }

    fn write_flow(&self, output: &mut Vec<u8>, channel: u16, link: Option<&Link>) {
        let mut fields = vec![UInt(self.next_incoming), UInt(WINDOW), UInt(self.next_outgoing), UInt(WINDOW)];
        if let Some(link) = link {
            fields.extend([
                UInt(link.handle),
                UInt(link.delivery_count),
                UInt(link.credit),
                Null,
                Bool(link.drain),
            ]);
        }
        frame::encode(output, channel, code::FLOW, &fields, &[]);
    }
}

impl Link {
    fn write_detach(&self, output: &mut Vec<u8>, closed: bool, error: Option<&Error>) {
        if self.stage != Stage::Detaching {
            frame::encode(
                output,
                self.channel,
                code::DETACH,
                &[UInt(self.handle), Bool(closed), Raw(&error::encode(error))],
                &[],
            );
        }
    }
}

fn session<M>(all: &mut BTreeMap<u16, Session<M>>, channel: u16) -> Result<&mut Session<M>, Error> {
    all.get_mut(&channel)
        .ok_or_else(|| Condition::NotAllowed.error(format_args!("channel {channel} has no session")))
}

/// Returns the outcome of unsettled messages when the peer closes. Before a clean close, Qpid JMS settles what the
/// application has seen and leaves prefetched messages unsettled. Its default outcome "failed" would turn those into
/// dead letters.
fn outcome_on_close(error: Value<'_>) -> Outcome {
    if error.is_null() { Outcome::Released } else { Outcome::Failed }
}

/// Reads a transaction id. Returns 0, which is never assigned, if it is malformed.
pub fn transaction_id(id: Value<'_>) -> u64 {
    id.binary().and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_be_bytes)
}

/// Splits a delivery state into its transaction and its outcome.
fn read_state(state: Value<'_>) -> (Option<u64>, Value<'_>) {
    match (state.descriptor, state.fields()) {
        (Some(code::TRANSACTIONAL_STATE), [id, outcome]) => (Some(transaction_id(id)), outcome),
        _ => (None, state),
    }
}

#[cfg(test)]
mod tests;
