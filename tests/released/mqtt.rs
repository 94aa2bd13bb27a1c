//! MQTT sessions, wills and retained messages that a released version stored, as clients find them.

use std::fs;
use std::path::Path;

use mqtt_proto::QosPid;
use mqtt_proto::v5::{Packet, Pubrel};

use crate::mqtt_client::{Client, at_qos_2, changed, id_of, message, persistent};
use crate::{STATES, start};

/// The stored will has a delay of one hour.
const AFTER_THE_DELAY_S: i64 = 7200;

#[test]
fn sessions_that_a_released_version_stored_continue() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/0.2.0-mqtt");
    let clock_s: i64 = fs::read_to_string(dir.join("clock")).unwrap().trim().parse().unwrap();
    for state in STATES {
        let (mut cluster, _) = start(&dir, state, clock_s + AFTER_THE_DELAY_S);
        let resume = |client_id| {
            let (client, is_resumed) = Client::resume(1883 + cluster.port_offset(), persistent(client_id));
            assert!(is_resumed, "{state}: {client_id}");
            client
        };

        // The message with packet identifier 7 is stored, but not released.
        let mut sender = resume("sender");
        assert_eq!(
            sender.request(changed(at_qos_2(message("in/a", "offline"), 6), |m| m.dup = true)),
            ("PUBREC", 0)
        );
        assert_eq!(sender.request(Pubrel::new_success(id_of(6))), ("PUBCOMP", 0));

        let mut device = resume("device");
        let repeat = device.receive();
        assert_eq!(
            (
                &repeat.payload[..],
                repeat.dup,
                repeat.qos_pid,
                repeat.properties.subscription_id.map(|id| id.value())
            ),
            (&b"in flight"[..], true, QosPid::Level1(id_of(1)), Some(5))
        );
        assert_eq!([device.line(), device.line()], ["in/a offline", "in/sender gone"]);
        if state == "killed" {
            // It was connected, so its will precedes its next connection.
            resume("lamp");
            assert_eq!(device.line(), "in/lamp gone");
        }
        assert_eq!(resume("worker").line(), "jobs/1 shared");

        assert_eq!(device.subscribe("config/#", 1), 1);
        let last = if state == "killed" { "config/b replaced" } else { "config/b second" };
        assert_eq!([device.line(), device.line()], ["config/a first", last]);
        assert_eq!(device.request(Packet::Pingreq), ("PINGRESP", 0));
        drop((sender, device));
        assert!(cluster.stop(), "{}", cluster.printed().join("\n"));
    }
}

#[test]
fn sessions_move_back_once_for_a_truncation_that_a_released_version_stored() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/0.2.0-truncations");
    let clock_s = fs::read_to_string(dir.join("clock")).unwrap().trim().parse().unwrap();
    let (mut cluster, _) = start(&dir, "killed", clock_s);

    // Both had read past the truncation. Only the second has connected since, and has received the first new message.
    let next =
        ["stale", "current"].map(|id| Client::resume(1883 + cluster.port_offset(), persistent(id)).0.line());
    assert_eq!(next, ["Orders first", "Orders second"]);
    assert!(cluster.stop(), "{}", cluster.printed().join("\n"));
}
