//! `gantry advertise`: shows or changes the addresses that a running `gantry up` gives to clients.

use clap::Args;
use local::control;
use local::exposure::{Advertise, Host, MappedPorts};

use crate::commands::up::addresses;
use crate::managed_cluster::{local_error, local_port};
use crate::output::{self, Format};

/// Shows or changes the addresses that a running gantry up gives to clients.
///
/// Use it in a container whose published ports are known only after it has started. It returns when the name servers
/// give out the new addresses. The change lasts until the cluster stops.
#[derive(Args)]
#[command(after_help = "Examples:
  # Show the addresses and the console's link
  gantry advertise
  # The broker's port 10911 is published as port 49154
  gantry advertise localhost --mapped-ports 49154:10911")]
pub struct Arguments {
    /// The host name or IP address that clients connect to [default: unchanged]
    host: Option<Host>,
    /// Ports that have another number outside, separated by commas; replaces the earlier list
    #[arg(long, value_name = "OUTSIDE:INSIDE")]
    mapped_ports: Option<MappedPorts>,
    /// A name server of the cluster on this machine
    #[arg(
        short,
        long,
        value_name = "HOST:PORT",
        env = "NAMESRV_ADDR",
        hide_env_values = true,
        default_value = "127.0.0.1:9876"
    )]
    name_server: String,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let port = local_port(&arguments.name_server)?;
    let change = Advertise { host: arguments.host.clone(), mapped_ports: arguments.mapped_ports.clone() };
    let response = control::advertise(port, &change).await.map_err(|error| local_error(port, error))?;
    let addresses = response.map_err(anyhow::Error::msg)?;
    if let Some(warning) = &addresses.unused_mappings {
        output::note(&format!("gantry: warning: {warning}"));
    }
    match arguments.output {
        Format::Json => output::json(&addresses::json(&addresses))?,
        Format::Text => addresses::text(&addresses).lines().try_for_each(output::line)?,
    }
    Ok(())
}
