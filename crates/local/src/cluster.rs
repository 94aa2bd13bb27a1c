//! A running cluster: launch it, wait until it is ready, edit it, hear of a member that is beyond help, stop it in order.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use manifest::cluster::status::Endpoints;
use manifest::documents::Documents;
use manifest::{Bundle, Role, Validated};
use members::{Caller, Secret};
use planner::access::SERVER;
use planner::documents::record_name;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::board::{Board, MemberFailed};
use crate::control::Call;
use crate::documents::{Declared, Keeper};
use crate::event::Event;
use crate::machine::Machine;
use crate::options::LocalOptions;
use crate::start_error::StartError;
use crate::supervisor::Listener;

/// The version of the members this command runs: its own.
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// From one look at all members to the next: while something comes of it, and at most.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// How long a cluster whose members are ready waits for its documents to be applied.
const APPLIED_WITHIN: Duration = Duration::from_secs(60);

/// A cluster of child processes. Stop it with [`Cluster::stop`]; dropping it asks the members to stop
/// too, but nobody waits for them then.
pub struct Cluster {
    board: Board,
    console: Option<String>,
    data: PathBuf,
    access: PathBuf,
    name: String,
    listener: Listener,
    orders: watch::Sender<Orders>,
    owner: JoinHandle<()>,
    keeper: JoinHandle<()>,
    /// Whether the documents have been applied once.
    applied: watch::Receiver<bool>,
}

/// What the owner of the machine is told.
#[derive(Default)]
struct Orders {
    stop: bool,
    /// The manifest as it was edited last.
    edited: Option<(Validated, Option<Documents>)>,
}

impl Cluster {
    /// Checks manifest, ports and data folder, then starts the members: name servers at once, brokers when
    /// those are ready. Call it inside a runtime; `listener` hears every [`Event`] and must not block.
    ///
    /// # Errors
    /// [`StartError`]; nothing has been started then.
    pub fn launch(
        manifest: &Validated,
        options: LocalOptions,
        listener: impl Fn(Event) + Send + Sync + 'static,
    ) -> Result<Cluster, StartError> {
        can_run(manifest)?;
        // The members inherit it.
        daemon::open_files::raise_limit();
        let listener: Listener = Arc::new(listener);
        let board = Board::new();
        let (calls, called) = mpsc::channel(1);
        let machine = Machine::start(
            manifest,
            options,
            board.clone(),
            Arc::clone(&listener),
            Arc::new(members::Real::new()),
            calls,
        )?;
        let (data, access) = (machine.data().to_owned(), machine.access_folder());
        let console = machine.console_link();
        let (orders, told) = watch::channel(Orders::default());
        let (declared, (done, applied)) = (watch::Sender::new(machine.declared()), watch::channel(false));
        let keeper = Keeper::open(data.join(record_name(manifest.name())), Arc::clone(&listener));
        let keeper = tokio::spawn(keeper.run(declared.subscribe(), done));
        let owner = tokio::spawn(look_after(machine, told, called, declared));
        Ok(Cluster {
            board,
            console,
            data,
            access,
            name: manifest.name().to_owned(),
            listener,
            orders,
            owner,
            keeper,
            applied,
        })
    }

    /// Waits until every member is ready, but for slaves that still catch up when their time is over; a note
    /// names those. Then waits for the documents. Safe to cancel.
    ///
    /// # Errors
    /// A member was given up; stop the cluster.
    pub async fn ready(&self) -> Result<(), MemberFailed> {
        let ready = async {
            self.board.all_ready(None).await;
            if timeout(APPLIED_WITHIN, self.applied.clone().wait_for(|applied| *applied)).await.is_err() {
                (self.listener)(Event::Note(
                    "topics, groups and users are not on every master yet".to_owned(),
                ));
            }
        };
        tokio::select! {
            () = ready => Ok(()),
            failed = self.board.first_failure() => Err(failed),
        }
    }

    /// Waits until a member is given up that was there from the start; without that, forever. Safe to cancel.
    pub async fn failed(&self) -> MemberFailed {
        self.board.first_failure().await
    }

    /// Hands over the manifest as it is now. What comes of it is told by [`Event`]s; one that cannot be followed changes
    /// nothing.
    pub fn edit(&self, manifest: Validated) {
        self.order(manifest, None);
    }

    /// The same with the documents beside it, which are followed only if the manifest is.
    pub fn edit_all(&self, bundle: Bundle) {
        self.order(bundle.cluster, Some(bundle.documents));
    }

    fn order(&self, manifest: Validated, documents: Option<Documents>) {
        let refused = |problem: String| (self.listener)(Event::EditRefused { problems: vec![problem] });
        if manifest.name() != self.name {
            return refused(format!(
                "metadata.name: {:?}: it is {:?} as long as this cluster runs; set it back, or start another one",
                manifest.name(),
                self.name
            ));
        }
        if let Err(error) = can_run(&manifest) {
            return refused(error.to_string());
        }
        self.orders.send_modify(|orders| orders.edited = Some((manifest, documents)));
    }

    /// Returns the name servers' addresses the way clients take them: `127.0.0.1:9876;127.0.0.1:9877`.
    pub fn name_server_address(&self) -> String {
        let addresses = self.board.addresses(Role::NameServer);
        addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(";")
    }

    /// Returns where clients connect while this manifest holds.
    pub fn endpoints(&self, manifest: &Validated) -> Endpoints {
        self.board.endpoints(manifest)
    }

    /// Returns the link that opens the console; it contains the key.
    pub fn console_link(&self) -> Option<&str> {
        self.console.as_deref()
    }

    /// Returns the process of a member, while there is one.
    pub fn pid(&self, member: &str) -> Option<u32> {
        self.board.pid(member)
    }

    /// Returns the folder that data and logs are in.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Returns the file with the authority that clients are to trust, if there is one.
    pub fn authority(&self) -> Option<PathBuf> {
        Some(self.access.join(SERVER.authorities)).filter(|file| file.exists())
    }

    /// Returns what members are called with now, whatever they ask of clients.
    pub fn caller(&self) -> Caller {
        Caller::of(&Secret::read_folder(&self.access).unwrap_or_default())
    }

    /// Stops gateways, proxies, masters, then slaves, which so get the last messages too, then controllers and name servers; each member has its
    /// time and is killed after that. Then removes what goes with the cluster: volumes that are not kept, and a
    /// temporary data folder.
    pub async fn stop(self) {
        // First, or it could write into a folder that is being removed.
        self.keeper.abort();
        let _ = self.keeper.await;
        self.orders.send_modify(|orders| orders.stop = true);
        // An owner that panicked has dropped the members, which end with their standard input.
        let _ = self.owner.await;
    }
}

fn can_run(manifest: &Validated) -> Result<(), StartError> {
    if !cfg!(feature = "controller") && manifest::resolve(manifest).controllers.is_some() {
        return Err(StartError::WithoutControllers);
    }
    let wanted = &manifest.cluster().spec.version;
    match wanted == VERSION {
        true => Ok(()),
        false => Err(StartError::Version { wanted: wanted.clone(), own: VERSION }),
    }
}

/// Owns the machine until it is told to stop, or nobody is left who could tell.
async fn look_after(
    mut machine: Machine,
    mut orders: watch::Receiver<Orders>,
    mut calls: mpsc::Receiver<Call>,
    declared: watch::Sender<Declared>,
) {
    let mut pause = FIRST_PAUSE;
    loop {
        let (mut edited, mut caller) = (None, None);
        tokio::select! {
            told = orders.changed() => {
                let orders = orders.borrow_and_update();
                if told.is_err() || orders.stop {
                    break;
                }
                edited = orders.edited.clone();
            }
            Some(call) = calls.recv() => {
                call.change.into_iter().for_each(|change| machine.annotate(change));
                caller = Some(call.answer);
            }
            () = machine.member_ended() => {}
            () = sleep(pause) => {}
        }
        let news = edited.is_some();
        if let Some((manifest, documents)) = edited {
            machine.edit(&manifest, documents);
        }
        let mut stop = orders.clone();
        let wrote = tokio::select! {
            wrote = machine.pass() => wrote,
            // Also when nobody is left who could tell.
            _ = stop.wait_for(|orders| orders.stop) => break,
        };
        let now = machine.declared();
        if *declared.borrow() != now {
            declared.send_replace(now);
        }
        if let Some(caller) = caller {
            // It may have given up.
            let _ = caller.send(machine.cluster());
        }
        pause = if news || wrote { FIRST_PAUSE } else { (pause * 2).min(LONGEST_PAUSE) };
    }
    machine.stop().await;
}
