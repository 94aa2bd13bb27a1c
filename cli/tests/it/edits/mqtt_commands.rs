//! Tests of `gantry mqtt` on a cluster with a gateway and access control, with Mosquitto's commands as clients.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};
use testkit::wait::{DEADLINE, until};

use super::secured::{PASSWORD, manifest, with_admin};
use crate::fixture::{ClusterDir, Up, gantry, pid};

/// Has a space and reverses the text that follows it.
const LAMP: &str = "lamp \u{202e}1";

struct Cluster {
    place: ClusterDir,
    mqtt_port: String,
}

impl Cluster {
    /// Runs `gantry` with arguments that are separated by commas. Returns its exit status, output and errors.
    fn run(&self, line: &str) -> (i32, String, String) {
        let mut command = gantry();
        command.args(line.split(',')).args(["-n", &self.place.name_server(), "--user", "admin"]);
        let output = command.env("GANTRY_SECRET", PASSWORD).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    }

    /// Asserts the exit status of a command, and that its output or its errors contain each of `parts`.
    fn prints(&self, line: &str, status: i32, parts: &[&str]) {
        let (actual, stdout, stderr) = self.run(line);
        let words = Vec::from_iter(stdout.split(' ').filter(|word| !word.is_empty())).join(" ") + &stderr;
        assert!(
            actual == status && parts.iter().all(|part| words.contains(part)),
            "{line}: {actual} {words}"
        );
        assert!(!words.contains(['\u{202e}', '\x1b']), "{line}: {words:?}");
    }

    /// Returns these keys of each object that a command prints.
    fn json(&self, line: &str, keys: &str) -> Value {
        let (status, stdout, stderr) = self.run(&format!("{line},-o,json"));
        assert_eq!(status, 0, "{line}: {stderr}");
        let rows = stdout.lines().map(|row| row.parse::<Value>().unwrap());
        rows.map(|row| Value::from_iter(keys.split(' ').map(|key| row[key].clone()))).collect()
    }

    fn mosquitto(&self, command: &str, user: &str, line: &str) {
        let mut command = Command::new(format!("mosquitto_{command}"));
        command.args(["-h", "127.0.0.1", "-p", &self.mqtt_port, "-u", user, "-P", PASSWORD, "-q", "1"]);
        // A gateway learns of a new user with a delay.
        command.args(line.split(','));
        until(line, || {
            command
                .output()
                .map_err(|error| error.to_string())
                .and_then(|output| output.status.success().then_some(()).ok_or(format!("{output:?}")))
        });
    }

    /// Resumes the session of `LAMP` with a retained will, and never acknowledges a message.
    fn connect_lamp(&self) -> TcpStream {
        let mut packet = b"\x10\0\0\x04MQTT\x04\xe4\0\0".to_vec();
        for field in [LAMP, "home/lamp", "gone", "app", PASSWORD] {
            packet.extend([&[0, field.len() as u8], field.as_bytes()].concat());
        }
        packet[1] = packet.len() as u8 - 2;
        let (mut stream, mut connack) =
            (TcpStream::connect(format!("127.0.0.1:{}", self.mqtt_port)).unwrap(), [0; 4]);
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.write_all(&packet).and_then(|()| stream.read_exact(&mut connack)).unwrap();
        assert_eq!(connack, [0x20, 2, 1, 0]);
        stream
    }

    fn until_json(&self, line: &str, keys: &str, expected: Value) {
        until(&format!("{line} to print {expected}"), || {
            let actual = self.json(line, keys);
            (actual == expected).then_some(()).ok_or(actual.to_string())
        });
    }
}

#[test]
fn mqtt_sessions_and_retained_messages_are_shown_and_deleted() {
    let spec = "acl: { enabled: true, superUserSecretRef: { name: admin } }, \
                gateway: { enabled: true, replicas: 1, config: { allowPlainPasswords: 'true' } },";
    let place =
        ClusterDir::new(&manifest(spec, "groups: 2, replicasPerGroup: 2, replication: { mode: Sync }"));
    let mut up = Up::start(with_admin(&place));
    let events = up.events_until("cluster_ready");
    let mqtt_port = events.last().unwrap()["mqtt"].as_str().unwrap().split_once(':').unwrap().1.to_owned();
    let password = place.file().with_file_name("password.txt");
    std::fs::write(&password, PASSWORD).unwrap();
    let cluster = Cluster { place, mqtt_port };
    for user in ["app", "ops"] {
        cluster.prints(
            &format!("access,create,{user},--super,--password-file,{}", password.display()),
            0,
            &[],
        );
    }
    sessions(&cluster);
    retained_messages(&cluster);

    let kill = |member: &str| {
        let ready = events.iter().find(|event| event["event"] == "ready" && event["member"] == member);
        kill_process(pid(ready.unwrap()["pid"].as_u64().unwrap()), Signal::KILL).unwrap();
    };
    cluster.prints("mqtt,status,--broker,dev-broker-1", 1, &["it has no MQTT state"]);
    kill_process(up.pid(), Signal::STOP).unwrap();
    kill("dev-broker-1-0");
    kill("dev-broker-0-1");
    cluster.prints("mqtt,session,delete,meter", 0, &["of user ops deleted"]);
    assert_eq!(cluster.json("mqtt,retained", "name"), json!([["garden/door"]]));
    assert_eq!(cluster.json("mqtt,status", "home_group gateways retained"), json!([["dev-broker-0", 1, 1]]));
    kill_process(up.pid(), Signal::CONT).unwrap();
    assert!(up.stop(Signal::TERM).0.success());
}

fn sessions(cluster: &Cluster) {
    for (user, id) in [("app", LAMP), ("ops", LAMP), ("ops", "meter")] {
        cluster.mosquitto("sub", user, &format!("-c,-E,-i,{id},-t,commands/+"));
    }
    let all = json!([[LAMP, "app", false], [LAMP, "ops", false], ["meter", "ops", false]]);
    cluster.until_json("mqtt,sessions", "client_id user connected", all);
    cluster.prints("mqtt,status", 0, &["home group dev-broker-0\n", "sessions 0 connected, 3 offline"]);
    assert_eq!(cluster.json("mqtt,sessions,me", "client_id subscription_count"), json!([["meter", 1]]));
    cluster.prints(
        "mqtt,sessions,--max,1",
        0,
        &["\nlamp \\u{202e}1 app offline", "more than 1; raise --max"],
    );
    cluster.prints("mqtt,session,describe,met", 1, &["MQTT session \"met\" does not exist"]);
    cluster.prints(
        &format!("mqtt,session,delete,{LAMP}"),
        1,
        &["\"app\", \"ops\"; select one with --session-user"],
    );

    let mut lamp = cluster.connect_lamp();
    cluster.mosquitto("pub", "app", "-t,commands/all,-m,on");
    let of_app = format!("{LAMP},--session-user,app");
    let describe = format!("mqtt,session,describe,{of_app}");
    cluster.until_json(&describe, "connected will in_flight_count", json!([[true, "home/lamp", 1]]));
    cluster.prints(&describe, 0, &["expires never", "\ncommands/+ 1 -", " 1 PUBACK dev-broker-0 "]);
    cluster.prints(&format!("mqtt,session,delete,{of_app}"), 0, &["app deleted", "published to home/lamp"]);
    lamp.read_to_end(&mut Vec::new()).unwrap();
    cluster.until_json("mqtt,sessions", "user", json!([["ops"], ["ops"]]));
}

fn retained_messages(cluster: &Cluster) {
    for line in ["-t,home/door,-m,\x1b[31m\nopen", "-t,garden/door,-m,closed"] {
        cluster.mosquitto("pub", "app", &format!("-r,{line}"));
    }
    let all =
        json!([["garden/door", 1, "closed"], ["home/door", 1, "\x1b[31m\nopen"], ["home/lamp", 0, "gone"]]);
    cluster.until_json("mqtt,retained", "name qos body", all);
    cluster.prints("mqtt,retained,+/door", 0, &["\nhome/door 1 10 B ", " \\u{1b}[31m\\nopen\n"]);
    cluster.prints("mqtt,retained,--max,2", 0, &["more than 2; raise --max"]);
    assert_eq!(cluster.run("mqtt,retained,--max,3").2, "");
    cluster.prints("mqtt,retained,home#,--delete", 2, &["'home#'", "are whole levels"]);
    cluster.prints("mqtt,retained,--delete", 2, &["<FILTER>"]);
    cluster.prints(
        "mqtt,retained,home/#,--delete",
        0,
        &["2 retained messages deleted", "starting with home/door"],
    );
    assert_eq!(cluster.json("mqtt,retained,home/#,--delete", "deleted"), json!([[0]]));

    cluster.prints("consume,MQTT", 0, &[" mqtt=garden/door closed\n"]);
    cluster.prints("produce,MQTT,--body,forged", 1, &["only MQTT clients write to the topic MQTT"]);
}
