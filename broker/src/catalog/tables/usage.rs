//! The size of a stored table, and the part of it that each tenant has added. That attribution is only in memory: after a
//! restart or a failover, existing entries count towards the limits but towards no tenant's share.

use std::collections::{BTreeMap, HashMap};

use parking_lot::Mutex;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use remoting::Caller;

use crate::base::tenant::Tenant;

/// Approximate memory that a string in a collection takes beside its text.
const STRING_BYTES: usize = 40;

/// What entries of a table use of each limit. The default is the size of no entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Size {
    /// Number of entries.
    pub entries: usize,
    /// Queues of topics.
    pub queues: usize,
    /// Estimated memory of the settings that have a variable length.
    pub bytes: usize,
}

/// The usage of one table.
#[derive(Default)]
pub struct Usage(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    total: Size,
    held: HashMap<Caller, Size>,
    /// The entries that tenants have created or changed, by name.
    charged: HashMap<String, (Caller, Size)>,
}

impl Size {
    /// Returns the size of a topic.
    pub fn of_topic(topic: &TopicConfig) -> Size {
        let queues = topic.read_queue_nums.max(topic.write_queue_nums).max(0) as usize;
        Size { entries: 1, queues, bytes: attribute_bytes(&topic.attributes) }
    }

    /// Returns the size of a group.
    pub fn of_group(group: &SubscriptionGroupConfig) -> Size {
        let subscriptions = group.subscription_data_set.iter().flatten();
        let texts = subscriptions.flat_map(|data| [&data.topic, &data.expression, &data.expression_type]);
        let delays = group.group_retry_policy.customized_retry_policy.as_ref();
        let bytes = attribute_bytes(&group.attributes)
            + string_bytes(texts.chain(&group.forbidden_topics))
            + delays.map_or(0, |delays| size_of_val(&delays.next[..]));
        Size { entries: 1, queues: 0, bytes }
    }

    /// Returns the sum of two sizes.
    pub fn plus(self, other: Size) -> Size {
        self.combine(other, usize::saturating_add)
    }

    /// Returns by how much each part exceeds that of `other`.
    pub fn minus(self, other: Size) -> Size {
        self.combine(other, usize::saturating_sub)
    }

    fn combine(self, other: Size, f: fn(usize, usize) -> usize) -> Size {
        Size {
            entries: f(self.entries, other.entries),
            queues: f(self.queues, other.queues),
            bytes: f(self.bytes, other.bytes),
        }
    }
}

impl Usage {
    /// Starts with the entries that were loaded.
    pub fn new(entries: impl Iterator<Item = Size>) -> Usage {
        Usage(Mutex::new(Inner { total: entries.fold(Size::default(), Size::plus), ..Inner::default() }))
    }

    /// Returns the size of the table.
    pub fn total(&self) -> Size {
        self.0.lock().total
    }

    /// Returns what the current tenant holds, if there is one.
    pub fn held(&self) -> Option<Size> {
        Tenant::current().map(|tenant| self.0.lock().held.get(&tenant.holder).copied().unwrap_or_default())
    }

    /// Records that an entry was added, changed or removed, and charges it to the current tenant.
    pub fn replace(&self, name: &str, mut old: Size, mut new: Size) {
        let Inner { total, held, charged } = &mut *self.0.lock();
        let mut holder = Tenant::current().map(|tenant| tenant.holder);
        if let Some((previous, size)) = charged.remove(name) {
            let rest = held.remove(&previous).unwrap_or_default().minus(size);
            held.extend((rest.entries > 0).then(|| (previous.clone(), rest)));
            old = size;
            holder = holder.or(Some(previous));
        }

        if let Some(holder) = holder.filter(|_| new.entries > 0) {
            // The store keeps the queues of a topic that shrinks.
            new.queues = new.queues.max(old.queues);
            held.entry(holder.clone()).and_modify(|size| *size = size.plus(new)).or_insert(new);
            charged.insert(name.to_owned(), (holder, new));
        }

        *total = total.minus(old).plus(new);
    }
}

/// Estimates the memory of strings in a collection.
pub fn string_bytes<'a>(texts: impl IntoIterator<Item = &'a String>) -> usize {
    texts.into_iter().map(|text| STRING_BYTES + text.len()).sum()
}

fn attribute_bytes(attributes: &BTreeMap<String, String>) -> usize {
    string_bytes(attributes.keys().chain(attributes.values()))
}
