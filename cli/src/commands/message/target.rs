//! Where a message may be sent again: to topics that users made, and that are there.

use client::admin::Admin;
use client::routes::Routes;
use protocol::bodies::cluster_info::ClusterInfo;

use crate::topic::is_system_topic;

/// Tells which topics may be sent to.
pub struct Targets {
    routes: Routes,
    info: ClusterInfo,
}

impl Targets {
    /// Asks a name server for the names of clusters and brokers, which have topics of their own.
    pub async fn start(routes: &Routes) -> anyhow::Result<Targets> {
        let info = Admin::new(routes.clone()).cluster_info().await?;
        Ok(Targets { routes: routes.clone(), info })
    }

    /// # Errors
    /// The topic is the brokers' own, or there is none: a send would make it anew.
    pub async fn check(&self, topic: &str) -> anyhow::Result<()> {
        if is_system_topic(topic, &self.info) {
            anyhow::bail!("topic {topic} is the brokers' own: messages are sent to topics of users only");
        }
        self.routes.get(topic).await?;
        Ok(())
    }
}
