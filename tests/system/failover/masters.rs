//! Tests a master that crashes, hangs, is partitioned or hands over.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

use protocol::bodies::route::TopicRouteData;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::{Fields, NoFields};
use testkit::campaign::size;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::ledger;
use tests::relay::Relay;
use tests::server::Server;

use crate::failover::TOPIC;
use crate::failover::fault::Fault::*;
use crate::failover::run::{Run, survives};
use crate::failover::traffic::Load;

#[test]
fn a_killed_master_is_replaced_and_routes_name_its_successor() {
    for load in size(vec![Load::LIGHT], vec![Load::LIGHT, Load::HEAVY]) {
        println!("{load:?}");
        let mut run = Run::with_load(&Setup { controllers: 3, ..Setup::default() }, load);
        for _ in 0..size(2, 50) {
            run.inject(MasterKilled);
            wait_for_route(&run.group);
        }
        run.verify();
    }
}

#[test]
fn an_election_does_not_change_the_writable_queues() {
    let group = Group::start(&Setup::default());
    let send = |addr: &str| {
        let response = ledger::send(&mut Connection::connect(addr).ok()?, TOPIC, 0, 1, 100).ok()?;
        (response.code == ResponseCode::SUCCESS).then_some(())
    };
    until("the topic", || send(&group.broker(0).addr()));
    wait_for_route(&group);
    let before = until("a route", || route(&group));

    let master = group.broker(group.wait_healthy());
    group.quorum.servers.iter().for_each(Server::suspend);
    master.kill();
    let during = until("a route without the master", || {
        route(&group).ok().filter(|route| route.broker_datas[0].broker_addrs.len() < group.members.len())
    });
    group.quorum.servers.iter().for_each(Server::resume);

    assert_eq!(during.queue_datas, before.queue_datas);
    let listed = during.broker_datas[0].broker_addrs.get(&0).expect("producers need a broker 0");
    until("a send with that route", || send(listed));
}

/// After an ordinary close, a Java 4.x consumer would wait 30 s for its suspended pulls.
#[test]
fn the_connections_of_a_killed_master_are_reset() {
    let group = Group::start(&Setup::default());
    let master = group.broker(group.wait_healthy());
    let mut client = Connection::connect(&master.addr()).expect("a connection");
    client.call(RequestCode::GET_BROKER_CONFIG, &NoFields, &[]).expect("an answer");
    master.kill();
    assert_eq!(client.receive().expect_err("the end").kind(), ErrorKind::ConnectionReset);
}

#[test]
fn a_master_that_is_terminated_restarted_or_disconnected_loses_nothing() {
    survives(&Setup::default(), &[MasterTerminated, MasterRestarted, MasterConnectionsReset]);
}

#[test]
fn suspended_master_is_replaced_and_becomes_a_slave_on_resume() {
    survives(&Setup::default(), &[MasterSuspended]);
}

#[test]
fn an_isolated_master_acknowledges_nothing_that_its_successor_lacks() {
    survives(&Setup::default(), &[MasterIsolated, MasterCutFromControllers]);
}

#[test]
fn a_master_that_is_cut_off_from_its_slaves_is_replaced() {
    survives(&Setup::default(), &[MasterCutFromSlaves]);
}

#[test]
fn one_way_partitions_lose_nothing() {
    survives(&Setup::default(), &[MasterMute, MasterDeaf]);
}

#[test]
fn group_of_two_continues_with_either_member() {
    survives(&Setup { members: 2, ..Setup::default() }, &[MasterKilled, MasterIsolated, MasterCutFromSlaves]);
}

#[test]
fn sole_in_sync_master_stops_writes_when_its_lease_expires() {
    let run = Run::start(&Setup { members: 2, ..Setup::default() });
    let (group, traffic) = (&run.group, &run.traffic);
    let lease = Duration::from_millis(until("a leader", || group.quorum.leader()).1.policy.lease_ms);
    let master = run.settle();
    group.broker(1 - master).kill();
    group.wait_for("the master to be alone", |status| {
        status.writable && status.state.set == [master as _].into()
    });
    traffic.wait_served_by([master]);
    group.members[master].links().for_each(Relay::stall_both);
    let expired = Instant::now() + lease;
    while Instant::now() < expired {
        traffic.wait_for_failure_at(master);
    }
    traffic.wait_for_failure_at(master);
    assert!(!traffic.acknowledged_since(master, expired), "acknowledged without a lease");
    group.members[master].heal();
    group.broker(1 - master).start();
    run.verify();
}

#[test]
fn no_send_fails_in_a_switchover() {
    let mut run = Run::start(&Setup::with_long_timeouts());
    for _ in 0..size(3, 100) {
        let epoch = run.group.status().state.epoch;
        let seen = run.inject(Switchover);
        assert_eq!(seen.failed, BTreeMap::new(), "in a pause of {:?}", seen.pause);
        assert!(run.group.status().state.epoch > epoch, "the master has not changed");
    }
    run.verify();
}

/// Waits until the route lists the master with broker id 0 and every other member with its ordinal + 1.
fn wait_for_route(group: &Group) {
    until("the route to name the master", || {
        let master = group.wait_healthy();
        let id = |member: usize| if member == master { 0 } else { member as i64 + 1 };
        let expected: BTreeMap<i64, String> =
            group.brokers().enumerate().map(|(member, broker)| (id(member), broker.addr())).collect();
        let found: Vec<_> = route(group)?.broker_datas.into_iter().map(|group| group.broker_addrs).collect();
        if found == [expected] { Ok(()) } else { Err(format!("{found:?}, member {master} is the master")) }
    });
}

fn route(group: &Group) -> Result<TopicRouteData, String> {
    let ask = |mut talk: Connection| {
        talk.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", TOPIC)]), b"")
    };
    let response = Connection::connect(&group.names.addr()).and_then(ask).map_err(|e| e.to_string())?;
    TopicRouteData::decode(&response.body).map_err(|_| response.remark.clone())
}
