//! Measures the gateway's memory per connection and messages per CPU second. Run by `make timed`.

use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use testkit::setting::setting;
use tests::process::Process;

use crate::mqtt::client::{Client, bytes, changed, numbered};
use crate::mqtt::fixture::Fixture;

#[test]
#[ignore = "needs an optimised gateway in GANTRY_GATEWAY; make timed runs it"]
fn connections_and_throughput_meet_their_targets() {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).unwrap();
    let fixture = Fixture::start(&[("workerThreads", "1"), ("metadataRefreshMillis", "5000")]);
    fixture.create("load", 8);
    let gateway = fixture.gateway.process().unwrap();

    let count = setting("MQTT_CONNECTIONS", 10_000) as usize;
    let mut devices = connect(&fixture, count, 1, true);
    exchange(&mut devices, 2);
    let mib = gateway.peak() >> 20;
    println!("{count} connections that have subscribed, published and received: {mib} MiB at the peak");
    drop(devices);

    let rates = [(200, 1, false), (200, 1, true), (16, 32, false), (16, 32, true)].map(|(count, window, subscribes)| {
        fixture.await_empty();
        let mut devices = connect(&fixture, count, window, subscribes);
        let (begun, before, mut messages) = (Instant::now(), cpu_seconds(gateway), 0);
        while begun.elapsed() < Duration::from_secs(setting("MQTT_SECONDS", 5)) {
            exchange(&mut devices, if subscribes { 2 * window } else { window });
            messages += count * window;
        }
        let rate = messages as f64 / (cpu_seconds(gateway) - before);
        let what = if subscribes { "stored and delivered" } else { "stored" };
        println!("{count} clients, {window} in flight each, {what}: {rate:.0} messages per second of the gateway's CPU");
        rate
    });
    assert!(mib <= 200 && rates.iter().all(|rate| *rate >= 20_000.0));
}

/// Returns clients, each with the packets that it publishes in one turn.
fn connect(fixture: &Fixture, count: usize, window: usize, subscribes: bool) -> Vec<(Client, Vec<u8>)> {
    let device = |name: String| {
        let packet = |n| bytes(changed(numbered(&name, n), |m| m.payload = vec![7; 256].into()));
        (
            if subscribes { fixture.subscriber(&name) } else { fixture.client() },
            (0..window).flat_map(packet).collect(),
        )
    };
    (0..count).map(|n| device(format!("load/{n}"))).collect()
}

/// Publishes and acknowledges one round. Works on raw bytes, to be fast in debug builds.
fn exchange(devices: &mut [(Client, Vec<u8>)], responses: usize) {
    devices.iter_mut().for_each(|(client, packets)| client.write(packets));
    for (client, _) in devices {
        let mut acks = Vec::new();
        for _ in 0..responses {
            match &client.frame().unwrap()[..] {
                [0x40, 2, ..] => {}
                [0x32, _, _, 0, name, rest @ ..] => {
                    acks.extend([0x40, 2, rest[*name as usize], rest[*name as usize + 1]])
                }
                other => panic!("{}", other.escape_ascii()),
            }
        }
        client.write(&acks);
    }
}

/// User and system time, which /proc counts in hundredths.
fn cpu_seconds(Process(id): Process) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{id}/stat")).unwrap();
    stat.split(' ').skip(13).take(2).map(|ticks| ticks.parse::<f64>().unwrap() / 100.0).sum()
}
