//! Gives each server of a [`Group`] its own `tls.config.file`, issues the certificates, and connects through TLS.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;
use testkit::wait::until;
use tests::group::{Group, Setup, TOKEN};
use tests::replica::runtime_info;
use tests::server::Server;
use tls::testing::Authority;
use tls::{Connector, MEMBER_NAME};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

/// Port offsets relative to a server's main port.
pub const SECURE: i16 = -1;
pub const HA: i16 = 1;
pub const OUTSIDE: i16 = 1;
pub const BROKER_ADMIN: i16 = 4;
pub const CONTROLLER_ADMIN: i16 = -1;

const PATHS: &str = "tls.server.certPath=server.crt\ntls.server.keyPath=server.key\ntls.internal.certPath=member.crt\n\
    tls.internal.keyPath=member.key\ntls.internal.trustCertPath=member-ca.crt";

/// A group of two brokers that can use TLS.
pub struct Secured {
    pub group: Group,
    pub files: TlsFiles,
    /// The index of the first master.
    master: usize,
    runtime: Runtime,
}

/// The files that the servers watch.
pub struct TlsFiles {
    /// CA of the server certificates that clients see.
    pub company: Authority,
    /// CA of the certificates that members present to each other.
    pub cluster: Authority,
    dir: TempDir,
}

impl Secured {
    /// Starts the servers with certificates but TLS disabled. Sends wait for both brokers, and timeouts are long enough
    /// that a busy machine causes no failover.
    pub fn start(controllers: u16) -> Secured {
        let setup = Setup {
            controllers,
            sync: true,
            config: &[("slaveTimeout", "60000")],
            controller_config: &[
                ("minInSyncReplicas", "2"),
                ("leaseDurationMillis", "50000"),
                ("electionTimeoutMillis", "60000"),
            ],
            names_config: &[("tls.server.listenerModes", "outside=enforcing")],
            ..Setup::pair()
        };
        let files = TlsFiles {
            company: Authority::new("company"),
            cluster: Authority::new("cluster"),
            dir: tempfile::Builder::new().prefix("gantry-test-").tempdir().unwrap(),
        };

        let group = Group::start_prepared(&setup, |group| files.prepare(group));
        let master = if controllers == 0 { 0 } else { group.wait_healthy() };
        Secured { group, files, master, runtime: Runtime::new().unwrap() }
    }

    pub fn master(&self) -> &Server {
        self.group.broker(self.master)
    }

    pub fn slave(&self) -> &Server {
        self.group.broker(self.group.next(self.master))
    }

    pub fn epoch(&self) -> Option<String> {
        runtime_info(&self.master().addr()).unwrap().remove("masterEpoch")
    }

    /// Returns a local plaintext address that forwards through `tls` to the server's main port plus an offset.
    pub fn tunnel(&self, server: &Server, port_offset: i16, tls: &Connector) -> std::net::SocketAddr {
        let target = format!("127.0.0.1:{}", port(server, port_offset));
        let listener = self.runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let (entrance, tls) = (listener.local_addr().unwrap(), tls.clone());
        self.runtime.spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                if let (Ok(()), Ok(mut far)) =
                    (near.set_nodelay(true), tls.connect(&client::resolver::watch(&target)).await)
                {
                    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
                }
            }
        });
        entrance
    }
}

impl TlsFiles {
    fn prepare(&self, group: &Group) {
        let path = |name: &str| self.dir.path().join(name).display().to_string();
        self.issue(2200);
        self.write("token", TOKEN);

        for server in group.servers() {
            let file = format!("{}.properties", server.name);
            self.write(&file, PATHS);
            server.set("tls.config.file", &path(&file));
        }
        group.names.set("listenerPorts", &format!("outside={}", port(&group.names, OUTSIDE)));
        for broker in group.brokers() {
            broker.set("secureListenPort", &port(broker, SECURE).to_string());
            broker.set("adminPort", &port(broker, BROKER_ADMIN).to_string());
            broker.set("adminTokenFile", &path("token"));
        }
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
}

fn port(server: &Server, offset: i16) -> u16 {
    server.port().wrapping_add_signed(offset)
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
