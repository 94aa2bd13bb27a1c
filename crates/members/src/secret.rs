//! The content of a Secret, read from the API server or from a directory, and its summary for the planner.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::{fmt, fs, io};

use client::tls::{Authorities, Identity};
use planner::access::{INNER_USER, SERVER, decode, text};
use planner::observed::{ObservedCertificate, ObservedSecret};
use serde_json::Value;

/// Kubernetes' size limit for a whole Secret.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The text entries of a Secret.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret {
    /// Changes with the content.
    pub version: String,
    pub data: BTreeMap<String, String>,
}

impl Secret {
    /// Creates a Secret whose version is a hash of its content, for use without an API server.
    pub fn new(data: BTreeMap<String, String>) -> Secret {
        let mut hasher = DefaultHasher::new();
        data.hash(&mut hasher);
        Secret { version: format!("{:016x}", hasher.finish()), data }
    }

    /// Reads a Kubernetes object. The version is its `resourceVersion` and not a hash, because it ends up in an
    /// annotation and must not reveal the content.
    pub fn from_json(json: &Value) -> Secret {
        let keys = json["data"].as_object().into_iter().flat_map(|data| data.keys());
        Secret {
            version: json["metadata"]["resourceVersion"].as_str().unwrap_or_default().to_owned(),
            data: keys.filter_map(|key| Some((key.clone(), text(json, key)?))).collect(),
        }
    }

    /// Reads the text files of a directory, following symlinks.
    ///
    /// # Errors
    /// The directory, or a file in it, cannot be read.
    pub fn read_dir(dir: &Path) -> io::Result<Secret> {
        let mut data = BTreeMap::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if !fs::metadata(entry.path()).is_ok_and(|file| file.is_file() && file.len() <= MAX_FILE_BYTES) {
                continue;
            }
            let name = entry.file_name().to_string_lossy().into_owned();
            match fs::read(entry.path()) {
                Ok(bytes) => data.extend(decode(&bytes).map(|text| (name, text))),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(io::Error::new(error.kind(), format!("{name}: {error}"))),
            }
        }
        Ok(Secret::new(data))
    }

    /// Returns whether the Secret holds a usable certificate and a usable user.
    pub fn facts(&self) -> ObservedSecret {
        ObservedSecret {
            version: self.version.clone(),
            certificate: self.certificate(),
            user: self.user().map(drop),
        }
    }

    pub(crate) fn get(&self, key: &str) -> Result<&str, String> {
        let text = self.data.get(key).filter(|text| !text.is_empty());
        text.map(String::as_str).ok_or_else(|| format!("it has no {key}"))
    }

    /// Returns `username` and `password` as a line of a credentials file.
    pub(crate) fn user(&self) -> Result<String, String> {
        let (name, password) = (self.get("username")?.trim(), self.get("password")?.trim());
        let is_forbidden = |letter: char| letter == ':' || letter.is_whitespace() || letter.is_control();
        if name.is_empty() || name == INNER_USER || name.starts_with('#') || name.contains(is_forbidden) {
            return Err(format!(
                "username must be one word without a colon or a leading #, and not {INNER_USER}"
            ));
        }
        if password.is_empty() || password.contains(char::is_control) {
            return Err("password must be one line of text".to_owned());
        }
        Ok(format!("{name}:{password}\n"))
    }

    /// Parses the certificate as members do, so that no member is given one that would prevent it from starting.
    fn certificate(&self) -> Result<ObservedCertificate, String> {
        let (chain, key) = (self.get(SERVER.certificate)?, self.get(SERVER.key)?);
        let identity =
            Identity::from_pem(chain.as_bytes(), key.as_bytes()).map_err(|error| error.to_string())?;
        let authorities = self.get(SERVER.authorities).ok();
        if let Some(pem) = authorities {
            Authorities::from_pem(pem.as_bytes()).map_err(|error| format!("ca.crt: {error}"))?;
            if pem.contains("PRIVATE KEY") {
                return Err("ca.crt holds a private key, and would be published for clients".to_owned());
            }
        }
        let (since, until) = identity.validity.into_inner();
        Ok(ObservedCertificate { since, until, has_authority: authorities.is_some() })
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Secret").field(&self.data.keys()).finish()
    }
}
