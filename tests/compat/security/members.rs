//! Tests that TLS between members can be enabled, renewed and disabled without a failed send, and that non-members are
//! rejected while it is enforced.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::NoFields;
use testkit::http;
use testkit::wait::DEADLINE;
use testkit::wait::until;
use tests::connection::Connection;
use tests::ledger::Ledger;
use tests::load::{Load, Plan};
use tests::replica::assert_identical;
use tests::server::Server;
use tls::Connector;
use tls::Mode::{Disabled, Enforcing, Permissive};
use tls::testing::Authority;

use crate::security::rig::{Fixture, TOKEN, wait_for};

const TOPIC: &str = "Secret";
/// Port offsets relative to a server's main port.
const SECURE: i16 = -1;
const HA: i16 = 1;
const OUTSIDE: i16 = 1;
const BROKER_ADMIN: i16 = 4;
const CONTROLLER_ADMIN: i16 = -1;

#[test]
fn a_synchronous_pair_changes_its_tls_under_load_slave_first() {
    let fixture = Fixture::start(0);
    change_under_load(
        &fixture,
        &fixture.brokers[0],
        [&[&fixture.brokers[1]], &[&fixture.names, &fixture.brokers[0]]],
    );
}

/// The load goes to the slave, which forwards it.
#[test]
fn a_group_with_controllers_changes_its_tls_under_load_master_first() {
    let fixture = Fixture::start(3);
    let Fixture { names, controllers, brokers, .. } = &fixture;
    let halves: [&[_]; 2] =
        [&[names, &brokers[0], &controllers[1]], &[&controllers[0], &controllers[2], &brokers[1]]];
    change_under_load(&fixture, &brokers[1], halves);
}

fn change_under_load(fixture: &Fixture, loaded: &Server, halves: [&[&Server]; 2]) {
    let (ledger, epoch) = (Arc::<Ledger>::default(), fixture.epoch());
    let addr = fixture.tunnel(loaded, SECURE, &fixture.client()).to_string();
    let pause = Duration::from_millis(5);
    let load = Load::start(
        &ledger,
        &Plan { addr, topic: TOPIC, queues: 2, senders: 2, sizes: 1024.into(), pause, count: None },
    );
    let wait_for_sends = || {
        let before = ledger.acknowledged();
        until("sends to be acknowledged", || (ledger.acknowledged() > before + 20).then_some(()));
    };
    let switch = |mode| {
        for half in halves {
            fixture.switch(half, mode);
            wait_for_sends();
        }
    };
    let registrations = || fixture.names.log().matches("broker registered").count();
    wait_for_sends();
    wait_for(&fixture.names, "gantry_namesrv_brokers", "", 2.0);
    let registered = registrations();

    switch(Permissive);
    wait_until_members_use_tls(fixture);
    switch(Enforcing);
    fixture.servers().for_each(|server| wait_for(server, "gantry_connections", "tls=\"false\"", 0.0));
    fixture.issue(2300);
    for certificate in ["server", "internal"] {
        fixture.servers().for_each(|server| {
            wait_for(server, "gantry_certificate_not_after_seconds", certificate, 10_413_792_000.0)
        });
    }
    wait_for_sends();
    switch(Permissive);
    switch(Disabled);
    load.stop();

    assert_eq!(ledger.acknowledged() as u64, ledger.sent(), "{:?}", ledger.take_rejected());
    assert_eq!(ledger.judge(&fixture.brokers[0].addr(), TOPIC, 2).violations, [""; 0]);
    assert_identical(&Vec::from_iter(fixture.brokers.iter().map(Server::replica)));
    assert_eq!(fixture.epoch(), epoch, "there was an election");
    assert_eq!(registrations(), registered, "a broker was missing from the routes");
}

fn wait_until_members_use_tls(fixture: &Fixture) {
    fixture
        .servers()
        .for_each(|server| wait_for(server, "gantry_connections", "port=\"clients\",tls=\"false\"", 0.0));
    wait_for(&fixture.brokers[0], "gantry_connections", "port=\"members\",tls=\"true\"", 1.0);
}

/// Returns the response code for an empty request, or `None` if there is no response.
fn response_code(
    fixture: &Fixture,
    server: &Server,
    port: i16,
    tls: &Connector,
    code: RequestCode,
) -> Option<ResponseCode> {
    let mut connection = Connection::connect(&fixture.tunnel(server, port, tls).to_string()).unwrap();
    connection.call(code, &NoFields, b"").ok().map(|response| response.code)
}

fn serves_status(fixture: &Fixture, server: &Server, port: i16, tls: &Connector) -> bool {
    http::admin(fixture.tunnel(server, port, tls).port(), TOKEN, "GET /admin/v1/status", "").is_ok()
}

/// Returns connectors and whether each is a member: plaintext, a TLS client, two with the members' name from other CAs,
/// and a real member.
fn callers(fixture: &Fixture) -> [(Connector, bool); 5] {
    let [company, namesake, cluster] =
        [&fixture.company, &Authority::new("cluster"), &fixture.cluster].map(|issuer| fixture.member(issuer));
    [
        (Connector::default(), false),
        (fixture.client(), false),
        (company, false),
        (namesake, false),
        (cluster, true),
    ]
}

#[test]
fn non_member_cannot_replicate_use_the_admin_port_or_register() {
    let fixture = Fixture::start(0);
    let (names, master) = (&fixture.names, &fixture.brokers[0]);
    let mut producer = Connection::connect(&master.addr()).unwrap();
    let mut send = || {
        assert_eq!(tests::ledger::send(&mut producer, TOPIC, 0, 1, 100).unwrap().code, ResponseCode::SUCCESS)
    };
    let follow = |tls: &Connector| {
        let mut log = TcpStream::connect(fixture.tunnel(master, HA, tls)).unwrap();
        log.set_read_timeout(Some(DEADLINE)).unwrap();
        log.write_all(&[0; 8]).and_then(|()| log.read_exact(&mut [0])).ok().map(|()| log)
    };
    send();
    let _early = follow(&Connector::default()).expect("without TLS any peer may replicate");
    fixture.switch(&Vec::from_iter(fixture.servers()), Enforcing);
    until("plaintext slaves to be closed", || master.log().contains("it does not use TLS").then_some(()));
    wait_for(master, "gantry_connections", "port=\"members\",tls=\"false\"", 0.0);
    send();

    for (number, (tls, is_member)) in callers(&fixture).into_iter().enumerate() {
        assert_eq!(follow(&tls).is_some(), is_member, "caller {number}");
        assert_eq!(serves_status(&fixture, master, BROKER_ADMIN, &tls), is_member, "caller {number}");
        let of_brokers = [
            RequestCode::REGISTER_BROKER,
            RequestCode::UNREGISTER_BROKER,
            RequestCode::QUERY_DATA_VERSION,
            RequestCode::BROKER_HEARTBEAT,
            RequestCode::SYNC_KV_CONFIG,
        ];
        let requests = of_brokers.map(|code| (names, OUTSIDE, code));
        for (server, other, code) in
            requests.into_iter().chain([(master, SECURE, RequestCode::EXCHANGE_BROKER_HA_INFO)])
        {
            for port in [0, other] {
                let is_accepted = response_code(&fixture, server, port, &tls, code)
                    .is_some_and(|code| code != ResponseCode::NO_PERMISSION);
                assert_eq!(is_accepted, is_member, "caller {number}, {code} at {} {port:+}", server.name);
            }
        }
    }
    // Clients are still served, each port in its own mode.
    for (server, other, code) in [
        (names, OUTSIDE, RequestCode::GET_BROKER_CLUSTER_INFO),
        (master, SECURE, RequestCode::GET_ALL_TOPIC_CONFIG),
    ] {
        let responses = |tls| [0, other].map(|port| response_code(&fixture, server, port, &tls, code));
        assert_eq!(responses(Connector::default()), [Some(ResponseCode::SUCCESS), None]);
        assert_eq!(responses(fixture.client()), [None, Some(ResponseCode::SUCCESS)]);
    }
}

#[test]
fn controllers_accept_only_members_and_a_restarted_broker_rejoins() {
    let fixture = Fixture::start(1);
    let servers = Vec::from_iter(fixture.servers());
    // Enforcing closes plain connections, and the controller replaces a master whose connection closes.
    fixture.switch(&servers, Permissive);
    wait_until_members_use_tls(&fixture);
    fixture.switch(&servers, Enforcing);
    let controller = &fixture.controllers[0];
    for (number, (tls, is_member)) in callers(&fixture).into_iter().enumerate() {
        let response =
            response_code(&fixture, controller, 0, &tls, RequestCode::CONTROLLER_GET_METADATA_INFO);
        assert_eq!(response.is_some(), is_member, "caller {number}");
        assert_eq!(serves_status(&fixture, controller, CONTROLLER_ADMIN, &tls), is_member, "caller {number}");
    }
    let epoch = fixture.epoch();
    fixture.brokers[0].kill();
    fixture.brokers[0].start_and_wait();
    assert_ne!(fixture.epoch(), epoch);
    for broker in &fixture.brokers {
        let send =
            || tests::ledger::send(&mut Connection::connect(&broker.addr()).ok()?, TOPIC, 0, 1, 100).ok();
        until("a send to succeed", || send().filter(|response| response.code == ResponseCode::SUCCESS));
    }
}
