//! `gantry migrate check` finds features of a Java cluster that Gantry lacks. Uses the cluster of the main test.

use protocol::codes::RequestCode;
use serde_json::json;
use tests::migration::{Gantry, OldCluster};

use crate::migrate::TIMEOUT;
use testkit::wait::until_within;

const HEARTBEATS: &str = "DefaultHeartBeatSyncerTopic";
/// Each topic, its attributes, and what the check must report.
const TOPICS: [(&str, &str, &str); 5] = [
    ("shuffle", "", "problem: topic shuffle has logical queues (a static topic"),
    ("state", "+cleanup.policy=COMPACTION", "problem: topic state has cleanup.policy=COMPACTION"),
    ("audit", "+reserve.time=720", "problem: topic audit has reserve.time=720"),
    ("batches", "+queue.type=BatchCQ", "problem: topic batches has queue.type=BatchCQ"),
    (HEARTBEATS, "", "note: consumer groups legacy use the remoting port"),
];

pub fn check_names_each_unsupported_feature(old: &OldCluster, gantry: Gantry) {
    for (topic, attributes, _) in TOPICS {
        let fields = [
            ("topic", topic),
            ("attributes", attributes),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", "1"),
            ("writeQueueNums", "1"),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
            ("order", "false"),
        ];
        old.call_masters(RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, "");
        if topic == "shuffle" {
            let mapping = json!({ "topic": topic, "bname": "broker-a", "totalQueues": 1, "epoch": 1 });
            old.call_masters(RequestCode(513), &fields, &mapping.to_string());
        }
    }
    // Apache's proxy publishes these for its consumers.
    for (group, protocol) in [("legacy", "REMOTING"), ("modern", "GRPC_V2")] {
        let heartbeat = json!({ "group": group, "channelData": json!({ "type": protocol }).to_string() });
        let fields = [
            ("a", "proxy"),
            ("b", HEARTBEATS),
            ("c", "TBW102"),
            ("d", "1"),
            ("e", "0"),
            ("f", "0"),
            ("g", "0"),
            ("h", "0"),
            ("i", "WAIT\u{1}false"),
        ];
        old.call_masters(RequestCode::SEND_MESSAGE_V2, &fields, &heartbeat.to_string());
    }
    // A Java broker adds a message to its queue after it responds.
    until_within("the check to report every feature", TIMEOUT, || {
        let output = gantry(&["migrate", "check"]).args(old.options()).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr).into_owned();
        let is_complete = TOPICS.iter().all(|(.., text)| printed.contains(text));
        (is_complete && output.status.code() == Some(1)).then_some(()).ok_or(printed)
    });
    for (topic, ..) in TOPICS {
        old.call_masters(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", topic)], "");
    }
}
