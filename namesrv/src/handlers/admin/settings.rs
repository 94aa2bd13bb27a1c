//! Handlers for the server's own settings: update the live ones (UPDATE_NAMESRV_CONFIG) and get all
//! (GET_NAMESRV_CONFIG).

use daemon::config;
use tracing::info;

use crate::config::{Config, Live};
use crate::error::ResponseError;
use crate::name_server::NameServer;
use crate::persist;

/// Handles UPDATE_NAMESRV_CONFIG: changes live settings atomically, and writes them to `configStorePath` if it is set.
///
/// # Errors
/// [`ResponseError::BlackListed`], [`ResponseError::Setting`]. Nothing was changed.
pub fn update(server: &NameServer, text: &[u8]) -> Result<(), ResponseError> {
    let setting = |error: &dyn std::fmt::Display| ResponseError::Setting(error.to_string());
    let updates = config::parse(text).map_err(|error| setting(&error))?;
    if updates.is_empty() {
        return Ok(());
    }

    let settings = server.settings();
    if updates.iter().any(|(key, _)| settings.is_black_listed(key)) {
        return Err(ResponseError::BlackListed);
    }
    if let Some((key, value)) = updates.iter().find(|(key, _)| !Live::KEYS.contains(&key.as_str())) {
        let live = Live::KEYS.join(", ");
        return Err(ResponseError::Setting(format!(
            "{key}={value}: cannot be changed while the name server runs; allowed are {live}"
        )));
    }

    let mut pairs = settings.to_properties();
    pairs.extend(settings.access.secret_properties());
    pairs.extend(updates.iter().cloned());
    let changed = Config::from_properties(&pairs).map_err(|error| setting(&error))?;
    if let Some(path) = &changed.config_store_path {
        let text = config::write(&[changed.access.secret_properties(), changed.to_properties()].concat());
        persist::blocking(|| persist::replace(path, text.as_bytes())).map_err(|error| setting(&error))?;
    }

    server.set_settings(changed);
    for (key, value) in updates {
        info!(target: "audit", key, value, "setting changed");
    }
    Ok(())
}

/// Handles GET_NAMESRV_CONFIG: returns all settings as properties text.
pub fn show(server: &NameServer) -> String {
    let mut pairs = server.settings().to_properties();
    server.access.update_properties(&mut pairs);
    config::write(&pairs)
}
