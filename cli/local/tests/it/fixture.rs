//! A test fixture with stub members. A member's command is a shell script that reruns the test binary at the test
//! `stand_in_member`. Tests inject failures through the script.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use local::restart::RestartPolicy;
use local::{Cluster, Event, LocalOptions, StartError};
use manifest::Validated;
use rustix::process::{Pid, test_kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::{DEADLINE, until};

/// Environment variable with the path of the stub's settings file.
const CONFIG: &str = "STAND_IN_CONFIG";
/// Environment variable with the path of the stub's live settings file.
const LIVE: &str = "STAND_IN_LIVE";
/// Environment variable that keeps the stub from becoming ready. Its value is the reason.
pub const NOT_READY: &str = "STAND_IN_NOT_READY";

/// The stub member's process. It is ready as soon as it listens, and runs until standard input closes. A broker's admin
/// port reports the current contents of its live settings file.
#[test]
#[ignore = "not a test: the entry point of the processes that other tests start"]
fn stand_in_member() {
    let config = std::env::var(CONFIG).unwrap();
    let settings = read(Path::new(&config));
    let port = |key: &str| settings.get(key).map(|text| text.parse::<u16>().unwrap());
    let health = TcpListener::bind(("127.0.0.1", port("healthPort").unwrap())).unwrap();
    std::thread::spawn(move || {
        serve(&health, || match std::env::var(NOT_READY) {
            Ok(reason) => format!("HTTP/1.1 503 Service Unavailable\r\n\r\n{reason}\n"),
            Err(_) => "HTTP/1.1 200 OK\r\n\r\nok\n".to_owned(),
        });
    });
    if let Some(port) = port("adminPort") {
        let (admin, live) = (TcpListener::bind(("127.0.0.1", port)).unwrap(), std::env::var(LIVE).unwrap());
        std::thread::spawn(move || {
            serve(&admin, || {
                let status = status(&settings, &read(Path::new(&live))).to_string();
                format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{status}", status.len())
            });
        });
    }
    let _ = std::io::stdin().read_to_end(&mut Vec::new());
    std::process::exit(0);
}

fn serve(listener: &TcpListener, response: impl Fn() -> String) {
    for stream in listener.incoming() {
        let mut stream = stream.unwrap();
        let _ = stream.read(&mut [0; 1024]);
        let _ = stream.write_all(response().as_bytes());
    }
}

fn status(settings: &BTreeMap<String, String>, live: &BTreeMap<String, String>) -> Value {
    let number = |settings: &BTreeMap<String, String>, key: &str| settings[key].parse::<u64>().unwrap();
    let slave = live["brokerRole"] == "SLAVE";
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "role": if slave { "Slave" } else { "Master" },
        "brokerName": settings["brokerName"],
        "brokerId": number(settings, "brokerId"),
        "storeId": format!("{}-{}", settings["brokerName"], settings["brokerId"]),
        "state": "Ok",
        "ready": std::env::var(NOT_READY).is_err(),
        "reason": "",
        "lagBytes": 0,
        "inSync": true,
        "configRevision": number(live, "configRevision"),
        "configHash": "",
        "permission": number(live, "brokerPermission"),
        "hasOrderedTopics": false,
    })
}

/// Reads a member's settings.
pub fn read(path: &Path) -> BTreeMap<String, String> {
    daemon::config::parse(&std::fs::read_to_string(path).unwrap()).unwrap().into_iter().collect()
}

/// Writes the script that members run. It first executes `before`, in which `$2` is the role, `$4` the settings file
/// and `$6` the live settings file.
fn command(dir: &Path, before: &str) -> PathBuf {
    let path = dir.join("stand-in");
    let this = std::env::current_exe().unwrap();
    // Without --quiet, libtest on a single core leaves an unfinished line in the member's log.
    let script = format!(
        "#!/bin/sh\n{before}\n{CONFIG}=\"$4\" {LIVE}=\"$6\" exec {} --ignored --exact fixture::stand_in_member --nocapture --quiet\n",
        this.display()
    );
    std::fs::write(&path, script).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

pub fn brokers(fields: &str) -> Validated {
    let text = format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, nameServers: {{ replicas: 1 }}, brokers: {{ {fields} }} }}\n",
        env!("CARGO_PKG_VERSION")
    );
    manifest::load(&testkit::light::manifest(&text)).unwrap()
}

pub fn one_of_each() -> Validated {
    brokers("groups: 1, replicasPerGroup: 1, storage: { size: 1Gi }")
}

pub struct Fixture {
    pub dir: TempDir,
    pub options: LocalOptions,
    pub events: Arc<Mutex<Vec<Event>>>,
    notify: Arc<tokio::sync::Notify>,
    /// Number of events that [`Stage::hear`] has consumed.
    consumed: usize,
    _slot: Slot,
}

impl Fixture {
    pub fn new(before: &str) -> Fixture {
        let dir = tempfile::tempdir().unwrap();
        let mut options = LocalOptions::new(command(dir.path(), before));
        let slot = Slot::take();
        options.port_offset = slot.offset;
        options.data = Some(dir.path().join("data"));
        options.restart = RestartPolicy {
            first_delay: Duration::from_millis(1),
            max_delay: Duration::from_millis(2),
            healthy_after: Duration::ZERO,
            max_failures: 3,
        };
        Fixture { dir, options, events: Arc::default(), notify: Arc::default(), consumed: 0, _slot: slot }
    }

    pub fn launch(&self, manifest: &Validated) -> Result<Cluster, StartError> {
        let (events, notify) = (Arc::clone(&self.events), Arc::clone(&self.notify));
        Cluster::launch(manifest, self.options.clone(), move |event| {
            events.lock().unwrap().push(event);
            notify.notify_one();
        })
    }

    /// Launches the cluster and waits until all members are ready.
    pub async fn launch_ready(&self, manifest: &Validated) -> Cluster {
        let cluster = self.launch(manifest).unwrap();
        tokio::time::timeout(DEADLINE, cluster.ready()).await.unwrap().unwrap();
        cluster
    }

    pub async fn wait_for(&self, wanted: impl Fn(&Event) -> bool) -> Event {
        let search = async {
            loop {
                if let Some(event) = self.events.lock().unwrap().iter().find(|event| wanted(event)) {
                    return event.clone();
                }
                self.notify.notified().await;
            }
        };
        tokio::time::timeout(DEADLINE, search).await.unwrap()
    }

    /// Waits for a matching event among those not yet consumed, and returns descriptions of the member events up to it.
    pub async fn consume_until(&mut self, wanted: impl Fn(&Event) -> bool) -> Vec<String> {
        let from = self.consumed;
        let search = async {
            loop {
                let index = self.events.lock().unwrap()[from..].iter().position(&wanted);
                if let Some(index) = index {
                    return from + index + 1;
                }
                self.notify.notified().await;
            }
        };
        let Ok(until) = tokio::time::timeout(DEADLINE, search).await else {
            panic!("expected event missing: {:#?}", &self.events.lock().unwrap()[from..]);
        };
        self.consumed = until;
        self.events.lock().unwrap()[from..until].iter().filter_map(describe).collect()
    }

    pub fn event_log(&self) -> Vec<String> {
        self.events.lock().unwrap().iter().filter_map(describe).collect()
    }
}

pub fn describe(event: &Event) -> Option<String> {
    match event {
        Event::Ready(ready) => Some(format!("{} ready", ready.member)),
        Event::Restarted(ready) => Some(format!("{} restarted", ready.member)),
        Event::Died { member, how, .. } => Some(format!("{member} died: {how}")),
        Event::Stopped { member, .. } => Some(format!("{member} stopped")),
        Event::Killed { member, .. } => Some(format!("{member} killed")),
        _ => None,
    }
}

pub fn pid(raw: u32) -> Pid {
    Pid::from_raw(i32::try_from(raw).unwrap()).unwrap()
}

pub fn wait_for_exit(raw: u32) {
    until(&format!("process {raw} to end"), || test_kill_process(pid(raw)).is_err());
}
