//! Fixtures for tests that run Gantry as processes: clusters that can be killed, a ledger of acknowledged messages, and
//! malformed input. `docs/testing.md` describes the test suites; helpers that need no server are in `testkit`.
//!
//! - [`cluster`]: `gantry up` and its members; [`options`]: what it may look like; [`command`]: how it is started;
//!   [`process`]: what /proc knows of them; [`lone_broker`]: a broker without a name server;
//!   [`acceptance`]: clusters for clients that are not ours
//! - [`group`]: a master and its slaves with links that can be cut ([`relay`]); [`server`]: one of them; [`java`]:
//!   Apache's; [`replica`], [`logs`]: their logs compared
//! - [`talk`]: one connection that speaks the wire; [`ledger`]: what was sent, and the judge; [`load`]: senders in the
//!   background, [`sizes`] of what they send; [`consumer`], [`reader`]: what was read; [`waiting`]: messages that wait for
//!   their time or a verdict, and their judge
//! - [`gateway`]: a gateway beside a cluster
//! - [`migration`]: a Java cluster with applications, and the stages that replace it
//! - [`replies`]: both sides of request-reply; [`takeover`]: what waits on a Java master
//! - [`healthy`]: a client that must be served whatever others do
//! - [`mutate`]: breaks good bytes; [`requests`]: good bytes to break
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod acceptance;
pub mod cluster;
pub mod command;
pub mod consumer;
pub mod gateway;
pub mod group;
pub mod healthy;
pub mod java;
pub mod ledger;
pub mod load;
pub mod logs;
pub mod lone_broker;
pub mod migration;
pub mod mutate;
pub mod options;
pub mod process;
pub mod reader;
pub mod relay;
pub mod replica;
pub mod replies;
pub mod requests;
pub mod server;
pub mod sizes;
pub mod takeover;
pub mod talk;
pub mod waiting;
