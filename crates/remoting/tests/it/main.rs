//! Integration tests of `remoting`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod client;
mod limits;
mod proxies;
mod server;
mod support;
