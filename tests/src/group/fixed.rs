//! A group with fixed roles: member 0 is the master, and either side can be a Java broker.

use testkit::segments::SMALL_SEGMENTS;
use testkit::wait::until;

use super::{Group, Layout, Member, Setup, owned};
use crate::relay::{Direction, Relay};
use crate::replica::wait_until_equal;
use crate::server::{Program, Server};

/// Address that the master registers; relays listen on the master's ports there. A Java slave has to get this address
/// from the name server: it ignores `haMasterAddress`, which is read before its HA client exists.
const RELAYED: &str = "127.0.1.1";

impl Group {
    /// Starts the name server and the master. The slaves are configured but not started.
    pub fn without_slaves(setup: &Setup<'_>) -> Group {
        let group = Group::without_brokers(setup);
        group.master().start_and_wait();
        group
    }

    /// Returns the master.
    pub fn master(&self) -> &Server {
        &self.fixed_members()[0].server
    }

    /// Returns the first slave.
    pub fn slave(&self) -> &Server {
        &self.fixed_members()[1].server
    }

    /// Returns all slaves.
    pub fn slaves(&self) -> impl Iterator<Item = &Server> {
        self.fixed_members()[1..].iter().map(|member| &member.server)
    }

    /// Returns the first slave's link to the master's HA port.
    pub fn link(&self) -> &Relay {
        link_of(&self.fixed_members()[1])
    }

    /// Waits until every slave is connected and has caught up.
    pub fn wait_until_linked(&self) {
        for slave in &self.fixed_members()[1..] {
            let what = format!("{} to be linked to its master", slave.server.name);
            let before = link_of(slave).forwarded(Direction::ToServer);
            // A new offset report proves that the connection is alive.
            until(&what, || link_of(slave).forwarded(Direction::ToServer) > before);
        }
        wait_until_equal(&self.replicas());
    }

    /// Takes the links of the first slave down: connections are closed and refused.
    pub fn cut(&self) {
        self.slave_links().for_each(Relay::cut);
    }

    /// Blocks traffic in one direction between the first slave and its master. Connections stay open.
    pub fn stall(&self, direction: Direction) {
        self.slave_links().for_each(|relay| relay.stall(direction));
    }

    /// Blocks all traffic between the first slave and its master. Connections stay open.
    pub fn stall_both(&self) {
        self.slave_links().for_each(Relay::stall_both);
    }

    /// Restores the links of the first slave, replication last.
    pub fn heal(&self) {
        self.slave_links().rev().for_each(Relay::heal);
    }

    /// Returns the first slave's relay for replication, then the relays for requests. Clients that follow the route use
    /// the latter too.
    fn slave_links(&self) -> impl DoubleEndedIterator<Item = &Relay> {
        std::iter::once(self.link()).chain(&self.members[0].from_members)
    }

    fn fixed_members(&self) -> &[Member] {
        assert!(self.quorum.servers.is_empty(), "controllers elect this group's master: call wait_healthy");
        &self.members
    }
}

/// Configures a member and starts its relays.
pub(super) fn member(layout: &Layout<'_>, ordinal: u16) -> Member {
    let setup = layout.setup;
    let is_master = ordinal == 0;
    let from_members = if is_master { request_relays(layout.port(0)) } else { Vec::new() };
    let to_master = (!is_master).then(|| replication_relay(layout, ordinal));

    let role = match ordinal {
        0 if setup.sync => "SYNC_MASTER",
        0 => "ASYNC_MASTER",
        _ => "SLAVE",
    };
    let ip = if is_master { RELAYED } else { "127.0.0.1" };
    let mut settings = owned(&[("brokerRole", role), ("brokerIP1", ip)]);
    if setup.sync {
        settings.extend(owned(&[("inSyncReplicas", "2")]));
    }
    if setup.program(ordinal) == Program::JavaBroker {
        settings.extend(owned(&[("brokerIP2", ip)]));
    } else {
        settings.extend(owned(&[("logFormat", "json"), SMALL_SEGMENTS]));
        settings.extend(to_master.as_ref().map(|link| ("haMasterAddress".to_owned(), link.addr())));
    }

    Member { server: layout.broker(ordinal, settings), from_members, to_controllers: Vec::new(), to_master }
}

fn request_relays(port: u16) -> Vec<Relay> {
    let relay = |port: u16| Relay::start(&format!("{RELAYED}:{port}"), &format!("127.0.0.1:{port}"));
    // Java sends requests between brokers to the port two below.
    vec![relay(port), relay(port - 2)]
}

fn replication_relay(layout: &Layout<'_>, ordinal: u16) -> Relay {
    let setup = layout.setup;
    let ha_port = layout.port(0) + 1;

    // A Java slave gets the address from the name server. A Java master binds that port on all interfaces.
    let listens = if ordinal == 1 && setup.slave == Program::JavaBroker && setup.master != Program::JavaBroker
    {
        format!("{RELAYED}:{ha_port}")
    } else {
        // Two apart: until it knows its master, a slave sends its requests to the port below.
        format!("127.0.0.1:{}", 9909 + 2 * ordinal + layout.offset)
    };
    Relay::start(&listens, &format!("127.0.0.1:{ha_port}"))
}

fn link_of(slave: &Member) -> &Relay {
    slave.to_master.as_ref().expect("every slave with a fixed role has a link")
}
