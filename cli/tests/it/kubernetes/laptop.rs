//! Tests of topic and message commands against a cluster in Kubernetes, through the API server's port forwarding.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};

use planner::dry_run::settled;
use planner::object::{Kind, ObjectRef};
use planner::observed::OperatorSettings;
use rustix::process::Signal;
use serde_json::{Value, json};
use testkit::wait::DEADLINE;

use crate::fixture::{ClusterDir, Up};
use crate::kubernetes::api_server::{ApiServer, CLUSTERS, PODS};

/// Starts a local cluster, and a mock API server that presents its members as pods.
pub fn start(more: &str) -> (Up, ApiServer, ClusterDir) {
    let text = format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: mq, namespace: messaging }}\n\
         spec: {{ version: {}, {more} nameServers: {{ replicas: 1 }}, \
         brokers: {{ groups: 2, replicasPerGroup: 1, storage: {{ size: 1Gi }} }} }}\n",
        env!("CARGO_PKG_VERSION")
    );
    let text = testkit::light::manifest(&text);
    let place = ClusterDir::new(&text);
    let mut up = Up::start(place.command());
    let events = up.events_until("cluster_ready");
    let manifest = manifest::load(&text).unwrap();
    let mut observed =
        settled(&manifest, &OperatorSettings::default(), "2030-01-01T00:00:00Z".parse().unwrap());
    if let Some(file) = events.last().unwrap()["ca"].as_str() {
        let config = observed.objects.get_mut(&ObjectRef::new(Kind::ConfigMap, "mq-client")).unwrap();
        config.json["data"]["ca.crt"] = json!(std::fs::read_to_string(file).unwrap());
    }
    let server = ApiServer::start(&json!(manifest.cluster()), &observed);
    let mut store = server.store.lock();
    let objects = &mut store.objects;
    for event in events.iter().filter(|event| event["event"] == "ready") {
        let (member, address) = (&event["member"], event["address"].as_str().unwrap());
        let port: u16 = address.rsplit_once(':').unwrap().1.parse().unwrap();
        if member == "mq-namesrv-0" {
            let cluster = objects.get_mut(&format!("{CLUSTERS}/mq")).unwrap();
            cluster["status"]["endpoints"]["nameServers"] =
                json!(format!("mq-namesrv-0.messaging.svc:{port}"));
        }
        let pod = objects.get_mut(&format!("{PODS}/{}", member.as_str().unwrap()));
        pod.unwrap()["spec"]["containers"][0]["ports"] =
            json!([{ "name": "remoting", "containerPort": port }]);
    }
    drop(store);
    (up, server, place)
}

#[test]
fn topics_and_messages_of_a_cluster_in_kubernetes_are_reached_by_its_name() {
    let (up, server, _place) = start("");
    let gantry = |line: &str| {
        let output = server.gantry(&line.split(' ').collect::<Vec<_>>());
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code(), text(output.stdout), text(output.stderr))
    };
    let created = "topic orders created with 8 queues on mq-broker-0, mq-broker-1\n".to_owned();
    assert_eq!(gantry("topic create orders --cluster mq -n messaging"), (Some(0), created, String::new()));
    let (status, _, notes) = gantry("produce orders --count 10 --size 100000 --context usual");
    assert_eq!((status, notes.as_str()), (Some(0), ""), "the only cluster of the namespace needs no name");
    let (_, messages, _) = gantry("consume orders -n messaging --output json");
    let read = |line: &str| serde_json::from_str::<Value>(line).unwrap()["body"].as_str().unwrap().len();
    assert_eq!(messages.lines().map(read).collect::<Vec<_>>(), [100_000; 10]);
    let (status, _, notes) = gantry("topic list --cluster other -n messaging");
    assert_eq!(status, Some(1));
    assert!(notes.contains("there is no cluster other in namespace messaging; there: mq"), "{notes}");
    let owners = json!({ "topics": { "orders": "shop/order-events" } }).to_string();
    let record = json!({ "metadata": { "name": "mq-documents" }, "data": { "owners.json": owners } });
    server
        .store
        .lock()
        .objects
        .insert("/api/v1/namespaces/messaging/configmaps/mq-documents".to_owned(), record);
    let (status, _, notes) = gantry("topic delete orders -n messaging");
    assert!(
        status == Some(0) && notes.contains("warning: RocketMQTopic shop/order-events manages orders"),
        "{notes}"
    );
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn a_cluster_that_requires_tls_is_reached_with_the_authority_that_it_publishes() {
    let (up, server, _place) = start(
        "tls: {}, listeners: [{ name: internal, type: PodService, port: 10911, tls: { mode: Required } }],",
    );
    let created = server.gantry(&["topic", "create", "orders", "-n", "messaging"]);
    assert!(created.status.success(), "{created:?}");
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

/// A running `gantry console`, killed on drop.
struct Console(Child);

impl Console {
    /// Starts the console and returns it with the port and path of its link.
    fn start(server: &ApiServer, arguments: &[&str]) -> (Console, u16, String) {
        let mut command =
            server.prepared(env!("CARGO_BIN_EXE_gantry").into(), &["console", "--listen=127.0.0.1:0"]);
        let mut console = Console(command.args(arguments).stdout(Stdio::piped()).spawn().unwrap());
        let line = BufReader::new(console.0.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        let (port, path) = line.strip_prefix("Console: http://127.0.0.1:").unwrap().split_once('/').unwrap();
        (console, port.parse().unwrap(), path.to_owned())
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn console_link_logs_in_a_user_who_may_read_the_password() {
    let place = ClusterDir::new(&crate::fixture::manifest(1));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    let text = crate::fixture::manifest(1).replace("brokers:", "console: { enabled: true }, brokers:");
    let manifest = manifest::load(&testkit::light::manifest(&text)).unwrap();
    let observed = settled(&manifest, &OperatorSettings::default(), "2030-01-01T00:00:00Z".parse().unwrap());
    let server = ApiServer::start(&json!(manifest.cluster()), &observed);
    std::fs::write(server.dir().join("password"), "open sesame").unwrap();
    let (_pod, port, _) = Console::start(&server, &["--password-file=password", "-n", &place.name_server()]);

    let secret = "/api/v1/namespaces/messaging/secrets/dev-console";
    let mut store = server.store.lock();
    let objects = &mut store.objects;
    objects.get_mut(secret).unwrap()["data"]["password"] = json!("b3BlbiBzZXNhbWU=");
    let mut spec = objects["/apis/apps/v1/namespaces/messaging/deployments/dev-console"]["spec"]["template"]
        ["spec"]
        .clone();
    spec["containers"][0]["ports"][0]["containerPort"] = json!(port);
    objects.get_mut(&format!("{PODS}/{}", observed.pods[0].name)).unwrap()["spec"] = spec;
    drop(store);

    let logs_in = || {
        let (_forward, port, path) = Console::start(&server, &["dev"]);
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        write!(stream, "GET /{path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\n\r\n").unwrap();
        let head: Vec<String> =
            BufReader::new(stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        assert!(head[0].starts_with("HTTP/1.1 "), "{head:?}");
        head.iter().any(|line| line.starts_with("set-cookie:"))
    };
    assert!(logs_in());
    server.store.lock().objects.remove(secret);
    assert!(!logs_in());
}
