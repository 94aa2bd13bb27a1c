//! Queries for the brokers' disks.

use std::rc::Rc;

use admin::disks::{self, Disk, TopicUsage};
use admin::managed::Managed;

use super::brokers::Health;
use super::{LIST_TTL, Reader, VALUE_TTL};
use crate::problem::Result;

impl Reader {
    pub async fn disks(&self, health: &Health, managed: Option<Managed<'_>>) -> Result<Rc<Vec<Disk>>> {
        let fetch = async { Ok(disks::read(self.connections(), &health.status.rows, managed).await) };
        self.cached("disks", "", VALUE_TTL, fetch).await
    }

    pub async fn topic_usage(&self, health: &Health) -> Result<Rc<TopicUsage>> {
        let fetch = async { Ok(disks::topics(self.connections(), &health.status.rows).await) };
        self.cached("topic usage", "", LIST_TTL, fetch).await
    }
}
