//! Controller mode (`enableControllerMode`), in which controllers elect the master of the broker group.
//!
//! - `failover`: the state shared with the rest of the broker; `monitor`: keeps its [`ReplicaState`] up to date
//! - `controllers`: finds the controller leader; `report`: sends it heartbeats and applies its responses
//! - without I/O, and shared with the simulation: [`exchange`]: the requests to the controllers and what follows from
//!   the responses; [`standing`]: whether the member can do its work; [`decide`]: its target role
//! - `promotion`: starts a master's epoch; `handover`: planned switchover; `retirement`: graceful shutdown

mod controllers;
pub mod decide;
pub mod exchange;
pub mod failover;
mod handover;
mod monitor;
pub(super) mod promotion;
mod report;
mod retirement;
pub mod standing;

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use daemon::tasks::Tasks;
use store::retention::Keep;

pub use decide::history;
pub use failover::{Failover, ReplicaState, Route};
pub use retirement::retire;

use crate::broker::Broker;

/// Prepares the store for the configured replication mode before anything is served. May block on disk I/O.
///
/// # Errors
/// Disk I/O failed, or a store that has had elected masters is configured for a fixed mode.
pub fn prepare(broker: &Broker) -> io::Result<()> {
    record_run(broker)?;
    broker.may_lack_tail.store(broker.store.is_unclean(), Ordering::SeqCst);
    Ok(())
}

fn record_run(broker: &Broker) -> io::Result<()> {
    if broker.failover.is_some() {
        // The log's tail may still be truncated, so confirm nothing until a master does.
        confirm(broker, 0);
        broker.store.set_keep(Keep::From(0));
        return broker.record_flush_mode(broker.live.load().flush);
    }

    match broker.store.epochs().promised {
        0 => {
            // A master must start even on a full disk.
            if let Err(e) = broker.record_flush_mode(broker.live.load().flush) {
                tracing::warn!(
                    "write doubt.json: {e}; running consumers may skip messages after the next power loss"
                );
            }
            Ok(())
        }
        epoch => Err(io::Error::other(format!(
            "it belongs to a group with elected masters (epoch {epoch}); set enableControllerMode=true, or, to go back to a fixed master, remove epochs.json from the stores of all members while their logs are equal"
        ))),
    }
}

/// Starts the tasks that communicate with the controllers. They stop when the returned set is dropped.
pub fn start(broker: &Arc<Broker>) -> Tasks {
    let mut tasks = Tasks::default();
    if let Some(failover) = &broker.failover {
        tasks.spawn("controller-reports", report::run(broker.clone(), failover.clone()));
        tasks.spawn("replica-monitor", monitor::run(broker.clone(), failover.clone()));
    }
    tasks
}

/// Lets consumers read up to a physical offset.
pub(super) fn confirm(broker: &Broker, to: u64) {
    broker.store.confirm(to, &mut |queue, tags_code| match tags_code {
        Some(tags_code) => broker.suspended_pulls.wake(queue, tags_code),
        None => broker.suspended_pulls.wake_all(queue),
    });
}
