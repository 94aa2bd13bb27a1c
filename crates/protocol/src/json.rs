//! fastjson's JSON dialect, which Java RocketMQ uses for bodies. Command headers are decoded in `header.rs`.
//!
//! | File | Contents |
//! |---|---|
//! | `json/exact.rs` | fast path: strict JSON with exact field names -> typed body |
//! | `json/names.rs` | matches other spellings of field names (`ClientId`, `client_id`) |
//! | `json/read.rs` | lenient text -> `serde_json::Value`, bounded in depth and size |
//! | `json/refs.rs` | expands `{"$ref":"$.a.b"}`, which fastjson writes for an object it meets twice |
//! | `json/loose.rs` | `Value` -> typed body, with fastjson's casts (`"8"` for a number, an ordinal for an enum) |
//! | `json/write.rs` | typed body -> text, in either dialect the wire needs |
//!
//! The dialect differs from JSON in three ways that matter: map keys may be numbers (`{0:"a"}`) or whole objects
//! (`{{"topic":"T"}:{..}}`), repeated objects become references, and a missing field is how null is written.

mod exact;
mod loose;
mod names;
mod read;
mod refs;
mod write;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use loose::object_keys;
pub use write::Dialect;

/// The deepest nesting of arrays, objects and object keys that is read.
pub const MAX_DEPTH: usize = 64;

/// Maximum number of values (scalars, arrays and objects) that the lenient parser builds from one text. Bounds the
/// memory that a small malicious text can claim. The largest legitimate body, the consume statistics of a broker with
/// tens of thousands of queues, stays well below it.
pub const MAX_VALUES: usize = 500_000;

/// Maximum number of arrays and objects in a body from a client. Each takes two bytes of text, but up to several hundred
/// when it is decoded.
pub const MAX_REQUEST_CONTAINERS: usize = 100_000;

/// Error while decoding a JSON body.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JsonError {
    /// The text violates the dialect's grammar.
    #[error("read json at byte {at}: expected {expected}")]
    Syntax {
        /// Offset in the text.
        at: usize,
        /// What the grammar allows there.
        expected: &'static str,
    },
    /// More than [`MAX_DEPTH`] levels.
    #[error("read json at byte {at}: nested deeper than {MAX_DEPTH}")]
    TooDeep {
        /// Offset in the text.
        at: usize,
    },
    /// More than [`MAX_VALUES`] values.
    #[error("read json at byte {at}: more than {MAX_VALUES} values")]
    TooLarge {
        /// Offset in the text.
        at: usize,
    },
    /// Well-formed text whose values do not fit the body's fields.
    #[error("read json: {0}")]
    Shape(String),
}

/// Checks, without allocating, that a body from a client is small enough to decode. Brackets in strings count too.
///
/// # Errors
/// It has more than [`MAX_REQUEST_CONTAINERS`] arrays and objects.
pub fn check_request(text: &[u8]) -> Result<(), JsonError> {
    if text.len() <= MAX_REQUEST_CONTAINERS
        || memchr::memchr2_iter(b'{', b'[', text).nth(MAX_REQUEST_CONTAINERS).is_none()
    {
        return Ok(());
    }
    Err(JsonError::Shape(format!("more than {MAX_REQUEST_CONTAINERS} arrays and objects; split the request")))
}

/// Decodes a body. Tries strict JSON first and falls back to the lenient parser. As in fastjson, `ConsumerDataSet` and
/// `consumer_data_set` both match `consumerDataSet`.
///
/// # Errors
/// Any [`JsonError`]. The caller sends an error response, and the connection stays usable.
pub fn from_slice<T: DeserializeOwned>(text: &[u8]) -> Result<T, JsonError> {
    // A reference is valid JSON, and a body whose fields all have defaults would silently swallow it.
    if !refs::mentions_reference(text)
        && let Ok(body) = exact::from_slice(text)
    {
        return Ok(body);
    }
    loose::from_value(&parse(text)?)
}

/// Reads a whole table of a broker, which may have more than [`MAX_VALUES`] values: its bare number keys are quoted, so that
/// the strict reader, which builds no tree, accepts it.
///
/// # Errors
/// As [`from_slice`].
pub fn from_table<T: DeserializeOwned>(text: &[u8]) -> Result<T, JsonError> {
    // Only fastjson's own form counts as a reference here: `$ref` may also occur in a filter expression.
    if memchr::memmem::find(text, br#"{"$ref":"#).is_none()
        && let Ok(table) = exact::from_slice(text).or_else(|_| exact::from_slice(&quote_number_keys(text)))
    {
        return Ok(table);
    }
    from_slice(text)
}

/// Turns `{0:5}` into `{"0":5}`.
fn quote_number_keys(text: &[u8]) -> Vec<u8> {
    let mut quoted = Vec::with_capacity(text.len() + text.len() / 4);
    let (mut in_string, mut is_escaped) = (false, false);
    for &byte in text {
        if in_string {
            in_string = is_escaped || byte != b'"';
            is_escaped = !is_escaped && byte == b'\\';
        } else if byte == b'"' {
            in_string = true;
        } else if byte == b':' {
            let digits = quoted.iter().rev().take_while(|byte| matches!(byte, b'0'..=b'9' | b'-')).count();
            if digits > 0 {
                quoted.insert(quoted.len() - digits, b'"');
                quoted.push(b'"');
            }
        }
        quoted.push(byte);
    }
    quoted
}

/// Parses any text of the dialect into a tree. Object keys become their canonical JSON text (compact, names sorted) and
/// number keys their digits. References are expanded. Cyclic or dangling ones become null.
///
/// # Errors
/// [`JsonError::Syntax`], [`JsonError::TooDeep`] or [`JsonError::TooLarge`].
pub fn parse(text: &[u8]) -> Result<Value, JsonError> {
    let tree = read::read(text)?;
    Ok(if refs::mentions_reference(text) { refs::expand(&tree) } else { tree })
}

/// Writes a body in `dialect`. Fields and map entries without a value are left out, as the Java side does.
///
/// # Panics
/// Only if a `Serialize` implementation reports an error of its own; the derived ones of `bodies` never do.
pub fn to_vec<T: Serialize + ?Sized>(body: &T, dialect: Dialect) -> Vec<u8> {
    write::to_vec(body, dialect).expect("plain data always has a json text")
}

/// Encodes and decodes a request or response body as JSON. [`json_bodies`](crate::json_bodies) implements it.
#[diagnostic::on_unimplemented(note = "add `{Self}` to the list in crates/protocol/src/bodies/codecs.rs")]
pub trait JsonBody: Sized {
    /// Encodes the body as Java RocketMQ does.
    fn encode(&self) -> Vec<u8>;

    /// Decodes the body leniently, to accept all client implementations.
    ///
    /// # Errors
    /// Every [`JsonError`].
    fn decode(text: &[u8]) -> Result<Self, JsonError>;
}

/// Implements [`JsonBody`] for each of the types.
///
/// With a blanket implementation, every crate that reads a body would compile both of its decoders again.
#[macro_export]
macro_rules! json_bodies {
    ($($body:ty),+ $(,)?) => {$(
        impl $crate::json::JsonBody for $body {
            #[inline(never)]
            fn encode(&self) -> Vec<u8> {
                $crate::json::to_vec(self, $crate::json::Dialect::Java)
            }

            #[inline(never)]
            fn decode(text: &[u8]) -> Result<Self, $crate::json::JsonError> {
                $crate::json::from_slice(text)
            }
        }
    )+};
}

#[cfg(test)]
mod tests;
