//! Integration tests of `namesrv`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod full_log;
mod server;
