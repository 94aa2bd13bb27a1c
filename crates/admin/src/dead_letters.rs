//! Counts the dead letters of all consumer groups.

use std::collections::BTreeMap;

use client::routes::Routes;
use client::{Client, RequestError, survey};
use protocol::bodies::group_lag::{DeadLetterTopic, Page};
use protocol::codes::RequestCode;
use protocol::names::DLQ_PREFIX;

use crate::AdminError;
use crate::broker_groups::broker_groups;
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
