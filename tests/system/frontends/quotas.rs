//! Tests of quotas. Most are so low that one message exhausts them for the rest of the test, so no result depends on speed.

use std::time::{Duration, Instant};

use mqtt_proto::v5::Packet;
use proxy::v2::Code;
use serde_json::json;
use testkit::wait::asynchronous::until_within;
use testkit::wait::{DEADLINE, until};

use super::fixture::*;
use crate::mqtt::client::{Client, changed, message, persistent};

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_delays_sends_before_it_rejects_them_and_follows_changed_quotas() {
    let fixture = Fixture::start(&[]);
    fixture.set_quotas("shop", json!({"sendBytesPerSecond": 10_000, "connections": 1}));
    let (shop, started) = (fixture.grpc("shop").await, Instant::now());
    assert_eq!([send(&shop, 10_000).await, send(&shop, 2_000_000).await], [Code::Ok; 2]);
    assert!(started.elapsed() >= Duration::from_millis(500));
    assert_eq!(
        [send(&shop, 1).await, send(&fixture.grpc("bank").await, 1).await],
        [Code::TooManyRequests, Code::Ok]
    );
    assert_eq!(fixture.proxy.metric("gantry_proxy_messages_total", "\"in\""), Some(3.0));

    fixture.set_quotas("shop", json!({"requestsPerSecond": 1, "connections": 1}));
    until_within("the new quota applies", DEADLINE, async || send(&shop, 1).await == Code::Ok).await;
    let mut hasty = shop.clone();
    hasty.timeout = Duration::from_millis(500);
    until_within("requests are rejected", DEADLINE, async || send(&hasty, 1).await == Code::TooManyRequests)
        .await;
    let second = fixture.grpc("shop").await;
    assert_eq!(send(&second, 1).await, Code::TooManyRequests);
    for rpc in [
        "AckMessage",
        "ChangeInvisibleDuration",
        "ForwardMessageToDeadLetterQueue",
        "EndTransaction",
        "Heartbeat",
    ] {
        for channel in [&hasty, &second] {
            assert_ne!(code(channel.start(rpc, ()).await.unwrap()).await, Code::TooManyRequests, "{rpc}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_throttled_receive_takes_no_message_and_skips_none() {
    let fixture = Fixture::start(&[]);
    fixture.set_quotas("shop", json!({"receiveBytesPerSecond": 1}));
    let (shop, bank, briefly) =
        (fixture.grpc("shop").await, fixture.grpc("bank").await, Duration::from_millis(100));
    assert_eq!(consume(&shop, "g", briefly).await, Err(Code::MessageNotFound));
    assert_eq!((send(&bank, 1000).await, consume(&shop, "g", DEADLINE).await), (Code::Ok, Ok(1000)));
    assert_eq!(consume(&shop, "new", briefly).await, Err(Code::MessageNotFound));
    assert_eq!([send(&bank, 2).await, send(&bank, 2).await, send(&bank, 2).await], [Code::Ok; 3]);
    assert_eq!(consume(&shop, "g", briefly).await, Err(Code::MessageNotFound));
    for _ in 0..3 {
        assert_eq!(consume(&bank, "g", DEADLINE).await, Ok(2));
    }
    fixture.set_quotas("shop", json!({}));
    for _ in 0..3 {
        until_within("the new group has the message", DEADLINE, async || {
            consume(&shop, "new", briefly).await == Ok(2)
        })
        .await;
    }
}

#[test]
fn mqtt_messages_wait_for_the_quota_while_pings_are_served() {
    let fixture = Fixture::start(&[]);
    let [mut shop, mut bank] = ["shop", "bank"].map(|user| fixture.device(user, "id").unwrap());
    assert_eq!([shop.subscribe("t/shop", 1), bank.subscribe("t/bank", 1)], [1; 2]);
    fixture
        .set_quotas("shop", json!({"sendBytesPerSecond": 1, "receiveBytesPerSecond": 1, "connections": 1}));
    until("the quotas to reach the connection", || {
        fixture.mqtt.gateway.metric("gantry_user_connections", "shop") == Some(1.0)
    });
    assert_eq!(fixture.device("shop", "other").err(), Some(0x97));
    let rejected = changed(persistent("other"), |c| {
        (c.username, c.password) = (Some("shop".into()), Some(PASSWORD.into()))
    });
    assert_eq!(Client::open(fixture.mqtt.gateway.mqtt).request(rejected), ("CONNACK", 0x97));
    assert!(!fixture.mqtt.gantry("mqtt sessions").contains("other"), "a rejected client leaves no session");

    shop.publish(message("t", [0; 1000]));
    shop.send(message("t/bank", "delayed"));
    bank.publish(message("t/shop", [0; 1000]));
    bank.publish(message("t/shop", "delayed"));
    assert_eq!(shop.receive().payload.len(), 1000);
    std::thread::sleep(Duration::from_millis(300));
    assert_eq!([shop.request(Packet::Pingreq), bank.request(Packet::Pingreq)], [("PINGRESP", 0); 2]);

    fixture.set_quotas("shop", json!({"sendBytesPerSecond": 1, "connections": 1}));
    assert_eq!(shop.line(), "t/shop delayed");
    fixture.set_quotas("shop", json!({"sendBytesPerSecond": 2, "connections": 1}));
    assert_eq!((shop.response(), &*bank.line()), (("PUBACK", 0), "t/bank delayed"));

    let mut shop = fixture.device("shop", "id").expect("a takeover needs no second connection");
    shop.publish(message("t", [0; 1000]));
    shop.send(message("t", "stored at shutdown"));
    assert_eq!(shop.request(Packet::Pingreq), ("PINGRESP", 0));
    fixture.mqtt.gateway.process().unwrap().signal(rustix::process::Signal::TERM);
    assert_eq!(shop.response(), ("PUBACK", 0));
}
