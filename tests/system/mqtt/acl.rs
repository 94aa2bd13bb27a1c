//! Tests MQTT with TLS, passwords and ACLs, including ACL changes while connections are open.

mod filters;

use std::fs;
use std::process::Command;

use mqtt_proto::v5::{Connect, Packet};
use tempfile::TempDir;
use tests::cluster::Cluster;
use tests::options::Options;
use tls::testing::Authority;

use crate::mqtt::client::{Client, connect_packet, message, will};
use crate::mqtt::fixture::Fixture;

const PASSWORD: &str = "a-long-s3cr3t";

/// Replaces a file in one step, and returns its path.
fn put(dir: &TempDir, name: &str, text: &str) -> String {
    let (next, path) = (dir.path().join("next"), dir.path().join(name));
    fs::write(&next, text).and_then(|()| fs::rename(next, &path)).unwrap();
    path.display().to_string()
}

/// `writer` may publish to `t`, and `reader` may subscribe.
fn with_users(dir: &TempDir, settings: &[(&str, &str)]) -> Fixture {
    let cluster = Cluster::start("mqtt", &Options::default());
    let inner = cluster.data().join("mqtt-access/inner-users");
    let fixture =
        Fixture::with_cluster(cluster, &[settings, &[("innerUserFile", inner.to_str().unwrap())]].concat());
    for (user, action) in [("writer", "Pub"), ("reader", "Sub")] {
        fixture.gantry(&format!("access create {user} --password-file {}", put(dir, "password", PASSWORD)));
        fixture.gantry(&format!("access allow {user} Topic:t {action}"));
    }
    fixture
}

fn user(name: &'static str, password: &'static str) -> impl Fn(&mut Connect) {
    move |c| (c.username, c.password, c.client_id) = (Some(name.into()), Some(password.into()), "same".into())
}

#[test]
fn passwords_are_accepted_over_tls_only() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new("mqtt"));
    let (issued, ca) = (authority.issue(&["127.0.0.1"]), put(&dir, "ca", &authority.pem()));
    let fixture = with_users(
        &dir,
        &[
            ("aclMode", "enforce"),
            ("tls.server.mode", "permissive"),
            ("tls.server.certPath", &put(&dir, "certificate", &issued.certificate)),
            ("tls.server.keyPath", &put(&dir, "key", &issued.key)),
        ],
    );
    let (plain, tls) =
        (format!("-p {}", fixture.gateway.mqtt), format!("-p {} --cafile {ca}", fixture.gateway.mqtt_tls));
    let payload = put(&dir, "payload", &"x".repeat(1 << 20));
    for (way, password, code) in [(&tls, PASSWORD, 0), (&tls, "wrong", 4), (&plain, PASSWORD, 5)] {
        let line =
            format!("120 mosquitto_pub -h 127.0.0.1 {way} -u writer -P {password} -q 1 -t t -f {payload}");
        let output = Command::new("timeout").args(line.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    }
    assert_eq!(fixture.metric("messages_total", "\"in\""), 1.0);
    assert_eq!(Client::open(fixture.gateway.mqtt_tls).request(connect_packet(|_| {})), ("closed", 0));
    assert!(!fixture.gateway.log().contains(PASSWORD));
}

#[test]
fn permissions_are_checked_and_revocation_closes_open_connections() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = with_users(
        &dir,
        &[("aclFile", &put(&dir, "acl", "aclMode=report")), ("allowPlainPasswords", "true")],
    );
    let (port, expelled) = (fixture.gateway.mqtt, ("DISCONNECT", 0x87));
    let (mut anonymous, mut impostor) = (fixture.client(), Client::connect(port, user("writer", "wrong")));
    anonymous.publish(message("t", "served while reporting"));
    put(&dir, "acl", "aclMode=enforce");
    assert_eq!([anonymous.response(), impostor.response()], [expelled; 2]);

    for connect in
        [connect_packet(|_| {}), connect_packet(user("writer", "")), connect_packet(user("nobody", PASSWORD))]
    {
        assert_eq!(Client::open(port).request(connect), ("CONNACK", 0x86));
    }
    let with_will = Connect { last_will: Some(will("t")), ..connect_packet(user("reader", PASSWORD)) };
    assert_eq!(Client::open(port).request(with_will), ("CONNACK", 0x87));

    // Both use the same client id. Sessions of different users do not take each other over.
    let [mut writer, mut reader] =
        ["writer", "reader"].map(|name| Client::connect(port, user(name, PASSWORD)));
    assert_eq!([writer.subscribe("t", 1), reader.subscribe("t", 1)], [0x87, 1]);
    assert_eq!(reader.request(message("t", "forbidden")), ("PUBACK", 0x87));
    writer.publish(message("t", "allowed"));
    assert_eq!(reader.line(), "t allowed");

    fixture.gantry("access revoke reader Topic:t");
    assert_eq!([reader.response(), writer.request(Packet::Pingreq)], [expelled, ("PINGRESP", 0)]);
    fixture.gantry("access delete writer");
    assert_eq!(writer.response(), expelled);
}
