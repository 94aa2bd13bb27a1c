//! Appends the replication stream to a slave's log. Each table change in the stream is applied before the records after
//! it become visible.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use protocol::message::{self, BLANK_HEAD, Decoded};
use protocol::names::METADATA_TOPIC;
use replication::FollowedLog;
use replication::epochs::History;
use store::{AppendError, AppendLogError, Queue, set_aside};
use tokio::sync::watch;

use crate::base::clock::blocking;
use crate::base::settings::live_values::FlushMode;
use crate::catalog::replay;
use crate::catalog::state::Catalog;
use crate::log::role::link::SlaveLink;

/// Implementation of the master, which determines how replication starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Sends all of its log to a slave that reports 0.
    Gantry,
    /// Sends its last file only to a slave that reports 0.
    Java,
}

/// A slave's commit log as the destination of the replication stream.
pub(super) struct SlaveLog<'a> {
    pub catalog: &'a Catalog,
    pub link: &'a SlaveLink,
    pub master: Kind,
    /// Epoch history of the master, in controller mode.
    pub history: Option<&'a History>,
    /// The latest of those epochs that is recorded in the local store.
    pub recorded_epoch: AtomicU64,
}

impl FollowedLog for SlaveLog<'_> {
    fn end(&self) -> u64 {
        self.catalog.store.written()
    }

    fn needs_full_sync(&self) -> bool {
        let store = &self.catalog.store;
        match self.master {
            Kind::Gantry => store.is_empty_log(),
            // Report 0 only if the first record could not be fetched when joining.
            Kind::Java => store.written() == 0,
        }
    }

    fn start_at(&self, begin: u64) -> io::Result<()> {
        match self.master {
            Kind::Gantry => reset_log(self.catalog, self.link, begin),
            // The first file was requested but a later one arrived. Rejoining fetches the master's current bounds.
            Kind::Java => Err(io::Error::other(format!("the master sends its log from {begin} on only"))),
        }
    }

    fn append(&self, at: u64, bytes: &[u8]) -> Result<u64, AppendLogError> {
        let mut at = at;
        let mut rest = bytes;
        while let Some(len) = through_next_change(rest) {
            at = self.append_part(at, &rest[..len])?;
            rest = &rest[len..];
            blocking(|| replay::apply_pending(self.catalog, self.link)).map_err(|e| {
                let source = io::Error::other(format!("apply a change of the master's tables: {e}"));
                AppendError::Io { at, source }
            })?;
        }
        if rest.is_empty() { Ok(at) } else { self.append_part(at, rest) }
    }

    fn flushed_acks(&self) -> bool {
        self.catalog.live.load().flush == FlushMode::Sync
    }

    fn flushed(&self) -> watch::Receiver<u64> {
        self.catalog.store.flushed()
    }

    fn request_flush(&self, end: u64) {
        self.catalog.store.request_flush(end);
    }

    fn confirm(&self, to: u64) {
        confirm(self.catalog, to);
    }
}

impl SlaveLog<'_> {
    fn append_part(&self, at: u64, bytes: &[u8]) -> Result<u64, AppendLogError> {
        let store = &self.catalog.store;
        let waiting = &self.catalog.suspended_pulls;
        let Some(history) = self.history else {
            return store.append_log(at, bytes, &mut |queue, tags_code| waiting.wake(queue, tags_code));
        };

        let mut at = at;
        let mut rest = bytes;
        while !rest.is_empty() {
            let (epoch, next) = history.epoch_at(at);
            if let Some(epoch) = epoch.filter(|epoch| epoch.epoch > self.recorded_epoch.load(Relaxed)) {
                // Persist the epoch before its first record, or that record would be attributed to an older master.
                let failed = |e| AppendError::Io { at, source: io::Error::other(e) };
                blocking(|| store.record_epoch(epoch)).map_err(failed)?;
                self.recorded_epoch.store(epoch.epoch, Relaxed);
            }

            let (of_epoch, later) =
                rest.split_at(next.map_or(rest.len(), |next| rest.len().min((next - at) as usize)));
            // Pulls are woken later, when the data is confirmed.
            at = store.append_log(at, of_epoch, &mut |_, _| ())?;
            rest = later;
        }
        Ok(at)
    }
}

/// Appends records that come from the archive or a slave instead of a master.
pub(crate) fn append_copied(catalog: &Catalog, at: u64, bytes: &[u8]) -> Result<u64, AppendLogError> {
    let link = catalog.role.link();
    let recorded_epoch = AtomicU64::new(0);
    SlaveLog { catalog, link, master: Kind::Gantry, history: None, recorded_epoch }.append(at, bytes)
}

/// Discards a slave's log and restarts it empty at `begin`. Wakes all suspended pulls.
pub(crate) fn reset_log(catalog: &Catalog, link: &SlaveLink, begin: u64) -> io::Result<()> {
    let topics = catalog.store.topics();
    let queues: Vec<_> = topics.iter().flat_map(|(topic, _)| catalog.store.queues_of(topic)).collect();
    link.applied.set_current(false);
    blocking(|| catalog.store.reset(begin))?;
    queues.iter().for_each(|queue| catalog.suspended_pulls.wake_all(queue));
    blocking(|| replay::apply_pending(catalog, link))
}

/// Lets consumers read up to a physical offset.
pub(super) fn confirm(catalog: &Catalog, to: u64) {
    catalog.suspended_pulls.confirm(&catalog.store, to);
}

/// Sets aside and truncates the log from `to`, or from the last intact offset before it. Blocks on disk I/O.
pub(crate) fn truncate_log(
    catalog: &Catalog,
    link: &SlaveLink,
    to: u64,
    undone_from: Option<u64>,
    kind: set_aside::Kind,
) -> io::Result<()> {
    let store = &catalog.store;
    let to = store.intact_end(to)?;
    let written = store.written();
    let loses_more = undone_from.is_some() || store.first_hole().is_some() || kind == set_aside::Kind::Lost;
    if loses_more || link.applied.is_in_tables(to) || replay::changes_tables_from(catalog, to) {
        link.applied.set_current(false);
    }
    link.applied.on_log_continued(to);

    store.set_aside(to, kind)?;
    let moved = store.truncate_undoing(to, undone_from.unwrap_or(u64::MAX)).map_err(io::Error::other)?;
    moved.iter().for_each(|queue| catalog.suspended_pulls.wake_all(queue));
    if to == written {
        return Ok(());
    }

    if moved.iter().any(|queue| has_offset_past_end(catalog, queue)) {
        link.applied.set_current(false);
    }

    // Rewind the applied position, or the new master's changes at the same offsets would be skipped.
    replay::apply_pending(catalog, link)?;
    catalog.persist_offsets()
}

/// Returns whether a consumer group's offset would skip the messages that the next master appends to a queue.
fn has_offset_past_end(catalog: &Catalog, queue: &Queue) -> bool {
    let offset = |group: &String| catalog.offsets.get(group, &queue.topic, queue.id as i32);
    let groups = catalog.offsets.groups_of(&queue.topic);
    *queue.topic != *METADATA_TOPIC
        && groups.iter().filter_map(offset).any(|offset| offset > queue.next() as i64)
}

/// Returns the length of `records` up to the end of the first metadata record, or `None` if there is none.
fn through_next_change(records: &[u8]) -> Option<usize> {
    let mut len = 0;
    loop {
        let rest = records.get(len..)?;
        match message::decode(rest.get(..BLANK_HEAD)?, rest.len()) {
            Decoded::NeedMore(size) if is_change(rest.get(..size)?) => return Some(len + size),
            Decoded::NeedMore(size) | Decoded::Blank(size) => len += size,
            Decoded::Record(_) | Decoded::Malformed(_) => return None,
        }
    }
}

fn is_change(record: &[u8]) -> bool {
    // Most records are ruled out without decoding them. The topic follows its length, which has one or two bytes.
    let Some(parts) = message::split_record(record) else { return false };
    let is_at = |at| parts.trailer.get(at..at + METADATA_TOPIC.len()) == Some(METADATA_TOPIC.as_bytes());

    (is_at(1) || is_at(2))
        && matches!(message::decode(record, record.len()), Decoded::Record(r) if r.topic == METADATA_TOPIC)
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::message::{MAGIC_BLANK, NewRecord};

    fn record(topic: &str, body: &str) -> Vec<u8> {
        let record = NewRecord::of(topic, 0, body.as_bytes());
        let mut out = Vec::new();
        record.encode(&mut out);
        out
    }

    #[test]
    fn next_change_is_found_after_messages_that_contain_the_topic_name() {
        let mut blank = vec![0; 50];
        blank[..4].copy_from_slice(&50u32.to_be_bytes());
        blank[4..8].copy_from_slice(&MAGIC_BLANK.to_be_bytes());
        let plain = record("T", "hello");
        let decoy = record("T", METADATA_TOPIC);
        let change = record(METADATA_TOPIC, "{}");
        for (parts, want) in [
            (vec![&plain], None),
            (vec![&decoy, &plain], None),
            (vec![&record(&format!("{METADATA_TOPIC}2"), "")], None),
            (vec![&change], Some(1)),
            (vec![&decoy, &blank, &change, &plain], Some(3)),
            (vec![&plain, &change, &change], Some(2)),
            (vec![], None),
        ] {
            let all: Vec<u8> = parts.iter().flat_map(|p| p.iter().copied()).collect();
            let want = want.map(|n| parts[..n].iter().map(|p| p.len()).sum());
            assert_eq!(through_next_change(&all), want, "{} parts", parts.len());
        }
    }
}
