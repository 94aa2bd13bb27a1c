//! Handles UPDATE_BROKER_CONFIG (25), which changes live settings, and GET_BROKER_CONFIG (26), which returns all
//! settings. Changes are lost on restart; to persist them, edit the configuration file, the live settings file or the
//! manifest.

use daemon::config;
use protocol::json::JsonBody;
use protocol::requests::BrokerConfigReply;

use crate::base::error::ResponseError;
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;

/// Atomically applies the settings in a properties text.
pub fn update(broker: &Broker, text: &[u8]) -> Result<(), ResponseError> {
    let updates = config::parse(text).map_err(ResponseError::failed)?;
    broker.change_settings(&updates).map(drop).map_err(ResponseError::failed)
}

/// Returns the current value of every setting, sorted by key.
pub fn show(broker: &Broker) -> Result<HandlerResult, ResponseError> {
    let mut fixed = broker.config.to_properties();
    broker.access.update_properties(&mut fixed);
    let mut pairs: std::collections::BTreeMap<_, _> = fixed.into_iter().collect();
    pairs.extend(broker.live.load().to_properties().map(|(key, value)| (key.to_owned(), value)));
    pairs.extend(broker.access.quota_properties());
    // Tools expect id 0 for the master, even in controller mode.
    pairs.insert("brokerId".to_owned(), broker.role.id().to_string());

    let version = String::from_utf8(broker.live.version().encode()).map_err(ResponseError::failed)?;
    let body = config::write(&Vec::from_iter(pairs)).into_bytes();
    Ok(HandlerResult::fields_and_bytes(BrokerConfigReply { version: version.into() }, body))
}
