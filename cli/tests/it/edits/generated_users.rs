//! Tests of the users that `gantry up` generates, and of how commands and clients find them.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use testkit::wait::{DEADLINE, until};

use super::secured::manifest;
use crate::fixture::{ClusterDir, Up, gantry, outcome};

const CLOSED: &str = "acl: { enabled: true }, tls: { internal: Required }, \
                      listeners: [{ name: internal, type: PodService, port: 10911, tls: { mode: Permissive } }],";

#[test]
fn commands_beside_the_cluster_find_the_administrator_and_others_are_told_where_to_look() {
    let brokers = "groups: 1, replicasPerGroup: 2, replication: { mode: Controller }";
    let place = ClusterDir::new(&manifest(&format!("{CLOSED} controllers: {{ replicas: 1 }},"), brokers));
    let mut up = Up::start(place.command());
    let ready = up.event("cluster_ready");
    let credentials = ready["credentials"].as_str().unwrap();

    // `failovers` calls the controllers.
    for line in ["topic create orders", "produce orders --body a", "consume orders", "status", "failovers"] {
        until(line, || succeeds(gantry(), &place.name_server(), line));
    }

    // Another user has another control socket.
    let elsewhere = tempfile::tempdir().unwrap();
    let mut other_user = gantry();
    other_user.env("TMPDIR", elsewhere.path());
    let with_another_cluster = format!("{};127.0.0.2:{}", place.name_server(), 9876 + place.offset);
    for (command, name_servers) in [(other_user, place.name_server()), (gantry(), with_another_cluster)] {
        let error = succeeds(command, &name_servers, "produce orders --body b").unwrap_err();
        assert!(error.contains(&format!("The credentials are in {credentials} ")), "{error}");
    }

    assert!(up.stop(Signal::TERM).0.success());
    assert_private(&place.data());
}

#[test]
fn application_user_works_on_a_new_broker_group_and_at_the_gateway_and_survives_a_restart() {
    let text = |groups: u32| {
        let more = format!("{CLOSED} gateway: {{ enabled: true, replicas: 1 }},");
        manifest(&more, &format!("groups: {groups}, replicasPerGroup: 1"))
    };
    let place = ClusterDir::new(&text(1));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    let dir = place.data().join("dev-app");
    let read = |key: &str| fs::read_to_string(dir.join(key)).unwrap();
    let password = read("password");
    let as_application = |line: &str| {
        succeeds(
            gantry(),
            &place.name_server(),
            &format!("{line} --profile {}/client.properties", dir.display()),
        )
    };

    let error = as_application("topic create orders").unwrap_err();
    assert!(error.contains("User:gantry-app has no permission"), "{error}");

    let mut publish = Command::new("sh");
    let script =
        "mosquitto_pub -L mqtt://$ROCKETMQ_username:$ROCKETMQ_password@$ROCKETMQ_mqtt/dev/1 -q 1 -m on";
    publish.args(["-c", &format!(". {}/env && {script}", dir.display())]);
    until("a publish", || publish.status().unwrap().success());

    for (address, login) in [(read("mqtt"), ANONYMOUS_MQTT), (read("amqp"), ANONYMOUS_AMQP)] {
        let response = exchange(&address, login);
        assert!(response.contains(&format!("The credentials are in {} ", dir.display())), "{response:?}");
    }
    assert!(up.stop(Signal::TERM).0.success());

    fs::remove_dir_all(&dir).unwrap();
    place.edit(&text(2));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(read("password"), password);
    until("a send to the new broker group", || {
        succeeds(gantry(), &place.name_server(), "topic create new --queues 1")?;
        as_application("produce new --body a")?;

        let read =
            gantry().args(["consume", "new", "-o", "json", "-n", &place.name_server()]).output().unwrap();
        let read = String::from_utf8(read.stdout).unwrap();
        if read.contains("dev-broker-1") { Ok(()) } else { Err(read) }
    });
    as_application("consume new").unwrap();
    assert!(up.stop(Signal::TERM).0.success());
}

#[test]
fn built_in_quickstart_listens_only_on_loopback() {
    let (status, error) = outcome(gantry().args(["up", "--bind", "0.0.0.0"]).output().unwrap());

    assert!(status == Some(4) && error.contains("quickstart has no access control"), "{error}");
}

/// A CONNECT of MQTT 5 with the client ID `a`.
const ANONYMOUS_MQTT: &[u8] = b"\x10\x0e\0\x04MQTT\x05\x02\0\x3c\0\0\x01a";
/// The SASL header, a sasl-init with the mechanism ANONYMOUS, the AMQP header, and an open with the container ID `a`.
const ANONYMOUS_AMQP: &[u8] =
    b"AMQP\x03\x01\0\0\0\0\0\x19\x02\x01\0\0\0\x53\x41\xc0\x0c\x01\xa3\x09ANONYMOUS\
                                AMQP\0\x01\0\0\0\0\0\x11\x02\0\0\0\0\x53\x10\xc0\x04\x01\xa1\x01a";

/// Sends a request, and returns all that the server sends before it closes the connection.
fn exchange(address: &str, request: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    stream.write_all(request).unwrap();

    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    String::from_utf8_lossy(&response).into_owned()
}

fn succeeds(mut command: Command, name_servers: &str, line: &str) -> Result<(), String> {
    let (status, error) = outcome(command.args(line.split(' ')).args(["-n", name_servers]).output().unwrap());
    if status == Some(0) { Ok(()) } else { Err(error) }
}

fn assert_private(path: &Path) {
    let mode = path.metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o077, 0, "{} has mode {mode:o}", path.display());

    for entry in fs::read_dir(path).into_iter().flatten() {
        assert_private(&entry.unwrap().path());
    }
}
