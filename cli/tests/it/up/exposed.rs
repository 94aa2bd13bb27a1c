//! `gantry up --bind --advertise` and `gantry advertise`. `tests/deploy/container` tests them behind real port forwards.

use std::collections::BTreeSet;
use std::net::TcpStream;

use client::{ClientOptions, Connections, namesrv};
use rustix::process::Signal;
use serde_json::Value;
use testkit::wait::until;

use crate::fixture::{ClusterDir, Up, gantry, manifest, outcome};

fn with_brokers(fields: &str) -> ClusterDir {
    ClusterDir::new(
        &manifest(1).replace("groups: 0", &format!("groups: 1, autoCreateTopics: true, {fields}")),
    )
}

/// Returns the broker addresses that a name server gives out, sorted.
fn brokers_at(name_server: &str) -> Vec<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let connections = Connections::new(ClientOptions::default());
    let query = connections.call(name_server, async |client| namesrv::cluster_info(&client).await);
    let groups = runtime.block_on(query).unwrap().broker_addr_table.into_values();
    let mut addresses = Vec::from_iter(groups.flat_map(|group| group.broker_addrs.into_values()));
    addresses.sort();
    addresses
}

fn run(arguments: &str) -> Result<String, String> {
    let output = gantry().args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8(output.stdout.clone()).unwrap();
    if output.status.success() { Ok(text) } else { Err(outcome(output).1) }
}

#[test]
fn each_listener_returns_its_own_addresses_and_advertise_changes_them() {
    let place = with_brokers("replicasPerGroup: 1");
    let [advertised, network, internal, broker, console] =
        [9876, 9866, 9856, 10911, 9875].map(|port| port + place.offset);
    let mut command = place.command();
    command.env("GANTRY_BIND", "127.0.0.2").env("GANTRY_ADVERTISE", "mq.example");
    command.env("GANTRY_MAPPED_PORTS", format!("1:{advertised},2:{broker},{console}:3"));
    let mut up = Up::start(command);
    let events = up.events_until("cluster_ready");
    let [.., note, ready] = events.as_slice() else { panic!("{events:?}") };
    assert!(
        note["text"].as_str().unwrap().starts_with(&format!("--mapped-ports {console}:3: not used")),
        "{note}"
    );
    assert_eq!(ready["name_server"], "mq.example:1");
    assert_eq!(ready["network_name_server"], format!("127.0.0.2:{network}"));
    let at = |port| brokers_at(&format!("127.0.0.2:{port}"));
    assert_eq!(at(advertised), ["mq.example:2"]);
    assert_eq!([at(network), at(internal)].concat(), vec![format!("127.0.0.2:{broker}"); 2]);
    assert!(TcpStream::connect(("127.0.0.1", broker)).is_err());

    let advertise = |arguments: &str| -> Value {
        run(&format!("advertise -n 127.0.0.2:{internal} -o json{arguments}")).unwrap().parse().unwrap()
    };
    assert_eq!(advertise("")["console"], ready["console"]);
    let changed = advertise(&format!(" --mapped-ports 4:{broker},5:{console}"));
    assert_eq!(at(advertised), ["mq.example:4"]);
    assert!(changed["console"].as_str().unwrap().starts_with("http://mq.example:5/?key="), "{changed}");
    advertise(" ::1");
    assert_eq!(at(advertised), ["[::1]:4"]);

    let log = std::fs::read_to_string(place.data().join("dev-broker-0-0/log")).unwrap();
    assert!(!log.contains("GANTRY_"), "{log}");
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn a_cluster_with_controllers_keeps_its_messages_when_it_is_bound_to_another_address() {
    let place = with_brokers("replicasPerGroup: 2, replication: { mode: Controller }");
    let (addresses, mut sends) = (["127.0.0.1", "127.0.0.2"], 0);
    for (round, bind) in addresses.into_iter().enumerate() {
        let mut command = place.command();
        command.args(["--bind", bind]);
        let mut up = Up::start(command);
        up.event("cluster_ready");
        let at = format!("-n {bind}:{}", 9876 + place.offset);
        until("a send", || {
            sends += 1;
            run(&format!("produce orders --body {bind} {at}"))
        });
        until("a switchover", || run(&format!("switchover 0 {at}")));
        until("the new master serves every message", || {
            let read = run(&format!("consume orders -o raw {at}"))?;
            // A send that failed may have been stored, but no other duplicate is allowed.
            assert!(read.lines().count() <= sends, "{sends} sends:\n{read}");
            let bodies = BTreeSet::from_iter(read.lines());
            if bodies.iter().eq(&addresses[..=round]) { Ok(()) } else { Err(read.clone()) }
        });
        assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
    }
}

#[test]
fn every_listener_requires_tls_if_the_manifest_does() {
    let tls = "tls: {}, listeners: [{ name: internal, type: PodService, port: 10911, tls: { mode: Required } }], brokers:";
    let place = ClusterDir::new(
        &manifest(1).replace("brokers:", tls).replace("groups: 0", "groups: 1, replicasPerGroup: 1"),
    );
    let mut command = place.command();
    command.args(["--advertise", "localhost"]);
    let mut up = Up::start(command);
    let ca = up.event("cluster_ready")["ca"].as_str().unwrap().to_owned();
    for port in [9876, 9866, 9856].map(|port| port + place.offset) {
        run(&format!("topic list -n 127.0.0.1:{port} --ca {ca}")).unwrap();
        // With another temporary directory, the command does not find the cluster's certificates.
        let mut plain = crate::fixture::gantry();
        plain.args(["topic", "list", "-n", &format!("127.0.0.1:{port}")]).env("TMPDIR", place.data());
        assert!(!plain.output().unwrap().status.success());
    }
    run(&format!("advertise 127.0.0.1 -n {}", place.name_server())).unwrap();
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn addresses_that_cannot_work_are_reported_with_a_remedy() {
    let place = ClusterDir::new(&manifest(1));
    let (status, error) = outcome(place.command().args(["--bind", "192.0.2.1"]).output().unwrap());
    assert!(status == Some(4) && error.contains("give an address of this machine"), "{error}");

    let mut command = place.command();
    command.args(["--advertise", "mq.example"]);
    let mut up = Up::start(command);
    assert!(up.next_note().ends_with("add --bind 0.0.0.0"));
    up.stop(Signal::TERM);

    // Compose passes an empty value for a variable that is not set.
    let mut command = place.command();
    command.envs(local::variables::ALL.map(|name| (name, "")));
    let mut up = Up::start(command);
    up.event("cluster_ready");
    let error = run(&format!("advertise localhost -n {}", place.name_server())).unwrap_err();
    assert!(error.contains("start gantry up with --bind or --advertise"), "{error}");
    up.stop(Signal::TERM);
}
