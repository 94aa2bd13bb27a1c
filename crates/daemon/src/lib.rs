//! What every long-running process of Gantry shares: how it reads its settings, writes its log,
//! shows its health and metrics, and stops.
//!
//! | Module      | Answers                                                              |
//! |-------------|----------------------------------------------------------------------|
//! | [`config`]  | which settings apply: `.properties` file, environment, `--set` flags |
//! | [`logs`]    | text or JSON lines on standard error, at which level                 |
//! | [`health`]  | is the process alive, is it ready, and if not, why                   |
//! | [`metrics`] | counters per request, gauges by callback, the process itself         |
//! | [`http`]    | the port for probes and Prometheus                                   |
//! | [`admin`]   | the port for whoever looks after the process, behind a token         |
//! | [`mod@access`] | who is let in: the files of the gate, the audit log               |
//! | [`tls`]     | which TLS modes and certificates hold, as their files change         |
//! | [`signals`] | the one stop signal everybody waits for                              |
//! | [`addresses`]  | where it listens, and under which address others see it            |
//! | [`open_files`] | how many files and sockets it may have open                       |
//! | [`files`]   | how a small file is replaced atomically                              |
//! | [`build`]   | which version this is                                                |
//!
//! Nothing here knows what a broker or a topic is, and nothing here answers a remoting request.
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
pub mod metrics;
pub mod open_files;
pub mod signals;
pub mod tls;
