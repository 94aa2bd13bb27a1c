//! Read failover in a broker group: reads go to the master, or to a slave while the master is unavailable.

use std::collections::{BTreeMap, VecDeque};

use crate::error::RequestError;
use crate::routes::{Route, RoutedQueue};
use crate::{Client, Connections};

/// The member addresses of a broker group, in the order they are tried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Readers {
    addresses: VecDeque<String>,
}

impl Readers {
    /// Returns the members of a queue's group: the routed address first, then the others by broker id.
    pub fn of(route: &Route, queue: &RoutedQueue) -> Readers {
        let members = route.members.get(&queue.broker_name).into_iter().flat_map(|members| members.values());
        let others = members.filter(|addr| **addr != queue.addr);
        Readers { addresses: std::iter::once(&queue.addr).chain(others).cloned().collect() }
    }

    /// Returns the members of a group by broker id, so the master is first.
    pub fn of_members(members: &BTreeMap<i64, String>) -> Readers {
        Readers { addresses: members.values().cloned().collect() }
    }

    /// Returns the address to try next.
    pub fn first(&self) -> &str {
        // A registered broker group has at least one member.
        self.addresses.front().map_or("", String::as_str)
    }

    /// Moves the first address to the end, after it failed to respond.
    pub fn pass_over(&mut self) {
        self.addresses.rotate_left(1);
    }

    /// Tries the members in order until one responds. That member is tried first from then on.
    ///
    /// # Errors
    /// The first member's error, if no member succeeds. An error response from the first member is returned without
    /// failover.
    pub async fn ask<T, F>(
        &mut self,
        connections: &Connections,
        ask: impl Fn(Client) -> F,
    ) -> Result<T, RequestError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let mut first_error = None;
        for _ in 0..self.addresses.len() {
            let answer = match connections.to(self.first()).await {
                Ok(client) => ask(client).await,
                Err(error) => Err(error.into()),
            };
            match (answer, first_error.is_some()) {
                (Ok(answer), _) => return Ok(answer),
                (Err(error @ RequestError::Call(_)), false) => first_error = Some(error),
                (Err(error), false) => return Err(error),
                // The master's connection error is more useful than a slave's rejection.
                (Err(_), true) => {}
            }
            self.pass_over();
        }
        Err(first_error.unwrap_or_else(|| unreachable!("there is always one, and it failed")))
    }
}

#[cfg(test)]
mod tests {
    use protocol::codes::ResponseCode;

    use super::*;
    use crate::broker::{Queue, max_offset};
    use crate::scripted::{self, Answer};

    async fn ask(readers: &mut Readers) -> Result<i64, RequestError> {
        let connections = Connections::default();
        let queue = Queue { topic: "T", id: 0 };
        readers.ask(&connections, |client| async move { max_offset(&client, queue).await }).await
    }

    #[tokio::test]
    async fn a_slave_is_read_while_the_master_does_not_answer_and_a_refusal_is_an_answer() {
        let gone = testkit::ports::reserve().to_string();
        let slave = scripted::start(|_| Answer::fields(&[("offset", "5")])).await;
        let refusing = scripted::start(|_| Answer::refuse(ResponseCode::NO_PERMISSION, "no")).await;
        let of = |addresses: &[&String]| Readers { addresses: addresses.iter().copied().cloned().collect() };
        let mut readers = of(&[&gone, &refusing, &slave]);
        assert_eq!(ask(&mut readers).await.unwrap(), 5);
        assert_eq!(readers, of(&[&slave, &gone, &refusing]));
        let refused = ask(&mut of(&[&refusing, &slave])).await.unwrap_err();
        assert_eq!(refused.refusal(), Some(ResponseCode::NO_PERMISSION));
        let nobody = ask(&mut of(&[&gone, &refusing])).await.unwrap_err().to_string();
        assert!(nobody.starts_with(&format!("connect to {gone}")), "{nobody}");
    }
}
