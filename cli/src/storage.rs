//! The options of the commands that read an archive directly from its storage, and their progress bars.

use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use archive::codec::Codec;
use archive::{Archive, Group, Location};
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};

const HEADING: &str = "Storage";

#[derive(Args)]
#[group(id = "storage", requires = "url")]
pub struct Arguments {
    /// The region of an S3 bucket
    #[arg(long, help_heading = HEADING)]
    region: Option<String>,
    /// The address of the storage server, such as MinIO
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    endpoint: Option<String>,
    /// Whether requests to S3 name the bucket in the host instead of the path. Default: only for OSS, COS, OBS and TOS
    #[arg(long, value_name = "BOOL", help_heading = HEADING)]
    virtual_hosted: Option<bool>,
    /// Trusts the CA certificates in this PEM file for the storage server
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    storage_ca: Option<PathBuf>,
    /// A directory with one file per credential, such as AWS_ACCESS_KEY_ID. Default: the environment variables of those
    /// names
    #[arg(long, value_name = "DIR", help_heading = HEADING)]
    credentials_dir: Option<PathBuf>,
    /// Uses the cloud identity of this pod or machine
    #[arg(long, conflicts_with = "credentials_dir", help_heading = HEADING)]
    workload_identity: bool,
    /// The file with the encryption keys, one per line
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    key_file: Option<PathBuf>,
}

impl Arguments {
    /// Opens the archive at a URL or path.
    pub fn open(&self, url: &str) -> anyhow::Result<Archive> {
        Ok(self.location(url)?.open()?)
    }

    /// Opens the archive to read only its journal, which needs no key. A key that is given is checked.
    pub fn open_journal(&self, url: &str) -> anyhow::Result<Archive> {
        let location = self.location(url)?;
        let codec = if self.key_file.is_some() { location.codec()? } else { Codec::ignoring_signatures() };
        Ok(Archive::new(&location.url, location.bucket()?, codec))
    }

    fn location(&self, url: &str) -> anyhow::Result<Location> {
        // The name of a directory may have an @. Anything else with one is rejected as a URL, without being shown.
        let is_secret = manifest::may_have_credentials(url) && !std::path::Path::new(url).exists();
        let url = if url.contains("://") || is_secret {
            url.trim().to_owned()
        } else {
            let path = std::fs::canonicalize(url).with_context(|| format!("open the archive {url}"))?;
            manifest::archive_url::of_directory(&path)
        };
        Ok(Location {
            url,
            region: self.region.clone(),
            endpoint: self.endpoint.clone(),
            virtual_hosted: self.virtual_hosted,
            ca_file: self.storage_ca.clone(),
            credentials_dir: self.credentials_dir.clone(),
            workload_identity: self.workload_identity,
            key_file: self.key_file.clone(),
        })
    }
}

/// Returns the broker groups of an archive, or the one that is named.
///
/// # Errors
/// Also fails if there is none.
pub async fn groups(archive: &Archive, only: Option<&str>) -> anyhow::Result<Vec<Group>> {
    let (names, url) = (archive.groups().await?, archive.url());
    ensure!(!names.is_empty(), "there is no archive at {url}; give the spec.archive.url of a cluster");
    match only {
        None => Ok(names.iter().map(|name| archive.group(name)).collect()),
        Some(only) if names.iter().any(|name| name == only) => Ok(vec![archive.group(only)]),
        Some(only) => bail!("the archive at {url} has no broker group {only}; it has {}", names.join(", ")),
    }
}

/// Returns a bar for bytes of an archive. It is shown only on a terminal, and is cleared when it is dropped.
pub fn byte_progress() -> ProgressBar {
    progress("{wide_bar} {msg} {bytes} of {total_bytes}, {eta} left")
}

/// Sets the position and the length of a bar.
pub fn advance(bar: &ProgressBar, done: u64, total: u64) {
    bar.set_length(total);
    bar.set_position(done);
}

/// Returns a bar like [`byte_progress`] with another template.
pub fn progress(template: &'static str) -> ProgressBar {
    ProgressBar::no_length()
        .with_style(ProgressStyle::with_template(template).expect("the template is a constant"))
}
