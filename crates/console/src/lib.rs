//! The web console: a client of name servers and brokers that renders HTML and JSON. It stores nothing.
//!
//! | File | Idea |
//! |---|---|
//! | `options.rs`, `run.rs` | what it is started with; connections and their bounds |
//! | `router.rs`, `visit.rs` | from a request to its page; what a page gets and returns |
//! | `origin.rs`, `login.rs`, `sessions.rs` | which site may ask; who may log in; who has |
//! | `reading.rs`, `reading/` | what the cluster is asked, shared between viewers |
//! | `history.rs` | the last hour of rates and lag |
//! | `diagnosis.rs` | why a consumer group is behind |
//! | `pages/` | one file per page |
//! | `changes.rs`, `changes/` | previews, and what is done when one is confirmed |
//! | `view.rs`, `view/` | the frame, tables, charts and message bodies as HTML |
//! | `kubernetes.rs` | what it needs of an API server |
//! | `url.rs`, `problem.rs` | paths and forms; errors as the viewer gets them |
//!
//! Everything runs on one thread. No text from a cluster reaches a page but through maud's escaping.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod changes;
mod diagnosis;
mod history;
pub mod kubernetes;
mod login;
mod options;
mod origin;
mod pages;
mod problem;
mod reading;
mod router;
mod run;
mod sessions;
mod url;
mod view;
mod visit;

pub use daemon::signals::Shutdown;
pub use login::{Login, StartError, ticket};
pub use options::Options;
pub use run::run;
pub use sessions::random_token;
