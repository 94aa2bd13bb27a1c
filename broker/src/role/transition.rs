//! Performs role transitions and runs each role's tasks, including replication to slaves or from the master. The
//! replication port stays open once the broker has been the master.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use daemon::addresses;
use daemon::tls::Port;
use replication::Leader;
use store::Term;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::{error, info, warn};

use super::elected::promotion;
use super::slave;
use super::terms::{Duty, Order, Role};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::later::{delays, timers};
use crate::metadata::apply;
use crate::pop;
use crate::settings::live::FlushMode;
use crate::tables::fit;
use crate::transactions::checks;

/// Retry delay for a transition that failed with a disk error.
const RETRY: Duration = Duration::from_secs(1);

/// Runs the current role and each one requested later, until `stop` becomes true. A master first replicates the rest of
/// its log.
pub async fn run(broker: Arc<Broker>, port: Option<TcpListener>, mut stop: watch::Receiver<bool>) {
    let mut port = port.map(Arc::new);
    let mut orders = broker.terms.orders();
    loop {
        let (end, ended) = watch::channel(false);
        let term = broker.store.term();
        let until_next = async {
            let next = next_order(&broker, &mut orders, &mut stop).await;
            if let Role::Leading(leader) = broker.terms.role() {
                // A demoted master has no slaves left to drain to.
                let is_deposed = next.is_some() && broker.failover.is_some();
                broker.terms.lead_no_more();
                if is_deposed { end_writes(&broker) } else { give_up(&broker, leader).await }
            }
            end.send_replace(true);
            next
        };
        let (next, ()) = tokio::join!(until_next, stream(&broker, term, port.as_ref(), ended));
        if let Role::Leading(_) = broker.terms.role() {
            let members = broker.live.load().required_acks();
            broker.terms.on_end(term, broker.store.flushed_offset(), members);
        }
        let Some(mut order) = next else { return };
        while let Err(e) = blocking(|| take_up(&broker, order)) {
            warn!(duty = ?order.duty, "duty not taken up, trying on: {e}");
            broker.terms.pause(order.duty);
            tokio::select! {
                _ = stop.wait_for(|stop| *stop) => return,
                () = sleep(RETRY) => order = *orders.borrow_and_update(),
            }
        }
        if order.duty == Duty::Lead && port.is_none() {
            port = open_port(&broker).await.map(Arc::new);
        }
        info!(duty = ?order.duty, epoch = order.mandate.epoch, "role changed");
        // A demoted master stays in the routes until it has joined its successor. A client that refreshed its routes in
        // between would have no master for 30 s.
        if broker.failover.is_none() || !matches!(order.duty, Duty::Follow { .. }) {
            broker.changed.notify_one();
        }
    }
}

/// Opens the replication port. If that fails, the master still serves clients.
async fn open_port(broker: &Broker) -> Option<TcpListener> {
    let addr = SocketAddr::new(broker.config.bind_address, broker.config.ha.listen_port);
    addresses::listen(addr)
        .await
        .inspect_err(
            |e| error!(%addr, "slaves cannot follow this master, its port for them (haListenPort): {e}"),
        )
        .ok()
}

/// Waits for a request that differs from the role in effect. Returns `None` when the broker stops.
async fn next_order(
    broker: &Broker,
    orders: &mut watch::Receiver<Order>,
    stop: &mut watch::Receiver<bool>,
) -> Option<Order> {
    loop {
        let order = *orders.borrow_and_update();
        if (order.duty, order.mandate) != (broker.terms.duty(), broker.terms.mandate()) {
            return Some(order);
        }
        broker.terms.confirm(order);
        tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return None,
            Ok(()) = orders.changed() => {}
        }
    }
}

/// Runs the current role's tasks until the role generation ends.
async fn stream(
    broker: &Arc<Broker>,
    term: Term,
    port: Option<&Arc<TcpListener>>,
    ended: watch::Receiver<bool>,
) {
    match (broker.terms.role(), port) {
        (Role::Leading(leader), port) => {
            // Tasks of their own: they wait for the disk.
            let delays = tokio::spawn(delays::run(broker.clone(), term, ended.clone()));
            let timers = tokio::spawn(timers::deliver(broker.clone(), term, ended.clone()));
            let checks = tokio::spawn(checks::run(broker.clone(), term, ended.clone()));
            let pops = tokio::spawn(pop::run(broker.clone(), ended.clone()));
            match port {
                Some(port) => {
                    let master = broker.clone();
                    let admits = move |from| crate::admission::admit_follower(&master, from);
                    leader
                        .clone()
                        .serve_with(port.clone(), broker.tls.acceptor(Port::Members), admits, ended)
                        .await
                }
                None => turn_away(None, ended).await,
            }
            let _ = tokio::join!(delays, timers, checks, pops);
        }
        (Role::Following(link), port) => {
            tokio::join!(slave::run(broker, link, ended.clone()), turn_away(port, ended));
        }
        (_, port) => turn_away(port, ended).await,
    }
}

/// Accepts and immediately closes replication connections, so that slaves look for their master elsewhere without
/// delay.
async fn turn_away(port: Option<&Arc<TcpListener>>, mut ended: watch::Receiver<bool>) {
    let turn_away = async {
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
        () = turn_away => {}
    }
}

/// Stops writes and waits until the in-sync slaves have the whole log, so that pending writes can still be
/// acknowledged.
async fn give_up(broker: &Broker, leader: &Leader) {
    broker.tell_offsets();
    end_writes(broker);
    if broker.store.stopped().borrow().is_some() {
        return;
    }
    let last = async {
        if broker.live.load().flush == FlushMode::Sync {
            let written = broker.store.written();
            broker.store.request_flush(written);
            let _ = broker.store.flushed().wait_for(|flushed| *flushed >= written).await;
        }
        leader.drained().await;
    };
    if timeout(broker.config.drain_timeout, last).await.is_err() {
        for slave in leader.followers().iter().filter(|f| f.lag_bytes > 0) {
            warn!(slave = %slave.addr, lag_bytes = slave.lag_bytes, "stopped before a slave had the whole log (drainTimeoutMillis)");
        }
    }
}

fn end_writes(broker: &Broker) {
    blocking(|| {
        broker.delays.end_term(broker);
        broker.timers.end_term(broker);
        broker.transactions.end_term(broker);
        broker.pop.end_term(broker);
        broker.lite.end_term();
        if broker.metadata.end_term() {
            broker.terms.link().applied.set_current(false);
        }
    });
    // Makes appends fail that were validated earlier but are not stored yet.
    broker.store.end_term();
}

/// Prepares the tables for the requested role and starts its generation.
fn take_up(broker: &Arc<Broker>, order: Order) -> io::Result<()> {
    match order.duty {
        Duty::Lead => {
            apply::prepare_to_lead(broker)?;
            // Count slaves as missing from now, not from the end of the last generation.
            broker.terms.leader().begin_anew();
            promotion::begin_epoch(broker, order.mandate.epoch)?;
            broker.metadata.begin_term(&broker.store);
            if broker.failover.is_some() {
                broker.metadata.switch_on(&broker.offsets);
            }
            fit::fit_to_log(broker)?;
        }
        Duty::Follow { .. } => apply::prepare_to_follow(broker)?,
        Duty::Wait { .. } => {}
    }
    broker.terms.begin(order);
    Ok(())
}
