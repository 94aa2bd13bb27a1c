//! A server's gate with its edges: the files that feed it, the clock, the audit log and the metrics. Decisions are made in
//! the crate `access`.

mod audit;
mod settings;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use access::{Gate, Keyring, Mode, Policy, Rank, Reason, Refused, Server, Visitor, Who, changes_users};
use parking_lot::Mutex;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::signature::Signer;
use tokio::sync::watch;
use tracing::{info, warn};

use crate::metrics::Metrics;
pub use audit::Audit;
use audit::Refusals;
pub use settings::Settings;

/// Files are compared by content: in a mounted Secret neither times nor inodes tell anything.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const LOOKS_PER_SUMMARY: u64 = 60;

/// Access control of one server.
pub struct Access {
    /// Judges its requests.
    pub gate: Gate,
    settings: Settings,
    policy: Mutex<Policy>,
    signer: Signer,
    keys: watch::Sender<Keyring>,
    refusals: Mutex<Refusals>,
    refused: [AtomicU64; Reason::LABELS.len()],
}

impl Access {
    /// Reads the files for the first time.
    ///
    /// # Errors
    /// What is wrong with them; the server must not start.
    pub fn open(settings: &Settings, server: Server) -> Result<Arc<Access>, String> {
        let mut policy = Policy { mode: settings.mode, default: settings.default, ..Policy::default() };
        let problems = settings.load(&mut policy);
        if !problems.is_empty() {
            return Err(problems.join("; "));
        }
        let access = Arc::new(Access {
            gate: Gate::new(server),
            settings: settings.clone(),
            policy: Mutex::default(),
            signer: Signer::default(),
            keys: watch::Sender::default(),
            refusals: Mutex::default(),
            refused: Default::default(),
        });
        access.take_over(policy);
        Ok(access)
    }

    /// Follows the files and sums up refusals, for ever.
    pub async fn watch(self: Arc<Self>) {
        let mut told = Vec::new();
        for look in 1.. {
            tokio::time::sleep(LOOK_EVERY).await;
            if self.settings != Settings::default() {
                let access = self.clone();
                let problems = tokio::task::spawn_blocking(move || access.reload()).await.unwrap_or_default();
                for why in problems.iter().filter(|why| !told.contains(*why)) {
                    warn!("access control stays as it was: {why}");
                }
                told = problems;
            }
            if look % LOOKS_PER_SUMMARY == 0 {
                let refusals = std::mem::take(&mut *self.refusals.lock());
                refusals.summarize();
            }
        }
    }

    /// Reads the files now, and returns their problems. Blocks.
    pub fn reload(&self) -> Vec<String> {
        let mut policy = self.policy.lock().clone();
        let problems = self.settings.load(&mut policy);
        self.take_over(policy);
        problems
    }

    /// Adds its metrics.
    pub fn register(self: &Arc<Self>, metrics: &Metrics) {
        let access = self.clone();
        let mode = move || f64::from(access.gate.mode() as u8);
        metrics.gauge("gantry_acl_mode", "Access control: 0 off, 1 report, 2 enforce.", mode);
        let (access, help) =
            (self.clone(), "Requests without permission; mode report serves them all the same.");
        metrics.counters("gantry_refused_requests", help, move |emit| {
            for (reason, count) in std::iter::zip(Reason::LABELS, &access.refused) {
                emit(&[("reason", reason)], count.load(Ordering::Relaxed) as f64);
            }
        });
    }

    /// Returns what signs as the inner user. It does so in every mode, so members can switch in any order.
    pub fn signer(&self) -> Signer {
        self.signer.clone()
    }

    /// Returns the keys that seal passwords now.
    pub fn keys(&self) -> Keyring {
        self.keys.borrow().clone()
    }

    /// Notifies of new keys.
    pub fn key_changes(&self) -> watch::Receiver<Keyring> {
        self.keys.subscribe()
    }

    /// Puts the mode and the default policy that hold now into a list of settings.
    pub fn show(&self, pairs: &mut [(String, String)]) {
        let policy = self.policy.lock();
        for (key, now) in settings::live_properties(policy.mode, policy.default) {
            pairs.iter_mut().filter(|(known, _)| known == key).for_each(|(_, value)| value.clone_from(&now));
        }
    }

    /// Judges a request as the mode says.
    ///
    /// # Errors
    /// It is to be answered with NO_PERMISSION; it has been counted and logged.
    pub fn admit(&self, visitor: &mut Visitor, from: IpAddr, frame: &FrameView<'_>) -> Result<(), Refused> {
        let code = RequestCode(frame.header.code);
        // Mode report must not announce that it serves these; see `insist`.
        let is_left_to_handler = || changes_users(code) && self.gate.mode() == Mode::Report;
        match self.gate.is_on().then(|| self.gate.admit(visitor, from, frame, now_ms)) {
            Some(Err(refused)) if !is_left_to_handler() && self.refuses(&refused, from, code.name()) => {
                Err(refused)
            }
            _ => Ok(()),
        }
    }

    /// Judges a request as mode enforce does, whatever the mode, and returns who sent it.
    ///
    /// # Errors
    /// As [`Access::admit`].
    pub fn insist(&self, from: IpAddr, frame: &FrameView<'_>) -> Result<Who, Refused> {
        let who = self
            .gate
            .admit(&mut Visitor::default(), from, frame, now_ms)
            .and_then(|()| self.identify(from, frame));
        who.inspect_err(|refused| self.note(refused, from, RequestCode(frame.header.code).name(), true))
    }

    /// Returns who has signed a request, whatever the mode.
    ///
    /// # Errors
    /// The request proves nobody's identity; that is not counted.
    pub fn identify(&self, from: IpAddr, frame: &FrameView<'_>) -> Result<Who, Refused> {
        self.gate.identify(from, frame, now_ms())
    }

    /// Says whether a request is one of those that only members send, and, in mode enforce, whether a member has signed it.
    pub fn is_from_member(&self, from: IpAddr, frame: &FrameView<'_>) -> bool {
        let is_inner = || self.identify(from, frame).is_ok_and(|who| who.account.rank == Rank::Inner);
        self.gate.server().is_for_members(frame) && (self.gate.mode() != Mode::Enforce || is_inner())
    }

    /// Counts and logs a refusal, and says whether it is enforced.
    #[cold]
    pub fn refuses(&self, refused: &Refused, from: IpAddr, request: &str) -> bool {
        let is_enforced = self.gate.mode() == Mode::Enforce;
        self.note(refused, from, request, is_enforced);
        is_enforced
    }

    /// Begins the audit line of a change, before it is made: it may delete its own author. In mode off only changes of
    /// users and rights have one.
    pub fn audit(&self, from: IpAddr, frame: &FrameView<'_>) -> Option<Audit> {
        let code = RequestCode(frame.header.code);
        if !self.gate.is_on() && !changes_users(code) {
            return None;
        }
        let resource = self.gate.server().audited(frame)?;
        let who = self.identify(from, frame).map(|who| (who.account.name.clone(), who.from));
        let (user, from) = who.unwrap_or_else(|_| ("-".to_owned(), from));
        Some(Audit { user, from, request: code.name(), resource })
    }

    fn note(&self, refused: &Refused, from: IpAddr, request: &str, is_enforced: bool) {
        self.refused[refused.reason as usize].fetch_add(1, Ordering::Relaxed);
        if self.refusals.lock().is_first(refused, from) {
            let verdict = if is_enforced { "refused" } else { "would be refused" };
            let (user, reason) = (&refused.user, refused.reason.label());
            info!(target: "audit", user, %from, request, reason, "{verdict}: {refused}");
        }
    }

    fn take_over(&self, policy: Policy) {
        let mut current = self.policy.lock();
        if *current == policy {
            return;
        }
        self.gate.set_policy(&policy);
        if current.inner_users != policy.inner_users {
            let secrets: Vec<_> = policy.inner_users.iter().map(|user| &user.secret).collect();
            self.keys.send_modify(|keys| *keys = keys.rotated(&secrets));
            self.signer.set(policy.inner_users.first().cloned());
        }
        let [(_, mode), (_, default_policy)] = settings::live_properties(policy.mode, policy.default);
        let (inner_secrets, super_secrets) = (policy.inner_users.len(), policy.super_users.len());
        info!(target: "audit", mode, default_policy, inner_secrets, super_secrets, "access control set");
        *current = policy;
    }
}

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64)
}
