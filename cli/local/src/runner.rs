//! The runner: the parent process of a local cluster's servers. Reconciles processes, directories and files with the
//! in-memory [`ClusterModel`] and records their state in it. Owned by a single task.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use manifest::Validated;
use manifest::documents::Documents;
use members::documents::Target;
use members::{Members, ProbeResults, RemoteMembers, Secret};
use planner::access::users::APPLICATION;
use planner::in_memory::MemberCall;
use planner::observed::Observation;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::addresses::{Addresses, wait_until_registered};
use crate::clock::now;
use crate::console::Console;
use crate::control::{Annotation, Socket};
use crate::documents::Declared;
use crate::event::Event;
use crate::exposure::Advertise;
use crate::files::{self, DataDir};
use crate::member_queries::{admin_port, groups, member_queries};
use crate::member_states::MemberStates;
use crate::model::{ClusterModel, Rejected};
use crate::options::LocalOptions;
use crate::placement::{HostLayout, Placement, store};
use crate::progress::ProgressReporter;
use crate::start_error::StartError;
use crate::supervisor::Listener;
use crate::{credentials, health, login, secrets, state_file};

mod archive;
mod clients;
mod processes;
mod start;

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
    /// Current contents of the directories with the generated users' credentials.
    credentials: BTreeMap<PathBuf, Secret>,
    /// Current contents of the directories from which brokers read the archive's Secrets.
    archive_secrets: BTreeMap<PathBuf, Secret>,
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
    /// Whether this start changes a cluster with fixed masters to mode `Controller`.
    pub(crate) starts_migration: bool,
}

/// A member that was started.
struct Running {
    placement: Placement,
    stop: watch::Sender<bool>,
    /// Whether its supervisor has exited, because the member was stopped or failed permanently.
    ended: bool,
}

impl Runner {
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
        let archive_events = self.progress.new_archive_events(&converged.plan, now());
        for event in archive_events.into_iter().chain(self.progress.new_events(&converged)) {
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
        let mounted = self.mount_archive_secrets();
        self.note_error(mounted);
        self.run_members();
        let written = self.write_credentials();
        self.note_error(written);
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
        if let Some(archive) = self.archive_status() {
            cluster["status"]["archive"] = serde_json::json!(archive);
        }
        let owners = self.layout.owners_file(self.model.manifest().name());
        cluster["status"][crate::control::OWNERS_FILE] = owners.to_string_lossy().into();
        cluster["status"][login::STATUS_KEY] = serde_json::to_value(self.login_source()).unwrap_or_default();
        cluster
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
        let mut client_config = self.client_config();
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
        let mut secret = self.model.access();
        credentials::add_hint(&mut secret, &self.credentials_dir(APPLICATION));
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
            if let Some(status) = status {
                self.states.update(&pod.name, |state| state.follows_archive = status.follows());
            }
            let ready = self.states.is_ready(&pod.name)
                && !unready.contains(&pod.name)
                && status.is_none_or(|status| status.ready);
            if pod.ready != ready {
                pod.ready = ready;
                pod.ready_since = Some(now());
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
            MemberCall::ChangeQueueLists(changes) => {
                let failures =
                    self.members.change_queue_lists(&groups(&self.model, &self.layout), &changes).await;
                self.progress
                    .new_list_events(changes, failures)
                    .into_iter()
                    .for_each(|event| (self.listener)(event));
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
}
