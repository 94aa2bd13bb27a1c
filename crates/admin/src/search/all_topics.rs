//! Searches all topics of a cluster: with FIND_MESSAGES where a broker has it, and otherwise with one pipelined query
//! per topic.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use client::message::{ReceivedMessage, each_record};
use client::routes::RouteError;
use client::{Call, Client, RequestError};
use futures_util::{StreamExt, stream};
use protocol::bodies::message_state::FoundMessages;
use protocol::codes::RequestCode;
use protocol::names::{PENDING_TOPICS, TRACE_TOPIC, is_group_topic};
use protocol::requests::FindMessages;

use super::{Group, KeyQuery, MAX_RESULTS_PER_BROKER, Search, SearchKey, SearchResult, UnreachableGroup};
use crate::AdminError;
use crate::extension::{PAGE_TIMEOUT, if_permitted, if_supported};
use crate::parallel::{MAX_IN_FLIGHT, pipelined};
use crate::topics::Admin;

/// Maximum number of records of one message per broker group: 16 retries in each of 100 consumer groups fit.
pub(super) const MAX_RELATED: usize = 4096;
/// Maximum size of the bodies that are kept per broker group.
const MAX_FOUND_BYTES: usize = 64 << 20;
/// Maximum number of records with one word of a key that are read per broker group.
const MAX_CANDIDATES: usize = 16_384;

struct Wanted<'a> {
    query: KeyQuery,
    max: usize,
    /// Where each topic costs a request, only this one and the internal topics are searched.
    around: Option<&'a str>,
}

impl Search {
    /// Finds the newest `max` messages with a key on each broker group, in all topics that the user may read.
    pub async fn in_all_topics(
        &self,
        key: SearchKey,
        times: RangeInclusive<i64>,
        max: usize,
    ) -> SearchResult {
        self.find(&Wanted { query: KeyQuery { topics: Vec::new(), key, times }, max, around: None }).await
    }

    /// Finds all records of a message of `topic`, including its pending records, retries and dead letters.
    pub(crate) async fn related(&self, id: &str, topic: &str) -> SearchResult {
        let query =
            KeyQuery { topics: Vec::new(), key: SearchKey::Message(id.to_owned()), times: 0..=i64::MAX };
        self.find(&Wanted { query, max: MAX_RELATED, around: Some(topic) }).await
    }

    async fn find(&self, wanted: &Wanted<'_>) -> SearchResult {
        let parts = pipelined(self.groups.iter(), async |group| {
            let mut found = SearchResult::default();
            if let Err(source) = self.find_in(group, wanted, &mut found).await {
                found.unreachable.push(UnreachableGroup { broker_name: group.name.clone(), source });
            }
            found
        });
        SearchResult::merge(parts.await)
    }

    async fn find_in(
        &self,
        group: &Group,
        wanted: &Wanted<'_>,
        found: &mut SearchResult,
    ) -> Result<(), RequestError> {
        let on_disk =
            self.call(group, |client| async move { find_on_disk(&client, &group.name, wanted).await });
        let mut topics = match on_disk.await? {
            Some((result, archived_topics)) => {
                *found = result;
                archived_topics
            }
            None => self.topic_names().await?,
        };
        if let Some(around) = wanted.around {
            topics.retain(|topic| {
                topic == around || is_group_topic(topic) || PENDING_TOPICS.contains(&&**topic)
            });
        }

        let queries = stream::iter(&topics).map(|topic| self.candidates(group, topic, &wanted.query));
        let mut responses = queries.buffer_unordered(MAX_IN_FLIGHT);
        while let Some(response) = responses.next().await {
            let Some(messages) = if_permitted(response)? else {
                found.has_denied_topics = true;
                continue;
            };
            found.is_truncated |= messages.len() >= MAX_RESULTS_PER_BROKER;
            wanted.add(messages, found);
        }
        Ok(())
    }

    /// Returns the topics that can hold messages. Name servers do not list all pending topics.
    async fn topic_names(&self) -> Result<Vec<String>, RequestError> {
        let mut topics = match Admin::new(self.routes.clone()).topics().await {
            Ok(topics) => BTreeSet::from_iter(topics),
            Err(AdminError::Route(RouteError::NoNameServer(error))) => return Err(error),
            Err(error) => unreachable!("the name servers that listed the brokers are configured: {error}"),
        };
        topics.extend(PENDING_TOPICS.map(str::to_owned));
        // Trace records have the keys of other messages.
        topics.remove(TRACE_TOPIC);
        Ok(topics.into_iter().collect())
    }
}

impl Wanted<'_> {
    /// Adds the matches among `candidates`, and keeps the newest that fit.
    fn add(&self, candidates: impl IntoIterator<Item = ReceivedMessage>, found: &mut SearchResult) {
        let messages = &mut found.messages;
        let mut bytes: usize = messages.iter().map(|message| message.body.len()).sum();

        for message in candidates.into_iter().filter(|message| self.query.matches(message)) {
            let Err(index) =
                messages.binary_search_by_key(&Reverse(message.log_offset), |it| Reverse(it.log_offset))
            else {
                continue;
            };
            bytes += message.body.len();
            messages.insert(index, message);

            while messages.len() > self.max || (bytes > MAX_FOUND_BYTES && messages.len() > 1) {
                bytes -= messages.pop().map_or(0, |oldest| oldest.body.len());
                found.is_truncated = true;
            }
        }
    }
}

/// Returns the matches on a broker's disk, and the topics that have more in the archive. `None` for a Java broker.
async fn find_on_disk(
    client: &Client,
    broker_name: &str,
    wanted: &Wanted<'_>,
) -> Result<Option<(SearchResult, Vec<String>)>, RequestError> {
    let call = Call { client, code: RequestCode::FIND_MESSAGES, timeout: PAGE_TIMEOUT };
    let mut found = SearchResult::default();

    // Any word of a key finds all matches, unless too many other messages have that word.
    for word in wanted.query.key.words() {
        let mut header = FindMessages {
            key: word.text().into(),
            begin_timestamp: *wanted.query.times.start(),
            end_timestamp: *wanted.query.times.end(),
            before: i64::MAX,
            max_num: wanted.max.clamp(MAX_RESULTS_PER_BROKER, MAX_CANDIDATES) as i32 + 1,
        };

        let mut candidates = 0;
        while candidates < MAX_CANDIDATES.max(wanted.max) {
            let Some(response) = if_supported(call.send_checked(&header, &[]).await)? else {
                return Ok(None);
            };
            let mut parts = response.body.splitn(2, |byte| *byte == b'\n');
            let head: FoundMessages = serde_json::from_slice(parts.next().unwrap_or_default())
                .map_err(|error| call.unreadable(error))?;

            let records = each_record(parts.next().unwrap_or_default(), broker_name).flatten();
            wanted.add(records.inspect(|_| candidates += 1), &mut found);
            found.has_denied_topics = head.has_denied_topics;

            match head.next {
                _ if found.is_truncated => return Ok(Some((found, Vec::new()))),
                None => return Ok(Some((found, head.archived_topics))),
                Some(next) if next < header.before => header.before = next,
                Some(_) => return Err(call.unreadable("the search does not advance")),
            }
        }
    }
    Ok(Some((SearchResult { is_truncated: true, ..found }, Vec::new())))
}
