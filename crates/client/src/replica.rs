//! Requests from a slave to its master, one function each.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use protocol::bodies::assignment::MessageRequestModes;
use protocol::bodies::disk_usage::Released;
use protocol::bodies::join::{ElectedLog, JoinReply, LogRange};
use protocol::bodies::kv_table::KvTable;
use protocol::bodies::offsets::{ConsumerOffsetSerializeWrapper, DelayOffsetSerializeWrapper};
use protocol::bodies::resolved_transactions::HalfCopies;
use protocol::bodies::subscription_group::SubscriptionGroupWrapper;
use protocol::bodies::subscriptions::{RemovedLosses, Subscription, SubscriptionPage, SubscriptionQuery};
use protocol::bodies::timer::TimerCheckpoint;
use protocol::bodies::topic_config::TopicConfigAndMappingSerializeWrapper;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::{self, JsonBody};
use protocol::requests::{ExchangeHaInfo, ExchangeHaInfoReply, Fields, GetPage, NoFields, ViewMessage};
use remoting::Client;
use serde::de::DeserializeOwned;

use crate::broker::{Queue, commit};
use crate::error::{Call, RequestError, none_on};

/// Request timeout, the same as on Java slaves.
pub const TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout of requests for whole tables, whose responses can have hundreds of megabytes.
pub const TABLE_TIMEOUT: Duration = Duration::from_secs(30);
/// A larger body is decoded on a blocking thread, so that heartbeats and sends do not wait for it.
const MAX_DECODED_INLINE: usize = 256 << 10;

/// The identity that a slave sends to its master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member<'a> {
    pub cluster: &'a str,
    /// Group of master and slaves.
    pub broker_name: &'a str,
    /// Broker id within the broker group.
    pub broker_id: i64,
    /// Identity of its store.
    pub store_id: &'a str,
}

/// The information that a master returns about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Master {
    /// The replication (HA) address. `None` if the broker is not a master.
    pub ha_address: Option<String>,
    /// The address for clients.
    pub address: Option<String>,
    /// Present only if the master is a Gantry broker.
    pub gantry: Option<GantryMaster>,
}

/// Gantry's extensions to the HA info response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GantryMaster {
    /// Its cluster.
    pub cluster: String,
    /// Its group.
    pub broker_name: String,
    /// Deleted topics, each with the physical offset below which its messages lie.
    pub dropped: BTreeMap<String, u64>,
    /// The state of its commit log, if controllers elected it.
    pub elected: Option<ElectedLog>,
    /// Whether the master's metadata tables have lost entries.
    pub tables_damaged: bool,
    /// The claim on the archive under which it serves.
    pub claim: Option<String>,
    /// The size of its segments, if it states one.
    pub segment_bytes: Option<u64>,
    /// See [`JoinReply::lineage`].
    pub lineage: Option<u64>,
    /// See [`JoinReply::starts`].
    pub starts: Vec<(String, u32, u64)>,
}

/// The offset range of a master's commit log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogBounds {
    /// Physical offset of its first byte.
    pub begin: u64,
    /// Physical offset after its last byte.
    pub end: u64,
}

/// Sends a slave's identity to its master and returns the master's HA info. A fixed master that is about to copy a
/// slave's log asks that slave in the same way.
///
/// # Errors
/// Rejected if the master belongs to another group. The remark names both groups.
pub async fn exchange_ha_info(client: &Client, member: Member<'_>) -> Result<Master, RequestError> {
    let header = ExchangeHaInfo {
        master_ha_address: None,
        master_flush_offset: None,
        master_address: None,
        cluster_name: Some(Cow::Borrowed(member.cluster)),
        broker_name: Some(Cow::Borrowed(member.broker_name)),
        broker_id: Some(member.broker_id),
        store_id: Some(Cow::Borrowed(member.store_id)),
    };
    let call = table_call(client, RequestCode::EXCHANGE_BROKER_HA_INFO);
    let response = call.send_checked(&header, &[]).await?;
    let reply: ExchangeHaInfoReply<'_> = call.reply(&response)?;
    let identity = reply.cluster_name.map(Cow::into_owned).zip(reply.broker_name.map(Cow::into_owned));
    let (ha_address, address) =
        (reply.master_ha_address.map(Cow::into_owned), reply.master_address.map(Cow::into_owned));
    let gantry = match identity {
        None => None,
        Some((cluster, broker_name)) => {
            let JoinReply { dropped, elected, tables_damaged, claim, segment_bytes, lineage, starts } =
                decode(&call, response.body).await?;
            Some(GantryMaster {
                cluster,
                broker_name,
                dropped,
                elected,
                tables_damaged,
                claim,
                segment_bytes,
                lineage,
                starts,
            })
        }
    };
    Ok(Master { ha_address, address, gantry })
}

/// Returns the offset range of the master's commit log.
pub async fn log_bounds(client: &Client) -> Result<LogBounds, RequestError> {
    let call = new_call(client, RequestCode::GET_BROKER_RUNTIME_INFO);
    read_bounds(&call, &body(&call).await?)
}

/// Like [`log_bounds`], and also returns how much of the log is released, if the master knows. `wanted_end` is how much
/// the slave wants to delete.
pub async fn log_state(
    client: &Client,
    wanted_end: u64,
) -> Result<(LogBounds, Option<Released>), RequestError> {
    let call = new_call(client, RequestCode::GET_BROKER_RUNTIME_INFO);
    let wanted_end = wanted_end.to_string();
    let response = call.send_checked(&Fields(&[(Released::WANTED_FIELD, wanted_end.as_str())]), &[]).await?;
    let table: KvTable = decode(&call, response.body).await?;

    let [consumed_end, expirable_end] = Released::KEYS.map(|key| table.table.get(key)?.parse::<u64>().ok());
    let ends = consumed_end.zip(expirable_end);
    let released = ends.map(|(consumed_end, expirable_end)| Released { consumed_end, expirable_end });
    Ok((read_bounds(&call, &table)?, released))
}

fn read_bounds(call: &Call<'_>, table: &KvTable) -> Result<LogBounds, RequestError> {
    let number = |key: &str| {
        let text = table.table.get(key).map_or("", String::as_str);
        text.parse().map_err(|_| call.unreadable(format!("{key} is {text:?}, not an offset")))
    };
    let end = number("commitLogMaxOffset")?;
    // An empty Java broker reports a minimum offset of -1.
    let nothing = table.table.get("commitLogMinOffset").is_some_and(|begin| begin == "-1");
    Ok(LogBounds { begin: if nothing { end } else { number("commitLogMinOffset")? }, end })
}

/// Returns the record at a physical offset, `None` when the master has none there.
pub async fn record_at(client: &Client, offset: u64) -> Result<Option<Bytes>, RequestError> {
    let call = new_call(client, RequestCode::VIEW_MESSAGE_BY_ID);
    let response = call.send(&ViewMessage { topic: None, offset: offset as i64 }, &[]).await?;
    match response.code {
        ResponseCode::SUCCESS => Ok(Some(response.body)),
        // Brokers use this code if there is no record at the offset.
        ResponseCode::SYSTEM_ERROR => Ok(None),
        _ => Err(call.rejected(response)),
    }
}

/// Fetches the intact prefix of a commit log range from another replica.
pub async fn log_range(client: &Client, range: &LogRange) -> Result<Bytes, RequestError> {
    Ok(new_call(client, RequestCode::GET_LOG_RANGE).send_checked(&NoFields, &range.encode()).await?.body)
}

/// Returns all topics.
pub async fn topics(client: &Client) -> Result<TopicConfigAndMappingSerializeWrapper, RequestError> {
    body(&table_call(client, RequestCode::GET_ALL_TOPIC_CONFIG)).await
}

/// Returns all subscription groups.
pub async fn groups(client: &Client) -> Result<SubscriptionGroupWrapper, RequestError> {
    body(&table_call(client, RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG)).await
}

/// Returns all subscription groups with their times of creation, for a slave's table.
pub async fn stored_groups(client: &Client) -> Result<SubscriptionGroupWrapper, RequestError> {
    let call = table_call(client, RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG);
    let header = GetPage { topic_seq: None, group_seq: None, as_stored: true };
    decode(&call, call.send_checked(&header, &[]).await?.body).await
}

/// Returns the request modes (pull or POP) of all groups. Empty for a RocketMQ 4 master.
pub async fn request_modes(client: &Client) -> Result<MessageRequestModes, RequestError> {
    let modes = body(&table_call(client, RequestCode::GET_ALL_MESSAGE_REQUEST_MODE)).await;
    Ok(none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, modes)?.unwrap_or_default())
}

/// Returns all subscriptions by `topic@group`. `None` if the broker does not store any.
pub async fn subscriptions(client: &Client) -> Result<Option<BTreeMap<String, Subscription>>, RequestError> {
    let mut all = BTreeMap::new();
    let mut query = SubscriptionQuery::default();
    loop {
        let page = subscription_page(client, &query).await;
        let Some(page) = none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, page)? else { return Ok(None) };

        all.extend(page.subscriptions);
        if !page.has_more {
            return Ok(Some(all));
        }
        query.cursor = page.next;
    }
}

/// Returns the subscriptions that follow the cursor of a query.
pub async fn subscription_page(
    client: &Client,
    query: &SubscriptionQuery,
) -> Result<SubscriptionPage, RequestError> {
    let call = new_call(client, RequestCode::GET_SUBSCRIPTIONS);
    decode(&call, call.send_checked(&NoFields, &query.encode()).await?.body).await
}

/// Adds the counts of a broker group that is being removed to those of a master.
pub async fn store_losses(client: &Client, removed: &RemovedLosses) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::STORE_LOSSES, timeout: TABLE_TIMEOUT };
    call.send_checked(&NoFields, &removed.encode()).await.map(drop)
}

/// Returns those of the half messages of which the broker has resolved a copy.
pub async fn resolved_transactions(client: &Client, halves: &HalfCopies) -> Result<HalfCopies, RequestError> {
    let call = new_call(client, RequestCode::GET_RESOLVED_TRANSACTIONS);
    decode(&call, call.send_checked(&NoFields, &halves.encode()).await?.body).await
}

/// Returns all consumer offsets, by `topic@group`.
pub async fn offsets(client: &Client) -> Result<BTreeMap<String, BTreeMap<i32, i64>>, RequestError> {
    let all: ConsumerOffsetSerializeWrapper =
        body(&table_call(client, RequestCode::GET_ALL_CONSUMER_OFFSET)).await?;
    Ok(all.offset_table)
}

/// Returns the next offset of each delay level.
pub async fn delay_offsets(client: &Client) -> Result<BTreeMap<i32, i64>, RequestError> {
    let all: DelayOffsetSerializeWrapper = body(&new_call(client, RequestCode::GET_ALL_DELAY_OFFSET)).await?;
    Ok(all.offset_table)
}

/// Returns the timer checkpoint.
pub async fn timers(client: &Client) -> Result<TimerCheckpoint, RequestError> {
    let call = new_call(client, RequestCode::GET_TIMER_CHECK_POINT);
    let response = call.send_checked(&NoFields, &[]).await?;
    TimerCheckpoint::decode(&response.body).ok_or_else(|| call.unreadable("the checkpoint is too short"))
}

/// Returns all settings.
pub async fn settings(client: &Client) -> Result<BTreeMap<String, String>, RequestError> {
    let response = new_call(client, RequestCode::GET_BROKER_CONFIG).send_checked(&NoFields, &[]).await?;
    let text = String::from_utf8_lossy(&response.body);
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    Ok(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
}

/// Makes a Java master move its POP state from RocksDB into its commit log.
pub async fn pops_to_log(client: &Client) -> Result<(), RequestError> {
    new_call(client, RequestCode::POP_ROLLBACK).send_checked(&NoFields, &[]).await.map(drop)
}

/// Sends the master an offset that a group committed on another member.
pub async fn push_offset(
    client: &Client,
    group: &str,
    queue: Queue<'_>,
    offset: i64,
) -> Result<(), RequestError> {
    let header = commit(group, queue, offset);
    new_call(client, RequestCode::UPDATE_CONSUMER_OFFSET).send_checked(&header, &[]).await.map(drop)
}

/// One-way version of [`push_offset`]. An elected master would delay its response until the calling slave has
/// replicated the commit.
pub fn push_offset_oneway(
    client: &Client,
    group: &str,
    queue: Queue<'_>,
    offset: i64,
) -> Result<(), RequestError> {
    Ok(client.oneway(RequestCode::UPDATE_CONSUMER_OFFSET, &commit(group, queue, offset), &[])?)
}

fn new_call(client: &Client, code: RequestCode) -> Call<'_> {
    Call { client, code, timeout: TIMEOUT }
}

fn table_call(client: &Client, code: RequestCode) -> Call<'_> {
    Call { client, code, timeout: TABLE_TIMEOUT }
}

async fn body<T: JsonBody + DeserializeOwned + Send + 'static>(call: &Call<'_>) -> Result<T, RequestError> {
    decode(call, call.send_checked(&NoFields, &[]).await?.body).await
}

async fn decode<T: JsonBody + DeserializeOwned + Send + 'static>(
    call: &Call<'_>,
    body: Bytes,
) -> Result<T, RequestError> {
    let decoded = if body.len() <= MAX_DECODED_INLINE {
        T::decode(&body)
    } else {
        let task = tokio::task::spawn_blocking(move || json::from_table(&body));
        task.await.map_err(|error| call.unreadable(error))?
    };
    decoded.map_err(|error| call.unreadable(error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Connections;
    use crate::mock_server::{self, MockResponse};

    const SLAVE: Member<'_> = Member { cluster: "C", broker_name: "G", broker_id: 1, store_id: "ab" };

    #[tokio::test]
    async fn gantry_and_java_masters_are_distinguished_by_response() {
        let gantry = mock_server::start(|request| {
            assert_eq!(request.code, RequestCode::EXCHANGE_BROKER_HA_INFO.0);
            let fields = ["clusterName", "brokerName", "brokerId", "storeId"].map(|name| request.field(name));
            assert_eq!(fields, [Some("C"), Some("G"), Some("1"), Some("ab")]);
            assert_eq!(
                request.field("masterHaAddress"),
                None,
                "a Java broker would treat the request as an update from a master"
            );
            MockResponse::fields(&[
                ("masterHaAddress", "m:2"),
                ("masterFlushOffset", "7"),
                ("masterAddress", "m:1"),
                ("clusterName", "C"),
                ("brokerName", "G"),
            ])
            .with_body(br#"{"dropped":{"T":9}}"#.to_vec())
        })
        .await;
        let java = mock_server::start(|_| {
            MockResponse::fields(&[
                ("masterHaAddress", "j:2"),
                ("masterFlushOffset", "0"),
                ("masterAddress", "j:1"),
            ])
        })
        .await;
        let slave = mock_server::start(|_| MockResponse::fields(&[])).await;
        let connections = Connections::default();
        let ask =
            async |addr: &str| exchange_ha_info(&connections.to(addr).await.unwrap(), SLAVE).await.unwrap();
        let dropped = BTreeMap::from([("T".to_owned(), 9)]);
        let identity =
            GantryMaster { cluster: "C".into(), broker_name: "G".into(), dropped, ..Default::default() };
        let of = |name: &str| (Some(format!("{name}:2")), Some(format!("{name}:1")));
        let (ha_address, address) = of("m");
        assert_eq!(ask(&gantry).await, Master { ha_address, address, gantry: Some(identity) });
        let (ha_address, address) = of("j");
        assert_eq!(ask(&java).await, Master { ha_address, address, gantry: None });
        assert_eq!(ask(&slave).await, Master::default());
    }

    #[tokio::test]
    async fn the_bounds_of_a_log_are_numbers_or_an_error_that_names_them() {
        let table = |text: &'static str| {
            move |_: &mock_server::MockRequest| MockResponse::body(text.as_bytes().to_vec())
        };
        let good =
            mock_server::start(table(r#"{"table":{"commitLogMinOffset":"5","commitLogMaxOffset":"90"}}"#))
                .await;
        let empty =
            mock_server::start(table(r#"{"table":{"commitLogMinOffset":"-1","commitLogMaxOffset":"0"}}"#))
                .await;
        let bad = mock_server::start(table(r#"{"table":{"commitLogMinOffset":"0"}}"#)).await;
        let connections = Connections::default();
        let bounds = log_bounds(&connections.to(&good).await.unwrap()).await.unwrap();
        assert_eq!(bounds, LogBounds { begin: 5, end: 90 });
        let bounds = log_bounds(&connections.to(&empty).await.unwrap()).await.unwrap();
        assert_eq!(bounds, LogBounds { begin: 0, end: 0 });
        let error = log_bounds(&connections.to(&bad).await.unwrap()).await.unwrap_err().to_string();
        assert!(error.ends_with("commitLogMaxOffset is \"\", not an offset"), "{error}");
    }
}
