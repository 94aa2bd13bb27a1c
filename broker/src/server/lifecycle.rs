//! Lifecycle of a broker process as the operator sees it: its phase and its live settings. Live settings are accepted
//! from a file or the admin port even before the broker starts, because they determine its role and its expected store.

pub mod live_watch;
pub mod status;

use std::io;
use std::path::Path;
use std::sync::Arc;

use client::admin_status::{AdminStatus, StoreState};
use daemon::admin::AdminApi;
use daemon::health::Health;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{error, info, warn};

use crate::base::settings::config::Config;
use crate::base::settings::live_file::{self, BaseConfig, Decision, LiveFile, decide};
use crate::cluster::identity::{Identity, IdentityError};
use crate::server::broker::Broker;

/// Lifecycle phase of a broker process.
#[derive(Clone)]
pub enum Phase {
    /// No broker is running: there are no live settings yet, or it has stopped.
    Waiting,
    /// The store is not the expected one, so nothing is served.
    Blocked {
        /// Kind of store problem.
        state: StoreState,
        /// Id of the store that was found, if any.
        store_id: Option<String>,
    },
    /// The store is being opened and recovered.
    Recovering {
        /// Id of that store.
        store_id: String,
    },
    /// The broker is running.
    Serving(Arc<Broker>),
}

impl Phase {
    /// Returns the id of the store that is open or being opened.
    fn store_id(&self) -> Option<&str> {
        match self {
            Phase::Waiting | Phase::Blocked { .. } => None,
            Phase::Recovering { store_id } => Some(store_id),
            Phase::Serving(broker) => Some(&broker.identity.store_id),
        }
    }
}

/// Selects whether live settings survive a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Persistence {
    /// Saved in the store, so that a restart with an older file does not revert them.
    Durable,
    /// Lost when the process ends.
    InMemory,
}

/// Phase and live settings of a broker process, shared with the admin port.
pub struct Member {
    base: BaseConfig,
    persistence: Persistence,
    health: Health,
    /// Serializes settings updates, which may block on disk I/O.
    update_lock: Mutex<()>,
    state: Mutex<State>,
    settings_changed: Notify,
}

#[derive(Clone)]
struct State {
    phase: Phase,
    live: Option<Arc<LiveFile>>,
    /// Reason why the last submitted settings were rejected.
    rejection: Option<String>,
    /// The current live settings are not yet saved in the store.
    unsaved: bool,
}

impl Member {
    /// Creates a member in the waiting phase.
    pub fn new(base: BaseConfig, persistence: Persistence, health: Health) -> Arc<Member> {
        let state = State { phase: Phase::Waiting, live: None, rejection: None, unsaved: false };
        Arc::new(Member {
            base,
            persistence,
            health,
            update_lock: Mutex::default(),
            state: Mutex::new(state),
            settings_changed: Notify::new(),
        })
    }

    /// Loads the live settings saved in the store, if the store belongs to this member. May block on disk I/O.
    ///
    /// # Errors
    /// Disk I/O failed.
    pub fn load_saved(&self) -> Result<(), IdentityError> {
        let config = &self.base.config;
        let is_own = match Identity::find(config) {
            Ok(found) => found.is_some_and(|identity| identity.matches_config(config)),
            // Reported later, when the store's identity is checked.
            Err(IdentityError::Damaged { .. }) => false,
            Err(e) => return Err(e),
        };
        if !is_own {
            return Ok(());
        }

        match live_file::load(&config.store_dir) {
            Ok(Some(text)) => {
                // A rejection is already logged.
                let _ = self.submit(&text, &config.store_dir.display().to_string());
            }
            Ok(None) => {}
            Err(e) if e.kind() == io::ErrorKind::InvalidData => {
                warn!(
                    "the live settings saved in {} are damaged, waiting for new ones: {e}",
                    config.store_dir.display()
                );
            }
            Err(source) => return Err(IdentityError::Io { path: config.store_dir.clone(), source }),
        }
        Ok(())
    }

    /// Applies live settings if they are newer, and returns the revision in effect. `from` appears in logs. May block
    /// on disk I/O.
    ///
    /// # Errors
    /// The reason why the settings were rejected. Nothing has changed in that case.
    pub fn submit(&self, text: &str, from: &str) -> Result<u64, String> {
        let _guard = self.update_lock.lock();
        let State { phase, live: last, .. } = self.state.lock().clone();
        let decision = decide(&self.base, last.as_deref(), phase.store_id(), text);

        let result = match decision {
            Decision::Ignored => {
                if last.as_ref().is_some_and(|last| last.text == text) {
                    self.state.lock().rejection = None;
                }
                Ok(last.map_or(0, |last| last.revision))
            }
            Decision::New(file) => self.apply(*file, &phase, from),
            Decision::Rejected(reason) => Err(reason),
        };

        if let Err(reason) = &result {
            warn!(from, "live settings rejected, keeping the current ones: {reason}");
            self.state.lock().rejection = Some(reason.clone());
        }
        self.settings_changed.notify_one();
        result
    }

    fn apply(&self, file: LiveFile, phase: &Phase, from: &str) -> Result<u64, String> {
        for unknown in live_file::unknown(&self.base, &file) {
            warn!(from, "{unknown}; ignoring it");
        }

        // Save before applying, so that a crash cannot revert settings that were in effect.
        let unsaved = phase.store_id().is_some() && !self.save(&file.text);
        if let Phase::Serving(broker) = phase {
            broker.replace_settings(file.config.live.clone()).map_err(|e| e.to_string())?;
        }

        let revision = file.revision;
        info!(target: "audit", revision, from, "live settings applied");

        let mut state = self.state.lock();
        state.live = Some(Arc::new(file));
        state.unsaved = unsaved;
        state.rejection = None;
        Ok(revision)
    }

    /// Saves the settings if they must be durable, and returns whether that succeeded. Failure is not an error: a full
    /// disk must not block the settings that would fix it.
    fn save(&self, text: &str) -> bool {
        if self.persistence == Persistence::InMemory {
            return true;
        }
        match live_file::save(&self.base.config.store_dir, text) {
            Ok(()) => true,
            Err(e) => {
                if !self.state.lock().unsaved {
                    warn!("live settings applied but not saved, a restart may lose them; retrying: {e}");
                }
                false
            }
        }
    }

    /// Retries saving the live settings after a failure. May block on disk I/O.
    pub fn retry_save(&self) {
        let _guard = self.update_lock.lock();
        let State { live, unsaved, .. } = self.state.lock().clone();
        if let Some(live) = live.filter(|_| unsaved)
            && self.save(&live.text)
        {
            self.state.lock().unsaved = false;
        }
    }

    /// Returns the configuration to start with, claiming an empty store if allowed. If the member cannot start, marks
    /// it not ready with the reason and returns `None`; try again after [`Member::settings_changed`]. May block on disk
    /// I/O.
    ///
    /// # Errors
    /// Disk I/O failed.
    pub fn try_start(&self, file: &Path) -> Result<Option<Config>, IdentityError> {
        let _guard = self.update_lock.lock();
        let State { live, rejection, .. } = self.state.lock().clone();
        let Some(live) = live else {
            let reason = rejection.unwrap_or_else(|| format!("{} is not there", file.display()));
            self.not_ready(format!("waiting for live settings: {reason}"));
            return Ok(None);
        };

        match Identity::open(&live.config) {
            Ok(identity) => {
                self.begin_recovery(identity);
                let unsaved = !self.save(&live.text);
                self.state.lock().unsaved = unsaved;
                Ok(Some(live.config.clone()))
            }
            Err(e @ IdentityError::Io { .. }) => Err(e),
            Err(e) => {
                self.block(&e, &live.config);
                Ok(None)
            }
        }
    }

    fn block(&self, reason: &IdentityError, config: &Config) {
        let state = match reason {
            IdentityError::Lost { .. } => StoreState::VolumeLost,
            _ => StoreState::StoreIdentityMismatch,
        };
        let found = Identity::find(config).ok().flatten();
        let store_id = found.map(|identity| identity.store_id);

        // The name of the variant is the reason that conditions and events use.
        let reason = format!("{state:?}: {reason}");
        if self.health.ready().err().as_ref() != Some(&reason) {
            error!("not serving requests: {reason}");
        }
        self.enter(Phase::Blocked { state, store_id }, reason);
    }

    /// Enters a phase in which the member is not ready. The lock keeps a status from pairing it with another phase's reason.
    fn enter(&self, phase: Phase, reason: String) {
        let mut state = self.state.lock();
        state.phase = phase;
        self.health.set_not_ready(reason);
    }

    fn not_ready(&self, reason: String) {
        if self.health.ready().err().as_ref() != Some(&reason) {
            info!("{reason}");
        }
        self.health.set_not_ready(reason);
    }

    /// Enters the recovering phase once the store is known to be this member's.
    pub fn begin_recovery(&self, identity: Identity) {
        self.enter(Phase::Recovering { store_id: identity.store_id }, "recovering the store".to_owned());
    }

    /// Enters the serving phase and applies any settings that arrived during recovery.
    pub fn serve(&self, broker: &Arc<Broker>) {
        let _guard = self.update_lock.lock();
        let live = self.state.lock().live.clone();
        if let Some(live) = live
            && let Err(e) = broker.replace_settings(live.config.live.clone())
        {
            warn!("live settings rejected: {e}");
        }
        self.state.lock().phase = Phase::Serving(broker.clone());
    }

    /// Returns to the waiting phase after the broker has stopped.
    pub fn stop(&self) {
        self.state.lock().phase = Phase::Waiting;
    }

    /// Resolves when live settings were submitted since the last call, whether applied or rejected.
    pub async fn settings_changed(&self) {
        self.settings_changed.notified().await;
    }

    /// Returns the status for the admin port.
    pub fn status(&self) -> AdminStatus {
        let (State { phase, live, rejection, .. }, unready) = {
            let state = self.state.lock();
            (state.clone(), self.health.ready().err())
        };

        let config = live.as_ref().map_or(&self.base.config, |live| &live.config);
        let mut status = status::build(&phase, config);
        status.config_revision = live.as_ref().map_or(0, |live| live.revision);
        status.ready = unready.is_none();

        // While waiting for live settings, the readiness reason already includes the rejection.
        let rejection =
            rejection.filter(|reason| !unready.as_ref().is_some_and(|unready| unready.contains(reason)));
        let rejection = rejection.map(|reason| format!("live settings rejected: {reason}"));
        status.reason = unready.into_iter().chain(rejection).collect::<Vec<_>>().join("; ");
        status
    }
}

impl AdminApi for Member {
    fn status(&self) -> String {
        // Serializing numbers, strings and lists cannot fail.
        serde_json::to_string(&Member::status(self)).unwrap_or_default()
    }

    fn put_config(&self, text: &str) -> Result<String, String> {
        let revision = self.submit(text, "the admin port")?;
        Ok(format!("{{\"revision\":{revision}}}"))
    }
}
