//! Integration tests of `controller`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod controllers;
