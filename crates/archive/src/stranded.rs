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

/// Uploads a log from a record boundary to its end. `nonce` must be new for every call.
pub async fn save(group: &Group, log: &impl Log, mut from: u64, nonce: u64) -> Result<()> {
    let std::ops::Range { start, end } = log.bounds();
    // Retention goes on while a broker waits for its administrator. It deletes only what is in packs.
    from = from.max(start);
    while from < end {
        let (extent, bytes) = chunk::cut(log, from, end, 0)?;
        let name = format!("{STRANDED}/{from:020}-{nonce:016x}");
        group.put(&name, group.encode(&name, &bytes)).await?;
        from = extent.to;
    }
    Ok(())
}
