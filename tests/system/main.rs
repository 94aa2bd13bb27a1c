//! Black-box tests that run Gantry as real processes, under faults and load.
#![allow(clippy::unwrap_used)]

mod archive;
mod cluster;
mod consumer_lag;
mod crash;
mod delivery;
mod failover;
mod frontends;
mod jms_order;
mod large_lists;
mod large_messages;
mod memory_limits;
mod migrate;
mod mqtt;
mod node_local;
mod proxies;
mod remoting_port;
mod replication;
mod scheduled;
// Only debug builds can inject faults.
#[cfg(debug_assertions)]
mod tasks;
mod tenants;
mod wire;
