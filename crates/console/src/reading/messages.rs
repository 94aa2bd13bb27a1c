//! Queries for single messages, by position, id or key, and for their consumption status. Lists hold only summaries,
//! never bodies.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use admin::broker_groups::BrokerGroup;
use admin::search::{self, MAX_RESULTS_PER_BROKER, Search, SearchKey};
use admin::tracks::{self, Tracks};
use client::message::{ReceivedMessage, each_record};
use client::resend::{copy_id, original_topic};
use protocol::codes::ResponseCode;
use protocol::message::read_offset_msg_id;
use protocol::names::{SCHEDULE_TOPIC, TRACE_TOPIC};
use protocol::properties::names;
use serde::Serialize;

use super::Reader;
use super::browse::Filter;
use crate::problem::{Problem, Result};
use crate::text::{Text, t};
use crate::url::{self, Fields};
use crate::view::body::decode_gbk;

/// Messages on one page.
pub const MAX_MESSAGES: usize = 64;
/// Topics that are searched when none is named; each costs every broker group a request.
const MAX_TOPICS: usize = 2_000;
const EXCERPT_CHARS: usize = 120;

/// A message in a list.
#[derive(Serialize)]
pub struct Summary {
    pub id: String,
    pub topic: String,
    pub broker: String,
    pub queue: i32,
    pub offset: i64,
    pub log_offset: i64,
    pub stored_ms: i64,
    /// The MQTT topic name, if the message has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mqtt_name: Option<String>,
    pub tag: String,
    pub keys: String,
    pub bytes: usize,
    /// `None` if the body is not UTF-8.
    pub excerpt: Option<String>,
    /// Set instead of `excerpt` if the body is GBK.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gbk_excerpt: Option<String>,
    pub failed: i32,
    pub first_topic: Option<String>,
    /// Path of the message's page.
    pub path: String,
    #[serde(skip)]
    pub copy_id: String,
}

#[derive(Default)]
pub struct SearchResults {
    /// The newest first.
    pub messages: Vec<Summary>,
    /// The value of `before` that gives the next page.
    pub next: Option<String>,
    /// Reasons why the result is incomplete.
    pub warnings: Vec<Text>,
}

impl Summary {
    pub fn of(message: &ReceivedMessage) -> Summary {
        let excerpt = |text: &str| text.chars().take(EXCERPT_CHARS).collect::<String>();
        Summary {
            id: excerpt(&message.id),
            topic: message.topic.clone(),
            broker: message.broker_name.clone(),
            queue: message.queue_id,
            offset: message.queue_offset,
            log_offset: message.log_offset,
            stored_ms: message.store_timestamp,
            mqtt_name: admin::mqtt::name(message).map(excerpt),
            tag: excerpt(message.tag().unwrap_or_default()),
            keys: excerpt(message.property(names::KEYS).unwrap_or_default()),
            bytes: message.body.len(),
            excerpt: str::from_utf8(&message.body).ok().map(excerpt),
            gbk_excerpt: decode_gbk(&message.body).as_deref().map(excerpt),
            failed: message.reconsume_times,
            first_topic: original_topic(message).map(str::to_owned),
            path: url::path(&[
                "messages",
                &message.topic,
                &message.broker_name,
                &message.log_offset.to_string(),
            ]),
            copy_id: copy_id(message),
        }
    }
}

impl Reader {
    pub async fn message(&self, topic: &str, broker: &str, log_offset: i64) -> Result<ReceivedMessage> {
        let group = self.broker(broker).await?;
        let _permit = self.permits.acquire().await;
        let request = |client| async move {
            match search::view(&client, Some(topic), log_offset).await {
                // Brokers report a missing message as SYSTEM_ERROR.
                Err(error) if error.response_code() == Some(ResponseCode::SYSTEM_ERROR) => {
                    Ok(Default::default())
                }
                record => record,
            }
        };
        let record = group.call(self.connections(), "read a message", request).await?;
        each_record(&record, broker).flatten().find(|message| message.topic == topic).ok_or_else(|| {
            Problem::not_found(t!(
                "{broker} has no message of topic {topic} at {log_offset}; it may have expired",
                "{broker} 的物理位点 {log_offset} 处没有主题 {topic} 的消息，消息可能已过期"
            ))
        })
    }

    pub async fn tracks(&self, message: &ReceivedMessage) -> Result<Tracks> {
        let _permit = self.permits.acquire().await;
        Ok(tracks::tracks(&Search::start(&self.routes).await?, message, &[]).await?)
    }

    /// Returns whether a dead letter's resent copy exists. Fails if no copy is found while a broker group is
    /// unavailable.
    pub async fn was_resent(&self, search: &Search, letter: &Summary) -> Result<bool> {
        let _permit = self.permits.acquire().await;
        let found = search.was_resent(&letter.copy_id, &letter.topic, letter.first_topic.as_deref()).await;
        found.map_err(|unreachable| Problem { may_be_done: false, ..unreachable.into() })
    }

    /// Finds the messages with the ID or key in the field `q`.
    pub async fn find_by_term(&self, brokers: &[BrokerGroup], fields: &Fields) -> Result<SearchResults> {
        if Filter::has_text_or_position(fields) {
            return Err(Problem::invalid(t!(
                "search either by ID or key, or by text and position; clear one of them",
                "按 ID 或 Key 查询与按内容和位置查询不能同时使用，请清空其中一项"
            )));
        }
        let times = fields.time("since")?.unwrap_or(0)..=fields.time("until")?.unwrap_or(i64::MAX);
        self.find(brokers, fields.required("q")?, fields.get("topic"), times).await
    }

    /// Finds the messages whose id, offset id or key is `term`.
    async fn find(
        &self,
        brokers: &[BrokerGroup],
        term: &str,
        topic: Option<&str>,
        times: RangeInclusive<i64>,
    ) -> Result<SearchResults> {
        let known = self.topic_names().await?;
        let _permit = self.permits.acquire().await;
        let mut found = SearchResults::default();
        if let Some((address, offset)) = read_offset_msg_id(term) {
            let by_offset = Search::start(&self.routes).await?.by_offset_id(address, offset).await;
            if let Some(message) = by_offset.messages.first() {
                return Ok(SearchResults { messages: vec![Summary::of(message)], ..found });
            }
        }
        // Skip the trace topic, which carries the keys of other messages. Always include the schedule topic, which not
        // every name server lists.
        let all = known.user_topics.iter().chain(&known.system_topics).map(String::as_str);
        let all = all.filter(|topic| ![TRACE_TOPIC, SCHEDULE_TOPIC].contains(topic)).chain([SCHEDULE_TOPIC]);
        let topics = topic.map_or_else(|| all.collect(), |topic| vec![topic]);
        if topics.len() > MAX_TOPICS {
            found.warnings.push(t!(
                "only {MAX_TOPICS} of {all} topics were searched; name the topic",
                "只查询了 {all} 个主题中的 {MAX_TOPICS} 个，请指定主题",
                all = topics.len()
            ));
        }
        // Brokers store ids and keys in one index, so this query finds both.
        let key = SearchKey::Application(term.to_owned());
        let mut is_truncated = false;
        for broker in brokers {
            let mut failed = None;
            for topic in topics.iter().take(MAX_TOPICS) {
                let query = &key.header(topic, &times);
                let request = |client| async move { search::query(&client, query).await };
                match broker.call(self.connections(), "search", request).await.map_err(Problem::from) {
                    Ok(records) => {
                        for (index, message) in each_record(&records, &broker.name).flatten().enumerate() {
                            is_truncated |= index + 1 >= MAX_RESULTS_PER_BROKER;
                            // The key index also returns hash collisions.
                            let is_match = message.id == term || message.has_key(term);
                            if is_match && times.contains(&message.store_timestamp) {
                                found.messages.push(Summary::of(&message));
                            }
                        }
                    }
                    Err(problem) if problem.is_forbidden() => {
                        failed = Some(t!(
                            "topics that you may not read were not searched",
                            "未查询你无权读取的主题"
                        ))
                    }
                    Err(problem) => {
                        failed = Some(problem.text);
                        break;
                    }
                }
                found.messages.sort_by_key(|message| Reverse((message.stored_ms, message.log_offset)));
                is_truncated |= found.messages.len() > MAX_MESSAGES;
                found.messages.truncate(MAX_MESSAGES);
            }
            found.warnings.extend(failed);
        }
        found.warnings.extend(is_truncated.then(|| {
            t!(
                "older messages may have this key too; set Until to see them",
                "更早的消息也可能带有该 Key，请设置结束时间后再查询"
            )
        }));
        Ok(found)
    }
}
