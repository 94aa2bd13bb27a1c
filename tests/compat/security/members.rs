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
use tests::ledger::Ledger;
use tests::load::{Load, Plan};
use tests::replica::assert_identical;
use tests::server::Server;
use tests::talk::Talk;
use tls::Connector;
use tls::Mode::{Disabled, Enforcing, Permissive};
use tls::testing::Authority;

use crate::security::rig::{Rig, TOKEN, wait_for};

const TOPIC: &str = "Secret";
/// Port offsets relative to a server's main port.
const SECURE: i16 = -1;
const LOG: i16 = 1;
const OUTSIDE: i16 = 1;
const BROKER_ADMIN: i16 = 4;
const CONTROLLER_ADMIN: i16 = -1;

#[test]
fn a_synchronous_pair_changes_its_tls_under_load_slave_first() {
    let rig = Rig::start(0);
    change_under_load(&rig, &rig.brokers[0], [&[&rig.brokers[1]], &[&rig.names, &rig.brokers[0]]]);
}

/// The load goes to the slave, which forwards it.
#[test]
fn a_group_with_controllers_changes_its_tls_under_load_master_first() {
    let rig = Rig::start(3);
    let Rig { names, controllers, brokers, .. } = &rig;
    let halves: [&[_]; 2] =
        [&[names, &brokers[0], &controllers[1]], &[&controllers[0], &controllers[2], &brokers[1]]];
    change_under_load(&rig, &brokers[1], halves);
}

fn change_under_load(rig: &Rig, loaded: &Server, halves: [&[&Server]; 2]) {
    let (ledger, epoch) = (Arc::<Ledger>::default(), rig.epoch());
    let addr = rig.tunnel(loaded, SECURE, &rig.client()).to_string();
    let pause = Duration::from_millis(5);
    let load = Load::start(
        &ledger,
        &Plan { addr, topic: TOPIC, queues: 2, senders: 2, sizes: 1024.into(), pause, count: None },
    );
    let sends_go_on = || {
        let before = ledger.acknowledged();
        until("sends to be acknowledged", || (ledger.acknowledged() > before + 20).then_some(()));
    };
    let switch = |mode| {
        for half in halves {
            rig.switch(half, mode);
            sends_go_on();
        }
    };
    let registrations = || rig.names.log().matches("broker registered").count();
    sends_go_on();
    wait_for(&rig.names, "gantry_namesrv_brokers", "", 2.0);
    let registered = registrations();

    switch(Permissive);
    wait_until_members_use_tls(rig);
    switch(Enforcing);
    rig.servers().for_each(|server| wait_for(server, "gantry_connections", "tls=\"false\"", 0.0));
    rig.issue(2300);
    for certificate in ["server", "internal"] {
        rig.servers().for_each(|server| {
            wait_for(server, "gantry_certificate_not_after_seconds", certificate, 10_413_792_000.0)
        });
    }
    sends_go_on();
    switch(Permissive);
    switch(Disabled);
    load.stop();

    assert_eq!(ledger.acknowledged() as u64, ledger.sent(), "{:?}", ledger.take_refused());
    assert_eq!(ledger.judge(&rig.brokers[0].addr(), TOPIC, 2).broken, [""; 0]);
    assert_identical(&Vec::from_iter(rig.brokers.iter().map(Server::replica)));
    assert_eq!(rig.epoch(), epoch, "there was an election");
    assert_eq!(registrations(), registered, "a broker was missing from the routes");
}

fn wait_until_members_use_tls(rig: &Rig) {
    rig.servers()
        .for_each(|server| wait_for(server, "gantry_connections", "port=\"clients\",tls=\"false\"", 0.0));
    wait_for(&rig.brokers[0], "gantry_connections", "port=\"members\",tls=\"true\"", 1.0);
}

/// Returns the code of the answer to an empty request, if there is one.
fn answer(rig: &Rig, server: &Server, port: i16, tls: &Connector, code: RequestCode) -> Option<ResponseCode> {
    let mut talk = Talk::connect(&rig.tunnel(server, port, tls).to_string()).unwrap();
    talk.call(code, &NoFields, b"").ok().map(|answer| answer.code)
}

fn tells_status(rig: &Rig, server: &Server, port: i16, tls: &Connector) -> bool {
    http::admin(rig.tunnel(server, port, tls).port(), TOKEN, "GET /admin/v1/status", "").is_ok()
}

/// Returns connectors and whether each is a member: plaintext, a TLS client, two with the members' name from other CAs,
/// and a real member.
fn callers(rig: &Rig) -> [(Connector, bool); 5] {
    let [company, namesake, cluster] =
        [&rig.company, &Authority::new("cluster"), &rig.cluster].map(|issuer| rig.member(issuer));
    [
        (Connector::default(), false),
        (rig.client(), false),
        (company, false),
        (namesake, false),
        (cluster, true),
    ]
}

#[test]
fn a_stranger_gets_neither_the_log_nor_the_admin_port_nor_a_place_in_the_routes() {
    let rig = Rig::start(0);
    let (names, master) = (&rig.names, &rig.brokers[0]);
    let mut producer = Talk::connect(&master.addr()).unwrap();
    let mut send = || {
        assert_eq!(tests::ledger::send(&mut producer, TOPIC, 0, 1, 100).unwrap().code, ResponseCode::SUCCESS)
    };
    let follow = |tls: &Connector| {
        let mut log = TcpStream::connect(rig.tunnel(master, LOG, tls)).unwrap();
        log.set_read_timeout(Some(DEADLINE)).unwrap();
        log.write_all(&[0; 8]).and_then(|()| log.read_exact(&mut [0])).ok().map(|()| log)
    };
    send();
    let _early = follow(&Connector::default()).expect("without TLS anybody may follow");
    rig.switch(&Vec::from_iter(rig.servers()), Enforcing);
    until("plain followers to be closed", || master.log().contains("it does not use TLS").then_some(()));
    wait_for(master, "gantry_connections", "port=\"members\",tls=\"false\"", 0.0);
    send();

    for (number, (tls, is_member)) in callers(&rig).into_iter().enumerate() {
        assert_eq!(follow(&tls).is_some(), is_member, "caller {number}");
        assert_eq!(tells_status(&rig, master, BROKER_ADMIN, &tls), is_member, "caller {number}");
        let of_brokers = [
            RequestCode::REGISTER_BROKER,
            RequestCode::UNREGISTER_BROKER,
            RequestCode::QUERY_DATA_VERSION,
            RequestCode::BROKER_HEARTBEAT,
        ];
        let requests = of_brokers.map(|code| (names, OUTSIDE, code));
        for (server, other, code) in
            requests.into_iter().chain([(master, SECURE, RequestCode::EXCHANGE_BROKER_HA_INFO)])
        {
            for port in [0, other] {
                let is_heard = answer(&rig, server, port, &tls, code)
                    .is_some_and(|code| code != ResponseCode::NO_PERMISSION);
                assert_eq!(is_heard, is_member, "caller {number}, {code} at {} {port:+}", server.name);
            }
        }
    }
    // Clients are still served, each port in its own mode.
    for (server, other, code) in [
        (names, OUTSIDE, RequestCode::GET_BROKER_CLUSTER_INFO),
        (master, SECURE, RequestCode::GET_ALL_TOPIC_CONFIG),
    ] {
        let answers = |tls| [0, other].map(|port| answer(&rig, server, port, &tls, code));
        assert_eq!(answers(Connector::default()), [Some(ResponseCode::SUCCESS), None]);
        assert_eq!(answers(rig.client()), [None, Some(ResponseCode::SUCCESS)]);
    }
}

#[test]
fn controllers_talk_to_members_only_and_a_restarted_broker_finds_its_group() {
    let rig = Rig::start(1);
    let servers = Vec::from_iter(rig.servers());
    // Enforcing closes plain connections, and the controller replaces a master whose connection closes.
    rig.switch(&servers, Permissive);
    wait_until_members_use_tls(&rig);
    rig.switch(&servers, Enforcing);
    let controller = &rig.controllers[0];
    for (number, (tls, is_member)) in callers(&rig).into_iter().enumerate() {
        let answer = answer(&rig, controller, 0, &tls, RequestCode::CONTROLLER_GET_METADATA_INFO);
        assert_eq!(answer.is_some(), is_member, "caller {number}");
        assert_eq!(tells_status(&rig, controller, CONTROLLER_ADMIN, &tls), is_member, "caller {number}");
    }
    let epoch = rig.epoch();
    rig.brokers[0].kill();
    rig.brokers[0].start_and_wait();
    assert_ne!(rig.epoch(), epoch);
    for broker in &rig.brokers {
        let send = || tests::ledger::send(&mut Talk::connect(&broker.addr()).ok()?, TOPIC, 0, 1, 100).ok();
        until("a send to succeed", || send().filter(|answer| answer.code == ResponseCode::SUCCESS));
    }
}
