//! Performs role transitions and runs each role's tasks, including replication to slaves or from the master. The
//! replication port stays open once the broker has been the master.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ::archive::roles::demotion;
use daemon::addresses;
use daemon::tasks::{self, Tasks, signalled};
use daemon::tls::Port;
use replication::Master;
use store::RoleGeneration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::{error, info, warn};

use super::admission::admit_slave;
use super::controller_mode::promotion;
use super::{RoleContext, reconcile, slave};
use crate::base::clock::blocking;
use crate::base::settings::live_values::FlushMode;
use crate::catalog::replay;
use crate::cluster::archive::{self, handover};
use crate::cluster::{first_lists, topic_copies};
use crate::log::peers::Peers;
use crate::log::role::{Role, RoleRequest, TargetRole};
use crate::messaging::consumption::{retries, scan};
use crate::messaging::mqtt::remote_sessions;
use crate::messaging::schedule::delays;
use crate::messaging::subscriptions::exchange;
use crate::messaging::transactions::checks;
use crate::messaging::{pop, timer};

/// Retry delay for a transition that failed with a disk error.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Runs the current role and each one requested later, until `stop` becomes true. A master first replicates the rest of
/// its log. `handing_over_to` is the result of [`handover::pending`] for a broker that starts as the master.
pub async fn run(
    context: Arc<RoleContext>,
    port: Option<TcpListener>,
    mut handing_over_to: Option<String>,
    mut stop: watch::Receiver<bool>,
) {
    let mut port = port.map(Arc::new);
    let mut requests = context.role.requests();
    loop {
        let (end, ended) = watch::channel(false);
        let generation = context.store.role_generation();
        let until_next = async {
            let next = next_request(&context, &mut requests, &mut stop).await;
            if let Role::Master(replication) = context.role.current() {
                // A demoted master has no slaves left to drain to.
                let is_demoted = next.is_some() && context.failover.is_some();
                context.role.step_down();
                if is_demoted { context.end_writes() } else { drain(&context, replication).await }
            }
            end.send_replace(true);
            next
        };

        let is_master = context.role.target_role() == TargetRole::Master;
        let pending = handing_over_to.take();
        let end_of_archive = ended.clone();
        let role = run_role(&context, generation, pending.is_some(), port.as_ref(), ended);
        let archive = async {
            if is_master {
                archive::master::run(&context.archive_context, pending, end_of_archive).await
            } else {
                archive::serving::watch(&context.archive_context, end_of_archive).await
            }
        };
        let archive = tasks::until("archive", signalled(&end.subscribe()), archive);
        let (next, (), ()) = tokio::join!(until_next, role, archive);

        if let Role::Master(_) = context.role.current() {
            let members = context.live.load().required_acks();
            context.role.on_end(generation, context.store.flushed_offset(), members);
        }

        let Some(mut request) = next else { return };
        loop {
            if request.target_role == TargetRole::Master
                && !demotion::may_become_master(&*context.archive_context).await
            {
                // Without a sender, the broker has stopped too.
                let _ = stop.wait_for(|stop| *stop).await;
                return;
            }

            let Err(e) = blocking(|| assume_role(&context, request)).map(|to| handing_over_to = to) else {
                break;
            };
            warn!(role = ?request.target_role, "role transition failed, retrying: {e}");
            context.role.pause(request.target_role);
            tokio::select! {
                _ = stop.wait_for(|stop| *stop) => return,
                () = sleep(RETRY_DELAY) => request = *requests.borrow_and_update(),
            }
        }
        if request.target_role == TargetRole::Master && port.is_none() {
            port = open_port(&context).await.map(Arc::new);
        }

        info!(role = ?request.target_role, epoch = request.grant.epoch, "role changed");
        // A demoted master stays in the routes until it has joined its successor. A client that refreshed its routes in
        // between would have no master for 30 s.
        if context.failover.is_none() || !matches!(request.target_role, TargetRole::Slave { .. }) {
            context.changed.notify_one();
        }
    }
}

/// Opens the replication port. If that fails, the master still serves clients.
async fn open_port(context: &RoleContext) -> Option<TcpListener> {
    let addr = SocketAddr::new(context.config.bind_address, context.config.ha.listen_port);
    addresses::listen(addr)
        .await
        .inspect_err(
            |e| error!(%addr, "cannot open the replication port (haListenPort), slaves cannot connect: {e}"),
        )
        .ok()
}

/// Waits for a request that differs from the role in effect. Returns `None` when the broker stops.
async fn next_request(
    context: &RoleContext,
    requests: &mut watch::Receiver<RoleRequest>,
    stop: &mut watch::Receiver<bool>,
) -> Option<RoleRequest> {
    loop {
        let request = *requests.borrow_and_update();
        if (request.target_role, request.grant) != (context.role.target_role(), context.role.grant()) {
            return Some(request);
        }

        context.role.confirm(request);
        tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return None,
            Ok(()) = requests.changed() => {}
        }
    }
}

/// Runs the current role's tasks until the role generation ends.
async fn run_role(
    context: &Arc<RoleContext>,
    generation: RoleGeneration,
    is_handing_over: bool,
    port: Option<&Arc<TcpListener>>,
    ended: watch::Receiver<bool>,
) {
    match (context.role.current(), port) {
        (Role::Master(replication), port) => {
            // Whatever followed a handover would be missing at the other site, which then does the same work.
            let schedulers = (!is_handing_over).then(|| spawn_schedulers(context, generation, &ended));
            match port {
                Some(port) => {
                    let catalog = context.catalog.clone();
                    let admits = move |from| admit_slave(&catalog, from);
                    let acceptor = context.tls.acceptor(Port::Members);
                    let serve = replication.clone().serve_with(port.clone(), acceptor, admits, ended.clone());
                    tasks::until("replication-port", signalled(&ended), serve).await;
                }
                None => reject_slaves(None, ended).await,
            }

            if let Some(mut schedulers) = schedulers {
                schedulers.join().await;
            }
        }
        (Role::Slave(link), port) => {
            let replicate = tasks::until(
                "slave",
                signalled(&ended),
                slave::run(&context.slave_context, link, ended.clone()),
            );
            tokio::join!(replicate, reject_slaves(port, ended));
        }
        (_, port) => reject_slaves(port, ended).await,
    }
}

/// Starts a master's tasks that write on their own: delays, timers, transaction checks, POP, and the upkeep of consumer
/// groups. They are separate tasks, because they block on disk I/O.
fn spawn_schedulers(
    context: &Arc<RoleContext>,
    generation: RoleGeneration,
    ended: &watch::Receiver<bool>,
) -> Tasks {
    let mut schedulers = Tasks::default();
    // A scheduler may return as soon as the master steps down, which is before `ended` becomes true.
    let stepped_down = || {
        let context = context.clone();
        let has_ended = signalled(ended);
        move || !context.is_master_in(generation) || has_ended()
    };

    let owned = context.clone();
    let end = ended.clone();
    let delays = async move { delays::run(&owned, &owned.delays, generation, end).await };
    schedulers.spawn_until("delayed-messages", stepped_down(), delays);

    let owned = context.clone();
    let end = ended.clone();
    let timers = async move { timer::deliver(&owned, &owned.timers, generation, end).await };
    schedulers.spawn_until("timer-messages", stepped_down(), timers);

    let owned = context.clone();
    let end = ended.clone();
    let checks = async move {
        checks::run(&owned.transaction_context, &Peers::new(owned.client_options()), generation, end).await;
    };
    schedulers.spawn_until("transaction-checks", stepped_down(), checks);

    let owned = context.clone();
    let end = ended.clone();
    let pops = async move { pop::maintenance::run(&owned.pop_context, end).await };
    schedulers.spawn_until("pop-maintenance", stepped_down(), pops);

    let owned = context.clone();
    let start_times = async move { exchange::run(&owned, &Peers::new(owned.client_options())).await };
    schedulers.spawn_until("start-times", stepped_down(), until_ended(ended.clone(), start_times));

    let owned = context.clone();
    let lists = async move { first_lists::run(&owned, &Peers::new(owned.client_options())).await };
    schedulers.spawn_until("first-queue-lists", stepped_down(), until_ended(ended.clone(), lists));

    let owned = context.clone();
    let copies = async move { topic_copies::run(&owned, &Peers::new(owned.client_options())).await };
    schedulers.spawn_until("topic-copies", stepped_down(), until_ended(ended.clone(), copies));

    let owned = context.clone();
    let retries = async move { retries::run(&owned.consumption_context, generation).await };
    schedulers.spawn_until("retry-moves", stepped_down(), until_ended(ended.clone(), retries));

    let owned = context.clone();
    let scans = async move { scan::run(&owned.consumption_context).await };
    schedulers.spawn_until("deleted-unread", stepped_down(), until_ended(ended.clone(), scans));

    let owned = context.clone();
    let sessions =
        async move { remote_sessions::run(&owned.mqtt_context, &Peers::new(owned.client_options())).await };
    schedulers.spawn_until("mqtt-remote-sessions", stepped_down(), until_ended(ended.clone(), sessions));

    let stranded = archive::unsent::watch(context.archive_context.clone());
    schedulers.spawn_until("stranded-messages", stepped_down(), until_ended(ended.clone(), stranded));

    schedulers
}

/// Runs a task that never returns, and cancels it when the role generation ends.
async fn until_ended(mut ended: watch::Receiver<bool>, task: impl Future<Output = ()>) {
    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = task => {}
    }
}

/// Accepts and immediately closes replication connections, so that slaves look for their master elsewhere without
/// delay.
async fn reject_slaves(port: Option<&Arc<TcpListener>>, mut ended: watch::Receiver<bool>) {
    let reject_slaves = async {
        let Some(port) = port else { return std::future::pending().await };
        loop {
            // Usually the process is out of file descriptors. Wait for some to be freed.
            if port.accept().await.is_err() {
                sleep(Duration::from_millis(100)).await;
            }
        }
    };

    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = reject_slaves => {}
    }
}

/// Stops writes and waits until the in-sync slaves have the whole log, so that pending writes can still be
/// acknowledged.
async fn drain(context: &RoleContext, replication: &Master) {
    context.replicate_offsets();
    context.end_writes();
    if context.store.stopped().borrow().is_some() {
        return;
    }

    let last = async {
        if context.live.load().flush == FlushMode::Sync {
            let written = context.store.written();
            context.store.request_flush(written);
            let _ = context.store.flushed().wait_for(|flushed| *flushed >= written).await;
        }
        replication.drained().await;
    };
    if timeout(context.config.drain_timeout, last).await.is_err() {
        for slave in replication.slaves().iter().filter(|f| f.lag_bytes > 0) {
            warn!(slave = %slave.addr, lag_bytes = slave.lag_bytes, "stopped before a slave had the whole log (drainTimeoutMillis)");
        }
    }
}

/// Prepares the tables for the requested role and starts its generation. Returns the site to which a new master
/// has to finish a handover.
fn assume_role(context: &Arc<RoleContext>, request: RoleRequest) -> io::Result<Option<String>> {
    let mut handing_over_to = None;
    match request.target_role {
        TargetRole::Master => {
            replay::prepare_as_master(context)?;
            let applied = &context.role.link().applied;
            applied.on_log_continued(context.store.written());
            // Count slaves as missing from now, not from the end of the last generation.
            context.role.master().reset();
            promotion::begin_epoch(context, request.grant.epoch)?;

            handing_over_to = handover::pending(&context.archive_context)?;
            if handing_over_to.is_some() {
                context.metadata.end_generation();
            } else {
                context.metadata.begin_generation(&context.store);
                if context.failover.is_some() {
                    context.metadata.enable(&context.offsets);
                }
                reconcile::reconcile_with_log(context)?;
            }

            // From here on, an elected master's tables are authoritative for the group.
            if context.failover.is_some() {
                applied.set_current(true);
            }
        }
        TargetRole::Slave { .. } => replay::prepare_as_slave(context)?,
        TargetRole::Idle { .. } => {}
    }

    context.role.begin(request, handing_over_to.is_some());
    Ok(handing_over_to)
}
