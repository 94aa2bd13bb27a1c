//! A master leaves the messages of a consumer that has yet to reach it.

use std::time::{Duration, Instant};

use protocol::bodies::controller_status::ControllerCommand;
use protocol::codes::RequestCode;
use rustix::process::Signal;
use serde_json::json;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::group::{Group, NAME, Setup};
use tests::options::Options;

use super::starts::wait_for_start_times;
use super::wire::{TOPIC, Wire, bodies, quick_manifest};

/// How long a new master lets no consumer pass a message.
const REGISTRATION_TIME: Duration = Duration::from_secs(3);
const REFUNDED: &str = "TAGS\u{1}refunded\u{2}";

/// Connects a push consumer whose id is also its filter.
fn join(address: &str, group: &str, tags: &str) -> Wire {
    let subscriptions = [json!({"topic": TOPIC, "subString": tags, "subVersion": 1})];
    let consumer = json!({
        "groupName": group,
        "consumeType": "CONSUME_PASSIVELY",
        "messageModel": "CLUSTERING",
        "subscriptionDataSet": subscriptions,
    });
    let heartbeat = json!({"clientID": tags, "consumerDataSet": [consumer]});

    let mut wire = Wire::to(address);
    wire.succeed(RequestCode::HEART_BEAT, &[], heartbeat.to_string().as_bytes());
    wire
}

/// Returns whether a pull lets its consumer continue after the first message.
fn passes(consumer: &mut Wire, group: &str) -> bool {
    let fields = [
        ("consumerGroup", group),
        ("topic", TOPIC),
        ("queueId", "0"),
        ("queueOffset", "0"),
        ("maxMsgNums", "32"),
        ("sysFlag", "0"),
        ("commitOffset", "0"),
        ("suspendTimeoutMillis", "0"),
        ("subVersion", "1"),
    ];
    consumer.call(RequestCode::PULL_MESSAGE, &fields, b"").field("nextBeginOffset") == "1"
}

/// Returns a cluster with one broker group, and the consumers of `G` and `Uniform` on it.
fn with_old_consumers() -> (Cluster, [Wire; 2]) {
    let cluster = Cluster::from_manifest(&quick_manifest(&Options::default()));
    let mut producer = Wire::to(&cluster.broker(0));
    producer.send("creates the topic", "");
    // Without a consumer group, the topic would keep its queues in a scale-out.
    producer.commit("G", 1);

    let consumers = ["G", "Uniform"].map(|group| join(&cluster.broker(0), group, "paid"));
    (cluster, consumers)
}

/// Adds a broker group whose first message only the wider filter selects.
fn scale_out(cluster: &mut Cluster) {
    cluster.edit(&quick_manifest(&Options { groups: 2, ..Options::default() }));
    cluster.wait_ready(&cluster.broker_member(1));

    let mut added = Wire::to(&cluster.broker(1));
    added.send("refunded", REFUNDED);
    wait_for_start_times(&mut added, &["G", "Uniform"]);
}

/// Checks that on the added broker group, only the consumer group whose members differ waits.
fn assert_only_g_waits(cluster: &Cluster) {
    // The start time of a new consumer group shows when the added master has asked the other one.
    let _marker = join(&cluster.broker(0), "Marker", "*");
    wait_for_start_times(&mut Wire::to(&cluster.broker(1)), &["Marker"]);

    let mut old = join(&cluster.broker(1), "G", "paid");
    let mut uniform = join(&cluster.broker(1), "Uniform", "paid");

    until("a consumer without rivals to pass the message", || passes(&mut uniform, "Uniform"));
    assert!(!passes(&mut old, "G"));
}

#[test]
fn an_added_broker_group_knows_the_filter_of_a_canary() {
    let (mut cluster, _old) = with_old_consumers();
    let _canary = join(&cluster.broker(0), "G", "paid || refunded");

    scale_out(&mut cluster);

    assert_only_g_waits(&cluster);
}

#[test]
fn an_added_broker_group_learns_the_filter_of_a_consumer_whose_route_lacks_it() {
    let (mut cluster, _old) = with_old_consumers();
    scale_out(&mut cluster);

    let _new = join(&cluster.broker(0), "G", "paid || refunded");

    assert_only_g_waits(&cluster);
}

#[test]
fn a_restarted_broker_group_knows_a_filter_that_only_the_others_have_seen() {
    let (mut cluster, _old) = with_old_consumers();
    scale_out(&mut cluster);
    let added = cluster.broker_member(1);

    cluster.process(&added).unwrap().signal(Signal::STOP);
    let _new = join(&cluster.broker(0), "G", "paid || refunded");
    cluster.kill(&added);
    cluster.wait_ready(&added);

    assert_only_g_waits(&cluster);
}

#[test]
fn a_promoted_master_lets_no_pop_pass_a_message_before_the_proxies_can_have_registered() {
    let group = Group::start(&Setup { controllers: 1, ..Setup::with_long_timeouts() });
    let master = group.wait_healthy();
    let successor = group.next(master);
    let pop = |wire: &mut Wire| wire.pop("G", &[("expType", "TAG"), ("exp", "paid"), ("initMode", "0")]);

    let mut old = Wire::to(&group.broker(master).addr());
    old.send("creates the topic", "");
    pop(&mut old);
    old.send("refunded", REFUNDED);
    old.send("paid", "TAGS\u{1}paid\u{2}");

    let began = Instant::now();
    let to = Some(successor as u32);
    group.quorum.order(&ControllerCommand::Switchover { group: NAME.to_owned(), from: None, to }).unwrap();
    assert_eq!(group.wait_for_successor(master), successor);

    let mut old = Wire::to(&group.broker(successor).addr());
    until("the pop to pass the other message", || bodies(&pop(&mut old)) == ["paid"]);
    assert!(began.elapsed() >= REGISTRATION_TIME, "it passed after {:?}", began.elapsed());
}
