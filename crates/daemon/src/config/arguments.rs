//! The command line of a server that has a store and live settings. Knows no key.

use std::path::PathBuf;

use super::sources::{LoadError, load};

/// Where a server's settings come from.
#[derive(clap::Args)]
pub struct ServerArguments {
    /// File of settings, `key=value` per line.
    #[arg(short, long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// File of settings that are taken over while the server runs, whenever they change; stronger than all others. The
    /// server waits for it, unless its store has settings that it took over before.
    #[arg(long, value_name = "FILE")]
    pub live: Option<PathBuf>,
    /// Folder of the store; stronger than the one in the settings.
    #[arg(long, value_name = "FOLDER")]
    store: Option<PathBuf>,
    /// One setting; stronger than the file and the environment (GANTRY_LISTEN_PORT and so on).
    #[arg(long = "set", value_name = "KEY=VALUE")]
    sets: Vec<String>,
}

impl ServerArguments {
    /// Collects the settings to start with, the strongest last. `--store` becomes the value of `store_key`.
    ///
    /// # Errors
    /// As [`load`].
    pub fn load(&self, store_key: &str) -> Result<Vec<(String, String)>, LoadError> {
        let mut given = load(self.config.as_deref(), std::env::vars(), &self.sets)?;
        given.extend(self.store.iter().map(|store| (store_key.to_owned(), store.display().to_string())));
        Ok(given)
    }
}
