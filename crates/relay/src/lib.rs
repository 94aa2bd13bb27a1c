//! The relay of the listener type `NodeLocal`: copies bytes between the clients on its node and the brokers.
//!
//! A client does not notice that a broker's node is gone, because nothing closes its connection. The relay shares the
//! fate of its clients, so it can always close that connection, and send the next one to another replica.
//!
//! | Module | Contents |
//! |---|---|
//! | [`check`] | the datagrams between a relay and a broker |
//! | `member` | whether one broker is up, pure |
//! | `routing` | where a new connection goes, and when an open one must end, pure |
//! | `discovery` | finds the broker groups that exist |
//! | `group` | the task that checks the replicas of one broker group |
//! | `port` | accepts the connections for one broker, or refuses them |
//! | `connection` | connects a client to a replica, and ends the connection when the routing says so |
//! | `copy` | moves the bytes |
//! | `run` | startup, metrics and shutdown |
//!
//! The relay parses no request, holds no credentials and takes no part in elections. A wrong verdict therefore costs a
//! reconnect, and cannot lose a message.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod check;
mod config;
mod connection;
mod copy;
mod discovery;
mod group;
mod member;
mod port;
mod routing;
mod run;
mod shared;

pub use config::{Config, Location};
pub use run::run;
