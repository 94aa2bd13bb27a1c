//! Test harness: in-process controllers, each on its own runtime, and scripted brokers.

use std::fs;
use std::net::TcpListener;
use std::sync::Arc;
use std::thread::JoinHandle;

use controller::{Config, Listeners};
use daemon::signals::Shutdown;
use protocol::bodies::controller_status::{ControllerCommand, ControllerStatus};
use protocol::bodies::failover::{Assignment, Heartbeat, Register, Sender};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use remoting::{Client, ClientOptions, OnRequest, Response};
use tempfile::TempDir;
use testkit::wait::DEADLINE;
use testkit::wait::asynchronous::until;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;

pub const TOKEN: &str = "sesame";

/// A controller that can be started and killed. Its ports stay bound while it is down, so peers see it as unresponsive.
pub struct TestController {
    pub dir: TempDir,
    /// The host in its address.
    pub host: String,
    /// Remoting, health, admin.
    ports: [TcpListener; 3],
    running: Option<(Shutdown, JoinHandle<()>)>,
}

impl TestController {
    pub fn new() -> TestController {
        let ports = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("token"), format!("{TOKEN}\n")).unwrap();
        TestController { dir, host: "127.0.0.1".to_owned(), ports, running: None }
    }

    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.ports[0].local_addr().unwrap().port())
    }

    /// Starts the controller, with a live file if one exists. The election timeout is so long that no broker ever times
    /// out.
    pub fn start(&mut self) {
        let (dir, address) = (self.dir.path().display(), self.address());
        let text = format!(
            "brokerClusterName=mq\ncontrollerAddress={address}\ncontrollerStorePath={dir}/store\n\
             adminTokenFile={dir}/token\nheartbeatIntervalMillis=20\nelectionTimeoutMillis=3600000"
        );
        let config = Config::from_properties(&daemon::config::parse(&text).unwrap()).unwrap();
        let live = Some(self.dir.path().join("live")).filter(|file| file.exists());
        let (ports, kill) = (self.ports.each_ref().map(|port| port.try_clone().unwrap()), Shutdown::new());
        let killed = kill.clone();
        let run = move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
                let [remoting, health, admin] = ports.each_ref().map(|port| {
                    port.set_nonblocking(true).unwrap();
                    tokio::net::TcpListener::from_std(port.try_clone().unwrap()).unwrap()
                });
                let listeners = Listeners { remoting, health: Some(health), admin: Some(admin) };
                tokio::select! {
                    ended = controller::run(config.clone(), live.clone(), listeners, Shutdown::new()) => Some(format!("{ended:?}")),
                    () = killed.wait() => None,
                }
            })
        };
        // A controller that moved its database aside exits. Restart it once, as a supervisor would.
        let thread = std::thread::spawn(move || {
            if let Some(ended) = run() {
                assert!(ended.contains("joins as a new node"), "{ended}");
                assert_eq!(run(), None);
            }
        });
        self.running = Some((kill, thread));
    }

    /// Aborts all of the controller's tasks without a clean shutdown.
    pub fn kill(&mut self) {
        if let Some((kill, thread)) = self.running.take() {
            kill.trigger();
            assert!(thread.join().is_ok() || std::thread::panicking());
        }
    }

    pub fn lose_disk(&mut self) {
        self.kill();
        fs::remove_dir_all(self.dir.path().join("store")).unwrap();
    }

    pub fn write_live(&self, text: &str) {
        fs::write(self.dir.path().join("next"), text).unwrap();
        fs::rename(self.dir.path().join("next"), self.dir.path().join("live")).unwrap();
    }

    /// Sends a request such as `GET /readyz`, and returns status and body.
    pub async fn http_as(&self, token: &str, request: &str, body: &str) -> (u16, String) {
        let port = &self.ports[if request.contains("/admin") { 2 } else { 1 }];
        let head =
            format!("{request} HTTP/1.0\r\nAuthorization: Bearer {token}\r\nContent-Length: {}", body.len());
        until(request, async || {
            let mut stream = tokio::net::TcpStream::connect(port.local_addr().unwrap()).await.ok()?;
            stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await.ok()?;
            let mut response = String::new();
            tokio::time::timeout(DEADLINE, stream.read_to_string(&mut response)).await.ok()?.ok()?;
            Some((response.get(9..12)?.parse().ok()?, response.split_once("\r\n\r\n")?.1.trim().to_owned()))
        })
        .await
    }

    pub async fn http(&self, request: &str, body: &str) -> (u16, String) {
        self.http_as(TOKEN, request, body).await
    }

    pub async fn status(&self) -> ControllerStatus {
        serde_json::from_str(&self.http("GET /admin/v1/status", "").await.1).unwrap()
    }

    pub async fn order(&self, order: ControllerCommand) -> Result<(), String> {
        match self.http("POST /admin/v1/orders", &serde_json::to_string(&order).unwrap()).await {
            (200, _) => Ok(()),
            (409, why) => Err(why),
            other => panic!("{other:?}"),
        }
    }

    pub async fn initialize(&self, identity: &str) {
        until("it is initialized", async || {
            self.order(ControllerCommand::Initialize { identity: identity.into() }).await.ok()
        })
        .await;
    }

    pub async fn call(&self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
        self.connect(Arc::default()).await.call(code, &Fields(fields), body, DEADLINE).await.unwrap()
    }

    async fn connect(&self, notified: Arc<Notify>) -> Client {
        let on_request = Some(OnRequest::new(move |_| notified.notify_one()));
        let options = ClientOptions { connect_timeout: DEADLINE, on_request, ..ClientOptions::default() };
        Client::connect(&self.address(), options).await.unwrap()
    }
}

impl Drop for TestController {
    fn drop(&mut self) {
        self.kill();
    }
}

pub async fn leader(servers: &[TestController]) -> (usize, ControllerStatus) {
    until("a controller leads", async || {
        for (at, server) in servers.iter().enumerate().filter(|(_, server)| server.running.is_some()) {
            let status = server.status().await;
            if status.leads {
                return Some((at, status));
            }
        }
        None
    })
    .await
}

pub fn registration(member: u32) -> Register {
    Register {
        cluster: "mq".into(),
        group: "a".into(),
        member,
        store_id: format!("store-{member}"),
        address: format!("a-{member}:10911"),
        ..Register::default()
    }
}

/// A scripted member of group `a`.
#[derive(Default)]
pub struct Broker {
    pub heartbeat: Heartbeat,
    pub notified: Arc<Notify>,
    client: Option<Client>,
}

impl Broker {
    pub async fn register(servers: &[TestController], member: u32) -> Broker {
        let mut broker = Broker::default();
        let incarnation = broker
            .request(servers, RequestCode::CONTROLLER_REGISTER_BROKER, &registration(member))
            .await
            .incarnation;
        broker.heartbeat.from = Sender { group: "a".into(), member, incarnation };
        broker
    }

    /// Registers members 0 and 1, and returns them once member 0 is the master.
    pub async fn pair(servers: &[TestController]) -> [Broker; 2] {
        let mut pair = [Broker::register(servers, 0).await, Broker::register(servers, 1).await];
        until("member 0 has a lease", async || {
            pair[1].beat(servers).await;
            pair[0].beat(servers).await.lease.then_some(())
        })
        .await;
        pair
    }

    pub async fn beat(&mut self, servers: &[TestController]) -> Assignment {
        self.request(servers, RequestCode::BROKER_HEARTBEAT, &self.heartbeat.clone()).await
    }

    pub async fn request(
        &mut self,
        servers: &[TestController],
        code: RequestCode,
        body: &impl JsonBody,
    ) -> Assignment {
        let response = until("the leader responds", async || {
            let client = match self.client.take() {
                Some(client) => client,
                None => servers[leader(servers).await.0].connect(self.notified.clone()).await,
            };
            let response =
                client.call(code, &Fields(&[("token", TOKEN)]), &body.encode(), DEADLINE).await.ok();
            response
                .filter(|it| it.code != ResponseCode::CONTROLLER_NOT_LEADER)
                .inspect(|_| self.client = Some(client))
        })
        .await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{:?}", response.remark);
        Assignment::decode(&response.body).unwrap()
    }
}
