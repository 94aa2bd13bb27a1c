//! The two encodings of archived data. Both are bound to the name of their object, relative to the archive's URL.
//!
//! Data objects are sequences of **blocks**, which can be read on their own. Numbers are big-endian.
//!
//! | Part of a block | Bytes |
//! |---|---|
//! | `GTA`, then the format | 4 |
//! | the key's ID; 0 without encryption | 4 |
//! | length of the payload | 4 |
//! | length of the content | 4 |
//! | payload: the content as an LZ4 block, optionally encrypted | |
//! | CRC-32 of all of the above, which tells damage from a wrong key | 4 |
//!
//! Encryption is ChaCha20-Poly1305 with the header as additional data. HKDF-SHA256 derives a key from the object's name,
//! and the nonce is the block's offset in the object. So **a name must never be used for two different contents**.
//!
//! Journal entries and checkpoints are **signed JSON**, which stays readable without a key:
//! `{"format":1,"crc":…,"key":…,"mac":"…","body":…}`. The CRC-32 and the HMAC-SHA256 cover the name and the body's text.

use data_encoding::HEXLOWER;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::{hkdf, hmac};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::{Error, FORMAT, Result};

const MAGIC: &[u8; 3] = b"GTA";
const HEADER: usize = 16;
const CRC: usize = 4;
/// Keys are not stretched, so they must be random and long.
const MIN_KEY_CHARS: usize = 32;
/// LZ4 cannot compress better, so a longer content is a lie.
const MAX_LZ4_RATIO: usize = 256;
const WITHIN_LIMIT: &str = "one key is within HKDF's output limit";

/// The keys of an archive. The first key writes, and all read. The default has none.
#[derive(Clone, Default)]
pub struct Codec {
    keys: Vec<Key>,
    ignores_signatures: bool,
}

#[derive(Clone)]
struct Key {
    id: u32,
    root: hkdf::Prk,
    signing: hmac::Key,
}

#[derive(Serialize, Deserialize)]
struct Signed<'a> {
    format: u8,
    crc: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mac: Option<String>,
    #[serde(borrow)]
    body: &'a RawValue,
}

#[derive(Deserialize)]
struct Versioned {
    format: u64,
}

impl Codec {
    /// Parses one key per line. Blank lines, surrounding spaces and a byte order mark are ignored.
    ///
    /// # Errors
    /// There is no key, or one is too short.
    pub fn with_keys(text: &str) -> std::result::Result<Codec, String> {
        // Decoding removes only one mark. A second one has never been a part of the key, which must not change.
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        let secrets: Vec<_> = lines.filter(|line| !line.is_empty()).collect();
        if secrets.is_empty() || secrets.iter().any(|secret| secret.chars().count() < MIN_KEY_CHARS) {
            return Err(format!(
                "expected one key of at least {MIN_KEY_CHARS} characters per line; create one with: openssl rand -base64 32"
            ));
        }

        // Lines that end with a carriage return only are one key for older releases, which must be able to read what this
        // one writes. So that key stays first, and its parts serve only for reading.
        let parts = secrets
            .iter()
            .filter(|line| line.contains('\r'))
            .flat_map(|line| line.split('\r'))
            .map(str::trim);
        let keys =
            secrets.iter().copied().chain(parts.filter(|secret| secret.chars().count() >= MIN_KEY_CHARS));
        Ok(Codec { keys: keys.map(Key::derive).collect(), ignores_signatures: false })
    }

    /// Returns a codec without keys that also reads the journal of an encrypted archive. Only for display.
    pub fn ignoring_signatures() -> Codec {
        Codec { keys: Vec::new(), ignores_signatures: true }
    }

    /// Returns whether data is encrypted.
    pub fn encrypts(&self) -> bool {
        !self.keys.is_empty()
    }

    /// Identifies the keys, without revealing them.
    pub fn key_ids(&self) -> Vec<u32> {
        self.keys.iter().map(|key| key.id).collect()
    }

    /// Appends a block to `object`, which holds the whole object so far.
    pub fn push_block(&self, name: &str, content: &[u8], object: &mut Vec<u8>) {
        let offset = object.len();
        let key = self.keys.first();
        object.resize(offset + max_block_len(content.len()), 0);
        let compressed = lz4_flex::block::compress_into(content, &mut object[offset + HEADER..])
            .expect("there is room for the worst case");
        object.truncate(offset + HEADER + compressed);

        let (header, payload) = object[offset..].split_at_mut(HEADER);
        let len = compressed + key.map_or(0, |_| CHACHA20_POLY1305.tag_len());
        let numbers = [key.map_or(0, |key| key.id), len as u32, content.len() as u32];
        header[..3].copy_from_slice(MAGIC);
        header[3] = FORMAT;
        header[4..].copy_from_slice(numbers.map(u32::to_be_bytes).as_flattened());

        if let Some(key) = key {
            let sealed =
                key.cipher(name).seal_in_place_separate_tag(nonce(offset as u64), Aad::from(header), payload);
            object.extend_from_slice(sealed.expect("a block is below ChaCha20's limit").as_ref());
        }

        let crc = crc32fast::hash(&object[offset..]);
        object.extend(crc.to_be_bytes());
    }

    /// Returns the content of a block. `block` is exactly the block at `offset` of the object.
    ///
    /// # Errors
    /// [`Error::Damaged`], [`Error::Key`] or [`Error::Unsupported`].
    pub fn open_block(&self, name: &str, offset: u64, block: &[u8]) -> Result<Vec<u8>> {
        let damaged = |problem: &str| Error::damaged(name, format!("{problem} at byte {offset}"));
        let (covered, crc) = block.split_last_chunk::<CRC>().ok_or_else(|| damaged("is truncated"))?;
        let (header, payload) =
            covered.split_first_chunk::<HEADER>().ok_or_else(|| damaged("is truncated"))?;
        let number =
            |at: usize| u32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
        if !header.starts_with(MAGIC) || crc32fast::hash(covered) != u32::from_be_bytes(*crc) {
            return Err(damaged("does not match its checksum"));
        }
        check_format(name, header[3].into())?;
        let len = number(12) as usize;
        if number(8) as usize != payload.len() || len > payload.len() * MAX_LZ4_RATIO {
            return Err(damaged("has a wrong length"));
        }
        let mut decrypted;
        let compressed = match self.key(name, Some(number(4)).filter(|id| *id != 0))? {
            None => payload,
            Some(key) => {
                decrypted = payload.to_vec();
                let opened = key.cipher(name).open_in_place(nonce(offset), Aad::from(header), &mut decrypted);
                opened.map_err(|_| damaged("was altered or renamed"))?
            }
        };
        let content = lz4_flex::block::decompress(compressed, len).ok();
        content.filter(|content| content.len() == len).ok_or_else(|| damaged("cannot be decompressed"))
    }

    /// Encodes a value as signed JSON. Returns it with its checksum.
    pub fn sign(&self, name: &str, value: &impl Serialize) -> (Vec<u8>, u32) {
        const PLAIN_DATA: &str = "entries and checkpoints have only string keys";
        let body = serde_json::value::to_raw_value(value).expect(PLAIN_DATA);
        let (covered, key) = (format!("{name}\n{}", body.get()), self.keys.first());
        let crc = crc32fast::hash(covered.as_bytes());
        let mac = key.map(|key| key.mac(&covered));
        let signed = Signed { format: FORMAT, crc, key: key.map(|key| key.id), mac, body: &body };
        (serde_json::to_vec(&signed).expect(PLAIN_DATA), crc)
    }

    /// Decodes signed JSON. Returns the value with its checksum.
    ///
    /// # Errors
    /// [`Error::Damaged`], [`Error::Key`] or [`Error::Unsupported`].
    pub fn verify<T: DeserializeOwned>(&self, name: &str, text: &[u8]) -> Result<(T, u32)> {
        let invalid = |e| Error::damaged(name, format!("cannot be parsed ({e})"));
        check_format(name, serde_json::from_slice::<Versioned>(text).map_err(invalid)?.format)?;
        let signed: Signed<'_> = serde_json::from_slice(text).map_err(invalid)?;
        let covered = format!("{name}\n{}", signed.body.get());
        if crc32fast::hash(covered.as_bytes()) != signed.crc {
            return Err(Error::damaged(name, "does not match its checksum"));
        }
        if !self.ignores_signatures
            && let Some(key) = self.key(name, signed.key)?
            // Comparing MACs of both sides takes the same time wherever they differ.
            && key.mac(&key.mac(&covered)) != key.mac(&signed.mac.unwrap_or_default())
        {
            return Err(Error::damaged(name, "does not match its signature"));
        }
        let value = serde_json::from_str(signed.body.get()).map_err(|e| unknown_content(name, e))?;
        Ok((value, signed.crc))
    }

    /// Returns the key for an object. Unencrypted objects are rejected if there are keys, or anyone with access to the
    /// bucket could forge them.
    fn key(&self, name: &str, id: Option<u32>) -> Result<Option<&Key>> {
        let problem = match (id, self.keys.iter().find(|key| Some(key.id) == id)) {
            (_, Some(key)) => return Ok(Some(key)),
            (None, _) if !self.encrypts() => return Ok(None),
            (None, _) => {
                "is not encrypted, and encryption cannot be added to an archive; remove the key or use a new URL"
            }
            (Some(_), _) if !self.encrypts() => {
                "is encrypted, and no key is configured; add the key of this archive"
            }
            (Some(_), _) => {
                "is encrypted with another key than those configured; add the key of this archive"
            }
        };
        Err(Error::Key(format!("the object {name} {problem}")))
    }
}

impl Key {
    fn derive(secret: &str) -> Key {
        let root = hkdf::Salt::new(hkdf::HKDF_SHA256, b"gantry archive 1").extract(secret.as_bytes());
        let signing = root.expand(&[b"signing"], hmac::HMAC_SHA256).expect(WITHIN_LIMIT).into();
        let id = crc32fast::hash(hmac::sign(&signing, b"id").as_ref()).max(1);
        Key { id, root, signing }
    }

    fn cipher(&self, name: &str) -> LessSafeKey {
        let info = [b"object ", name.as_bytes()];
        LessSafeKey::new(self.root.expand(&info, &CHACHA20_POLY1305).expect(WITHIN_LIMIT).into())
    }

    fn mac(&self, text: &str) -> String {
        HEXLOWER.encode(hmac::sign(&self.signing, text.as_bytes()).as_ref())
    }
}

/// Returns the room that [`Codec::push_block`] needs for a content of this length.
pub(crate) fn max_block_len(content_len: usize) -> usize {
    HEADER + lz4_flex::block::get_maximum_output_size(content_len) + CHACHA20_POLY1305.tag_len() + CRC
}

/// Returns the first block of a sequence, or all of the bytes if they end within it.
pub(crate) fn first_block(blocks: &[u8]) -> &[u8] {
    let payload = blocks.get(8..).and_then(<[u8]>::first_chunk).map_or(0, |len| u32::from_be_bytes(*len));
    &blocks[..blocks.len().min(HEADER + payload as usize + CRC)]
}

/// Returns the ID of an intact block's key, which is 0 without encryption.
pub(crate) fn key_id(block: &[u8]) -> Option<u32> {
    block.get(4..)?.first_chunk().copied().map(u32::from_be_bytes)
}

fn nonce(offset: u64) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..8].copy_from_slice(&offset.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}

fn check_format(name: &str, format: u64) -> Result<()> {
    if format > FORMAT.into() {
        return Err(Error::Unsupported(format!(
            "the object {name} has format {format}, and this version of Gantry reads up to {FORMAT}; upgrade it"
        )));
    }
    Ok(())
}

/// Returns the error for an intact object with content that this version does not know.
pub(crate) fn unknown_content(name: &str, e: serde_json::Error) -> Error {
    Error::Unsupported(format!("the object {name} is from a later version of Gantry ({e}); upgrade this one"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "0123456789abcdef0123456789abcdef";
    const NEW: &str = "fedcba9876543210fedcba9876543210";

    fn keyed(text: &str) -> Codec {
        Codec::with_keys(text).unwrap()
    }

    fn block(codec: &Codec) -> Vec<u8> {
        let mut object = Vec::new();
        codec.push_block("g/chunks/1", b"a payment", &mut object);
        object
    }

    #[test]
    fn carriage_returns_separate_keys_and_the_key_of_older_releases_stays() {
        let text = format!("{NEW}\r{OLD}");
        let older = Codec { keys: [Key::derive(&text)].into(), ignores_signatures: false };
        assert_eq!(keyed(&text).key_ids(), [older, keyed(NEW), keyed(OLD)].map(|codec| codec.key_ids()[0]));
    }

    #[test]
    fn any_listed_key_reads_however_the_file_was_saved() {
        let both = keyed(&format!("\u{feff}{NEW}\r\n\r\n  {OLD} \r\n"));
        assert_eq!(both.open_block("g/chunks/1", 0, &block(&keyed(OLD))).unwrap(), b"a payment");
        assert_eq!(block(&both), block(&keyed(NEW)));
        let (text, crc) = keyed(OLD).sign("g/journal/1", &7);
        assert_eq!(both.verify("g/journal/1", &text), Ok((7, crc)));
        assert!(Codec::with_keys("short").is_err() && Codec::with_keys("\n").is_err());
    }

    #[test]
    fn a_wrong_key_is_not_reported_as_damage() {
        let plain = Codec::default();
        for (writer, reader) in [(keyed(OLD), keyed(NEW)), (keyed(OLD), plain.clone()), (plain, keyed(OLD))] {
            assert!(matches!(reader.open_block("g/chunks/1", 0, &block(&writer)), Err(Error::Key(_))));
            assert!(matches!(reader.verify::<u8>("e", &writer.sign("e", &7).0), Err(Error::Key(_))));
        }
    }

    #[test]
    fn every_changed_byte_and_every_truncation_is_damage() {
        for codec in [Codec::default(), keyed(OLD)] {
            let good = block(&codec);
            for at in 0..good.len() {
                let mut changed = good.clone();
                changed[at] ^= 2;
                for bad in [&changed, &good[..at]] {
                    assert!(matches!(codec.open_block("g/chunks/1", 0, bad), Err(Error::Damaged(_))), "{at}");
                }
            }
        }
    }

    #[test]
    fn encrypted_data_cannot_be_moved_or_forged() {
        let codec = keyed(OLD);
        assert!(!block(&codec).windows(7).any(|bytes| bytes == b"payment"));
        assert!(matches!(codec.open_block("g/chunks/2", 0, &block(&codec)), Err(Error::Damaged(_))));
        assert!(matches!(codec.open_block("g/chunks/1", 1, &block(&codec)), Err(Error::Damaged(_))));
        let ((seven, old_crc), (_, new_crc)) = (codec.sign("e", &7), codec.sign("e", &8));
        let forged = String::from_utf8(seven)
            .unwrap()
            .replace(&old_crc.to_string(), &new_crc.to_string())
            .replace(":7}", ":8}");
        assert_eq!(
            codec.verify::<u8>("e", forged.as_bytes()),
            Err(Error::damaged("e", "does not match its signature"))
        );
    }

    #[test]
    fn a_later_format_is_rejected_by_number() {
        let error = Codec::default().verify::<u8>("e", br#"{"format":2}"#).unwrap_err();
        assert!(matches!(&error, Error::Unsupported(why) if why.contains("format 2")), "{error}");
    }

    /// A repair writes a chunk again under its name, and so with its nonce. It must give the bytes of any earlier release.
    #[test]
    fn compressing_into_the_object_gives_the_same_payload_as_compressing_apart() {
        let content = Vec::from_iter((0..50_000u64).flat_map(|n| (n * n % 9973).to_string().into_bytes()));
        for len in [0, 1, 1000, 65_534, 65_535, 65_536, content.len()] {
            let mut object = Vec::new();
            Codec::default().push_block("g/chunks/1", &content[..len], &mut object);
            assert!(
                object[HEADER..object.len() - CRC] == lz4_flex::block::compress(&content[..len]),
                "{len}"
            );
        }
    }
}
