//! A migration keeps the order of messages, also where it cannot know whether the order matters.

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::thread;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use tests::connection::Connection;
use tests::process::KillOnDrop;

use super::pair::{Pair, commit, create_group, send, send_fields};

#[test]
fn an_ordered_topic_keeps_its_number_of_queues_in_both_directions() {
    let pair = Pair::start();
    pair.create_topic("ledger", 1, &[pair.old.broker(1)]);
    pair.create_topic("orders", 3, &[pair.old.broker(0), pair.old.broker(1)]);

    pair.run("join --ordered ledger,orders");
    pair.run("drain --ordered ledger,orders");
    pair.assert_write_queues("ledger", &[("new-broker-1", 1)]);
    pair.assert_write_queues("orders", &[("new-broker-0", 3), ("new-broker-1", 3)]);

    pair.create_topic("audit", 1, &[pair.new.broker(0)]);
    pair.run("drain --undo --ordered audit,ledger,orders");
    pair.assert_write_queues("audit", &[("old-broker-0", 1)]);
    pair.assert_write_queues("ledger", &[("old-broker-1", 1)]);
    pair.assert_write_queues("orders", &[("old-broker-0", 3), ("old-broker-1", 3)]);
}

#[test]
fn later_stages_remember_that_a_topic_is_ordered() {
    let pair = Pair::start();
    pair.create_topic("binlog", 2, &[pair.old.broker(0)]);
    pair.run("copy --ordered binlog");
    let joined = pair.run("join --ordered binlog");

    assert!(pair.fail("drain").contains("drain --ordered binlog"));
    pair.assert_write_queues("binlog", &[("old-broker-0", 2)]);
    for printed in [joined, pair.run("status")] {
        assert!(printed.ends_with("Next: gantry migrate drain --ordered binlog\n"), "{printed}");
    }
}

#[test]
fn a_topic_with_unknown_consumers_is_held_back_until_the_user_decides() {
    let pair = Pair::start();
    pair.create_topic("reports", 2, &[pair.old.broker(0)]);
    pair.create_topic("unread", 2, &[pair.old.broker(0)]);
    commit(&pair.old.broker(0), "nightly", "reports", 0);

    let joined = pair.run("join");
    pair.assert_write_queues("reports", &[("old-broker-0", 2)]);
    pair.assert_write_queues("unread", &[("old-broker-0", 2)]);
    assert!(joined.contains("reports: consumer group nightly is not connected"), "{joined}");
    assert!(joined.contains("unread: no consumer group is known to read it"), "{joined}");

    assert!(pair.fail("drain --unordered unread").contains("reports: consumer group nightly"));
    pair.run("drain --ordered reports");
    pair.run("drain --unordered unread");
    pair.assert_write_queues("reports", &[("new-broker-0", 2)]);
    pair.assert_write_queues("unread", &[("new-broker-0", 2), ("new-broker-1", 2)]);
}

#[test]
fn unrelated_consumer_groups_do_not_prolong_the_pause() {
    let pair = Pair::start();
    pair.create_topic("orders", 2, &[pair.old.broker(0)]);
    pair.run("join --ordered orders");

    let mut command = pair.command("drain --ordered orders --route-time 2s --timeout 1m");
    let mut moving = KillOnDrop(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    let mut lines = Vec::new();
    for line in BufReader::new(moving.0.stderr.take().unwrap()).lines() {
        create_group(&pair.old.broker(0), &format!("anonymous-{}", lines.len()));
        lines.push(line.unwrap());
    }

    assert!(moving.0.wait().unwrap().success(), "{lines:#?}");
    assert!(!lines.concat().contains("anonymous"), "{lines:#?}");
    let steps = [
        "new brokers: prepare the queues of orders",
        "Pause the producers of orders now",
        "old brokers: remove the write permission of orders",
        "new brokers: add the write permission of orders",
    ];
    let positions = steps.map(|step| lines.iter().position(|line| line.starts_with(step)));
    assert!(positions[0].is_some() && positions.is_sorted(), "{lines:#?}");
}

#[test]
fn producers_are_not_paused_for_a_consumer_group_that_is_offline() {
    let pair = Pair::start();
    let broker = pair.old.broker(0);
    pair.create_topic("orders", 2, std::slice::from_ref(&broker));
    commit(&broker, "nightly", "orders", 0);
    send(&broker, "orders", 3);
    pair.run("join --ordered orders");

    pair.assert_waits("drain --ordered orders", "no consumers");
    pair.assert_write_queues("orders", &[("old-broker-0", 2)]);

    commit(&broker, "nightly", "orders", 3);
    pair.run("drain --ordered orders --prepare");
    pair.assert_write_queues("orders", &[("old-broker-0", 2)]);
    pair.run("drain --ordered orders");
    pair.assert_write_queues("orders", &[("new-broker-0", 2)]);

    let mut producer = Connection::connect(&pair.new.broker(0)).unwrap();
    let sent = producer.call(RequestCode::SEND_MESSAGE_V2, &Fields(&send_fields("orders")), b"next").unwrap();
    assert_eq!(sent.code, ResponseCode::SUCCESS, "producers can resume at once");
}

#[test]
fn an_ordered_topic_on_both_clusters_stops_the_drain_until_it_has_moved() {
    let pair = Pair::start();
    pair.run("join");
    pair.create_topic("orders", 2, &[pair.old.broker(0), pair.new.broker(1)]);

    assert!(pair.fail("drain").contains("orders: no consumer group is known to read it"));
    pair.run("drain --ordered orders");
    pair.assert_write_queues("orders", &[("new-broker-1", 2)]);
    pair.run("drain");
}

#[test]
fn a_move_back_gives_a_producer_that_was_not_paused_all_queues_at_once() {
    let pair = Pair::start();
    pair.create_topic("orders", 2, &[pair.old.broker(0), pair.old.broker(1)]);
    pair.run("join --ordered orders");
    pair.run("drain --ordered orders");

    // The producer repeats its send until the first old group is writable.
    let printed = thread::scope(|scope| {
        scope.spawn(|| send(&pair.old.broker(0), "orders", 1));
        pair.run("drain --undo --ordered orders --route-time 5s")
    });

    assert!(printed.contains("add all queues to the route of orders"), "{printed}");
    pair.assert_write_queues("orders", &[("old-broker-0", 2), ("old-broker-1", 2)]);
}
