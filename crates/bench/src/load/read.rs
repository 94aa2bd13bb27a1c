//! The workload of a consumer group. Each window slot reads a range of one queue once and checks that no message is
//! skipped.

use std::ops::Range;

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::requests::{DecodeExt, PULL_SUBSCRIPTION, PULL_SUSPEND, PullMessage, PullMessageReply};

use super::pull::{BATCH, count_records, pull_header};
use super::{Call, Workload};
use crate::scenarios::TOPIC;

/// Long polling timeout of a pull at the end of a queue.
const HOLD_MS: i64 = 15_000;

/// Reads ranges of offsets, and waits for those that are not written yet.
pub struct Reader {
    group: String,
    left: Vec<Range<i64>>,
}

impl Reader {
    /// Creates the workload of consumer group number `group`. The window must have one slot per range.
    pub fn new(group: usize, ranges: &[Range<i64>]) -> Self {
        Self { group: format!("BenchmarkConsumer{group}"), left: ranges.to_vec() }
    }
}

impl Workload for Reader {
    fn request(&mut self, call: Call, out: &mut Vec<u8>) {
        let left = &self.left[call.place()];
        let pull = PullMessage {
            consumer_group: self.group.as_str().into(),
            max_msg_nums: (left.end - left.start).clamp(1, BATCH.into()) as i32,
            sys_flag: PULL_SUBSCRIPTION | PULL_SUSPEND,
            suspend_timeout_millis: HOLD_MS,
            ..pull_header(TOPIC, call.place(), left.start)
        };
        let head = CommandHead::request(Serialization::Binary, RequestCode::PULL_MESSAGE.0, call.opaque());
        frame::encode(out, &head, &pull, &[]);
    }

    fn answer(&mut self, call: Call, answer: &FrameView<'_>) -> Result<u64, String> {
        // Taking the range leaves it empty, so the queue is abandoned after an error.
        let Range { start, end } = std::mem::take(&mut self.left[call.place()]);
        super::success(answer)?;
        let next = PullMessageReply::decode(&answer.header.ext)
            .map_err(|error| error.to_string())?
            .next_begin_offset;
        let count = count_records(answer.body).ok_or("the body does not end with a record")?;
        if next != start + count as i64 {
            return Err(format!("{count} messages for the offsets from {start} to {next}"));
        }
        self.left[call.place()] = next..end;
        Ok(count)
    }

    fn is_done(&self, call: Call) -> bool {
        self.left[call.place()].is_empty()
    }
}
