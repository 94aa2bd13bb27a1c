//! Maps the archive's paths, which the planner gives as they are in a pod, to this machine: the default directory,
//! relative directories and mounted Secrets. Does no I/O.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use manifest::Validated;
use manifest::archive_url::of_directory;
use members::Secret;
use planner::archive::{DEFAULT_URL, SecretMount, secret_mounts};

use crate::settings::Settings;

const FILE: &str = "file://";

/// The name, in the data directory, of the archive of a manifest without `url`.
pub(crate) const DEFAULT_DIR: &str = "archive";

/// Where a cluster's archives and their Secrets are on this machine.
#[derive(Debug, Clone, Default)]
pub(crate) struct ArchivePaths {
    /// The archive of a manifest without `url`.
    default: PathBuf,
    /// What a relative `file://` URL starts from.
    base: PathBuf,
    /// Has one directory per mounted Secret.
    pub(crate) secrets: PathBuf,
}

impl ArchivePaths {
    /// Both directories must be absolute.
    pub(crate) fn new(data: &Path, base: &Path, cluster: &str) -> ArchivePaths {
        let secrets = data.join(format!("{cluster}-archive-secrets"));
        ArchivePaths { default: data.join(DEFAULT_DIR), base: base.to_owned(), secrets }
    }

    /// Replaces the paths in a broker's live settings.
    pub(crate) fn localize(&self, settings: &mut Settings, manifest: &Validated) {
        let mounts = secret_mounts(&manifest.cluster().spec);
        for (key, value) in settings {
            if ["archiveUrl", "restoreUrl"].contains(&key.as_str()) {
                *value = self.url(Some(value));
            } else if let Some(mount) = mounts.iter().find(|mount| Path::new(value).starts_with(&mount.path))
            {
                *value = value.replacen(&mount.path, &self.secret_dir(mount).to_string_lossy(), 1);
            }
        }
    }

    /// Returns the URL that brokers get for the one in the manifest.
    pub(crate) fn url(&self, given: Option<&str>) -> String {
        let Some(url) = given.filter(|url| *url != DEFAULT_URL) else {
            return of_directory(&self.default);
        };
        let Some(relative) = url.strip_prefix(FILE).filter(|path| !path.starts_with('/')) else {
            return url.to_owned();
        };
        // The relative part is percent-encoded already.
        let mut dir = PathBuf::from(&of_directory(&self.base)[FILE.len()..]);
        for part in Path::new(relative).components() {
            match part {
                Component::CurDir => {}
                Component::ParentDir => _ = dir.pop(),
                other => dir.push(other),
            }
        }
        format!("{FILE}{}", dir.display())
    }

    /// Returns the content that each directory of a mounted Secret should have. That of a missing Secret is empty, as
    /// on Kubernetes.
    pub(crate) fn mounts(
        &self,
        manifest: &Validated,
        given: &BTreeMap<String, Secret>,
    ) -> BTreeMap<PathBuf, Secret> {
        let content = |mount: &SecretMount| given.get(&mount.secret).cloned().unwrap_or_default();
        secret_mounts(&manifest.cluster().spec)
            .iter()
            .map(|mount| (self.secret_dir(mount), content(mount)))
            .collect()
    }

    fn secret_dir(&self, mount: &SecretMount) -> PathBuf {
        self.secrets.join(&mount.volume)
    }
}

/// Describes a Secret that the archive needs and that was not given. `spec.restore` counts only for a cluster that has
/// not served yet.
pub(crate) fn missing_secret(
    manifest: &Validated,
    given: &BTreeMap<String, Secret>,
    has_served: bool,
) -> Option<String> {
    let mut spec = manifest.cluster().spec.clone();
    let missing = |field: &str, spec: &_| {
        let mount = secret_mounts(spec).into_iter().find(|mount| !given.contains_key(&mount.secret))?;
        Some(format!("{field}: there is no Secret {}", mount.secret))
    };
    let source = missing("spec.restore.from", &spec).filter(|_| !has_served);
    spec.restore = None;
    missing("spec.archive", &spec).or(source)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> Validated {
        manifest::load(
            "{ apiVersion: gantry.rs/v1, kind: RocketMQCluster, metadata: { name: dev }, spec: { brokers: { storage: \
             { size: 1Gi } }, archive: { encryption: { secretRef: { name: key } } }, restore: { from: { url: 's3://b', \
             credentials: { secretRef: { name: bucket } } } } } }",
        )
        .unwrap()
    }

    #[test]
    fn paths_of_a_pod_become_local_ones() {
        let paths = ArchivePaths::new(Path::new("/data"), Path::new("/home/me/100%"), "dev");
        for (key, given, expected) in [
            ("archiveUrl", DEFAULT_URL, "file:///data/archive"),
            ("archiveUrl", "file://./my backup", "file:///home/me/100%25/my backup"),
            ("restoreUrl", "file://../old/./archive/", "file:///home/me/old/archive"),
            ("restoreUrl", "file:///backups", "file:///backups"),
            ("archiveUrl", "s3://backups/orders", "s3://backups/orders"),
            (
                "archiveKeyFile",
                "/etc/gantry/archive-keys/keys",
                "/data/dev-archive-secrets/gantry-archive-keys/keys",
            ),
            (
                "restoreCredentialsDir",
                "/etc/gantry/restore-credentials",
                "/data/dev-archive-secrets/gantry-restore-credentials",
            ),
        ] {
            let mut settings = Settings::from([(key.to_owned(), given.to_owned())]);
            paths.localize(&mut settings, &manifest());
            assert_eq!(settings[key], expected);
        }
    }

    #[test]
    fn secrets_of_the_source_are_needed_only_until_the_cluster_has_served() {
        let missing = |names: &[&str], has_served| {
            let given = names.iter().map(|name| ((*name).to_owned(), Secret::default())).collect();
            missing_secret(&manifest(), &given, has_served)
        };
        assert_eq!(missing(&[], true).as_deref(), Some("spec.archive: there is no Secret key"));
        assert_eq!(missing(&["key"], false).as_deref(), Some("spec.restore.from: there is no Secret bucket"));
        assert_eq!((missing(&["key"], true), missing(&["key", "bucket"], false)), (None, None));
    }
}
