//! Integration tests of `planner`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod fields;
mod golden;
mod model;
mod rehearsal;
mod world;
