//! Requests to a name server, one function each.

use std::borrow::Cow;
use std::time::Duration;

use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::kv_history::{EncodedHistory, History};
use protocol::bodies::kv_table::KvTable;
use protocol::bodies::register_broker::{RegisterBrokerBody, body_crc32};
use protocol::bodies::route::{QueueData, TopicRouteData};
use protocol::bodies::topic_list::TopicList;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::reasons::Rejection;
use protocol::requests::{
    BrokerIdentity, DeleteTopicInNamesrv, GetRouteInfo, KvConfigKey, KvConfigReply, NoFields, PutKvConfig,
    RegisterBroker, RegisterBrokerReply, SyncKvConfig, TopicName,
};
use remoting::Client;
use tokio::time::Instant;

use crate::error::{Call, RequestError, none_on};

/// Request timeout. It is short because name servers respond from memory.
pub const TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout of a registration, as in Java. The body may be large.
pub const REGISTER_TIMEOUT: Duration = Duration::from_secs(24);

/// A name server's response to a broker registration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Registered {
    /// The master's replication (HA) address.
    pub ha_server_addr: Option<String>,
    /// Where the master serves clients.
    pub master_addr: Option<String>,
    /// Topics whose queues have a fixed order.
    pub order_topics: KvTable,
    /// Whether the broker was already registered. `None` if the name server does not support partial registrations.
    pub was_registered: Option<bool>,
    /// Whether the name server confirms that a registration of all topics would change nothing.
    pub is_complete: bool,
}

/// How long and how often to retry a route lookup on a name server that has just started.
const STARTUP_RETRY_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the route of a topic. Retries briefly if the name server has just started.
///
/// # Errors
/// `TOPIC_NOT_EXIST` if no broker has registered the topic.
pub async fn topic_route(client: &Client, topic: &str) -> Result<TopicRouteData, RequestError> {
    let header = GetRouteInfo {
        topic: Cow::Borrowed(topic),
        accept_standard_json_only: true,
        zone_mode: None,
        zone_name: None,
    };
    let deadline = Instant::now() + STARTUP_RETRY_TIMEOUT;
    let call = Call { client, code: RequestCode::GET_ROUTEINFO_BY_TOPIC, timeout: TIMEOUT };

    loop {
        let response = call.send(&header, &[]).await?;
        if response.code == ResponseCode::SUCCESS {
            return TopicRouteData::decode(&response.body).map_err(|error| call.unreadable(error));
        }
        if response.rejection() != Some(Rejection::RegistrationPending) || Instant::now() >= deadline {
            return Err(call.rejected(response));
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Registers a broker and its topics. Computes the body checksum.
///
/// # Errors
/// No error is fatal: the broker registers again later.
pub async fn register_broker(
    client: &Client,
    header: &RegisterBroker<'_>,
    body: &RegisterBrokerBody,
) -> Result<Registered, RequestError> {
    let body = if header.compressed { body.deflate() } else { body.encode() };
    register_encoded(client, header, &body).await
}

/// Registers a broker with an already encoded body.
pub async fn register_encoded(
    client: &Client,
    header: &RegisterBroker<'_>,
    body: &[u8],
) -> Result<Registered, RequestError> {
    let header = RegisterBroker { body_crc32: body_crc32(body), ..header.clone() };
    let call = Call { client, code: RequestCode::REGISTER_BROKER, timeout: REGISTER_TIMEOUT };
    let response = call.send_checked(&header, body).await?;
    let reply: RegisterBrokerReply<'_> = call.reply(&response)?;
    let order_topics = if response.body.is_empty() {
        KvTable::default()
    } else {
        KvTable::decode(&response.body).map_err(|error| call.unreadable(error))?
    };
    Ok(Registered {
        ha_server_addr: reply.ha_server_addr.map(Cow::into_owned),
        master_addr: reply.master_addr.map(Cow::into_owned),
        order_topics,
        was_registered: reply.was_registered,
        is_complete: reply.is_complete == Some(true),
    })
}

/// Takes a broker out of the routes, before it stops.
pub async fn unregister_broker(client: &Client, broker: &BrokerIdentity<'_>) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::UNREGISTER_BROKER, timeout: TIMEOUT };
    call.send_checked(broker, &[]).await.map(drop)
}

/// Returns a name server's KV configuration if it differs from `own`, of which only the digest is sent. The name server
/// then announces each change on this connection.
///
/// # Errors
/// `REQUEST_CODE_NOT_SUPPORTED` from Apache's name server.
pub async fn compare_kv_config(
    client: &Client,
    own: &EncodedHistory,
) -> Result<Option<History>, RequestError> {
    let call = Call { client, code: RequestCode::SYNC_KV_CONFIG, timeout: REGISTER_TIMEOUT };
    let response = call.send_checked(&SyncKvConfig { digest: own.digest().into() }, &[]).await?;
    if response.body.is_empty() {
        return Ok(None);
    }
    History::decode(&response.body).map(Some).map_err(|error| call.unreadable(error))
}

/// Merges entries into a name server's KV configuration. The newest version of each entry wins.
pub async fn merge_kv_config(client: &Client, own: &EncodedHistory) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::SYNC_KV_CONFIG, timeout: REGISTER_TIMEOUT };
    call.send_checked(&SyncKvConfig { digest: own.digest().into() }, own.json()).await.map(drop)
}

/// Returns an entry of a name server's KV configuration, or `None` if there is none.
pub async fn kv_config(client: &Client, namespace: &str, key: &str) -> Result<Option<String>, RequestError> {
    let call = Call { client, code: RequestCode::GET_KV_CONFIG, timeout: TIMEOUT };
    let sent = call.send_checked(&KvConfigKey { namespace: namespace.into(), key: key.into() }, &[]).await;
    let Some(response) = none_on(ResponseCode::QUERY_NOT_FOUND, sent)? else { return Ok(None) };

    let reply: KvConfigReply<'_> = call.reply(&response)?;
    Ok(reply.value.map(Cow::into_owned))
}

/// Sets an entry of a name server's KV configuration.
pub async fn put_kv_config(
    client: &Client,
    namespace: &str,
    key: &str,
    value: &str,
) -> Result<(), RequestError> {
    let header = PutKvConfig { namespace: namespace.into(), key: key.into(), value: value.into() };
    let call = Call { client, code: RequestCode::PUT_KV_CONFIG, timeout: TIMEOUT };
    call.send_checked(&header, &[]).await.map(drop)
}

/// Returns all brokers by cluster.
pub async fn cluster_info(client: &Client) -> Result<ClusterInfo, RequestError> {
    body(client, RequestCode::GET_BROKER_CLUSTER_INFO, &NoFields).await
}

/// Returns the names of all topics, system topics included.
pub async fn topic_list(client: &Client) -> Result<TopicList, RequestError> {
    body(client, RequestCode::GET_ALL_TOPIC_LIST_FROM_NAMESERVER, &NoFields).await
}

/// Replaces the queues of several broker groups in a topic's route in one step. Before RocketMQ 5.1.4, a name server
/// rejects or ignores that.
pub async fn register_topic(client: &Client, topic: &str, queues: &[QueueData]) -> Result<(), RequestError> {
    let route = TopicRouteData { queue_datas: queues.to_vec(), ..TopicRouteData::default() };
    let call = Call { client, code: RequestCode::REGISTER_TOPIC_IN_NAMESRV, timeout: TIMEOUT };
    call.send_checked(&TopicName { topic: topic.into() }, &route.encode()).await.map(drop)
}

/// Deletes a topic's route, in one cluster or in all.
pub async fn delete_topic(client: &Client, topic: &str, cluster: Option<&str>) -> Result<(), RequestError> {
    let header =
        DeleteTopicInNamesrv { topic: Cow::Borrowed(topic), cluster_name: cluster.map(Cow::Borrowed) };
    let call = Call { client, code: RequestCode::DELETE_TOPIC_IN_NAMESRV, timeout: TIMEOUT };
    call.send_checked(&header, &[]).await.map(drop)
}

async fn body<T: JsonBody>(
    client: &Client,
    code: RequestCode,
    header: &(dyn protocol::requests::EncodeExt + Sync),
) -> Result<T, RequestError> {
    Call { client, code, timeout: TIMEOUT }.json(header).await
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use remoting::ClientOptions;

    use super::*;
    use crate::mock_server::{self, MockResponse};

    #[tokio::test]
    async fn route_lookup_retries_while_name_server_is_starting() {
        let call = Arc::new(AtomicUsize::new(0));
        let counted = call.clone();
        let server = mock_server::start(move |request| match request.field("topic") {
            Some("T") if counted.fetch_add(1, Ordering::SeqCst) < 2 => {
                MockResponse::fields(&[(Rejection::FIELD, "RegistrationPending")])
                    .with_code(ResponseCode::TOPIC_NOT_EXIST)
            }
            Some("T") => MockResponse::body(mock_server::route("a", "a:1", 1)),
            _ => MockResponse::error(ResponseCode::TOPIC_NOT_EXIST, "no route"),
        })
        .await;
        let client = Client::connect(&server, ClientOptions::default()).await.unwrap();
        assert_eq!(topic_route(&client, "T").await.unwrap().queue_datas.len(), 1);
        assert_eq!(call.load(Ordering::SeqCst), 3);
        let error = topic_route(&client, "U").await.unwrap_err();
        assert_eq!(error.response_code(), Some(ResponseCode::TOPIC_NOT_EXIST));
    }
}
