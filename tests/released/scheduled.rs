//! Timers and transactions that were pending when a released version stopped.

use std::collections::BTreeSet;
use std::path::Path;

use protocol::codes::RequestCode;
use testkit::http::metric;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::ledger::bound;

use crate::{STATES, start};

/// 2028-01-01, after the timers of `0.1.0-timers` are due.
const AFTER_THE_TIMERS_S: i64 = 1_830_297_600;

/// Returns how many timers and transactions each master holds. A new master loads them in the background, so this waits until
/// those of `expected` are there.
pub fn snapshot(cluster: &Cluster, expected: &str) -> BTreeSet<String> {
    let expected: Vec<&str> = expected.lines().filter(|line| line.starts_with("pending ")).collect();
    until("the stored timers and transactions", || {
        let mut lines = BTreeSet::new();
        for group in 0..cluster.topology().0 {
            for name in ["timer_messages", "open_transactions"] {
                lines.insert(format!("pending {group} {name} {}", gauge(cluster, group, name)));
            }
        }
        if expected.iter().all(|line| lines.contains(*line)) {
            Ok(lines)
        } else {
            Err(format!("expected {expected:?}, found {lines:?}"))
        }
    })
}

fn gauge(cluster: &Cluster, group: u32, name: &str) -> f64 {
    metric(cluster.health_port(&cluster.broker_member(group)), &format!("gantry_broker_{name}"), "").unwrap()
}

#[test]
fn timers_that_a_released_version_stored_are_delivered_once_when_they_are_due() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/0.1.0-timers");
    for state in STATES {
        let (mut cluster, _) = start(&dir, state, AFTER_THE_TIMERS_S);
        for group in 0..2 {
            let mut master = Connection::connect(&cluster.broker(group)).unwrap();
            let mut messages = || -> i64 {
                (0..4)
                    .map(|queue| bound(&mut master, RequestCode::GET_MAX_OFFSET, "reminders", queue).unwrap())
                    .sum()
            };
            // Each group had delivered 4 before it stopped, and had 20 pending.
            until("the timers to be delivered", || {
                messages() >= 24 && gauge(&cluster, group, "timer_messages") == 0.0
            });
            assert_eq!(messages(), 24, "{state}, group {group}");
        }
        assert!(cluster.stop(), "{}", cluster.printed().join("\n"));
    }
}
