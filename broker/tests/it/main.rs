//! Integration tests of `broker`. They share one binary, because each binary costs a link.
#![allow(clippy::unwrap_used)]

mod admin;
mod archive;
mod archived_reads;
mod cold_reads;
mod command_line;
mod consumer_lag;
mod delayed;
mod deletion_lists;
mod features;
mod find_messages;
mod flush;
mod golden;
mod hostile;
mod java_master;
mod lite;
mod live_file;
mod lost_master;
mod membership;
mod ownership;
mod pop;
mod pulls;
mod read_history;
mod redirects;
mod replicas;
mod resets;
mod restores;
mod sends;
mod settings;
mod slave_reads;
mod slaves;
mod support;
mod switch;
mod tables;
mod tools;
mod transactions;
