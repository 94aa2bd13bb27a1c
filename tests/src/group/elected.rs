//! A group whose master is elected by controllers.

use protocol::bodies::controller_status::GroupStatus;
use testkit::wait::until;

use super::{Group, Layout, Member, NAME, Quorum, owned};
use crate::relay::Relay;
use crate::replica::runtime_info;
use crate::server::Server;

impl Group {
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

    /// Returns the controllers' status of the group.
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

/// Returns the most recently elected master.
pub fn master_of(status: &GroupStatus) -> usize {
    status.state.master.as_ref().expect("a group that has had an election").member as usize
}

/// Configures a member and starts its relays.
pub(super) fn member(layout: &Layout<'_>, ordinal: u16, quorum: &Quorum) -> Member {
    let port = layout.port(ordinal);
    let relay = |target: String| Relay::start(&testkit::ports::reserve().to_string(), &target);
    let from_members = Vec::from([port, port + 1].map(|port| relay(format!("127.0.0.1:{port}"))));
    let to_controllers: Vec<Relay> = quorum.servers.iter().map(Server::addr).map(relay).collect();

    let controllers: Vec<String> = to_controllers.iter().map(Relay::addr).collect();
    let settings = owned(&[
        ("enableControllerMode", "true"),
        ("controllerAddr", &controllers.join(";")),
        ("adminTokenFile", &layout.token_file),
        ("brokerIP1", "127.0.0.1"),
        ("memberAddress", &from_members[0].addr()),
        ("haAddress", &from_members[1].addr()),
        // Small segments, so that faults also hit a segment rollover.
        ("mappedFileSizeCommitLog", "1048576"),
        ("maxMessageSize", "65536"),
    ]);

    Member { server: layout.broker(ordinal, settings), from_members, to_controllers, to_master: None }
}
