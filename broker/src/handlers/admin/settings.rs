//! Handles UPDATE_BROKER_CONFIG (25), which changes live settings, and GET_BROKER_CONFIG (26), which returns all
//! settings. Changes are lost on restart; to persist them, edit the configuration file, the live settings file or the
//! manifest.

use daemon::config;
use protocol::json::JsonBody;
use protocol::requests::BrokerConfigReply;

use crate::broker::Broker;
use crate::refusal::Refusal;

/// Atomically applies the settings in a properties text.
pub fn update(broker: &Broker, text: &[u8]) -> Result<(), ResponseError> {
    let updates = config::parse(&String::from_utf8_lossy(text)).map_err(ResponseError::failed)?;
    broker.change_settings(&updates).map(drop).map_err(ResponseError::failed)
}

/// Returns every setting as it holds now, sorted by key.
pub fn show(broker: &Broker) -> Result<(BrokerConfigReply<'static>, Vec<u8>), Refusal> {
    let mut fixed = broker.config.to_properties();
    broker.access.update_properties(&mut fixed);
    let mut pairs: std::collections::BTreeMap<_, _> = fixed.into_iter().collect();
    pairs.extend(broker.live.load().to_properties().map(|(key, value)| (key.to_owned(), value)));
    // Tools take 0 for the master, also where masters are elected.
    pairs.insert("brokerId".to_owned(), broker.terms.id().to_string());
    let version = String::from_utf8(broker.live.version().encode()).map_err(Refusal::failed)?;
    Ok((BrokerConfigReply { version: version.into() }, config::write(&Vec::from_iter(pairs)).into_bytes()))
}
