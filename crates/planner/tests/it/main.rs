//! Integration tests of `planner`. They share one binary to save link time.
#![allow(clippy::unwrap_used)]

mod fields;
mod golden;
mod model;
mod rehearsal;
mod scheduling;
mod versions;
mod world;
