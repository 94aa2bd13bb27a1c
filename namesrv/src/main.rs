//! Entry point of `gantry-namesrv run -c FILE`. Reads the settings and runs a name server until SIGTERM or SIGINT.

use daemon::config::{NamesrvVariable, StatelessArguments};
use daemon::startup::Startup;
use namesrv::{Config, Listeners};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<()> {
    let words = std::env::args_os();
    let arguments = StatelessArguments::parse_for("gantry-namesrv", "RocketMQ-compatible name server", words);
    // Here `namesrvAddr` names the peers, and the variable may be meant for the clients of another cluster.
    let mut given = arguments.load(NamesrvVariable::Ignored)?;
    if let Some(file) = &arguments.config {
        // Live changes are written back to the configuration file, unless it sets another `configStorePath`.
        given.set_default("configStorePath", file.display().to_string());
    }

    let parsed = Config::from_properties(&given.pairs);
    if arguments.print_config {
        return given.print(parsed, Config::FIELDS.read, |config| (config.to_properties(), config.unknown));
    }
    let config = parsed?;
    config.access.check_exposure(&given.pairs, config.bind_address)?;

    // Two threads, so that one can serve while the other blocks on disk I/O for a KV change.
    let startup = Startup {
        log_format: config.log_format,
        log_level: config.log_level.clone(),
        worker_threads: Some(2),
    };
    startup.run(async |shutdown| {
        given.log_comments(&config.unknown);
        let listeners = Listeners::bind(&config).await?;
        Ok(namesrv::run(config, listeners, shutdown).await?)
    })
}
