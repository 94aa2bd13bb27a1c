//! Archives that a released version wrote. Besides the usual files, `0.2.0-archive` has:
//!
//! | File | Holds |
//! |---|---|
//! | `plain.tgz`, `encrypted.tgz` | only `data/archive`, of `cluster.yaml` and of `encrypted.yaml` |
//! | `handover.tgz` | the data of a master that was killed after it had logged a handover, and before the journal had it |
//! | `plain.txt`, `encrypted.txt`, `handover.txt` | what a cluster serves from each |
//!
//! Each archive was written by two sites: a switchover to `west`, a forced promotion of `east`, and `gantry rejoin` with
//! three stranded messages. It has a pack, chunks, snapshots and a checkpoint.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use serde_json::Value;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::{gantry, output};
use tests::connection::Connection;

use crate::{data, missing_lines, scheduled};

#[test]
fn a_new_cluster_takes_over_a_released_archive() {
    for (name, manifest) in [("plain", "cluster.yaml"), ("encrypted", "encrypted.yaml")] {
        let cluster = start(manifest, name);
        let run = |line: &str| {
            output(Command::new(gantry()).args(line.split(' ')).args(["-n", &cluster.name_server(0)]))
        };
        run("promote --force --yes");
        assert_content(&cluster, name);

        assert!(!run("consume orders --from earliest").contains("stranded"));
        run("restore topic orders --stranded");
        let messages = run("consume orders --from earliest");
        assert!((1..=3).all(|n| messages.matches(&format!("stranded {n}")).count() == 1), "{messages}");

        let (keys, mut verify) = (cluster.data().join("keys"), Command::new(gantry()));
        verify.args(["archive", "verify", "--deep"]).arg(cluster.data().join("archive"));
        if let Some((_, key)) = fs::read_to_string(directory().join(manifest)).unwrap().split_once("keys: ") {
            fs::write(&keys, key).unwrap();
            verify.arg("--key-file").arg(keys);
        }
        output(&mut verify);
    }
}

/// The manifest names this site as the primary again, so it completes the handover and then takes the archive back.
#[test]
fn a_handover_that_a_released_version_logged_is_completed() {
    let cluster = start("cluster.yaml", "handover");
    let member = cluster.broker_member(0);
    until("the handover", || cluster.log(&member).contains("the archive was handed over to the site west"));
    until("the broker to serve again", || {
        let response = Connection::connect(&cluster.broker(0)).ok()?.call(
            RequestCode::GET_ARCHIVE_STATUS,
            &Fields(&[]),
            b"",
        );
        let status: Value =
            serde_json::from_slice(&response.ok().filter(|it| it.code == ResponseCode::SUCCESS)?.body)
                .ok()?;
        (status["role"] == "Primary" && status["reason"].is_null()).then_some(())
    });
    assert_content(&cluster, "handover");
}

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released/0.2.0-archive")
}

fn start(manifest: &str, name: &str) -> Cluster {
    let read = |file| fs::read_to_string(directory().join(file)).unwrap();
    let clock_s = read("clock").trim().parse().unwrap();
    Cluster::from_archive(&read(manifest), &directory().join(name).with_extension("tgz"), Some(clock_s))
}

fn assert_content(cluster: &Cluster, name: &str) {
    let expected = directory().join(name).with_extension("txt");
    let mut current = scheduled::snapshot(cluster, &fs::read_to_string(&expected).unwrap_or_default());
    current.extend(data::of_masters(cluster));
    assert_eq!(missing_lines(&expected, &current), Vec::<String>::new());
}
