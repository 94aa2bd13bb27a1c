//! Sends the master the offsets that clients committed on this slave while the master was unavailable.

use std::collections::BTreeMap;

use client::broker::{self, Queue};
use client::{Client, RequestError, replica};
use futures::future::try_join_all;
use tracing::debug;

use crate::base::offsets::{Queues, key};
use crate::catalog::replay;
use crate::catalog::state::Catalog;
use crate::log::role::link::SlaveLink;

/// Maximum number of offsets that are queried at once.
const MAX_QUERIES: usize = 64;

/// An offset to send to the master.
#[derive(Debug, PartialEq, Eq)]
struct Push<'a> {
    topic: &'a str,
    group: &'a str,
    queue: i32,
    offset: i64,
}

/// Settles the local commits of a slave whose other offsets are current: the later of its offset and the master's wins on
/// both. It must run on the task that applies the log.
///
/// # Errors
/// The master did not respond. It is safe to repeat the call.
pub(crate) async fn settle(catalog: &Catalog, link: &SlaveLink, client: &Client) -> Result<(), RequestError> {
    let local = link.local_offsets.all();
    let master_offsets = query(client, &local).await?;
    // They may point past this slave's log, which another master may continue with other messages.
    link.applied.on_fetched(replica::log_bounds(client).await?.end);
    push(catalog, client, &local, &master_offsets).await?;

    for (key, mut queues) in master_offsets {
        let (topic, group) = key.rsplit_once('@').expect("the key was joined from both");
        // An offset that the log has brought meanwhile may be newer than the response.
        queues
            .retain(|queue, _| catalog.offsets.get(group, topic, *queue) == local[&key].get(queue).copied());
        replay::put_offsets(catalog, &key, &queues);
    }
    link.local_offsets.forget(&local);
    Ok(())
}

/// Returns the master's offsets in the queues of the local commits.
async fn query(
    client: &Client,
    local: &BTreeMap<String, Queues>,
) -> Result<BTreeMap<String, Queues>, RequestError> {
    let mut found: BTreeMap<String, Queues> = BTreeMap::new();
    for commits in decide_pushes(local, &BTreeMap::new()).chunks(MAX_QUERIES) {
        let mut queries = Vec::new();
        for commit in commits {
            let queue = Queue { topic: commit.topic, id: commit.queue };
            queries.push(broker::consumer_offset(client, commit.group, queue));
        }

        for (commit, offset) in commits.iter().zip(try_join_all(queries).await?) {
            if let Some(offset) = offset {
                found.entry(key(commit.topic, commit.group)).or_default().insert(commit.queue, offset);
            }
        }
    }
    Ok(found)
}

/// Sends the offsets that are ahead of the master's. With a fixed (not elected) master, waits for each response.
///
/// # Errors
/// The master did not respond. It is safe to send all offsets again.
pub(super) async fn push(
    catalog: &Catalog,
    client: &Client,
    local: &BTreeMap<String, Queues>,
    master_offsets: &BTreeMap<String, Queues>,
) -> Result<(), RequestError> {
    for push in decide_pushes(local, master_offsets) {
        let queue = Queue { topic: push.topic, id: push.queue };
        let pushed = match catalog.failover {
            Some(_) => replica::push_offset_oneway(client, push.group, queue, push.offset),
            None => replica::push_offset(client, push.group, queue, push.offset).await,
        };
        match pushed {
            Ok(()) => {}
            // The topic or group was deleted, so the offset is obsolete.
            Err(e @ RequestError::Rejected { .. }) => debug!(?push, "the master rejected the offset: {e}"),
            Err(e) => return Err(e),
        }
    }
    Ok(())
}

/// Selects the offsets that are ahead of the master's. A lower local offset was superseded by a later commit or a reset
/// on the master.
fn decide_pushes<'a>(
    local: &'a BTreeMap<String, Queues>,
    master_offsets: &BTreeMap<String, Queues>,
) -> Vec<Push<'a>> {
    let mut pushes = Vec::new();
    for (key, queues) in local {
        let Some((topic, group)) = key.rsplit_once('@') else { continue };
        let has = |queue: &i32| master_offsets.get(key).and_then(|remote| remote.get(queue)).copied();
        let larger =
            queues.iter().filter(|(queue, offset)| has(queue).is_none_or(|remote| remote < **offset));
        pushes.extend(larger.map(|(queue, offset)| Push { topic, group, queue: *queue, offset: *offset }));
    }
    pushes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_larger_offsets_go_to_the_master() {
        let table = |key: &str, queues: &[(i32, i64)]| {
            BTreeMap::from([(key.to_owned(), queues.iter().copied().collect::<Queues>())])
        };
        let local = table("%RETRY%G@G", &[(0, 5), (1, 5), (2, 5), (3, 5)]);
        let master_offsets = table("%RETRY%G@G", &[(0, 4), (1, 5), (2, 6)]);
        let push = |queue| Push { topic: "%RETRY%G", group: "G", queue, offset: 5 };
        assert_eq!(decide_pushes(&local, &master_offsets), [push(0), push(3)]);
        assert_eq!(decide_pushes(&local, &BTreeMap::new()).len(), 4);
    }
}
