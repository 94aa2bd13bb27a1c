//! The runner: the parent process of a local cluster's servers. Reconciles processes, directories and files with the
//! in-memory [`ClusterModel`] and records their state in it. Owned by a single task.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use manifest::Validated;
use manifest::documents::Documents;
use manifest::units::ByteSize;
use members::documents::Target;
use members::{Members, ProbeResults, RemoteMembers, Secret};
use planner::Timestamp;
use planner::in_memory::MemberCall;
use planner::observed::Observation;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::addresses::{Addresses, wait_until_registered};
use crate::console::Console;
use crate::control::{Annotation, ControlRequest, Socket};
use crate::documents::Declared;
use crate::event::Event;
use crate::exposure::Advertise;
use crate::files::{self, DataDir};
use crate::free_ports::ports_in_use;
use crate::frontends;
use crate::health;
use crate::member_queries::{admin_port, groups, member_queries};
use crate::member_states::{MemberState, MemberStates};
use crate::model::{ClusterModel, Rejected, is_broker};
use crate::options::LocalOptions;
use crate::placement::{HostLayout, Placement, store};
use crate::ports::PortSlot;
use crate::progress::ProgressReporter;
use crate::secrets;
use crate::start_error::StartError;
use crate::state_file;
use crate::supervisor::{Listener, Supervisor};

/// The status of a pod whose process has failed permanently and is not restarted.
const CRASH_LOOP_BACK_OFF: &str = "CrashLoopBackOff";
/// The order in which members stop. Slaves stop after masters, so that they receive the last messages. Brokers with
/// controllers stop together, or each master would hand over to the next one to stop.
const STOP_ORDER: [&str; 7] = ["gateway", "proxy", "master", "slave", "broker", "controller", "name server"];

/// The processes, directories and files of a cluster.
pub(crate) struct Runner {
    model: ClusterModel,
    documents: Documents,
    layout: HostLayout,
    data: DataDir,
    options: Arc<LocalOptions>,
    states: MemberStates,
    listener: Listener,
    members: RemoteMembers,
    /// The members' latest status responses.
    responses: ProbeResults,
    /// Current contents of the directory from which members read their certificates and users.
    mounted: Secret,
    running: BTreeMap<String, Running>,
    /// Each task returns the name of its member.
    supervisors: JoinSet<String>,
    progress: ProgressReporter,
    /// Members that have run before, so that their next start is reported as a restart.
    ran: BTreeSet<String>,
    /// Whether the model has changed since it was last persisted.
    dirty: bool,
    member_calls: Vec<MemberCall>,
    /// Members whose stores must be deleted.
    deleted_stores: Vec<String>,
    /// One control socket for each port of the first name server.
    sockets: Vec<Socket>,
    console: Option<Console>,
    /// The error of the last command to the controllers. Commands are retried, but each error is reported only once.
    last_command_error: Option<String>,
}

/// A member that was started.
struct Running {
    placement: Placement,
    stop: watch::Sender<bool>,
    /// Whether its supervisor has exited, because the member was stopped or failed permanently.
    ended: bool,
}

impl Runner {
    /// Loads the cluster's persisted state from the data directory and starts its members.
    ///
    /// # Errors
    /// On error, nothing has been started.
    pub(crate) fn start(
        manifest: &Validated,
        options: LocalOptions,
        states: MemberStates,
        listener: Listener,
        calls: mpsc::Sender<ControlRequest>,
    ) -> Result<Runner, StartError> {
        if let Some(address) = options.exposure.as_ref().map(|exposure| exposure.bind) {
            std::net::TcpListener::bind((address, 0))
                .map_err(|source| StartError::Bind { address, source })?;
        }
        let data = DataDir::open(options.data.as_deref(), manifest.name())?;
        let rejected = |Rejected(why)| StartError::Rejected(why);
        let local_manifest = manifest.outside_kubernetes().map_err(|problems| rejected(problems.into()))?;
        let (persisted, note) = state_file::load(&data, &local_manifest)?;
        note.into_iter().for_each(|note| listener(Event::Note(note)));
        let progress = ProgressReporter::new(&persisted, local_manifest.cluster());
        let model = ClusterModel::new(local_manifest, persisted, now()).map_err(rejected)?;
        let layout = HostLayout {
            data: data.path.clone(),
            offset: options.port_offset,
            stop_timeout: options.broker_stop_timeout,
            frontends: BTreeMap::new(),
            exposure: options.exposure.clone(),
        };
        let mut runner = Runner {
            model,
            documents: options.documents.clone(),
            layout,
            data,
            options: Arc::new(options),
            states,
            listener,
            members: RemoteMembers::new(),
            responses: ProbeResults::default(),
            mounted: Secret::default(),
            running: BTreeMap::new(),
            supervisors: JoinSet::new(),
            progress,
            ran: BTreeSet::new(),
            dirty: false,
            member_calls: Vec::new(),
            deleted_stores: Vec::new(),
            sockets: Vec::new(),
            console: None,
            last_command_error: None,
        };
        if let Err(error) = runner.begin(manifest, &calls) {
            runner.data.remove_if_temporary();
            return Err(error);
        }
        Ok(runner)
    }

    fn begin(
        &mut self,
        manifest: &Validated,
        calls: &mpsc::Sender<ControlRequest>,
    ) -> Result<(), StartError> {
        secrets::read(&self.options.secrets).try_for_each(|secret| secret.map(drop))?;
        self.model.secrets = self.user_secrets();
        // Stores that exist without a state file need the inner user that sealed their passwords.
        self.mounted = Secret::read_dir(&self.access_dir()).unwrap_or_default();
        self.model.secrets.insert(self.model.names().access_secret(), self.mounted.clone());
        let waiting = self.model.converge(&self.responses, now()).plan.waiting;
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
        files::write_token(&self.layout.token_file(manifest.name()), &self.model.persisted.token)?;
        self.persist()?;
        self.mount()?;
        if let Some(note) = self.disk_space_warning() {
            self.note(note);
        }
        placements.iter().try_for_each(files::prepare)?;
        placements.into_iter().for_each(|placement| self.spawn(placement, true));
        self.open_sockets(calls);
        self.open_console();
        Ok(())
    }

    /// Runs one reconcile and returns whether it changed anything. Cancel-safe: the next reconcile completes any
    /// unfinished work.
    pub(crate) async fn reconcile(&mut self) -> bool {
        let probes = self.probe_name_servers();
        self.responses = member_queries(&self.model, &self.layout).run(&self.members).await;
        self.observe(&probes.join_all().await.into_iter().flatten().collect());
        self.model.secrets = self.user_secrets();
        let converged = self.model.converge(&self.responses, now());
        let cluster = self.cluster();
        self.sockets.iter().for_each(|socket| socket.publish(cluster.clone()));
        for event in self.progress.new_events(&converged) {
            (self.listener)(event);
        }
        self.member_calls.extend(converged.member_calls);
        self.deleted_stores.extend(converged.deleted_stores);
        self.dirty |= converged.wrote;
        if self.dirty
            && let Err(error) = self.persist().and_then(|()| self.mount())
        {
            // Do not act on state that is not persisted. The next reconcile retries.
            self.note(error.to_string());
            return false;
        }
        self.dirty = false;
        self.run_members();
        let wrote = converged.wrote || !self.member_calls.is_empty();
        std::mem::take(&mut self.deleted_stores).iter().for_each(|pod| self.remove_store(pod));
        while let Some(call) = self.member_calls.pop() {
            self.run_member_call(call).await;
        }
        wrote
    }

    /// Applies an edited manifest, or reports why it is rejected.
    pub(crate) fn edit(&mut self, manifest: &Validated, documents: Option<Documents>) {
        let local_manifest = manifest.outside_kubernetes().map_err(Rejected::from);
        match local_manifest
            .and_then(|local_manifest| self.model.apply_manifest(local_manifest, &self.responses, now()))
        {
            Ok(()) => {
                if let Some(documents) = documents {
                    self.documents = documents;
                }
                self.progress.on_edit();
                (self.listener)(Event::EditAccepted);
            }
            Err(Rejected(problems)) => (self.listener)(Event::EditRejected { problems }),
        }
    }

    /// Records an annotation from a command. The next reconcile acts on it.
    pub(crate) fn annotate(&mut self, change: Annotation) {
        self.model.annotate(change);
    }

    /// Returns the cluster with the status of the last reconcile.
    pub(crate) fn cluster(&self) -> serde_json::Value {
        let mut cluster = self.model.cluster();
        cluster["status"]["endpoints"] = serde_json::json!(self.addresses().endpoints);
        let owners = self.layout.owners_file(self.model.manifest().name());
        cluster["status"][crate::control::OWNERS_FILE] = owners.to_string_lossy().into();
        cluster
    }

    /// Waits until a supervisor exits, or forever if there is none. Cancel-safe.
    pub(crate) async fn member_ended(&mut self) {
        match self.supervisors.join_next().await {
            Some(Ok(name)) => self.on_supervisor_exit(&name),
            // A supervisor that panicked has dropped its child, which exits when its standard input closes.
            Some(Err(_)) => {}
            None => std::future::pending().await,
        }
    }

    fn on_supervisor_exit(&mut self, name: &str) {
        let stopped = self.model.pods().get(name).is_none_or(|pod| pod.terminating);
        match self.running.get_mut(name) {
            Some(_) if stopped => self.remove_member(name),
            Some(running) => {
                running.ended = true;
                if let Some(pod) = self.model.pods_mut().get_mut(name) {
                    pod.failure_reason = Some(CRASH_LOOP_BACK_OFF.to_owned());
                }
            }
            None => {}
        }
    }

    fn remove_member(&mut self, name: &str) {
        if let Some(running) = self.running.remove(name) {
            self.note_error(files::remove_ephemeral(&running.placement));
        }
        self.states.remove(name);
        self.model.on_pod_exit(name);
    }

    /// Stops the members in [`STOP_ORDER`], killing any that exceeds its timeout. Then removes ephemeral
    /// volumes, and the data directory if it is temporary.
    pub(crate) async fn stop(mut self) {
        // Remove the control socket while this cluster still owns the port that it is named after.
        self.sockets.clear();
        if let Some(console) = self.console.take() {
            console.close().await;
        }
        for role_label in STOP_ORDER {
            let has_role = |running: &&Running| running.placement.role_label() == role_label;
            for running in self.running.values().filter(has_role) {
                running.stop.send_replace(true);
            }
            while self.running.values().filter(has_role).any(|running| !running.ended) {
                let Some(ended) = self.supervisors.join_next().await else { break };
                let Ok(name) = ended else { continue };
                if let Some(running) = self.running.get_mut(&name) {
                    running.ended = true;
                }
            }
        }
        for running in self.running.values() {
            self.note_error(files::remove_ephemeral(&running.placement));
        }
        self.note_error(self.persist());
        if let Some(left) = self.data.remove_if_temporary() {
            self.note(format!("temporary directory {} could not be removed", left.display()));
        }
    }

    /// Returns the addresses that clients connect to.
    pub(crate) fn addresses(&self) -> Addresses {
        let servers = self.running.values().map(|running| (running.placement.role, running.placement.ports));
        let console = self.console.as_ref().map(|console| (console.port, console.key.as_str()));
        Addresses::of(&Vec::from_iter(servers), console, self.model.manifest(), self.layout.exposure.as_ref())
    }

    /// Changes the advertised addresses. The returned future completes when name servers return them.
    pub(crate) fn advertise(
        &mut self,
        change: Advertise,
    ) -> impl Future<Output = Result<Addresses, String>> + use<> {
        let is_change = change != Advertise::default();
        if let Some(exposure) = &mut self.layout.exposure {
            change.host.into_iter().for_each(|host| exposure.host = host);
            change.mapped_ports.into_iter().for_each(|ports| exposure.mapped_ports = ports);
        }
        self.write_live_files();
        let (addresses, exposure) = (self.addresses(), self.layout.exposure.clone());
        let ports = self.running.values().map(|running| running.placement.ports);
        let name_servers = Vec::from_iter(ports.filter(|ports| ports.listeners.is_some()));
        let caller = groups(&self.model, &self.layout).caller;
        async move {
            if is_change {
                let exposure = exposure.ok_or(
                    "this cluster serves only this machine; start gantry up with --bind or --advertise first",
                )?;
                wait_until_registered(&name_servers, &exposure, &caller).await?;
            }
            Ok(addresses)
        }
    }

    /// Returns the data directory.
    pub(crate) fn data(&self) -> &Path {
        &self.data.path
    }

    /// Returns the directory with the Secret that all members read.
    pub(crate) fn access_dir(&self) -> PathBuf {
        self.layout.access_dir(self.model.manifest().name())
    }

    /// Reads the user's Secrets. An unreadable one counts as missing, which the plan reports.
    fn user_secrets(&self) -> BTreeMap<String, Secret> {
        let written =
            self.documents.secrets.iter().map(|(name, data)| (name.clone(), Secret::new(data.clone())));
        written.chain(secrets::read(&self.options.secrets).flatten()).collect()
    }

    /// Returns the documents with all that they depend on.
    pub(crate) fn declared(&self) -> Declared {
        let (groups, manifest) = (groups(&self.model, &self.layout), self.model.manifest());
        let secrets = self.user_secrets().into_iter().map(|(name, secret)| (name, secret.data)).collect();
        let mut client_config = self.model.client_config();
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
        let secret = self.model.access();
        secrets::mount(&self.access_dir(), &self.mounted, &secret)?;
        self.mounted = secret;
        Ok(())
    }

    /// Probes the name servers, which have no admin port to query. Each task returns its name server's name if that is
    /// not ready.
    fn probe_name_servers(&self) -> JoinSet<Option<String>> {
        let name_servers = self.running.iter().filter(|(name, running)| {
            running.placement.role == manifest::Role::NameServer && self.states.is_ready(name)
        });
        let probes = name_servers.map(|(name, running)| {
            let (name, ports) = (name.clone(), running.placement.ports);
            async move { (!health::is_ready(ports.address(ports.health)).await).then_some(name) }
        });
        probes.collect()
    }

    fn observe(&mut self, unready: &BTreeSet<String>) {
        for pod in self.model.pods_mut().values_mut() {
            let status = self.responses.members.get(&pod.name).and_then(Observation::known);
            let ready = self.states.is_ready(&pod.name)
                && !unready.contains(&pod.name)
                && status.is_none_or(|status| status.ready);
            if pod.ready != ready {
                pod.ready = ready;
                pod.ready_since = Some(now());
            }
        }
    }

    /// Starts new members, stops terminating ones, and writes changed live settings.
    fn run_members(&mut self) {
        let terminating: Vec<String> =
            self.model.pods().values().filter(|pod| pod.terminating).map(|pod| pod.name.clone()).collect();
        for name in terminating {
            match self.running.get(&name) {
                Some(running) if !running.ended => {
                    running.stop.send_replace(true);
                }
                // No supervisor is left to report the exit.
                _ => self.remove_member(&name),
            }
        }
        match self.new_placements() {
            Ok(placements) => placements.into_iter().for_each(|placement| self.start_added_member(placement)),
            Err(error) => self.note(error.to_string()),
        }
        self.write_live_files();
        self.console.iter().for_each(|console| console.update(&self.model, &self.layout));
    }

    fn start_added_member(&mut self, placement: Placement) {
        match files::prepare(&placement) {
            Ok(()) => self.spawn(placement, false),
            Err(error) => self.note(error.to_string()),
        }
    }

    fn spawn(&mut self, placement: Placement, is_initial: bool) {
        let name = placement.name.clone();
        let state = MemberState::new(placement.role, placement.ports.address(placement.ports.remoting));
        self.states.add(&name, MemberState { essential: is_initial, ..state });
        let stop = watch::Sender::new(false);
        let supervisor = Supervisor {
            placement: placement.clone(),
            options: Arc::clone(&self.options),
            states: self.states.clone(),
            listener: Arc::clone(&self.listener),
            stop: stop.subscribe(),
            is_initial,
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
            &self.model,
            &self.layout,
            self.options.gantry_bin.clone(),
            Arc::clone(&self.listener),
        ) {
            Ok(console) => self.console = Some(console),
            Err(error) => self.note(format!("cannot start the console: {error:#}")),
        }
    }

    fn open_sockets(&mut self, calls: &mpsc::Sender<ControlRequest>) {
        let Ok(ports) = self.layout.ports_at(PortSlot::NameServer(0)) else { return };
        let others = ports.listeners.into_iter().flat_map(|ports| [ports.advertised, ports.network]);
        match others.chain([ports.remoting]).map(|port| Socket::open(port, calls.clone())).collect() {
            Ok(sockets) => self.sockets = sockets,
            Err(why) => self.note(why),
        }
    }

    /// Returns the placements of members that should be running but are not, name servers first.
    fn new_placements(&mut self) -> Result<Vec<Placement>, StartError> {
        frontends::assign_ports(&self.model, &mut self.layout).into_iter().for_each(|note| self.note(note));
        let pods = self.model.pods_in_order().into_iter();
        pods.filter(|pod| !pod.terminating && !self.running.contains_key(&pod.name))
            .map(|pod| {
                let placed = self.layout.place(&self.model, pod);
                placed.map_err(|source| StartError::Port { member: pod.name.clone(), source })
            })
            .collect()
    }

    fn write_live_files(&mut self) {
        for pod in self.model.pods().values() {
            let Some(running) = self.running.get_mut(&pod.name) else { continue };
            let Ok(placed) = self.layout.place(&self.model, pod) else { continue };
            if placed.live == running.placement.live || pod.terminating {
                continue;
            }
            match files::write_live(&placed) {
                Ok(()) => running.placement.live = placed.live,
                Err(error) => self.note(error.to_string()),
            }
        }
    }

    async fn run_member_call(&mut self, call: MemberCall) {
        match call {
            MemberCall::CopyExclusiveMetadata { from, what } => {
                let Some(draining) = groups(&self.model, &self.layout).draining_of(from) else { return };
                self.note_error(self.members.copy_exclusive_metadata(&draining, &what).await);
            }
            MemberCall::CopyMetadata { from, to } => {
                let Some(copying) = groups(&self.model, &self.layout).copying(&from, to) else { return };
                self.note_error(self.members.copy_metadata(&copying).await);
            }
            MemberCall::Command { pod, command } => {
                let Some(at) = admin_port(&self.model, &self.layout, &pod) else { return };
                let failed = self.members.order(&at, &command).await.err().map(|error| error.to_string());
                if failed != self.last_command_error {
                    failed.iter().for_each(|why| self.note(why.clone()));
                }
                self.last_command_error = failed;
            }
            // Nothing to push: local members read their live settings from files.
            MemberCall::Push { .. } => {}
        }
    }

    fn remove_store(&self, pod: &str) {
        self.note_error(files::remove_dir(&store(&self.layout.member_dir(pod), false)));
    }

    fn persist(&self) -> Result<(), StartError> {
        state_file::save(&self.data, self.model.manifest().name(), &self.model.persisted)
    }

    fn note(&self, text: String) {
        (self.listener)(Event::Note(text));
    }

    /// Reports the error of an operation whose failure does not stop the cluster.
    fn note_error<T>(&self, result: Result<T, impl ToString>) {
        if let Err(error) = result {
            self.note(error.to_string());
        }
    }

    fn disk_space_warning(&self) -> Option<String> {
        let effective = manifest::resolve(self.model.manifest());
        let brokers = &effective.brokers;
        let members = self.model.pods().values().filter(|pod| is_broker(pod)).count() as u64;
        let wanted = brokers.storage_size?.0.saturating_mul(members);
        let free = self.data.free_bytes().filter(|free| *free < wanted)?;
        Some(format!(
            "spec.brokers.storage.size requests {} in total, but only {:.1}Gi are free in {}; brokers delete old \
             messages once disk usage reaches {}%",
            ByteSize(wanted),
            free as f64 / (1_u64 << 30) as f64,
            self.data.path.display(),
            brokers.disk_full_percent,
        ))
    }
}

/// Returns the current time in whole seconds, the precision of timestamps in Kubernetes.
pub(crate) fn now() -> Timestamp {
    Timestamp::from_second(Timestamp::now().as_second()).unwrap_or(Timestamp::UNIX_EPOCH)
}
