//! Records that a displaced site had not archived. They are stored like chunks, as `stranded/<physical offset>-<nonce>`,
//! outside the journal, and are never deleted automatically. Each replica saves its own copy, so readers must skip
//! records that they have already seen.

use crate::bucket::Listed;
use crate::bucket::directory::TEMPORARY;
use crate::host::Log;
use crate::{Group, Result, chunk};

/// The directory of the objects.
pub const STRANDED: &str = "stranded";

/// Lists the objects in the order of the log.
pub async fn list(group: &Group) -> Result<Vec<Listed>> {
    Ok(group.list(STRANDED).await?.into_iter().filter(|object| !object.name.ends_with(TEMPORARY)).collect())
}

/// Uploads a log from the record at an offset to its end. `nonce` must be new for every call.
pub async fn save(group: &Group, log: &impl Log, from: u64, nonce: u64) -> Result<()> {
    let std::ops::Range { start, end } = log.bounds();
    // Retention continues while a broker waits for its administrator. It deletes only what is in packs.
    let mut from = record_start(log, from.max(start))?;
    while from < end {
        let (extent, bytes) = chunk::cut(log, from, end, 0)?;
        let name = format!("{STRANDED}/{from:020}-{nonce:016x}");
        group.put(&name, group.encode(&name, &bytes)).await?;
        from = extent.to;
    }
    Ok(())
}

/// Returns where the record or blank at an offset begins. The end of the archived log may lie within a record of a log
/// that has diverged from it.
fn record_start(log: &impl Log, offset: u64) -> Result<u64> {
    let std::ops::Range { start, end } = log.bounds();
    if offset >= end || chunk::cut(log, offset, end, 0).is_ok() {
        return Ok(offset);
    }
    let mut at = offset - (offset - start.min(offset)) % log.segment_bytes();
    loop {
        for (item, _) in chunk::items(&chunk::cut(log, at, end, 0)?.1) {
            if at + item.len() as u64 > offset {
                return Ok(at);
            }
            at += item.len() as u64;
        }
    }
}
