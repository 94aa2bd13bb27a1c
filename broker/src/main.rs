//! The broker binary: reads settings and runs until SIGTERM or SIGINT. Started as `gantry-broker -n HOST:PORT -c FILE`,
//! or in pods as `gantry-broker run --config FILE --live FILE --store DIR`. `gantry-broker relay` runs a relay instead.

mod relay_command;

use broker::base::settings::live_file::BaseConfig;
use broker::{AdminListeners, Config, Listeners, OpenSockets, Sockets};
use clap::{Parser, Subcommand};
use daemon::config::{Given, NamesrvVariable, ServerArguments};
use daemon::startup::Startup;
use settings::broker as key;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The settings that `-m` prints.
const IMPORTANT: [&str; 18] = [
    key::brokerClusterName.name,
    key::brokerName.name,
    key::brokerId.name,
    key::brokerRole.name,
    key::namesrvAddr.name,
    key::brokerIP1.name,
    key::listenPort.name,
    key::storePathRootDir.name,
    key::flushDiskType.name,
    key::inSyncReplicas.name,
    key::enableControllerMode.name,
    key::controllerAddr.name,
    key::fileReservedTime.name,
    key::deleteWhen.name,
    key::autoCreateTopicEnable.name,
    key::autoCreateSubscriptionGroup.name,
    settings::access::aclMode.name,
    settings::tls::serverMode.name,
];

/// RocketMQ-compatible broker.
#[derive(Parser)]
#[command(name = "gantry-broker", version = daemon::build::VERSION, args_conflicts_with_subcommands = true)]
#[command(
    after_help = "Without -n or the setting namesrvAddr, the name servers are taken from NAMESRV_ADDR."
)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: RunArguments,
}

#[derive(Subcommand)]
enum Command {
    /// Runs a broker; the same as without a command.
    Run(RunArguments),
    /// Runs the relay of the listener type NodeLocal, which the operator starts on every node.
    Relay(relay_command::Arguments),
}

#[derive(clap::Args)]
struct RunArguments {
    #[command(flatten)]
    server: ServerArguments,
    /// Check all settings and print the important ones, then exit
    #[arg(short = 'm', long, alias = "printImportantConfig")]
    print_important: bool,
    /// An option of `mqbroker`, declared so that the error can name the alternative.
    #[arg(long, hide = true)]
    enable_proxy: bool,
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    let RunArguments { server, print_important, enable_proxy } = match arguments.command {
        Some(Command::Run(run)) => run,
        Some(Command::Relay(relay)) => return relay_command::run(relay),
        None => arguments.run,
    };
    anyhow::ensure!(
        !enable_proxy,
        "--enable-proxy: the proxy is its own process; remove this option and also start `gantry-proxy -n HOST:PORT`, \
         or run all servers with `gantry up`"
    );

    let given = load(&server)?;
    let parsed = match server.live {
        Some(_) => BaseConfig::without_live(given.pairs.clone()).map(|base| base.config),
        None => Config::from_properties(&given.pairs),
    };
    if let Ok(config) = &parsed {
        check_new_store(&given, config)?;
    }

    if server.settings.print_config || print_important {
        return given.print(parsed, Config::FIELDS.read, |config| {
            let mut properties = config.to_properties();
            properties.retain(|(key, _)| server.settings.print_config || IMPORTANT.contains(&key.as_str()));
            (properties, config.unknown)
        });
    }

    let base = BaseConfig { config: parsed?, given: given.pairs.clone() };
    base.config.access.check_exposure(&given.pairs, base.config.bind_address)?;

    let startup = Startup {
        log_format: base.config.log_format,
        log_level: base.config.live.log_level.clone(),
        worker_threads: Some(base.config.worker_threads),
    };

    startup.run_on(broker::base::runtime::builder(), async |shutdown| {
        given.log_comments(&base.config.unknown);
        match server.live {
            Some(file) => {
                let admin_listeners = AdminListeners::bind(&base.config).await?;
                let open_sockets: OpenSockets = Box::new(|config| Box::pin(Sockets::bind(config)));
                Ok(broker::run_with_live_config(base, file, admin_listeners, open_sockets, shutdown).await?)
            }
            None => {
                let listeners = Listeners::bind(&base.config).await?;
                Ok(broker::run(base.config, listeners, shutdown).await?)
            }
        }
    })
}

fn load(server: &ServerArguments) -> anyhow::Result<Given> {
    // The author of a live file decides where the broker registers. A pod may inherit the variable from a ConfigMap
    // that is meant for clients.
    let variable = if server.live.is_some() { NamesrvVariable::Ignored } else { NamesrvVariable::Used };
    let mut given = server.load(key::storePathRootDir.name, variable)?;
    if let Ok(ip) = std::env::var("POD_IP") {
        given.set_default(key::podIP.name, ip);
    }
    if let (Ok(namespace), Ok(name)) = (std::env::var("POD_NAMESPACE"), std::env::var("POD_NAME")) {
        given.set_default(key::podName.name, format!("{namespace}/{name}"));
    }
    // Tokio's own variable is the default of `workerThreads`.
    if let Ok(threads) = std::env::var("TOKIO_WORKER_THREADS") {
        given.set_default(key::workerThreads.name, threads);
    }
    Ok(given)
}

/// Rejects a comment in a name or path that a new store would keep for good. An existing store already has that name or
/// path, and must keep starting.
fn check_new_store(given: &Given, config: &Config) -> anyhow::Result<()> {
    if ["store.json", "commitlog"].iter().any(|name| config.store_dir.join(name).exists()) {
        return Ok(());
    }

    for (key, value) in [
        (key::brokerClusterName.name, &config.cluster),
        (key::brokerName.name, &config.name),
        (key::storePathRootDir.name, &config.store_dir.display().to_string()),
    ] {
        anyhow::ensure!(
            !given.has_comment(key),
            "{key}={value}: a # after a value is part of the value, so move the comment to its own line; \
             to use this value anyway, pass it with --set"
        );
    }
    Ok(())
}
