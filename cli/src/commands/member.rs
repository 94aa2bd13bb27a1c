//! Hidden: the process of one member of a local cluster, started by `gantry up`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

/// Runs one member of a local cluster. `gantry up` starts it; it exits when its standard input closes.
#[derive(Args, Clone)]
pub struct Arguments {
    role: Role,
    #[arg(long)]
    config: PathBuf,
    #[arg(long)]
    live: Option<PathBuf>,
    #[arg(long)]
    store: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Role {
    Namesrv,
    Controller,
    Broker,
    Proxy,
    Gateway,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let role = match arguments.role {
        Role::Namesrv => manifest::Role::NameServer,
        Role::Controller => manifest::Role::Controller,
        Role::Broker => manifest::Role::Broker,
        Role::Proxy => manifest::Role::Proxy,
        Role::Gateway => manifest::Role::Gateway,
    };
    let Arguments { config, live, store, .. } = arguments.clone();
    local::member::run(&local::member::Member { role, config, live, store })
}
