//! Records what matters for the order of a topic when its keys move: where their messages end in the old queues and begin
//! in the new ones, and until when delayed messages still arrive.

use std::ops::Range;
use std::time::Instant;

use protocol::bodies::subscriptions::KeyMove;
use protocol::bodies::topic_config::TopicConfig;
use queue_list::{Layout, LayoutState};

use super::state::Catalog;
use crate::base::clock::now_ms;

/// How many moves are remembered for each topic.
const MAX_MOVES: usize = 64;
/// Due times are rounded up to this, so that most delayed messages change nothing. It also covers a late delivery.
const DUE_STEP_MS: i64 = 5_000;

/// Records a step of a move. Returns whether it was one that matters: the seal, or the change of the list after it.
pub fn on_step(catalog: &Catalog, topic: &str, before: &LayoutState, after: &LayoutState) -> bool {
    let is_seal = after.is_sealed() && !before.is_sealed();
    let is_published = before.is_sealed() && before.next() == Some(&after.current);
    let Some(next) = (if is_seal { after.next() } else { before.next().filter(|_| is_published) }) else {
        return false;
    };

    let end = catalog.store.written();
    let closed = before.current.list.queues_kept_on(&before.group, &next.list)..before.listed_queues();
    let opened = opened_queues(before, next);
    catalog.offsets.subscriptions.edit_order_facts(topic, |facts| {
        // Other masters may publish first, and producers then use queues that were open all along. In a move of all
        // keys, only MQTT messages follow the seal, and they keep their queues until now.
        let sealed =
            facts.moves.iter().find(|moved| moved.revision == next.revision).filter(|_| is_published);
        let keeps_start = before.current.list.moves_whole_queues(&next.list);
        let opened_at = sealed.filter(|_| keeps_start).map_or(end, |sealed| sealed.opened_at);

        facts.moves.retain(|moved| moved.revision < next.revision);
        facts.moves.push(KeyMove { revision: next.revision, closed, closed_at: end, opened, opened_at });
        facts.moves.drain(..facts.moves.len().saturating_sub(MAX_MOVES));
    });
    true
}

/// Returns a range that covers the queues of this broker group that get keys.
fn opened_queues(state: &LayoutState, next: &Layout) -> Range<u32> {
    let current = &state.current.list;
    if !current.moves_whole_queues(&next.list) {
        return 0..next.list.queues_on(&state.group);
    }

    let moved = current
        .positions()
        .zip(next.list.positions())
        .filter(|(old, new)| old != new && new.0 == state.group);
    let ranges = moved.map(|(_, (_, id))| id..id + 1);
    ranges.reduce(|all, one| all.start.min(one.start)..all.end.max(one.end)).unwrap_or(0..0)
}

/// Records that a message will be appended to a topic at `due_ms`.
pub fn on_delayed(catalog: &Catalog, topic: &str, due_ms: i64, has_key: bool) {
    let until_ms = (due_ms / DUE_STEP_MS + 2) * DUE_STEP_MS;
    if catalog.offsets.subscriptions.delayed_until_ms(topic, has_key) >= until_ms {
        return;
    }

    catalog.offsets.subscriptions.edit_order_facts(topic, |facts| {
        let stored = if has_key { &mut facts.keyed_until_ms } else { &mut facts.delayed_until_ms };
        *stored = until_ms.max(*stored);
    });
}

/// Returns whether a delayed message could arrive in its old queue after a move, and be read in order. Timeouts that only
/// pull consumers read would otherwise hold back every scale-in.
pub fn has_delayed_keys(catalog: &Catalog, topic: &TopicConfig) -> bool {
    let facts = catalog.offsets.subscriptions.order_facts(&topic.topic_name);
    let is_read_in_order = || topic.is_fifo() || catalog.locks.is_held_on(&topic.topic_name, Instant::now());
    facts.keyed_until_ms > now_ms() || (facts.delayed_until_ms > now_ms() && is_read_in_order())
}
