//! Reads a range of the archived log byte for byte, from chunks and packs.

use std::ops::{ControlFlow, Range};

use futures_util::future::join_all;

use crate::state::Timeline;
use crate::{Error, Group, Result, chunk, pack};

/// Maximum chunks that are downloaded at once.
const PARALLEL_CHUNKS: usize = 4;

/// Receives whole records and blanks with the physical offset of the first.
pub type Sink<'a> = dyn FnMut(u64, &[u8]) -> Result<ControlFlow<()>> + Send + 'a;

/// Passes the log between two record boundaries to `sink`, in order, until that breaks.
///
/// # Errors
/// [`Error::NotRestorable`] if a part of the range has expired or was never archived. After [`Error::Damaged`], refresh
/// the journal and retry once: a pack may have replaced the chunk.
pub async fn read_log(
    group: &Group,
    timeline: &Timeline,
    range: Range<u64>,
    sink: &mut Sink<'_>,
) -> Result<()> {
    if range.is_empty() {
        return Ok(());
    }
    let whole_from = timeline.whole_from(range.end);
    if whole_from > range.start {
        let (name, from) = (group.name(), range.start);
        return Err(Error::NotRestorable(format!(
            "the archive of {name} lacks the log from {from} to {whole_from}"
        )));
    }
    let extents = &timeline.extents[..timeline.extents.partition_point(|extent| extent.from < range.end)];
    let extents = &extents[extents.partition_point(|extent| extent.to <= range.start)..];
    let mut clipped = |at: u64, bytes: &[u8]| {
        let (from, to) = (at.max(range.start), (at + bytes.len() as u64).min(range.end));
        if from >= to {
            return Ok(ControlFlow::Continue(()));
        }
        sink(from, &bytes[(from - at) as usize..(to - at) as usize])
    };
    let mut rest = extents;
    while let Some(first) = rest.first() {
        let chunks = rest.iter().take(PARALLEL_CHUNKS).take_while(|extent| extent.pack.is_none()).count();
        if chunks == 0 && pack::read_log(group, first, range.clone(), &mut clipped).await?.is_break() {
            return Ok(());
        }
        let reads: Vec<_> = rest[..chunks].iter().map(|extent| chunk::read(group, extent)).collect();
        for (extent, bytes) in rest.iter().zip(join_all(reads).await) {
            if clipped(extent.from, &bytes?)?.is_break() {
                return Ok(());
            }
        }
        rest = &rest[chunks.max(1)..];
    }
    Ok(())
}
