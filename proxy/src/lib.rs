//! The proxy: serves RocketMQ's 5.x SDKs over gRPC by calling brokers, and relays Java clients of the remoting protocol.
//! It holds no durable state.
//!
//! - [`run`]: startup and shutdown; [`config`]: the settings; `metrics`; `state`: state shared by all calls
//! - `server`: connections; `executor`: runs their calls; `handshake`: PROXY header and TLS; [`grpc`]: gRPC over HTTP/2;
//!   [`v2`]: generated types
//! - `router`: dispatch by path; `call`: caller and deadline; `acl`: access control; `service`: the handlers
//! - `message`, `names`, `error`: conversions between the two protocols, without I/O; `decoded_size`: a request's memory
//! - `clients`: budget and liveness by client id; `presence`: shares the liveness between proxies; `sessions`: the
//!   settings and streams of clients
//! - `registration`: registers clients with brokers; `relay`: forwards broker requests to clients
//! - `watches`: tells waiting receives which master has messages
//! - `connection`: state of one connection; `stream`: commands on a telemetry stream; [`time`]: protobuf times
//! - `renew`: keeps a delivered message invisible while a push consumer processes it
//! - `remoting_port`: the port for remoting clients, which uses none of the modules for gRPC
//!
//! Broker calls, users and resource limits are in the `frontend` crate. The proxy does not depend on broker internals
//! and also works with Java brokers.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod acl;
mod call;
mod clients;
pub mod config;
mod connection;
mod decoded_size;
mod error;
mod executor;
pub mod grpc;
mod handshake;
mod large_response;
mod message;
mod metrics;
mod names;
mod presence;
mod registration;
mod relay;
mod remoting_port;
mod renew;
mod router;
mod run;
mod server;
mod service;
mod sessions;
mod state;
mod stream;
pub mod time;
#[allow(clippy::large_enum_variant)]
#[rustfmt::skip]
pub mod v2;
mod watches;

use frontend::{budget, cluster, in_flight, receipt};

pub use config::Config;
pub use run::{Listeners, RunError, run};
