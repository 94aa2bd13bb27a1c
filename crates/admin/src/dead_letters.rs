//! Counts the dead letters of all consumer groups, and deletes those of one.

use std::collections::BTreeMap;
use std::ops::Range;

use client::broker::TIMEOUT;
use client::routes::Routes;
use client::{Call, Client, RequestError, survey};
use protocol::bodies::group_lag::{DeadLetterTopic, Page};
use protocol::codes::RequestCode;
use protocol::names::{DLQ_PREFIX, dlq_topic};
use protocol::requests::DeleteDeadLetters;

use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups};
use crate::extension::{self, if_permitted};
use crate::parallel::{pipelined, try_pipelined};
use crate::topics::Admin;

/// The dead-letter topics of a cluster.
#[derive(Default)]
pub struct DeadLetterTopics {
    /// By topic.
    pub sizes: BTreeMap<String, DeadLetterTopic>,
    /// Whether topics that the user may not query are left out.
    pub has_denied: bool,
    /// The errors of the broker groups that are not counted.
    pub failures: Vec<AdminError>,
}

/// Returns the size of each dead-letter topic.
pub async fn topics(routes: &Routes) -> Result<DeadLetterTopics, AdminError> {
    let connections = routes.connections();
    let operation = "count dead letters";
    let pages = pipelined(broker_groups(routes).await?, async |broker| {
        let list = |client| async move {
            extension::list(&client, RequestCode::LIST_DEAD_LETTER_TOPICS, None).await
        };
        if let Some(page) = broker.call(connections, operation, list).await? {
            return Ok(page);
        }
        let names = &Admin::new(routes.clone()).topics().await?;
        broker.call(connections, operation, |client| async move { count_each(&client, names).await }).await
    });

    let mut all = DeadLetterTopics::default();
    for page in pages.await {
        let Ok(page) = page.map_err(|error| all.failures.push(error)) else { continue };
        all.has_denied |= page.denied > 0;
        for part in page.items {
            let size = all.sizes.entry(part.topic.clone()).or_default();
            size.topic = part.topic;
            size.queues += part.queues;
            size.messages += part.messages;
            size.newest_ms = size.newest_ms.max(part.newest_ms);
        }
    }
    Ok(all)
}

/// The dead letters of a consumer group in one queue.
pub struct QueueLetters {
    pub broker: BrokerGroup,
    pub queue_id: i32,
    pub offsets: Range<i64>,
}

impl QueueLetters {
    /// Returns their number.
    pub fn count(&self) -> i64 {
        self.offsets.end - self.offsets.start
    }

    /// Deletes them. Dead letters that were stored since they were listed stay.
    pub async fn delete(&self, routes: &Routes, group: &str) -> Result<(), AdminError> {
        let header =
            DeleteDeadLetters { group: group.into(), queue_id: self.queue_id, offset: self.offsets.end };
        let request = |client| async move {
            // The response waits for the disk and the slaves.
            let call = Call { client: &client, code: RequestCode::DELETE_DEAD_LETTERS, timeout: 2 * TIMEOUT };
            call.send_checked(&header, &[]).await.map(drop)
        };
        self.broker.call_master(routes.connections(), "delete dead letters", request).await
    }
}

/// Returns the queues in which a consumer group has dead letters.
///
/// # Errors
/// Also fails if a broker group has no master.
pub async fn of_group(routes: &Routes, group: &str) -> Result<Vec<QueueLetters>, AdminError> {
    let topic = &dlq_topic(group);
    let lists = try_pipelined(broker_groups(routes).await?, async |broker| {
        let request = |client| async move { survey::queues(&client, topic).await };
        let queues = broker.call_master(routes.connections(), "count dead letters", request).await?;

        let letters = queues.into_iter().map(|(queue_id, bounds)| QueueLetters {
            broker: broker.clone(),
            queue_id,
            offsets: bounds.min_offset..bounds.max_offset,
        });
        Ok::<_, AdminError>(Vec::from_iter(letters.filter(|letters| letters.count() > 0)))
    });
    Ok(lists.await?.into_iter().flatten().collect())
}

async fn count_each(client: &Client, topics: &[String]) -> Result<Page<DeadLetterTopic>, RequestError> {
    let sizes = try_pipelined(topics.iter().filter(|topic| topic.starts_with(DLQ_PREFIX)), async |topic| {
        if_permitted(
            survey::queues(client, topic)
                .await
                .map(|queues| DeadLetterTopic::of(topic, queues.into_values())),
        )
    });
    Ok(sizes.await?.into_iter().collect())
}
