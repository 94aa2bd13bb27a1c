//! Integration tests of `operator`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod idle;
mod rights;
