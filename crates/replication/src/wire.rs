//! Wire format of the HA protocol; see "Stream" in docs/internals/protocol.md. All numbers are big-endian.
//!
//! | Direction | Bytes | Meaning |
//! |---|---|---|
//! | slave to master | offset i64 | end of the slave's log; a first report of 0 means an empty log |
//! | master to slave | offset i64, size i32, `size` bytes | log data at `offset`; size 0 is a heartbeat with the next offset |
//!
//! Controller mode adds the following, which Java brokers do not support:
//!
//! | Direction | Bytes | Meaning |
//! |---|---|---|
//! | slave to master, once at the start | `0xFF 'G' 'E' 1`, member u32, incarnation u64, epoch u64 | the slave's identity and accepted epoch |
//! | master to slave, after `size` | confirmed u64 | offset up to which consumers may read |

/// Size of a slave's offset report.
pub const REPORT_LEN: usize = 8;
/// Size of a frame header.
pub const HEADER_LEN: usize = 12;
/// Maximum size of a frame's body, limited by the buffer of a Java slave.
pub const MAX_BODY: usize = 4 << 20;

/// Size of an encoded [`Hello`].
pub const HELLO_LEN: usize = 24;
/// Size of the confirm offset that extends the frame header in controller mode.
pub const CONFIRMED_LEN: usize = 8;
/// Prefix of a handshake. No valid report starts with it.
const MAGIC: [u8; 4] = [0xFF, b'G', b'E', 1];

/// Handshake that identifies a slave to its master in controller mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hello {
    /// The slave's member id in the broker group.
    pub member: u32,
    /// Identifies the member's process; 0 if no controller has registered it.
    pub incarnation: u64,
    /// The epoch that the slave has accepted. Its log is a prefix of the log of that epoch's master.
    pub epoch: u64,
}

impl Hello {
    /// Returns the wire encoding.
    pub fn encode(self) -> Vec<u8> {
        [&MAGIC[..], &self.member.to_be_bytes(), &self.incarnation.to_be_bytes(), &self.epoch.to_be_bytes()]
            .concat()
    }

    /// Decodes a handshake; `None` if the magic bytes do not match.
    pub fn decode(bytes: &[u8; HELLO_LEN]) -> Option<Hello> {
        let (member, rest) = bytes.strip_prefix(&MAGIC)?.split_first_chunk()?;
        let incarnation = u64::from_be_bytes(*rest.first_chunk()?);
        let epoch = u64::from_be_bytes(*rest.last_chunk()?);
        Some(Hello { member: u32::from_be_bytes(*member), incarnation, epoch })
    }
}

/// Header that precedes a frame's body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrameHeader {
    /// Physical offset of the body.
    pub offset: u64,
    /// Size of the body in bytes.
    pub size: usize,
}

/// Result of decoding from a buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decoded<T> {
    /// A complete value.
    Value(T),
    /// The buffer holds only part of a value.
    NeedMore,
    /// Invalid bytes. The caller must close the connection.
    Malformed(Malformed),
}

/// A violation of the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// An offset below 0.
    #[error("offset {0} is negative")]
    Offset(i64),
    /// A size below 0 or above [`MAX_BODY`].
    #[error("frame at {offset} of {size} bytes, at most {MAX_BODY} are possible")]
    Size {
        /// The frame's offset.
        offset: i64,
        /// The size of the frame's body.
        size: i32,
    },
}

/// Encodes a frame header.
pub fn encode_header(head: FrameHeader) -> [u8; HEADER_LEN] {
    let mut bytes = [0; HEADER_LEN];
    bytes[..8].copy_from_slice(&head.offset.to_be_bytes());
    bytes[8..].copy_from_slice(&(head.size as u32).to_be_bytes());
    bytes
}

/// Decodes the frame header at the start of `bytes`.
pub fn decode_header(bytes: &[u8]) -> Decoded<FrameHeader> {
    let Some(([a, b, c, d, e, f, g, h, i, j, k, l], _)) = bytes.split_first_chunk::<HEADER_LEN>() else {
        return Decoded::NeedMore;
    };
    let offset = i64::from_be_bytes([*a, *b, *c, *d, *e, *f, *g, *h]);
    let size = i32::from_be_bytes([*i, *j, *k, *l]);

    if offset < 0 {
        return Decoded::Malformed(Malformed::Offset(offset));
    }
    if size < 0 || size as usize > MAX_BODY {
        return Decoded::Malformed(Malformed::Size { offset, size });
    }
    Decoded::Value(FrameHeader { offset: offset as u64, size: size as usize })
}

/// Encodes an offset report.
pub fn encode_report(offset: u64) -> [u8; REPORT_LEN] {
    offset.to_be_bytes()
}

/// Decodes the last complete report in `bytes`, which supersedes the earlier ones. `bytes` must start at a report
/// boundary. Returns the offset and the number of bytes consumed.
pub fn decode_last_report(bytes: &[u8]) -> Decoded<(u64, usize)> {
    let whole = bytes.len() - bytes.len() % REPORT_LEN;
    let Some((_, report)) = bytes[..whole].split_last_chunk::<REPORT_LEN>() else { return Decoded::NeedMore };
    match i64::from_be_bytes(*report) {
        offset if offset < 0 => Decoded::Malformed(Malformed::Offset(offset)),
        offset => Decoded::Value((offset as u64, whole)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_is_an_offset_and_a_size() {
        let head = FrameHeader { offset: 0x0102_0304_0506_0708, size: 0x0009_0A0B };
        let golden = [1, 2, 3, 4, 5, 6, 7, 8, 0, 9, 10, 11];
        assert_eq!(encode_header(head), golden);
        assert_eq!(decode_header(&golden), Decoded::Value(head));
        assert_eq!(decode_header(&[&golden[..], b"body"].concat()), Decoded::Value(head));
        for cut in 0..HEADER_LEN {
            assert_eq!(decode_header(&golden[..cut]), Decoded::NeedMore, "cut at {cut}");
        }
    }

    #[test]
    fn heartbeat_is_a_header_with_size_0() {
        let head = FrameHeader { offset: 1 << 30, size: 0 };
        assert_eq!(encode_header(head), [0, 0, 0, 0, 0x40, 0, 0, 0, 0, 0, 0, 0]);
        assert_eq!(decode_header(&encode_header(head)), Decoded::Value(head));
    }

    #[test]
    fn out_of_range_headers_are_malformed() {
        let head = |offset: i64, size: i32| {
            let mut bytes = offset.to_be_bytes().to_vec();
            bytes.extend_from_slice(&size.to_be_bytes());
            decode_header(&bytes)
        };
        let max = MAX_BODY as i32;
        assert_eq!(head(7, max), Decoded::Value(FrameHeader { offset: 7, size: MAX_BODY }));
        for (offset, size, why) in [
            (-1, 0, Malformed::Offset(-1)),
            (i64::MIN, 1, Malformed::Offset(i64::MIN)),
            (7, -1, Malformed::Size { offset: 7, size: -1 }),
            (7, max + 1, Malformed::Size { offset: 7, size: max + 1 }),
            (7, i32::MAX, Malformed::Size { offset: 7, size: i32::MAX }),
        ] {
            assert_eq!(head(offset, size), Decoded::Malformed(why));
        }
    }

    #[test]
    fn last_complete_report_wins() {
        let mut bytes = Vec::new();
        assert_eq!(decode_last_report(&bytes), Decoded::NeedMore);
        bytes.extend_from_slice(&[0, 0, 0, 0, 0, 0, 1, 2]);
        assert_eq!(encode_report(258), bytes[..]);
        assert_eq!(decode_last_report(&bytes[..7]), Decoded::NeedMore);
        assert_eq!(decode_last_report(&bytes), Decoded::Value((258, 8)));
        bytes.extend_from_slice(&encode_report(300));
        assert_eq!(decode_last_report(&bytes[..15]), Decoded::Value((258, 8)));
        assert_eq!(decode_last_report(&bytes), Decoded::Value((300, 16)));
        bytes.extend_from_slice(&(-5i64).to_be_bytes());
        assert_eq!(decode_last_report(&bytes), Decoded::Malformed(Malformed::Offset(-5)));
    }
}
