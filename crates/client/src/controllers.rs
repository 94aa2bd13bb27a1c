//! Queries to the controllers that a broker names. Apache RocketMQ's controllers support the role query only.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::bodies::replicas_info::{BrokerReplicasInfo, ReplicasInfo};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::NoFields;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::Connections;
use crate::error::{Call, RequestError};

/// Short, because a firewall may keep clients away from the controllers.
pub const TIMEOUT: Duration = Duration::from_secs(1);
/// The runtime statistic and the setting in which a broker lists its controllers.
pub const ADDRESSES: &str = "controllerAddr";

/// The role that a controller reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
    /// It responds, but only to a super user.
    Denied,
    Unreachable,
}

/// Why the controllers' state could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateError {
    /// They respond only to a super user.
    Denied,
    /// No controller is both reachable and the leader.
    NoLeader,
}

/// Splits the value of [`ADDRESSES`].
pub fn addresses(list: &str) -> impl Iterator<Item = &str> {
    list.split(';').map(str::trim).filter(|address| !address.is_empty())
}

/// Asks one controller for its role.
pub async fn role(connections: &Connections, address: &str) -> Role {
    let request = |client| async move {
        let call =
            Call { client: &client, code: RequestCode::CONTROLLER_GET_METADATA_INFO, timeout: TIMEOUT };
        // The other fields are missing on an Apache controller that has no leader.
        let response = call.send_checked(&NoFields, &[]).await?;
        Ok(response.field("isLeader").as_deref() == Some("true"))
    };
    match timeout(TIMEOUT, connections.call(address, request)).await {
        Ok(Ok(true)) => Role::Leader,
        Ok(Ok(false)) => Role::Follower,
        Ok(Err(error)) if is_denial(&error) => Role::Denied,
        _ => Role::Unreachable,
    }
}

/// Returns the broker groups that the leader among these controllers knows.
pub async fn state(
    connections: &Connections,
    list: &str,
) -> Result<BTreeMap<String, ReplicasInfo>, StateError> {
    state_within(connections, list, TIMEOUT).await
}

/// Like [`state`], for a caller that has nothing else to show and can wait longer.
pub async fn state_within(
    connections: &Connections,
    list: &str,
    limit: Duration,
) -> Result<BTreeMap<String, ReplicasInfo>, StateError> {
    let mut tasks = JoinSet::new();
    for address in addresses(list) {
        tasks.spawn(timeout(limit, all_groups(connections.clone(), address.to_owned(), limit)));
    }
    let mut failure = StateError::NoLeader;
    // Followers reject the request.
    while let Some(response) = tasks.join_next().await {
        match response {
            Ok(Ok(Ok(known))) => return Ok(known.replicas_info_table),
            Ok(Ok(Err(error))) if is_denial(&error) => failure = StateError::Denied,
            _ => {}
        }
    }
    Err(failure)
}

async fn all_groups(
    connections: Connections,
    address: String,
    timeout: Duration,
) -> Result<BrokerReplicasInfo, RequestError> {
    let client = connections.to(&address).await?;
    let call = Call { client: &client, code: RequestCode::CONTROLLER_GET_SYNC_STATE_DATA, timeout };
    let response = call.send_checked(&NoFields, b"[]").await?;
    BrokerReplicasInfo::decode(&response.body).map_err(|error| call.unreadable(error))
}

fn is_denial(error: &RequestError) -> bool {
    error.response_code() == Some(ResponseCode::NO_PERMISSION)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock_server::{self, MockResponse};

    #[tokio::test]
    async fn a_denial_is_told_apart_from_a_missing_leader() {
        let connections = Connections::default();
        let denies = mock_server::start(|_| MockResponse::error(ResponseCode::NO_PERMISSION, "no")).await;
        let follower = mock_server::start(|request| match RequestCode(request.code) {
            RequestCode::CONTROLLER_GET_METADATA_INFO => MockResponse::fields(&[("isLeader", "false")]),
            _ => MockResponse::error(ResponseCode::SYSTEM_ERROR, "not the leader"),
        })
        .await;
        let down = testkit::ports::reserve().to_string();
        for (address, expected) in
            [(&denies, Role::Denied), (&follower, Role::Follower), (&down, Role::Unreachable)]
        {
            assert_eq!(role(&connections, address).await, expected);
        }
        assert_eq!(state(&connections, &format!("{down};{denies};")).await, Err(StateError::Denied));
        assert_eq!(state(&connections, &format!("{down};{follower}")).await, Err(StateError::NoLeader));
    }
}
