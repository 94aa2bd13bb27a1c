//! The settings of Gantry's servers. Each is declared once, as a row with its name, range, default, change class and
//! description. Parsing, printing, manifest validation and the reference documentation derive from that row.
//!
//! | Module | Contents |
//! |---|---|
//! | `servers` | the tables, such as [`broker`] and [`proxy`] |
//! | `table` | the syntax of a table, and the kinds of values |
//! | `binding` | reading and printing the fields of a server's `Config` |
//! | `keys` | the rows as the manifest uses them |
//! | `properties` | the `.properties` text format |
//! | `reader` | conversion of key-value pairs to typed values, and the resulting errors |
//! | `environment` | the environment variable of a setting |
//!
//! This crate does no I/O. Files, environment variables and flags are loaded by `daemon::config`. The TLS and access
//! control settings are declared in `daemon::tls` and `daemon::access`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod binding;
mod environment;
mod keys;
mod properties;
mod reader;
mod servers;
mod table;

pub use binding::{Binding, Custom, Pairs, Parsed, owned, unprinted};
pub use environment::ENV_PREFIX;
pub use keys::{ConfigKey, KeyClass, ValueForm};
pub use properties::{SyntaxError, parse, write};
pub use reader::{ConfigErrors, Problem, Reader, Unit, UnknownKey, edit_distance, parse_bytes};
pub use servers::*;
pub use table::{Setting, Text};
