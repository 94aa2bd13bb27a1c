//! The handle to a running local cluster: launches it, waits for readiness or failure, applies edits and stops it in
//! order.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use daemon::tasks;
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole, ClusterStatus, GroupState};
use manifest::documents::Documents;
use manifest::versions::{CURRENT, is_later};
use manifest::{Bundle, Role, Validated};
use members::{Caller, Secret};
use planner::access::SERVER;
use planner::access::users::{GeneratedUser, PASSWORD};
use planner::documents::record_name;
use serde::Deserialize;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::addresses::Addresses;
use crate::control::ControlRequest;
use crate::documents::{Declared, DocumentReconciler};
use crate::event::{ArchiveSummary, Event};
use crate::member_states::{MemberFailed, MemberStates};
use crate::options::LocalOptions;
use crate::runner::Runner;
use crate::start_error::StartError;
use crate::supervisor::Listener;

/// Initial interval between reconciles. It doubles up to `MAX_RECONCILE_INTERVAL` while nothing changes.
const MIN_RECONCILE_INTERVAL: Duration = Duration::from_millis(100);
const MAX_RECONCILE_INTERVAL: Duration = Duration::from_secs(2);
/// How long a cluster whose members are ready waits for its documents to be applied.
const DOCUMENTS_TIMEOUT: Duration = Duration::from_secs(60);
/// How long such a cluster waits for its broker groups to take their roles in the archive.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long it waits for gateways that start after the brokers have reported the MQTT home group.
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a cluster that changes to mode `Controller` at its start waits for its brokers to restart.
const MIGRATION_TIMEOUT: Duration = Duration::from_secs(120);

/// A cluster of child processes. Stop it with [`Cluster::stop`]. Dropping it also stops the members, but does not wait
/// for them.
pub struct Cluster {
    states: MemberStates,
    addresses: watch::Receiver<Addresses>,
    data: PathBuf,
    access: PathBuf,
    name: String,
    listener: Listener,
    commands: watch::Sender<Commands>,
    calls: mpsc::Sender<ControlRequest>,
    reconcile_task: JoinHandle<()>,
    documents_task: JoinHandle<()>,
    /// Whether the documents have been applied once.
    applied: watch::Receiver<bool>,
    /// Whether the manifest that it was launched with runs gateways.
    has_gateway: bool,
    /// Whether its brokers start with fixed masters, and then restart in mode `Controller`.
    starts_migration: bool,
    /// Whether the manifest names an archive to copy. Its broker groups open only when all are restored.
    is_copy: bool,
}

/// Commands for the task that owns the [`Runner`].
#[derive(Default)]
struct Commands {
    stop: bool,
    /// The most recently edited manifest and its documents.
    edited: Option<(Validated, Option<Documents>)>,
}

impl Cluster {
    /// Checks the manifest, ports and data directory, then starts the members: name servers first, and brokers once
    /// those are ready. Must be called inside a Tokio runtime. `listener` receives every [`Event`] and must not block.
    ///
    /// # Errors
    /// Returns a [`StartError`], in which case nothing has been started.
    pub fn launch(
        manifest: &Validated,
        options: LocalOptions,
        listener: impl Fn(Event) + Send + Sync + 'static,
    ) -> Result<Cluster, StartError> {
        can_run(manifest)?;
        // The members inherit the raised limit.
        daemon::open_files::raise_limit();
        let listener: Listener = Arc::new(listener);
        let states = MemberStates::new();
        let (calls, calls_rx) = mpsc::channel(1);
        let runner = Runner::start(manifest, options, states.clone(), Arc::clone(&listener), calls.clone())?;
        let (data, access) = (runner.data().to_owned(), runner.access_dir());
        let starts_migration = runner.starts_migration;
        let (publish, addresses) = watch::channel(runner.addresses());
        let (commands, commands_rx) = watch::channel(Commands::default());
        let (declared, (done, applied)) = (watch::Sender::new(runner.declared()), watch::channel(false));
        let documents_task =
            DocumentReconciler::open(data.join(record_name(manifest.name())), Arc::clone(&listener));
        let stopped = || {
            let commands = commands.subscribe();
            move || commands.has_changed().is_err() || commands.borrow().stop
        };
        let apply_documents = documents_task.run(declared.subscribe(), done);
        let documents_task = tokio::spawn(tasks::until("documents", stopped(), apply_documents));
        let reconcile = reconcile_loop(runner, commands_rx, calls_rx, declared, publish);
        let reconcile_task = tokio::spawn(tasks::until("reconcile", stopped(), reconcile));
        let spec = &manifest.cluster().spec;
        Ok(Cluster {
            states,
            addresses,
            data,
            access,
            name: manifest.name().to_owned(),
            listener,
            commands,
            calls,
            reconcile_task,
            documents_task,
            applied,
            has_gateway: spec.gateway.enabled && !spec.stopped,
            starts_migration,
            is_copy: spec.restore.as_ref().is_some_and(|restore| restore.from.is_some()) && !spec.stopped,
        })
    }

    /// Waits until every member is ready, then until the documents are applied. Slaves that are still catching up at
    /// their timeout are reported in a note and not waited for, and neither are a standby's documents. Cancel-safe.
    ///
    /// # Errors
    /// A member failed permanently. The caller should stop the cluster.
    pub async fn ready(&self) -> Result<(), MemberFailed> {
        let ready = async {
            self.states.all_ready(None).await;
            if self.starts_migration
                && timeout(MIGRATION_TIMEOUT, self.until(ClusterStatus::is_in_sync)).await.is_err()
            {
                (self.listener)(Event::Note("the change to mode Controller is not finished yet".to_owned()));
            }
            if timeout(ARCHIVE_TIMEOUT, self.archive_role()).await == Ok(ArchiveRole::Standby) {
                return;
            }
            if self.is_copy && timeout(ARCHIVE_TIMEOUT, self.until(are_all_writable)).await.is_err() {
                (self.listener)(Event::Note(
                    "some broker groups of the copy accept no messages yet".to_owned(),
                ));
            }
            if self.has_gateway && timeout(GATEWAY_TIMEOUT, self.gateways_ready()).await.is_err() {
                (self.listener)(Event::Note("the gateway is not ready yet".to_owned()));
            }
            if timeout(DOCUMENTS_TIMEOUT, self.applied.clone().wait_for(|applied| *applied)).await.is_err() {
                (self.listener)(Event::Note(
                    "topics, groups and users are not on every master yet".to_owned(),
                ));
            }
        };
        tokio::select! {
            () = ready => Ok(()),
            failed = self.states.first_failure() => Err(failed),
        }
    }

    /// Waits until the status meets a condition. Returns `None` if the cluster has stopped.
    async fn until(&self, condition: fn(&ClusterStatus) -> bool) -> Option<()> {
        loop {
            let (reply, cluster) = oneshot::channel();
            self.calls.send(ControlRequest::Query { change: None, reply }).await.ok()?;
            let status = ClusterStatus::deserialize(&cluster.await.ok()?["status"]).ok()?;

            if condition(&status) {
                return Some(());
            }
            sleep(MIN_RECONCILE_INTERVAL).await;
        }
    }

    async fn gateways_ready(&self) {
        // An error means that the cluster has stopped.
        let _ = self.addresses.clone().wait_for(|addresses| addresses.endpoints.mqtt.is_some()).await;
        self.states.all_ready(Some(Role::Gateway)).await;
    }

    /// Waits until each broker group serves clients or follows another cluster, and returns the cluster's role. The
    /// brokers of a new cluster are briefly ready as standbys, until its first broker group has begun the archive.
    async fn archive_role(&self) -> ArchiveRole {
        loop {
            let Some(ArchiveSummary { status, .. }) = self.archive().await else {
                return ArchiveRole::Primary;
            };
            let is_settled = |group: &ArchiveGroupStatus| match group.role {
                ArchiveRole::Primary => group.served,
                ArchiveRole::Standby => group.claim.is_some() || status.role == ArchiveRole::Standby,
                ArchiveRole::Restoring => false,
            };
            if !status.groups_pending && status.groups.iter().all(is_settled) {
                return status.role;
            }
            sleep(MIN_RECONCILE_INTERVAL).await;
        }
    }

    /// Waits until one of the initial members fails permanently, which may be never. Cancel-safe.
    pub async fn failed(&self) -> MemberFailed {
        self.states.first_failure().await
    }

    /// Submits an edited manifest. The result is reported through [`Event`]s; a rejected edit changes nothing.
    pub fn edit(&self, manifest: Validated) {
        self.submit_edit(manifest, None);
    }

    /// Submits an edited manifest with its documents. The documents are applied only if the manifest is accepted.
    pub fn edit_all(&self, bundle: Bundle) {
        self.submit_edit(bundle.cluster, Some(bundle.documents));
    }

    fn submit_edit(&self, manifest: Validated, documents: Option<Documents>) {
        let reject = |problem: String| (self.listener)(Event::EditRejected { problems: vec![problem] });
        if manifest.name() != self.name {
            return reject(format!(
                "metadata.name: {:?}: it is {:?} as long as this cluster runs; set it back, or start another one",
                manifest.name(),
                self.name
            ));
        }
        if let Err(error) = can_run(&manifest) {
            return reject(error.to_string());
        }
        self.commands.send_modify(|commands| commands.edited = Some((manifest, documents)));
    }

    /// Returns the name servers for clients on this machine, as `namesrvAddr`: `127.0.0.1:9876;127.0.0.1:9877`.
    pub fn name_server_address(&self) -> String {
        let addresses = self.states.addresses(Role::NameServer);
        addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(";")
    }

    /// Returns the addresses that clients connect to, as of the last reconcile.
    pub fn addresses(&self) -> Addresses {
        self.addresses.borrow().clone()
    }

    /// Returns the present state of the archive, if the cluster has one. Cancel-safe.
    pub async fn archive(&self) -> Option<ArchiveSummary> {
        let (reply, summary) = oneshot::channel();
        self.calls.send(ControlRequest::Archive { reply }).await.ok()?;
        summary.await.ok()?
    }

    /// Returns the process id of a member, if it is running.
    pub fn pid(&self, member: &str) -> Option<u32> {
        self.states.pid(member)
    }

    /// Returns the directory that contains data and logs.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Returns the path of the CA certificate that clients must trust, if there is one.
    pub fn authority(&self) -> Option<PathBuf> {
        Some(self.access.join(SERVER.authorities)).filter(|file| file.exists())
    }

    /// Returns the directory with the credentials of a generated user, if the cluster has that user.
    pub fn credentials(&self, user: GeneratedUser) -> Option<PathBuf> {
        Some(self.data.join(user.secret(&self.name))).filter(|dir| dir.join(PASSWORD).exists())
    }

    /// Returns the current credentials and TLS settings for calling members, regardless of what they require of
    /// clients.
    pub fn caller(&self) -> Caller {
        Caller::from_secret(&Secret::read_dir(&self.access).unwrap_or_default())
    }

    /// Stops the members in order: gateways, proxies, masters, slaves (so that they receive the last messages),
    /// controllers and name servers. A member that exceeds its timeout is killed. Then removes ephemeral volumes, and
    /// the data directory if it is temporary.
    pub async fn stop(self) {
        // Stop this task first, or it could write to a directory that is being removed.
        self.documents_task.abort();
        let _ = self.documents_task.await;
        self.commands.send_modify(|commands| commands.stop = true);
        // If the task panicked, it has dropped the members, which exit when their standard input closes.
        let _ = self.reconcile_task.await;
    }
}

fn can_run(manifest: &Validated) -> Result<(), StartError> {
    match manifest.cluster().spec.version.as_ref().filter(|wanted| is_later(wanted, CURRENT)) {
        None => Ok(()),
        Some(wanted) => Err(StartError::Version { wanted: wanted.clone(), own: CURRENT }),
    }
}

/// Reconciles the cluster until it receives the stop command or the [`Cluster`] is dropped.
async fn reconcile_loop(
    mut runner: Runner,
    mut commands: watch::Receiver<Commands>,
    mut calls: mpsc::Receiver<ControlRequest>,
    declared: watch::Sender<Declared>,
    addresses: watch::Sender<Addresses>,
) {
    let mut interval = MIN_RECONCILE_INTERVAL;
    loop {
        let (mut edited, mut caller, mut archive_caller) = (None, None, None);
        tokio::select! {
            changed = commands.changed() => {
                let commands = commands.borrow_and_update();
                if changed.is_err() || commands.stop {
                    break;
                }
                edited = commands.edited.clone();
            }
            Some(call) = calls.recv() => match call {
                ControlRequest::Query { change, reply } => {
                    change.into_iter().for_each(|change| runner.annotate(change));
                    caller = Some(reply);
                }
                // Without an archive, the start does not wait for a reconcile.
                ControlRequest::Archive { .. } if runner.archive().is_none() => continue,
                ControlRequest::Archive { reply } => archive_caller = Some(reply),
                ControlRequest::Advertise { change, reply } => {
                    let registered = runner.advertise(change);
                    tokio::spawn(async { reply.send(registered.await).ok() });
                }
            },
            () = runner.member_ended() => {}
            () = sleep(interval) => {}
        }
        let was_edited = edited.is_some();
        if let Some((manifest, documents)) = edited {
            runner.edit(&manifest, documents);
        }
        let mut stop = commands.clone();
        let wrote = tokio::select! {
            wrote = runner.reconcile() => wrote,
            // Also completes if the `Cluster` is dropped.
            _ = stop.wait_for(|commands| commands.stop) => break,
        };
        addresses.send_replace(runner.addresses());
        let now = runner.declared();
        if *declared.borrow() != now {
            declared.send_replace(now);
        }
        if let Some(caller) = caller {
            // The caller may have timed out.
            let _ = caller.send(runner.cluster());
        }
        if let Some(caller) = archive_caller {
            let _ = caller.send(runner.archive());
        }
        interval = if was_edited || wrote {
            MIN_RECONCILE_INTERVAL
        } else {
            (interval * 2).min(MAX_RECONCILE_INTERVAL)
        };
    }
    runner.stop().await;
}

fn are_all_writable(status: &ClusterStatus) -> bool {
    let active = status.brokers.group_statuses.iter().filter(|group| group.state == GroupState::Active);
    usize::try_from(status.brokers.writable_groups) == Ok(active.count())
}
