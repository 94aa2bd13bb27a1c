//! Admin operations on the route table's topics: register (217), delete (216), change write permission (205, 327) and
//! list (206, 224, 304, 311-313).

use std::collections::BTreeMap;

use protocol::bodies::route::QueueData;
use protocol::bodies::topic_config::{perm, topic_sys_flag};
use protocol::bodies::topic_list::TopicList;

use super::{HostedTopic, RegisterError, Routes};

/// Selects which topics of a unitized deployment to list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnitTopics {
    /// Topics with the unit flag (GET_UNIT_TOPIC_LIST).
    Unit,
    /// Topics with the unit subscription flag (GET_HAS_UNIT_SUB_TOPIC_LIST).
    UnitSubscribed,
    /// Topics with the unit subscription flag but without the unit flag (GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST).
    UnitSubscribedOnly,
}

impl Routes {
    /// Adds queues of a topic to the table. Does nothing if any of them names an unknown broker.
    ///
    /// # Errors
    /// [`RegisterError::Limit`]. Nothing was changed.
    pub fn register_topic(&mut self, topic: &str, queues: Vec<QueueData>) -> Result<(), RegisterError> {
        if queues.is_empty() || queues.iter().any(|queue| !self.brokers.contains_key(&queue.broker_name)) {
            return Ok(());
        }
        self.reserve_routes(queues.iter().map(|queue| (topic, &*queue.broker_name)), &BTreeMap::new(), 0)?;
        let by_broker = self.topics.entry(topic.to_owned()).or_default();
        for queue in queues {
            let hosted = by_broker.entry(queue.broker_name.clone()).or_default();
            hosted.queues = queue;
        }
        Ok(())
    }

    /// Removes a topic from the table, in all clusters or in one.
    pub fn delete_topic(&mut self, topic: &str, cluster: Option<&str>) {
        // A broker that still has the topic brings it back with its next periodic registration.
        self.live.values_mut().for_each(|live| live.has_all_topics = false);

        let Some(cluster) = cluster else {
            self.topics.remove(topic);
            return;
        };

        let Some(names) = self.clusters.get(cluster) else { return };
        let Some(queues) = self.topics.get_mut(topic) else { return };
        queues.retain(|broker_name, _| !names.contains(broker_name));
        if queues.is_empty() {
            self.topics.remove(topic);
        }
    }

    /// Clears the write permission on all topics of a group. Returns the number of its topics.
    pub fn wipe_write_perm(&mut self, broker_name: &str) -> usize {
        self.change_perm(broker_name, |perm| perm & !perm::WRITE)
    }

    /// Makes all topics of a group readable and writable. Returns the number of its topics.
    pub fn add_write_perm(&mut self, broker_name: &str) -> usize {
        // Overwrites all bits: Java RocketMQ drops the inherit bit here, and tools show the result.
        self.change_perm(broker_name, |_| perm::READ | perm::WRITE)
    }

    /// Returns every topic.
    #[must_use]
    pub fn all_topics(&self) -> TopicList {
        list(self.topics.keys())
    }

    /// Returns all topics of a cluster, or an empty list if it is unknown.
    #[must_use]
    pub fn topics_of_cluster(&self, cluster: &str) -> TopicList {
        let Some(names) = self.clusters.get(cluster) else { return TopicList::default() };
        let here = |queues: &BTreeMap<String, HostedTopic>| queues.keys().any(|name| names.contains(name));
        list(self.topics.iter().filter(|(_, queues)| here(queues)).map(|(topic, _)| topic))
    }

    /// Returns the system topics, which are named after clusters and brokers, and the address of an arbitrary broker.
    #[must_use]
    pub fn system_topics(&self) -> TopicList {
        let names = self.clusters.keys().chain(self.clusters.values().flatten());
        let any = self.brokers.values().find_map(|group| group.broker_addrs.values().next());
        TopicList { broker_addr: any.cloned(), ..list(names) }
    }

    /// Returns the topics whose unit flags match `which`.
    #[must_use]
    pub fn unit_topics(&self, which: UnitTopics) -> TopicList {
        let wanted = |flags: i32| {
            let unit = flags & topic_sys_flag::UNIT != 0;
            let subscribed = flags & topic_sys_flag::UNIT_SUB != 0;
            match which {
                UnitTopics::Unit => unit,
                UnitTopics::UnitSubscribed => subscribed,
                UnitTopics::UnitSubscribedOnly => subscribed && !unit,
            }
        };

        let first_is_wanted = |queues: &BTreeMap<String, HostedTopic>| {
            queues.values().next().is_some_and(|hosted| wanted(hosted.queues.topic_sys_flag))
        };
        list(self.topics.iter().filter(|(_, queues)| first_is_wanted(queues)).map(|(topic, _)| topic))
    }

    fn change_perm(&mut self, broker_name: &str, change: impl Fn(i32) -> i32) -> usize {
        let queues = self.topics.values_mut().filter_map(|queues| queues.get_mut(broker_name));
        queues.map(|hosted| hosted.queues.perm = change(hosted.queues.perm)).count()
    }
}

fn list<'a>(topics: impl Iterator<Item = &'a String>) -> TopicList {
    TopicList { broker_addr: None, topic_list: topics.cloned().collect() }
}
