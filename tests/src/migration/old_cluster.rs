//! The Java cluster that is replaced: a name server and two masters with a slave each, run by `tests/compat/reference/cluster`.

use std::path::Path;
use std::process::{Command, Stdio};

use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::TopicRouteData;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use serde_json::json;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::until_within;

use super::TIMEOUT;
use crate::connection::Connection;

/// Settings for the brokers of both clusters: retries and checks of transactions come within seconds.
pub const SETTINGS: [(&str, &str); 5] = [
    ("messageDelayLevel", "2s"),
    ("transactionCheckInterval", "1000"),
    ("transactionTimeOut", "1000"),
    ("transactionCheckMax", "1000"),
    ("maxMessageSize", "5242880"),
];
/// Java's brokers stay small, and shed no load on a busy machine.
const JAVA_SETTINGS: &str = "mappedFileSizeCommitLog=67108864 enableConsumeQueueExt=false messageIndexEnable=false \
    brokerFastFailureEnable=false osPageCacheBusyTimeOutMills=600000 transactionOpBatchInterval=200 reviveQueueNum=1 \
    timerFlushIntervalMs=5000";

/// A running Java cluster. Dropping it stops the processes.
pub struct OldCluster {
    version: String,
    host: String,
    dir: TempDir,
    slot: Slot,
}

impl OldCluster {
    /// Starts version `5.3` or `4.9` at an address of this host.
    pub fn start(version: &str, host: &str) -> OldCluster {
        OldCluster::launch(("two-pairs", 4), version, host, &migration_settings(""))
    }

    /// Starts a single master of version 5.3 instead, with more settings: `key=value key=value`.
    pub fn single(more: &str) -> OldCluster {
        OldCluster::single_at("127.0.0.1", more)
    }

    /// Starts a single master of version 5.3 at the given address of this host.
    pub fn single_at(host: &str, more: &str) -> OldCluster {
        OldCluster::launch(("single-async", 1), "5.3", host, &migration_settings(more))
    }

    /// As [`OldCluster::single`], without the settings for migration tests, such as short retry delays.
    pub fn single_with_only(settings: &str) -> OldCluster {
        OldCluster::launch(("single-async", 1), "5.3", "127.0.0.1", settings)
    }

    fn launch((profile, brokers): (&str, usize), version: &str, host: &str, settings: &str) -> OldCluster {
        let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().expect("a temporary directory");
        let old = OldCluster { version: version.to_owned(), host: host.to_owned(), dir, slot: Slot::take() };
        let mut up = old.script(&["up", profile]);
        up.env("EXTRA", settings).env("SERVER", version).env("ADDRESS", host).env("SMALL", "1");
        up.env("NS_PORT", (9876 + old.slot.offset).to_string())
            .env("BROKER_PORT", (10911 + old.slot.offset).to_string());
        assert!(up.status().is_ok_and(|status| status.success()), "the Java cluster starts");
        until_within("the Java brokers to register", TIMEOUT, || {
            (old.brokers().len() == brokers).then_some(())
        });
        old
    }

    /// Returns the name server's address.
    pub fn name_server(&self) -> String {
        format!("{}:{}", self.host, 9876 + self.slot.offset)
    }

    /// Returns the addresses of all brokers that the name server knows.
    pub fn brokers(&self) -> Vec<String> {
        let body = call(&self.name_server(), RequestCode::GET_BROKER_CLUSTER_INFO, &[], "");
        let groups = ClusterInfo::decode(&body).expect("a list of brokers").broker_addr_table;
        groups.into_values().flat_map(|group| group.broker_addrs.into_values()).collect()
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(super) fn has_pop(&self) -> bool {
        self.version != "4.9"
    }

    pub(super) fn create_topic(&self, topic: &str) {
        let fields = [
            ("topic", topic),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", "2"),
            ("writeQueueNums", "2"),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
            ("order", "false"),
        ];
        self.call_masters(RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, "");
        until_within("a route to both masters", TIMEOUT, || {
            let route = call(&self.name_server(), RequestCode::GET_ROUTEINFO_BY_TOPIC, &fields[..1], "");
            (TopicRouteData::decode(&route).ok()?.queue_datas.len() == 2).then_some(())
        });
    }

    pub(super) fn enable_pop(&self, topic: &str, group: &str) {
        let mode = json!({ "topic": topic, "consumerGroup": group, "mode": "POP" });
        self.call_masters(RequestCode::SET_MESSAGE_REQUEST_MODE, &[], &mode.to_string());
    }

    /// Creates a group with initial offsets. The Java broker has no offset for a new group on an empty queue, so the
    /// client would query the queue's end and skip messages sent between its two queries.
    pub(super) fn create_group(&self, group: &str, topic: &str) {
        self.call_masters(
            RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
            &[],
            &json!({ "groupName": group }).to_string(),
        );
        for queue in ["0", "1"] {
            let fields =
                [("consumerGroup", group), ("topic", topic), ("queueId", queue), ("commitOffset", "0")];
            self.call_masters(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, "");
        }
    }

    pub(super) fn kill_brokers(&self) {
        ["broker0", "broker1", "broker2", "broker3"].into_iter().for_each(|broker| self.kill(broker));
    }

    /// Kills one broker.
    pub fn kill(&self, broker: &str) {
        assert!(self.script(&["kill", broker]).status().is_ok_and(|status| status.success()), "{broker} ran");
    }

    /// Sends a request to both masters until it succeeds, and returns the response bodies.
    pub fn call_masters(&self, code: RequestCode, fields: &[(&str, &str)], body: &str) -> [Vec<u8>; 2] {
        [10911, 10951]
            .map(|port| call(&format!("{}:{}", self.host, port + self.slot.offset), code, fields, body))
    }

    fn script(&self, words: &[&str]) -> Command {
        let mut command = crate::command::script("compat/reference/cluster");
        command.args(words).env("WORK", self.dir()).stdout(Stdio::null());
        command
    }
}

impl Drop for OldCluster {
    fn drop(&mut self) {
        let _ = self.script(&["down"]).status();
    }
}

fn migration_settings(more: &str) -> String {
    let shared = SETTINGS.map(|(key, value)| format!("{key}={value}")).join(" ");
    format!("{JAVA_SETTINGS} {shared} {more}")
}

fn call(address: &str, code: RequestCode, fields: &[(&str, &str)], body: &str) -> Vec<u8> {
    until_within(&format!("{address} to serve {}", code.name()), TIMEOUT, || {
        let response = Connection::connect(address)
            .and_then(|mut connection| connection.call(code, &Fields(fields), body.as_bytes()));
        match response.map_err(|error| error.to_string())? {
            response if response.code == ResponseCode::SUCCESS => Ok(response.body),
            response => Err(format!("{response:?}")),
        }
    })
}
