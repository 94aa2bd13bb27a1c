//! Validates the destination of a resent message: it must be an existing user topic.

use admin::topics::Admin;
use client::routes::Routes;
use protocol::bodies::cluster_info::ClusterInfo;

use crate::commands::topic::is_system_topic;

/// Checks which topics may be sent to.
pub struct Targets {
    routes: Routes,
    info: ClusterInfo,
}

impl Targets {
    /// Fetches the cluster and broker names, which are also names of system topics.
    pub async fn start(routes: &Routes) -> anyhow::Result<Targets> {
        let info = Admin::new(routes.clone()).cluster_info().await?;
        Ok(Targets { routes: routes.clone(), info })
    }

    /// # Errors
    /// The topic is a system topic, or does not exist (a send would auto-create it).
    pub async fn check(&self, topic: &str) -> anyhow::Result<()> {
        if is_system_topic(topic, &self.info) {
            anyhow::bail!("topic {topic} is a system topic: messages can only be sent to user topics");
        }
        self.routes.get(topic).await?;
        Ok(())
    }
}
