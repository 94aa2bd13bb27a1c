//! The topic and the consumer group of one run. Their name is random and cannot be chosen, so a run never writes to or
//! deletes anything that was there before.

use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use client::ClientOptions;
use client::admin::{Admin, AdminError, Scope, TopicWish};
use client::broker_groups::{broker_groups, without_master};
use client::groups::Groups;
use client::routes::Routes;
use tokio::time::sleep;

use super::Load;

const ASK_AGAIN: Duration = Duration::from_millis(200);

pub struct Scratch {
    pub name: String,
    routes: Routes,
    load: Load,
    /// Names of the broker groups at the start.
    brokers: Vec<String>,
    topic_may_exist: bool,
    group_may_exist: bool,
}

impl Scratch {
    /// Checks the load against the cluster and picks a name. Changes nothing.
    pub async fn choose(routes: Routes, load: Load) -> Result<Self> {
        let Load { in_flight, body, consumers, .. } = load;
        // Half of the client's buffer leaves room for headers.
        let most = ClientOptions::default().max_queued_bytes / 2 / body as usize;
        ensure!(
            usize::from(in_flight) <= most,
            "{in_flight} messages of {body} bytes are too much for one connection; use --in-flight {most}"
        );
        let brokers = broker_groups(&routes).await?;
        let away = without_master(&brokers).join(", ");
        ensure!(away.is_empty(), "{away} has no master, so the run could not clean up; see gantry status");
        let queues = brokers.len() * usize::from(load.queues);
        ensure!(
            usize::from(consumers) <= queues,
            "{consumers} consumers cannot share {queues} queues; raise --queues"
        );
        let name = format!("gantry-bench-{:016x}", RandomState::new().hash_one(std::process::id()));
        let brokers = brokers.into_iter().map(|broker| broker.name).collect();
        Ok(Self { name, routes, load, brokers, topic_may_exist: false, group_may_exist: false })
    }

    /// Creates both, and waits until the name server has all queues. After an error a part may exist.
    pub async fn create(&mut self) -> Result<()> {
        let (admin, name) = (Admin::new(self.routes.clone()), &self.name);
        let wish = TopicWish { topic: name.clone(), queues: Some(self.load.queues.into()) };
        let put = admin.put_topic(&wish, &self.scope()).await;
        self.topic_may_exist =
            !put.as_ref().is_err_and(is_refusal) || admin.has_topic(name).await.unwrap_or(true);
        let queues = put?.on.len() * usize::from(self.load.queues);
        if self.load.consumers > 0 {
            self.group_may_exist = true;
            Groups::new(self.routes.clone()).put(name, |_| {}).await?;
        }
        let (begun, limit) = (Instant::now(), self.load.timeout());
        while !self.routes.refresh(name).await.is_ok_and(|route| route.read.len() >= queues) {
            ensure!(
                begun.elapsed() < limit,
                "the name server lacks queues of topic {name} after {limit:?}; see gantry status"
            );
            sleep(ASK_AGAIN).await;
        }
        Ok(())
    }

    /// Deletes whatever may have been created.
    pub async fn delete(self) -> Result<()> {
        let (name, deadline) = (&self.name, Instant::now() + self.load.timeout());
        let (admin, groups) = (Admin::new(self.routes.clone()), Groups::new(self.routes.clone()));
        let mut results = Vec::new();
        if self.topic_may_exist {
            let delete = async || admin.delete_topic(name, &self.scope()).await.map(drop);
            results.push(("topic", self.everywhere(deadline, delete).await));
        }
        if self.group_may_exist {
            results.push(("group", self.everywhere(deadline, async || groups.delete(name).await).await));
        }
        let left = results.into_iter().filter_map(|(kind, result)| {
            Some(format!(
                "{}; the {kind} may be left, remove it with: gantry {kind} delete {name}",
                result.err()?
            ))
        });
        let left = Vec::from_iter(left);
        ensure!(left.is_empty(), "{}", left.join("\n"));
        Ok(())
    }

    /// Tries again until the deadline: people measure during failovers and restarts.
    async fn everywhere(
        &self,
        deadline: Instant,
        delete: impl AsyncFn() -> Result<(), AdminError>,
    ) -> Result<(), AdminError> {
        let attempt = async || {
            // A group that is down altogether is not listed, and would come back with the topic.
            let listed = broker_groups(&self.routes).await?;
            delete().await?;
            match self.brokers.iter().find(|name| listed.iter().all(|broker| broker.name != **name)) {
                Some(away) => {
                    Err(AdminError::MasterAway { doing: "clean up".to_owned(), groups: away.clone() })
                }
                None => Ok(()),
            }
        };
        loop {
            match attempt().await {
                Err(_) if Instant::now() < deadline => sleep(ASK_AGAIN).await,
                result => return result,
            }
        }
    }

    fn scope(&self) -> Scope {
        self.routes.cluster().map_or(Scope::Everywhere, |name| Scope::Cluster(name.to_owned()))
    }
}

fn is_refusal(error: &AdminError) -> bool {
    matches!(error, AdminError::Server { source, .. } if source.refusal().is_some())
}
