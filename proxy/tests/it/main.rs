//! Integration tests of `proxy`. They share one binary to save link time.
#![allow(clippy::unwrap_used)]

mod command_line;
mod grpc;
mod remoting_port;
