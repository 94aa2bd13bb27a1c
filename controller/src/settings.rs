//! State that can change at runtime: the live settings, from a file or a request, and the admin token.
//!
//! Each update replaces all live settings: keys that it omits revert to their startup values. A controller never
//! returns to a lower `configRevision`, even after a restart, because the last update is persisted in its store.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use daemon::access::Access;
use daemon::admin::{MAX_CONFIG_SIZE, constant_time_eq, read_token};
use daemon::config::{self, Problem, Reader};
use daemon::files;
use daemon::tls::Tls;
use parking_lot::{Mutex, RwLock};
use remoting::ticks;
use tracing::{info, warn};

use crate::config::{Config, Live};
use crate::raft::Disk;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub struct Settings {
    /// The settings at startup.
    pub config: Config,
    pub file: Option<PathBuf>,
    pub tls: Tls,
    pub access: Arc<Access>,
    disk: Arc<Disk>,
    /// The revision (`None` until an update has been applied) and the live settings in effect.
    current: RwLock<(Option<u64>, Arc<Live>)>,
    /// The text of the last update. The lock is held while the next one is stored.
    text: Mutex<Option<String>>,
    token: RwLock<Option<String>>,
}

impl Settings {
    /// Applies the persisted live settings, then loads the live file and the token file.
    pub async fn load(
        config: Config,
        file: Option<PathBuf>,
        tls: Tls,
        access: Arc<Access>,
        disk: Arc<Disk>,
    ) -> io::Result<Arc<Settings>> {
        // Without a live file, the startup settings take precedence over persisted ones.
        let persisted = disk.live_text().await?.filter(|_| file.is_some());
        set_log_level(&config.live.log_level);
        let current = RwLock::new((None, Arc::new(config.live.clone())));
        let settings = Arc::new(Settings {
            config,
            file,
            tls,
            access,
            disk,
            current,
            text: Mutex::default(),
            token: RwLock::default(),
        });

        let shared = settings.clone();
        if let Some(Err(why)) =
            tokio::task::spawn_blocking(move || persisted.map(|text| shared.apply(&text))).await?
        {
            warn!("the live settings in the store are not used: {why}");
        }

        // Errors are logged by `watch`, which polls again immediately.
        settings.reload_own_files().await;
        Ok(settings)
    }

    pub fn live(&self) -> Arc<Live> {
        self.current.read().1.clone()
    }

    pub fn revision(&self) -> u64 {
        self.current.read().0.unwrap_or(0)
    }

    /// Returns whether live settings are expected but have not been received. The controller must not make decisions
    /// based on the defaults.
    pub fn awaits_live(&self) -> bool {
        self.file.is_some() && self.current.read().0.is_none()
    }

    /// Returns the token to present to other controllers.
    pub fn token(&self) -> String {
        self.token.read().clone().unwrap_or_default()
    }

    /// Returns whether `given` is the admin token, or no token is required.
    pub fn accepts_token(&self, given: &str) -> bool {
        let is_match = |known: &String| constant_time_eq(known.as_bytes(), given.trim().as_bytes());
        self.config.token_file.is_none() || self.token.read().as_ref().is_some_and(is_match)
    }

    /// Applies the live settings in `text` unless their revision is older, and returns the revision in effect. Blocks
    /// on disk I/O.
    pub fn apply(&self, text: &str) -> Result<u64, String> {
        let mut last = self.text.lock();
        if last.as_deref() == Some(text) {
            return Ok(self.revision());
        }

        let pairs = config::parse(text).map_err(|e| format!("{e}; live settings are lines of key=value"))?;
        if let Some((key, _)) = pairs.iter().find(|(key, _)| daemon::tls::is_key(key)) {
            return Err(format!("{key}: TLS is changed in the file of tls.config.file"));
        }
        let fixed = self.config.static_properties();
        if let Some((key, value)) = pairs.iter().find(|(key, _)| fixed.iter().any(|(fixed, _)| fixed == key))
        {
            return Err(format!(
                "{key}={value}: cannot be changed while the controller runs; put it into the file of --config and restart"
            ));
        }

        let all = [self.config.live.to_properties(), pairs].concat();
        let mut read = Reader::new(&all);
        let revision = read.number("configRevision", 0, 0..=u64::MAX);
        let live = Live::read(&mut read);
        let unknown = read
            .finish()
            .map_err(|errors| errors.0.iter().map(format_problem).collect::<Vec<_>>().join("; "))?;
        if revision < self.revision() {
            return Ok(self.revision());
        }

        self.disk.save_live_text(text).map_err(|e| format!("persist the live settings: {e}"))?;
        set_log_level(&live.log_level);
        unknown.iter().for_each(|unknown| warn!("{unknown}"));
        let before = self.live().to_properties();
        for (key, now) in live.to_properties().iter().filter(|pair| !before.contains(pair)) {
            info!(target: "audit", key, now, "setting changed");
        }
        info!(target: "audit", revision, "live settings applied");

        *self.current.write() = (Some(revision), Arc::new(live));
        *last = Some(text.to_owned());
        Ok(revision)
    }

    /// Polls all files until cancelled. Compares their content, because timestamps and inodes are unreliable in a
    /// mounted ConfigMap.
    pub async fn watch(self: Arc<Self>) {
        tokio::join!(self.access.clone().watch(), self.watch_own_files());
    }

    async fn watch_own_files(self: Arc<Self>) {
        let mut logged = Vec::new();
        loop {
            let problems = self.reload_own_files().await;
            problems.iter().filter(|why| !logged.contains(*why)).for_each(|why| warn!("{why}"));
            logged = problems;
            ticks::next(POLL_INTERVAL).await;
        }
    }

    /// Returns the problems of the files. One call reads both, because each call wakes two threads.
    async fn reload_own_files(self: &Arc<Self>) -> Vec<String> {
        let settings = self.clone();
        let reload =
            tokio::task::spawn_blocking(move || [settings.reload_token(), settings.reload_live_file()]);
        // Fails only on a panic, which is already reported.
        reload.await.into_iter().flatten().filter_map(Result::err).collect()
    }

    fn reload_token(&self) -> Result<(), String> {
        let Some(file) = &self.config.token_file else { return Ok(()) };
        let token = read_token(file).map_err(|e| format!("read adminTokenFile={}: {e}", file.display()))?;
        *self.token.write() = Some(token);
        Ok(())
    }

    fn reload_live_file(&self) -> Result<(), String> {
        let Some(file) = &self.file else { return Ok(()) };
        let applied = read(file).map_err(|e| e.to_string()).and_then(|text| self.apply(&text));
        applied.map(drop).map_err(|why| format!("live file {} is not used: {why}", file.display()))
    }
}

fn read(file: &Path) -> io::Result<String> {
    let text = files::read_text(file, MAX_CONFIG_SIZE)?;
    if text.is_empty() {
        return Err(io::Error::other("it is empty"));
    }
    Ok(text)
}

fn format_problem(problem: &Problem) -> String {
    format!(
        "{}={}: allowed is {}",
        problem.key,
        problem.value.as_deref().unwrap_or_default(),
        problem.allowed
    )
}

/// Sets the log level. openraft is silenced unless `level` names it, because it logs an error for every request to an
/// unavailable peer; the controller logs that once itself.
fn set_log_level(level: &str) {
    let quiet = if level.contains("openraft") { "" } else { ",openraft=off" };
    if let Err(e) = daemon::logs::set_level(&format!("{level}{quiet}")) {
        warn!("{e}");
    }
}
