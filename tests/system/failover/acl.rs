//! Tests access control in a broker group: every port rejects unauthorized requests, a revocation survives failover,
//! and modes and secrets change member by member without an outage.

use std::fs;
use std::path::Path;

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::header::Serialization;
use protocol::requests::{Fields, physical_offset};
use protocol::signature::Credentials;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::http;
use testkit::setting::setting;
use testkit::wait::DEADLINE;
use testkit::wait::until;
use tests::server::Server;
use tests::talk::{Answer, Talk, tester};
use tests::{ledger, replies, requests, waiting};

use crate::failover::group::{Group, Setup};

/// Part of every password, so that leaks can be found by searching.
const MARK: &str = "s3cr3t";
const REFUSED: ResponseCode = ResponseCode::NO_PERMISSION;
/// Request codes that name servers serve without authentication.
const PUBLIC: [i32; 11] = [101, 105, 106, 206, 219, 224, 304, 311, 312, 313, 901];
/// File name prefixes for the name server, the controllers and the brokers.
const ROLES: [&str; 3] = ["names", "controllers", "brokers"];

#[test]
fn a_signed_heartbeat_reaches_the_master_through_another_member_for_its_producers_only() {
    let rig = Rig::start("enforce", Setup { members: 2, ..Setup::default() });
    let master = rig.group.wait_whole();
    let [master, slave] = [master, rig.group.next(master)].map(|member| rig.group.broker(member).addr());
    let heartbeat = json!({
        "clientID": "p",
        "producerDataSet": [{ "groupName": "Paying" }],
        "consumerDataSet": [{ "groupName": "Reading" }],
    });
    let mut producer = connect(&slave, Some(&tester()));
    let answer = producer.call(Code::HEART_BEAT, &Fields(&[]), heartbeat.to_string().as_bytes());
    assert_eq!(answer.expect("a response").code, ResponseCode::SUCCESS);
    waiting::commit_when_asked(&mut producer, &master, 2);
    let group = [("consumerGroup", "Reading")];
    assert_ne!(
        ask(&master, &tester(), Code::GET_CONSUMER_LIST_BY_GROUP, &group, "").code,
        ResponseCode::SUCCESS
    );
}

#[test]
fn every_request_at_every_port_is_refused_without_permission_and_changes_nothing() {
    let rig = Rig::start("enforce", Setup { members: 2, ..Setup::default() });
    rig.add_user("nobody", &[("Topic:Other", "All"), ("Group:Other", "All")]);
    let stored = rig.send(&tester(), "BrokenTopic");
    let (id, offset) = (stored.field("msgId"), place(&stored));
    let before = rig.state();
    let broker_ports = rig.group.brokers().flat_map(|broker| [0, -2].map(|by| (beside(broker, by), &[][..])));
    let others = [(rig.group.names.addr(), &PUBLIC[..]), (rig.group.quorum.servers[0].addr(), &[])];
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
                    talk.tell(Code(*code), &Fields(fields), body).expect("a connection");
                }
                let answer = talk.call(Code(*code), &Fields(fields), body).expect("an answer");
                let what = format!("{code} to {addr} as {caller:?}: {answer:?}");
                if public.contains(code) {
                    assert_ne!(answer.code, REFUSED, "{what}");
                } else if (*code, answer.code) != (105, ResponseCode::REQUEST_CODE_NOT_SUPPORTED) {
                    assert!(answer.code == REFUSED && answer.remark.starts_with(remark), "{what}");
                }
            }
        }
    }
    assert_eq!(rig.state(), before);
    for server in rig.servers() {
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
        assert!(lines < 20, "{} logs {lines} refusals of one caller", server.name);
    }
    assert_eq!(ask(&rig.group.names.addr(), &tester(), Code::UNREGISTER_BROKER, &[], "").code, REFUSED);
    assert!(
        http::admin(rig.group.quorum.servers[0].health() + 1, "wrong", "GET /admin/v1/status", "").is_err()
    );

    // The inner user has never authenticated from this address.
    until("the log's port to refuse a stranger", || {
        let master = rig.group.broker(rig.group.wait_whole());
        let mut stranger = Talk::connect_from([127, 0, 0, 9], &beside(master, 1)).ok()?;
        stranger.write(&[0; 8]).ok()?;
        let ended = stranger.receive().expect_err("no frames at this port");
        assert_ne!(ended.kind(), std::io::ErrorKind::InvalidData, "the stranger gets the log");
        master.log().contains("FOLLOW_LOG").then_some(())
    });
}

#[test]
fn rights_go_by_the_record_and_the_real_address_also_through_a_slave_and_no_password_shows() {
    let rig = Rig::start("enforce", Setup { members: 2, ..Setup::default() });
    let ann = rig.add_user("ann", &[("Topic:Mine", "All"), ("Group:Mine", "Sub")]);
    let (mine, theirs) = (place(&rig.send(&ann, "Mine")), place(&rig.send(&tester(), "Theirs")));
    let entry = json!({"resource": "Topic:Near", "actions": ["Pub"], "sourceIps": ["127.0.0.9"], "decision": "Allow"});
    rig.change(Code::UPDATE_ACL, "ann", &json!({"policies": [{"entries": [entry]}]}));
    for addr in rig.group.brokers().map(Server::addr) {
        for code in [Code::VIEW_MESSAGE_BY_ID, Code::CONSUMER_SEND_MSG_BACK] {
            let fields = |at| [("offset", at), ("group", "Mine"), ("topic", "Mine"), ("originTopic", "Mine")];
            expect(ResponseCode::SUCCESS, || ask(&addr, &ann, code, &fields(&mine), ""));
            assert!(
                expect(REFUSED, || ask(&addr, &ann, code, &fields(&theirs), ""))
                    .remark
                    .contains("Topic:Theirs")
            );
        }
        let mut near = Talk::connect_from([127, 0, 0, 9], &addr)
            .and_then(|talk| talk.waiting(DEADLINE))
            .expect("a connection")
            .signing(Some(ann.clone()));
        expect(ResponseCode::SUCCESS, || ledger::send(&mut near, "Near", 0, 1, 100).expect("an answer"));
        let mut far = connect(&addr, Some(&ann));
        far.write(b"PROXY TCP4 127.0.0.9 127.0.0.1 1 2\r\n").expect("a connection");
        far.tell(
            Code::FORWARDED_FOR,
            &Fields(&[("client", "127.0.0.9:1"), ("source", "127.0.0.9"), ("epoch", "1")]),
            b"",
        )
        .expect("a connection");
        assert_eq!(ledger::send(&mut far, "Near", 0, 2, 100).expect("an answer").code, REFUSED);
    }

    // Masters notify name servers when a user gains or loses cluster admin permission.
    let (names, key) = (rig.group.names.addr(), [("namespace", "n"), ("key", "k"), ("value", "v")]);
    let bob = rig.add_user("bob", &[("Cluster:Tests", "All")]);
    expect(ResponseCode::SUCCESS, || ask(&names, &bob, Code::PUT_KV_CONFIG, &key, ""));
    let text = |addr: &str, who: &Credentials, code| {
        String::from_utf8(expect(ResponseCode::SUCCESS, || ask(addr, who, code, &[], "")).body).expect("text")
    };
    assert_eq!(
        text(&rig.master(), &tester(), Code::LIST_USER).matches(MARK).count(),
        2,
        "ann's and bob's alone"
    );
    let mut shown = vec![
        text(&rig.master(), &bob, Code::LIST_USER),
        text(&rig.master(), &bob, Code::GET_BROKER_CONFIG),
        text(&rig.master(), &bob, Code::GET_BROKER_RUNTIME_INFO),
        text(&rig.master(), &user("inner"), Code::GET_SEALED_USERS),
        text(&names, &user("java"), Code::GET_NAMESRV_CONFIG),
        text(&rig.group.quorum.servers[0].addr(), &tester(), Code::GET_CONTROLLER_CONFIG),
        format!("{:?}", rig.group.quorum.leader()),
    ];
    assert_eq!(shown.concat().matches("aclMode=enforce").count(), 3);
    rig.change(Code::DELETE_USER, "bob", &Value::Null);
    expect(REFUSED, || ask(&names, &bob, Code::PUT_KV_CONFIG, &key, ""));

    let line = r#"user="tester" from=127.0.0.1 request="DELETE_USER" resource="User:bob" result="success""#;
    until("the audit line", || rig.group.brokers().find(|broker| broker.log().contains(line)));
    for server in rig.servers() {
        shown.extend([server.log(), until("metrics", || http::get(server.health(), "/metrics"))]);
        read_all(&server.store(), &mut shown);
    }
    assert!(shown.iter().any(|text| text.contains("putUser")), "the log itself was not searched");
    assert_eq!(shown.iter().position(|text| text.contains(MARK)), None);
}

#[test]
fn a_stranger_in_a_producer_group_neither_sees_nor_ends_its_transactions() {
    let rig = Rig::start("enforce", Setup { members: 2, ..Setup::default() });
    let users = [rig.add_user("ann", &[("Topic:Ann", "Pub")]), rig.add_user("bob", &[("Topic:Bob", "Pub")])];
    let (master, beat) = (rig.master(), br#"{"clientID":"c","producerDataSet":[{"groupName":"Paying"}]}"#);
    let half = |user, topic| {
        let put = || {
            waiting::put(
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
    until("questions to bob", || {
        let mut bob = Talk::connect(&rig.master()).ok()?.signing(Some(users[1].clone()));
        bob.tell(Code::HEART_BEAT, &Fields(&[]), beat).ok()?;
        for _ in 0..3 {
            let (_, fields) = bob.asked().ok()?;
            assert!(!fields.contains(&("commitLogOffset".to_owned(), place(&anns))), "{fields:?}");
        }
        Some(())
    });
    let verdict = [
        ("topic", "Bob"),
        ("producerGroup", "Paying"),
        ("tranStateTableOffset", anns.field("queueOffset")),
        ("commitLogOffset", &place(&anns)),
        ("commitOrRollback", "8"),
    ];
    let refused = expect(REFUSED, || ask(&master, &users[1], Code::END_TRANSACTION, &verdict, ""));
    assert!(refused.remark.contains("Topic:Ann"), "{refused:?}");
}

#[test]
fn a_user_who_claims_the_client_id_of_another_gets_none_of_its_replies() {
    let rig = Rig::start("enforce", Setup { members: 2, ..Setup::default() });
    let (ann, bob) = (rig.add_user("ann", &[("Topic:Ask", "Pub")]), rig.add_user("bob", &[]));
    rig.send(&ann, "Ask");
    let mut thief = None;
    let start_reply = |master: &str| {
        let [mut asks, mut answers] = [(); 2].map(|()| connect(master, Some(&ann)));
        replies::request(&mut asks, "Ask", "anns").ok()?;
        replies::reply(&mut answers, "Ask", "anns", b"private").ok().map(|()| (asks, answers))
    };
    // An election in between requires new connections.
    until("the reply to be refused", || {
        let master = rig.master();
        let thief = thief.insert(connect(&master, Some(&bob)));
        thief.call(Code::HEART_BEAT, &Fields(&[]), br#"{"clientID":"anns"}"#).ok()?;
        let (_asks, mut answers) = start_reply(&master)?;
        answers.receive().ok()?.1.remark.find(r#"{"ann", "bob"} all claim"#)
    });
    // Bob's connection stays open.
    rig.change(Code::DELETE_USER, "bob", &Value::Null);
    let pushed = until("ann to get her reply", || {
        let (asks, _answers) = start_reply(&rig.master())?;
        replies::take(&mut asks.waiting(DEADLINE / 10).ok()?, ResponseCode::SUCCESS).ok()
    });
    assert_eq!(pushed.body, b"private");
}

#[test]
fn a_user_that_was_deleted_is_gone_when_its_master_is_killed_at_once() {
    let rig = Rig::start("enforce", Setup::default());
    let stays = rig.add_user("stays", &[]);
    for round in 0..setting("FAILOVER_USERS", 2) {
        let (gone, master) = (rig.add_user(&format!("gone{round}"), &[]), rig.group.wait_whole());
        // Every other time through a member that forwards.
        let addr = rig.group.broker(if round % 2 == 0 { master } else { rig.group.next(master) }).addr();
        let fields = [("username", &*gone.user), ("gantryMasterOnly", "true")];
        expect(ResponseCode::SUCCESS, || ask(&addr, &tester(), Code::DELETE_USER, &fields, ""));
        rig.group.broker(master).kill();
        let successor = rig.group.broker(rig.group.wait_for_successor(master)).addr();
        assert_eq!(login(&successor, &gone).remark, format!("User:gone{round} is not found."));
        assert_eq!(login(&successor, &stays).code, ResponseCode::SUCCESS);
        rig.group.broker(master).start();
    }
    // A member with an empty disk gets users from the table, because it skips the old user records in the log.
    let member = rig.group.next(rig.group.wait_whole());
    crate::failover::fault::replace_disk(&rig.group, member);
    let slave = rig.group.broker(member);
    slave.wait_ready();
    assert_eq!(login(&slave.addr(), &stays).code, ResponseCode::SUCCESS);
}

#[test]
fn modes_and_secrets_change_role_by_role_and_no_member_is_ever_refused() {
    let rig = Rig::start("off", Setup { controllers: 3, members: 2, ..Setup::default() });
    let ann = rig.add_user("ann", &[("Topic:*", "Pub")]);
    let set_mode = |role: usize, mode: &str, number| {
        rig.write(ROLES[role], "acl", &format!("aclMode={mode}"));
        until(mode, || {
            rig.of(role).iter().all(|s| s.metric("gantry_acl_mode", "") == Some(number)).then_some(())
        });
        // Sending to a new topic exercises both registration with the name server and replication.
        rig.send(&ann, &format!("T{role}{mode}"));
    };
    let (stranger, broker) = (user("stranger"), rig.group.broker(0));
    let plant = || {
        let body = r#"{"password":"x","userType":"Super"}"#;
        assert_eq!(
            ask(&rig.master(), &stranger, Code::CREATE_USER, &[("username", "x")], body).code,
            REFUSED
        );
        assert!(
            !String::from_utf8_lossy(&ask(&broker.addr(), &stranger, Code::LIST_USER, &[], "").body)
                .contains(MARK)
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
    assert_eq!(login(&broker.addr(), &stranger).code, REFUSED);
    set_mode(0, "off", 0.0);

    let (old, new) = (format!("inner:inner-{MARK}\n"), "inner:next\n");
    for lines in [format!("{old}{new}"), format!("{new}{old}"), new.to_owned()] {
        let taken = || {
            rig.servers().map(|server| server.log().matches("access control set").count()).collect::<Vec<_>>()
        };
        let before = taken();
        ROLES.iter().for_each(|role| rig.write(role, "inner", &lines));
        until("new secrets", || taken().iter().zip(&before).all(|(now, then)| now > then).then_some(()));
        rig.send(&ann, "Rotating");
    }
    for (server, reason) in rig.servers().flat_map(|server| [(server, "unsigned"), (server, "signature")]) {
        let refused = until("metrics", || server.metric("gantry_refused_requests_total", reason));
        assert_eq!(refused, 0.0, "{}", server.log());
    }
    assert_eq!(login(&broker.addr(), &user("inner")).code, REFUSED);
    // The old secret has been removed everywhere, so this works only if passwords were encrypted with the new one.
    rig.group.brokers().for_each(Server::kill);
    rig.group.brokers().for_each(Server::start);
    rig.send(&ann, "Rotated");
}

#[test]
fn a_stranger_that_followed_the_log_before_enforce_is_closed_and_a_member_is_not() {
    let files = tempfile::tempdir().expect("a temporary folder");
    let [acl, inner] = ["acl", "inner"].map(|name| files.path().join(name).display().to_string());
    let write = |path: &str, text: &str| fs::write(path, text).expect("a file in our own folder");
    write(&acl, "aclMode=report");
    write(&inner, &format!("inner:inner-{MARK}"));
    let config = &[
        ("aclFile", &*acl),
        ("innerUserFile", &*inner),
        ("haSendHeartbeatInterval", "200"),
        ("haHousekeepingInterval", "3000"),
    ];
    let group = tests::group::Group::without_slaves(&tests::group::Setup { config, ..Default::default() });
    let master = &group.master;
    let set_mode = |mode: &str, number| {
        write(&acl, &format!("aclMode={mode}"));
        until(mode, || master.metric("gantry_acl_mode", "").filter(|now| *now == number));
    };
    let is_expelled =
        |ip: &str| master.log().lines().any(|line| line.contains("rights are enforced") && line.contains(ip));
    // On a busy machine, the connections may be closed for inactivity first.
    until("the stranger to be closed", || {
        set_mode("report", 1.0);
        let follow = |ip| Talk::connect_from(ip, &beside(master, 1)).ok();
        let (mut member, mut stranger) = (follow([127, 0, 0, 1])?, follow([127, 0, 0, 9])?);
        ask(&master.addr(), &user("inner"), Code::GET_BROKER_RUNTIME_INFO, &[], "");
        set_mode("enforce", 2.0);
        until("its connection to end", || {
            let _ = member.write(&[0; 8]);
            stranger.write(&[0; 8]).err()
        });
        is_expelled("127.0.0.9").then_some(())
    });
    assert!(!is_expelled("127.0.0.1"));
}

struct Rig {
    group: Group,
    files: TempDir,
}

impl Rig {
    fn start(mode: &str, setup: Setup<'_>) -> Rig {
        let files = tempfile::tempdir().expect("a temporary folder");
        let texts = [
            ("aclFile", "acl", format!("aclMode={mode}")),
            ("innerUserFile", "inner", format!("inner:inner-{MARK}")),
            ("superUserFile", "super", format!("{}:{}", tester().user, tester().secret.expose())),
        ];
        let settings = ROLES.map(|role| {
            let mut settings = vec![
                (
                    "initAuthenticationUser",
                    json!({"username": "java", "password": format!("java-{MARK}")}).to_string(),
                ),
                ("logLevel", "debug".to_owned()),
            ];
            if role == "brokers" {
                settings.extend(
                    ["transactionCheckInterval", "transactionTimeOut"].map(|key| (key, "100".to_owned())),
                );
            }
            for (key, name, text) in &texts {
                let path = files.path().join(format!("{role}.{name}"));
                fs::write(&path, text).expect("a file in our own folder");
                settings.push((key, path.display().to_string()));
            }
            settings
        });
        let [names_config, controller_config, config] = &settings
            .each_ref()
            .map(|all| all.iter().map(|(key, value)| (*key, &**value)).collect::<Vec<_>>());
        Rig { group: Group::start(&Setup { names_config, controller_config, config, ..setup }), files }
    }

    fn write(&self, role: &str, name: &str, text: &str) {
        let (next, path) = (self.files.path().join("next"), self.files.path().join(format!("{role}.{name}")));
        fs::write(&next, text).and_then(|()| fs::rename(next, path)).expect("a file in our own folder");
    }

    fn of(&self, role: usize) -> Vec<&Server> {
        match role {
            0 => vec![&self.group.names],
            1 => self.group.quorum.servers.iter().collect(),
            _ => self.group.brokers().collect(),
        }
    }

    fn servers(&self) -> impl Iterator<Item = &Server> {
        (0..ROLES.len()).flat_map(|role| self.of(role))
    }

    fn master(&self) -> String {
        self.group.broker(self.group.wait_whole()).addr()
    }

    fn change(&self, code: Code, name: &str, body: &Value) {
        let fields = [("username", name), ("subject", &format!("User:{name}")), ("gantryMasterOnly", "true")];
        until("a change", || match ask(&self.master(), &tester(), code, &fields, &body.to_string()) {
            answer if answer.code == ResponseCode::SUCCESS || answer.remark == "The user is existed" => {
                Ok(())
            }
            answer => Err(answer.remark),
        });
    }

    /// Returns once every broker knows the user.
    fn add_user(&self, name: &str, rights: &[(&str, &str)]) -> Credentials {
        let user = user(name);
        self.change(Code::CREATE_USER, name, &json!({"password": user.secret}));
        for (resource, action) in rights {
            let entry = json!({"resource": resource, "actions": [action], "decision": "Allow"});
            self.change(Code::CREATE_ACL, name, &json!({"policies": [{"entries": [entry]}]}));
        }
        self.group
            .brokers()
            .for_each(|broker| _ = expect(ResponseCode::SUCCESS, || login(&broker.addr(), &user)));
        user
    }

    fn send(&self, user: &Credentials, topic: &str) -> Answer {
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
            let answer = ask(addr, &tester(), code, &fields, "");
            assert_ne!(answer.code, REFUSED);
            json!(protocol::json::parse(&answer.body).unwrap_or_default().pointer(path))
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
        ("username", "nobody"),
        ("subject", "User:nobody"),
    ]);
    fields.extend(known.iter().flat_map(|(_, fields, _)| *fields));
    fields.sort_by_key(|(name, _)| *name);
    fields.dedup_by_key(|(name, _)| *name);
    let any = json!({
        "topic": "BrokenTopic", "consumerGroup": "BrokenGroup", "mode": "POP", "password": "another",
        "topicConfigList": [{"topicName": "New"}], "groupConfigList": [{"groupName": "New"}],
        "acks": [{"c": "BrokenGroup", "t": "BrokenTopic"}], "subscriptionSet": [{"group": "BrokenGroup", "topic": "BrokenTopic"}],
        "policies": [{"entries": [{"resource": "*", "actions": ["All"], "decision": "Allow"}]}],
    });
    let (own, _, body) = known.swap_remove(0);
    (fields, if own == code { body } else { any.to_string().into_bytes() })
}

fn user(name: &str) -> Credentials {
    Credentials::new(name, format!("{name}-{MARK}"))
}

fn connect(addr: &str, user: Option<&Credentials>) -> Talk {
    until("a connection", || Talk::connect(addr).and_then(|talk| talk.waiting(DEADLINE)).ok())
        .signing(user.cloned())
}

fn ask(addr: &str, user: &Credentials, code: Code, fields: &[(&str, &str)], body: &str) -> Answer {
    connect(addr, Some(user)).call(code, &Fields(fields), body.as_bytes()).expect("an answer")
}

/// Checks authentication with an empty heartbeat, which requires no permission.
fn login(addr: &str, user: &Credentials) -> Answer {
    ask(addr, user, Code::HEART_BEAT, &[], r#"{"clientID":"c"}"#)
}

fn expect(code: ResponseCode, mut request: impl FnMut() -> Answer) -> Answer {
    until(code.name(), || match request() {
        answer if answer.code == code => Ok(answer),
        answer => Err(format!("{answer:?}")),
    })
}

fn place(stored: &Answer) -> String {
    physical_offset(stored.field("msgId")).expect("an offset id").to_string()
}

/// Returns the address of a port next to a broker's main one.
fn beside(broker: &Server, by: i16) -> String {
    let main: std::net::SocketAddr = broker.addr().parse().expect("an address");
    format!("{}:{}", main.ip(), main.port().saturating_add_signed(by))
}

fn read_all(path: &Path, texts: &mut Vec<String>) {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().for_each(|entry| read_all(&entry.path(), texts)),
        Err(_) => texts.push(String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()),
    }
}
