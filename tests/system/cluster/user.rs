//! Tests first use of the CLI, and the startup time and memory use of an idle cluster.

use std::process::Command;
use std::time::{Duration, Instant};

use testkit::timed::bound;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::gantry;
use tests::connection::Connection;
use tests::ledger::Ledger;
use tests::options::Options;

#[test]
fn a_message_sent_with_the_command_line_is_read_back_with_it() {
    let cluster = Cluster::start("minute", &Options::default());
    let address = cluster.name_server(0);
    run(&["produce", "First", "--body", "hello from the first minute", "-n", &address]);
    // Name servers learn of a new topic shortly after its first message.
    until("the topic to be routed", || {
        run(&["topic", "list", "-n", &address]).contains("First").then_some(())
    });
    let read = run(&["consume", "First", "--from", "earliest", "-n", &address]);
    assert!(read.contains("hello from the first minute"), "{read}");
}

fn run(arguments: &[&str]) -> String {
    let output = Command::new(gantry()).args(arguments).output().expect("gantry runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "gantry {arguments:?}: {text}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    text
}

#[test]
fn an_idle_cluster_is_small_and_serves_soon_after_its_start() {
    let start = Instant::now();
    let cluster = Cluster::start("idle", &Options::default());
    let mut talk = Connection::connect(&cluster.broker(0)).expect("the broker serves");
    assert!(Ledger::default().send(&mut talk, "Soon", 0, 100).expect("the broker answers"));
    let served = start.elapsed();
    // The resident memory of a debug build is mostly code, so only its writable memory is measured.
    let memory = |member: String| {
        let process = cluster.process(&member).expect("a member that runs");
        let bytes = if cfg!(debug_assertions) { process.writable() } else { process.resident() };
        bytes >> 20
    };
    let (name_server, broker) = (memory(cluster.name_server_member(0)), memory(cluster.broker_member(0)));
    println!("served after {served:?}; name server {name_server} MiB, broker {broker} MiB");
    let limits = if cfg!(debug_assertions) { (2, 10) } else { (10, 40) };
    assert!(
        name_server < limits.0 && broker < limits.1,
        "name server {name_server} MiB, broker {broker} MiB of {limits:?}"
    );
    // A release build on an idle machine needs less than one second. This bound only catches gross regressions.
    assert!(served < bound(Duration::from_secs(5)), "served after {served:?}");
}
