//! Write buffer of the master for one slave: log frames, and heartbeats while a frame is throttled. Does no I/O.

use std::time::Instant;

use crate::wire::{self, CONFIRMED_LEN, FrameHeader, HEADER_LEN};

/// Holds at most one frame and, ahead of it, at most one heartbeat.
#[derive(Default)]
pub(crate) struct Outgoing {
    heartbeat: Vec<u8>,
    frame: Vec<u8>,
    /// Bytes already written of the heartbeat or, if there is none, of the frame.
    written: usize,
    /// The frame is throttled until this time. Heartbeats may still be sent.
    pub throttled_until: Option<Instant>,
    /// Confirm offset for the next frame header. `Some` only in controller mode.
    pub confirmed: Option<u64>,
}

impl Outgoing {
    pub fn is_empty(&self) -> bool {
        self.heartbeat.is_empty() && self.frame.is_empty()
    }

    /// Returns whether there is nothing to write right now. A throttled frame may still be buffered.
    pub fn is_idle(&self) -> bool {
        self.unwritten().is_empty()
    }

    /// Builds a frame from the bytes that `read` appends to the buffer. Leaves no frame on error.
    pub fn fill<E>(
        &mut self,
        offset: u64,
        read: impl FnOnce(&mut Vec<u8>) -> Result<store::LogRead, E>,
    ) -> Result<store::LogRead, E> {
        assert!(self.is_empty(), "the frame at {offset} replaces bytes that were not sent");

        self.frame.resize(HEADER_LEN, 0);
        self.frame.extend(self.confirmed.iter().flat_map(|at| at.to_be_bytes()));
        let result = read(&mut self.frame);
        match &result {
            Ok(read) => {
                let head = wire::encode_header(FrameHeader { offset, size: read.bytes });
                self.frame[..HEADER_LEN].copy_from_slice(&head);
            }
            Err(_) => self.frame.clear(),
        }
        result
    }

    /// Queues a heartbeat ahead of the buffered frame, which must not be partly written. `next` is the end of that
    /// frame, or of the previous one if none is buffered.
    pub fn queue_heartbeat(&mut self, next: u64) {
        assert!(self.is_idle(), "the heartbeat at {next} interrupts bytes that are being sent");

        let body =
            self.frame.len().saturating_sub(HEADER_LEN + self.confirmed.map_or(0, |_| CONFIRMED_LEN)) as u64;
        self.heartbeat.extend_from_slice(&wire::encode_header(FrameHeader { offset: next - body, size: 0 }));
        self.heartbeat.extend(self.confirmed.iter().flat_map(|at| at.to_be_bytes()));
    }

    pub fn unwritten(&self) -> &[u8] {
        if !self.heartbeat.is_empty() {
            &self.heartbeat[self.written..]
        } else if self.throttled_until.is_none() {
            &self.frame[self.written..]
        } else {
            &[]
        }
    }

    pub fn on_written(&mut self, n: usize) {
        self.written += n;
        let first = if self.heartbeat.is_empty() { &mut self.frame } else { &mut self.heartbeat };
        if self.written == first.len() {
            first.clear();
            self.written = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(out: &mut Outgoing) {
        out.fill(7, |_| Ok::<_, ()>(store::LogRead { bytes: 0, from_memory: true })).unwrap();
    }

    #[test]
    #[should_panic(expected = "the frame at 7 replaces bytes")]
    fn replacing_an_unsent_frame_panics() {
        let mut out = Outgoing::default();
        fill(&mut out);
        fill(&mut out);
    }

    #[test]
    #[should_panic(expected = "the heartbeat at 7 interrupts bytes")]
    fn heartbeat_inside_a_frame_panics() {
        let mut out = Outgoing::default();
        fill(&mut out);
        out.on_written(1);
        out.queue_heartbeat(7);
    }
}
