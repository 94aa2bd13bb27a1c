//! Queries for topic names, sizes, settings and queues.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use client::admin::{Admin, find_topic};
use client::system_topics::is_system_topic;
use client::{survey, tracks};
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::DLQ_PREFIX;
use serde::Serialize;

use super::{LIST_LASTS, Reader, VALUE_LASTS};
use crate::history::{Point, Series, per_second};
use crate::problem::{Problem, Result};

/// Sorted topic names, split into user topics and system topics.
pub struct Names {
    pub of_users: Vec<String>,
    pub of_brokers: Vec<String>,
}

/// The size of a topic. Counts are `None` if a broker group did not respond.
#[derive(Clone, Serialize)]
pub struct Size {
    pub topic: String,
    pub queues: Option<i64>,
    pub messages: Option<i64>,
    pub newest_ms: Option<i64>,
}

pub struct Sizes {
    pub topics: Vec<Size>,
    /// Reasons why the result is incomplete.
    pub gaps: Vec<String>,
}

#[derive(Default)]
pub struct Topic {
    /// By broker group.
    pub settings: BTreeMap<String, TopicConfig>,
    pub queues: Vec<Queue>,
    pub groups: BTreeSet<String>,
    pub rate_in: Vec<Point>,
    /// Reasons why the result is incomplete.
    pub gaps: Vec<String>,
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
        self.shared("topics", "", VALUE_LASTS, async {
            let all = Admin::new(self.routes.clone()).topics().await?;
            let (of_brokers, of_users) =
                all.into_iter().partition(|topic| is_system_topic(topic, &cluster.info));
            Ok(Names { of_users, of_brokers })
        })
        .await
    }

    pub async fn sizes(&self, topics: &[&str]) -> Result<Rc<Sizes>> {
        let cluster = self.cluster().await?;
        self.shared("sizes", &topics.join(" "), LIST_LASTS, async {
            let empty = |topic: &&str| Size {
                topic: (*topic).to_owned(),
                queues: Some(0),
                messages: Some(0),
                newest_ms: None,
            };
            let mut sizes = Sizes { topics: topics.iter().map(empty).collect(), gaps: Vec::new() };
            for broker in &cluster.brokers {
                let mut failed: Option<Problem> = None;
                for (topic, size) in topics.iter().zip(&mut sizes.topics) {
                    let ask = |client| async move { survey::queues(&client, topic).await };
                    let answer = match &failed {
                        // Reuse the error, so that an unavailable broker causes only one timeout.
                        Some(problem) if !problem.is_forbidden() => Err(problem.clone()),
                        _ => {
                            broker.ask(self.connections(), "count messages", ask).await.map_err(Problem::from)
                        }
                    };
                    for held in answer.iter().flat_map(|queues| queues.values()) {
                        size.queues = size.queues.map(|sum| sum + 1);
                        size.messages = size.messages.map(|sum| sum + held.max_offset - held.min_offset);
                        size.newest_ms = size.newest_ms.max(time(held.last_update_timestamp));
                    }
                    if let Err(problem) = answer {
                        (size.queues, size.messages, failed) = (None, None, Some(problem));
                    }
                }
                sizes.gaps.extend(failed.map(|problem| problem.text));
            }
            Ok(sizes)
        })
        .await
    }

    /// Returns the dead-letter topics that are not known to be empty, the one with the newest letter first.
    pub async fn dead_letters(&self) -> Result<Sizes> {
        let names = self.topic_names().await?;
        let names: Vec<&str> =
            names.of_brokers.iter().map(String::as_str).filter(|name| name.starts_with(DLQ_PREFIX)).collect();
        let all = self.sizes(&names).await?;
        let mut topics: Vec<Size> =
            all.topics.iter().filter(|size| size.messages != Some(0)).cloned().collect();
        topics.sort_by_key(|size| std::cmp::Reverse(size.newest_ms));
        Ok(Sizes { topics, gaps: all.gaps.clone() })
    }

    /// Reads a topic from the brokers, which know about a new topic before the name servers do.
    pub async fn topic(&self, name: &str) -> Result<Rc<Topic>> {
        let cluster = self.cluster().await?;
        self.shared("topic", name, VALUE_LASTS, async {
            let mut topic = Topic::default();
            let mut missing = Problem::not_found(format!("topic {name} does not exist"));
            for broker in &cluster.brokers {
                let ask = |client| async move {
                    let Some(settings) = find_topic(&client, name).await? else { return Ok(None) };
                    Ok(Some((
                        settings,
                        survey::queues(&client, name).await?,
                        tracks::groups_of(&client, name).await?,
                    )))
                };
                match broker.ask(self.connections(), &format!("look at topic {name}"), ask).await {
                    Ok(Some((settings, queues, groups))) => {
                        topic.settings.insert(broker.name.clone(), settings);
                        topic.groups.extend(groups.group_list);
                        topic.queues.extend(queues.into_iter().map(|(queue, held)| Queue {
                            broker: broker.name.clone(),
                            queue,
                            min_offset: held.min_offset,
                            max_offset: held.max_offset,
                            newest_ms: time(held.last_update_timestamp),
                        }));
                    }
                    Ok(None) => {}
                    Err(error) => {
                        missing = error.into();
                        topic.gaps.push(missing.text.clone());
                    }
                }
            }
            if topic.settings.is_empty() {
                return Err(missing);
            }
            // Use a separate series for each set of brokers, because the sum jumps when the set changes.
            let series = Series::Written(format!("{name} {:?}", topic.settings.keys()));
            let written =
                topic.gaps.is_empty().then(|| topic.queues.iter().map(|queue| queue.max_offset as f64).sum());
            topic.rate_in = per_second(&self.record(series, written));
            Ok(topic)
        })
        .await
    }
}

fn time(ms: i64) -> Option<i64> {
    (ms > 0).then_some(ms)
}
