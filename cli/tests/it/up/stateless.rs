//! Proxies, gateways and the console of `gantry up`.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use testkit::wait::{DEADLINE, poll, until};

use crate::fixture::{ClusterDir, Up, gantry, manifest, pid, wait_for_exit};

fn with_proxy(fields: &str) -> String {
    manifest(1).replace("brokers:", &format!("proxy: {{ {fields} }}, brokers:"))
}

/// An MQTT client can connect only if a broker group stores its session.
fn with_gateway(groups: u32) -> String {
    let fields = format!(
        "gateway: {{ enabled: true, replicas: 1 }}, \
         brokers: {{ groups: {groups}, replicasPerGroup: 1, config: {{ mappedFileSizeCommitLog: 8MiB }},"
    );
    manifest(1).replace("brokers: { groups: 0,", &fields)
}

/// Returns whether a link starts a session.
fn logs_in(link: &str) -> bool {
    let (address, path) = link.strip_prefix("http://").unwrap().split_once('/').unwrap();
    starts_session(address, &format!("GET /{path}"), "")
}

fn starts_session(address: &str, request: &str, form: &str) -> bool {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    let head = format!(
        "Host: {address}\r\nOrigin: http://{address}\r\nConnection: close\r\nContent-Length: {}",
        form.len()
    );
    write!(stream, "{request} HTTP/1.1\r\n{head}\r\n\r\n{form}").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response.to_lowercase().contains("\r\nset-cookie:")
}

/// Finds the console process by the key file on its command line.
fn console(place: &ClusterDir) -> Option<Pid> {
    let key = place.data().canonicalize().unwrap().join("dev-console/key");
    std::fs::read_dir("/proc").unwrap().flatten().find_map(|process| {
        let command = std::fs::read_to_string(process.path().join("cmdline")).ok()?;
        process
            .file_name()
            .to_str()?
            .parse()
            .ok()
            .filter(|_| command.contains(key.to_str().unwrap()))
            .map(pid)
    })
}

#[test]
fn console_starts_on_demand_restarts_and_exits_with_the_runner() {
    let place = ClusterDir::new(&manifest(1));
    let mut up = Up::start(place.command());
    let link = up.event("cluster_ready")["console"].as_str().unwrap().to_owned();
    assert_eq!(console(&place), None);
    assert!(!logs_in(&format!("{link}0")));
    kill_process(console(&place).unwrap(), Signal::KILL).unwrap();
    assert!(up.event("note")["text"].as_str().unwrap().starts_with("the console has exited (signal: 9"));
    assert!(logs_in(&link));
    let second = console(&place).unwrap();
    kill_process(up.pid(), Signal::KILL).unwrap();
    wait_for_exit(second);
}

#[test]
fn proxy_and_console_move_when_their_ports_are_taken() {
    let place = ClusterDir::new(&with_proxy("enabled: true, replicas: 1"));
    let default_addresses = [8081, 9875].map(|port| format!("127.0.0.1:{}", port + place.offset));
    let _taken = default_addresses.each_ref().map(TcpListener::bind);
    let mut up = Up::start(place.command());
    assert!(up.next_note().starts_with("dev-proxy-0 listens on port "));
    let ready = up.event("cluster_ready");
    assert_ne!(ready["proxy"], default_addresses[0]);
    TcpStream::connect(ready["proxy"].as_str().unwrap()).unwrap();
    assert!(logs_in(ready["console"].as_str().unwrap()));
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn a_gateway_replaces_the_ports_that_are_taken_and_status_says_where_it_is() {
    let text = with_gateway(1).replace("brokers:", "proxy: { enabled: true, replicas: 1 }, brokers:");
    let place = ClusterDir::new(&text);
    let _taken = [1883, 5671, 5672].map(|port| TcpListener::bind(("127.0.0.1", port + place.offset)));
    let mut up = Up::start(place.command());
    let ready = up.event("cluster_ready");
    let [grpc, mqtt, amqp] = ["proxy", "mqtt", "amqp"].map(|protocol| ready[protocol].as_str().unwrap());
    let greet = |address: &str, greeting: &[u8]| {
        let (mut stream, mut response) = (TcpStream::connect(address).unwrap(), [0; 4]);
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.write_all(greeting).unwrap();
        stream.read_exact(&mut response).unwrap();
        response
    };
    assert_eq!(greet(mqtt, b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01a"), [0x20, 2, 0, 0]);
    assert_eq!(&greet(amqp, b"AMQP\x03\x01\0\0"), b"AMQP");
    let expected = format!(
        "gRPC clients connect to {grpc}; 1 of 1 proxies ready\n\
         MQTT clients connect to {mqtt}, AMQP clients to {amqp}; 1 of 1 gateways ready\n"
    );
    let run = |command| gantry().args([command, "-n", &place.name_server()]).output().unwrap();
    until("status and explain to report both", || {
        let [status, explain] = ["status", "explain"].map(run);
        if status.stderr.starts_with(expected.as_bytes()) && explain.stdout.starts_with(b"dev: it is ready") {
            Ok(())
        } else {
            Err(format!("{status:?} {explain:?}"))
        }
    });
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn edits_add_proxies_replace_them_one_by_one_and_remove_them() {
    let place = ClusterDir::new(&manifest(1));
    let mut command = place.command();
    command.arg("--no-console");
    let mut up = Up::start(command);
    let ready = up.event("cluster_ready");
    assert_eq!([&ready["proxy"], &ready["console"]], [&Value::Null; 2]);
    let mut edit = |fields: &str| -> Vec<String> {
        place.edit(&with_proxy(fields));
        let line =
            |event: &Value| Some(format!("{} {}", event["member"].as_str()?, event["event"].as_str()?));
        up.events_until("as_wanted").iter().filter_map(line).collect()
    };
    assert_eq!(edit("enabled: true, replicas: 1"), ["dev-proxy-0 ready"]);
    assert_eq!(edit("enabled: true"), ["dev-proxy-1 ready"]);
    assert_eq!(
        edit("enabled: true, config: { maxConnections: 9 }"),
        ["dev-proxy-0 stopped", "dev-proxy-0 restarted", "dev-proxy-1 stopped", "dev-proxy-1 restarted"]
    );
    place.edit(&manifest(1));
    for _ in 0..2 {
        assert!(up.event("stopped")["member"].as_str().unwrap().starts_with("dev-proxy-"));
    }
    assert_eq!(up.stop(Signal::TERM).1.iter().filter(|event| event["event"] == "stopped").count(), 1);
}

#[test]
fn frontends_work_with_required_tls_and_viewers_log_in_as_users() {
    let text = include_str!("../../../../deploy/security/secured.yaml")
        .replace("  acl:", "  proxy: { enabled: true, replicas: 1 }\n  gateway: { enabled: true }\n  acl:");
    let (place, secret) = (ClusterDir::new(&text), tempfile::tempdir().unwrap());
    // Encodings that Notepad and PowerShell write.
    let password = Vec::from_iter("\u{feff}open-sesame-1234\r\n".encode_utf16().flat_map(u16::to_le_bytes));
    std::fs::write(secret.path().join("username"), "\u{feff}admin\r\n").unwrap();
    std::fs::write(secret.path().join("password"), password).unwrap();
    let mut command = place.command();
    command.arg(format!("--secret=admin={}", secret.path().display()));
    let mut up = Up::start(command);
    // A proxy is ready only after a name server has responded to it.
    let link = up.event("cluster_ready")["console"].as_str().unwrap().to_owned();
    let log_in = |form| starts_session(link.split('/').nth(2).unwrap(), "POST /login", form);
    assert!(!logs_in(&link) && !log_in("user=admin&password=wrong"));
    // Failed logins are rate limited.
    let interval = std::time::Duration::from_secs(1);
    poll("the super user to log in", DEADLINE, interval, || log_in("user=admin&password=open-sesame-1234"));
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn cluster_that_lost_its_state_file_is_ready_only_with_its_gateway() {
    let place = ClusterDir::new(&with_gateway(2));
    for _ in 0..2 {
        let mut up = Up::start(place.command());
        TcpStream::connect(up.event("cluster_ready")["mqtt"].as_str().unwrap()).unwrap();
        assert!(up.stop(Signal::TERM).0.success());
        std::fs::remove_file(place.data().join("dev-cluster.json")).unwrap();
    }
}
