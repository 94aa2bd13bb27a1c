//! Passwords as they stand in logs and files. Signatures need the password itself, so no hash will do.
//!
//! | Part, all in one Base64 text | Bytes |
//! |---|---|
//! | nonce: the start of HMAC-SHA256 over the context's length, the context and the secret | 12 |
//! | the secret under ChaCha20-Poly1305, with the context as additional data | its length + 16 |
//!
//! Both keys come from the inner user's secret by HKDF-SHA256. The nonce is synthetic, so all members seal a password to
//! the same text, and two different ones never share a nonce.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use protocol::signature::Secret;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::{hkdf, hmac};
use serde::{Deserialize, Serialize};

/// Keys that are kept in memory after their secret has left the file.
const MAX_RETIRED: usize = 4;

/// A secret that only those can read who know the inner user's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Sealed(pub String);

/// The keys of the inner user's secrets. The first seals, all open.
#[derive(Clone, Default)]
pub struct Keyring(Vec<Arc<SealingKey>>);

struct SealingKey {
    secret: Secret,
    cipher: LessSafeKey,
    nonces: hmac::Key,
}

impl Keyring {
    /// Returns the ring for new secrets. It still opens what this one sealed, so that passwords survive a secret that is
    /// replaced in one step.
    pub fn rotated(&self, secrets: &[&Secret]) -> Keyring {
        let retired = self.0.iter().filter(|key| !secrets.contains(&&key.secret)).take(MAX_RETIRED).cloned();
        Keyring(secrets.iter().map(|secret| Arc::new(SealingKey::derive(secret))).chain(retired).collect())
    }

    /// Says whether there is no inner user.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Seals a secret for one context, such as its user's name; `None` without an inner user.
    pub fn seal(&self, context: &str, secret: &Secret) -> Option<Sealed> {
        let (key, mut text) = (self.0.first()?, secret.expose().as_bytes().to_vec());
        let all = [&(context.len() as u64).to_be_bytes(), context.as_bytes(), &text].concat();
        let nonce: [u8; NONCE_LEN] = *hmac::sign(&key.nonces, &all).as_ref().first_chunk()?;
        key.cipher
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context), &mut text)
            .ok()?;
        Some(Sealed(STANDARD.encode([&nonce[..], &text].concat())))
    }

    /// Opens a secret; `None` if it is damaged, or was sealed with another key or for another context.
    pub fn open(&self, context: &str, sealed: &Sealed) -> Option<Secret> {
        let bytes = STANDARD.decode(&sealed.0).ok()?;
        let (nonce, text) = bytes.split_first_chunk()?;
        self.0.iter().find_map(|key| {
            let (nonce, mut text) = (Nonce::assume_unique_for_key(*nonce), text.to_vec());
            let plain = key.cipher.open_in_place(nonce, Aad::from(context), &mut text).ok()?;
            std::str::from_utf8(plain).ok().map(Secret::new)
        })
    }
}

impl SealingKey {
    fn derive(secret: &Secret) -> SealingKey {
        const SHORT: &str = "HKDF gives far more than one key";
        let root = hkdf::Salt::new(hkdf::HKDF_SHA256, b"gantry sealed 1").extract(secret.expose().as_bytes());
        SealingKey {
            secret: secret.clone(),
            cipher: LessSafeKey::new(root.expand(&[b"cipher"], &CHACHA20_POLY1305).expect(SHORT).into()),
            nonces: root.expand(&[b"nonces"], hmac::HMAC_SHA256).expect(SHORT).into(),
        }
    }
}
