//! Starts Gantry for a benchmark: a name server, a master and optionally a slave.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use super::admin::create_topic;
use super::ports::{BrokerPorts, FreePorts};
use super::{Directory, Environment, Process, Server};
use crate::mock::Ack;

/// Starts the servers, appending the master's arguments to `command`.
pub fn start(ack: Ack, env: &Environment, command: Command) -> Result<Server> {
    let group = Group::start(env)?;
    let mut members = vec![group.start_master(ack, command)?];
    if ack == Ack::Replicated {
        let mut slave = group.start_slave()?;
        slave.wait_until_ready()?;
        members.push(slave);
    }
    let address = group.master_address();
    create_topic(address)?;
    let target = env.security.prepare_target(address, &group.directory.0)?;
    let replica = (ack == Ack::Replicated).then(|| group.slave_address());
    Ok(Server { target, replica, ..group.into_server(members) })
}

/// A running name server, and the files and ports of a broker group whose members are started separately.
pub struct Group<'a> {
    env: &'a Environment,
    ports: FreePorts,
    name_server: Process,
    directory: Directory,
    /// The master's throttle for a slave that is catching up, or `None` for no limit.
    pub catch_up_bytes_per_second: Option<u64>,
}

pub(super) type Settings = Vec<(&'static str, String)>;

impl<'a> Group<'a> {
    /// Starts the name server.
    pub fn start(env: &'a Environment) -> Result<Self> {
        Self::start_in(env, "gantry")
    }

    /// Starts the name server in a directory with the given name, so that two groups can run at once.
    pub fn start_in(env: &'a Environment, dir: &str) -> Result<Self> {
        let directory = Directory(env.fresh_directory(dir)?);
        env.security.write_files(&directory.0)?;
        let ports = FreePorts::find()?;
        let name_server = start_name_server(env, &directory, ports.name_server)?;
        Ok(Self { env, ports, name_server, directory, catch_up_bytes_per_second: None })
    }

    /// Starts the master and waits until it is ready.
    pub fn start_master(&self, ack: Ack, command: Command) -> Result<Process> {
        let mut settings = self.broker("store", self.ports.master);
        let flush = if ack == Ack::Flushed { "SYNC_FLUSH" } else { "ASYNC_FLUSH" };
        settings.push(("flushDiskType", flush.to_owned()));
        if ack == Ack::Replicated {
            settings.push(("brokerRole", "SYNC_MASTER".to_owned()));
            settings.push(("inSyncReplicas", "2".to_owned()));
        }
        if let Some(limit) = self.catch_up_bytes_per_second {
            settings.push(("haCatchUpBytesPerSecond", limit.to_string()));
        }
        let member = Member { name: "broker", health_port: self.ports.master.health() };
        let mut master = member.start(self.env, &self.directory, settings, command)?;
        master.wait_until_ready()?;
        Ok(master)
    }

    /// Starts the slave. It becomes ready once it has nearly caught up with the master.
    pub fn start_slave(&self) -> Result<Process> {
        let mut settings = self.broker("slave-store", self.ports.slave);
        let master = SocketAddr::from((Ipv4Addr::LOCALHOST, self.ports.master.replicas()));
        settings.push(("flushDiskType", "ASYNC_FLUSH".to_owned()));
        settings.push(("brokerRole", "SLAVE".to_owned()));
        settings.push(("brokerId", "1".to_owned()));
        settings.push(("haMasterAddress", master.to_string()));
        let member = Member { name: "slave", health_port: self.ports.slave.health() };
        member.start(self.env, &self.directory, settings, self.env.broker_command())
    }

    /// Combines the group with its running members, of which the master comes first.
    pub fn into_server(self, members: Vec<Process>) -> Server {
        let target = self.master_address().into();
        Server {
            target,
            replica: None,
            members,
            name_server: Some(self.name_server),
            directory: self.directory,
        }
    }

    /// Returns the master's store directory.
    pub fn store(&self) -> PathBuf {
        self.directory.0.join("store")
    }

    /// Removes the index files of the master, which must not run.
    pub fn remove_indexes(&self) -> Result<()> {
        let dir = self.store().join("index");
        fs::remove_dir_all(&dir).with_context(|| format!("remove {}", dir.display()))
    }

    /// Returns where the master serves clients.
    pub fn master_address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.ports.master.clients()).into()
    }

    /// Returns where the slave serves clients.
    pub fn slave_address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.ports.slave.clients()).into()
    }

    fn broker(&self, store: &str, ports: BrokerPorts) -> Settings {
        vec![
            ("brokerClusterName", "bench".to_owned()),
            ("brokerName", "bench".to_owned()),
            ("brokerIP1", "127.0.0.1".to_owned()),
            ("listenPort", ports.clients().to_string()),
            ("healthPort", ports.health().to_string()),
            ("namesrvAddr", format!("127.0.0.1:{}", self.ports.name_server)),
            ("storePathRootDir", self.directory.0.join(store).display().to_string()),
            ("autoCreateTopicEnable", "true".to_owned()),
            ("autoCreateSubscriptionGroup", "true".to_owned()),
            ("diskMaxUsedSpaceRatio", "95".to_owned()),
        ]
    }
}

/// Starts a name server on a port and the next one, and waits until it is ready.
pub(super) fn start_name_server(env: &Environment, directory: &Directory, port: u16) -> Result<Process> {
    let settings = vec![
        ("listenPort", port.to_string()),
        ("healthPort", (port + 1).to_string()),
        ("kvConfigPath", directory.0.join("kvConfig.json").display().to_string()),
    ];
    let mut command = Command::new(&env.program);
    command.args(["member", "namesrv"]);

    let member = Member { name: "namesrv", health_port: port + 1 };
    let mut name_server = member.start(env, directory, settings, command)?;
    name_server.wait_until_ready()?;
    Ok(name_server)
}

pub(super) struct Member<'a> {
    pub name: &'a str,
    pub health_port: u16,
}

impl Member<'_> {
    pub fn start(
        self,
        env: &Environment,
        directory: &Directory,
        mut settings: Settings,
        mut command: Command,
    ) -> Result<Process> {
        let file = |extension: &str| -> PathBuf { directory.0.join(format!("{}.{extension}", self.name)) };
        settings.extend(env.security.settings(&directory.0));
        settings.push(("bindAddress", "127.0.0.1".to_owned()));
        settings.push(("logLevel", "warn".to_owned()));
        let text: String = settings.iter().map(|(key, value)| format!("{key}={value}\n")).collect();
        let config = file("properties");
        fs::write(&config, text).with_context(|| format!("write {}", config.display()))?;
        let log = File::create(file("log"))?;
        command.arg("--config").arg(&config).stdout(log.try_clone()?).stderr(log);
        Ok(env.spawn(command)?.with_health(self.health_port, file("log")))
    }
}
