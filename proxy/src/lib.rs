//! The proxy: serves RocketMQ's 5.x SDKs over gRPC by calling brokers. It keeps nothing that may not be lost.
//!
//! - [`run`]: start to stop; [`config`]: the settings; `metrics`; `state`: what all calls share
//! - `server`: connections; `handshake`: PROXY header and TLS; [`grpc`]: gRPC over HTTP/2; [`v2`]: generated
//! - `router`: the one match from path to handler; `call`: who calls, until when; `rights`; `service`: the handlers
//! - `message`, `names`, `refusal`: pure translations between the two protocols
//! - `sessions`: clients by id; `announce`: telling brokers of them; `relay`: what brokers ask of them
//! - `renew`: keeping a delivered message invisible while a push consumer has it
//!
//! Calls to brokers, users and bounds are in the crate `frontend`.
//! Nothing here knows how a broker works inside: the same code serves Java brokers.
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![warn(missing_docs)]

mod announce;
mod call;
pub mod config;
pub mod grpc;
mod handshake;
mod message;
mod metrics;
mod names;
mod refusal;
mod relay;
mod renew;
mod rights;
mod router;
mod run;
mod server;
mod service;
mod sessions;
mod state;
pub mod time;
#[allow(missing_docs, clippy::large_enum_variant)]
#[rustfmt::skip]
pub mod v2;

use frontend::{budget, cluster, lease, receipt};

pub use config::Config;
pub use run::{Listeners, RunError, run};
