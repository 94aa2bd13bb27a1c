//! Secrets stored as directories: those that the user provides, and the one that members read.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use members::Secret;

use crate::files::{file_error, write_token};
use crate::start_error::StartError;

/// Reads the Secret directories, by name.
pub(crate) fn read(
    dirs: &BTreeMap<String, PathBuf>,
) -> impl Iterator<Item = Result<(String, Secret), StartError>> {
    dirs.iter().map(|(name, dir)| {
        let secret = Secret::read_dir(dir).map_err(|source| file_error("read secret", dir, source))?;
        Ok((name.clone(), secret))
    })
}

/// Updates a directory that contains `before` so that it contains `secret`. Writes `.properties` files last and removes
/// old files afterwards, so that settings never refer to a missing file.
pub(crate) fn mount(dir: &Path, before: &Secret, secret: &Secret) -> Result<(), StartError> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    created.map_err(|source| file_error("create directory", dir, source))?;
    let mut changed: Vec<_> =
        secret.data.iter().filter(|(key, text)| before.data.get(*key) != Some(text)).collect();
    changed.sort_by_key(|(key, _)| key.ends_with(".properties"));
    for (key, text) in changed {
        write_token(&dir.join(key), text)?;
    }
    for key in before.data.keys().filter(|key| !secret.data.contains_key(*key)) {
        let path = dir.join(key);
        if path.exists() {
            fs::remove_file(&path).map_err(|source| file_error("remove", &path, source))?;
        }
    }
    Ok(())
}
