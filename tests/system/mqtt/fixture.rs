//! Test fixture: a cluster with the topic `t`, and a gateway.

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

impl Fixture {
    pub fn start(settings: &[(&str, &str)]) -> Fixture {
        Fixture::with_cluster(Cluster::start("mqtt", &Options::default()), settings)
    }

    pub fn with_cluster(cluster: Cluster, settings: &[(&str, &str)]) -> Fixture {
        let settings = [&[("metadataRefreshMillis", "200"), ("workerThreads", "2")], settings].concat();
        let fixture = Fixture { gateway: Gateway::start(&cluster.name_server(0), &settings), cluster };
        fixture.create("t", 2);
        fixture
    }

    /// Creates a topic and waits for its route.
    pub fn create(&self, topic: &str, queues: u32) {
        until("a master", || self.cluster.routed_master(0));
        self.gantry(&format!("topic create {topic} --queues {queues}"));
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
