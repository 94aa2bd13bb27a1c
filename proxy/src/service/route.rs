//! The QueryRoute and QueryAssignment RPCs. Every queue is reported at the endpoints that the client sent, so the proxy
//! needs no advertised address. Groups without a master stay listed, or a consumer would drop its cached messages from
//! them.

use access::{Actions, Requirement};
use prost::Message;
use protocol::bodies::route::QueueData;
use protocol::bodies::topic_config::perm;

use crate::call::Call;
use crate::cluster::metadata::{Topic, is_readable};
use crate::error::{Result, require};
use crate::message::accepted_type;
use crate::names;
use crate::v2::MessageType::{Delay, Fifo, Normal, Transaction};
use crate::v2::{
    Assignment, Broker, Endpoints, MessageQueue, Permission, QueryAssignmentRequest, QueryAssignmentResponse,
    QueryRouteRequest, QueryRouteResponse, Resource,
};

/// Maximum encoded size of the topic and endpoints, which are repeated for each queue.
const MAX_ECHOED: usize = 4096;

pub async fn route(call: &Call, request: QueryRouteRequest) -> Result<QueryRouteResponse> {
    let name = names::topic(&request.topic)?;
    call.authorize(Requirement::topic(name, Actions::PUB | Actions::SUB))?;
    let topic = call.cluster().topic(name).await?;
    let queue = queues(&topic, &request.topic, &request.endpoints)?;
    let mut message_queues = Vec::new();
    for broker in &topic.advertised() {
        message_queues
            .extend((0..broker.read_queue_nums.max(broker.write_queue_nums)).map(|id| queue(broker, id)));
    }
    Ok(QueryRouteResponse { status: None, message_queues })
}

pub async fn assignment(call: &Call, request: QueryAssignmentRequest) -> Result<QueryAssignmentResponse> {
    let (name, group) = (names::topic(&request.topic)?, names::group(&request.group)?);
    call.authorize_consume(name, group)?;
    let topic = call.cluster().topic(name).await?;
    let group = call.cluster().group(group, Some(&topic)).await?;
    let queue = queues(&topic, &request.topic, &request.endpoints)?;
    let mut assignments = Vec::new();
    for broker in topic.brokers.iter().filter(|broker| is_readable(broker)) {
        let ids = if group.consume_message_orderly && group.lite_parent().is_none() {
            0..broker.read_queue_nums
        } else {
            -1..0
        };
        // The permission is constant, because a client would treat a queue that becomes read-only as a different queue.
        let assigned = |id| MessageQueue { permission: Permission::ReadWrite.into(), ..queue(broker, id) };
        assignments.extend(ids.map(|id| Assignment { message_queue: Some(assigned(id)) }));
    }
    require!(!assignments.is_empty(), Forbidden, "topic {name} has no readable queue");
    Ok(QueryAssignmentResponse { status: None, assignments })
}

fn queues(
    topic: &Topic,
    name: &Option<Resource>,
    endpoints: &Option<Endpoints>,
) -> Result<impl Fn(&QueueData, i32) -> MessageQueue> {
    let echoed =
        name.as_ref().map_or(0, Message::encoded_len) + endpoints.as_ref().map_or(0, Message::encoded_len);
    require!(
        echoed <= MAX_ECHOED,
        IllegalAccessPoint,
        "topic and endpoints have {echoed} bytes, the limit is {MAX_ECHOED}"
    );
    let types = accepted_type(topic).map_or(vec![Normal, Fifo, Delay, Transaction], |kind| vec![kind]);
    Ok(move |broker: &QueueData, id| {
        let reads = perm::is_readable(broker.perm) && id < broker.read_queue_nums;
        let permission = match (reads, perm::is_writeable(broker.perm) && id < broker.write_queue_nums) {
            (true, true) => Permission::ReadWrite,
            (true, false) => Permission::Read,
            (false, true) => Permission::Write,
            (false, false) => Permission::None,
        };
        MessageQueue {
            topic: name.clone(),
            id,
            permission: permission.into(),
            broker: Some(Broker { name: broker.broker_name.clone(), id: 0, endpoints: endpoints.clone() }),
            accept_message_types: types.iter().map(|kind| *kind as i32).collect(),
        }
    })
}
