//! Lists open and discarded transactions, requests transaction checks from their producers, and ends them.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Client;
use client::broker::{self, PullStatus, Queue};
use client::message::{ReceivedMessage, read_records};
use client::replica;
use client::routes::Routes;
use client::{RequestError, none_on};
use protocol::bodies::open_transactions::{OpenTransaction, OpenTransactions};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{self, Decoded, Record};
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_READER, HALF_TOPIC};
use protocol::properties::{self, names};
use protocol::requests::{
    DecideTransaction, GetOpenTransactions, PullMessage, QueryMessage, ResumeCheckHalfMessage,
    physical_offset,
};

use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups};
use crate::search::SearchKey;

/// How long a pull may take.
const PULL_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of messages per pull.
const BATCH: i32 = 32;
/// Maximum number of transactions per response.
const PAGE: i32 = 256;

/// Admin client for transactions. Cheap to clone.
#[derive(Clone)]
pub struct Transactions {
    routes: Routes,
}

/// The open transactions of one broker group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Open {
    /// The list that the master returned.
    Known(OpenTransactions),
    /// An upper bound, for Java masters, which do not support the request.
    AtMost(i64),
    /// No master is registered.
    NoMaster,
}

/// A transaction that the broker discarded after `transactionCheckMax` checks. Its message is retained but not
/// delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiscardedTransaction {
    /// The id to use in requests.
    pub offset_msg_id: String,
    /// The unique key, which is the transaction's id as well; empty where the producer gave none.
    pub msg_id: String,
    /// The producer group.
    pub producer_group: String,
    /// The topic that the message is for.
    pub topic: String,
    /// When the producer sent it, ms since 1970.
    pub born_at: i64,
    /// When it was discarded, in Unix ms.
    pub discarded_at: i64,
}

impl Transactions {
    /// Creates a client that uses the name servers and connections of `routes`.
    pub fn new(routes: Routes) -> Self {
        Self { routes }
    }

    /// Returns the open transactions by broker group. Lists the oldest `limit` individually, optionally only those of
    /// one producer group.
    pub async fn open(
        &self,
        producer_group: Option<&str>,
        limit: usize,
    ) -> Result<BTreeMap<String, Open>, AdminError> {
        let mut all = BTreeMap::new();
        for broker in broker_groups(&self.routes).await? {
            let open = match broker.master {
                None => Open::NoMaster,
                Some(_) => {
                    let request = |client| async move { open_at(&client, producer_group, limit).await };
                    let operation = "list open transactions";
                    broker.call_master(self.routes.connections(), operation, request).await?
                }
            };
            all.insert(broker.name, open);
        }
        Ok(all)
    }

    /// Returns the last `limit` discarded transactions of each broker group, newest first.
    pub async fn discarded(
        &self,
        limit: usize,
    ) -> Result<BTreeMap<String, Vec<DiscardedTransaction>>, AdminError> {
        let mut all = BTreeMap::new();
        for broker in broker_groups(&self.routes).await? {
            let request = |client| async move { list_discarded(&client, limit).await };
            let operation = "list discarded transactions";
            let discarded = broker.call(self.routes.connections(), operation, request).await?;
            all.insert(broker.name.clone(), discarded);
        }
        Ok(all)
    }

    /// Returns the half message of an open or discarded transaction.
    pub async fn message(
        &self,
        broker_name: &str,
        offset_msg_id: &str,
    ) -> Result<Option<ReceivedMessage>, AdminError> {
        let operation = format!("read message {offset_msg_id}");
        let Some(offset) = physical_offset(offset_msg_id).and_then(|at| u64::try_from(at).ok()) else {
            return Ok(None);
        };
        let read = |client| async move { replica::record_at(&client, offset).await };
        let broker = self.broker(broker_name, &operation).await?;
        let record = broker.call(self.routes.connections(), &operation, read).await?;
        Ok(record.and_then(|record| read_records(&record, broker_name).messages.pop()))
    }

    /// Returns whether a transaction was committed, by looking up its message in the target topic.
    pub async fn is_delivered(
        &self,
        broker_name: &str,
        topic: &str,
        msg_id: &str,
    ) -> Result<bool, AdminError> {
        let operation = format!("look for message {msg_id} in topic {topic}");
        let find = |client: Client| async move {
            let key = SearchKey::Message(msg_id.to_owned());
            let header = QueryMessage { max_num: 1, ..key.header(topic, &(0..=i64::MAX)) };
            let result = broker::call_ok(&client, RequestCode::QUERY_MESSAGE, &header, &[]).await;
            Ok(none_on(ResponseCode::QUERY_NOT_FOUND, result)?.is_some())
        };
        self.broker(broker_name, &operation).await?.call(self.routes.connections(), &operation, find).await
    }

    async fn broker(&self, name: &str, operation: &str) -> Result<BrokerGroup, AdminError> {
        let brokers = broker_groups(&self.routes).await?;
        let unavailable =
            || AdminError::MasterUnavailable { operation: operation.to_owned(), groups: name.to_owned() };
        brokers.into_iter().find(|broker| broker.name == name).ok_or_else(unavailable)
    }

    /// Makes the broker check a half message with its producer immediately. Reopens a discarded transaction.
    pub async fn resume(&self, broker_name: &str, offset_msg_id: &str) -> Result<(), AdminError> {
        let operation = format!("request a transaction check of {offset_msg_id}");
        let broker = self.broker(broker_name, &operation).await?;
        let resume = |client: Client| async move {
            let header = ResumeCheckHalfMessage { msg_id: offset_msg_id.into() };
            broker::call_ok(&client, RequestCode::RESUME_CHECK_HALF_MESSAGE, &header, &[]).await
        };
        broker.call_master(self.routes.connections(), &operation, resume).await
    }

    /// Commits an open or discarded transaction, or rolls it back, in place of its producer.
    pub async fn decide(&self, broker_name: &str, header: &DecideTransaction<'_>) -> Result<(), AdminError> {
        let verb = if header.commit { "commit" } else { "roll back" };
        let operation = format!("{verb} the transaction of {}", header.msg_id);
        let broker = self.broker(broker_name, &operation).await?;

        let decide = |client: Client| async move {
            broker::call_ok(&client, RequestCode::DECIDE_TRANSACTION, header, &[]).await
        };
        broker.call_master(self.routes.connections(), &operation, decide).await
    }
}

/// Returns the open transactions of one master, as [`Transactions::open`] does for all.
pub async fn open_at(
    client: &Client,
    producer_group: Option<&str>,
    limit: usize,
) -> Result<Open, RequestError> {
    let mut halves: Vec<OpenTransaction> = Vec::new();
    loop {
        let left = i32::try_from(limit - halves.len()).unwrap_or(PAGE).min(PAGE);
        let header = GetOpenTransactions {
            producer_group: producer_group.map(Into::into),
            from: halves.last().map_or(0, |last| last.physical_offset + 1),
            max_num: left,
        };
        let page =
            broker::body::<OpenTransactions>(client, RequestCode::GET_OPEN_TRANSACTIONS, &header).await;
        let Some(mut page) = none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, page)? else {
            return max_unresolved(client).await.map(Open::AtMost);
        };
        let is_last = (page.halves.len() as i32) < left;
        halves.append(&mut page.halves);
        if is_last || halves.len() >= limit {
            return Ok(Open::Known(OpenTransactions { halves, ..page }));
        }
    }
}

/// Returns the number of half messages from the first unresolved one on. Uses only requests that all brokers support.
async fn max_unresolved(client: &Client) -> Result<i64, RequestError> {
    let queue = Queue { topic: HALF_TOPIC, id: 0 };
    let settled = broker::consumer_offset(client, HALF_READER, queue).await?.unwrap_or(0);
    let settled = settled.max(broker::min_offset(client, queue).await?);
    Ok((broker::max_offset(client, queue).await? - settled).max(0))
}

async fn list_discarded(client: &Client, limit: usize) -> Result<Vec<DiscardedTransaction>, RequestError> {
    let queue = Queue { topic: CHECK_MAX_TIME_TOPIC, id: 0 };
    let (first, end) = (broker::min_offset(client, queue).await?, broker::max_offset(client, queue).await?);
    let mut next = first.max(end - i64::try_from(limit).unwrap_or(i64::MAX));
    let mut found = Vec::new();
    while next < end {
        let request = PullMessage::new("TOOLS_CONSUMER", queue.topic, queue.id, next, BATCH);
        let pulled = broker::pull(client, &request, PULL_TIMEOUT).await;
        // The topic does not exist until a transaction is discarded.
        let Some(pulled) = none_on(ResponseCode::TOPIC_NOT_EXIST, pulled)? else { break };
        let mut rest = &pulled.records[..];
        while let Decoded::Record(record) = message::decode(rest, rest.len()) {
            found.push(parse_discarded(&record));
            rest = &rest[record.total_size..];
        }
        // Retention may delete the messages during the scan.
        if pulled.next_offset <= next || pulled.status == PullStatus::NothingNew {
            break;
        }
        next = pulled.next_offset;
    }
    found.reverse();
    Ok(found)
}

fn parse_discarded(record: &Record<'_>) -> DiscardedTransaction {
    let property = |name| properties::get(record.properties, name).unwrap_or_default().to_owned();
    DiscardedTransaction {
        offset_msg_id: record.offset_msg_id(),
        msg_id: property(names::UNIQ_KEY),
        producer_group: property(names::PRODUCER_GROUP),
        topic: property(names::REAL_TOPIC),
        born_at: record.born_timestamp,
        discarded_at: record.store_timestamp,
    }
}

#[cfg(test)]
mod tests {
    use protocol::json::JsonBody;

    use super::*;
    use client::Connections;
    use client::mock_server::{self, MockResponse};

    async fn client(
        script: impl Fn(&mock_server::MockRequest) -> MockResponse + Clone + Send + Sync + 'static,
    ) -> Client {
        Connections::default().to(&mock_server::start(script).await).await.unwrap()
    }

    #[tokio::test]
    async fn broker_without_transaction_listing_yields_upper_bound() {
        let java = client(|request| match RequestCode(request.code) {
            RequestCode::GET_OPEN_TRANSACTIONS => MockResponse::error(
                ResponseCode::REQUEST_CODE_NOT_SUPPORTED,
                " request type 19001 not supported",
            ),
            RequestCode::QUERY_CONSUMER_OFFSET => MockResponse::fields(&[("offset", "4")]),
            RequestCode::GET_MIN_OFFSET => MockResponse::fields(&[("offset", "5")]),
            _ => MockResponse::fields(&[("offset", "12")]),
        })
        .await;
        assert_eq!(open_at(&java, None, 10).await.unwrap(), Open::AtMost(7));
    }

    #[tokio::test]
    async fn listing_pages_up_to_the_limit() {
        let gantry = client(|request| {
            let number = |name| request.field(name).unwrap().parse::<i64>().unwrap();
            let (from, limit) = (number("from"), number("maxNum"));
            let listed = (from..300).take(limit as usize);
            let half = |physical_offset| OpenTransaction { physical_offset, ..OpenTransaction::default() };
            MockResponse::body(
                OpenTransactions { halves: listed.map(half).collect(), ..Default::default() }.encode(),
            )
        })
        .await;
        for (limit, listed) in [(0, 0), (256, 256), (290, 290), (1000, 300)] {
            let Open::Known(open) = open_at(&gantry, None, limit).await.unwrap() else { panic!() };
            assert_eq!(open.halves.len(), listed, "{limit}");
        }
    }
}
