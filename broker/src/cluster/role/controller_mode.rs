//! Controller mode (`enableControllerMode`), in which controllers elect the master of the broker group.
//!
//! - `monitor`: keeps the state in [`crate::log::role::failover`] up to date
//! - `controllers`: finds the controller leader; `report`: sends it heartbeats and applies its responses
//! - without I/O, and shared with the simulation: [`exchange`]: the requests to the controllers and what follows from
//!   the responses; [`standing`]: whether the member can do its work; [`decide`]: its target role
//! - `promotion`: starts a master's epoch; `handover`: planned switchover; `retirement`: graceful shutdown

mod controllers;
pub mod decide;
pub mod exchange;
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
pub use retirement::retire;

use super::RoleContext;
use crate::cluster::followed_log::confirm;

/// Prepares the store for the configured replication mode before anything is served. May block on disk I/O.
///
/// # Errors
/// Disk I/O failed, or a store that has had elected masters is configured for a fixed mode.
pub fn prepare(context: &RoleContext) -> io::Result<()> {
    record_run(context)?;
    context.may_lack_tail.store(context.store.is_unclean(), Ordering::SeqCst);
    Ok(())
}

fn record_run(context: &RoleContext) -> io::Result<()> {
    if context.failover.is_some() {
        // The log's tail may still be truncated, so confirm nothing until a master does.
        confirm(context, 0);
        context.store.set_keep(Keep::From(0));
        return context.record_flush_mode(context.live.load().flush);
    }

    match context.store.epochs().promised {
        0 => {
            // A master must start even on a full disk.
            if let Err(e) = context.record_flush_mode(context.live.load().flush) {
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
pub fn start(context: &Arc<RoleContext>) -> Tasks {
    let mut tasks = Tasks::default();
    if let Some(failover) = &context.failover {
        tasks.spawn("controller-reports", report::run(context.clone(), failover.clone()));
        tasks.spawn("replica-monitor", monitor::run(context.clone(), failover.clone()));
    }
    tasks
}
