//! Integration tests of `proxy`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod grpc;
