//! Read failover in a broker group: reads go to the master, or to a slave while the master is unavailable.

use std::collections::{BTreeMap, VecDeque};

use crate::error::RequestError;
use crate::routes::{Route, RoutedQueue};
use crate::{Client, Connections};

/// The member addresses of a broker group, in the order they are tried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadEndpoints {
    addresses: VecDeque<String>,
}

impl ReadEndpoints {
    /// Returns the members of a queue's group: the routed address first, then the others by broker id.
    pub fn of(route: &Route, queue: &RoutedQueue) -> ReadEndpoints {
        let members = route.members.get(&queue.broker_name).into_iter().flat_map(|members| members.values());
        let others = members.filter(|addr| **addr != queue.addr);
        ReadEndpoints { addresses: std::iter::once(&queue.addr).chain(others).cloned().collect() }
    }

    /// Returns the members of a group by broker id, so the master is first.
    pub fn of_members(members: &BTreeMap<i64, String>) -> ReadEndpoints {
        ReadEndpoints { addresses: members.values().cloned().collect() }
    }

    /// Returns all addresses, in the order they are tried.
    pub fn addresses(&self) -> Vec<String> {
        self.addresses.iter().cloned().collect()
    }

    /// Returns the address to try next.
    pub fn first(&self) -> &str {
        // A registered broker group has at least one member.
        self.addresses.front().map_or("", String::as_str)
    }

    /// Moves the first address to the end, after it failed to respond.
    pub fn rotate(&mut self) {
        self.addresses.rotate_left(1);
    }

    /// Tries the members in order until one responds. That member is tried first from then on.
    ///
    /// # Errors
    /// The first member's error, if no member succeeds. An error response from the first member is returned without
    /// failover.
    pub async fn call<T, F>(
        &mut self,
        connections: &Connections,
        call: impl Fn(Client) -> F,
    ) -> Result<T, RequestError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let mut first_error = None;
        for _ in 0..self.addresses.len() {
            let response = connections.call(self.first(), &call).await;
            match (response, first_error.is_some()) {
                (Ok(response), _) => return Ok(response),
                (Err(error @ RequestError::Call(_)), false) => first_error = Some(error),
                (Err(error), false) => return Err(error),
                // The master's connection error is more useful than a slave's rejection.
                (Err(_), true) => {}
            }
            self.rotate();
        }
        Err(first_error.unwrap_or_else(|| unreachable!("a broker group has at least one member")))
    }
}

#[cfg(test)]
mod tests {
    use protocol::codes::ResponseCode;

    use super::*;
    use crate::broker::{Queue, max_offset};
    use crate::mock_server::{self, MockResponse};

    async fn call(read_endpoints: &mut ReadEndpoints) -> Result<i64, RequestError> {
        let connections = Connections::default();
        let queue = Queue { topic: "T", id: 0 };
        read_endpoints.call(&connections, |client| async move { max_offset(&client, queue).await }).await
    }

    #[tokio::test]
    async fn fails_over_to_slave_on_connection_error_but_not_on_error_response() {
        let unreachable_addr = testkit::ports::reserve().to_string();
        let slave = mock_server::start(|_| MockResponse::fields(&[("offset", "5")])).await;
        let rejecting = mock_server::start(|_| MockResponse::error(ResponseCode::NO_PERMISSION, "no")).await;
        let of =
            |addresses: &[&String]| ReadEndpoints { addresses: addresses.iter().copied().cloned().collect() };
        let mut read_endpoints = of(&[&unreachable_addr, &rejecting, &slave]);
        assert_eq!(call(&mut read_endpoints).await.unwrap(), 5);
        assert_eq!(read_endpoints, of(&[&slave, &unreachable_addr, &rejecting]));
        let rejected = call(&mut of(&[&rejecting, &slave])).await.unwrap_err();
        assert_eq!(rejected.response_code(), Some(ResponseCode::NO_PERMISSION));
        let all_failed = call(&mut of(&[&unreachable_addr, &rejecting])).await.unwrap_err().to_string();
        assert!(all_failed.starts_with(&format!("connect to {unreachable_addr}")), "{all_failed}");
    }
}
