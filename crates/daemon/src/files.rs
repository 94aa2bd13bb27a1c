//! Small files: reading with a size limit, and atomic replacement. Also the permissions of data directories.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use settings::encoding::decode;

/// Reads a file that has at most `limit` bytes. Blocks.
///
/// # Errors
/// Any I/O error, or the file is larger.
pub fn read(path: &Path, limit: usize) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.take(limit as u64 + 1).read_to_end(&mut content)?;

    if content.len() > limit {
        return Err(io::Error::other(format!("it has more than {limit} bytes")));
    }
    Ok(content)
}

/// As [`read`], for a text file.
///
/// # Errors
/// As [`read`], or the file is not [valid text](decode).
pub fn read_text(path: &Path, limit: usize) -> io::Result<String> {
    read(path, limit).and_then(decode)
}

/// The permissions of the new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Only its owner can read it.
    Private,
    /// As the umask allows.
    Public,
    /// The permissions of the replaced file, or private if there is none.
    Preserve,
}

/// Replaces `path` with `content`: write `path.tmp`, fsync, rename, fsync the directory. Durable on return. Blocks.
/// Readers and crashes see the old or the new content, never a mixture. The directory must exist, and the caller must
/// serialize its calls for one path.
///
/// # Errors
/// Any I/O error. The old file is intact, unless the final sync of the directory failed.
pub fn replace(path: &Path, content: &[u8], mode: Mode) -> io::Result<()> {
    let temporary = path.with_added_extension("tmp");
    // A leftover may have wider permissions, or be a link to another file: after a power loss, even to `path` itself.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let bits = if mode == Mode::Public { 0o666 } else { 0o600 };
    let mut file = File::options().write(true).create_new(true).mode(bits).open(&temporary)?;
    let mut write = || {
        if let (Mode::Preserve, Ok(old)) = (mode, fs::metadata(path)) {
            file.set_permissions(old.permissions())?;
        }
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&temporary, path)
    };
    write().inspect_err(|_| _ = fs::remove_file(&temporary))?;
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
}

/// Creates a directory for data if it is missing, and closes it to other users. Blocks.
///
/// # Errors
/// It cannot be created.
pub fn create_private_dir(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    make_private(dir)
}

/// Closes a directory, and so everything in it, to other users. One that belongs to another user, such as the root of a
/// mounted volume, stays as it is. Blocks.
///
/// # Errors
/// Any other I/O error.
pub fn make_private(dir: &Path) -> io::Result<()> {
    let mode = fs::metadata(dir)?.permissions().mode() & 0o7777;
    let private = private_mode(mode);
    if private == mode {
        return Ok(());
    }

    match fs::set_permissions(dir, fs::Permissions::from_mode(private)) {
        // Some network file systems have no permissions to set.
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::Unsupported) => Ok(()),
        result => result,
    }
}

fn private_mode(mode: u32) -> u32 {
    const STICKY: u32 = 0o1000;
    const SET_GROUP_ID: u32 = 0o2000;

    if mode & STICKY != 0 {
        // It is meant for all users, as `/tmp` is.
        mode
    } else if mode & SET_GROUP_ID != 0 {
        // Kubernetes marks the volumes of an `fsGroup` so. The next pod may have another user ID.
        mode & !0o007
    } else {
        mode & !0o077
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_beyond_the_limit_is_rejected_instead_of_truncated() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "订单").unwrap();

        assert_eq!(read_text(file.path(), 6).unwrap(), "订单");
        assert_eq!(read_text(file.path(), 4).unwrap_err().to_string(), "it has more than 4 bytes");
    }

    #[test]
    fn a_byte_order_mark_is_not_a_part_of_the_text() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for bytes in [&b"\xef\xbb\xbfa:b"[..], b"\xff\xfea\0:\0b\0"] {
            fs::write(&file, bytes).unwrap();
            assert_eq!(read_text(file.path(), 8).unwrap(), "a:b");
        }
    }

    #[test]
    fn a_leftover_temporary_file_is_never_written_to() {
        let directory = tempfile::tempdir().unwrap();
        let [path, temporary, other] = ["file", "file.tmp", "other"].map(|name| directory.path().join(name));
        fs::write(&other, "other").unwrap();
        fs::hard_link(&other, &temporary).unwrap();
        replace(&path, b"new", Mode::Private).unwrap();
        assert_eq!([&path, &other].map(|path| fs::read_to_string(path).unwrap()), ["new", "other"]);
        assert!(!temporary.exists());
    }

    #[test]
    fn permissions_are_private_unless_those_of_an_existing_file_are_preserved() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        let replaced = |mode| {
            replace(&path, b"secret", mode).unwrap();
            path.metadata().unwrap().permissions().mode() & 0o777
        };
        assert_eq!(replaced(Mode::Preserve), 0o600);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o664)).unwrap();
        assert_eq!([Mode::Preserve, Mode::Private].map(replaced), [0o664, 0o600]);
    }

    #[test]
    fn a_data_directory_is_closed_to_others_but_not_to_its_fs_group() {
        let directory = tempfile::tempdir().unwrap();

        for (before, after) in [(0o755, 0o700), (0o2775, 0o2770), (0o1777, 0o1777)] {
            fs::set_permissions(&directory, fs::Permissions::from_mode(before)).unwrap();

            create_private_dir(directory.path()).unwrap();

            assert_eq!(
                directory.path().metadata().unwrap().permissions().mode() & 0o7777,
                after,
                "{before:o}"
            );
        }
    }

    #[test]
    fn a_failed_rename_leaves_no_temporary_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("directory");
        fs::create_dir(&path).unwrap();
        replace(&path, b"new", Mode::Private).unwrap_err();
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
