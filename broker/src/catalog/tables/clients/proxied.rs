//! Clients behind proxies, each registered under a synthetic connection id. Producers share the table of direct
//! producers and get transaction checks like them. Consumers have a separate table: otherwise pull consumers would
//! leave queues to them in a rebalance.

use std::collections::HashMap;
use std::time::Instant;

use protocol::bodies::proxied::{ProxiedClient, ProxiedClients};
use protocol::header::{language_byte, language_name};
use remoting::Peer;

use super::{Clients, Inner, Member, check_id};
use crate::base::budget::Reservation;
use crate::base::error::ResponseError;

/// Upper bound for a proxy's `maxClients`.
const MAX_PER_PROXY: usize = 100_000;
/// Memory for the clients of all proxies. Each proxy divides its own limits among users.
pub(super) const MAX_PROXIED_BYTES: usize = 1 << 30;

#[derive(Default)]
pub(super) struct Proxied {
    pub consumers: Inner,
    /// Synthetic connection id of each client id, per proxy connection.
    numbers: HashMap<u64, HashMap<String, u64>>,
    issued: u64,
}

impl Proxied {
    /// Returns the table of consumers, and a client's synthetic connection id at each proxy that has reported it.
    pub fn consumers_and_numbers_of(&mut self, client: &str) -> (&mut Inner, impl Iterator<Item = u64>) {
        let numbers = self.numbers.values().filter_map(move |of_proxy| of_proxy.get(client).copied());
        (&mut self.consumers, numbers)
    }
}

impl Clients {
    /// Applies the client joins and leaves that a proxy reports.
    ///
    /// # Errors
    /// The proxy has too many clients. Those within the limit stay registered.
    pub fn on_proxied(
        &self,
        peer: &Peer,
        changes: &ProxiedClients,
        now: Instant,
    ) -> Result<(), ResponseError> {
        let mut proxied = self.proxied.lock();
        let mut direct = self.inner.lock();
        let Proxied { consumers, numbers, issued } = &mut *proxied;
        let numbers = numbers.entry(peer.id).or_default();

        if *changes == ProxiedClients::default() {
            let producers = direct.producers.values_mut().flat_map(HashMap::values_mut);
            producers.filter(|member| member.peer == peer.id).for_each(|member| member.last_seen = now);
        }
        for number in changes.disconnected.iter().filter_map(|id| numbers.get(id)) {
            consumers.on_closed(*number, |_| false);
        }
        for number in changes.left.iter().filter_map(|id| numbers.remove(id)) {
            remove([consumers, &mut direct], number);
        }

        for ProxiedClient { connection, consumer, producer_groups } in &changes.joined {
            check_id(&connection.client_id)?;
            if let Some(number) = numbers.remove(&connection.client_id) {
                remove([consumers, &mut direct], number);
            }
            if numbers.len() >= MAX_PER_PROXY {
                let remark = format!("a proxy may have {MAX_PER_PROXY} clients; add proxies");
                return Err(ResponseError::busy(remark));
            }

            *issued += 1;
            let number = u64::MAX - *issued;
            numbers.insert(connection.client_id.clone(), number);
            let member = || Member {
                peer: peer.id,
                client_id: connection.client_id.clone(),
                addr: connection.client_addr.clone(),
                language: language_name(language_byte(&connection.language)),
                version: connection.version,
                mailbox: peer.mailbox.clone(),
                joined: now,
                last_seen: now,
                filters: Vec::new(),
                is_broadcasting: false,
                reservation: Reservation::default(),
            };

            for group in producer_groups {
                direct.register_producer(&self.proxied_budget, number, group, member())?;
            }
            if let Some(consumer) = consumer {
                consumers.register_consumer(&self.proxied_budget, number, consumer, false, member())?;
            }
        }
        Ok(())
    }

    /// Returns the consumer groups that have members behind a proxy.
    pub fn proxied_groups(&self) -> Vec<String> {
        self.proxied.lock().consumers.consumers.keys().cloned().collect()
    }

    pub(super) fn on_proxy_closed(&self, connection: u64) {
        let mut proxied = self.proxied.lock();
        for (_, number) in proxied.numbers.remove(&connection).into_iter().flatten() {
            proxied.consumers.on_closed(number, |_| false);
            self.inner.lock().remove(number, |_| false);
        }
    }

    /// Runs `read` on the tables of direct and proxied clients, in that order.
    pub(super) fn with_all<T>(&self, read: impl FnOnce([&Inner; 2]) -> T) -> T {
        let proxied = self.proxied.lock();
        read([&self.inner.lock(), &proxied.consumers])
    }
}

fn remove(tables: [&mut Inner; 2], number: u64) {
    tables.into_iter().for_each(|table| table.remove(number, |_| false));
}
