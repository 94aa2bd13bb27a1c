//! Handlers for requests from admin tools, grouped by resource.

pub mod brokers;
pub mod kv_config;
pub mod settings;
pub mod topics;
