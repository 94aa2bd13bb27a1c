//! Integration tests of `store`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod backlog;
mod confirmed;
mod crashes;
mod damage;
mod follow;
mod full_disk;
mod garbage;
mod harness;
mod meta_files;
mod model;
mod pair;
mod reset;
mod scrub_cache;
mod store;
mod threads;
mod truncate;
mod usage;
mod wrong_clock;
