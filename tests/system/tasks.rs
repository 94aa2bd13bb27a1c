//! Injects a panic or an early return into each kind of task of each server, and checks how its process ends.

use std::fs;
use std::process::{Child, Command};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use serde_json::json;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::until;
use testkit::{http, kubernetes};
use tests::command;
use tests::connection::Connection;

// Ports that a slot reserves. Every server uses the same ones, because only one runs at a time.
const CLIENT_PORT: u16 = 10911;
const REPLICATION_PORT: u16 = 10912;
const HEALTH_PORT: u16 = 10914;
const ADMIN_PORT: u16 = 10915;
const UNUSED_PORT: u16 = 9876;

const TOKEN: &str = "token-of-the-task-tests";
const FAILURE: &str = "stopping the process: ";

#[test]
fn failed_background_task_stops_the_broker() {
    let broker = |host: &Host| host.broker("");
    assert_supervised(broker, &["role", "client-port", "name-servers", "repair"]);
    assert_panic_stops(broker, &["signals", "http-port", "admin-port", "liveness", "registration"]);
}

#[test]
fn failed_task_of_a_master_stops_the_broker() {
    let schedulers = ["delayed-messages", "timer-messages", "transaction-checks", "pop-maintenance"];
    assert_supervised(|host| host.broker(""), &schedulers);
    assert_supervised(|host| host.broker(""), &["replication-port"]);
}

#[test]
fn failed_task_of_a_slave_stops_the_broker() {
    let broker = |host: &Host| {
        host.broker(&format!("enableControllerMode=true\ncontrollerAddr={}", host.address(UNUSED_PORT)))
    };
    assert_supervised(broker, &["slave", "controller-reports", "replica-monitor"]);
}

#[test]
fn failed_archive_task_stops_the_broker() {
    let broker = |host: &Host| {
        let archive = host.path("archive");
        fs::create_dir(&archive).unwrap();
        host.broker(&format!("archiveUrl=file://{archive}\narchiveOwner=test\narchiveIntervalMillis=100"))
    };
    assert_panic_stops(broker, &["archive-standby"]);
    assert_supervised(broker, &["archive-writer"]);
}

#[test]
fn panic_in_a_thread_stops_the_broker() {
    let broker = |host: &Host| host.broker(&format!("tls.config.file={}", host.write("tls", "")));
    for thread in ["store-flush", "store-writeback", "store-files", "store-scrub", "tls-files"] {
        Faulty::start(broker, &format!("panic:{thread}")).assert_stops(&format!("thread {thread} panicked"));
    }
}

#[test]
fn panic_in_blocking_work_stops_the_broker() {
    let broker = Faulty::start(|host| host.broker("flushConsumerOffsetInterval=100"), "panic:offset-write");
    broker.assert_stops("injected into offset-write");
}

#[test]
fn panic_in_a_handler_ends_only_its_connection() {
    let mut broker = Faulty::start(|host| host.broker(""), "panic:offset-search");
    let mut bystander = broker.connect();
    let queue = Fields(&[("topic", "T"), ("queueId", "0"), ("timestamp", "0")]);

    assert!(broker.connect().call(RequestCode::SEARCH_OFFSET_BY_TIMESTAMP, &queue, b"").is_err());
    assert!(broker.log().contains("injected into offset-search"), "{}", broker.log());
    assert_eq!(bystander.call(RequestCode::GET_MAX_OFFSET, &queue, b"").unwrap().code, ResponseCode::SUCCESS);

    // A member stops cleanly when its standard input closes.
    drop(broker.child.stdin.take());
    assert_eq!(broker.exit_status(), Some(0), "{}", broker.log());
}

#[test]
fn panic_in_the_store_stops_the_broker_even_in_a_connection() {
    let broker = Faulty::start(|host| host.broker("autoCreateTopicEnable=true"), "panic:store-append");
    let message = Fields(&[
        ("producerGroup", "P"),
        ("topic", "T"),
        ("defaultTopic", "TBW102"),
        ("defaultTopicQueueNums", "1"),
        ("queueId", "0"),
        ("sysFlag", "0"),
        ("bornTimestamp", "0"),
        ("flag", "0"),
    ]);

    let response = broker.connect().call(RequestCode::SEND_MESSAGE, &message, b"body");

    assert_eq!(response.ok().map(|response| response.remark), None);
    broker.assert_stops("a client connection panicked at crates/store/");
}

#[test]
fn failed_task_stops_the_name_server() {
    assert_supervised(
        |host| host.name_server(""),
        &["broker-scan", "notifications", "access-files", "client-port"],
    );
}

#[test]
fn failure_is_logged_as_json_and_with_logging_off() {
    let start = |settings| Faulty::start(|host| host.name_server(settings), "panic:broker-scan");
    start("logFormat=json")
        .assert_stops(r#""level":"ERROR","message":"stopping the process: task broker-scan"#);
    start("logLevel=off").assert_stops("task broker-scan panicked");
}

#[test]
fn failed_task_stops_the_controller() {
    assert_supervised(
        Host::controller,
        &["leader", "raft-membership", "raft-failure", "settings-files", "client-port"],
    );
}

#[test]
fn panic_in_raft_stops_the_controller() {
    let initialize = json!({ "order": "initialize", "identity": "test" }).to_string();
    for task in ["raft-core", "raft-state-machine"] {
        let mut controller = Faulty::start(Host::controller, &format!("panic:{task}"));
        until("Raft to run", || {
            // The process may exit before it responds.
            let _ =
                http::admin(controller.host.port(ADMIN_PORT), TOKEN, "POST /admin/v1/orders", &initialize);
            controller.child.try_wait().unwrap()
        });

        controller.assert_stops(&format!("injected into {task}"));
    }
}

#[test]
fn failed_task_stops_the_proxy() {
    let proxy = |host: &Host| {
        host.member("proxy", &format!("remotingListenPort=0\ngrpcServerPort={}", host.port(CLIENT_PORT)))
    };
    assert_supervised(proxy, &["registration", "presence", "renewals", "routes", "client-port"]);
}

#[test]
fn failed_task_stops_the_gateway() {
    let gateway = |host: &Host| {
        let ports = format!("mqttPort={}\nmqttTlsPort=0\namqpPort=0\namqpTlsPort=0", host.port(CLIENT_PORT));
        host.member("gateway", &ports)
    };
    assert_supervised(gateway, &["mqtt-writer", "mqtt-lease", "mqtt-readers", "listener"]);
}

#[test]
fn failed_task_stops_the_operator() {
    assert_supervised(Host::operator, &["http-port", "watch", "reconcile", "redirects", "documents"]);
    assert_panic_stops(Host::operator, &["leader-election"]);
}

#[test]
fn failed_task_stops_the_console() {
    let console = |host: &Host| {
        let mut console = Command::new(command::gantry());
        console.args(["console", "--listen", "127.0.0.1:0", "-n", &host.address(UNUSED_PORT)]);
        console
    };
    assert_supervised(console, &["client-port", "sessions"]);
}

#[test]
fn failed_task_stops_gantry_up() {
    // No member may start, because it would outlive the runner and keep its ports.
    let stopped = |host: &Host| {
        let manifest = format!("{}  stopped: true\n", include_str!("../../deploy/quickstart.yaml"));
        let mut up = host.up();
        up.arg(host.write("cluster.yaml", &manifest));
        up
    };
    assert_supervised(stopped, &["reconcile", "documents", "control-socket", "console"]);
    assert_panic_stops(Host::up, &["supervisor"]);
}

/// Asserts that both a panic and an early return of each task stop the server.
fn assert_supervised(server: impl Fn(&Host) -> Command, tasks: &[&str]) {
    assert_panic_stops(&server, tasks);

    for task in tasks {
        let line = Faulty::start(&server, &format!("return:{task}")).assert_stops(&format!("task {task} "));
        assert!(line.contains("it returned before it was told to stop"), "{line}");
    }
}

fn assert_panic_stops(server: impl Fn(&Host) -> Command, tasks: &[&str]) {
    for task in tasks {
        Faulty::start(&server, &format!("panic:{task}")).assert_stops(&format!("task {task} panicked"));
    }
}

/// A process with an injected fault. Dropping it kills the process.
struct Faulty {
    child: Child,
    host: Host,
}

impl Faulty {
    fn start(server: impl Fn(&Host) -> Command, fault: &str) -> Faulty {
        eprintln!("injecting {fault}");
        let host = Host { dir: tempfile::tempdir().unwrap(), slot: Slot::take() };
        let mut server = server(&host);
        server.env("INJECT_FAULT", fault).env("RUST_BACKTRACE", "0");

        Faulty { child: command::spawn_with_log(&mut server, host.path("log").as_ref()), host }
    }

    fn connect(&self) -> Connection {
        until("the client port to open", || Connection::connect(&self.host.address(CLIENT_PORT)).ok())
    }

    fn log(&self) -> String {
        fs::read_to_string(self.host.path("log")).unwrap()
    }

    fn exit_status(&mut self) -> Option<i32> {
        until("the process to exit", || self.child.try_wait().unwrap().ok_or_else(|| self.log())).code()
    }

    /// Asserts that the process exits and logs exactly one failure, which contains `text`. Returns that line.
    fn assert_stops(mut self, text: &str) -> String {
        assert_eq!(self.exit_status(), Some(101), "{}", self.log());

        let log = self.log();
        let failures = Vec::from_iter(log.lines().filter(|line| line.contains(FAILURE)));
        assert!(matches!(failures[..], [line] if line.contains(text)), "expected {text:?} once in:\n{log}");
        failures[0].to_owned()
    }
}

impl Drop for Faulty {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The directory and the ports of one process. Its name server does not exist.
struct Host {
    dir: TempDir,
    slot: Slot,
}

impl Host {
    fn broker(&self, more: &str) -> Command {
        let settings = [
            "brokerName=faulty",
            "mappedFileSizeCommitLog=1048576",
            "maxMessageSize=65536",
            // Test machines often have fuller disks than the defaults allow.
            "diskMaxUsedSpaceRatio=95",
            "diskSpaceCleanForciblyRatio=97",
            "diskSpaceWarningLevelRatio=98",
            &format!("haListenPort={}", self.port(REPLICATION_PORT)),
            more,
        ];
        self.member_with_store("broker", &settings.join("\n"))
    }

    fn controller(&self) -> Command {
        let address = self.address(CLIENT_PORT);
        self.member_with_store(
            "controller",
            &format!("controllerAddress={address}\ncontrollerPeers={address}"),
        )
    }

    fn name_server(&self, more: &str) -> Command {
        let settings =
            format!("listenPort={}\nkvConfigPath={}\n{more}", self.port(CLIENT_PORT), self.path("kv"));
        self.member("namesrv", &settings)
    }

    fn operator(&self) -> Command {
        let api_server = kubernetes::listen(&kubernetes::SharedServer::default());
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{ "name": "test", "cluster": { "server": format!("http://{api_server}") } }],
            "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "test" } }],
            "users": [{ "name": "test", "user": {} }],
        });

        let mut operator = Command::new(command::program("gantry-operator"));
        operator.args(["run", "--metrics-address", &self.address(ADMIN_PORT)]);
        operator.args(["--health-address", &self.address(HEALTH_PORT)]);
        operator.env_clear().env("KUBECONFIG", self.write("kubeconfig", &kubeconfig.to_string()));
        operator
    }

    fn up(&self) -> Command {
        let mut up = Command::new(command::gantry());
        up.args(["up", "--data", &self.path("data"), "--port-offset", &self.slot.offset.to_string()]);
        up.env("TMPDIR", self.dir.path());
        up
    }

    fn member_with_store(&self, role: &str, more: &str) -> Command {
        let settings = format!(
            "listenPort={}\nadminPort={}\nadminTokenFile={}\n{more}",
            self.port(CLIENT_PORT),
            self.port(ADMIN_PORT),
            self.write("token", TOKEN)
        );

        let mut member = self.member(role, &settings);
        member.args(["--store", &self.path("store")]);
        member
    }

    fn member(&self, role: &str, more: &str) -> Command {
        let settings = format!(
            "bindAddress=127.0.0.1\nhealthPort={}\nnamesrvAddr={}\n{more}\n",
            self.port(HEALTH_PORT),
            self.address(UNUSED_PORT)
        );

        let mut member = Command::new(command::gantry());
        member.args(["member", role, "--config", &self.write("settings.properties", &settings)]);
        member
    }

    fn port(&self, base: u16) -> u16 {
        base + self.slot.offset
    }

    fn address(&self, base: u16) -> String {
        format!("127.0.0.1:{}", self.port(base))
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    /// Writes a file and returns its path.
    fn write(&self, name: &str, text: &str) -> String {
        fs::write(self.path(name), text).unwrap();
        self.path(name)
    }
}
