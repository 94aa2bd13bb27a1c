//! Queries for topic names, sizes, settings and queues.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use admin::groups::requests::groups_of;
use admin::parallel::pipelined;
use admin::system_topics::is_system_topic;
use admin::topics::{Admin, find_topic};
use client::survey;
use protocol::bodies::topic_config::TopicConfig;
use serde::Serialize;

use super::{LIST_TTL, Reader, VALUE_TTL};
use crate::history::{Point, Series, per_second};
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

/// Sorted topic names, split into user topics and system topics.
pub struct Names {
    pub user_topics: Vec<String>,
    pub system_topics: Vec<String>,
}

/// The size of a topic. Counts are `None` if a broker group did not respond.
#[derive(Clone, Serialize)]
pub struct TopicSize {
    pub topic: String,
    pub queues: Option<i64>,
    pub messages: Option<i64>,
    pub newest_ms: Option<i64>,
}

pub struct TopicSizes {
    pub topics: Vec<TopicSize>,
    /// Reasons why the result is incomplete.
    pub warnings: Vec<Text>,
}

#[derive(Default)]
pub struct Topic {
    /// By broker group.
    pub settings: BTreeMap<String, TopicConfig>,
    pub queues: Vec<Queue>,
    pub groups: BTreeSet<String>,
    pub rate_in: Vec<Point>,
    /// Reasons why the result is incomplete.
    pub warnings: Vec<Text>,
}

#[derive(Clone, Serialize)]
pub struct Queue {
    pub broker: String,
    pub queue: i32,
    pub min_offset: i64,
    pub max_offset: i64,
    pub newest_ms: Option<i64>,
}

impl Reader {
    pub async fn topic_names(&self) -> Result<Rc<Names>> {
        let cluster = self.cluster().await?;
        self.cached("topics", "", VALUE_TTL, async {
            let all = Admin::new(self.routes.clone()).topics().await?;
            let (system_topics, user_topics) =
                all.into_iter().partition(|topic| is_system_topic(topic, &cluster.info));
            Ok(Names { user_topics, system_topics })
        })
        .await
    }

    pub async fn sizes(&self, topics: &[&str]) -> Result<Rc<TopicSizes>> {
        let cluster = self.cluster().await?;
        self.cached("sizes", &topics.join(" "), LIST_TTL, async {
            let empty = |topic: &&str| TopicSize {
                topic: (*topic).to_owned(),
                queues: Some(0),
                messages: Some(0),
                newest_ms: None,
            };
            let mut sizes = TopicSizes { topics: topics.iter().map(empty).collect(), warnings: Vec::new() };
            let by_broker = pipelined(&cluster.brokers, async |broker| {
                // Otherwise each of the requests would open a connection.
                let connect = broker.call(self.connections(), "count messages", |_| async { Ok(()) });
                let connected = connect.await.map_err(Problem::from);
                pipelined(topics, async |topic| {
                    connected.clone()?;
                    let request = |client| async move { survey::queues(&client, topic).await };
                    broker.call(self.connections(), "count messages", request).await.map_err(Problem::from)
                })
                .await
            });

            for responses in by_broker.await {
                let mut failed: Option<Problem> = None;
                for (response, size) in responses.into_iter().zip(&mut sizes.topics) {
                    for offsets in response.iter().flat_map(|queues| queues.values()) {
                        size.queues = size.queues.map(|sum| sum + 1);
                        size.messages =
                            size.messages.map(|sum| sum + offsets.max_offset - offsets.min_offset);
                        size.newest_ms = size.newest_ms.max(time(offsets.last_update_timestamp));
                    }
                    if let Err(problem) = response {
                        (size.queues, size.messages, failed) = (None, None, Some(problem));
                    }
                }
                sizes.warnings.extend(failed.map(|problem| problem.text));
            }
            Ok(sizes)
        })
        .await
    }

    /// Returns the dead-letter topics that are not known to be empty, the one with the newest letter first.
    pub async fn dead_letters(&self) -> Result<Rc<TopicSizes>> {
        self.cluster().await?;
        self.cached("dead letters", "", LIST_TTL, async {
            let all = admin::dead_letters::topics(&self.routes).await?;
            let is_whole = all.failures.is_empty();
            let sizes = all.sizes.into_values().map(|size| TopicSize {
                topic: size.topic,
                queues: is_whole.then_some(size.queues),
                messages: is_whole.then_some(size.messages),
                newest_ms: size.newest_ms,
            });
            let mut topics = Vec::from_iter(sizes.filter(|size| size.messages != Some(0)));
            topics.sort_by_key(|size| std::cmp::Reverse(size.newest_ms));

            let mut warnings = Vec::from_iter(all.failures.iter().map(Text::of));
            warnings.extend(all.has_denied.then(Text::denied_groups));
            Ok(TopicSizes { topics, warnings })
        })
        .await
    }

    /// Reads a topic from the brokers, which know about a new topic before the name servers do.
    pub async fn topic(&self, name: &str) -> Result<Rc<Topic>> {
        let cluster = self.cluster().await?;
        self.cached("topic", name, VALUE_TTL, async {
            let mut topic = Topic::default();
            let mut missing = Problem::not_found(t!("topic {name} does not exist", "主题 {name} 不存在"));
            for broker in &cluster.brokers {
                let request = |client| async move {
                    let Some(settings) = find_topic(&client, name).await? else { return Ok(None) };
                    Ok(Some((
                        settings,
                        survey::queues(&client, name).await?,
                        groups_of(&client, name).await?,
                    )))
                };
                match broker.call(self.connections(), &format!("read topic {name}"), request).await {
                    Ok(Some((settings, queues, groups))) => {
                        topic.settings.insert(broker.name.clone(), settings);
                        topic.groups.extend(groups.group_list);
                        topic.queues.extend(queues.into_iter().map(|(queue, offsets)| Queue {
                            broker: broker.name.clone(),
                            queue,
                            min_offset: offsets.min_offset,
                            max_offset: offsets.max_offset,
                            newest_ms: time(offsets.last_update_timestamp),
                        }));
                    }
                    Ok(None) => {}
                    Err(error) => {
                        missing = error.into();
                        topic.warnings.push(missing.text.clone());
                    }
                }
            }
            if topic.settings.is_empty() {
                return Err(missing);
            }
            // Use a separate series for each set of brokers, because the sum jumps when the set changes.
            let series = Series::Written(format!("{name} {:?}", topic.settings.keys()));
            let written = topic
                .warnings
                .is_empty()
                .then(|| topic.queues.iter().map(|queue| queue.max_offset as f64).sum());
            topic.rate_in = per_second(&self.record(series, written));
            Ok(topic)
        })
        .await
    }
}

fn time(ms: i64) -> Option<i64> {
    (ms > 0).then_some(ms)
}
