//! Entry point of `gantry-namesrv run -c FILE`. Reads the settings and runs a name server until SIGTERM or SIGINT.

use daemon::config::StatelessArguments;
use daemon::startup::Startup;
use namesrv::{Config, Listeners};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<()> {
    let arguments = StatelessArguments::parse_for("gantry-namesrv", "RocketMQ-compatible name server");
    let mut pairs = Vec::new();
    if let Some(file) = &arguments.config {
        // Live changes are written back to the configuration file, unless it sets another `configStorePath`.
        pairs.push(("configStorePath".to_owned(), file.display().to_string()));
    }
    pairs.extend(arguments.load()?);
    let config = Config::from_properties(&pairs)?;
    if arguments.print_config {
        print!("{}", daemon::config::write(&config.to_properties()));
        return Ok(());
    }
    // Two threads, so that one can serve while the other blocks on disk I/O for a KV change.
    let startup = Startup {
        log_format: config.log_format,
        log_level: config.log_level.clone(),
        worker_threads: Some(2),
    };
    startup.run(async |shutdown| {
        let listeners = Listeners::bind(&config).await?;
        Ok(namesrv::run(config, listeners, shutdown).await?)
    })
}
