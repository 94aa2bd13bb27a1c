//! Lifecycle of a broker process as the operator sees it: its phase and its live settings. Live settings are accepted
//! from a file or the admin port even before the broker starts, because they determine its role and its expected store.

pub mod identity;
pub mod status;

use std::io;
use std::path::Path;
use std::sync::Arc;

use client::admin_status::{AdminStatus, StoreState};
use daemon::admin::Administered;
use daemon::health::Health;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{error, info, warn};

use crate::broker::Broker;
use crate::member::identity::{Identity, IdentityError};
use crate::settings::config::Config;
use crate::settings::live_file::{self, Basis, Decision, LiveFile, decide};

/// Lifecycle phase of a broker process.
#[derive(Clone)]
pub enum Phase {
    /// No broker is running: there are no live settings yet, or it has stopped.
    Waiting,
    /// The store is not the expected one, so nothing is served.
    Held {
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
    fn own_store(&self) -> Option<&str> {
        match self {
            Phase::Waiting | Phase::Held { .. } => None,
            Phase::Recovering { store_id } => Some(store_id),
            Phase::Serving(broker) => Some(&broker.identity.store_id),
        }
    }
}

/// Selects whether live settings survive a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lasting {
    /// Saved in the store, so that a restart with an older file does not revert them.
    Kept,
    /// Lost when the process ends.
    ForNow,
}

/// Phase and live settings of a broker process, shared with the admin port.
pub struct Member {
    basis: Basis,
    lasting: Lasting,
    health: Health,
    /// Serializes settings updates, which may block on disk I/O.
    offering: Mutex<()>,
    state: Mutex<State>,
    news: Notify,
}

struct State {
    phase: Phase,
    live: Option<Arc<LiveFile>>,
    /// Reason why the last submitted settings were rejected.
    refused: Option<String>,
    /// The current live settings are not yet saved in the store.
    unkept: bool,
}

impl Member {
    /// Creates a member in the waiting phase.
    pub fn new(basis: Basis, lasting: Lasting, health: Health) -> Arc<Member> {
        let state = State { phase: Phase::Waiting, live: None, refused: None, unkept: false };
        Arc::new(Member {
            basis,
            lasting,
            health,
            offering: Mutex::default(),
            state: Mutex::new(state),
            news: Notify::new(),
        })
    }

    /// Loads the live settings saved in the store, if the store belongs to this member. May block on disk I/O.
    ///
    /// # Errors
    /// Disk I/O failed.
    pub fn take_kept(&self) -> Result<(), IdentityError> {
        let config = &self.basis.config;
        let is_own = match Identity::find(config) {
            Ok(found) => found.is_some_and(|identity| identity.is_of(config)),
            // Reported later, when the store's identity is checked.
            Err(IdentityError::Damaged { .. }) => false,
            Err(e) => return Err(e),
        };
        if !is_own {
            return Ok(());
        }
        match live_file::find(&config.store_dir) {
            Ok(Some(text)) => {
                // A rejection is already logged.
                let _ = self.offer(&text, &config.store_dir.display().to_string());
            }
            Ok(None) => {}
            Err(e) if e.kind() == io::ErrorKind::InvalidData => {
                warn!(
                    "the live settings kept in {} are damaged, waiting for others: {e}",
                    config.store_dir.display()
                );
            }
            Err(source) => return Err(IdentityError::Io { path: config.store_dir.clone(), source }),
        }
        Ok(())
    }

    /// Takes over live settings, if they are new; returns the revision that holds. `from` is told to people. May wait
    /// for the disk.
    ///
    /// # Errors
    /// Why they cannot be used, in words; nothing has changed then.
    pub fn offer(&self, text: &str, from: &str) -> Result<u64, String> {
        let _one = self.offering.lock();
        let (phase, last) = {
            let state = self.state.lock();
            (state.phase.clone(), state.live.clone())
        };
        let decision = decide(&self.basis, last.as_deref(), phase.own_store(), text);
        let done = match decision {
            Decision::Ignored => {
                if last.as_ref().is_some_and(|last| last.text == text) {
                    self.state.lock().refused = None;
                }
                Ok(last.map_or(0, |last| last.revision))
            }
            Decision::New(file) => self.take(*file, &phase, from),
            Decision::Refused(why) => Err(why),
        };
        if let Err(why) = &done {
            warn!(from, "live settings not taken over, what holds stays: {why}");
            self.state.lock().refused = Some(why.clone());
        }
        self.news.notify_one();
        done
    }

    fn take(&self, file: LiveFile, phase: &Phase, from: &str) -> Result<u64, String> {
        for unknown in live_file::unknown(&self.basis, &file) {
            warn!(from, "{unknown}; it is left out");
        }
        // Save before applying, so that a crash cannot revert settings that were in effect.
        let unkept = phase.own_store().is_some() && !self.keep(&file.text);
        if let Phase::Serving(broker) = phase {
            broker.take_settings(file.config.live.clone()).map_err(|e| e.to_string())?;
        }
        let revision = file.revision;
        info!(revision, from, "live settings taken over");
        let mut state = self.state.lock();
        state.live = Some(Arc::new(file));
        state.unkept = unkept;
        state.refused = None;
        Ok(revision)
    }

    /// Saves the settings if they must be durable, and returns whether that succeeded. Failure is not an error: a full
    /// disk must not block the settings that would fix it.
    fn keep(&self, text: &str) -> bool {
        if self.lasting == Lasting::ForNow {
            return true;
        }
        match live_file::keep(&self.basis.config.store_dir, text) {
            Ok(()) => true,
            Err(e) => {
                if !self.state.lock().unkept {
                    warn!("live settings hold, but a restart may forget them; keeping them is tried on: {e}");
                }
                false
            }
        }
    }

    /// Tries again to keep what could not be kept. May wait for the disk.
    pub fn keep_on(&self) {
        let _one = self.offering.lock();
        let unkept = {
            let state = self.state.lock();
            state.live.clone().filter(|_| state.unkept)
        };
        if let Some(live) = unkept
            && self.keep(&live.text)
        {
            self.state.lock().unkept = false;
        }
    }

    /// Decides whether the member may begin, with the settings it has then. Takes an empty store that it may have.
    /// Otherwise it is not ready and says why, until [`Member::news`]. May wait for the disk.
    ///
    /// # Errors
    /// The disk failed.
    pub fn decide_begin(&self, file: &Path) -> Result<Option<Config>, IdentityError> {
        let _one = self.offering.lock();
        let (live, refused) = {
            let state = self.state.lock();
            (state.live.clone(), state.refused.clone())
        };
        let Some(live) = live else {
            let why = refused.unwrap_or_else(|| format!("{} is not there", file.display()));
            self.not_ready(format!("waiting for live settings: {why}"));
            return Ok(None);
        };
        match Identity::open(&live.config) {
            Ok(identity) => {
                self.begin(identity);
                let unkept = !self.keep(&live.text);
                self.state.lock().unkept = unkept;
                Ok(Some(live.config.clone()))
            }
            Err(e @ IdentityError::Io { .. }) => Err(e),
            Err(e) => {
                self.hold(&e, &live.config);
                Ok(None)
            }
        }
    }

    fn hold(&self, why: &IdentityError, config: &Config) {
        let state = match why {
            IdentityError::Lost { .. } => StoreState::VolumeLost,
            _ => StoreState::StoreIdentityMismatch,
        };
        let found = Identity::find(config).ok().flatten();
        let store_id = found.map(|identity| identity.store_id);
        self.state.lock().phase = Phase::Held { state, store_id };
        let why = format!("{}: {why}", name_of(state));
        if self.health.ready().err().as_ref() != Some(&why) {
            error!("nothing is served: {why}");
        }
        self.health.set_not_ready(why);
    }

    fn not_ready(&self, why: String) {
        if self.health.ready().err().as_ref() != Some(&why) {
            info!("{why}");
        }
        self.health.set_not_ready(why);
    }

    /// Enters the recovering phase once the store is known to be this member's.
    pub fn begin(&self, identity: Identity) {
        self.state.lock().phase = Phase::Recovering { store_id: identity.store_id };
        self.health.set_not_ready("recovering the store");
    }

    /// Enters the serving phase and applies any settings that arrived during recovery.
    pub fn serve(&self, broker: &Arc<Broker>) {
        let _one = self.offering.lock();
        let live = self.state.lock().live.clone();
        if let Some(live) = live
            && let Err(e) = broker.take_settings(live.config.live.clone())
        {
            warn!("live settings not taken over: {e}");
        }
        self.state.lock().phase = Phase::Serving(broker.clone());
    }

    /// Returns to the waiting phase after the broker has stopped.
    pub fn stop(&self) {
        self.state.lock().phase = Phase::Waiting;
    }

    /// Resolves when live settings were submitted since the last call, whether applied or rejected.
    pub async fn news(&self) {
        self.news.notified().await;
    }

    /// Returns the status for the admin port.
    pub fn status(&self) -> AdminStatus {
        let (phase, live, refused) = {
            let state = self.state.lock();
            (state.phase.clone(), state.live.clone(), state.refused.clone())
        };
        let config = live.as_ref().map_or(&self.basis.config, |live| &live.config);
        let mut status = status::of(&phase, config);
        status.config_revision = live.as_ref().map_or(0, |live| live.revision);
        let unready = self.health.ready().err();
        status.ready = unready.is_none();
        // One that waits for live settings has said why.
        let refused = refused.filter(|why| !unready.as_ref().is_some_and(|unready| unready.contains(why)));
        let refused = refused.map(|why| format!("live settings refused: {why}"));
        status.reason = unready.into_iter().chain(refused).collect::<Vec<_>>().join("; ");
        status
    }
}

/// As it stands in conditions and events.
fn name_of(state: StoreState) -> &'static str {
    match state {
        StoreState::VolumeLost => "VolumeLost",
        StoreState::StoreIdentityMismatch => "StoreIdentityMismatch",
        StoreState::Ok | StoreState::Recovering => "",
    }
}

impl Administered for Member {
    fn status(&self) -> String {
        // Serializing numbers, strings and lists cannot fail.
        serde_json::to_string(&Member::status(self)).unwrap_or_default()
    }

    fn put_config(&self, text: &str) -> Result<String, String> {
        let revision = self.offer(text, "the admin port")?;
        Ok(format!("{{\"revision\":{revision}}}"))
    }
}
