//! How far a group has acknowledged each lite topic: an ordinary consumer offset on its slot. A slot's offsets only grow,
//! so what a group has committed for an ended lite topic never skips a message of the next one there.

use protocol::names::LITE_TOPIC;

use super::directory::LiteTopic;
use crate::broker::Broker;

/// The table is written and replicated key by key, so slots are spread over keys `rmq_sys_gantry_lite_N@group`. It is on
/// disk: never change it.
const SLOTS_PER_KEY: u32 = 32;

/// Returns what a group has committed, if that is past the lite topic's start.
pub(super) fn committed(broker: &Broker, group: &str, topic: &LiteTopic) -> Option<u64> {
    let offset = broker.offsets.get(group, &key_topic(topic), topic.slot.id as i32)?;
    u64::try_from(offset).ok().filter(|offset| *offset > topic.base)
}

/// Returns the first offset that a group has not acknowledged.
pub(super) fn position(broker: &Broker, group: &str, topic: &LiteTopic) -> u64 {
    committed(broker, group, topic).unwrap_or(0).max(topic.first())
}

pub(super) fn commit(broker: &Broker, group: &str, topic: &LiteTopic, offset: u64) {
    broker.offsets.set(group, &key_topic(topic), topic.slot.id as i32, offset as i64);
}

fn key_topic(topic: &LiteTopic) -> String {
    format!("{LITE_TOPIC}_{}", topic.slot.id / SLOTS_PER_KEY)
}
