//! Tests permissions on topic filters, with two gateways and two broker groups. A test proves that a message is skipped
//! by receiving a later one first.

use mqtt_proto::v5::{Connect, Disconnect, Packet, Publish};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use serde_json::json;
use tempfile::TempDir;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::gateway::Gateway;
use tests::options::Options;

use super::{PASSWORD, put};
use crate::mqtt::client::{Client, connect_packet, message, will};
use crate::mqtt::fixture::Fixture;

const NOT_AUTHORIZED: u8 = 0x87;

/// The user `hub` may do everything over MQTT.
struct Secured {
    second: Gateway,
    fixture: Fixture,
    _dir: TempDir,
}

impl Secured {
    /// Takes each user with its entries, such as `allow Mqtt:a Pub`.
    fn start(users: &[(&str, &[&str])]) -> Secured {
        let (cluster, dir) =
            (Cluster::start("mqtt", &Options { groups: 2, ..Options::default() }), TempDir::new().unwrap());
        let inner = cluster.data().join("mqtt-access/inner-users");
        let settings = [
            ("innerUserFile", inner.to_str().unwrap()),
            ("aclMode", "enforce"),
            ("allowPlainPasswords", "true"),
            ("metadataRefreshMillis", "200"),
            ("workerThreads", "2"),
        ];
        until("the second master", || cluster.routed_master(1));
        let second = Gateway::start(&cluster.name_server(0), &settings);
        let (fixture, password) =
            (Fixture::with_cluster(cluster, &settings), put(&dir, "password", PASSWORD));
        for (name, entries) in [&[("hub", &["allow Mqtt:# Pub,Sub"][..])], users].concat() {
            fixture.gantry(&format!("access create {name} --password-file {password}"));
            for entry in entries {
                fixture.gantry(&format!("access {}", entry.replacen(' ', &format!(" {name} "), 1)));
            }
        }
        Secured { second, fixture, _dir: dir }
    }

    fn ports(&self) -> [u16; 2] {
        [self.fixture.gateway.mqtt, self.second.mqtt]
    }

    /// Changes an ACL, and waits until both gateways respond to the user's SUBSCRIBE with `code`.
    fn change(&self, command: &str, (user, filter, code): (&str, &str, u8)) {
        self.fixture.gantry(&format!("access {command}"));
        for port in self.ports() {
            until(command, || (connect(port, user, "probe").subscribe(filter, 1) == code).then_some(()));
        }
    }
}

fn login(user: &str, client_id: &str) -> Connect {
    connect_packet(|c| {
        (c.username, c.password, c.client_id) = (Some(user.into()), Some(PASSWORD.into()), client_id.into())
    })
}

fn connect(port: u16, user: &str, client_id: &str) -> Client {
    Client::connect(port, |connect| *connect = login(user, client_id))
}

fn publish(client: &mut Client, names: &str) {
    names.split(' ').for_each(|name| client.publish(message(name, "")));
}

fn names(client: &mut Client, count: usize) -> String {
    Vec::from_iter((0..count).map(|_| client.receive().topic_name.to_string())).join(" ")
}

#[test]
fn device_reads_and_commands_only_itself() {
    let own =
        ["allow Mqtt:dev/{clientId}/# Pub,Sub", "allow Mqtt:t/{user}/+ Pub,Sub", "deny Mqtt:dev/+/key Sub"];
    let secured =
        Secured::start(&[("lamp", &own), ("reader", &["allow Topic:MQTT Pub,Sub", "allow Topic:t Sub"])]);
    let [a, b] = secured.ports();
    let (mut hub, mut lamp) = (connect(a, "hub", "hub"), connect(b, "lamp", "7"));
    for name in ["dev/8/cmd", "dev", "t/7/a", "t/lamp/a/b"] {
        assert_eq!(lamp.request(message(name, "")), ("PUBACK", NOT_AUTHORIZED), "{name}");
    }
    for filter in ["dev/8/#", "dev/7/key", "+/8/cmd", "$share/g/dev/8/#"] {
        assert_eq!(lamp.subscribe(filter, 1), NOT_AUTHORIZED, "{filter}");
    }
    for (name, code) in [("dev/8/state", NOT_AUTHORIZED), ("dev/9/state", 0)] {
        let with_will = Connect { last_will: Some(will(name)), ..login("lamp", "9") };
        let mut client = Client::open(a);
        assert_eq!(client.request(with_will), ("CONNACK", code), "{name}");
        client.send(Disconnect::new_normal());
    }
    for client_id in ["+", "#", "8/cmd"] {
        let mut client = connect(a, "lamp", client_id);
        assert_eq!(client.request(message("dev/8/cmd", "")), ("PUBACK", NOT_AUTHORIZED), "{client_id}");
        assert_eq!(client.subscribe("dev/#", 1), NOT_AUTHORIZED, "{client_id}");
    }

    // Retained and live messages are checked one by one, both in the topic `MQTT` and in an existing topic.
    for name in ["dev/6/config", "dev/7/config", "dev/7/key"] {
        hub.publish(Publish { retain: true, ..message(name, "on") });
    }
    let mut reader = connect(b, "reader", "reader");
    assert_eq!(
        [lamp.subscribe("#", 1), reader.subscribe("#", 1), reader.subscribe("dev/#", 1)],
        [1, 1, NOT_AUTHORIZED]
    );
    publish(&mut hub, "dev/8/cmd dev/7/key dev/7/cmd /x t/other/a t/lamp/a");
    assert_eq!(names(&mut lamp, 3), "dev/7/config dev/7/cmd t/lamp/a");
    assert_eq!(names(&mut reader, 2), "t/other/a t/lamp/a");

    assert_eq!(hub.subscribe("+/+/state", 1), 1);
    publish(&mut connect(b, "lamp", "8"), "dev/8/state t/lamp/state");
    assert_eq!(names(&mut hub, 2), "dev/8/state t/lamp/state");
    let listed = secured.fixture.gantry("access permissions lamp");
    assert!(listed.contains("Mqtt:dev/{clientId}/#"), "{listed}");
}

#[test]
fn offline_session_does_not_receive_what_was_revoked_meanwhile() {
    let secured = Secured::start(&[("app", &["allow Mqtt:dev/# Sub", "allow Mqtt:news/# Sub"])]);
    let [a, b] = secured.ports();
    let resume = |port| {
        Client::connect(port, |connect| {
            *connect = Connect { clean_start: false, ..login("app", "kept") };
            connect.properties.session_expiry_interval = Some(3600);
        })
    };
    let (mut hub, mut app) = (connect(a, "hub", "hub"), resume(a));
    assert_eq!([app.subscribe("dev/#", 1), app.subscribe("news/#", 1)], [1, 1]);
    // These stay unacknowledged, so the resumed session would repeat them.
    publish(&mut hub, "dev/8/sent dev/7/sent");
    assert_eq!([app.response(), app.response()], [("PUBLISH", 0); 2]);
    app.send(Disconnect::new_normal());
    app.rest();

    publish(&mut hub, "news/queued dev/8/queued dev/7/queued");
    secured.change("deny app Mqtt:dev/8/# Sub", ("app", "dev/8/#", NOT_AUTHORIZED));
    secured.change("revoke app Mqtt:news/#", ("app", "news/#", NOT_AUTHORIZED));
    let mut app = resume(b);
    publish(&mut hub, "news/live dev/8/live dev/7/live");
    assert_eq!(names(&mut app, 3), "dev/7/sent dev/7/queued dev/7/live");

    // A change also applies to an open connection, which stays open while its filter matches a permitted name.
    secured.change("deny app Mqtt:dev/7/# Sub", ("app", "dev/7/#", NOT_AUTHORIZED));
    publish(&mut hub, "dev/7/later dev/9/later");
    assert_eq!(names(&mut app, 1), "dev/9/later");
    assert_eq!(app.request(Packet::Pingreq), ("PINGRESP", 0));
}

#[test]
fn shared_subscription_does_not_bypass_a_deny() {
    let secured = Secured::start(&[("worker", &["allow Mqtt:jobs/# Sub", "deny Mqtt:jobs/secret Sub"])]);
    let mut hub = connect(secured.ports()[0], "hub", "hub");
    let mut previous: Option<Client> = None;
    for port in secured.ports() {
        let mut worker = connect(port, "worker", &port.to_string());
        assert_eq!(
            ["$share/g/jobs/secret", "$share/g/jobs/#"].map(|f| worker.subscribe(f, 1)),
            [NOT_AUTHORIZED, 1]
        );
        if let Some(previous) = &mut previous {
            previous.send(Disconnect::new_normal());
            assert_eq!(previous.response(), ("closed", 0));
        }
        publish(&mut hub, &format!("jobs/secret jobs/{port}"));
        assert_eq!(names(&mut worker, 1), format!("jobs/{port}"));
        previous = Some(worker);
    }
    // What no subscriber may receive is kept as a dead letter.
    until("two dead letters", || {
        let topics = secured.fixture.gantry("topic list --all");
        let topic = topics.split_whitespace().find(|word| word.starts_with("%DLQ%mqtt-share-g-"))?;
        let letters = secured.fixture.gantry(&format!("consume {topic} --from earliest"));
        (letters.matches("jobs/secret").count() == 2).then_some(())
    });
    assert_eq!(previous.unwrap().request(Packet::Pingreq), ("PINGRESP", 0));
}

#[test]
fn brokers_and_manifests_accept_the_same_filters() {
    let cluster = Cluster::start("mqtt", &Options::default());
    until("a master", || cluster.routed_master(0));
    let mut admin = Connection::connect(&cluster.broker(0)).unwrap().signing(Some(cluster.inner_user()));
    let user = json!({ "password": PASSWORD }).to_string();
    admin.call(RequestCode::CREATE_USER, &Fields(&[("username", "app")]), user.as_bytes()).unwrap();
    let (longest, too_long) = ("x".repeat(1024), "x".repeat(1025));
    let valid =
        ["#", "/#", "+", "/", "a b/größe:1", "$SYS/#", "{user}/{clientId}/+/#", "%c3%a9/100%", &longest];
    let invalid = [
        "",
        " a",
        "a\tb",
        "*",
        "a/*",
        "#/a",
        "#/#",
        "a#",
        "a+/b",
        "%c",
        "a/%u-x",
        "${clientid}",
        "{clientid}",
        "{username}",
        "a-{user}",
        "$share/g/a",
        &too_long,
    ];
    for filter in valid.iter().chain(&invalid) {
        let resource = format!("Mqtt:{filter}");
        let acl = json!({ "policies": [{ "entries": [{ "resource": resource, "actions": ["Sub"], "decision": "Allow" }] }] });
        let response = admin
            .call(RequestCode::CREATE_ACL, &Fields(&[("subject", "User:app")]), acl.to_string().as_bytes())
            .unwrap();
        assert_eq!(
            [response.code == ResponseCode::SUCCESS, manifest::documents::check_resource(&resource).is_ok()],
            [valid.contains(filter); 2],
            "{resource}: {}",
            response.remark
        );
    }
}
