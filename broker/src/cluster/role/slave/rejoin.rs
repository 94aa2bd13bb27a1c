//! Prepares a slave to replicate from an elected master: promises the epoch, and truncates data that the master lacks
//! or that is damaged locally. Truncated data is first copied to the `set-aside` directory.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use client::Client;
use protocol::bodies::join::ElectedLog;
use replication::epochs::{History, Rejoin, decide_rejoin};
use store::set_aside::Kind;
use store::{Epoch, EpochError};
use tracing::{error, warn};

use super::SlaveContext;
use super::error::{JoinError, disk};
use crate::base::clock::blocking;
use crate::cluster::followed_log::{reset_log, truncate_log};
use crate::cluster::repair;
use crate::cluster::role::controller_mode::history;
use crate::log::role::failover::Failover;
use crate::log::role::link::SlaveLink;

/// Makes the local log a prefix of the master's and returns the master's epoch history. `dropped` lists the topics that
/// the master has deleted.
pub(super) async fn rejoin(
    context: &SlaveContext,
    failover: &Failover,
    link: &SlaveLink,
    client: &Client,
    log: &ElectedLog,
    dropped: &BTreeMap<String, u64>,
) -> Result<History, JoinError> {
    let store = &context.store;
    if log.epoch < context.role.grant().epoch {
        return Err(JoinError::NotMaster);
    }
    blocking(|| store.promise_epoch(log.epoch)).map_err(|e| match e {
        EpochError::Io(e) => disk("promise the epoch")(e),
        _ => JoinError::NotMaster,
    })?;

    let epochs = log.epochs.iter().map(|&(epoch, begin)| Epoch { epoch, begin }).collect();
    let own = history(store);
    let master = History { begin: log.begin, end: log.end, epochs };
    let common = own.common_end(&master);
    // What the master has deleted by retention is not lost.
    let kind = if common.max(master.begin) < store.ever_confirmed() { Kind::Lost } else { Kind::Tail };
    if kind == Kind::Lost {
        let bytes = store.ever_confirmed() - common;
        error!(
            bytes,
            "acknowledged messages are lost: the new master lacks them; they are kept in the directory set-aside"
        );
    }

    let Rejoin::Truncate(common) = decide_rejoin(&own, &master) else {
        if !store.is_empty_log() {
            warn!(from = master.begin, "discarding the local log: it does not overlap with the master's");
            link.counts.log_resets.fetch_add(1, Relaxed);
        }
        blocking(|| store.set_aside(common, kind)).map_err(disk("reset the log"))?;
        reset_log(context, link, master.begin).map_err(disk("reset the log"))?;
        context.archive.on_new_master(store);
        return Ok(master);
    };

    let differs = unverified_difference(context, link, client, &own, common).await?;
    let suspect = store.first_hole().into_iter().chain(differs).filter(|at| *at >= master.begin);
    let to = blocking(|| store.intact_end(suspect.fold(common, u64::min))).map_err(disk("read the log"))?;
    if to < common {
        // This member may have reported the data that it is about to truncate, so it must not be elected until it has
        // it again.
        failover.set_caught_up(false);
        if failover.is_known_caught_up() {
            return Err(JoinError::NotMaster);
        }
    }

    // A former master may have deleted a topic without replicating the deletion.
    let unknown = store
        .dropped()
        .into_iter()
        .filter(|(topic, end)| *end > master.begin && dropped.get(topic).is_none_or(|remote| remote < end));
    let undone_from = unknown.map(|(_, end)| end).min();
    blocking(|| truncate_log(context, link, to, undone_from, kind)).map_err(disk("truncate the log"))?;

    context.archive.on_new_master(store);
    failover.truncated_bytes.fetch_add(own.end - to, Relaxed);
    Ok(master)
}

/// On the first join, compares the records that had no checksums at the last shutdown with the master's. Returns their
/// start offset if they differ.
async fn unverified_difference(
    context: &SlaveContext,
    link: &SlaveLink,
    client: &Client,
    own: &History,
    end: u64,
) -> Result<Option<u64>, JoinError> {
    let Some(from) = context.store.opened().unverified.filter(|_| link.joins() == 0) else { return Ok(None) };

    let mut at = from;
    let end = end.min(context.store.opened().end);
    while at < end {
        let remote = match repair::fetch(context, client, at..end, &own.epochs).await {
            // The master cannot serve this range, so there is nothing to compare.
            Err(e) if e.response_code().is_some() => break,
            fetched => fetched?,
        };
        let local = blocking(|| context.store.read_verified(at..at + remote.len() as u64));
        let local = local.map_err(disk("read the log"))?;

        if !remote.starts_with(&local) {
            warn!(from, "the end of the log differs from the master's, and is copied again");
            return Ok(Some(from));
        }
        if local.is_empty() {
            break;
        }
        at += local.len() as u64;
    }
    Ok(None)
}
