//! Queries to name servers and controllers.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use client::controllers::{self, StateError};
use client::namesrv;
use futures::future::join_all;
use protocol::bodies::replicas_info::ReplicasInfo;

use super::brokers::Health;
use super::{Reader, VALUE_TTL};
use crate::problem::{Problem, Result};
use crate::text::t;
use crate::topology::Probes;

impl Reader {
    /// Queries each name server, and each controller that the brokers name.
    pub async fn probes(&self, health: &Health) -> Result<Rc<Probes>> {
        let lists = match controller_lists(health) {
            lists if lists.is_empty() => self.apache_controllers(health).await.into_iter().collect(),
            lists => lists,
        };
        let name_server = async |address: &String| {
            let request = async |client| namesrv::cluster_info(&client).await;
            let error = self.connections().call(address, request).await.err();
            (address.clone(), error.is_none_or(|error| error.response_code().is_some()))
        };
        let controller =
            async |address: &str| (address.to_owned(), controllers::role(self.connections(), address).await);
        self.cached("probes", "", VALUE_TTL, async {
            let (name_servers, controllers) = tokio::join!(
                join_all(self.routes.name_servers().iter().map(&name_server)),
                join_all(lists.iter().flat_map(|list| controllers::addresses(list)).map(&controller))
            );
            Ok(Probes { name_servers, controllers })
        })
        .await
    }

    /// Returns what Gantry's controllers know about each broker group. Empty if no broker names a controller.
    pub async fn elections(&self, health: &Health) -> Result<Rc<BTreeMap<String, ReplicasInfo>>> {
        self.cached("elections", "", VALUE_TTL, async {
            let mut groups = BTreeMap::new();
            for list in controller_lists(health) {
                groups.extend(controllers::state(self.connections(), &list).await.map_err(explain)?);
            }
            Ok(groups)
        })
        .await
    }

    /// Apache's broker names its controllers only in its settings.
    async fn apache_controllers(&self, health: &Health) -> Option<String> {
        let settings = self.settings(health.runtime_info.keys().next()?).await.ok()?;
        settings.get("enableControllerMode").filter(|enabled| *enabled == "true")?;
        settings.get(controllers::ADDRESSES).cloned()
    }
}

/// Returns the distinct lists of controllers that Gantry's brokers report.
fn controller_lists(health: &Health) -> BTreeSet<String> {
    health.runtime_info.values().filter_map(|info| info.get(controllers::ADDRESSES)).cloned().collect()
}

fn explain(error: StateError) -> Problem {
    match error {
        StateError::Denied => Problem::forbidden(t!(
            "only a super user may read the failover history from the controllers",
            "只有超级用户才能从 Controller 读取故障切换记录"
        )),
        StateError::NoLeader => Problem::upstream(t!(
            "the failover history cannot be read: the controllers have no leader, or the console cannot reach it",
            "无法读取故障切换记录：Controller 没有 Leader，或控制台无法连接到它"
        )),
    }
}
