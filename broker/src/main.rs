//! The broker binary: reads settings and runs until SIGTERM or SIGINT. Started as `gantry-broker -c FILE`, or in pods
//! as `gantry-broker run --config FILE --live FILE --store DIR`.

use broker::settings::live_file::BaseConfig;
use broker::{AdminListeners, Config, Listeners, Sockets};
use clap::{Parser, Subcommand};
use daemon::config::ServerArguments;
use daemon::startup::Startup;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// RocketMQ-compatible broker.
#[derive(Parser)]
#[command(name = "gantry-broker", version = daemon::build::VERSION, args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: ServerArguments,
}

#[derive(Subcommand)]
enum Command {
    /// Runs a broker; the same as without a command.
    Run(ServerArguments),
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    let run = match arguments.command {
        Some(Command::Run(run)) => run,
        None => arguments.run,
    };
    let given = load_properties(&run)?;
    let base = match run.live {
        Some(_) => BaseConfig::without_live(given)?,
        None => BaseConfig { config: Config::from_properties(&given)?, given },
    };
    let startup = Startup {
        log_format: base.config.log_format,
        log_level: base.config.live.log_level.clone(),
        worker_threads: None,
    };
    startup.run(async |shutdown| match run.live {
        Some(file) => {
            let admin_listeners = AdminListeners::bind(&base.config).await?;
            Ok(broker::run_with_live_config(base, file, admin_listeners, Sockets::bind, shutdown).await?)
        }
        None => {
            let listeners = Listeners::bind(&base.config).await?;
            Ok(broker::run(base.config, listeners, shutdown).await?)
        }
    })
}

/// Returns all configured properties, in ascending order of precedence.
fn load_properties(run: &ServerArguments) -> anyhow::Result<Vec<(String, String)>> {
    let mut given = run.load("storePathRootDir")?;
    if let Ok(ip) = std::env::var("POD_IP") {
        given.insert(0, ("podIP".to_owned(), ip));
    }
    Ok(given)
}
