//! Tests that a request through the proxy's remoting port has the permissions and quotas of its own user, and never
//! those of the proxy.

use std::string::FromUtf8Error;
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::requests::Fields;
use protocol::signature::{CHARGED_TO, Credentials, ON_BEHALF_OF};
use serde_json::json;
use testkit::wait::{DEADLINE, until};
use tests::connection::{Connection, Response, tester};
use tests::group::{NAME, Setup};
use tests::ledger;
use tests::proxy::Proxy;

use super::quotas::{assert_rejected, start, tenant};
use super::{AclFixture, DENIED, connect, expect, physical_offset_of, sample, user};

const TOPIC: &str = "Metered";
const SUCCESS: ResponseCode = ResponseCode::SUCCESS;
const INSIDE: [u8; 4] = [127, 0, 0, 1];
const OUTSIDE: [u8; 4] = [127, 0, 0, 9];

#[test]
fn no_request_gains_the_permissions_of_the_proxy() {
    let fixture = start();
    fixture.add_user("nobody", &[("Topic:Other", "All"), ("Group:Other", "All")]);
    let proxy = start_proxy(&fixture);
    let stored = fixture.send(&tester(), "BrokenTopic");
    let offset = physical_offset_of(&stored);
    let before = fixture.state();

    let extra = [("bname", NAME), ("n", NAME), (ON_BEHALF_OF, "tester@127.0.0.1"), (CHARGED_TO, "tester")];
    let refusals = [ResponseCode::REQUEST_CODE_NOT_SUPPORTED, ResponseCode::VERSION_NOT_SUPPORTED];
    for caller in [None, Some(Credentials::new("inner", "wrong")), Some(user("nobody"))] {
        let mut connection = connect(&proxy.remoting_addr(), caller.as_ref());
        let mut denied = 0;
        // Routes are public at the name servers too.
        for code in Code::ALL.iter().filter(|code| **code != Code::GET_ROUTEINFO_BY_TOPIC) {
            let (mut fields, body) = sample(code.0, stored.field("msgId"), &offset);
            fields.retain(|(name, _)| extra.iter().all(|(other, _)| name != other));
            fields.extend(extra);
            let body = String::from_utf8(body).map_or_else(FromUtf8Error::into_bytes, with_own_group);

            connection.send_oneway(*code, &Fields(&fields), &body).unwrap();
            let response = until("the master", || {
                let response = connection.call(*code, &Fields(&fields), &body).unwrap();
                Some(response).filter(|response| response.code != ResponseCode::SERVICE_NOT_AVAILABLE)
            });
            assert!(
                response.code == DENIED || refusals.contains(&response.code),
                "{code} as {caller:?}: {response:?}"
            );
            denied += usize::from(response.code == DENIED);
        }
        assert!(denied > 25, "only {denied} requests of {caller:?} reached the broker");
    }
    assert_eq!(fixture.state(), before);

    // Not even its real signature lets a client name another address, or copy the log.
    let mut inner = connect(&proxy.remoting_addr(), Some(&user("inner")));
    for code in [Code::RELAYED_FOR, Code::FORWARDED_FOR, Code::GET_SEALED_USERS, Code::GET_LOG_RANGE] {
        let response = inner.call(code, &Fields(&extra), b"").unwrap();
        assert_eq!(response.code, ResponseCode::REQUEST_CODE_NOT_SUPPORTED, "{code}");
    }
}

#[test]
fn acls_match_the_address_of_the_client_and_not_that_of_the_proxy() {
    // The broker trusts PROXY headers from the proxy's host, but the proxy trusts none.
    let config = [("proxyProtocolFrom", "127.0.0.1")];
    let fixture =
        AclFixture::start("enforce", Setup { members: 2, config: &config, ..Setup::with_long_timeouts() });
    let proxy = start_proxy(&fixture);
    let inside = user_at(&fixture, "inside", "127.0.0.1");
    let outside = user_at(&fixture, "outside", "127.0.0.9");

    let send_from = |source, user: &Credentials, header: &str| {
        let mut connection = connect_from(source, &proxy, user);
        connection.write(header.as_bytes()).unwrap();
        send_when_available(&mut connection).code
    };
    assert_eq!([send_from(INSIDE, &inside, ""), send_from(OUTSIDE, &outside, "")], [SUCCESS; 2]);
    assert_eq!([send_from(OUTSIDE, &inside, ""), send_from(INSIDE, &outside, "")], [DENIED; 2]);
    assert_eq!(send_from(OUTSIDE, &inside, "PROXY TCP4 127.0.0.1 127.0.0.1 1234 8080\r\n"), DENIED);
}

#[test]
fn proxy_without_the_inner_user_stops_relaying_once_acls_are_enforced() {
    let fixture = AclFixture::start("report", Setup { members: 2, ..Setup::with_long_timeouts() });
    let proxy = Proxy::start(&fixture.group.names.addr(), &[]);
    let mut connection = connect_from(OUTSIDE, &proxy, &user_at(&fixture, "inside", "127.0.0.1"));
    assert_eq!(send_when_available(&mut connection).code, SUCCESS);

    fixture.write("brokers", "acl", "aclMode=enforce");
    until("the remedy", || send(&mut connection, 1).remark.contains("innerUserFile").then_some(()));
    until("a warning", || proxy.log().contains("does not accept the proxy"));
}

#[test]
fn quotas_apply_through_the_proxy() {
    let fixture = start();
    let proxy = start_proxy(&fixture);
    let master = fixture.group.broker(fixture.group.wait_healthy());

    // Twice the quota. Half a second is the burst, and the last request may overdraw.
    let sender = tenant(&fixture, "sender", json!({"sendBytesPerSecond": 10_000}));
    let mut connection = connect(&proxy.remoting_addr(), Some(&sender));
    assert_eq!(send_when_available(&mut connection).code, SUCCESS);
    let started = Instant::now();
    (0..20).for_each(|_| assert_eq!(send(&mut connection, 1_000).code, SUCCESS));
    assert!(started.elapsed() > Duration::from_secs(1), "{:?}", started.elapsed());
    assert_eq!(master.metric("gantry_user_bytes_total", r#"user="sender",direction="in""#), Some(20_001.0));

    let single = tenant(&fixture, "single", json!({"connections": 1}));
    let mut first = connect(&proxy.remoting_addr(), Some(&single));
    assert_eq!(send_when_available(&mut first).code, SUCCESS);
    let mut second = connect(&proxy.remoting_addr(), Some(&single));
    assert_rejected(&send_when_available(&mut second), ResponseCode::SYSTEM_BUSY, "connections");

    drop(first);
    expect(SUCCESS, || send(&mut second, 1));
}

#[test]
fn relayed_connections_count_as_clients_and_cannot_lock_out_another_user() {
    let config = [("maxConnections", "8")];
    let fixture =
        AclFixture::start("enforce", Setup { members: 2, config: &config, ..Setup::with_long_timeouts() });
    let greedy = fixture.add_user("greedy", &[("Topic:*", "All")]);
    let proxy = start_proxy(&fixture);
    let master = fixture.group.broker(fixture.group.wait_healthy());

    let mut connections = Vec::new();
    until("the broker's limit", || {
        let mut connection = connect(&proxy.remoting_addr(), Some(&greedy));
        let is_refused = send(&mut connection, 1).code != SUCCESS;
        connections.push(connection);
        assert!(connections.len() < 16, "the relayed connections have used the members' slots");
        is_refused && master.log().contains("maxConnections=8")
    });

    let mut other = connect(&proxy.remoting_addr(), Some(&tester()));
    assert_eq!(send_when_available(&mut other).code, SUCCESS);
    assert!(
        ledger::bound(&mut connect(&master.addr(), Some(&tester())), Code::GET_MAX_OFFSET, TOPIC, 0).unwrap()
            > 1
    );
}

/// Makes the body of a lock request or a batch of acknowledgements name the group that exists.
fn with_own_group(body: String) -> Vec<u8> {
    body.replace("Broken-broker", NAME).into_bytes()
}

fn start_proxy(fixture: &AclFixture) -> Proxy {
    let inner_user = fixture.files.path().join("brokers.inner").display().to_string();
    let own = [("aclMode", "enforce"), ("innerUserFile", inner_user.as_str())];
    Proxy::start(&fixture.group.names.addr(), &own)
}

/// Adds a user that may use every topic, but only from one address.
fn user_at(fixture: &AclFixture, name: &str, address: &str) -> Credentials {
    let user = fixture.add_user(name, &[]);
    let entry =
        json!({"resource": "Topic:*", "actions": ["All"], "sourceIps": [address], "decision": "Allow"});
    fixture.change(Code::CREATE_ACL, name, &json!({"policies": [{"entries": [entry]}]}));
    user
}

fn connect_from(source: [u8; 4], proxy: &Proxy, user: &Credentials) -> Connection {
    let connection = Connection::connect_from(source, &proxy.remoting_addr()).unwrap();
    connection.with_timeout(DEADLINE).unwrap().signing(Some(user.clone()))
}

fn send(connection: &mut Connection, bytes: usize) -> Response {
    let fields = [
        ("a", "P"),
        ("b", TOPIC),
        ("c", "TBW102"),
        ("d", "4"),
        ("e", "0"),
        ("f", "0"),
        ("g", "1"),
        ("h", "0"),
        ("n", NAME),
    ];
    connection.call(Code::SEND_MESSAGE_V2, &Fields(&fields), &vec![0; bytes]).unwrap()
}

fn send_when_available(connection: &mut Connection) -> Response {
    until("the master", || {
        Some(send(connection, 1)).filter(|sent| sent.code != ResponseCode::SERVICE_NOT_AVAILABLE)
    })
}
