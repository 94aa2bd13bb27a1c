//! The query for the trace of a message.

use admin::search::Search;
use admin::trace::{self, Trace};
use protocol::codes::ResponseCode;

use super::Reader;
use crate::problem::{Problem, Result};
use crate::text::t;

impl Reader {
    /// Returns the trace of a message, or `None` if there is no such trace topic.
    pub async fn trace(&self, trace_topic: &str, id: &str) -> Result<Option<Trace>> {
        let known = self.topic_names().await?;
        if !known.user_topics.iter().chain(&known.system_topics).any(|topic| topic == trace_topic) {
            return Ok(None);
        }
        let _permit = self.permits.acquire().await;
        let trace = trace::find(&Search::start(&self.routes).await?, trace_topic, id).await;
        if trace
            .unreachable
            .iter()
            .any(|group| group.source.response_code() == Some(ResponseCode::NO_PERMISSION))
        {
            return Err(Problem::forbidden(t!(
                "the message trace needs the permission to read topic {trace_topic}",
                "查看消息轨迹需要主题 {trace_topic} 的读取权限"
            )));
        }
        Ok(Some(trace))
    }
}
