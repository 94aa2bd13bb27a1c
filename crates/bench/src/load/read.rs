//! The workload of a consumer group. Each window slot reads a range of one queue once and checks that no message is
//! skipped.

use std::ops::Range;

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::requests::{DecodeExt, PULL_SUBSCRIPTION, PULL_SUSPEND, PullMessage, PullMessageReply};

use super::pull::{BATCH, count_records, pull_header};
use super::{Slot, Workload};
use crate::scenarios::TOPIC;

/// Long polling timeout of a pull at the end of a queue.
const SUSPEND_TIMEOUT_MS: i64 = 15_000;

/// Reads ranges of offsets, and waits for those that are not written yet.
pub struct GroupConsumer {
    group: String,
    left: Vec<Range<i64>>,
}

impl GroupConsumer {
    /// Creates the workload of consumer group number `group`. The window must have one slot per range.
    pub fn new(group: usize, ranges: &[Range<i64>]) -> Self {
        Self { group: format!("BenchmarkConsumer{group}"), left: ranges.to_vec() }
    }
}

impl Workload for GroupConsumer {
    fn request(&mut self, slot: Slot, out: &mut Vec<u8>) {
        let left = &self.left[slot.index()];
        let pull = PullMessage {
            consumer_group: self.group.as_str().into(),
            max_msg_nums: (left.end - left.start).clamp(1, BATCH.into()) as i32,
            sys_flag: PULL_SUBSCRIPTION | PULL_SUSPEND,
            suspend_timeout_millis: SUSPEND_TIMEOUT_MS,
            ..pull_header(TOPIC, slot.index(), left.start)
        };
        let head = CommandHead::request(Serialization::Binary, RequestCode::PULL_MESSAGE.0, slot.opaque());
        frame::encode(out, &head, &pull, &[]);
    }

    fn on_response(&mut self, slot: Slot, response: &FrameView<'_>) -> Result<u64, String> {
        // Taking the range leaves it empty, so the queue is abandoned after an error.
        let Range { start, end } = std::mem::take(&mut self.left[slot.index()]);
        super::check_success(response)?;
        let next = PullMessageReply::decode(&response.header.ext)
            .map_err(|error| error.to_string())?
            .next_begin_offset;
        let count = count_records(response.body).ok_or("the body does not end with a record")?;
        if next != start + count as i64 {
            return Err(format!("{count} messages for the offsets from {start} to {next}"));
        }
        self.left[slot.index()] = next..end;
        Ok(count)
    }

    fn is_done(&self, slot: Slot) -> bool {
        self.left[slot.index()].is_empty()
    }
}
