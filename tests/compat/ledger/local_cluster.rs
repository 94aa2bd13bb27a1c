//! A `gantry up` whose manifest changes. Unlike `tests::cluster`, it learns its members from the events that the command
//! prints, and leaves its directory to the caller.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use rustix::process::Signal;
use serde_json::Value;
use testkit::ports::Slot;
use testkit::wait::until;
use tests::application_ledger::ordered::broker_name;
use tests::application_ledger::workload::Addresses;
use tests::command::{self, Environment};
use tests::pending_messages::now_ms;
use tests::process::{KillOnDrop, Process};

/// Brokers treat a tenth of this as recent, which the workload writes in seconds. Older messages are read from slaves,
/// and are skipped by a consumer group that the broker takes for a new one.
pub const SMALL_MEMORY: Environment<'static> = Environment::ApparentMemory(100_000);
const BROKER_PREFIX: &str = "ledger-broker-";

pub struct LocalCluster {
    gantry: KillOnDrop,
    dir: PathBuf,
    slot: Slot,
    state: Arc<Mutex<State>>,
}

/// What `gantry up` has reported.
#[derive(Default)]
struct State {
    /// Present once the cluster is ready.
    addresses: Option<Addresses>,
    /// The file that clients trust, if the cluster has TLS.
    ca: Option<PathBuf>,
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

impl LocalCluster {
    /// Starts the cluster in `dir`, and waits until it is ready.
    pub fn start(manifest: &str, dir: &Path, environment: Environment<'_>) -> LocalCluster {
        fs::write(dir.join("cluster.yaml"), manifest).unwrap();
        let slot = Slot::take();
        let state = Arc::default();

        let gantry = launch(dir, &slot, &state, environment);
        let cluster = LocalCluster { gantry, dir: dir.to_owned(), slot, state };
        cluster.addresses();
        cluster
    }

    /// Waits until the cluster is ready, and returns its addresses.
    pub fn addresses(&self) -> Addresses {
        until("gantry up to be ready", || {
            assert!(self.runner().is_running(), "gantry up has ended; see up.log in {}", self.dir.display());
            self.state().addresses.clone()
        })
    }

    pub fn ca(&self) -> PathBuf {
        self.state().ca.clone().expect("the cluster is ready and has TLS")
    }

    pub fn edit(&self, manifest: &str) {
        self.state().edit = Edit::Written;

        let draft = self.dir.join("cluster.yaml.new");
        fs::write(&draft, manifest).unwrap();
        fs::rename(draft, self.dir.join("cluster.yaml")).unwrap();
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
        let state = self.state();
        (state.edit != Edit::Applied).then(|| state.last_wait.clone())
    }

    /// Returns the members that have been ready and run now.
    pub fn members(&self) -> BTreeMap<String, Process> {
        let children = self.runner().children();
        let find = |member: &String| {
            let (process, _) =
                children.iter().find(|(_, command)| command.contains(&format!("/{member}/")))?;
            Some((member.clone(), *process))
        };
        self.state().members.iter().filter_map(find).collect()
    }

    /// Returns the numbers of the broker groups that have a running member.
    pub fn groups(&self) -> Vec<u32> {
        let group_of = |member: String| member.strip_prefix(BROKER_PREFIX)?.split('-').next()?.parse().ok();
        Vec::from_iter(BTreeSet::from_iter(self.members().into_keys().filter_map(group_of)))
    }

    pub fn master(&self, group: u32) -> String {
        let name = broker_name(group);
        self.state().elected.get(&name).cloned().unwrap_or(format!("{name}-0"))
    }

    /// Returns the number of elections in all broker groups.
    pub fn elections(&self) -> usize {
        self.state().elections
    }

    /// Stops all processes, cleanly or as a crash would, and waits until the cluster is ready again.
    pub fn restart(&mut self, is_clean: bool, environment: Environment<'_>) {
        if is_clean {
            self.runner().signal(Signal::TERM);
            until("gantry up to stop", || !self.runner().is_running());
        }
        self.kill();

        self.state().addresses = None;
        self.gantry = launch(&self.dir, &self.slot, &self.state, environment);
        self.addresses();
    }

    /// Returns the members that ended by themselves, which `gantry up` would otherwise hide by restarting them.
    pub fn unexpected_exits(&self) -> Vec<String> {
        self.state().unexpected_exits.clone()
    }

    fn kill(&mut self) {
        // It must not start a member that the list below lacks.
        self.runner().signal(Signal::STOP);
        let members = self.runner().children();
        members.iter().for_each(|(member, _)| member.signal(Signal::KILL));

        self.runner().signal(Signal::KILL);
        // A process releases its ports and locks when its last thread has ended.
        until("the processes to end", || members.iter().all(|(member, _)| member.is_stopped()));
        self.gantry.wait().unwrap();
    }

    pub fn runner(&self) -> Process {
        Process(self.gantry.id())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        self.kill();
    }
}

fn launch(dir: &Path, slot: &Slot, state: &Arc<Mutex<State>>, environment: Environment<'_>) -> KillOnDrop {
    let arguments = ["--output=json", "--no-console"].map(str::to_owned);
    let mut gantry =
        command::up(&dir.join("cluster.yaml"), &dir.join("data"), slot.offset, environment, &arguments);

    follow(gantry.stdout.take().unwrap(), dir, state.clone());
    follow(gantry.stderr.take().unwrap(), dir, state.clone());
    KillOnDrop(gantry)
}

/// Copies the output to `up.log`, with the same kind of times as the record, and applies its events.
fn follow(output: impl Read + Send + 'static, dir: &Path, state: Arc<Mutex<State>>) {
    let mut log = File::options().create(true).append(true).open(dir.join("up.log")).unwrap();
    thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            log.write_all(format!("{} {line}\n", now_ms()).as_bytes()).unwrap();
            if let Ok(event) = serde_json::from_str(&line) {
                state.lock().unwrap().on_event(&event);
            }
        }
    });
}

impl State {
    fn on_event(&mut self, event: &Value) {
        let field = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
        match field("event").as_str() {
            "cluster_ready" => {
                self.addresses =
                    Some(Addresses { name_servers: field("name_server"), proxy: field("proxy") });
                self.ca = event["ca"].as_str().map(PathBuf::from);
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
