//! Requests about the fixed queue lists of ordered topics.

use protocol::bodies::queue_layout::{OrderedTopics, PauseQueues, ServedLayouts, SetQueueLayout, TopicNames};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::NoFields;
use remoting::Client;

use crate::broker::TIMEOUT;
use crate::error::{Call, RequestError, none_on};

/// Returns a master's ordered and placed topics, and those in `also`.
pub async fn ordered_topics(master: &Client, also: &TopicNames) -> Result<OrderedTopics, RequestError> {
    query(master, RequestCode::GET_ORDERED_TOPICS, also).await
}

/// Returns which queue lists a name server has in its routes. `None` from Apache's name server.
pub async fn served(
    name_server: &Client,
    topics: &TopicNames,
) -> Result<Option<ServedLayouts>, RequestError> {
    let served = query(name_server, RequestCode::GET_QUEUE_LAYOUTS, topics).await;
    none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, served)
}

/// Replaces the state of a topic's queue list. On success, it is as durable as an acknowledged message.
pub async fn set(master: &Client, request: &SetQueueLayout) -> Result<(), RequestError> {
    let call = Call { client: master, code: RequestCode::SET_QUEUE_LAYOUT, timeout: TIMEOUT };
    call.send_checked(&NoFields, &request.encode()).await.map(drop)
}

/// Starts, extends or ends a pause of sends.
pub async fn pause(master: &Client, request: &PauseQueues) -> Result<(), RequestError> {
    let call = Call { client: master, code: RequestCode::PAUSE_QUEUES, timeout: TIMEOUT };
    call.send_checked(&NoFields, &request.encode()).await.map(drop)
}

async fn query<T: JsonBody>(
    client: &Client,
    code: RequestCode,
    topics: &TopicNames,
) -> Result<T, RequestError> {
    let call = Call { client, code, timeout: TIMEOUT };
    let response = call.send_checked(&NoFields, &topics.encode()).await?;
    T::decode(&response.body).map_err(|error| call.unreadable(error))
}
