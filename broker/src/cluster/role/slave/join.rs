//! The handshake before replication: checks the master's identity, checks that the logs are compatible, and syncs the
//! tables. The replication stream itself checks none of this. [`replication::join`] decides whether the logs fit.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use client::replica::{self, LogBounds, Master, Member};
use client::{Client, RequestError};
use protocol::codes::ResponseCode;
use replication::epochs::History;
use replication::{Join, LocalLog, MasterLog, decide_join};
use store::set_aside::Kind as Kept;
use store::{AppendLogError, QueueStarts, STANDARD_SEGMENT_BYTES};
use tracing::warn;

use super::rejoin::rejoin;
use super::{Attempt, SlaveContext};
use crate::base::clock::blocking;
use crate::catalog::replay;
use crate::cluster::followed_log::{Kind, reset_log, truncate_log};
use crate::cluster::identity::member;
use crate::cluster::role::slave::error::{JoinError, disk};
use crate::cluster::table_sync::{MissingEntries, drop_deleted, sync_all};
use crate::log::role::link::SlaveLink;
use crate::messaging::takeover::position::Position;

/// Result of a successful join.
pub(super) struct Joined {
    /// Whether the master is a Gantry or a Java broker.
    pub kind: Kind,
    /// TLS mode of the connection to the master's main port.
    pub tls: client::tls::Kind,
    /// The master's replication address.
    pub ha_address: String,
    /// End of the master's log at the time of the join.
    pub end: u64,
    /// Epoch history of an elected master. Its own epoch is the last.
    pub history: Option<History>,
    /// Treatment of local table entries that the master does not have.
    pub absent: MissingEntries,
    /// Whether the master logs offsets on a full disk too. One of 0.3, which has no lineage, does not.
    pub always_logs: bool,
}

/// Joins a master. On success, the slave's log is a prefix of the master's and its tables match the master's.
pub(super) async fn join(attempt: &Attempt<'_>) -> Result<Joined, JoinError> {
    let Attempt { context, link, target, .. } = *attempt;
    let client = attempt.connect().await?;
    // Fetch the bounds before the tables, so that the tables include every change up to this offset.
    let (mut bounds, released) = replica::log_state(&client, context.wanted_end()).await?;
    let master = exchange_identities(context, link, &client).await?;
    let kind = if master.gantry.is_some() { Kind::Gantry } else { Kind::Java };

    blocking(|| replay::apply_pending(context, link)).map_err(disk("apply the log's table changes"))?;
    let (dropped, elected) =
        master.gantry.as_ref().map(|it| (it.dropped.clone(), it.elected.as_ref())).unwrap_or_default();
    let history = match (&context.failover, elected) {
        (None, None) => None,
        (Some(failover), Some(log)) => {
            // The bounds fetched above may predate its election.
            bounds = LogBounds { begin: log.begin, end: log.end };
            Some(rejoin(context, failover, link, &client, log, &dropped).await?)
        }
        (Some(_), None) => return Err(JoinError::NotMaster),
        (None, Some(_)) => {
            let reason = format!(
                "the master at {} was elected; set enableControllerMode=true here too",
                client.addr()
            );
            return Err(JoinError::Rejected { kind: "mode", reason });
        }
    };
    align_log(attempt, &client, bounds).await?;

    let segment_bytes = master.gantry.as_ref().and_then(|gantry| gantry.segment_bytes);
    blocking(|| context.store.adopt_segment_bytes(segment_bytes.unwrap_or(STANDARD_SEGMENT_BYTES)))
        .map_err(disk("use the master's segment size"))?;

    blocking(|| match kind {
        Kind::Gantry => Position::remove(&context.config),
        Kind::Java if Position::exists(&context.config) && !context.store.is_empty_log() => Ok(()),
        Kind::Java => Position { incomplete: true, ..Position::default() }.save(&context.config),
    })
    .map_err(disk("record the kind of master"))?;

    // Not left to the stream, because a reset after the copy of the tables would call for another copy.
    if elected.is_none() && context.store.is_empty_log() && context.store.written() != bounds.begin {
        reset_log(context, link, bounds.begin).map_err(disk("begin where the master's log begins"))?;
    }
    if kind == Kind::Java && context.store.is_empty_log() {
        seed_from_java(context, &client, bounds).await?;
    }

    let lineage = master.gantry.as_ref().and_then(|gantry| gantry.lineage);
    link.applied.on_join(lineage);
    if elected.is_some() && link.applied.is_current() {
        blocking(|| drop_deleted(context, &dropped)).map_err(disk("drop the messages of deleted topics"))?;
    } else {
        sync_all(context, &context.repairs, link, &client, master.gantry.as_ref(), bounds.end).await?;
    }

    link.on_master_begin(&context.store, bounds.begin, elected.is_some());
    link.on_released(released);
    // The log does not show a queue whose messages have all expired, or are left only as copies of dead letters.
    if let Some(gantry) = &master.gantry {
        let queues = elected.map_or(&gantry.starts, |log| &log.starts).clone();
        let starts = QueueStarts { physical: bounds.begin, queues };
        blocking(|| context.store.record_starts(starts)).map_err(disk("record where queues begin"))?;
    }

    let ha_address = target.ha_address.clone().or(master.ha_address).ok_or_else(|| no_master(&client))?;
    let absent = MissingEntries::for_master(master.gantry.as_ref());
    Ok(Joined {
        kind,
        tls: client.kind(),
        ha_address,
        end: bounds.end,
        history,
        absent,
        always_logs: lineage.is_some(),
    })
}

/// Checks that the local log can be continued from a master's, and discards what has to be replicated again.
async fn align_log(master: &Attempt<'_>, client: &Client, bounds: LogBounds) -> Result<(), JoinError> {
    let Attempt { context, link, target, .. } = *master;
    let local = own_log(context, client, bounds).await?;

    match decide_join(local, MasterLog { begin: bounds.begin, end: bounds.end }) {
        Join::Continue => {
            // Truncate at a hole and replicate the rest again, which the master is now known to have.
            while let Some(hole) = context.store.first_hole().filter(|hole| *hole >= bounds.begin) {
                blocking(|| truncate_log(context, link, hole, None, Kept::Tail))
                    .map_err(disk("truncate the log at its damage"))?;
            }
        }
        Join::Reset { why: reason } => {
            warn!(
                master = target.address,
                "discarding the local log and replicating the master's from its start: {reason}"
            );
            link.counts.log_resets.fetch_add(1, Relaxed);
            reset_log(context, link, bounds.begin).map_err(disk("reset the log"))?;
        }
        Join::Reject { why: reason } => return Err(JoinError::Rejected { kind: "logs", reason }),
    }
    Ok(())
}

fn no_master(client: &Client) -> JoinError {
    let reason = format!(
        "the broker at {} is not a master; set haMasterAddress, or let the group's master register at the name servers",
        client.addr()
    );
    JoinError::Rejected { kind: "no master", reason }
}

/// Sends this slave's identity to the master and verifies the master's.
pub(super) async fn exchange_identities(
    context: &SlaveContext,
    link: &SlaveLink,
    client: &Client,
) -> Result<Master, JoinError> {
    let own = &context.identity;
    let identity = Member {
        cluster: &own.cluster,
        broker_name: &own.broker_name,
        broker_id: context.role.id(),
        store_id: &own.store_id,
    };
    let master = match replica::exchange_ha_info(client, identity).await {
        // Java brokers before 5.0 lack this request. Use the replication address from the name servers.
        Err(RequestError::Rejected { code: ResponseCode::REQUEST_CODE_NOT_SUPPORTED, .. }) => {
            Master { ha_address: link.state().master_ha_address, ..Master::default() }
        }
        Err(RequestError::Rejected { addr, remark, .. }) => {
            return Err(JoinError::Rejected {
                kind: "identity",
                reason: format!("the master at {addr} rejects this slave: {remark}"),
            });
        }
        other => other?,
    };

    if master.ha_address.is_none() {
        return Err(if context.failover.is_some() { JoinError::NotMaster } else { no_master(client) });
    }
    // A Java master does not report its identity. Only the group name at the name server links the two.
    if let Some(gantry) = &master.gantry
        && (gantry.cluster != own.cluster || gantry.broker_name != own.broker_name)
    {
        let reason = format!(
            "this slave is {}, the master at {} {}; set brokerClusterName and brokerName of the slave to its master's, or haMasterAddress and namesrvAddr to its own master's",
            member(&own.cluster, &own.broker_name, context.role.id()),
            client.addr(),
            member(&gantry.cluster, &gantry.broker_name, 0),
        );
        return Err(JoinError::Rejected { kind: "identity", reason });
    }

    let claim = master.gantry.as_ref().and_then(|gantry| gantry.claim.as_deref());
    if let Some(claim) = claim.filter(|claim| context.archive.record().conflicts_with(claim)) {
        let reason = format!(
            "the master at {} serves under the claim {claim} on the archive, and this slave under another; the one that is out of date restarts as soon as it can read the archive",
            client.addr()
        );
        return Err(JoinError::Rejected { kind: "claim", reason });
    }

    let has_archive = context.live.load().archive.location.is_set();
    if claim.is_none() && has_archive && context.archive.record().has_predecessor() {
        let reason = format!(
            "the master at {} has not read the archive, so its log may be from before a promotion; give it access to the storage",
            client.addr()
        );
        return Err(JoinError::Rejected { kind: "claim", reason });
    }
    Ok(master)
}

async fn own_log(context: &SlaveContext, client: &Client, master: LogBounds) -> Result<LocalLog, JoinError> {
    let store = &context.store;
    let mut own = LocalLog {
        begin: store.begin(),
        end: store.written(),
        empty: store.is_empty_log(),
        tail_matches: None,
    };
    // The epochs already prove that the logs match, and the last record may be damaged on either side.
    if context.failover.is_some() {
        return Ok(own);
    }

    let disk = |e| JoinError::Disk { operation: "read the last record", source: io::Error::other(e) };
    let Some((at, record)) = blocking(|| store.last_record()).map_err(disk)? else { return Ok(own) };
    if at < master.begin || own.end > master.end {
        return Ok(own);
    }

    let master_record = replica::record_at(client, at).await?;
    own.tail_matches = match master_record {
        Some(master_record) => Some(master_record == record),
        // Retention may have deleted the record in the meantime.
        None => (replica::log_bounds(client).await?.begin <= at).then_some(false),
    };
    Ok(own)
}

/// Seeds an empty log with the start of a Java master's, so that the first reported offset is not 0. For offset 0, a
/// Java master sends only its last file.
async fn seed_from_java(context: &SlaveContext, client: &Client, master: LogBounds) -> Result<(), JoinError> {
    if master.begin > 0 || master.end == 0 {
        return Ok(());
    }

    let first = replica::record_at(client, 0).await?.ok_or_else(|| JoinError::Rejected {
        kind: "first record",
        reason: format!("the master at {} does not return the first record of its log", client.addr()),
    })?;

    let waiting = &context.suspended_pulls;
    let appended = blocking(|| context.store.append_log(0, &first, &mut |q, tags| waiting.wake(q, tags)));
    match appended {
        Ok(_) => Ok(()),
        Err(AppendLogError::Append(e)) => Err(disk("append the first record")(io::Error::other(e))),
        Err(e) => Err(JoinError::Rejected { kind: "first record", reason: e.to_string() }),
    }
}
