//! What the proxy and the gateway share: both serve another protocol by calling brokers, and keep no state.
//!
//! - [`cluster`]: masters, topics and groups, and calls that outlast a failover; [`send`]: storing messages
//! - [`receipt`], [`lease`]: a popped message, and what is done with it
//! - [`users`]: users and rights from the brokers; [`origin`]: a client's address behind a load balancer
//! - [`names`]: what clients may name; [`budget`]: bounds; [`refusal`]: why something is not done
//!
//! Nothing here knows gRPC, MQTT or AMQP, or how a broker works inside.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod budget;
pub mod cluster;
pub mod lease;
pub mod names;
pub mod origin;
pub mod receipt;
pub mod refusal;
pub mod send;
pub mod users;

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns the milliseconds since 1970.
pub fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64)
}
