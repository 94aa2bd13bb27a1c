//! Proxies and the console as Deployments: the official gRPC client through their Service, the remoting port, the
//! console's login, a rollout.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use serde_json::{Value, json};
use tests::connection::Connection;
use tests::pending_messages::message;
use tests::replies::expect;

use crate::cluster::{Cluster, LONG, Manifest};
use crate::install::root;
use crate::kube::{Kube, run, script, until};
use crate::tools::{combined_output, gantry};

const ROLES: &str = "  proxy: { enabled: true, resources: { requests: { cpu: 10m } } }
  console: { enabled: true, serviceAccountName: gantry-console }
";
/// What the checks need of brokers.
const SETTINGS: &str = "config: { transactionCheckInterval: 10000, maxMessageSize: 5MiB, ";
/// Checks that take a minute and more; `E2E_GRPC=all` runs them too.
const SLOW: [&str; 2] = ["push-slow-listener", "restart"];
/// The check that connects to `localhost`, where no proxy is.
const ON_LOCALHOST: &str = "endpoints-name";

pub fn proxy(kube: &Kube, namespace: &str) -> String {
    kube.apply(namespace, include_str!("../../deploy/console/role.yaml"));
    let manifest = Manifest { replicas: 1, more: ROLES, ..Manifest::named("mq") };
    let cluster = Cluster::apply(kube, namespace, &manifest.text().replace("config: { ", SETTINGS));
    cluster.wait_ready(LONG);
    let status = combined_output(&gantry(namespace, &["status", "mq"]));
    assert!(status.contains(&format!("mq-proxy.{namespace}.svc:8081; 2 of 2 proxies ready")), "{status}");
    console(&cluster);
    let passed = checks(&cluster);
    remoting_port(&cluster);
    edits(&cluster);
    format!("gRPC checks through two proxies: {passed}; remoting port, console login, rollout, autoscaler")
}

/// Sends through the port's Service and through `kubectl port-forward`. Each client's route must lead back the same way.
fn remoting_port(cluster: &Cluster) {
    let created = gantry(&cluster.namespace, &["topic", "create", "Remoting"]);
    assert!(created.status.success(), "{}", combined_output(&created));

    let mut command = cluster.kube.kubectl();
    command
        .args(["-n", &cluster.namespace, "port-forward", "service/mq-remoting", ":8080"])
        .stdout(Stdio::piped());
    let mut forward = Forward(command.spawn().expect("kubectl starts"));
    let mut line = String::new();
    BufReader::new(forward.0.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
    let forwarded = line.split(' ').nth(2).unwrap_or_else(|| panic!("kubectl printed {line:?}"));

    let service = format!("mq-remoting.{}.svc:8080", cluster.namespace);
    for (address, advertised) in
        [(&*address(cluster, "mq-remoting"), &*service), (forwarded, "127.0.0.1:8080")]
    {
        let route = until("a send and its route through the remoting port", LONG, || {
            send_and_query_route(address).map_err(|error| error.to_string())
        });
        assert_eq!(route["brokerDatas"][0]["brokerAddrs"], json!({ "0": advertised }));
    }
}

fn send_and_query_route(address: &str) -> io::Result<Value> {
    let mut client = Connection::connect(address)?;
    let fields = [&message("Remoting", "0", "1", "")[..], &[("n", "mq-broker-0")]].concat();
    expect(ResponseCode::SUCCESS, &client.call(RequestCode::SEND_MESSAGE_V2, &Fields(&fields), b"body")?)?;

    let route = client.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", "Remoting")]), b"")?;
    expect(ResponseCode::SUCCESS, &route)?;
    Ok(serde_json::from_slice(&route.body)?)
}

/// Runs tests/compat/grpc on this host, which reaches Services.
fn checks(cluster: &Cluster) -> String {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let checks = || {
        let mut command = Command::new(root().join("tests/compat/grpc/run"));
        command.env("ACCEPTANCE_TMP", logs.path());
        command
    };
    let mut command = checks();
    command.args([
        "--endpoints",
        &address(cluster, "mq-proxy"),
        "--namesrv",
        &address(cluster, "mq-namesrv-0"),
        "--width",
        "20",
    ]);
    let all = std::env::var("E2E_GRPC").is_ok_and(|which| which == "all");
    let names = run(checks().arg("--list"));
    let names = names.lines().filter(|name| *name != ON_LOCALHOST && (all || !SLOW.contains(name)));
    command.arg("--only").arg(names.collect::<Vec<_>>().join(","));
    let rollout = format!("{:?} -n {} rollout", cluster.kube.kubectl(), cluster.namespace);
    command
        .arg("--restart")
        .arg(format!("{rollout} restart deployment/mq-proxy && {rollout} status deployment/mq-proxy"));
    let output = command.output().expect("tests/compat/grpc/run starts");
    let printed = combined_output(&output);
    let rest = printed.lines().filter(|line| !line.starts_with("ok ")).collect::<Vec<_>>().join("\n");
    assert!(output.status.success(), "gRPC checks failed: {rest}");
    rest
}

fn console(cluster: &Cluster) {
    let service = address(cluster, "mq-console");
    let (head, _) = get(&service, "brokers", "");
    assert!(head.starts_with("HTTP/1.1 401"), "without a login: {head}");

    let mut command = Command::new(tests::command::gantry());
    command.args(["console", "mq", "--listen=127.0.0.1:0", "--namespace", &cluster.namespace]);
    command.env("KUBECONFIG", run(script().arg("config")).trim()).stdout(Stdio::piped());
    let mut forward = Forward(command.spawn().expect("gantry starts"));
    let mut line = String::new();
    BufReader::new(forward.0.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
    let link = line.trim().strip_prefix("Console: http://").and_then(|link| link.split_once('/'));
    let (local, path) = link.unwrap_or_else(|| panic!("gantry console printed {line:?}"));
    let (head, _) = get(local, path, "");
    let cookie = head.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next());
    let cookie = cookie.unwrap_or_else(|| panic!("the link does not log in: {head}"));
    until("the console shows the broker and its Kubernetes status", LONG, || {
        let (head, page) = get(local, "brokers", cookie);
        let shown = page["brokers"][0]["group"] == "mq-broker-0" && page["kubernetes"].is_object();
        shown.then_some(()).ok_or_else(|| format!("{head}{page}"))
    });
}

/// Changes and removes the proxy and console, and checks that no broker restarts.
fn edits(cluster: &Cluster) {
    let (brokers, old) = (cluster.identities("mq-broker"), cluster.uids("mq-proxy"));
    cluster.patch(r#"{"proxy": {"config": {"maxConnections": 999}, "autoscaling": {"min": 1, "max": 4}}}"#);
    cluster.until_settled(LONG);
    let new = cluster.uids("mq-proxy").into_keys().filter(|pod| !old.contains_key(pod)).count();
    assert_eq!(new, 2, "both proxies are replaced, and the autoscaler starts with both");
    let autoscalers = || cluster.list("horizontalpodautoscalers", "/apis/autoscaling/v2").len();
    assert_eq!(autoscalers(), 1);
    cluster.patch(r#"{"proxy": null, "console": null}"#);
    cluster.until_settled(LONG);
    assert_eq!((cluster.list("deployments", "/apis/apps/v1").len(), autoscalers()), (0, 0));
    assert_eq!(cluster.identities("mq-broker"), brokers);
}

/// Returns the address of a Service once it takes connections.
fn address(cluster: &Cluster, service: &str) -> String {
    let path = format!("/api/v1/namespaces/{}/services/{service}", cluster.namespace);
    until(&format!("Service {service} takes connections"), LONG, || {
        let spec = cluster.kube.get(&path).ok_or("it cannot be read")?["spec"].take();
        let address =
            format!("{}:{}", spec["clusterIP"].as_str().unwrap_or_default(), spec["ports"][0]["port"]);
        TcpStream::connect(&address).map_err(|error| error.to_string())?;
        Ok(address)
    })
}

/// Sends a GET request and returns the response head and JSON body.
fn get(address: &str, path: &str, cookie: &str) -> (String, Value) {
    let exchange = || {
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(LONG))?;
        write!(
            stream,
            "GET /{path} HTTP/1.1\r\nHost: {address}\r\nAccept: application/json\r\nCookie: {cookie}\r\n\r\n"
        )?;
        let (mut response, mut head) = (BufReader::new(stream), String::new());
        while response.read_line(&mut head)? > 2 {}
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        io::Result::Ok((
            head,
            serde_json::from_reader(response.take(length.unwrap_or(0))).unwrap_or_default(),
        ))
    };
    exchange().unwrap_or_else(|error| panic!("query the console at {address}: {error}"))
}

/// A command that forwards a port, killed on drop.
struct Forward(Child);

impl Drop for Forward {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
