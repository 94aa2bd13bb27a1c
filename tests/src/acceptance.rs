//! Runs acceptance checks with third-party clients against a single master or an example from `deploy/`. The servers
//! must also log no warnings or errors and shut down cleanly.
//!
//! With `KILL_MASTER_EVERY=20` the master of group 0 is killed every 20 s meanwhile, and the servers may warn of that.

use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use rustix::process::Signal;
use testkit::segments::SMALL_SEGMENTS;
use testkit::wait::until;

use crate::cluster::Cluster;
use crate::options::Options;

/// Starts a cluster, runs `check` with its name server address, and returns whether the check and the shutdown
/// succeeded. `name` is `one-master` or the name of an example. Topics are created automatically.
///
/// # Panics
/// When there is no such example, or it does not start.
pub fn passes(name: &str, settings: &[(&str, &str)], check: impl FnOnce(&str) -> bool) -> bool {
    passes_on(name, settings, |cluster| check(&cluster.name_server(0)))
}

/// As [`passes`], for checks that need more of the cluster than an address.
pub fn passes_on(name: &str, settings: &[(&str, &str)], check: impl FnOnce(&Cluster) -> bool) -> bool {
    let mut cluster = Cluster::from_manifest(&manifest(name, settings));
    let check = || check(&cluster);
    let seconds = std::env::var("KILL_MASTER_EVERY").map_or(0, |text| {
        text.parse().unwrap_or_else(|_| panic!("KILL_MASTER_EVERY={text}: set it to a number of seconds"))
    });
    let every = Duration::from_secs(seconds);
    let passed = if every.is_zero() { check() } else { while_killing_masters(&cluster, every, check) };
    if cluster.topology().1 > 1 {
        println!("{} bytes of masters and slaves identical", cluster.assert_logs_identical());
    }
    let mut complaints = cluster.logged_warnings();
    complaints.retain(|line| every.is_zero() || line.contains("ERROR"));
    if !passed || !complaints.is_empty() {
        eprintln!("server warnings and errors:\n{}", complaints.join("\n"));
    }
    let stopped = cluster.stop();
    if !stopped {
        eprintln!("gantry up did not end with success:\n{}", cluster.printed().join("\n"));
    }
    passed && stopped && complaints.is_empty()
}

fn while_killing_masters(cluster: &Cluster, every: Duration, check: impl FnOnce() -> bool) -> bool {
    std::thread::scope(|scope| {
        let (_checking, over) = mpsc::channel::<()>();
        scope.spawn(move || {
            let mut kills = 0;
            while over.recv_timeout(every) == Err(RecvTimeoutError::Timeout) {
                until("group 0 to have a master", || cluster.routed_master(0)).signal(Signal::KILL);
                kills += 1;
            }
            assert!(kills > 0, "the checks ended before the first kill: lower KILL_MASTER_EVERY");
            println!("the master of group 0 was killed {kills} times");
        });
        check()
    })
}

fn manifest(name: &str, settings: &[(&str, &str)]) -> String {
    if name == "one-master" {
        return Options { config: settings, ..Options::default() }.manifest("clients");
    }
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../deploy/{name}.yaml"));
    let example = std::fs::read_to_string(&file).unwrap_or_else(|e| panic!("read {}: {e}", file.display()));
    let settings: String = settings
        .iter()
        .chain([&SMALL_SEGMENTS])
        .map(|(name, value)| format!("      {name}: \"{value}\"\n"))
        .collect();
    example
        .replace("  brokers:\n", &format!("  brokers:\n    autoCreateTopics: true\n    config:\n{settings}"))
}
