//! Rebuilds the log from a pack, byte for byte.

use std::ops::{ControlFlow, Range};

use futures_util::future::try_join_all;

use super::index::{self, Directory, INTERNAL, Part};
use crate::entry::Extent;
use crate::reader::Sink;
use crate::{Error, Group, Result, chunk, codec};

/// Passes the parts of a pack that overlap `range` to `sink`, so it may also get records outside the range.
pub async fn read_log(
    group: &Group,
    pack: &Extent,
    range: Range<u64>,
    sink: &mut Sink<'_>,
) -> Result<ControlFlow<()>> {
    for part in Directory::read(group, pack).await?.parts {
        if part.from < range.end
            && range.start < part.to
            && sink(part.from, &read(group, pack, &part).await?)?.is_break()
        {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}

async fn read(group: &Group, pack: &Extent, part: &Part) -> Result<Vec<u8>> {
    let names: Vec<_> =
        part.objects.iter().map(|(class, number)| index::data_name(&pack.name, *class, *number)).collect();
    let reads: Vec<_> = names.iter().map(|name| group.read(name, None)).collect();
    let mut log = vec![0; (part.to - part.from) as usize];
    for ((name, (class, _)), object) in names.iter().zip(&part.objects).zip(try_join_all(reads).await?) {
        let path = group.path(name);
        let (object, mut at) = (object.ok_or_else(|| Error::damaged(&path, "is missing"))?, 0);
        while at < object.len() {
            let block = codec::first_block(&object[at..]);
            let content = group.codec().open_block(&path, at as u64, block)?;
            place(&content, (*class == INTERNAL).then_some(pack.from), part.from, &mut log)
                .ok_or_else(|| Error::damaged(&path, format!("has records of another pack at byte {at}")))?;
            at += block.len();
        }
    }
    if crc32fast::hash(&log) != part.crc {
        let names: Vec<_> = names.iter().map(|name| group.path(name)).collect();
        return Err(Error::damaged(&names.join(" or "), "is incomplete or belongs to another pack"));
    }
    Ok(log)
}

/// Copies the items of a block into the part of the log that begins at `from`. If `relative_to` is set, each item follows
/// its position after that offset.
fn place(mut content: &[u8], relative_to: Option<u64>, from: u64, log: &mut [u8]) -> Option<()> {
    while !content.is_empty() {
        let mut physical = None;
        if let Some(base) = relative_to {
            let (position, rest) = content.split_first_chunk()?;
            (physical, content) = (Some(base + u64::from(u32::from_be_bytes(*position))), rest);
        }
        let (item, record) = chunk::items(content).next()?;
        let at = physical.or(record.map(|record| record.physical_offset as u64))?.checked_sub(from)?;
        log.get_mut(at as usize..)?.get_mut(..item.len())?.copy_from_slice(item);
        content = &content[item.len()..];
    }
    Some(())
}
