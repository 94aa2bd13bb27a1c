//! Lists open and discarded transactions, and requests transaction checks from their producers.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::bodies::open_transactions::{OpenTransaction, OpenTransactions};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::{self, Decoded, Record};
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_READER, HALF_TOPIC};
use protocol::properties::{self, names};
use protocol::requests::{
    GetOpenTransactions, PULL_SUBSCRIPTION, PullMessage, QueryMessage, ResumeCheckHalfMessage,
    physical_offset,
};

use crate::Client;
use crate::admin::AdminError;
use crate::broker::{self, Found, Queue, TIMEOUT};
use crate::broker_groups::{BrokerGroup, broker_groups};
use crate::error::{Asked, RequestError};
use crate::message::{Received, read_records};
use crate::replica;
use crate::routes::Routes;

/// How long a pull may take.
const PULL_WITHIN: Duration = Duration::from_secs(10);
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
    /// An upper bound, for Java and older Gantry masters that do not support the request.
    AtMost(i64),
    /// No master is registered.
    NoMaster,
}

/// A transaction that the broker discarded after the maximum number of checks. Its message is retained but not
/// delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GivenUp {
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
    pub given_up_at: i64,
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
        most: usize,
    ) -> Result<BTreeMap<String, Open>, AdminError> {
        let mut all = BTreeMap::new();
        for broker in broker_groups(&self.routes).await? {
            let open = match broker.master {
                None => Open::NoMaster,
                Some(_) => {
                    let ask = |client| async move { open_at(&client, producer_group, most).await };
                    let doing = "ask which transactions are open";
                    broker.ask_master(self.routes.connections(), doing, ask).await?
                }
            };
            all.insert(broker.name, open);
        }
        Ok(all)
    }

    /// Returns the last `most` transactions that each broker group has given up, newest first.
    pub async fn given_up(&self, most: usize) -> Result<BTreeMap<String, Vec<GivenUp>>, AdminError> {
        let mut all = BTreeMap::new();
        for broker in broker_groups(&self.routes).await? {
            let ask = |client| async move { given_up_at(&client, most).await };
            let doing = "read which transactions were given up";
            let given_up = broker.ask(self.routes.connections(), doing, ask).await?;
            all.insert(broker.name.clone(), given_up);
        }
        Ok(all)
    }

    /// Returns the half message of an open or discarded transaction.
    pub async fn message(
        &self,
        broker_name: &str,
        offset_msg_id: &str,
    ) -> Result<Option<Received>, AdminError> {
        let doing = format!("read message {offset_msg_id}");
        let Some(offset) = physical_offset(offset_msg_id).and_then(|at| u64::try_from(at).ok()) else {
            return Ok(None);
        };
        let read = |client| async move { replica::record_at(&client, offset).await };
        let broker = self.broker(broker_name, &doing).await?;
        let record = broker.ask(self.routes.connections(), &doing, read).await?;
        Ok(record.and_then(|record| read_records(&record, broker_name).messages.pop()))
    }

    /// Returns whether a transaction was committed, by looking up its message in the target topic.
    pub async fn is_delivered(
        &self,
        broker_name: &str,
        topic: &str,
        msg_id: &str,
    ) -> Result<bool, AdminError> {
        let doing = format!("look for message {msg_id} in topic {topic}");
        let find = |client: Client| async move {
            let header = QueryMessage {
                topic: topic.into(),
                key: msg_id.into(),
                max_num: 1,
                begin_timestamp: 0,
                end_timestamp: i64::MAX,
                unique_key_query: Some("true".into()),
                index_type: None,
            };
            let asked = Asked { client: &client, code: RequestCode::QUERY_MESSAGE, timeout: TIMEOUT };
            match asked.success(&header, &[]).await {
                Err(error) if error.refusal() == Some(ResponseCode::QUERY_NOT_FOUND) => Ok(false),
                other => other.map(|_| true),
            }
        };
        self.broker(broker_name, &doing).await?.ask(self.routes.connections(), &doing, find).await
    }

    async fn broker(&self, name: &str, doing: &str) -> Result<BrokerGroup, AdminError> {
        let brokers = broker_groups(&self.routes).await?;
        let away = || AdminError::MasterAway { doing: doing.to_owned(), groups: name.to_owned() };
        brokers.into_iter().find(|broker| broker.name == name).ok_or_else(away)
    }

    /// Makes the broker check a half message with its producer immediately. Reopens a discarded transaction.
    pub async fn resume(&self, broker_name: &str, offset_msg_id: &str) -> Result<(), AdminError> {
        let doing = format!("have the producer of {offset_msg_id} asked");
        let broker = self.broker(broker_name, &doing).await?;
        let resume = |client: Client| async move {
            let asked =
                Asked { client: &client, code: RequestCode::RESUME_CHECK_HALF_MESSAGE, timeout: TIMEOUT };
            asked.success(&ResumeCheckHalfMessage { msg_id: offset_msg_id.into() }, &[]).await.map(drop)
        };
        broker.ask_master(self.routes.connections(), &doing, resume).await
    }
}

async fn open_at(client: &Client, producer_group: Option<&str>, most: usize) -> Result<Open, RequestError> {
    let mut halves: Vec<OpenTransaction> = Vec::new();
    loop {
        let left = i32::try_from(most - halves.len()).unwrap_or(PAGE).min(PAGE);
        let header = GetOpenTransactions {
            producer_group: producer_group.map(Into::into),
            from: halves.last().map_or(0, |last| last.physical_offset + 1),
            max_num: left,
        };
        let asked = Asked { client, code: RequestCode::GET_OPEN_TRANSACTIONS, timeout: TIMEOUT };
        let mut page = match asked.success(&header, &[]).await {
            Err(error) if error.refusal() == Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED) => {
                return unsettled(client).await.map(Open::AtMost);
            }
            other => OpenTransactions::decode(&other?.body).map_err(|error| asked.unreadable(error))?,
        };
        let is_last = (page.halves.len() as i32) < left;
        halves.append(&mut page.halves);
        if is_last || halves.len() >= most {
            return Ok(Open::Known(OpenTransactions { halves, ..page }));
        }
    }
}

/// Returns the number of half messages from the first unresolved one on. Uses only requests that all brokers support.
async fn unsettled(client: &Client) -> Result<i64, RequestError> {
    let queue = Queue { topic: HALF_TOPIC, id: 0 };
    let settled = broker::consumer_offset(client, HALF_READER, queue).await?.unwrap_or(0);
    let settled = settled.max(broker::min_offset(client, queue).await?);
    Ok((broker::max_offset(client, queue).await? - settled).max(0))
}

async fn given_up_at(client: &Client, most: usize) -> Result<Vec<GivenUp>, RequestError> {
    let queue = Queue { topic: CHECK_MAX_TIME_TOPIC, id: 0 };
    let (first, end) = (broker::min_offset(client, queue).await?, broker::max_offset(client, queue).await?);
    let mut next = first.max(end - i64::try_from(most).unwrap_or(i64::MAX));
    let mut found = Vec::new();
    while next < end {
        let request = PullMessage {
            consumer_group: "TOOLS_CONSUMER".into(),
            topic: queue.topic.into(),
            queue_id: queue.id,
            queue_offset: next,
            max_msg_nums: BATCH,
            sys_flag: PULL_SUBSCRIPTION,
            commit_offset: 0,
            suspend_timeout_millis: 0,
            subscription: Some("*".into()),
            sub_version: 0,
            expression_type: None,
            max_msg_bytes: None,
            lite_topic: None,
        };
        let pulled = match broker::pull(client, &request, PULL_WITHIN).await {
            // Nothing was given up since there is such a topic.
            Err(error) if error.refusal() == Some(ResponseCode::TOPIC_NOT_EXIST) => break,
            other => other?,
        };
        let mut rest = &pulled.records[..];
        while let Decoded::Record(record) = message::decode(rest, rest.len()) {
            found.push(given_up(&record));
            rest = &rest[record.total_size..];
        }
        // Retention may delete the messages during the scan.
        if pulled.next_offset <= next || pulled.found == Found::NothingNew {
            break;
        }
        next = pulled.next_offset;
    }
    found.reverse();
    Ok(found)
}

fn given_up(record: &Record<'_>) -> GivenUp {
    let property = |name| properties::get(record.properties, name).unwrap_or_default().to_owned();
    GivenUp {
        offset_msg_id: record.offset_msg_id(),
        msg_id: property(names::UNIQ_KEY),
        producer_group: property(names::PRODUCER_GROUP),
        topic: property(names::REAL_TOPIC),
        born_at: record.born_timestamp,
        given_up_at: record.store_timestamp,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Connections;
    use crate::scripted::{self, Answer};

    async fn client(script: impl Fn(&scripted::Asked) -> Answer + Clone + Send + Sync + 'static) -> Client {
        Connections::default().to(&scripted::start(script).await).await.unwrap()
    }

    #[tokio::test]
    async fn a_broker_that_does_not_list_transactions_says_how_many_there_are_at_most() {
        let java = client(|request| match RequestCode(request.code) {
            RequestCode::GET_OPEN_TRANSACTIONS => {
                Answer::refuse(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, " request type 19001 not supported")
            }
            RequestCode::QUERY_CONSUMER_OFFSET => Answer::fields(&[("offset", "4")]),
            RequestCode::GET_MIN_OFFSET => Answer::fields(&[("offset", "5")]),
            _ => Answer::fields(&[("offset", "12")]),
        })
        .await;
        assert_eq!(open_at(&java, None, 10).await.unwrap(), Open::AtMost(7));
    }

    #[tokio::test]
    async fn all_that_are_wanted_are_listed_though_an_answer_has_fewer() {
        let gantry = client(|request| {
            let number = |name| request.field(name).unwrap().parse::<i64>().unwrap();
            let (from, most) = (number("from"), number("maxNum"));
            let listed = (from..300).take(most as usize);
            let half = |physical_offset| OpenTransaction { physical_offset, ..OpenTransaction::default() };
            Answer::body(
                OpenTransactions { halves: listed.map(half).collect(), ..Default::default() }.encode(),
            )
        })
        .await;
        for (most, listed) in [(0, 0), (256, 256), (290, 290), (1000, 300)] {
            let Open::Known(open) = open_at(&gantry, None, most).await.unwrap() else { panic!() };
            assert_eq!(open.halves.len(), listed, "{most}");
        }
    }
}
