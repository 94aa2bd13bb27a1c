//! Test fixture for one broker group with network faults: a name server, brokers and, optionally, controllers, each a
//! plain process. Members reach each other and the controllers through relays. Tests reach every member directly, so
//! they are on both sides of any partition.
//!
//! The methods that need controllers are in `elected`, and those that need fixed roles are in `fixed`.

mod elected;
mod fixed;
mod quorum;
mod setup;

use std::fs;
use std::path::Path;

use tempfile::TempDir;
use testkit::ports::Slot;

use crate::relay::{Direction, Relay};
use crate::replica::{Replica, assert_identical};
use crate::server::{Program, Server};

pub use elected::master_of;
pub use quorum::Quorum;
pub use setup::Setup;

const CLUSTER: &str = "Tests";
/// The group's `brokerName`.
pub const NAME: &str = "group";
/// The token for the admin APIs of a group with controllers.
pub const TOKEN: &str = "the-token-of-a-test-cluster";

/// A running group.
pub struct Group {
    /// The brokers, in the order of their broker ids.
    pub members: Vec<Member>,
    /// The controllers. A group with fixed roles has none.
    pub quorum: Quorum,
    /// The name server.
    pub names: Server,
    /// Whether brokers flush before they acknowledge.
    pub sync_flush: bool,
    // Declared last, so that they are dropped after the processes.
    _dir: TempDir,
    _slot: Slot,
}

impl Group {
    /// Starts all processes, and waits until there is a master and every slave has caught up.
    pub fn start(setup: &Setup<'_>) -> Group {
        Group::start_prepared(setup, |_| ())
    }

    /// As [`Group::start`]. `prepare` runs before any process, and can give each server its own settings and files.
    pub fn start_prepared(setup: &Setup<'_>, prepare: impl FnOnce(&Group)) -> Group {
        let group = Group::configure(setup);
        prepare(&group);
        group.start_all_but_brokers();

        if setup.has_controllers() {
            group.brokers().for_each(Server::start);
            group.wait_healthy();
        } else {
            group.master().start_and_wait();
            group.slaves().for_each(Server::start);
            group.slaves().for_each(Server::wait_ready);
            group.wait_until_linked();
        }
        group
    }

    /// Starts the name server and the controllers. The brokers are configured but not started.
    pub fn without_brokers(setup: &Setup<'_>) -> Group {
        let group = Group::configure(setup);
        group.start_all_but_brokers();
        group
    }

    fn configure(setup: &Setup<'_>) -> Group {
        let slot = Slot::take();
        let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().expect("a temporary directory");
        let token_file = dir.path().join("token").display().to_string();
        fs::write(&token_file, TOKEN).expect("the test directory is writable");

        let names = name_server_with(dir.path(), slot.offset, setup.names_config);
        let layout = Layout { setup, dir: dir.path(), offset: slot.offset, names: names.addr(), token_file };
        let quorum = Quorum::new(&layout);
        let member = |ordinal| {
            if setup.has_controllers() {
                elected::member(&layout, ordinal, &quorum)
            } else {
                fixed::member(&layout, ordinal)
            }
        };
        let members = (0..setup.members).map(member).collect();
        let group = Group { members, quorum, names, sync_flush: setup.sync_flush, _dir: dir, _slot: slot };

        for server in group.brokers().chain(&group.quorum.servers) {
            server.set_release(setup.release);
            if setup.own_clocks {
                server.set_clock(0);
            }
        }
        group
    }

    fn start_all_but_brokers(&self) {
        self.names.start_and_wait();
        if !self.quorum.servers.is_empty() {
            self.quorum.initialize("first");
        }
    }

    /// Returns the name server, the brokers and the controllers.
    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        std::iter::once(&self.names).chain(self.brokers()).chain(&self.quorum.servers)
    }

    /// Returns all brokers.
    pub fn brokers(&self) -> impl Iterator<Item = &Server> {
        self.members.iter().map(|member| &member.server)
    }

    /// Returns a member's broker.
    pub fn broker(&self, member: usize) -> &Server {
        &self.members[member].server
    }

    /// Returns the next member's index, wrapping around.
    pub fn next(&self, member: usize) -> usize {
        (member + 1) % self.members.len()
    }

    /// Returns all brokers with the locations of their commit logs.
    pub fn replicas(&self) -> Vec<Replica> {
        self.brokers().map(Server::replica).collect()
    }

    /// Waits for replication to catch up, compares all commit logs byte by byte, and returns the number of bytes
    /// compared.
    ///
    /// # Panics
    /// When they differ.
    pub fn assert_logs_identical(&self) -> u64 {
        assert_identical(&self.replicas())
    }

    /// Returns the warnings and errors of all servers but those that contain one of `explained`.
    pub fn logged_warnings(&self, explained: &[&str]) -> Vec<String> {
        let all = self.servers().flat_map(Server::logged_warnings);
        all.filter(|line| !explained.iter().any(|part| line.contains(part))).collect()
    }
}

impl Drop for Group {
    /// Kills the processes to save time. Clean stops have their own tests.
    fn drop(&mut self) {
        self.brokers().chain(&self.quorum.servers).for_each(Server::kill);
    }
}

/// A broker and the relays of its connections.
pub struct Member {
    /// The broker.
    pub server: Server,
    /// Relays through which other members reach this one. With controllers, these are one for requests and one for
    /// replication. With fixed roles, only the master has them, for its two client ports.
    pub from_members: Vec<Relay>,
    /// One relay for each controller.
    pub to_controllers: Vec<Relay>,
    /// With fixed roles, a slave's own relay to the master's HA port.
    to_master: Option<Relay>,
}

impl Member {
    /// Returns all of its relays.
    pub fn links(&self) -> impl Iterator<Item = &Relay> {
        self.from_members.iter().chain(self.outbound())
    }

    /// Stalls all outgoing traffic on its relays.
    pub fn mute(&self) {
        self.from_members.iter().for_each(|link| link.stall(Direction::ToClient));
        self.outbound().for_each(|link| link.stall(Direction::ToServer));
    }

    /// Stalls all incoming traffic on its relays.
    pub fn deafen(&self) {
        self.from_members.iter().for_each(|link| link.stall(Direction::ToServer));
        self.outbound().for_each(|link| link.stall(Direction::ToClient));
    }

    /// Restores all of its relays.
    pub fn heal(&self) {
        self.links().for_each(Relay::heal);
    }

    fn outbound(&self) -> impl Iterator<Item = &Relay> {
        self.to_controllers.iter().chain(&self.to_master)
    }
}

/// Configures a name server in a subdirectory of `dir`, with `offset` added to its ports.
pub fn name_server(dir: &Path, offset: u16) -> Server {
    name_server_with(dir, offset, &[])
}

/// Returns settings as [`Server::new`] takes them.
pub fn owned(settings: &[(&str, &str)]) -> Vec<(String, String)> {
    settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

fn name_server_with(dir: &Path, offset: u16, config: &[(&str, &str)]) -> Server {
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

/// The options, files and ports from which a group's servers are configured.
struct Layout<'a> {
    setup: &'a Setup<'a>,
    dir: &'a Path,
    /// What is added to every port.
    offset: u16,
    /// The name server's address.
    names: String,
    token_file: String,
}

impl Layout<'_> {
    /// Returns a broker's main port. Its HA port is the next one.
    fn port(&self, ordinal: u16) -> u16 {
        10911 + 20 * ordinal + self.offset
    }

    /// Configures a broker with the settings of its replication mode. Those of the test override them.
    fn broker(&self, ordinal: u16, mode_settings: Vec<(String, String)>) -> Server {
        let setup = self.setup;
        let program = setup.program(ordinal);
        let name = format!("{NAME}-{ordinal}");
        let store = self.dir.join(&name).join("store").display().to_string();
        let port = self.port(ordinal);
        let health = port + 3;

        let mut settings = owned(&[
            ("brokerClusterName", CLUSTER),
            ("brokerName", NAME),
            ("brokerId", &ordinal.to_string()),
            ("namesrvAddr", &self.names),
            ("bindAddress", "127.0.0.1"),
            ("listenPort", &port.to_string()),
            ("haListenPort", &(port + 1).to_string()),
            ("storePathRootDir", &store),
            ("flushDiskType", if setup.sync_flush { "SYNC_FLUSH" } else { "ASYNC_FLUSH" }),
            ("autoCreateTopicEnable", "true"),
            ("autoCreateSubscriptionGroup", "true"),
            ("slaveReadEnable", "true"),
            // Test machines often have fuller disks than the defaults allow.
            ("diskMaxUsedSpaceRatio", "95"),
        ]);
        if program == Program::JavaBroker {
            settings.extend(owned(&[
                ("storePathCommitLog", &format!("{store}/commitlog")),
                ("storePathEpochFile", &format!("{store}/epochFileCheckpoint")),
                ("defaultTopicQueueNums", "8"),
                // Keeps Java from rejecting queued sends on a slow test machine.
                ("waitTimeMillsInSendQueue", "5000"),
                ("warmMapedFileEnable", "false"),
            ]));
        } else {
            settings.extend(owned(&[
                ("healthPort", &health.to_string()),
                ("diskSpaceCleanForciblyRatio", "97"),
                ("diskSpaceWarningLevelRatio", "98"),
            ]));
        }
        settings.extend(mode_settings);
        settings.extend(owned(setup.config));
        settings.extend(owned(if ordinal == 0 { setup.master_config } else { setup.slave_config }));

        let small_disk = if ordinal == 0 { setup.master_disk } else { setup.slave_disk };
        Server::new(self.dir, &name, program, [port, health], small_disk, &settings)
    }
}
