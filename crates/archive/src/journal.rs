//! Reads and extends the journal of a broker group. Entries are numbered densely and are created only if absent, so the
//! journal is a single sequence, whichever broker writes and whatever the clocks say.
//!
//! Entries before a checkpoint are deleted. A stalled broker could create such a number again, so a claim or fence counts
//! only if no checkpoint covers its number.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::Instant;

use crate::entry::{Entry, Event};
use crate::{Error, Group, Result, State};

/// The directory of the entries.
pub const ENTRIES: &str = "journal";
/// The directory of the checkpoints. Each is named after the last entry that it includes.
pub const CHECKPOINTS: &str = "checkpoints";
/// Maximum entries that are read at once.
const READ_AHEAD: u64 = 16;
/// How often a reader looks for a checkpoint, in case its next entry has been deleted.
const LIST_INTERVAL: Duration = Duration::from_secs(60);

/// A journal, as far as it has been read.
#[derive(Clone)]
pub struct Journal {
    group: Group,
    state: Arc<State>,
    listed_at: Option<Instant>,
}

/// An entry that is ready to be created.
pub struct Prepared {
    name: String,
    text: Bytes,
    is_fence: bool,
    after: Arc<State>,
}

/// Returns the name of an entry or checkpoint.
pub fn name(directory: &str, seq: u64) -> String {
    format!("{directory}/{seq:020}")
}

/// Returns the sequence number in the name of an entry or checkpoint.
pub fn seq_of(directory: &str, name: &str) -> Option<u64> {
    name.strip_prefix(directory)?.strip_prefix('/')?.parse().ok()
}

impl Journal {
    /// Returns a journal of which nothing has been read.
    pub fn new(group: Group) -> Journal {
        Journal { group, state: Arc::default(), listed_at: None }
    }

    /// Reads a journal to its end, and checks that no entry is missing.
    pub async fn load(group: Group) -> Result<Journal> {
        let mut journal = Journal::new(group);
        journal.refresh_fully().await?;
        Ok(journal)
    }

    /// Returns the objects of the broker group.
    pub fn group(&self) -> &Group {
        &self.group
    }

    /// Returns the state after the last entry that was read.
    pub fn state(&self) -> &Arc<State> {
        &self.state
    }

    /// Reads the new entries, usually with one request. On failure or cancellation the state is unchanged.
    pub async fn refresh(&mut self) -> Result<()> {
        match self.listed_at {
            None => self.refresh_fully().await,
            Some(at) => self.read_on(at.elapsed() >= LIST_INTERVAL, None).await,
        }
    }

    /// Reads the new entries, and checks that the first absent one is the end and not a hole.
    pub async fn refresh_fully(&mut self) -> Result<()> {
        let last = self.numbers(ENTRIES).await?.pop();
        self.read_on(true, last).await
    }

    /// Returns whether the last entry that was read is still there, or a checkpoint that includes it. A refresh cannot tell
    /// a deleted journal from an idle writer, and an append to it succeeds.
    pub async fn exists(&self) -> Result<bool> {
        let Some(last) = self.state.next.checked_sub(1) else { return Ok(true) };
        Ok(self.group.read(&name(ENTRIES, last), None).await?.is_some()
            || self.numbers(CHECKPOINTS).await?.pop() >= Some(last))
    }

    async fn read_on(&mut self, mut must_list: bool, last_listed: Option<u64>) -> Result<()> {
        let (mut state, began) = (self.state.clone(), Instant::now());
        let listed_at = if must_list { Some(began) } else { self.listed_at };
        if state.next == 0 {
            state = self.checkpoint_from(0).await?.unwrap_or(state);
        }
        loop {
            let from = state.next;
            let has_fence = self.replay(&mut state).await;
            if !std::mem::take(&mut must_list) && has_fence == Ok(false) {
                break;
            }
            let Some(checkpoint) = self.checkpoint_from(from).await? else {
                has_fence?;
                break;
            };
            state = checkpoint;
        }
        if last_listed.is_some_and(|last| last >= state.next) {
            return Err(Error::damaged(&self.group.path(&name(ENTRIES, state.next)), "is missing"));
        }
        (self.state, self.listed_at) = (state, listed_at);
        Ok(())
    }

    /// Applies entries until one is absent. Returns whether there was a claim or fence among them.
    async fn replay(&self, state: &mut Arc<State>) -> Result<bool> {
        let (last_fence, mut count, mut read) = (state.fences.last().copied(), 1, 0);
        loop {
            let names: Vec<_> = (state.next..state.next + count).map(|seq| name(ENTRIES, seq)).collect();
            let reads: Vec<_> = names.iter().map(|name| self.group.read(name, None)).collect();
            for (name, text) in names.iter().zip(join_all(reads).await) {
                let Some(text) = text? else { return Ok(state.fences.last().copied() != last_fence) };
                let path = self.group.path(name);
                let (entry, checksum): (Entry, _) = self.group.codec().verify(&path, &text)?;
                if entry.previous != state.checksum {
                    return Err(Error::damaged(&path, "does not follow the entry before it"));
                }
                Arc::make_mut(state)
                    .apply(&entry.event, checksum)
                    .map_err(|why| Error::damaged(&path, why))?;
            }
            read += count;
            count = read.min(READ_AHEAD);
        }
    }

    /// Returns the newest intact checkpoint that includes the entry `seq`.
    async fn checkpoint_from(&self, seq: u64) -> Result<Option<Arc<State>>> {
        let (numbers, mut damage) = (self.numbers(CHECKPOINTS).await?, None);
        for number in numbers.iter().rev().filter(|number| **number >= seq) {
            let name = name(CHECKPOINTS, *number);
            let path = self.group.path(&name);
            let deleted =
                || Error::Unavailable(format!("the checkpoint {path} was replaced during the read"));
            let text = self.group.read(&name, None).await?.ok_or_else(deleted)?;
            match self.group.codec().verify(&path, &text) {
                Ok((state, _)) => return Ok(Some(Arc::new(state))),
                Err(e @ Error::Damaged(_)) => damage = Some(e),
                Err(e) => return Err(e),
            }
        }
        // The entries after the oldest checkpoint all exist, so replaying them replaces later checkpoints.
        damage.filter(|_| numbers.first() >= Some(&seq)).map_or(Ok(None), Err)
    }

    async fn numbers(&self, directory: &str) -> Result<Vec<u64>> {
        let listed = self.group.list(directory).await?;
        Ok(listed.iter().filter_map(|object| seq_of(directory, &object.name)).collect())
    }

    /// Encodes the next entry.
    ///
    /// # Errors
    /// [`Error::Local`] if readers would reject it.
    pub fn prepare(&self, event: Event) -> Result<Prepared> {
        let (name, mut after) = (name(ENTRIES, self.state.next), State::clone(&self.state));
        let entry = Entry { previous: self.state.checksum, event };
        let (text, checksum) = self.group.codec().sign(&self.group.path(&name), &entry);
        after.apply(&entry.event, checksum).map_err(|why| Error::Local(format!("the next entry {why}")))?;
        let is_fence = after.fences.last() == Some(&self.state.next);
        Ok(Prepared { name, text: text.into(), is_fence, after: Arc::new(after) })
    }

    /// Creates the next entry. Its objects must exist.
    ///
    /// # Errors
    /// [`Error::Superseded`] if someone else wrote first. After [`Error::Unavailable`], retry the same entry or refresh.
    pub async fn append(&mut self, entry: &Prepared) -> Result<()> {
        if !self.group.create(&entry.name, entry.text.clone()).await?
            || (entry.is_fence && self.numbers(CHECKPOINTS).await?.pop() >= Some(self.state.next))
        {
            // The next refresh must not mistake a deleted entry for the end.
            self.listed_at = None;
            return Err(Error::Superseded);
        }
        self.state = entry.after.clone();
        Ok(())
    }

    /// Stores the state, so that readers need not replay the entries so far.
    pub async fn checkpoint(&self) -> Result<()> {
        let name = name(CHECKPOINTS, self.state.next.saturating_sub(1));
        let (text, _) = self.group.codec().sign(&self.group.path(&name), &self.state);
        self.group.create(&name, text.into()).await.map(drop)
    }
}
