//! A proxy in this process between a bare gRPC client and scripted servers. Real SDKs and brokers: `tests/compat/grpc`.

mod clients;
mod connections;
mod receiving;
mod rights;
mod scripted;
mod sending;
mod world;
