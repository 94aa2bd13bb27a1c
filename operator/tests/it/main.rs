//! Integration tests of `operator`. They share one binary to save link time.
#![allow(clippy::unwrap_used)]

mod idle;
mod rbac;
