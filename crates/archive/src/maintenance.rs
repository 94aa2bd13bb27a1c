//! The writer's hourly pass over its objects: it deletes those that are no longer needed, and looks for missing ones.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::collect::{self, Listing};
use crate::entry::{Event, Extent, Forget};
use crate::host::{Master, Progress};
use crate::writer::Writer;
use crate::{Error, Result, pack};

/// Delay of the first pass. Short, so that masters that change often still collect.
const FIRST_DELAY: Duration = Duration::from_secs(60);
const INTERVAL: Duration = Duration::from_secs(3600);
/// Maximum deletions at once.
const PARALLEL_DELETIONS: usize = 8;

/// Runs for as long as the term lasts.
pub async fn run<M: Master>(writer: &Writer<'_, M>) -> Result<Infallible> {
    sleep(FIRST_DELAY).await;
    loop {
        match pass(writer).await {
            Err(Error::Superseded) => return Err(Error::Superseded),
            Err(e @ Error::Damaged(_)) => writer.master.report(Progress::Checked(Some(e))),
            Err(e) => warn!("old objects of the archive are not deleted yet: {e}"),
            Ok(()) => writer.master.report(Progress::Checked(None)),
        }
        sleep(INTERVAL).await;
    }
}

/// Makes one pass.
pub async fn pass<M: Master>(writer: &Writer<'_, M>) -> Result<()> {
    let before = writer.state();
    let listing = Listing::new(writer.group.list("").await?);
    let forgotten = forget(writer, &listing).await;
    let uploading = writer.uploading();
    let garbage = collect::decide_garbage(&listing, &uploading, &writer.state(), writer.fence);
    for names in garbage.chunks(PARALLEL_DELETIONS) {
        let deletions: Vec<_> = names.iter().map(|name| writer.group.delete(name)).collect();
        try_join_all(deletions).await?;
    }
    if !garbage.is_empty() {
        info!(objects = garbage.len(), "deleted from the archive");
    }
    let state = writer.state();
    let (named, mut damage) = (state.objects(), None);
    for name in collect::find_missing(&before, &listing).iter().filter(|name| named.contains_key(*name)) {
        let holds = |extent: &&Arc<Extent>| name.starts_with(&extent.name);
        match state.timeline.extents.iter().find(holds) {
            Some(pack) if pack.pack.is_some() => {
                // An earlier object of the same pack may have led to its replacement.
                let is_replaced = !writer.state().timeline.extents.contains(pack);
                if !is_replaced && !pack::build_again(writer, pack).await? {
                    damage = Some(Error::damaged(&writer.group.path(name), "is missing or has a wrong size"));
                }
            }
            Some(chunk) if upload_again(writer, chunk).await? => {
                warn!(name, "uploaded a missing chunk again")
            }
            _ => damage = Some(Error::damaged(&writer.group.path(name), "is missing or has a wrong size")),
        }
    }
    damage.map_or(forgotten, Err)
}

/// The entry comes before the deletion, so that no reader relies on an object that is gone.
async fn forget<M: Master>(writer: &Writer<'_, M>, listing: &Listing) -> Result<()> {
    let (state, master) = (writer.state(), writer.master);
    let (mut forget, oldest) =
        collect::decide_forget(&state, listing, master.now_ms(), master.policy().window);
    if let Some(oldest) = oldest {
        forget.classes = pack::expired_classes(writer, oldest, listing).await?;
    }
    if forget == Forget::default() { Ok(()) } else { writer.append(Event::Forget(forget)).await }
}

/// Returns whether the local log still had the chunk.
async fn upload_again<M: Master>(writer: &Writer<'_, M>, chunk: &Extent) -> Result<bool> {
    let mut bytes = Vec::new();
    if writer.master.read(chunk.from..chunk.to, &mut bytes).is_err() || crc32fast::hash(&bytes) != chunk.crc {
        return Ok(false);
    }
    writer.group.delete(&chunk.name).await?;
    writer.upload(&chunk.name, writer.group.encode(&chunk.name, &bytes)).await.map(|()| true)
}
