//! Tests of the topic, message and member commands on a cluster with slaves: healthy, and with each kind of member
//! down.

mod group_commands;
mod with_controllers;

use std::collections::BTreeMap;

use rustix::process::{Signal, kill_process};
use serde_json::Value;
use testkit::segments::with_small_segments;
use testkit::wait::until;

use crate::fixture::{ClusterDir, Up, gantry, pid, wait_for_exit};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/2m-2s-sync.yaml");
const A: &str = "two-slaves-sync-broker-0";
const B: &str = "two-slaves-sync-broker-1";

struct Cluster {
    place: ClusterDir,
    up: Up,
    /// Process ids by member name.
    processes: BTreeMap<String, u64>,
}

/// Exit status and output of a command.
struct CommandOutput {
    status: i32,
    stdout: String,
    stderr: String,
}

impl Cluster {
    fn start() -> Cluster {
        let text = with_small_segments(&std::fs::read_to_string(FILE).unwrap());
        let place = ClusterDir::new(&text);
        let mut up = Up::start(place.command());
        let mut cluster = {
            let events = up.events_until("cluster_ready");
            let ready = events.iter().filter(|event| event["event"] == "ready");
            let processes = ready.map(|event| (name(event), event["pid"].as_u64().unwrap())).collect();
            Cluster { place, up, processes }
        };
        assert_eq!(cluster.processes.len(), 6);
        cluster.wait_until_healthy();
        cluster
    }

    fn run(&self, line: &str) -> CommandOutput {
        let first = 9876 + self.place.offset;
        let address = format!("127.0.0.1:{first};127.0.0.1:{}", first + 1);
        let output = gantry().args(line.split(' ')).env("NAMESRV_ADDR", address).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        CommandOutput {
            status: output.status.code().unwrap(),
            stdout: text(output.stdout),
            stderr: text(output.stderr),
        }
    }

    /// Runs a command that succeeds.
    fn run_ok(&self, line: &str) -> CommandOutput {
        let result = self.run(line);
        assert_eq!(result.status, 0, "gantry {line}: {}{}", result.stdout, result.stderr);
        result
    }

    fn json(&self, line: &str) -> Vec<Value> {
        let stdout = self.run_ok(&format!("{line} --output json")).stdout;
        stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Returns a topic's message count twice: from `consume` and from `topic describe`.
    fn message_counts(&self, topic: &str) -> (usize, i64) {
        let queues = self.json(&format!("topic describe {topic}"));
        let counted = queues.iter().map(|queue| queue["messages"].as_i64().unwrap()).sum();
        (self.json(&format!("consume {topic}")).len(), counted)
    }

    /// Kills a member, and keeps the runner from restarting it while `then` runs.
    fn without(&mut self, member: &str, then: impl FnOnce(&Cluster)) {
        kill_process(self.up.pid(), Signal::STOP).unwrap();
        kill_process(pid(self.processes[member]), Signal::KILL).unwrap();
        self.wait_until("status shows it", |result| result.status == 6 || member.contains("namesrv"));
        then(self);
        kill_process(self.up.pid(), Signal::CONT).unwrap();
        let back = self.up.event("restarted");
        assert_eq!(name(&back), member);
        self.processes.insert(name(&back), back["pid"].as_u64().unwrap());
        self.wait_until_healthy();
    }

    fn wait_until_healthy(&mut self) {
        self.wait_until("the cluster to be healthy", |result| result.status == 0);
    }

    fn wait_until(&self, what: &str, is_expected: impl Fn(&CommandOutput) -> bool) {
        until(what, || {
            let result = self.run("status");
            if is_expected(&result) { Ok(()) } else { Err(format!("{}{}", result.stdout, result.stderr)) }
        });
    }
}

fn name(event: &Value) -> String {
    event["member"].as_str().unwrap().to_owned()
}

#[test]
fn every_command_works_with_any_member_down() {
    let mut cluster = Cluster::start();
    healthy(&cluster);
    group_commands::healthy(&cluster);
    cluster.without(&format!("{A}-0"), |cluster| {
        master_down(cluster);
        group_commands::master_down(cluster);
    });
    assert_eq!(
        cluster.run_ok("topic create late").stdout,
        format!(
            "topic late created with 3 queues on {A}\ntopic late exists with 3 queues on {B}; nothing is changed\n"
        )
    );
    cluster.without(&format!("{B}-1"), |cluster| {
        slave_down(cluster);
        group_commands::slave_down(cluster);
    });
    assert_eq!(
        cluster.json("topic list").len(),
        1,
        "what is deleted without a slave does not come back with it"
    );
    cluster.without("two-slaves-sync-namesrv-0", |cluster| {
        name_server_down(cluster);
        group_commands::name_server_down(cluster);
    });
    let data = cluster.place.data();
    let (status, _) = cluster.up.stop(Signal::TERM);
    assert_eq!(status.code(), Some(0));
    cluster.processes.values().for_each(|process| wait_for_exit(pid(*process)));
    for member in [A, B].iter().flat_map(|group| [format!("{group}-0"), format!("{group}-1")]) {
        for command in ["check", "dump"] {
            let store = data.join(&member).join("store");
            let output = gantry().args(["store", command]).arg(store).output().unwrap();
            assert!(output.status.success(), "store {command} {member}: {output:?}");
        }
    }
}

fn healthy(cluster: &Cluster) {
    let created = cluster.run_ok("topic create orders --queues 4").stdout;
    assert_eq!(created, format!("topic orders created with 4 queues on {A}, {B}\n"));
    cluster.run_ok("produce orders --count 16");
    assert_eq!(cluster.message_counts("orders"), (16, 16));
    // Otherwise the list could be made between the two changes of the queue count below.
    until("the provisional queue list", || {
        cluster.run_ok("topic describe orders").stdout.contains("provisional")
    });
    // Repeating the command changes only what it specifies.
    let exists = format!("topic orders exists with 4 queues on {A}, {B}; nothing is changed\n");
    assert_eq!(cluster.run_ok("topic create orders").stdout, exists);
    for name in ["two-slaves-sync", A] {
        let warning = cluster.run_ok(&format!("topic create {name}")).stderr;
        assert!(warning.contains(&format!("{name} is a system topic")), "{warning}");
    }
    let fewer = format!("topic orders changed from 4 queues to 1 queue to write and 4 to read on {A}, {B}\n");
    assert_eq!(cluster.run_ok("topic create orders --queues 1").stdout, fewer);
    assert_eq!(cluster.message_counts("orders"), (16, 16), "no message is hidden");
    cluster.run_ok("topic create orders --queues 4");
    assert_eq!(cluster.json("consume orders --follow --from earliest --count 16").len(), 16);
    // A recreated topic is empty on every broker.
    let rejected = cluster.run("produce gone");
    assert_eq!(
        (rejected.status, rejected.stderr.lines().last()),
        (1, Some("create it with: gantry topic create gone"))
    );
    cluster.run_ok("topic create gone");
    cluster.run_ok("produce gone --count 8");
    cluster.run_ok("topic delete gone");
    cluster.run_ok("topic create gone");
    assert_eq!(cluster.message_counts("gone"), (0, 0));
    cluster.run_ok("topic delete gone");
    let topics = cluster.json("topic list");
    assert_eq!((topics.len(), &topics[0]["write_queues"]), (1, &8.into()));
    let plan = cluster.run_ok(&format!("plan {FILE} --from {FILE}"));
    let unchanged = "two-slaves-sync: nothing to do\n\nNotes\n  spec.brokers.flush.mode is Async: ";
    assert!(plan.stdout.starts_with(unchanged) && plan.stdout.lines().count() == 4, "{}", plan.stdout);
    cluster.run_ok(&format!("explain -f {FILE}"));
    has_no_mqtt_state(cluster);
}

fn master_down(cluster: &Cluster) {
    let status = cluster.run("status");
    assert!(
        status.stderr.contains(&format!("{A} has no master: only slaves are registered")),
        "{}",
        status.stderr
    );
    let warning = format!("gantry: no master is registered for {A}");
    for command in ["consume orders", "topic describe orders", "topic list"] {
        let result = cluster.run_ok(command);
        assert!(result.stderr.starts_with(&warning), "{command}: {}", result.stderr);
    }
    assert_eq!(cluster.message_counts("orders"), (16, 16), "slaves have what their master had");
    let topics = cluster.json("topic list");
    assert_eq!(topics[0]["brokers"], serde_json::json!([A, B]));
    assert_eq!((&topics[0]["write_queues"], &topics[0]["read_queues"]), (&4.into(), &8.into()));
    assert_eq!(cluster.json("consume orders --follow --from earliest --count 16").len(), 16);
    cluster.run_ok("produce orders --count 4");
    let created = cluster.run_ok("topic create late --queues 3");
    assert_eq!(created.stdout, format!("topic late created with 3 queues on {B}\n"));
    assert!(created.stderr.starts_with(&warning), "{}", created.stderr);
    let rejected = cluster.run("topic delete orders");
    let why = format!(
        "gantry: delete topic orders: no master is registered for {A}; nothing is done until it is available\n"
    );
    assert_eq!((rejected.status, rejected.stderr), (1, why));
    assert_eq!(cluster.message_counts("orders"), (20, 20));
    for command in ["mqtt status", "mqtt sessions", "mqtt retained # --delete"] {
        let unknown = cluster.run(command);
        let why = format!("gantry: the MQTT state may be in {A}, where no master is registered");
        assert!(unknown.status == 1 && unknown.stderr.starts_with(&why), "{command}: {}", unknown.stderr);
    }
}

fn has_no_mqtt_state(cluster: &Cluster) {
    assert_eq!(cluster.json("mqtt status")[0]["home_group"], Value::Null);
    for (command, status) in [("mqtt sessions", 0), ("mqtt retained", 0), ("mqtt session delete a", 1)] {
        let result = cluster.run(command);
        assert_eq!((result.status, &*result.stdout), (status, ""), "{command}");
        assert!(result.stderr.starts_with("gantry: there is no MQTT state"), "{command}: {}", result.stderr);
    }
}

fn slave_down(cluster: &Cluster) {
    let status = cluster.run("status");
    let missing = format!("{B} has 1 of the 2 replicas that other broker groups have");
    assert!(status.stderr.contains(&missing), "{}", status.stderr);
    assert_eq!(cluster.message_counts("orders"), (20, 20));
    cluster.run_ok("topic delete late");
    has_no_mqtt_state(cluster);
}

fn name_server_down(cluster: &Cluster) {
    let status = cluster.run("status");
    let dead = format!("\n  name server {} does not answer: ", cluster.place.name_server());
    assert!(status.status == 6 && status.stderr.contains(&dead), "{}", status.stderr);
    has_no_mqtt_state(cluster);
    cluster.run_ok("produce orders --count 2");
    assert_eq!(cluster.message_counts("orders"), (22, 22));
    cluster.run_ok("topic create more");
    let deleted = cluster.run_ok("topic delete more");
    assert!(
        deleted.stderr.contains("does not respond: if it is running, it shows the topic"),
        "{}",
        deleted.stderr
    );
    let missing = cluster.run("consume more");
    assert_eq!(
        (missing.status, missing.stderr.lines().next()),
        (1, Some("gantry: topic more does not exist"))
    );
}
