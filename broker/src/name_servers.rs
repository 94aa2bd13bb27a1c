//! Registration with name servers: all topics at startup and every 30 s, changes immediately, and unregistration at
//! shutdown. A name server that is removed from the list keeps getting registrations for a while, because clients still
//! query it. A slave learns its master's address from the responses. See "Name servers" in docs/protocol.md.
//!
//! External name servers belong to a cluster that is being replaced. They get one listener's address and a separate
//! permission, and are unregistered from without delay. They affect neither readiness nor a slave's choice of master.
//!
//! | Module | Purpose |
//! |---|---|
//! | `registration` | builds the registration requests |
//! | `frames` | splits a registration into frames |
//! | `name_server` | the task for one name server |
//! | `resolver` | resolves a name server's address |
//! | `registered` | defers responses until the name servers know a topic |
//! | `logging` | decides what is logged about registration failures |

mod frames;
mod known;
mod name_server;
mod registration;
mod resolver;
mod voice;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use daemon::signals::Shutdown;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::info;

use crate::broker::Broker;
use crate::role::Role;
use crate::role::slave::Addresses;
pub use known::{Known, once_known};
use name_server::{NameServer, News, Report, Stay};
use registration::Registrations;

/// Delay that coalesces a burst of changes into one registration.
const GATHER: Duration = Duration::from_millis(5);
/// How long a name server keeps getting registrations after its removal from the list. Clients learn of the new list
/// later, and the operator keeps it running for a minute; without registrations it would report that topics do not
/// exist.
const LINGER: Duration = Duration::from_secs(90);
/// Capacity of the channel for reports from the name server tasks.
const MAX_REPORTS: usize = 64;

/// Registers until shutdown, then unregisters. `registered` becomes true at the first success.
pub async fn run(broker: Arc<Broker>, registered: watch::Sender<bool>, shutdown: Shutdown) {
    run_lingering(broker, registered, shutdown, LINGER).await;
}

/// Runs the registration loop of [`run`] with a custom [`LINGER`] time.
pub async fn run_lingering(
    broker: Arc<Broker>,
    registered: watch::Sender<bool>,
    shutdown: Shutdown,
    linger: Duration,
) {
    let (report, mut reports) = mpsc::channel(MAX_REPORTS);
    let mut crew = Crew {
        registrations: Arc::new(Registrations::new(broker.clone())),
        rounds: watch::Sender::new(0),
        report,
        hired: BTreeMap::new(),
        hires: 0,
        masters: BTreeMap::new(),
        registered,
    };
    crew.follow_the_list(linger);
    let mut next_round = Instant::now() + broker.config.register_period;
    loop {
        let next_leave = crew.next_leave();
        tokio::select! {
            () = shutdown.wait() => break,
            () = broker.changed.notified() => sleep(GATHER).await,
            () = sleep_until(next_round) => {}
            () = sleep_until(next_leave.unwrap_or(next_round)), if next_leave.is_some() => {
                crew.leave_overdue();
                continue;
            }
            Some(report) = reports.recv() => {
                crew.on_report(report);
                continue;
            }
        }
        let is_periodic = Instant::now() >= next_round;
        if is_periodic {
            next_round = Instant::now() + broker.config.register_period;
        }
        crew.rounds.send_modify(|period| *period += u64::from(is_periodic));
        crew.follow_the_list(linger);
    }
    // Unblock tasks that are waiting to send a report.
    drop(reports);
    crew.leave().await;
}

/// Starts and stops one registration task per name server.
struct Crew {
    registrations: Arc<Registrations>,
    rounds: watch::Sender<u64>,
    report: mpsc::Sender<Report>,
    hired: BTreeMap<String, Hired>,
    hires: u64,
    /// The name servers at which the broker is registered, with the master's addresses that each last returned.
    masters: BTreeMap<String, Option<Addresses>>,
    registered: watch::Sender<bool>,
}

/// Handle to the registration task of one name server.
struct Hired {
    number: u64,
    external: bool,
    stay: watch::Sender<Stay>,
    /// For a removed name server: when to unregister from it.
    leaves: Option<Instant>,
    task: JoinHandle<()>,
}

impl Crew {
    fn broker(&self) -> &Broker {
        &self.registrations.broker
    }

    /// Starts tasks for name servers that were added to the list, and lets removed ones linger.
    fn follow_the_list(&mut self, linger: Duration) {
        let live = self.broker().live.load();
        let wanted: BTreeSet<String> =
            live.name_servers.iter().chain(live.external_in_effect()).cloned().collect();
        // The task of a listed name server ends only through a bug. Restart it in that case.
        self.hired.retain(|_, hired| !hired.task.is_finished());
        let mut gone = Vec::new();
        for (name, hired) in &mut self.hired {
            match (wanted.contains(name), hired.leaves) {
                (true, _) if hired.external == live.name_servers.contains(name) => {
                    // It moved between the internal and external lists. Its task is restarted after unregistering.
                    hired.leaves = None;
                    hired.stay.send_replace(Stay::Leaves);
                }
                (true, Some(_)) => {
                    hired.leaves = None;
                    hired.stay.send_replace(Stay::Member);
                }
                (false, None) => {
                    info!(name_server = name, "no name server of the cluster any more");
                    let linger = if hired.external { Duration::ZERO } else { linger };
                    hired.leaves = Some(Instant::now() + linger);
                    hired.stay.send_replace(Stay::Lingers);
                    gone.push(name.clone());
                }
                _ => {}
            }
        }
        gone.iter().for_each(|name| self.forget(name));
        for name in wanted {
            if !self.hired.contains_key(&name) {
                self.hire(name);
            }
        }
    }

    fn hire(&mut self, name: String) {
        self.hires += 1;
        let (number, stay) = (self.hires, watch::Sender::new(Stay::Member));
        let external = !self.broker().live.load().name_servers.contains(&name);
        let name_server = NameServer {
            name: name.clone(),
            number,
            external,
            registrations: self.registrations.clone(),
            rounds: self.rounds.subscribe(),
            stay: stay.subscribe(),
            reports: self.report.clone(),
        };
        let task = tokio::spawn(name_server.serve());
        self.hired.insert(name, Hired { number, external, stay, leaves: None, task });
    }

    fn next_leave(&self) -> Option<Instant> {
        let lingering = self.hired.values().filter(|hired| *hired.stay.borrow() == Stay::Lingers);
        lingering.filter_map(|hired| hired.leaves).min()
    }

    fn leave_overdue(&self) {
        let overdue = |hired: &&Hired| hired.leaves.is_some_and(|leaves| leaves <= Instant::now());
        for hired in self.hired.values().filter(overdue) {
            hired.stay.send_replace(Stay::Leaves);
        }
    }

    fn forget(&mut self, name: &str) {
        self.masters.remove(name);
        self.broker().known.on_lost(name);
    }

    fn on_report(&mut self, Report { name, number, news }: Report) {
        // Ignore reports from a task that has been replaced.
        let Some(hired) = self.hired.get(&name).filter(|hired| hired.number == number) else { return };
        let is_member = hired.leaves.is_none();
        match news {
            News::Left if is_member => {
                // It was added back to the list while the broker was unregistering.
                self.hired.remove(&name);
                self.hire(name);
            }
            News::Left => _ = self.hired.remove(&name),
            News::Knows { generation, .. } if is_member && hired.external => {
                self.broker().known.on_told(&name, generation)
            }
            News::Knows { master, generation } if is_member => {
                self.broker().known.on_told(&name, generation);
                self.masters.insert(name, master);
                self.tell_slave();
                self.registered.send_if_modified(|registered| !std::mem::replace(registered, true));
            }
            News::Knows { .. } => {}
            News::DoesNot => self.forget(&name),
        }
    }

    /// Passes the master's addresses to the slave link. Name servers may disagree for a while; the first in the list
    /// that knows a master wins.
    fn tell_slave(&self) {
        let Role::Following(link) = self.broker().terms.role() else { return };
        let live = self.broker().live.load();
        let master = live.name_servers.iter().find_map(|name| self.masters.get(name)?.clone());
        link.on_registered(master);
    }

    /// Unregisters from all name servers concurrently, so that an unresponsive one does not delay the others.
    async fn leave(self) {
        self.hired.values().for_each(|hired| _ = hired.stay.send_replace(Stay::Leaves));
        for hired in self.hired.into_values() {
            let _ = hired.task.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use store::disk::memory::MemoryDisk;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_last_words_of_a_task_do_not_end_its_successor() {
        let (dir, name) = (tempfile::tempdir().unwrap(), "127.0.0.1:1".to_owned());
        let broker = crate::test_slave::open(dir.path(), &MemoryDisk::new(64 << 20));
        broker.change_settings(&[("namesrvAddr".to_owned(), name.clone())]).unwrap();
        let (report, _reports) = mpsc::channel(MAX_REPORTS);
        let mut crew = Crew {
            registrations: Arc::new(Registrations::new(broker)),
            rounds: watch::Sender::new(0),
            report,
            hired: BTreeMap::new(),
            hires: 0,
            masters: BTreeMap::new(),
            registered: watch::Sender::new(false),
        };
        let number = |crew: &Crew| crew.hired[&name].number;
        crew.follow_the_list(LINGER);
        let first = number(&crew);
        let task = &mut crew.hired.get_mut(&name).unwrap().task;
        task.abort();
        let _ = task.await;
        crew.follow_the_list(LINGER);
        let second = number(&crew);
        assert_ne!(first, second);
        for (told_by, wanted) in [(first, second), (second, second + 1)] {
            crew.on_report(Report { name: name.clone(), number: told_by, news: News::Left });
            assert_eq!(number(&crew), wanted, "{told_by}");
        }
        crew.leave().await;
    }
}
