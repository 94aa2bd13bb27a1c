//! Looks up messages by id or key in all broker groups of a cluster. Queries a slave if a master is unavailable, and
//! reports unreachable groups along with the results.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use client::broker::TIMEOUT;
use client::message::{ReceivedMessage, read_records};
use client::read_endpoints::ReadEndpoints;
use client::routes::Routes;
use client::{Call, RequestError, none_on};
use client::{Client, Connections};
use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::read_offset_msg_id;
use protocol::names::DLQ_PREFIX;
use protocol::requests::{QueryMessage, ResendDeadLetter, ViewMessage};

use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups};
use crate::parallel::spawn_all;

mod all_topics;

/// Maximum number of messages that a broker returns for a key. It returns the newest.
pub const MAX_RESULTS_PER_BROKER: usize = 32;
/// Maximum number of words of a key that are looked up.
const MAX_KEY_WORDS: usize = 4;

/// Message lookup across all broker groups of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Search {
    routes: Routes,
    groups: Arc<[Group]>,
}

/// Identifies a dead letter.
#[derive(Debug, Clone, Copy)]
pub struct LetterId<'a> {
    /// Its dead-letter topic.
    pub topic: &'a str,
    /// The name of its broker group.
    pub broker: &'a str,
    pub log_offset: i64,
    /// The id that it has when it is resent.
    pub copy_id: &'a str,
}

/// A broker group.
struct Group {
    name: String,
    has_master: bool,
    addresses: Vec<String>,
    /// The member that responded last is tried first.
    read_endpoints: Mutex<ReadEndpoints>,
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
    /// A unique key, also among a consumer group's retries of the topic. Java brokers search only the topic.
    WithRetries { id: String, group: String },
    /// A key set by the application, which several messages may share.
    Application(String),
    /// A unique key or a key of the application. Brokers store both in one index.
    Any(String),
}

/// Result of a lookup.
#[derive(Debug, Default)]
pub struct SearchResult {
    /// In the order in which they were stored.
    pub messages: Vec<ReceivedMessage>,
    /// Groups that did not respond and may have more matches.
    pub unreachable: Vec<UnreachableGroup>,
    /// Whether a broker reached its result limit and may have older matches.
    pub is_truncated: bool,
    /// Whether a search of all topics has left out some that the user may not read.
    pub has_denied_topics: bool,
}

impl SearchResult {
    /// Returns whether the searched topics have no further matches.
    pub fn is_complete(&self) -> bool {
        self.unreachable.is_empty() && !self.is_truncated
    }

    fn merge(parts: Vec<SearchResult>) -> SearchResult {
        let mut found = SearchResult::default();
        for part in parts {
            found.messages.extend(part.messages);
            found.unreachable.extend(part.unreachable);
            found.is_truncated |= part.is_truncated;
            found.has_denied_topics |= part.has_denied_topics;
        }
        found.messages.sort_by_key(|message| (message.store_timestamp, message.log_offset));
        found
    }

    /// Returns the messages. Fails if there are none and a broker group, which may have some, did not respond.
    pub fn into_messages(self) -> Result<Vec<ReceivedMessage>, UnreachableGroup> {
        match self.unreachable.into_iter().next() {
            Some(group) if self.messages.is_empty() => Err(group),
            _ => Ok(self.messages),
        }
    }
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
        Ok(Search::on(routes, broker_groups(routes).await?).await)
    }

    /// Connects to these broker groups.
    pub async fn on(routes: &Routes, brokers: Vec<BrokerGroup>) -> Search {
        let groups = brokers.into_iter().map(|group| Group {
            name: group.name,
            has_master: group.master.is_some(),
            addresses: group.read_endpoints.addresses(),
            read_endpoints: Mutex::new(group.read_endpoints),
        });
        let search = Search { routes: routes.clone(), groups: groups.collect() };
        let connect = |index: usize| {
            let search = search.clone();
            async move { search.groups[index].connect(search.routes.connections()).await }
        };
        spawn_all((0..search.groups.len()).map(connect)).await;
        search
    }

    /// Returns the groups that have no master.
    pub fn without_master(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().filter(|group| !group.has_master).map(|group| group.name.as_str())
    }

    /// Returns whether requests are sent with a user's credentials.
    pub(crate) fn is_signed(&self) -> bool {
        self.routes.connections().signer().get().is_some()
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
        SearchResult::merge(spawn_all((0..self.groups.len()).map(call)).await)
    }

    async fn by_key_in(&self, group: &Group, criteria: &KeyQuery) -> SearchResult {
        let mut found = SearchResult::default();
        for topic in &criteria.topics {
            let messages = match self.candidates(group, topic, criteria).await {
                Ok(messages) => messages,
                Err(source) => {
                    found.unreachable.push(UnreachableGroup { broker_name: group.name.clone(), source });
                    break;
                }
            };
            found.is_truncated |= messages.len() >= MAX_RESULTS_PER_BROKER;
            found.messages.extend(messages.into_iter().filter(|message| criteria.matches(message)));
        }
        found
    }

    /// Queries a broker's index. A key with spaces is indexed word by word, and any word finds all matches unless its
    /// result is truncated.
    async fn candidates(
        &self,
        group: &Group,
        topic: &str,
        criteria: &KeyQuery,
    ) -> Result<Vec<ReceivedMessage>, RequestError> {
        let mut messages = Vec::new();
        for key in &criteria.key.words() {
            let header = &key.header(topic, &criteria.times);
            let records = self.call(group, |client| async move { query(&client, header).await }).await?;
            messages = read_records(&records, &group.name).messages;
            if messages.len() < MAX_RESULTS_PER_BROKER {
                break;
            }
        }
        Ok(messages)
    }

    /// Finds messages by unique key or offset message id. A unique key also matches the message's delay, retry and
    /// dead-letter records.
    pub async fn by_id(&self, id: &str, topic: Option<&str>) -> SearchResult {
        if let Some((address, offset)) = read_offset_msg_id(id) {
            let found = self.by_offset_id(address, offset).await;
            if !found.messages.is_empty() {
                return found;
            }
        }
        match topic {
            Some(topic) => self.by_unique_key(id, vec![topic.to_owned()]).await,
            None => {
                self.in_all_topics(SearchKey::Message(id.to_owned()), 0..=i64::MAX, all_topics::MAX_RELATED)
                    .await
            }
        }
    }

    /// Finds the records with this unique key, whenever they were stored.
    pub async fn by_unique_key(&self, id: &str, topics: Vec<String>) -> SearchResult {
        self.by_key(&KeyQuery { topics, key: SearchKey::Message(id.to_owned()), times: 0..=i64::MAX }).await
    }

    /// Finds the records with this unique key in a topic and among a consumer group's retries of it.
    pub async fn with_retries(&self, id: &str, topic: &str, group: &str) -> SearchResult {
        let key = SearchKey::WithRetries { id: id.to_owned(), group: group.to_owned() };
        self.by_key(&KeyQuery { topics: vec![topic.to_owned()], key, times: 0..=i64::MAX }).await
    }

    /// Returns whether a dead letter was resent, to its original topic or to its group.
    pub async fn was_resent(
        &self,
        letter: LetterId<'_>,
        original_topic: Option<&str>,
    ) -> Result<bool, UnreachableGroup> {
        let Some((topic, group)) = original_topic.zip(letter.topic.strip_prefix(DLQ_PREFIX)) else {
            return Ok(false);
        };
        // The dead letter can outlive its copy, and a copy can lack its mark.
        if self.call_mark(letter, true).await {
            return Ok(true);
        }
        Ok(!self.with_retries(letter.copy_id, topic, group).await.into_messages()?.is_empty())
    }

    /// Tells the broker that a dead letter was resent, so that it may expire. After a failure, it stays until a repeated
    /// command marks it, or until it is deleted.
    pub async fn mark_resent(&self, letter: LetterId<'_>) {
        self.call_mark(letter, false).await;
    }

    /// Returns whether the dead letter has the mark.
    async fn call_mark(&self, letter: LetterId<'_>, dry_run: bool) -> bool {
        let Some(group) = letter.topic.strip_prefix(DLQ_PREFIX) else { return false };
        let header = &ResendDeadLetter {
            group: group.into(),
            offset: letter.log_offset,
            new_id: letter.copy_id.into(),
            dry_run,
        };
        let request = |client| async move {
            let call = Call { client: &client, code: RequestCode::MARK_DEAD_LETTER_RESENT, timeout: TIMEOUT };
            Ok(call.send(header, &[]).await?.code == ResponseCode::SUCCESS)
        };
        matches!(self.call_group(letter.broker, request).await, Some(Ok(true)))
    }

    /// Finds a message by store host and physical offset. Queries only the cluster's brokers and never `address`
    /// itself, because the master or the group's addresses may have changed.
    pub async fn by_offset_id(&self, address: SocketAddr, offset: i64) -> SearchResult {
        let mut found = SearchResult::default();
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
        let mut read_endpoints = group.read_endpoints.lock().clone();
        let result = read_endpoints.call(self.routes.connections(), call).await;
        *group.read_endpoints.lock() = read_endpoints;
        result
    }
}

impl Group {
    /// Connects to the first reachable member in advance. Otherwise concurrent queries would each open a connection.
    async fn connect(&self, connections: &Connections) {
        let mut read_endpoints = self.read_endpoints.lock().clone();
        for _ in &self.addresses {
            if connections.to(read_endpoints.first()).await.is_ok() {
                break;
            }
            read_endpoints.rotate();
        }
        *self.read_endpoints.lock() = read_endpoints;
    }
}

impl SearchKey {
    fn text(&self) -> &str {
        match self {
            SearchKey::Message(text)
            | SearchKey::WithRetries { id: text, .. }
            | SearchKey::Application(text)
            | SearchKey::Any(text) => text,
        }
    }

    /// Returns the keys under which brokers have indexed the matches.
    fn words(&self) -> Vec<SearchKey> {
        let (SearchKey::Application(key) | SearchKey::Any(key)) = self else { return vec![self.clone()] };
        let words = key.rsplit(' ').filter(|word| !word.is_empty()).take(MAX_KEY_WORDS);
        words.map(|word| SearchKey::Application(word.to_owned())).collect()
    }

    /// Builds the request for the messages of a topic that have this key and a store time within `times`.
    pub fn header<'a>(&'a self, topic: &'a str, times: &RangeInclusive<i64>) -> QueryMessage<'a> {
        let (key, is_unique, retry_group) = match self {
            SearchKey::Message(id) => (id, true, None),
            SearchKey::WithRetries { id, group } => (id, true, Some(group.into())),
            SearchKey::Application(key) | SearchKey::Any(key) => (key, false, None),
        };
        QueryMessage {
            topic: Cow::Borrowed(topic),
            key: Cow::Borrowed(key),
            max_num: MAX_RESULTS_PER_BROKER as i32,
            begin_timestamp: *times.start(),
            end_timestamp: *times.end(),
            unique_key_query: is_unique.then_some(Cow::Borrowed("true")),
            index_type: None,
            retry_group,
        }
    }
}

impl KeyQuery {
    /// Filters a broker's results. Brokers match both kinds of keys, ignore the time range for a unique key, and also
    /// return trace records, which carry the keys of other messages.
    fn matches(&self, message: &ReceivedMessage) -> bool {
        let has_key = match &self.key {
            SearchKey::Message(id) | SearchKey::WithRetries { id, .. } => message.id == *id,
            SearchKey::Application(key) => message.has_key(key),
            SearchKey::Any(key) => message.id == *key || message.has_key(key),
        };
        has_key && self.times.contains(&message.store_timestamp)
    }
}

/// Returns the records of a topic that have a key. Empty if there are none.
pub async fn query(client: &Client, header: &QueryMessage<'_>) -> Result<Bytes, RequestError> {
    let call = Call { client, code: RequestCode::QUERY_MESSAGE, timeout: TIMEOUT };
    let response = none_on(ResponseCode::QUERY_NOT_FOUND, call.send_checked(header, &[]).await)?;
    Ok(response.map(|response| response.body).unwrap_or_default())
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
    use protocol::bodies::cluster_info::ClusterInfo;
    use protocol::bodies::route::BrokerData;
    use protocol::json::JsonBody;
    use protocol::message::{NewRecord, assign};

    use super::*;
    use client::mock_server::{self, MockRequest as Request, MockResponse};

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
