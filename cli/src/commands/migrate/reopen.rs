//! `drain --undo`: makes the old brokers writable again. This is the emergency rollback, so it handles every reachable
//! broker even if others, or the new cluster, are down.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::topics::Admin;
use client::routes::Routes;
use client::{broker, replica};

use super::observe::OldCluster;
use super::snapshot::{EXTERNAL, PERMISSION, setting};
use crate::{exit, output};

/// Timeout for listing the new cluster's broker groups, which are then skipped.
const NEW_CLUSTER_TIMEOUT: Duration = Duration::from_secs(10);

pub async fn reopen(
    old: &OldCluster,
    new: impl Future<Output = anyhow::Result<Routes>>,
) -> anyhow::Result<()> {
    let new = async { anyhow::Ok(Admin::new(new.await?).cluster_info().await?.broker_addr_table) };
    let new =
        tokio::time::timeout(NEW_CLUSTER_TIMEOUT, new).await.ok().and_then(Result::ok).unwrap_or_default();
    let mut failures = Vec::new();
    let mut brokers = BTreeMap::new();
    for address in &old.name_servers {
        let groups = old.groups_at(address).await.map_err(|error| failures.push(exit::format_error(&error)));
        for (name, group) in groups.unwrap_or_default() {
            if !new.contains_key(&name) {
                brokers.extend(
                    group
                        .broker_addrs
                        .into_values()
                        .map(|address| (address, (name.clone(), group.cluster.clone()))),
                );
            }
        }
    }
    let mut reached = Vec::new();
    for (address, (name, cluster)) in &brokers {
        match async { replica::settings(&old.connections.to(address).await?).await }.await {
            Ok(settings) if setting(&settings, EXTERNAL).is_empty() => {
                reached.push((address, name, cluster.as_str()))
            }
            Err(error) if old.name.as_ref().is_none_or(|only| only == cluster) => {
                failures.push(format!("{name}: {error}"))
            }
            _ => {}
        }
    }
    let chosen = old.choose(reached.iter().map(|(.., cluster)| *cluster).collect());
    let chosen = chosen.map_err(|error| failures.push(error.to_string())).ok();
    for (address, name, _) in reached.into_iter().filter(|(.., cluster)| Some(*cluster) == chosen.as_deref())
    {
        // A Java broker responds after it has notified its name servers.
        match async { broker::set_config(&old.connections.to(address).await?, PERMISSION, "6").await }.await {
            Ok(()) => output::note(&format!("{name} at {address}: set {PERMISSION} 6")),
            Err(error) => failures.push(format!("{name}: {error}")),
        }
    }
    anyhow::ensure!(
        failures.is_empty(),
        crate::exit::Failure {
            status: 1,
            text: format!(
                "some old brokers may still be read-only; repeat the command:\n{}",
                output::joined(&failures)
            ),
        }
    );
    Ok(output::lines(
        "The old brokers above are writable again. If one is down, repeat the command when it is back.\n\
         To undo the whole migration, move each ordered topic back with gantry migrate drain --undo --ordered TOPIC.\n\
         Then: gantry migrate join --undo",
    )?)
}
