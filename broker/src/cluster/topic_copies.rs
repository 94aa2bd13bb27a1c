//! Gives a topic that a send has created to the other broker groups. Its producers use the route of the template at
//! first, which has all groups. Their keys would move at their next route if only some groups had the topic.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::broker::{create_topic, topic_config};
use client::topic_settings::without_list_state;
use futures::future::join_all;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::ResponseCode;
use tokio::time::timeout;

use crate::catalog::state::Catalog;
use crate::catalog::tables::due_topics::MAX_DUE_TOPICS;
use crate::log::peers::{Peers, is_transient};

/// Time between two attempts while a broker group is down.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Copies topics until it is cancelled.
pub async fn run(catalog: &Catalog, peers: &Peers) {
    // By topic, the broker groups that have it.
    let mut due: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    loop {
        let added = catalog.due_copies.take();
        let added = if due.is_empty() {
            added.await
        } else {
            timeout(RETRY_INTERVAL, added).await.unwrap_or_default()
        };
        due.extend(added.into_iter().take(MAX_DUE_TOPICS - due.len()).map(|topic| (topic, BTreeSet::new())));

        let Some(masters) = peers.all_groups(catalog).await else { continue };
        let copies = masters.iter().map(|(group, master)| async {
            let lacking = due.iter().filter(|(_, done)| !done.contains(group));
            copy_to(catalog, peers, master.as_deref(), lacking.map(|(topic, _)| topic.clone()).collect())
                .await
        });

        for (group, copied) in masters.keys().zip(join_all(copies).await) {
            for topic in copied {
                // The first list needs the topic on every running broker group.
                catalog.due_lists.add(&topic);
                due.entry(topic).or_default().insert(group.clone());
            }
        }
        due.retain(|topic, done| {
            catalog.topics.get(topic).is_some() && masters.keys().any(|group| !done.contains(group))
        });
    }
}

/// Returns those of the topics that need no further attempt on this master.
async fn copy_to(catalog: &Catalog, peers: &Peers, master: Option<&str>, topics: Vec<String>) -> Vec<String> {
    let mut copied = Vec::new();
    let Some(master) = master else { return copied };

    for topic in topics.iter().filter_map(|name| catalog.topics.get(name)) {
        if create_if_missing(peers, master, &topic).await.is_none() {
            break;
        }
        copied.push(topic.topic_name.clone());
    }
    copied
}

/// Returns `None` if the master cannot respond now. One that rejects the topic, as at a limit, is left without it.
async fn create_if_missing(peers: &Peers, master: &str, topic: &TopicConfig) -> Option<()> {
    let client = peers.connect(master).await?;
    let result = match topic_config(&client, &topic.topic_name).await {
        Err(e) if e.response_code() == Some(ResponseCode::TOPIC_NOT_EXIST) => {
            create_topic(&client, &without_list_state(topic)).await
        }
        other => other.map(drop),
    };
    result.map_or_else(|e| e.response_code().filter(|code| !is_transient(*code)).map(drop), Some)
}
