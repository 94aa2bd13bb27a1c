//! Tests of `gantry status` on a degraded cluster: name servers that list unreachable brokers.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Output, Stdio};

use client::{Client, ClientOptions, Connections};
use protocol::bodies::register_broker::RegisterBrokerBody;
use protocol::requests::RegisterBroker;
use serde_json::Value;
use tempfile::TempDir;
use testkit::ports::Slot;
use tokio::runtime::Runtime;

/// A name server without brokers; killed at the end.
pub struct NameServer {
    up: Child,
    pub address: String,
    /// A registration lasts as long as its connection.
    registered: Vec<(Runtime, Client)>,
    _dir: TempDir,
    _slot: Slot,
}

impl NameServer {
    pub fn start() -> NameServer {
        let text = format!(
            "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
             spec: {{ version: {}, nameServers: {{ replicas: 1 }}, brokers: {{ groups: 0, storage: {{ size: 1Gi }} }} }}\n",
            env!("CARGO_PKG_VERSION")
        );
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.yaml");
        std::fs::write(&file, testkit::light::manifest(&text)).unwrap();
        let slot = Slot::take();
        let offset = slot.offset;
        let mut up = Command::new(env!("CARGO_BIN_EXE_gantry"))
            .arg("up")
            .arg(file)
            .args(["--output", "json", "--port-offset", &offset.to_string(), "--data"])
            .arg(dir.path().join("data"))
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(up.stdout.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().contains("cluster_ready")));
        std::thread::spawn(move || lines.count());
        let address = format!("127.0.0.1:{}", 9876 + offset);
        NameServer { up, address, registered: Vec::new(), _dir: dir, _slot: slot }
    }

    /// Registers a broker at an address with no listener, and returns the address.
    pub fn register(&mut self, group: &str, id: i64) -> String {
        let addr = testkit::ports::reserve().to_string();
        let header = RegisterBroker {
            broker_name: group.into(),
            broker_addr: addr.as_str().into(),
            cluster_name: "C".into(),
            ha_server_addr: "".into(),
            broker_id: id,
            heartbeat_timeout_millis: None,
            enable_acting_master: None,
            compressed: false,
            body_crc32: 0,
            zone_name: None,
            listeners: None,
            administrators: None,
            forwards: None,
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let client = runtime.block_on(async {
            let client = Connections::new(ClientOptions::default()).to(&self.address).await.unwrap();
            let body = RegisterBrokerBody::default();
            client::namesrv::register_broker(&client, &header, &body).await.unwrap();
            client
        });
        self.registered.push((runtime, client));
        addr
    }

    fn status(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_gantry"));
        command.arg("status").args(arguments).env("NAMESRV_ADDR", &self.address);
        command.output().unwrap()
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        let _ = self.up.kill();
        let _ = self.up.wait();
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

#[test]
fn unreachable_brokers_are_listed_and_exit_with_6() {
    let mut name_server = NameServer::start();
    let master = name_server.register("a", 0);
    let slave = name_server.register("a", 1);
    let output = name_server.status(&["--output", "json"]);
    assert_eq!(output.status.code(), Some(6));
    let rows: Vec<Value> =
        text(&output.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let seen: Vec<(&Value, &Value, &Value)> =
        rows.iter().map(|row| (&row["role"], &row["address"], &row["reachable"])).collect();
    let expected: [(Value, Value, Value); 2] = [
        ("master".into(), master.as_str().into(), false.into()),
        ("slave".into(), slave.as_str().into(), false.into()),
    ];
    assert_eq!(seen, expected.each_ref().map(|(role, address, reachable)| (role, address, reachable)));
    let stderr = text(&output.stderr);
    assert!(
        stderr.starts_with(&format!(
            "gantry: the cluster is degraded:\n  master {master} of a does not answer: "
        )),
        "{stderr}"
    );
    assert!(stderr.contains(&format!("\n  slave {slave} of a does not answer: ")), "{stderr}");
}

#[test]
fn name_server_without_brokers_is_degraded() {
    let name_server = NameServer::start();
    let output = name_server.status(&[]);
    assert_eq!(output.status.code(), Some(6));
    assert_eq!(text(&output.stderr), "gantry: the cluster is degraded:\n  no broker is registered\n");
}

#[test]
fn watch_prints_a_change_and_continues_while_the_cluster_is_degraded() {
    let mut name_server = NameServer::start();
    let mut command = Command::new(env!("CARGO_BIN_EXE_gantry"));
    command.args(["status", "-w", "-n", &name_server.address]).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut watch = command.spawn().unwrap();
    let mut lines = BufReader::new(watch.stderr.take().unwrap()).lines().map(Result::unwrap);
    let was_empty = lines.any(|line| line == "  no broker is registered");
    let broker = name_server.register("a", 0);
    let has_changed = lines.any(|line| line.contains(&broker));
    watch.kill().unwrap();
    watch.wait().unwrap();
    assert!(was_empty && has_changed);
}
