//! TLS test fixture: a name server, two brokers and optional controllers as processes, each with its own
//! `tls.config.file`.

use std::fs;
use std::time::Duration;

use protocol::bodies::controller_status::ControllerCommand;
use tempfile::TempDir;
use testkit::http;
use testkit::ports::Slot;
use testkit::wait::until;
use tests::group::owned;
use tests::replica::runtime_info;
use tests::server::{Program, Server};
use tls::testing::Authority;
use tls::{Connector, MEMBER_NAME};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

pub const TOKEN: &str = "the-token-of-a-test-cluster";

const PATHS: &str = "tls.server.certPath=server.crt\ntls.server.keyPath=server.key\ntls.internal.certPath=member.crt\n\
    tls.internal.keyPath=member.key\ntls.internal.trustCertPath=member-ca.crt";

pub struct Fixture {
    pub names: Server,
    pub controllers: Vec<Server>,
    /// The master first.
    pub brokers: Vec<Server>,
    /// CA of the server certificates that clients see.
    pub company: Authority,
    /// CA of the certificates that members present to each other.
    pub cluster: Authority,
    runtime: Runtime,
    dir: TempDir,
    _slot: Slot,
}

impl Fixture {
    /// Starts the servers with certificates but TLS disabled. Sends wait for both brokers, and timeouts are long enough
    /// that a busy machine causes no failover.
    pub fn start(controllers: u16) -> Fixture {
        let (slot, dir) = (Slot::take(), tempfile::Builder::new().prefix("gantry-test-").tempdir().unwrap());
        let path = |name: &str| dir.path().join(name).display().to_string();
        let port = |port: u16| (port + slot.offset).to_string();
        let server = |name: &str, program, ports: [u16; 2], own: &[(&str, &str)]| {
            let file = path(&format!("{name}.properties"));
            fs::write(&file, PATHS).unwrap();
            let [listen, health] = ports.map(port);
            let common = [
                ("bindAddress", "127.0.0.1"),
                ("listenPort", &listen),
                ("healthPort", &health),
                ("tls.config.file", &file),
            ];
            Server::new(
                dir.path(),
                name,
                program,
                ports.map(|port| port + slot.offset),
                None,
                &owned(&[&common, own].concat()),
            )
        };
        let outside = format!("outside={}", port(9877));
        let own = [
            ("kvConfigPath", &*path("kv")),
            ("listenerPorts", &outside),
            ("tls.server.listenerModes", "outside=enforcing"),
        ];
        let names = server("names", Program::NameServer, [9876, 9776], &own);
        let peers =
            Vec::from_iter((0..controllers).map(|i| format!("127.0.0.1:{}", port(9678 + 10 * i)))).join(";");
        let controller = |i: u16| {
            let own = [
                ("adminPort", &*port(9677 + 10 * i)),
                ("adminTokenFile", &path("token")),
                ("controllerStorePath", &path(&format!("controller-{i}/store"))),
                ("controllerPeers", &peers),
                ("minInSyncReplicas", "2"),
                ("leaseDurationMillis", "50000"),
                ("electionTimeoutMillis", "60000"),
            ];
            server(&format!("controller-{i}"), Program::Controller, [9678 + 10 * i, 9676 + 10 * i], &own)
        };
        let broker = |i: u16| {
            let role = match (controllers, i) {
                (0, 0) => [("brokerRole", "SYNC_MASTER"), ("inSyncReplicas", "2")],
                (0, _) => [("brokerRole", "SLAVE"), ("slaveReadEnable", "true")],
                _ => [("enableControllerMode", "true"), ("controllerAddr", &*peers)],
            };
            let own = [
                role[0],
                role[1],
                ("brokerName", "group"),
                ("brokerId", &i.to_string()),
                ("namesrvAddr", &names.addr()),
                ("secureListenPort", &port(10910 + 20 * i)),
                ("adminPort", &port(10915 + 20 * i)),
                ("adminTokenFile", &path("token")),
                ("storePathRootDir", &path(&format!("broker-{i}/store"))),
                ("autoCreateTopicEnable", "true"),
                ("autoCreateSubscriptionGroup", "true"),
                ("slaveTimeout", "60000"),
                ("mappedFileSizeCommitLog", "8MiB"),
                ("diskMaxUsedSpaceRatio", "95"),
                ("diskSpaceCleanForciblyRatio", "97"),
                ("diskSpaceWarningLevelRatio", "98"),
            ];
            server(&format!("broker-{i}"), Program::Broker, [10911 + 20 * i, 10914 + 20 * i], &own)
        };
        let mut rig = Fixture {
            controllers: (0..controllers).map(controller).collect(),
            brokers: (0..2).map(broker).collect(),
            names,
            company: Authority::new("company"),
            cluster: Authority::new("cluster"),
            runtime: Runtime::new().unwrap(),
            dir,
            _slot: slot,
        };
        rig.launch();
        rig
    }

    fn launch(&mut self) {
        self.write("token", TOKEN);
        self.issue(2200);
        self.servers().for_each(Server::start);
        if let Some(first) = self.controllers.first() {
            let order =
                serde_json::to_string(&ControllerCommand::Initialize { identity: "first".to_owned() })
                    .unwrap();
            until("a controller to be initialized", || {
                http::admin(first.health() + 1, TOKEN, "POST /admin/v1/orders", &order)
            });
        }
        self.servers().for_each(Server::wait_ready);
        // Only a master has a connection on its HA port.
        let is_master = |broker: &Server| broker.metric("gantry_connections", "members") == Some(1.0);
        let master = until("a slave to follow", || self.brokers.iter().position(is_master));
        self.brokers.swap(0, master);
    }

    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        [&self.names].into_iter().chain(&self.controllers).chain(&self.brokers)
    }

    pub fn epoch(&self) -> Option<String> {
        runtime_info(&self.brokers[0].addr()).unwrap().remove("masterEpoch")
    }

    /// Writes certificates that expire in this year, one file after the other.
    pub fn issue(&self, year: i32) {
        self.write("member-ca.crt", &self.cluster.pem());
        for (stem, authority, name) in
            [("server", &self.company, "localhost"), ("member", &self.cluster, MEMBER_NAME)]
        {
            let issued = authority.issue_for(&[name], 2000..year);
            self.write(&format!("{stem}.crt"), &issued.certificate);
            self.write(&format!("{stem}.key"), &issued.key);
        }
    }

    /// Sets `tls.internal.mode` on these servers and waits until it is in effect.
    pub fn switch(&self, servers: &[&Server], mode: tls::Mode) {
        for server in servers {
            self.write(
                &format!("{}.properties", server.name),
                &format!("{PATHS}\ntls.internal.mode={mode:?}"),
            );
        }
        servers
            .iter()
            .for_each(|server| wait_for(server, "gantry_tls_mode", "members", f64::from(mode as u8)));
    }

    fn write(&self, name: &str, text: &str) {
        let next = self.dir.path().join("next");
        fs::write(&next, text).unwrap();
        fs::rename(next, self.dir.path().join(name)).unwrap();
    }

    pub fn client(&self) -> Connector {
        Connector::client(self.company.pem().as_bytes(), None, Some("localhost")).unwrap()
    }

    /// Returns a connector that presents a member certificate from `issuer`.
    pub fn member(&self, issuer: &Authority) -> Connector {
        let own = issuer.issue(&[MEMBER_NAME]);
        Connector::member(
            own.certificate.as_bytes(),
            own.key.as_bytes(),
            self.cluster.pem().as_bytes(),
            false,
        )
        .unwrap()
    }

    /// Returns a local plaintext address that forwards through `tls` to the server's main port plus an offset.
    pub fn tunnel(&self, server: &Server, port_offset: i16, tls: &Connector) -> std::net::SocketAddr {
        let mut target: std::net::SocketAddr = server.addr().parse().unwrap();
        target.set_port(target.port().wrapping_add_signed(port_offset));
        let listener = self.runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let (entrance, tls) = (listener.local_addr().unwrap(), tls.clone());
        self.runtime.spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                if let (Ok(()), Ok(mut far)) =
                    (near.set_nodelay(true), tls.connect(&client::resolver::watch(&target.to_string())).await)
                {
                    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
                }
            }
        });
        entrance
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        self.servers().for_each(Server::kill);
    }
}

/// Waits until a metric has a value.
pub fn wait_for(server: &Server, metric: &str, labels: &str, want: f64) {
    until(&format!("{metric}{{{labels}}} of {} to be {want}", server.name), || {
        match server.metric(metric, labels) {
            Some(value) if value == want => Ok(()),
            other => {
                // Poll slowly: a scrape is expensive in a debug build.
                std::thread::sleep(Duration::from_millis(100));
                Err(format!("it is {other:?}"))
            }
        }
    });
}
