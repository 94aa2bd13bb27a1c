//! Adapts a session to a copy of its cluster that has another name. The copy's logs have the same physical offsets, and
//! its broker names end in the same numbers. No I/O.

use protocol::mqtt::{SessionState, TRUNCATION_PREFIX};

/// Returns the state with the copy's broker names, or `None` if it needs no change. `home` is this broker's name.
pub fn adapt(state: &SessionState, home: &str) -> Option<SessionState> {
    // Gateways list the home group first.
    let (former, _) = state.positions.offsets.first().filter(|_| state.positions.offset(home).is_none())?;
    let (old_stem, old_number) = split(former);
    let (new_stem, new_number) = split(home);
    if old_number.is_empty() || old_number != new_number {
        return None;
    }

    let mut adapted = state.clone();
    let starts = adapted.subscriptions.iter_mut().map(|subscription| &mut subscription.start);
    let offsets = starts.chain([&mut adapted.positions]).flat_map(|positions| &mut positions.offsets);
    let in_flight = adapted.in_flight.iter_mut().map(|delivery| &mut delivery.broker);
    for name in offsets.map(|(name, _)| name).chain(in_flight) {
        let begin = if name.starts_with(TRUNCATION_PREFIX) { TRUNCATION_PREFIX.len() } else { 0 };
        if split(&name[begin..]).0 == old_stem {
            name.replace_range(begin..begin + old_stem.len(), new_stem);
        }
    }
    Some(adapted)
}

/// Splits a broker name before the digits at its end.
fn split(name: &str) -> (&str, &str) {
    name.split_at(name.trim_end_matches(|c: char| c.is_ascii_digit()).len())
}
