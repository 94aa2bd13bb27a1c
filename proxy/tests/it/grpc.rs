//! Tests of an in-process proxy between a minimal gRPC client and scripted servers. For real SDKs and brokers, see
//! `tests/compat/grpc`.

mod acl;
mod client_errors;
mod clients;
mod connections;
mod fixture;
mod queue_lists;
mod receiving;
mod scripted;
mod sending;
mod transactions;
