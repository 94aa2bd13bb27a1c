//! Process settings. They are merged from a `.properties` file, `GANTRY_<KEY>` environment variables and
//! `--set key=value` flags, with later sources taking precedence, and parsed into a server's own `Config`. This module
//! provides the parsing; each server defines its own keys.
//!
//! ```
//! use daemon::config::{Reader, Unit};
//! let pairs = daemon::config::parse("listenPort = 9876\nfileReservedTime=48").expect("well formed");
//! let mut reader = Reader::new(&pairs);
//! let port: u16 = reader.number("listenPort", 9876, 1..=65535);
//! let keep = reader.duration("fileReservedTime", Unit::Hours, 72, 1..=87_600);
//! let unknown = reader.finish().expect("both values are in range");
//! assert_eq!((port, keep.as_secs(), unknown.len()), (9876, 48 * 3600, 0));
//! ```

mod arguments;
mod given;
mod sources;

pub use arguments::{NamesrvVariable, ServerArguments, SettingArguments, StatelessArguments, from_mqproxy};
pub use given::{Given, log_unknown};
pub use settings::{ConfigErrors, Problem, Reader, SyntaxError, Unit, UnknownKey, parse, write};
pub(crate) use sources::reload;
pub use sources::{LoadError, load};
