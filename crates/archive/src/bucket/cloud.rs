//! A bucket in S3, Google Cloud Storage or Azure Blob Storage, through the `object_store` crate.
//!
//! [`credentials`] reads the files and variables, [`providers`] builds a client from them, [`transport`] sends its
//! requests, and [`failure`] explains why one failed. Uploads are [`direct`] requests with a [`checksum`].

mod addressing;
mod checksum;
mod credentials;
mod direct;
mod failure;
mod hedge;
mod providers;
mod transport;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{StreamExt, TryFutureExt};
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStoreExt};
use parking_lot::Mutex;
use settings::archive_url::CloudUrl;

use self::credentials::Credentials;
use self::failure::Failure;
use self::providers::Client;
use super::{Bucket, BucketError, Listed, PAGE_OBJECTS, Pages, Response};
use crate::Location;

/// How long credentials are used before their files are read again.
const REREAD_INTERVAL: Duration = Duration::from_secs(1);

/// A prefix in a bucket. It follows changes of the credential files and the CA file.
pub struct Cloud {
    url: CloudUrl,
    location: Location,
    current: Mutex<Current>,
}

#[derive(Clone)]
struct Current {
    credentials: Credentials,
    client: Arc<Client>,
    read_at: Instant,
}

impl Cloud {
    /// Reads the credentials. Makes no request.
    ///
    /// # Errors
    /// A message with the missing or invalid input, and the fix.
    pub fn open(url: CloudUrl, location: &Location) -> Result<Cloud, String> {
        let current = Mutex::new(Current::read(&url, location, None)?);
        Ok(Cloud { url, location: location.clone(), current })
    }

    /// Returns a client that has valid credentials, and the full path of an object.
    async fn prepare(&self, name: &str) -> Result<(Arc<Client>, Path), BucketError> {
        let path = Path::parse(format!("{}{name}", self.url.prefix)).map_err(|e| e.to_string());
        let client = self.client().await.map_err(BucketError::Failed)?;
        // A separate step, so that a response of the identity service is never taken for one of the storage.
        client.identity.authenticate().await.map_err(|e| failure::of_identity(&e))?;
        Ok((client, path.map_err(BucketError::Failed)?))
    }

    async fn client(&self) -> Result<Arc<Client>, String> {
        let previous = {
            let current = self.current.lock();
            if current.read_at.elapsed() < REREAD_INTERVAL {
                return Ok(current.client.clone());
            }
            current.clone()
        };
        let (url, location) = (self.url.clone(), self.location.clone());
        let read = tokio::task::spawn_blocking(move || Current::read(&url, &location, Some(previous)));
        let current = read.await.map_err(|e| e.to_string())??;
        let client = current.client.clone();
        *self.current.lock() = current;
        Ok(client)
    }

    fn listed(&self, directory: &Path, object: &ObjectMeta) -> Option<Listed> {
        // Consoles and file system drivers mark a directory with an object that has the directory's own name.
        let name = self.relative(&object.location).filter(|_| object.location != *directory)?;
        Some(Listed { name, bytes: object.size, modified_ms: object.last_modified.timestamp_millis() })
    }

    fn relative(&self, path: &Path) -> Option<String> {
        path.as_ref().strip_prefix(&self.url.prefix).map(str::to_owned)
    }

    fn error(&self, e: &object_store::Error) -> BucketError {
        failure::of_storage(e, &self.url)
    }
}

impl Current {
    /// Keeps the previous client, with its connections and tokens, if nothing has changed.
    fn read(url: &CloudUrl, location: &Location, previous: Option<Current>) -> Result<Current, String> {
        let credentials = Credentials::read(url.provider, location)?;
        let client = match previous.filter(|previous| previous.credentials == credentials) {
            Some(previous) => previous.client,
            None => Arc::new(Client::new(url, location, &credentials)?),
        };
        Ok(Current { credentials, client, read_at: Instant::now() })
    }
}

impl Bucket for Cloud {
    fn create<'a>(&'a self, name: &'a str, content: Bytes) -> Response<'a, ()> {
        Box::pin(async move {
            let (client, path) = self.prepare(name).await?;
            let created = client.create(&path, content).await;
            created.map_err(|e| failure::of_create(&e).unwrap_or_else(|| self.error(&e)))
        })
    }

    fn read<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> Response<'a, Bytes> {
        Box::pin(async move {
            let (client, path) = self.prepare(name).await?;
            let is_empty = range.as_ref().is_some_and(Range::is_empty);
            // HTTP has no empty range, and servers parse positions as signed numbers.
            let range = range.map(|r| if is_empty { 0..1 } else { r.start..r.end.min(i64::MAX as u64) });
            let start = range.as_ref().map(|range| range.start);
            let options = GetOptions { range: range.map(Into::into), ..GetOptions::default() };
            let e = match async { client.store.get_opts(&path, options).await?.bytes().await }.await {
                Ok(content) => return Ok(if is_empty { Bytes::new() } else { content }),
                Err(e) => e,
            };
            let is_past_the_end = match (Failure::find(&e), start) {
                (Some(failure), _) => failure.is_past_the_end(),
                // Azurite reports success for a range that begins at the end, which `object_store` rejects.
                (None, Some(start)) => {
                    client.store.head(&path).await.is_ok_and(|object| object.size <= start)
                }
                (None, None) => false,
            };
            if is_past_the_end { Ok(Bytes::new()) } else { Err(self.error(&e)) }
        })
    }

    fn pages<'a>(&'a self, directory: &'a str) -> Pages<'a> {
        let pages = self.prepare(directory).map_ok(move |(client, path)| {
            client.store.list(Some(&path)).ready_chunks(PAGE_OBJECTS).map(move |objects| {
                let mut page = Vec::with_capacity(objects.len());
                for object in objects {
                    page.extend(self.listed(&path, &object.map_err(|e| self.error(&e))?));
                }
                Ok(page)
            })
        });
        Box::pin(pages.try_flatten_stream())
    }

    fn directories(&self) -> Response<'_, BTreeSet<String>> {
        Box::pin(async move {
            let (client, path) = self.prepare("").await?;
            let listed = client.store.list_with_delimiter(Some(&path)).await.map_err(|e| self.error(&e))?;
            Ok(listed.common_prefixes.iter().filter_map(|directory| self.relative(directory)).collect())
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> Response<'a, ()> {
        Box::pin(async move {
            let (client, path) = self.prepare(name).await?;
            let deleted = client.delete(&path).await;
            match deleted.map_err(|e| failure::of_delete(&e).unwrap_or_else(|| self.error(&e))) {
                Err(BucketError::NotFound) => Ok(()),
                result => result,
            }
        })
    }
}
