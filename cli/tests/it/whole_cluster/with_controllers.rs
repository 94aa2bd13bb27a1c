//! `gantry up` in mode `Controller`, and the commands that are about its masters and controllers.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use protocol::requests::BrokerIdentity;
use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};
use testkit::wait::until;

use crate::fixture::{ClusterDir, Up, gantry, outcome, pid};

#[test]
fn masters_change_by_switchover_and_failover_and_lost_controllers_are_rebuilt() {
    let place = place("controllers: { replicas: 3 },", 3, "Controller");
    let (mut up, events) = start(&place);
    let shown: Value = json(&place, "controllers");
    assert_eq!((&shown["controllers"]["ready"], &shown["problems"]), (&json!(3), &json!([])));
    eventually(&place, "topic create orders");
    eventually(&place, "produce orders --body first");
    let error = run(&place, "controllers rebuild").unwrap_err();
    assert!(error.contains("there is nothing to rebuild"), "{error}");

    let switched = json(&place, "switchover 0 --to 2");
    assert_eq!((&switched["group"], &switched["to"]), (&json!("dev-broker-0"), &json!("dev-broker-0-2")));
    eventually(&place, "produce orders --body second");

    kill_process(pid_of(&events, "dev-broker-0-2"), Signal::KILL).unwrap();
    let died = up.event("died");
    assert_eq!((&died["member"], &died["restart_in_ms"]), (&json!("dev-broker-0-2"), &json!(0)));
    while up.event("elected")["epoch"].as_u64() <= switched["epoch"].as_u64() {}
    eventually(&place, "produce orders --body third");
    until("the command to give the expected result", || {
        let rows: Vec<Value> =
            run(&place, "status --output json")?.lines().map(|row| row.parse().unwrap()).collect();
        let has_its_id = |row: &Value| row["id"] == 0 || row["id"] == row["member"].as_i64().unwrap() + 1;
        (rows.len() == 3 && rows.iter().all(has_its_id)).then_some(()).ok_or(format!("{rows:?}"))
    });
    let before = json(&place, "controllers show");
    stop(up);

    let empty = |ordinal| {
        std::fs::remove_dir_all(place.data().join(format!("dev-controller-{ordinal}/store"))).unwrap()
    };
    let start_without_state = || {
        let mut up = Up::start(place.command());
        while up.event("waiting")["reason"] != "StateLost" {}
        up
    };
    (0..2).for_each(empty);
    let up = start_without_state();
    wait_for_failure(&place, "controllers rebuild", "state is left on dev-controller-2");
    up.stop(Signal::TERM);
    empty(2);
    let mut up = start_without_state();
    let after = json(&place, "controllers rebuild");
    assert_ne!(after["controllers"]["identity"], before["controllers"]["identity"]);
    assert!(after["groups"][0]["epoch"].as_u64() > before["groups"][0]["epoch"].as_u64(), "{after}");
    up.event("cluster_ready");
    wait_for_bodies(&place, &["first", "second", "third"]);
    stop(up);
}

#[test]
fn switchover_hides_no_earlier_failover_with_or_without_gantry_up() {
    let text = manifest("controllers: { replicas: 1 },", 2, "Controller");
    let place = ClusterDir::new(
        &text.replace("groups: 1", "groups: 2").replace("Servers: { replicas: 1", "Servers: { replicas: 2"),
    );
    let (up, events) = start(&place);
    eventually(&place, "status");
    let before = json(&place, "controllers")["groups"][1].take();
    kill_process(pid_of(&events, before["master"].as_str().unwrap()), Signal::KILL).unwrap();
    until("a failover", || {
        (json(&place, "controllers")["groups"][1]["epoch"] != before["epoch"]).then_some(())
    });
    let switched = json(&place, "switchover 0");

    let history = json(&place, "failovers --since 1d");
    let all = history["failovers"].as_array().unwrap();
    let switchover =
        all.iter().position(|it| it["to"]["name"] == switched["to"] && it["cause"] == "Switchover");
    let crash = all.iter().rposition(|it| it["from"]["name"] == before["master"]);
    assert!(switchover.unwrap() < crash.unwrap() && history["complete"] == true, "{history}");
    assert_eq!(eventually(&place, "failovers --since 9000-01-01"), "no master has changed\n");
    assert!(eventually(&place, "controllers").contains("dev-broker-1; gantry failovers lists"));

    // `gantry up` is found by its first name server, so through the second one the servers are standalone.
    let second = format!("127.0.0.1:{}", 9877 + place.offset);
    for (command, code, expected) in [
        ("failovers", 0, "dev-broker-1  replica "),
        ("controllers", 0, "leader  yes"),
        ("controllers", 0, " 0,1\n"),
        ("explain", 1, "for standalone servers run gantry status -n "),
    ] {
        until("the command to give the expected result", || {
            let output = gantry().args([command, "-n", &second]).output().unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            (output.status.code() == Some(code) && text.contains(expected)).then_some(()).ok_or(text)
        });
    }
    stop(up);
}

#[test]
fn filling_disk_is_forecast_and_its_largest_topic_is_named() {
    let small = "type: EmptyDir, size: 64Mi, whenFull: RejectSends";
    let text =
        manifest("", 2, "Sync").replace("size: 1Gi", small).replace("64MiB", "1MiB, maxMessageSize: 128KiB");
    let place = ClusterDir::new(&text);
    let (up, _) = start(&place);
    for (topic, count, bytes) in [("clicks", 50, 10), ("images", 30, 100_000)] {
        eventually(&place, &format!("topic create {topic}"));
        eventually(&place, &format!("produce {topic} --count {count} --body {}", "x".repeat(bytes)));
    }

    let status = eventually(&place, "status");
    assert!(status.contains("DISK  POD") && status.trim_end().ends_with(" dev-broker-0-1"), "{status}");
    let first = |line| eventually(&place, line).lines().next().unwrap().parse::<Value>().unwrap();
    let largest = first("disks --topics -o json");
    assert_eq!(largest["topic"], "images");
    assert_eq!(largest["bytes"].as_u64().unwrap() / largest["messages"].as_u64().unwrap() / 1_000, 100);

    let disk = until("a forecast", || Some(first("disks -o json")).filter(|disk| disk["notes"] == json!([])));
    let found = json!([disk["pod"], disk["early_deletion"]["state"], disk["rejection"]["state"]]);
    assert_eq!(found, json!(["dev-broker-0-0", "disabled", "expected"]), "{disk}");
    assert!(disk["growth_bytes_per_hour"].as_i64() > Some(3_000_000) && disk["oldest_ms"].is_i64(), "{disk}");
    stop(up);
}

#[test]
fn out_of_sync_member_becomes_master_only_when_confirmed() {
    let place = place("controllers: { replicas: 1, failover: { unclean: Manual } },", 2, "Controller");
    let (up, events) = start(&place);
    eventually(&place, "topic create orders");
    eventually(&place, "produce orders --body kept");
    let behind = Suspended::new(pid_of(&events, "dev-broker-0-1"));
    // Acknowledged only once the other member has left the sync state set.
    eventually(&place, "produce orders --body alone");
    let error = run(&place, "switchover 0 --to 1").unwrap_err();
    assert!(error.contains("dev-broker-0-1 is not in sync"), "{error}");
    let master = Suspended::new(pid_of(&events, "dev-broker-0-0"));
    drop(behind);
    assert_eq!(json(&place, "switchover 0 --to 1 --unclean --yes")["to"], "dev-broker-0-1");
    drop(master);
    eventually(&place, "produce orders --body after");
    wait_for_bodies(&place, &["kept", "after"]);
    for command in ["status", "explain"] {
        wait_for_failure(&place, command, "may have lost acknowledged messages");
    }
    stop(up);
}

#[test]
fn a_lost_store_and_silent_controllers_are_reported_and_an_interrupted_switchover_is_withdrawn() {
    let place = place("controllers: { replicas: 1 },", 3, "Controller");
    let (up, events) = start(&place);
    eventually(&place, "explain");
    let lost = Suspended::new(pid_of(&events, "dev-broker-0-2"));
    std::fs::rename(place.data().join("dev-broker-0-2/store"), place.data().join("lost")).unwrap();
    kill_process(lost.0, Signal::KILL).unwrap();
    wait_for_failure(&place, "status", "dev-broker-0 has 2 of its 3 replicas");
    wait_for_failure(&place, "explain", "dev is not ready");
    eventually(&place, "replace-store dev dev-broker-0-2 --yes");
    eventually(&place, "explain");
    eventually(&place, "status");

    let controller = Suspended::new(pid_of(&events, "dev-controller-0"));
    wait_for_failure(&place, "status", "reaches no leading controller");
    let mut command = gantry();
    command.args(["switchover", "0", "--timeout", "3600", "-n", &place.name_server()]);
    let mut command = command.stderr(Stdio::null()).spawn().unwrap();
    until("the command to give the expected result", || {
        has_switchover_request(&place).then_some(()).ok_or("no request".to_owned())
    });
    kill_process(pid(command.id().into()), Signal::INT).unwrap();
    assert_eq!((command.wait().unwrap().code(), has_switchover_request(&place)), (Some(1), false));
    drop(controller);
    stop(up);
}

#[test]
fn a_missing_group_and_a_frozen_name_server_are_reported_everywhere() {
    let text = manifest("controllers: { replicas: 1 },", 1, "Controller");
    let place = ClusterDir::new(
        &text.replace("groups: 1", "groups: 2").replace("Servers: { replicas: 1", "Servers: { replicas: 2"),
    );
    let (up, events) = start(&place);
    let console = events.last().unwrap()["console"].as_str().unwrap();
    eventually(&place, "topic create orders");
    eventually(&place, "status");

    // Name servers would forget a frozen broker only after two minutes.
    let frozen = Suspended::new(pid_of(&events, "dev-broker-1-0"));
    let second = format!("127.0.0.1:{}", 9877 + place.offset);
    let forget = || [&place.name_server(), &second].map(|address| unregister(address, "dev-broker-1"));
    let missing = "dev-broker-1 is missing: none of its brokers is registered";
    let partial = "only a part of the cluster: no broker of dev-broker-1 is registered";
    // `gantry up` is found by its first name server, so with the second one the controllers must report the missing
    // group.
    for address in [&place.name_server(), &second] {
        for (line, code, expected) in [
            ("status", 6, missing),
            ("topic describe orders", 0, partial),
            ("group list", 0, partial),
            (
                "restore topic orders --as copy",
                1,
                "no broker of dev-broker-1 is registered, and nothing was changed",
            ),
        ] {
            until("the group to be missed", || {
                forget();
                let (exit, output_text) =
                    outcome(gantry().args(line.split(' ')).args(["-n", address]).output().unwrap());
                (exit == Some(code) && output_text.contains(expected))
                    .then_some(())
                    .ok_or(format!("{line}: {exit:?} {output_text}"))
            });
        }
    }
    until("the console to miss the group", || {
        let page = overview(console);
        (page.contains(r#""healthy":false"#) && page.contains(missing)).then_some(()).ok_or(page)
    });
    kill_process(frozen.0, Signal::KILL).unwrap();
    eventually(&place, "status");

    let frozen = Suspended::new(pid_of(&events, "dev-namesrv-1"));
    wait_for_failure(&place, "explain", "dev-namesrv-1 is not ready");
    drop(frozen);
    stop(up);
}

#[test]
fn controllers_restored_to_an_earlier_epoch_have_lost_their_state() {
    let place = place("controllers: { replicas: 1 },", 2, "Controller");
    let (up, events) = start(&place);
    eventually(&place, "explain");
    let (store, backup) = (place.data().join("dev-controller-0/store"), place.data().join("backup"));
    let controller = pid_of(&events, "dev-controller-0");
    let frozen = Suspended::new(controller);
    assert!(Command::new("cp").arg("-r").args([&store, &backup]).status().unwrap().success());
    drop(frozen);
    // Several epochs, because the restored controller holds an election of its own when the brokers stop.
    (0..3).for_each(|_| drop(json(&place, "switchover 0")));

    let frozen = Suspended::new(controller);
    std::fs::rename(&store, place.data().join("current")).unwrap();
    std::fs::rename(&backup, &store).unwrap();
    kill_process(frozen.0, Signal::KILL).unwrap();
    for command in ["status", "explain"] {
        wait_for_failure(&place, command, "StateLost");
    }
    // Brokers that restart report no epoch, because the controllers do not let them register.
    up.stop(Signal::TERM);
    let mut up = Up::start(place.command());
    while up.event("waiting")["reason"] != "StateLost" {}
    up.stop(Signal::TERM);
}

#[test]
fn fixed_mode_data_moves_to_controller_mode_with_its_messages() {
    let place = place("", 2, "Sync");
    let (up, _) = start(&place);
    eventually(&place, "topic create orders");
    eventually(&place, "produce orders --body fixed");
    let error = run(&place, "switchover 0").unwrap_err();
    assert!(error.contains("dev has no controllers, and its masters are fixed"), "{error}");
    stop(up);
    place.edit(&manifest("controllers: { replicas: 1 },", 2, "Controller"));
    let mut up = Up::start(place.command());
    up.event("as_wanted");
    assert_eq!(json(&place, "switchover dev-broker-0")["changed"], true);
    eventually(&place, "produce orders --body elected");
    stop(up);
    let (up, _) = start(&place);
    wait_for_bodies(&place, &["fixed", "elected"]);
    stop(up);
}

fn manifest(controllers: &str, replicas: u32, mode: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, nameServers: {{ replicas: 1 }}, {controllers} brokers: {{ groups: 1, \
         replicasPerGroup: {replicas}, replication: {{ mode: {mode} }}, storage: {{ size: 1Gi }}, \
         config: {{ mappedFileSizeCommitLog: 64MiB }} }} }}\n",
        env!("CARGO_PKG_VERSION")
    )
}

fn place(controllers: &str, replicas: u32, mode: &str) -> ClusterDir {
    ClusterDir::new(&manifest(controllers, replicas, mode))
}

fn start(place: &ClusterDir) -> (Up, Vec<Value>) {
    let mut up = Up::start(place.command());
    let events = up.events_until("cluster_ready");
    (up, events)
}

fn stop(up: Up) {
    let (status, events) = up.stop(Signal::TERM);
    let is_clean = |event: &Value| event["event"] != "killed" && event["problem"].is_null();
    assert!(status.success() && events.iter().all(is_clean), "{status}: {events:#?}");
}

fn pid_of(events: &[Value], member: &str) -> rustix::process::Pid {
    pid(events
        .iter()
        .filter(|event| event["member"] == member)
        .find_map(|event| event["pid"].as_u64())
        .unwrap())
}

/// A process that is stopped until this is dropped, so that a failed test leaves none stopped.
struct Suspended(rustix::process::Pid);

impl Suspended {
    fn new(process: rustix::process::Pid) -> Suspended {
        kill_process(process, Signal::STOP).unwrap();
        Suspended(process)
    }
}

impl Drop for Suspended {
    fn drop(&mut self) {
        let _ = kill_process(self.0, Signal::CONT);
    }
}

/// Returns standard output, or standard error of a command that failed.
fn run(place: &ClusterDir, line: &str) -> Result<String, String> {
    let output = gantry().args(line.split(' ')).args(["-n", &place.name_server()]).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

/// Retries a command until it succeeds, because on a busy machine an election may be in progress at any time.
fn eventually(place: &ClusterDir, line: &str) -> String {
    until("the command to give the expected result", || {
        run(place, line).map_err(|why| format!("{line}: {why}"))
    })
}

fn json(place: &ClusterDir, line: &str) -> Value {
    eventually(place, &format!("{line} --output json")).parse().unwrap()
}

fn wait_for_failure(place: &ClusterDir, line: &str, expected: &str) {
    until("the command to give the expected result", || {
        let output = gantry().args(line.split(' ')).args(["-n", &place.name_server()]).output().unwrap();
        let output_text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (!output.status.success() && output_text.contains(expected))
            .then_some(())
            .ok_or(format!("{line}: {output_text}"))
    });
}

/// Removes a broker group from a name server.
fn unregister(name_server: &str, group: &str) {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let client = client::Connections::default().to(name_server).await.unwrap();
        let Some(known) =
            client::namesrv::cluster_info(&client).await.unwrap().broker_addr_table.remove(group)
        else {
            return;
        };
        for (id, address) in &known.broker_addrs {
            let broker = BrokerIdentity {
                broker_name: group.into(),
                broker_addr: address.into(),
                cluster_name: known.cluster.as_str().into(),
                broker_id: *id,
            };
            client::namesrv::unregister_broker(&client, &broker).await.unwrap();
        }
    });
}

/// Logs in by the console's link, and returns its first page as JSON.
fn overview(link: &str) -> String {
    let (host, query) = link.trim_start_matches("http://").split_once('/').unwrap();
    let get = |path: &str, cookie: &str| {
        let (mut stream, mut response) = (TcpStream::connect(host).unwrap(), String::new());
        write!(
            stream,
            "GET /{path} HTTP/1.1\r\nHost: {host}\r\nCookie: {cookie}\r\nConnection: close\r\n\r\n"
        )
        .unwrap();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    let login = get(query, "");
    get("?format=json", login.split_once("set-cookie: ").unwrap().1.split(';').next().unwrap())
}

fn has_switchover_request(place: &ClusterDir) -> bool {
    let port = place.name_server().rsplit_once(':').unwrap().1.parse().unwrap();
    let cluster =
        tokio::runtime::Runtime::new().unwrap().block_on(local::control::query(port, None)).unwrap();
    cluster["metadata"]["annotations"][planner::labels::SWITCHOVER].is_string()
}

fn wait_for_bodies(place: &ClusterDir, bodies: &[&str]) {
    until("the command to give the expected result", || {
        let read = run(place, "consume orders --from earliest")?;
        bodies.iter().all(|body| read.contains(body)).then_some(()).ok_or(read)
    });
}
