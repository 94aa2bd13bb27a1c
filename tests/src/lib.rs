//! Fixtures for tests that run Gantry as processes: clusters that can be killed, a ledger of acknowledged messages, and
//! malformed input. `docs/internals/testing.md` describes the test suites; helpers that need no server are in `testkit`.
//!
//! - Clusters: [`cluster`] runs `gantry up` with [`options`]; [`acceptance`] runs one for third-party clients
//! - Single processes: [`server`], [`lone_broker`], [`proxy`], [`gateway`], [`java`]; [`command`] starts them and
//!   [`process`] inspects them; [`volume`] gives them small disks and [`filler`] fills those; [`cgroup`] limits their memory
//! - Faults of a machine: a [`disk`] loses its power, and a [`partition`] cuts a broker off from the other servers
//! - Replication: [`group`] connects brokers, with or without controllers, through a [`relay`]; [`replica`] and [`logs`]
//!   compare commit logs
//! - Clients: [`connection`] is a remoting connection; [`load`], [`sizes`], [`consumer`], [`reader`], [`replies`] and
//!   [`healthy`] generate traffic; [`amqp`] encodes frames
//! - Verification: [`ledger`] for ordinary messages, [`pending_messages`] for scheduled and half messages,
//!   [`application_ledger`] for what official clients send and receive
//! - Migration from Java RocketMQ: [`migration`], [`takeover`]
//! - Fuzzing: [`mutate`] corrupts the valid samples in [`requests`]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod acceptance;
pub mod amqp;
pub mod application_ledger;
pub mod cgroup;
pub mod cli;
pub mod cluster;
pub mod command;
pub mod connection;
pub mod consumer;
pub mod disk;
pub mod filler;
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
pub mod partition;
pub mod pending_messages;
pub mod process;
pub mod proxy;
pub mod reader;
pub mod relay;
pub mod replica;
pub mod replies;
pub mod requests;
pub mod server;
pub mod sizes;
pub mod takeover;
pub mod volume;
