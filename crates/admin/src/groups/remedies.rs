//! Two narrow changes of a consumer group's offsets: skipping one message, and deleting the offsets in one topic.

use client::broker::{TIMEOUT, call_ok};
use client::message::ReceivedMessage;
use client::{Call, RequestError};
use protocol::bodies::message_queue::MessageQueue;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::{DeleteConsumerOffsets, SkipMessage};

use super::requests::{self, Target};
use super::{Groups, Position, next_message};
use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups, broker_groups_with_masters};
use crate::extension::if_supported;

#[derive(Debug, thiserror::Error)]
pub enum RemedyError {
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error("consumer group {group} does not wait at offset {offset} of that queue, so nothing is skipped")]
    NotWaiting { group: String, offset: i64 },
    #[error("consumer group {group} has no offsets in topic {topic}")]
    NoOffsets { group: String, topic: String },
    #[error("consumers of group {group} still read topic {topic}; unsubscribe or stop them first")]
    StillRead { group: String, topic: String },
    #[error("{0} runs Apache RocketMQ, and cannot delete the offsets of one topic")]
    ApacheBroker(String),
}

/// The skipping of one message.
pub struct Skip {
    pub group: String,
    pub position: Position,
    /// `None` if the user may not read it.
    pub message: Option<ReceivedMessage>,
    broker: BrokerGroup,
}

impl Groups {
    /// Checks that the message at `offset` is the oldest that a group has not consumed in a queue. Changes nothing.
    pub async fn plan_skip(
        &self,
        group: &str,
        queue: &MessageQueue,
        offset: i64,
    ) -> Result<Skip, RemedyError> {
        let described = self.describe(group).await?;
        let is_waiting = |at: &Position| at.queue() == *queue && at.lag() > 0 && at.oldest() == offset;
        let position = described.queues.into_iter().map(|(at, _)| at).find(is_waiting);
        let broker =
            broker_groups(&self.routes).await?.into_iter().find(|broker| broker.name == queue.broker_name);
        let Some((position, broker)) = position.zip(broker).filter(|_| !described.summary.is_broadcasting)
        else {
            return Err(RemedyError::NotWaiting { group: group.to_owned(), offset });
        };

        let read = async |client| Ok(next_message(&client, &position).await);
        let message = broker.call_master(self.routes.connections(), "read the next message", read).await?;
        Ok(Skip { group: group.to_owned(), position, message, broker })
    }

    /// Skips the message, unless the group has moved since the plan.
    pub async fn skip(&self, skip: &Skip) -> Result<(), RemedyError> {
        let Skip { group, position, .. } = skip;
        let Position { topic, queue_id, .. } = position;
        let offset = position.oldest();
        // Only Gantry brokers check this themselves.
        self.plan_skip(group, &position.queue(), offset).await?;

        let request = async |client| {
            let header =
                SkipMessage { group: group.into(), topic: topic.into(), queue_id: *queue_id, offset };
            let call = Call { client: &client, code: RequestCode::SKIP_MESSAGE, timeout: 2 * TIMEOUT };
            if if_supported(call.send_checked(&header, &[]).await)?.is_none() {
                requests::check_resets_by_offset(&client, group).await?;
                requests::reset(
                    &client,
                    group,
                    topic,
                    Target::Offset { queue_id: *queue_id, offset: offset + 1 },
                )
                .await?;
            }
            Ok(())
        };
        Ok(skip.broker.call_master(self.routes.connections(), "skip a message", request).await?)
    }

    /// Checks that a group's offsets in a topic can be deleted. Returns the number of its unread messages there.
    pub async fn plan_offset_deletion(&self, group: &str, topic: &str) -> Result<i64, RemedyError> {
        let topics = self.describe(group).await?.summary.topics;
        if !topics.contains_key(topic) {
            return Err(RemedyError::NoOffsets { group: group.to_owned(), topic: topic.to_owned() });
        }
        self.send_deletion(group, topic, true).await?;

        let with_retries = topics
            .values()
            .filter(|it| protocol::pop::origin(&it.topic, group).unwrap_or(&it.topic) == topic);
        Ok(with_retries.map(|it| it.lag).sum())
    }

    /// Deletes a group's offsets in a topic on every master. Its consumers of other topics keep running.
    pub async fn delete_offsets(&self, group: &str, topic: &str) -> Result<(), RemedyError> {
        self.send_deletion(group, topic, true).await?;
        self.send_deletion(group, topic, false).await
    }

    async fn send_deletion(&self, group: &str, topic: &str, dry_run: bool) -> Result<(), RemedyError> {
        let operation = format!("delete the offsets of consumer group {group} in topic {topic}");
        let header = DeleteConsumerOffsets { group: group.into(), topic: topic.into(), dry_run };

        for broker in broker_groups_with_masters(&self.routes, &operation).await? {
            let request =
                async |client| match call_ok(&client, RequestCode::DELETE_CONSUMER_OFFSETS, &header, &[])
                    .await
                {
                    Err(RequestError::Rejected { code: ResponseCode::ILLEGAL_OPERATION, .. }) => {
                        Ok(Err(RemedyError::StillRead { group: group.to_owned(), topic: topic.to_owned() }))
                    }
                    Err(RequestError::Rejected {
                        code: ResponseCode::REQUEST_CODE_NOT_SUPPORTED, ..
                    }) => Ok(Err(RemedyError::ApacheBroker(broker.name.clone()))),
                    other => other.map(Ok),
                };
            broker.call_master(self.routes.connections(), &operation, request).await??;
        }
        Ok(())
    }
}
