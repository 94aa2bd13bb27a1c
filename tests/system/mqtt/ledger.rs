//! Tests MQTT's guarantees while masters and gateways are killed or frozen, and clients move between gateways.
//!
//! `client` and `producer` create the load and record it, `faults` injects the faults, and `audit` checks the records.

mod audit;
mod client;
mod faults;
mod producer;
mod record;

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::gateway::Gateway;

use self::client::{LedgerClient, Role};
use self::record::{END, Fate, Kind, Ledger, Phase, Record};
use crate::mqtt::client::{Client, at_qos_2, message, persistent};
use crate::mqtt::fixture::{Fixture, Pair};

const MANIFEST: &str = include_str!("ledger/cluster.yaml");
/// A dead gateway's wills come from its lease at the first gateway, and from a forced takeover at the second.
const LEASES_MS: [&str; 2] = ["1500", "3000"];
/// The first level of a publisher's names is a topic in both broker groups, or none.
const CLIENTS: [(&str, Role); 7] = [
    ("a", Role::Publisher { root: "t", moves: true }),
    ("b", Role::Publisher { root: "free", moves: true }),
    ("c", Role::Publisher { root: "t", moves: true }),
    ("d", Role::Publisher { root: "free", moves: false }),
    ("worker-1", Role::Shared),
    ("worker-2", Role::Shared),
    ("late", Role::Late),
];

#[test]
fn deliveries_wills_and_retained_messages_survive_faults_of_masters_and_gateways() {
    let seed = seed();
    let rounds = size(3, 50);
    println!("SEED={seed}");
    let (fixture, begun) = (start(), Instant::now());
    let load = Load::start(&fixture, seed);
    let (mut random, mut injected) = (Random::new(seed), Vec::new());
    for round in 0..rounds {
        load.wait_for_progress();
        injected.extend(faults::inject_round(&fixture, &load.ledger, round, &mut random));
    }
    load.wait_for_progress();

    let report = load.finish(&fixture);
    println!("{:.0?} with {}\n{}", begun.elapsed(), faults::summary(&injected), report.summary);
    assert!(report.violations.is_empty(), "SEED={seed}\n{}", report.first_violations());
    [&fixture.gateway, &fixture.other]
        .iter()
        .for_each(|gateway| assert!(!gateway.log().contains("panicked")));
    fixture.cluster.assert_logs_identical();
}

fn start() -> Pair {
    let cluster = Cluster::from_manifest(MANIFEST);
    (0..2).for_each(|group| _ = faults::wait_for_healthy_group(&cluster, group));
    let [gateway, other] = LEASES_MS.map(|lease| {
        let settings = [
            ("mqttHomeGroup", "ledger-broker-0"),
            ("mqttLeaseMillis", lease),
            ("amqpInvisibleTimeMillis", "2000"),
            ("workerThreads", "2"),
        ];
        Gateway::start(&cluster.name_server(0), &settings)
    });
    let fixture = Fixture { gateway, cluster };
    fixture.create("t", 2);
    Pair { other, fixture }
}

/// The threads of the clients. Dropping it ends them.
struct Load {
    ledger: Arc<Ledger>,
    threads: Vec<JoinHandle<()>>,
}

impl Load {
    fn start(fixture: &Pair, seed: u64) -> Load {
        // Every session has its subscriptions before the first message or will.
        for (id, role) in CLIENTS {
            let (mut client, _) = Client::resume(fixture.gateway.mqtt, persistent(id));
            role.stored_filters()
                .iter()
                .for_each(|(filter, qos)| assert_eq!(client.subscribe(filter, *qos), *qos));
            client.disconnect();
        }
        let ledger = Arc::new(Ledger::new(CLIENTS.map(|(id, role)| Record::new(id, role))));
        let members = |group| Vec::from_iter((0..3).map(|n| fixture.cluster.member_addr(group, n)));
        let mut threads = Vec::from_iter((0..CLIENTS.len()).map(|index| {
            let (ports, random) =
                ([fixture.gateway.mqtt, fixture.other.mqtt], Random::nth(seed, index as u64));
            let client = LedgerClient::new(ledger.clone(), index, ports, members(0), random);
            thread::spawn(move || client.run())
        }));
        let (shared, members) = (ledger.clone(), members(1));
        threads.push(thread::spawn(move || producer::run(&shared, &members)));
        Load { ledger, threads }
    }

    /// Waits until each publisher has received a new message of its own, and one from the other broker group.
    fn wait_for_progress(&self) {
        let sent = Vec::from_iter(self.ledger.records().map(|record| record.sent.len()));
        let produced = self.ledger.produced();
        self.wait_for_all("new messages", |index, record| {
            !record.is_publisher()
                || (record.own_received > sent[index] && record.produced_received > produced)
        });
    }

    /// Stops publishing, waits for all deliveries, and checks them.
    fn finish(self, fixture: &Pair) -> audit::Report {
        let ledger = &self.ledger;
        until("an applied DISCONNECT", || {
            ledger.records().any(|record| record.connections.contains(&Fate::DisconnectApplied))
        });
        ledger.set_phase(Phase::Draining);
        self.wait_for_all("the last acknowledgements", |_, record| record.is_drained);
        let connections = Vec::from_iter(ledger.records().map(|record| record.connections.len()));
        // All MQTT messages have one order, so this follows every other message and will.
        until("the last message to be stored", || {
            let mut client = Client::try_open(fixture.gateway.mqtt)?;
            client.send(persistent("end"));
            (client.response() == ("CONNACK", 0)
                && client.request(at_qos_2(message(END, ""), 0)) == ("PUBREC", 0))
                .then_some(())
        });
        let produced = ledger.produced();
        self.wait_for_all("the last messages", |_, record| {
            !record.is_publisher() || (record.has_end && record.produced_received >= produced)
        });
        until("the shared and the late subscribers", || audit::check_arrival(&ledger.snapshot(), produced));

        let mut newcomer = Client::connect(fixture.other.mqtt, |_| {});
        newcomer.subscribe(&format!("+/{:?}/#", Kind::Retained), 1);
        let publishers = ledger.records().filter(|record| record.is_publisher()).count();
        let retained = Vec::from_iter((0..publishers).map(|_| newcomer.receive()));
        audit::check(&ledger.snapshot(), &connections, produced, &retained)
    }

    fn wait_for_all(&self, what: &str, condition: impl Fn(usize, &Record) -> bool) {
        until(what, || {
            assert!(!self.threads.iter().any(JoinHandle::is_finished), "a client has failed");
            let mut records = self.ledger.records().enumerate();
            let waiting = records.find(|(index, record)| !condition(*index, record));
            waiting.map_or(Ok(()), |(_, record)| Err(record.describe()))
        });
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.ledger.set_phase(Phase::Done);
    }
}
