//! The broker binary: reads settings and runs until SIGTERM or SIGINT. Started as `gantry-broker -c FILE`, or in pods
//! as `gantry-broker run --config FILE --live FILE --store DIR`.

use anyhow::Context;
use broker::settings::live_file::Basis;
use broker::{Config, Doors, Listeners, Sockets};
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
    daemon::logs::init(basis.config.log_format, &basis.config.live.log_level)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.context("start the runtime")?.block_on(async {
        let shutdown = Shutdown::on_signals().context("install signal handlers")?;
        match run.live {
            Some(file) => {
                let doors = Doors::bind(&basis.config).await?;
                Ok(broker::run_with_live(basis, file, doors, Sockets::bind, shutdown).await?)
            }
            None => {
                let listeners = Listeners::bind(&basis.config).await?;
                Ok(broker::run(basis.config, listeners, shutdown).await?)
            }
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
