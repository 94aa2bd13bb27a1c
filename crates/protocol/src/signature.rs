//! Signs and verifies requests. A signature is the Base64 HMAC-SHA1 of all field values, sorted by name, and the body.
//! Authorization is done elsewhere. See "Signature" in docs/internals/protocol.md.

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha1::Sha1;

use crate::codes::RequestCode;
use crate::frame::{self, CommandHead, Decoded, ExtWriter};
use crate::header::{ExtFields, Serialization};
use crate::requests::EncodeExt;

/// The field that names the user.
pub const ACCESS_KEY: &str = "AccessKey";
/// The field that holds the signature.
pub const SIGNATURE: &str = "Signature";
/// The field with which the inner user has a request authorized as another user: `name@address`.
pub const ON_BEHALF_OF: &str = "onBehalfOf";
/// The field with which the inner user names the user whose shares of a broker's limits a request uses. Unlike
/// [`ON_BEHALF_OF`], it does not affect permissions.
pub const CHARGED_TO: &str = "chargedTo";
/// Clients up to 4.9.3 add this field to a query after they have signed it.
const UNIQUE_KEY_QUERY: &str = "_UNIQUE_KEY_QUERY";

/// Maximum number of fields in a signed request. The largest known header has about 25.
const MAX_FIELDS: usize = 128;
/// Maximum buffer capacity that a connection retains between requests.
const MAX_RETAINED_BYTES: usize = 16 << 10;

/// A password. It has no `Display`, and its `Debug` shows nothing.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    /// Wraps a password.
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }

    /// Returns the password itself.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

/// A user name and password for signing requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The user's name.
    pub user: String,
    /// The user's password.
    pub secret: Secret,
}

/// An invalid line in a credentials file, counted from 1. The text is omitted because it may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {0} is not name:secret")]
pub struct BadLine(pub usize);

impl Credentials {
    /// Creates credentials from a user name and a password.
    pub fn new(user: impl Into<String>, secret: impl Into<String>) -> Credentials {
        Credentials { user: user.into(), secret: Secret::new(secret) }
    }

    /// Reads lines `name:secret`. Skips empty lines and those that begin with `#`.
    ///
    /// # Errors
    /// The first other line that lacks a name or a secret.
    pub fn parse_lines(text: &str) -> Result<Vec<Credentials>, BadLine> {
        let lines = text.lines().flat_map(|line| line.split('\r')).map(str::trim).zip(1..);
        let parse = |(line, number): (&str, usize)| match line.split_once(':') {
            Some((user, secret)) if !user.is_empty() && !secret.is_empty() => {
                Ok(Credentials::new(user, secret))
            }
            _ => Err(BadLine(number)),
        };
        lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')).map(parse).collect()
    }
}

/// The credentials that connections sign with, if any. Clones share them, so a change reaches open connections too.
#[derive(Debug, Clone, Default)]
pub struct Signer(Arc<RwLock<Option<Arc<Credentials>>>>);

impl Signer {
    /// Creates a signer with initial credentials.
    pub fn new(credentials: Option<Credentials>) -> Signer {
        Signer(Arc::new(RwLock::new(credentials.map(Arc::new))))
    }

    /// Replaces the credentials from the next request on.
    pub fn set(&self, credentials: Option<Credentials>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = credentials.map(Arc::new);
    }

    /// Returns the current credentials.
    pub fn get(&self) -> Option<Arc<Credentials>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// A secret prepared for HMAC, which saves two blocks of SHA-1 per request.
#[derive(Clone)]
pub struct Key(Hmac<Sha1>);

impl Key {
    /// Prepares a secret.
    pub fn new(secret: &Secret) -> Key {
        Key(Hmac::new_from_slice(secret.0.as_bytes()).expect("HMAC takes keys of any length"))
    }

    /// Returns the HMAC of `content`.
    pub fn mac(&self, content: &[u8]) -> [u8; 20] {
        self.0.clone().chain_update(content).finalize().into_bytes().into()
    }

    /// Returns whether `mac` is the HMAC of `content`, in constant time.
    pub fn verifies(&self, content: &[u8], mac: &[u8]) -> bool {
        self.0.clone().chain_update(content).verify_slice(mac).is_ok()
    }
}

/// Appends one signed frame to `out`. A user or signature among the fields is replaced.
pub fn encode(
    out: &mut Vec<u8>,
    head: &CommandHead<'_>,
    ext: &(impl EncodeExt + ?Sized),
    body: &[u8],
    credentials: &Credentials,
) {
    frame::encode(out, head, &sign(ext, body, credentials), body);
}

/// Returns the fields with the user and the signature among them.
pub fn sign(ext: &(impl EncodeExt + ?Sized), body: &[u8], credentials: &Credentials) -> SortedFields {
    // Typed fields have no text until they are written.
    let mut written = Vec::with_capacity(512);
    frame::encode(&mut written, &CommandHead::request(Serialization::Binary, 0, 0), ext, &[]);
    let mut fields =
        SortedFields { bytes: Vec::with_capacity(written.len() + 128), fields: Vec::with_capacity(24) };
    let Decoded::Frame(unsigned, _) = frame::decode(&written) else {
        // No server accepts a header of this size. A request without fields is rejected too.
        return fields;
    };
    for (name, value) in unsigned.header.ext.binary_entries() {
        if name != ACCESS_KEY.as_bytes() && name != SIGNATURE.as_bytes() {
            fields.push(name, value);
        }
    }
    fields.push(ACCESS_KEY.as_bytes(), credentials.user.as_bytes());
    fields.sort();
    let mac = fields.mac(&Key::new(&credentials.secret), None, body).finalize().into_bytes();
    fields.push(SIGNATURE.as_bytes(), STANDARD.encode(mac).as_bytes());
    fields
}

/// The fields of a request in the order in which they are signed. Allocates nothing when it is used again.
#[derive(Default)]
pub struct SortedFields {
    bytes: Vec<u8>,
    fields: Vec<Field>,
}

/// A name at `start..middle` and its value at `middle..end`.
#[derive(Clone, Copy)]
struct Field {
    /// The first bytes of the name, which decide most comparisons.
    prefix: u32,
    start: u32,
    middle: u32,
    end: u32,
}

/// The fields are ambiguous: the verifier and the request handler could read different values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a field has two values, or there are more than {MAX_FIELDS}")]
pub struct AmbiguousFields;

impl SortedFields {
    /// Replaces its content with the fields of a header.
    ///
    /// # Errors
    /// [`AmbiguousFields`]. The caller must reject the request.
    pub fn read(&mut self, ext: &ExtFields<'_>) -> Result<(), AmbiguousFields> {
        self.clear();
        ext.visit_raw(|name, value| {
            if self.fields.len() <= MAX_FIELDS {
                self.push(name, value.bytes());
            }
        });
        let is_whole = self.fields.len() <= MAX_FIELDS;
        if !self.sort() || !is_whole { Err(AmbiguousFields) } else { Ok(()) }
    }

    /// Removes all fields, and frees the memory of an unusually long header.
    pub fn clear(&mut self) {
        self.fields.clear();
        self.bytes.clear();
        self.bytes.shrink_to(MAX_RETAINED_BYTES);
    }

    /// Returns a field. As in typed headers, one that is not text counts as absent.
    #[inline]
    pub fn get(&self, name: &str) -> Option<&str> {
        std::str::from_utf8(self.find(name)?.value(&self.bytes)).ok()
    }

    /// Returns a header encoding in which every server accepts the signature, preferring `wanted`. Java reads an empty
    /// value in a binary header as null and expects the word "null" to be signed.
    pub fn compatible_serialization(&self, wanted: Serialization) -> Serialization {
        if self.fields.iter().any(|field| field.middle == field.end) { Serialization::Json } else { wanted }
    }

    /// Returns whether a request with these fields was signed with `key`, in constant time.
    pub fn is_signed_with(&self, key: &Key, code: RequestCode, body: &[u8]) -> bool {
        let mut given = [0; 24];
        let decoded =
            self.find(SIGNATURE).map(|field| STANDARD.decode_slice(field.value(&self.bytes), &mut given));
        let Some(Ok(length)) = decoded else { return false };
        let verifies = |without| self.mac(key, without, body).verify_slice(&given[..length]).is_ok();
        verifies(None) || (code == RequestCode::QUERY_MESSAGE && verifies(self.find(UNIQUE_KEY_QUERY)))
    }

    fn mac(&self, key: &Key, without: Option<&Field>, body: &[u8]) -> Hmac<Sha1> {
        let skipped =
            [self.find(SIGNATURE), without].map(|field| field.map(|field| (field.start, field.end)));
        let mut mac = key.0.clone();
        for field in self.fields.iter().filter(|field| !skipped.contains(&Some((field.start, field.end)))) {
            mac.update(field.value(&self.bytes));
        }
        mac.update(body);
        mac
    }

    #[inline]
    fn find(&self, name: &str) -> Option<&Field> {
        let prefix = prefix(name.as_bytes());
        self.fields.iter().find(|field| field.prefix == prefix && field.name(&self.bytes) == name.as_bytes())
    }

    fn push(&mut self, name: &[u8], value: &[u8]) {
        let start = self.bytes.len() as u32;
        self.bytes.extend_from_slice(name);
        self.bytes.extend_from_slice(value);
        let (middle, end) = (start + name.len() as u32, self.bytes.len() as u32);
        self.fields.push(Field { prefix: prefix(name), start, middle, end });
    }

    /// Sorts and deduplicates the fields, and returns whether each name has only one value. Java clients write most
    /// fields of a signed binary header twice.
    fn sort(&mut self) -> bool {
        let bytes = &self.bytes;
        self.fields
            .sort_unstable_by(|a, b| a.prefix.cmp(&b.prefix).then_with(|| a.name(bytes).cmp(b.name(bytes))));
        let mut agree = true;
        self.fields.dedup_by(|a, b| {
            let is_repeated = a.prefix == b.prefix && a.name(bytes) == b.name(bytes);
            agree &= !is_repeated || a.value(bytes) == b.value(bytes);
            is_repeated
        });
        agree
    }
}

impl EncodeExt for SortedFields {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        for field in &self.fields {
            w.utf8(&String::from_utf8_lossy(field.name(&self.bytes)), field.value(&self.bytes));
        }
    }
}

impl Field {
    fn name<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        &bytes[self.start as usize..self.middle as usize]
    }

    fn value<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        &bytes[self.middle as usize..self.end as usize]
    }
}

#[inline]
fn prefix(name: &[u8]) -> u32 {
    u32::from_be_bytes(std::array::from_fn(|at| name.get(at).copied().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::Fields;

    /// Computed with Python's `hmac`.
    const GOLDEN: &str = "+v88kNKjXJVXfWt/g3vEnyy12B0=";
    const FIELDS: [(&str, &str); 5] =
        [("queueOffset", "y"), ("i", "\u{1}\"ü\"\u{2}"), ("queueId", "x"), ("b", "T"), ("a", "G")];

    fn verify(
        form: Serialization,
        code: i32,
        more: &[(&str, &str)],
        body: &[u8],
    ) -> Result<bool, AmbiguousFields> {
        let all = [&FIELDS[..], &[(SIGNATURE, GOLDEN), (ACCESS_KEY, "ann")], more].concat();
        let (mut bytes, mut fields) = (Vec::new(), SortedFields::default());
        frame::encode(&mut bytes, &CommandHead::request(form, code, 1), &Fields(&all), body);
        let Decoded::Frame(frame, _) = frame::decode(&bytes) else { panic!("no frame") };
        fields.read(&frame.header.ext)?;
        Ok(fields.is_signed_with(&Key::new(&Secret::new("sécret")), RequestCode(code), body))
    }

    #[test]
    fn signing_replaces_the_signature_of_another_user() {
        let all = [&FIELDS[..], &[(ACCESS_KEY, "bob"), (SIGNATURE, "old")]].concat();
        let signed = sign(&Fields(&all), b"body", &Credentials::new("ann", "sécret"));
        assert_eq!((signed.get(ACCESS_KEY), signed.get(SIGNATURE)), (Some("ann"), Some(GOLDEN)));
    }

    #[test]
    fn a_signature_covers_every_value_and_the_body_in_both_headers() {
        for form in [Serialization::Json, Serialization::Binary] {
            assert_eq!(verify(form, 310, &[], b"body"), Ok(true));
            assert_eq!(verify(form, 310, &[], b"bodY"), Ok(false));
            assert_eq!(verify(form, 310, &[(UNIQUE_KEY_QUERY, "true")], b"body"), Ok(false));
            assert_eq!(verify(form, 12, &[(UNIQUE_KEY_QUERY, "true")], b"body"), Ok(true));
            assert_eq!(verify(form, 310, &FIELDS, b"body"), Ok(true));
            assert_eq!(verify(form, 310, &[("b", "other")], b"body"), Err(AmbiguousFields));
            assert_eq!(verify(form, 310, &[("b", "T"); MAX_FIELDS], b"body"), Err(AmbiguousFields));
        }
    }

    #[test]
    fn credentials_are_read_by_line_and_never_shown() {
        let read = Credentials::parse_lines("# note\n\nann:x:y\r\n").unwrap();
        assert_eq!(read, [Credentials::new("ann", "x:y")]);
        assert_eq!(format!("{read:?}"), r#"[Credentials { user: "ann", secret: .. }]"#);
        assert_eq!(Credentials::parse_lines("# note\r\rann:x:y\r").unwrap(), read);
        assert_eq!(Credentials::parse_lines("ann:x\nbob:"), Err(BadLine(2)));
    }
}
