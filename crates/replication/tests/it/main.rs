//! Integration tests of `replication`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod master;
mod randomized;
mod stream;
mod support;
