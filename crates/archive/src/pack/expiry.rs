//! Finds the classes of packs that neither a restore nor a consumer needs any longer.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use super::index::{self, INTERNAL, Topics};
use super::{HOUR_MS, packs_of};
use crate::entry::Snapshot;
use crate::host::Master;
use crate::inventory::Inventory;
use crate::snapshot::Tables;
use crate::writer::Writer;
use crate::{Error, Result};

/// For each pack and class, a topic that retained it at the last check. While it still does, the index is not read again.
pub type RetainingTopics = Mutex<BTreeMap<(String, u8), String>>;

/// Returns the classes of the packs before `oldest.begin` that no topic retained at that snapshot's time, or does now. So
/// a shorter retention or a deletion takes effect only once it is older than the window.
pub async fn expired_classes<M: Master>(
    writer: &Writer<'_, M>,
    oldest: &Snapshot,
    inventory: &Inventory<'_>,
) -> Result<Vec<(String, u8)>> {
    let (state, mut expired) = (writer.state(), Vec::new());
    let packs = packs_of(&state.timeline);
    let packs = &packs[..packs.partition_point(|pack| pack.to <= oldest.begin)];
    if packs.is_empty() {
        return Ok(expired);
    }
    let then = match Tables::read(&writer.group, oldest).await {
        // The classes expire when the window has reached the next snapshot.
        Err(Error::Damaged(_) | Error::Key(_)) => return Ok(expired),
        read => read?,
    };
    let now = writer.master.retention();
    let configured = then.topics.iter().map(|topic| topic.topic_name.as_str());
    let existing: BTreeSet<_> =
        configured.chain(then.next_offsets.iter().map(|(topic, ..)| topic.as_str())).collect();
    let (now_ms, snapshot_age_ms) =
        (writer.master.now_ms(), inventory.age_ms(&oldest.name).unwrap_or(i64::MAX));
    let (known, mut retaining) = (writer.retaining_topics.lock().clone(), BTreeMap::new());
    let mut stored_age_ms = inventory.age_ms(&oldest.name).unwrap_or(0);
    for pack in packs.iter().rev() {
        // Both the broker's clock and the storage's must agree that the pack is old. Without an index, its messages are
        // at least as old as what was uploaded after them.
        stored_age_ms = inventory.age_ms(&pack.name).unwrap_or(stored_age_ms);
        let age_now_ms = stored_age_ms.min(now_ms - pack.last_ms);
        let age_then_ms = stored_age_ms.saturating_sub(snapshot_age_ms).min(oldest.time_ms - pack.last_ms);
        // Readers round the retention up to the next full hour.
        let is_within = |age_ms: i64, hours: u32| age_ms <= (i64::from(hours) + 1) * HOUR_MS;
        let retains = |topic: &&String| {
            existing.contains(topic.as_str())
                && then.dropped.get(*topic).is_none_or(|end| *end < pack.to)
                && (is_within(age_then_ms, then.retention.of(topic))
                    || is_within(age_now_ms, now.of(topic))
                    || writer.master.holds_unread(topic))
        };
        let classes = pack.pack.iter().flat_map(|pack| &pack.classes);
        let keys: Vec<_> = classes.map(|class| (pack.name.clone(), class.class)).collect();
        let is_settled = |key: &(String, u8)| key.1 == INTERNAL || known.get(key).filter(retains).is_some();
        let mut topics = Topics::new();
        if !keys.iter().all(is_settled) {
            topics = match index::read_topics(&writer.group, pack).await {
                // Without the index, a class may have any topic.
                Err(Error::Damaged(_) | Error::Key(_)) => {
                    let all = BTreeSet::from_iter(existing.iter().map(|topic| (*topic).to_owned()));
                    keys.iter().filter(|key| key.1 != INTERNAL).map(|key| (key.1, all.clone())).collect()
                }
                read => read?,
            };
        }
        for key in keys {
            let candidates = topics.get(&key.1).into_iter().flatten().chain(known.get(&key));
            match candidates.filter(retains).max_by_key(|topic| now.of(topic)) {
                Some(topic) => drop(retaining.insert(key, topic.clone())),
                None => expired.push(key),
            }
        }
    }
    *writer.retaining_topics.lock() = retaining;
    Ok(expired)
}
