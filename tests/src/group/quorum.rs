//! Runs a test's controllers as plain processes and calls their admin API as the operator does.

use std::fs;

use protocol::bodies::controller_status::{ControllerCommand, ControllerStatus};
use testkit::http;
use testkit::wait::until;

use super::{CLUSTER, Layout, TOKEN, owned};
use crate::server::{Program, Server};

/// The controllers of one Raft group.
pub struct Quorum {
    pub servers: Vec<Server>,
}

impl Quorum {
    /// Configures the controllers without starting them.
    pub(super) fn new(layout: &Layout<'_>) -> Quorum {
        let Layout { setup, dir, offset, .. } = *layout;
        let port = |ordinal: u16| 9678 + 10 * ordinal + offset;
        let address = |ordinal| format!("127.0.0.1:{}", port(ordinal));
        let peers: Vec<String> = (0..setup.controllers).map(address).collect();
        let server = |ordinal| {
            let (name, port) = (format!("controller-{ordinal}"), port(ordinal));
            let mut settings = owned(&[
                ("brokerClusterName", CLUSTER),
                ("bindAddress", "127.0.0.1"),
                ("listenPort", &port.to_string()),
                ("healthPort", &(port - 2).to_string()),
                ("adminPort", &(port - 1).to_string()),
                ("adminTokenFile", &layout.token_file),
                ("controllerStorePath", &dir.join(&name).join("store").display().to_string()),
                ("controllerAddress", &address(ordinal)),
                ("controllerPeers", &peers.join(";")),
                ("replicasPerGroup", &setup.members.to_string()),
                ("minInSyncReplicas", &(setup.members - 1).to_string()),
            ]);
            settings.extend(owned(setup.controller_config));
            Server::new(dir, &name, Program::Controller, [port, port - 2], None, &settings)
        };
        Quorum { servers: (0..setup.controllers).map(server).collect() }
    }

    /// Starts empty controllers and makes a Raft group of them.
    pub fn initialize(&self, identity: &str) {
        self.servers.iter().for_each(Server::start);
        let order = ControllerCommand::Initialize { identity: identity.to_owned() };
        until("a controller to be initialized", || post(&self.servers[0], &order));
        self.wait_healthy();
    }

    /// Kills all controllers and empties their disks.
    pub fn destroy(&self) {
        for server in &self.servers {
            server.kill();
            fs::remove_dir_all(server.store()).expect("the store directory is removable");
        }
    }

    /// Waits until all controllers vote and have the leader's entries, and returns the leader.
    pub fn wait_healthy(&self) -> usize {
        until("all controllers to vote", || {
            let (leader, status) = self.leader()?;
            let voters = status.peers.iter().filter(|peer| peer.voter && peer.caught_up).count();
            let is_whole = voters == self.servers.len() && self.servers.iter().all(Server::is_ready);
            if is_whole { Ok(leader) } else { Err(format!("{:?}", status.peers)) }
        })
    }

    /// Returns the current leader's index and status.
    pub fn leader(&self) -> Result<(usize, ControllerStatus), String> {
        let responses = self.servers.iter().map(|server| call(server, "GET /admin/v1/status", ""));
        let mut known = responses.enumerate().filter_map(|(index, status)| Some((index, status.ok()?)));
        known.find(|(_, status)| status.leads).ok_or_else(|| "no controller leads".to_owned())
    }

    /// Sends a command to the leader, without retrying.
    pub fn order(&self, order: &ControllerCommand) -> Result<ControllerStatus, String> {
        post(&self.servers[self.leader()?.0], order)
    }
}

fn post(server: &Server, order: &ControllerCommand) -> Result<ControllerStatus, String> {
    call(server, "POST /admin/v1/orders", &serde_json::to_string(order).expect("an order is plain data"))
}

fn call(server: &Server, request: &str, body: &str) -> Result<ControllerStatus, String> {
    let response = http::admin(server.health() + 1, TOKEN, request, body)?;
    Ok(serde_json::from_str(&response).unwrap_or_else(|e| panic!("{e}: {response}")))
}
