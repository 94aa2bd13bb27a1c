//! Access control for a server: wraps the authorizer with its configuration files, the clock, the audit log and
//! metrics. The decisions themselves are made in the `access` crate.

mod audit;
mod exposure;
mod settings;
mod usage;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use access::{
    AccessDenied, AuthCache, Authorizer, Keyring, Mode, Policy, Principal, Privilege, QuotaExceeded,
    QuotaPolicy, Reason, Server, changes_users,
};
use parking_lot::Mutex;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use protocol::signature::{ACCESS_KEY, Signer};
use remoting::ticks;
use tokio::sync::watch;
use tracing::{info, warn};

use crate::metrics::Metrics;
pub use audit::Audit;
use audit::Denials;
pub(crate) use audit::Values;
pub use exposure::Exposed;
pub use settings::Settings;

/// Files are compared by content, because timestamps and inodes are unreliable in a mounted Secret.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const POLLS_PER_SUMMARY: u64 = 60;

/// Access control of one server.
pub struct Access {
    /// Authenticates and authorizes the server's requests.
    pub authorizer: Authorizer,
    settings: Settings,
    policy: Mutex<Policy>,
    signer: Signer,
    keys: watch::Sender<Keyring>,
    denials: Mutex<Denials>,
    denied_by_reason: [AtomicU64; Reason::LABELS.len()],
}

impl Access {
    /// Loads the access control files for the first time.
    ///
    /// # Errors
    /// Describes the problems with the files. The server must not start.
    pub fn open(settings: &Settings, server: Server) -> Result<Arc<Access>, String> {
        let mut policy = Policy { mode: settings.mode, default: settings.default, ..Policy::default() };
        let problems = settings.load(&mut policy);
        if !problems.is_empty() {
            return Err(problems.join("; "));
        }
        let access = Arc::new(Access {
            authorizer: Authorizer::new(server),
            settings: settings.clone(),
            policy: Mutex::default(),
            signer: Signer::default(),
            keys: watch::Sender::default(),
            denials: Mutex::default(),
            denied_by_reason: Default::default(),
        });
        access.apply(policy);
        Ok(access)
    }

    /// Reloads the files periodically and logs summaries of denied requests, until cancelled.
    pub async fn watch(self: Arc<Self>) {
        let mut logged = Vec::new();
        for poll in 1.. {
            ticks::next(POLL_INTERVAL).await;
            if self.settings != Settings::default() {
                let access = self.clone();
                let problems = tokio::task::spawn_blocking(move || access.reload()).await.unwrap_or_default();
                for reason in problems.iter().filter(|reason| !logged.contains(*reason)) {
                    warn!("access control file rejected, keeping the current settings: {reason}");
                }
                logged = problems;
            }
            if poll % POLLS_PER_SUMMARY == 0 {
                let denials = std::mem::take(&mut *self.denials.lock());
                denials.summarize();
            }
        }
    }

    /// Reloads the files immediately and returns their problems. Blocks on disk I/O.
    pub fn reload(&self) -> Vec<String> {
        let mut policy = self.policy.lock().clone();
        let problems = self.settings.load(&mut policy);
        self.apply(policy);
        problems
    }

    /// Registers the access control metrics.
    pub fn register(self: &Arc<Self>, metrics: &Metrics) {
        let access = self.clone();
        metrics.families(move |out| usage::write(&access.authorizer.meters(), out));
        let access = self.clone();
        let mode = move || f64::from(access.authorizer.mode() as u8);
        metrics.gauge("gantry_acl_mode", "Access control: 0 off, 1 report, 2 enforce.", mode);
        let (access, help) = (self.clone(), "Requests without permission; mode report serves them anyway.");
        metrics.counters("gantry_refused_requests", help, move |emit| {
            for (reason, count) in std::iter::zip(Reason::LABELS, &access.denied_by_reason) {
                emit(&[("reason", reason)], count.load(Ordering::Relaxed) as f64);
            }
        });
    }

    /// Returns the signer for the inner user. It signs in every mode, so members can switch modes in any order.
    pub fn signer(&self) -> Signer {
        self.signer.clone()
    }

    /// Returns the current keys for encrypting passwords.
    pub fn keys(&self) -> Keyring {
        self.keys.borrow().clone()
    }

    /// Adds a secret with which another cluster has encrypted passwords. It authenticates no one.
    pub fn add_unsealing_secret(&self, secret: &protocol::signature::Secret) {
        self.keys.send_if_modified(|keys| keys.add_retired(secret));
    }

    /// Returns a receiver that is notified when the keys change.
    pub fn key_changes(&self) -> watch::Receiver<Keyring> {
        self.keys.subscribe()
    }

    /// Overwrites the mode and the default policy in `pairs` with the values in effect.
    pub fn update_properties(&self, pairs: &mut [(String, String)]) {
        let policy = self.policy.lock();
        for (key, now) in settings::live_properties(policy.mode, policy.default) {
            pairs.iter_mut().filter(|(known, _)| known == key).for_each(|(_, value)| value.clone_from(&now));
        }
    }

    /// Returns the quota settings in effect. Tools recognize a broker that supports quotas by `quotaMode`.
    pub fn quota_properties(&self) -> impl Iterator<Item = (String, String)> {
        let QuotaPolicy { defaults, report_only } = self.policy.lock().quotas;
        let number = |quota: Option<u64>| quota.unwrap_or(0).to_string();
        let pairs = [
            ("quotaConnections", number(defaults.connections)),
            ("quotaMode", if report_only { "report" } else { "enforce" }.to_owned()),
            ("quotaReceiveBytesPerSecond", number(defaults.receive_bytes_per_second)),
            ("quotaRequestsPerSecond", number(defaults.requests_per_second)),
            ("quotaSendBytesPerSecond", number(defaults.send_bytes_per_second)),
        ];
        pairs.into_iter().map(|(key, value)| (key.to_owned(), value))
    }

    /// Authorizes a request according to the current mode.
    ///
    /// # Errors
    /// The request must get a NO_PERMISSION response. The denial has been counted and logged.
    pub fn authorize(
        &self,
        cache: &mut AuthCache,
        from: IpAddr,
        frame: &FrameView<'_>,
    ) -> Result<(), AccessDenied> {
        let code = RequestCode(frame.header.code);
        // Changes to users are enforced even in report mode, so they must not be logged as allowed here; see `enforce`.
        let is_checked_by_handler = || changes_users(code) && self.authorizer.mode() == Mode::Report;
        match self.authorizer.is_on().then(|| self.authorizer.admit(cache, from, frame, now_ms)) {
            Some(Err(denial)) if !is_checked_by_handler() && self.on_denied(&denial, from, code.name()) => {
                Err(denial)
            }
            _ => Ok(()),
        }
    }

    /// Authorizes a request as in enforce mode, regardless of the current mode, and returns its sender.
    ///
    /// # Errors
    /// The request must get a NO_PERMISSION response. The denial has been counted and logged.
    pub fn enforce(&self, from: IpAddr, frame: &FrameView<'_>) -> Result<Principal, AccessDenied> {
        let caller = self
            .authorizer
            .admit(&mut AuthCache::default(), from, frame, now_ms)
            .and_then(|()| self.identify(from, frame));
        caller.inspect_err(|denial| {
            self.record_denial(denial, from, RequestCode(frame.header.code).name(), true)
        })
    }

    /// Returns the user that signed a request, regardless of the mode.
    ///
    /// # Errors
    /// The request does not prove an identity. This is not counted as a denial.
    pub fn identify(&self, from: IpAddr, frame: &FrameView<'_>) -> Result<Principal, AccessDenied> {
        self.authorizer.identify(from, frame, now_ms())
    }

    /// Returns whose share of the connection limits a request proves to use: that of its signer, even if it is sent on
    /// behalf of another user. Without access control, only the inner user is recognized.
    pub fn caller(&self, from: IpAddr, frame: &FrameView<'_>) -> Option<remoting::Caller> {
        let signer = self.authorizer.account(&frame.header.ext.get(ACCESS_KEY)?)?;
        self.identify(from, frame).ok()?;
        match signer.privilege {
            Privilege::Inner => Some(remoting::Caller::Member),
            _ => self.authorizer.is_on().then(|| remoting::Caller::User(signer.name.as_str().into())),
        }
    }

    /// Returns whether a request is of a kind that only members send and, in enforce mode, is signed by the inner user.
    pub fn is_from_member(&self, from: IpAddr, frame: &FrameView<'_>) -> bool {
        let is_inner =
            || self.identify(from, frame).is_ok_and(|caller| caller.account.privilege == Privilege::Inner);
        self.authorizer.server().is_internal_request(frame)
            && (self.authorizer.mode() != Mode::Enforce || is_inner())
    }

    /// Counts and logs a denial, and returns whether it is enforced.
    #[cold]
    pub fn on_denied(&self, denial: &AccessDenied, from: IpAddr, request: &str) -> bool {
        let is_enforced = self.authorizer.mode() == Mode::Enforce;
        self.record_denial(denial, from, request, is_enforced);
        is_enforced
    }

    /// Logs which client a quota has rejected, once a minute. The metrics have no addresses.
    #[cold]
    pub fn on_over_quota(&self, exceeded: &QuotaExceeded, from: IpAddr) {
        if self.denials.lock().is_first_over_quota(exceeded, from) {
            let QuotaExceeded { user, quota, limit } = exceeded;
            info!(target: "audit", user = &**user, %from, quota, limit, "over quota");
        }
    }

    /// Starts the audit record of a change. Call it before making the change, which may delete its own author. In off
    /// mode, only changes to users and ACLs are audited.
    pub fn audit(&self, from: IpAddr, frame: &FrameView<'_>) -> Option<Audit> {
        let code = RequestCode(frame.header.code);
        if !self.authorizer.is_on() && !changes_users(code) {
            return None;
        }
        let change = access::audit::change(self.authorizer.server(), frame)?;
        let caller = self.identify(from, frame).map(|caller| (caller.account.name.clone(), caller.from));
        let values = match change.values {
            // These are rejected in every mode, so an anonymous client must not fill the log with them.
            _ if caller.is_err() && changes_users(code) => Values::Omitted,
            Some(values) => Values::Always(values),
            None => Values::of_settings(frame.body),
        };
        let (user, from) = caller.unwrap_or_else(|_| ("-".to_owned(), from));
        Some(Audit { user, from, request: code.name(), resource: change.resource, values })
    }

    fn record_denial(&self, denial: &AccessDenied, from: IpAddr, request: &str, is_enforced: bool) {
        self.denied_by_reason[denial.reason as usize].fetch_add(1, Ordering::Relaxed);
        if self.denials.lock().is_first(denial, from) {
            let outcome = if is_enforced { "refused" } else { "would be refused" };
            let (user, reason) = (&denial.user, denial.reason.label());
            info!(target: "audit", user, %from, request, reason, "{outcome}: {denial}");
        }
    }

    fn apply(&self, policy: Policy) {
        let mut current = self.policy.lock();
        if *current == policy {
            return;
        }
        self.authorizer.set_policy(&policy);
        if current.inner_users != policy.inner_users {
            let secrets: Vec<_> = policy.inner_users.iter().map(|user| &user.secret).collect();
            self.keys.send_modify(|keys| *keys = keys.rotated(&secrets));
            self.signer.set(policy.inner_users.first().cloned());
        }
        let [(_, mode), (_, default_policy)] = settings::live_properties(policy.mode, policy.default);
        let (inner_secrets, super_secrets) = (policy.inner_users.len(), policy.super_users.len());
        info!(target: "audit", mode, default_policy, inner_secrets, super_secrets, "access control set");
        if current.quotas != policy.quotas {
            let QuotaPolicy { defaults, report_only } = policy.quotas;
            let defaults = String::from_utf8_lossy(&defaults.encode()).into_owned();
            info!(target: "audit", defaults, report_only, "quotas set");
        }
        *current = policy;
    }
}

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64)
}
