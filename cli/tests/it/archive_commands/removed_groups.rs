//! Long retention, topic restores and stranded messages on a cluster that scales from one broker group to two and back.

use archive::Location;
use protocol::message::{self, NewRecord};
use serde_json::json;

use super::*;

fn manifest(groups: u32, retained: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, nameServers: {{ replicas: 1 }}, archive: {{ interval: 1s, retention: 365d }}, \
         brokers: {{ groups: {groups}, replicasPerGroup: 1, replication: {{ mode: Async }}, storage: {{ size: 1Gi }}, \
         config: {{ mappedFileSizeCommitLog: 16MiB, writeGraceMillis: \"0\" }}, scaleOut: {{ readOnlyTime: 1s }}, \
         scaleIn: {{ minDrainTime: 1s, idleGroups: Drop, ignoreIdleGroupsAfter: 1s, retainedMessages: {retained} }} }} }}\n",
        env!("CARGO_PKG_VERSION")
    )
}

impl Place {
    /// Returns the bodies without their padding.
    fn bodies(&self, selection: &str) -> Vec<String> {
        self.ok(&format!("consume {selection} -o raw")).lines().map(|body| body.replace('.', "")).collect()
    }

    /// Saves a stranded log with one message for each topic, whose body is the broker name.
    fn strand(&self, group: &str, topics: &[&str]) {
        let mut log = Vec::new();
        for topic in topics {
            let at = log.len();
            let properties = format!("UNIQ_KEY\u{1}{group}-{topic}\u{2}");
            NewRecord { properties: &properties, ..NewRecord::of(topic, 0, group.as_bytes()) }
                .encode(&mut log);
            message::assign(&mut log[at..], 0, at as i64, client::now_ms());
        }

        let url = manifest::archive_url::of_directory(&self.path("data/archive"));
        let group = Location { url, ..Location::default() }.open().unwrap().group(group);
        let name = format!("stranded/{:020}-{:016x}", 0, client::now_ms());
        tokio::runtime::Runtime::new()
            .unwrap()
            .block_on(group.put(&name, group.encode(&name, &log)))
            .unwrap();
    }
}

#[test]
fn messages_of_a_removed_group_need_an_approval_and_stay_restorable() {
    let place = Place(ClusterDir::new(&manifest(1, "Block")));
    let mut up = Up::start(place.0.command());
    up.event("cluster_ready");
    until("the first snapshot", || {
        let (status, out, _) = place.run("archive status -o json");
        status == Some(0) && !out.contains("\"restorableToMs\":null")
    });
    place.ok("topic create plain --queues 1 --ordered=false");
    place.ok("produce plain --body early");
    let before_scale_out = client::now_ms();

    place.0.edit(&manifest(2, "Block"));
    up.event("as_wanted");
    until("the new broker group", || {
        place.run("produce plain --body late --queue 0 --broker dev-broker-1").0 == Some(0)
    });
    place.ok(&format!("restore topic plain --time {before_scale_out} --as early"));
    assert_eq!(place.bodies("early"), ["early"]);

    place.ok("topic create keyed --queues 2 --ordered");
    let padding = ".".repeat(20_000);
    for (word, group) in [("a", 1), ("b", 0), ("c", 1)] {
        place.ok(&format!(
            "produce keyed --count 3 --body {word}{{n}}{padding} --queue 1 --broker dev-broker-{group}"
        ));
    }
    let before_scale_in = client::now_ms();
    place.ok("topic delete keyed --yes");
    place.strand("dev-broker-1", &["plain"]);
    place.ok("restore topic plain --stranded");

    place.0.edit(&manifest(1, "Block"));
    let blocked =
        std::iter::repeat_with(|| up.event("waiting")).find(|it| it["reason"] == "RetainedMessages").unwrap();
    assert!(blocked["text"].as_str().unwrap().contains("long retention (plain)"), "{blocked}");
    assert_eq!(place.bodies("plain").len(), 3);
    place.0.edit(&manifest(1, "Drop"));
    assert_eq!(up.event("stopped")["member"], "dev-broker-1-0");
    up.event("as_wanted");

    place.strand("dev-broker-0", &["plain", "unknown"]);
    place.strand("dev-broker-1", &["early"]);
    restores_topics(&place, before_scale_in);
    sends_stranded_messages(&place);

    fs::remove_dir_all(place.path("data/archive/dev-broker-1/snapshots")).unwrap();
    let restore = format!("restore topic plain --time {before_scale_in} --as partial");
    place.fails(&restore, "nothing was changed");
    place.fails(&format!("{restore} --allow-missing-groups"), "no message was restored from dev-broker-1");
    assert_eq!(place.bodies("partial"), ["early"]);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

fn restores_topics(place: &Place, time: i64) {
    let restore = format!("restore topic plain --time {time} --as both");
    assert_eq!(place.column(&restore, "removedGroups"), [json!(["dev-broker-1"])]);
    assert_eq!(place.bodies("both"), ["early", "late"]);

    place.ok("restore topic keyed");
    assert_eq!(place.bodies("keyed --queue 1"), ["a1", "a2", "a3", "b1", "b2", "b3", "c1", "c2", "c3"]);
    let described = place.ok("topic describe keyed -o json");
    assert!(described.contains("dev-broker-0:2;dev-broker-0:2"), "{described}");
}

fn sends_stranded_messages(place: &Place) {
    let explained = || place.run("explain").1;
    until("the condition", || explained().contains("dev-broker-1; to send them"));
    // Without receipts, only the log of the removed broker group shows what it has sent.
    fs::remove_dir_all(place.path("data/archive/dev-broker-1/resent")).unwrap();
    let listed = place.column("restore --stranded --list", "topics");
    assert_eq!(
        [&listed[0]["plain"]["unsent"], &listed[1]["early"]["unsent"], &listed[1]["plain"]["duplicates"]],
        [1; 3]
    );
    assert_eq!(place.run("restore --list topic plain --stranded").0, Some(2));
    assert_eq!(place.bodies("plain"), ["early"]);

    for _ in 0..2 {
        place.fails("restore --stranded", "dev-broker-0: 1 message of topic unknown not sent");
        assert_eq!(place.bodies("plain"), ["early", "dev-broker-0"]);
        assert_eq!(place.bodies("early"), ["early", "dev-broker-1"]);
    }

    place.fails("restore --stranded --discard", "permanently deletes 1 stranded message,");
    place.ok("restore --stranded --discard --yes");
    assert_eq!(place.ok("restore --stranded"), "nothing is stranded\n");
    until("the condition to end", || !explained().contains("StrandedMessages"));
}

#[test]
fn plan_says_that_long_retention_blocks_a_scale_in_or_ends() {
    let on_s3 =
        |groups, retained| manifest(groups, retained).replace("interval:", "url: s3://backups/a, interval:");
    let place = Place(ClusterDir::new(&on_s3(2, "Block")));

    for (retained, expected) in
        [("Block", "wait until they expire"), ("Drop", "their long retention ends at once")]
    {
        fs::write(place.path("new.yaml"), testkit::light::manifest(&on_s3(1, retained))).unwrap();
        let (_, out, err) = place.run("plan new.yaml --from cluster.yaml -o json");
        assert!(out.contains(expected), "{out}{err}");
        assert_eq!(out.contains("is being removed"), retained == "Drop", "{out}");
    }
}
