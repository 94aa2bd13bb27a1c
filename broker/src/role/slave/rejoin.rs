//! Prepares a slave to replicate from an elected master: promises the epoch, and truncates data that the master lacks
//! or that is damaged locally. Truncated data is first copied to the `set-aside` directory.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::Ordering::Relaxed;

use client::Client;
use protocol::bodies::join::ElectedLog;
use replication::epochs::{History, Rejoin, decide_rejoin};
use store::set_aside::Kind;
use store::{Epoch, EpochError};
use tracing::{error, warn};

use super::SlaveLink;
use super::followed_log::reset_log;
use super::join::{JoinError, disk};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::metadata::apply;
use crate::repair;
use crate::role::controller_mode::{Failover, history};

/// Makes the local log a prefix of the master's and returns the master's epoch history. `dropped` lists the topics that
/// the master has deleted.
pub(super) async fn rejoin(
    broker: &Broker,
    failover: &Failover,
    link: &SlaveLink,
    client: &Client,
    log: &ElectedLog,
    dropped: &BTreeMap<String, u64>,
) -> Result<History, JoinError> {
    let store = &broker.store;
    if log.epoch < broker.role.grant().epoch {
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
        reset_log(broker, link, master.begin).map_err(disk("reset the log"))?;
        broker.archive.on_new_master(store);
        return Ok(master);
    };

    let differs = unverified_difference(broker, link, client, &own, common).await?;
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
    blocking(|| truncate_log(broker, link, to, undone_from, kind)).map_err(disk("truncate the log"))?;

    broker.archive.on_new_master(store);
    failover.truncated_bytes.fetch_add(own.end - to, Relaxed);
    Ok(master)
}

/// On the first join, compares the records that had no checksums at the last shutdown with the master's. Returns their
/// start offset if they differ.
async fn unverified_difference(
    broker: &Broker,
    link: &SlaveLink,
    client: &Client,
    own: &History,
    end: u64,
) -> Result<Option<u64>, JoinError> {
    let Some(from) = broker.store.opened().unverified.filter(|_| link.joins() == 0) else { return Ok(None) };

    let mut at = from;
    let end = end.min(broker.store.opened().end);
    while at < end {
        let remote = match repair::fetch(broker, client, at..end, &own.epochs).await {
            // The master cannot serve this range, so there is nothing to compare.
            Err(e) if e.response_code().is_some() => break,
            fetched => fetched?,
        };
        let local = blocking(|| broker.store.read_verified(at..at + remote.len() as u64));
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

/// Sets aside and truncates the log from `to`, or from the last intact offset before it. Blocks on disk I/O.
pub(crate) fn truncate_log(
    broker: &Broker,
    link: &SlaveLink,
    to: u64,
    undone_from: Option<u64>,
    kind: Kind,
) -> io::Result<()> {
    let store = &broker.store;
    let to = store.intact_end(to)?;
    let written = store.written();
    let loses_more = undone_from.is_some() || store.first_hole().is_some() || kind == Kind::Lost;
    if loses_more || link.applied.is_in_tables(to) || apply::changes_tables_from(broker, to) {
        link.applied.set_current(false);
    }

    store.set_aside(to, kind)?;
    let moved = store.truncate_undoing(to, undone_from.unwrap_or(u64::MAX)).map_err(io::Error::other)?;
    moved.iter().for_each(|queue| broker.suspended_pulls.wake_all(queue));
    if to == written {
        return Ok(());
    }

    // Rewind the applied position, or the new master's changes at the same offsets would be skipped.
    apply::apply_pending(broker, link)?;
    broker.persist_offsets()
}
