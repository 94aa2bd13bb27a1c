//! The Java cluster that is replaced: a name server and two masters with a slave each, run by `tests/compat/reference/cluster`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::{QueueData, TopicRouteData};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use serde_json::json;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::until_within;

use super::TIMEOUT;
use crate::connection::{Connection, tester};

/// Settings for the brokers of both clusters: retries and checks of transactions come within seconds.
pub const SETTINGS: [(&str, &str); 5] = [
    // Retries begin at the third level.
    ("messageDelayLevel", "2s 30s 2s"),
    ("transactionCheckInterval", "1000"),
    ("transactionTimeOut", "1000"),
    ("transactionCheckMax", "1000"),
    ("maxMessageSize", "5242880"),
];
/// Java's brokers stay small, and shed no load on a busy machine.
const JAVA_SETTINGS: &str = "mappedFileSizeCommitLog=67108864 enableConsumeQueueExt=false messageIndexEnable=false \
    brokerFastFailureEnable=false osPageCacheBusyTimeOutMills=600000 transactionOpBatchInterval=200 reviveQueueNum=1 \
    timerFlushIntervalMs=5000";
/// ACL 2.0, with the super user of [`tester`]. To save CPU time, it verifies one signature per connection and minute.
const ACL_SETTINGS: &str = r#"authenticationEnabled=true authorizationEnabled=true
    authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider
    authorizationMetadataProvider=org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider
    authenticationStrategy=org.apache.rocketmq.auth.authentication.strategy.StatefulAuthenticationStrategy
    initAuthenticationUser={"username":"tester","password":"tester-s3cr3t"}
    innerClientAuthenticationCredentials={"accessKey":"tester","secretKey":"tester-s3cr3t"}"#;
/// The name and password of the applications' user in a cluster with access control.
pub(super) const APPLICATION_USER: [&str; 2] = ["shop", "shop-secret"];
const MASTER_PORTS: [u16; 2] = [10911, 10951];

/// A running Java cluster. Dropping it stops the processes.
pub struct OldCluster {
    pub(super) version: String,
    host: String,
    dir: TempDir,
    slot: Slot,
    is_secured: bool,
}

impl OldCluster {
    /// Starts version `5.3` or `4.9` at an address of this host.
    pub fn start(version: &str, host: &str) -> OldCluster {
        OldCluster::launch(("two-pairs", 4), version, host, &migration_settings(""))
    }

    /// Starts version 5.3 with access control. The applications' user may use all topics and consumer groups.
    pub fn secured() -> OldCluster {
        let mut old =
            OldCluster::launch(("two-pairs", 4), "5.3", "127.0.0.1", &migration_settings(ACL_SETTINGS));
        old.is_secured = true;
        std::fs::write(old.profile().expect("it is secured"), "user=tester\nsecret=tester-s3cr3t\n")
            .expect("the profile is written");

        let [name, password] = APPLICATION_USER;
        let user = json!({ "username": name, "password": password, "userType": "Normal" });
        let subject = format!("User:{name}");
        let entries = ["Topic:*", "Group:*"].map(
            |resource| json!({ "resource": resource, "actions": ["Pub", "Sub", "Get"], "decision": "Allow" }),
        );
        let acl = json!({ "subject": subject, "policies": [{ "policyType": "Custom", "entries": entries }] });

        // A Java slave does not copy users, and consumers send it their heartbeats.
        for broker in old.brokers() {
            old.call(&broker, RequestCode::CREATE_USER, &[("username", name)], &user.to_string());
            old.call(&broker, RequestCode::CREATE_ACL, &[("subject", &subject)], &acl.to_string());
        }
        old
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
        let old = OldCluster {
            version: version.to_owned(),
            host: host.to_owned(),
            dir,
            slot: Slot::take(),
            is_secured: false,
        };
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

    /// Returns the options with which `gantry migrate` finds this cluster.
    pub fn options(&self) -> Vec<String> {
        let mut options = vec!["--from".to_owned(), self.name_server()];
        if let Some(profile) = self.profile() {
            options.extend(["--from-profile".to_owned(), profile.display().to_string()]);
        }
        options
    }

    /// Returns the profile of the super user, if the cluster has access control.
    pub(super) fn profile(&self) -> Option<PathBuf> {
        self.is_secured.then(|| self.dir().join("profile"))
    }

    /// Returns the addresses of all brokers that the name server knows.
    pub fn brokers(&self) -> Vec<String> {
        let body = self.call(&self.name_server(), RequestCode::GET_BROKER_CLUSTER_INFO, &[], "");
        let groups = ClusterInfo::decode(&body).expect("a list of brokers").broker_addr_table;
        groups.into_values().flat_map(|group| group.broker_addrs.into_values()).collect()
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(super) fn has_pop(&self) -> bool {
        self.version != "4.9"
    }

    /// Creates a topic with two queues on each master.
    pub(super) fn create_topic(&self, topic: &str) {
        self.create_topic_on(&MASTER_PORTS, topic, "2");
    }

    /// Creates a topic with one queue on the second master.
    pub(super) fn create_topic_with_one_queue(&self, topic: &str) {
        self.create_topic_on(&MASTER_PORTS[1..], topic, "1");
    }

    fn create_topic_on(&self, ports: &[u16], topic: &str, queues: &str) {
        let fields = [
            ("topic", topic),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", queues),
            ("writeQueueNums", queues),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
            ("order", "false"),
        ];
        for port in ports {
            self.call(&self.address(*port), RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, "");
        }
        until_within("a route to its masters", TIMEOUT, || {
            (self.queues(topic).len() == ports.len()).then_some(())
        });
    }

    fn queues(&self, topic: &str) -> Vec<QueueData> {
        let route =
            self.call(&self.name_server(), RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", topic)], "");
        TopicRouteData::decode(&route).expect("a route").queue_datas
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
        for QueueData { broker_name, read_queue_nums, .. } in self.queues(topic) {
            let master = self.address(MASTER_PORTS[usize::from(broker_name == "broker-1")]);
            for queue in (0..read_queue_nums).map(|queue| queue.to_string()) {
                let fields =
                    [("consumerGroup", group), ("topic", topic), ("queueId", &queue), ("commitOffset", "0")];
                self.call(&master, RequestCode::UPDATE_CONSUMER_OFFSET, &fields, "");
            }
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
        MASTER_PORTS.map(|port| self.call(&self.address(port), code, fields, body))
    }

    fn address(&self, port: u16) -> String {
        format!("{}:{}", self.host, port + self.slot.offset)
    }

    fn call(&self, address: &str, code: RequestCode, fields: &[(&str, &str)], body: &str) -> Vec<u8> {
        until_within(&format!("{address} to serve {}", code.name()), TIMEOUT, || {
            let response = Connection::connect(address).and_then(|connection| {
                connection.signing(self.is_secured.then(tester)).call(code, &Fields(fields), body.as_bytes())
            });
            match response.map_err(|error| error.to_string())? {
                response if response.code == ResponseCode::SUCCESS => Ok(response.body),
                // An earlier attempt has timed out, and created the user all the same.
                response if response.remark.contains("is existed") => Ok(response.body),
                response => Err(format!("{response:?}")),
            }
        })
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
    // Spaces separate the settings.
    let shared = SETTINGS.map(|(key, value)| format!("{key}={}", value.replace(' ', r"\u0020"))).join(" ");
    format!("{JAVA_SETTINGS} {shared} {more}")
}
