//! Unmodified clients through the proxy's remoting port, behind a TCP load balancer. The cluster has two broker groups
//! with slaves. The ledger through this port is in `ledger/remoting_port.rs`.
//!
//! CI runs the oldest client with TLS and access control, and the ledger with 5.3. `make chaos` repeats that for every
//! client, with and without them, and adds the checks of the group `features`.

pub mod balanced;

use std::fs;
use std::process::Command;

use tempfile::TempDir;
use testkit::campaign::size;
use tests::cluster::Cluster;
use tests::command::{gantry, output, script};
use tests::options::Options;

use crate::security::clients::{PASSWORD, USER, write_secrets};
use balanced::BalancedProxies;

/// A normal user, with no permission on the cluster.
const APPLICATION: [&str; 2] = ["shop", "shop-secret"];
const SETTINGS: &[(&str, &str)] =
    &[("transactionCheckInterval", "10000"), ("transactionTimeOut", "3000"), ("traceTopicEnable", "true")];

const BOTH: [Security; 2] = [Security::Open, Security::Enforced];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Security {
    Open,
    /// TLS is required and ACLs are enforced.
    Enforced,
}

#[test]
fn serves_4_9() {
    size(&[Security::Enforced][..], &BOTH).iter().for_each(|security| check_client("4.9.8", *security));
}

#[test]
#[ignore = "the ledger has this client; make chaos runs it"]
fn serves_5_3() {
    BOTH.iter().for_each(|security| check_client("5.3.3", *security));
}

#[test]
#[ignore = "it repeats the checks of serves_4_9 with another client; make chaos runs it"]
fn serves_5_5() {
    BOTH.iter().for_each(|security| check_client("5.5.0", *security));
}

#[test]
#[ignore = "the ledger has the client that this starter wraps; make chaos runs it"]
fn serves_the_spring_boot_starter() {
    BOTH.iter().for_each(|security| check_spring(*security));
}

fn check_client(version: &str, security: Security) {
    // The ledger sends delayed messages and transactions through this port.
    let groups = size("core,proxy", "core,features,proxy");

    let fixture = Fixture::start(security);
    let mut run = fixture.java(script("compat/clients/run"));
    run.args(["--namesrv", &fixture.cluster.name_server(0), "--proxy", &fixture.proxies.address()])
        .args(["--client", version, "--group", groups, "--patience", "30000"])
        // A client's VIP channel uses the port two below.
        .args(["--except", "vip-channel-send"])
        .args(std::env::var("CLIENTS_ONLY").into_iter().flat_map(|names| ["--only".to_owned(), names]));
    if security == Security::Enforced {
        run.env("CLIENTS_ADMINISTRATOR", format!("{USER}:{PASSWORD}"))
            .env("CLIENTS_APPLICATION", APPLICATION.join(":"));
    }

    assert!(run.status().unwrap().success(), "{version}, {security:?}");
    fixture.assert_no_warnings();
}

fn check_spring(security: Security) {
    let fixture = Fixture::start(security);
    fixture.administer(&["topic", "create", "remoting"]);

    let address = fixture.proxies.address();
    let mut run = fixture.java(script("compat/only-proxy"));
    run.arg(&address).arg(script("compat/spring/run").get_program()).args(["remoting", &address, ""]);
    if security == Security::Enforced {
        for role in ["producer", "consumer"] {
            let [user, secret] = APPLICATION;
            run.args([
                format!("--rocketmq.{role}.access-key={user}"),
                format!("--rocketmq.{role}.secret-key={secret}"),
            ]);
        }
        run.arg("--rocketmq.producer.tls-enable=true");
    }

    assert!(run.status().unwrap().success(), "{security:?}");
    fixture.assert_no_warnings();
}

struct Fixture {
    proxies: BalancedProxies,
    cluster: Cluster,
    security: Security,
    secrets: TempDir,
}

impl Fixture {
    fn start(security: Security) -> Fixture {
        let secrets = tempfile::tempdir().unwrap();
        let options = Options {
            groups: 2,
            replicas: 2,
            replication: "mode: Sync",
            config: SETTINGS,
            ..Options::default()
        };
        let mut manifest = options.manifest("port");
        let mut arguments = Vec::new();
        if security == Security::Enforced {
            manifest += "  acl: { enabled: true, superUserSecretRef: { name: admin } }
  listeners: [{ name: internal, type: PodIP, port: 10911, tls: { mode: Required } }]
  tls: { issuer: { type: Secret, secretName: mine } }
";
            arguments.extend(write_secrets(secrets.path()));
        }
        let cluster = Cluster::with_arguments(&manifest, &arguments);

        let files = [
            ("aclFile", "acl.properties"),
            ("innerUserFile", "inner-users"),
            ("tls.config.file", "tls-proxy.properties"),
        ]
        .map(|(key, name)| (key, cluster.access_file(name).display().to_string()));
        let settings = files.each_ref().map(|(key, path)| (*key, path.as_str()));
        let proxies = BalancedProxies::start(&cluster.name_server(0), &settings);

        let fixture = Fixture { proxies, cluster, security, secrets };
        if security == Security::Enforced {
            fixture.create_application_user();
        }
        fixture
    }

    fn create_application_user(&self) {
        let [user, secret] = APPLICATION;
        let file = self.secrets.path().join("password");
        fs::write(&file, secret).unwrap();

        self.administer(&["access", "create", user, "--password-file", file.to_str().unwrap()]);
        self.administer(&["access", "allow", user, "Topic:*", "Pub,Sub"]);
        self.administer(&["access", "allow", user, "Group:*", "Sub"]);
    }

    fn administer(&self, arguments: &[&str]) {
        let mut command = Command::new(gantry());
        command.args(arguments).args(["-n", &self.cluster.name_server(0)]);
        if self.security == Security::Enforced {
            let authority = self.secrets.path().join("mine/ca.crt");
            command.env("GANTRY_USER", USER).env("GANTRY_SECRET", PASSWORD).env("GANTRY_CA", authority);
        }
        output(&mut command);
    }

    fn java(&self, mut command: Command) -> Command {
        if self.security == Security::Enforced {
            command.env("JDK_JAVA_OPTIONS", "-Dtls.enable=true");
        }
        command
    }

    fn assert_no_warnings(&self) {
        let of_proxies = self.proxies.proxies.iter().flat_map(|proxy| proxy.logged_warnings());
        assert_eq!(Vec::from_iter(of_proxies.chain(self.cluster.logged_warnings())), Vec::<String>::new());
    }
}
