//! Finds record boundaries in a stream of log bytes that may be split anywhere. Fields and checksums are validated
//! later, by the append.

use protocol::message::{self, BLANK_HEAD, Decoded};

/// The prefix of a buffer that consists of whole records and blanks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WholePrefix {
    /// Length of the prefix.
    pub len: usize,
    /// Total size of the incomplete item after the prefix, as far as its first bytes show; `None` if there is none.
    pub next: Option<usize>,
}

/// The buffer holds data that is neither a record nor a blank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("no record begins at byte {at} of what was received: {why}")]
pub struct InvalidRecord {
    /// Position in the buffer.
    pub at: usize,
    /// Description of the invalid data.
    pub why: &'static str,
}

/// Finds the whole records and blanks at the start of `bytes`, which must begin at a record boundary.
///
/// A blank fills the space that a record did not fit into, so it is at most the largest record plus a blank's header.
///
/// # Errors
/// [`InvalidRecord`] if the data is invalid or larger than `max_record` allows.
pub fn whole_records(bytes: &[u8], max_record: usize) -> Result<WholePrefix, InvalidRecord> {
    let mut len = 0;
    loop {
        let rest = &bytes[len..];
        if rest.is_empty() {
            return Ok(WholePrefix { len, next: None });
        }

        // Size and magic only: the append decodes all of it.
        let size = match message::decode(&rest[..rest.len().min(BLANK_HEAD)], max_record) {
            Decoded::Record(r) => r.total_size,
            Decoded::Blank(size) if size > max_record + BLANK_HEAD => {
                return Err(InvalidRecord { at: len, why: "blank longer than any record" });
            }
            Decoded::Blank(size) => size,
            Decoded::NeedMore(wanted) => wanted,
            Decoded::Malformed(why) => return Err(InvalidRecord { at: len, why }),
        };

        if size > rest.len() {
            return Ok(WholePrefix { len, next: Some(size) });
        }
        len += size;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::message::{MAGIC_BLANK, NewRecord};

    fn record(body: &[u8]) -> Vec<u8> {
        let record = NewRecord::of("T", 0, body);
        let mut out = Vec::new();
        record.encode(&mut out);
        out
    }

    fn blank(size: usize) -> Vec<u8> {
        let mut out = vec![0; size];
        out[..4].copy_from_slice(&(size as u32).to_be_bytes());
        out[4..8].copy_from_slice(&MAGIC_BLANK.to_be_bytes());
        out
    }

    #[test]
    fn whole_prefix_is_found_for_every_split() {
        let parts = [record(b"one"), blank(8), record(&[7; 300]), blank(200), record(b"")];
        let all = parts.concat();
        for cut in 0..=all.len() {
            let mut len = 0;
            let next = parts.iter().find(|p| {
                len += p.len();
                len > cut
            });
            let len = next.map_or(len, |p| len - p.len());
            let next = match (cut - len, next) {
                (0, _) => None,
                (1..8, _) => Some(BLANK_HEAD),
                (_, next) => next.map(|p| p.len()),
            };
            assert_eq!(whole_records(&all[..cut], 1000), Ok(WholePrefix { len, next }), "cut at {cut}");
        }
    }

    #[test]
    fn invalid_or_oversized_record_is_rejected_with_its_position() {
        let good = record(b"one");
        let (largest, larger) = (blank(308), blank(309));
        let long = record(&[1; 300]);
        let cases: [(&[u8], &str); 5] = [
            (&[0; 20], "zeros"),
            (&[9; 20], "magic"),
            (&long[..20], "size"),
            (&larger[..8], "blank longer than any record"),
            (&blank(8).iter().map(|b| b & !8).collect::<Vec<_>>(), "magic"),
        ];
        for (bad, why) in cases {
            let bytes = [&good, bad].concat();
            assert_eq!(whole_records(&bytes, 300), Err(InvalidRecord { at: good.len(), why }));
        }
        assert_eq!(whole_records(&largest, 300), Ok(WholePrefix { len: 308, next: None }));
    }
}
