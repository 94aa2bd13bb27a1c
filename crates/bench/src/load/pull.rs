//! The pull workload. Each window slot repeatedly reads one queue from start to end.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::requests::{DecodeExt, PullMessage, PullMessageReply};

use super::{Slot, Workload};

/// Messages per pull, which is the most that a Java broker returns.
pub const BATCH: i32 = 32;

/// Pulls batches of messages.
pub struct Puller {
    topic: String,
    header: Serialization,
    next_offsets: Vec<i64>,
}

impl Puller {
    /// Creates the load of one connection with `window` requests in flight, one per queue.
    pub fn new(topic: &str, header: Serialization, window: usize) -> Self {
        Self { topic: topic.to_owned(), header, next_offsets: vec![0; window] }
    }
}

impl Workload for Puller {
    fn request(&mut self, slot: Slot, out: &mut Vec<u8>) {
        let head = CommandHead::request(self.header, RequestCode::PULL_MESSAGE.0, slot.opaque());
        frame::encode(
            out,
            &head,
            &pull_header(&self.topic, slot.index(), self.next_offsets[slot.index()]),
            &[],
        );
    }

    fn on_response(&mut self, slot: Slot, response: &FrameView<'_>) -> Result<u64, String> {
        let next = &mut self.next_offsets[slot.index()];
        match ResponseCode(response.header.code) {
            ResponseCode::SUCCESS => {}
            // End of the queue, or retention has deleted this offset: restart from the beginning.
            ResponseCode::PULL_NOT_FOUND | ResponseCode::PULL_OFFSET_MOVED if *next > 0 => {
                *next = 0;
                return Ok(0);
            }
            code => return Err(format!("{code}: {}", response.header.remark.as_deref().unwrap_or_default())),
        }
        let reply = PullMessageReply::decode(&response.header.ext).map_err(|error| error.to_string())?;
        let count = count_records(response.body).ok_or("the body does not end with a record")?;
        *next = if reply.next_begin_offset >= reply.max_offset { 0 } else { reply.next_begin_offset };
        Ok(count)
    }
}

/// Returns the fields of a pull that neither commits nor waits.
pub fn pull_header(topic: &str, queue: usize, offset: i64) -> PullMessage<'_> {
    PullMessage::new("BenchmarkConsumer", topic, queue as i32, offset, BATCH)
}

pub(super) fn count_records(mut body: &[u8]) -> Option<u64> {
    let mut count = 0;
    while let Some((size, _)) = body.split_first_chunk::<4>() {
        let size = usize::try_from(u32::from_be_bytes(*size)).ok().filter(|size| *size >= 4)?;
        body = body.get(size..)?;
        count += 1;
    }
    body.is_empty().then_some(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_counted_by_their_sizes() {
        let mut body = vec![0, 0, 0, 6, 1, 1, 0, 0, 0, 4];
        assert_eq!(count_records(&body), Some(2));
        assert_eq!(count_records(&[]), Some(0));
        body.push(9);
        assert_eq!(count_records(&body), None);
        assert_eq!(count_records(&[0, 0, 0, 0]), None);
    }
}
