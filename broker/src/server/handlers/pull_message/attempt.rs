//! One attempt to serve a validated pull: reads its queue, and encodes the records or what `decide` has chosen.

use std::sync::atomic::Ordering;
use std::time::Instant;

use access::Rate;
use protocol::codes::ResponseCode;
use protocol::frame;
use protocol::requests::PullMessageReply;
use store::{Entry, Queue};

use super::decide::{Action, Finding, decide_action, decide_position};
use super::{Allowed, Buffers, Outcome, check_permission};
use crate::base::caller::Caller;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::{Medium, ResponseError};
use crate::log::role::Role;
use crate::messaging::reads::checks::unknown_topic;
use crate::messaging::reads::pull::{Pull, Sharing};
use crate::messaging::reads::queue_reader::{Query, QueueReader, Read, Records, Room};
use crate::messaging::reads::reserved::{Consumer, Reserved};
use crate::messaging::reads::suggest::ServingRole;
use crate::messaging::reads::{cold, in_memory, moved_keys};
use crate::messaging::subscriptions::deleted_unread;
use crate::server::broker::Broker;

/// Tries to serve a pull, and encodes the response unless the pull has to wait.
pub fn respond(
    broker: &Broker,
    caller: &Caller,
    pull: &Pull,
    allowed: Allowed,
    Buffers { memory, entries, out }: Buffers<'_>,
) -> Outcome {
    let reader = QueueReader::new(broker, &pull.queue).waiting(allowed.block).within(memory);
    let responder = responder_role(broker);
    let allowed = Allowed { redirect: allowed.redirect && responder.redirects(), ..allowed };

    let is_outside = reader.min > 0 && !(reader.min as i64..=reader.max as i64).contains(&pull.offset);
    let min = if is_outside {
        cold::first_offset_or_lower(broker, &pull.queue).min(reader.min)
    } else {
        reader.min
    };

    let mut attempt = Attempt { broker, caller, pull, allowed, responder, reader, min, is_far_behind: false };
    attempt.check(out).unwrap_or_else(|| attempt.read(entries, out))
}

/// The role and the queue's bounds are read once, so that all steps agree on them.
struct Attempt<'a> {
    broker: &'a Broker,
    caller: &'a Caller,
    pull: &'a Pull,
    /// Allows a redirect only if the role does too.
    allowed: Allowed,
    responder: ServingRole,
    reader: QueueReader<'a>,
    /// The minimum offset that the response reports, which may be in the archive.
    min: u64,
    /// Whether the filter has rejected messages that do not count as being in memory.
    is_far_behind: bool,
}

impl Attempt<'_> {
    /// Responds if the pull must not read at its offset. Each cause may also arise while the pull is suspended.
    fn check(&self, out: &mut Vec<u8>) -> Option<Outcome> {
        let Attempt { broker, caller, pull, allowed, responder, .. } = *self;
        let queue = &pull.queue;

        if let Err(error) = check_permission(broker) {
            return Some(reject(caller, &error, out));
        }
        if queue.is_removed() {
            if responder.may_lack_messages() && broker.topics.get(&queue.topic).is_some() {
                // The slave has reset its store. The next pull finds the recreated queue.
                return Some(
                    self.encode(Action::Respond(ResponseCode::PULL_NOT_FOUND, pull.offset as u64), out),
                );
            }
            return Some(reject(caller, &unknown_topic(&queue.topic), out));
        }

        let reset_to =
            broker.offsets.reset_to(&pull.group.group_name, &queue.topic, queue.id as i32, pull.offset)?;
        // While the master is available, it delivers offset resets, because a slave may learn of them late.
        if responder.redirects() {
            return allowed.redirect.then(|| self.encode(Action::Redirect, out));
        }
        Some(self.encode(Action::Respond(ResponseCode::PULL_OFFSET_MOVED, reset_to.max(0) as u64), out))
    }

    fn read(&mut self, entries: &mut Vec<Entry>, out: &mut Vec<u8>) -> Outcome {
        let Attempt { caller, pull, allowed, .. } = *self;
        let Ok(from) = u64::try_from(pull.offset) else { return self.on_empty(self.position(), out) };
        self.min = self.min.min(from);
        if self.broker.offsets.subscriptions.has_moves() && self.awaits_old_queues(from) {
            return self.on_held(out);
        }

        let finding = match self.encode_records(from, entries, out) {
            Ok(Read::Records(records)) if records.count > 0 => {
                return Outcome::Responded(ResponseCode::SUCCESS);
            }
            Ok(Read::Records(records)) if records.is_reserved && records.next == from => {
                let released = pull.reader.as_ref().and_then(|reader| reader.on_stop(from, now_ms()));
                let Some(next) = released else { return self.on_held(out) };
                Finding::Scanned(next)
            }
            Ok(Read::Records(records)) => {
                self.is_far_behind = self.are_old(&records);
                if pull.selector.expression.is_some() && records.next >= self.reader.max {
                    Finding::AllRejected(records.next)
                } else {
                    Finding::Scanned(records.next)
                }
            }
            Ok(Read::End) => self.position(),
            Ok(Read::Moved(next)) => {
                // After a gap in the archive, the minimum is where the queue continues.
                self.min = next;
                self.position()
            }
            Ok(Read::NoMemory(_)) if pull.suspend < cold::MIN_WAIT => return Outcome::NeedsTime,
            Ok(Read::NoMemory(_) | Read::Pending(Medium::Archive)) => Finding::Delayed,
            Ok(Read::Pending(Medium::Disk)) => return Outcome::NeedsDisk,
            // The master may still have on its disk what is damaged in the archive.
            Err(_) if allowed.redirect && self.is_archived() => return self.encode(Action::Redirect, out),
            Err(error) => return fail(caller, pull, &error, out),
        };
        self.on_empty(finding, out)
    }

    /// Reads the queue, and encodes a response if that yields records.
    fn encode_records(
        &self,
        from: u64,
        entries: &mut Vec<Entry>,
        out: &mut Vec<u8>,
    ) -> Result<Read, ResponseError> {
        let Attempt { broker, caller, pull, .. } = *self;
        let is_unshared = pull.sharing == Sharing::Unfiltered || from >= self.reader.max;
        let reserved = if is_unshared { None } else { self.reserved() };
        let query = Query {
            from,
            selector: &pull.selector,
            reserved: reserved.as_deref(),
            retries_of: pull.hides_pop_retries.then_some(&pull.group.group_name),
            max_messages: pull.max_messages,
            room: Room::of(pull.max_bytes),
        };

        let begin = out.len();
        let mut body = begin;
        let header = |records: &Records, out: &mut Vec<u8>| {
            let reply = self.reply(self.are_old(records), records.next);
            frame::begin(out, &caller.head(ResponseCode::SUCCESS, None), &reply);
            body = out.len();
        };
        let read = self.reader.read_after(header, &query, entries, out)?;
        if let (Sharing::Filtered(_), Read::Records(records)) = (pull.sharing, &read) {
            self.record_unselected(from, records, entries);
        }

        let Read::Records(Records { count: count @ 1.., next, .. }) = read else { return Ok(read) };
        pull.reader.iter().for_each(|reader| reader.advance(next));

        if let Some(meter) = &pull.meter {
            meter.charge(Rate::ReceiveBytes, (out.len() - body) as u64, Instant::now());
        }
        if caller.oneway {
            out.truncate(begin);
        } else {
            frame::end(out, begin);
            broker.rates.found.fetch_add(1, Ordering::Relaxed);
            broker.rates.got.fetch_add(count as u64, Ordering::Relaxed);
        }
        Ok(read)
    }

    #[inline(never)]
    fn record_unselected(&self, from: u64, records: &Records, entries: &[Entry]) {
        let first = match entries.last() {
            _ if records.count == 0 => from,
            Some(last) if !self.is_archived() => records.next.min(last.queue_offset + 1),
            _ => records.next,
        };

        // A later pull of another consumer may have replaced the reader's filter.
        let reader = self.pull.reader.as_ref();
        if let Some(reader) =
            reader.filter(|it| it.connection.load(Ordering::Relaxed) == self.pull.connection)
        {
            reader.filter.lock().on_unselected(first..records.next);
        }
    }

    /// Looks at the group's filters in each attempt, because a member may join while the pull is suspended.
    #[inline(never)]
    fn reserved(&self) -> Option<Box<Reserved>> {
        let Attempt { broker, pull, .. } = *self;
        let consumer = Consumer { connection: pull.connection, group: &pull.group.group_name };
        let reserved = match pull.sharing {
            Sharing::Unfiltered => None,
            Sharing::Filtered(digest) => Reserved::in_topic(
                broker,
                &broker.expressions,
                consumer,
                &pull.queue.topic,
                &pull.selector,
                digest,
            ),
            Sharing::Retries { version } => {
                Reserved::in_retries(broker, &broker.expressions, consumer, &pull.queue.topic, version)
            }
        };
        reserved.map(Box::new)
    }

    /// Ends the read of a consumer that keeps the order before the messages of moved keys. Returns whether that leaves it
    /// nothing.
    #[cold]
    fn awaits_old_queues(&mut self, from: u64) -> bool {
        let Attempt { broker, pull, .. } = *self;
        let group = &pull.group.group_name;
        // One that chooses its queues itself may never read the old ones.
        let polls_all_queues = || {
            pull.reader.is_some()
                && broker.clients.is_pull_subscriber(pull.connection, group, &pull.queue.topic)
        };
        if from >= self.reader.max || !(is_locked(broker, group, &pull.queue) || polls_all_queues()) {
            return false;
        }

        let limit = moved_keys::limit(broker, group, &pull.queue, from);
        self.reader.max = self.reader.max.min(limit.unwrap_or(u64::MAX));
        limit == Some(from)
    }

    /// For this consumer, the queue ends here for now.
    #[cold]
    fn on_held(&self, out: &mut Vec<u8>) -> Outcome {
        match self.on_empty(Finding::End, out) {
            Outcome::Suspended(_) => Outcome::Held,
            outcome => outcome,
        }
    }

    fn on_empty(&self, finding: Finding, out: &mut Vec<u8>) -> Outcome {
        let action = decide_action(finding, self.pull.offset as u64, self.allowed);
        if let Action::Respond(ResponseCode::PULL_OFFSET_MOVED, next) = action {
            self.count_skipped(next);
        }
        self.encode(action, out)
    }

    /// Counts the deleted messages that the consumer skips if it continues at `next`.
    #[cold]
    fn count_skipped(&self, next: u64) {
        let Attempt { broker, pull, .. } = *self;
        if let Some(from) = u64::try_from(pull.offset).ok().filter(|from| *from < next) {
            blocking(|| deleted_unread::on_skipped(broker, &pull.group.group_name, &pull.queue, from..next));
        }
    }

    /// Classifies the pull's offset, at which this broker has no message.
    fn position(&self) -> Finding {
        let Attempt { broker, pull, responder, min, .. } = *self;
        let max = self.reader.max;
        let may_exist_elsewhere = match u64::try_from(pull.offset) {
            Ok(offset) if offset > max => may_be_confirmed(broker, pull),
            Ok(offset) if offset < min => {
                responder.may_lack_messages() && !is_deleted_on_master(broker, pull, min)
            }
            _ => false,
        };
        if may_exist_elsewhere {
            return Finding::End;
        }

        decide_position(pull.offset, min..max, responder, || self.group_position())
    }

    /// Returns how far the pull's group is known to have read the queue in this store.
    #[cold]
    fn group_position(&self) -> Option<u64> {
        let Attempt { broker, pull, .. } = *self;
        let group = &pull.group.group_name;
        if broker.clients.is_broadcasting(pull.connection, group) {
            // It has no stored offset. If the log has lost its end, it has read everything before that.
            let truncations = broker.mqtt.truncations.get();
            let lost_from = truncations.lowest_after(truncations.last_ms() - 1);
            return lost_from.map(|physical| blocking(|| pull.queue.offset_at(physical)));
        }

        let committed = broker.offsets.get(group, &pull.queue.topic, pull.queue.id as i32);
        match committed {
            Some(offset) => offset.try_into().ok(),
            None => pull.reader.as_ref().map(|reader| reader.delivered_to()),
        }
    }

    fn is_archived(&self) -> bool {
        self.pull.offset < self.reader.min as i64
    }

    /// Returns whether a read has ended before the part of the log that counts as being in memory.
    fn are_old(&self, records: &Records) -> bool {
        let lag_bytes = records.last_physical.map_or(0, |at| self.broker.store.written().saturating_sub(at));
        self.is_archived() || lag_bytes > in_memory::bytes(self.broker)
    }

    #[inline]
    fn reply(&self, far_behind: bool, next: u64) -> PullMessageReply {
        PullMessageReply {
            suggest_which_broker_id: self.responder.suggest(&self.pull.group, far_behind),
            next_begin_offset: next as i64,
            min_offset: self.min as i64,
            max_offset: self.reader.max as i64,
        }
    }

    /// Encodes the response without messages that an action calls for, if any.
    fn encode(&self, action: Action, out: &mut Vec<u8>) -> Outcome {
        let (code, next) = match action {
            Action::Suspend(offset) => return Outcome::Suspended(offset),
            Action::Redirect => (ResponseCode::PULL_RETRY_IMMEDIATELY, self.pull.offset as u64),
            Action::Respond(code, next) => (code, next),
        };

        // The other codes move a consumer without looking at the messages in between.
        let has_scanned = matches!(
            action,
            Action::Respond(ResponseCode::PULL_NOT_FOUND | ResponseCode::PULL_RETRY_IMMEDIATELY, _)
        );
        if let Some(reader) = self.pull.reader.as_ref().filter(|_| has_scanned) {
            reader.advance(next.min(self.reader.max));
        }

        self.broker.rates.missed.fetch_add(1, Ordering::Relaxed);
        if !self.caller.oneway {
            let head = self.caller.head(code, Some(remark(code)));
            frame::encode(out, &head, &self.reply(self.is_far_behind, next), b"");
        }
        if action == Action::Redirect { Outcome::Redirected(code) } else { Outcome::Responded(code) }
    }
}

fn is_locked(broker: &Broker, group: &str, queue: &Queue) -> bool {
    broker.locks.is_held(group, &broker.message_queue(&queue.topic, queue.id.cast_signed()))
}

/// Returns whether another master may have confirmed the queue up to the pull's offset, beyond what this broker has
/// confirmed.
fn may_be_confirmed(broker: &Broker, pull: &Pull) -> bool {
    broker
        .failover
        .as_ref()
        .is_some_and(|failover| !failover.is_open() || pull.offset as u64 <= pull.queue.next())
}

/// Returns whether a slave knows that its master has no messages before the queue offset `min` either. A slave's log
/// may begin later than the master's, for example after its disk was full.
fn is_deleted_on_master(broker: &Broker, pull: &Pull, min: u64) -> bool {
    // Compare `min` last: an older segment may have been copied back since it was read.
    broker.role.link().master_begin().is_some_and(|begin| begin >= broker.store.begin())
        && pull.queue.bounds().0 == min
}

/// Returns the role in which this broker serves a pull.
fn responder_role(broker: &Broker) -> ServingRole {
    if broker.role.is_master() {
        return ServingRole::Master { slave_read: broker.live.load().slave_read };
    }

    let master_is_alive = match broker.role.current() {
        Role::Slave(link) => link.master_is_alive(),
        Role::Master(_) | Role::Idle => false,
    };
    ServingRole::Slave { id: broker.role.id(), master_is_alive }
}

fn fail(caller: &Caller, pull: &Pull, error: &ResponseError, out: &mut Vec<u8>) -> Outcome {
    tracing::warn!(topic = %pull.queue.topic, queue = pull.queue.id, offset = pull.offset, "pull: {}", error.remark);
    reject(caller, error, out)
}

fn reject(caller: &Caller, error: &ResponseError, out: &mut Vec<u8>) -> Outcome {
    if !caller.oneway {
        frame::encode(out, &caller.head(error.code, Some(&error.remark)), &error.reason, b"");
    }
    Outcome::Responded(error.code)
}

fn remark(code: ResponseCode) -> &'static str {
    match code {
        ResponseCode::PULL_NOT_FOUND => "OFFSET_OVERFLOW_ONE",
        ResponseCode::PULL_OFFSET_MOVED => "OFFSET_ILLEGAL",
        _ => "NO_MATCHED_MESSAGE",
    }
}
