//! Finds the slaves of a master that does not serve yet, and compares their logs with its own.

use std::collections::BTreeMap;
use std::time::Duration;

use client::replica::{self, LogBounds};
use client::{Client, Connections, namesrv};
use futures::future::join_all;
use tokio::time::timeout;

use super::decide::{Fit, SlaveLog};
use crate::base::clock::blocking;
use crate::cluster::repair;
use crate::log::replica::Replica;

/// A slave that has responded.
pub(super) struct Slave {
    /// Its broker id.
    pub id: i64,
    pub client: Client,
    /// Physical offset of the start of its log.
    pub begin: u64,
    pub log: SlaveLog,
}

/// Returns the registered slaves that respond within `limit`.
pub(super) async fn ask(replica: &Replica, connections: &Connections, limit: Duration) -> Vec<Slave> {
    let ask_one = |(id, address): (i64, String)| async move {
        let reach = async {
            let client = connections.to(&address).await.ok()?;
            let bounds = replica::log_bounds(&client).await.ok()?;
            Some((client, bounds))
        };
        let (client, bounds) = timeout(limit, reach).await.ok()??;

        let fit = compare(replica, &client, bounds).await;
        Some(Slave { id, client, begin: bounds.begin, log: SlaveLog { end: bounds.end, fit } })
    };

    let addresses = registered(replica, connections, limit).await;
    join_all(addresses.into_iter().map(ask_one)).await.into_iter().flatten().collect()
}

/// Returns the addresses of the slaves by broker id. A name server that has just started may not know them, so all are
/// asked.
async fn registered(replica: &Replica, connections: &Connections, limit: Duration) -> BTreeMap<i64, String> {
    let ask_one = |name_server: String| async move {
        let info = async { namesrv::cluster_info(&connections.to(&name_server).await.ok()?).await.ok() };
        let group = timeout(limit, info).await.ok()??.broker_addr_table.remove(&replica.config.name)?;
        (group.cluster == replica.config.cluster).then_some(group.broker_addrs)
    };

    let name_servers = replica.live.load().name_servers.clone();
    let members = join_all(name_servers.into_iter().map(ask_one)).await.into_iter().flatten().flatten();
    members.filter(|(id, _)| *id > 0).collect()
}

/// Compares the master's last record with the slave's bytes at that offset. A record includes its offset and its store
/// time, so two histories do not share one.
async fn compare(replica: &Replica, slave: &Client, bounds: LogBounds) -> Fit {
    let store = &replica.store;
    if store.is_empty_log() || bounds.end <= store.written() {
        return Fit::Continues;
    }
    if bounds.begin > store.written() {
        return Fit::Gap;
    }

    let Ok(last) = blocking(|| store.last_record()) else { return Fit::Unreadable };
    // Like a joining slave, trust a log that no longer has that record.
    let Some((at, record)) = last.filter(|(at, _)| *at >= bounds.begin) else { return Fit::Continues };

    let own = &record[..record.len().min(repair::MAX_RANGE as usize)];
    match repair::fetch(replica, slave, at..at + own.len() as u64, &[]).await {
        Ok(bytes) if bytes == own => Fit::Continues,
        Ok(bytes) if !own.starts_with(&bytes) => Fit::Diverged,
        _ => Fit::Unreadable,
    }
}
