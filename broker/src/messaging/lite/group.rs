//! In-memory state of a group that consumes lite topics: clients, inboxes, in-flight messages and suspended pops. Does
//! not access the store.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use remoting::Mailbox;

use super::Name;
use super::subscriptions::Subscriptions;
use crate::base::budget::{Reservation, shrink};
use crate::base::share::Holder;
use crate::base::tenant::Tenant;
use crate::base::wake::WakeHandle;
use crate::messaging::pop_state::queue_state::QueueState;

/// Key of the single inbox that all clients of a wildcard group share.
const ALL_CLIENTS: &str = "*";

#[derive(Default)]
pub(super) struct Groups {
    pub by_name: BTreeMap<String, Group>,
}

#[derive(Default)]
pub(super) struct Group {
    pub binding: Binding,
    pub clients: HashMap<Name, Client>,
    pub subscriptions: Subscriptions,
    /// POP state of each lite topic that has messages in flight.
    pub queue_states: HashMap<Name, QueueState>,
    /// Keyed by client id.
    inboxes: HashMap<Name, Inbox>,
    /// Covers the inbox of a wildcard group, which no number of subscriptions bounds.
    pub wildcard_memory: Reservation,
    /// All clients and subscriptions count against the user that last subscribed.
    pub holder: Holder,
}

/// The attributes of a group that its subscriptions depend on.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Binding {
    pub parent: String,
    pub exclusive: bool,
    pub wildcard: bool,
}

#[derive(Default)]
pub(super) struct Client {
    /// Mailbox of the connection on which the client last subscribed.
    pub mailbox: Arc<Mailbox>,
    pub tenant: Option<Tenant>,
    /// Times of the last subscription, pop and delivery, in ms since the Unix epoch.
    pub renewed_ms: i64,
    pub popped_ms: i64,
    pub consumed_ms: i64,
}

#[derive(Default)]
pub(super) struct Inbox {
    /// Subscribed lite topics that may have unacknowledged messages; a pop removes those that have none.
    pub pending: BTreeSet<Name>,
    /// The lite topic that was served last.
    pub last: Name,
    /// Suspended pops, by connection and token.
    pub suspended: BTreeMap<(u64, u64), WakeHandle>,
}

impl Binding {
    pub fn of(config: &SubscriptionGroupConfig) -> Binding {
        Binding {
            parent: config.lite_parent().unwrap_or_default().to_owned(),
            exclusive: config.attributes.get("lite.sub.model").is_some_and(|model| model == "Exclusive"),
            wildcard: config.attributes.contains_key("lite.sub.wildcard"),
        }
    }
}

impl Groups {
    /// Returns a group's state, creating it if needed. A changed binding resets it.
    pub fn get(&mut self, config: &SubscriptionGroupConfig) -> &mut Group {
        let group = self.by_name.entry(config.group_name.clone()).or_default();
        let binding = Binding::of(config);
        if group.binding != binding {
            *group = Group { binding, ..Group::default() };
        }
        group
    }

    pub fn of_parent(&mut self, parent: &str) -> impl Iterator<Item = &mut Group> {
        self.by_name.values_mut().filter(move |group| group.binding.parent == parent)
    }

    pub fn sum(&self, count: impl Fn(&Group) -> usize) -> usize {
        self.by_name.values().map(count).sum()
    }
}

impl Group {
    pub fn is_subscribed(&self, client: &str, topic: &str) -> bool {
        if self.binding.wildcard {
            self.clients.contains_key(client)
        } else {
            self.subscriptions.has(client, topic)
        }
    }

    pub fn subscribers(&self, topic: &str) -> Vec<Name> {
        if self.binding.wildcard && !self.clients.is_empty() {
            vec![ALL_CLIENTS.into()]
        } else {
            self.subscriptions.subscribers(topic).to_vec()
        }
    }

    /// Returns the inbox of a client, even before it has subscribed: its pops may come first.
    pub fn inbox(&mut self, client: &str) -> &mut Inbox {
        self.inboxes.entry(self.inbox_name(client).into()).or_default()
    }

    /// Returns the pending lite topics of a client, starting after the one that was served last.
    pub fn round_robin(&self, client: &str) -> impl Iterator<Item = &Name> {
        self.inboxes.get(self.inbox_name(client)).into_iter().flat_map(|Inbox { pending, last, .. }| {
            let after = pending.range::<Name, _>((Excluded(last), Unbounded));
            after.chain(pending.range::<Name, _>((Unbounded, Included(last))))
        })
    }

    /// Notifies the subscribers that a lite topic may have messages to pop.
    pub fn on_available(&mut self, topic: &str) {
        for client in self.subscribers(topic) {
            self.inboxes.entry(client).or_default().add(topic.into());
        }
    }

    pub fn on_ended(&mut self, topic: &str) {
        self.queue_states.remove(topic);
        for client in self.subscribers(topic) {
            self.inbox(&client).pending.remove(topic);
        }
    }

    /// Removes a subscription. Its messages stay in flight, or the next subscriber would break their order.
    pub fn unsubscribe(&mut self, client: &str, topic: &str) {
        self.subscriptions.remove(client, topic);
        self.inbox(client).pending.remove(topic);
    }

    /// Removes a suspended pop.
    pub fn unregister(&mut self, client: &str, pop: &WakeHandle) {
        self.inbox(client).suspended.remove(&pop.key());
        self.remove_unused_inbox(client);
    }

    /// Removes an empty inbox unless its client is registered. Any client id can have one, so it cannot wait for a sweep.
    pub fn remove_unused_inbox(&mut self, client: &str) {
        let is_empty = |inbox: &Inbox| inbox.pending.is_empty() && inbox.suspended.is_empty();
        if !self.clients.contains_key(client) && self.inboxes.get(client).is_some_and(is_empty) {
            self.inboxes.remove(client);
        }
    }

    /// Removes the matching clients with their subscriptions.
    pub fn remove_clients(&mut self, matches: impl Fn(&Client) -> bool) {
        let removed: Vec<_> = self.clients.extract_if(|_, client| matches(client)).collect();
        for (client, _) in removed {
            let topics: Vec<Name> = self.subscriptions.of(&client).cloned().collect();
            topics.iter().for_each(|topic| self.unsubscribe(&client, topic));
        }

        let has_clients = !self.clients.is_empty();
        self.inboxes
            .retain(|_, inbox| (has_clients && !inbox.pending.is_empty()) || !inbox.suspended.is_empty());
        if self.inboxes.is_empty() {
            self.wildcard_memory = Reservation::default();
        }

        shrink(&mut self.clients);
        shrink(&mut self.inboxes);
    }

    pub fn wake_all(&mut self) {
        self.inboxes.values_mut().for_each(Inbox::wake);
    }

    fn inbox_name<'a>(&self, client: &'a str) -> &'a str {
        if self.binding.wildcard { ALL_CLIENTS } else { client }
    }
}

impl Inbox {
    pub fn add(&mut self, topic: Name) {
        self.pending.insert(topic);
        self.wake();
    }

    pub fn wake(&mut self) {
        std::mem::take(&mut self.suspended).values().for_each(WakeHandle::wake);
    }
}

impl Drop for Inbox {
    /// Wakes suspended pops when the group is removed or the role generation ends.
    fn drop(&mut self) {
        self.wake();
    }
}
