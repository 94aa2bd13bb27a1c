//! Test fixture: a cluster with the topic `t`, and one or two gateways.

use std::ops::Deref;
use std::process::Command;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::gateway::Gateway;
use tests::options::Options;

use crate::mqtt::client::Client;

pub struct Fixture {
    pub gateway: Gateway,
    pub cluster: Cluster,
}

/// Two broker groups, of which the first is the home group, and two gateways.
pub struct Pair {
    pub other: Gateway,
    pub fixture: Fixture,
}

impl Deref for Pair {
    type Target = Fixture;

    fn deref(&self) -> &Fixture {
        &self.fixture
    }
}

fn start_gateway(cluster: &Cluster, settings: &[(&str, &str)]) -> Gateway {
    let settings = [&[("metadataRefreshMillis", "200"), ("workerThreads", "2")], settings].concat();
    Gateway::start(&cluster.name_server(0), &settings)
}

impl Fixture {
    pub fn pair(settings: &[(&str, &str)]) -> Pair {
        let cluster = Cluster::start("mqtt", &Options { groups: 2, ..Options::default() });
        until("the second master", || cluster.routed_master(1));
        Pair { other: start_gateway(&cluster, settings), fixture: Fixture::with_cluster(cluster, settings) }
    }

    pub fn start(settings: &[(&str, &str)]) -> Fixture {
        Fixture::with_cluster(Cluster::start("mqtt", &Options::default()), settings)
    }

    pub fn with_cluster(cluster: Cluster, settings: &[(&str, &str)]) -> Fixture {
        let fixture = Fixture { gateway: start_gateway(&cluster, settings), cluster };
        fixture.create("t", 2);
        fixture
    }

    /// Creates a topic and waits for its route.
    pub fn create(&self, topic: &str, queues: u32) {
        until("a master", || self.cluster.routed_master(0));
        self.gantry(&format!("topic create {topic} --queues {queues}"));
        self.await_route(topic);
    }

    /// Creates a topic that the home group lacks.
    pub fn create_on_second_group(&self, topic: &str) {
        self.put_on_second_group(topic, "false");
    }

    /// Creates an ordered topic of which the home group has only the queue list.
    pub fn create_ordered_on_second_group(&self, topic: &str) {
        self.put_on_second_group(topic, "true");
        let mut home = Connection::connect(&self.cluster.broker(0)).unwrap();
        until("the queue list in the home group", || {
            let config = home.call(RequestCode::GET_TOPIC_CONFIG, &Fields(&[("topic", topic)]), b"");
            config.unwrap().code == ResponseCode::SUCCESS
        });
    }

    fn put_on_second_group(&self, topic: &str, order: &str) {
        let fields = [
            ("topic", topic),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", "2"),
            ("writeQueueNums", "2"),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
            ("order", order),
        ];
        let mut talk = Connection::connect(&self.cluster.broker(1)).unwrap();
        assert_eq!(
            talk.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&fields), b"").unwrap().code,
            ResponseCode::SUCCESS
        );
        self.await_route(topic);
    }

    pub fn await_route(&self, topic: &str) {
        let mut talk = Connection::connect(&self.cluster.name_server(0)).unwrap();
        until("a route", || {
            let route = talk.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", topic)]), b"");
            (route.unwrap().code == ResponseCode::SUCCESS).then_some(())
        });
    }

    /// Runs the command as the inner user, and returns what it printed.
    pub fn gantry(&self, arguments: &str) -> String {
        let user = self.cluster.inner_user();
        let mut command = Command::new(tests::command::gantry());
        command.args(arguments.split(' ')).args(["-n", &self.cluster.name_server(0)]);
        let output = command
            .env("GANTRY_USER", user.user)
            .env("GANTRY_SECRET", user.secret.expose())
            .output()
            .unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub fn client(&self) -> Client {
        Client::connect(self.gateway.mqtt, |_| {})
    }

    pub fn subscriber(&self, filter: &str) -> Client {
        let mut client = self.client();
        assert_eq!(client.subscribe(filter, 1), 1);
        client
    }

    pub fn metric(&self, name: &str, labels: &str) -> f64 {
        let page = until("metrics", || testkit::http::get(self.gateway.health(), "/metrics"));
        testkit::http::sum(&page, &format!("gantry_gateway_{name}"), labels).unwrap_or(0.0)
    }

    pub fn await_metric(&self, name: &str, labels: &str, value: f64) {
        until(&format!("{name} {labels} to be {value}"), || {
            (self.metric(name, labels) == value).then_some(())
        });
    }

    /// Waits until the gateway has released all resources of disconnected clients.
    pub fn await_empty(&self) {
        ["connections", "subscriptions", "buffered_bytes"]
            .iter()
            .for_each(|name| self.await_metric(name, "", 0.0));
    }
}
