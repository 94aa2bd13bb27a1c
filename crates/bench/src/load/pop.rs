//! The POP workload. Each window slot pops one message and then acknowledges it.

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::message::{self, Decoded};
use protocol::pop::{Handle, Source};
use protocol::requests::{AckMessage, DecodeExt, POP_FROM_FIRST, PopMessage, PopMessageReply};

use super::{Slot, Workload};
use crate::scenarios::TOPIC;

const GROUP: &str = "BenchmarkPopConsumer";

/// Pops from all queues of the benchmark topic, which must have enough messages. Headers are JSON.
pub struct Popper {
    /// The message that each slot has to acknowledge.
    popped: Vec<Option<Handle<'static>>>,
}

impl Popper {
    /// Creates the load of one connection with `window` requests in flight.
    pub fn new(window: usize) -> Self {
        Self { popped: vec![None; window] }
    }
}

impl Workload for Popper {
    fn request(&mut self, slot: Slot, out: &mut Vec<u8>) {
        let head = |code: RequestCode| CommandHead::request(Serialization::Json, code.0, slot.opaque());
        if let Some(handle) = self.popped[slot.index()] {
            let ack = AckMessage {
                consumer_group: GROUP.into(),
                topic: TOPIC.into(),
                queue_id: handle.queue_id as i32,
                extra_info: handle.to_string().into(),
                offset: handle.queue_offset as i64,
                lite_topic: None,
            };
            return frame::encode(out, &head(RequestCode::ACK_MESSAGE), &ack, &[]);
        }
        let pop = PopMessage {
            consumer_group: GROUP.into(),
            topic: TOPIC.into(),
            queue_id: -1,
            max_msg_nums: 1,
            invisible_time: 60_000,
            poll_time: 0,
            born_time: 0,
            init_mode: POP_FROM_FIRST,
            exp_type: Some("TAG".into()),
            exp: Some("*".into()),
            order: false,
            attempt_id: None,
            max_body_bytes: None,
        };
        frame::encode(out, &head(RequestCode::POP_MESSAGE), &pop, &[]);
    }

    fn on_response(&mut self, slot: Slot, response: &FrameView<'_>) -> Result<u64, String> {
        let was_ack = self.popped[slot.index()].take().is_some();
        super::check_success(response)?;
        if was_ack {
            return Ok(1);
        }
        let reply = PopMessageReply::decode(&response.header.ext).map_err(|error| error.to_string())?;
        let Decoded::Record(record) = message::decode(response.body, response.body.len()) else {
            return Err("the body of a pop response is not a record".to_owned());
        };
        self.popped[slot.index()] = Some(Handle {
            start_offset: record.queue_offset as u64,
            popped_ms: reply.pop_time,
            invisible_ms: reply.invisible_time,
            revive_queue: reply.revive_qid,
            source: Source::Topic,
            broker_name: "bench",
            queue_id: record.queue_id as u32,
            queue_offset: record.queue_offset as u64,
        });
        Ok(0)
    }
}
