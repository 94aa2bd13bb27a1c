//! Measures the gateway's memory per connection, and the rates of messages at QoS 1.

use std::time::{Duration, Instant};

use tempfile::NamedTempFile;
use testkit::tools::tool;
use testkit::wait::until;
use tests::command::spawn_with_log;
use tests::process::{KillOnDrop, Process};

use super::{Bench, PAYLOAD_BYTES, cpu_seconds, read_publish};
use crate::mqtt::client::{Client, bytes, changed, numbered};

/// A client, and the packets that it publishes in one turn.
type Device = (Client, Vec<u8>);

#[test]
#[ignore = "needs optimised binaries in GANTRY_GATEWAY and GANTRY_BROKER; make timed runs it"]
fn connections_and_throughput_meet_their_targets() {
    let bench = Bench::start("1");
    let count = 10_000;
    let mut devices = connect(bench.gateway.mqtt, count, 1, true);
    exchange(&mut devices, 2);
    let mib = bench.processes()[0].peak() >> 20;
    println!("{count} connections that have subscribed, published and received: {mib} MiB at the peak");
    drop(devices);

    let loads = [(200, 1, false), (200, 1, true), (16, 32, false), (16, 32, true)];
    let rates = loads.map(|(count, window, subscribes)| {
        bench.wait_for_no_connections();
        let mut devices = connect(bench.gateway.mqtt, count, window, subscribes);
        let (rate, [gateway, master]) = measure(bench.processes(), count * window, || {
            exchange(&mut devices, if subscribes { 2 * window } else { window })
        });
        let what = if subscribes { "stored and delivered" } else { "stored" };
        println!(
            "{count} clients, {window} in flight each, {what}: {rate:.0} messages per second; \
             per CPU-second {gateway:.0} at the gateway, {master:.0} at the master"
        );
        gateway
    });

    let mosquitto = Mosquitto::start();
    let mut devices = connect(mosquitto.port, 200, 1, true);
    let (rate, [cpu]) = measure([Process(mosquitto.child.id())], 200, || exchange(&mut devices, 2));
    println!(
        "Mosquitto, 200 clients, 1 in flight each, delivered from memory: {rate:.0} messages per second; \
         per CPU-second {cpu:.0}"
    );
    assert!(mib <= 200 && rates.iter().all(|rate| *rate >= 20_000.0));
}

#[test]
#[ignore = "needs optimised binaries in GANTRY_GATEWAY and GANTRY_BROKER; make timed runs it"]
fn one_master_sustains_the_ingest_of_many_publishers() {
    const WINDOW: usize = 64;
    let bench = Bench::start("2");
    let mut devices = connect(bench.gateway.mqtt, 128, WINDOW, false);
    devices.iter_mut().for_each(|(client, packets)| client.write(packets));
    let (rate, [gateway, master]) = measure(bench.processes(), devices.len() * WINDOW, || {
        for (client, packets) in &mut devices {
            // A PUBACK with an error is longer, and shifts the last one.
            assert_eq!(client.take(4 * WINDOW).unwrap()[4 * WINDOW - 4..], [0x40, 2, 0, WINDOW as u8]);
            client.write(packets);
        }
    });
    println!(
        "128 clients, {WINDOW} in flight each, stored by one master: {rate:.0} messages per second; \
         per CPU-second {gateway:.0} at the gateway, {master:.0} at the master"
    );
    assert!(master >= 20_000.0);
}

/// Repeats a turn of `per_turn` messages. Returns the messages per second, and per CPU-second of each process.
fn measure<const N: usize>(
    processes: [Process; N],
    per_turn: usize,
    mut turn: impl FnMut(),
) -> (f64, [f64; N]) {
    let (begun, before, mut messages) = (Instant::now(), processes.map(cpu_seconds), 0.0);
    while begun.elapsed() < Duration::from_secs(5) {
        turn();
        messages += per_turn as f64;
    }
    let per_cpu_second = std::array::from_fn(|n| messages / (cpu_seconds(processes[n]) - before[n]));
    (messages / begun.elapsed().as_secs_f64(), per_cpu_second)
}

fn connect(port: u16, count: usize, window: usize, subscribes: bool) -> Vec<Device> {
    let device = |name: String| {
        let mut client = Client::connect(port, |_| {});
        if subscribes {
            assert_eq!(client.subscribe(&name, 1), 1);
        }
        let packet = |n| bytes(changed(numbered(&name, n), |m| m.payload = vec![7; PAYLOAD_BYTES].into()));
        (client, (0..window).flat_map(packet).collect())
    };
    (0..count).map(|n| device(format!("load/{n}"))).collect()
}

/// Publishes and acknowledges one turn.
fn exchange(devices: &mut [Device], responses: usize) {
    devices.iter_mut().for_each(|(client, packets)| client.write(packets));
    for (client, _) in devices {
        let mut acks = Vec::new();
        for _ in 0..responses {
            match &client.frame().unwrap()[..] {
                [0x40, 2, ..] => {}
                frame => acks.extend(read_publish(frame).0),
            }
        }
        client.write(&acks);
    }
}

/// Mosquitto with its default settings, with which it listens only on loopback and stores nothing on disk.
struct Mosquitto {
    child: KillOnDrop,
    port: u16,
    _log: NamedTempFile,
}

impl Mosquitto {
    fn start() -> Mosquitto {
        let (port, log) = (testkit::ports::reserve().port(), NamedTempFile::new().unwrap());
        let child = spawn_with_log(tool("mosquitto").args(["-p", &port.to_string()]), log.path());
        let mosquitto = Mosquitto { child: KillOnDrop(child), port, _log: log };
        until("Mosquitto to listen", || Client::try_open(port));
        mosquitto
    }
}
