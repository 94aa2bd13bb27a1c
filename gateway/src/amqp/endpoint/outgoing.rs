//! Links on which the peer receives: its credit and window, transfers and dispositions.

use std::sync::Arc;

use frontend::budget::Permit;

use super::{Endpoint, Event, LinkId, Session, Stage, read_state, session};
use crate::amqp::encode::OutValue::{Binary, Bool, Raw, UInt};
use crate::amqp::error::{Error, ensure};
use crate::amqp::message::MAX_ADDED_ANNOTATIONS;
use crate::amqp::value::Value;
use crate::amqp::{code, frame};
use crate::in_flight::Outcome;

/// A transfer frame without its payload is smaller than this.
const TRANSFER_OVERHEAD: usize = 64;

/// What the outcome "modified" requests besides a redelivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Modification {
    /// The link must not get the message again.
    pub is_undeliverable_here: bool,
    /// The encoded map of message annotations to add.
    pub annotations: Option<Arc<[u8]>>,
}

pub(super) struct Sending {
    pub(super) link: LinkId,
    handle: u32,
    id: u32,
    is_settled: bool,
    payload: Vec<u8>,
    sent: usize,
    /// Set if the message has to wait for the window.
    _permit: Option<Permit>,
}

impl<M> Endpoint<M> {
    /// Returns how many messages the peer currently accepts. Call again after each transfer: the session window may
    /// have closed.
    pub fn credit(&self, id: LinkId) -> u32 {
        let link = self.links.get(&id).filter(|link| link.stage == Stage::Attached);
        link.filter(|link| self.sessions[&link.channel].remote_window > 0).map_or(0, |link| link.credit)
    }

    /// Returns the size of the largest message that the peer accepts on a link, if it has a limit.
    pub fn max_message_size(&self, id: LinkId) -> Option<usize> {
        self.links.get(&id)?.max_message_size
    }

    /// Sends a message on a link that has credit.
    pub fn transfer(&mut self, link_id: LinkId, payload: Vec<u8>, message: M) {
        let link = self.links.get_mut(&link_id).expect("a link with credit exists");
        let session = self.sessions.get_mut(&link.channel).expect("links end with their session");
        let (id, is_settled) = (session.next_delivery, link.is_presettled);
        link.credit -= 1;
        link.delivery_count = link.delivery_count.wrapping_add(1);
        session.next_delivery = id.wrapping_add(1);
        session.sending = Some(Sending {
            link: link_id,
            handle: link.handle,
            id,
            is_settled,
            payload,
            sent: 0,
            _permit: None,
        });
        session.resume(&mut self.output, link.channel, self.limits.frame_size);
        if let Some(sending) = &mut session.sending {
            sending._permit = Some(self.budget.force_acquire(sending.payload.len()));
        }
        if is_settled {
            self.events.push_back(Event::Settled {
                message,
                outcome: Outcome::Accepted,
                transaction: None,
                modification: None,
            });
        } else {
            session.unsettled.insert(id, (link_id, message));
        }
    }

    pub fn is_draining(&self, id: LinkId) -> bool {
        self.links.get(&id).is_some_and(|link| link.drain && link.credit > 0)
    }

    /// Uses up the credit of a draining link, unless a message of its session is half sent.
    pub fn drained(&mut self, id: LinkId) {
        let Some(link) = self.links.get_mut(&id) else { return };
        let session = &self.sessions[&link.channel];
        if session.sending.is_none() {
            link.delivery_count = link.delivery_count.wrapping_add(std::mem::take(&mut link.credit));
            session.write_flow(&mut self.output, link.channel, Some(link));
        }
    }

    pub(super) fn on_flow(&mut self, channel: u16, flow: Value<'_>) -> Result<(), Error> {
        let [next_incoming, window, _, _, handle, delivery_count, credit, _, drain, echo] = flow.fields();
        // Subtract from the grant what was sent but not yet seen by the peer.
        let remaining = |granted: u32, sent: u32, seen: Value<'_>| {
            granted.saturating_sub(sent.wrapping_sub(seen.uint().unwrap_or(0)))
        };
        let session = session(&mut self.sessions, channel)?;
        session.remote_window =
            remaining(window.required("incoming-window")?, session.next_outgoing, next_incoming);
        session.resume(&mut self.output, channel, self.limits.frame_size);
        let mut link = (!handle.is_null()).then(|| session.link(&mut self.links, handle)).transpose()?;
        if let Some((id, link)) = link.as_mut().filter(|(_, link)| link.is_outgoing) {
            link.credit = credit
                .uint()
                .map_or(link.credit, |credit| remaining(credit, link.delivery_count, delivery_count));
            link.drain = drain.is_true();
            self.events.extend(link.drain.then_some(Event::Drain(*id)));
        }
        if echo.is_true() {
            session.write_flow(
                &mut self.output,
                channel,
                link.map(|(_, link)| &*link).filter(|link| link.stage == Stage::Attached),
            );
        }
        Ok(())
    }

    pub(super) fn on_disposition(&mut self, channel: u16, disposition: Value<'_>) -> Result<(), Error> {
        let [is_receiver, first, last, settled, state] = disposition.fields();
        let (session, first) = (session(&mut self.sessions, channel)?, first.required("first")?);
        let (last, (transaction, outcome)) = (last.uint().unwrap_or(first), read_state(state));
        let modification = read_modification(outcome)?;
        let outcome = match (outcome.descriptor, outcome.fields().map(Value::is_true)) {
            _ if !is_receiver.is_true() => return Ok(()),
            (Some(code::ACCEPTED), _) => Outcome::Accepted,
            (Some(code::REJECTED), _) => Outcome::Rejected,
            // This is how Qpid JMS gives up on a message that has expired or exceeded its redelivery limit.
            (Some(code::MODIFIED), [_, true]) if self.is_qpid_jms => Outcome::Rejected,
            (Some(code::RELEASED), _) | (Some(code::MODIFIED), [false, _]) => Outcome::Released,
            (other, _) if other == Some(code::MODIFIED) || settled.is_true() => Outcome::Failed,
            _ => return Ok(()),
        };
        let ranges =
            if first <= last { [Some(first..=last), None] } else { [Some(first..=u32::MAX), Some(0..=last)] };
        for range in ranges.into_iter().flatten() {
            for (_, (link, message)) in session.unsettled.extract_if(range, |_, _| true) {
                let has_thrown =
                    outcome == Outcome::Released && self.is_qpid_jms && self.links[&link].credit > 0;
                let outcome = if has_thrown { Outcome::Failed } else { outcome };
                let modification = modification.clone().filter(|_| outcome != Outcome::Rejected);
                self.events.push_back(Event::Settled { message, outcome, transaction, modification });
            }
        }
        if !settled.is_true() {
            let fields = [Bool(false), UInt(first), UInt(last), Bool(true), Raw(state.raw)];
            frame::encode(&mut self.output, channel, code::DISPOSITION, &fields, &[]);
        }
        Ok(())
    }
}

fn read_modification(outcome: Value<'_>) -> Result<Option<Modification>, Error> {
    if outcome.descriptor != Some(code::MODIFIED) {
        return Ok(None);
    }
    let [_, undeliverable_here, annotations] = outcome.fields();
    let size = annotations.raw.len();
    ensure!(
        size <= MAX_ADDED_ANNOTATIONS,
        Limit,
        "an outcome has {size} bytes of message annotations, the limit is {MAX_ADDED_ANNOTATIONS}"
    );
    let annotations = annotations.entries().next().map(|_| annotations.raw.into());
    Ok(Some(Modification { is_undeliverable_here: undeliverable_here.is_true(), annotations }))
}

impl<M> Session<M> {
    /// Writes frames until the message or the window ends.
    fn resume(&mut self, output: &mut Vec<u8>, channel: u16, frame_size: u32) {
        while self.remote_window > 0
            && let Some(sending) = self.sending.take()
        {
            let end = sending.payload.len().min(sending.sent + frame_size as usize - TRANSFER_OVERHEAD);
            let (more, tag) = (end < sending.payload.len(), sending.id.to_be_bytes());
            let fields = [
                UInt(sending.handle),
                UInt(sending.id),
                Binary(&tag),
                UInt(0),
                Bool(sending.is_settled),
                Bool(more),
            ];
            frame::encode(output, channel, code::TRANSFER, &fields, &sending.payload[sending.sent..end]);
            self.remote_window -= 1;
            self.next_outgoing = self.next_outgoing.wrapping_add(1);
            self.sending = more.then_some(Sending { sent: end, ..sending });
        }
    }
}
