//! The runner: the parent process of a local cluster's servers. Reconciles processes, directories and files with the
//! in-memory [`ClusterModel`] and records their state in it. Owned by a single task.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use manifest::Validated;
use manifest::documents::Documents;
use manifest::units::ByteSize;
use members::documents::Target;
use members::{Answers, Members, Secret};
use planner::Timestamp;
use planner::facts::Answer;
use planner::world::Errand;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::board::{Board, Standing};
use crate::console::Console;
use crate::control::{Annotation, Call, Socket};
use crate::documents::Declared;
use crate::event::Event;
use crate::files::{self, DataFolder};
use crate::free_ports::ports_in_use;
use crate::frontends;
use crate::health;
use crate::kept_file;
use crate::options::LocalOptions;
use crate::placement::{Placement, Site, store};
use crate::ports::{NAME_SERVER, loopback};
use crate::questions::{admin_port, groups, questions};
use crate::secrets;
use crate::start_error::StartError;
use crate::supervisor::{Listener, Supervisor};
use crate::told::Told;
use crate::world::{Refused, World, is_broker};

/// The status of a pod whose process has failed permanently and is not restarted.
const GIVEN_UP: &str = "CrashLoopBackOff";
/// The order in which members stop. Slaves stop after masters, so that they receive the last messages. Brokers with
/// controllers stop together, or each master would hand over to the next one to stop.
const LEAVING: [&str; 7] = ["gateway", "proxy", "master", "slave", "broker", "controller", "name server"];

/// The processes, directories and files of a cluster.
pub(crate) struct Machine {
    world: World,
    documents: Documents,
    site: Site,
    data: DataFolder,
    options: Arc<LocalOptions>,
    board: Board,
    listener: Listener,
    members: Arc<dyn Members>,
    /// What members said when they were asked last.
    answers: Answers,
    /// Current contents of the directory from which members read their certificates and users.
    mounted: Secret,
    running: BTreeMap<String, Running>,
    /// Each task returns the name of its member.
    supervisors: JoinSet<String>,
    told: Told,
    /// Members that have run before, so that their next start is reported as a restart.
    ran: BTreeSet<String>,
    /// Whether the model has changed since it was last persisted.
    unkept: bool,
    errands: Vec<Errand>,
    /// Members whose stores must be deleted.
    freed: Vec<String>,
    socket: Option<Socket>,
    console: Option<Console>,
    /// The error of the last command to the controllers. Commands are retried, but each error is reported only once.
    failed_order: Option<String>,
}

/// A member that was started.
struct Running {
    placement: Placement,
    stop: watch::Sender<bool>,
    /// Whether its supervisor has exited, because the member was stopped or failed permanently.
    ended: bool,
}

impl Machine {
    /// Loads the cluster's persisted state from the data directory and starts its members.
    ///
    /// # Errors
    /// On error, nothing has been started.
    pub(crate) fn start(
        manifest: &Validated,
        options: LocalOptions,
        board: Board,
        listener: Listener,
        members: Arc<dyn Members>,
        calls: mpsc::Sender<Call>,
    ) -> Result<Machine, StartError> {
        let data = DataFolder::open(options.data.as_deref(), manifest.name())?;
        let refused = |Refused(why)| StartError::Refused(why);
        let here = manifest.elsewhere().map_err(|problems| refused(problems.into()))?;
        let (kept, note) = kept_file::load(&data, &here)?;
        note.into_iter().for_each(|note| listener(Event::Note(note)));
        let told = Told::new(&kept, here.cluster());
        let world = World::new(here, kept, now()).map_err(refused)?;
        let site = Site {
            data: data.path.clone(),
            offset: options.port_offset,
            stops_within: options.broker_stops_within,
            frontends: BTreeMap::new(),
        };
        let mut machine = Machine {
            world,
            documents: options.documents.clone(),
            site,
            data,
            options: Arc::new(options),
            board,
            listener,
            members,
            answers: Answers::default(),
            mounted: Secret::default(),
            running: BTreeMap::new(),
            supervisors: JoinSet::new(),
            told,
            ran: BTreeSet::new(),
            unkept: false,
            errands: Vec::new(),
            freed: Vec::new(),
            socket: None,
            console: None,
            failed_order: None,
        };
        match machine.begin(manifest, calls) {
            Ok(()) => Ok(machine),
            Err(error) => {
                machine.data.remove_if_temporary();
                Err(error)
            }
        }
    }

    fn begin(&mut self, manifest: &Validated, calls: mpsc::Sender<Call>) -> Result<(), StartError> {
        secrets::read(&self.options.secrets).try_for_each(|secret| secret.map(drop))?;
        self.world.secrets = self.given_secrets();
        // Stores that exist without a state file need the inner user that sealed their passwords.
        self.mounted = Secret::read_folder(&self.access_folder()).unwrap_or_default();
        self.world.secrets.insert(self.world.names().access_secret(), self.mounted.clone());
        let waiting = self.world.settle(&self.answers, now()).plan.waiting;
        if let Some(waiting) =
            waiting.into_iter().find(|waiting| ["SecretMissing", "SecretUnusable"].contains(&waiting.reason))
        {
            return Err(StartError::Secret(waiting.message));
        }
        let placements = self.new_placements()?;
        let in_use = ports_in_use(&placements);
        if !in_use.is_empty() {
            return Err(StartError::PortsInUse(in_use));
        }
        files::write_token(&self.site.token_file(manifest.name()), &self.world.kept.token)?;
        self.keep()?;
        self.mount()?;
        if let Some(note) = self.small_disk() {
            (self.listener)(Event::Note(note));
        }
        placements.iter().try_for_each(files::prepare)?;
        placements.into_iter().for_each(|placement| self.spawn(placement, true));
        self.open_socket(calls);
        self.open_console();
        Ok(())
    }

    /// Runs one reconcile and returns whether it changed anything. Cancel-safe: the next reconcile completes any
    /// unfinished work.
    pub(crate) async fn pass(&mut self) -> bool {
        let probes = self.probe_name_servers();
        self.answers = questions(&self.world, &self.site).ask(&*self.members).await;
        self.observe(&probes.join_all().await.into_iter().flatten().collect());
        self.world.secrets = self.given_secrets();
        let settled = self.world.settle(&self.answers, now());
        self.socket.iter().for_each(|socket| socket.publish(self.cluster()));
        for event in self.told.of(&settled) {
            (self.listener)(event);
        }
        self.errands.extend(settled.errands);
        self.freed.extend(settled.freed);
        self.unkept |= settled.wrote;
        if self.unkept
            && let Err(error) = self.keep().and_then(|()| self.mount())
        {
            // Do not act on state that is not persisted. The next reconcile retries.
            self.note(error.to_string());
            return false;
        }
        self.unkept = false;
        self.run_members();
        let wrote = settled.wrote || !self.errands.is_empty();
        std::mem::take(&mut self.freed).iter().for_each(|pod| self.remove_store(pod));
        while let Some(errand) = self.errands.pop() {
            self.run_errand(errand).await;
        }
        wrote
    }

    /// Applies an edited manifest, or reports why it is rejected.
    pub(crate) fn edit(&mut self, manifest: &Validated, documents: Option<Documents>) {
        let here = manifest.elsewhere().map_err(Refused::from);
        match here.and_then(|here| self.world.follow(here, &self.answers, now())) {
            Ok(()) => {
                if let Some(documents) = documents {
                    self.documents = documents;
                }
                self.told.edited();
                (self.listener)(Event::EditAccepted);
            }
            Err(Refused(problems)) => (self.listener)(Event::EditRefused { problems }),
        }
    }

    /// Records an annotation from a command. The next reconcile acts on it.
    pub(crate) fn annotate(&mut self, change: Annotation) {
        self.world.annotate(change);
    }

    /// Returns the cluster with the status of the last reconcile.
    pub(crate) fn cluster(&self) -> serde_json::Value {
        let mut cluster = self.world.cluster();
        cluster["status"]["endpoints"] = serde_json::json!(self.board.endpoints(self.world.manifest()));
        cluster
    }

    /// Waits until a supervisor exits, or forever if there is none. Cancel-safe.
    pub(crate) async fn member_ended(&mut self) {
        match self.supervisors.join_next().await {
            Some(Ok(name)) => self.has_ended(&name),
            // A supervisor that panicked has dropped its child, which exits when its standard input closes.
            Some(Err(_)) => {}
            None => std::future::pending().await,
        }
    }

    fn has_ended(&mut self, name: &str) {
        let stopped = self.world.pods().get(name).is_none_or(|pod| pod.terminating);
        match self.running.get_mut(name) {
            Some(_) if stopped => self.forget(name),
            Some(running) => {
                running.ended = true;
                if let Some(pod) = self.world.pods_mut().get_mut(name) {
                    pod.trouble = Some(GIVEN_UP.to_owned());
                }
            }
            None => {}
        }
    }

    fn forget(&mut self, name: &str) {
        if let Some(running) = self.running.remove(name)
            && let Err(error) = files::remove_ephemeral(&running.placement)
        {
            self.note(error.to_string());
        }
        self.board.remove(name);
        self.world.pod_has_gone(name);
    }

    /// Stops the members in [`STOP_ORDER`], killing any that exceeds its timeout. Then removes ephemeral
    /// volumes, and the data directory if it is temporary.
    pub(crate) async fn stop(mut self) {
        // Remove the control socket while this cluster still owns the port that it is named after.
        self.socket.take();
        if let Some(console) = self.console.take() {
            console.close().await;
        }
        for duty in LEAVING {
            let crew = self.running.values().filter(|running| running.placement.duty() == duty);
            crew.for_each(|running| {
                running.stop.send_replace(true);
            });
            while self.running.values().any(|running| running.placement.duty() == duty && !running.ended) {
                let Some(ended) = self.supervisors.join_next().await else { break };
                let Ok(name) = ended else { continue };
                if let Some(running) = self.running.get_mut(&name) {
                    running.ended = true;
                }
            }
        }
        for running in self.running.values() {
            if let Err(error) = files::remove_ephemeral(&running.placement) {
                (self.listener)(Event::Note(error.to_string()));
            }
        }
        if let Err(error) = self.keep() {
            self.note(error.to_string());
        }
        if let Some(left) = self.data.remove_if_temporary() {
            (self.listener)(Event::Note(format!("temporary folder {} could not be removed", left.display())));
        }
    }

    /// Returns the link to the console, if there is one.
    pub(crate) fn console_link(&self) -> Option<String> {
        self.console.as_ref().map(|console| console.link.clone())
    }

    /// Returns the data directory.
    pub(crate) fn data(&self) -> &Path {
        &self.data.path
    }

    /// Returns the directory with the Secret that all members read.
    pub(crate) fn access_folder(&self) -> PathBuf {
        self.site.access_folder(self.world.manifest().name())
    }

    /// Reads the user's Secrets. An unreadable one counts as missing, which the plan reports.
    fn given_secrets(&self) -> BTreeMap<String, Secret> {
        let written =
            self.documents.secrets.iter().map(|(name, data)| (name.clone(), Secret::new(data.clone())));
        written.chain(secrets::read(&self.options.secrets).flatten()).collect()
    }

    /// Returns the documents with all that they depend on.
    pub(crate) fn declared(&self) -> Declared {
        let (groups, manifest) = (groups(&self.world, &self.site), self.world.manifest());
        let secrets = self.given_secrets().into_iter().map(|(name, secret)| (name, secret.data)).collect();
        let mut client_config = self.world.client_config();
        client_config.retain(|key, _| ["clusterName", "ca.crt"].contains(&key.as_str()));
        client_config.insert("namesrvAddr".to_owned(), groups.name_servers.join(";"));
        Declared {
            documents: Documents { declared: self.documents.declared.clone(), secrets },
            cluster: manifest.name().to_owned(),
            client_config,
            target: Target::of(&groups, &manifest::resolve(manifest).cluster_name),
            caller: groups.caller,
        }
    }

    fn mount(&mut self) -> Result<(), StartError> {
        let secret = self.world.access();
        secrets::mount(&self.access_folder(), &self.mounted, &secret)?;
        self.mounted = secret;
        Ok(())
    }

    /// Probes the name servers, which have no admin port to query. Each task returns its name server's name if that is
    /// not ready.
    fn probe_name_servers(&self) -> JoinSet<Option<String>> {
        let name_servers = self.running.iter().filter(|(name, running)| {
            running.placement.role == manifest::Role::NameServer && self.board.is_ready(name)
        });
        let probes = name_servers.map(|(name, running)| {
            let (name, port) = (name.clone(), loopback(running.placement.ports.health));
            async move { (!health::is_ready(port).await).then_some(name) }
        });
        probes.collect()
    }

    fn observe(&mut self, silent: &BTreeSet<String>) {
        for pod in self.world.pods_mut().values_mut() {
            let answer = self.answers.members.get(&pod.name).and_then(Answer::known);
            let ready = self.board.is_ready(&pod.name)
                && !silent.contains(&pod.name)
                && answer.is_none_or(|answer| answer.ready);
            if pod.ready != ready {
                pod.ready = ready;
                pod.ready_since = Some(now());
            }
        }
    }

    /// Starts new members, stops terminating ones, and writes changed live settings.
    fn run_members(&mut self) {
        let leaving: Vec<String> =
            self.world.pods().values().filter(|pod| pod.terminating).map(|pod| pod.name.clone()).collect();
        for name in leaving {
            match self.running.get(&name) {
                Some(running) if !running.ended => {
                    running.stop.send_replace(true);
                }
                // No supervisor is left to report the exit.
                _ => self.forget(&name),
            }
        }
        match self.new_placements() {
            Ok(placements) => placements.into_iter().for_each(|placement| self.start_late(placement)),
            Err(error) => self.note(error.to_string()),
        }
        self.write_live_files();
        self.console.iter().for_each(|console| console.follow(&self.world, &self.site));
    }

    fn start_late(&mut self, placement: Placement) {
        match files::prepare(&placement) {
            Ok(()) => self.spawn(placement, false),
            Err(error) => self.note(error.to_string()),
        }
    }

    fn spawn(&mut self, placement: Placement, from_the_start: bool) {
        let name = placement.name.clone();
        let standing = Standing::new(placement.role, loopback(placement.ports.remoting));
        let of_gateway = placement.ports.of_gateway;
        self.board.add(&name, Standing { vital: from_the_start, of_gateway, ..standing });
        let stop = watch::Sender::new(false);
        let supervisor = Supervisor {
            placement: placement.clone(),
            options: Arc::clone(&self.options),
            board: self.board.clone(),
            listener: Arc::clone(&self.listener),
            stop: stop.subscribe(),
            from_the_start,
            ran_before: !self.ran.insert(name.clone()),
        };
        self.supervisors.spawn(async move {
            supervisor.run().await;
            name
        });
        self.running.insert(placement.name.clone(), Running { placement, stop, ended: false });
    }

    fn open_console(&mut self) {
        if !self.options.console {
            return;
        }
        match Console::open(
            &self.world,
            &self.site,
            self.options.gantry_bin.clone(),
            Arc::clone(&self.listener),
        ) {
            Ok(console) => self.console = Some(console),
            Err(error) => self.note(format!("there is no console: {error:#}")),
        }
    }

    fn open_socket(&mut self, calls: mpsc::Sender<Call>) {
        match Socket::open(NAME_SERVER.saturating_add(self.site.offset), calls) {
            Ok(socket) => self.socket = Some(socket),
            Err(why) => self.note(why),
        }
    }

    /// Returns the placements of members that should be running but are not, name servers first.
    fn new_placements(&mut self) -> Result<Vec<Placement>, StartError> {
        frontends::seat_new(&self.world, &mut self.site).into_iter().for_each(|note| self.note(note));
        let pods = self.world.pods_in_order().into_iter();
        pods.filter(|pod| !pod.terminating && !self.running.contains_key(&pod.name))
            .map(|pod| {
                let placed = self.site.place(&self.world, pod);
                placed.map_err(|source| StartError::Port { member: pod.name.clone(), source })
            })
            .collect()
    }

    fn write_live_files(&mut self) {
        let mut notes = Vec::new();
        for pod in self.world.pods().values() {
            let Some(running) = self.running.get_mut(&pod.name) else { continue };
            let Ok(placed) = self.site.place(&self.world, pod) else { continue };
            if placed.live == running.placement.live || pod.terminating {
                continue;
            }
            match files::write_live(&placed) {
                Ok(()) => running.placement.live = placed.live,
                Err(error) => notes.push(error.to_string()),
            }
        }
        notes.into_iter().for_each(|note| self.note(note));
    }

    async fn run_errand(&mut self, errand: Errand) {
        match errand {
            Errand::HandOver { from, what } => {
                let Some(draining) = groups(&self.world, &self.site).draining_of(from) else { return };
                if let Err(error) = self.members.hand_over(&draining, &what).await {
                    self.note(error.to_string());
                }
            }
            Errand::CopyMetadata { from, to } => {
                let Some(copying) = groups(&self.world, &self.site).copying(&from, to) else { return };
                if let Err(error) = self.members.copy_metadata(&copying).await {
                    self.note(error.to_string());
                }
            }
            Errand::Order { pod, order } => {
                let Some(at) = admin_port(&self.world, &self.site, &pod) else { return };
                let failed = self.members.order(&at, &order).await.err().map(|error| error.to_string());
                if failed != self.failed_order {
                    failed.iter().for_each(|why| self.note(why.clone()));
                }
                self.failed_order = failed;
            }
            // Nothing to push: local members read their live settings from files.
            Errand::Push { .. } => {}
        }
    }

    fn remove_store(&self, pod: &str) {
        if let Err(error) = files::remove_folder(&store(&self.site.folder(pod), false)) {
            self.note(error.to_string());
        }
    }

    fn keep(&self) -> Result<(), StartError> {
        kept_file::save(&self.data, self.world.manifest().name(), &self.world.kept)
    }

    fn note(&self, text: String) {
        (self.listener)(Event::Note(text));
    }

    fn small_disk(&self) -> Option<String> {
        let effective = manifest::resolve(self.world.manifest());
        let brokers = &effective.brokers;
        let members = self.world.pods().values().filter(|pod| is_broker(pod)).count() as u64;
        let wanted = brokers.storage_size?.0.saturating_mul(members);
        let free = self.data.free_bytes().filter(|free| *free < wanted)?;
        Some(format!(
            "spec.brokers.storage.size asks for {} in all, but only {:.1}Gi are free below {}; brokers delete old \
             messages from {}% disk use on",
            ByteSize(wanted),
            free as f64 / (1_u64 << 30) as f64,
            self.data.path.display(),
            brokers.disk_full_percent,
        ))
    }
}

/// Returns the current time in whole seconds, the precision of timestamps in Kubernetes.
pub(crate) fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Timestamp::from_second(i64::try_from(since.as_secs()).unwrap_or(i64::MAX))
        .unwrap_or(Timestamp::UNIX_EPOCH)
}
