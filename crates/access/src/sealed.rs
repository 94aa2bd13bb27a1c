//! Encryption ("sealing") of passwords in the commit log and in files. A hash is not enough, because verifying a
//! signature requires the password itself.
//!
//! | Part of the Base64 text | Bytes |
//! |---|---|
//! | nonce: the start of HMAC-SHA256 over the context's length, the context and the secret | 12 |
//! | the secret encrypted with ChaCha20-Poly1305, with the context as additional data | its length + 16 |
//!
//! Both keys are derived from the inner user's secret with HKDF-SHA256. The nonce is synthetic, so all members encrypt
//! a password to the same text, and two different passwords never share a nonce.
//!
//! The inner user is the account with which the cluster's servers call each other.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use protocol::signature::Secret;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::{hkdf, hmac};
use serde::{Deserialize, Serialize};

/// Maximum number of keys that stay in memory after their secret was removed from the file.
const MAX_RETIRED: usize = 4;

/// A secret encrypted with a key that is derived from the inner user's secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Sealed(pub String);

/// The keys derived from the inner user's secrets. The first key encrypts; all are tried for decryption.
#[derive(Clone, Default)]
pub struct Keyring(Vec<Arc<SealingKey>>);

struct SealingKey {
    secret: Secret,
    cipher: LessSafeKey,
    nonces: hmac::Key,
}

impl Keyring {
    /// Returns a keyring for new secrets. It retains the previous keys for decryption, so that passwords stay readable
    /// when a secret is replaced in one step.
    pub fn rotated(&self, secrets: &[&Secret]) -> Keyring {
        let retired = self.0.iter().filter(|key| !secrets.contains(&&key.secret)).take(MAX_RETIRED).cloned();
        Keyring(secrets.iter().map(|secret| Arc::new(SealingKey::derive(secret))).chain(retired).collect())
    }

    /// Adds a secret of another cluster, which only decrypts. Returns whether it is new. An empty keyring stays empty.
    pub fn add_retired(&mut self, secret: &Secret) -> bool {
        let is_new = !self.is_empty() && self.0.iter().all(|key| key.secret != *secret);
        if is_new {
            self.0.truncate(2 * MAX_RETIRED);
            self.0.insert(1, Arc::new(SealingKey::derive(secret)));
        }
        is_new
    }

    /// Returns the secret that encrypts.
    pub fn first_secret(&self) -> Option<&Secret> {
        self.0.first().map(|key| &key.secret)
    }

    /// Returns whether there are no keys, which means that no inner user is configured.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Encrypts a secret and binds it to a context, such as its user's name. Returns `None` if there is no inner user.
    pub fn seal(&self, context: &str, secret: &Secret) -> Option<Sealed> {
        let (key, mut text) = (self.0.first()?, secret.expose().as_bytes().to_vec());
        let all = [&(context.len() as u64).to_be_bytes(), context.as_bytes(), &text].concat();
        let nonce: [u8; NONCE_LEN] = *hmac::sign(&key.nonces, &all).as_ref().first_chunk()?;
        key.cipher
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context), &mut text)
            .ok()?;
        Some(Sealed(STANDARD.encode([&nonce[..], &text].concat())))
    }

    /// Decrypts a secret. Returns `None` if it is corrupt, or was encrypted with an unknown key or for another context.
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
        const WITHIN_LIMIT: &str = "one key is within HKDF's output limit";
        let root = hkdf::Salt::new(hkdf::HKDF_SHA256, b"gantry sealed 1").extract(secret.expose().as_bytes());
        SealingKey {
            secret: secret.clone(),
            cipher: LessSafeKey::new(
                root.expand(&[b"cipher"], &CHACHA20_POLY1305).expect(WITHIN_LIMIT).into(),
            ),
            nonces: root.expand(&[b"nonces"], hmac::HMAC_SHA256).expect(WITHIN_LIMIT).into(),
        }
    }
}
