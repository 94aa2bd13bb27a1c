//! The entry point of a member's process. Runs its server with the settings that the runner wrote, until it is
//! signalled or the runner exits.

use std::io::Read;
use std::path::PathBuf;
use std::time::Duration;

use broker::base::settings::live_file::BaseConfig;
use broker::{AdminListeners, OpenSockets, Sockets};
use daemon::config::ConfigErrors;
use daemon::logs::{LOG_FORMATS, LogFormat};
use daemon::signals::Shutdown;
use daemon::startup::{Startup, runtime_builder};
use manifest::Role;

use crate::kept_ports::InheritedSockets;
use crate::supervisor::{EXIT_DEMOTED, EXIT_INVALID_SETTINGS};

/// How long a member may take to stop after its runner has exited. It enforces this itself, because no process is left
/// to kill it.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// The arguments that the runner passes to a member.
#[derive(Debug, Clone)]
pub struct Member {
    pub role: Role,
    /// The startup settings file.
    pub config: PathBuf,
    /// The live settings file, which a broker or a controller reloads while it runs.
    pub live: Option<PathBuf>,
    /// The store directory of a broker or a controller.
    pub store: Option<PathBuf>,
}

/// Runs one member until SIGTERM, SIGINT or the end of standard input, which means that the runner has exited. With
/// invalid settings, the process logs the reason and exits with status 2.
///
/// # Errors
/// The server could not start, or failed.
pub fn run(member: &Member) -> anyhow::Result<()> {
    // The runner's settings take precedence: they come from the manifest, while the environment is shared by all
    // members.
    let mut settings = daemon::config::load(None, std::env::vars(), &[])?;
    settings.extend(daemon::config::load(Some(&member.config), [], &[])?);
    if let Some(store) = &member.store {
        let key = if member.role == Role::Controller { "controllerStorePath" } else { "storePathRootDir" };
        settings.push((key.to_owned(), store.display().to_string()));
    }

    let runtime =
        if member.role == Role::Broker { broker::base::runtime::builder() } else { runtime_builder() };
    startup(member.role, &settings).run_on(runtime, async |shutdown| {
        let ports = InheritedSockets::from_runner();
        stop_with_the_runner(shutdown.clone());
        match member.role {
            Role::NameServer => run_name_server(&settings, shutdown).await,
            Role::Controller => run_controller(&settings, member.live.clone(), shutdown).await,
            Role::Proxy => run_proxy(&settings, shutdown).await,
            Role::Gateway => run_gateway(&settings, shutdown).await,
            Role::Broker => run_broker(settings, member.live.clone(), ports, shutdown).await,
        }
    })
}

/// Returns the log settings and the thread count. Invalid settings are reported later, once logging has started.
fn startup(role: Role, settings: &[(String, String)]) -> Startup {
    let given = |key| settings.iter().rev().find(|(name, _)| name == key).map(|(_, value)| value.as_str());
    let format = LOG_FORMATS.iter().find(|(name, _)| Some(*name) == given("logFormat"));
    let worker_threads = match role {
        // The other settings may be valid only together with the live file.
        Role::Broker => Some(broker::Config::worker_threads_in(settings)),
        Role::Proxy => proxy::Config::from_properties(settings).ok().map(|config| config.worker_threads),
        Role::Gateway => gateway::Config::from_properties(settings).ok().map(|config| config.worker_threads),
        // It does little besides occasional disk I/O.
        Role::NameServer => Some(2),
        Role::Controller => Some(controller::WORKER_THREADS),
    };
    Startup {
        log_format: format.map_or(LogFormat::Text, |(_, format)| *format),
        log_level: given("logLevel").unwrap_or("info").to_owned(),
        worker_threads,
    }
}

async fn run_name_server(settings: &[(String, String)], shutdown: Shutdown) -> anyhow::Result<()> {
    let config = namesrv::Config::from_properties(settings).unwrap_or_else(exit_invalid_settings);
    let listeners = namesrv::Listeners::bind(&config).await?;
    Ok(namesrv::run(config, listeners, shutdown).await?)
}

async fn run_controller(
    settings: &[(String, String)],
    live: Option<PathBuf>,
    shutdown: Shutdown,
) -> anyhow::Result<()> {
    let config = controller::Config::from_properties(settings).unwrap_or_else(exit_invalid_settings);
    let listeners = controller::Listeners::bind(&config).await?;
    Ok(controller::run(config, live, listeners, shutdown).await?)
}

async fn run_proxy(settings: &[(String, String)], shutdown: Shutdown) -> anyhow::Result<()> {
    let config = proxy::Config::from_properties(settings).unwrap_or_else(exit_invalid_settings);
    let listeners = proxy::Listeners::bind(&config).await?;
    Ok(proxy::run(config, listeners, shutdown).await?)
}

async fn run_gateway(settings: &[(String, String)], shutdown: Shutdown) -> anyhow::Result<()> {
    let config = gateway::Config::from_properties(settings).unwrap_or_else(exit_invalid_settings);
    let listeners = gateway::Listeners::bind(&config).await?;
    Ok(gateway::run(config, listeners, shutdown).await?)
}

async fn run_broker(
    settings: Vec<(String, String)>,
    live: Option<PathBuf>,
    ports: Option<InheritedSockets>,
    shutdown: Shutdown,
) -> anyhow::Result<()> {
    let Some(live) = live else {
        let config = broker::Config::from_properties(&settings).unwrap_or_else(exit_invalid_settings);
        let listeners = broker::Listeners::bind(&config).await?;
        return Ok(broker::run(config, listeners, shutdown).await?);
    };
    let base_config = BaseConfig::without_live(settings).unwrap_or_else(exit_invalid_settings);
    let admin_listeners = AdminListeners::bind(&base_config.config).await?;
    let sockets: OpenSockets = Box::new(|config| match ports {
        Some(ports) => Box::pin(ports.listen(config)),
        None => Box::pin(Sockets::bind(config)),
    });
    let outcome = broker::run_with_live_config(base_config, live, admin_listeners, sockets, shutdown).await;
    if let Err(demoted @ broker::RunError::Demoted(_)) = &outcome {
        tracing::info!("{demoted}");
        std::process::exit(EXIT_DEMOTED);
    }
    Ok(outcome?)
}

/// Logs the errors and exits with a status that tells the runner not to restart this member.
fn exit_invalid_settings<T>(errors: ConfigErrors) -> T {
    // Log a single line, so that the runner can quote it.
    tracing::error!("{}", errors.to_string().replace('\n', ";"));
    std::process::exit(EXIT_INVALID_SETTINGS)
}

/// Stops this process when standard input closes, which happens when the runner exits for any reason.
fn stop_with_the_runner(shutdown: Shutdown) {
    // Use a plain thread, because a blocking read on it does not prevent the runtime from shutting down.
    std::thread::spawn(move || {
        let mut buffer = [0; 64];
        while std::io::stdin().read(&mut buffer).is_ok_and(|read| read > 0) {}
        if !shutdown.is_triggered() {
            tracing::info!("stopping: the runner has exited");
        }
        shutdown.trigger();
        std::thread::sleep(STOP_TIMEOUT);
        tracing::error!("exiting without a clean stop: it took longer than {STOP_TIMEOUT:?}");
        std::process::exit(1);
    });
}
