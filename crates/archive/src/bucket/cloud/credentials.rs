//! Reads the credentials and the CA file of a location.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use settings::archive_url::Provider;
use settings::encoding::decode;

use crate::Location;

pub(super) const AWS_KEY_ID: &str = "AWS_ACCESS_KEY_ID";
pub(super) const AWS_SECRET: &str = "AWS_SECRET_ACCESS_KEY";
pub(super) const AWS_TOKEN: &str = "AWS_SESSION_TOKEN";
pub(super) const GOOGLE_KEY: &str = "GOOGLE_SERVICE_ACCOUNT_KEY";
pub(super) const AZURE_ACCOUNT: &str = "AZURE_STORAGE_ACCOUNT_NAME";
pub(super) const AZURE_KEY: &str = "AZURE_STORAGE_ACCOUNT_KEY";
pub(super) const AZURE_SAS: &str = "AZURE_STORAGE_SAS_KEY";

/// What a client is built from, apart from the location. It has no `Debug`, so that it cannot be logged.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credentials {
    values: BTreeMap<&'static str, String>,
    /// The content of the CA file.
    pub(super) authorities: Option<String>,
}

impl Credentials {
    /// Reads the files or the environment variables. Without workload identity the result is complete, because
    /// `object_store` would ask the cloud's metadata service for what is missing.
    pub(super) fn read(provider: Provider, location: &Location) -> Result<Credentials, String> {
        let directory = location.credentials_dir.as_deref();
        if location.workload_identity && directory.is_some() {
            return Err("both credentials and workload identity are set; remove one of them".to_owned());
        }
        let (optional, required): (_, &[&[&str]]) = match provider {
            Provider::S3 => (Some(AWS_TOKEN), &[&[AWS_KEY_ID], &[AWS_SECRET]]),
            Provider::Google => (None, &[&[GOOGLE_KEY]]),
            Provider::Azure => (Some(AZURE_ACCOUNT), &[&[AZURE_KEY, AZURE_SAS]]),
        };
        let (optional, required) = if location.workload_identity {
            (optional.filter(|name| *name == AZURE_ACCOUNT), &[][..])
        } else {
            (optional, required)
        };
        let mut values = BTreeMap::new();
        for name in required.concat().into_iter().chain(optional) {
            values.extend(read_value(directory, name)?.map(|value| (name, value)));
        }
        if let Some(names) = required.iter().find(|names| !names.iter().any(|name| values.contains_key(name)))
        {
            return Err(missing(directory, &names.join(" or ")));
        }
        let read_ca = |path: &Path| {
            let text = std::fs::read(path).and_then(decode);
            text.map_err(|e| format!("read the CA file {}: {e}", path.display()))
        };
        Ok(Credentials { values, authorities: location.ca_file.as_deref().map(read_ca).transpose()? })
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }
}

/// Returns an environment variable, unless it is empty.
pub(super) fn variable(name: &str) -> Option<String> {
    // A variable from a Secret has the bytes of a file, with any byte order mark.
    let value = decode(std::env::var(name).ok()?).ok()?;
    Some(value.trim().to_owned()).filter(|value| !value.is_empty())
}

fn read_value(directory: Option<&Path>, name: &str) -> Result<Option<String>, String> {
    let value = match directory.map(|directory| directory.join(name)) {
        None => variable(name),
        Some(path) => match std::fs::read(&path).and_then(decode) {
            Ok(text) => Some(text.trim().to_owned()).filter(|value| !value.is_empty()),
            Err(e) if e.kind() == ErrorKind::NotFound => None,
            Err(e) => return Err(format!("read the credential {}: {e}", path.display())),
        },
    };
    // These values go into HTTP headers.
    let is_word = |value: &String| value.bytes().all(|byte| byte.is_ascii_graphic());
    if name == GOOGLE_KEY || value.as_ref().is_none_or(is_word) {
        Ok(value)
    } else {
        Err(format!("{name} contains a space, a line break or a non-ASCII character; copy it again"))
    }
}

fn missing(directory: Option<&Path>, names: &str) -> String {
    match directory {
        Some(directory) => format!(
            "the credentials in {} lack {names}; add a file of that name, which on Kubernetes is a key of the Secret",
            directory.display()
        ),
        None => format!(
            "there are no credentials: the environment variable {names} is not set; set it, give a Secret or a directory with the credentials, or turn on workload identity"
        ),
    }
}
