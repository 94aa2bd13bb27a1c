//! Sends the messages that a displaced site saved, and removes their objects. Receipts and the key index show which of
//! them the cluster already has.
//!
//! The order is: append, wait until the archive has that, write receipts, remove objects. So a message is always in the
//! archive, and a job can stop at any point.
//!
//! - `message`: what a record stands for; `history`: what became of pending ones; `resend`: the live topics

mod history;
mod message;
mod resend;

use std::collections::{BTreeMap, HashMap};

use archive::bucket::Listed;
use archive::stranded::receipts::{self, Receipts, RecordId, Settled};
use archive::{Error, Group, stranded};
use protocol::bodies::topic_restore::{ALL_TOPICS, RestoreState, StrandedAction};

use self::history::History;
use self::message::{Fingerprint, Kind, Message};
use self::resend::{Obstacle, Outcome, Resend};
use super::source::{Source, records};
use super::{Failure, Job};
use crate::base::clock::blocking;
use crate::cluster::archive::ArchiveContext;

/// Maximum messages that a job remembers: pending ones, and all of a removed broker group.
const MAX_REMEMBERED: usize = 4_000_000;
/// Receipts are written when this many records wait for one.
const RECEIPT_RECORDS: usize = 500_000;
const MAX_PENDING_IDS: usize = 100;
/// Maximum IDs of unsent messages per topic.
const MAX_UNSENT_IDS: usize = 20;

/// One job's work on the stranded objects of a broker group.
struct Run<'a> {
    context: &'a ArchiveContext,
    job: &'a Job,
    action: &'a StrandedAction,
    group: Group,
    history: History,
    /// For the messages of a removed broker group: whether its own log has them. Absent if that is unknown.
    in_removed_log: HashMap<Fingerprint, bool>,
    /// The records around the current object, and whether each is settled.
    seen: BTreeMap<RecordId, bool>,
    /// The topics of which a message could not be sent. Later ones must not overtake it.
    blocked: HashMap<String, Obstacle>,
    /// The receipts to write, by object.
    unrecorded: BTreeMap<String, Vec<(RecordId, Settled)>>,
}

/// Performs an action on the stranded messages of the broker group `source`.
pub async fn run(
    context: &ArchiveContext,
    job: &Job,
    source: &str,
    action: &StrandedAction,
) -> Result<RestoreState, Failure> {
    let group = job.group(context, source)?;
    let objects = stranded::list(&group).await?;
    job.progress.lock().listing = checksum(&objects);
    if objects.is_empty() {
        return Ok(RestoreState::Absent);
    }

    let mut run = Run {
        context,
        job,
        action,
        group,
        history: History::default(),
        in_removed_log: HashMap::new(),
        seen: BTreeMap::new(),
        blocked: HashMap::new(),
        unrecorded: BTreeMap::new(),
    };
    if let StrandedAction::Discard { listing } = action {
        if checksum(&objects) != Some(*listing) {
            return Err(Failure(
                "the stranded messages have changed, and were kept; repeat the command".to_owned(),
            ));
        }
        return run.remove(&objects).await.map(|()| RestoreState::Done);
    }

    let readable = run.read_history(objects).await?;
    let settled = run.settle_all(readable).await?;
    if job.order.topic != ALL_TOPICS {
        return run.result_for_one_topic();
    }

    // The other objects may roll back or recall messages of a damaged one, which can still be put back.
    if *action == StrandedAction::Send && job.progress.lock().damaged.is_empty() {
        run.remove(&settled).await?;
    }
    Ok(RestoreState::Done)
}

fn checksum(objects: &[Listed]) -> Option<u32> {
    let names = String::from_iter(objects.iter().map(|object| object.name.as_str()));
    (!objects.is_empty()).then(|| crc32fast::hash(names.as_bytes()))
}

impl Run<'_> {
    fn is_wanted(&self, message: &Message<'_>) -> bool {
        [ALL_TOPICS, message.topic].contains(&self.job.order.topic.as_str())
    }

    fn is_own(&self) -> bool {
        self.group.name() == self.context.config.name
    }

    /// Whether the messages go to another topic than their own. They then stay stranded.
    fn is_copy(&self) -> bool {
        self.job.order.topic != self.job.order.target
    }

    /// A request without a task learns of damage and of rejected messages only from a failure.
    fn result_for_one_topic(&self) -> Result<RestoreState, Failure> {
        let progress = self.job.progress.lock();
        if !progress.damaged.is_empty() {
            return Err(Failure(format!(
                "{}; only --force sends the other messages",
                progress.damaged.join("; ")
            )));
        }
        let rejection = self.blocked.values().find(|obstacle| **obstacle != Obstacle::Unchecked);
        if let Some(obstacle) = rejection.filter(|_| self.job.order.task.is_none()) {
            return Err(Failure(obstacle.to_string()));
        }
        Ok(if progress.topics.is_empty() { RestoreState::Absent } else { RestoreState::Done })
    }

    /// Finds out what became of the messages. Returns the objects that can be read.
    async fn read_history(&mut self, objects: Vec<Listed>) -> Result<Vec<Listed>, Failure> {
        self.job.progress.lock().total_bytes = 2 * objects.iter().map(|object| object.bytes).sum::<u64>();
        let mut readable = Vec::new();
        let mut first_ms = i64::MAX;

        for object in objects {
            let Some(bytes) = self.read(&object).await? else { continue };
            let log = stranded::log_of(&object.name);
            for record in records(&bytes) {
                self.history.on_resolutions(log, &record);
                let Some(message) = Message::of(&record).filter(|it| self.is_wanted(it)) else { continue };
                self.history.on_message(log, &message);
                first_ms = first_ms.min(record.store_timestamp);
                if !self.is_own() {
                    self.in_removed_log.insert(message.fingerprint(), false);
                }
            }

            if self.history.len().max(self.in_removed_log.len()) > MAX_REMEMBERED {
                return Err(Failure(format!(
                    "more than {MAX_REMEMBERED} stranded messages are delayed, transactional or of a removed broker group; send each topic with gantry restore topic NAME --stranded"
                )));
            }
            readable.push(object);
        }

        if *self.action != StrandedAction::Record && !self.in_removed_log.is_empty() && !self.is_copy() {
            let from = readable.first().map_or(0, |first| stranded::offset_of(&first.name));
            if let Err(Failure(why)) = self.search_removed_log(from, first_ms).await {
                tracing::warn!(
                    group = self.group.name(),
                    "cannot check stranded messages for duplicates: {why}"
                );
                self.in_removed_log.retain(|_, is_there| *is_there);
            }
        }
        Ok(readable)
    }

    /// Before its removal, the broker group may have sent them itself, or have delivered their pending records.
    async fn search_removed_log(&mut self, from: u64, first_ms: i64) -> Result<(), Failure> {
        let source = Source::named(self.context, self.job, self.group.name()).await?;
        let state = source.view()?.1;
        let timeline = &state.timeline;
        let first = timeline.extents.iter().find(|extent| extent.to > from || extent.last_ms >= first_ms);
        let start = first.map_or(timeline.end, |first| first.from.min(from));

        let mut on_record = |record: &protocol::message::Record<'_>| {
            if let Some(message) = Message::of(record).filter(|message| message.kind == Kind::Ordinary) {
                self.in_removed_log.entry(message.fingerprint()).and_modify(|is_there| *is_there = true);
            }
            Ok(())
        };
        source.scan(timeline.id, start..timeline.end, &mut on_record).await
    }

    /// Returns `None` if the object is damaged, which it reports, or if another job has removed it.
    async fn read(&self, object: &Listed) -> Result<Option<Vec<u8>>, Failure> {
        let read = stranded::read(&self.group, &object.name).await;
        let mut progress = self.job.progress.lock();
        progress.read_bytes += object.bytes;
        match read {
            Err(Error::Damaged(why) | Error::Key(why) | Error::Unsupported(why)) => {
                progress.damaged.push(why);
                Ok(None)
            }
            read => Ok(read?),
        }
    }

    /// Returns the objects of which nothing is left to send.
    async fn settle_all(&mut self, objects: Vec<Listed>) -> Result<Vec<Listed>, Failure> {
        let mut receipts = Receipts::list(&self.group).await?;
        let mut settled = Vec::new();

        for object in objects {
            let Some(bytes) = self.read(&object).await? else { continue };
            receipts.advance_to(&object.name).await?;
            if blocking(|| self.settle_object(&object.name, &bytes, &receipts))? {
                settled.push(object);
            }
            if self.unrecorded.values().map(Vec::len).sum::<usize>() >= RECEIPT_RECORDS {
                self.write_receipts().await?;
            }
        }

        self.write_receipts().await?;
        Ok(settled)
    }

    fn settle_object(&mut self, object: &str, bytes: &[u8], receipts: &Receipts) -> Result<bool, Failure> {
        self.seen = self.seen.split_off(&RecordId::first_in(object));
        let mut is_settled = true;

        for record in records(bytes) {
            let Some(message) = Message::of(&record).filter(|it| self.is_wanted(it)) else { continue };
            let id = RecordId::of(&record);
            if let Some(was_settled) = self.seen.get(&id) {
                is_settled &= was_settled;
                continue;
            }

            let receipt = receipts.get(id);
            // The record that replaced it stands for the message, also when only one of their objects is left.
            if receipt == Some(Settled::Replaced) || self.history.end_of(&message) == Some(Settled::Replaced)
            {
                if receipt.is_none() {
                    self.unrecorded.entry(object.to_owned()).or_default().push((id, Settled::Replaced));
                }
                self.seen.insert(id, true);
                continue;
            }

            let outcome = self.settle(&message, receipt)?;
            let settled = outcome.settled();
            if let Some(settled) = settled.filter(|_| receipt.is_none()) {
                self.unrecorded.entry(object.to_owned()).or_default().push((id, settled));
            }
            self.seen.insert(id, settled.is_some());
            is_settled &= settled.is_some();
            self.count(&message, outcome);
        }
        Ok(is_settled)
    }

    fn settle(&mut self, message: &Message<'_>, receipt: Option<Settled>) -> Result<Outcome, Failure> {
        let Run { context, job, .. } = *self;
        let target = if self.is_copy() { &job.order.target } else { message.topic };
        let resend = Resend { context, job, message, target };
        if message.kind == Kind::Recall {
            if *self.action != StrandedAction::List {
                resend.recall()?;
            }
            return Ok(Outcome::Cancelled);
        }

        if receipt == Some(Settled::Cancelled) || self.history.end_of(message) == Some(Settled::Cancelled) {
            return Ok(Outcome::Cancelled);
        }
        let in_removed_log = if self.is_own() {
            Some(false)
        } else {
            self.in_removed_log.get(&message.fingerprint()).copied()
        };
        if receipt.is_some() && !self.is_copy() || in_removed_log == Some(true) {
            return Ok(Outcome::Present);
        }
        if let Some(outcome) = resend.find()? {
            return Ok(outcome);
        }

        if !job.order.is_forced && (in_removed_log.is_none() || resend.is_before_log()?) {
            self.blocked.insert(target.to_owned(), Obstacle::Unchecked);
        }
        if !job.order.is_forced && !job.progress.lock().damaged.is_empty() {
            return Ok(Outcome::Unsent(Some(Obstacle::Damage)));
        }
        if let Some(obstacle) = self.blocked.get(target) {
            return Ok(Outcome::Unsent(Some(obstacle.clone())));
        }
        if *self.action != StrandedAction::Send {
            return Ok(Outcome::Unsent(resend.topic().err()));
        }

        let outcome = resend.send()?;
        if let (Kind::Ordinary, Outcome::Unsent(Some(obstacle))) = (message.kind, &outcome) {
            self.blocked.insert(target.to_owned(), obstacle.clone());
        }
        Ok(outcome)
    }

    fn count(&self, message: &Message<'_>, outcome: Outcome) {
        if message.kind == Kind::Recall {
            return;
        }

        let progress = &mut *self.job.progress.lock();
        let topic = progress.topics.entry(message.topic.to_owned()).or_default();
        match outcome {
            Outcome::Sent => {
                topic.sent += 1;
                progress.messages += 1;
            }
            Outcome::Present => {
                topic.duplicates += 1;
                progress.duplicates += 1;
            }
            Outcome::Cancelled => topic.cancelled += 1,
            Outcome::Unsent(obstacle) => {
                topic.unsent += 1;
                topic.unsent_ids.push(message.key.to_string());
                topic.unsent_ids.truncate(MAX_UNSENT_IDS);
                if obstacle == Some(Obstacle::Unchecked) {
                    progress.unchecked += 1;
                } else if message.kind != Kind::Ordinary {
                    progress.pending += 1;
                    progress.pending_ids.push(message.key.to_string());
                    progress.pending_ids.truncate(MAX_PENDING_IDS);
                }
                topic.obstacle = topic.obstacle.take().or_else(|| Some(obstacle?.to_string()));
            }
        }
    }

    /// Also waits for the archive if this job has only found the messages: an interrupted one may just have sent them.
    async fn write_receipts(&mut self) -> Result<(), Failure> {
        let unrecorded = std::mem::take(&mut self.unrecorded);
        if *self.action == StrandedAction::List || unrecorded.is_empty() {
            return Ok(());
        }

        let end = self.context.store.written();
        self.job.await_durable(self.context, end)?;
        if self.is_copy() {
            return Ok(());
        }
        if Source::own(self.context, self.job).await_upload(end).await?.timeline.snapshots.is_empty() {
            return Err(Failure(
                "the archive cannot be restored yet; repeat the command when it can".to_owned(),
            ));
        }

        for (object, records) in unrecorded {
            receipts::write(&self.group, &object, &records, rand::random()).await?;
        }
        Ok(())
    }

    async fn remove(&self, objects: &[Listed]) -> Result<(), Failure> {
        for object in objects {
            stranded::remove(&self.group, &object.name).await?;
        }

        let left = stranded::list(&self.group).await?;
        self.job.progress.lock().listing = checksum(&left);
        self.context.archive_work.unsent.changed.notify_one();
        Ok(())
    }
}
