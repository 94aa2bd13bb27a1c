//! Runs of all checks, and with default timeouts. Each takes minutes.

use std::time::Duration;

use testkit::wait::until_within;
use tests::cluster::Cluster;
use tests::migration::OldCluster;
use tests::process::KillOnDrop;
use tests::proxy::Proxy;

use super::balancers::{BalancedCluster, Balancer};
use super::{ONE_MASTER, Timeouts, assert_passes, check_liveness, java_checks};

/// Only detects a hung JVM, because each check has its own deadline.
const RUN_TIMEOUT: Duration = Duration::from_secs(3_600);

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn all_checks_pass_with_gantry_brokers() {
    let cluster = Cluster::from_manifest(ONE_MASTER);
    check_with_own_proxy(&cluster.name_server(0), &["--extended"]);
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn all_checks_pass_with_java_brokers() {
    let cluster = OldCluster::single_with_only(
        "transactionCheckInterval=10000 waitTimeMillsInSendQueue=5000 enableMixedMessageType=true \
         mappedFileSizeCommitLog=134217728",
    );
    check_with_own_proxy(&cluster.name_server(), &[]);
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn all_checks_pass_through_load_balancers() {
    let balanced = BalancedCluster::start(&Balancer::ALL, "{}");

    // The command runs once per load balancer, and `gantry up` starts new proxies each time.
    let runner = balanced.cluster.gantry().0;
    let restart = format!("kill -9 $(pgrep --parent {runner} --full /grpc-proxy-)");
    assert_passes(balanced.java_checks().args(["--extended", "--restart", &restart]));
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn python_clients_are_independent_of_connections_with_default_timeouts() {
    check_liveness(Timeouts { invisible_s: 60, idle_s: 120 });
}

/// Runs all checks against a separate proxy, and starts it again when the check `restart` has killed it.
fn check_with_own_proxy(name_server: &str, options: &[&str]) {
    let proxy = Proxy::start(name_server, &[]);
    let process = proxy.process().unwrap();
    let mut command = java_checks(name_server, &proxy.addr());
    command.args(options).args(["--restart", &format!("kill -9 {}", process.0)]);
    let mut checks = KillOnDrop(command.spawn().unwrap());

    until_within("the checks to kill the proxy", RUN_TIMEOUT, || {
        assert_eq!(checks.try_wait().unwrap(), None, "the checks ended before the restart");
        !process.is_running()
    });
    proxy.kill();
    proxy.start_and_wait();

    assert!(checks.wait().unwrap().success(), "{command:?} failed");
}
