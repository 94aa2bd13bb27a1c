//! Entry point of `gantry-controller run --config FILE --live FILE --store DIR`. Reads the settings and runs a
//! controller until SIGTERM or SIGINT.

use clap::Parser;
use controller::{Config, Listeners};
use daemon::config::ServerArguments;
use daemon::startup::Startup;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Elects the masters of Gantry's broker groups.
#[derive(Parser)]
#[command(name = "gantry-controller", version = daemon::build::VERSION)]
struct Arguments {
    /// The action. `run` is the only one and may be omitted.
    #[arg(value_name = "run", value_parser = ["run"])]
    _action: Option<String>,
    #[command(flatten)]
    server: ServerArguments,
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse().server;
    let config = Config::from_properties(&arguments.load("controllerStorePath")?)?;
    let startup = Startup {
        log_format: config.log_format,
        log_level: config.live.log_level.clone(),
        worker_threads: Some(2),
    };
    startup.run(async |shutdown| {
        let listeners = Listeners::bind(&config).await?;
        Ok(controller::run(config, arguments.live, listeners, shutdown).await?)
    })
}
