//! Test fixture: three masters and two proxies behind nginx and HAProxy. The configurations are those of the manual,
//! with other addresses and file names.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;
use testkit::ports::reserve;
use testkit::tools::tool;
use tests::cluster::Cluster;
use tests::command::output;

use crate::load_balancer::{BalancerProcess, code_block, haproxy, replace};

const PAGE: &str = include_str!("../../../docs/deploy/load-balancers.md");
const MANIFEST: &str = include_str!("balanced.yaml");

/// The names of the proxies' processes.
const PROXIES: [&str; 2] = ["grpc-proxy-0", "grpc-proxy-1"];

/// A configuration of the manual, or a variation that represents an extreme of other configurations.
#[derive(Clone, Copy, Debug)]
pub enum Balancer {
    Nginx,
    Haproxy,
    /// An nginx that opens a connection for each call.
    Unpooled,
    /// An HAProxy that mixes the calls of all clients on its connections, as service meshes do.
    Shared,
}

impl Balancer {
    pub const ALL: [Balancer; 4] = [Balancer::Nginx, Balancer::Haproxy, Balancer::Unpooled, Balancer::Shared];

    fn configuration(self) -> String {
        match self {
            Balancer::Nginx => code_block(PAGE, "nginx").to_owned(),
            Balancer::Haproxy => code_block(PAGE, "haproxy").to_owned(),
            Balancer::Unpooled => replace(code_block(PAGE, "nginx"), "keepalive 64;", ""),
            Balancer::Shared => {
                let text = replace(code_block(PAGE, "haproxy"), " send-proxy-v2", "");
                replace(&text, "\nbackend proxies\n", "\nbackend proxies\n    http-reuse always\n")
            }
        }
    }
}

/// A running cluster and its load balancers.
pub struct BalancedCluster {
    balancers: Vec<Running>,
    pub cluster: Cluster,
    dir: TempDir,
}

impl BalancedCluster {
    /// Starts all processes. `proxy_settings` is a YAML mapping.
    pub fn start(balancers: &[Balancer], proxy_settings: &str) -> BalancedCluster {
        let cluster = Cluster::from_manifest(&format!("{MANIFEST}    config: {proxy_settings}\n"));
        let dir = tempfile::tempdir().unwrap();
        create_certificate(dir.path());

        let balancers = balancers.iter().map(|kind| Running::start(*kind, &cluster, dir.path())).collect();
        BalancedCluster { balancers, cluster, dir }
    }

    /// Returns `NAME:PORT:TLS_PORT` for each load balancer.
    pub fn balancer_arguments(&self) -> Vec<String> {
        let argument = |each: &Running| format!("{}:{}:{}", each.name, each.plain.port(), each.tls.port());
        self.balancers.iter().map(argument).collect()
    }

    /// Returns the file with the load balancers' self-signed certificate.
    pub fn certificate(&self) -> PathBuf {
        self.dir.path().join("mq.crt")
    }

    /// Prepares the Java checks, to run once through each load balancer.
    pub fn java_checks(&self) -> Command {
        let mut command = super::java_checks(&self.cluster.name_server(0), &self.cluster.addr(PROXIES[0]));
        command.args(["--balancers", &self.balancer_arguments().join(","), "--width", "28"]);
        command
    }
}

struct Running {
    name: String,
    plain: SocketAddr,
    tls: SocketAddr,
    _process: BalancerProcess,
}

impl Running {
    fn start(kind: Balancer, cluster: &Cluster, dir: &Path) -> Running {
        let name = format!("{kind:?}").to_lowercase();
        let plain = reserve();
        let tls = reserve();

        let mut text = replace(&kind.configuration(), "*:8081", &plain.to_string());
        text = replace(&text, "*:8443", &tls.to_string());
        text = replace(&text, "/etc/ssl/private", dir.to_str().unwrap());
        for (proxy, number) in PROXIES.into_iter().zip(1..) {
            text = replace(&text, &format!("proxy-{number}.example.com:8081"), &cluster.addr(proxy));
            // Only HAProxy has health checks.
            text = text.replacen(" port 5557 ", &format!(" port {} ", cluster.health_port(proxy)), 1);
        }

        let base = dir.join(&name);
        let mut command = match kind {
            Balancer::Nginx | Balancer::Unpooled => nginx(&text, &base),
            Balancer::Haproxy | Balancer::Shared => haproxy(&text, &base),
        };
        let _process = BalancerProcess::start(&mut command, &base, &[plain, tls]);
        Running { name, plain, tls, _process }
    }
}

/// Prepares nginx. The paths of its files begin with `base`.
fn nginx(configuration: &str, base: &Path) -> Command {
    // By default these directories are in /var.
    let directories = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|module| format!("{module}_temp_path {};\n", base.display()));
    let file = base.with_extension("conf");
    fs::write(&file, replace(configuration, "http {\n", &format!("http {{\n{}", directories.concat())))
        .unwrap();

    // Under root, the workers would change to a user that may not have access to the test's directory. For other users,
    // nginx ignores the directive.
    let directives = format!("daemon off; user root; pid {}.pid;", base.display());
    let mut command = tool("nginx");
    command.args(["-e", "stderr", "-g", &directives, "-c"]).arg(file);
    command
}

fn create_certificate(dir: &Path) {
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
                   -addext subjectAltName=IP:127.0.0.1 -keyout mq.key -out mq.crt";
    output(Command::new("openssl").args(request.split(' ')).current_dir(dir));

    let parts = ["mq.crt", "mq.key"].map(|name| fs::read(dir.join(name)).unwrap());
    fs::write(dir.join("mq.pem"), parts.concat()).unwrap();
}
