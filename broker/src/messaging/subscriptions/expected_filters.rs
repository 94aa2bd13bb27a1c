//! The filters of consumers that have yet to reach this broker. Without them, the first consumer of a group to arrive
//! would skip the messages of the others. See "Filters that differ" in docs/internals/consumer-groups.md.

use std::time::{Duration, Instant};

use protocol::bodies::read_history::Filter;

use crate::catalog::state::Catalog;
use crate::catalog::tables::readers::FilterText;

/// How long a remoting consumer may need to find a broker. It refreshes its routes every 30 s, and sends a heartbeat
/// every 30 s.
const DISCOVERY_TIME: Duration = Duration::from_secs(70);
/// How long a new master needs to hear from the proxies, which look for masters every second.
const REGISTRATION_TIME: Duration = Duration::from_secs(3);
const EVERYTHING: FilterText<'static> = FilterText { kind: "TAG", expression: "*" };

/// Expects the consumers of the groups whose members differed, according to the read histories.
pub fn expect_known(catalog: &Catalog) {
    for (key, filters) in catalog.offsets.subscriptions.current_filters() {
        expect(catalog, &key, &filters);
    }
}

/// Expects consumers that have started while the broker group had no master. Their filters may select anything.
pub fn expect_unknown(catalog: &Catalog) {
    for (key, _) in catalog.offsets.subscriptions.current_filters() {
        if let Some((topic, group)) = key.rsplit_once('@') {
            catalog.clients.expect_filter(group, topic, EVERYTHING, Instant::now() + REGISTRATION_TIME);
        }
    }
}

/// Expects the consumers of one group, if their filters differ. `key` is that of the group's offsets in the topic.
pub fn expect(catalog: &Catalog, key: &str, filters: &[Filter]) {
    let Some((topic, group)) = key.rsplit_once('@').filter(|_| filters.len() > 1) else { return };
    let until = Instant::now() + DISCOVERY_TIME;

    for Filter { kind, expression } in filters {
        let is_stored = !kind.is_empty();
        let text = if is_stored { FilterText { kind, expression } } else { EVERYTHING };
        catalog.clients.expect_filter(group, topic, text, until);
    }
}
