//! Filters a route for a client in one zone.

use std::collections::BTreeSet;

use protocol::bodies::route::{BrokerData, MASTER_ID, TopicRouteData};

/// Retains the groups in `zone`, those without a zone, as all of Gantry's are, and those without a master, whose slaves
/// serve all zones until the master returns.
pub fn keep_zone(route: &mut TopicRouteData, zone: &str) {
    let is_in_zone = |group: &BrokerData| {
        let same_zone = group.zone_name.as_deref().is_none_or(|name| name.eq_ignore_ascii_case(zone));
        same_zone || !group.broker_addrs.contains_key(&MASTER_ID)
    };
    let (kept, removed): (Vec<_>, Vec<_>) = route.broker_datas.drain(..).partition(is_in_zone);
    route.broker_datas = kept;

    let removed_names: BTreeSet<_> = removed.iter().map(|group| &group.broker_name).collect();
    route.queue_datas.retain(|queue| !removed_names.contains(&queue.broker_name));
    for addr in removed.iter().flat_map(|group| group.broker_addrs.values()) {
        route.filter_server_table.remove(addr);
    }
}
