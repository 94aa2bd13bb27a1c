//! Empty responses for the long polls that a failover interrupts. Apache's consumers pause for 3 s after an error, but
//! poll again at once after an empty response, and so reach the new master as soon as it is elected.

use std::time::Duration;

use crate::codes::{RequestCode, ResponseCode};
use crate::frame::{ExtWriter, FrameView};
use crate::header::FLAG_ACCEPTS_PARTS;
use crate::requests::{
    DecodeExt, EncodeExt, PULL_SUSPEND, PopMessage, PopMessageReply, PullMessage, PullMessageReply,
};

/// The delay of an empty response, which sets the rate at which a consumer polls.
pub const EMPTY_RESPONSE_DELAY: Duration = Duration::from_millis(100);
/// How long a connection gets empty responses while there is no master. Errors follow, so that the outage shows.
pub const MAX_HIDDEN_OUTAGE: Duration = Duration::from_secs(10);

/// A long poll of a consumer.
#[derive(Debug, Clone, Copy)]
pub enum Poll {
    Pull { offset: i64 },
    Pop { invisible_ms: i64 },
}

/// A response that leaves a consumer where it is.
#[derive(Debug, Clone, Copy)]
pub struct EmptyResponse {
    poll: Poll,
    now_ms: i64,
}

/// Returns whether a request comes from one of Gantry's own clients. These retry at once, and need to see errors.
pub fn is_from_gantry(frame: &FrameView<'_>) -> bool {
    frame.header.flag & FLAG_ACCEPTS_PARTS != 0
}

/// Returns whether a request is a pull or pop of an application's consumer, with or without a wait.
pub fn is_consumer_poll(frame: &FrameView<'_>) -> bool {
    let codes = [RequestCode::PULL_MESSAGE, RequestCode::LITE_PULL_MESSAGE, RequestCode::POP_MESSAGE];
    codes.contains(&frame.code()) && !is_from_gantry(frame)
}

impl Poll {
    /// Returns `None` for a request that must get an error instead of an empty response.
    pub fn of(frame: &FrameView<'_>) -> Option<Poll> {
        match frame.code() {
            _ if !is_consumer_poll(frame) => None,
            RequestCode::PULL_MESSAGE | RequestCode::LITE_PULL_MESSAGE => {
                let pull = PullMessage::decode(&frame.header.ext).ok()?;
                (pull.sys_flag & PULL_SUSPEND != 0).then_some(Poll::Pull { offset: pull.queue_offset })
            }
            RequestCode::POP_MESSAGE => {
                let pop = PopMessage::decode(&frame.header.ext).ok()?;
                (pop.poll_time > 0).then_some(Poll::Pop { invisible_ms: pop.invisible_time })
            }
            _ => None,
        }
    }

    /// Returns the response for the time `now_ms`.
    pub fn empty_response(self, now_ms: i64) -> EmptyResponse {
        EmptyResponse { poll: self, now_ms }
    }
}

impl EmptyResponse {
    pub const REMARK: &str = "the master is changing";

    pub fn code(&self) -> ResponseCode {
        match self.poll {
            Poll::Pull { .. } => ResponseCode::PULL_NOT_FOUND,
            Poll::Pop { .. } => ResponseCode::POLLING_TIMEOUT,
        }
    }
}

impl EncodeExt for EmptyResponse {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        match self.poll {
            Poll::Pull { offset } => PullMessageReply {
                suggest_which_broker_id: 0,
                next_begin_offset: offset,
                min_offset: 0,
                max_offset: offset,
            }
            .encode(w),
            Poll::Pop { invisible_ms } => PopMessageReply {
                pop_time: self.now_ms,
                invisible_time: invisible_ms,
                revive_qid: 0,
                rest_num: 0,
                start_offset_info: None,
                msg_offset_info: None,
                order_count_info: None,
            }
            .encode(w),
        }
    }
}
