//! Queries for MQTT sessions and retained messages. Lists hold only summaries, never payloads.

use std::rc::Rc;

use admin::mqtt::{self, Home};
use client::message::ReceivedMessage;
use protocol::mqtt::{SessionKey, SessionPage, SessionState, SessionSummary};

use super::messages::Summary;
use super::{Reader, VALUE_TTL};
use crate::problem::{Problem, Result};
use crate::text::t;
use crate::url::Fields;

/// Sessions, or retained messages, on one page.
const ROWS: u32 = 50;

/// A retained message in a list.
pub struct Retained {
    pub name: String,
    pub qos: Option<u8>,
    pub published_ms: i64,
    pub summary: Summary,
}

pub struct RetainedPage {
    pub messages: Vec<Retained>,
    /// The `after` of the next page.
    pub next: Option<String>,
}

/// Returns the session that the fields `client_id` and `user` name. Spaces are part of a client ID.
pub fn session_key(fields: &Fields) -> SessionKey {
    SessionKey {
        client_id: fields.verbatim("client_id").to_owned(),
        user: fields.verbatim("user").to_owned(),
    }
}

impl Reader {
    /// Returns the home group, or `None` if no registered broker group has MQTT state.
    pub async fn mqtt_home(&self) -> Result<Rc<Option<Home>>> {
        let cluster = self.cluster().await?;
        let find = async { Ok(mqtt::find_home(self.connections(), &cluster.brokers).await?) };
        self.cached("mqtt home", "", VALUE_TTL, find).await
    }

    pub async fn required_mqtt_home(&self) -> Result<Home> {
        Option::clone(&*self.mqtt_home().await?).ok_or_else(|| {
            Problem::not_found(t!(
                "no registered broker group has MQTT state",
                "已注册的 Broker 组均没有 MQTT 状态"
            ))
        })
    }

    pub async fn mqtt_sessions(&self, prefix: &str, after: Option<SessionKey>) -> Result<Rc<SessionPage>> {
        let (home, name) = (self.required_mqtt_home().await?, format!("{prefix:?} {after:?}"));
        self.cached("mqtt sessions", &name, VALUE_TTL, async {
            Ok(home.sessions(prefix, after, ROWS).await?)
        })
        .await
    }

    pub async fn mqtt_session(&self, key: &SessionKey) -> Result<(SessionSummary, SessionState)> {
        let home = self.required_mqtt_home().await?;
        let _permit = self.permits.acquire().await;
        let summary = home.find_sessions(&key.client_id, Some(&key.user)).await?.pop();
        summary.zip(home.session(key).await?).ok_or_else(|| {
            Problem::not_found(t!(
                "MQTT session {id:?} does not exist",
                "MQTT 会话 {id:?} 不存在",
                id = key.client_id
            ))
        })
    }

    pub async fn retained_messages(&self, filter: Option<&str>, after: &str) -> Result<Rc<RetainedPage>> {
        let (home, name) = (self.required_mqtt_home().await?, format!("{filter:?} {after:?}"));
        filter.map_or(Ok(()), check_filter)?;
        self.cached("retained", &name, VALUE_TTL, async {
            let list = home.retained(filter, after, ROWS).await.map_err(explain)?;
            let messages = list.messages.iter().map(|message| Retained {
                name: mqtt::name(message).unwrap_or_default().to_owned(),
                qos: mqtt::qos(message),
                published_ms: message.born_timestamp,
                summary: Summary::of(message),
            });
            Ok(RetainedPage { messages: messages.collect(), next: list.next })
        })
        .await
    }

    pub async fn retained_message(&self, name: &str) -> Result<ReceivedMessage> {
        check_filter(name)?;
        let home = self.required_mqtt_home().await?;
        let _permit = self.permits.acquire().await;
        let found = home.retained(Some(name), "", 1).await.map_err(explain)?.messages.pop();
        found.filter(|message| mqtt::name(message) == Some(name)).ok_or_else(|| {
            Problem::not_found(t!("{name:?} has no retained message", "{name:?} 没有保留消息"))
        })
    }
}

pub fn check_filter(filter: &str) -> Result<()> {
    if mqtt::is_filter(filter) {
        Ok(())
    } else {
        Err(Problem::invalid(t!(
            "the topic filter is {filter:?}; + and # must be whole levels, and # the last, as in a/+/b/#",
            "主题过滤器的值为 {filter:?}；+ 和 # 必须独占一个层级，且 # 只能位于末尾，例如 a/+/b/#"
        )))
    }
}

fn explain(error: admin::AdminError) -> Problem {
    Problem::from(error).explain_denial(t!(
        "retained messages need the Update permission on the cluster",
        "查看保留消息需要集群的 Update 权限"
    ))
}
