//! Tests of the archive under `gantry up`: a lost cluster and its way back, a switchover, and a copy.

mod sites;

mod scaling;

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use planner::Timestamp;
use rustix::process::kill_process;

use super::*;
use crate::fixture::wait_for_exit;

const KEY: &str = "0123456789abcdef0123456789abcdef";
/// Consumer offsets reach the log a little later than their commit.
const OFFSETS_MARGIN_MS: i64 = 2_000;

/// Returns a manifest with these fields in its spec.
fn manifest_with(groups: u32, fields: &str) -> String {
    let config = ", config: { mappedFileSizeCommitLog: 8MiB, offsetReplicationInterval: \"100\" }";
    manifest(groups, 1, config).replace("spec: { ", &format!("spec: {{ {fields}, "))
}

impl ClusterDir {
    fn beside_manifest(&self, name: &str) -> PathBuf {
        self.file().with_file_name(name)
    }

    /// Creates a cluster whose `file://./backup` is the directory `shared`.
    fn sharing(shared: &Path, text: &str) -> ClusterDir {
        let place = ClusterDir::new(text);
        symlink(shared, place.beside_manifest("backup")).unwrap();
        place
    }

    fn set_key(&self, key: &str) {
        fs::create_dir_all(self.beside_manifest("key")).unwrap();
        fs::write(self.beside_manifest("keys.new"), key).unwrap();
        fs::rename(self.beside_manifest("keys.new"), self.beside_manifest("key/keys")).unwrap();
    }

    fn up_with_key(&self) -> Up {
        let mut command = self.command();
        command.arg("--secret").arg(format!("key={}", self.beside_manifest("key").display()));
        Up::start(command)
    }

    /// Runs a command, and returns whether it succeeded, its lines of JSON and its standard error.
    fn json(&self, arguments: &[&str]) -> (bool, Vec<Value>, String) {
        let output =
            gantry().args(arguments).args(["-o", "json", "-n", &self.name_server()]).output().unwrap();
        let lines =
            serde_json::Deserializer::from_slice(&output.stdout).into_iter().map(Result::unwrap).collect();
        (output.status.success(), lines, outcome(output).1)
    }

    fn create_topics(&self) {
        for topic in ["orders", "ticks"] {
            assert_eq!(
                self.gantry(&["topic", "create", topic, "--queues", "2", "--ordered=false"]).0,
                Some(0)
            );
        }
    }

    /// Waits until every broker group is restorable to this time. An idle one would take a minute.
    fn wait_until_archived(&self, time_ms: i64) {
        until("the archive to catch up", || {
            self.gantry(&["produce", "ticks", "--body", "tick", "--count", "4"]);
            let restorable_to =
                |row: &Value| row["archive"]["restorableTo"].as_str()?.parse::<Timestamp>().ok();
            let rows = self.json(&["status"]).1;
            !rows.is_empty()
                && rows.iter().all(|row| restorable_to(row).is_some_and(|to| to.as_millisecond() > time_ms))
        });
    }

    /// Returns the bodies of all messages in `orders`.
    fn stored(&self) -> BTreeSet<String> {
        let (succeeded, messages, errors) = self.json(&["consume", "orders"]);
        assert!(succeeded, "{errors}");
        messages.iter().map(|message| message["body"].as_str().unwrap().to_owned()).collect()
    }

    fn owner(&self) -> Value {
        let state: Value =
            serde_json::from_slice(&fs::read(self.data().join("dev-cluster.json")).unwrap()).unwrap();
        state["status"]["archive"]["owner"].clone()
    }
}

impl Up {
    fn archive_event(&mut self, reason: &str) -> Value {
        std::iter::repeat_with(|| self.event("archive")).find(|event| event["reason"] == reason).unwrap()
    }

    /// Kills the runner and the members whose `ready` events are given, so that none can archive the end of its log.
    fn kill_all(self, events: &[Value]) {
        kill_process(self.pid(), Signal::STOP).unwrap();
        let members = Vec::from_iter(events.iter().filter_map(|event| event["pid"].as_u64()).map(pid));
        members.iter().for_each(|member| kill_process(*member, Signal::KILL).unwrap());
        self.stop(Signal::KILL);
        members.into_iter().for_each(wait_for_exit);
    }
}

fn now_ms() -> i64 {
    Timestamp::now().as_millisecond()
}

#[test]
fn killed_cluster_is_replaced_by_a_promoted_standby_and_then_rejoins() {
    let shared = tempfile::tempdir().unwrap();
    let archive =
        "archive: { url: 'file://./backup', interval: 1s, encryption: { secretRef: { name: key } } }";
    let [old, new] = [(); 2].map(|()| ClusterDir::sharing(shared.path(), &manifest_with(2, archive)));
    let (status, error) = old.run_to_exit();
    assert!(status == Some(4) && error.contains("spec.archive: there is no Secret key; --secret"), "{error}");
    old.set_key(KEY);
    let mut up = old.up_with_key();
    let events = up.events_until("cluster_ready");
    assert_eq!(events.last().unwrap()["archive"]["role"], "Primary");
    old.create_topics();
    old.produce("a", 20);
    assert_eq!(old.read(20).len(), 20);
    old.produce("b", 20);
    old.wait_until_archived(now_ms() + OFFSETS_MARGIN_MS);

    // Sends continue while the storage is unreachable.
    fs::write(old.beside_manifest("file"), "").unwrap();
    fs::rename(old.beside_manifest("file"), old.beside_manifest("backup")).unwrap();
    old.produce("lost", 4);
    up.archive_event("ArchiveBehind");
    up.kill_all(&events);

    new.set_key(&KEY.replace('0', "x"));
    let mut up = new.up_with_key();
    up.archive_event("ArchiveKeyMissing");
    let (status, error) = new.gantry(&["promote", "--force", "--yes"]);
    assert!(status == Some(1) && error.contains("ArchiveKeyMissing: "), "{error}");
    new.set_key(KEY);
    assert_eq!(up.event("cluster_ready")["archive"]["role"], "Standby");
    let (is_healthy, rows, errors) = new.json(&["status"]);
    assert!(is_healthy, "{errors}");
    assert_eq!(Vec::from_iter(rows.iter().map(|row| &row["role"])), ["standby"; 2]);
    for (arguments, expected) in [
        (&["promote"][..], "\nif the primary runs, switch over without loss"),
        (&["promote", "--force"], "dev-broker-1: the archive is complete at least up to 2"),
    ] {
        let (status, error) = new.gantry(arguments);
        assert!(status == Some(1) && error.contains(expected), "{error}");
    }
    let (succeeded, promoted, errors) = new.json(&["promote", "--force", "--yes"]);
    assert!(succeeded, "{errors}");
    assert_eq!((&promoted[0]["role"], &promoted[0]["changed"]), (&json!("Primary"), &json!(true)));
    assert_eq!(new.stored(), bodies("a", 20).chain(bodies("b", 20)).collect());
    assert_eq!(new.read(20), bodies("b", 20).collect());
    new.produce("c", 4);

    let owner = new.owner();
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
    let mut up = new.up_with_key();
    assert_eq!(up.event("cluster_ready")["archive"]["role"], "Primary");
    assert_eq!(new.owner(), owner);
    assert_ne!(old.owner(), owner);

    fs::remove_file(old.beside_manifest("backup")).unwrap();
    symlink(shared.path(), old.beside_manifest("backup")).unwrap();
    let mut displaced = old.up_with_key();
    assert_eq!(displaced.event("cluster_ready")["archive"]["role"], "Standby");
    assert_eq!(old.gantry(&["status"]).0, Some(6));
    let (succeeded, rejoined, errors) = old.json(&["rejoin", "--yes"]);
    assert!(succeeded, "{errors}");
    assert_eq!(
        Vec::from_iter(rejoined[0]["groups"].as_array().unwrap().iter().map(|group| &group["reason"])),
        ["Diverged"; 2]
    );
    assert_eq!(old.gantry(&["status"]).0, Some(0));
    for up in [displaced, up] {
        assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
    }
}

#[test]
fn switchover_demotes_the_primary_and_clients_of_both_sites_find_the_other() {
    let shared = tempfile::tempdir().unwrap();
    let text = |site: &str, primary: &str| {
        manifest_with(
            1,
            &format!("archive: {{ url: 'file://./backup', interval: 1s, site: {site}, primary: {primary} }}"),
        )
    };
    let [a, b] = ["a", "b"].map(|site| ClusterDir::sharing(shared.path(), &text(site, "a")));
    let mut up_a = Up::start(a.command());
    up_a.event("cluster_ready");
    a.create_topics();
    let mut up_b = Up::start(b.command());
    assert_eq!(up_b.event("cluster_ready")["archive"]["role"], "Standby");
    let (status, error) = b.gantry(&["promote", "--force", "--yes"]);
    assert!(status == Some(1) && error.contains("spec.archive.primary is a, but this is site b"), "{error}");
    let produce = |body: &str, first: &ClusterDir, second: &ClusterDir| {
        let both = format!("{};{}", first.name_server(), second.name_server());
        a.gantry(&["produce", "orders", "--body", body, "-n", &both]).0 == Some(0)
    };
    assert!(produce("before", &b, &a));

    a.edit(&text("a", "b"));
    b.edit(&text("b", "b"));
    let events = up_a.events_until("restarted");
    assert_eq!((of_member(&events, "demoted"), of_member(&events, "died")), (vec!["dev-broker-0-0"], vec![]));
    until("site b to accept messages", || produce("after", &a, &b));
    assert_eq!(b.stored(), BTreeSet::from(["after", "before"].map(String::from)));
    for up in [up_a, up_b] {
        assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
    }
}

#[test]
fn copy_has_the_messages_up_to_its_restore_time() {
    let original = ClusterDir::new(&manifest_with(2, "archive: { interval: 1s }"));
    let mut up = Up::start(original.command());
    let url = up.event("cluster_ready")["archive"]["url"].as_str().unwrap().to_owned();
    assert_eq!(url, format!("file://{}", original.data().canonicalize().unwrap().join("archive").display()));
    original.create_topics();
    original.wait_until_archived(now_ms());
    original.produce("a", 8);
    let time = Timestamp::from_millisecond(now_ms()).unwrap();
    until("the clock to advance", || now_ms() > time.as_millisecond());
    original.produce("b", 8);
    original.wait_until_archived(now_ms());
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));

    let restore =
        |time: &str| manifest_with(2, &format!("restore: {{ from: {{ url: '{url}' }}, time: '{time}' }}"));
    let copy = ClusterDir::new(&restore("2001-01-01T00:00:00Z"));
    let mut up = Up::start(copy.command());
    up.archive_event("NotRestorable");
    copy.edit(&restore(&time.to_string()));
    up.event("cluster_ready");
    assert_eq!(copy.stored(), bodies("a", 8).collect());
    copy.produce("c", 4);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}
