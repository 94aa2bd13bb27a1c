//! Rewrites a route so that `rocketmq-client-go` orders a topic's queues as Java does. It does not decode `orderTopicConf`.
//!
//! | The client | Therefore the route has |
//! |---|---|
//! | concatenates the write queues of `queueDatas` | one entry for each run of the list |
//! | concatenates their read queues | a group's read queues in only one entry |
//! | permutes the entries each time it builds a list | the entries with write queues at positions that this leaves unchanged |
//! | compares routes without their order | the revision in the entries that fill the other positions |
//! | skips a group without broker 0 | an additional entry in `brokerDatas` |
//!
//! The permutation is an in-place sort whose comparison looks only at the indexes, so it depends on the number of entries
//! and on the Go release. Up to 12 entries are reversed. After each change of the route, the client does this twice for
//! each producer. A single producer thus ends with the route's order, but uses the reverse for a moment.

use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::route::{BrokerData, MASTER_ID, QueueData, TopicRouteData};
use protocol::bodies::topic_config::perm;
use queue_list::{MAX_GO_ENTRIES, QueueList};

use super::ServedList;
use super::queue_lists::is_writable;

/// A number of entries, and positions among them that the sort of Go 1.19 to 1.26 does not move. That of Go 1.18 keeps
/// their order when it runs twice. `tests/compat/languages.rs` checks them with the installed release.
struct Padding {
    length: usize,
    stable: &'static [usize],
}

const PADDINGS: [Padding; 2] = [
    Padding { length: 65, stable: &[2, 3, 4, 6, 7, 8, 9, 16, 20, 22, 24, 37, 39, 41, 42, 45, 48, 49] },
    Padding {
        length: 127,
        stable: &[
            2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 16, 17, 18, 19, 20, 21, 22, 23, 33, 34, 35, 36, 37, 41,
            44, 51, 52, 53, 61, 63, 71, 72, 73, 76, 78, 80, 81, 82, 83, 84, 85, 86, 88, 89, 91, 94, 96, 99,
            102, 103, 104, 105, 109, 111,
        ],
    },
];

const _: () = assert!(PADDINGS[1].stable.len() == MAX_GO_ENTRIES);

/// Broker 0 of a group that is down. It has no port, so connecting fails without a lookup or a packet.
const NO_ADDRESS: &str = "broker-group-is-down";

/// A consumer asks a random entry of `brokerDatas` for the members of its group, and skips the rebalance if that fails.
/// While a group is down, the others are repeated up to this many entries.
const MIN_REACHABLE_ENTRIES: usize = 64;

/// Rewrites a route to which its list, if any, has been [applied](ServedList::apply_to). A topic without a list is padded
/// too, or the keys of its first messages would move when it gets one.
pub fn rewrite(route: &mut TopicRouteData, served: Option<&ServedList>) {
    if let Some(ServedList { list, .. }) = served {
        route.queue_datas = entries(route, list);
        add_masters(&mut route.broker_datas, list);
    }

    let revision = served.map_or(0, |served| served.revision);
    if let Some(padded) = padded(&route.queue_datas, revision) {
        route.queue_datas = padded;
    }
}

/// Returns an entry for each run, and then one for each other group that has read queues.
fn entries(route: &TopicRouteData, list: &QueueList) -> Vec<QueueData> {
    let mut unused = BTreeMap::from_iter(route.queue_datas.iter().map(|it| (&*it.broker_name, it.clone())));
    let perm = if is_writable(route) { perm::WRITE } else { 0 };

    let mut entries = Vec::new();
    for run in list.runs() {
        let write_only = || QueueData { broker_name: run.group.clone(), perm, ..QueueData::default() };
        let entry = unused.remove(&*run.group).unwrap_or_else(write_only);
        entries.push(QueueData { write_queue_nums: run.queues as i32, ..entry });
    }
    entries.extend(unused.into_values().filter(|queues| queues.read_queue_nums > 0));
    entries
}

/// Returns `None` if the entries need no padding, or none fits them. Consumers sort their queues, so an entry without write
/// queues can have any position.
fn padded(entries: &[QueueData], revision: u32) -> Option<Vec<QueueData>> {
    let (ordered, others): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.write_queue_nums > 0);
    let runs = ordered.iter().map(|entry| (&entry.broker_name, entry.write_queue_nums));
    if runs.clone().min() == runs.max() {
        return None;
    }

    let padding =
        PADDINGS.iter().find(|it| ordered.len() <= it.stable.len() && entries.len() <= it.length)?;
    let (stable, _) = padding.stable.split_at(ordered.len());
    let free = (0..padding.length).filter(|position| !stable.contains(position));

    let filler = QueueData { broker_name: format!("padding-{revision}"), ..QueueData::default() };
    let mut padded = vec![filler; padding.length];
    for (position, entry) in stable.iter().copied().zip(ordered).chain(free.zip(others)) {
        padded[position] = entry.clone();
    }
    Some(padded)
}

/// Puts an entry with a broker 0 in front for each listed group that has none. The client builds its list from the first
/// entry of a name, but takes addresses from the last. So sends fail at once, and consumers still know slaves as slaves.
fn add_masters(groups: &mut Vec<BrokerData>, list: &QueueList) {
    let mut down: BTreeSet<&str> = list.groups();
    let mut added = Vec::new();
    for group in groups.iter() {
        let is_listed = down.remove(&*group.broker_name);
        if is_listed && !group.broker_addrs.contains_key(&MASTER_ID) {
            added.extend(
                group.broker_addrs.values().next().map(|slave| with_master(&group.broker_name, slave)),
            );
        }
    }

    if !down.is_empty() {
        added.extend(down.into_iter().map(|name| with_master(name, NO_ADDRESS)));
        added.extend(groups.iter().cycle().take(MIN_REACHABLE_ENTRIES.saturating_sub(groups.len())).cloned());
    }
    groups.splice(..0, added);
}

fn with_master(name: &str, addr: &str) -> BrokerData {
    let broker_addrs = BTreeMap::from([(MASTER_ID, addr.to_owned())]);
    BrokerData { broker_addrs, broker_name: name.to_owned(), ..BrokerData::default() }
}
