//! Command-line arguments shared by the servers. Independent of specific settings.

use std::path::PathBuf;

use clap::{CommandFactory, FromArgMatches, Parser};

use super::sources::{LoadError, load};

/// The sources of a server's settings.
#[derive(clap::Args)]
pub struct ServerArguments {
    /// File of settings, `key=value` per line.
    #[arg(short, long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// File of live settings, which are applied at runtime whenever the file changes and override all other sources.
    /// The server waits for this file, unless its store has live settings from an earlier run.
    #[arg(long, value_name = "FILE")]
    pub live: Option<PathBuf>,
    /// Directory of the store; overrides the one in the settings.
    #[arg(long, value_name = "DIR")]
    store: Option<PathBuf>,
    /// One setting; overrides the file and the environment (GANTRY_LISTEN_PORT and so on).
    #[arg(long = "set", value_name = "KEY=VALUE")]
    sets: Vec<String>,
}

impl ServerArguments {
    /// Collects the startup settings, highest precedence last. `--store` becomes the value of `store_key`.
    ///
    /// # Errors
    /// See [`load`].
    pub fn load(&self, store_key: &str) -> Result<Vec<(String, String)>, LoadError> {
        let mut given = load(self.config.as_deref(), std::env::vars(), &self.sets)?;
        given.extend(self.store.iter().map(|store| (store_key.to_owned(), store.display().to_string())));
        Ok(given)
    }
}

/// The command line of a server that has neither a store nor a file of settings that it reloads.
#[derive(Parser)]
#[command(version = crate::build::VERSION)]
pub struct StatelessArguments {
    /// The action. `run` is the only one and may be omitted.
    #[arg(value_name = "run", value_parser = ["run"])]
    _action: Option<String>,
    /// File of settings, `key=value` per line.
    #[arg(short, long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Set one setting; overrides the file and the environment (GANTRY_LOG_LEVEL and so on).
    #[arg(long = "set", value_name = "KEY=VALUE")]
    sets: Vec<String>,
    /// Print all settings and exit.
    #[arg(short, long)]
    pub print_config: bool,
}

impl StatelessArguments {
    /// Parses the command line of the program `name`. Exits on `--help`, `--version` or a usage error.
    pub fn parse_for(name: &'static str, about: &'static str) -> Self {
        let matches = Self::command().name(name).about(about).get_matches();
        Self::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
    }

    /// Loads the settings from the file, the environment and the flags, highest precedence last.
    ///
    /// # Errors
    /// As [`load`].
    pub fn load(&self) -> Result<Vec<(String, String)>, LoadError> {
        load(self.config.as_deref(), std::env::vars(), &self.sets)
    }
}
