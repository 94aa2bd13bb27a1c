//! Supervises one member: starts it, waits for readiness, restarts it after a crash, and stops it on request.

use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::{Duration, Instant};

use manifest::Role;
use rustix::process::Signal;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::child::{Child, last_log_line};
use crate::event::{Event, Ready};
use crate::health::{NotReady, wait_until_ready};
use crate::member_states::{MemberFailed, MemberState, MemberStates};
use crate::options::LocalOptions;
use crate::placement::Placement;
use crate::restart::{Decision, Failures};

/// The exit status of a member whose settings are invalid. It is not restarted.
pub(crate) const EXIT_INVALID_SETTINGS: i32 = 2;

/// The exit status of a broker whose archive another cluster has taken over. It is restarted, and then is a standby.
pub(crate) const EXIT_DEMOTED: i32 = 75;

/// A callback that receives the cluster's events.
pub(crate) type Listener = Arc<dyn Fn(Event) + Send + Sync>;

/// Everything one member needs to run.
pub(crate) struct Supervisor {
    pub(crate) placement: Placement,
    pub(crate) options: Arc<LocalOptions>,
    pub(crate) states: MemberStates,
    pub(crate) listener: Listener,
    pub(crate) stop: watch::Receiver<bool>,
    /// Whether it starts with the cluster. If so, a broker waits for the name servers, and a permanent failure ends the
    /// cluster.
    pub(crate) is_initial: bool,
    /// Whether the member ran before this.
    pub(crate) ran_before: bool,
}

/// An unexpected exit of a member's process.
struct Crash {
    how: String,
    /// How long it had been ready, or `None` if it never was.
    ready_for: Option<Duration>,
    /// Whether a restart would fail in the same way.
    permanent: bool,
    /// Whether its log may explain the exit. It cannot after an external SIGKILL.
    logged_cause: bool,
    /// Whether it exited to become a standby.
    demoted: bool,
}

impl Supervisor {
    /// Runs the member until it is stopped or fails permanently.
    pub(crate) async fn run(mut self) {
        if !self.wait_for_name_servers().await {
            return;
        }
        let mut failures = Failures::default();
        let mut ran_before = self.ran_before;
        let mut ports = Vec::new();
        loop {
            let Err(crash) = self.run_once(ran_before, &mut ports).await else { return };
            ran_before |= crash.ready_for.is_some();
            // One that was never ready counts as a failure, so that restarts stay bounded.
            if crash.demoted && crash.ready_for.is_some() {
                self.emit(Event::Demoted { member: self.name() });
                // Clients must not wait for a standby.
                ports.clear();
                continue;
            }
            let decision = failures.decide_restart(&self.options.restart, crash.ready_for);
            let (member, how, log) = (self.name(), crash.how, self.placement.log_file());
            let last_line = if crash.logged_cause { last_log_line(&log) } else { None };
            match decision {
                Decision::RestartIn(restart_in) if !crash.permanent => {
                    // Keep the ports open for one immediate restart only, so that clients do not wait on a member that
                    // keeps crashing.
                    if failures.are_repeated() {
                        ports.clear();
                    }
                    let restart_in = if ports.is_empty() { restart_in } else { Duration::ZERO };
                    self.emit(Event::Died { member, how, last_log_line: last_line, log, restart_in });
                    tokio::select! {
                        () = sleep(restart_in) => {}
                        () = stopped(&mut self.stop) => return,
                    }
                }
                _ => {
                    let failed = MemberFailed { member, how, last_log_line: last_line, log };
                    if !self.is_initial {
                        self.emit(Event::Note(failed.to_string()));
                    }
                    self.update(|state| state.failed = Some(failed));
                    return;
                }
            }
        }
    }

    /// Delays brokers, proxies and gateways until the name servers are ready, so that their first request succeeds.
    /// Returns `false` if stopped while waiting.
    async fn wait_for_name_servers(&mut self) -> bool {
        if !self.is_initial || !matches!(self.placement.role, Role::Broker | Role::Proxy | Role::Gateway) {
            return true;
        }
        tokio::select! {
            () = self.states.all_ready(Some(Role::NameServer)) => true,
            () = stopped(&mut self.stop) => false,
        }
    }

    /// Runs the process until it is stopped or crashes. It inherits `ports`, which afterwards holds the sockets that it
    /// passed back.
    async fn run_once(&mut self, ran_before: bool, ports: &mut Vec<OwnedFd>) -> Result<(), Crash> {
        let started = Instant::now();
        let mut child = match Child::spawn(&self.options.gantry_bin, &self.placement, std::mem::take(ports)) {
            Ok(child) => child,
            Err(error) => {
                let how = format!("start {}: {error}", self.options.gantry_bin.display());
                return Err(Crash {
                    how,
                    ready_for: None,
                    permanent: true,
                    logged_cause: false,
                    demoted: false,
                });
            }
        };
        self.update(|state| state.pid = Some(child.pid()));
        let end = self.watch(&mut child, started, ran_before).await;
        *ports = child.take_ports();
        self.update(|state| {
            state.pid = None;
            state.ready = false;
        });
        end
    }

    async fn watch(&mut self, child: &mut Child, started: Instant, ran_before: bool) -> Result<(), Crash> {
        let ports = self.placement.ports;
        let health = ports.address(ports.health);
        let mut last = NotReady::default();
        let mut stop = self.stop.clone();
        tokio::select! {
            biased;
            end = child.wait() => return died(end, None),
            () = stopped(&mut stop) => return self.stop_child(child).await,
            ready = self.ready_in_time(health, &mut last) => if !ready {
                child.kill();
                let _ = child.wait().await;
                let how = format!("not ready after {:?}: {}", self.options.ready_timeout, last.reason);
                return Err(Crash { how, ready_for: None, permanent: false, logged_cause: true, demoted: false });
            },
        }
        let ready_since = Instant::now();
        let ready = Ready {
            member: self.name(),
            role: self.placement.role,
            role_label: self.placement.role_label(),
            address: ports.address(ports.remoting),
            health,
            pid: child.pid(),
            took: ready_since - started,
        };
        self.emit(if ran_before { Event::Restarted(ready) } else { Event::Ready(ready) });
        self.update(|state| {
            state.ready = true;
            state.late = false;
        });
        tokio::select! {
            end = child.wait() => died(end, Some(ready_since.elapsed())),
            () = stopped(&mut self.stop) => self.stop_child(child).await,
        }
    }

    /// Waits until the member is ready, and returns `false` on timeout. There is no timeout for a responsive slave, a
    /// member that awaits an election or a broker that reads an archive: catching up may take hours, and a restart would not help.
    async fn ready_in_time(&self, health: SocketAddr, last: &mut NotReady) -> bool {
        let LocalOptions { ready_timeout, report_after, .. } = *self.options;
        let first = report_after.min(ready_timeout);
        if timeout(first, wait_until_ready(health, last)).await.is_ok() {
            return true;
        }
        let mut left = ready_timeout - first;
        // The runner reports the progress of a broker that reads an archive.
        let follows_archive = || self.states.follows_archive(&self.placement.name);
        if !left.is_zero() && !follows_archive() {
            self.emit(Event::Note(format!("{} is not ready yet: {}", self.name(), last.reason)));
        }
        while timeout(left, wait_until_ready(health, last)).await.is_err() {
            if !(last.responded && follows_archive()) {
                if !(self.placement.depends_on_others() && last.responded) {
                    return false;
                }
                self.mark_late(&last.reason);
            }
            left = ready_timeout;
        }
        true
    }

    fn mark_late(&self, reason: &str) {
        let (name, after) = (self.name(), self.options.ready_timeout);
        let mut was_late = false;
        self.update(|state| was_late = std::mem::replace(&mut state.late, true));
        if !was_late {
            let text =
                format!("{name} is not ready after {after:?}: {reason}; the cluster continues without it");
            self.emit(Event::Note(text));
        }
    }

    async fn stop_child(&self, child: &mut Child) -> Result<(), Crash> {
        let limit = match self.placement.role {
            Role::NameServer | Role::Controller => self.options.name_server_stop_timeout,
            Role::Broker | Role::Proxy | Role::Gateway => self.options.broker_stop_timeout,
        };
        child.terminate();
        if let Ok(end) = timeout(limit, child.wait()).await {
            let problem = end.ok().filter(|status| !status.success()).map(|status| status.to_string());
            self.emit(Event::Stopped { member: self.name(), problem });
        } else {
            child.kill();
            let _ = child.wait().await;
            self.emit(Event::Killed { member: self.name(), after: limit });
        }
        Ok(())
    }

    fn update(&self, change: impl FnOnce(&mut MemberState)) {
        self.states.update(&self.placement.name, change);
    }

    fn emit(&self, event: Event) {
        (self.listener)(event);
    }

    fn name(&self) -> String {
        self.placement.name.clone()
    }
}

fn died(end: std::io::Result<ExitStatus>, ready_for: Option<Duration>) -> Result<(), Crash> {
    Err(match end {
        Ok(status) => Crash {
            how: status.to_string(),
            ready_for,
            permanent: status.code() == Some(EXIT_INVALID_SETTINGS) && ready_for.is_none(),
            logged_cause: status.signal() != Some(Signal::KILL.as_raw()),
            demoted: status.code() == Some(EXIT_DEMOTED),
        },
        Err(error) => Crash {
            how: format!("wait for the process: {error}"),
            ready_for,
            permanent: true,
            logged_cause: true,
            demoted: false,
        },
    })
}

async fn stopped(stop: &mut watch::Receiver<bool>) {
    // A closed channel means that the cluster was dropped: stop as well.
    let _ = stop.wait_for(|stop| *stop).await;
}
