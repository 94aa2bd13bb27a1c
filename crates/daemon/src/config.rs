//! Process settings. They are merged from a `.properties` file, `GANTRY_<KEY>` environment variables and
//! `--set key=value` flags, with later sources taking precedence, and parsed into a server's own `Config`. This module
//! provides the parsing; each server defines its own keys.

mod arguments;
mod given;
mod sources;

pub use arguments::{NamesrvVariable, ServerArguments, SettingArguments, StatelessArguments, from_mqproxy};
pub use given::{Given, log_unknown};
pub use settings::{ConfigErrors, Problem, Reader, SyntaxError, Unit, UnknownKey, parse, write};
pub(crate) use sources::reload;
pub use sources::{LoadError, load};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parsed_pairs_are_read_with_their_units() {
        let pairs = parse("listenPort = 9876\nfileReservedTime=48").unwrap();
        let mut reader = Reader::new(&pairs);

        let port: u16 = reader.number("listenPort", 10911, 1..=65535);
        let keep = reader.duration("fileReservedTime", Unit::Hours, 72, 1..=87_600);

        assert_eq!(port, 9876);
        assert_eq!(keep.as_secs(), 48 * 3600);
        assert!(reader.finish().unwrap().is_empty());
    }
}
