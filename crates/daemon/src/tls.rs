//! Keeps a server's [`Tls`] in sync with its settings and certificate files, and exports TLS metrics. Invalid files are
//! ignored, and the previous state stays in effect.

mod certificates;
mod settings;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use tracing::{info, warn};

pub use ::tls::*;
pub use settings::{Config, is_key};

use crate::config::{self, Reader};
use crate::metrics::Metrics;
use certificates::{Certificates, ReloadOutcome};
use settings::Settings;

/// How often the files are read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Changed settings must be stable for this long. A file that is written in place is briefly empty, which would disable
/// TLS.
const DEBOUNCE: Duration = Duration::from_millis(100);

/// The TLS settings are invalid. The server must not start, because it would serve without the intended TLS.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct StartError(String);

/// Loads the TLS files and keeps reloading them while the returned [`Tls`] is in use. Certificates may be missing at
/// first.
///
/// # Errors
/// `tls.config.file` is missing or invalid.
pub fn start(config: &Config, metrics: &Metrics) -> Result<Tls, StartError> {
    let watcher = Watcher::new(config)?;
    let tls = watcher.tls.clone();
    register(metrics, &tls, &watcher.report);
    if *config == Config::default() {
        return Ok(tls);
    }
    let watching = thread::Builder::new().name("tls-files".to_owned()).spawn(|| watcher.run());
    watching.map(|_| tls).map_err(|e| StartError(format!("start the thread that rereads certificates: {e}")))
}

/// Returns the startup settings overridden by those in the file, and a warning for each unknown key.
fn load(config: &Config) -> Result<(Settings, Vec<String>), String> {
    let in_file = |reason: &dyn std::fmt::Display| format!("tls.config.file: {reason}");
    let dir = config.file.as_deref().and_then(Path::parent).unwrap_or(Path::new(""));
    let mut pairs = config.to_properties();
    let given = config.file.as_deref().map(config::reload).transpose();
    for (key, mut value) in given.map_err(|e| in_file(&e))?.unwrap_or_default() {
        if config.client_only && key.starts_with("tls.server.") {
            continue;
        }
        if key.ends_with("Path") && !value.is_empty() {
            value = dir.join(value).display().to_string();
        }
        pairs.extend(is_key(&key).then_some((key, value)));
    }
    let mut read = Reader::new(&pairs);
    let settings = Settings::read(&mut read);
    settings.check_complete(&mut read);
    let unknown = read.finish().map_err(|e| in_file(&e))?;
    Ok((settings, unknown.iter().map(|key| in_file(key)).collect()))
}

/// The result of the last poll, for metrics and to avoid repeating warnings.
#[derive(Default)]
struct Report {
    revision: u64,
    expiries: Vec<(&'static str, i64)>,
    problems: Vec<String>,
}

struct Watcher {
    config: Config,
    settings: Settings,
    certificates: Certificates,
    tls: Tls,
    report: Arc<Mutex<Report>>,
}

impl Watcher {
    fn new(config: &Config) -> Result<Watcher, StartError> {
        let (settings, problems) = load(config).map_err(StartError)?;
        let (certificates, tls, report) = Default::default();
        let mut watcher = Watcher { config: config.clone(), settings, certificates, tls, report };
        watcher.reload_certificates(ReloadOutcome { changed: *config != Config::default(), problems });
        Ok(watcher)
    }

    fn run(mut self) {
        crate::tasks::injection_point("tls-files");
        while self.tls.is_shared() {
            thread::sleep(POLL_INTERVAL);
            let outcome = self.reload_settings();
            self.reload_certificates(outcome);
        }
    }

    fn reload_settings(&mut self) -> ReloadOutcome {
        match load(&self.config) {
            Ok((settings, problems)) => {
                let changed = settings != self.settings && self.is_stable(&settings);
                if changed {
                    self.settings = settings;
                }
                ReloadOutcome { changed, problems }
            }
            Err(reason) => ReloadOutcome {
                changed: false,
                problems: vec![format!("{reason}; keeping the current settings")],
            },
        }
    }

    fn is_stable(&self, settings: &Settings) -> bool {
        thread::sleep(DEBOUNCE);
        load(&self.config).is_ok_and(|(again, _)| again == *settings)
    }

    fn reload_certificates(&mut self, mut outcome: ReloadOutcome) {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() as i64;
        self.certificates.refresh(&self.settings, now, &mut outcome);
        let expiries = self.certificates.expiries();
        if outcome.changed {
            self.tls.set(self.certificates.policy(&self.settings));
            info!(target: "audit", clients = ?self.settings.mode, members = ?self.settings.internal_mode, not_after = ?expiries, "TLS settings loaded");
        }
        let last = std::mem::replace(
            &mut *self.report.lock(),
            Report { revision: self.settings.revision, expiries, problems: outcome.problems.clone() },
        );
        outcome
            .problems
            .iter()
            .filter(|problem| !last.problems.contains(problem))
            .for_each(|problem| warn!("{problem}"));
    }
}

fn register(metrics: &Metrics, tls: &Tls, report: &Arc<Mutex<Report>>) {
    let source = report.clone();
    metrics.gauges(
        "gantry_certificate_not_after_seconds",
        "When a certificate in use expires, since 1970.",
        move |emit| {
            source.lock().expiries.iter().for_each(|(name, end)| emit(&[("certificate", name)], *end as f64));
        },
    );
    let gauge = |name, help, read: fn(&Report) -> f64| {
        let report = report.clone();
        metrics.gauge(name, help, move || read(&report.lock()));
    };
    let help = "1 if the current TLS settings and certificate files are valid and applied.";
    gauge("gantry_tls_files_usable", help, |report| report.problems.is_empty().into());
    gauge("gantry_tls_revision", "tls.revision of the applied settings.", |report| report.revision as f64);
    let source = tls.clone();
    metrics.gauges("gantry_tls_mode", "0 disabled, 1 permissive, 2 enforcing.", move |emit| {
        emit(&[("peers", "clients")], f64::from(source.policy().mode as u8));
        emit(&[("peers", "members")], f64::from(source.policy().internal as u8));
    });
    let source = tls.clone();
    metrics.gauges("gantry_connections", "Admitted connections that are open.", move |emit| {
        for (port, for_members) in [("clients", false), ("members", true)] {
            for encrypted in [false, true] {
                emit(
                    &[("port", port), ("tls", &encrypted.to_string())],
                    source.connections(for_members, encrypted) as f64,
                );
            }
        }
    });
    let source = tls.clone();
    metrics.counters(
        "gantry_tls_refused_connections",
        "Connections rejected by a TLS mode or in the handshake.",
        move |emit| {
            Reason::ALL
                .iter()
                .for_each(|(reason, label)| emit(&[("reason", label)], source.rejected(*reason) as f64));
        },
    );
}
