//! Tests Mosquitto's commands and its bridge with their default settings. Two gateways, and no topic is created.

use std::fs;
use std::process::Command;

use mqtt_proto::v5::UserProperty;
use rustix::process::Signal;
use tempfile::NamedTempFile;
use testkit::wait::{DEADLINE, until};
use tests::command::{output, spawn_with_log};
use tests::process::{KillOnDrop, Process};

use crate::mqtt::client::Client;
use crate::mqtt::fixture::Fixture;

#[test]
fn mosquitto_commands_work_across_gateways() {
    let fixture = Fixture::pair(&[]);
    let (a, b) = (fixture.gateway.mqtt, fixture.other.mqtt);
    any_name_reaches_the_root_wildcard(a, b);
    for version in ["mqttv31", "mqttv311", "mqttv5"] {
        retained_messages_and_wills_reach_later_subscribers(a, b, version);
        persistent_session_gets_what_it_missed(a, b, version);
    }
    will_of_a_replaced_connection_comes_first(a, b);
    shared_subscription_gets_each_message_once(a, b);
    many_filters_and_any_user_properties_are_accepted(a, b);
    let log = fixture.gateway.log() + &fixture.other.log();
    assert!(log.lines().filter(|line| line.contains("refused MQTT")).all(|line| line.contains("taken_over")));
}

fn any_name_reaches_the_root_wildcard(a: u16, b: u16) {
    let subscriber = subscribe(b, "-t # -q 2", "%t %q %p");
    let names = ["home/lamp", "spBv1.0/plant/NDATA/edge", "/rooted", "温度/küche", "TBW102", "a//b/"];
    let mut expected = Vec::new();
    for (name, qos) in names.into_iter().zip([0, 1, 2].into_iter().cycle()) {
        publish(a, &format!("-t $hidden/{name} -q 1 -m on"));
        publish(a, &format!("-t {name} -q {qos} -m on"));
        expected.push(format!("{name} {qos} on"));
        assert_eq!(subscriber.wait_for(expected.len()), expected);
    }
}

fn retained_messages_and_wills_reach_later_subscribers(a: u16, b: u16, version: &str) {
    let common = format!("-V {version} -t {version}");
    let will = format!("--will-topic {version}/state --will-payload offline --will-retain");
    let device = subscribe(a, &format!("{common}/command {will}"), "%p");
    let early = subscribe(b, &format!("{common}/+"), "%r %p");
    publish(a, &format!("{common}/config -r -m discovery"));
    early.wait_for(1);
    drop(device);
    assert_eq!(early.wait_for(2), ["0 discovery", "0 offline"]);
    let mut retained = subscribe(b, &format!("{common}/+"), "%r %p").wait_for(2);
    retained.sort();
    assert_eq!(retained, ["1 discovery", "1 offline"]);

    publish(b, &format!("{common}/config -r -n -q 1"));
    let late = subscribe(a, &format!("{common}/+"), "%r %p");
    publish(b, &format!("{common}/end -m end"));
    assert_eq!(late.wait_for(2), ["1 offline", "0 end"]);
}

fn persistent_session_gets_what_it_missed(a: u16, b: u16, version: &str) {
    let session = format!("-V {version} -c -i {version} -q 2");
    run("mosquitto_sub", a, &format!("{session} -t away/{version} -E"));
    for qos in [1, 2] {
        publish(a, &format!("-V {version} -t away/{version} -q {qos} -m missed"));
    }
    // The session still has the first filter.
    let resumed = subscribe(b, &format!("{session} -t unused"), "%q %p");
    assert_eq!(resumed.wait_for(2), ["1 missed", "2 missed"]);
    publish(a, &format!("-t away/{version} -q 1 -m live"));
    assert_eq!(resumed.wait_for(3), ["1 missed", "2 missed", "1 live"]);
}

fn will_of_a_replaced_connection_comes_first(a: u16, b: u16) {
    let observer = subscribe(b, "-t lamp/state", "%p");
    let device = subscribe(a, "-i lamp -t lamp/command --will-topic lamp/state --will-payload offline", "%p");
    let process = Process(device.process.id());
    process.signal(Signal::STOP);
    until("the device to stop", || process.is_stopped());
    publish(b, "-i lamp -t lamp/state -q 1 -m online");
    drop(device);
    publish(a, "-t lamp/state -m end");
    assert_eq!(observer.wait_for(3), ["offline", "online", "end"]);
}

fn shared_subscription_gets_each_message_once(a: u16, b: u16) {
    let workers = [a, b].map(|port| subscribe(port, "-t $share/workers/jobs/+ -q 1", "%p"));
    let jobs = Vec::from_iter((10..20).map(|job| job.to_string()));
    jobs.iter().for_each(|job| publish(a, &format!("-t jobs/{job} -q 1 -m {job}")));
    let mut done = until("all jobs", || {
        Some(Vec::from_iter(workers.iter().flat_map(Program::messages)))
            .filter(|done| done.len() >= jobs.len())
    });
    done.sort();
    assert_eq!(done, jobs);
}

fn many_filters_and_any_user_properties_are_accepted(a: u16, b: u16) {
    let filters = String::from_iter((1..=101).map(|entity| format!(" -t hub/{entity}")));
    let hub = subscribe(b, &format!("-V 5{filters}"), "%t %P %p");
    let pairs = ["TTL 5", "CLUSTER east", "TTL 6"].map(|pair| format!(" -D publish user-property {pair}"));
    publish(a, &format!("-V 5 -q 1 -t hub/101 -m on{}", pairs.concat()));
    assert_eq!(hub.wait_for(1), ["hub/101 TTL:5 CLUSTER:east TTL:6 on"]);

    // `mosquitto_pub` sends a line break in a value, but `mosquitto_sub` treats it as a malformed packet.
    let mut subscriber = Client::connect(b, |_| {});
    assert_eq!(subscriber.subscribe("notes", 1), 1);
    publish(a, "-V 5 -q 1 -t notes -m on -D publish user-property note one\ntwo");
    let expected = UserProperty { name: "note".into(), value: "one\ntwo".into() };
    assert_eq!(subscriber.receive().properties.user_properties, [expected]);
}

#[test]
fn mosquitto_bridge_forwards_both_ways_without_loops() {
    let fixture = Fixture::pair(&[]);
    let (a, b, edge) = (fixture.gateway.mqtt, fixture.other.mqtt, testkit::ports::reserve().port());
    let state = subscribe(b, "-t $SYS/broker/connection/+/state", "%p");
    publish(b, "-t site/ready -r -q 1 -m ready");

    let config = NamedTempFile::new().unwrap();
    let listener = format!("listener {edge} 127.0.0.1\nallow_anonymous true");
    fs::write(&config, format!("{listener}\nconnection edge\naddress 127.0.0.1:{a}\ntopic site/# both\n"))
        .unwrap();
    let bridge = Program::start(Command::new("mosquitto").arg("-c").arg(config.path()));
    bridge.wait_for_text(" running");

    // The retained message arrives once the bridge has subscribed. A loop would repeat a message before the next one.
    let subscribers = [edge, b].map(|port| subscribe(port, "-t site/#", "%p"));
    let mut expected = vec!["ready"];
    assert_eq!(subscribers[0].wait_for(1), expected);
    for (port, retain, payload) in
        [(edge, "", "up"), (b, " -r", "down"), (edge, " -r", "up-again"), (b, "", "end")]
    {
        publish(port, &format!("-t site/{payload} -m {payload}{retain}"));
        expected.push(payload);
        subscribers.iter().for_each(|subscriber| assert_eq!(subscriber.wait_for(expected.len()), expected));
    }
    assert_eq!(subscribe(edge, "-t site/down", "%r %p").wait_for(1), ["1 down"]);
    assert_eq!(subscribe(b, "-t site/up-again", "%r %p").wait_for(1), ["1 up-again"]);
    drop(bridge);
    assert_eq!(state.wait_for(2), ["1", "0"]);
}

/// A running command. Dropping it kills the process.
struct Program {
    process: KillOnDrop,
    log: NamedTempFile,
}

impl Program {
    fn start(command: &mut Command) -> Program {
        let log = NamedTempFile::new().unwrap();
        Program { process: KillOnDrop(spawn_with_log(command, log.path())), log }
    }

    /// Returns the complete lines that the program has printed.
    fn output(&self) -> String {
        let text = String::from_utf8_lossy(&fs::read(&self.log).unwrap()).into_owned();
        text[..text.rfind('\n').map_or(0, |end| end + 1)].to_owned()
    }

    fn messages(&self) -> Vec<String> {
        self.output().lines().filter_map(|line| Some(line.strip_prefix("got ")?.to_owned())).collect()
    }

    fn wait_for_text(&self, text: &str) {
        until(text, || if self.output().contains(text) { Ok(()) } else { Err(self.output()) });
    }

    /// Waits for at least `count` messages, and returns all.
    fn wait_for(&self, count: usize) -> Vec<String> {
        until(&format!("{count} messages"), || {
            Some(self.messages()).filter(|messages| messages.len() >= count).ok_or_else(|| self.output())
        })
    }
}

/// Starts `mosquitto_sub`, which prints each message in `format`, and waits for its SUBACK.
fn subscribe(port: u16, arguments: &str, format: &str) -> Program {
    let mut command = Command::new("stdbuf");
    command.args(["-oL", "mosquitto_sub", "-d", "-F", &format!("got {format}")]);
    let program = Program::start(command.args(options(port, arguments)));
    program.wait_for_text("Subscribed");
    program
}

fn publish(port: u16, arguments: &str) {
    run("mosquitto_pub", port, arguments);
}

fn run(program: &str, port: u16, arguments: &str) {
    output(
        Command::new("timeout")
            .args([&DEADLINE.as_secs().to_string(), program])
            .args(options(port, arguments)),
    );
}

fn options(port: u16, arguments: &str) -> Vec<String> {
    format!("-h 127.0.0.1 -p {port} {arguments}").split(' ').map(str::to_owned).collect()
}
