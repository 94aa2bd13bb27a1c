//! Declaration of settings: the `table!` macro and the types of its rows.

use std::fmt::Display;
use std::ops::RangeInclusive;

use crate::keys::ValueForm;
use crate::reader::format_bytes;

/// One setting of a server. `K` is the kind of value, with its range.
pub struct Setting<K: Kind> {
    pub name: &'static str,
    pub kind: K,
    pub default: K::Default,
}

impl<K: Kind> Setting<K> {
    /// Replaces the default with one that is only known at run time.
    pub fn with_default(self, default: K::Default) -> Self {
        Self { default, ..self }
    }
}

/// A kind of value. It determines which field types a setting can be bound to.
pub trait Kind {
    type Default: Copy + Display;

    /// Describes the unit and the range for the reference documentation.
    fn values(&self) -> String;

    /// Formats a default for the reference documentation.
    fn describe(default: Self::Default) -> String {
        default.to_string()
    }
}

/// `true` or `false`.
pub struct Flag;
/// An integer.
pub struct Number(pub RangeInclusive<u64>);
/// A number of bytes, optionally with the suffix `KiB`, `MiB` or `GiB`.
pub struct Bytes(pub RangeInclusive<u64>);
/// A duration in milliseconds.
pub struct Millis(pub RangeInclusive<u64>);
/// A duration in seconds.
pub struct Seconds(pub RangeInclusive<u64>);
/// One of these words. Servers ignore letter case.
pub struct Choice(pub &'static [&'static str]);
/// A string, which the server may parse further. An empty default means none, or one that the server computes.
pub struct Text;

/// Implements [`Kind`] from the type of the default and the description of the values.
macro_rules! kind {
    ($kind:ty, $default:ty, |$this:pat_param| $values:expr) => {
        impl Kind for $kind {
            type Default = $default;

            fn values(&self) -> String {
                let $this = self;
                $values
            }
        }
    };
}

kind!(Flag, bool, |_| "boolean".to_owned());
kind!(Number, u64, |number| describe_range(&number.0, |bound| bound.to_string()));
kind!(Millis, u64, |millis| describe_range(&millis.0, |bound| bound.to_string()) + " ms");
kind!(Seconds, u64, |seconds| describe_range(&seconds.0, |bound| bound.to_string()) + " s");
kind!(Choice, &'static str, |choice| format!("`{}`", choice.0.join("`, `")));
kind!(Text, &'static str, |_| "string".to_owned());

fn describe_range(range: &RangeInclusive<u64>, format: fn(u64) -> String) -> String {
    match i64::try_from(*range.end()) {
        Ok(end) if end < i64::MAX => format!("{} to {}", format(*range.start()), format(*range.end())),
        _ => format!("{} or more", format(*range.start())),
    }
}

impl Kind for Bytes {
    type Default = u64;

    fn values(&self) -> String {
        format!("bytes, {}", describe_range(&self.0, format_bytes))
    }

    fn describe(default: u64) -> String {
        format_bytes(default)
    }
}

pub(crate) const fn number_form(range: RangeInclusive<u64>) -> ValueForm {
    ValueForm::Number(*range.start() as i64, *range.end() as i64)
}

/// Expands to the values that a manifest accepts for a kind.
macro_rules! form {
    (Flag) => {
        ValueForm::Flag
    };
    (Text) => {
        ValueForm::Text
    };
    (Choice($words:expr)) => {
        ValueForm::Word($words)
    };
    (Bytes($range:expr)) => {
        ValueForm::Bytes(*$range.start(), *$range.end())
    };
    ($number:ident($range:expr)) => {
        number_form($range)
    };
}

/// Expands to the `KeyClass` of a row.
macro_rules! class {
    (Forbidden, $form:expr) => {
        KeyClass::Forbidden
    };
    ($class:ident, $form:expr) => {
        KeyClass::$class($form)
    };
    ($class:ident($argument:expr), $form:expr) => {
        KeyClass::$class($argument)
    };
}

/// Expands to the name of a row.
macro_rules! name {
    ($constant:ident) => {
        stringify!($constant)
    };
    ($constant:ident $name:literal) => {
        $name
    };
}

/// Declares settings, one per row:
///
/// ```text
/// /// Description.
/// name: Kind(range) = default, Class;
/// ```
///
/// A name that is not an identifier is written as `constant as "the.name"`. The description is the user documentation.
/// If the server computes the default, the description ends with `Default: ...`.
///
/// The class, a variant of [`crate::KeyClass`], says whether a manifest may set the key and when a change takes effect.
/// `Live`, `Restart` and `Immutable` take the accepted values from the kind, unless the row passes a [`ValueForm`]
/// because manifests are checked more strictly.
///
/// Each row becomes a [`Setting`] constant that is spelled like the setting, so one search finds all its uses. `KEYS`
/// lists the rows for the manifest, together with the tables after `include` and the keys after `reserve`, which the
/// server does not read through a table.
macro_rules! table {
    (
        $(include $($included:ident),+;)?
        $(reserve $reserved:expr;)?
        $(
            $(#[doc = $description:literal])+
            $name:ident $(as $spelling:literal)?: $kind:ident $(($range:expr))? = $default:expr,
                $class:ident $(($argument:expr))?;
        )+
    ) => {
        use $crate::{keys::*, table::*};
        $($(pub use $included::*;)+)?

        $(
            $(#[doc = $description])+
            #[allow(non_upper_case_globals)]
            pub const $name: Setting<$kind> =
                Setting { name: name!($name $($spelling)?), kind: $kind $(($range))?, default: $default };
        )+

        /// The names of this table's own rows, in declaration order.
        pub const NAMES: [&str; ROWS.len()] = [$($name.name),+];

        /// This table's own rows, in declaration order.
        pub(crate) const ROWS: &[ConfigKey] = &[$(ConfigKey {
            name: $name.name,
            class: class!($class $(($argument))?, form!($kind $(($range))?)),
            default: || $kind::describe($name.default),
            values: || $name.kind.values(),
            description: concat!($($description),+).trim_ascii(),
        }),+];

        /// All keys, sorted by name.
        pub static KEYS: std::sync::LazyLock<Vec<ConfigKey>> =
            std::sync::LazyLock::new(|| merge(&[ROWS $($(, &$included::KEYS)+)? $(, $reserved)?]));
    };
}

pub(crate) use {class, form, name, table};
