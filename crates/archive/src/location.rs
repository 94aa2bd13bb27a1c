//! Where an archive is, and how to access it.

use std::path::PathBuf;
use std::sync::Arc;

use settings::archive_url::Url;
use settings::encoding::decode;

use crate::bucket::Bucket;
use crate::bucket::directory::Directory;
use crate::codec::Codec;
use crate::{Archive, Error, Result};

/// The URL of an archive, with its credentials and keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Location {
    /// Empty if there is no archive.
    pub url: String,
    pub region: Option<String>,
    pub endpoint: Option<String>,
    /// Whether requests to S3 name the bucket in the host. By default, the endpoint decides.
    pub virtual_hosted: Option<bool>,
    pub ca_file: Option<PathBuf>,
    /// Has one file per credential. Without it, the environment variables of the same names are used.
    pub credentials_dir: Option<PathBuf>,
    pub workload_identity: bool,
    /// Has one encryption key per line.
    pub key_file: Option<PathBuf>,
}

impl Location {
    /// Returns whether there is a URL.
    pub fn is_set(&self) -> bool {
        !self.url.is_empty()
    }

    /// Reads the keys and prepares the access. Makes no request.
    ///
    /// # Errors
    /// The URL, the credentials or the keys cannot be used.
    pub fn open(&self) -> Result<Archive> {
        Ok(Archive::new(&self.url, self.bucket()?, self.codec()?))
    }

    /// Reads the keys.
    ///
    /// # Errors
    /// [`Error::Key`].
    pub fn codec(&self) -> Result<Codec> {
        let Some(path) = &self.key_file else { return Ok(Codec::default()) };
        let keys = std::fs::read(path).and_then(decode).map_err(|e| e.to_string());
        keys.and_then(|keys| Codec::with_keys(&keys))
            .map_err(|why| Error::Key(format!("read the encryption keys {}: {why}", path.display())))
    }

    /// Returns the storage. Makes no request.
    ///
    /// # Errors
    /// The URL or the credentials cannot be used.
    pub fn bucket(&self) -> Result<Arc<dyn Bucket>> {
        match Url::parse(&self.url).map_err(|e| Error::Unsupported(e.to_string()))? {
            Url::Directory(path) => Ok(Arc::new(Directory::new(path))),
            Url::Cloud(url) => match crate::bucket::cloud::Cloud::open(url, self) {
                Ok(cloud) => Ok(Arc::new(cloud)),
                Err(why) => Err(Error::Unavailable(format!("access {}: {why}", self.url))),
            },
        }
    }
}
