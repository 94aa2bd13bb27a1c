//! Checks that a broker group's archive is complete and readable. It only reads, and a master may write at the same time.
//! It cannot detect that the newest entries of the journal are missing, because the rest is then a valid archive.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use futures_util::future::join_all;
use serde::Serialize;

use crate::bucket::Listed;
use crate::collect::{self, Listing};
use crate::entry::{Entry, Extent};
use crate::journal::{self, CHECKPOINTS, ENTRIES};
use crate::snapshot::Tables;
use crate::{Error, Group, Result, State, chunk, codec, pack, removal, stranded, target};

/// Maximum journal entries that are read at once.
const PARALLEL_ENTRIES: usize = 16;

/// The result for one broker group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub entries: u64,
    pub objects: u64,
    pub bytes: u64,
    /// Only a deep check counts records, and not those of a pack that has partly expired.
    pub records: Option<u64>,
    /// Each names an object, with the remedy.
    pub problems: Vec<String>,
}

/// What a problem is about. It no longer counts if the writer has deleted that since.
enum Subject<'s> {
    Entry(u64),
    Object(String),
    Extent(&'s Extent),
    Stranded,
}

type Problems<'s> = Vec<(Subject<'s>, String)>;

/// Checks the journal and the sizes of the objects. A deep check also downloads and decodes them, and calls `progress`
/// with the bytes that it has read and will read in all.
///
/// # Errors
/// The journal cannot be read, or the storage is unavailable.
pub async fn verify(
    group: &Group,
    is_deep: bool,
    progress: &mut (dyn FnMut(u64, u64) + Send),
) -> Result<Report> {
    let state = removal::load_state(group).await?;
    let (listed, objects, mut problems) = (group.list("").await?, state.objects(), Problems::new());
    let mut report = Report {
        entries: check_journal(group, &state, &listed, &mut problems).await?,
        objects: objects.len() as u64,
        bytes: objects.values().sum(),
        ..Report::default()
    };
    for name in collect::find_missing(&state, &Listing::new(listed)) {
        let problem = Error::damaged(&group.path(&name), "is missing or has a wrong size");
        problems.push((Subject::Object(name), problem.to_string()));
    }
    if is_deep {
        report.records = Some(decode_all(group, &state, &mut problems, progress).await?);
    }
    if !problems.is_empty() {
        let now = removal::load_state(group).await?;
        let (objects, first_kept) = (now.objects(), first_kept(&group.list(CHECKPOINTS).await?));
        problems.retain(|(subject, _)| match subject {
            Subject::Entry(seq) => *seq >= first_kept || now.fences.contains(seq),
            Subject::Object(name) => objects.contains_key(name),
            Subject::Extent(extent) => now.timelines().flat_map(|t| &t.extents).any(|e| **e == **extent),
            Subject::Stranded => true,
        });
    }
    report.problems = problems.into_iter().map(|(_, problem)| problem).collect();
    let restorable = target::at(group, &state, &state.timeline, state.timeline.end, None);
    report.problems.extend(restorable.err().map(|e| e.to_string()));
    Ok(report)
}

/// Returns the number from which no entry is collected: that of the second newest checkpoint.
fn first_kept(listed: &[Listed]) -> u64 {
    listed.iter().filter_map(|object| journal::seq_of(CHECKPOINTS, &object.name)).nth_back(1).unwrap_or(0)
}

/// Records damage and returns `None` for it. Other errors say nothing about the object, and end the check.
fn record<'s, T>(problems: &mut Problems<'s>, subject: Subject<'s>, result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(Error::Damaged(problem)) => {
            problems.push((subject, problem));
            Ok(None)
        }
        result => result.map(Some),
    }
}

/// Checks the checkpoints and all entries that must exist, also those that a reader skips. Returns how many there are.
async fn check_journal(
    group: &Group,
    state: &State,
    listed: &[Listed],
    problems: &mut Problems<'_>,
) -> Result<u64> {
    let first = first_kept(listed);
    let checkpoints = listed.iter().filter_map(|object| journal::seq_of(CHECKPOINTS, &object.name));
    for seq in checkpoints.filter(|seq| *seq >= first) {
        record(problems, Subject::Entry(seq), read::<State>(group, CHECKPOINTS, seq).await)?;
    }
    let fences = state.fences.iter().copied().filter(|seq| *seq < first);
    let (numbers, mut before) = (Vec::from_iter(fences.chain(first..state.next)), None);
    for numbers in numbers.chunks(PARALLEL_ENTRIES) {
        let reads: Vec<_> = numbers.iter().map(|seq| read::<Entry>(group, ENTRIES, *seq)).collect();
        for (&seq, entry) in numbers.iter().zip(join_all(reads).await) {
            let entry = entry.and_then(|(entry, checksum)| match before {
                Some((number, previous)) if number + 1 == seq && entry.previous != previous => {
                    let path = group.path(&journal::name(ENTRIES, seq));
                    Err(Error::damaged(&path, "does not follow the entry before it"))
                }
                _ => Ok((seq, checksum)),
            });
            before = record(problems, Subject::Entry(seq), entry)?;
        }
    }
    Ok(numbers.len() as u64)
}

async fn read<T: serde::de::DeserializeOwned>(group: &Group, directory: &str, seq: u64) -> Result<(T, u32)> {
    let name = journal::name(directory, seq);
    let (path, text) = (group.path(&name), group.read(&name, None).await?);
    group.codec().verify(&path, &text.ok_or_else(|| Error::damaged(&path, "is missing"))?)
}

/// Decodes each snapshot, extent and stranded object once, unless it already has a problem. Returns the records.
async fn decode_all<'s>(
    group: &Group,
    state: &'s State,
    problems: &mut Problems<'s>,
    progress: &mut (dyn FnMut(u64, u64) + Send),
) -> Result<u64> {
    let (mut snapshots, mut extents) = (BTreeMap::new(), BTreeMap::new());
    for timeline in state.timelines() {
        snapshots.extend(timeline.snapshots.iter().map(|snapshot| (&*snapshot.name, snapshot)));
        extents.extend(timeline.extents.iter().map(|extent| (&*extent.name, &**extent)));
    }
    for (subject, _) in problems.iter() {
        if let Subject::Object(name) = subject {
            snapshots.remove(&**name);
            extents.remove(&**name);
        }
    }
    let (total, mut done, mut records) = (extents.values().map(|extent| extent.stored_bytes()).sum(), 0, 0);
    progress(done, total);
    for snapshot in snapshots.into_values() {
        record(problems, Subject::Object(snapshot.name.clone()), Tables::read(group, snapshot).await)?;
    }
    for extent in extents.into_values() {
        records += record(problems, Subject::Extent(extent), decode(group, extent).await)?.unwrap_or(0);
        done += extent.stored_bytes();
        progress(done, total);
    }
    for object in stranded::list(group).await? {
        record(problems, Subject::Stranded, group.read_block(&object.name, None).await)?;
    }
    Ok(records)
}

/// Returns the number of records of an extent, after checking their positions and the checksums of their bodies.
async fn decode(group: &Group, extent: &Extent) -> Result<u64> {
    if let Some(pack) = &extent.pack {
        // Reading the log covers neither the pages of the index nor a pack of which a class has expired.
        let classes = pack.classes.iter().filter(|_| pack.partial);
        let mut names = vec![format!("{}/index", extent.name)];
        names.extend(
            classes.flat_map(|c| (0..c.objects).map(move |n| format!("{}/{}/{n}", extent.name, c.class))),
        );
        for name in names {
            open_blocks(group, &name).await?;
        }
        if pack.partial {
            return Ok(0);
        }
    }
    let (mut end, mut records) = (extent.from, 0);
    let invalid =
        |at| Error::damaged(&group.path(&extent.name), format!("has no valid record at offset {at}"));
    let mut check = |_, bytes: &[u8]| {
        for (item, record) in chunk::items(bytes) {
            if record.is_some_and(|record| record.physical_offset != end as i64 || !record.intact()) {
                return Err(invalid(end));
            }
            (end, records) = (end + item.len() as u64, records + u64::from(record.is_some()));
        }
        Ok(ControlFlow::Continue(()))
    };
    let _ = match extent.pack {
        None => check(extent.from, &chunk::read(group, extent).await?)?,
        Some(_) => pack::read_log(group, extent, extent.from..extent.to, &mut check).await?,
    };
    if end == extent.to { Ok(records) } else { Err(invalid(end)) }
}

async fn open_blocks(group: &Group, name: &str) -> Result<()> {
    let (path, mut at) = (group.path(name), 0);
    let object = group.read(name, None).await?.ok_or_else(|| Error::damaged(&path, "is missing"))?;
    while at < object.len() {
        let block = codec::first_block(&object[at..]);
        group.codec().open_block(&path, at as u64, block)?;
        at += block.len();
    }
    Ok(())
}
