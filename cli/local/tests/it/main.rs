//! Integration tests of `local`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod config_keys;
mod edits;
mod fixture;
mod supervision;
