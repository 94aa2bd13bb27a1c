//! Consumer offsets of lite topics, stored as ordinary consumer offsets of their slots. A slot's offsets only grow, so
//! an offset committed for an ended lite topic never skips messages of the slot's next one.

use protocol::names::LITE_TOPIC;

use super::directory::LiteTopic;
use crate::base::error::ResponseError;
use crate::base::tenant::Tenant;
use crate::catalog::limits;
use crate::catalog::state::Catalog;

/// The offset table is written and replicated key by key, so slots are spread over keys `rmq_sys_gantry_lite_N@group`.
/// This value is part of the on-disk format and must not change.
const SLOTS_PER_KEY: u32 = 32;

/// Returns what a group has committed, if that is past the lite topic's start.
pub(super) fn committed(catalog: &Catalog, group: &str, topic: &LiteTopic) -> Option<u64> {
    let offset = catalog.offsets.get(group, &key_topic(topic), topic.slot.id as i32)?;
    u64::try_from(offset).ok().filter(|offset| *offset > topic.base)
}

/// Returns the first offset that a group has not acknowledged.
pub(super) fn position(catalog: &Catalog, group: &str, topic: &LiteTopic) -> u64 {
    committed(catalog, group, topic).unwrap_or(0).max(topic.first())
}

/// Checks that there is room for a group's offset. Without tenants, offsets of lite topics may exceed the limit.
pub(super) fn check_room(catalog: &Catalog, group: &str, topic: &LiteTopic) -> Result<(), ResponseError> {
    let queue = std::iter::once(topic.slot.id as i32);
    Tenant::current().map_or(Ok(()), |_| limits::check_offsets(catalog, group, &key_topic(topic), queue))
}

pub(super) fn commit(catalog: &Catalog, group: &str, topic: &LiteTopic, offset: u64) {
    catalog.offsets.set(group, &key_topic(topic), topic.slot.id as i32, offset as i64);
}

fn key_topic(topic: &LiteTopic) -> String {
    format!("{LITE_TOPIC}_{}", topic.slot.id / SLOTS_PER_KEY)
}
