//! START_POP_GROUP (19042): lets a proxy start a new group at the same moment on all masters of a topic. If each master
//! chose when its first pop arrived, it would skip the messages sent since the group's first receive.

use protocol::bodies::subscriptions::StartTime;
use protocol::names::MAX_GROUP;
use protocol::requests::{StartPopGroup, StartPopGroupReply};

use super::PopContext;
use crate::base::error::ResponseError;
use crate::messaging::pop_state::subscription::Start;
use crate::messaging::reads::checks::{find_consumer_group, find_topic};

/// Starts the group if it is new to the topic and the request has a time. Returns how long ago the group started.
pub fn start(
    context: &PopContext,
    r: &StartPopGroup<'_>,
    now_ms: i64,
) -> Result<StartPopGroupReply, ResponseError> {
    let pop_state = context.pop.state(context)?;
    let topic = find_topic(context, &r.topic)?;
    if r.consumer_group.len() > MAX_GROUP {
        return Err(ResponseError::no_group(format!("the group name is longer than {MAX_GROUP} bytes")));
    }

    let subscription = pop_state.get_or_create(&r.topic, &r.consumer_group);
    if let Some(start_ms) = r.start_time {
        find_consumer_group(context, &r.consumer_group, &r.topic)?;
        // A group is deleted on one master after another. Its running consumers must not bring back the old start from
        // the remaining masters, which would deliver all messages again.
        let deleted_ms = context.offsets.subscriptions.deleted_ms(&r.consumer_group);
        let start = Start::Since(StartTime::at(start_ms.max(deleted_ms.unwrap_or(0))));
        if let Some(started) = subscription.fill(context, topic.read_queue_nums as u32, start)? {
            pop_state.on_started(context, &subscription, started);
        }
    }

    Ok(StartPopGroupReply { broker_time: now_ms, age: subscription.age_ms(context, now_ms) })
}
