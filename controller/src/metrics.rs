//! Prometheus metrics of a controller. All names start with `gantry_controller_`. Only the leader exports group
//! metrics.
//!
//! | Name | Labels | Meaning |
//! |---|---|---|
//! | `leader` | | 1 while it is the leader |
//! | `raft_term`, `raft_applied_index`, `raft_snapshot_index`, `raft_voters` | | its view of the Raft group |
//! | `elections_total` | cause | elections committed by this process |
//! | `group_epoch`, `group_writable` | group | the epoch, and whether its master can acknowledge |
//! | `group_in_sync_members`, `group_alive_members` | group | size of the sync state set; members that send heartbeats |
//! | `group_last_failover_seconds` | group | from detecting the old master's fault until the new one could acknowledge |
//! | `group_lossy_failover_timestamp_seconds` | group | time of the last failover, if it may have lost acknowledged messages |
//! | `requests_total`, `request_duration_seconds`, `request_bytes_total`, `response_bytes_total` | request | same as on brokers |

use std::sync::Arc;

use daemon::metrics::{Metrics, RequestMetrics};
use protocol::bodies::controller_status::GroupStatus;
use protocol::codes::{RequestCode, ResponseCode};

use crate::controller::Controller;
use crate::status;

/// Registers all metrics. Returns the request metrics, which the router updates.
pub fn register(metrics: &Metrics, controller: &Arc<Controller>) -> RequestMetrics {
    let gauge = |name, help, read: fn(&Controller) -> u64| {
        let controller = controller.clone();
        metrics.gauge(name, help, move || read(&controller) as f64);
    };

    gauge("gantry_controller_leader", "Whether this controller is the leader.", |it| {
        it.check_leader().is_ok().into()
    });
    gauge("gantry_controller_raft_term", "The Raft term.", |it| it.node.raft_status().term);
    gauge("gantry_controller_raft_applied_index", "The last applied entry.", |it| {
        it.node.raft_status().applied_index
    });
    gauge("gantry_controller_raft_snapshot_index", "The last entry in the snapshot.", |it| {
        it.node.raft_status().snapshot_index
    });
    gauge("gantry_controller_raft_voters", "Voters of the Raft group.", |it| {
        it.node.peers().iter().filter(|peer| peer.voter).count() as u64
    });

    let counted = controller.clone();
    metrics.counters("gantry_controller_elections", "Masters elected.", move |emit| {
        counted.elections.lock().iter().for_each(|(cause, count)| emit(&[("cause", cause)], *count as f64));
    });
    register_groups(metrics, controller);

    let codes = RequestCode::ALL
        .iter()
        .filter(|code| code.is_controller_request())
        .chain([&RequestCode::BROKER_HEARTBEAT]);
    let named = codes.map(|code| (code.0, code.name()));
    let requests = RequestMetrics::new("gantry_controller", named, |code| ResponseCode(code).name());
    metrics.collector(requests.clone());
    requests
}

fn register_groups(metrics: &Metrics, controller: &Arc<Controller>) {
    let gauge = |name, help, read: fn(&GroupStatus) -> Option<f64>| {
        let controller = controller.clone();
        metrics.gauges(name, help, move |emit| {
            let status = status::of(&controller);
            for (name, group) in status.groups.iter().filter(|_| status.leads) {
                if let Some(value) = read(group) {
                    emit(&[("group", name)], value);
                }
            }
        });
    };

    gauge("gantry_controller_group_epoch", "The epoch of the group's master.", |it| {
        Some(it.state.epoch as f64)
    });
    gauge("gantry_controller_group_writable", "Whether the master can acknowledge.", |it| {
        Some(it.writable.into())
    });
    gauge("gantry_controller_group_in_sync_members", "Members of the sync state set.", |it| {
        Some(it.state.set.len() as f64)
    });
    gauge("gantry_controller_group_alive_members", "Members that send heartbeats.", |it| {
        Some(it.members.iter().filter(|member| member.alive).count() as f64)
    });
    gauge(
        "gantry_controller_group_last_failover_seconds",
        "Time from a master's fault to a writable master.",
        |it| {
            let failover = it.last_failover.as_ref()?;
            Some(failover.writable_ms?.saturating_sub(failover.missed_ms) as f64 / 1000.0)
        },
    );
    let help = "Time of the last failover, if it may have lost acknowledged messages.";
    gauge("gantry_controller_group_lossy_failover_timestamp_seconds", help, |it| {
        Some(it.last_failover.as_ref().filter(|last| last.possible_loss)?.elected_ms as f64 / 1000.0)
    });
}
