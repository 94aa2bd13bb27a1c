//! A cluster that is followed through the JSON events of `gantry up`, so that its members and masters may change. The
//! methods here need a cluster from [`Cluster::with_events`].

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::MutexGuard;

use rustix::process::Signal;
use serde_json::Value;
use testkit::wait::until;

use super::{Cluster, Dir};
use crate::application_ledger::workload::Addresses;
use crate::command::Environment;
use crate::process::Process;

/// What `gantry up` has reported.
#[derive(Default)]
pub(super) struct Reported {
    /// Present once the cluster is ready.
    addresses: Option<Addresses>,
    /// The file that clients trust, if the cluster has TLS.
    ca: Option<PathBuf>,
    /// The directory with the credentials of the generated application user, if there is one.
    credentials: Option<PathBuf>,
    members: BTreeSet<String>,
    /// By broker name. Without an election, the master is the first member.
    elected: BTreeMap<String, String>,
    elections: usize,
    edit: Edit,
    last_wait: String,
    unexpected_exits: Vec<String>,
}

#[derive(Default, PartialEq, Eq)]
enum Edit {
    Written,
    Accepted,
    #[default]
    Applied,
}

impl Cluster {
    /// Starts a cluster in `dir`, and waits until it is ready. Dropping it kills all processes, and leaves their data and
    /// `up.log` to the caller.
    pub fn with_events(manifest: &str, dir: &Path, environment: Environment<'_>) -> Cluster {
        let arguments = ["--output=json", "--no-console"].map(str::to_owned);
        let cluster = Cluster::spawn(manifest, Dir::Kept(dir.to_owned()), environment, &arguments);
        cluster.addresses();
        cluster
    }

    /// Waits until the cluster is ready, and returns its addresses.
    pub fn addresses(&self) -> Addresses {
        until("gantry up to be ready", || {
            assert!(
                self.gantry().is_running(),
                "gantry up has ended; see up.log in {}",
                self.dir.path().display()
            );
            self.reported().addresses.clone()
        })
    }

    /// Returns the file that clients trust.
    pub fn ca(&self) -> PathBuf {
        self.reported().ca.clone().expect("the cluster is ready and has TLS")
    }

    /// Returns `NAME:PASSWORD` of the generated application user, if `gantry up` has printed where they are.
    pub fn application_user(&self) -> Option<String> {
        let dir = self.reported().credentials.clone()?;
        let read =
            |key| std::fs::read_to_string(dir.join(key)).expect("the printed directory has the credentials");
        Some(format!("{}:{}", read("username").trim(), read("password").trim()))
    }

    /// Returns the cluster with its status from the control socket. Unlike `gantry explain`, this causes no reconcile.
    pub fn latest(&self) -> io::Result<Value> {
        let name = format!("gantry-{}-{}.sock", rustix::process::geteuid().as_raw(), 9876 + self.slot.offset);
        let mut socket = UnixStream::connect(std::env::temp_dir().join(name))?;
        socket.write_all(br#""latest""#)?;
        socket.shutdown(Shutdown::Write)?;
        Ok(serde_json::from_str(&io::read_to_string(socket)?)?)
    }

    /// Returns what the last edit waits for, or `None` once it is applied.
    pub fn pending_edit(&self) -> Option<String> {
        let reported = self.reported();
        (reported.edit != Edit::Applied).then(|| reported.last_wait.clone())
    }

    /// Returns the members that have been ready and run now.
    pub fn members(&self) -> BTreeMap<String, Process> {
        let children = self.gantry().children();
        let find = |member: &String| {
            let (process, _) =
                children.iter().find(|(_, command)| command.contains(&format!("/{member}/")))?;
            Some((member.clone(), *process))
        };
        self.reported().members.iter().filter_map(find).collect()
    }

    /// Returns the numbers of the broker groups that have a running member.
    pub fn groups(&self) -> Vec<u32> {
        let prefix = format!("{}-broker-", self.name);
        let group_of = |member: String| member.strip_prefix(&prefix)?.split('-').next()?.parse().ok();
        Vec::from_iter(BTreeSet::from_iter(self.members().into_keys().filter_map(group_of)))
    }

    /// Returns the name of a group's master.
    pub fn master(&self, group: u32) -> String {
        let name = format!("{}-broker-{group}", self.name);
        self.reported().elected.get(&name).cloned().unwrap_or(self.broker_member(group))
    }

    /// Returns the number of elections in all broker groups.
    pub fn elections(&self) -> usize {
        self.reported().elections
    }

    /// Stops all processes, cleanly or as a crash would, and waits until the cluster is ready again.
    pub fn restart_all(&mut self, is_clean: bool, environment: Environment<'_>) {
        self.restart_after(is_clean, environment, || ());
    }

    /// As [`Cluster::restart_all`], and calls `meanwhile` while no process runs.
    pub fn restart_after(&mut self, is_clean: bool, environment: Environment<'_>, meanwhile: impl FnOnce()) {
        if is_clean {
            self.gantry().signal(Signal::TERM);
            until("gantry up to stop", || !self.gantry().is_running());
        }
        self.crash();
        meanwhile();

        self.reported().addresses = None;
        self.respawn(environment);
        self.addresses();
    }

    /// Returns the members that ended by themselves, which `gantry up` would otherwise hide by restarting them.
    pub fn unexpected_exits(&self) -> Vec<String> {
        self.reported().unexpected_exits.clone()
    }

    pub(super) fn crash(&mut self) {
        // It must not start a member that the list below lacks.
        self.gantry().signal(Signal::STOP);
        let members = self.gantry().children();
        members.iter().for_each(|(member, _)| member.signal(Signal::KILL));

        self.gantry().signal(Signal::KILL);
        // A process releases its ports and locks when its last thread has ended.
        until("the processes to end", || members.iter().all(|(member, _)| member.is_stopped()));
        self.gantry.wait().expect("gantry up is a child of this process");
    }

    pub(super) fn reported(&self) -> MutexGuard<'_, Reported> {
        self.reported.lock().unwrap_or_else(|e| e.into_inner())
    }
}

impl Reported {
    pub(super) fn on_edit_written(&mut self) {
        self.edit = Edit::Written;
    }

    pub(super) fn on_event(&mut self, event: &Value) {
        let field = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
        match field("event").as_str() {
            "cluster_ready" => {
                self.addresses =
                    Some(Addresses { name_servers: field("name_server"), proxy: field("proxy") });
                self.ca = event["ca"].as_str().map(PathBuf::from);
                self.credentials = event["credentials"].as_str().map(PathBuf::from);
            }
            "ready" => self.members.extend([field("member")]),
            "elected" => {
                self.elected.insert(field("group"), field("member"));
                self.elections += 1;
            }
            "died" if !field("how").contains("SIGKILL") => self.unexpected_exits.push(event.to_string()),
            "edit_accepted" => self.edit = Edit::Accepted,
            "as_wanted" if self.edit == Edit::Accepted => self.edit = Edit::Applied,
            "waiting" | "edit_refused" => self.last_wait = event.to_string(),
            _ => {}
        }
    }
}
