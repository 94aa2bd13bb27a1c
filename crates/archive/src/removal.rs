//! Deletes the archive of a broker group. It first appends a tombstone, which is not a valid journal entry, and deletes
//! that last. So an interrupted removal leaves nothing that can be restored or continued. It needs no key.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::try_join_all;

use crate::bucket::Listed;
use crate::bucket::directory::TEMPORARY;
use crate::group::GROUPS;
use crate::journal::{self, CHECKPOINTS, ENTRIES};
use crate::stranded::STRANDED;
use crate::{Error, Group, Journal, Result, State};

const TOMBSTONE: &[u8] = b"deleted by gantry archive delete\n";
/// Maximum deletions at once.
const PARALLEL_DELETIONS: usize = 16;
/// Bounds the race with a master that still writes.
const MAX_ATTEMPTS: u64 = 16;

/// What is below the directory of a broker group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Contents {
    pub objects: Vec<Listed>,
    /// Objects that are not part of an archive. They stay.
    pub foreign: Vec<Listed>,
    /// The time of the last entry, by the storage's clock. `None` if there is none, or a removal has begun.
    pub written_ms: Option<i64>,
}

/// Reads the journal.
///
/// # Errors
/// Those of [`Journal::load`], with a clearer one if a removal has begun.
pub async fn load_state(group: &Group) -> Result<Arc<State>> {
    match Journal::load(group.clone()).await {
        Err(Error::Damaged(_)) if last_entry(group).await?.is_some_and(|last| last.is_tombstone) => {
            let name = group.name();
            Err(Error::Damaged(format!(
                "the archive of {name} is partly deleted; run gantry archive delete again"
            )))
        }
        journal => Ok(journal?.state().clone()),
    }
}

/// Lists what [`remove`] would delete.
pub async fn contents(group: &Group) -> Result<Contents> {
    let (objects, foreign) = group.list("").await?.into_iter().partition(|object| is_own(&object.name));
    let last = last_entry(group).await?.filter(|last| !last.is_tombstone);
    Ok(Contents { objects, foreign, written_ms: last.map(|last| last.modified_ms) })
}

/// Deletes the objects of the archive, and calls `on_deleted` with the number of each batch. It can be repeated.
pub async fn remove(group: &Group, on_deleted: &mut (dyn FnMut(u64) + Send)) -> Result<()> {
    let tombstone = append_tombstone(group).await?;
    // Listed again, because a master may have written up to the tombstone.
    let mut objects = contents(group).await?.objects;
    objects.retain(|object| object.name != tombstone);
    for objects in objects.chunks(PARALLEL_DELETIONS) {
        try_join_all(Vec::from_iter(objects.iter().map(|object| group.delete(&object.name)))).await?;
        on_deleted(objects.len() as u64);
    }
    group.delete(&tombstone).await?;
    group.archive().group(GROUPS).delete(group.name()).await
}

struct LastEntry {
    seq: u64,
    modified_ms: i64,
    is_tombstone: bool,
}

async fn last_entry(group: &Group) -> Result<Option<LastEntry>> {
    let listed = group.list(ENTRIES).await?;
    let last = listed.iter().rev().find_map(|entry| Some((journal::seq_of(ENTRIES, &entry.name)?, entry)));
    let Some((seq, entry)) = last else { return Ok(None) };
    let is_tombstone = group.read(&entry.name, None).await?.as_deref() == Some(TOMBSTONE);
    Ok(Some(LastEntry { seq, modified_ms: entry.modified_ms, is_tombstone }))
}

async fn append_tombstone(group: &Group) -> Result<String> {
    let next =
        last_entry(group).await?.map_or(0, |last| last.seq.saturating_add(u64::from(!last.is_tombstone)));
    for seq in (next..=u64::MAX).take(MAX_ATTEMPTS as usize) {
        let name = journal::name(ENTRIES, seq);
        if group.create(&name, Bytes::from_static(TOMBSTONE)).await? {
            return Ok(name);
        }
    }
    Err(Error::Mismatch(format!("the master of {} keeps writing the archive; stop it first", group.name())))
}

/// Returns whether Gantry creates objects with such a name.
fn is_own(name: &str) -> bool {
    let is_id = |id: &str, parts: usize| {
        let is_number = |part: &str| part.len() >= 10 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
        id.split('-').count() == parts && id.split('-').all(is_number)
    };
    let is_file =
        |file: &str, parts| file.strip_suffix(TEMPORARY).map_or(is_id(file, parts), |id| is_id(id, 1));
    match name.split_once('/') {
        Some((ENTRIES | CHECKPOINTS | "probes", file)) => is_file(file, 1),
        Some((STRANDED, file)) => is_file(file, 2),
        Some(("chunks" | "snapshots", file)) => is_file(file, 3),
        Some(("packs", path)) => path.split_once('/').is_some_and(|(id, _)| is_id(id, 3)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Archive;
    use crate::bucket::memory::Memory;
    use crate::codec::Codec;
    use crate::entry::Event;

    #[tokio::test]
    async fn interrupted_removal_leaves_nothing_readable_and_can_be_repeated() {
        let bucket = Arc::new(Memory::default());
        let group = Archive::new("memory", bucket.clone(), Codec::default()).group("g");
        let (mut journal, event) =
            (Journal::new(group.clone()), Event::Log { chunks: Vec::new(), until_ms: 1 });
        group.mark().await.unwrap();
        for _ in 0..3 {
            journal.append(&journal.prepare(event.clone()).unwrap()).await.unwrap();
        }
        journal.checkpoint().await.unwrap();
        let objects = contents(&group).await.unwrap().objects;
        append_tombstone(&group).await.unwrap();
        assert_eq!(journal.append(&journal.prepare(event).unwrap()).await, Err(Error::Superseded));
        for object in objects {
            group.delete(&object.name).await.unwrap();
            let error = load_state(&group).await.unwrap_err().to_string();
            assert_eq!(error, "the archive of g is partly deleted; run gantry archive delete again");
        }
        assert_eq!(contents(&group).await.unwrap().written_ms, None);
        remove(&group, &mut |_| {}).await.unwrap();
        assert!(bucket.objects.lock().is_empty());
    }
}
