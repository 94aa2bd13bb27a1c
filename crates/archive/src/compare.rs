//! Finds where a local log and an archived one stop being equal. Records carry their offsets and times, so two logs that
//! have a record in common also have the same history before it.

use std::ops::{ControlFlow, Range};

use crate::chunk::{self, HEAD};
use crate::host::Log;
use crate::state::Timeline;
use crate::{Group, Result, reader};

/// Bytes that are read from the local log at once.
const READ_BYTES: u64 = 1 << 20;

/// Returns the last boundary of an extent up to which both logs are equal, or the start of a log that begins after the
/// archived one. `None` if they have nothing in common. Downloads nothing.
pub fn common_boundary(timeline: &Timeline, log: &impl Log) -> Result<Option<u64>> {
    let bounds = log.bounds();
    if timeline.extents.last().is_none_or(|last| last.to <= bounds.start) {
        return Ok(Some(bounds.start));
    }
    // A blank looks the same in every log, so it counts only if the extent before it does.
    let mut blank_end = None;
    for extent in timeline.extents.iter().rev().take_while(|extent| extent.from >= bounds.start) {
        let has = |to: u64, crc: u32| Result::Ok(to <= bounds.end && checksum(log, extent.from..to)? == crc);
        let has_head = has(extent.to.min(extent.from + HEAD as u64), extent.head)?;
        let has_all = has_head && has(extent.to, extent.crc)?;
        match (extent.records > 0, has_head, has_all) {
            (true, _, true) => return Ok(Some(blank_end.unwrap_or(extent.to))),
            (true, true, false) => return Ok(Some(extent.from)),
            (false, _, true) => blank_end = Some(extent.to),
            _ => blank_end = None,
        }
    }
    Ok(None)
}

/// Returns the offset of the first local record that the archive lacks, or the end of the local log. `None` if the
/// archive cannot show that any of the log is equal.
pub async fn common_end(group: &Group, timeline: &Timeline, log: &impl Log) -> Result<Option<u64>> {
    let Some(mut common) = common_boundary(timeline, log)? else { return Ok(None) };
    let end = log.bounds().end;
    let next = timeline.extents.iter().find(|extent| extent.from == common && common < end);
    let Some(next) = next.filter(|extent| extent.is_whole()) else { return Ok(Some(common)) };
    let mut local = Vec::new();
    let mut compare = |at: u64, archived: &[u8]| {
        local.clear();
        log.read(at..end.min(at + archived.len() as u64), &mut local)?;
        for (item, _) in chunk::items(archived) {
            if !local[(common - at) as usize..].starts_with(item) {
                return Ok(ControlFlow::Break(()));
            }
            common += item.len() as u64;
        }
        Ok(ControlFlow::Continue(()))
    };
    reader::read_log(group, timeline, next.from..next.to, &mut compare).await?;
    Ok(Some(common))
}

fn checksum(log: &impl Log, range: Range<u64>) -> Result<u32> {
    let (mut crc, mut bytes) = (crc32fast::Hasher::new(), Vec::new());
    for at in range.clone().step_by(READ_BYTES as usize) {
        bytes.clear();
        log.read(at..range.end.min(at + READ_BYTES), &mut bytes)?;
        crc.update(&bytes);
    }
    Ok(crc.finalize())
}
