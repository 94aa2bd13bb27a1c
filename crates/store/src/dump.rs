//! Read-only offline iteration over a store's records in log order, for inspection.

use std::io;
use std::path::Path;

use protocol::message::Record;

use crate::disk::{Create, Disk};
use crate::scan::scan;
use crate::segment::{self, Segment};

/// Visits intact records from the physical offset `from` until `visit` returns false. Returns the offset where the log
/// ends or is damaged, with the reason, or `None` if `visit` stopped the iteration.
pub fn dump(
    disk: &dyn Disk,
    dir: &Path,
    from: u64,
    mut visit: impl FnMut(&Record<'_>) -> bool,
) -> io::Result<Option<(u64, String)>> {
    let log = dir.join("commitlog");
    let bases = segment::list_bases(disk, &log)?;

    let mut more = true;
    let mut end = (0, "no segments".to_owned());
    for base in bases {
        let segment = Segment::open(disk, &log, base, Create::No)?;
        if segment.end() <= from {
            continue;
        }

        // A scan must start at a record boundary, so start at the segment's base.
        let scanned = scan(&segment, base, |record| {
            if more && record.physical_offset >= from as i64 {
                more = visit(record);
            }
        })?;
        if !more {
            return Ok(None);
        }

        end = (scanned.end, scanned.reason.to_owned());
        if !scanned.is_full {
            break;
        }
    }
    Ok(Some(end))
}
