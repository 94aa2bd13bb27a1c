//! Tests access control in a broker group: every port rejects unauthorized requests, a revocation survives failover,
//! and modes and secrets change member by member without an outage.

mod quotas;
mod remoting_port;

use std::fs;
use std::path::Path;

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::header::Serialization;
use protocol::requests::{Fields, physical_offset};
use protocol::signature::Credentials;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::campaign::size;
use testkit::http;
use testkit::wait::DEADLINE;
use testkit::wait::until;
use tests::connection::{Connection, Response, tester};
use tests::group::{Group, Setup};
use tests::server::Server;
use tests::{ledger, pending_messages, replies, requests};

/// Part of every password, so that leaks can be found by searching.
const PASSWORD_MARKER: &str = "s3cr3t";
const DENIED: ResponseCode = ResponseCode::NO_PERMISSION;
/// Request codes that name servers serve without authentication.
const PUBLIC: [i32; 13] = [101, 105, 106, 206, 219, 224, 304, 311, 312, 313, 901, 19073, 19117];
/// Any user may send these to a broker, which leaves out what the user may not see.
const FILTERED: [Code; 2] = [Code::FIND_MESSAGES, Code::LIST_DEAD_LETTER_TOPICS];
/// File name prefixes for the name server, the controllers and the brokers.
const ROLES: [&str; 3] = ["names", "controllers", "brokers"];

#[test]
fn a_signed_heartbeat_reaches_the_master_through_another_member_for_its_producers_only() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    let master = fixture.group.wait_healthy();
    let [master, slave] =
        [master, fixture.group.next(master)].map(|member| fixture.group.broker(member).addr());
    let heartbeat = json!({
        "clientID": "p",
        "producerDataSet": [{ "groupName": "Paying" }],
        "consumerDataSet": [{ "groupName": "Reading" }],
    });
    let mut producer = connect(&slave, Some(&tester()));
    let response = producer.call(Code::HEART_BEAT, &Fields(&[]), heartbeat.to_string().as_bytes());
    assert_eq!(response.expect("a response").code, ResponseCode::SUCCESS);
    pending_messages::commit_on_check(&mut producer, &master, 2);
    let group = [("consumerGroup", "Reading")];
    assert_ne!(
        call_as(&master, &tester(), Code::GET_CONSUMER_LIST_BY_GROUP, &group, "").code,
        ResponseCode::SUCCESS
    );
}

#[test]
fn a_caller_with_all_connections_does_not_lock_out_a_user_at_the_same_address() {
    let setup = Setup { members: 2, config: &[("maxConnections", "8")], ..Setup::default() };
    let fixture = AclFixture::start("enforce", setup);
    fixture.add_user("greedy", &[("Topic:Other", "All")]);
    let master = fixture.group.broker(fixture.group.wait_healthy());
    let open = |caller: Option<&Credentials>| {
        let mut talk = connect(&master.addr(), caller);
        talk.call(Code::GET_SYSTEM_TOPIC_LIST_FROM_BROKER, &Fields(&[]), b"").ok().map(|_| talk)
    };
    for caller in [None, Some(Credentials::new(tester().user, "wrong")), Some(user("greedy"))] {
        let mut held = Vec::new();
        until("the caller to fill the broker", || {
            held.extend(std::iter::from_fn(|| open(caller.as_ref())).take(9));
            (held.len() > 4).then_some(())
        });
        assert!(held.len() <= 8 && open(Some(&tester())).is_some(), "{caller:?}");
    }
    until("a warning", || master.log().contains("clients evicted: maxConnections=8").then_some(()));
}

#[test]
fn unauthorized_requests_are_rejected_at_every_port_and_change_nothing() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    fixture.add_user("nobody", &[("Topic:Other", "All"), ("Group:Other", "All")]);
    let stored = fixture.send(&tester(), "BrokenTopic");
    let (id, offset) = (stored.field("msgId"), physical_offset_of(&stored));
    let before = fixture.state();
    let broker_ports =
        fixture.group.brokers().flat_map(|broker| [0, -2].map(|by| (adjacent_addr(broker, by), &[][..])));
    let others = [(fixture.group.names.addr(), &PUBLIC[..]), (fixture.group.quorum.servers[0].addr(), &[])];
    let callers = [
        (None, "username cannot be null."),
        (Some(Credentials::new(tester().user, "wrong")), "check signature failed."),
        (Some(user("nobody")), "User:nobody "),
    ];
    let codes = Code::ALL.iter().map(|code| code.0).chain([0, 50, 513, 9999]);
    let samples: Vec<_> = codes.map(|code| (code, sample(code, id, &offset))).collect();
    for (addr, public) in broker_ports.chain(others) {
        for ((caller, remark), form) in
            callers.iter().zip([Serialization::Json, Serialization::Binary].iter().cycle())
        {
            let mut talk = connect(&addr, caller.as_ref());
            talk.serialization = *form;
            for (code, (fields, body)) in &samples {
                if caller.is_none() {
                    talk.send_oneway(Code(*code), &Fields(fields), body).expect("a connection");
                }
                let response = talk.call(Code(*code), &Fields(fields), body).expect("an answer");
                let what = format!("{code} to {addr} as {caller:?}: {response:?}");
                if public.contains(code) {
                    assert_ne!(response.code, DENIED, "{what}");
                } else if FILTERED.contains(&Code(*code)) && response.code == ResponseCode::SUCCESS {
                    let is_nobody = caller.as_ref().is_some_and(|caller| caller.user == "nobody");
                    assert!(
                        is_nobody && !String::from_utf8_lossy(&response.body).contains("Broken"),
                        "{what}"
                    );
                } else if (*code, response.code) != (105, ResponseCode::REQUEST_CODE_NOT_SUPPORTED) {
                    assert!(response.code == DENIED && response.remark.starts_with(remark), "{what}");
                }
            }
        }
    }
    assert_eq!(fixture.state(), before);
    for server in fixture.servers() {
        let counted = server.metric("gantry_refused_requests_total", "signature");
        assert!(counted >= Some((samples.len() - PUBLIC.len()) as f64), "{}: {counted:?}", server.name);
        let lines = until("an audit line", || {
            Some(
                server
                    .log()
                    .lines()
                    .filter(|line| line.contains("audit") && line.contains("check signature"))
                    .count(),
            )
            .filter(|n| *n > 0)
        });
        assert!(lines < 20, "{} logs {lines} rejections of one caller", server.name);
    }
    assert_eq!(
        call_as(&fixture.group.names.addr(), &tester(), Code::UNREGISTER_BROKER, &[], "").code,
        DENIED
    );
    assert!(
        http::admin(fixture.group.quorum.servers[0].health() + 1, "wrong", "GET /admin/v1/status", "")
            .is_err()
    );
    until("the wrong token to be audited", || {
        fixture.group.quorum.servers[0].log().contains("audit: refused: wrong or missing admin token")
    });

    // The inner user has never authenticated from this address.
    until("the replication port to reject an unknown peer", || {
        let master = fixture.group.broker(fixture.group.wait_healthy());
        let mut unknown_client = Connection::connect_from([127, 0, 0, 9], &adjacent_addr(master, 1)).ok()?;
        unknown_client.write(&[0; 8]).ok()?;
        let ended = unknown_client.receive().expect_err("no frames at this port");
        assert_ne!(ended.kind(), std::io::ErrorKind::InvalidData, "an unknown peer gets the log");
        master.log().contains("FOLLOW_LOG").then_some(())
    });
}

#[test]
fn dead_letter_is_resent_to_its_group_without_permission_to_publish() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    let resources = ["Topic:T", "Topic:%DLQ%G", "Group:G", "Group:TOOLS_CONSUMER"];
    let ann = fixture.add_user("ann", &resources.map(|resource| (resource, "Sub")));
    let offset = physical_offset_of(&fixture.send(&tester(), "T"));
    let master = fixture.group.broker(fixture.group.wait_healthy()).addr();
    let names = "consumerGroup topic queueId maxMsgNums invisibleTime pollTime bornTime initMode";
    let fields = Vec::from_iter(names.split(' ').zip(["G", "T", "-1", "32", "600000", "0", "0", "0"]));
    let pop = || expect(ResponseCode::SUCCESS, || call_as(&master, &ann, Code::POP_MESSAGE, &fields, ""));
    let first = ledger::messages(&pop().body)[0];
    let back = [("offset", &*offset), ("group", "G"), ("delayLevel", "-1"), ("newId", "1")];
    expect(ResponseCode::SUCCESS, || call_as(&master, &ann, Code::CONSUMER_SEND_MSG_BACK, &back, ""));
    // The offset is that of the original message, which is not a dead letter.
    expect(ResponseCode::ILLEGAL_OPERATION, || call_as(&master, &ann, Code::RESEND_DEAD_LETTER, &back, ""));
    until("a repeated command to find the copy", || {
        let output = std::process::Command::new(tests::command::gantry())
            .args(["dead-letters", "resend", "G", "--group-only", "-n", &fixture.group.names.addr()])
            .envs([("GANTRY_USER", "ann"), ("GANTRY_SECRET", &format!("ann-{PASSWORD_MARKER}"))])
            .output()
            .expect("gantry runs");
        println!("{output:?}");
        String::from_utf8_lossy(&output.stdout).contains("had been before")
    });
    assert_eq!(ledger::messages(&pop().body)[0], first);
}

#[test]
fn dead_letter_is_resent_only_to_a_topic_that_has_its_original() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    let ann = fixture.add_user("ann", &[("Group:G", "Sub")]);
    let send = |user: &Credentials, topic: &str, properties: &str, body: &str| {
        // After this many attempts, a send to a retry topic is stored as a dead letter.
        let values = ["p", topic, "TBW102", "1", "0", "0", "0", "0", properties, "99"];
        let fields = Vec::from_iter("a b c d e f g h i j".split(' ').zip(values));
        expect(ResponseCode::SUCCESS, || {
            call_as(&fixture.master(), user, Code::SEND_MESSAGE_V2, &fields, body)
        });
    };
    send(&tester(), "Theirs", "UNIQ_KEY\u{1}A\u{2}TAGS\u{1}genuine", "real");
    for (id, body) in [("A", "real"), ("A", "forged-body"), ("B", "forged-id")] {
        let properties = format!("UNIQ_KEY\u{1}{id}\u{2}TAGS\u{1}forged-tag\u{2}RETRY_TOPIC\u{1}Theirs");
        send(&ann, "%RETRY%G", &properties, body);
    }
    let until_printed = |line: &str, expected: &str| {
        until(expected, || {
            let output = std::process::Command::new(tests::command::gantry())
                .args(line.split(' ').chain(["-n", &fixture.group.names.addr()]))
                .envs([("GANTRY_USER", &*tester().user), ("GANTRY_SECRET", tester().secret.expose())])
                .output()
                .expect("gantry runs");
            println!("{output:?}");
            let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
            text.contains(expected).then_some(text)
        })
    };
    until_printed("dead-letters resend G", "cannot be: topic Theirs does not have the original message");
    until_printed("message resend B --topic %DLQ%G", "add --to Theirs");
    let stored = until_printed("consume Theirs --output json", "genuine");
    assert!(
        stored.lines().filter(|line| line.contains("genuine")).count() > 1 && !stored.contains("forged"),
        "{stored}"
    );
    until_printed("dead-letters resend G --trust-topic Theirs", "sent again to topic Theirs");
    until_printed("consume Theirs --output json", "forged-tag");
}

#[test]
fn acl_uses_stored_topic_and_real_address_and_leaks_no_password() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    let ann = fixture.add_user("ann", &[("Topic:Mine", "All"), ("Group:Mine", "Sub")]);
    let (own_offset, others_offset) = (
        physical_offset_of(&fixture.send(&ann, "Mine")),
        physical_offset_of(&fixture.send(&tester(), "Theirs")),
    );
    let entry = json!({"resource": "Topic:Near", "actions": ["Pub"], "sourceIps": ["127.0.0.9"], "decision": "Allow"});
    fixture.change(Code::UPDATE_ACL, "ann", &json!({"policies": [{"entries": [entry]}]}));
    for addr in fixture.group.brokers().map(Server::addr) {
        for code in [Code::VIEW_MESSAGE_BY_ID, Code::CONSUMER_SEND_MSG_BACK] {
            let fields = |at| [("offset", at), ("group", "Mine"), ("topic", "Mine"), ("originTopic", "Mine")];
            expect(ResponseCode::SUCCESS, || call_as(&addr, &ann, code, &fields(&own_offset), ""));
            assert!(
                expect(DENIED, || call_as(&addr, &ann, code, &fields(&others_offset), ""))
                    .remark
                    .contains("Topic:Theirs")
            );
        }
        let mut near = Connection::connect_from([127, 0, 0, 9], &addr)
            .and_then(|talk| talk.with_timeout(DEADLINE))
            .expect("a connection")
            .signing(Some(ann.clone()));
        expect(ResponseCode::SUCCESS, || ledger::send(&mut near, "Near", 0, 1, 100).expect("an answer"));
        let mut far = connect(&addr, Some(&ann));
        far.write(b"PROXY TCP4 127.0.0.9 127.0.0.1 1 2\r\n").expect("a connection");
        far.send_oneway(
            Code::FORWARDED_FOR,
            &Fields(&[("client", "127.0.0.9:1"), ("source", "127.0.0.9"), ("epoch", "1")]),
            b"",
        )
        .expect("a connection");
        assert_eq!(ledger::send(&mut far, "Near", 0, 2, 100).expect("an answer").code, DENIED);
    }

    // Masters notify name servers when a user gains or loses cluster admin permission.
    let (names, key) = (fixture.group.names.addr(), [("namespace", "n"), ("key", "k"), ("value", "v")]);
    let bob = fixture.add_user("bob", &[("Cluster:Tests", "All")]);
    expect(ResponseCode::SUCCESS, || call_as(&names, &bob, Code::PUT_KV_CONFIG, &key, ""));
    let text = |addr: &str, who: &Credentials, code| {
        String::from_utf8(expect(ResponseCode::SUCCESS, || call_as(addr, who, code, &[], "")).body)
            .expect("text")
    };
    assert_eq!(
        text(&fixture.master(), &tester(), Code::LIST_USER).matches(PASSWORD_MARKER).count(),
        2,
        "ann's and bob's alone"
    );
    let mut shown = vec![
        text(&fixture.master(), &bob, Code::LIST_USER),
        text(&fixture.master(), &bob, Code::GET_BROKER_CONFIG),
        text(&fixture.master(), &bob, Code::GET_BROKER_RUNTIME_INFO),
        text(&fixture.master(), &user("inner"), Code::GET_SEALED_USERS),
        text(&names, &user("java"), Code::GET_NAMESRV_CONFIG),
        text(&fixture.group.quorum.servers[0].addr(), &tester(), Code::GET_CONTROLLER_CONFIG),
        format!("{:?}", fixture.group.quorum.leader()),
    ];
    assert_eq!(shown.concat().matches("aclMode=enforce").count(), 3);
    fixture.change(Code::DELETE_USER, "bob", &Value::Null);
    expect(DENIED, || call_as(&names, &bob, Code::PUT_KV_CONFIG, &key, ""));

    let line = r#"user="tester" from=127.0.0.1 request="DELETE_USER" resource="User:bob" result="success""#;
    until("the audit line", || fixture.group.brokers().find(|broker| broker.log().contains(line)));
    for server in fixture.servers() {
        shown.extend([server.log(), until("metrics", || http::get(server.health(), "/metrics"))]);
        read_all(&server.store(), &mut shown);
    }
    assert!(shown.iter().any(|text| text.contains("putUser")), "the log itself was not searched");
    assert_eq!(shown.iter().position(|text| text.contains(PASSWORD_MARKER)), None);
}

#[test]
fn a_proxy_gets_the_transaction_checks_of_its_clients() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    let ann = fixture.add_user("ann", &[("Topic:Ann", "Pub")]);
    // The producer group of a gRPC client is its topic.
    let properties = "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Ann\u{2}";
    let half = expect(ResponseCode::SUCCESS, || {
        pending_messages::put(&mut connect(&fixture.master(), Some(&ann)), "Ann", 0, properties)
            .expect("an answer")
    });

    let clients = br#"{"joined":[{"connection":{"clientId":"c"},"producerGroups":["Ann"]}]}"#;
    let (_, fields) = until("a transaction check", || {
        let mut proxy = Connection::connect(&fixture.master()).ok()?.signing(Some(tester()));
        proxy.send_oneway(Code::PROXIED_CLIENTS, &Fields(&[]), clients).ok()?;
        proxy.receive_request().ok()
    });

    assert!(fields.contains(&("commitLogOffset".to_owned(), physical_offset_of(&half))), "{fields:?}");
}

#[test]
fn other_user_in_a_producer_group_cannot_see_or_end_its_transactions() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    let users =
        [fixture.add_user("ann", &[("Topic:Ann", "Pub")]), fixture.add_user("bob", &[("Topic:Bob", "Pub")])];
    let (master, beat) =
        (fixture.master(), br#"{"clientID":"c","producerDataSet":[{"groupName":"Paying"}]}"#);
    let half = |user, topic| {
        let put = || {
            pending_messages::put(
                &mut connect(&master, Some(user)),
                topic,
                0,
                "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}",
            )
        };
        expect(ResponseCode::SUCCESS, || put().expect("an answer"))
    };
    let (anns, _) = (half(&users[0], "Ann"), half(&users[1], "Bob"));
    // Ann's half message is checked first in every round. An election in between requires a new connection.
    until("transaction checks sent to bob", || {
        let mut bob = Connection::connect(&fixture.master()).ok()?.signing(Some(users[1].clone()));
        bob.send_oneway(Code::HEART_BEAT, &Fields(&[]), beat).ok()?;
        for _ in 0..3 {
            let (_, fields) = bob.receive_request().ok()?;
            assert!(
                !fields.contains(&("commitLogOffset".to_owned(), physical_offset_of(&anns))),
                "{fields:?}"
            );
        }
        Some(())
    });
    let end_request = [
        ("topic", "Bob"),
        ("producerGroup", "Paying"),
        ("tranStateTableOffset", anns.field("queueOffset")),
        ("commitLogOffset", &physical_offset_of(&anns)),
        ("commitOrRollback", "8"),
    ];
    let refused = expect(DENIED, || call_as(&master, &users[1], Code::END_TRANSACTION, &end_request, ""));
    assert!(refused.remark.contains("Topic:Ann"), "{refused:?}");
    for (group, code) in [("Ann", DENIED), ("Bob", ResponseCode::TRANSACTION_FAILED)] {
        let mut by_id = end_request;
        (by_id[1].1, by_id[3].1) = (group, "-1");
        expect(code, || call_as(&master, &users[1], Code::END_TRANSACTION, &by_id, ""));
    }
}

#[test]
fn a_user_who_claims_the_client_id_of_another_gets_none_of_its_replies() {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::default() });
    let (ann, bob) = (
        fixture.add_user("ann", &[("Topic:Ask", "Pub"), ("Topic:Tests_REPLY_TOPIC", "Pub")]),
        fixture.add_user("bob", &[]),
    );
    fixture.send(&ann, "Ask");
    let mut impostor = None;
    let start_reply = |master: &str| {
        let [mut asks, mut responses] = [(); 2].map(|()| connect(master, Some(&ann)));
        replies::request(&mut asks, "Ask", "anns").ok()?;
        replies::reply(&mut responses, "Ask", "anns", b"private").ok().map(|()| (asks, responses))
    };
    // An election in between requires new connections.
    until("the reply to be refused", || {
        let master = fixture.master();
        let impostor = impostor.insert(connect(&master, Some(&bob)));
        impostor.call(Code::HEART_BEAT, &Fields(&[]), br#"{"clientID":"anns"}"#).ok()?;
        let (_asks, mut responses) = start_reply(&master)?;
        responses.receive().ok()?.1.remark.find(r#"{"ann", "bob"} all claim"#)
    });
    // Bob's connection stays open.
    fixture.change(Code::DELETE_USER, "bob", &Value::Null);
    let pushed = until("ann to get her reply", || {
        let (asks, _answers) = start_reply(&fixture.master())?;
        replies::take(&mut asks.with_timeout(DEADLINE / 10).ok()?, ResponseCode::SUCCESS).ok()
    });
    assert_eq!(pushed.body, b"private");
}

#[test]
fn user_deletion_survives_an_immediate_master_kill() {
    let fixture = AclFixture::start("enforce", Setup::default());
    let stays = fixture.add_user("stays", &[]);
    for round in 0..size(2, 200) {
        let (gone, master) = (fixture.add_user(&format!("gone{round}"), &[]), fixture.group.wait_healthy());
        // Every other time through a member that forwards.
        let addr =
            fixture.group.broker(if round % 2 == 0 { master } else { fixture.group.next(master) }).addr();
        let fields = [("username", &*gone.user), ("gantryMasterOnly", "true")];
        expect(ResponseCode::SUCCESS, || call_as(&addr, &tester(), Code::DELETE_USER, &fields, ""));
        fixture.group.broker(master).kill();
        let successor = fixture.group.broker(fixture.group.wait_for_successor(master)).addr();
        assert_eq!(login(&successor, &gone).remark, format!("User:gone{round} is not found."));
        assert_eq!(login(&successor, &stays).code, ResponseCode::SUCCESS);
        fixture.group.broker(master).start();
    }
    // A member with an empty disk gets users from the table, because it skips the old user records in the log.
    let member = fixture.group.next(fixture.group.wait_healthy());
    crate::failover::fault::replace_disk(&fixture.group, member);
    let slave = fixture.group.broker(member);
    slave.wait_ready();
    assert_eq!(login(&slave.addr(), &stays).code, ResponseCode::SUCCESS);
}

#[test]
fn acl_modes_and_secrets_change_role_by_role_without_rejecting_members() {
    let fixture = AclFixture::start("off", Setup { controllers: 3, members: 2, ..Setup::default() });
    let ann = fixture.add_user("ann", &[("Topic:*", "Pub")]);
    let set_mode = |role: usize, mode: &str, number| {
        fixture.write(ROLES[role], "acl", &format!("aclMode={mode}"));
        until(mode, || {
            fixture
                .servers_of_role(role)
                .iter()
                .all(|s| s.metric("gantry_acl_mode", "") == Some(number))
                .then_some(())
        });
        // Sending to a new topic exercises both registration with the name server and replication.
        fixture.send(&ann, &format!("T{role}{mode}"));
    };
    let (unknown_client, broker) = (user("stranger"), fixture.group.broker(0));
    let plant = || {
        let body = r#"{"password":"x","userType":"Super"}"#;
        assert_eq!(
            call_as(&fixture.master(), &unknown_client, Code::CREATE_USER, &[("username", "x")], body).code,
            DENIED
        );
        assert!(
            !String::from_utf8_lossy(
                &call_as(&broker.addr(), &unknown_client, Code::LIST_USER, &[], "").body
            )
            .contains(PASSWORD_MARKER)
        );
    };
    plant();
    set_mode(0, "enforce", 2.0);
    set_mode(1, "enforce", 2.0);
    set_mode(2, "report", 1.0);
    assert_eq!(login(&broker.addr(), &user("forgotten")).code, ResponseCode::SUCCESS);
    until("the report", || broker.log().find("would be refused: User:forgotten is not found."));
    plant();
    set_mode(2, "enforce", 2.0);
    assert_eq!(login(&broker.addr(), &unknown_client).code, DENIED);
    set_mode(0, "off", 0.0);

    let (old, new) = (format!("inner:inner-{PASSWORD_MARKER}\n"), "inner:next\n");
    for lines in [format!("{old}{new}"), format!("{new}{old}"), new.to_owned()] {
        let taken = || {
            fixture
                .servers()
                .map(|server| server.log().matches("access control set").count())
                .collect::<Vec<_>>()
        };
        let before = taken();
        ROLES.iter().for_each(|role| fixture.write(role, "inner", &lines));
        until("new secrets", || taken().iter().zip(&before).all(|(now, then)| now > then).then_some(()));
        fixture.send(&ann, "Rotating");
    }
    for (server, reason) in fixture.servers().flat_map(|server| [(server, "unsigned"), (server, "signature")])
    {
        let refused = until("metrics", || server.metric("gantry_refused_requests_total", reason));
        assert_eq!(refused, 0.0, "{}", server.log());
    }
    assert_eq!(login(&broker.addr(), &user("inner")).code, DENIED);
    // The old secret has been removed everywhere, so this works only if passwords were encrypted with the new one.
    fixture.group.brokers().for_each(Server::kill);
    fixture.group.brokers().for_each(Server::start);
    fixture.send(&ann, "Rotated");
}

#[test]
fn enforce_mode_disconnects_unknown_replication_peers_but_not_members() {
    let files = tempfile::tempdir().expect("a temporary directory");
    let [acl, inner] = ["acl", "inner"].map(|name| files.path().join(name).display().to_string());
    let write = |path: &str, text: &str| fs::write(path, text).expect("a writable test directory");
    write(&acl, "aclMode=report");
    write(&inner, &format!("inner:inner-{PASSWORD_MARKER}"));
    let config = &[
        ("aclFile", &*acl),
        ("innerUserFile", &*inner),
        ("haSendHeartbeatInterval", "200"),
        ("haHousekeepingInterval", "3000"),
    ];
    let group = Group::without_slaves(&Setup { config, ..Setup::pair() });
    let master = group.master();
    let set_mode = |mode: &str, number| {
        write(&acl, &format!("aclMode={mode}"));
        until(mode, || master.metric("gantry_acl_mode", "").filter(|now| *now == number));
    };
    let is_expelled =
        |ip: &str| master.log().lines().any(|line| line.contains("ACL is enforced") && line.contains(ip));
    // On a busy machine, the connections may be closed for inactivity first.
    until("the unknown peer to be disconnected", || {
        set_mode("report", 1.0);
        let follow = |ip| Connection::connect_from(ip, &adjacent_addr(master, 1)).ok();
        let (mut member, mut unknown_client) = (follow([127, 0, 0, 1])?, follow([127, 0, 0, 9])?);
        call_as(&master.addr(), &user("inner"), Code::GET_BROKER_RUNTIME_INFO, &[], "");
        set_mode("enforce", 2.0);
        until("its connection to end", || {
            let _ = member.write(&[0; 8]);
            unknown_client.write(&[0; 8]).err()
        });
        is_expelled("127.0.0.9").then_some(())
    });
    assert!(!is_expelled("127.0.0.1"));
}

struct AclFixture {
    group: Group,
    files: TempDir,
}

impl AclFixture {
    fn start(mode: &str, setup: Setup<'_>) -> AclFixture {
        let files = tempfile::tempdir().expect("a temporary directory");
        let texts = [
            ("aclFile", "acl", format!("aclMode={mode}")),
            ("innerUserFile", "inner", format!("inner:inner-{PASSWORD_MARKER}")),
            ("superUserFile", "super", format!("{}:{}", tester().user, tester().secret.expose())),
        ];
        let settings = ROLES.map(|role| {
            let mut settings = vec![
                (
                    "initAuthenticationUser",
                    json!({"username": "java", "password": format!("java-{PASSWORD_MARKER}")}).to_string(),
                ),
                ("logLevel", "debug".to_owned()),
            ];
            if role == "brokers" {
                settings.extend(setup.config.iter().map(|(key, value)| (*key, (*value).to_owned())));
                settings.extend(
                    ["transactionCheckInterval", "transactionTimeOut"].map(|key| (key, "100".to_owned())),
                );
            }
            for (key, name, text) in &texts {
                let path = files.path().join(format!("{role}.{name}"));
                fs::write(&path, text).expect("a writable test directory");
                settings.push((key, path.display().to_string()));
            }
            settings
        });
        let [names_config, controller_config, config] = &settings
            .each_ref()
            .map(|all| all.iter().map(|(key, value)| (*key, &**value)).collect::<Vec<_>>());
        AclFixture { group: Group::start(&Setup { names_config, controller_config, config, ..setup }), files }
    }

    fn write(&self, role: &str, name: &str, text: &str) {
        let (next, path) = (self.files.path().join("next"), self.files.path().join(format!("{role}.{name}")));
        fs::write(&next, text).and_then(|()| fs::rename(next, path)).expect("a writable test directory");
    }

    fn servers_of_role(&self, role: usize) -> Vec<&Server> {
        match role {
            0 => vec![&self.group.names],
            1 => self.group.quorum.servers.iter().collect(),
            _ => self.group.brokers().collect(),
        }
    }

    fn servers(&self) -> impl Iterator<Item = &Server> {
        (0..ROLES.len()).flat_map(|role| self.servers_of_role(role))
    }

    fn master(&self) -> String {
        self.group.broker(self.group.wait_healthy()).addr()
    }

    fn change(&self, code: Code, name: &str, body: &Value) {
        let fields = [("username", name), ("subject", &format!("User:{name}")), ("gantryMasterOnly", "true")];
        until("a change", || match call_as(&self.master(), &tester(), code, &fields, &body.to_string()) {
            response
                if response.code == ResponseCode::SUCCESS || response.remark == "The user is existed" =>
            {
                Ok(())
            }
            response => Err(response.remark),
        });
    }

    /// Returns once every broker knows the user.
    fn add_user(&self, name: &str, permissions: &[(&str, &str)]) -> Credentials {
        let user = user(name);
        self.change(Code::CREATE_USER, name, &json!({"password": user.secret}));
        for (resource, action) in permissions {
            let entry = json!({"resource": resource, "actions": [action], "decision": "Allow"});
            self.change(Code::CREATE_ACL, name, &json!({"policies": [{"entries": [entry]}]}));
        }
        self.group
            .brokers()
            .for_each(|broker| _ = expect(ResponseCode::SUCCESS, || login(&broker.addr(), &user)));
        user
    }

    fn send(&self, user: &Credentials, topic: &str) -> Response {
        let send =
            || ledger::send(&mut connect(&self.master(), Some(user)), topic, 0, 1, 100).expect("an answer");
        expect(ResponseCode::SUCCESS, send)
    }

    /// Returns the state that the sample requests would change. Omits versions, which an election also changes.
    fn state(&self) -> Vec<Value> {
        let (master, names) = (self.master(), self.group.names.addr());
        let fields = [
            ("topic", "BrokenTopic"),
            ("queueId", "0"),
            ("consumerGroup", "BrokenGroup"),
            ("namespace", "BROKEN"),
        ];
        let parts = [
            (&master, Code::GET_ALL_TOPIC_CONFIG, "/topicConfigTable"),
            (&master, Code::GET_ALL_SUBSCRIPTIONGROUP_CONFIG, "/subscriptionGroupTable"),
            (&master, Code::GET_ALL_CONSUMER_OFFSET, "/offsetTable/BrokenTopic@BrokenGroup"),
            (&master, Code::GET_TOPIC_STATS_INFO, "/offsetTable"),
            (&master, Code::GET_ALL_MESSAGE_REQUEST_MODE, ""),
            (&master, Code::LIST_USER, ""),
            (&master, Code::LIST_ACL, ""),
            (&names, Code::GET_KVLIST_BY_NAMESPACE, ""),
        ];
        let part = |(addr, code, path): (&String, Code, &str)| {
            let response = call_as(addr, &tester(), code, &fields, "");
            assert_ne!(response.code, DENIED);
            json!(protocol::json::parse(&response.body).unwrap_or_default().pointer(path))
        };
        parts.map(part).to_vec()
    }
}

/// Returns a valid request for a code: the fields of all samples (this code's take precedence) and a matching body.
fn sample<'a>(code: i32, id: &'a str, offset: &'a str) -> (Vec<(&'a str, &'a str)>, Vec<u8>) {
    let mut known = [requests::to_a_broker(), requests::to_a_name_server()].concat();
    known.sort_by_key(|(own, ..)| *own != code);
    let mut fields = vec![("offset", offset), ("commitLogOffset", offset), ("msgId", id), ("clientId", "c")];
    fields.extend([
        ("tranStateTableOffset", "0"),
        ("commitOrRollback", "8"),
        ("commit", "true"),
        ("before", "9223372036854775807"),
        ("newId", id),
        ("username", "nobody"),
        ("subject", "User:nobody"),
    ]);
    fields.extend(known.iter().flat_map(|(_, fields, _)| *fields));
    fields.sort_by_key(|(name, _)| *name);
    fields.dedup_by_key(|(name, _)| *name);
    let any = json!({
        "topic": "BrokenTopic", "consumerGroup": "BrokenGroup", "mode": "POP", "password": "another",
        "topicConfigList": [{"topicName": "New"}], "groupConfigList": [{"groupName": "New"}],
        "topicList": ["BrokenTopic"], "groupNameList": ["BrokenGroup"],
        "acks": [{"c": "BrokenGroup", "t": "BrokenTopic"}], "subscriptionSet": [{"group": "BrokenGroup", "topic": "BrokenTopic"}],
        "policies": [{"entries": [{"resource": "*", "actions": ["All"], "decision": "Allow"}]}],
    });
    let (own, _, body) = known.swap_remove(0);
    (fields, if own == code { body } else { any.to_string().into_bytes() })
}

fn user(name: &str) -> Credentials {
    Credentials::new(name, format!("{name}-{PASSWORD_MARKER}"))
}

fn connect(addr: &str, user: Option<&Credentials>) -> Connection {
    until("a connection", || Connection::connect(addr).and_then(|talk| talk.with_timeout(DEADLINE)).ok())
        .signing(user.cloned())
}

fn call_as(addr: &str, user: &Credentials, code: Code, fields: &[(&str, &str)], body: &str) -> Response {
    connect(addr, Some(user)).call(code, &Fields(fields), body.as_bytes()).expect("an answer")
}

/// Checks authentication with an empty heartbeat, which requires no permission.
fn login(addr: &str, user: &Credentials) -> Response {
    call_as(addr, user, Code::HEART_BEAT, &[], r#"{"clientID":"c"}"#)
}

fn expect(code: ResponseCode, mut request: impl FnMut() -> Response) -> Response {
    until(code.name(), || match request() {
        response if response.code == code => Ok(response),
        response => Err(format!("{response:?}")),
    })
}

fn physical_offset_of(stored: &Response) -> String {
    physical_offset(stored.field("msgId")).expect("an offset id").to_string()
}

/// Returns the address of a port next to a broker's main one.
fn adjacent_addr(broker: &Server, by: i16) -> String {
    let main: std::net::SocketAddr = broker.addr().parse().expect("an address");
    format!("{}:{}", main.ip(), main.port().saturating_add_signed(by))
}

fn read_all(path: &Path, texts: &mut Vec<String>) {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().for_each(|entry| read_all(&entry.path(), texts)),
        Err(_) => texts.push(String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()),
    }
}
