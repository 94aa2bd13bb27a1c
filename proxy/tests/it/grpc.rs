//! Tests of an in-process proxy between a minimal gRPC client and scripted servers. For real SDKs and brokers, see
//! `tests/compat/grpc`.

mod acl;
mod client_errors;
mod clients;
mod connections;
pub mod fixture;
mod queue_lists;
mod receiving;
pub mod scripted;
mod sending;
mod transactions;
