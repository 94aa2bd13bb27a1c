//! The settings of Gantry's servers. Each is declared once, as a row with its name, range, default, change class and
//! description. Parsing, printing, manifest validation and the reference documentation derive from that row.
//!
//! | Module | Contents |
//! |---|---|
//! | `servers` | the tables, such as [`broker`] and [`proxy`] |
//! | `table` | the syntax of a table, and the kinds of values |
//! | `binding` | reading and printing the fields of a server's `Config` |
//! | `keys` | the rows as the manifest uses them |
//! | [`encoding`] | the decoding of every text file that users write |
//! | `properties` | the `.properties` text format |
//! | `reader` | conversion of key-value pairs to typed values, and the resulting errors |
//! | `unknown` | keys that a server does not read: misspellings, and Apache RocketMQ's settings without effect |
//! | `environment` | the environment variable of a setting |
//! | [`archive_url`] | the syntax of an archive's URL |
//! | [`relay_ports`] | the port of a relay that stands for each broker |
//! | [`memory`] | how a server divides its memory limit |
//! | `reference` | the generated page `docs/reference/settings.md` |
//!
//! This crate does no I/O. Files, environment variables and flags are loaded by `daemon::config`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod archive_url;
mod binding;
mod credentials;
pub mod encoding;
mod environment;
pub mod features;
mod keys;
pub mod memory;
mod properties;
mod reader;
mod reference;
pub mod relay_ports;
mod servers;
mod table;
mod unknown;

pub use binding::{Binding, Custom, Pairs, Parsed, owned, unprinted};
pub use credentials::may_have_credentials;
pub use environment::{ENV_PREFIX, NAMESRV_ENV, matches_key};
pub use keys::{ConfigKey, KeyClass, ValueForm};
pub use properties::{SyntaxError, has_trailing_comment, parse, parse_startup, write};
pub use reader::{ConfigErrors, Problem, Reader, Unit, edit_distance, parse_bytes};
pub use reference::reference;
pub use servers::*;
pub use table::{Setting, Text};
pub use unknown::{Report, UnknownKey};
