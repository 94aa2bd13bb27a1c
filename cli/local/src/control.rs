//! The control socket of a local cluster. It replaces the Kubernetes API server: commands use it to read the cluster
//! with its status and to annotate it.
//!
//! It is a Unix socket in the temporary directory, named after the user and the first name server's port. Each end
//! checks that the peer is the same user. A connection carries one JSON request and one JSON response: the cluster for
//! an optional [`Annotation`] or the string `"latest"`, and the [`Addresses`] or an error for `{"advertise": ...}`.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use daemon::tasks;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};

use crate::addresses::Addresses;
use crate::event::ArchiveSummary;
use crate::exposure::Advertise;

/// Timeout of one exchange. It includes querying the members, some of which may not respond.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a request or response.
const MAX_MESSAGE_BYTES: u64 = 4 << 20;
/// Backoff after a failed accept, for example when file descriptors have run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// Commands that are served at a time; more wait in the backlog.
const MAX_CONNECTIONS: usize = 16;
/// The request for the result of the last reconcile.
const LATEST: &str = "latest";
/// The key of a request that changes the advertised addresses.
const ADVERTISE: &str = "advertise";

/// The key, in the returned status, of the path of the file that lists what custom resources manage.
pub const OWNERS_FILE: &str = "ownersFile";

/// A change of one annotation; without a value it is removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Annotation {
    pub key: String,
    pub value: Option<String>,
}

/// Applies an optional annotation change to the cluster whose first name server has this port, and returns the cluster
/// as an API server would.
///
/// # Errors
/// `NotFound` or `ConnectionRefused` if this user runs no such cluster. Any other error means that it did not respond.
pub async fn query(name_server_port: u16, change: Option<Annotation>) -> io::Result<Value> {
    call(name_server_port, &change).await
}

/// Returns the cluster as of the runner's last reconcile, without waiting for its members.
///
/// # Errors
/// Fails in the same cases as [`query`].
pub async fn latest(name_server_port: u16) -> io::Result<Value> {
    call(name_server_port, &LATEST).await
}

/// Changes the advertised addresses, and returns all addresses once clients get the new ones, or else the reason.
///
/// # Errors
/// Fails in the same cases as [`query`].
pub async fn advertise(name_server_port: u16, change: &Advertise) -> io::Result<Result<Addresses, String>> {
    call(name_server_port, &serde_json::json!({ ADVERTISE: change })).await
}

async fn call<T: DeserializeOwned>(name_server_port: u16, request: &impl Serialize) -> io::Result<T> {
    let exchange = async {
        let mut stream = UnixStream::connect(path(name_server_port)).await?;
        check_peer(&stream)?;
        write(&mut stream, request).await?;
        read(&mut stream).await
    };
    timeout(REQUEST_TIMEOUT, exchange).await?
}

/// A control request that waits for the next reconcile.
pub(crate) enum ControlRequest {
    Query { change: Option<Annotation>, reply: oneshot::Sender<Value> },
    Advertise { change: Advertise, reply: oneshot::Sender<Result<Addresses, String>> },
    Archive { reply: oneshot::Sender<Option<ArchiveSummary>> },
}

/// An open control socket, which is closed and removed on drop.
pub(crate) struct Socket {
    path: PathBuf,
    server: JoinHandle<()>,
    latest: watch::Sender<Value>,
}

impl Socket {
    /// Opens the socket and forwards requests to `calls`. The caller must own `name_server_port`.
    pub(crate) fn open(name_server_port: u16, calls: mpsc::Sender<ControlRequest>) -> Result<Socket, String> {
        let path = path(name_server_port);
        // Remove any socket left by a killed runner. If that fails, `bind` reports the error.
        let _ = std::fs::remove_file(&path);
        let listener = UnixListener::bind(&path).map_err(|error| {
            format!(
                "listen on {}: {error}; gantry explain, switchover and controllers will not find this cluster (TMPDIR \
                 selects another directory)",
                path.display()
            )
        })?;
        let (latest, published) = watch::channel(Value::Null);
        let server = tokio::spawn(tasks::endless("control-socket", async move {
            let mut connections = JoinSet::new();
            loop {
                while connections.try_join_next().is_some() {}
                if connections.len() >= MAX_CONNECTIONS {
                    connections.join_next().await;
                }
                match listener.accept().await {
                    // On failure, the command sees its connection close.
                    Ok((stream, _)) => {
                        let request = serve(stream, calls.clone(), published.clone());
                        connections.spawn(tasks::contain(timeout(REQUEST_TIMEOUT, request)));
                    }
                    Err(_) => sleep(ACCEPT_BACKOFF).await,
                }
            }
        }));
        Ok(Socket { path, server, latest })
    }

    /// Sets what [`latest`] returns.
    pub(crate) fn publish(&self, cluster: Value) {
        self.latest.send_replace(cluster);
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.server.abort();
        // If this fails, the next start replaces the file.
        let _ = std::fs::remove_file(&self.path);
    }
}

async fn serve(
    mut stream: UnixStream,
    calls: mpsc::Sender<ControlRequest>,
    latest: watch::Receiver<Value>,
) -> io::Result<()> {
    check_peer(&stream)?;
    let request: Value = read(&mut stream).await?;
    if request == LATEST {
        let cluster = latest.borrow().clone();
        return write(&mut stream, &cluster).await;
    }
    if let Some(change) = request.get(ADVERTISE) {
        let (reply, addresses) = oneshot::channel();
        let call = ControlRequest::Advertise { change: Advertise::deserialize(change)?, reply };
        calls.send(call).await.map_err(io::Error::other)?;
        return write(&mut stream, &addresses.await.map_err(io::Error::other)?).await;
    }
    let (reply, cluster) = oneshot::channel();
    let call = ControlRequest::Query { change: serde_json::from_value(request)?, reply };
    calls.send(call).await.map_err(io::Error::other)?;
    write(&mut stream, &cluster.await.map_err(io::Error::other)?).await
}

fn path(name_server_port: u16) -> PathBuf {
    std::env::temp_dir().join(format!("gantry-{}-{name_server_port}.sock", user()))
}

fn user() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// Checks that the peer is the same user, because the temporary directory is shared by all users.
fn check_peer(stream: &UnixStream) -> io::Result<()> {
    match stream.peer_cred()?.uid() {
        peer if peer == user() => Ok(()),
        peer => Err(io::Error::other(format!("the control socket belongs to user {peer}"))),
    }
}

async fn write(stream: &mut UnixStream, value: &impl Serialize) -> io::Result<()> {
    stream.write_all(&serde_json::to_vec(value)?).await?;
    stream.shutdown().await
}

async fn read<T: DeserializeOwned>(stream: &mut UnixStream) -> io::Result<T> {
    let mut text = Vec::new();
    stream.take(MAX_MESSAGE_BYTES).read_to_end(&mut text).await?;
    Ok(serde_json::from_slice(&text)?)
}
