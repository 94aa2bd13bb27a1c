//! Where a consumer group starts in a queue in which it has no offset.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use protocol::bodies::controller_status::ControllerCommand;
use protocol::bodies::heartbeat::ConsumeFromWhere;
use protocol::codes::{RequestCode, ResponseCode};
use rustix::process::Signal;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::group::{Group, NAME, Setup};
use tests::ledger::pull;
use tests::options::Options;
use tests::pending_messages::message;

use super::wire::{TOPIC, Wire, bodies, quick_manifest, run};
use crate::failover::damage::OTHER_BOOT;

/// No topic counts as new. Only a topic's very first consumer group gets the earlier messages.
const OLD_TOPICS: &[(&str, &str)] = &[("newTopicMillis", "0")];

/// Waits until a master knows that the consumer groups are not new.
pub fn wait_for_start_times(master: &mut Wire, groups: &[&str]) {
    for group in groups {
        until("the start time to be copied", || {
            let reply =
                master.call(RequestCode::START_POP_GROUP, &[("consumerGroup", group), ("topic", TOPIC)], b"");
            !reply.field("age").is_empty()
        });
    }
}

/// Separates store times from start times, which both have a resolution of a millisecond.
fn next_millisecond() {
    sleep(Duration::from_millis(2));
}

#[test]
fn a_group_that_is_offline_during_a_scale_out_gets_all_messages_of_the_new_broker_group() {
    let options = Options { config: OLD_TOPICS, ..Options::default() };
    let mut cluster = Cluster::from_manifest(&quick_manifest(&options));
    let mut old = Wire::to(&cluster.broker(0));
    old.send("history", "");
    // As after an upgrade: it has an offset, but no heartbeat has recorded a start time.
    old.commit("established", 1);
    next_millisecond();
    old.consume("pulling");
    old.leave("pulling");
    old.pop("popping", &[]);

    cluster.edit(&quick_manifest(&Options { groups: 2, ..options }));
    cluster.wait_ready(&cluster.broker_member(1));
    let mut new = Wire::to(&cluster.broker(1));
    let sent = ["a", "b", "c"];
    sent.iter().for_each(|body| _ = new.send(body, ""));
    wait_for_start_times(&mut new, &["pulling", "popping", "established"]);

    let described = run(&cluster, &["group", "describe", "established"]);
    assert!(described.contains("\n3 unread"), "the lag includes the new queues: {described}");

    // The new master has stored the start times, and needs no other master.
    let frozen = cluster.process(&cluster.broker_member(0)).unwrap();
    frozen.signal(Signal::STOP);
    let received = [new.consume("pulling"), new.consume("established"), new.pop("popping", &[])];
    frozen.signal(Signal::CONT);
    assert_eq!(received.each_ref().map(|messages| bodies(messages)), [sent; 3]);
}

#[test]
fn a_consumer_that_stopped_before_its_first_commit_continues_at_its_start() {
    let group = Group::start(&Setup { config: OLD_TOPICS, ..Setup::single() });
    let master = group.broker(0);
    let mut wire = Wire::to(&master.addr());
    wire.send("history", "");
    wire.commit("established", 1);
    next_millisecond();
    assert_eq!(bodies(&wire.consume("G")), [""; 0], "a new group does not get the history");
    wire.leave("G");
    wire.send("while offline", "");

    master.kill();
    master.start_and_wait();
    let mut wire = Wire::to(&master.addr());
    assert_eq!(bodies(&wire.consume("G")), ["while offline"]);
}

#[test]
fn a_start_time_does_not_hide_the_history_from_consumers_that_ask_for_it() {
    let group = Group::start(&Setup { config: OLD_TOPICS, ..Setup::single() });
    let mut wire = Wire::to(&group.broker(0).addr());
    wire.send("history", "");
    next_millisecond();
    wire.join("first", ConsumeFromWhere::ConsumeFromFirstOffset);
    wire.join("timestamp", ConsumeFromWhere::ConsumeFromTimestamp);
    wire.send("new", "");

    // A query can come before the heartbeat on a broker that the client has just discovered.
    for name in ["first", "timestamp"] {
        wire.leave(name);
    }
    assert_eq!(["first", "timestamp"].map(|name| wire.start_offset(name, TOPIC)), [Some(0), None]);
}

#[test]
fn a_slave_has_the_start_times_and_sends_new_starts_to_its_master() {
    let group = Group::start(&Setup { sync: true, config: OLD_TOPICS, ..Setup::pair() });
    let [master, slave] = [0, 1].map(|member| group.broker(member));
    let mut wire = Wire::to(&master.addr());
    wire.send("history", "");
    wire.succeed(RequestCode::SEND_MESSAGE_V2, &message(TOPIC, "1", "1", ""), b"history");
    wire.commit("established", 1);
    next_millisecond();
    wire.consume("earlier");
    wire.send("before the outage", "");

    master.kill();
    let mut wire = Wire::to(&slave.addr());
    assert_eq!(bodies(&wire.consume("earlier")), ["before the outage"]);
    assert_eq!(bodies(&wire.consume("later")), [""; 0]);
    let other_queue = [("consumerGroup", "later"), ("topic", TOPIC), ("queueId", "1")];
    assert_eq!(wire.succeed(RequestCode::QUERY_CONSUMER_OFFSET, &other_queue, b"").number("offset"), 1);
    drop(wire);

    master.start_and_wait();
    let mut wire = Wire::to(&master.addr());
    wire.send("after the outage", "");
    until("the slave's start to reach the master", || wire.start_offset("later", TOPIC));
    assert_eq!(bodies(&wire.consume("later")), ["after the outage"]);
}

#[test]
fn a_running_consumer_returns_to_its_stored_offset_after_all_replicas_lost_power() {
    let group = Group::start(&Setup { controllers: 1, ..Setup::with_long_timeouts() });
    let mut wire = Wire::to(&group.broker(group.wait_healthy()).addr());
    wire.send("flushed", "");
    wire.commit("G", 1);

    group.brokers().for_each(|broker| broker.suspend());
    for broker in group.brokers() {
        broker.kill();
        fs::write(broker.store().join("doubt.json"), OTHER_BOOT).unwrap();
    }
    group.brokers().for_each(|broker| broker.start());
    group.brokers().for_each(|broker| broker.wait_ready());
    let mut wire = Wire::to(&group.broker(group.wait_healthy()).addr());
    ["a", "b", "c"].iter().for_each(|body| _ = wire.send(body, ""));

    let pulled = pull(&mut wire.0, "G", TOPIC, 0, 3, 0).unwrap();
    assert_eq!((pulled.code, pulled.number("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, 1));
}

#[test]
fn a_running_consumer_returns_to_its_stored_offset_after_a_power_loss() {
    let group = Group::start(&Setup::single());
    let master = group.broker(0);
    let mut wire = Wire::to(&master.addr());
    wire.send("flushed", "");
    wire.commit("G", 1);
    assert!(master.stop());

    // The consumer had received two more messages, which the machine lost with its page cache.
    fs::write(master.store().join("doubt.json"), OTHER_BOOT).unwrap();
    master.start_and_wait();
    let mut wire = Wire::to(&master.addr());
    ["a", "b", "c"].iter().for_each(|body| _ = wire.send(body, ""));

    let pulled = pull(&mut wire.0, "G", TOPIC, 0, 3, 0).unwrap();
    assert_eq!((pulled.code, pulled.number("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, 1));
    assert_eq!(bodies(&wire.pull("G", TOPIC, 1)), ["a", "b", "c"]);

    master.kill();
    master.start_and_wait();
    let pulled = Wire::to(&master.addr()).pull("G", TOPIC, 3);
    assert_eq!(bodies(&pulled), ["c"], "a crash of the process alone moves no consumer");
}

#[test]
fn a_running_consumer_returns_to_its_stored_offset_after_an_unclean_election() {
    let controller_config = &[("uncleanElection", "Manual")];
    let group = Group::start(&Setup { members: 2, controller_config, ..Setup::default() });
    let master = group.wait_healthy();
    let outdated = group.next(master);
    let mut wire = Wire::to(&group.broker(master).addr());
    wire.send("replicated", "");
    wire.commit("G", 1);
    group.assert_logs_identical();

    assert!(group.broker(outdated).stop());
    group.wait_for("the master to be alone", |status| status.writable && status.state.set.len() == 1);
    ["lost", "lost too"].iter().for_each(|body| _ = wire.send(body, ""));
    group.broker(master).kill();
    group.broker(outdated).start();
    let elect = ControllerCommand::ElectUnclean { group: NAME.to_owned(), member: outdated as u32 };
    until("the election", || group.quorum.order(&elect).is_ok());
    group.broker(outdated).wait_ready();

    let mut wire = Wire::to(&group.broker(outdated).addr());
    ["a", "b", "c"].iter().for_each(|body| _ = wire.send(body, ""));
    let pulled = pull(&mut wire.0, "G", TOPIC, 0, 3, 0).unwrap();
    assert_eq!((pulled.code, pulled.number("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, 1));
}
