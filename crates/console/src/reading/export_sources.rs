//! Chooses the brokers that an export reads, and rejects the export if they may lack some of its messages.

use admin::broker_groups::BrokerGroup;
use admin::health::missing_groups;
use client::now_ms;

use super::Reader;
use crate::kubernetes::Kubernetes;
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

impl Reader {
    /// Returns the masters of all broker groups, for a search by key or ID.
    pub async fn all_masters(&self, kubernetes: Option<&dyn Kubernetes>) -> Result<Vec<BrokerGroup>> {
        let cluster = self.cluster().await?;
        let registered = self.check_registered(&cluster.brokers, kubernetes).await;
        registered
            .and_then(|()| masters(&cluster.brokers))
            .map_err(|why| incomplete(&why, &t!("try again later", "请稍后重试")))
    }

    /// Returns the masters that have a topic, or only that of the broker group `only`.
    pub async fn topic_masters(
        &self,
        topic: &str,
        only: Option<&str>,
        kubernetes: Option<&dyn Kubernetes>,
    ) -> Result<Vec<BrokerGroup>> {
        let remedy = t!(
            "try again later, or export one available broker group",
            "请稍后重试，或只导出一个可用的 Broker 组"
        );
        let reject = |why: Text| incomplete(&why, &remedy);
        let cluster = self.cluster().await?;
        match only {
            Some(name) => _ = self.broker(name).await?,
            None => self.check_registered(&cluster.brokers, kubernetes).await.map_err(reject)?,
        }
        let topic = self.topic(topic).await?;
        if let Some(why) = topic.warnings.first()
            && only.is_none_or(|name| !topic.settings.contains_key(name))
        {
            return Err(reject(why.clone()));
        }
        let is_selected = |group: &&BrokerGroup| {
            topic.settings.contains_key(&group.name) && only.is_none_or(|name| name == group.name)
        };
        masters(cluster.brokers.iter().filter(is_selected)).map_err(reject)
    }

    /// Fails if the cluster is known to have a broker group besides the registered ones. Name servers forget a dead
    /// broker, so that is known only from the cluster's status, the controllers, or what the console saw earlier.
    async fn check_registered(
        &self,
        registered: &[BrokerGroup],
        kubernetes: Option<&dyn Kubernetes>,
    ) -> std::result::Result<(), Text> {
        let expected = match kubernetes {
            // The API server's error is left out, because not every user may see the resource.
            Some(kubernetes) => match self.resource(kubernetes).await {
                Ok(resource) => Some(resource.expected.clone()),
                Err(_) => {
                    return Err(t!(
                        "the list of broker groups cannot be read from Kubernetes",
                        "无法从 Kubernetes 读取 Broker 组列表"
                    ));
                }
            },
            None => (self.find_local)(&self.routes).await.map(|local| local.expected),
        };
        let has_status = expected.is_some();
        let mut missing = missing_groups(&self.routes, expected).await;
        if !has_status {
            let registered = Vec::from_iter(registered.iter().map(|group| (group.name.as_str(), None)));
            missing.extend(self.membership.borrow_mut().vanished_groups(&registered, now_ms()));
        }
        missing.first().map_or(Ok(()), |name| {
            Err(t!("broker group {name} is not registered", "Broker 组 {name} 未注册"))
        })
    }
}

/// Restricts each broker group to its master, because a slave may lack the newest messages.
fn masters<'a>(
    groups: impl IntoIterator<Item = &'a BrokerGroup>,
) -> std::result::Result<Vec<BrokerGroup>, Text> {
    let master = |group: &BrokerGroup| {
        let name = &group.name;
        group
            .master_only()
            .ok_or_else(|| t!("broker group {name} has no master", "Broker 组 {name} 没有主节点"))
    };
    groups.into_iter().map(master).collect()
}

fn incomplete(why: &Text, remedy: &Text) -> Problem {
    Problem::upstream(t!(
        "the export would be incomplete: {why}; {remedy}",
        "导出结果将不完整：{why}；{remedy}"
    ))
}
