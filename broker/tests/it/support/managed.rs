//! Runs a broker as the operator does: with a live settings file and a token-protected admin port.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use broker::base::settings::live_file::BaseConfig;
use broker::{AdminListeners, RunError, Sockets};
use client::admin_status::AdminStatus;
use daemon::signals::Shutdown;
use protocol::header::Serialization;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::{Wire, pairs, with_deadline};

const TOKEN: &str = "secret";

/// A running broker and its pod directory, which holds `store`, `live.properties` and `token`.
pub struct ManagedBroker {
    pub addr: SocketAddr,
    admin: SocketAddr,
    http: SocketAddr,
    dir: PathBuf,
    shutdown: Shutdown,
    task: JoinHandle<Result<(), RunError>>,
}

impl ManagedBroker {
    pub async fn start(dir: &Path, settings: &[(&str, &str)]) -> ManagedBroker {
        super::until_unlocked(&dir.join("store")).await;
        let token = dir.join("token");
        std::fs::write(&token, TOKEN).unwrap();
        let mut given = pairs(&dir.join("store"), settings);
        given.push(("adminTokenFile".to_owned(), token.display().to_string()));
        let base_config = BaseConfig::without_live(given).unwrap();
        let bind = async || {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let addr = listener.local_addr().unwrap();
            (listener, addr)
        };
        let ((remoting, addr), (fast, _), (slaves, _)) = (bind().await, bind().await, bind().await);
        let ((http, http_addr), (admin, admin_addr)) = (bind().await, bind().await);
        let sockets: broker::OpenSockets = Box::new(move |config| {
            let slaves = (!config.live.is_slave()).then_some(slaves);
            Box::pin(async { Ok(Sockets { clients: [remoting, fast], slaves }) })
        });
        let admin_listeners = AdminListeners { http: Some(http), admin: Some(admin) };
        let (shutdown, file) = (Shutdown::new(), dir.join("live.properties"));
        let task = tokio::spawn(broker::run_with_live_config(
            base_config,
            file,
            admin_listeners,
            sockets,
            shutdown.clone(),
        ));
        ManagedBroker { addr, admin: admin_addr, http: http_addr, dir: dir.to_owned(), shutdown, task }
    }

    /// Replaces its live file.
    pub fn write_live(&self, text: &str) {
        write_live(&self.dir, text);
    }

    /// Sends live settings to the admin port. Returns the HTTP status and body.
    pub async fn push(&self, text: &str) -> (u16, String) {
        request(self.admin, "PUT /admin/v1/config", text).await
    }

    pub async fn status(&self) -> AdminStatus {
        let (code, body) = request(self.admin, "GET /admin/v1/status", "").await;
        assert_eq!(code, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    }

    /// Polls the status until it meets a condition.
    pub async fn status_until(&self, what: &str, condition: impl Fn(&AdminStatus) -> bool) -> AdminStatus {
        let mut last = None;
        let wait = async {
            loop {
                let status = self.status().await;
                if condition(&status) {
                    return status;
                }
                last = Some(status);
            }
        };
        let found = tokio::time::timeout(super::DEADLINE, wait).await;
        found.unwrap_or_else(|_| panic!("not in time: {what}: {last:?}"))
    }

    pub async fn ready(&self) -> AdminStatus {
        self.status_until("ready", |status| status.ready).await
    }

    pub async fn probe(&self, path: &str) -> (u16, String) {
        request(self.http, &format!("GET {path}"), "").await
    }

    pub async fn connect(&self) -> Wire {
        Wire::connect(self.addr, Serialization::Json).await
    }

    /// Waits until the broker exits without being asked to.
    pub async fn ended(self) -> Result<(), RunError> {
        with_deadline("broker ends", self.task).await.unwrap()
    }

    pub async fn stop(self) {
        self.shutdown.trigger();
        with_deadline("broker stops", self.task).await.unwrap().unwrap();
    }
}

/// Atomically replaces the live settings file in a pod directory.
pub fn write_live(dir: &Path, text: &str) {
    let temp = dir.join("live.new");
    std::fs::write(&temp, text).unwrap();
    std::fs::rename(temp, dir.join("live.properties")).unwrap();
}

async fn request(addr: SocketAddr, request: &str, body: &str) -> (u16, String) {
    let mut stream = with_deadline("connect", TcpStream::connect(addr)).await.unwrap();
    let text = format!(
        "{request} HTTP/1.1\r\nhost: test\r\nauthorization: Bearer {TOKEN}\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(text.as_bytes()).await.unwrap();
    let mut response = String::new();
    with_deadline("a response", stream.read_to_string(&mut response)).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head[9..12].parse().unwrap(), body.trim_end().to_owned())
}
