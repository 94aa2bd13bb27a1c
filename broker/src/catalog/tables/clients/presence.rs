//! CLIENT_PRESENCE (19041): combines what the proxies observe of their clients. The broker draws no conclusions from it.
//! The table is only in memory, because the proxies fill it again after a restart.

use std::collections::HashMap;
use std::time::Instant;

use protocol::bodies::presence::{ClientPresence, Presence};
use tracing::warn;

use super::MAX_CLIENT_ID;

/// Maximum number of clients of all proxies together.
const MAX_CLIENTS: usize = 1_000_000;
/// How long a client is retained after a proxy last named it, and the interval between purges.
const RETENTION_MS: i64 = 120_000;

/// The presence of each gRPC client.
#[derive(Default)]
pub struct PresenceTable {
    /// The origin of all times in the table.
    epoch: Option<Instant>,
    purged_ms: i64,
    clients: HashMap<String, Entry>,
}

#[derive(Default)]
struct Entry {
    presence: Presence,
    named_ms: i64,
}

impl PresenceTable {
    /// Merges a proxy's report into the table, and returns the result for the clients that it names.
    pub fn exchange(&mut self, mut report: ClientPresence, now: Instant) -> ClientPresence {
        let now_ms = (now - *self.epoch.get_or_insert(now)).as_millis() as i64;
        if now_ms - self.purged_ms >= RETENTION_MS {
            self.purge(now_ms);
        }

        for (client, presence) in report.clients.iter_mut().filter(|(id, _)| id.len() <= MAX_CLIENT_ID) {
            if self.clients.len() < MAX_CLIENTS || self.clients.contains_key(client) {
                let entry = self.clients.entry(client.clone()).or_default();
                entry.presence.merge(presence.shifted(now_ms));
                entry.named_ms = now_ms;
                *presence = entry.presence.shifted(-now_ms);
            }
        }
        report
    }

    fn purge(&mut self, now_ms: i64) {
        if self.clients.len() >= MAX_CLIENTS {
            warn!(
                "the proxies report more than {MAX_CLIENTS} gRPC clients, so slow consumers may get duplicates; \
                 look for an application that creates a client per request"
            );
        }

        self.clients.retain(|_, entry| now_ms - entry.named_ms < RETENTION_MS);
        self.purged_ms = now_ms;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn reports_are_combined_and_expire_when_no_proxy_names_the_client() {
        let (mut table, start) = (PresenceTable::default(), Instant::now());
        let mut exchange = |at_ms, seen_ms, registered_ms| {
            let clients = [("c".into(), Presence { seen_ms, registered_ms, ..Presence::default() })].into();
            let now = start + Duration::from_millis(at_ms);
            let merged = table.exchange(ClientPresence { clients }, now).clients["c"];
            (merged.seen_ms, merged.registered_ms)
        };
        assert_eq!(exchange(0, Some(-5), Some(-7)), (Some(-5), Some(-7)));
        assert_eq!(exchange(100, Some(-200), None), (Some(-105), Some(-107)));
        assert_eq!(exchange(200, Some(0), None), (Some(0), Some(-207)));
        assert_eq!(exchange(200 + RETENTION_MS as u64, None, None), (None, None));
    }
}
