//! Creates the runner: opens the data directory, checks what would prevent the start, and starts the first members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifest::{FieldChange, RocketMQCluster, Validated};
use members::{ProbeResults, RemoteMembers, Secret};
use planner::step::WaitReason;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::Runner;
use crate::archive::ArchivePaths;
use crate::clock::now;
use crate::console::Console;
use crate::control::{ControlRequest, Socket};
use crate::event::Event;
use crate::files::{self, DataDir};
use crate::free_ports::ports_in_use;
use crate::member_states::MemberStates;
use crate::model::{ClusterModel, Rejected};
use crate::options::LocalOptions;
use crate::placement::HostLayout;
use crate::ports::PortSlot;
use crate::progress::ProgressReporter;
use crate::start_error::StartError;
use crate::supervisor::Listener;
use crate::{secrets, state_file};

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
        let previous = persisted.manifest.clone();
        let model = ClusterModel::new(local_manifest, persisted, now()).map_err(rejected)?;
        let has_controllers = |cluster: &RocketMQCluster| cluster.spec.controllers_in_effect().is_some();
        let had_fixed_masters = previous.as_ref().is_some_and(|previous| !has_controllers(previous));
        let starts_migration = had_fixed_masters && has_controllers(model.manifest().cluster());
        changes_since(previous, model.manifest()).into_iter().for_each(|note| listener(Event::Note(note)));
        let layout = HostLayout {
            data: data.path.clone(),
            offset: options.port_offset,
            stop_timeout: options.broker_stop_timeout,
            frontends: BTreeMap::new(),
            exposure: options.exposure.clone(),
            archive: ArchivePaths::new(
                &data.path,
                options.base_dir.as_ref().unwrap_or(&data.path),
                manifest.name(),
            ),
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
            credentials: BTreeMap::new(),
            archive_secrets: BTreeMap::new(),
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
            starts_migration,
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
        if let Some(waiting) = waiting
            .into_iter()
            .find(|waiting| [WaitReason::SecretMissing, WaitReason::SecretUnusable].contains(&waiting.reason))
        {
            return Err(StartError::Secret(waiting.message));
        }
        self.require_archive_secrets()?;
        let placements = self.new_placements()?;
        let in_use = ports_in_use(&placements);
        if !in_use.is_empty() {
            return Err(StartError::PortsInUse(in_use));
        }
        files::write_token(&self.layout.token_file(manifest.name()), &self.model.persisted.token)?;
        self.persist()?;
        self.mount()?;
        self.mount_archive_secrets()?;
        placements.iter().try_for_each(files::prepare)?;
        placements.into_iter().for_each(|placement| self.spawn(placement, true));
        let written = self.write_credentials();
        self.note_error(written);
        self.open_sockets(calls);
        self.open_console();
        Ok(())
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

        // A command may need its credentials before the first reconcile has ended.
        let cluster = self.cluster();
        self.sockets.iter().for_each(|socket| socket.publish(cluster.clone()));
    }
}

/// Describes how the manifest differs from that of the previous run. An unchanged file can differ too, by new defaults.
fn changes_since(previous: Option<RocketMQCluster>, manifest: &Validated) -> Vec<String> {
    let Some(previous) = previous.and_then(|previous| manifest::validate(previous).ok()) else {
        return Vec::new();
    };
    let changes = manifest::changes(&previous.with_current_version(), manifest);

    let shown = |value: Option<Value>| value.map_or_else(|| "unset".to_owned(), |value| value.to_string());
    let describe = |FieldChange { path, before, after, .. }| {
        format!("changed since the last run: {path}: {} -> {}", shown(before), shown(after))
    };
    changes.into_iter().map(describe).collect()
}
