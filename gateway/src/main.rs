//! `gantry-gateway run -c FILE`: reads settings and runs a gateway until SIGTERM or SIGINT.

use daemon::config::{NamesrvVariable, StatelessArguments};
use gateway::{Config, Listeners};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<()> {
    let words = std::env::args_os();
    let arguments = StatelessArguments::parse_for(
        "gantry-gateway",
        "MQTT and AMQP 1.0 gateway for a Gantry cluster",
        words,
    );
    let given = arguments.load(NamesrvVariable::Used)?;
    let parsed = Config::from_properties(&given.pairs);
    if arguments.print_config {
        return given.print(parsed, Config::FIELDS.read, |config| (config.to_properties(), config.unknown));
    }
    let config = parsed?;
    config.access.check_exposure(&given.pairs, config.bind_address)?;

    config.startup().run(async |shutdown| {
        given.log_comments(&config.unknown);
        let listeners = Listeners::bind(&config).await?;
        Ok(gateway::run(config, listeners, shutdown).await?)
    })
}
