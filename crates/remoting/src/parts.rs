//! Handles responses that are larger than a frame. A client that sets [`FLAG_ACCEPTS_PARTS`] receives them as
//! consecutive frames; other clients get an error that states the size. This is transparent to handlers.
//!
//! | Frame | Header | Body |
//! |---|---|---|
//! | all but the last | the opaque id and [`FLAG_PART`] | the next [`PART_SIZE`] bytes |
//! | the last | the response's own header | the rest |
//!
//! [`FLAG_ACCEPTS_PARTS`]: protocol::header::FLAG_ACCEPTS_PARTS

use std::sync::Arc;

use protocol::codes::ResponseCode;
use protocol::frame::{self, CommandHead, MAX_FRAME};
use protocol::header::{self, FLAG_PART, FLAG_RESPONSE, Header, Serialization};
use protocol::requests::NoFields;

use crate::mailbox::Mailbox;
use crate::memory::{Pool, Reservation};

/// Maximum size of a response in parts, and of all that a server with ample memory is sending. They do not
/// count against `maxBufferedBytes`, so that a joining slave and clients do not compete for one budget.
pub const MAX_SPLIT_BYTES: usize = 512 << 20;
/// Body size of one part.
const PART_SIZE: usize = 4 << 20;

/// Returns whether the encoded frames are long enough that one of them may be oversized.
#[inline]
pub(crate) fn may_be_oversized(frames: &[u8]) -> bool {
    frames.len() > MAX_FRAME + 4
}

/// A reservation from [`MAX_SPLIT_BYTES`], released on drop.
pub(crate) struct Budget {
    mailbox: Arc<Mailbox>,
    reserved: Vec<Reservation>,
    pub bytes: usize,
}

impl Budget {
    pub fn new(mailbox: Arc<Mailbox>) -> Budget {
        Budget { mailbox, reserved: Vec::new(), bytes: 0 }
    }

    fn take(&mut self, bytes: usize) -> bool {
        let Some(reserved) = self.mailbox.reserve(Pool::Parts, bytes, 0) else { return false };
        self.reserved.push(reserved);
        self.bytes += bytes;
        true
    }
}

/// Rewrites encoded frames so that none is oversized; `budget` is `None` for a peer that accepts no parts. An oversized
/// request is dropped. Returns the size of the last frame that is not delivered.
#[cold]
pub(crate) fn fit(out: &mut Vec<u8>, mut budget: Option<&mut Budget>) -> Option<usize> {
    let frames = std::mem::replace(out, Vec::with_capacity(out.len() + (out.len() >> 10)));
    let (mut rest, mut undelivered) = (&frames[..], None);
    while let Some(length) = rest.first_chunk().map(|length| u32::from_be_bytes(*length) as usize) {
        let Some((frame, next)) = rest.split_at_checked(4 + length) else { break };
        rest = next;
        if length <= MAX_FRAME {
            out.extend_from_slice(frame);
            continue;
        }
        let Some((header, head, body)) = parse_frame(frame).filter(|(header, ..)| header.is_response())
        else {
            undelivered = Some(length);
            continue;
        };
        let (code, why) = match budget.as_mut().map(|budget| budget.take(length)) {
            Some(true) => {
                split(out, &header, head, body);
                continue;
            }
            Some(false) if length <= MAX_SPLIT_BYTES => (
                ResponseCode::SYSTEM_BUSY,
                "and the memory for large responses is in use; retry later".to_owned(),
            ),
            Some(false) => (
                ResponseCode::SYSTEM_ERROR,
                format!("more than the limit of {MAX_SPLIT_BYTES}; request less"),
            ),
            None => (
                ResponseCode::SYSTEM_ERROR,
                format!("more than the {MAX_FRAME} of a frame; request less, or use the gantry command"),
            ),
        };
        let remark = format!("the response has {length} bytes, {why}");
        frame::encode(out, &CommandHead::response(&header, code.0, Some(&remark)), &NoFields, &[]);
        undelivered = Some(length);
    }
    undelivered
}

/// Splits an encoded frame into its decoded header, the raw bytes before the body, and the body.
fn parse_frame(frame: &[u8]) -> Option<(Header<'_>, &[u8], &[u8])> {
    let &[_, _, _, _, encoding, high, middle, low] = frame.first_chunk()?;
    let serialization = if encoding == 0 { Serialization::Json } else { Serialization::Binary };
    let (head, body) = frame.split_at_checked(8 + u32::from_be_bytes([0, high, middle, low]) as usize)?;
    let header = header::decode(serialization, &head[8..]).ok()?;
    (head.len() + PART_SIZE <= MAX_FRAME).then_some((header, head, body))
}

fn split(out: &mut Vec<u8>, header: &Header<'_>, head: &[u8], body: &[u8]) {
    let part = CommandHead { flag: FLAG_RESPONSE | FLAG_PART, ..CommandHead::response(header, 0, None) };
    let mut parts = body.chunks_exact(PART_SIZE);
    parts.by_ref().for_each(|bytes| frame::encode(out, &part, &NoFields, bytes));
    let start = out.len();
    out.extend_from_slice(head);
    out.extend_from_slice(parts.remainder());
    frame::end(out, start);
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering::Relaxed;

    use protocol::frame::Decoded;
    use protocol::requests::Fields;

    use super::*;
    use crate::{Caller, Limits, Stats};

    /// Fits a small response, an oversized frame and another small response; returns opaque id, code and body size of each frame.
    fn fitted(flag: i32, budget: Option<&mut Budget>) -> Vec<(i32, i32, usize)> {
        let mut out = Vec::new();
        for (opaque, flag, size) in [(1, FLAG_RESPONSE, 5), (2, flag, MAX_FRAME + 1), (3, FLAG_RESPONSE, 6)] {
            let head = CommandHead { flag, ..CommandHead::request(Serialization::Json, 7, opaque) };
            frame::encode(&mut out, &head, &Fields(&[("a", "b")]), &vec![0; size]);
        }
        fit(&mut out, budget);
        let (mut rest, mut found) = (&out[..], Vec::new());
        while let Decoded::Frame(frame, used) = frame::decode(rest) {
            found.push((frame.header.opaque, frame.header.code, frame.body.len()));
            rest = &rest[used..];
        }
        assert!(rest.is_empty());
        found
    }

    #[test]
    fn oversized_frame_is_split_rejected_or_dropped_without_affecting_others() {
        let (before, after, part) = ((1, 7, 5), (3, 7, 6), (2, 0, PART_SIZE));
        let stats = Arc::<Stats>::default();
        let mut budget = Budget::new(Mailbox::new(
            stats.clone(),
            &Limits::default(),
            Caller::Address([127, 0, 0, 1].into()),
        ));
        assert_eq!(
            fitted(FLAG_RESPONSE, Some(&mut budget)),
            [before, part, part, part, part, (2, 7, 1), after]
        );
        assert_eq!(fitted(FLAG_RESPONSE, None), [before, (2, ResponseCode::SYSTEM_ERROR.0, 0), after]);
        assert_eq!(fitted(0, Some(&mut budget)), [before, after]);
        assert!(budget.take(MAX_SPLIT_BYTES - budget.bytes));
        assert_eq!(
            fitted(FLAG_RESPONSE, Some(&mut budget)),
            [before, (2, ResponseCode::SYSTEM_BUSY.0, 0), after]
        );
        drop(budget);
        assert_eq!(stats.split_bytes.load(Relaxed), 0);
    }

    #[test]
    fn one_response_may_exceed_a_small_budget() {
        let limits = Limits { max_split_bytes: MAX_FRAME, ..Limits::default() };
        let mut budget = Budget::new(Mailbox::new(Arc::default(), &limits, Caller::Member));
        assert_eq!([budget.take(3 * MAX_FRAME), budget.take(MAX_FRAME)], [true, false]);
    }

    #[test]
    fn unread_parts_of_a_user_make_room_for_a_member() {
        let stats = Arc::<Stats>::default();
        let [mut user, mut member] = [Caller::User("a".into()), Caller::Member]
            .map(|caller| Budget::new(Mailbox::new(stats.clone(), &Limits::default(), caller)));
        assert!(user.take(MAX_SPLIT_BYTES));
        assert!(!member.take(MAX_SPLIT_BYTES + 1) && !user.mailbox.is_evicted());
        assert!(member.take(MAX_FRAME) && user.mailbox.is_evicted());
        drop(user);
        assert_eq!(stats.split_bytes.load(Relaxed), MAX_FRAME);
    }
}
