//! Command-line arguments shared by the servers. Independent of specific settings.

use std::path::PathBuf;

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
