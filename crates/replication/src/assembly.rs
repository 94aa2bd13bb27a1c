//! Reassembles whole records from the master's frames, which may be split at any byte. Does no I/O.

use std::ops::Range;

use store::{AppendLogError, InvalidRecord, whole_records};

use crate::slave::FollowError;
use crate::wire::{self, CONFIRMED_LEN, Decoded, FrameHeader, HEADER_LEN};

/// Maximum size of a read: a frame of the default `haTransferBatchSize`, with its header.
const READ_BYTES: usize = 256 * 1024 + HEADER_LEN + CONFIRMED_LEN;

/// The only buffer between the socket and the log. Holds at most one record plus one read.
#[derive(Default)]
pub(crate) struct Assembler {
    /// Partially received frame header.
    head: Vec<u8>,
    /// Bytes of the current frame's body that have not arrived yet.
    body_left: usize,
    /// Physical offset of the next byte to arrive.
    next: u64,
    /// Whether the first frame may start at any offset.
    accepts_any_offset: bool,
    buffer: Vec<u8>,
    /// The part of `buffer` with log bytes that are not appended yet. They end at `next`.
    pending: Range<usize>,
    /// Length that `pending` must reach to hold a whole record.
    min_len: usize,
    max_record: usize,
    master_end: u64,
    /// Confirm offset from the latest frame header. `Some` only in controller mode.
    pub confirmed: Option<u64>,
}

impl Assembler {
    /// Creates an assembler for a log that continues at `next`. Set `accepts_any_offset` if the log is empty and has
    /// requested the master's entire log.
    pub fn new(next: u64, accepts_any_offset: bool, max_record: usize) -> Assembler {
        Assembler { next, accepts_any_offset, max_record, ..Assembler::default() }
    }

    /// Returns the buffer for the next read from the socket.
    pub fn space(&mut self) -> &mut [u8] {
        self.move_pending(0);

        let end = self.pending.end + READ_BYTES;
        if self.buffer.len() < end {
            self.buffer.resize(end, 0);
        }
        &mut self.buffer[self.pending.end..end]
    }

    /// Consumes the `len` bytes that were read into [`Assembler::space`].
    ///
    /// # Errors
    /// `Malformed` or `Misplaced`. The caller must close the connection.
    pub fn on_read(&mut self, len: usize) -> Result<(), FollowError> {
        let head_len = HEADER_LEN + self.confirmed.map_or(0, |_| CONFIRMED_LEN);
        let mut at = self.pending.end;
        let end = at + len;

        while at < end {
            let is_head = self.body_left == 0;
            let wanted = if is_head { head_len - self.head.len() } else { self.body_left };
            let part = at..end.min(at + wanted);
            at = part.end;

            if is_head {
                self.head.extend_from_slice(&self.buffer[part]);
                match wire::decode_header(&self.head) {
                    Decoded::Value(head) if self.head.len() == head_len => self.on_head(head)?,
                    Decoded::Value(_) | Decoded::NeedMore => {}
                    Decoded::Malformed(why) => return Err(why.into()),
                }
            } else {
                self.on_body(part);
            }
        }
        Ok(())
    }

    /// Joins a part of a body to the pending bytes. If headers lie between them, the shorter side moves, which costs
    /// less than a second write to the log.
    fn on_body(&mut self, part: Range<usize>) {
        let len = part.len();
        if self.pending.len() <= len {
            self.move_pending(part.start - self.pending.len());
        } else if self.pending.end < part.start {
            self.buffer.copy_within(part, self.pending.end);
        }

        self.pending.end += len;
        self.body_left -= len;
        self.next += len as u64;
    }

    fn move_pending(&mut self, start: usize) {
        if start != self.pending.start {
            self.buffer.copy_within(self.pending.clone(), start);
            self.pending = start..start + self.pending.len();
        }
    }

    fn on_head(&mut self, head: FrameHeader) -> Result<(), FollowError> {
        self.confirmed = self.head[HEADER_LEN..].first_chunk().map(|at| u64::from_be_bytes(*at));
        self.head.clear();

        if self.accepts_any_offset && head.size > 0 {
            self.accepts_any_offset = false;
            self.next = head.offset;
        }
        if head.offset != self.next && !self.accepts_any_offset {
            return Err(FollowError::Misplaced { frame: head.offset, size: head.size, end: self.next });
        }

        self.master_end = self.master_end.max(head.offset + head.size as u64);
        self.body_left = head.size;
        Ok(())
    }

    /// Returns the physical offset and the bytes of the buffered whole records and end-of-segment blanks, if there are
    /// any.
    ///
    /// # Errors
    /// `Append` if the bytes are not a record, or the record is too large.
    pub fn peek_records(&mut self) -> Result<Option<(u64, &[u8])>, FollowError> {
        let bytes = &self.buffer[self.pending.clone()];
        if bytes.len() < self.min_len.max(1) {
            return Ok(None);
        }

        let at = self.next - bytes.len() as u64;
        let whole = whole_records(bytes, self.max_record).map_err(|InvalidRecord { at: inside, why }| {
            AppendLogError::Malformed { at: at + inside as u64, why }
        })?;
        self.min_len = whole.next.unwrap_or(0);
        Ok((whole.len > 0).then(|| (at, &bytes[..whole.len])))
    }

    /// Discards the buffered bytes before the physical offset `end`.
    pub fn on_appended(&mut self, end: u64) {
        let left = (self.next - end) as usize;
        self.pending.start = self.pending.end - left;
    }

    /// Returns the highest end of the master's log seen in a frame; 0 before the first frame.
    pub fn master_end(&self) -> u64 {
        self.master_end
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::message::{MAGIC_BLANK, NewRecord, assign};

    const MAX: usize = 4096;

    /// Encodes a log that starts at `base`, with one record per body size.
    fn log(base: u64, sizes: &[usize]) -> Vec<u8> {
        let mut log = Vec::new();
        for size in sizes {
            let at = log.len();
            let body = vec![7; *size];
            let record = NewRecord::of("T", 0, &body);
            record.encode(&mut log);
            assign(&mut log[at..], 0, (base + at as u64) as i64, 1);
        }
        log
    }

    fn frame(offset: u64, body: &[u8]) -> Vec<u8> {
        let mut frame = wire::encode_header(FrameHeader { offset, size: body.len() }).to_vec();
        frame.extend_from_slice(body);
        frame
    }

    impl Assembler {
        fn receive(&mut self, read: &[u8]) -> Result<(), FollowError> {
            self.space()[..read.len()].copy_from_slice(read);
            self.on_read(read.len())
        }
    }

    /// Feeds `stream` in chunks of `piece` bytes. Returns the assembled log and the peak buffer size.
    fn feed(assembler: &mut Assembler, stream: &[u8], piece: usize) -> Result<(Vec<u8>, usize), FollowError> {
        let (mut log, mut held) = (Vec::new(), 0);
        for read in stream.chunks(piece) {
            assembler.receive(read)?;
            held = held.max(assembler.pending.len());
            if let Some((at, bytes)) = assembler.peek_records()? {
                log.extend_from_slice(bytes);
                let end = at + bytes.len() as u64;
                assembler.on_appended(end);
            }
        }
        Ok((log, held))
    }

    #[test]
    fn records_are_reassembled_for_any_frame_and_read_size() {
        let log = log(1000, &[0, 1, 500, 20, 3000, 7]);
        for frame_size in [1, 13, 91, 600, 5000] {
            let mut stream = Vec::new();
            for (i, body) in log.chunks(frame_size).enumerate() {
                let at = 1000 + (i * frame_size) as u64;
                if i % 3 == 0 {
                    stream.extend(frame(at, &[]));
                }
                stream.extend(frame(at, body));
            }
            for piece in [1, 7, 12, 100, 100_000] {
                let mut assembler = Assembler::new(1000, false, MAX);
                let (got, held) = feed(&mut assembler, &stream, piece).unwrap();
                assert_eq!(got, log, "frames of {frame_size}, reads of {piece}");
                assert!(held <= 3091 + 2 + piece, "one record and one read, not {held} bytes");
                assert_eq!(assembler.master_end(), 1000 + log.len() as u64);
                assert_eq!(assembler.pending.len(), 0);
            }
        }
    }

    #[test]
    fn frame_is_appended_from_where_it_was_read() {
        let log = log(0, &[10, 2000, 2000]);
        for received_before in [0, 50] {
            let (first, second) = log.split_at(received_before);
            let mut assembler = Assembler::new(0, false, MAX);
            assembler.receive(&frame(0, first)).unwrap();

            let body = assembler.space()[HEADER_LEN..].as_ptr();
            assembler.receive(&frame(first.len() as u64, second)).unwrap();

            let (_, records) = assembler.peek_records().unwrap().unwrap();
            assert_eq!((records, records[first.len()..].as_ptr()), (&log[..], body));
        }
    }

    #[test]
    fn buffer_holds_one_large_record_and_one_read() {
        const LARGE: usize = 3 * READ_BYTES;

        let log = log(0, &[LARGE, 5, LARGE, LARGE]);
        let frames = (0..).step_by(100_000).zip(log.chunks(100_000)).map(|(at, body)| frame(at, body));
        let mut assembler = Assembler::new(0, false, 2 * LARGE);

        let (got, _) = feed(&mut assembler, &Vec::from_iter(frames).concat(), READ_BYTES).unwrap();
        assert!(got == log);
        assert!(assembler.buffer.len() < LARGE + 100 + READ_BYTES);
    }

    #[test]
    fn incomplete_record_is_buffered() {
        let log = log(0, &[10, 20]);
        let mut assembler = Assembler::new(0, false, MAX);
        let (got, _) = feed(&mut assembler, &frame(0, &log[..log.len() - 1]), 1000).unwrap();
        assert_eq!(got, log[..102]);
        assert_eq!(assembler.min_len, log.len() - 102);
        let (got, _) =
            feed(&mut assembler, &frame(log.len() as u64 - 1, &log[log.len() - 1..]), 1000).unwrap();
        assert_eq!(got, log[102..]);
    }

    #[test]
    fn empty_log_starts_at_the_first_data_frame() {
        let log = log(5000, &[10]);
        let mut assembler = Assembler::new(0, true, MAX);
        feed(&mut assembler, &frame(5000, &[]), 1000).unwrap();
        assert_eq!((assembler.master_end(), assembler.next), (5000, 0), "a heartbeat does not set the start");
        assembler.receive(&frame(5000, &log)).unwrap();
        assert_eq!(assembler.peek_records().unwrap(), Some((5000, &log[..])));
        assembler.on_appended(5000 + log.len() as u64);
        let error = assembler.receive(&frame(5000, &log)).unwrap_err();
        assert!(matches!(error, FollowError::Misplaced { frame: 5000, .. }), "{error}");
    }

    #[test]
    fn frame_at_unexpected_offset_is_rejected() {
        let log = log(1000, &[10, 20]);
        for (offset, size) in [(999, 0), (1001, 0), (0, 5), (1001, 5), (2000, 50)] {
            let mut assembler = Assembler::new(1000, false, MAX);
            match assembler.receive(&frame(offset, &log[..size])).unwrap_err() {
                FollowError::Misplaced { frame, size: s, end: 1000 } => {
                    assert_eq!((frame, s), (offset, size))
                }
                other => panic!("{other}"),
            }
        }
        // After an incomplete record, the next frame must carry its remainder.
        let mut assembler = Assembler::new(1000, false, MAX);
        assembler.receive(&frame(1000, &log[..50])).unwrap();
        let error = assembler.receive(&frame(1000, &log)).unwrap_err();
        assert!(matches!(error, FollowError::Misplaced { frame: 1000, end: 1050, .. }), "{error}");
    }

    #[test]
    fn invalid_record_is_rejected_before_it_is_complete() {
        let mut huge = (MAX as u32 + 9).to_be_bytes().to_vec();
        huge.extend_from_slice(&MAGIC_BLANK.to_be_bytes());
        for bad in [&b"GET / HTTP/1.1"[..], &[0; 30], &huge] {
            let mut bytes = log(1000, &[10]);
            let at = 1000 + bytes.len() as u64;
            bytes.extend_from_slice(bad);
            let error = feed(&mut Assembler::new(1000, false, MAX), &frame(1000, &bytes), 1000).unwrap_err();
            match error {
                FollowError::Append(AppendLogError::Malformed { at: place, .. }) => assert_eq!(place, at),
                other => panic!("{other}"),
            }
        }
        let error = Assembler::new(0, false, MAX).receive(b"HTTP/1.1 400 Bad Request\r\n").unwrap_err();
        assert!(matches!(error, FollowError::Malformed(_)), "{error}");
    }
}
