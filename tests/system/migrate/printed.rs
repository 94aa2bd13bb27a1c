//! A migration into mode `Controller` whose edits the user applies (`--print`). A Gantry cluster stands in for the old one.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use rustix::process::Signal;
use testkit::light;
use testkit::wait::until_within;
use tests::cluster::Cluster;
use tests::command::gantry;
use tests::options::Options;

use crate::migrate::{SMALL, TIMEOUT};

#[test]
fn printed_edits_lead_into_mode_controller_and_back_across_a_failover() {
    let plain = Options { config: &[SMALL], ..Options::default() };
    let elected = Options { replicas: 3, replication: "mode: Controller", ..plain.clone() };
    let (old, new) = (Cluster::start("old", &plain), Cluster::start("new", &elected));
    let migrate = |stage| migrate(stage, &old, &new, &elected.manifest("new"));
    // Clients know only the old name server.
    let client = |line| until_within(line, TIMEOUT, || run(line, &old));
    client("topic create orders");

    assert_eq!(migrate("check") + migrate("copy --unordered orders"), 0);
    assert_eq!(migrate("join --print"), 2, "read-only, then writable");
    assert_eq!(migrate("join --print"), 0);
    assert_eq!(migrate("join --undo --print"), 2, "read-only, then outside");
    assert_eq!(migrate("join --print"), 2);
    migrate("drain");
    client("produce orders --body before");

    let master = until_within("a master", TIMEOUT, || new.routed_master(0));
    master.signal(Signal::KILL);
    client("produce orders --body after");
    migrate("finish");
    let stored = until_within("the messages", TIMEOUT, || run("consume orders", &new));
    assert!(stored.contains("before") && stored.contains("after"), "{stored}");
}

/// Runs a stage to its end, applies what it prints to `manifest`, and returns the number of edits.
fn migrate(stage: &str, old: &Cluster, new: &Cluster, manifest: &str) -> usize {
    let line = format!("migrate {stage} --from {} --route-time 500ms --timeout 1m", old.name_server(0));
    let [next, file] = ["next", "cluster.yaml"].map(|name| new.data().with_file_name(name));
    let mut edits = Vec::new();
    // A stage that begins during an election fails, and is repeated.
    until_within(&line, TIMEOUT, || {
        let mut child = command(&line, new).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(|line| line.unwrap() + "\n");
        while lines.any(|line| line == "spec:\n") {
            let edit: String = lines.by_ref().take(3).collect();
            fs::write(&next, light::manifest(&manifest.replace("  nameServers:\n", &edit))).unwrap();
            fs::rename(&next, &file).unwrap();
            edits.push(edit);
        }
        child.wait().unwrap().success().then_some(())
    });
    edits.dedup();
    edits.len()
}

fn run(line: &str, at: &Cluster) -> Result<String, String> {
    let output = command(line, at).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

fn command(line: &str, at: &Cluster) -> Command {
    let mut command = Command::new(gantry());
    command.args(line.split(' ')).args(["-n", &at.name_server(0)]);
    command
}
