//! Tests of an in-process proxy between a minimal gRPC client and scripted servers. For real SDKs and brokers, see
//! `tests/compat/grpc`.

mod clients;
mod connections;
mod receiving;
mod rights;
mod scripted;
mod sending;
mod world;
