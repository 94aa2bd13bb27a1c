//! The *origin* of a half message: the record that the producer's send has stored. A half message that was copied forward
//! names it, because a producer knows only those offsets. No I/O.
//!
//! | Part of the copy | Value |
//! |---|---|
//! | prepared transaction offset | the physical offset of the record that it replaces |
//! | property `__TRANSACTION_ORIGIN` | the origin's physical offset, queue offset and store time, separated by commas |
//!
//! A release that does not know the property sees one resolved half message and one open one. It rejects a resolution
//! with the old offsets, and then gets the producer's answer to a check.

use std::borrow::Cow;

use protocol::message::Record;
use protocol::properties::{self, MAX_PROPERTIES, names};

/// Where and when a half message was first stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Origin {
    /// Its physical offset.
    pub physical: u64,
    /// Its offset in the half queue.
    pub queue_offset: u64,
    /// Its store time, in ms since the Unix epoch.
    pub stored_at: i64,
}

impl Origin {
    /// Returns the origin of a half message, which is the record itself unless it was copied forward.
    pub fn of(half: &Record<'_>) -> Origin {
        // A producer can set the property, but not the reference.
        let is_copy = half.prepared_transaction_offset != 0;
        let named =
            is_copy.then(|| Origin::decode(properties::get(half.properties, names::TRANSACTION_ORIGIN)?));

        named.flatten().unwrap_or(Origin {
            physical: half.physical_offset as u64,
            queue_offset: half.queue_offset as u64,
            stored_at: half.store_timestamp,
        })
    }

    /// Returns the properties for a copy of a half message with this origin. If the origin does not fit, the copy becomes
    /// its own origin, and only a check can resolve it.
    pub fn add_to(self, half: &str) -> Cow<'_, str> {
        let Origin { physical, queue_offset, stored_at } = self;
        let named = properties::with(
            half,
            names::TRANSACTION_ORIGIN,
            &format!("{physical},{queue_offset},{stored_at}"),
        );
        if named.len() <= MAX_PROPERTIES { named.into() } else { strip(half) }
    }

    fn decode(text: &str) -> Option<Origin> {
        let (physical, rest) = text.split_once(',')?;
        let (queue_offset, stored_at) = rest.split_once(',')?;
        Some(Origin {
            physical: physical.parse().ok()?,
            queue_offset: queue_offset.parse().ok()?,
            stored_at: stored_at.parse().ok()?,
        })
    }
}

/// Returns a half message with the offsets and the store time that its producer knows.
pub fn as_first_stored<'a>(half: &Record<'a>) -> Record<'a> {
    let origin = Origin::of(half);
    Record {
        physical_offset: origin.physical as i64,
        queue_offset: origin.queue_offset as i64,
        store_timestamp: origin.stored_at,
        ..*half
    }
}

/// Returns the properties of a half message without its origin.
pub fn strip(half: &str) -> Cow<'_, str> {
    if half.contains(names::TRANSACTION_ORIGIN) {
        properties::without(half, names::TRANSACTION_ORIGIN).into()
    } else {
        half.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::message::{self, Decoded, NewRecord};
    use protocol::names::HALF_TOPIC;

    const RELEASED: &str = include_str!("../../../../tests/released/1.0.0-formats/half-message-origin.txt");
    const ORIGIN: Origin = Origin { physical: 4096, queue_offset: 7, stored_at: 1_800_000_000_000 };

    fn origin_of(properties: &str, prepared_transaction_offset: i64) -> Origin {
        let mut bytes = Vec::new();
        NewRecord { properties, prepared_transaction_offset, ..NewRecord::of(HALF_TOPIC, 0, b"x") }
            .encode(&mut bytes);
        message::assign(&mut bytes, 9, 8192, 1);

        let Decoded::Record(half) = message::decode(&bytes, bytes.len()) else { panic!() };
        Origin::of(&half)
    }

    #[test]
    fn only_a_copy_that_the_broker_wrote_has_another_origin() {
        let released = RELEASED.trim_end().replace('=', "\u{1}") + "\u{2}";
        assert_eq!(ORIGIN.add_to(""), released);
        assert_eq!(origin_of(&released, 5000), ORIGIN);

        let own = Origin { physical: 8192, queue_offset: 9, stored_at: 1 };
        assert_eq!(origin_of(&released, 0), own, "a producer has set the property");
        assert_eq!(origin_of("__TRANSACTION_ORIGIN\u{1}1,2", 5000), own);
    }

    #[test]
    fn an_origin_that_does_not_fit_is_left_out() {
        let full = format!("k\u{1}{}\u{2}", "x".repeat(MAX_PROPERTIES - 3));
        assert_eq!(ORIGIN.add_to(&full), full);
    }
}
