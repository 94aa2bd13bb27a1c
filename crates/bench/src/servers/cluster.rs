//! Starts a cluster for the benchmark of growth: a name server, and either several masters or one broker group with a
//! controller.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use protocol::bodies::controller_status::ControllerCommand;

use super::gantry::{Member, Settings, start_name_server};
use super::ports::{BrokerPorts, FreePorts};
use super::process::post;
use super::{Directory, Environment, Process};

const CLUSTER: &str = "bench";
/// It is fixed, because the admin port listens on loopback only.
const TOKEN: &str = "bench-admin-token";

/// A running cluster. Dropping it kills the servers and removes their files.
pub struct Cluster<'a> {
    /// How its servers are started.
    pub env: &'a Environment,
    /// The brokers, in the order in which they were started.
    pub brokers: Vec<Broker>,
    /// The name server.
    pub name_server: Process,
    name_server_port: u16,
    controller: Option<(Process, SocketAddr)>,
    directory: Directory,
}

/// A broker of a [`Cluster`].
pub struct Broker {
    /// Its current process.
    pub process: Process,
    /// Where it serves clients.
    pub address: SocketAddr,
    name: String,
    ports: BrokerPorts,
    settings: Settings,
}

impl<'a> Cluster<'a> {
    /// Starts broker groups without slaves.
    pub fn with_masters(env: &'a Environment, name: &str, groups: usize) -> Result<Self> {
        let mut cluster = Self::start(env, name)?;
        for group in 0..groups {
            cluster.add_broker(vec![("brokerName", format!("group-{group}"))])?;
            cluster.brokers[group].process.wait_until_ready()?;
        }
        Ok(cluster)
    }

    /// Starts a controller and one broker group of three, in which a send needs two replicas.
    pub fn with_controller(env: &'a Environment, name: &str) -> Result<Self> {
        let mut cluster = Self::start(env, name)?;
        let controller = cluster.start_controller()?;
        for id in 0..3 {
            cluster.add_broker(vec![
                ("brokerName", CLUSTER.to_owned()),
                ("brokerId", id.to_string()),
                ("enableControllerMode", "true".to_owned()),
                ("controllerAddr", controller.to_string()),
                ("adminTokenFile", cluster.token_file().display().to_string()),
            ])?;
        }
        cluster.brokers.iter_mut().try_for_each(|broker| broker.process.wait_until_ready())?;
        Ok(cluster)
    }

    /// Returns the address of the controller, if there is one.
    pub fn controller(&self) -> Option<SocketAddr> {
        self.controller.as_ref().map(|(_, address)| *address)
    }

    /// Starts a broker again after it was killed, and waits until it is ready.
    pub fn restart(&mut self, index: usize) -> Result<()> {
        let Broker { name, ports, settings, .. } = &self.brokers[index];
        self.brokers[index].process = self.start_broker(name, *ports, settings)?;
        self.brokers[index].process.wait_until_ready()
    }

    fn start(env: &'a Environment, name: &str) -> Result<Self> {
        let directory = Directory(env.fresh_directory(name)?);
        let name_server_port = FreePorts::find()?.name_server;
        let name_server = start_name_server(env, &directory, name_server_port)?;
        Ok(Cluster { env, brokers: Vec::new(), name_server, name_server_port, controller: None, directory })
    }

    fn token_file(&self) -> PathBuf {
        self.directory.0.join("token")
    }

    fn start_controller(&mut self) -> Result<SocketAddr> {
        let health_port = FreePorts::find()?.name_server;
        let admin_port = health_port + 1;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, health_port + 2));
        let token_file = self.token_file();
        fs::write(&token_file, TOKEN)?;

        let settings = vec![
            ("brokerClusterName", CLUSTER.to_owned()),
            ("listenPort", address.port().to_string()),
            ("healthPort", health_port.to_string()),
            ("adminPort", admin_port.to_string()),
            ("adminTokenFile", token_file.display().to_string()),
            ("controllerStorePath", self.directory.0.join("controller").display().to_string()),
            ("controllerAddress", address.to_string()),
            ("controllerPeers", address.to_string()),
            ("replicasPerGroup", "3".to_owned()),
            ("minInSyncReplicas", "2".to_owned()),
        ];
        let mut command = Command::new(&self.env.program);
        command.args(["member", "controller"]);
        let member = Member { name: "controller", health_port };
        let mut process = member.start(self.env, &self.directory, settings, command)?;

        let order = serde_json::to_string(&ControllerCommand::Initialize { identity: CLUSTER.to_owned() })?;
        process.wait_until(|| post(admin_port, "/admin/v1/orders", TOKEN, &order))?;
        process.wait_until_ready()?;
        self.controller = Some((process, address));
        Ok(address)
    }

    fn add_broker(&mut self, settings: Settings) -> Result<()> {
        let name = format!("broker-{}", self.brokers.len());
        let ports = FreePorts::find()?.master;
        let mut process = self.start_broker(&name, ports, &settings)?;
        // Otherwise the next broker would find the same ports free.
        process.wait_until_listening()?;

        let address = (Ipv4Addr::LOCALHOST, ports.clients()).into();
        self.brokers.push(Broker { process, address, name, ports, settings });
        Ok(())
    }

    fn start_broker(&self, name: &str, ports: BrokerPorts, own: &Settings) -> Result<Process> {
        let mut settings = vec![
            ("brokerClusterName", CLUSTER.to_owned()),
            ("brokerIP1", "127.0.0.1".to_owned()),
            ("listenPort", ports.clients().to_string()),
            ("healthPort", ports.health().to_string()),
            ("namesrvAddr", format!("127.0.0.1:{}", self.name_server_port)),
            ("storePathRootDir", self.directory.0.join(name).display().to_string()),
            ("mappedFileSizeCommitLog", "64MiB".to_owned()),
            ("flushDiskType", "ASYNC_FLUSH".to_owned()),
            ("autoCreateTopicEnable", "true".to_owned()),
            ("autoCreateSubscriptionGroup", "true".to_owned()),
            // Consumers are silent while the cost of an idle broker is measured.
            ("channelExpiredTimeout", "3600000".to_owned()),
            ("diskMaxUsedSpaceRatio", "95".to_owned()),
        ];
        settings.extend(own.iter().cloned());

        let member = Member { name, health_port: ports.health() };
        member.start(self.env, &self.directory, settings, self.env.broker_command())
    }
}
