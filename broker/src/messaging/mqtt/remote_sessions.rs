//! Asks the home group how far persistent sessions have read this broker group's log. Sessions read only from disk, so a
//! log that starts from the archive must begin before that, and retention must keep the rest.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::time::{Duration, Instant};

use client::mqtt;
use futures::future::join_all;
use protocol::mqtt::{Backlog, ReadFrom};
use protocol::reasons::Holder;
use tokio::time::sleep;

use super::{MqttContext, Unread, backlog};
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::handover::Fact;
use crate::catalog::state::Catalog;
use crate::log::peers::{MASTERS_PER_ROUND, Peers};

/// Time between two rounds, per [`MASTERS_PER_ROUND`] masters that they ask. The home group looks at all its sessions for
/// each. An older result only keeps more of the log.
const INTERVAL: Duration = Duration::from_secs(10);
/// The same after a round that had no result.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// For how long a home group that the name servers no longer list counts as down, and not as removed.
const MAX_ABSENCE: Duration = Duration::from_secs(24 * 3600);

/// The first record that a session needs, and the entry of the backlog that leads to it.
struct First {
    physical: u64,
    entry: String,
    from: ReadFrom,
}

/// The broker group that last reported sessions.
struct Home {
    name: String,
    seen_at: Instant,
}

impl Home {
    /// Returns the home group that an earlier master has recorded. After a restart of the cluster, the name servers may
    /// not list it yet.
    fn load(catalog: &Catalog) -> Option<Home> {
        Some(Home { name: Fact::MqttHome.get(catalog)?, seen_at: Instant::now() })
    }

    fn save(catalog: &Catalog, home: Option<&Home>) {
        let recent = home.filter(|home| home.seen_at.elapsed() < MAX_ABSENCE);
        Fact::MqttHome.set(catalog, recent.map(|home| home.name.as_str()));
    }
}

/// Keeps the result current while this broker has an archive or segments that wait for their readers, until it is cancelled.
pub async fn run(context: &MqttContext, peers: &Peers) {
    *context.mqtt.remote_unread.lock() = Unread::Unknown;

    let mut home = Home::load(context);
    loop {
        let store = &context.store;
        let awaits_readers = store.keeps_unread() && store.segment_start(store.written()) > 0;
        let is_needed = context.live.load().archive.location.is_set() || awaits_readers;
        // A session that subscribes after this round starts there, or later.
        let end = context.store.readable_end();
        let groups = if is_needed { peers.groups(context).await } else { None };
        let periods = groups.as_ref().map_or(0, BTreeMap::len).div_ceil(MASTERS_PER_ROUND).max(1) as u32;
        let unread = match groups {
            Some(groups) => round(context, peers, groups, end, &mut home).await,
            None => None,
        };
        if awaits_readers {
            Home::save(context, home.as_ref());
        }

        let has_result = unread.is_some();
        *context.mqtt.remote_unread.lock() = unread.unwrap_or(Unread::Unknown);
        // While the disk needs space, each result lets it delete more.
        let is_urgent = awaits_readers && store.needs_space();
        sleep(periods * if has_result && !is_urgent { INTERVAL } else { RETRY_DELAY }).await;
    }
}

/// Asks all other masters. Returns `None` if one that may be the home group's does not respond.
async fn round(
    context: &MqttContext,
    peers: &Peers,
    groups: BTreeMap<String, Option<String>>,
    end: u64,
    home: &mut Option<Home>,
) -> Option<Unread> {
    if home
        .as_ref()
        .is_some_and(|home| !groups.contains_key(&home.name) && home.seen_at.elapsed() < MAX_ABSENCE)
    {
        return None;
    }
    if groups.is_empty() {
        return Some(Unread::Nothing);
    }

    let backlogs = join_all(groups.values().map(|master| ask(context, peers, master.as_deref()))).await;
    let mut firsts = Vec::new();
    for ((name, master), backlog) in groups.into_iter().zip(backlogs) {
        let backlog = backlog?;
        if !backlog.is_empty() {
            *home = Some(Home { name, seen_at: Instant::now() });
            firsts.extend(blocking(|| first_unread(context, backlog)).ok()?.zip(master));
        }
    }

    let Some((first, master)) = firsts.into_iter().min_by_key(|(first, _)| first.physical) else {
        return Some(Unread::From(end, Holder::Unknown));
    };
    // The name takes another look at all sessions, and the last segment stays anyway.
    let holds_segment = first.physical < context.store.segment_start(end);
    let holder = if holds_segment { ask_for_holder(context, peers, &master, &first).await } else { None };
    Some(Unread::From(first.physical.min(end), holder.unwrap_or(Holder::Unknown)))
}

async fn ask(context: &MqttContext, peers: &Peers, master: Option<&str>) -> Option<Backlog> {
    let client = peers.connect(master?).await?;
    mqtt::backlog(&client, &context.config.name, &context.mqtt.truncations.get()).await.ok()
}

async fn ask_for_holder(context: &MqttContext, peers: &Peers, master: &str, first: &First) -> Option<Holder> {
    let client = peers.connect(master).await?;
    let truncations = context.mqtt.truncations.get();
    let sessions =
        mqtt::slowest_sessions(&client, &context.config.name, &truncations, &first.entry).await.ok()?;

    let (_, session) = sessions.iter().find(|(from, _)| discriminant(from) == discriminant(&first.from))?;
    Some(Holder::MqttSession(session.into()))
}

/// Blocks on disk I/O.
fn first_unread(context: &MqttContext, backlog: Backlog) -> Result<Option<First>, ResponseError> {
    let mut firsts = Vec::new();
    for (entry, from) in backlog {
        let physical = backlog::first_record(&context.store, &entry, from)?;
        firsts.extend(physical.map(|physical| First { physical, entry, from }));
    }
    Ok(firsts.into_iter().min_by_key(|first| first.physical))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    use store::disk::memory::MemoryDisk;

    use crate::testing::broker;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_restarted_master_waits_for_a_home_group_that_is_not_listed_yet() {
        let dir = tempfile::tempdir().unwrap();
        let open = || broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let alone = async |context: &MqttContext| {
            let peers = Peers::new(context.client_options());
            round(context, &peers, BTreeMap::new(), 0, &mut Home::load(context)).await
        };

        let first = open();
        assert_eq!(alone(&first.mqtt_context).await, Some(Unread::Nothing));
        Home::save(&first, Some(&Home { name: "home".to_owned(), seen_at: Instant::now() }));
        first.persist_offsets().unwrap();
        drop(first);

        assert_eq!(alone(&open().mqtt_context).await, None);
    }
}
