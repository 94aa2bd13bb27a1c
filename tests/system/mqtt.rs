//! Tests of the gateway's MQTT listener, run as a process next to a real cluster.
//!
//! `GANTRY_GATEWAY` names another binary.

mod acl;
mod bars;
pub mod client;
mod commands;
mod delivery;
mod faults;
pub mod fixture;
mod ledger;
mod names;
mod outages;
mod packet_ids;
mod persistence;
mod rejections;
mod retained;
mod sessions;
mod shared;
mod storage;
mod websocket;

use tests::command::script;

#[test]
fn mosquitto_paho_mqtt_js_sparkplug_and_rocketmq_clients_exchange_messages() {
    let fixture = fixture::Fixture::pair(&[]);
    let gateways = [&fixture.gateway, &fixture.other];
    let mut run = script("system/mqtt/run");
    run.args(gateways.map(|gateway| gateway.mqtt.to_string())).arg(fixture.cluster.name_server(0));
    assert!(run.status().unwrap().success());
    assert_eq!(fixture.metric("refusals_total", ""), 0.0);
    assert!(!fixture.other.log().contains("refused MQTT"));
}
