//! Tests JMS through the gateway with unmodified clients in one JVM. The checks are in `src/`; this file runs the
//! servers and executes the checks' requests. `JMS_ONLY` is a pattern for check names.

mod frames;
mod rhea;

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use protocol::bodies::route::TopicRouteData;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use rustix::process::Signal;
use serde_json::json;
use testkit::campaign::size;
use testkit::wait::DEADLINE;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::{output, script};
use tests::connection::{Connection, Response};
use tests::gateway::Gateway;
use tests::process::Process;
use tls::testing::Authority;

struct Fixture {
    /// Never fails over, so checks can count deliveries.
    steady: Cluster,
    hasty: Gateway,
    /// A gateway of `steady` that one check freezes and kills.
    doomed: Gateway,
    failing: Cluster,
    victim: Gateway,
    /// Creates topics automatically, and loses broker groups.
    automatic: Cluster,
    /// One check freezes its only broker for longer than a gateway waits for a response.
    stalling: Cluster,
}

#[test]
fn jms_clients_work_unmodified() {
    let classpath = output(&mut script("compat/jms/classpath"));
    let (steady, failing) = (cluster(2, 1, "Async"), cluster(1, 3, "Controller"));
    let automatic = Cluster::from_manifest(&manifest(2, 1, "Async", true));
    let stalling = cluster(1, 1, "Async");
    create_topic(&failing, "Ledger");
    create_topic(&stalling, "Stalled");

    let (dir, authority, names) =
        (tempfile::tempdir().unwrap(), Authority::new("company"), steady.name_server(0));
    let file = |name: &str, text: &str| {
        fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name).display().to_string()
    };
    let issued = authority.issue(&["127.0.0.1"]);
    let secure = Gateway::start(
        &names,
        &[
            ("tls.server.mode", "permissive"),
            ("tls.server.certPath", &file("server.crt", &issued.certificate)),
            ("tls.server.keyPath", &file("server.key", &issued.key)),
            ("aclMode", "enforce"),
            ("innerUserFile", &steady.data().join("jms-access/inner-users").display().to_string()),
            ("metadataRefreshMillis", "500"),
            ("handshakeTimeoutMillis", "120000"),
        ],
    );
    let [a, b] = [(); 2].map(|()| {
        Gateway::start(&names, &[("amqpRedeliveryDelayMillis", "0"), ("handshakeTimeoutMillis", "120000")])
    });
    let [hasty, doomed, victim] = [&steady, &steady, &failing].map(|of| {
        Gateway::start(
            &of.name_server(0),
            &[("amqpInvisibleTimeMillis", "3000"), ("handshakeTimeoutMillis", "120000")],
        )
    });
    let [c, d] = ["500", "5000"].map(|refresh| {
        let settings = [("metadataRefreshMillis", refresh), ("handshakeTimeoutMillis", "120000")];
        Gateway::start(&automatic.name_server(0), &settings)
    });
    let patient = Gateway::start(&stalling.name_server(0), &[("handshakeTimeoutMillis", "120000")]);

    let plain = [
        ("c", &c),
        ("d", &d),
        ("a", &a),
        ("b", &b),
        ("insecure", &secure),
        ("hasty", &hasty),
        ("doomed", &doomed),
        ("victim", &victim),
        ("patient", &patient),
    ];
    let mut java = Command::new("java")
        .args(["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
        .args(plain.map(|(name, gateway)| format!("-D{name}=amqp://127.0.0.1:{}", gateway.amqp)))
        .arg(format!("-Dsecure=amqps://127.0.0.1:{}", secure.amqp_tls))
        .arg(format!("-Dmqtt=tcp://127.0.0.1:{}", b.mqtt))
        .arg(format!("-Dnames={names}"))
        .arg(format!("-Dauthority={}", file("ca.crt", &authority.pem())))
        .arg(format!("-Dkills={}", size(2, 50)))
        .arg(format!("-Duser.home={}", dir.path().display()))
        .args(["-cp", classpath.trim(), "Checks"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (fixture, mut responses) =
        (Fixture { steady, hasty, doomed, failing, victim, automatic, stalling }, java.stdin.take().unwrap());
    for line in BufReader::new(java.stdout.take().unwrap()).lines().map(Result::unwrap) {
        match line.strip_prefix("? ") {
            Some(request) => writeln!(responses, "{}", fixture.serve(request)).unwrap(),
            None => println!("{line}"),
        }
    }
    assert!(
        java.wait().unwrap().success(),
        "a check failed\n{}\n{}\n{}",
        a.log(),
        secure.log(),
        fixture.victim.log()
    );
    rhea::check(&fixture.steady, [&a, &b]);
    [a, b, c, d, secure].iter().for_each(await_empty);
}

impl Fixture {
    fn serve(&self, request: &str) -> String {
        let Fixture { steady, failing, .. } = self;
        match Vec::from_iter(request.split(' '))[..] {
            ["topic", name] => create_topic(steady, name),
            ["resend", group] => {
                let arguments =
                    ["dead-letters", "resend", group, "--group-only", "-n", &steady.name_server(0)];
                output(Command::new(tests::command::gantry()).args(arguments));
            }
            ["automatic", ref request @ ..] => return serve_outage(&self.automatic, request),
            ["stalling", ref request @ ..] => return serve_outage(&self.stalling, request),
            ["read-only", name] => (0..2).for_each(|group| put_topic(steady, group, name, "4")),
            ["group", name] => {
                let responses = call_all_groups(
                    steady,
                    RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG,
                    &[("group", name)],
                    "",
                );
                return responses.iter().any(|response| response.code == ResponseCode::SUCCESS).to_string();
            }
            ["backlog", group, topic] => {
                let sum = |code| -> i64 {
                    let of = |queue| {
                        call_all_groups(
                            steady,
                            code,
                            &[("consumerGroup", group), ("topic", topic), ("queueId", queue)],
                            "",
                        )
                    };
                    let responses = ["0", "1"].into_iter().flat_map(of);
                    responses
                        .filter(|response| response.code == ResponseCode::SUCCESS)
                        .map(|response| response.number("offset"))
                        .sum()
                };
                return (sum(RequestCode::GET_MAX_OFFSET) - sum(RequestCode::QUERY_CONSUMER_OFFSET))
                    .to_string();
            }
            ["user", name, ref resources @ ..] => {
                let entries = resources
                    .iter()
                    .map(|on| json!({"resource": on, "actions": ["Pub", "Sub"], "decision": "Allow"}));
                self.change_user(
                    RequestCode::CREATE_USER,
                    name,
                    json!({"password": format!("{name}-password")}),
                );
                self.change_user(
                    RequestCode::CREATE_ACL,
                    name,
                    json!({"policies": [{"entries": Vec::from_iter(entries)}]}),
                );
            }
            ["quota", name, quota, value] => {
                let quotas = json!({quota: value.parse::<u64>().unwrap()});
                self.change_user(RequestCode::UPDATE_USER, name, json!({"quotas": quotas}));
            }
            ["revoke", name] => self.change_user(RequestCode::DELETE_ACL, name, json!({})),
            ["ready"] => {
                return (0..3)
                    .all(|member| testkit::http::is_ready(failing.health_port(&failing.member(0, member))))
                    .to_string();
            }
            ["kill", "master"] => until("a master", || failing.routed_master(0)).signal(Signal::KILL),
            ["kill", "gateway"] => {
                self.victim.kill();
                self.victim.start_and_wait();
            }
            ["freeze", "doomed"] => self.doomed.process().unwrap().signal(Signal::STOP),
            ["kill", "doomed"] => {
                self.doomed.kill();
                self.doomed.start_and_wait();
            }
            ["stop", "hasty"] => assert!(self.hasty.stop()),
            _ => panic!("unknown request: {request}"),
        }
        String::new()
    }

    fn change_user(&self, code: RequestCode, name: &str, body: serde_json::Value) {
        for response in call_all_groups(
            &self.steady,
            code,
            &[("username", name), ("subject", &format!("User:{name}"))],
            &body.to_string(),
        ) {
            assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
        }
    }
}

fn serve_outage(cluster: &Cluster, request: &[&str]) -> String {
    let master = |group: &str| cluster.broker_member(group.parse().unwrap());
    let freeze = |process: Process| {
        process.signal(Signal::STOP);
        until("a process to stop", || process.is_stopped().then_some(()));
    };
    match *request {
        ["groups", topic] => return routed_groups(cluster, topic).to_string(),
        ["listed", topic] => return route(cluster, topic).order_topic_conf.is_some().to_string(),
        ["topic", name, group, perm] => put_topic(cluster, group.parse().unwrap(), name, perm),
        ["subscribed", name, group] => {
            let code = RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG;
            let response = call(cluster, group.parse().unwrap(), code, &[("group", name)], "");
            // A heartbeat creates the consumer group too, but without this attribute.
            return String::from_utf8_lossy(&response.body).contains("jms.subscription").to_string();
        }
        ["stored", topic, group] => {
            let end = |queue: u32| {
                let fields = [("topic", topic), ("queueId", &queue.to_string())];
                call(cluster, group.parse().unwrap(), RequestCode::GET_MAX_OFFSET, &fields, "")
                    .number("offset")
            };
            return (0..4).map(end).sum::<i64>().to_string();
        }
        ["suspend"] => freeze(cluster.gantry()),
        ["freeze", group] => freeze(cluster.process(&master(group)).unwrap()),
        ["kill", group] => {
            // Otherwise `gantry up` would restart the broker at once.
            freeze(cluster.gantry());
            cluster.kill(&master(group));
        }
        ["recover", group] => {
            let processes = cluster.process(&master(group)).into_iter().chain([cluster.gantry()]);
            processes.for_each(|process| process.signal(Signal::CONT));
            cluster.wait_ready(&master(group));
            until("its registration", || cluster.routed_master(group.parse().unwrap()));
        }
        _ => panic!("unknown request: {request:?}"),
    }
    String::new()
}

fn cluster(groups: u32, replicas: u32, mode: &str) -> Cluster {
    Cluster::from_manifest(&manifest(groups, replicas, mode, false))
}

fn manifest(groups: u32, replicas: u32, mode: &str, creates_topics: bool) -> String {
    let controllers = if mode == "Controller" { "controllers: { replicas: 1 }" } else { "" };
    // One cluster has the POP retry topics that brokers use with access control.
    let is_v2 = controllers.is_empty();
    format!(
        "apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: {{ name: jms }}
spec:
  clusterName: DefaultCluster
  version: 0.3.0
  nameServers: {{ replicas: 1 }}
  {controllers}
  brokers:
    autoCreateTopics: {creates_topics}
    groups: {groups}
    replicasPerGroup: {replicas}
    replication: {{ mode: {mode} }}
    flush: {{ mode: Async }}
    storage: {{ size: 10Gi, diskFullPercent: 94 }}
    config: {{ mappedFileSizeCommitLog: 32MiB, enableRetryTopicV2: \"{is_v2}\" }}
"
    )
}

/// Sends a request to each broker group.
fn call_all_groups(
    cluster: &Cluster,
    code: RequestCode,
    fields: &[(&str, &str)],
    body: &str,
) -> Vec<Response> {
    (0..cluster.topology().0).map(|group| call(cluster, group, code, fields, body)).collect()
}

fn call(cluster: &Cluster, group: u32, code: RequestCode, fields: &[(&str, &str)], body: &str) -> Response {
    let connection = Connection::connect(&cluster.broker(group)).unwrap().signing(Some(cluster.inner_user()));
    connection.with_timeout(DEADLINE).unwrap().call(code, &Fields(fields), body.as_bytes()).unwrap()
}

fn put_topic(cluster: &Cluster, group: u32, name: &str, perm: &str) {
    let fields = [("topic", name), ("readQueueNums", "2"), ("writeQueueNums", "2"), ("perm", perm)];
    until("a topic to be stored", || {
        let response = call(cluster, group, RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, "");
        (response.code == ResponseCode::SUCCESS).then_some(())
    });
}

fn create_topic(cluster: &Cluster, name: &str) {
    (0..cluster.topology().0).for_each(|group| put_topic(cluster, group, name, "6"));
    until("its route", || (routed_groups(cluster, name) == cluster.topology().0 as usize).then_some(()));
}

fn routed_groups(cluster: &Cluster, topic: &str) -> usize {
    // A broker group that only stores a topic's queue list has no queues.
    route(cluster, topic).queue_datas.iter().filter(|group| group.read_queue_nums > 0).count()
}

fn route(cluster: &Cluster, topic: &str) -> TopicRouteData {
    let mut connection =
        Connection::connect(&cluster.name_server(0)).unwrap().with_timeout(DEADLINE).unwrap();
    let response =
        connection.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", topic)]), b"").unwrap();
    TopicRouteData::decode(&response.body).unwrap_or_default()
}

/// Waits until the gateway has released all state of its disconnected clients.
fn await_empty(gateway: &Gateway) {
    for gauge in
        ["gantry_gateway_connections", "gantry_gateway_subscriptions", "gantry_gateway_buffered_bytes"]
    {
        until(&format!("{gauge} to be 0"), || (gateway.metric(gauge, "") == Some(0.0)).then_some(()));
    }
    assert!(!gateway.log().contains("panicked"), "{}", gateway.log());
}
