//! Infrastructure shared by all Gantry servers: settings, logging, health, metrics and shutdown.
//!
//! | Module | Contents |
//! |---|---|
//! | [`config`] | settings from a `.properties` file, the environment and `--set` flags |
//! | [`startup`] | the body of `main`: logging, runtime, signal handlers |
//! | [`tasks`] | supervision: a failed task or thread stops the process |
//! | [`logs`] | text or JSON logging to standard error |
//! | [`health`] | liveness and readiness |
//! | [`metrics`] | request counters, callback gauges and process metrics |
//! | [`http`] | the port for probes and Prometheus |
//! | [`admin`] | the admin port, which requires a token |
//! | [`mod@access`] | access control: reloading of its files, and the audit log |
//! | [`tls`] | reloading of TLS settings and certificates |
//! | [`signals`] | the shutdown signal |
//! | [`addresses`] | binding ports, and finding the host's own address |
//! | [`memory`] | the memory limit, and the budgets that follow it |
//! | [`open_files`] | the file descriptor limit |
//! | [`files`] | small files: reading with a size limit, and atomic replacement |
//! | [`build`] | version information |
//!
//! This crate does not depend on brokers or topics, and does not handle remoting requests.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod addresses;
pub mod admin;
pub mod build;
pub mod config;
pub mod files;
pub mod health;
pub mod http;
pub mod logs;
pub mod memory;
pub mod metrics;
pub mod open_files;
pub mod signals;
pub mod startup;
pub mod tasks;
pub mod tls;
