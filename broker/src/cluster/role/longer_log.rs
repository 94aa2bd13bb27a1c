//! Before a fixed master serves, it copies what a slave has beyond the end of its own log. Its first append would give
//! those offsets to other messages, and the two logs could never be joined again.
//!
//! Every start asks the slaves that the name servers list. Only a master that may have lost data waits for them.
//!
//! - `decide`: whether to serve, copy or wait; `slaves`: finds the slaves and compares their logs; `copy`: the copy

mod copy;
mod decide;
mod slaves;

use std::time::Duration;

use client::Connections;
use daemon::health::Health;
use protocol::names::TRACE_TOPIC;
use tokio::time::sleep;
use tracing::warn;

use self::decide::{Decision, KnownLogs, Loss, Situation, awaited_slaves, decide};
use super::RoleContext;
use crate::base::clock::blocking;
use crate::messaging::takeover::position::Position;

/// Interval between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// How long a name server or a slave may take to respond to a master that knows of no loss.
const BRIEF_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for a master that may have lost data.
const TIMEOUT: Duration = Duration::from_secs(3);
const LAST_RESORT: &str =
    "If the slave's store is gone, set startWithoutRepair=true, which gives up the messages that only it had";

/// Returns whether the store has neither messages nor topics, as on a new or replaced volume.
pub fn is_blank(context: &RoleContext) -> bool {
    let is_built_in = |topic: &String| context.topics.is_system(topic) || topic == TRACE_TOPIC;
    context.store.is_empty_log() && context.topics.all().0.keys().all(is_built_in)
}

/// Returns once this broker may append to its log. `is_from_archive` says that it began blank and has just read the
/// archive, which lacks the last seconds. Safe to cancel.
pub async fn recover(context: &RoleContext, health: &Health, is_from_archive: bool) {
    let is_fixed_master = context.failover.is_none() && context.role.is_master();
    // A takeover continues the log of a Java master, whose slaves are given up.
    if !is_fixed_master || Position::exists(&context.config) || context.store.epochs().promised > 0 {
        return;
    }

    // This detects a power cut. A failure is reported when the role is prepared.
    let _ = blocking(|| context.record_flush_mode(context.live.load().flush));
    let loss = if context.store.is_unclean() {
        Loss::End
    } else if is_from_archive || is_blank(context) {
        Loss::Store
    } else {
        Loss::NoneKnown
    };

    let awaited = awaited_slaves(loss, context.config.live.expected_slaves, context.repairs.has_replicas);
    let timeout = if loss == Loss::NoneKnown { BRIEF_TIMEOUT } else { TIMEOUT };
    catch_up(context, health, awaited, timeout).await;
}

async fn catch_up(context: &RoleContext, health: &Health, awaited: usize, timeout: Duration) {
    let is_forced = context.config.start_without_repair;
    let mut lacks_tables = is_blank(context);
    let mut known = KnownLogs::default();
    let mut reported = String::new();

    loop {
        health.beat();
        let connections = Connections::new(context.client_options());
        let slaves = slaves::ask(context, &connections, timeout).await;
        let logs = Vec::from_iter(slaves.iter().map(|slave| slave.log));
        let longest_seen = known.update(slaves.iter().map(|slave| (slave.id, slave.log)));

        let end = context.store.written();
        let obstacle = match decide(Situation { end, lacks_tables, awaited, longest_seen, is_forced }, &logs)
        {
            Decision::Serve => return,
            Decision::Wait(obstacle) => obstacle.to_string(),
            Decision::Copy(index) => {
                let slave = &slaves[index];
                let Err(e) = copy::from_slave(context, health, slave).await else {
                    lacks_tables = false;
                    continue;
                };
                format!("cannot copy from the slave at {}: {e}", slave.client.addr())
            }
        };
        if is_forced {
            return warn!("{obstacle}; starting anyway (startWithoutRepair)");
        }

        let reason = format!("{obstacle}. {LAST_RESORT}");
        if reason != reported {
            warn!("{reason}");
        }
        health.set_not_ready(&reason);
        reported = reason;
        sleep(RETRY_INTERVAL).await;
    }
}
