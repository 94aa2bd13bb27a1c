//! Looks up messages by id or key in all broker groups of a cluster. Queries a slave if a master is unavailable, and
//! reports unreachable groups along with the results.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::{BrokerData, MASTER_ID};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::read_offset_msg_id;
use protocol::properties::names;
use protocol::requests::{QueryMessage, ViewMessage};
use tokio::time::Instant;

use crate::admin::{Admin, AdminError};
use crate::broker::TIMEOUT;
use crate::error::{Asked, RequestError};
use crate::message::{Received, read_records};
use crate::readers::Readers;
use crate::routes::Routes;
use crate::together::together;
use crate::{Client, Connections};

/// Messages that a broker returns for a key at most, its newest.
pub const MOST_OF_A_BROKER: usize = 32;

/// How long brokers may take to register at a name server that has just started, and how often it is asked.
const REGISTERED_WITHIN: Duration = Duration::from_secs(3);
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// Message lookup across all broker groups of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Search {
    connections: Connections,
    groups: Arc<[Group]>,
}

/// A broker group.
struct Group {
    name: String,
    has_master: bool,
    addresses: Vec<String>,
    /// The member that responded last is tried first.
    readers: Mutex<Readers>,
}

/// Parameters of a lookup by key.
#[derive(Clone, Debug)]
pub struct KeyQuery {
    /// The topics to search.
    pub topics: Vec<String>,
    /// A user key or the unique key.
    pub key: SearchKey,
    /// Range of store times, in Unix ms.
    pub times: RangeInclusive<i64>,
}

/// The key to look up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SearchKey {
    /// Its unique key, which clients show as its id.
    Message(String),
    /// A key set by the application, which several messages may share.
    Application(String),
}

/// Result of a lookup.
#[derive(Debug, Default)]
pub struct Found {
    /// In the order in which they were stored.
    pub messages: Vec<Received>,
    /// Groups that did not answer: they may have more.
    pub silent: Vec<Silent>,
    /// A broker returned as many as it ever does: it may have older ones.
    pub is_cut: bool,
}

/// A broker group that did not respond.
#[derive(Debug, thiserror::Error)]
#[error("broker group {broker_name} does not answer: {source}")]
pub struct UnreachableGroup {
    /// The group.
    pub broker_name: String,
    pub source: RequestError,
}

impl Search {
    /// Fetches the broker groups and connects to them. Waits briefly for brokers to register if the name server knows
    /// none.
    ///
    /// # Errors
    /// Also fails if there are no groups.
    pub async fn start(routes: &Routes) -> Result<Search, AdminError> {
        let (admin, give_up) = (Admin::new(routes.clone()), Instant::now() + REGISTERED_WITHIN);
        let groups = loop {
            let groups = groups(admin.cluster_info().await?, routes.cluster());
            if !groups.is_empty() {
                break groups;
            }
            if Instant::now() >= give_up {
                let cluster = routes.cluster().unwrap_or("any name").to_owned();
                return Err(AdminError::NoCluster { cluster, known: "none".to_owned() });
            }
            tokio::time::sleep(ASK_AGAIN).await;
        };
        let search = Search { connections: routes.connections().clone(), groups: groups.into() };
        let connect = |index: usize| {
            let search = search.clone();
            async move { search.groups[index].connect(&search.connections).await }
        };
        spawn_all((0..search.groups.len()).map(connect)).await;
        Ok(search)
    }

    /// Returns the groups that have no master.
    pub fn without_master(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().filter(|group| !group.has_master).map(|group| group.name.as_str())
    }

    /// Returns the addresses of all brokers.
    pub fn addresses(&self) -> Vec<&str> {
        self.groups.iter().flat_map(|group| &group.addresses).map(String::as_str).collect()
    }

    /// Finds messages by a key.
    pub async fn by_key(&self, criteria: &KeyQuery) -> SearchResult {
        let criteria = Arc::new(criteria.clone());
        let call = |index: usize| {
            let (search, criteria) = (self.clone(), criteria.clone());
            async move { search.by_key_in(&search.groups[index], &criteria).await }
        };
        let mut found = SearchResult::default();
        for part in spawn_all((0..self.groups.len()).map(call)).await {
            found.messages.extend(part.messages);
            found.unreachable.extend(part.unreachable);
            found.is_truncated |= part.is_truncated;
        }
        found.messages.sort_by_key(|message| (message.store_timestamp, message.log_offset));
        found
    }

    async fn by_key_in(&self, group: &Group, wanted: &Wanted) -> Found {
        let mut found = Found::default();
        for topic in &wanted.topics {
            let header = &wanted.header(topic);
            let asked = self.ask(group, |client| async move { query(&client, header).await }).await;
            let records = match asked {
                Ok(records) => records,
                Err(source) => {
                    found.unreachable.push(UnreachableGroup { broker_name: group.name.clone(), source });
                    break;
                }
            };
            let messages = read_records(&records, &group.name).messages;
            found.is_truncated |= messages.len() >= MAX_RESULTS_PER_BROKER;
            found.messages.extend(messages.into_iter().filter(|message| criteria.matches(message)));
        }
        found
    }

    /// Finds messages by unique key or offset message id. A unique key also matches the message's delay, retry and
    /// dead-letter records.
    pub async fn by_id(&self, id: &str, topics: Vec<String>) -> SearchResult {
        if let Some((address, offset)) = read_offset_msg_id(id) {
            let found = self.by_offset_id(address, offset).await;
            if !found.messages.is_empty() {
                return found;
            }
        }
        self.by_key(&Wanted { topics, key: KeyOf::Message(id.to_owned()), times: 0..=i64::MAX }).await
    }

    /// Finds the message that an address and a position in the log name. Only brokers of the cluster are asked, whatever the
    /// address: the group may have another master by now, or all of it other addresses.
    pub async fn by_offset_id(&self, address: SocketAddr, offset: i64) -> Found {
        let mut found = Found::default();
        let text = address.to_string();
        let mut groups: Vec<&Group> = self.groups.iter().collect();
        groups.sort_by_key(|group| !group.addresses.contains(&text));
        for group in groups {
            match self.call(group, |client| async move { view(&client, None, offset).await }).await {
                Ok(record) => {
                    let mut messages = read_records(&record, &group.name).messages;
                    messages.retain(|message| message.store_host == address && message.log_offset == offset);
                    if !messages.is_empty() {
                        return SearchResult { messages, ..SearchResult::default() };
                    }
                }
                // The broker has no record at this offset.
                Err(RequestError::Rejected { .. }) => {}
                Err(source) => {
                    found.unreachable.push(UnreachableGroup { broker_name: group.name.clone(), source })
                }
            }
        }
        found
    }

    /// Sends a request to the named group. Returns `None` if the group is unknown.
    pub(crate) async fn call_group<T, F>(
        &self,
        name: &str,
        call: impl Fn(Client) -> F,
    ) -> Option<Result<T, RequestError>>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let group = self.groups.iter().find(|group| group.name == name)?;
        Some(self.call(group, call).await)
    }

    async fn call<T, F>(&self, group: &Group, call: impl Fn(Client) -> F) -> Result<T, RequestError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let mut readers = group.readers.lock().clone();
        let result = readers.call(&self.connections, call).await;
        *group.readers.lock() = readers;
        result
    }
}

fn groups(info: ClusterInfo, cluster: Option<&str>) -> Vec<Group> {
    let is_ours = |group: &BrokerData| cluster.is_none_or(|wanted| wanted == group.cluster);
    let groups = info.broker_addr_table.into_values();
    let group = |group: BrokerData| Group {
        name: group.broker_name,
        has_master: group.broker_addrs.contains_key(&MASTER_ID),
        readers: Mutex::new(Readers::of_members(&group.broker_addrs)),
        addresses: group.broker_addrs.into_values().collect(),
    };
    groups.filter(|group| is_ours(group) && !group.broker_addrs.is_empty()).map(group).collect()
}

impl Group {
    /// Connects to the first reachable member in advance. Otherwise concurrent queries would each open a connection.
    async fn connect(&self, connections: &Connections) {
        let mut readers = self.readers.lock().clone();
        for _ in &self.addresses {
            if connections.to(readers.first()).await.is_ok() {
                break;
            }
            readers.rotate();
        }
        *self.readers.lock() = readers;
    }
}

impl Wanted {
    fn header<'a>(&'a self, topic: &'a str) -> QueryMessage<'a> {
        let (key, is_unique) = match &self.key {
            KeyOf::Message(key) => (key, true),
            KeyOf::Application(key) => (key, false),
        };
        QueryMessage {
            topic: Cow::Borrowed(topic),
            key: Cow::Borrowed(key),
            max_num: MOST_OF_A_BROKER as i32,
            begin_timestamp: *self.times.start(),
            end_timestamp: *self.times.end(),
            unique_key_query: is_unique.then_some(Cow::Borrowed("true")),
            index_type: None,
        }
    }
}

    /// Brokers look for both kinds of keys at once, and for a unique key at any time. Trace records have those of others.
    fn is(&self, message: &Received) -> bool {
        let has_key = match &self.key {
            KeyOf::Message(key) => message.id == *key,
            KeyOf::Application(key) => {
                message.property(names::KEYS).is_some_and(|keys| keys.split(' ').any(|known| known == key))
            }
        };
        has_key && self.times.contains(&message.store_timestamp)
    }
}

/// Returns the records of a topic that have a key. Empty if there are none.
pub async fn query(client: &Client, header: &QueryMessage<'_>) -> Result<Bytes, RequestError> {
    let asked = Asked { client, code: RequestCode::QUERY_MESSAGE, timeout: TIMEOUT };
    let response = asked.any(header, &[]).await?;
    match response.code {
        ResponseCode::SUCCESS => Ok(response.body),
        ResponseCode::QUERY_NOT_FOUND => Ok(Bytes::new()),
        _ => Err(asked.refused(response)),
    }
}

/// Returns the record at a physical offset.
///
/// # Errors
/// The broker returns an error response if there is no such record.
pub async fn view(client: &Client, topic: Option<&str>, offset: i64) -> Result<Bytes, RequestError> {
    let call = Call { client, code: RequestCode::VIEW_MESSAGE_BY_ID, timeout: TIMEOUT };
    Ok(call.send_checked(&ViewMessage { topic: topic.map(Cow::Borrowed), offset }, &[]).await?.body)
}

#[cfg(test)]
mod tests {
    use protocol::json::JsonBody;
    use protocol::message::{NewRecord, assign};

    use super::*;
    use crate::scripted::{self, Answer, Asked as Request};

    fn record(offset: i64, properties: &str) -> Vec<u8> {
        stored_by("127.0.0.1:10911".parse().unwrap(), offset, properties)
    }

    fn stored_by(store_host: SocketAddr, offset: i64, properties: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        NewRecord { store_host, properties, ..NewRecord::of("T", 0, b"x") }.encode(&mut bytes);
        assign(&mut bytes, 0, offset, offset);
        bytes
    }

    /// A cluster of groups, each with these members.
    async fn search(groups: &[(&str, &[&str])]) -> Search {
        let mut info = ClusterInfo::default();
        for (name, members) in groups {
            let addrs = members.iter().enumerate().map(|(id, addr)| (id as i64, (*addr).to_owned()));
            let group = BrokerData {
                broker_addrs: addrs.collect(),
                broker_name: (*name).to_owned(),
                cluster: "C".to_owned(),
                ..BrokerData::default()
            };
            info.broker_addr_table.insert((*name).to_owned(), group);
        }
        let name_server = mock_server::start(move |_| MockResponse::body(info.encode())).await;
        Search::start(&Routes::new(Connections::default(), &name_server)).await.unwrap()
    }

    fn criteria(key: SearchKey) -> KeyQuery {
        KeyQuery { topics: vec!["T".to_owned()], key, times: 0..=i64::MAX }
    }

    #[tokio::test]
    async fn lookup_returns_partial_results_when_brokers_are_unavailable() {
        let gone = testkit::ports::reserve().to_string();
        let slave = mock_server::start(|_| MockResponse::body(record(7, "UNIQ_KEY\u{1}K"))).await;
        let other = mock_server::start(|_| MockResponse::error(ResponseCode::QUERY_NOT_FOUND, "none")).await;
        let search = search(&[("a", &[&gone, &slave]), ("b", &[&other]), ("c", &[&gone])]).await;
        let found = search.by_key(&criteria(SearchKey::Message("K".to_owned()))).await;
        let ids: Vec<&str> = found.messages.iter().map(|message| message.id.as_str()).collect();
        assert_eq!((ids, found.is_truncated), (vec!["K"], false));
        let silent: Vec<&str> = found.unreachable.iter().map(|silent| silent.broker_name.as_str()).collect();
        assert_eq!(silent, ["c"]);
    }

    #[tokio::test]
    async fn only_exact_key_matches_are_returned() {
        let records = ["UNIQ_KEY\u{1}K", "UNIQ_KEY\u{1}1\u{2}KEYS\u{1}J K", "UNIQ_KEY\u{1}2\u{2}KEYS\u{1}KK"];
        let records: Vec<u8> =
            records.iter().enumerate().flat_map(|(at, text)| record(at as i64, text)).collect();
        let broker = mock_server::start(move |_| MockResponse::body(records.clone())).await;
        let search = search(&[("a", &[&broker])]).await;
        for (key, expected) in
            [(SearchKey::Message("K".to_owned()), "K"), (SearchKey::Application("K".to_owned()), "1")]
        {
            let found = search.by_key(&criteria(key)).await.messages;
            assert_eq!(found.iter().map(|message| message.id.as_str()).collect::<Vec<_>>(), [expected]);
        }
        let later = KeyQuery { times: 1..=9, ..criteria(SearchKey::Message("K".to_owned())) };
        assert!(search.by_key(&later).await.messages.is_empty());
    }

    /// An id is untrusted input, so the lookup must not connect to the address in it.
    #[tokio::test]
    async fn offset_id_lookup_contacts_only_cluster_brokers() {
        let outside = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        outside.set_nonblocking(true).unwrap();
        let address = outside.local_addr().unwrap();
        let result = move |request: &Request| match request.field("offset") {
            Some("7") => MockResponse::body(stored_by(address, 7, "")),
            Some("8") => MockResponse::body(record(8, "")),
            _ => MockResponse::error(ResponseCode::SYSTEM_ERROR, "can not find message by the offset"),
        };
        let broker = mock_server::start(result).await;
        let search = search(&[("a", &[&broker])]).await;
        // The broker's address has changed, but the group still has the record.
        let moved = search.by_offset_id(address, 7).await.messages;
        assert_eq!(moved[0].offset_id(), protocol::message::offset_msg_id(address, 7));
        for missing in [8, 9] {
            let found = search.by_offset_id(address, missing).await;
            assert!(found.messages.is_empty() && found.unreachable.is_empty(), "{missing}");
        }
        assert!(outside.accept().is_err(), "the lookup connected to the address in the id");
    }
}
