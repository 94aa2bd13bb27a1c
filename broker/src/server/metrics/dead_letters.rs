//! Counts new dead letters by group and original topic. It reads them from the log, because the broker, proxies and
//! clients all store dead letters, each in its own way.

use std::collections::{BTreeMap, HashMap};

use protocol::names::DLQ_PREFIX;
use protocol::properties::{self, names};
use store::Queue;

use crate::catalog::state::Catalog;
use crate::log::cursor::with_record;

/// Maximum records that one measurement reads per queue. With more new ones, each also stands for those after it.
const MAX_READS: u64 = 64;

/// The dead letters since the first measurement.
#[derive(Default)]
pub(super) struct DeadLetters {
    /// By group and topic. The topic is empty if it is unknown.
    pub counts: BTreeMap<(String, String), u64>,
    /// The counted end of each dead-letter queue, by its uid.
    ends: HashMap<u64, u64>,
}

impl DeadLetters {
    /// Adds the dead letters that were stored since `previous`. Blocks on disk I/O.
    pub fn measure(catalog: &Catalog, previous: Option<&DeadLetters>) -> DeadLetters {
        let mut counts = previous.map(|all| all.counts.clone()).unwrap_or_default();
        let mut ends = HashMap::new();

        for (name, _) in catalog.store.topics() {
            let Some(group) = name.strip_prefix(DLQ_PREFIX) else { continue };
            for queue in catalog.store.queues_of(&name) {
                let end = queue.next();
                let from = previous.map_or(end, |all| all.ends.get(&queue.uid).copied().unwrap_or(0));
                let step = end.saturating_sub(from).div_ceil(MAX_READS).max(1);
                for offset in (from..end).step_by(step as usize) {
                    let topic = original_topic(catalog, &queue, offset, group).unwrap_or_default();
                    *counts.entry((group.to_owned(), topic)).or_default() += step.min(end - offset);
                }
                ends.insert(queue.uid, end);
            }
        }

        counts.retain(|(group, topic), _| {
            catalog.groups.get(group).is_some() && (topic.is_empty() || catalog.topics.get(topic).is_some())
        });
        DeadLetters { counts, ends }
    }
}

fn original_topic(catalog: &Catalog, queue: &Queue, offset: u64, group: &str) -> Option<String> {
    let named = with_record(&catalog.store, queue, offset, |record| {
        Ok(properties::get(record.properties, names::RETRY_TOPIC).unwrap_or_default().to_owned())
    });
    let named = named.ok()??;
    let topic = protocol::pop::origin(&named, group).unwrap_or(&named);
    catalog.topics.get(topic).map(|_| topic.to_owned())
}
