//! The faults that a healthy broker group must survive: how each is injected, what must hold during it, and how it is
//! repaired.

use std::fs;
use std::time::{Duration, Instant};

use protocol::bodies::controller_status::ControllerCommand;
use testkit::wait::until;
use tests::group::{Group, NAME, master_of};
use tests::relay::Relay;
use tests::server::Server;

use crate::failover::damage;
use crate::failover::traffic::Traffic;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// SIGKILL. The broker is restarted once another member is the master.
    MasterKilled,
    /// SIGKILL. The broker is restarted immediately, racing with the election.
    MasterRestarted,
    MasterTerminated,
    MasterSuspended,
    /// No traffic passes between the master and the controllers or slaves. Connections stay open.
    MasterIsolated,
    /// The master receives from controllers and slaves, but its outgoing traffic is stalled.
    MasterMute,
    /// The master sends to controllers and slaves, but its incoming traffic is stalled.
    MasterDeaf,
    MasterCutFromControllers,
    MasterCutFromSlaves,
    /// The master's connections to controllers and slaves close, as if it had crashed.
    MasterConnectionsReset,
    MasterPowerCut,
    /// The master is killed and silently loses acknowledged messages from its log.
    MasterLogTruncated,
    MasterLogCorrupted,
    Switchover,
    SlaveKilled,
    SlaveSuspended,
    SlavePowerCut,
    SlaveLogTruncated,
    SlaveDiskReplaced,
    /// The controller leader and the master are killed together.
    LeaderAndMasterKilled,
    /// The same two stop without closing their connections, as when their node is lost.
    LeaderAndMasterSuspended,
    /// All controllers but one are killed, and a slave restarts during the outage.
    QuorumLost,
    /// All controllers are lost with their disks, and the master is killed.
    ControllersRebuilt,
    /// All brokers and controllers are killed together, by a power cut if the flush is synchronous.
    AllKilled,
}

use Fault::*;

impl Fault {
    #[rustfmt::skip]
    pub const ALL: [Fault; 24] = [
        MasterKilled, MasterRestarted, MasterTerminated, MasterSuspended, MasterIsolated, MasterMute, MasterDeaf,
        MasterCutFromControllers, MasterCutFromSlaves, MasterConnectionsReset, MasterPowerCut, MasterLogTruncated,
        MasterLogCorrupted, Switchover, SlaveKilled, SlaveSuspended, SlavePowerCut, SlaveLogTruncated, SlaveDiskReplaced,
        LeaderAndMasterKilled, LeaderAndMasterSuspended, QuorumLost, ControllersRebuilt, AllKilled,
    ];

    /// Returns the p99 target for the write pause that this fault causes, if there is one.
    pub fn target(self) -> Option<Duration> {
        match self {
            Switchover | MasterTerminated => Some(Duration::from_millis(500)),
            MasterKilled | MasterRestarted => Some(Duration::from_secs(1)),
            MasterSuspended
            | LeaderAndMasterSuspended
            | MasterIsolated
            | MasterMute
            | MasterCutFromSlaves => Some(Duration::from_secs(4)),
            _ => None,
        }
    }

    /// Injects the fault into a healthy group, then removes its cause.
    pub fn inject(self, group: &Group, traffic: &Traffic, master: usize) {
        let (injector, slave) = (Injector { group, traffic }, group.next(master));
        let links = &group.members[master];
        let power_cut = |broker: &Server| damage::cut_power(&[broker], group.sync_flush);
        match self {
            MasterKilled => injector.take_down(master, Server::kill),
            MasterRestarted => injector.restart_damaged(master, |_, _| {}),
            MasterTerminated => {
                injector.take_down(master, |broker| assert!(broker.stop(), "an unclean exit"))
            }
            MasterSuspended => injector.suspend(master),
            MasterIsolated => {
                injector.partition_until_election(master, || links.links().for_each(Relay::stall_both))
            }
            MasterMute => injector.partition_until_election(master, || links.mute()),
            MasterDeaf => injector.partition(master, || links.deafen()),
            MasterCutFromControllers => injector
                .partition_until_election(master, || links.to_controllers.iter().for_each(Relay::stall_both)),
            MasterCutFromSlaves => {
                injector.partition(master, || links.from_members.iter().for_each(Relay::stall_both))
            }
            MasterConnectionsReset => links.links().for_each(Relay::reset),
            MasterPowerCut => injector.take_down(master, power_cut),
            MasterLogTruncated => injector.restart_damaged(master, damage::lose_end),
            MasterLogCorrupted => injector.restart_damaged(master, |store, physical| {
                damage::unseal(store, physical);
                damage::corrupt(store, physical);
            }),
            Switchover => switch_over(group, slave),
            SlaveKilled => injector.take_down(slave, Server::kill),
            SlaveSuspended => injector.suspend(slave),
            SlavePowerCut => injector.take_down(slave, power_cut),
            SlaveLogTruncated => injector.restart_damaged(slave, damage::lose_end),
            SlaveDiskReplaced => replace_disk(group, slave),
            LeaderAndMasterKilled => {
                let leader = &group.quorum.servers[group.quorum.wait_healthy()];
                leader.kill();
                injector.take_down(master, Server::kill);
                leader.start();
            }
            LeaderAndMasterSuspended => {
                let leader = &group.quorum.servers[group.quorum.wait_healthy()];
                leader.suspend();
                group.broker(master).suspend();
                // The suspended controller would not respond to a query for the status.
                traffic.wait_served_by([slave]);
                leader.resume();
                group.broker(master).resume();
            }
            QuorumLost => injector.lose_quorum(),
            ControllersRebuilt => injector.rebuild_controllers(master),
            AllKilled => injector.kill_all(),
        }
        group.quorum.wait_healthy();
    }
}

/// Makes a member the master. Retries, because a switchover is aborted if the target is slow, as on a busy machine.
pub fn switch_over(group: &Group, to: usize) {
    let order = ControllerCommand::Switchover { group: NAME.to_owned(), from: None, to: Some(to as u32) };
    until("a switchover", || group.quorum.order(&order));
}

/// Gives a member an empty disk, as the operator does.
pub fn replace_disk(group: &Group, member: usize) {
    let broker = group.broker(member);
    let known = group.status().members.into_iter().find(|known| known.member as usize == member);
    let store_id = known.expect("a registered member").store_id;
    broker.kill();
    fs::remove_dir_all(broker.store()).expect("the store directory is removable");
    let order = ControllerCommand::Forget { group: NAME.to_owned(), member: member as u32, store_id };
    until("a lost store to be forgotten", || group.quorum.order(&order));
    broker.start();
}

struct Injector<'a> {
    group: &'a Group,
    traffic: &'a Traffic,
}

impl Injector<'_> {
    /// Waits until the group accepts messages without this member.
    fn wait_for_writes_without(&self, member: usize) {
        self.traffic.wait_served_by([self.group.wait_for_successor(member)]);
        self.traffic.wait_for_more(30);
    }

    fn take_down(&self, member: usize, end: impl FnOnce(&Server)) {
        end(self.group.broker(member));
        self.wait_for_writes_without(member);
        self.group.broker(member).start();
    }

    fn suspend(&self, member: usize) {
        self.group.broker(member).suspend();
        self.wait_for_writes_without(member);
        self.group.broker(member).resume();
    }

    /// Kills a member, damages its log before some acknowledged messages, and restarts it immediately.
    fn restart_damaged(&self, member: usize, damage: impl FnOnce(&std::path::Path, u64)) {
        let broker = self.group.broker(member);
        let within_a_record = broker.end() + 50;
        self.traffic.wait_for_more(30);
        broker.kill();
        damage(&broker.store(), within_a_record);
        broker.start();
    }

    /// Creates a partition that must cause an election. Producers keep sending to the old master, and the ledger
    /// verifies everything it acknowledges.
    fn partition_until_election(&self, master: usize, cut: impl FnOnce()) {
        cut();
        self.wait_for_writes_without(master);
        self.group.members[master].heal();
    }

    /// Creates a partition in which the master still reaches the controllers. Writes must continue, with a smaller sync
    /// state set or another master.
    fn partition(&self, master: usize, cut: impl FnOnce()) {
        cut();
        let now = Instant::now();
        self.group.wait_for("writes during a partition", |status| {
            self.traffic.acknowledged_since(master_of(status), now)
        });
        self.group.members[master].heal();
    }

    fn lose_quorum(&self) {
        let quorum = &self.group.quorum;
        let lease = Duration::from_millis(until("a leader", || quorum.leader()).1.policy.lease_ms);
        let master = self.group.wait_healthy();
        quorum.servers[1..].iter().for_each(Server::kill);
        until("the last controller to lose leadership", || quorum.leader().err());
        let expired = Instant::now() + lease;
        until("writes without a lease", || self.traffic.acknowledged_since(master, expired).then_some(()));
        // Without a quorum the slave can neither leave the sync state set nor learn its master, so writes wait.
        let slave = self.group.broker(self.group.next(master));
        slave.kill();
        slave.start();
        quorum.servers[1..].iter().for_each(Server::start);
        self.traffic.wait_served_by(0..self.group.members.len());
    }

    fn rebuild_controllers(&self, master: usize) {
        let (group, before) = (self.group, self.group.status().state.epoch);
        group.quorum.destroy();
        self.traffic.wait_served_by([master]);
        group.broker(master).kill();
        group.quorum.initialize(&format!("after-epoch-{before}"));
        let waiting = group.wait_for("the others to register", |status| {
            status.members.len() == group.members.len() - 1 && status.waiting_for.is_some()
        });
        assert_eq!(waiting.state.master, None, "elected before all logs were known");
        group.broker(master).start();
        let after = group.wait_for("the first election", |status| status.writable).state.epoch;
        assert!(after > before, "epoch {after} follows epoch {before}");
    }

    fn kill_all(&self) {
        let brokers: Vec<&Server> = self.group.brokers().collect();
        if self.group.sync_flush {
            damage::cut_power(&brokers, true);
        }
        let all = || self.group.brokers().chain(&self.group.quorum.servers);
        all().for_each(Server::kill);
        all().for_each(Server::start);
    }
}
