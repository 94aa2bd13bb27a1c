//! End-to-end tests of clusters started with `gantry up`: example manifests, restarts, two masters, clean stops, idle
//! footprint, adding and draining broker groups, and the CLI's message and dead-letter commands.

mod drains;
mod examples;
mod groups;
mod kv_config;
mod messages;
mod queue_lists;
mod restarts;
mod two_masters;
mod user;
