//! Secrets stored as directories: those that the user provides, and the one that members read.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use members::Secret;

use crate::files::{failed, write_token};
use crate::start_error::StartError;

/// Reads the Secret directories, by name.
pub(crate) fn read(
    folders: &BTreeMap<String, PathBuf>,
) -> impl Iterator<Item = Result<(String, Secret), StartError>> {
    folders.iter().map(|(name, folder)| {
        let secret = Secret::read_folder(folder).map_err(|source| failed("read secret", folder, source))?;
        Ok((name.clone(), secret))
    })
}

/// Updates a directory that contains `before` so that it contains `secret`. Writes `.properties` files last and removes
/// old files afterwards, so that settings never refer to a missing file.
pub(crate) fn mount(folder: &Path, before: &Secret, secret: &Secret) -> Result<(), StartError> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created.map_err(|source| failed("create folder", folder, source))?;
    let mut changed: Vec<_> =
        secret.data.iter().filter(|(key, text)| before.data.get(*key) != Some(text)).collect();
    changed.sort_by_key(|(key, _)| key.ends_with(".properties"));
    for (key, text) in changed {
        write_token(&folder.join(key), text)?;
    }
    for key in before.data.keys().filter(|key| !secret.data.contains_key(*key)) {
        let path = folder.join(key);
        if path.exists() {
            fs::remove_file(&path).map_err(|source| failed("remove", &path, source))?;
        }
    }
    Ok(())
}
