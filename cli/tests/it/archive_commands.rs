//! Tests of `gantry archive`, `gantry restore` and `gantry store restore`, on one cluster with an encrypted archive.

mod gaps;
mod removed_groups;

use std::fs;
use std::path::{Path, PathBuf};

use rustix::process::Signal;
use serde_json::Value;
use testkit::wait::until;

use crate::fixture::{ClusterDir, Up, gantry};

const KEY: &str = "--key-file key/keys";

struct Place(ClusterDir);

impl Place {
    fn path(&self, name: &str) -> PathBuf {
        self.0.file().with_file_name(name)
    }

    fn run(&self, line: &str) -> (Option<i32>, String, String) {
        let mut command = gantry();
        command.args(line.split(' ')).env("NAMESRV_ADDR", self.0.name_server()).current_dir(self.path(""));
        let (output, text) = (command.output().unwrap(), |bytes| String::from_utf8(bytes).unwrap());
        (output.status.code(), text(output.stdout), text(output.stderr))
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        let (status, out, err) = self.run(line);
        assert_eq!(status, Some(0), "{line}: {out}{err}");
        out
    }

    /// Returns a field of each broker group.
    #[track_caller]
    fn column(&self, line: &str, field: &str) -> Vec<Value> {
        let result: Value = serde_json::from_str(&self.ok(&format!("{line} -o json"))).unwrap();
        result["groups"].as_array().unwrap().iter().map(|group| group[field].clone()).collect()
    }

    #[track_caller]
    fn fails(&self, line: &str, expected: &str) {
        let (status, out, err) = self.run(line);
        assert!(status == Some(1) && err.contains(expected), "{line}: {status:?}: {out}{err}");
    }

    /// Returns the sorted IDs of a topic's messages, with their queues and bodies.
    fn messages(&self, topic: &str) -> Vec<String> {
        let describe = |line: &str| {
            let message: Value = serde_json::from_str(line).unwrap();
            let fields = ["id", "broker", "queue", "born_ms", "body"].map(|field| message[field].clone());
            assert!(!fields.contains(&Value::Null), "{line}");
            format!("{fields:?}")
        };
        let mut messages = Vec::from_iter(self.ok(&format!("consume {topic} -o json")).lines().map(describe));
        messages.sort();
        messages
    }
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let below = |path: PathBuf| if path.is_dir() { files(&path) } else { vec![path] };
    let mut all = Vec::from_iter(fs::read_dir(dir).unwrap().flat_map(|entry| below(entry.unwrap().path())));
    all.sort();
    all
}

#[test]
fn archive_is_shown_restored_verified_and_deleted() {
    let place = Place(ClusterDir::new(&format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, nameServers: {{ replicas: 1 }}, \
         archive: {{ interval: 1s, encryption: {{ secretRef: {{ name: key }} }} }}, \
         brokers: {{ groups: 2, replicasPerGroup: 1, replication: {{ mode: Async }}, storage: {{ size: 1Gi }}, \
         config: {{ mappedFileSizeCommitLog: 16MiB }} }} }}\n",
        env!("CARGO_PKG_VERSION")
    )));
    fs::create_dir(place.path("key")).unwrap();
    fs::write(place.path("key/keys"), "a".repeat(32)).unwrap();
    fs::write(place.path("wrong"), "b".repeat(32)).unwrap();
    let mut command = place.0.command();
    command.arg("--secret").arg(format!("key={}", place.path("key").display()));
    let mut up = Up::start(command);
    up.event("cluster_ready");
    until("the first snapshots", || {
        let (status, out, _) = place.run("archive status -o json");
        status == Some(0) && !out.contains("\"restorableToMs\":null")
    });
    let time = restores_a_topic(&place);
    let owners = place.column("archive status", "owner");
    assert!(owners.len() == 2 && owners[0].is_string(), "{owners:?}");
    assert_eq!(place.column("archive status data/archive", "owner"), owners);
    assert_eq!(
        place.column(&format!("archive verify data/archive --deep {KEY}"), "problems"),
        [[""; 0]; 2].map(Value::from)
    );
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));

    let group = place.column("archive status data/archive", "name")[0].as_str().unwrap().to_owned();
    restores_a_store(&place, &group, time);
    reports_damage(&place, &group);
    names_the_time_before_a_missing_chunk(&place, &group);
    deletes(&place, &group);
}

/// Returns a time at which the topic had its first 16 messages.
fn restores_a_topic(place: &Place) -> i64 {
    place.ok("topic create orders --queues 2");
    place.ok("produce orders --count 16 --key first");
    let (first, time) = (place.messages("orders"), client::now_ms());
    place.ok("produce orders --count 8 --key second");
    let all = place.messages("orders");
    place.fails("restore topic orders --time 1s", "topic orders exists, and nothing was changed");
    place.fails("restore topic orders --as copy", "the archive has no deletion of topic orders");
    place.fails("restore topic orders --as copy --time 2020-01-01", "choose a time from");
    place.fails("restore topic odrers --time now", "topic odrers did not exist at");
    place.fails("restore topic orders --stranded", "there are no stranded messages of topic orders");
    place.ok("topic delete orders");
    assert_eq!(place.column("restore topic orders", "messages"), [12, 12]);
    assert_eq!(place.messages("orders"), all);
    place.ok("produce orders --body more");
    assert!(place.ok(&format!("restore topic orders --as copy --time {time}")).contains("restored"));
    assert_eq!(place.messages("copy"), first);
    time
}

fn restores_a_store(place: &Place, group: &str, time: i64) {
    let restore = format!("store restore data/archive {group} restored");
    place.fails(&restore, "is encrypted, and no key is configured");
    place.fails(&format!("{restore} --key-file wrong"), "is encrypted with another key");
    place.fails(&format!("{restore} {KEY} --time 2020-01-01"), "choose a time from");
    place.fails(&format!("store restore data/archive x restored {KEY}"), &format!("it has {group}"));
    assert!(!place.path("restored").exists());
    assert!(place.ok(&format!("{restore} {KEY} --time {time}")).contains(&format!("brokerName={group}")));
    place.ok("store check restored");
    assert_eq!(place.ok("store dump restored --topic orders -o json").lines().count(), 8);
    let before = files(&place.path("restored"));
    place.fails(&format!("{restore} {KEY}"), "restored is not empty");
    assert_eq!(files(&place.path("restored")), before);
}

fn reports_damage(place: &Place, group: &str) {
    let (root, verify) = (place.path("data/archive"), format!("archive verify data/archive {KEY}"));
    let deep = format!("{verify} --deep");
    place.fails("archive verify data/archive", "is encrypted, and no key is configured");
    place.fails("archive status data/archive --key-file wrong", "is encrypted with another key");
    place.fails("archive verify key", "there is no archive at file://");
    for (number, directory) in ["chunks", "snapshots", "journal"].into_iter().enumerate() {
        let all = files(&root.join(group).join(directory));
        let object = if directory == "snapshots" { all.last().unwrap() } else { &all[1] };
        let (name, intact) =
            (object.strip_prefix(&root).unwrap().to_str().unwrap(), fs::read(object).unwrap());
        let mut damaged = intact.clone();
        damaged[intact.len() / 2] ^= 1;
        fs::write(object, &damaged).unwrap();
        place.fails(&deep, name);
        let restore = format!("store restore data/archive {group} broken-{number} {KEY}");
        if directory == "journal" {
            // The next entry has a copy, so only the loss of both stops a restore.
            fs::rename(&all[2], place.path("entry")).unwrap();
            place.fails(&restore, name);
            fs::rename(place.path("entry"), &all[2]).unwrap();
            place.ok(&restore);
        } else {
            place.fails(&restore, name);
        }
        assert_eq!(fs::read(object).unwrap(), damaged);
        fs::remove_file(object).unwrap();
        place.fails(&verify, &format!("{name} is missing"));
        fs::write(object, intact).unwrap();
    }
    place.ok(&deep);
}

fn names_the_time_before_a_missing_chunk(place: &Place, group: &str) {
    let status = place.ok(&format!("archive status data/archive {KEY}"));
    assert!(status.contains("(number 1 in the key file) is in use by"), "{status}");

    let newest = files(&place.path("data/archive").join(group).join("chunks")).pop().unwrap();
    fs::remove_file(newest).unwrap();
    place.fails("archive status data/archive", "a restore works from");
    let [shown, verified] = ["status", "verify"].map(|command| {
        let (_, out, _) = place.run(&format!("archive {command} data/archive {KEY} -o json"));
        serde_json::from_str::<Value>(&out).unwrap()["groups"][0]["restorableToMs"].as_i64().unwrap()
    });
    assert_eq!(shown, verified);

    let restore = format!("store restore data/archive {group} before-the-loss {KEY}");
    place.ok(&format!("{restore} --time {shown}"));
    fs::remove_dir_all(place.path("before-the-loss")).unwrap();
    place.fails(&format!("{restore} --time {}", shown + 1), "is missing");
}

fn deletes(place: &Place, group: &str) {
    let root = place.path("data/archive");
    let notes = root.join(group).join("chunks/notes.txt");
    fs::write(&notes, "mine").unwrap();
    let before = files(&root);
    place.fails("archive delete data/archive --yes", "a cluster may still use it");
    place.fails("archive delete data/archive --force", "confirm with --yes");
    assert_eq!(files(&root), before);
    place.ok(&format!("archive delete data/archive --group {group} --force --yes"));
    assert_eq!(files(&root.join(group)), std::slice::from_ref(&notes));
    assert_eq!(place.column(&format!("archive verify data/archive {KEY}"), "name").len(), 1);
    place.ok("archive delete data/archive --force --yes");
    assert_eq!(files(&root), [notes]);
}
