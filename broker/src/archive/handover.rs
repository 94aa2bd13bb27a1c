//! The master's part of a switchover to another site. It stops accepting writes and logs that. The journal gets its
//! handover entry only after that record is confirmed, so no later master of this site can acknowledge a message either.

use std::io;

use protocol::message::{self, Decoded};
use protocol::names::METADATA_TOPIC;
use tracing::info;

use crate::broker::Broker;
use crate::metadata::{self, Change};
use crate::reads::cursor::first_entry;
use crate::role::transition::end_writes;
use crate::writes::append::append_internal;

/// Stops all writes, unless they have stopped, and logs the handover to a site. Blocks on disk I/O.
///
/// # Errors
/// The record was not appended. Call it again.
pub(super) fn begin(broker: &Broker, to: &str) -> io::Result<()> {
    if broker.role.is_master() {
        info!(to, "handing over to another site; messages are rejected from now on");
        broker.role.step_down();
        broker.replicate_offsets();
        end_writes(broker);
    }

    let claim = broker.archive.record().token().unwrap_or_default();
    let bodies = metadata::encode(vec![Change::Handover { claim, to: to.to_owned() }])?;
    append_internal(broker, broker.store.role_generation(), |batch| {
        for body in &bodies {
            let record = broker.internal_record(METADATA_TOPIC, 0, body);
            batch.push(broker.system_queue(METADATA_TOPIC, 0), &record, 0, std::iter::empty());
        }
        Ok(())
    })
}

/// Returns the site that an earlier master began to hand over to under the current claim. A broker that becomes the
/// master must then accept no writes. Blocks on disk I/O.
pub fn pending(broker: &Broker) -> io::Result<Option<String>> {
    let token = broker.archive.record().token();
    let settings = broker.live.load().archive.clone();
    let may_be_pending = settings.location.is_set() && (token.is_some() || settings.primary != settings.site);
    let Some(queue) = broker.store.queue(METADATA_TOPIC, 0).filter(|_| may_be_pending) else {
        return Ok(None);
    };

    let Some(last) = first_entry(&queue, queue.next().saturating_sub(1))? else { return Ok(None) };
    let bytes = match broker.store.read_record(last.physical) {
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
