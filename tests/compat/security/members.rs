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
use tests::group::TOKEN;
use tests::ledger::Ledger;
use tests::load::{Load, Plan};
use tests::server::Server;
use tls::Connector;
use tls::Mode::{Disabled, Enforcing, Permissive};
use tls::testing::Authority;

use crate::security::secured::{BROKER_ADMIN, CONTROLLER_ADMIN, HA, OUTSIDE, SECURE, Secured, wait_for};

const TOPIC: &str = "Secret";

#[test]
#[ignore = "the next test makes the same changes in the default mode; make chaos runs it"]
fn a_synchronous_pair_changes_its_tls_under_load_slave_first() {
    let fixture = Secured::start(0);
    change_under_load(
        &fixture,
        fixture.master(),
        [&[fixture.slave()], &[&fixture.group.names, fixture.master()]],
    );
}

/// The load goes to the slave, which forwards it.
#[test]
fn a_group_with_controllers_changes_its_tls_under_load_master_first() {
    let fixture = Secured::start(3);
    let names = &fixture.group.names;
    let controllers = &fixture.group.quorum.servers;
    let halves: [&[_]; 2] =
        [&[names, fixture.master(), &controllers[1]], &[&controllers[0], &controllers[2], fixture.slave()]];
    change_under_load(&fixture, fixture.slave(), halves);
}

fn change_under_load(fixture: &Secured, loaded: &Server, halves: [&[&Server]; 2]) {
    let (ledger, epoch) = (Arc::<Ledger>::default(), fixture.epoch());
    let addr = fixture.tunnel(loaded, SECURE, &fixture.files.client()).to_string();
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
            fixture.files.switch(half, mode);
            wait_for_sends();
        }
    };
    let registrations = || fixture.group.names.log().matches("broker registered").count();
    wait_for_sends();
    wait_for(&fixture.group.names, "gantry_namesrv_brokers", "", 2.0);
    let registered = registrations();

    switch(Permissive);
    wait_until_members_use_tls(fixture);
    switch(Enforcing);
    fixture.group.servers().for_each(|server| wait_for(server, "gantry_connections", "tls=\"false\"", 0.0));
    fixture.files.issue(2300);
    for certificate in ["server", "internal"] {
        fixture.group.servers().for_each(|server| {
            wait_for(server, "gantry_certificate_not_after_seconds", certificate, 10_413_792_000.0)
        });
    }
    wait_for_sends();
    switch(Permissive);
    switch(Disabled);
    load.stop();

    assert_eq!(ledger.acknowledged() as u64, ledger.sent(), "{:?}", ledger.take_rejected());
    assert_eq!(ledger.judge(&fixture.master().addr(), TOPIC, 2).violations, [""; 0]);
    fixture.group.assert_logs_identical();
    assert_eq!(fixture.epoch(), epoch, "there was an election");
    assert_eq!(registrations(), registered, "a broker was missing from the routes");
}

fn wait_until_members_use_tls(fixture: &Secured) {
    fixture
        .group
        .servers()
        .for_each(|server| wait_for(server, "gantry_connections", "port=\"clients\",tls=\"false\"", 0.0));
    wait_for(fixture.master(), "gantry_connections", "port=\"members\",tls=\"true\"", 1.0);
}

/// Returns the response code for an empty request, or `None` if there is no response.
fn response_code(
    fixture: &Secured,
    server: &Server,
    port: i16,
    tls: &Connector,
    code: RequestCode,
) -> Option<ResponseCode> {
    let mut connection = Connection::connect(&fixture.tunnel(server, port, tls).to_string()).unwrap();
    connection.call(code, &NoFields, b"").ok().map(|response| response.code)
}

fn serves_status(fixture: &Secured, server: &Server, port: i16, tls: &Connector) -> bool {
    http::admin(fixture.tunnel(server, port, tls).port(), TOKEN, "GET /admin/v1/status", "").is_ok()
}

/// Returns connectors and whether each is a member: plaintext, a TLS client, two with the members' name from other CAs,
/// and a real member.
fn callers(fixture: &Secured) -> [(Connector, bool); 5] {
    let [company, namesake, cluster] =
        [&fixture.files.company, &Authority::new("cluster"), &fixture.files.cluster]
            .map(|issuer| fixture.files.member(issuer));
    [
        (Connector::default(), false),
        (fixture.files.client(), false),
        (company, false),
        (namesake, false),
        (cluster, true),
    ]
}

#[test]
fn non_member_cannot_replicate_use_the_admin_port_or_register() {
    let fixture = Secured::start(0);
    let (names, master) = (&fixture.group.names, fixture.master());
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
    fixture.files.switch(&Vec::from_iter(fixture.group.servers()), Enforcing);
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
        assert_eq!(responses(fixture.files.client()), [None, Some(ResponseCode::SUCCESS)]);
    }
}

#[test]
fn controllers_accept_only_members_and_a_restarted_broker_rejoins() {
    let fixture = Secured::start(1);
    let servers = Vec::from_iter(fixture.group.servers());
    // Enforcing closes plain connections, and the controller replaces a master whose connection closes.
    fixture.files.switch(&servers, Permissive);
    wait_until_members_use_tls(&fixture);
    fixture.files.switch(&servers, Enforcing);
    let controller = &fixture.group.quorum.servers[0];
    for (number, (tls, is_member)) in callers(&fixture).into_iter().enumerate() {
        let response =
            response_code(&fixture, controller, 0, &tls, RequestCode::CONTROLLER_GET_METADATA_INFO);
        assert_eq!(response.is_some(), is_member, "caller {number}");
        assert_eq!(serves_status(&fixture, controller, CONTROLLER_ADMIN, &tls), is_member, "caller {number}");
    }
    let epoch = fixture.epoch();
    fixture.master().kill();
    fixture.master().start_and_wait();
    assert_ne!(fixture.epoch(), epoch);
    for broker in fixture.group.brokers() {
        let send =
            || tests::ledger::send(&mut Connection::connect(&broker.addr()).ok()?, TOPIC, 0, 1, 100).ok();
        until("a send to succeed", || send().filter(|response| response.code == ResponseCode::SUCCESS));
    }
}
