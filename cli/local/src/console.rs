//! Socket activation for the web console of a local cluster. The runner holds the port and starts the console process
//! on the first connection, so an unused console costs nothing and its failures do not affect the cluster.
//!
//! The process receives the listening socket over its standard input, and exits when that closes.

use std::ffi::OsString;
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::Context;
use daemon::tasks;
use planner::access::CONSOLE_TLS;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::child::{command, last_log_line};
use crate::event::Event;
use crate::model::ClusterModel;
use crate::placement::HostLayout;
use crate::ports::CONSOLE;
use crate::supervisor::Listener;
use crate::{files, kept_ports, token};

/// Delay before the console can restart after it has exited.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Returns the socket that the runner has passed to this process, and makes the process exit when the runner does.
///
/// # Errors
/// Fails if this process was not started by a runner.
pub fn inherit() -> anyhow::Result<TcpListener> {
    let socket = kept_ports::receive(io::stdin()).and_then(|mut sockets| sockets.pop());
    let socket = socket.context("standard input carries no socket; only gantry up passes one")?;
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0);
    });
    Ok(socket.into())
}

/// The console's listening port and the task that starts its process on demand.
pub(crate) struct Console {
    pub(crate) port: u16,
    /// The key of the link. Used even if viewers log in as users, because an edit may disable access control.
    pub(crate) key: String,
    args: watch::Sender<Vec<OsString>>,
    task: JoinHandle<()>,
}

impl Console {
    /// Listens on the default port, or on a random one if that is taken.
    pub(crate) fn open(
        model: &ClusterModel,
        layout: &HostLayout,
        gantry_bin: PathBuf,
        listener: Listener,
    ) -> anyhow::Result<Console> {
        let bind = layout.exposure.as_ref().map_or(Ipv4Addr::LOCALHOST.into(), |exposure| exposure.bind);
        let socket = TcpListener::bind((bind, CONSOLE.saturating_add(layout.offset)))
            .or_else(|_| TcpListener::bind((bind, 0)))?;
        socket.set_nonblocking(true)?;
        let (port, key) = (socket.local_addr()?.port(), token::generate());
        let (args, args_rx) = watch::channel(args(model, layout));
        let activator = Activator { socket, gantry_bin, dir: console_dir(model, layout), key: key.clone() };
        let watched = args.subscribe();
        let is_closed = move || watched.has_changed().is_err();
        let task = tokio::spawn(tasks::until("console", is_closed, activator.run(args_rx, listener)));
        Ok(Console { port, key, args, task })
    }

    /// Restarts the process if an edit has changed its arguments.
    pub(crate) fn update(&self, model: &ClusterModel, layout: &HostLayout) {
        let args = args(model, layout);
        if *self.args.borrow() != args {
            self.args.send_replace(args);
        }
    }

    /// Ends the process and closes the port.
    pub(crate) async fn close(self) {
        drop(self.args);
        let _ = self.task.await;
    }
}

fn console_dir(model: &ClusterModel, layout: &HostLayout) -> PathBuf {
    layout.member_dir(&format!("{}-console", model.manifest().name()))
}

fn args(model: &ClusterModel, layout: &HostLayout) -> Vec<OsString> {
    let cluster = model.manifest().name();
    let acl = &model.manifest().cluster().spec.acl;
    let login: (&str, OsString) = if acl.is_enforced() {
        ("--login", "users".into())
    } else {
        ("--key-file", console_dir(model, layout).join("key").into())
    };
    let options = [
        ("-n", layout.name_servers(model).into()),
        ("--owners-file", layout.owners_file(cluster).into()),
        ("--member-tls", layout.access_dir(cluster).join(CONSOLE_TLS).into()),
        login,
    ];
    // Sample only without ACLs, because the console has no user of its own to sign requests with.
    let sample = (!acl.enabled).then(|| "--sample".into());
    let host =
        layout.exposure.as_ref().map(|exposure| ("--host", String::from(exposure.host.clone()).into()));
    options.into_iter().chain(host).flat_map(|(option, value)| [option.into(), value]).chain(sample).collect()
}

struct Activator {
    socket: TcpListener,
    gantry_bin: PathBuf,
    dir: PathBuf,
    key: String,
}

impl Activator {
    async fn run(self, mut args_rx: watch::Receiver<Vec<OsString>>, listener: Listener) {
        loop {
            let args = args_rx.borrow_and_update().clone();
            let serve = async {
                let exit = self
                    .serve(&args)
                    .await
                    .map_or_else(|error| format!("{error:#}"), |status| status.to_string());
                let last_line = last_log_line(&self.dir.join("log"))
                    .map(|last_line| format!("; last log line: {last_line}"));
                // Drop pending connections, which would otherwise restart a broken console over and over.
                while self.socket.accept().is_ok() {}
                listener(Event::Note(format!(
                    "the console has exited ({exit}) and restarts on the next connection{}",
                    last_line.unwrap_or_default()
                )));
                sleep(RESTART_DELAY).await;
            };
            tokio::select! {
                () = serve => {}
                changed = args_rx.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Waits for a connection, starts the process and waits for it to exit. Cancelling kills the process.
    async fn serve(&self, args: &[OsString]) -> anyhow::Result<ExitStatus> {
        // Wrap the listener as a stream to wait for readiness without accepting, which Tokio offers only for streams.
        TcpStream::from_std(OwnedFd::from(self.socket.try_clone()?).into())?.readable().await?;
        std::fs::create_dir_all(&self.dir).with_context(|| format!("create {}", self.dir.display()))?;
        files::write_token(&self.dir.join("key"), &self.key)?;
        let (stdin, child_end) = UnixStream::pair()?;
        kept_ports::send(&stdin, &[&self.socket])?;
        let mut process = command(&self.gantry_bin, child_end, &self.dir.join("log"))?
            .args(["console", "--inherit-socket"])
            .args(args)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("start {}", self.gantry_bin.display()))?;
        Ok(process.wait().await?)
    }
}
