//! The manifest's view of a setting: whether a `config` map may set it, to which values, and when a change applies.

use KeyClass::{Field, Forbidden, Immutable, Live, Restart, Unsupported};

/// Whether a key of a `config` map can be set, and when a change takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyClass {
    /// A running member applies it.
    Live(ValueForm),
    /// Takes effect at the member's next start.
    Restart(ValueForm),
    /// It is fixed when the member's storage is created.
    Immutable(ValueForm),
    /// Set by the operator or `gantry up`, because it follows from the member's identity and placement.
    Forbidden,
    /// Set through the named field of the manifest.
    Field(&'static str),
    /// A RocketMQ key whose feature is not implemented, with the reason.
    Unsupported(&'static str),
}

impl KeyClass {
    /// Returns the value format, or `None` if the key cannot be set.
    pub fn form(self) -> Option<ValueForm> {
        match self {
            Live(form) | Restart(form) | Immutable(form) => Some(form),
            Forbidden | Field(_) | Unsupported(_) => None,
        }
    }
}

/// The format of a key's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueForm {
    Flag,
    /// An integer in this inclusive range.
    Number(i64, i64),
    /// A byte size in this inclusive range: `65536`, `64KiB`, `1GiB`.
    Bytes(u64, u64),
    Text,
    /// One of these words.
    Word(&'static [&'static str]),
    /// Hours of the day as RocketMQ writes them, such as `04` or `04;16`.
    HoursOfDay,
    /// Networks and addresses separated by `,`, or `none`.
    Networks,
    /// Delays separated by spaces, such as `1s 10m 2h 1d`.
    Delays,
}

/// A key and its class.
#[derive(Debug, Clone, Copy)]
pub struct ConfigKey {
    pub name: &'static str,
    pub class: KeyClass,
    /// Returns the default as text, which is empty if the table has none.
    pub default: fn() -> String,
    /// Returns the unit and the range that the server accepts, as Markdown.
    pub values: fn() -> String,
    pub description: &'static str,
}

/// Declares a key that has no row in a table, so that the manifest can explain why it is rejected.
pub(crate) const fn key(name: &'static str, class: KeyClass) -> ConfigKey {
    ConfigKey { name, class, default: String::new, values: String::new, description: "" }
}

/// Merges tables and sorts their keys by name.
pub(crate) fn merge(tables: &[&[ConfigKey]]) -> Vec<ConfigKey> {
    let mut keys = tables.concat();
    keys.sort_by_key(|key| key.name);
    keys
}
