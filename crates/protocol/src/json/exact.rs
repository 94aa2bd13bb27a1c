//! Fast path for strict JSON with exact field names. Fails as soon as an ignored key is another spelling of a field, so
//! that `loose.rs` decodes the body instead. Known keys cost nothing extra, and an unknown key costs one scan of the
//! field names.

use std::borrow::Cow;
use std::fmt;

use serde::de::value::CowStrDeserializer;
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, Visitor,
};

use super::names::match_field;
use crate::ext_fields::CowStr;

/// Reads a body.
pub(super) fn from_slice<T: DeserializeOwned>(text: &[u8]) -> Result<T, serde_json::Error> {
    let mut json = serde_json::Deserializer::from_slice(text);
    let body = T::deserialize(Exact { inner: &mut json, entry: Entry::default() })?;
    json.end()?;
    Ok(body)
}

/// The object entry being decoded, kept for the case that its value is ignored.
#[derive(Clone, Copy, Default)]
struct Entry<'de> {
    /// `None` where it has escapes.
    name: Option<&'de str>,
    fields: &'static [&'static str],
}

/// A deserializer that checks the keys of ignored values.
struct Exact<'de, D> {
    inner: D,
    entry: Entry<'de>,
}

/// A visitor that wraps nested deserializers in [`Exact`].
struct CheckingVisitor<V> {
    visitor: V,
    fields: &'static [&'static str],
}

macro_rules! forward_unchecked {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            self.inner.$method(visitor)
        }
    )*};
}

macro_rules! forward_checked {
    ($($method:ident ($($name:ident: $kind:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $kind,)* visitor: V) -> Result<V::Value, D::Error> {
            self.inner.$method($($name,)* CheckingVisitor { visitor, fields: &[] })
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Exact<'de, D> {
    type Error = D::Error;

    forward_unchecked! {
        deserialize_bool deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128 deserialize_f32
        deserialize_f64 deserialize_char deserialize_str deserialize_string deserialize_bytes
        deserialize_byte_buf deserialize_unit deserialize_identifier
    }

    forward_checked! {
        deserialize_any() deserialize_option() deserialize_seq() deserialize_map() deserialize_tuple(len: usize)
        deserialize_unit_struct(name: &'static str) deserialize_newtype_struct(name: &'static str)
        deserialize_tuple_struct(name: &'static str, len: usize)
        deserialize_enum(name: &'static str, variants: &'static [&'static str])
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.inner.deserialize_struct(name, fields, CheckingVisitor { visitor, fields })
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        let Entry { name, fields } = self.entry;
        if !fields.is_empty() && name.is_none_or(|name| match_field(name, fields).is_some()) {
            return Err(de::Error::custom("alternative spelling of a field name"));
        }
        self.inner.deserialize_ignored_any(visitor)
    }
}

macro_rules! scalars {
    ($($method:ident: $kind:ty,)*) => {$(
        fn $method<E: de::Error>(self, value: $kind) -> Result<V::Value, E> {
            self.visitor.$method(value)
        }
    )*};
}

impl<'de, V: Visitor<'de>> Visitor<'de> for CheckingVisitor<V> {
    type Value = V::Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.visitor.expecting(formatter)
    }

    scalars! {
        visit_bool: bool, visit_i64: i64, visit_i128: i128, visit_u64: u64, visit_u128: u128, visit_f64: f64,
        visit_str: &str, visit_borrowed_str: &'de str, visit_string: String,
    }

    fn visit_none<E: de::Error>(self) -> Result<V::Value, E> {
        self.visitor.visit_none()
    }

    fn visit_unit<E: de::Error>(self) -> Result<V::Value, E> {
        self.visitor.visit_unit()
    }

    fn visit_some<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.visitor.visit_some(Exact { inner, entry: Entry::default() })
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.visitor.visit_newtype_struct(Exact { inner, entry: Entry::default() })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<V::Value, A::Error> {
        self.visitor.visit_seq(Items(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<V::Value, A::Error> {
        self.visitor.visit_map(Entries { entries, entry: Entry { name: None, fields: self.fields } })
    }

    fn visit_enum<A: EnumAccess<'de>>(self, variant: A) -> Result<V::Value, A::Error> {
        // Enums of the wire are names without content.
        self.visitor.visit_enum(variant)
    }
}

struct Items<A>(A);

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Items<A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.0.next_element_seed(Value { seed, entry: Entry::default() })
    }
}

struct Entries<'de, A> {
    entries: A,
    entry: Entry<'de>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Entries<'de, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        if self.entry.fields.is_empty() {
            return self.entries.next_key_seed(seed);
        }
        let Some(CowStr(name)) = self.entries.next_key()? else { return Ok(None) };
        self.entry.name = if let Cow::Borrowed(name) = name { Some(name) } else { None };
        seed.deserialize(CowStrDeserializer::new(name)).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.entries.next_value_seed(Value { seed, entry: self.entry })
    }
}

struct Value<'de, S> {
    seed: S,
    entry: Entry<'de>,
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Value<'de, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, inner: D) -> Result<S::Value, D::Error> {
        self.seed.deserialize(Exact { inner, entry: self.entry })
    }
}
