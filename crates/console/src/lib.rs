//! The web console: a client of name servers and brokers that renders HTML and JSON. It has no persistent state.
//!
//! | File | Purpose |
//! |---|---|
//! | `options.rs`, `run.rs` | settings; the HTTP server and its limits |
//! | `router.rs`, `context.rs` | request routing; the input and output of a page handler |
//! | `origin.rs`, `login.rs`, `sessions.rs` | host and origin checks; authentication; sessions |
//! | `trusted_header.rs` | login through an authenticating proxy |
//! | `reading.rs`, `reading/` | cluster queries, cached across viewers |
//! | `history.rs` | the last hour of rates and lag |
//! | `topology.rs` | names of replicas, components besides brokers, failovers |
//! | `pages/` | one file per page |
//! | `changes.rs`, `changes/` | previewing and applying changes |
//! | `export.rs` | messages as a JSON Lines download |
//! | `view.rs`, `view/` | HTML for the layout, tables, charts and message bodies |
//! | `text.rs`, `text/`, `language.rs` | text in English and Chinese; the language of a request |
//! | `kubernetes.rs` | the interface to the Kubernetes API server |
//! | `url.rs`, `problem.rs` | paths and forms; user-facing errors |
//!
//! Everything runs on one thread. All text from a cluster is escaped by maud before it reaches a page.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod changes;
mod context;
mod export;
mod history;
pub mod kubernetes;
mod language;
mod login;
mod options;
mod origin;
mod pages;
mod problem;
mod reading;
mod router;
mod run;
mod sessions;
mod text;
mod topology;
mod trusted_header;
mod url;
mod view;

pub use daemon::signals::Shutdown;
pub use hyper::header::HeaderName;
pub use login::{Login, StartError, ticket};
pub use options::{LocalCluster, Options};
pub use remoting::Networks;
pub use run::run;
pub use sessions::random_token;
pub use trusted_header::TrustedHeader;
