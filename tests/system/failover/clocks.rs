//! Tests that no guarantee depends on the wall clock, by making it jump.

use std::time::SystemTime;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::pending_messages;
use tests::server::Server;

use crate::failover::fault::Fault::*;
use crate::failover::fault::switch_over;
use crate::failover::run::Run;

/// A jump of one day is shorter than the retention time, so it deletes no messages.
const DAY_S: i64 = 86_400;

#[test]
fn clock_jumps_of_a_day_lose_nothing_and_delay_no_election() {
    let mut run = Run::start(&Setup { own_clocks: true, ..Setup::default() });
    // Controllers derive incarnations and versions from their clock, so the rebuilt ones start below the brokers'
    // values.
    for (ahead_s, fault) in [(DAY_S, MasterKilled), (-DAY_S, MasterRestarted), (-DAY_S, ControllersRebuilt)] {
        let master = run.settle();
        run.group.broker(master).set_clock(ahead_s);
        run.group.broker(run.group.next(master)).set_clock(-ahead_s);
        run.group.quorum.servers[0].set_clock(ahead_s);
        run.settle();
        run.inject(fault);
    }
    let elected_s = run.group.status().last_failover.expect("an election").elected_ms / 1000;
    let now_s = SystemTime::UNIX_EPOCH.elapsed().expect("a time after 1970").as_secs();
    assert!(elected_s + DAY_S as u64 <= now_s, "the controller's clock was not set back");
    run.verify();
}

/// After a machine suspend, the wall clock has advanced but the monotonic clock has not.
#[test]
fn isolated_master_drops_its_lease_after_a_machine_suspend() {
    let controller_config = &[("leaseDurationMillis", "200000"), ("electionTimeoutMillis", "300000")];
    let run = Run::start(&Setup { members: 2, own_clocks: true, controller_config, ..Setup::default() });
    let (group, master) = (&run.group, run.settle());
    let others = [group.broker(group.next(master)), &group.quorum.servers[0]];
    for other in others {
        other.kill();
        run.traffic.wait_served_by([master]);
    }
    group.broker(master).set_clock(3_600);
    until("the lease to end", || (!group.broker(master).is_ready()).then_some(()));
    others.into_iter().for_each(Server::start);
    run.verify();
}

const YEAR_S: i64 = 365 * DAY_S;

#[test]
fn a_short_jump_of_the_masters_clock_stores_no_wrong_time_and_delivers_no_timer() {
    let group =
        Group::start(&Setup { config: pending_messages::CONFIG, own_clocks: true, ..Setup::default() });
    let master = group.broker(group.wait_healthy());
    put(master, "Timers", 1, "TIMER_DELAY_SEC\u{1}3600\u{2}");
    // A timer that is due soon makes the scheduler read the clock during the jump.
    master.set_clock(YEAR_S);
    put(master, "Timers", 2, "TIMER_DELAY_MS\u{1}1\u{2}");
    let stored_ms = wait_for(master, "Timers", 2);
    master.set_clock(0);
    assert!(stored_ms < pending_messages::now_ms() + 60_000, "stored at {stored_ms}");
    let came = pending_messages::read(&mut Connection::connect(&master.addr()).expect("it serves"), "Timers")
        .expect("it serves");
    assert_eq!(Vec::from_iter(came.into_keys()), [2]);
}

#[test]
fn delay_levels_and_transaction_checks_resume_after_clocks_were_a_year_ahead() {
    let setup = Setup { members: 2, config: pending_messages::CONFIG, own_clocks: true, ..Setup::default() };
    let group = Group::start(&setup);
    let restart_at = |ahead_s| {
        let servers = || group.quorum.servers.iter().chain(group.brokers());
        servers().for_each(Server::kill);
        servers().for_each(|server| server.set_clock(ahead_s));
        servers().for_each(Server::start);
    };
    group.wait_healthy();
    restart_at(YEAR_S);
    put(group.broker(group.wait_healthy()), "Delayed", 1, "DELAY\u{1}2\u{2}");
    restart_at(0);
    switch_over(&group, group.next(group.wait_healthy()));
    let (master, sent_ms) = (group.broker(group.wait_healthy()), pending_messages::now_ms());
    put(master, "Delayed", 2, "DELAY\u{1}2\u{2}");
    wait_for(master, "Delayed", 1);
    let came_ms = wait_for(master, "Delayed", 2);
    assert!((sent_ms + 2_000..sent_ms + DAY_S * 1_000).contains(&came_ms), "{came_ms}, sent at {sent_ms}");
    let mut producer = Connection::connect(&master.addr()).expect("the master serves");
    producer.call(RequestCode::HEART_BEAT, &Fields(&[]), pending_messages::HEARTBEAT).expect("a response");
    pending_messages::commit_on_check(&mut producer, &master.addr(), 4);
}

fn put(broker: &Server, topic: &str, id: u64, properties: &str) {
    until("a send to succeed", || {
        let sent =
            pending_messages::put(&mut Connection::connect(&broker.addr()).ok()?, topic, id, properties);
        sent.ok().filter(|sent| sent.code == ResponseCode::SUCCESS)
    });
}

/// Returns the store time of a message once it is in its topic.
fn wait_for(broker: &Server, topic: &str, id: u64) -> i64 {
    until("a message to be delivered", || {
        Some(pending_messages::read(&mut Connection::connect(&broker.addr()).ok()?, topic).ok()?.get(&id)?[0])
    })
}
