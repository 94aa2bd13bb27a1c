//! Runs a name server, controllers and one broker group as plain processes. Members reach the controllers and each
//! other through relays. Clients reach every member directly, so they are on both sides of any partition.

use std::fs;
use std::path::Path;

use protocol::bodies::controller_status::GroupStatus;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::until;
use tests::group::{name_server_with, owned};
use tests::relay::{Direction, Relay};
use tests::replica::{Replica, runtime_info};
use tests::server::{Program, Server};

use crate::failover::quorum::Quorum;

pub const CLUSTER: &str = "Tests";
/// The group's `brokerName`.
pub const NAME: &str = "group";
pub const TOKEN: &str = "the-token-of-a-test-cluster";

/// Options of a test group. The default is one controller and three members with asynchronous flush.
#[derive(Clone, Copy)]
pub struct Setup<'a> {
    pub controllers: u16,
    /// 2 or 3. `minInSyncReplicas` is one less.
    pub members: u16,
    pub sync_flush: bool,
    pub config: &'a [(&'a str, &'a str)],
    pub controller_config: &'a [(&'a str, &'a str)],
    pub names_config: &'a [(&'a str, &'a str)],
    /// Each store is on a disk of its own with this many MiB, which is empty at every start.
    pub small_disks: Option<u32>,
    /// Each broker and controller has a wall clock that can be set.
    pub own_clocks: bool,
    /// Path of another release's `gantry` binary to start brokers and controllers with.
    pub release: Option<&'a Path>,
    /// `Broker`, or `MeasuredBroker` for a benchmark.
    pub program: Program,
}

impl Default for Setup<'_> {
    fn default() -> Self {
        Setup {
            controllers: 1,
            members: 3,
            sync_flush: false,
            config: &[],
            controller_config: &[],
            names_config: &[],
            small_disks: None,
            own_clocks: false,
            release: None,
            program: Program::Broker,
        }
    }
}

impl Setup<'_> {
    /// Uses timeouts long enough that a slow machine causes no election and aborts no switchover.
    pub fn with_long_timeouts() -> Self {
        Setup {
            config: &[("slaveTimeout", "60000")],
            controller_config: &[("leaseDurationMillis", "20000"), ("electionTimeoutMillis", "30000")],
            ..Setup::default()
        }
    }
}

/// A broker and the relays of its connections.
pub struct Member {
    pub server: Server,
    /// Relays through which other members reach this one: for requests and for replication.
    pub from_members: [Relay; 2],
    pub to_controllers: Vec<Relay>,
}

/// A running group.
pub struct Group {
    pub members: Vec<Member>,
    pub quorum: Quorum,
    pub names: Server,
    pub sync_flush: bool,
    // Declared last, so that they are dropped after the processes.
    _dir: TempDir,
    _slot: Slot,
}

impl Group {
    /// Starts all processes and waits until the group is healthy.
    pub fn start(setup: &Setup<'_>) -> Group {
        let group = Group::without_brokers(setup);
        group.brokers().for_each(Server::start);
        group.wait_healthy();
        group
    }

    /// Starts the name server and the controllers. The brokers are configured but not started.
    pub fn without_brokers(setup: &Setup<'_>) -> Group {
        let slot = Slot::take();
        let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().expect("a temporary directory");
        let token_file = dir.path().join("token").display().to_string();
        fs::write(&token_file, TOKEN).expect("a writable test directory");
        let names = name_server_with(dir.path(), slot.offset, setup.names_config);
        let quorum = Quorum::new(dir.path(), slot.offset, &token_file, setup);
        let mut settings = owned(&[
            ("brokerClusterName", CLUSTER),
            ("brokerName", NAME),
            ("enableControllerMode", "true"),
            ("namesrvAddr", &names.addr()),
            ("adminTokenFile", &token_file),
            ("bindAddress", "127.0.0.1"),
            ("brokerIP1", "127.0.0.1"),
            ("flushDiskType", if setup.sync_flush { "SYNC_FLUSH" } else { "ASYNC_FLUSH" }),
            ("autoCreateTopicEnable", "true"),
            ("autoCreateSubscriptionGroup", "true"),
            ("slaveReadEnable", "true"),
            // Small segments, so that faults also hit a segment rollover.
            ("mappedFileSizeCommitLog", "1048576"),
            ("maxMessageSize", "65536"),
            // Disks of test machines are often fuller than the default limits allow.
            ("diskMaxUsedSpaceRatio", "95"),
            ("diskSpaceCleanForciblyRatio", "97"),
            ("diskSpaceWarningLevelRatio", "98"),
        ]);
        settings.extend(owned(setup.config));
        let member = |ordinal| Member::new(dir.path(), ordinal, slot.offset, &quorum, setup, &settings);
        let members = (0..setup.members).map(member).collect();
        let group = Group { members, quorum, names, sync_flush: setup.sync_flush, _dir: dir, _slot: slot };
        if setup.own_clocks {
            group.brokers().chain(&group.quorum.servers).for_each(|server| server.set_clock(0));
        }
        group.brokers().chain(&group.quorum.servers).for_each(|server| server.set_release(setup.release));
        group.names.start_and_wait();
        group.quorum.initialize("first");
        group
    }

    pub fn brokers(&self) -> impl Iterator<Item = &Server> {
        self.members.iter().map(|member| &member.server)
    }

    pub fn broker(&self, member: usize) -> &Server {
        &self.members[member].server
    }

    /// Returns the next member's index, wrapping around.
    pub fn next(&self, member: usize) -> usize {
        (member + 1) % self.members.len()
    }

    pub fn replicas(&self) -> Vec<Replica> {
        self.brokers().map(Server::replica).collect()
    }

    /// Waits until the controllers' status of the group meets a condition.
    pub fn wait_for(&self, what: &str, condition: impl Fn(&GroupStatus) -> bool) -> GroupStatus {
        until(what, || {
            for server in self.brokers().chain(&self.quorum.servers) {
                assert!(
                    server.process().is_none_or(|process| process.is_running()),
                    "{} ended by itself",
                    server.name
                );
            }
            let status = self.quorum.leader()?.1.groups.remove(NAME).ok_or("no member has registered")?;
            if condition(&status) { Ok(status) } else { Err(format!("{status:?}")) }
        })
    }

    pub fn status(&self) -> GroupStatus {
        self.wait_for("controllers to know the group", |_| true)
    }

    /// Waits until every member is in the sync state set, ready, in the master's epoch and not flagged for an unclean
    /// shutdown. Returns the master.
    pub fn wait_healthy(&self) -> usize {
        let status = self.wait_for("all members to be in the set", |status| {
            let epoch = status.state.epoch.to_string();
            let knows = |broker: &Server| {
                runtime_info(&broker.addr()).is_ok_and(|info| info.get("masterEpoch") == Some(&epoch))
            };
            status.writable
                && status.state.set.len() == self.members.len()
                && status.state.unclean.is_empty()
                && status.members.iter().all(|member| member.alive)
                && self.brokers().all(|broker| broker.is_ready() && knows(broker))
        });
        master_of(&status)
    }

    /// Waits until a member other than `member` is a writable master, and returns it.
    pub fn wait_for_successor(&self, member: usize) -> usize {
        let what = format!("another master than member {member}");
        master_of(&self.wait_for(&what, |status| status.writable && master_of(status) != member))
    }
}

impl Drop for Group {
    /// Kills the processes to save time. Clean stops have their own test.
    fn drop(&mut self) {
        self.brokers().chain(&self.quorum.servers).for_each(Server::kill);
    }
}

impl Member {
    fn new(
        dir: &Path,
        ordinal: u16,
        offset: u16,
        quorum: &Quorum,
        setup: &Setup<'_>,
        shared: &[(String, String)],
    ) -> Member {
        let (name, port) = (format!("{NAME}-{ordinal}"), 10911 + 20 * ordinal + offset);
        let relay = |target: String| Relay::start(&testkit::ports::reserve().to_string(), &target);
        let from_members = [port, port + 1].map(|port| relay(format!("127.0.0.1:{port}")));
        let to_controllers: Vec<Relay> = quorum.servers.iter().map(Server::addr).map(relay).collect();
        let controllers: Vec<String> = to_controllers.iter().map(Relay::addr).collect();
        let own = owned(&[
            ("brokerId", &ordinal.to_string()),
            ("listenPort", &port.to_string()),
            ("haListenPort", &(port + 1).to_string()),
            ("healthPort", &(port + 3).to_string()),
            ("memberAddress", &from_members[0].addr()),
            ("haAddress", &from_members[1].addr()),
            ("controllerAddr", &controllers.join(";")),
            ("storePathRootDir", &dir.join(&name).join("store").display().to_string()),
        ]);
        let settings = [shared, &own].concat();
        let server = Server::new(dir, &name, setup.program, [port, port + 3], setup.small_disks, &settings);
        Member { server, from_members, to_controllers }
    }

    pub fn links(&self) -> impl Iterator<Item = &Relay> {
        self.from_members.iter().chain(&self.to_controllers)
    }

    /// Stalls all outgoing traffic to controllers and other members.
    pub fn mute(&self) {
        self.from_members.iter().for_each(|link| link.stall(Direction::ToClient));
        self.to_controllers.iter().for_each(|link| link.stall(Direction::ToServer));
    }

    /// Stalls all incoming traffic from controllers and other members.
    pub fn deafen(&self) {
        self.from_members.iter().for_each(|link| link.stall(Direction::ToServer));
        self.to_controllers.iter().for_each(|link| link.stall(Direction::ToClient));
    }

    pub fn heal(&self) {
        self.links().for_each(Relay::heal);
    }
}

/// Returns the most recently elected master.
pub fn master_of(status: &GroupStatus) -> usize {
    status.state.master.as_ref().expect("a group that has had an election").member as usize
}
