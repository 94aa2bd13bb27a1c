//! The broker's own settings: UPDATE_BROKER_CONFIG (25) changes the live ones, GET_BROKER_CONFIG (26) shows all. What is
//! changed here ends with the process: the lasting place is the configuration or live file, or the manifest.

use daemon::config;
use protocol::json::JsonBody;
use protocol::requests::BrokerConfigReply;

use crate::broker::Broker;
use crate::refusal::Refusal;

/// Changes settings, all of the text or none.
pub fn update(broker: &Broker, text: &[u8]) -> Result<(), Refusal> {
    let wanted = config::parse(&String::from_utf8_lossy(text)).map_err(Refusal::failed)?;
    broker.change_settings(&wanted).map(drop).map_err(Refusal::failed)
}

/// Returns every setting as it holds now, sorted by key.
pub fn show(broker: &Broker) -> Result<(BrokerConfigReply<'static>, Vec<u8>), Refusal> {
    let mut fixed = broker.config.to_properties();
    broker.access.show(&mut fixed);
    let mut pairs: std::collections::BTreeMap<_, _> = fixed.into_iter().collect();
    pairs.extend(broker.live.load().to_properties().map(|(key, value)| (key.to_owned(), value)));
    // Tools take 0 for the master, also where masters are elected.
    pairs.insert("brokerId".to_owned(), broker.terms.id().to_string());
    let version = String::from_utf8(broker.live.version().encode()).map_err(Refusal::failed)?;
    Ok((BrokerConfigReply { version: version.into() }, config::write(&Vec::from_iter(pairs)).into_bytes()))
}
