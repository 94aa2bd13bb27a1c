//! Unmodified clients, tools and browsers against Gantry. `tests/compat/build` fetches and compiles them beforehand.
#![allow(clippy::unwrap_used)]

mod archive;
mod browser;
mod clients;
mod dead_peers;
mod filters;
mod full_disk;
mod grpc;
mod incident;
mod jms;
mod languages;
mod ledger;
mod load_balancer;
mod manual;
mod remoting_port;
mod sdks;
mod security;
mod spring;
mod static_binaries;
mod takeover;
