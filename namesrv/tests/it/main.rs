//! Integration tests of `namesrv`. They share one binary to save link time.
#![allow(clippy::unwrap_used)]

mod full_log;
mod server;
