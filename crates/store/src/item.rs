//! Parses and validates the item at a position of the log. Recovery and replication share this check, so a slave never
//! accepts data that its next start would truncate.

use protocol::message::{self, Decoded, Record};

/// The content at a position of the log.
pub(crate) enum Item<'a> {
    /// An intact record whose physical offset matches its position.
    Record(Record<'a>),
    /// An end-of-segment blank of this size.
    Blank(usize),
    /// The item is incomplete and needs this many bytes.
    NeedMore(usize),
    /// Invalid data, with the reason.
    Invalid(&'static str),
}

/// Parses the item at the start of `bytes`, which is at the physical `offset`. Records may be at most `max_size`
/// bytes long.
pub(crate) fn parse_item(bytes: &[u8], offset: u64, max_size: usize) -> Item<'_> {
    match message::decode(bytes, max_size) {
        Decoded::Record(r) if r.physical_offset != offset as i64 => {
            Item::Invalid("record of another position")
        }
        Decoded::Record(r) if !r.intact() => Item::Invalid("body checksum"),
        // The checksum covers only the body. A torn write leaves zeros in the topic or properties after it, where no
        // valid record has them.
        Decoded::Record(r) if r.topic.contains('\0') => Item::Invalid("topic cut short"),
        Decoded::Record(r) if r.properties.ends_with('\0') => Item::Invalid("properties cut short"),
        Decoded::Record(r) => Item::Record(r),
        Decoded::Blank(size) => Item::Blank(size),
        Decoded::Malformed(why) => Item::Invalid(why),
        Decoded::NeedMore(wanted) => Item::NeedMore(wanted),
    }
}
