//! Registration with name servers: all topics at startup, changes immediately, a renewal every 30 s, and unregistration
//! at shutdown. A name server that is removed from the list keeps getting registrations for a while, because clients
//! still query it. A slave learns its master's address from the responses. See "Name servers" in
//! docs/internals/protocol.md.
//!
//! External name servers belong to a cluster that is being replaced. They get one listener's address and a separate
//! permission, and are unregistered from without delay. They affect neither readiness nor a slave's choice of master.
//!
//! | Module | Purpose |
//! |---|---|
//! | `registration` | builds the registration requests |
//! | `frames` | splits a registration into frames |
//! | `name_server` | the task for one name server |
//! | `addresses` | decides at which addresses of a name the broker is registered |
//! | `registered` | defers responses until the name servers know a topic |
//! | `kv_copy`, `kv_sync` | store a copy of the name servers' KV configuration, and exchange it with them |
//! | `logging` | decides what is logged about registration failures |

mod addresses;
mod frames;
mod kv_copy;
mod kv_sync;
mod logging;
mod name_server;
pub mod registered;
mod registration;
mod wait;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use daemon::signals::Shutdown;
use daemon::tasks;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::info;

use self::registered::RegistrationState;
use crate::base::clock::blocking;
use crate::catalog::state::Catalog;
use crate::log::role::Role;
use crate::log::role::link::Addresses;
use addresses::AddressesInUse;
use kv_sync::KvSync;
use name_server::{Event, Membership, NameServer, Report};
use registration::Registrations;
pub use wait::after_registration;

/// Delay that coalesces a burst of changes into one registration.
const DEBOUNCE: Duration = Duration::from_millis(5);
/// How long a name server keeps getting registrations after its removal from the list. Clients learn of the new list
/// later, and the operator keeps it running for a minute; without registrations it would report that topics do not
/// exist. It is also the time for an address that a name no longer resolves to, and so outlasts the caches of DNS.
const LINGER: Duration = Duration::from_secs(90);
/// Capacity of the channel for reports from the name server tasks.
const MAX_REPORTS: usize = 64;

/// All that the registration with name servers may use. Dereferences to the catalog.
pub struct NameServerContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) registrations: Arc<RegistrationState>,
}

impl Deref for NameServerContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

/// Registers until shutdown, then unregisters. `registered` becomes true at the first success.
pub async fn run(context: Arc<NameServerContext>, registered: watch::Sender<bool>, shutdown: Shutdown) {
    run_lingering(context, registered, shutdown, LINGER).await;
}

/// Runs the registration loop of [`run`] with a custom [`LINGER`] time.
pub async fn run_lingering(
    context: Arc<NameServerContext>,
    registered: watch::Sender<bool>,
    shutdown: Shutdown,
    linger: Duration,
) {
    let (report, mut reports) = mpsc::channel(MAX_REPORTS);
    let mut supervisor = Supervisor {
        registrations: Arc::new(Registrations::new(context.clone())),
        kv: Arc::new(blocking(|| KvSync::load(&context.config.store_dir))),
        rounds: watch::Sender::new(0),
        report,
        tasks: BTreeMap::new(),
        spawn_count: 0,
        masters: BTreeMap::new(),
        in_use: watch::Sender::default(),
        linger,
        registered,
    };
    supervisor.sync_tasks();

    let mut next_round = Instant::now() + context.config.register_period;
    loop {
        let next_leave = supervisor.next_unregister_at();
        tokio::select! {
            () = shutdown.wait() => break,
            () = context.changed.notified() => sleep(DEBOUNCE).await,
            () = sleep_until(next_round) => {}
            () = sleep_until(next_leave.unwrap_or(next_round)), if next_leave.is_some() => {
                supervisor.unregister_overdue();
                continue;
            }
            Some(report) = reports.recv() => {
                supervisor.on_report(report);
                continue;
            }
        }

        let is_periodic = Instant::now() >= next_round;
        if is_periodic {
            next_round = Instant::now() + context.config.register_period;
        }
        supervisor.rounds.send_modify(|period| *period += u64::from(is_periodic));
        supervisor.sync_tasks();
    }

    // Unblock tasks that are waiting to send a report.
    drop(reports);
    supervisor.unregister_all().await;
}

/// Starts and stops one registration task per name server.
struct Supervisor {
    registrations: Arc<Registrations>,
    kv: Arc<KvSync>,
    rounds: watch::Sender<u64>,
    report: mpsc::Sender<Report>,
    tasks: BTreeMap<String, TaskHandle>,
    spawn_count: u64,
    /// The name servers at which the broker is registered, with the master's addresses that each last returned.
    masters: BTreeMap<String, Option<Addresses>>,
    in_use: watch::Sender<AddressesInUse>,
    linger: Duration,
    registered: watch::Sender<bool>,
}

/// Handle to the registration task of one name server.
struct TaskHandle {
    number: u64,
    external: bool,
    membership: watch::Sender<Membership>,
    /// For a removed name server: when to unregister from it.
    unregister_at: Option<Instant>,
    task: JoinHandle<()>,
}

impl Supervisor {
    fn context(&self) -> &NameServerContext {
        &self.registrations.context
    }

    /// Starts tasks for name servers that were added to the list, and lets removed ones linger.
    fn sync_tasks(&mut self) {
        let live = self.context().live.load();
        let wanted: BTreeSet<String> =
            live.name_servers.iter().chain(live.external_in_effect()).cloned().collect();
        // The task of a listed name server ends only through a bug. Restart it in that case.
        self.tasks.retain(|_, handle| !handle.task.is_finished());

        let mut removed = Vec::new();
        for (name, handle) in &mut self.tasks {
            match (wanted.contains(name), handle.unregister_at) {
                (true, _) if handle.external == live.name_servers.contains(name) => {
                    // It moved between the internal and external lists. Its task is restarted after unregistering.
                    handle.unregister_at = None;
                    handle.membership.send_replace(Membership::Leaving);
                }
                (true, Some(_)) => {
                    handle.unregister_at = None;
                    handle.membership.send_replace(Membership::Listed);
                }
                (false, None) => {
                    info!(name_server = name, "name server removed from the list");
                    let linger = if handle.external { Duration::ZERO } else { self.linger };
                    handle.unregister_at = Some(Instant::now() + linger);
                    handle.membership.send_replace(Membership::Lingering);
                    removed.push(name.clone());
                }
                _ => {}
            }
        }
        removed.iter().for_each(|name| self.forget(name));

        for name in wanted {
            if !self.tasks.contains_key(&name) {
                self.spawn_task(name);
            }
        }
    }

    fn spawn_task(&mut self, name: String) {
        self.spawn_count += 1;
        let number = self.spawn_count;
        let membership = watch::Sender::new(Membership::Listed);
        let external = !self.context().live.load().name_servers.contains(&name);

        let name_server = NameServer {
            name: name.clone(),
            number,
            external,
            registrations: self.registrations.clone(),
            kv: self.kv.clone(),
            rounds: self.rounds.subscribe(),
            membership: membership.subscribe(),
            reports: self.report.clone(),
            in_use: self.in_use.clone(),
            linger: self.linger,
        };
        let task = tokio::spawn(tasks::named("registration", name_server.serve()));
        self.tasks.insert(name, TaskHandle { number, external, membership, unregister_at: None, task });
    }

    fn next_unregister_at(&self) -> Option<Instant> {
        let lingering =
            self.tasks.values().filter(|handle| *handle.membership.borrow() == Membership::Lingering);
        lingering.filter_map(|handle| handle.unregister_at).min()
    }

    fn unregister_overdue(&self) {
        let overdue =
            |handle: &&TaskHandle| handle.unregister_at.is_some_and(|leaves| leaves <= Instant::now());
        for handle in self.tasks.values().filter(overdue) {
            handle.membership.send_replace(Membership::Leaving);
        }
    }

    fn forget(&mut self, name: &str) {
        self.masters.remove(name);
        self.context().registrations.on_lost(name);
    }

    fn on_report(&mut self, Report { name, number, event }: Report) {
        // Ignore reports from a task that has been replaced.
        let Some(handle) = self.tasks.get(&name).filter(|handle| handle.number == number) else { return };
        let is_member = handle.unregister_at.is_none();

        match event {
            Event::Stopped if is_member => {
                // It was added back to the list while the broker was unregistering.
                self.tasks.remove(&name);
                self.spawn_task(name);
            }
            Event::Stopped => _ = self.tasks.remove(&name),
            Event::Registered { generation, .. } if is_member && handle.external => {
                self.context().registrations.on_registered(&name, generation)
            }
            Event::Registered { master, generation } if is_member => {
                self.context().registrations.on_registered(&name, generation);
                self.masters.insert(name, master);
                self.update_master_address();
                self.registered.send_if_modified(|registered| !std::mem::replace(registered, true));
            }
            Event::Registered { .. } => {}
            Event::NotRegistered => self.forget(&name),
        }
    }

    /// Passes the master's addresses to the slave link. Name servers may disagree for a while; the first in the list
    /// that knows a master wins.
    fn update_master_address(&self) {
        let Role::Slave(link) = self.context().role.current() else { return };
        let live = self.context().live.load();
        let master = live.name_servers.iter().find_map(|name| self.masters.get(name)?.clone());
        link.on_registered(master);
    }

    /// Unregisters from all name servers concurrently, so that an unresponsive one does not delay the others.
    async fn unregister_all(self) {
        self.tasks.values().for_each(|handle| _ = handle.membership.send_replace(Membership::Leaving));
        for handle in self.tasks.into_values() {
            let _ = handle.task.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use store::disk::memory::MemoryDisk;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn report_from_replaced_task_does_not_affect_its_successor() {
        let (dir, name) = (tempfile::tempdir().unwrap(), "127.0.0.1:1".to_owned());
        let broker = crate::testing::slave::open(dir.path(), &MemoryDisk::new(64 << 20));
        broker.change_settings(&[("namesrvAddr".to_owned(), name.clone())]).unwrap();
        let (report, _reports) = mpsc::channel(MAX_REPORTS);
        let mut supervisor = Supervisor {
            registrations: Arc::new(Registrations::new(broker.name_server_context.clone())),
            kv: Arc::new(KvSync::load(dir.path())),
            rounds: watch::Sender::new(0),
            report,
            tasks: BTreeMap::new(),
            spawn_count: 0,
            masters: BTreeMap::new(),
            in_use: watch::Sender::default(),
            linger: LINGER,
            registered: watch::Sender::new(false),
        };
        let number = |supervisor: &Supervisor| supervisor.tasks[&name].number;
        supervisor.sync_tasks();
        let first = number(&supervisor);
        let task = &mut supervisor.tasks.get_mut(&name).unwrap().task;
        task.abort();
        let _ = task.await;
        supervisor.sync_tasks();
        let second = number(&supervisor);
        assert_ne!(first, second);
        for (reporter, wanted) in [(first, second), (second, second + 1)] {
            supervisor.on_report(Report { name: name.clone(), number: reporter, event: Event::Stopped });
            assert_eq!(number(&supervisor), wanted, "{reporter}");
        }
        supervisor.unregister_all().await;
    }
}
