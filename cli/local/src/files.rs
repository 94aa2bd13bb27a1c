//! The data directory of a local cluster, with its lock file and one subdirectory per member.

use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Seek, Write};
use std::path::{Path, PathBuf};

use daemon::files::{Mode, create_private_dir, make_private, replace};
use rustix::fs::{FlockOperation, flock};

use crate::archive;
use crate::placement::Placement;
use crate::settings::Settings;
use crate::start_error::StartError;

const LOCK: &str = "gantry.lock";

/// A data directory that is locked for as long as this value lives.
pub(crate) struct DataDir {
    pub(crate) path: PathBuf,
    /// Whether the directory is removed when the cluster stops.
    pub(crate) temporary: bool,
    _lock: File,
}

impl DataDir {
    /// Creates and locks the directory. Without a path, creates one in the system's temporary directory.
    pub(crate) fn open(path: Option<&Path>, cluster: &str) -> Result<DataDir, StartError> {
        let (path, temporary) = match path {
            Some(path) => {
                fs::create_dir_all(path)
                    .map_err(|source| file_error("create data directory", path, source))?;
                (path.to_owned(), false)
            }
            None => (create_temporary(cluster)?, true),
        };
        let path =
            fs::canonicalize(&path).map_err(|source| file_error("find data directory", &path, source))?;
        let lock = lock(&path)?;
        close_to_others(&path, cluster)
            .map_err(|source| file_error("set the permissions of", &path, source))?;
        Ok(DataDir { path, temporary, _lock: lock })
    }

    /// Removes the directory if it is temporary. Returns its path if the removal failed.
    pub(crate) fn remove_if_temporary(&self) -> Option<PathBuf> {
        if !self.temporary {
            return None;
        }
        fs::remove_dir_all(&self.path).err().map(|_| self.path.clone())
    }
}

/// Creates the member's directory, clears its ephemeral storage and writes its settings.
pub(crate) fn prepare(placement: &Placement) -> Result<(), StartError> {
    create_private_dir(&placement.dir)
        .map_err(|source| file_error("create directory", &placement.dir, source))?;
    remove_ephemeral(placement)?;
    write_settings(&placement.properties_file(), &placement.name, &placement.properties)?;
    write_live(placement)
}

/// Atomically replaces the member's live settings file.
pub(crate) fn write_live(placement: &Placement) -> Result<(), StartError> {
    match &placement.live {
        Some(live) => write_settings(&placement.live_file(), &placement.name, live),
        None => Ok(()),
    }
}

fn write_settings(path: &Path, member: &str, settings: &Settings) -> Result<(), StartError> {
    let pairs = Vec::from_iter(settings.clone());
    let text = format!(
        "# {member}: written by gantry up; edit the manifest instead.\n{}",
        daemon::config::write(&pairs)
    );
    replace(path, text.as_bytes(), Mode::Private).map_err(|source| file_error("write", path, source))
}

/// Removes the member's store if it is ephemeral.
pub(crate) fn remove_ephemeral(placement: &Placement) -> Result<(), StartError> {
    match placement.store.as_ref().filter(|_| placement.ephemeral) {
        Some(store) => remove_dir(store),
        None => Ok(()),
    }
}

/// Removes a directory if it exists.
pub(crate) fn remove_dir(path: &Path) -> Result<(), StartError> {
    match fs::remove_dir_all(path) {
        Err(source) if source.kind() != ErrorKind::NotFound => {
            Err(file_error("remove directory", path, source))
        }
        _ => Ok(()),
    }
}

/// Writes a secret to a file that only its owner can read.
pub(crate) fn write_token(path: &Path, token: &str) -> Result<(), StartError> {
    replace(path, token.as_bytes(), Mode::Private).map_err(|source| file_error("write", path, source))
}

/// Closes the cluster's directories to other users, also those that an earlier release has created. The data directory
/// itself stays as it is if it has other contents, because it may be a project's or a home directory.
fn close_to_others(data: &Path, cluster: &str) -> std::io::Result<()> {
    let prefix = format!("{cluster}-");
    let mut has_other_contents = false;

    for entry in fs::read_dir(data)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();

        if name != LOCK && name != archive::DEFAULT_DIR && !name.starts_with(&prefix) {
            has_other_contents = true;
        } else if entry.file_type()?.is_dir() {
            make_private(&entry.path())?;
        }
    }

    if has_other_contents { Ok(()) } else { make_private(data) }
}

fn create_temporary(cluster: &str) -> Result<PathBuf, StartError> {
    let parent = std::env::temp_dir();
    let process = std::process::id();
    let mut path = parent.join(format!("gantry-{cluster}-{process}"));
    for attempt in 1..1_000 {
        match fs::create_dir(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                path = parent.join(format!("gantry-{cluster}-{process}-{attempt}"));
            }
            Err(source) => return Err(file_error("create temporary directory", &path, source)),
            Ok(()) => return Ok(path),
        }
    }
    Err(file_error("create temporary directory", &path, ErrorKind::AlreadyExists.into()))
}

fn lock(dir: &Path) -> Result<File, StartError> {
    let path = dir.join(LOCK);
    let mut file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .read(true)
        .write(true)
        .open(&path)
        .map_err(|source| file_error("open lock", &path, source))?;
    if flock(&file, FlockOperation::NonBlockingLockExclusive).is_err() {
        let mut holder = String::new();
        let pid = file.read_to_string(&mut holder).ok().and_then(|_| holder.trim().parse().ok());
        return Err(StartError::DataInUse { path: dir.to_owned(), pid });
    }
    write_pid(&mut file).map_err(|source| file_error("write lock", &path, source))?;
    Ok(file)
}

fn write_pid(file: &mut File) -> std::io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{}", std::process::id())
}

pub(crate) fn file_error(what: &'static str, path: &Path, source: std::io::Error) -> StartError {
    StartError::Files { what, path: path.to_owned(), source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_is_rejected_while_another_cluster_holds_the_lock() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("deep/data");
        let first = DataDir::open(Some(&path), "dev").unwrap();
        match DataDir::open(Some(&path), "dev") {
            Err(StartError::DataInUse { pid, .. }) => assert_eq!(pid, Some(std::process::id())),
            other => panic!("{:?}", other.map(|dir| dir.path)),
        }
        drop(first);
        assert!(DataDir::open(Some(&path), "dev").is_ok());
    }

    #[test]
    fn existing_directories_of_the_cluster_are_closed_to_other_users() {
        use std::os::unix::fs::PermissionsExt;

        for (other, expected) in [("archive", [0o700, 0o700, 0o700]), ("src", [0o755, 0o700, 0o755])] {
            let data = tempfile::tempdir().unwrap();
            let dirs = ["", "dev-broker-0-0", other].map(|name| data.path().join(name));
            for dir in &dirs {
                fs::create_dir_all(dir).unwrap();
                fs::set_permissions(dir, fs::Permissions::from_mode(0o755)).unwrap();
            }

            DataDir::open(Some(data.path()), "dev").unwrap();

            assert_eq!(
                dirs.map(|dir| dir.metadata().unwrap().permissions().mode() & 0o777),
                expected,
                "{other}"
            );
        }
    }

    #[test]
    fn only_a_temporary_directory_is_removed() {
        let temporary = DataDir::open(None, "dev").unwrap();
        let path = temporary.path.clone();
        assert_eq!(temporary.remove_if_temporary(), None);
        assert!(!path.exists());
        let parent = tempfile::tempdir().unwrap();
        let given = DataDir::open(Some(parent.path()), "dev").unwrap();
        assert_eq!(given.remove_if_temporary(), None);
        assert!(parent.path().exists());
    }

    #[test]
    fn error_names_the_directory_that_cannot_be_created() {
        let parent = tempfile::tempdir().unwrap();
        let file = parent.path().join("file");
        fs::write(&file, "").unwrap();
        let error = DataDir::open(Some(&file.join("data")), "dev").err().unwrap();
        assert!(error.to_string().starts_with("create data directory "), "{error}");
    }
}
