//! Tests MQTT with TLS, passwords and ACLs, including ACL changes while connections are open.

use std::fs;
use std::process::Command;

use mqtt_proto::v5::{Connect, Packet};
use tempfile::TempDir;
use tests::cluster::Cluster;
use tests::options::Options;
use tls::testing::Authority;

use crate::mqtt::client::{Client, hello, message, will};
use crate::mqtt::rig::Rig;

const PASSWORD: &str = "a-long-s3cr3t";

/// Replaces a file in one step, and returns its path.
fn put(folder: &TempDir, name: &str, text: &str) -> String {
    let (next, path) = (folder.path().join("next"), folder.path().join(name));
    fs::write(&next, text).and_then(|()| fs::rename(next, &path)).unwrap();
    path.display().to_string()
}

/// `writer` may publish to `t`, and `reader` may subscribe.
fn with_users(folder: &TempDir, settings: &[(&str, &str)]) -> Rig {
    let cluster = Cluster::start("mqtt", &Options::default());
    let inner = cluster.data().join("mqtt-access/inner-users");
    let rig = Rig::beside(cluster, &[settings, &[("innerUserFile", inner.to_str().unwrap())]].concat());
    for (user, action) in [("writer", "Pub"), ("reader", "Sub")] {
        rig.gantry(&format!("access create {user} --password-file {}", put(folder, "password", PASSWORD)));
        rig.gantry(&format!("access allow {user} Topic:t {action}"));
    }
    rig
}

fn user(name: &'static str, password: &'static str) -> impl Fn(&mut Connect) {
    move |c| (c.username, c.password, c.client_id) = (Some(name.into()), Some(password.into()), "same".into())
}

#[test]
fn passwords_are_accepted_over_tls_only() {
    let (folder, authority) = (tempfile::tempdir().unwrap(), Authority::new("mqtt"));
    let (issued, ca) = (authority.issue(&["127.0.0.1"]), put(&folder, "ca", &authority.pem()));
    let rig = with_users(
        &folder,
        &[
            ("aclMode", "enforce"),
            ("tls.server.mode", "permissive"),
            ("tls.server.certPath", &put(&folder, "certificate", &issued.certificate)),
            ("tls.server.keyPath", &put(&folder, "key", &issued.key)),
        ],
    );
    let (plain, tls) =
        (format!("-p {}", rig.gateway.mqtt), format!("-p {} --cafile {ca}", rig.gateway.mqtt_tls));
    let payload = put(&folder, "payload", &"x".repeat(1 << 20));
    for (way, password, code) in [(&tls, PASSWORD, 0), (&tls, "wrong", 4), (&plain, PASSWORD, 5)] {
        let line =
            format!("120 mosquitto_pub -h 127.0.0.1 {way} -u writer -P {password} -q 1 -t t -f {payload}");
        let output = Command::new("timeout").args(line.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    }
    assert_eq!(rig.metric("messages_total", "\"in\""), 1.0);
    assert_eq!(Client::open(rig.gateway.mqtt_tls).ask(hello(|_| {})), ("closed", 0));
    assert!(!rig.gateway.log().contains(PASSWORD));
}

#[test]
fn rights_are_checked_and_their_loss_ends_open_connections() {
    let folder = tempfile::tempdir().unwrap();
    let rig = with_users(
        &folder,
        &[("aclFile", &put(&folder, "acl", "aclMode=report")), ("allowPlainPasswords", "true")],
    );
    let (port, expelled) = (rig.gateway.mqtt, ("DISCONNECT", 0x87));
    let (mut anonymous, mut impostor) = (rig.client(), Client::connect(port, user("writer", "wrong")));
    anonymous.publish(message("t", "served while reporting"));
    put(&folder, "acl", "aclMode=enforce");
    assert_eq!([anonymous.answer(), impostor.answer()], [expelled; 2]);

    for connect in [hello(|_| {}), hello(user("writer", "")), hello(user("nobody", PASSWORD))] {
        assert_eq!(Client::open(port).ask(connect), ("CONNACK", 0x86));
    }
    let with_will = Connect { last_will: Some(will("t")), ..hello(user("reader", PASSWORD)) };
    assert_eq!(Client::open(port).ask(with_will), ("CONNACK", 0x87));

    // Both use the same client id. Sessions of different users do not take each other over.
    let [mut writer, mut reader] =
        ["writer", "reader"].map(|name| Client::connect(port, user(name, PASSWORD)));
    assert_eq!([writer.subscribe("t", 1), reader.subscribe("t", 1)], [0x87, 1]);
    assert_eq!(reader.ask(message("t", "forbidden")), ("PUBACK", 0x87));
    writer.publish(message("t", "allowed"));
    assert_eq!(reader.line(), "t allowed");

    rig.gantry("access revoke reader Topic:t");
    assert_eq!([reader.answer(), writer.ask(Packet::Pingreq)], [expelled, ("PINGRESP", 0)]);
    rig.gantry("access delete writer");
    assert_eq!(writer.answer(), expelled);
}
