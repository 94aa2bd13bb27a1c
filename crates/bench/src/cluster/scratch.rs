//! The temporary topic and consumer group of one run. Their name is always random, so a run never modifies or deletes
//! existing data.

use std::time::{Duration, Instant};

use admin::AdminError;
use admin::broker_groups::{broker_groups, without_master};
use admin::groups::Groups;
use admin::topics::{Admin, Scope, TopicUpdate};
use anyhow::{Result, ensure};
use client::ClientOptions;
use client::routes::Routes;
use tokio::time::sleep;

use super::Load;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Topic,
    Group,
}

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
        let max_in_flight = ClientOptions::default().max_queued_bytes / 2 / body as usize;
        ensure!(
            usize::from(in_flight) <= max_in_flight,
            "{in_flight} messages of {body} bytes are too much for one connection; use --in-flight {max_in_flight}"
        );
        let brokers = broker_groups(&routes).await?;
        let unavailable = without_master(&brokers).join(", ");
        ensure!(
            unavailable.is_empty(),
            "not started: {unavailable} has no master, and the run needs all of them; see gantry status"
        );
        let queues = brokers.len() * usize::from(load.queues);
        ensure!(
            usize::from(consumers) <= queues,
            "{consumers} consumers cannot share {queues} queues; raise --queues"
        );
        let name = format!("gantry-bench-{:016x}", rand::random::<u64>());
        let brokers = brokers.into_iter().map(|broker| broker.name).collect();
        Ok(Self { name, routes, load, brokers, topic_may_exist: false, group_may_exist: false })
    }

    /// Creates the topic and the group, and waits until the name server lists all queues. After an error, some of them
    /// may exist.
    pub async fn create(&mut self) -> Result<()> {
        let (admin, name) = (Admin::new(self.routes.clone()), &self.name);
        let update = TopicUpdate {
            topic: name.clone(),
            queues: Some(self.load.queues.into()),
            ..TopicUpdate::default()
        };
        let put = admin.put_topic(&update, &self.scope()).await;
        self.topic_may_exist =
            !put.as_ref().is_err_and(is_error_response) || admin.has_topic(name).await.unwrap_or(true);
        let queues = put?.on.len() * usize::from(self.load.queues);
        if self.load.consumers > 0 {
            self.group_may_exist = true;
            let groups = Groups::new(self.routes.clone());
            for change in groups.plan_settings(name, |_| {}).await? {
                groups.put_settings(&change).await?;
            }
        }
        let (started, limit) = (Instant::now(), self.load.timeout());
        while !self.routes.refresh(name).await.is_ok_and(|route| route.read.len() >= queues) {
            ensure!(
                started.elapsed() < limit,
                "the name server lacks queues of topic {name} after {limit:?}; see gantry status"
            );
            sleep(RETRY_INTERVAL).await;
        }
        Ok(())
    }

    /// Deletes everything that may have been created. Retries until the timeout or `interrupt`, because benchmarks are
    /// often run during failovers and restarts.
    pub async fn delete(
        self,
        flags: &str,
        mut interrupt: impl AsyncFnMut(),
        progress: impl Fn(&str),
    ) -> Result<()> {
        let (name, deadline) = (&self.name, Instant::now() + self.load.timeout());
        let kinds = [(Kind::Topic, self.topic_may_exist), (Kind::Group, self.group_may_exist)];
        let mut left =
            self.try_to_delete(kinds.into_iter().filter_map(|(kind, may)| may.then_some(kind))).await;
        if let Some((_, error)) = left.first() {
            progress(&format!("{error}; trying for up to {} s, Ctrl-C gives up", self.load.timeout_secs));
        }
        while !left.is_empty() && Instant::now() < deadline {
            tokio::select! { () = sleep(RETRY_INTERVAL) => {}, () = interrupt() => break }
            left = self.try_to_delete(left.into_iter().map(|(kind, _)| kind)).await;
        }
        let left = Vec::from_iter(left.into_iter().map(|(kind, error)| {
            let kind = if kind == Kind::Topic { "topic" } else { "group" };
            format!("{error}; the {kind} may be left, remove it with: gantry {kind} delete {name}{flags}")
        }));
        ensure!(left.is_empty(), "{}", left.join("\n"));
        Ok(())
    }

    /// Returns the resources that could not be deleted, each with its error.
    async fn try_to_delete(&self, kinds: impl Iterator<Item = Kind>) -> Vec<(Kind, AdminError)> {
        let mut left = Vec::new();
        for kind in kinds {
            left.extend(self.delete_everywhere(kind).await.err().map(|error| (kind, error)));
        }
        left
    }

    async fn delete_everywhere(&self, kind: Kind) -> Result<(), AdminError> {
        // A broker group that is completely down is not listed, and would still have the topic when it returns.
        let listed = broker_groups(&self.routes).await?;
        match kind {
            Kind::Topic => {
                _ = Admin::new(self.routes.clone()).delete_topic(&self.name, &self.scope()).await?
            }
            Kind::Group => Groups::new(self.routes.clone()).delete(&self.name).await?,
        }
        match self.brokers.iter().find(|name| listed.iter().all(|broker| broker.name != **name)) {
            Some(unavailable) => Err(AdminError::MasterUnavailable {
                operation: "clean up".to_owned(),
                groups: unavailable.clone(),
            }),
            None => Ok(()),
        }
    }

    fn scope(&self) -> Scope {
        self.routes.cluster().map_or(Scope::Everywhere, |name| Scope::Cluster(name.to_owned()))
    }
}

fn is_error_response(error: &AdminError) -> bool {
    matches!(error, AdminError::Server { source, .. } if source.response_code().is_some())
}
