//! Apache's gRPC SDKs, unmodified, against the proxy. `grpc/README.md` describes the checks.

mod balancers;
mod full;

use std::fs;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use testkit::campaign::size;
use testkit::wait::until;
use tests::application_ledger::report::Repeats;
use tests::application_ledger::workload::Workload;
use tests::cluster::Cluster;
use tests::command::{built_suite, gantry, output, script};
use tests::proxy::Proxy;

use balancers::{BalancedCluster, Balancer};

const ONE_MASTER: &str = include_str!("grpc/cluster.yaml");

/// The checks that take seconds and assert no latency.
const QUICK: &str = "send-sync,send-several,send-unicode,send-refusals,send-body-sizes,type-mismatch,tx-commit,\
    tx-undeclared,tx-check-rollback,push-tags,push-fifo-dead-letters,simple-filters,route,route-refusals,assignment,\
    settings-producer,settings-consumer,settings-refusals,heartbeat,receive-answer,receive-refusals,handle-refusals,\
    remoting-to-grpc,tls,clients-listed,clients-asked,priority-order,lite,close-simple,close-unannounced";

#[test]
fn the_java_sdk_sends_and_receives_through_load_balancers() {
    let balanced = BalancedCluster::start(&[Balancer::Nginx, Balancer::Haproxy], "{}");
    assert_passes(balanced.java_checks().args(["--only", QUICK]));
}

#[test]
fn python_clients_are_independent_of_the_connections_of_load_balancers() {
    check_liveness(Timeouts { invisible_s: 21, idle_s: 10 });
}

#[test]
fn no_acknowledged_message_is_lost_in_a_failover() {
    const LOAD_BETWEEN_KILLS: Duration = Duration::from_millis(1_500);

    let cluster = Cluster::from_manifest(include_str!("grpc/failover.yaml"));
    let proxy = Proxy::start(&cluster.name_server(0), &[]);
    until_succeeds(&mut cli(&cluster, "status"));
    output(&mut cli(&cluster, "topic create Ledger"));
    output(&mut cli(&cluster, "topic create Load"));

    let dir = tempfile::tempdir().unwrap();
    let mut workload = Workload::start(load(&proxy, "record"), dir.path());
    for _ in 0..size(1, 50) {
        until_succeeds(&mut cli(&cluster, "status"));
        std::thread::sleep(LOAD_BETWEEN_KILLS);
        replace_master(&cluster);
        // The ledger tolerates failed sends, so it does not show that the proxy has found the new master.
        until_succeeds(&mut load(&proxy, "send 1 0"));
    }

    let failures = workload.finish(Repeats::Allowed);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn the_java_sdk_works_with_tls_and_permissions() {
    const QUOTA_BYTES_PER_SECOND: &str = "400000";
    const SECURED: &str = "  tls: { internal: Required }
  acl: { enabled: true, superUserSecretRef: { name: admin } }
  proxy: { enabled: true, replicas: 1 }
";

    let secret = tempfile::tempdir().unwrap();
    let password_file = secret.path().join("password");
    fs::write(secret.path().join("username"), "admin").unwrap();
    fs::write(&password_file, "a-long-s3cr3t").unwrap();
    let arguments = [format!("--secret=admin={}", secret.path().display())];
    let cluster = Cluster::with_arguments(&format!("{ONE_MASTER}{SECURED}"), &arguments);
    let endpoint = cluster.proxy();

    let admin = |line: &str| {
        output(cli(&cluster, line).args(["--user", "admin", "--secret-file"]).arg(&password_file))
    };
    let password = admin("access create app");
    admin("topic create Mine");
    admin("topic create Other");
    admin("access allow app Topic:Mine Pub,Sub");
    admin("access allow app Group:Mine Sub");
    admin(&format!("access quota app --send-bytes-per-second {QUOTA_BYTES_PER_SECOND}"));

    let mut checks = java_checks(&cluster.name_server(0), &endpoint);
    checks.env("APP_QUOTA", QUOTA_BYTES_PER_SECOND).env("APP_PASSWORD", password.trim());
    assert_passes(checks.args(["--only", "signed"]));
}

/// The proxies' invisible time for push consumers, and their timeout for idle connections.
struct Timeouts {
    invisible_s: u32,
    idle_s: u32,
}

/// Runs slow, idle and killed Python clients behind every load balancer.
fn check_liveness(Timeouts { invisible_s, idle_s }: Timeouts) {
    let settings = format!(
        "{{ defaultInvisibleTimeMills: '{invisible_s}000', connectionIdleTimeoutMillis: '{idle_s}000', \
         enableTopicMessageTypeCheck: 'false' }}"
    );
    let balanced = BalancedCluster::start(&Balancer::ALL, &settings);

    // The SDK writes logs into the home directory. A version manager needs the real one to find the interpreter.
    let home = tempfile::tempdir().unwrap();
    let python = output(Command::new("python3").args(["-c", "import sys; print(sys.executable)"]));
    assert_passes(
        Command::new(python.trim())
            .args(["-B", concat!(env!("CARGO_MANIFEST_DIR"), "/compat/grpc/liveness.py")])
            .args([invisible_s.to_string(), idle_s.to_string()])
            .args(balanced.balancer_arguments())
            .env("HOME", home.path())
            .env("PYTHONPATH", built_suite("sdks-python"))
            .env("GANTRY_BIN", gantry())
            .env("NAMESRV_ADDR", balanced.cluster.name_server(0))
            .env("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", balanced.certificate()),
    );
}

/// Kills the master, and waits until another member is master and `gantry up` has restarted the killed one.
fn replace_master(cluster: &Cluster) {
    let members = cluster.replicas(0);
    let master = until("a master", || cluster.routed_master(0));
    let processes = members.iter().filter_map(|member| cluster.process(&member.name));
    let slaves: Vec<_> = processes.filter(|process| *process != master).collect();

    master.signal(Signal::KILL);
    until("a slave to become master", || cluster.routed_master(0).filter(|new| slaves.contains(new)));
    members.iter().for_each(|member| cluster.wait_ready(&member.name));
}

fn java_checks(name_server: &str, endpoint: &str) -> Command {
    let mut command = script("compat/grpc/run");
    command.args(["--namesrv", name_server, "--endpoints", endpoint]);
    command
}

fn cli(cluster: &Cluster, line: &str) -> Command {
    let mut command = Command::new(gantry());
    command.args(line.split(' ')).args(["-n", &cluster.name_server(0)]);
    command
}

/// Prepares a scenario of `proxy/examples/load.rs`, from the same build as the servers.
fn load(proxy: &Proxy, scenario: &str) -> Command {
    let program = gantry().with_file_name("examples/load");
    assert!(program.is_file(), "{} does not exist: build it with --example load", program.display());

    let mut command = Command::new(program);
    command.args([proxy.addr(), proxy.process().unwrap().0.to_string()]).args(scenario.split(' '));
    command
}

/// Runs checks without capturing their output, which has the result and the duration of each.
#[track_caller]
fn assert_passes(checks: &mut Command) {
    assert!(checks.status().unwrap().success(), "{checks:?} failed");
}

#[track_caller]
fn until_succeeds(command: &mut Command) {
    until(&format!("{command:?} to succeed"), || {
        let output = command.output().unwrap();
        if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
    });
}
