//! Links on which the peer sends: assembles transfers into messages and renews credit as they are settled.

use super::{Endpoint, Event, LinkId, Stage, read_state, session};
use crate::amqp::encode::OutValue::{self, Binary, Bool, Composite, Null, Raw, UInt};
use crate::amqp::error::{self, Condition, Error, ensure};
use crate::amqp::value::Value;
use crate::amqp::{code, frame};

/// Maximum number of unsettled incoming messages per link.
const CREDIT: u32 = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delivery {
    pub link: LinkId,
    pub transaction: Option<u64>,
    id: u32,
    is_settled: bool,
}

/// A partly received message.
pub(super) struct Partial {
    delivery: Delivery,
    bytes: Result<Vec<u8>, Error>,
}

impl Partial {
    pub(super) fn size(&self) -> usize {
        self.bytes.as_ref().map_or(0, Vec::len)
    }
}

impl<M> Endpoint<M> {
    /// Returns the total size of partly received messages.
    pub fn partial_bytes(&self) -> usize {
        self.partial_bytes
    }

    /// Accepts or rejects a message.
    pub fn settle(&mut self, delivery: Delivery, result: Result<(), Error>) {
        match result {
            Ok(()) => self.send_disposition(delivery, Composite(code::ACCEPTED, &[])),
            // A presettled delivery gets no disposition, so detaching is the only way to report the error.
            Err(error) if delivery.is_settled => self.detach(delivery.link, Some(&error)),
            Err(error) => self
                .send_disposition(delivery, Composite(code::REJECTED, &[Raw(&error::encode(Some(&error)))])),
        }
    }

    pub fn declared(&mut self, delivery: Delivery, transaction: u64) {
        self.send_disposition(delivery, Composite(code::DECLARED, &[Binary(&transaction.to_be_bytes())]));
    }

    pub(super) fn on_transfer(
        &mut self,
        channel: u16,
        transfer: Value<'_>,
        payload: &[u8],
    ) -> Result<(), Error> {
        let [handle, id, _, format, settled, more, _, state, _, aborted] = transfer.fields();
        let session = session(&mut self.sessions, channel)?;
        session.next_incoming = session.next_incoming.wrapping_add(1);
        let (link_id, link) = session.link(&mut self.links, handle)?;
        if link.stage == Stage::Detaching {
            return Ok(());
        }
        let mut partial = match link.partial.take() {
            Some(partial) => partial,
            None => {
                ensure!(!link.is_outgoing && link.credit > 0, NotAllowed, "a transfer came without credit");
                ensure!(
                    format.uint().unwrap_or(0) == 0,
                    NotImplemented,
                    "only message format 0 is supported"
                );
                link.credit -= 1;
                link.delivery_count = link.delivery_count.wrapping_add(1);
                let id = id.required("delivery-id")?;
                Partial {
                    delivery: Delivery { link: link_id, transaction: None, id, is_settled: false },
                    bytes: Ok(Vec::new()),
                }
            }
        };
        partial.delivery.is_settled |= settled.is_true();
        partial.delivery.transaction = partial.delivery.transaction.or(read_state(state).0);
        self.partial_bytes -= partial.size();
        let max_size = self.limits.message_size;
        if partial.size() + payload.len() > max_size {
            partial.bytes = Err(Condition::TooLarge
                .error(format_args!("a message may have {max_size} bytes (maxMessageSize)")));
        } else if let Ok(bytes) = &mut partial.bytes {
            bytes.extend_from_slice(payload);
        }
        if aborted.is_true() {
            self.grant_credit(link_id);
        } else if more.is_true() {
            self.partial_bytes += partial.size();
            link.partial = Some(partial);
            ensure!(
                self.partial_bytes <= 4 * max_size,
                Limit,
                "interleaved messages may have {} bytes in all",
                4 * max_size
            );
        } else {
            link.unsettled_count += 1;
            self.events.push_back(Event::Message(partial.delivery, partial.bytes));
        }
        Ok(())
    }

    pub(super) fn grant_credit(&mut self, id: LinkId) {
        let Some(link) = self.links.get_mut(&id) else { return };
        if !link.is_outgoing
            && link.stage == Stage::Attached
            && link.credit + link.unsettled_count <= CREDIT / 2
        {
            link.credit = CREDIT - link.unsettled_count;
            self.sessions[&link.channel].write_flow(&mut self.output, link.channel, Some(link));
        }
    }

    fn send_disposition(&mut self, delivery: Delivery, outcome: OutValue<'_>) {
        let Some(link) = self.links.get_mut(&delivery.link).filter(|link| link.stage == Stage::Attached)
        else {
            return;
        };
        link.unsettled_count -= 1;
        if !delivery.is_settled {
            let transaction = delivery.transaction.unwrap_or(0).to_be_bytes();
            let transactional = [Binary(&transaction), outcome];
            let state = if delivery.transaction.is_some() {
                Composite(code::TRANSACTIONAL_STATE, &transactional)
            } else {
                outcome
            };
            let fields = [Bool(true), UInt(delivery.id), Null, Bool(true), state];
            frame::encode(&mut self.output, link.channel, code::DISPOSITION, &fields, &[]);
        }
        self.grant_credit(delivery.link);
    }
}
