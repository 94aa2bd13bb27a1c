//! Integration tests of `store`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod backlog;
mod confirmed;
mod crashes;
mod cut;
mod damage;
mod follow;
mod garbage;
mod harness;
mod model;
mod noted;
mod pair;
mod scrub_cache;
mod start_over;
mod store;
mod threads;
mod wrong_clock;
