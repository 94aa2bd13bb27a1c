//! `gantry-gateway run -c FILE`: reads settings and runs a gateway until SIGTERM or SIGINT.

use daemon::config::StatelessArguments;
use gateway::{Config, Listeners};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<()> {
    let arguments =
        StatelessArguments::parse_for("gantry-gateway", "MQTT and AMQP 1.0 gateway for a Gantry cluster");
    let config = Config::from_properties(&arguments.load()?)?;
    if arguments.print_config {
        print!("{}", daemon::config::write(&config.to_properties()));
        return Ok(());
    }
    config.startup().run(async |shutdown| {
        let listeners = Listeners::bind(&config).await?;
        Ok(gateway::run(config, listeners, shutdown).await?)
    })
}
