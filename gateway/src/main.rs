//! `gantry-gateway run -c FILE`: reads settings and runs a gateway until SIGTERM or SIGINT.

use std::path::PathBuf;

use anyhow::Context;
use clap::Parser;
use daemon::signals::Shutdown;
use gateway::{Config, Listeners};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// MQTT and AMQP 1.0 gateway for a Gantry cluster.
#[derive(Parser)]
#[command(name = "gantry-gateway", version = daemon::build::VERSION)]
struct Arguments {
    /// What to do; there is nothing else, so the word may be left out.
    #[arg(value_name = "run", value_parser = ["run"])]
    _action: Option<String>,
    /// File of settings, `key=value` per line.
    #[arg(short, long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// One setting; stronger than the file and the environment (GANTRY_NAMESRV_ADDR and so on).
    #[arg(long = "set", value_name = "KEY=VALUE")]
    sets: Vec<String>,
    /// Print all settings and leave.
    #[arg(short, long)]
    print_config: bool,
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    let pairs = daemon::config::load(arguments.config.as_deref(), std::env::vars(), &arguments.sets)?;
    let config = Config::from_properties(&pairs)?;
    if arguments.print_config {
        print!("{}", daemon::config::write(&config.to_properties()));
        return Ok(());
    }
    daemon::logs::init(config.log_format, &config.log_level)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(config.worker_threads)
        .enable_all()
        .build();
    runtime.context("start the runtime")?.block_on(async {
        let shutdown = Shutdown::on_signals().context("install signal handlers")?;
        let listeners = Listeners::bind(&config).await?;
        Ok(gateway::run(config, listeners, shutdown).await?)
    })
}
