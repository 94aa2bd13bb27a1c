//! Queries for single messages, by position, id or key, and for their consumption status. Lists hold only summaries,
//! never bodies.

use std::ops::RangeInclusive;

use admin::broker_groups::BrokerGroup;
use admin::history::{History, history};
use admin::parallel::pipelined;
use admin::search::{self, KeyQuery, Search, SearchKey};
use client::message::{ReceivedMessage, each_record};
use client::resend::{copy_id, original_topic};
use protocol::codes::ResponseCode;
use protocol::message::read_offset_msg_id;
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

    pub async fn message_history(&self, message: &ReceivedMessage) -> Result<History> {
        let _permit = self.permits.acquire().await;
        Ok(history(&Search::start(&self.routes).await?, message).await?)
    }

    /// Returns for each dead letter whether its resent copy exists. Fails for one whose copy is not found while a broker
    /// group is unavailable.
    pub async fn were_resent(&self, search: &Search, letters: &[Summary]) -> Vec<Result<bool>> {
        let _permit = self.permits.acquire().await;
        pipelined(letters, async |letter| {
            let Summary { topic, broker, log_offset, copy_id, .. } = letter;
            let id = admin::search::LetterId { topic, broker, log_offset: *log_offset, copy_id };
            let found = search.was_resent(id, letter.first_topic.as_deref()).await;
            found.map_err(|unreachable| Problem { may_be_done: false, ..unreachable.into() })
        })
        .await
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
        let _permit = self.permits.acquire().await;
        let mut found = SearchResults::default();
        if let Some((address, offset)) = read_offset_msg_id(term) {
            let by_offset = Search::start(&self.routes).await?.by_offset_id(address, offset).await;
            if let Some(message) = by_offset.messages.first() {
                return Ok(SearchResults { messages: vec![Summary::of(message)], ..found });
            }
        }

        let search = Search::on(&self.routes, brokers.to_vec()).await;
        let key = SearchKey::Any(term.to_owned());
        let result = match topic {
            Some(topic) => search.by_key(&KeyQuery { topics: vec![topic.to_owned()], key, times }).await,
            None => search.in_all_topics(key, times, MAX_MESSAGES).await,
        };
        found.messages.extend(result.messages.iter().rev().take(MAX_MESSAGES).map(Summary::of));

        let denied = || t!("topics that you may not read were not searched", "未查询你无权读取的主题");
        found.warnings.extend(result.has_denied_topics.then(denied));
        found.warnings.extend(
            result.unreachable.into_iter().map(|group| Problem::from(group).explain_denial(denied()).text),
        );
        let is_truncated = result.is_truncated || result.messages.len() > MAX_MESSAGES;
        found.warnings.extend(is_truncated.then(|| {
            t!(
                "older messages may have this key too; set Until to see them",
                "更早的消息也可能带有该 Key，请设置结束时间后再查询"
            )
        }));
        Ok(found)
    }
}
