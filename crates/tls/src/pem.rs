//! Parses certificates and keys from PEM text.

use std::ops::RangeInclusive;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

/// The error for an unusable certificate, key or name. It never quotes a key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(pub(crate) String);

/// A certificate chain with the key that belongs to it.
#[derive(Clone)]
pub struct Identity {
    pub(crate) key: Arc<CertifiedKey>,
    /// The validity period of the leaf certificate, in seconds since the Unix epoch.
    pub validity: RangeInclusive<i64>,
}

impl Identity {
    /// Reads a chain, leaf first, and an unencrypted key in PKCS#8, PKCS#1 or SEC1 form.
    ///
    /// # Errors
    /// One of them is unreadable, or they do not belong together.
    pub fn from_pem(chain: &[u8], key: &[u8]) -> Result<Identity, Error> {
        let chain = certificates(chain)?;
        let (_, leaf) = x509_parser::parse_x509_certificate(&chain[0])
            .map_err(|e| Error(format!("the certificate is malformed: {e}")))?;
        let validity = leaf.validity().not_before.timestamp()..=leaf.validity().not_after.timestamp();
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| {
            Error("no unencrypted private key in PEM form; convert it with `openssl pkey`".to_owned())
        })?;
        match CertifiedKey::from_der(chain, key, &crate::configs::provider()) {
            Ok(key) => Ok(Identity { key: Arc::new(key), validity }),
            Err(rustls::Error::InconsistentKeys(_)) => {
                Err(Error("the key does not belong to the first certificate".to_owned()))
            }
            Err(e) => Err(Error(format!(
                "{e}; allowed is X.509 version 3 with RSA (2048 to 4096 bits), ECDSA (P-256, P-384) or Ed25519"
            ))),
        }
    }
}

/// A non-empty set of trusted certificate authorities.
#[derive(Debug, Clone)]
pub struct Authorities(pub(crate) Arc<RootCertStore>);

impl Authorities {
    /// Reads one certificate or several.
    ///
    /// # Errors
    /// There is none, or one is malformed.
    pub fn from_pem(pem: &[u8]) -> Result<Authorities, Error> {
        let mut roots = RootCertStore::empty();
        for certificate in certificates(pem)? {
            roots
                .add(certificate)
                .map_err(|e| Error(format!("an authority's certificate is malformed: {e}")))?;
        }
        Ok(Authorities(Arc::new(roots)))
    }
}

fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
        Ok(all) if !all.is_empty() => Ok(all),
        _ => Err(Error("no complete certificate in PEM form (-----BEGIN CERTIFICATE-----)".to_owned())),
    }
}
