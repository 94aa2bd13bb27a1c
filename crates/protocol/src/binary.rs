//! A compact binary encoding for Gantry's own requests and records. It is part of a stored format, so it never changes.
//!
//! | Type | Encoding |
//! |---|---|
//! | integers | big-endian, fixed width |
//! | `bool` | one byte, 0 or 1 |
//! | `String`, `Box<[u8]>`, `Vec<T>` | the number of bytes or items as a `u32`, then each |
//! | `BTreeSet<T>` | as a `Vec<T>`, in any order |
//! | `Option<T>` | a `bool`, then the value if there is one |
//! | a struct or pair | its fields in order |
//! | an enum | its tag as one byte, then the variant's fields in order |

use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum memory of one decoded list. An item can be many times larger than its encoding.
const MAX_LIST_BYTES: usize = 64 << 20;

/// The bytes are not an encoding of the expected type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed {0}")]
pub struct Malformed(pub &'static str);

/// A value with a binary encoding. [`crate::binary_types`] implements it for structs and enums.
pub trait Binary: Sized {
    /// Appends the value to `out`.
    fn put(&self, out: &mut Vec<u8>);

    /// Reads a value from the start of `input`, and advances past it.
    fn take(input: &mut &[u8]) -> Result<Self, Malformed>;

    /// Returns the encoded value.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.put(&mut out);
        out
    }

    /// Reads a value that fills `bytes` exactly.
    fn from_bytes(mut bytes: &[u8]) -> Result<Self, Malformed> {
        let value = Self::take(&mut bytes)?;
        bytes.is_empty().then_some(value).ok_or(Malformed("length"))
    }
}

/// Declares structs and enums that implement [`Binary`]. Each variant names its tag, and has named fields or none.
#[macro_export]
macro_rules! binary_types {
    () => {};
    (
        $(#[$meta:meta])* $vis:vis struct $name:ident { $($(#[$doc:meta])* $fvis:vis $field:ident: $type:ty,)* }
        $($rest:tt)*
    ) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        $vis struct $name { $($(#[$doc])* $fvis $field: $type,)* }

        impl $crate::binary::Binary for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $($crate::binary::Binary::put(&self.$field, out);)*
            }

            fn take(input: &mut &[u8]) -> Result<Self, $crate::binary::Malformed> {
                Ok($name { $($field: $crate::binary::Binary::take(input)?,)* })
            }
        }
        $crate::binary_types! { $($rest)* }
    };
    (
        $(#[$meta:meta])* $vis:vis enum $name:ident {
            $($(#[$doc:meta])* $variant:ident $({ $($field:ident: $type:ty),* })? = $tag:literal,)*
        }
        $($rest:tt)*
    ) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[allow(missing_docs, reason = "a variant's comment describes its fields")]
        $vis enum $name { $($(#[$doc])* $variant $({ $($field: $type),* })?,)* }

        impl $crate::binary::Binary for $name {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $($name::$variant $({ $($field),* })? => {
                        out.push($tag);
                        $($($crate::binary::Binary::put($field, out);)*)?
                    })*
                }
            }

            fn take(input: &mut &[u8]) -> Result<Self, $crate::binary::Malformed> {
                match <u8 as $crate::binary::Binary>::take(input)? {
                    $($tag => Ok($name::$variant $({ $($field: $crate::binary::Binary::take(input)?),* })?),)*
                    _ => Err($crate::binary::Malformed(stringify!($name))),
                }
            }
        }
        $crate::binary_types! { $($rest)* }
    };
}

macro_rules! integers {
    ($($type:ty),*) => {$(
        impl Binary for $type {
            fn put(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_be_bytes());
            }

            fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
                let (bytes, rest) = input.split_first_chunk().ok_or(Malformed("integer"))?;
                *input = rest;
                Ok(<$type>::from_be_bytes(*bytes))
            }
        }
    )*};
}
integers!(u8, u16, u32, u64, i64);

impl Binary for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        u8::take(input).and_then(|byte| (byte <= 1).then_some(byte == 1).ok_or(Malformed("flag")))
    }
}

impl Binary for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_bytes(self.as_bytes(), out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        str::from_utf8(take_bytes(input)?).map(str::to_owned).map_err(|_| Malformed("text"))
    }
}

impl Binary for Box<[u8]> {
    fn put(&self, out: &mut Vec<u8>) {
        put_bytes(self, out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        take_bytes(input).map(Box::from)
    }
}

impl<T: Binary> Binary for Box<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        T::take(input).map(Box::new)
    }
}

impl<T: Binary> Binary for Arc<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        T::take(input).map(Arc::new)
    }
}

impl<T: Binary> Binary for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        (self.len() as u32).put(out);
        self.iter().for_each(|item| item.put(out));
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        let count = u32::take(input)? as usize;
        if count > input.len() || count * size_of::<T>() > MAX_LIST_BYTES {
            return Err(Malformed("list"));
        }
        let mut items = Vec::with_capacity(count);
        for _ in 0..count {
            items.push(T::take(input)?);
        }
        Ok(items)
    }
}

impl<T: Binary + Ord> Binary for BTreeSet<T> {
    fn put(&self, out: &mut Vec<u8>) {
        (self.len() as u32).put(out);
        self.iter().for_each(|item| item.put(out));
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        Vec::take(input).map(BTreeSet::from_iter)
    }
}

impl<T: Binary> Binary for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        self.iter().for_each(|value| value.put(out));
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        bool::take(input)?.then(|| T::take(input)).transpose()
    }
}

impl<A: Binary, B: Binary> Binary for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, Malformed> {
        Ok((A::take(input)?, B::take(input)?))
    }
}

fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    (bytes.len() as u32).put(out);
    out.extend_from_slice(bytes);
}

fn take_bytes<'a>(input: &mut &'a [u8]) -> Result<&'a [u8], Malformed> {
    let len = u32::take(input)? as usize;
    input.split_off(..len).ok_or(Malformed("bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    binary_types! {
        enum Shape {
            Empty = 0,
            Named { name: String, sizes: Vec<(u16, Option<bool>)> } = 7,
        }
    }

    const BYTES: &[u8] = b"\x07\0\0\0\x02hi\0\0\0\x02\0\x01\0\x01\x02\x01\x01";

    #[test]
    fn set_is_encoded_as_the_list_that_older_releases_store() {
        let set = BTreeSet::<u16>::from_bytes(&vec![9_u16, 2].to_bytes()).unwrap();
        assert_eq!(set.to_bytes(), [0, 0, 0, 2, 0, 2, 0, 9]);
    }

    #[test]
    fn values_have_the_documented_bytes() {
        let shape = Shape::Named { name: "hi".into(), sizes: vec![(1, None), (258, Some(true))] };
        assert_eq!(shape.to_bytes(), BYTES);
        assert_eq!([BYTES, &[0]].map(Shape::from_bytes), [Ok(shape), Ok(Shape::Empty)]);
    }

    #[test]
    fn truncated_extended_and_unknown_values_are_rejected() {
        assert!((0..BYTES.len()).all(|len| Shape::from_bytes(&BYTES[..len]).is_err()));
        assert_eq!(Shape::from_bytes(&[0, 0]), Err(Malformed("length")));
        assert_eq!(Shape::from_bytes(&[1]), Err(Malformed("Shape")));
        assert_eq!(Vec::<u64>::from_bytes(&[0xFF; 12]), Err(Malformed("list")));
    }
}
