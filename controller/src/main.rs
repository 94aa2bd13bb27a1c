//! Entry point of `gantry-controller run --config FILE --live FILE --store DIR`. Reads the settings and runs a
//! controller until SIGTERM or SIGINT.

use clap::Parser;
use controller::{Config, Listeners};
use daemon::config::{NamesrvVariable, ServerArguments};
use daemon::startup::Startup;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Elects the masters of Gantry's broker groups.
#[derive(Parser)]
#[command(name = "gantry-controller", version = daemon::build::VERSION)]
struct Arguments {
    #[command(flatten)]
    server: ServerArguments,
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse().server;
    let given = arguments.load("controllerStorePath", NamesrvVariable::Ignored)?;
    let parsed = Config::from_properties(&given.pairs);
    if arguments.settings.print_config {
        return given.print(parsed, Config::FIELDS.read, |config| {
            ([config.static_properties(), config.live.to_properties()].concat(), config.unknown)
        });
    }

    let config = parsed?;
    config.access.check_exposure(&given.pairs, config.bind_address)?;

    let startup = Startup {
        log_format: config.log_format,
        log_level: config.live.log_level.clone(),
        worker_threads: Some(controller::WORKER_THREADS),
    };

    startup.run(async |shutdown| {
        given.log_comments(&config.unknown);
        let listeners = Listeners::bind(&config).await?;
        Ok(controller::run(config, arguments.live, listeners, shutdown).await?)
    })
}
