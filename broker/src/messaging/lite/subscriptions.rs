//! The lite topic subscriptions of one group's clients. No I/O.

use std::collections::{BTreeSet, HashMap};

use protocol::bodies::lite::LiteAction;

use super::Name;
use crate::base::budget::shrink;

#[derive(Default)]
pub(super) struct Subscriptions {
    by_client: HashMap<Name, BTreeSet<Name>>,
    by_topic: HashMap<Name, Vec<Name>>,
    len: usize,
}

/// The effect of a request on the subscriptions.
#[derive(Debug, Default)]
pub(super) struct Change {
    pub added: Vec<Name>,
    pub removed: Vec<Name>,
    /// Other clients, each with the lite topic that it loses to this one.
    pub evicted: Vec<(Name, Name)>,
    /// Lite topics that the client tries to renew but another client holds exclusively.
    pub denied: Vec<Name>,
}

impl Change {
    /// Returns the net increase in subscriptions, or 0.
    pub fn growth(&self) -> usize {
        self.added.len().saturating_sub(self.removed.len() + self.evicted.len())
    }
}

impl Subscriptions {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn has(&self, client: &str, topic: &str) -> bool {
        self.by_client.get(client).is_some_and(|topics| topics.contains(topic))
    }

    pub fn of(&self, client: &str) -> impl Iterator<Item = &Name> {
        self.by_client.get(client).into_iter().flatten()
    }

    pub fn subscribers(&self, topic: &str) -> &[Name] {
        self.by_topic.get(topic).map_or(&[], Vec::as_slice)
    }

    /// Computes the change that a request causes. In an exclusive group only a new subscription evicts other clients:
    /// the periodic renewal of a client that missed its eviction must not take the lite topic back.
    pub fn decide(
        &self,
        client: &str,
        action: LiteAction,
        names: &BTreeSet<String>,
        exclusive: bool,
    ) -> Change {
        let named = names.iter().map(|name| Name::from(name.as_str()));
        let (existing, new): (Vec<Name>, Vec<Name>) = named.partition(|name| self.has(client, name));
        let competitors = |name: &Name| if exclusive { self.subscribers(name) } else { &[] };

        let mut change = Change::default();
        match action {
            LiteAction::PartialAdd => {
                for name in &new {
                    change
                        .evicted
                        .extend(competitors(name).iter().map(|other| (other.clone(), name.clone())));
                }
                change.added = new;
            }
            LiteAction::PartialRemove => change.removed = existing,
            LiteAction::CompleteAdd => {
                (change.added, change.denied) =
                    new.into_iter().partition(|name| competitors(name).is_empty());
                change.removed = self.of(client).filter(|name| !names.contains(&***name)).cloned().collect();
            }
            LiteAction::CompleteRemove => change.removed = self.of(client).cloned().collect(),
        }
        change
    }

    pub fn add(&mut self, client: &Name, topic: &Name) {
        if self.by_client.entry(client.clone()).or_default().insert(topic.clone()) {
            self.by_topic.entry(topic.clone()).or_insert_with(|| Vec::with_capacity(1)).push(client.clone());
            self.len += 1;
        }
    }

    pub fn remove(&mut self, client: &str, topic: &str) {
        let Some(topics) = self.by_client.get_mut(client) else { return };
        let Some(clients) = self.by_topic.get_mut(topic) else { return };

        self.len -= usize::from(topics.remove(topic));
        clients.retain(|other| &**other != client);

        if topics.is_empty() {
            self.by_client.remove(client);
            shrink(&mut self.by_client);
        }
        if clients.is_empty() {
            self.by_topic.remove(topic);
            shrink(&mut self.by_topic);
        }
    }
}
