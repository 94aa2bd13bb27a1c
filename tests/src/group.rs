//! Test fixture for a broker group with network faults: a name server, a master and its slaves, each a Gantry or Java
//! process. Slaves reach the master through relays, for both replication and requests.

use std::path::Path;

use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::segments::SMALL_SEGMENTS;
use testkit::wait::until;

use crate::relay::{Direction, Relay};
use crate::replica::{Replica, assert_identical, wait_until_equal};
use crate::server::{Program, Server};

/// The broker's name, which is the group's.
pub const NAME: &str = "pair";
/// Address that the master registers; relays listen on the master's ports there. A Java slave has to get this address
/// from the name server: it ignores `haMasterAddress`, which is read before its HA client exists.
const RELAYED: &str = "127.0.1.1";

/// Broker implementation that a member runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Implementation {
    /// This project's broker.
    Gantry,
    /// Apache RocketMQ 5.3.3.
    Java,
}

/// Options of a broker group. The default is a Gantry master and slave with asynchronous replication.
#[derive(Clone, Debug)]
pub struct Setup<'a> {
    /// Implementation of the master.
    pub master: Implementation,
    /// Implementation of the slaves.
    pub slave: Implementation,
    /// How many slaves.
    pub slaves: u16,
    /// Sync double write instead of asynchronous replication.
    pub sync: bool,
    /// Settings of master and slaves.
    pub config: &'a [(&'a str, &'a str)],
    /// Further settings of the master.
    pub master_config: &'a [(&'a str, &'a str)],
    /// Further settings of slaves.
    pub slave_config: &'a [(&'a str, &'a str)],
    /// Size in MiB of a private tmpfs for the master's store.
    pub master_disk: Option<u32>,
    /// Size in MiB of a private tmpfs for each slave's store.
    pub slave_disk: Option<u32>,
}

impl Default for Setup<'_> {
    fn default() -> Self {
        Setup {
            master: Implementation::Gantry,
            slave: Implementation::Gantry,
            slaves: 1,
            sync: false,
            config: &[],
            master_config: &[],
            slave_config: &[],
            master_disk: None,
            slave_disk: None,
        }
    }
}

/// A slave and its replication link.
#[derive(Debug)]
pub struct Slave {
    /// The broker.
    pub server: Server,
    /// Relay to the master's HA port.
    pub link: Relay,
}

/// A running group.
#[derive(Debug)]
pub struct Group {
    /// The slaves; the first has broker id 1.
    pub slaves: Vec<Slave>,
    /// The master.
    pub master: Server,
    /// Relays to the master's two client ports, used by slaves and by clients that follow the route.
    requests: [Relay; 2],
    /// The name server.
    pub name_server: Server,
    // Declared last so that they are dropped after the processes.
    _dir: TempDir,
    _slot: Slot,
}

impl Group {
    /// Starts all members and waits until every slave has caught up.
    pub fn start(setup: &Setup<'_>) -> Group {
        let group = Group::without_slaves(setup);
        group.slaves.iter().for_each(|slave| slave.server.start());
        group.slaves.iter().for_each(|slave| slave.server.wait_ready());
        group.wait_until_linked();
        group
    }

    /// Starts the name server and the master. The slaves are configured but not started.
    pub fn without_slaves(setup: &Setup<'_>) -> Group {
        let slot = Slot::take();
        let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().expect("a temporary directory");
        let ports = |ordinal| [10911, 10914].map(|port| port + 20 * ordinal + slot.offset);
        let names = name_server(dir.path(), slot.offset);
        let broker = |ordinal: u16, link: Option<&Relay>| {
            let name = format!("{NAME}-{ordinal}");
            let implementation = if ordinal == 0 { setup.master } else { setup.slave };
            let store = dir.path().join(&name).join("store").display().to_string();
            let settings =
                settings_of(setup, implementation, ordinal, ports(ordinal), &names.addr(), &store, link);
            let program =
                if implementation == Implementation::Java { Program::JavaBroker } else { Program::Broker };
            let small_disk = if ordinal == 0 { setup.master_disk } else { setup.slave_disk };
            Server::new(dir.path(), &name, program, ports(ordinal), small_disk, &settings)
        };
        let master = broker(0, None);
        let [port, _] = ports(0);
        let relay = |listens: String, port: u16| Relay::start(&listens, &format!("127.0.0.1:{port}"));
        // Java sends requests between brokers to the port two below.
        let requests = [port, port - 2].map(|port| relay(format!("{RELAYED}:{port}"), port));
        let slave = |ordinal: u16| {
            // A Java slave gets the address from the name server. A Java master binds that port on all interfaces.
            let listens = match (setup.slave, ordinal) {
                (Implementation::Java, 1) if setup.master == Implementation::Gantry => {
                    format!("{RELAYED}:{}", port + 1)
                }
                // Two apart: until it knows its master, a slave sends its requests to the port below.
                _ => format!("127.0.0.1:{}", 9909 + 2 * ordinal + slot.offset),
            };
            let link = relay(listens, port + 1);
            Slave { server: broker(ordinal, Some(&link)), link }
        };
        let slaves = (1..=setup.slaves).map(slave).collect();
        names.start_and_wait();
        master.start_and_wait();
        Group { slaves, master, requests, name_server: names, _dir: dir, _slot: slot }
    }

    /// Returns the first slave.
    pub fn slave(&self) -> &Server {
        &self.slaves[0].server
    }

    /// Returns the first slave's link to the master's port for replicas.
    pub fn link(&self) -> &Relay {
        &self.slaves[0].link
    }

    /// Waits until every slave is connected and has caught up.
    pub fn wait_until_linked(&self) {
        for slave in &self.slaves {
            let what = format!("{} to be linked to its master", slave.server.name);
            let before = slave.link.forwarded(Direction::ToServer);
            // A new offset report proves that the connection is alive.
            until(&what, || (slave.link.forwarded(Direction::ToServer) > before).then_some(()));
        }
        wait_until_equal(&self.replicas());
    }

    /// Takes both links of the first slave down: connections are closed and refused.
    pub fn cut(&self) {
        self.link().cut();
        self.requests.iter().for_each(Relay::cut);
    }

    /// Blocks traffic in one direction between the first slave and its master. Connections stay open.
    pub fn stall(&self, direction: Direction) {
        self.link().stall(direction);
        self.requests.iter().for_each(|relay| relay.stall(direction));
    }

    /// Blocks all traffic between the first slave and its master. Connections stay open.
    pub fn stall_both(&self) {
        self.link().stall_both();
        self.requests.iter().for_each(Relay::stall_both);
    }

    /// Restores both links.
    pub fn heal(&self) {
        self.requests.iter().for_each(Relay::heal);
        self.link().heal();
    }

    /// Returns master and slaves.
    pub fn replicas(&self) -> Vec<Replica> {
        let slaves = self.slaves.iter().map(|slave| &slave.server);
        std::iter::once(&self.master).chain(slaves).map(Server::replica).collect()
    }

    /// Waits for replication to catch up, compares all commit logs byte by byte, and returns the number of bytes
    /// compared.
    ///
    /// # Panics
    /// When they differ.
    pub fn assert_logs_identical(&self) -> u64 {
        assert_identical(&self.replicas())
    }

    /// Returns the warnings and errors of all members but those that contain one of `explained`.
    pub fn logged_warnings(&self, explained: &[&str]) -> Vec<String> {
        let slaves = self.slaves.iter().map(|slave| &slave.server);
        let all =
            [&self.name_server, &self.master].into_iter().chain(slaves).flat_map(Server::logged_warnings);
        all.filter(|line| !explained.iter().any(|part| line.contains(part))).collect()
    }
}

/// Configures a name server in a subdirectory of `dir`, with `offset` added to its ports.
pub fn name_server(dir: &Path, offset: u16) -> Server {
    name_server_with(dir, offset, &[])
}

/// As [`name_server`], with further settings.
pub fn name_server_with(dir: &Path, offset: u16, config: &[(&str, &str)]) -> Server {
    let names = [9876, 9776].map(|port| port + offset);
    let kv = dir.join("names/kvConfig.json").display().to_string();
    let settings = owned(&[
        ("bindAddress", "127.0.0.1"),
        ("listenPort", &names[0].to_string()),
        ("healthPort", &names[1].to_string()),
        ("kvConfigPath", &kv),
        ("logFormat", "json"),
    ]);
    Server::new(dir, "names", Program::NameServer, names, None, &[settings, owned(config)].concat())
}

fn settings_of(
    setup: &Setup<'_>,
    implementation: Implementation,
    ordinal: u16,
    [port, health]: [u16; 2],
    names: &str,
    store: &str,
    link: Option<&Relay>,
) -> Vec<(String, String)> {
    let role = match (ordinal, setup.sync) {
        (0, false) => "ASYNC_MASTER",
        (0, true) => "SYNC_MASTER",
        _ => "SLAVE",
    };
    let (port_text, ha_port) = (port.to_string(), (port + 1).to_string());
    let mut settings = owned(&[
        ("brokerClusterName", "Tests"),
        ("brokerName", NAME),
        ("brokerId", &ordinal.to_string()),
        ("brokerRole", role),
        ("namesrvAddr", names),
        ("listenPort", &port_text),
        ("haListenPort", &ha_port),
        ("bindAddress", "127.0.0.1"),
        ("brokerIP1", if ordinal == 0 { RELAYED } else { "127.0.0.1" }),
        ("storePathRootDir", store),
        ("autoCreateTopicEnable", "true"),
        ("autoCreateSubscriptionGroup", "true"),
        ("slaveReadEnable", "true"),
        // Test machines often have fuller disks than the defaults allow.
        ("diskMaxUsedSpaceRatio", "95"),
    ]);
    match implementation {
        Implementation::Gantry => settings.extend(owned(&[
            ("healthPort", &health.to_string()),
            ("logFormat", "json"),
            SMALL_SEGMENTS,
            ("diskSpaceCleanForciblyRatio", "97"),
            ("diskSpaceWarningLevelRatio", "98"),
        ])),
        Implementation::Java => settings.extend(owned(&[
            ("brokerIP2", if ordinal == 0 { RELAYED } else { "127.0.0.1" }),
            ("storePathCommitLog", &format!("{store}/commitlog")),
            ("storePathEpochFile", &format!("{store}/epochFileCheckpoint")),
            ("defaultTopicQueueNums", "8"),
            // Keeps Java from rejecting queued sends on a slow test machine.
            ("waitTimeMillsInSendQueue", "5000"),
            ("warmMapedFileEnable", "false"),
        ])),
    }
    if setup.sync {
        settings.extend(owned(&[("inSyncReplicas", "2")]));
    }
    settings.extend(owned(setup.config));
    if let Some(link) = link {
        if implementation == Implementation::Gantry {
            settings.extend(owned(&[("haMasterAddress", &link.addr())]));
        }
        settings.extend(owned(setup.slave_config));
    } else {
        settings.extend(owned(setup.master_config));
    }
    settings
}

/// Returns settings as [`Server::new`] takes them.
pub fn owned(settings: &[(&str, &str)]) -> Vec<(String, String)> {
    settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}
