//! Integration tests of `controller`. They share one binary to save link time.
#![allow(clippy::unwrap_used)]

mod controllers;
