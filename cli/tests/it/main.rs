//! Integration tests of `gantry`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod edits;
mod first_minute;
mod kubernetes;
mod packages;
mod place;
mod plan;
mod status;
mod up;
mod whole_cluster;
