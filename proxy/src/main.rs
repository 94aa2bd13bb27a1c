//! `gantry-proxy run -c FILE`: reads settings and runs a proxy until SIGTERM or SIGINT.

use daemon::config::StatelessArguments;
use proxy::{Config, Listeners};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<()> {
    let arguments = StatelessArguments::parse_for("gantry-proxy", "RocketMQ-compatible gRPC proxy");
    let config = Config::from_properties(&arguments.load()?)?;
    if arguments.print_config {
        print!("{}", daemon::config::write(&config.to_properties()));
        return Ok(());
    }
    config.startup().run(async |shutdown| {
        let listeners = Listeners::bind(&config).await?;
        Ok(proxy::run(config, listeners, shutdown).await?)
    })
}
