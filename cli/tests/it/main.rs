//! Integration tests of `gantry`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod administration;
mod archive_commands;
mod costs;
mod data_path;
mod edits;
mod first_minute;
mod fixture;
mod kubernetes;
mod packages;
mod plan;
mod status;
mod up;
mod url_credentials;
mod whole_cluster;
