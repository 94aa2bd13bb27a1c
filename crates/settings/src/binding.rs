//! Binds settings to the fields of a struct, so that one declaration both parses and prints a field.

use std::fmt::Display;
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use crate::reader::{Reader, Unit};
use crate::table::{Bytes, Choice, Flag, Millis, Number, Seconds, Setting, Text};

/// Setting names with their printed values.
pub type Pairs = Vec<(&'static str, String)>;

/// Reads and prints a value of type `T`.
pub trait Binding<T> {
    /// Returns the configured value, or the default. An invalid value is recorded in `read`.
    fn read(&self, read: &mut Reader<'_>) -> T;

    /// Returns the pairs from which [`Binding::read`] would read `value`.
    fn print(&self, value: &T) -> Pairs;
}

/// Declares a struct whose fields each name their [`Binding`] after a `=`. The constant `FIELDS` binds the whole struct.
///
/// Fields are read and printed in declaration order.
#[macro_export]
macro_rules! config_struct {
    (
        $(#[$attribute:meta])*
        pub struct $name:ident {
            $($(#[$field_attribute:meta])* pub $field:ident: $type:ty = $binding:expr,)+
        }
    ) => {
        $(#[$attribute])*
        pub struct $name {
            $(
                $(#[$field_attribute])*
                #[doc = concat!("\n\nRead from `", stringify!($binding), "`.")]
                pub $field: $type,
            )+
        }

        impl $name {
            /// Reads and prints the fields, without the checks that involve several of them.
            pub const FIELDS: $crate::Custom<$name> = $crate::fields!($name { $($field: $binding,)+ });
        }
    };
}

/// Returns the [`Binding`] of a struct that is declared elsewhere, given one binding per field.
#[macro_export]
macro_rules! fields {
    ($name:ident { $($field:ident: $binding:expr,)+ }) => {
        $crate::Custom::<$name> {
            read: |read| $name { $($field: $crate::Binding::read(&$binding, read),)+ },
            print: |value| [$($crate::Binding::print(&$binding, &value.$field),)+].concat(),
        }
    };
}

/// A binding that consists of two functions.
pub struct Custom<T> {
    pub read: fn(&mut Reader<'_>) -> T,
    pub print: fn(&T) -> Pairs,
}

/// Binds a field that is not printed with the other fields of its struct.
pub fn unprinted<T>(read: fn(&mut Reader<'_>) -> T) -> Custom<T> {
    Custom { read, print: |_| Vec::new() }
}

impl<T> Binding<T> for Custom<T> {
    fn read(&self, read: &mut Reader<'_>) -> T {
        (self.read)(read)
    }

    fn print(&self, value: &T) -> Pairs {
        (self.print)(value)
    }
}

/// Converts printed pairs to the form that [`Reader::new`] and [`crate::write`] take.
pub fn owned(pairs: Pairs) -> Vec<(String, String)> {
    pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

/// Implements [`Binding`] for a kind of setting and a field type, from a read and a print expression.
macro_rules! bind {
    ($kind:ty => $type:ty, |$setting:ident, $read:ident| $parse:expr, |$value:ident| $print:expr) => {
        impl Binding<$type> for Setting<$kind> {
            fn read(&self, $read: &mut Reader<'_>) -> $type {
                let $setting = self;
                $parse
            }

            fn print(&self, $value: &$type) -> Pairs {
                vec![(self.name, $print.to_string())]
            }
        }
    };
}

bind!(Flag => bool, |s, read| read.boolean(s.name, s.default), |flag| flag);
bind!(Bytes => u64, |s, read| read.bytes(s.name, s.default, s.kind.0.clone()), |bytes| bytes);
bind!(Bytes => usize, |s, read| read.bytes(s.name, s.default, s.kind.0.clone()) as usize, |bytes| bytes);
bind!(
    Millis => Duration,
    |s, read| read.duration(s.name, Unit::Milliseconds, s.default, s.kind.0.clone()),
    |duration| duration.as_millis()
);
bind!(Millis => u64, |s, read| Binding::<Duration>::read(s, read).as_millis() as u64, |millis| millis);
bind!(
    Seconds => Duration,
    |s, read| read.duration(s.name, Unit::Seconds, s.default, s.kind.0.clone()),
    |duration| duration.as_secs()
);
bind!(Text => String, |s, read| read.text(s.name, s.default), |text| text);
bind!(Text => Option<String>, |s, read| read.optional(s.name), |text| text.as_deref().unwrap_or_default());
bind!(
    Text => Option<PathBuf>,
    |s, read| read.optional(s.name).map(PathBuf::from),
    |path| path.clone().unwrap_or_default().display()
);
bind!(
    Text => Option<IpAddr>,
    |s, read| read.parsed(s.name, s.default.parse().ok(), "an IP address", |text| text.parse().ok().map(Some)),
    |ip| ip.map(|ip| ip.to_string()).unwrap_or_default()
);
bind!(
    Text => IpAddr,
    |s, read| Binding::<Option<IpAddr>>::read(s, read).expect("the table has a default address"),
    |ip| ip
);

impl<T: TryFrom<u64> + FromStr + PartialOrd + Display> Binding<T> for Setting<Number> {
    fn read(&self, read: &mut Reader<'_>) -> T {
        let convert = |number: &u64| T::try_from(*number).ok().expect("the field's type holds the range");
        let range = &self.kind.0;
        read.number(self.name, convert(&self.default), convert(range.start())..=convert(range.end()))
    }

    fn print(&self, value: &T) -> Pairs {
        vec![(self.name, value.to_string())]
    }
}

/// A [`Choice`] with the value that each word stands for.
pub struct Variants<T> {
    name: &'static str,
    default: T,
    choices: Vec<(&'static str, T)>,
}

impl Setting<Choice> {
    /// Maps the words to `values`, in the order of the table.
    pub fn variants<T: Copy>(self, values: &[T]) -> Variants<T> {
        assert_eq!(values.len(), self.kind.0.len(), "{} needs one value per word", self.name);
        let choices: Vec<_> = self.kind.0.iter().copied().zip(values.iter().copied()).collect();
        let default = choices.iter().find(|(word, _)| *word == self.default);
        Variants { name: self.name, default: default.expect("the default is one of the words").1, choices }
    }
}

impl<T> Variants<T> {
    /// Replaces the default with one that is only known at run time.
    pub fn with_default(self, default: T) -> Self {
        Self { default, ..self }
    }
}

impl<T: Copy + PartialEq> Binding<T> for Variants<T> {
    fn read(&self, read: &mut Reader<'_>) -> T {
        read.choice(self.name, self.default, &self.choices)
    }

    fn print(&self, value: &T) -> Pairs {
        let word = self.choices.iter().find(|(_, variant)| variant == value).map_or("", |(word, _)| word);
        vec![(self.name, word.to_owned())]
    }
}

/// A [`Text`] with a syntax that the server defines.
pub struct Parsed<T> {
    setting: Setting<Text>,
    allowed: String,
    parse: fn(&str) -> Option<T>,
    print: fn(&T) -> String,
    /// Provides the value if the table has no default.
    fallback: fn() -> T,
}

impl Setting<Text> {
    /// Parses the text with `parse`. `allowed` describes the syntax in error messages.
    pub fn parsed<T: Default>(
        self,
        allowed: impl Display,
        parse: fn(&str) -> Option<T>,
        print: fn(&T) -> String,
    ) -> Parsed<T> {
        Parsed { setting: self, allowed: allowed.to_string(), parse, print, fallback: T::default }
    }

    /// Parses a list, which is printed with `;` as the separator.
    pub fn list(self, allowed: impl Display, parse: fn(&str) -> Option<Vec<String>>) -> Parsed<Vec<String>> {
        self.parsed(allowed, parse, |list| list.join(";"))
    }

    /// Reads a path whose default is computed at run time.
    pub fn path_or(self, default: fn() -> PathBuf) -> Parsed<PathBuf> {
        self.parsed("a path", |text| Some(PathBuf::from(text)), |path| path.display().to_string()).or(default)
    }

    /// Reads a string whose default is computed at run time.
    pub fn text_or(self, default: fn() -> String) -> Parsed<String> {
        self.parsed("a text", |text| Some(text.to_owned()), String::clone).or(default)
    }
}

impl<T> Parsed<T> {
    /// Sets a default that is computed at run time.
    pub fn or(self, fallback: fn() -> T) -> Self {
        Self { fallback, ..self }
    }
}

impl<T> Binding<T> for Parsed<T> {
    fn read(&self, read: &mut Reader<'_>) -> T {
        let given = read.parsed(self.setting.name, None, &self.allowed, |text| (self.parse)(text).map(Some));
        given.unwrap_or_else(|| match self.setting.default {
            "" => (self.fallback)(),
            default => (self.parse)(default).expect("the default in the table is valid"),
        })
    }

    fn print(&self, value: &T) -> Pairs {
        vec![(self.setting.name, (self.print)(value))]
    }
}
