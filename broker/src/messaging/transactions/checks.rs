//! Sends transaction checks to producers when they are due. With `transactionCheckMax`, discards half messages that
//! stay unresolved.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::message::{self, Decoded, NewRecord};
use protocol::properties::{self, names};
use protocol::requests::CheckTransactionState;
use store::Purpose;
use store::RoleGeneration;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::warn;

use super::open::{CheckLimits, Half, Schedule};
use super::recipient::Relation;
use super::resolve::Resolution;
use super::{TransactionContext, forward, half, origin, superseded};
use crate::base::clock::{blocking, now_ms};
use crate::catalog::tables::clients::{Producer, SendOutcome};
use crate::log::peers::Peers;
use crate::log::writes::copy::{copy_to, encode_copy};
use crate::messaging::schedule::pending;

/// Interval for reading new half messages and for looking for due ones, while transactions are open.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Further time between two attempts while a broker group does not respond. Each asks about all due half messages.
const UNREACHABLE_PAUSE: Duration = Duration::from_secs(4);
/// Checks are sent in this many batches per second.
const BATCHES_PER_SECOND: usize = 10;
/// Pause between two batches of checks.
const BATCH_INTERVAL: Duration = Duration::from_millis(1_000 / BATCHES_PER_SECOND as u64);
/// A round ends after this many consecutive batches in which no check could be sent.
const MAX_STALLED_BATCHES: usize = 2 * BATCHES_PER_SECOND;

/// Runs transaction checks until the role generation ends.
pub async fn run(
    context: &TransactionContext,
    peers: &Peers,
    generation: RoleGeneration,
    mut ended: watch::Receiver<bool>,
) {
    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = check(context, peers, generation) => {}
    }
}

async fn check(context: &TransactionContext, peers: &Peers, generation: RoleGeneration) {
    while let Err(e) = blocking(|| context.transactions.begin_generation(context, generation)) {
        if context.store.role_generation() != generation {
            return;
        }
        warn!("cannot load open transactions, retrying: {e}");
        sleep(POLL_INTERVAL).await;
    }

    let interval = context.config.transactions.check_interval;
    let mut is_failing = false;
    let mut is_copying_failing = false;
    let mut was_waiting = false;
    while let Some(polled) = blocking(|| context.transactions.poll(context, now_ms())) {
        match polled {
            Ok(Some(halves)) => {
                halves.wait_for_records(context).await;
                continue;
            }
            Ok(None) => is_failing = false,
            // Logged only once. Sends report the error too.
            Err(e) if !is_failing => {
                warn!("cannot update open transactions, retrying: {e}");
                is_failing = true;
            }
            Err(_) => {}
        }

        sleep(POLL_INTERVAL.min(interval)).await;
        // While no commit can be stored, checks are useless, and would count towards a limit.
        if context.archive.lease.has_expired() || context.store.check_room(Purpose::Delivery).is_err() {
            continue;
        }

        let copied = blocking(|| forward::copy_before(context, context.store.expiring_end(now_ms())));
        if let Some(e) = copied.as_ref().err().filter(|_| !is_copying_failing) {
            warn!("cannot copy old half messages forward, so they hold the log; retrying: {e}");
        }
        is_copying_failing = copied.is_err();

        let mut round = blocking(|| Round::begin(context, now_ms()));
        let halves = round.halves();
        if !halves.is_empty() {
            let unreachable = superseded::end_resolved_elsewhere(context, peers, &halves).await.err();
            if let Some(group) = unreachable.as_ref().filter(|_| !was_waiting) {
                warn!(
                    "transaction checks wait for {group}, which may have the producer's decision and does not respond"
                );
            }
            was_waiting = unreachable.is_some();
            if was_waiting {
                sleep(UNREACHABLE_PAUSE.min(interval)).await;
                continue;
            }
        }

        while blocking(|| round.send_batch(context)) {
            sleep(BATCH_INTERVAL).await;
        }
        blocking(|| round.end(context));
    }
}

/// Returns the settings that time the checks.
pub(super) fn schedule(context: &TransactionContext) -> Schedule {
    let settings = &context.config.transactions;
    let max_age_ms = context.live.load().retention(&context.config.delete_when).reserved_ms;
    let limits =
        (settings.check_max > 0).then_some(CheckLimits { max_checks: settings.check_max, max_age_ms });
    Schedule { interval_ms: settings.check_interval.as_millis() as i64, limits }
}

/// One round of checks for all due half messages, sent in batches.
pub struct Round {
    now_ms: i64,
    began: Instant,
    schedule: Schedule,
    /// Physical offsets of the half messages still to check.
    to_check: VecDeque<u64>,
    /// Half messages to discard at the end of the round.
    to_discard: Vec<u64>,
    /// Producer groups that received a check.
    reached: HashSet<Arc<str>>,
    /// Producer groups for which at least one check could not be sent.
    missed: HashSet<Arc<str>>,
    /// Consecutive batches in which no check could be sent.
    stalled_batches: usize,
}

impl Round {
    /// Plans a round.
    pub fn begin(context: &TransactionContext, now_ms: i64) -> Round {
        let schedule = schedule(context);
        let is_connected = |group: &str| context.clients.has_producers(group);

        // The round counts for every half message that is due, so read the newest ones too. The next poll logs an error.
        let _ = context.transactions.with_open(context, |_| ());
        let planned =
            context.transactions.with_loaded(|open| open.plan_round(now_ms, schedule, is_connected));
        let planned = planned.unwrap_or_default();

        let round = Round {
            now_ms,
            began: Instant::now(),
            schedule,
            to_check: planned.to_check.into(),
            to_discard: planned.to_discard,
            reached: HashSet::new(),
            missed: HashSet::new(),
            stalled_batches: 0,
        };
        superseded::end_resolved_here(context, &round.halves());
        round
    }

    /// Returns the physical offsets of the half messages that the round is yet to check or to discard.
    fn halves(&self) -> Vec<u64> {
        self.to_check.iter().chain(&self.to_discard).copied().collect()
    }

    /// Sends the next batch of checks and returns whether more remain. Checks for busy producers are postponed for a
    /// limited time.
    pub fn send_batch(&mut self, context: &TransactionContext) -> bool {
        let batch_size = (context.config.transactions.check_rate / BATCHES_PER_SECOND).max(1);
        let mut sent = 0;
        let mut postponed = Vec::new();
        // Once a group is busy or offline, its other half messages need not be read.
        let mut skipped: HashMap<Arc<str>, SendOutcome<Relation>> = HashMap::new();
        // In a long round, the last producer still gets a full interval to respond.
        let sent_ms = self.now_ms + self.began.elapsed().as_secs() as i64 * 1000;

        while sent < batch_size
            && let Some(physical) = self.to_check.pop_front()
        {
            // It may have been resolved in the meantime.
            let Some(group) = context.transactions.group_of(physical) else { continue };
            let known = skipped.get(&group).copied();
            let Some(outcome) = known.or_else(|| send_check(context, physical, sent_ms)) else {
                continue;
            };

            match outcome {
                SendOutcome::Sent(_) => {
                    sent += 1;
                    self.reached.insert(group);
                    continue;
                }
                // The group's producers may have permission for other topics. The half message was read, so it counts
                // towards the rate.
                SendOutcome::Forbidden => {
                    sent += 1;
                    self.missed.insert(group);
                    continue;
                }
                SendOutcome::Busy => postponed.push(physical),
                SendOutcome::NoMembers => _ = self.missed.insert(group.clone()),
            }
            skipped.insert(group, outcome);
        }

        postponed.into_iter().rev().for_each(|physical| self.to_check.push_front(physical));
        self.stalled_batches = if sent == 0 { self.stalled_batches + 1 } else { 0 };
        !self.to_check.is_empty() && self.stalled_batches < MAX_STALLED_BATCHES
    }

    /// Records the round, and discards the half messages that have reached the check limit.
    pub fn end(mut self, context: &TransactionContext) {
        self.missed
            .extend(self.to_check.iter().filter_map(|physical| context.transactions.group_of(*physical)));
        // Otherwise a half message could be discarded without ever being checked.
        self.reached.retain(|group| !self.missed.contains(group));
        context.transactions.on_checked(self.reached, self.now_ms, self.schedule);

        let mut failure = None;
        for physical in self.to_discard {
            failure = context.transactions.resolve(context, physical, Resolution::Discard).err().or(failure);
        }
        if let Some(e) = failure {
            warn!("cannot discard unresolved transactions, retrying: {e}");
        }
    }
}

/// Sends a check for a half message to a producer of the group. Returns `None` if it is resolved or cannot be read.
pub(super) fn send_check(
    context: &TransactionContext,
    physical: u64,
    now_ms: i64,
) -> Option<SendOutcome<Relation>> {
    let bytes = context.store.read_record(physical).ok()?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return None };
    // The answer then finds the half message even if it is copied forward in between.
    let record = origin::as_first_stored(&record);
    let (topic, queue_id) = pending::target(&record)?;
    if context.store.is_dropped(topic, record.physical_offset as u64) {
        // A commit would deliver nothing, and a check would show the message to the next owner of the topic's name. If
        // the rollback fails, the next round repeats it.
        let _ = context.transactions.resolve(context, physical, Resolution::Orphaned);
        return None;
    }

    let Half { group, checks, .. } =
        context.transactions.with_loaded(|open| open.get(physical).cloned())??;
    let properties = origin::strip(record.properties);
    let properties = half::for_clients(&properties, checks.count + 1);
    // The producer gets the message as if it were in its target topic.
    let mut half = Vec::new();
    encode_copy(
        &NewRecord { properties: &properties, ..copy_to(&record, topic, queue_id as i32) },
        &record,
        &mut half,
    );

    let id = properties::get(record.properties, names::UNIQ_KEY);
    let request = CheckTransactionState {
        topic: record.topic.into(),
        tran_state_table_offset: record.queue_offset,
        commit_log_offset: record.physical_offset,
        msg_id: id.map(Into::into),
        transaction_id: id.map(Into::into),
        offset_msg_id: record.offset_msg_id().into(),
        broker_name: context.config.name.as_str().into(),
    };

    let head = CommandHead::request(Serialization::Json, RequestCode::CHECK_TRANSACTION_STATE.0, 0).oneway();
    let encode = |out: &mut Vec<u8>| frame::encode(out, &head, &request, &half);

    // Equal producers take turns, both from one half message to the next and in the checks of each.
    let turn = (record.queue_offset as usize).wrapping_add(checks.count);

    // Under the lock, because the response may arrive at once.
    context.transactions.with_loaded(|open| {
        let send = |first: Relation| {
            let rank = |producer: Producer<'_>| {
                let is_allowed =
                    context.callers.may_check_transaction(&context.access, producer.connection, topic);
                is_allowed.then(|| open.sent_topics.relation(&record, producer).max(first))
            };
            context.clients.send_to_producer(&group, turn, rank, encode)
        };

        // A sender that does not answer, or does not even read, takes turns with the other instances.
        let first = if checks.is_unanswered { Relation::SameApplication } else { Relation::Sender };
        let outcome = match send(first) {
            SendOutcome::Busy => send(Relation::SameApplication),
            outcome => outcome,
        };
        match outcome {
            SendOutcome::Sent(recipient) => open.on_sent(physical, recipient, now_ms),
            SendOutcome::Forbidden => open.on_forbidden(physical),
            SendOutcome::Busy | SendOutcome::NoMembers => {}
        }
        outcome
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    use protocol::bodies::heartbeat::{HeartbeatData, ProducerData};
    use protocol::frame::Decoded as Frame;
    use protocol::header;
    use remoting::{Mailbox, Peer};

    use crate::messaging::transactions::resolve::tests::{open_with, put_half, put_half_with};
    use crate::server::broker::Broker;

    const HALVES: usize = 20;

    /// Returns a broker with half messages of 60,000 bytes, of which a connection buffers only a few, and their
    /// producer's mailbox.
    fn open_with_halves(dir: &std::path::Path) -> (Arc<Broker>, Arc<Mailbox>) {
        let broker = open_with(dir, &[("transactionCheckMax", "15"), ("transactionCheckInterval", "10")]);
        let mailbox = Arc::<Mailbox>::default();
        broker.transactions.begin_generation(&broker, broker.store.role_generation()).unwrap();
        (0..HALVES).for_each(|_| put_half(&broker, &"x".repeat(60_000)));
        let addr = "127.0.0.1:1".parse().unwrap();
        let peer = Peer::new(1, addr, addr, mailbox.clone());
        let producers = vec![ProducerData { group_name: "P".into() }];
        let data = HeartbeatData { producer_data_set: producers, ..HeartbeatData::default() };
        let header = header::decode(Serialization::Json, br#"{"code":34}"#).unwrap();
        broker.clients.heartbeat(&peer, &header, &data, |_| true, Instant::now()).unwrap();
        (broker, mailbox)
    }

    /// Runs a round at a time when all checks are due. Calls `read` after every batch.
    fn run_round(broker: &Broker, round: i64, mut read: impl FnMut()) {
        broker.transactions.poll(broker, now_ms()).unwrap().unwrap();
        let context = &broker.transaction_context;
        let mut round = Round::begin(context, now_ms() + 60_000 * (1 + round));
        while round.send_batch(context) {
            read();
        }
        read();
        round.end(context);
    }

    /// Runs a round and returns the `TRANSACTION_CHECK_TIMES` of the checks that the producer received.
    fn check_numbers(broker: &Broker, mailbox: &Mailbox, round: i64) -> Vec<String> {
        let mut numbers = Vec::new();
        run_round(broker, round, || {
            let (mut received, mut tokens) = (Vec::new(), Vec::new());
            mailbox.take(&mut received, &mut tokens);
            let mut rest = &received[..];
            while let Frame::Frame(check, used) = frame::decode(rest) {
                let Decoded::Record(half) = message::decode(check.body, check.body.len()) else { panic!() };
                numbers.push(properties::get(half.properties, "TRANSACTION_CHECK_TIMES").unwrap().to_owned());
                rest = &rest[used..];
            }
        });
        numbers
    }

    #[test]
    fn busy_producer_gets_one_numbered_check_per_half_message_and_round() {
        let dir = tempfile::tempdir().unwrap();
        let (broker, mailbox) = open_with_halves(dir.path());
        assert_eq!(check_numbers(&broker, &mailbox, 0), ["1"; HALVES]);
        assert_eq!(check_numbers(&broker, &mailbox, 1), ["2"; HALVES]);
    }

    #[test]
    fn check_numbers_continue_after_recovery_from_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let (broker, mailbox) = open_with_halves(dir.path());
        // Recovery drops rounds that lie in the future, so this half message is due at once and the rounds run now.
        put_half_with(&broker, "due", "CHECK_IMMUNITY_TIME_IN_SECONDS\u{1}0");
        for expected in ["1", "2", "3"] {
            assert_eq!(check_numbers(&broker, &mailbox, -1).last().unwrap(), expected);
            std::thread::sleep(broker.config.transactions.check_interval);
            broker.transactions.end_generation(&broker);
            broker.transactions.begin_generation(&broker, broker.store.role_generation()).unwrap();
        }
    }

    #[test]
    fn unchecked_half_messages_are_not_discarded() {
        let dir = tempfile::tempdir().unwrap();
        let (broker, _mailbox) = open_with_halves(dir.path());
        let checks = broker.config.transactions.check_max as i64;
        (0..checks + 2).for_each(|round| run_round(&broker, round, || ()));
        assert_eq!(broker.transactions.open(), HALVES);
    }
}
