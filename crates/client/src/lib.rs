//! Calls to our servers: typed requests first, conveniences on top.
//!
//! | Module                    | Holds                                                           |
//! |---------------------------|-----------------------------------------------------------------|
//! | [`namesrv`], [`broker`]   | one function per request we send                                |
//! | [`replica`]               | the requests of a slave to its master                           |
//! | [`users`]                 | the requests about users and their rights                       |
//! | [`survey`]                | looks at a broker as a whole: what it holds and for whom        |
//! | [`connections`]           | one connection per address, made anew when it is lost           |
//! | [`routes`]                | where the queues of a topic are, remembered for half a minute   |
//! | [`readers`]               | whoever of a group can be read while its master is away         |
//! | [`producer`], [`consumer`]| small; for the proxy, the benchmark, the command line and tests |
//! | [`search`], [`tracks`]    | finds single messages, and what became of them with each group  |
//! | [`again`]                 | a stored message as a new one                                   |
//! | [`system_topics`]         | which topics no user made                                       |
//! | [`together`]              | several questions at the same time                              |
//! | [`admin`]                 | operations on a whole cluster, made of those calls              |
//! | [`groups`]                | those on consumer groups: who is in them, how far they are, going on elsewhere |
//! | [`transactions`]          | those on transactions that are open or were given up            |
//! | [`broker_groups`]         | the broker groups of a cluster, and who of each can be asked    |
//! | [`health`], [`words`]     | whether brokers are as they should be; amounts as people read them |
//! | [`admin_status`]          | what a broker says about itself on its admin port, as JSON      |
//! | [`message`]               | messages as an application sees them                            |
//!
//! Nothing here knows how a server works inside, and no server is linked here.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod admin;
pub mod admin_status;
pub mod again;
pub mod broker;
pub mod broker_groups;
pub mod connections;
pub mod consumer;
mod error;
pub mod groups;
pub mod health;
pub mod message;
pub mod namesrv;
pub mod producer;
pub mod readers;
pub mod replica;
pub mod routes;
pub mod search;
pub mod survey;
pub mod system_topics;
pub mod together;
pub mod tracks;
pub mod transactions;
pub mod users;
pub mod words;

#[cfg(test)]
mod scripted;

pub use connections::Connections;
pub use error::RequestError;
pub use protocol::signature::{Credentials, Secret, Signer};
pub use remoting::tls;
pub use remoting::{CallError, Client, ClientOptions};
