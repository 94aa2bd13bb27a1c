//! `gantry-broker relay`. The relay is part of the broker's binary, so that it needs no image of its own.

use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use clap::value_parser;
use daemon::logs::LOG_FORMATS;
use daemon::startup::Startup;
use relay::{Config, Location};
use settings::relay_ports::{FIRST_PORT, PORTS_PER_GROUP};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The HOST:PORT of each broker, with {group} and {ordinal}
    #[arg(long, value_name = "TEMPLATE")]
    broker_address: Template,
    /// The podName of each broker, with {group} and {ordinal}
    #[arg(long, value_name = "TEMPLATE")]
    broker_pod: Template,
    /// The host name of each broker's Service, with {group} and {ordinal}; it shows which broker groups exist
    #[arg(long, value_name = "TEMPLATE")]
    broker_service: Option<Template>,
    /// Serve the broker groups below this index
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u32).range(1..=1_000))]
    groups: u32,
    /// The address to listen on
    #[arg(long, value_name = "IP", default_value = "0.0.0.0")]
    bind_address: IpAddr,
    /// The first port for clients; each broker group has ten
    #[arg(long, value_name = "PORT", default_value_t = FIRST_PORT)]
    first_port: u16,
    /// The port for probes and metrics; 0 for none
    #[arg(long, value_name = "PORT", default_value_t = 5557)]
    health_port: u16,
    /// The limit of client connections; beyond it, the address with the most loses its oldest
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000, value_parser = value_parser!(u32).range(1..))]
    max_connections: u32,
    /// How long connections are still accepted after SIGTERM
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 5_000)]
    shutdown_delay_millis: u64,
    /// The format of log lines
    #[arg(long, value_name = "FORMAT", default_value = "text", value_parser = ["text", "json"])]
    log_format: String,
    /// The log level
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: String,
}

/// Runs a relay until SIGTERM or SIGINT.
pub(crate) fn run(arguments: Arguments) -> anyhow::Result<()> {
    let Arguments { groups, first_port, .. } = arguments;
    let last_port = u32::from(first_port) + groups * PORTS_PER_GROUP - 1;
    anyhow::ensure!(
        first_port > 0 && last_port <= u32::from(u16::MAX),
        "--first-port={first_port}: {groups} broker groups need the ports up to {last_port}; choose one that keeps all \
         of them between 1 and 65535"
    );

    let log_format = LOG_FORMATS.iter().find(|(name, _)| *name == arguments.log_format);
    // A second thread would add thread switches to each message.
    let startup = Startup {
        log_format: log_format.map(|(_, format)| *format).unwrap_or_default(),
        log_level: arguments.log_level,
        worker_threads: Some(1),
    };
    let config = Config {
        locate: Box::new(move |group, ordinal| Location {
            address: arguments.broker_address.fill(group, ordinal),
            pod: arguments.broker_pod.fill(group, ordinal),
            service: arguments.broker_service.as_ref().map(|service| service.fill(group, ordinal)),
        }),
        groups,
        bind_address: arguments.bind_address,
        first_port,
        health_port: arguments.health_port,
        max_connections: arguments.max_connections as usize,
        shutdown_delay: Duration::from_millis(arguments.shutdown_delay_millis),
    };

    startup.run(async |shutdown| Ok(relay::run(config, shutdown).await?))
}

/// Text with the placeholders `{group}` and `{ordinal}`.
#[derive(Debug, Clone)]
struct Template(String);

impl Template {
    fn fill(&self, group: u32, ordinal: u32) -> String {
        self.0.replace("{group}", &group.to_string()).replace("{ordinal}", &ordinal.to_string())
    }
}

impl FromStr for Template {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Template, Self::Err> {
        if text.contains("{group}") && text.contains("{ordinal}") {
            Ok(Template(text.to_owned()))
        } else {
            Err("it must contain {group} and {ordinal}, as in mq-broker-{group}-{ordinal}")
        }
    }
}
