//! Observes the fixed queue lists of ordered topics, and makes the changes that `planner::queue_lists` plans.
//!
//! | File | Purpose |
//! |---|---|
//! | `observe.rs` | the topics on the masters, and the lists in the routes |
//! | `readers.rs` | the readers that have not consumed the queues that keys leave |
//! | `change.rs` | the writes of a change, and the pause before those of a move |
//! | `retries.rs` | the delay after a pause that did not lead to a move |

pub(crate) mod change;
pub(crate) mod observe;
pub(crate) mod readers;
pub(crate) mod retries;

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, Connections};

use crate::Groups;
use crate::drain::{QueryError, open_all};

/// Connects to the masters of these broker groups.
async fn connect(
    connections: &Connections,
    groups: &Groups,
    indexes: BTreeSet<u32>,
) -> Result<BTreeMap<u32, Client>, QueryError> {
    let masters =
        indexes.iter().map(|index| groups.master_of(*index).cloned()).collect::<Result<Vec<_>, _>>()?;
    let clients = open_all(connections, &masters).await?;
    Ok(indexes.into_iter().zip(clients).collect())
}
