//! Checks that every example manifest starts, serves and stops cleanly, without logging warnings or errors.

use std::path::Path;
use std::process::Command;

use testkit::segments::with_small_segments;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command;
use tests::connection::Connection;
use tests::ledger::Ledger;

#[test]
fn every_example_manifest_becomes_a_cluster_that_serves_and_stops_cleanly() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy");
    let mut files: Vec<_> =
        std::fs::read_dir(dir).expect("deploy").map(|entry| entry.expect("deploy").path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "yaml"));
    // It requires TLS, and has its own test.
    files.retain(|file| !file.ends_with("production.yaml"));
    files.sort();
    assert!(files.len() >= 4, "only {files:?}");
    for file in files {
        let example = std::fs::read_to_string(&file).expect("an example");
        let mut cluster = Cluster::from_manifest(&with_small_segments(&example));
        let mut talk = Connection::connect(&cluster.broker(0)).expect("the broker serves");
        // A topic that every broker has, whether or not topics are created by sends.
        let topic = "BenchmarkTest";
        let ledger = Ledger::default();
        assert!(
            ledger.send(&mut talk, topic, 0, 100).expect("the broker answers"),
            "{file:?}: {:?}",
            ledger.take_rejected()
        );
        assert_eq!(ledger.judge(&cluster.broker(0), topic, 1).violations, Vec::<String>::new(), "{file:?}");
        assert!(cluster.stop(), "{file:?} does not stop cleanly:\n{}", cluster.printed().join("\n"));
        assert_eq!(cluster.logged_warnings(), Vec::<String>::new(), "{file:?}");
    }
}

#[test]
fn production_example_serves_only_users_with_tls_and_stops_cleanly() {
    let secret = tempfile::tempdir().expect("a temporary directory");
    for (key, value) in [("username", "admin"), ("password", "correct-horse")] {
        std::fs::write(secret.path().join(key), value).expect("the test directory is writable");
    }
    let arguments = [format!("--secret=orders-admin={}", secret.path().display())];
    let manifest = with_small_segments(include_str!("../../../deploy/production.yaml"));
    let mut cluster = Cluster::with_arguments(&manifest, &arguments);
    until("the cluster to be ready", || {
        cluster.printed().into_iter().find(|line| line.contains("Cluster orders is ready"))
    });
    let (name_server, ca) = (cluster.name_server(0), cluster.data().join("orders-access/ca.crt"));
    let login = [
        ("GANTRY_CA", ca.to_str().expect("UTF-8")),
        ("GANTRY_USER", "admin"),
        ("GANTRY_SECRET", "correct-horse"),
    ];
    let gantry = |verb: &str, variables: &[(&str, &str)]| {
        let mut gantry = Command::new(command::gantry());
        gantry.args([verb, "BenchmarkTest", "-n", &name_server]).envs(variables.iter().copied());
        gantry.env("XDG_CONFIG_HOME", secret.path()).output().expect("gantry starts")
    };
    let sent = gantry("produce", &login);
    assert!(sent.status.success(), "{sent:?}");
    assert_eq!(String::from_utf8_lossy(&gantry("consume", &login).stdout).lines().count(), 1);
    for (variables, remedy) in [(&login[..1], "--user"), (&login[1..], "--ca")] {
        // Like a command on another machine, it does not find the credentials through the control socket.
        let elsewhere = [("TMPDIR", secret.path().to_str().expect("UTF-8"))];
        let output = gantry("produce", &[variables, &elsewhere].concat());
        assert!(
            !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(remedy),
            "{output:?}"
        );
    }
    assert!(cluster.stop(), "{}", cluster.printed().join("\n"));
    let mut warnings = cluster.logged_warnings();
    // The client without TLS causes this one.
    warnings
        .retain(|line| !(line.starts_with("orders-namesrv-0") && line.contains("this port requires TLS")));
    // On a busy machine, a member or a status query can time out in the middle of its handshake. Its kernel resets the
    // connection if data is unread. A rejected certificate has another message.
    for cause in ["closed by the peer", "Connection reset by peer", "Broken pipe"] {
        warnings.retain(|line| !line.contains(&format!("the handshake failed: {cause}")));
    }
    assert_eq!(warnings, Vec::<String>::new());
}
