//! The ledger with all remoting clients behind the proxy's remoting port and a TCP load balancer, while masters and
//! proxies fail.

use std::thread::sleep;
use std::time::Duration;

use testkit::campaign::{seed, size};
use testkit::random::Random;

use super::events::{Events, Fault};
use super::run_with;
use super::shape::Shape;
use crate::remoting_port::balanced::BalancedProxies;

/// Long enough for retries and transaction checks to be pending.
const LOAD: Duration = Duration::from_secs(4);
/// Longer than the clients' timeout for a send, and than the election timeout.
const FREEZE: Duration = Duration::from_secs(4);

#[test]
fn every_acknowledged_message_passes_the_remoting_port_while_masters_and_proxies_fail() {
    run_with(
        Shape::short(),
        |addresses, workload| {
            let balanced = BalancedProxies::start(&addresses.name_servers, &[]);
            workload.env("LEDGER_REMOTING_PORT", balanced.address());
            balanced
        },
        |events, balanced| {
            let mut random = Random::new(seed());
            // A round ends with all clients on the proxy that it killed, so every round kills the same one.
            let victim = random.below(2) as usize;
            (0..size(1, 10)).try_for_each(|_| run_round(events, balanced, victim, &mut random))
        },
    );
}

fn run_round(
    events: &mut Events<'_>,
    balanced: &BalancedProxies,
    victim: usize,
    random: &mut Random,
) -> Result<(), String> {
    let group = random.below(2);
    let [killed, stopped] = [victim, 1 - victim].map(|index| &balanced.proxies[index]);

    sleep(LOAD);
    events.replace_master(group)?;

    sleep(LOAD);
    if killed.metric("gantry_proxy_remoting_requests_total", "").is_none_or(|requests| requests == 0.0) {
        return Err(format!("no client uses {}", killed.name));
    }
    events.announce(&format!("Kill {}", killed.name));
    killed.kill();
    killed.start_and_wait();

    sleep(LOAD);
    events.fail_master(1 - group, Fault::Freeze(FREEZE));

    sleep(LOAD);
    events.announce(&format!("restart {}", stopped.name));
    if !stopped.stop() {
        return Err(format!("{} did not stop cleanly", stopped.name));
    }
    stopped.start_and_wait();

    sleep(LOAD);
    Ok(())
}
