//! Waits for changes to reach the name servers, which learn of them shortly after the brokers.

use std::collections::BTreeSet;
use std::time::Duration;

use admin::topics::Admin;
use client::routes::{Route, RouteError, Routes};
use tokio::time::{sleep, timeout};

use crate::output;

/// How long a new topic may take to become known to the name servers.
const NEW_TOPIC_TIMEOUT: Duration = Duration::from_secs(10);
/// How long all brokers of a changed topic may take to become known.
const ROUTE_UPDATE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long brokers may take to register at a name server that has just started.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Waits until a name server knows a topic. A broker registers a new topic shortly after creating it, and the user is
/// likely to use it next.
pub async fn wait_until_known(routes: &Routes, topic: &str) -> anyhow::Result<()> {
    let known = timeout(NEW_TOPIC_TIMEOUT, poll_route(routes, topic, |_| true)).await;
    known.map_err(|_| anyhow::anyhow!("no name server knows topic {topic} after {NEW_TOPIC_TIMEOUT:?}"))
}

/// Waits until a topic's route has the fixed queue list that its brokers store.
pub async fn wait_for_list(routes: &Routes, topic: &str) -> anyhow::Result<()> {
    let served = timeout(NEW_TOPIC_TIMEOUT, poll_route(routes, topic, |route| route.list.is_some())).await;
    served.map_err(|_| {
        anyhow::anyhow!(
            "the route of topic {topic} lacks its queue list after {NEW_TOPIC_TIMEOUT:?}; the name servers must be \
             Gantry's"
        )
    })
}

/// Waits briefly for a topic's route to satisfy `is_expected`. Best effort: a timeout is ignored.
pub async fn wait_for_route(routes: &Routes, topic: &str, is_expected: impl Fn(&Route) -> bool) {
    let _ = timeout(ROUTE_UPDATE_TIMEOUT, poll_route(routes, topic, is_expected)).await;
}

async fn poll_route(routes: &Routes, topic: &str, is_expected: impl Fn(&Route) -> bool) {
    while !routes.refresh(topic).await.is_ok_and(|route| is_expected(&route)) {
        sleep(POLL_INTERVAL).await;
    }
}

/// Warns about broker groups without a master, whose data comes from slaves.
pub fn warn_without_master<'a>(groups: impl IntoIterator<Item = &'a str>) {
    let groups: BTreeSet<&str> = groups.into_iter().collect();
    if !groups.is_empty() {
        let groups: Vec<&str> = groups.into_iter().collect();
        output::note(&format!(
            "gantry: no master is registered for {}: writes are unavailable there, and the data shown is from a slave",
            groups.join(", ")
        ));
    }
}

/// Checks that a topic exists. The brokers decide: a name server that has just started knows only what they have
/// registered since, and a false "does not exist" would lead users to recreate the topic.
///
/// # Errors
/// Also fails if no broker is registered.
pub async fn find_topic(routes: &Routes, topic: &str) -> anyhow::Result<()> {
    match routes.refresh(topic).await {
        Err(RouteError::NoTopic(_)) => {}
        known => return known.map(drop).map_err(Into::into),
    }
    let admin = Admin::new(routes.clone());
    let registered = timeout(REGISTRATION_TIMEOUT, async {
        while admin.cluster_info().await?.broker_addr_table.is_empty() {
            sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    });
    registered.await.map_err(|_| {
        anyhow::anyhow!(
            "look for topic {topic}: no broker is registered at the name server; see gantry status"
        )
    })??;
    if admin.has_topic(topic).await? {
        wait_until_known(routes, topic).await
    } else {
        Err(RouteError::NoTopic(topic.to_owned()).into())
    }
}
