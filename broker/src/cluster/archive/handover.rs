//! The master's part of a switchover to another site. It stops accepting writes and logs that. The journal gets its
//! handover entry only after that record is confirmed, so no later master of this site can acknowledge a message either.

use std::io;

use protocol::message::{self, Decoded};
use protocol::names::METADATA_TOPIC;
use tracing::info;

use super::ArchiveContext;
use crate::catalog::metadata::{self, Change};
use crate::log::cursor::first_entry;
use crate::log::writes::append::append_internal;

/// Stops all writes, unless they have stopped, and logs the handover to a site. Blocks on disk I/O.
///
/// # Errors
/// The record was not appended. Call it again.
pub(super) fn begin(context: &ArchiveContext, to: &str) -> io::Result<()> {
    if context.role.is_master() {
        info!(to, "handing over to another site; messages are rejected from now on");
        context.role.step_down();
        context.replicate_offsets();
        context.end_writes();
    }

    let claim = context.archive.record().token().unwrap_or_default();
    let bodies = metadata::encode(vec![Change::Handover { claim, to: to.to_owned() }])?;
    append_internal(context, context.store.role_generation(), |batch| {
        for body in &bodies {
            let record = context.internal_record(METADATA_TOPIC, 0, body);
            batch.push(context.system_queue(METADATA_TOPIC, 0), &record, 0, std::iter::empty());
        }
        Ok(())
    })
}

/// Returns the site that an earlier master began to hand over to under the current claim. A broker that becomes the
/// master must then accept no writes. Blocks on disk I/O.
pub fn pending(context: &ArchiveContext) -> io::Result<Option<String>> {
    let token = context.archive.record().token();
    let settings = context.live.load().archive.clone();
    let may_be_pending = settings.location.is_set() && (token.is_some() || settings.primary != settings.site);
    let Some(queue) = context.store.queue(METADATA_TOPIC, 0).filter(|_| may_be_pending) else {
        return Ok(None);
    };

    let Some(last) = first_entry(&queue, queue.next().saturating_sub(1))? else { return Ok(None) };
    let bytes = match context.store.read_record(last.physical) {
        Ok(bytes) => bytes,
        // Only a master with two sites can have logged a handover. No other must fail to start over one damaged record.
        Err(_) if settings.site.is_empty() => return Ok(None),
        Err(e) => return Err(io::Error::other(e)),
    };
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Ok(None) };

    Ok(match metadata::decode(record.body).changes.pop() {
        // A slave that has never been able to read the journal does not know the claim, so its settings decide.
        Some(Change::Handover { claim, to })
            if token.map_or(to == settings.primary, |token| claim == token) =>
        {
            Some(to)
        }
        _ => None,
    })
}
